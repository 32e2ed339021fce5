/* Lists the options of `service rebalance`. */
#include "ctl/flag_tables.h"

const struct flag rebalance_flags[] = {
    BOOL("cancel", 0, "Begin no further move; moves under way are finished"),
    FLAG_DETACH,
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    FLAG_PROGRESS,
    FLAG_QUIET,
    FLAG_WAIT,
    END,
};
