/* Has one row for each field of a service's spec, in the order of Docker's JSON. The options of
 * `service create` and `service update`, the JSON reader and writer, the types of --format, the
 * keys of x-skep and the options of Compose keys are derived from these rows. CONTRIBUTING.md says
 * how to add one. */
#include <string.h>

#include "ctl/model/convert.h"
#include "ctl/model/edit.h"
#include "ctl/model/https.h"
#include "ctl/model/specs.h"

#define NS_UNITS " (ns|us|ms|s|m|h)"
#define MS_UNITS " (ms|s|m|h)"

/* clang-format off */
/* ---- mounts ---- */

static const struct field bind_fields[] = {
    FIELD("Propagation", "propagation", .write = write_propagation, .read = read_propagation),
    FIELD("NonRecursive", "bind_nonrecursive"),
    FIELD("CreateMountpoint", "bind_create"),
    FIELD("ReadOnlyNonRecursive", "bind_read_only_nonrecursive"),
    FIELD("ReadOnlyForceRecursive", "bind_read_only_force_recursive"),
    { 0 },
};
static const struct field volume_fields[] = {
    FIELD("NoCopy", "volume_nocopy"),
    FIELD("Labels", "volume_labels"),
    FIELD("Subpath", "volume_subpath"),
    FIELD("DriverConfig", "volume_driver", .fields = driver_fields),
    FIELD("Policy", "volume_policy", .words = words_volume_policies, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION),
    FIELD("Standby", "volume_standby", .flags = FIELD_EXTENSION),
    FIELD("NoMirror", "volume_unmirrored", .flags = FIELD_EXTENSION),
    FIELD("Sync", "volume_sync", .flags = FIELD_EXTENSION),
    FIELD("Shared", "volume_shared", .flags = FIELD_EXTENSION),
    { 0 },
};
static const struct field tmpfs_fields[] = {
    FIELD("SizeBytes", "tmpfs_size_bytes"),
    FIELD("Mode", "tmpfs_mode"),
    FIELD("Options", "tmpfs_options", .write = write_tmpfs_options, .read = read_tmpfs_options),
    FIELD("KernelOptions", "tmpfs_kernel_options"),
    { 0 },
};
static const struct field mount_fields[] = {
    FIELD("Type", "type", .words = words_mount_types),
    FIELD("Source", "source"),
    FIELD("Target", "target"),
    FIELD("ReadOnly", "read_only"),
    FIELD("Consistency", NULL, .read = fields_skip), /* every mount on Linux is consistent */
    FIELD("BindOptions", NULL, .fields = bind_fields),
    FIELD("VolumeOptions", NULL, .fields = volume_fields),
    REFUSED_FIELD("ImageOptions", "*Nothing", "images cannot be mounted"),
    FIELD("TmpfsOptions", NULL, .fields = tmpfs_fields),
    REFUSED_FIELD("ClusterOptions", "*Nothing", "there are no cluster volumes"),
    { 0 },
};

/* ---- privileges ---- */

static const struct field selinux_fields[] = {
    FIELD("Disable", "selinux_disable"),
    FIELD("User", "selinux_user"),
    FIELD("Role", "selinux_role"),
    FIELD("Type", "selinux_type"),
    FIELD("Level", "selinux_level"),
    { 0 },
};
static const struct field seccomp_fields[] = {
    FIELD("Mode", "seccomp", .words = words_seccomp_modes),
    FIELD("Profile", "seccomp_profile", .write = write_profile, .read = read_profile, .type = "y"),
    { 0 },
};
static const struct field apparmor_fields[] = {
    FIELD("Profile", "apparmor_profile", .flags = FIELD_EXTENSION),
    FIELD("Mode", "apparmor", .words = words_apparmor_modes),
    { 0 },
};
/* These are fields of the container, so the empty object that docker always sends stores nothing. */
static const struct field privileges_fields[] = {
    REFUSED_FIELD("CredentialSpec", "*Nothing", "it is for Windows"),
    FIELD("SELinuxContext", NULL, .fields = selinux_fields),
    FIELD("Seccomp", NULL, .fields = seccomp_fields),
    FIELD("AppArmor", NULL, .fields = apparmor_fields),
    FIELD("NoNewPrivileges", "no_new_privileges"),
    FIELD("UnmaskSystemPaths", "unmask_system_paths", .flags = FIELD_EXTENSION),
    { 0 },
};

static const struct field device_request_fields[] = {
    FIELD("Driver", "driver"),
    FIELD("Count", "count"),
    FIELD("DeviceIDs", "device_ids"),
    FIELD("Capabilities", "capabilities"),
    FIELD("Options", "options"),
    { 0 },
};
/* Docker's services have none of these settings. */
#define HOST_ACCESS(compose_) .compose = (compose_), .flags = FIELD_EXTENSION

/* ---- container ---- */

static const struct field health_fields[] = {
    FIELD("Test", "test", .compose = "healthcheck.test", .apply = apply_health_command,
          OPTION("health-cmd", FLAG_STRING, "Command to run to check health")),
    FIELD("Interval", "interval", .compose = "healthcheck.interval",
          OPTION("health-interval", FLAG_DURATION, "Time between health checks" MS_UNITS)),
    FIELD("Timeout", "timeout", .compose = "healthcheck.timeout",
          OPTION("health-timeout", FLAG_DURATION, "Maximum time to allow one check to run" MS_UNITS)),
    FIELD("StartPeriod", "start_period", .compose = "healthcheck.start_period",
          OPTION("health-start-period", FLAG_DURATION,
                 "Time after the start during which failed health checks do not count" MS_UNITS)),
    FIELD("StartInterval", "start_interval", .compose = "healthcheck.start_interval",
          OPTION("health-start-interval", FLAG_DURATION, "Time between health checks during the start period" MS_UNITS)),
    FIELD("Retries", "retries", .compose = "healthcheck.retries",
          OPTION("health-retries", FLAG_U64, "Consecutive failures needed to report unhealthy")),
    { 0 },
};

static const struct field ready_fields[] = {
    FIELD("Command", "command", .x_skep = "ready_cmd",
          OPTION("ready-cmd", FLAG_STRING, "Send traffic to a task only while this command succeeds in its container")),
    FIELD("HTTP", "http", .flag.value_name = "[port][/path]", .x_skep = "ready_http",
          OPTION("ready-http", FLAG_STRING, "Send traffic to a task only while it answers this GET request with 2xx or 3xx")),
    FIELD("TCPPort", "tcp_port", .flag.value_name = "port", .x_skep = "ready_tcp",
          OPTION("ready-tcp", FLAG_U64, "Send traffic to a task only while it accepts connections on this port")),
    FIELD("Interval", "interval", .x_skep = "ready_interval",
          OPTION("ready-interval", FLAG_DURATION, "Time between readiness checks" MS_UNITS " (0 for the default of 5s)")),
    FIELD("Timeout", "timeout", .x_skep = "ready_timeout",
          OPTION("ready-timeout", FLAG_DURATION, "Maximum time for one readiness check" MS_UNITS " (0 for the default of 3s)")),
    FIELD("Retries", "retries", .x_skep = "ready_retries",
          OPTION("ready-retries", FLAG_U64, "Consecutive failures that make a task unready (0 for the default of 3)")),
    { 0 },
};

static const struct field dns_fields[] = {
    FIELD("Nameservers", "dns_nameservers", .compose = "dns", .parse = parse_dns,
          LIST_OPTION("dns", "Set custom DNS servers", "Add or update a custom DNS server", "Remove a custom DNS server")),
    FIELD("Search", "dns_search", .compose = "dns_search",
          LIST_OPTION("dns-search", "Set custom DNS search domains", "Add or update a custom DNS search domain",
                      "Remove a DNS search domain")),
    FIELD("Options", "dns_options", .compose = "dns_opt",
          LIST_OPTION("dns-option", "Set DNS options", "Add or update a DNS option", "Remove a DNS option")),
    { 0 },
};

static const struct field file_fields[] = {
    FIELD("Name", "name", .flags = FIELD_ALWAYS),
    FIELD("UID", "uid", .flags = FIELD_ALWAYS),
    FIELD("GID", "gid", .flags = FIELD_ALWAYS),
    FIELD("Mode", "mode", .flags = FIELD_ALWAYS),
    { 0 },
};
static const struct field secret_fields[] = {
    FIELD("File", "file", .fields = file_fields, .flags = FIELD_ALWAYS),
    FIELD("SecretID", "secret_id"),
    FIELD("SecretName", "secret_name"),
    { 0 },
};
static const struct field config_fields[] = {
    FIELD("File", "file", .fields = file_fields, .flags = FIELD_ALWAYS),
    REFUSED_FIELD("Runtime", "*Nothing", "it is for Windows"),
    FIELD("ConfigID", "config_id"),
    FIELD("ConfigName", "config_name"),
    { 0 },
};

const struct field container_fields[] = {
    /* `service create` takes the image and the arguments after its options. */
    FIELD("Image", "image", .compose = "image", .apply = apply_image, .flags = FIELD_UPDATE_ONLY,
          OPTION("image", FLAG_STRING, "Image for the service's containers")),
    FIELD("Labels", "labels", .compose = "labels",
          LIST_OPTION("container-label", "Container labels", "Add or update a container label",
                      "Remove a container label by its key")),
    FIELD("Command", "command", .compose = "entrypoint", .apply = apply_words, .flag.value_name = "command",
          OPTION("entrypoint", FLAG_STRING, "Overwrite the default ENTRYPOINT of the image")),
    FIELD("Args", "args", .compose = "command", .apply = apply_words, .flags = FIELD_UPDATE_ONLY,
          OPTION("args", FLAG_STRING, "Arguments of the service's command"), .flag.value_name = "command"),
    FIELD("Hostname", "hostname", .compose = "hostname",
          OPTION("hostname", FLAG_STRING, "Container hostname")),
    FIELD("Env", "env", .compose = "environment", .apply = apply_env, .also = "env-file", .flag.letter = 'e',
          LIST_OPTION("env", "Set environment variables", "Add or update an environment variable",
                      "Remove an environment variable")),
    NO_FIELD(.compose = "env_file", .apply = apply_nothing, .flags = FIELD_CREATE_ONLY,
             OPTION("env-file", FLAG_LIST, "Read environment variables from a file"), .flag.choices = "@file"),
    FIELD("Dir", "dir", .compose = "working_dir", .flag.letter = 'w',
          OPTION("workdir", FLAG_STRING, "Working directory inside the container")),
    FIELD("User", "user", .compose = "user", .flag.letter = 'u',
          OPTION("user", FLAG_STRING, "Username or UID (format: <name|uid>[:<group|gid>])")),
    FIELD("Groups", "groups", .compose = "group_add",
          LIST_OPTION("group", "Set one or more supplementary user groups for the container",
                      "Add a supplementary user group to the container",
                      "Remove a supplementary user group from the container")),
    FIELD("Privileges", NULL, .fields = privileges_fields),
    FIELD("Init", "init", .compose = "init", .words = words_inits, .type = "*b",
          OPTION("init", FLAG_BOOL, "Use an init inside each service container to forward signals and reap processes")),
    FIELD("StopSignal", "stop_signal", .compose = "stop_signal",
          OPTION("stop-signal", FLAG_STRING, "Signal to stop the container")),
    FIELD("TTY", "tty", .compose = "tty", .flag.letter = 't',
          OPTION("tty", FLAG_BOOL, "Allocate a pseudo-TTY")),
    FIELD("OpenStdin", "open_stdin", .compose = "stdin_open"),
    FIELD("StdinOnce", "stdin_once", .flags = FIELD_EXTENSION),
    FIELD("ReadOnly", "read_only", .compose = "read_only",
          OPTION("read-only", FLAG_BOOL, "Mount the container's root filesystem as read only")),
    FIELD("Mounts", "mounts", .fields = mount_fields, .compose = "volumes", .apply = apply_mounts,
          LIST_OPTION("mount", "Attach a filesystem mount to the service", "Add or update a mount on a service",
                      "Remove a mount by its target path"), .flag.value_name = "mount"),
    FIELD("StopGracePeriod", "stop_grace_period", .compose = "stop_grace_period",
          .write = write_grace, .read = read_grace, .type = "*d", .apply = apply_grace,
          OPTION("stop-grace-period", FLAG_DURATION, "Time to wait before force killing a container" NS_UNITS " (default 10s)"),
          .update_help = "Time to wait before force killing a container" NS_UNITS),
    FIELD("Healthcheck", "healthcheck", .fields = health_fields, .compose = "healthcheck.disable", .apply = apply_health,
          OPTION("no-healthcheck", FLAG_BOOL, "Disable the image's HEALTHCHECK")),
    FIELD("ReadyCheck", "ready_check", .fields = ready_fields, .flags = FIELD_EXTENSION | FIELD_UPDATE_ONLY, .apply = apply_ready,
          OPTION("no-ready-check", FLAG_BOOL, "Remove the readiness check")),
    FIELD("OnUnhealthy", "on_unhealthy", .words = words_unhealthy_actions, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION,
          .x_skep = "on_unhealthy",
          OPTION("on-unhealthy", FLAG_STRING, "What happens to a container that fails its health check (\"restart\", \"report\", \"default\")"),
          .flag.choices = "restart|report|default"),
    FIELD("Hosts", "hosts", .compose = "extra_hosts", .parse = parse_host, .apply = apply_hosts,
          LIST_OPTION("host", "Set one or more custom host-to-IP mappings (host:ip)",
                      "Add a custom host-to-IP mapping (\"host:ip\")", "Remove a custom host-to-IP mapping (\"host:ip\")")),
    FIELD("DNSConfig", NULL, .fields = dns_fields, .flags = FIELD_ALWAYS),
    FIELD("Secrets", "secrets", .fields = secret_fields, .compose = "secrets", .apply = apply_secrets,
          LIST_OPTION("secret", "Secrets to expose to the service", "Add or update a secret on a service", "Remove a secret"),
          .flag.value_name = "secret", .flag.choices = "@secret"),
    FIELD("Configs", "configs", .fields = config_fields, .compose = "configs", .apply = apply_configs,
          LIST_OPTION("config", "Configs to expose to the service", "Add or update a config on a service", "Remove a config"),
          .flag.value_name = "config", .flag.choices = "@config"),
    FIELD("Isolation", NULL, .compose = "isolation",
          .write = write_isolation, .read = read_isolation, .apply = apply_isolation,
          OPTION("isolation", FLAG_STRING, "Service container isolation mode"), .flag.choices = "default"),
    FIELD("Sysctls", "sysctls", .compose = "sysctls",
          LIST_OPTION("sysctl", "Set kernel parameters (sysctl)", "Add or update a kernel parameter (sysctl)",
                      "Remove a kernel parameter (sysctl)")),
    FIELD("CapabilityAdd", "cap_add", .compose = "cap_add", .apply = apply_capabilities, .also = "cap-drop",
          OPTION("cap-add", FLAG_LIST, "Add Linux capabilities")),
    FIELD("CapabilityDrop", "cap_drop", .compose = "cap_drop", .apply = apply_nothing,
          OPTION("cap-drop", FLAG_LIST, "Drop Linux capabilities")),
    FIELD("Ulimits", "ulimits", .compose = "ulimits", .write = write_ulimits, .read = read_ulimits, .type = "[]Ulimit",
          LIST_OPTION("ulimit", "Set process limits (ulimit)", "Add or update a process limit (ulimit)",
                      "Remove a process limit (ulimit)"), .flag.value_name = "ulimit", .parse = parse_ulimit, .until = '='),
    FIELD("OomScoreAdj", "oom_score_adj", .compose = "oom_score_adj",
          OPTION("oom-score-adj", FLAG_I64, "Adjust the container's out-of-memory score (-1000 to 1000)")),
    FIELD("Devices", "devices", HOST_ACCESS("devices"), .parse = parse_device, .until = ':',
          LIST_OPTION("device", "Add a device of the host (HOST_PATH[:CONTAINER_PATH][:rwm])", "Add or update a device of the host",
                      "Remove a device by its path on the host")),
    FIELD("DeviceCgroupRules", "device_cgroup_rules", HOST_ACCESS("device_cgroup_rules"),
          LIST_OPTION("device-cgroup-rule", "Add a rule to the list of allowed devices", "Add a rule to the list of allowed devices",
                      "Remove a rule from the list of allowed devices")),
    FIELD("DeviceRequests", "device_requests", .fields = device_request_fields, HOST_ACCESS("gpus"), .apply = apply_gpus,
          OPTION("gpus", FLAG_LIST, "GPUs for each task (\"all\", a count, \"device=ID\" or \"none\")")),
    FIELD("Privileged", "privileged", HOST_ACCESS("privileged"),
          OPTION("privileged", FLAG_BOOL, "Give the container all capabilities and devices of its host")),
    FIELD("PidMode", "pid_mode", HOST_ACCESS("pid"), OPTION("pid", FLAG_STRING, "PID namespace to use"), .flag.choices = "host"),
    FIELD("IpcMode", "ipc_mode", HOST_ACCESS("ipc"), OPTION("ipc", FLAG_STRING, "IPC mode to use"),
          .flag.choices = "host|private|shareable|none"),
    FIELD("UTSMode", "uts_mode", HOST_ACCESS("uts"), OPTION("uts", FLAG_STRING, "UTS namespace to use"), .flag.choices = "host"),
    FIELD("UsernsMode", "userns_mode", HOST_ACCESS("userns_mode"), OPTION("userns", FLAG_STRING, "User namespace to use"),
          .flag.choices = "host"),
    FIELD("CgroupnsMode", "cgroupns_mode", HOST_ACCESS("cgroup"), OPTION("cgroupns", FLAG_STRING, "Cgroup namespace to use"),
          .flag.choices = "host|private"),
    FIELD("CgroupParent", "cgroup_parent", HOST_ACCESS("cgroup_parent"),
          OPTION("cgroup-parent", FLAG_STRING, "Parent cgroup of the container")),
    FIELD("Runtime", "runtime", HOST_ACCESS("runtime"), OPTION("runtime", FLAG_STRING, "Runtime to use for the container")),
    NO_FIELD(.compose = "security_opt", .apply = apply_security_options,
             OPTION("security-opt", FLAG_LIST, "Security options, as in docker run; NAME= restores a default")),
    FIELD("ShmSize", "shm_size", .compose = "shm_size", .flags = FIELD_EXTENSION,
          OPTION("shm-size", FLAG_BYTES, "Size of /dev/shm (0 for the engine's default)")),
    FIELD("Domainname", "domainname", .compose = "domainname", .flags = FIELD_EXTENSION,
          OPTION("domainname", FLAG_STRING, "Container NIS domain name")),
    FIELD("CpuShares", "cpu_shares", .compose = "cpu_shares", .flags = FIELD_EXTENSION,
          OPTION("cpu-shares", FLAG_U64, "Relative CPU weight (0 for the engine's default of 1024)")),
    FIELD("CpusetCpus", "cpuset_cpus", .compose = "cpuset", .flags = FIELD_EXTENSION,
          OPTION("cpuset-cpus", FLAG_STRING, "CPUs on which the container may run (0-3 or 0,1)")),
    FIELD("OomKillDisable", "oom_kill_disable", .compose = "oom_kill_disable", .flags = FIELD_EXTENSION,
          OPTION("oom-kill-disable", FLAG_BOOL, "Disable the out-of-memory killer (only with cgroup v1)")),
    FIELD("StorageOpt", "storage_options", .compose = "storage_opt", .flags = FIELD_EXTENSION,
          LIST_OPTION("storage-opt", "Storage driver options for the container", "Add or update a storage driver option",
                      "Remove a storage driver option by its key")),
    FIELD("Annotations", "runtime_annotations", .compose = "annotations", .flags = FIELD_EXTENSION,
          LIST_OPTION("annotation", "Annotations for the container's runtime", "Add or update an annotation for the runtime",
                      "Remove an annotation by its key")),
    FIELD("", "registry_auth", .internal = "it is a credential, which clients send as a header", .apply = apply_registry_auth,
          OPTION("with-registry-auth", FLAG_BOOL, "Send registry authentication details to swarm agents")),
    { 0 },
};

/* ---- resources ---- */

static const struct field generic_fields[] = {
    INTERNAL_FIELD("kind", "write_generic() converts it"),
    INTERNAL_FIELD("value", "write_generic() converts it"),
    INTERNAL_FIELD("names", "write_generic() converts it"),
    { 0 },
};
#define GENERIC_JSON .fields = generic_fields, .write = write_generic, .read = read_generic, .type = "[]GenericResource"

static const struct field limit_fields[] = {
    FIELD("NanoCPUs", "nano_cpus", .compose = "deploy.resources.limits.cpus",
          OPTION("limit-cpu", FLAG_CPUS, "Limit CPUs")),
    FIELD("MemoryBytes", "memory_bytes", .compose = "deploy.resources.limits.memory",
          OPTION("limit-memory", FLAG_BYTES, "Limit memory")),
    FIELD("Pids", "pids", .compose = "deploy.resources.limits.pids", .apply = apply_pids,
          OPTION("limit-pids", FLAG_I64, "Limit the number of processes (default 0 = unlimited)")),
    FIELD("GenericResources", "generic", GENERIC_JSON, .flags = FIELD_EXTENSION),
    { 0 },
};
const struct field reservation_fields[] = {
    FIELD("NanoCPUs", "nano_cpus", .compose = "deploy.resources.reservations.cpus",
          OPTION("reserve-cpu", FLAG_CPUS, "Reserve CPUs")),
    FIELD("MemoryBytes", "memory_bytes", .compose = "deploy.resources.reservations.memory",
          OPTION("reserve-memory", FLAG_BYTES, "Reserve memory")),
    FIELD("Pids", "pids", .flags = FIELD_EXTENSION),
    FIELD("GenericResources", "generic", GENERIC_JSON, .apply = apply_generic,
          .compose = "deploy.resources.reservations.generic_resources",
          LIST_OPTION("generic-resource", "Reserve user-defined resources", "Reserve a user-defined resource",
                      "Remove the reservation of a user-defined resource")),
    { 0 },
};
static const struct field resources_fields[] = {
    FIELD("Limits", "limits", .fields = limit_fields, .flags = FIELD_ALWAYS, .apply = apply_limits),
    FIELD("Reservations", "reservations", .fields = reservation_fields, .flags = FIELD_ALWAYS),
    FIELD("SwapBytes", "swap_bytes", .compose = "deploy.resources.memswap_limit", .apply = apply_swap,
          .flags = FIELD_EXTENSION,
          OPTION("memory-swap", FLAG_STRING, "Swap in addition to the memory limit (-1 for unlimited)"),
          .flag.value_name = "bytes"),
    FIELD("MemorySwappiness", "swappiness", .compose = "deploy.resources.mem_swappiness",
          .read = read_swappiness, .apply = apply_swappiness, .flags = FIELD_EXTENSION,
          OPTION("memory-swappiness", FLAG_I64, "Tune memory swappiness (0-100), -1 to reset to default")),
    { 0 },
};

/* ---- task ---- */

const struct field restart_fields[] = {
    /* This row is first, so that the options below refine what --restart has set. */
    FIELD("MayExit", "may_exit", .flags = FIELD_EXTENSION, .apply = apply_restart_mode, .also = "restart-condition",
          OPTION("restart", FLAG_STRING,
                 "Restart policy as in Compose (\"no\", \"on-failure[:N]\", \"always\", \"unless-stopped\")"),
          .flag.choices = "no|on-failure|always|unless-stopped"),
    FIELD("Condition", "condition", .words = words_restart_conditions, .compose = "deploy.restart_policy.condition",
          OPTION("restart-condition", FLAG_STRING,
                 "Restart when condition is met (\"none\", \"on-failure\", \"any\") (default \"any\")"),
          .flag.choices = "none|on-failure|any", .apply = edit_word),
    FIELD("Delay", "delay", .flags = FIELD_ALWAYS, .type = "*d", .compose = "deploy.restart_policy.delay",
          OPTION("restart-delay", FLAG_DURATION, "Delay between restart attempts" NS_UNITS " (default 5s, doubling up to 1m)")),
    FIELD("MaxAttempts", "max_attempts", .flags = FIELD_ALWAYS, .type = "*i", .compose = "deploy.restart_policy.max_attempts",
          OPTION("restart-max-attempts", FLAG_U64, "Maximum number of restarts before giving up")),
    FIELD("Window", "window", .type = "*d", .compose = "deploy.restart_policy.window",
          OPTION("restart-window", FLAG_DURATION, "Window used to evaluate the restart policy" NS_UNITS)),
    { 0 },
};

static const struct field constraint_fields[] = {
    INTERNAL_FIELD("key", "it is a part of the constraint's text"),
    INTERNAL_FIELD("not_equal", "it is a part of the constraint's text"),
    INTERNAL_FIELD("value", "it is a part of the constraint's text"),
    INTERNAL_FIELD("spaced", "it is a part of the constraint's text"),
    INTERNAL_FIELD("expression", "it is the constraint's text"),
    INTERNAL_FIELD("weight", "it is a part of the constraint's text"),
    { 0 },
};
static const struct field preference_fields[] = {
    INTERNAL_FIELD("descriptor", "write_preferences() converts it"),
    { 0 },
};
static const struct field platform_fields[] = {
    FIELD("Architecture", "architecture"),
    FIELD("OS", "os"),
    { 0 },
};
const struct field placement_fields[] = {
    FIELD("Constraints", "constraints", .fields = constraint_fields, .compose = "deploy.placement.constraints",
          .x_skep = "constraints",
          .write = write_constraints, .read = read_constraints, .type = "[]", .apply = apply_constraints,
          LIST_OPTION("constraint", "Placement constraints", "Add or update a placement constraint", "Remove a constraint")),
    FIELD("SoftConstraints", "soft_constraints", .fields = constraint_fields, .flags = FIELD_EXTENSION,
          .x_skep = "soft_constraints",
          .write = write_constraints, .read = read_soft_constraints, .type = "[]", .apply = apply_constraints,
          LIST_OPTION("soft-constraint", "Prefer nodes that meet a constraint ([WEIGHT:]CONSTRAINT)",
                      "Add a soft constraint or change its weight ([WEIGHT:]CONSTRAINT)", "Remove a soft constraint")),
    FIELD("Preferences", "preferences", .fields = preference_fields, .compose = "deploy.placement.preferences",
          .write = write_preferences, .read = read_preferences, .type = "[]Preference", .apply = apply_preferences,
          LIST_OPTION("placement-pref", "Add a placement preference", NULL, "Remove a placement preference"),
          .flag.value_name = "pref", .remove_value = "pref"),
    FIELD("MaxReplicas", "max_replicas", .compose = "deploy.placement.max_replicas_per_node",
          OPTION("replicas-max-per-node", FLAG_U64, "Maximum number of tasks per node (default 0 = unlimited)")),
    FIELD("Platforms", "platforms", .fields = platform_fields),
    FIELD("Strategy", "strategy", .words = words_strategies, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION, .x_skep = "strategy",
          .pretty = " Strategy:\t",
          OPTION("strategy", FLAG_STRING, "How nodes are chosen (\"spread\", \"binpack\", \"random\"); \"default\" is the cluster's strategy"),
          .flag.choices = "spread|binpack|random|default"),
    FIELD("Affinities", "affinities", .flags = FIELD_EXTENSION, .apply = apply_affinities, .x_skep = "affinities",
          .pretty = " Affinities:\t",
          LIST_OPTION("affinity", "Run beside or apart from other tasks (service==NAME, service!=NAME, image==NAME; soft with ==~ or !=~)",
                      "Add or update an affinity", "Remove an affinity")),
    { 0 },
};

static const struct field attachment_fields[] = {
    FIELD("Target", "target"),
    FIELD("Aliases", "aliases"),
    FIELD("DriverOpts", "driver_options"),
    FIELD("IPv4Address", "ipv4_address", .flags = FIELD_EXTENSION),
    { 0 },
};

static const struct field log_fields[] = {
    FIELD("Name", "name", .compose = "logging.driver",
          OPTION("log-driver", FLAG_STRING, "Logging driver for the service"),
          .flag.choices = "none|local|json-file|syslog|journald|gelf|fluentd|awslogs|splunk"),
    FIELD("Options", "options", .compose = "logging.options",
          OPTION("log-opt", FLAG_LIST, "Logging driver options")),
    { 0 },
};

const struct field task_spec_fields[] = {
    FIELD("ContainerSpec", "container", .fields = container_fields),
    REFUSED_FIELD("PluginSpec", "*Nothing", "services run only containers"),
    REFUSED_FIELD("NetworkAttachmentSpec", "*Nothing", "services run only containers"),
    FIELD("Resources", "resources", .fields = resources_fields),
    FIELD("RestartPolicy", "restart", .fields = restart_fields, .read = read_restart,
          .apply = apply_restart),
    FIELD("Placement", "placement", .fields = placement_fields),
    FIELD("Networks", "networks", .fields = attachment_fields, .compose = "networks", .apply = apply_networks,
          LIST_OPTION("network", "Networks to attach the service to", "Add a network", "Remove a network"),
          .flag.value_name = "network", .flag.choices = "@network"),
    FIELD("NetworkOf", "network_of", .flags = FIELD_EXTENSION,
          OPTION("network-of", FLAG_STRING, "Run in the network namespace of another service's task"),
          .flag.value_name = "service", .flag.choices = "@service"),
    FIELD("LogDriver", "log_driver", .fields = log_fields, .apply = apply_log_driver),
    FIELD("ForceUpdate", "force_update", .flags = FIELD_ALWAYS | FIELD_UPDATE_ONLY, .apply = apply_force,
          OPTION("force", FLAG_BOOL, "Force update even if no changes require it")),
    FIELD("", "restart_count", .internal = "the managers keep it"),
    FIELD("", "volume_generation", .internal = "the managers keep it"),
    FIELD("StopAfterDisconnect", "stop_after_disconnect", .flags = FIELD_EXTENSION, .x_skep = "stop_after_disconnect",
          OPTION("stop-after-disconnect", FLAG_DURATION,
                 "Stop a task whose node has reached no manager for this time, before it is replaced (0 for never)")),
    FIELD("Runtime", NULL, .read = fields_skip), /* json_read_service_spec() checks it */
    { 0 },
};

/* ---- service ---- */

static const struct field no_fields[] = { { 0 } };
static const struct field replicated_fields[] = {
    FIELD("Replicas", "replicas", .type = "*i", .compose = "deploy.replicas",
          OPTION("replicas", FLAG_U64, "Number of tasks")),
    { 0 },
};
static const struct field job_fields[] = {
    FIELD("MaxConcurrent", "max_concurrent", .type = "*i",
          OPTION("max-concurrent", FLAG_U64, "Number of job tasks to run concurrently (default equal to --replicas)")),
    FIELD("TotalCompletions", "total_completions", .type = "*i"), /* --replicas sets it */
    { 0 },
};
const struct field mode_fields[] = {
    FIELD("Replicated", "replicated", .fields = replicated_fields),
    FIELD("Global", "global", .fields = no_fields),
    FIELD("ReplicatedJob", "replicated_job", .fields = job_fields),
    FIELD("GlobalJob", "global_job", .fields = no_fields),
    { 0 },
};

/* what is "update" or "rollback"; one is the same with its article. */
#define UPDATE_FIELDS(what, one, actions, quoted_actions)                                          \
    FIELD("Parallelism", "parallelism", .flags = FIELD_ALWAYS, .compose = "deploy." what "_config.parallelism", \
          OPTION(what "-parallelism", FLAG_U64,                                                    \
                 "Maximum number of tasks that " one " replaces at once (0 for all) (default 1)")), \
    FIELD("Delay", "delay", .compose = "deploy." what "_config.delay",                             \
          OPTION(what "-delay", FLAG_DURATION, "Delay between task " what "s" NS_UNITS " (default 0s)")), \
    FIELD("FailureAction", "failure_action", .words = words_failure_actions, .flag.choices = (actions), \
          .compose = "deploy." what "_config.failure_action",                                      \
          OPTION(what "-failure-action", FLAG_STRING,                                              \
                 "Action on " what " failure (" quoted_actions ") (default \"pause\")")),          \
    FIELD("Monitor", "monitor", .compose = "deploy." what "_config.monitor",                       \
          OPTION(what "-monitor", FLAG_DURATION,                                                   \
                 "Duration after each task " what " to monitor for failure" NS_UNITS " (default 5s)")), \
    FIELD("MaxFailureRatio", "max_failure_ratio_ppm", .write = write_ratio, .read = read_ratio,    \
          .compose = "deploy." what "_config.max_failure_ratio",                                   \
          OPTION(what "-max-failure-ratio", FLAG_RATIO, "Failure rate to tolerate during " one " (default 0)")), \
    FIELD("Order", "order", .words = words_orders, .flag.choices = "start-first|stop-first",       \
          .compose = "deploy." what "_config.order",                                               \
          OPTION(what "-order", FLAG_STRING,                                                       \
                 "Order of " one " (\"start-first\", \"stop-first\") (default \"stop-first\")")), \
    FIELD("ProgressDeadline", "progress_deadline", .flags = FIELD_EXTENSION,                       \
          .x_skep = what "_progress_deadline", .pretty = " Progress deadline: ",                   \
          OPTION(what "-progress-deadline", FLAG_DURATION,                                         \
                 "Time in which each task of " one " must start, or it counts as failed" NS_UNITS " (default 10m)"))
const struct field update_fields[] = {
    UPDATE_FIELDS("update", "an update", "pause|continue|rollback", "\"pause\", \"continue\", \"rollback\""),
    FIELD("Canary", "canary", .flags = FIELD_EXTENSION, .x_skep = "update_canary", .pretty = " Canary:\t",
          OPTION("update-canary", FLAG_U64, "Pause an update after this many tasks, until 'ctl service promote' (0 for never)")),
    { 0 },
};
static const struct field rollback_fields[] = {
    UPDATE_FIELDS("rollback", "a rollback", "pause|continue", "\"pause\", \"continue\""),
    INTERNAL_FIELD("canary", "a rollback has no canaries"),
    { 0 },
};

const struct field port_fields[] = {
    FIELD("Name", "name"),
    FIELD("Protocol", "protocol", .words = words_protocols),
    FIELD("TargetPort", "target_port"),
    FIELD("PublishedPort", "published_port"),
    FIELD("PublishMode", "publish_mode", .words = words_publish_modes),
    FIELD("HostIP", "host_ip", .flags = FIELD_EXTENSION),
    FIELD("Source", "source", .words = words_sources, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION),
    { 0 },
};
const struct field endpoint_spec_fields[] = {
    FIELD("Mode", "mode", .words = words_endpoint_modes, .compose = "deploy.endpoint_mode", .flags = FIELD_ANY_CASE,
          OPTION("endpoint-mode", FLAG_STRING, "Endpoint mode (vip or dnsrr)"),
          .flag.default_text = "vip", .flag.choices = "vip|dnsrr"),
    FIELD("Ports", "ports", .fields = port_fields, .compose = "ports", .apply = apply_ports,
          LIST_OPTION("publish", "Publish a port as a node port", "Add or update a published port",
                      "Remove a published port by its target port"),
          .flag.letter = 'p', .flag.value_name = "port", .remove_value = "port"),
    NO_FIELD(.x_skep = "publish_source", .words = words_sources, .apply = apply_port_source,
             OPTION("publish-source", FLAG_STRING, "Set source= of all ingress ports; \"preserve\" and \"local\" keep the client's address"),
             .flag.choices = "snat|preserve|local"),
    { 0 },
};

static const struct field service_annotation_fields[] = {
    FIELD("Name", "name", .apply = apply_name, .flags = FIELD_CREATE_ONLY,
          OPTION("name", FLAG_STRING, "Service name")),
    FIELD("Labels", "labels", .compose = "deploy.labels", .flags = FIELD_ALWAYS, .flag.letter = 'l',
          LIST_OPTION("label", "Service labels", "Add or update a service label", "Remove a label by its key")),
    { 0 },
};

static const struct field dependency_fields[] = {
    FIELD("Service", "service"),
    FIELD("Condition", "condition", .words = words_dependency_conditions),
    FIELD("Optional", "optional"),
    { 0 },
};

static const struct field schedule_fields[] = {
    FIELD("Expression", "expression", .x_skep = "schedule",
          OPTION("schedule", FLAG_STRING, "When a service in cron mode runs (e.g. \"0 3 * * *\" or \"@daily\")")),
    FIELD("TimeZone", "time_zone", .x_skep = "schedule_timezone",
          OPTION("time-zone", FLAG_STRING, "Time zone of the schedule (e.g. \"Europe/Berlin\") (default \"UTC\")")),
    FIELD("Overlap", "overlap", .words = words_overlaps, .flag.choices = "skip|queue|replace|allow", .x_skep = "schedule_overlap",
          OPTION("schedule-overlap", FLAG_STRING,
                 "Action when the previous run has not ended (\"skip\", \"queue\", \"replace\", \"allow\") (default \"skip\")")),
    FIELD("Missed", "missed", .words = words_missed, .flag.choices = "run|skip", .x_skep = "schedule_missed",
          OPTION("schedule-missed", FLAG_STRING,
                 "Action for the last time that passed while the managers were down (\"run\", \"skip\") (default \"run\")")),
    FIELD("Deadline", "deadline", .x_skep = "schedule_deadline",
          OPTION("schedule-deadline", FLAG_DURATION, "Stop a run that has not ended after this time (0 for none)" NS_UNITS)),
    FIELD("History", "history", .x_skep = "schedule_history",
          OPTION("schedule-history", FLAG_U64, "Number of ended runs to keep, with their logs (default 10)")),
    { 0 },
};

const struct field https_fields[] = {
    FIELD("Routes", "routes", .x_skep = "https", .pretty = " Routes:\t",
          .apply = apply_https_list, .parse = parse_route, .until = ':',
          LIST_OPTION("https", "Serve a container's port by HTTPS on every host (NAME[/PATH]:PORT)",
                      "Add an HTTPS route or change its port (NAME[/PATH]:PORT)", "Remove an HTTPS route (NAME[/PATH])"),
          .flag.value_name = "route", .remove_value = "route"),
    FIELD("Redirects", "redirects", .x_skep = "https_redirect", .pretty = " Redirects:\t",
          .apply = apply_https_list, .parse = parse_redirect, .until = '=',
          LIST_OPTION("https-redirect", "Redirect one name to another (NAME=OTHER_NAME)",
                      "Add or update a redirect (NAME=OTHER_NAME)", "Remove a redirect by its first name")),
    FIELD("Certificate", "certificate", .x_skep = "https_certificate", .pretty = " Certificate:\t",
          OPTION("https-certificate", FLAG_STRING, "Secret with the routes' key and certificate chain (\"\" to order certificates)"),
          .flag.value_name = "secret", .flag.choices = "@secret"),
    FIELD("BasicAuth", "basic_auth", .x_skep = "https_basic_auth", .pretty = " Basic auth:\t",
          OPTION("https-basic-auth", FLAG_STRING, "Secret with a line USER:HASH for each user of the routes"),
          .flag.value_name = "secret", .flag.choices = "@secret"),
    FIELD("MaintenancePage", "maintenance_page", .x_skep = "https_maintenance_page", .pretty = " Pause page:\t",
          OPTION("https-maintenance-page", FLAG_STRING, "Config with the HTML page that visitors get while a route is paused"),
          .flag.value_name = "config", .flag.choices = "@config"),
    FIELD("ErrorPage", "error_page", .x_skep = "https_error_page", .pretty = " Error page:\t",
          OPTION("https-error-page", FLAG_STRING, "Config with the HTML page for the proxy's errors 502, 503 and 504"),
          .flag.value_name = "config", .flag.choices = "@config"),
    FIELD("Allow", "allow", .x_skep = "https_allow", .pretty = " Allow:\t\t",
          .apply = apply_https_list, .parse = parse_allowed,
          LIST_OPTION("https-allow", "Admit only clients from this address or subnet to the routes",
                      "Add an address or subnet that may use the routes", "Remove an allowed address or subnet; without any, all are allowed")),
    FIELD("Sticky", "sticky", .x_skep = "https_sticky", .pretty = " Sticky:\t",
          OPTION("https-sticky", FLAG_BOOL, "Keep each client of the routes with one task, by a cookie")),
    FIELD("StripPrefix", "strip_prefix", .x_skep = "https_strip_prefix", .pretty = " Strip prefix:\t",
          OPTION("https-strip-prefix", FLAG_BOOL, "Remove a route's path from the requests that reach the tasks")),
    FIELD("Headers", "headers", .x_skep = "https_header", .pretty = " Headers:\t",
          .apply = apply_https_list, .parse = parse_response_header, .until = ':',
          LIST_OPTION("https-header", "Set a header in the routes' responses (\"NAME: VALUE\"), or remove it (\"NAME:\")",
                      "Set a header in the routes' responses (\"NAME: VALUE\"), or remove it (\"NAME:\")",
                      "Stop setting or removing the header with this name")),
    FIELD("Compress", "compress", .x_skep = "https_compress", .pretty = " Compress:\t",
          OPTION("https-compress", FLAG_BOOL, "Compress the routes' text responses with gzip")),
    FIELD("HTTP2", "http2", .x_skep = "https_http2", .pretty = " HTTP/2:\t", .type = "*b", .words = words_https_http2,
          OPTION("https-http2", FLAG_BOOL, "Let clients of the routes' names use HTTP/2 (the default, except for known servers of git)")),
    FIELD("TaskTLS", "task_tls", .x_skep = "https_task_tls", .pretty = " TLS to tasks:\t",
          OPTION("https-task-tls", FLAG_BOOL, "Connect to the routed ports by TLS, without verifying the tasks' certificates")),
    FIELD("HidePassword", "hide_password", .x_skep = "https_hide_password", .pretty = " Hide password:\t",
          OPTION("https-hide-password", FLAG_BOOL, "Keep the password of --https-basic-auth from the tasks")),
    FIELD("Wait", "wait", .x_skep = "https_wait", .pretty = " Wait:\t\t", .type = "*b", .words = words_https_waits,
          OPTION("https-wait", FLAG_BOOL, "Let requests wait while the last task is replaced or moved (the default in protected projects)")),
    { 0 },
};

const struct field backup_fields[] = {
    FIELD("Before", "before", .x_skep = "backup_before", .pretty = " Before:\t", .flag.value_name = "command",
          OPTION("backup-before", FLAG_STRING, "Shell command that runs in the task before its data is backed up")),
    FIELD("Dump", "dump", .x_skep = "backup_dump", .pretty = " Dump:\t\t", .flag.value_name = "command",
          OPTION("backup-dump", FLAG_STRING, "Shell command that runs in the task, and whose output is backed up")),
    FIELD("Schedule", "schedule", .x_skep = "backup_schedule", .pretty = " Schedule:\t", .flag.value_name = "cron",
          OPTION("backup-schedule", FLAG_STRING, "When the service's data is backed up, or \"off\" (\"\" for the cluster's schedule)")),
    FIELD("Volumes", "volumes", .x_skep = "backup_volume", .pretty = " Volumes:\t", .parse = parse_backup_volume, .until = '=',
          LIST_OPTION("backup-volume", "Give a volume or folder its own backup schedule (NAME=CRON|off)",
                      "Add or update the backup schedule of a volume or folder (NAME=CRON|off)",
                      "Remove the backup schedule of a volume or folder by its name")),
    FIELD("Check", "check", .x_skep = "backup_check", .pretty = " Check:\t\t", .flag.value_name = "command",
          OPTION("backup-check", FLAG_STRING, "Shell command that must succeed in the copy that a drill starts")),
    FIELD("Drill", "drill", .x_skep = "backup_drill", .pretty = " Drill:\t\t", .flag.value_name = "cron",
          OPTION("backup-drill", FLAG_STRING, "When a drill starts the service's stack on its backup (\"\" for never)")),
    { 0 },
};

const struct field mirror_fields[] = {
    FIELD("Name", "name"),
    FIELD("SizeBytes", "size_bytes"),
    { 0 },
};

const struct field service_spec_fields[] = {
    FIELD("Annotations", "annotations", .fields = service_annotation_fields, .flags = FIELD_INLINE, .apply = apply_annotations),
    FIELD("TaskTemplate", "task", .fields = task_spec_fields, .flags = FIELD_ALWAYS, .type = "s"),
    FIELD("Mode", NULL, .fields = mode_fields, .compose = "deploy.mode", .flags = FIELD_CREATE_ONLY,
          .write = write_mode, .read = read_mode, .type = "s", .apply = apply_mode,
          OPTION("mode", FLAG_STRING, "Service mode (\"replicated\", \"global\", \"replicated-job\", \"global-job\", \"cron\")"),
          .flag.default_text = "replicated", .flag.choices = "replicated|global|replicated-job|global-job|cron"),
    FIELD("Schedule", "schedule", .fields = schedule_fields, .flags = FIELD_EXTENSION, .apply = apply_schedule),
    FIELD("UpdateConfig", "update", .fields = update_fields, .apply = apply_update_config),
    FIELD("RollbackConfig", "rollback", .fields = rollback_fields, .apply = apply_update_config),
    FIELD("Networks", NULL, .read = fields_skip, .type = "[]"), /* see json_move_networks() */
    FIELD("EndpointSpec", "endpoint", .fields = endpoint_spec_fields),
    FIELD("HTTPS", "https", .fields = https_fields, .flags = FIELD_EXTENSION, .apply = apply_https),
    NO_FIELD(.apply = apply_no_basic_auth, .flags = FIELD_UPDATE_ONLY,
             OPTION("no-https-basic-auth", FLAG_BOOL, "Let the routes ask for no password")),
    FIELD("Backup", "backup", .fields = backup_fields, .flags = FIELD_EXTENSION, .apply = apply_backup),
    FIELD("Rebalance", "rebalance", .words = words_rebalance_modes, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION,
          .x_skep = "rebalance",
          OPTION("rebalance", FLAG_STRING, "Whether tasks move to a node that joins or returns (\"auto\", \"manual\")"),
          .flag.choices = "auto|manual"),
    FIELD("VolumePolicy", "volume_policy", .words = words_volume_policies, .flags = FIELD_NOT_ZERO | FIELD_EXTENSION,
          .x_skep = "volume_policy",
          OPTION("volume-policy", FLAG_STRING,
                 "What a task does when the node with its local volume is unavailable (\"wait\", \"fresh\", \"failover\", \"default\")"),
          .flag.choices = "wait|fresh|failover|default"),
    FIELD("VolumeStandby", "volume_standby", .flags = FIELD_EXTENSION, .x_skep = "volume_standby",
          OPTION("volume-standby", FLAG_DURATION,
                 "Keep a copy of each local volume on a second node, refreshed at this interval (0 for none)")),
    FIELD("VolumeFailoverAfter", "volume_failover_after", .flags = FIELD_EXTENSION, .x_skep = "volume_failover_after",
          OPTION("volume-failover-after", FLAG_DURATION, "How long a node is down before the volume policy \"failover\" acts (default 2m)")),
    FIELD("VolumeMirror", "mirror", .fields = mirror_fields, .flags = FIELD_EXTENSION, .x_skep = "mirror",
          .read = read_mirror, .apply = apply_mirror, .flag.value_name = "size",
          OPTION("volume-mirror", FLAG_STRING, "Keep the local volumes on a disk of this size that two nodes hold (0 for none)")),
    FIELD("DependsOn", "depends_on", .fields = dependency_fields, .flags = FIELD_EXTENSION, .apply = apply_dependencies,
          LIST_OPTION("depends-on", "Start after another service (NAME[:started|healthy|completed][:optional])",
                      "Add or update a dependency (NAME[:started|healthy|completed][:optional])",
                      "Remove a dependency by its service's name"),
          .flag.value_name = "service", .flag.choices = "@service"),
    FIELD("", "fixed_restart_delay", .internal = "Docker's clients also send a delay that was not given",
          .apply = apply_fixed_delay, .also = "restart-delay"),
    INTERNAL_FIELD("never_pulls", "only a Compose project has a pull policy"),
    INTERNAL_FIELD("form", "it records how a client wrote the spec (ctl/json/form.h)"),

    /* The commands read these options themselves. */
    NO_FIELD(.apply = apply_nothing, .flag.letter = 'd',
             OPTION("detach", FLAG_BOOL, "Exit immediately instead of waiting for the service to converge")),
    NO_FIELD(.apply = apply_nothing, OPTION("dry-run", FLAG_BOOL, "Show what would change, and change nothing")),
    NO_FIELD(.apply = apply_nothing, OPTION("yes", FLAG_BOOL, "Confirm harm to a protected project")),
    NO_FIELD(.apply = apply_nothing, OPTION("format", FLAG_STRING, "Output of --dry-run (\"text\", \"json\")"),
             .flag.choices = "text|json"),
    NO_FIELD(.apply = apply_nothing, OPTION("detailed-exit-code", FLAG_BOOL, EXIT_CODE_HELP)),
    NO_FIELD(.apply = apply_nothing, OPTION("progress", FLAG_STRING, PROGRESS_HELP), .flag.choices = "auto|json"),
    NO_FIELD(.apply = apply_nothing, .flag.letter = 'q', OPTION("quiet", FLAG_BOOL, "Suppress progress output")),
    NO_FIELD(.apply = apply_nothing,
             OPTION("no-resolve-image", FLAG_BOOL, "Do not query the registry for the image's digest and platforms")),
    NO_FIELD(.apply = apply_nothing, .flags = FIELD_UPDATE_ONLY,
             OPTION("rollback", FLAG_BOOL, "Roll back to the previous specification")),
    NO_FIELD(.apply = apply_nothing,
             OPTION("wait-timeout", FLAG_DURATION, "Exit with 1 if the service has not converged after this time" NS_UNITS)),
    { 0 },
};
/* clang-format on */

static const struct field *find_key(const struct field *fields, const char *path)
{
    const struct field *found = NULL;

    for (const struct field *f = fields; found == NULL && f->key != NULL; f++) {
        if (f->compose != NULL && strcmp(f->compose, path) == 0)
            found = f;
        else if (f->fields != NULL)
            found = find_key(f->fields, path);
    }
    return found;
}

const struct field *service_field_of_key(const char *path)
{
    return find_key(service_spec_fields, path);
}
