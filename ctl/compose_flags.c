/* Defines the options of `ctl compose` and its commands, with Compose's names and letters. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag compose_flags[] = {
    HIDDEN("ansi", FLAG_STRING), /* the output has no colours */
    HIDDEN("compatibility", FLAG_BOOL), /* `deploy` always counts */
    LIST("env-file", 0, "file", "Read variables from this file instead of .env", "@file"),
    LIST("file", 'f', "file", "Compose file, or \"-\" for standard input; each is merged over those before it", "@file"),
    LIST("profile", 0, NULL, "Enable the services of this profile", NULL),
    HIDDEN("progress", FLAG_STRING), /* progress is always plain */
    STR("project-directory", 0, "dir", NULL, "Directory for relative paths (default: that of the first Compose file)", "@dir"),
    STR("project-name", 'p', NULL, NULL, "Project name (default: the name in the file, or that of its directory)", "@stack"),
    END,
};
/* clang-format on */
