#include "ctl/secret_flags.h"

#include "ctl/flag_tables.h"

/* clang-format off */

const struct flag file_create_flags[] = {
    HIDDEN("driver", FLAG_STRING),
    LIST("label", 'l', NULL, "Set metadata (\"key=value\")", NULL),
    STR("template-driver", 0, "driver", NULL, "Fill in the content as a template, for every task", "golang"),
    END,
};

const struct flag file_update_flags[] = {
    BOOL("detach", 'd', "Exit immediately instead of waiting for the services to converge"),
    FLAG_EXIT_CODE,
    FLAG_PROGRESS,
    FLAG_QUIET,
    STR("template-driver", 0, "driver", NULL, "Change the template driver; \"\" for none", "golang"),
    FLAG_WAIT,
    END,
};

const struct flag file_versions_flags[] = {
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display IDs"),
    END,
};

/* clang-format on */
