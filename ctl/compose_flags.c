/* Defines the options of `ctl compose` and its commands, with Compose's names and letters. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag compose_config_flags[] = {
    BOOL("environment", 0, "Print the variables that are used for interpolation"),
    STR("format", 0, NULL, "yaml", "Output format (\"yaml\", \"json\")", "yaml|json"),
    BOOL("images", 0, "Print the image names, one per line"),
    BOOL("models", 0, "Print the model names, one per line"),
    BOOL("networks", 0, "Print the network names, one per line"),
    BOOL("no-consistency", 0, "Do not check references and contradictions"),
    BOOL("no-env-resolution", 0, "Do not read the services' env files"),
    BOOL("no-interpolate", 0, "Do not replace variables"),
    BOOL("no-normalize", 0, "Do not add the implied networks, names and dependencies"),
    BOOL("no-path-resolution", 0, "Do not make paths absolute"),
    STR("output", 'o', "file", NULL, "Write to this file instead of standard output", "@file"),
    BOOL("profiles", 0, "Print the profile names, one per line"),
    BOOL("quiet", 'q', "Only check that 'ctl compose up' accepts the project"),
    BOOL("services", 0, "Print the service names, one per line"),
    BOOL("variables", 0, "Print the variables that the files refer to, with their defaults"),
    BOOL("volumes", 0, "Print the volume names, one per line"),
    END,
};

const struct flag compose_flags[] = {
    BOOL("all-resources", 0, "Let 'config' print networks, volumes, secrets and configs that no service uses"),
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
