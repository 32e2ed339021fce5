/* Defines the options of `service create` and `service update`, sorted by name. */
#include "ctl/flag_tables.h"

/* clang-format off */
#define FLAGS_HEALTH                                                                               \
    STR("health-cmd", 0, NULL, NULL, "Command to run to check health", NULL),                      \
    OPT("health-interval", FLAG_DURATION, NULL, "Time between running the check " MS_UNITS),       \
    OPT("health-retries", FLAG_U64, NULL, "Consecutive failures needed to report unhealthy"),      \
    OPT("health-start-interval", FLAG_DURATION, NULL,                                              \
        "Time between running the check during the start period " MS_UNITS),                       \
    OPT("health-start-period", FLAG_DURATION, NULL,                                                \
        "Start period for the container to initialize before counting retries towards unstable "   \
        MS_UNITS),                                                                                 \
    OPT("health-timeout", FLAG_DURATION, NULL, "Maximum time to allow one check to run " MS_UNITS)

#define FLAGS_LIMIT_LOG                                                                            \
    OPT("limit-cpu", FLAG_CPUS, NULL, "Limit CPUs"),                                               \
    OPT("limit-memory", FLAG_BYTES, NULL, "Limit Memory"),                                         \
    OPT("limit-pids", FLAG_I64, NULL, "Limit maximum number of processes (default 0 = unlimited)"), \
    STR("log-driver", 0, NULL, NULL, "Logging driver for service",                                 \
        "none|local|json-file|syslog|journald|gelf|fluentd|awslogs|splunk"),                       \
    LIST("log-opt", 0, NULL, "Logging driver options", NULL),                                      \
    OPT("max-concurrent", FLAG_U64, NULL,                                                          \
        "Number of job tasks to run concurrently (default equal to --replicas)"),  \
    STR("memory-swap", 0, "bytes", NULL, "Swap in addition to the memory limit (-1 for unlimited)", NULL), \
    OPT("memory-swappiness", FLAG_I64, NULL, "Tune memory swappiness (0-100), -1 to reset to default")

#define FLAGS_RESERVE_RESTART                                                                      \
    OPT("reserve-cpu", FLAG_CPUS, NULL, "Reserve CPUs"),                                           \
    OPT("reserve-memory", FLAG_BYTES, NULL, "Reserve Memory"),                                     \
    STR("restart-condition", 0, NULL, NULL,                                                        \
        "Restart when condition is met (\"none\", \"on-failure\", \"any\") (default \"any\")",     \
        "none|on-failure|any"),                                                                    \
    OPT("restart-delay", FLAG_DURATION, NULL,                                                      \
        "Delay between restart attempts " NS_UNITS " (default 5s)"),                               \
    OPT("restart-max-attempts", FLAG_U64, NULL, "Maximum number of restarts before giving up"),    \
    OPT("restart-window", FLAG_DURATION, NULL,                                                     \
        "Window used to evaluate the restart policy " NS_UNITS)

#define FLAGS_ROLLBACK                                                                             \
    OPT("rollback-delay", FLAG_DURATION, NULL,                                                     \
        "Delay between task rollbacks " NS_UNITS " (default 0s)"),                                 \
    STR("rollback-failure-action", 0, NULL, NULL,                                                  \
        "Action on rollback failure (\"pause\", \"continue\") (default \"pause\")",                \
        "pause|continue"),                                                                         \
    OPT("rollback-max-failure-ratio", FLAG_RATIO, NULL,                                            \
        "Failure rate to tolerate during a rollback (default 0)"),                                 \
    OPT("rollback-monitor", FLAG_DURATION, NULL,                                                   \
        "Duration after each task rollback to monitor for failure " NS_UNITS " (default 5s)"),     \
    STR("rollback-order", 0, NULL, NULL,                                                           \
        "Rollback order (\"start-first\", \"stop-first\") (default \"stop-first\")",               \
        "start-first|stop-first"),                                                                 \
    OPT("rollback-parallelism", FLAG_U64, NULL,                                                    \
        "Maximum number of tasks rolled back simultaneously (0 to roll back all at once) "         \
        "(default 1)")

#define FLAGS_UPDATE                                                                               \
    OPT("update-delay", FLAG_DURATION, NULL,                                                       \
        "Delay between updates " NS_UNITS " (default 0s)"),                                        \
    STR("update-failure-action", 0, NULL, NULL,                                                    \
        "Action on update failure (\"pause\", \"continue\", \"rollback\") (default \"pause\")",    \
        "pause|continue|rollback"),                                                                \
    OPT("update-max-failure-ratio", FLAG_RATIO, NULL,                                              \
        "Failure rate to tolerate during an update (default 0)"),                                  \
    OPT("update-monitor", FLAG_DURATION, NULL,                                                     \
        "Duration after each task update to monitor for failure " NS_UNITS " (default 5s)"),       \
    STR("update-order", 0, NULL, NULL,                                                             \
        "Update order (\"start-first\", \"stop-first\") (default \"stop-first\")",                 \
        "start-first|stop-first"),                                                                 \
    OPT("update-parallelism", FLAG_U64, NULL,                                                      \
        "Maximum number of tasks updated simultaneously (0 to update all at once) (default 1)"),   \
    STR("user", 'u', NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])", NULL),      \
    OPT("wait-timeout", FLAG_DURATION, NULL,                                                       \
        "Stop waiting for the service to converge after this time, exit with 1 " NS_UNITS),        \
    BOOL("with-registry-auth", 0, "Send registry authentication details to swarm agents"),         \
    STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL)

const struct flag service_create_flags[] = {
    LIST("cap-add", 0, NULL, "Add Linux capabilities", NULL),
    LIST("cap-drop", 0, NULL, "Drop Linux capabilities", NULL),
    LIST("config", 0, "config", "Specify configurations to expose to the service", "@config"),
    LIST("constraint", 0, NULL, "Placement constraints", NULL),
    LIST("container-label", 0, NULL, "Container labels", NULL),
    FLAG_DETACH,
    LIST("dns", 0, NULL, "Set custom DNS servers", NULL),
    LIST("dns-option", 0, NULL, "Set DNS options", NULL),
    LIST("dns-search", 0, NULL, "Set custom DNS search domains", NULL),
    STR("endpoint-mode", 0, NULL, "vip", "Endpoint mode (vip or dnsrr)", "vip|dnsrr"),
    STR("entrypoint", 0, "command", NULL, "Overwrite the default ENTRYPOINT of the image", NULL),
    LIST("env", 'e', NULL, "Set environment variables", NULL),
    LIST("env-file", 0, NULL, "Read in a file of environment variables", "@file"),
    LIST("generic-resource", 0, NULL, "User defined resources", NULL),
    LIST("group", 0, NULL, "Set one or more supplementary user groups for the container", NULL),
    FLAGS_HEALTH,
    LIST("host", 0, NULL, "Set one or more custom host-to-IP mappings (host:ip)", NULL),
    STR("hostname", 0, NULL, NULL, "Container hostname", NULL),
    BOOL("init", 0, "Use an init inside each service container to forward signals and reap processes"),
    STR("isolation", 0, NULL, NULL, "Service container isolation mode", "default"),
    LIST("label", 'l', NULL, "Service labels", NULL),
    FLAGS_LIMIT_LOG,
    STR("mode", 0, NULL, "replicated",
        "Service mode (\"replicated\", \"global\", \"replicated-job\", \"global-job\")",
        "replicated|global|replicated-job|global-job"),
    LIST("mount", 0, "mount", "Attach a filesystem mount to the service", NULL),
    STR("name", 0, NULL, NULL, "Service name", NULL),
    LIST("network", 0, "network", "Network attachments", "@network"),
    BOOL("no-healthcheck", 0, "Disable any container-specified HEALTHCHECK"),
    FLAG_RESOLVE,
    OPT("oom-score-adj", FLAG_I64, NULL, "Tune host's OOM preferences (-1000 to 1000)"),
    LIST("placement-pref", 0, "pref", "Add a placement preference", NULL),
    LIST("publish", 'p', "port", "Publish a port as a node port", NULL),
    FLAG_QUIET,
    BOOL("read-only", 0, "Mount the container's root filesystem as read only"),
    OPT("replicas", FLAG_U64, NULL, "Number of tasks"),
    OPT("replicas-max-per-node", FLAG_U64, NULL, "Maximum number of tasks per node (default 0 = unlimited)"),
    FLAGS_RESERVE_RESTART,
    FLAGS_ROLLBACK,
    LIST("secret", 0, "secret", "Specify secrets to expose to the service", "@secret"),
    OPT("stop-grace-period", FLAG_DURATION, NULL,
        "Time to wait before force killing a container " NS_UNITS " (default 10s)"),
    STR("stop-signal", 0, NULL, NULL, "Signal to stop the container", NULL),
    LIST("sysctl", 0, NULL, "Sysctl options", NULL),
    BOOL("tty", 't', "Allocate a pseudo-TTY"),
    LIST("ulimit", 0, "ulimit", "Ulimit options", NULL),
    FLAGS_UPDATE,
    END,
};

const struct flag service_update_flags[] = {
    STR("args", 0, "command", NULL, "Service command args", NULL),
    LIST("cap-add", 0, NULL, "Add Linux capabilities", NULL),
    LIST("cap-drop", 0, NULL, "Drop Linux capabilities", NULL),
    LIST("config-add", 0, "config", "Add or update a config file on a service", "@config"),
    LIST("config-rm", 0, NULL, "Remove a configuration file", NULL),
    LIST("constraint-add", 0, NULL, "Add or update a placement constraint", NULL),
    LIST("constraint-rm", 0, NULL, "Remove a constraint", NULL),
    LIST("container-label-add", 0, NULL, "Add or update a container label", NULL),
    LIST("container-label-rm", 0, NULL, "Remove a container label by its key", NULL),
    FLAG_DETACH,
    LIST("dns-add", 0, NULL, "Add or update a custom DNS server", NULL),
    LIST("dns-option-add", 0, NULL, "Add or update a DNS option", NULL),
    LIST("dns-option-rm", 0, NULL, "Remove a DNS option", NULL),
    LIST("dns-rm", 0, NULL, "Remove a custom DNS server", NULL),
    LIST("dns-search-add", 0, NULL, "Add or update a custom DNS search domain", NULL),
    LIST("dns-search-rm", 0, NULL, "Remove a DNS search domain", NULL),
    STR("endpoint-mode", 0, NULL, NULL, "Endpoint mode (vip or dnsrr)", "vip|dnsrr"),
    STR("entrypoint", 0, "command", NULL, "Overwrite the default ENTRYPOINT of the image", NULL),
    LIST("env-add", 0, NULL, "Add or update an environment variable", NULL),
    LIST("env-rm", 0, NULL, "Remove an environment variable", NULL),
    BOOL("force", 0, "Force update even if no changes require it"),
    LIST("generic-resource-add", 0, NULL, "Add a Generic resource", NULL),
    LIST("generic-resource-rm", 0, NULL, "Remove a Generic resource", NULL),
    LIST("group-add", 0, NULL, "Add an additional supplementary user group to the container", NULL),
    LIST("group-rm", 0, NULL, "Remove a previously added supplementary user group from the container", NULL),
    FLAGS_HEALTH,
    LIST("host-add", 0, NULL, "Add a custom host-to-IP mapping (\"host:ip\")", NULL),
    LIST("host-rm", 0, NULL, "Remove a custom host-to-IP mapping (\"host:ip\")", NULL),
    STR("hostname", 0, NULL, NULL, "Container hostname", NULL),
    STR("image", 0, NULL, NULL, "Service image tag", NULL),
    BOOL("init", 0, "Use an init inside each service container to forward signals and reap processes"),
    STR("isolation", 0, NULL, NULL, "Service container isolation mode", "default"),
    LIST("label-add", 0, NULL, "Add or update a service label", NULL),
    LIST("label-rm", 0, NULL, "Remove a label by its key", NULL),
    FLAGS_LIMIT_LOG,
    LIST("mount-add", 0, "mount", "Add or update a mount on a service", NULL),
    LIST("mount-rm", 0, NULL, "Remove a mount by its target path", NULL),
    LIST("network-add", 0, "network", "Add a network", "@network"),
    LIST("network-rm", 0, NULL, "Remove a network", "@network"),
    BOOL("no-healthcheck", 0, "Disable any container-specified HEALTHCHECK"),
    FLAG_RESOLVE,
    OPT("oom-score-adj", FLAG_I64, NULL, "Tune host's OOM preferences (-1000 to 1000)"),
    LIST("placement-pref-add", 0, "pref", "Add a placement preference", NULL),
    LIST("placement-pref-rm", 0, "pref", "Remove a placement preference", NULL),
    LIST("publish-add", 0, "port", "Add or update a published port", NULL),
    LIST("publish-rm", 0, "port", "Remove a published port by its target port", NULL),
    FLAG_QUIET,
    BOOL("read-only", 0, "Mount the container's root filesystem as read only"),
    OPT("replicas", FLAG_U64, NULL, "Number of tasks"),
    OPT("replicas-max-per-node", FLAG_U64, NULL, "Maximum number of tasks per node (default 0 = unlimited)"),
    FLAGS_RESERVE_RESTART,
    BOOL("rollback", 0, "Rollback to previous specification"),
    FLAGS_ROLLBACK,
    LIST("secret-add", 0, "secret", "Add or update a secret on a service", "@secret"),
    LIST("secret-rm", 0, NULL, "Remove a secret", "@secret"),
    OPT("stop-grace-period", FLAG_DURATION, NULL, "Time to wait before force killing a container " NS_UNITS),
    STR("stop-signal", 0, NULL, NULL, "Signal to stop the container", NULL),
    LIST("sysctl-add", 0, NULL, "Add or update a Sysctl option", NULL),
    LIST("sysctl-rm", 0, NULL, "Remove a Sysctl option", NULL),
    BOOL("tty", 't', "Allocate a pseudo-TTY"),
    LIST("ulimit-add", 0, "ulimit", "Add or update a ulimit option", NULL),
    LIST("ulimit-rm", 0, NULL, "Remove a ulimit option", NULL),
    FLAGS_UPDATE,
    END,
};
/* clang-format on */
