/* Lists the options of `node update`. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag node_update_flags[] = {
    STR("availability", 0, NULL, NULL, "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
    OPT("deadline", FLAG_DURATION, NULL, "Give a drain this long to replace tasks, then stop those that are left " NS_UNITS),
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    STR("keep-machine", 0, NULL, NULL, "Address of the machine that is the node when clones claim it too", NULL),
    LIST("label-add", 0, NULL, "Add or update a node label (\"key=value\")", NULL),
    LIST("label-rm", 0, NULL, "Remove a node label if exists", NULL),
    OPT("max-tasks", FLAG_U64, NULL, "Maximum number of tasks on the node (0 = unlimited)"),
    FLAG_PROGRESS,
    FLAG_QUIET,
    STR("role", 0, NULL, NULL, "Role of the node (\"worker\", \"manager\")", "worker|manager"),
    BOOL("wait", 0, "Show the progress of a drain, and return when the node is empty and the moved tasks run"),
    OPT("wait-timeout", FLAG_DURATION, NULL, "Stop waiting for the drain after this time, exit with 1 " NS_UNITS),
    END,
};
/* clang-format on */
