/* Lists the options of the commands that show revisions and roll back to them. */
#include "ctl/flag_tables.h"

/* clang-format off */

#define FLAG_TO(otherwise) STR("to", 0, "revision", NULL, "Revision to return to (default: " otherwise ")", NULL)

const struct flag history_flags[] = { FLAG_FORMAT(""), FLAG_STALE, END };

const struct flag diff_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    FLAG_STALE,
    END,
};

const struct flag rollback_flags[] = { FLAG_DETACH, FLAG_EXIT_CODE, FLAG_DRY_RUN, FLAG_DRY_RUN_FORMAT, FLAG_PROGRESS, FLAG_QUIET, FLAG_TO("the previous spec"), FLAG_WAIT, END };

const struct flag stack_rollback_flags[] = {
    FLAG_DETACH,
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    FLAG_PROGRESS,
    FLAG_QUIET,
    FLAG_TO("the latest earlier one that did not fail"),
    FLAG_WAIT,
    END,
};

/* clang-format on */
