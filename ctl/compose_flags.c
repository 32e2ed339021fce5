/* Defines the options of `ctl compose` and its commands, with Compose's names and letters. Hidden
 * options change nothing on a cluster, or are refused by ctl/cmd/compose_refusals.c. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag compose_config_flags[] = {
    BOOL("environment", 0, "Print the variables that are used for interpolation"),
    STR("format", 0, NULL, "yaml", "Output format (\"yaml\", \"json\")", "yaml|json"),
    HIDDEN("hash", FLAG_STRING),
    BOOL("images", 0, "Print the image names, one per line"),
    HIDDEN("lock-image-digests", FLAG_BOOL),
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
    HIDDEN("resolve-image-digests", FLAG_BOOL),
    BOOL("services", 0, "Print the service names, one per line"),
    BOOL("variables", 0, "Print the variables that the files refer to, with their defaults"),
    BOOL("volumes", 0, "Print the volume names, one per line"),
    END,
};

const struct flag compose_flags[] = {
    BOOL("all-resources", 0, "Let 'config' print networks, volumes, secrets and configs that no service uses"),
    HIDDEN("ansi", FLAG_STRING), /* the output has no colours */
    HIDDEN("compatibility", FLAG_BOOL), /* `deploy` always counts */
    HIDDEN("dry-run", FLAG_BOOL),
    LIST("env-file", 0, "file", "Read variables from this file instead of .env", "@file"),
    LIST("file", 'f', "file", "Compose file, or \"-\" for standard input; each is merged over those before it", "@file"),
    HIDDEN("no-ansi", FLAG_BOOL),
    HIDDEN("parallel", FLAG_I64),
    LIST("profile", 0, NULL, "Enable the services of this profile", NULL),
    STR("progress", 0, NULL, NULL, "With \"json\", 'up' prints one object per line; other formats are all plain", "auto|json"),
    STR("project-directory", 0, "dir", NULL, "Directory for relative paths (default: that of the first Compose file)", "@dir"),
    STR("project-name", 'p', NULL, NULL, "Project name (default: the name in the file, or that of its directory)", "@stack"),
    HIDDEN("verbose", FLAG_BOOL),
    END,
};

#define ON(name, letter, help) { name, letter, FLAG_BOOL, NULL, "true", help, NULL, false }
#define SECONDS(name, letter, help) { name, letter, FLAG_U64, "seconds", NULL, help, NULL, false }
#define FLAG_TIMEOUT SECONDS("timeout", 't', "Kill containers that have not stopped after this time")
/* For compose_read_timeout(). */
#define FLAG_EITHER_TIMEOUT STR("timeout", 't', "seconds", NULL, "Kill containers that have not stopped after this time", NULL)
#define FLAG_WAIT_TIMEOUT SECONDS("wait-timeout", 0, "Stop waiting for the services after this time, and exit with 1")
#define FLAG_BUILD BOOL("build", 0, "Build images even if the cluster has them")
#define FLAG_NODE STR("node", 0, NULL, NULL, "Node for the project's writable folders (default: this host)", "@node")
#define FLAG_PULL                                                                                  \
    STR("pull", 0, NULL, "policy", "When to look for a newer image (\"always\", \"missing\", \"never\", or the file's \"policy\")", \
        "always|missing|never|policy")
#define FLAG_AUTH ON("with-registry-auth", 0, "Send this user's registry logins to the nodes that pull the images")

const struct flag compose_build_flags[] = {
    LIST("build-arg", 0, NULL, "Set a build-time variable", NULL),
    HIDDEN("builder", FLAG_STRING),
    HIDDEN("check", FLAG_BOOL),
    HIDDEN("compress", FLAG_BOOL),
    HIDDEN("force-rm", FLAG_BOOL),
    STR("memory", 'm', NULL, NULL, "Limit the memory of the legacy builder", NULL),
    BOOL("no-cache", 0, "Do not use the build cache"),
    HIDDEN("no-rm", FLAG_BOOL),
    STR("node", 0, NULL, NULL, "Build on this node (default: where the image was built before)", "@node"),
    HIDDEN("parallel", FLAG_BOOL),
    HIDDEN("print", FLAG_BOOL),
    HIDDEN("provenance", FLAG_STRING),
    BOOL("pull", 0, "Always look for a newer version of the base images"),
    BOOL("push", 0, "Push the images to their registries"),
    BOOL("quiet", 'q', "Print the build's output only when it fails"),
    HIDDEN("sbom", FLAG_STRING),
    LIST("ssh", 0, NULL, "Give the build an SSH agent socket or keys (\"default\" for this user's agent)", NULL),
    BOOL("with-dependencies", 0, "Also build the services that the named ones depend on"),
    END,
};

const struct flag compose_down_flags[] = {
    FLAG_DRY_RUN,
    BOOL("remove-orphans", 0, "Also remove services that the Compose file does not define"),
    STR("rmi", 0, NULL, NULL, "Also remove images (\"all\", or \"local\" for those without a name in the file)", "local|all"),
    FLAG_TIMEOUT,
    BOOL("volumes", 'v', "Also remove the project's named and anonymous volumes, with their data"),
    END,
};

const struct flag compose_exec_flags[] = {
    BOOL("detach", 'd', "Run the command in the background"),
    HIDDEN("detach-keys", FLAG_STRING),
    LIST("env", 'e', NULL, "Set environment variables", NULL),
    OPT("index", FLAG_U64, NULL, "Number of the replica (default: the first that runs)"),
    ON("interactive", 'i', "Keep standard input open"),
    HIDDEN("no-TTY", FLAG_BOOL),
    BOOL("no-tty", 'T', "Do not allocate a pseudo-TTY (default when there is no terminal)"),
    BOOL("privileged", 0, "Give extended privileges to the command"),
    { "tty", 't', FLAG_BOOL, NULL, "true", "", NULL, true },
    STR("user", 'u', NULL, NULL, "Run the command as this user", NULL),
    STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL),
    END,
};

const struct flag compose_logs_flags[] = {
    BOOL("follow", 'f', "Follow log output"),
    OPT("index", FLAG_U64, NULL, "Show only the replica with this number"),
    HIDDEN("no-color", FLAG_BOOL),
    BOOL("no-log-prefix", 0, "Do not print the service's name before each line"),
    STR("since", 0, NULL, NULL, "Show logs since a timestamp (\"2026-01-02T13:23:37Z\") or a duration ago (\"42m\")", NULL),
    STR("tail", 'n', NULL, "all", "Number of lines to show from the end of each task's log", "all"),
    BOOL("timestamps", 't', "Show timestamps"),
    STR("until", 0, NULL, NULL, "Show logs before a timestamp or a duration ago", NULL),
    END,
};

const struct flag compose_ps_flags[] = {
    BOOL("all", 'a', "Also show replicas that have ended"),
    LIST("filter", 0, "filter", "Filter by a property (\"status=running\")", NULL),
    STR("format", 0, NULL, NULL, "Format output using a custom template: 'table' (default), 'table TEMPLATE', 'json' or a "
                                 "Go template", "table|json"),
    BOOL("no-trunc", 0, "Do not truncate output"),
    ON("orphans", 0, "Also show services that the Compose file does not define"),
    BOOL("quiet", 'q', "Only display container IDs"),
    BOOL("services", 0, "Only display the names of services"),
    LIST("status", 0, NULL, "Filter by state (\"created\", \"restarting\", \"running\", \"exited\")", "created|restarting|running|exited"),
    END,
};

const struct flag compose_pull_flags[] = {
    BOOL("ignore-buildable", 0, "Skip images that can be built"),
    BOOL("ignore-pull-failures", 0, "Pull what can be pulled, and exit with 0"),
    BOOL("include-deps", 0, "Also pull the images of the services that the named ones depend on"),
    HIDDEN("no-parallel", FLAG_BOOL),
    HIDDEN("parallel", FLAG_BOOL),
    STR("policy", 0, NULL, NULL, "Which images to pull (\"always\", \"missing\")", "always|missing"),
    BOOL("quiet", 'q', "Print only errors"),
    END,
};

const struct flag compose_restart_flags[] = { HIDDEN("no-deps", FLAG_BOOL), FLAG_EITHER_TIMEOUT, FLAG_WAIT_TIMEOUT, END };

const struct flag compose_run_flags[] = {
    FLAG_BUILD,
    LIST("cap-add", 0, NULL, "Add Linux capabilities", NULL),
    LIST("cap-drop", 0, NULL, "Drop Linux capabilities", NULL),
    BOOL("detach", 'd', "Run in the background, and print the name of the temporary service"),
    STR("entrypoint", 0, NULL, NULL, "Override the entrypoint of the image", NULL),
    LIST("env", 'e', NULL, "Set environment variables", NULL),
    LIST("env-from-file", 0, NULL, "Set environment variables from a file", NULL),
    ON("interactive", 'i', "Keep standard input open"),
    LIST("label", 'l', NULL, "Add or override a label of the container", NULL),
    STR("name", 0, NULL, NULL, "Name of the temporary service", NULL),
    HIDDEN("no-TTY", FLAG_BOOL),
    BOOL("no-deps", 0, "Do not start the services that it depends on"),
    BOOL("no-tty", 'T', "Do not allocate a pseudo-TTY (default when there is no terminal)"),
    FLAG_NODE,
    LIST("publish", 'p', NULL, "Publish a port", NULL),
    FLAG_PULL,
    BOOL("quiet", 'q', "Print only errors and the command's output"),
    BOOL("quiet-build", 0, "Print a build's output only when it fails"),
    HIDDEN("quiet-pull", FLAG_BOOL),
    BOOL("remove-orphans", 0, "Remove services that the Compose file does not define"),
    BOOL("rm", 0, "Accepted as by Compose; without -d, the container is always removed when it exits"),
    BOOL("service-ports", 'P', "Publish the service's ports"),
    { "tty", 't', FLAG_BOOL, NULL, "true", "", NULL, true },
    BOOL("use-aliases", 0, "Give the container the service's names in its networks"),
    STR("user", 'u', NULL, NULL, "Run as this user", NULL),
    LIST("volume", 'v', NULL, "Mount a volume or a path ([SOURCE:]TARGET[:OPTIONS])", NULL),
    FLAG_AUTH,
    STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL),
    END,
};

const struct flag compose_start_flags[] = { HIDDEN("wait", FLAG_BOOL), FLAG_WAIT_TIMEOUT, END };

const struct flag compose_stop_flags[] = { FLAG_DRY_RUN, FLAG_TIMEOUT, END };

const struct flag compose_up_flags[] = {
    BOOL("abort-on-container-exit", 0, "Stop all services when one has ended, and exit with its status"),
    BOOL("abort-on-container-failure", 0, "Stop all services when one has failed, and exit with its status"),
    BOOL("always-recreate-deps", 0, "Replace the tasks of the services that the named ones depend on"),
    LIST("attach", 0, NULL, "Follow only the logs of this service", NULL),
    HIDDEN("attach-dependencies", FLAG_BOOL),
    FLAG_BUILD,
    BOOL("detach", 'd', "Exit when the services run, instead of following their logs"),
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    STR("exit-code-from", 0, "service", NULL, "Stop all services when this one has ended, and exit with its status", NULL),
    BOOL("force-recreate", 0, "Replace the tasks even if nothing has changed"),
    FLAG_DRY_RUN_FORMAT,
    HIDDEN("menu", FLAG_BOOL),
    LIST("no-attach", 0, NULL, "Do not follow the logs of this service", NULL),
    BOOL("no-build", 0, "Do not build an image, even if it is missing"),
    HIDDEN("no-color", FLAG_BOOL),
    BOOL("no-deps", 0, "Do not deploy the services that the named ones depend on"),
    BOOL("no-log-prefix", 0, "Do not print the service's name before each line"),
    BOOL("no-recreate", 0, "Do not update services that exist"),
    BOOL("no-start", 0, "Create services without starting them"),
    FLAG_NODE,
    FLAG_PULL,
    BOOL("quiet-build", 0, "Print a build's output only when it fails"),
    HIDDEN("quiet-pull", FLAG_BOOL),
    BOOL("remove-orphans", 0, "Remove services that the Compose file does not define"),
    BOOL("renew-anon-volumes", 'V', "Give the replicas new anonymous volumes; the old ones stay on their hosts"),
    LIST("scale", 0, "SERVICE=N", "Run N replicas of a service, whatever the file says", NULL),
    BOOL("take-over", 0, "Replace the containers that docker compose has of this project, and keep their volumes"),
    FLAG_EITHER_TIMEOUT,
    BOOL("timestamps", 0, "Show timestamps"),
    BOOL("wait", 0, "Like --detach, and also wait until updates can no longer be rolled back"),
    FLAG_WAIT_TIMEOUT,
    { "watch", 'w', FLAG_BOOL, NULL, NULL, "", NULL, true },
    FLAG_AUTH,
    { "yes", 'y', FLAG_BOOL, NULL, NULL, "", NULL, true }, /* nothing asks */
    END,
};

const struct flag compose_cp_flags[] = {
    BOOL("all", 0, "Include the containers of 'run'"),
    BOOL("archive", 'a', "Keep the owners of the files"),
    BOOL("follow-link", 'L', "Follow a symbolic link in SRC_PATH"),
    OPT("index", FLAG_U64, NULL, "Number of the replica"),
    BOOL("quiet", 'q', "Print only errors"),
    END,
};

const struct flag compose_events_flags[] = {
    BOOL("json", 0, "Print one JSON object per line"),
    STR("since", 0, NULL, NULL, "Show events since a timestamp or a duration ago", NULL),
    STR("until", 0, NULL, NULL, "End at a timestamp or a duration ago", NULL),
    END,
};

const struct flag compose_images_flags[] = {
    STR("format", 0, NULL, NULL, "Output format (\"table\", \"json\")", "table|json"),
    BOOL("quiet", 'q', "Only display image IDs"),
    END,
};

const struct flag compose_kill_flags[] = {
    BOOL("remove-orphans", 0, "Include services that the Compose file does not define"),
    STR("signal", 's', NULL, "SIGKILL", "Signal to send", NULL),
    END,
};

const struct flag compose_ls_flags[] = {
    BOOL("all", 'a', "Also show projects that do not run"),
    LIST("filter", 0, NULL, "Filter by a property (\"name=PATTERN\")", NULL),
    STR("format", 0, NULL, NULL, "Output format (\"table\", \"json\")", "table|json"),
    BOOL("quiet", 'q', "Only display names"),
    END,
};

const struct flag compose_port_flags[] = {
    OPT("index", FLAG_U64, NULL, "Number of the replica"),
    STR("protocol", 0, NULL, "tcp", "Protocol of the port", "tcp|udp|sctp"),
    END,
};

const struct flag compose_push_flags[] = {
    BOOL("ignore-push-failures", 0, "Push what can be pushed, and exit with 0"),
    BOOL("include-deps", 0, "Also push the images of the services that the named ones depend on"),
    BOOL("quiet", 'q', "Print only errors"),
    END,
};

const struct flag compose_rm_flags[] = {
    { "all", 'a', FLAG_BOOL, NULL, NULL, "", NULL, true },
    FLAG_DRY_RUN,
    BOOL("force", 'f', "Do not ask for confirmation"),
    BOOL("stop", 's', "Also stop and remove running services"),
    BOOL("volumes", 'v', "Also remove their anonymous volumes, with their data"),
    END,
};

const struct flag compose_scale_flags[] = {
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    BOOL("no-deps", 0, "Do not deploy the services that the named ones depend on"),
    END,
};

const struct flag compose_stats_flags[] = {
    { "all", 'a', FLAG_BOOL, NULL, NULL, "", NULL, true },
    FLAG_FORMAT(""),
    BOOL("no-stream", 0, "Print one table and exit"),
    BOOL("no-trunc", 0, "Do not truncate output"),
    END,
};

const struct flag compose_version_flags[] = {
    STR("format", 'f', NULL, NULL, "Output format (\"pretty\", \"json\")", "pretty|json"),
    BOOL("short", 0, "Print only the number"),
    END,
};

const struct flag compose_volumes_flags[] = {
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display names"),
    END,
};

const struct flag compose_wait_flags[] = {
    BOOL("down-project", 0, "Remove the project afterwards"),
    END,
};
/* clang-format on */
