/* Lists the options of the volume commands. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag volume_backup_flags[] = {
    STR("exec", 0, "command", NULL, "Run this shell command in the volume's task first, such as a checkpoint", NULL),
    STR("from", 0, "copy", NULL, "Back up the copy with this ID, or on this node, in place of the volume", "@node"),
    STR("user", 'u', "string", NULL, "User that runs the --exec command (format: <name|uid>[:<group|gid>])", NULL),
    END,
};

const struct flag volume_restore_flags[] = {
    STR("node", 0, "node", NULL, "Node to restore on (default: the volume's node, or else this manager's)", "@node"),
    BOOL("replace", 0, "Give the restored data to the tasks of an existing volume; its present data is kept"),
    END,
};

#define FLAG_MOVE_DETACH BOOL("detach", 'd', "Exit immediately instead of waiting for the end")
#define FLAG_MOVE_QUIET BOOL("quiet", 'q', "Suppress progress output")

const struct flag volume_failover_flags[] = {
    FLAG_MOVE_DETACH,
    STR("from", 0, "copy", NULL, "Use the copy with this ID, or on this node, even if the volume's node is up", "@node"),
    FLAG_MOVE_QUIET,
    END,
};

const struct flag volume_move_flags[] = {
    BOOL("cancel", 0, "Give up the move or failover that is under way"),
    FLAG_MOVE_DETACH,
    FLAG_MOVE_QUIET,
    END,
};

const struct flag volume_ls_flags[] = {
    LIST("filter", 'f', "filter", "Filter output by name, node or service (e.g. \"node=host1\")", NULL),
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display IDs"),
    END,
};

const struct flag volume_prune_flags[] = {
    BOOL("anonymous", 0, "Also delete the anonymous volumes that Compose projects no longer use"),
    LIST("filter", 0, "filter", "Choose volumes by name, node or service (e.g. \"name=data\")", NULL),
    BOOL("force", 'f', "Do not prompt for confirmation"),
    END,
};

const struct flag volume_rm_flags[] = {
    BOOL("force", 'f', "Forget a volume whose node cannot be reached; do not error if it does not exist"),
    END,
};
/* clang-format on */
