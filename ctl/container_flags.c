/* Defines the options of the container commands, with docker's order and help texts. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag copy_flags[] = {
    BOOL("archive", 'a', "Archive mode (copy all uid/gid information)"),
    BOOL("follow-link", 'L', "Always follow symbol link in SRC_PATH"),
    BOOL("quiet", 'q', "Suppress progress output during copy. Progress output is automatically suppressed if no "
                       "terminal is attached"),
    END,
};

const struct flag exec_flags[] = {
    BOOL("detach", 'd', "Detached mode: run command in the background"),
    STR("detach-keys", 0, NULL, NULL, "Override the key sequence for detaching a container", NULL),
    LIST("env", 'e', NULL, "Set environment variables", NULL),
    LIST("env-file", 0, NULL, "Read in a file of environment variables", "@file"),
    BOOL("interactive", 'i', "Keep STDIN open even if not attached"),
    BOOL("privileged", 0, "Give extended privileges to the command"),
    BOOL("tty", 't', "Allocate a pseudo-TTY"),
    STR("user", 'u', NULL, NULL, "Username or UID (format: \"<name|uid>[:<group|gid>]\")", NULL),
    STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL),
    END,
};
const struct flag run_flags[] = {
    STR("entrypoint", 0, NULL, NULL, "Overwrite the default ENTRYPOINT of the image", NULL),
    LIST("env", 'e', NULL, "Set environment variables", NULL),
    LIST("env-file", 0, NULL, "Read in a file of environment variables", "@file"),
    STR("hostname", 0, NULL, NULL, "Container host name", NULL),
    BOOL("interactive", 'i', "Keep STDIN open even if not attached"),
    STR("ip", 0, NULL, NULL, "IPv4 address (e.g., 172.30.100.104)", NULL),
    STR("name", 0, NULL, NULL, "Assign a name to the container", NULL),
    LIST("network", 0, NULL, "Connect a container to a network", "@network"),
    LIST("network-alias", 0, NULL, "Add network-scoped alias for the container", NULL),
    STR("node", 0, NULL, NULL, "Run it on this node instead of the manager's own", "@node"),
    BOOL("rm", 0, "Taken as by docker run: the container is removed in any case when it exits"),
    BOOL("tty", 't', "Allocate a pseudo-TTY"),
    STR("user", 'u', NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])", NULL),
    STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL),
    END,
};
const struct flag stats_flags[] = {
    STR("format", 0, NULL, NULL, "Format output using a custom template: 'table' (default), 'table TEMPLATE', 'json' or a "
                                 "Go template", "table|json"),
    BOOL("no-stream", 0, "Disable streaming stats and only pull the first result"),
    BOOL("no-trunc", 0, "Do not truncate output"),
    END,
};

const struct flag top_flags[] = { END };
/* clang-format on */
