/* Lists the options of the token commands. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag token_create_flags[] = {
    STR("description", 0, NULL, NULL, "Note to show in ctl token ls", NULL),
    OPT("expires", FLAG_DURATION, "24h", "Time until the token expires; 0 for never"),
    LIST("label", 'l', NULL, "Label of each node that joins with the token (\"key=value\")", NULL),
    BOOL("quiet", 'q', "Only display the token"),
    STR("role", 0, NULL, "worker", "Role of the nodes (\"worker\", \"manager\")", "worker|manager"),
    OPT("uses", FLAG_U64, NULL, "Number of nodes that can join; 0 for no limit"),
    END,
};

const struct flag token_ls_flags[] = {
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display IDs"),
    END,
};
/* clang-format on */
