/* Lists the keys of the Compose specification, in the order in which Compose prints them. What a
 * key means on a cluster is in convert_service.c. */
#include "ctl/composefile/project_internal.h"

/* clang-format off */
#define KEY(n, s, ...)      { .name = (n), .shape = (s), __VA_ARGS__ }
#define TEXT(n)             { .name = (n), .shape = SHAPE_TEXT }
#define TYPED(n, fn, f)     KEY(n, SHAPE_ANY, .expand = (fn), .flags = (f))
#define BOOL(n)             TYPED(n, expand_bool, 0)
#define INTEGER(n)          TYPED(n, expand_integer, 0)
#define REAL(n)             TYPED(n, expand_real, 0)
#define SIZE(n)             TYPED(n, expand_size, KEY_OMITS_ZERO)
#define DURATION(n)         TYPED(n, expand_duration, 0)
#define PATH(n)             KEY(n, SHAPE_TEXT, .expand = expand_path)
#define TEXTS(n)            { .name = (n), .shape = SHAPE_TEXTS }
#define SET(n)              KEY(n, SHAPE_TEXTS, .flags = KEY_UNIQUE)
#define PAIRS(n)            KEY(n, SHAPE_PAIRS, .expand = expand_pairs)
#define VARS(n)             KEY(n, SHAPE_VARS, .expand = expand_pairs, .flags = KEY_NULL_WINS)
#define WORDS(n)            KEY(n, SHAPE_WORDS, .expand = expand_words, .flags = KEY_REPLACED | KEY_KEEPS_EMPTY | KEY_IN_JSON)
#define HOSTS(n)            KEY(n, SHAPE_TEXTS, .expand = expand_hosts)
#define RECORD(n, k)        KEY(n, SHAPE_RECORD, .keys = (k), .flags = KEY_KEEPS_EMPTY)
#define SECTION(n, k)       KEY(n, SHAPE_RECORD, .keys = (k), .flags = KEY_IN_JSON)
#define RECORDS(n, k)       KEY(n, SHAPE_RECORDS, .keys = (k))
#define UNIQUE(n, k, fn)    KEY(n, SHAPE_RECORDS, .keys = (k), .complete = (fn), .flags = KEY_UNIQUE)
#define NAMED(n, k, fn)     KEY(n, SHAPE_NAMED, .keys = (k), .complete = (fn))
#define END                 { .name = NULL }

/* ---- parts of a service ---- */

static const struct key file_keys[] = {
    TEXT("source"), TEXT("target"), TEXT("uid"), TEXT("gid"), TYPED("mode", expand_mode, 0), END,
};
static const struct key ulimit_keys[] = {
    TYPED("soft", expand_integer, KEY_KEEPS_EMPTY | KEY_NO_ZERO_IN_JSON),
    TYPED("hard", expand_integer, KEY_KEEPS_EMPTY | KEY_NO_ZERO_IN_JSON), END,
};
static const struct key build_keys[] = {
    KEY("context", SHAPE_TEXT, .expand = expand_context), TEXT("dockerfile"), TEXT("dockerfile_inline"),
    TEXTS("entitlements"), VARS("args"), TEXT("provenance"), TEXT("sbom"),
    KEY("ssh", SHAPE_TEXTS, .expand = expand_ssh, .flags = KEY_UNIQUE), PAIRS("labels"),
    TEXTS("cache_from"), TEXTS("cache_to"), BOOL("no_cache"), TEXTS("no_cache_filter"),
    KEY("additional_contexts", SHAPE_PAIRS, .expand = expand_contexts), BOOL("pull"), HOSTS("extra_hosts"),
    TEXT("isolation"), TEXT("network"), TEXT("target"),
    KEY("secrets", SHAPE_RECORDS, .keys = file_keys, .complete = short_file), SIZE("shm_size"), SET("tags"),
    NAMED("ulimits", ulimit_keys, complete_ulimit), TEXTS("platforms"), BOOL("privileged"), END,
};
static const struct key hook_keys[] = {
    WORDS("command"), TEXT("image"), TEXT("user"), BOOL("privileged"), TEXT("working_dir"),
    VARS("environment"), BOOL("per_replica"), END,
};
static const struct key watch_keys[] = {
    PATH("path"), TEXT("action"), TEXT("target"), SECTION("exec", hook_keys), TEXTS("include"),
    TEXTS("ignore"), BOOL("initial_sync"), END,
};
static const struct key develop_keys[] = { RECORDS("watch", watch_keys), END };
static const struct key weight_keys[] = { TEXT("path"), INTEGER("weight"), END };
static const struct key rate_keys[] = { TEXT("path"), SIZE("rate"), END };
static const struct key blkio_keys[] = {
    INTEGER("weight"), RECORDS("weight_device", weight_keys), RECORDS("device_read_bps", rate_keys),
    RECORDS("device_read_iops", rate_keys), RECORDS("device_write_bps", rate_keys),
    RECORDS("device_write_iops", rate_keys), END,
};
static const struct key credential_keys[] = { TEXT("config"), TEXT("file"), TEXT("registry"), END };
static const struct key dependency_keys[] = {
    TEXT("condition"), BOOL("restart"), TYPED("required", expand_bool, KEY_KEEPS_EMPTY), END,
};

static const struct key update_keys[] = {
    TYPED("parallelism", expand_integer, KEY_KEEPS_EMPTY), TYPED("delay", expand_duration, KEY_OMITS_ZERO),
    TEXT("failure_action"), TYPED("monitor", expand_duration, KEY_OMITS_ZERO), REAL("max_failure_ratio"),
    TEXT("order"), END,
};
static const struct key request_keys[] = {
    TEXTS("capabilities"), TEXT("driver"), TYPED("count", expand_count, 0), TEXTS("device_ids"),
    PAIRS("options"), END,
};
static const struct key discrete_keys[] = { TEXT("kind"), TYPED("value", expand_integer, KEY_KEEPS_EMPTY), END };
static const struct key generic_keys[] = { RECORD("discrete_resource_spec", discrete_keys), END };
static const struct key limit_keys[] = { REAL("cpus"), SIZE("memory"), INTEGER("pids"), END };
static const struct key reservation_keys[] = {
    REAL("cpus"), SIZE("memory"), RECORDS("devices", request_keys), RECORDS("generic_resources", generic_keys), END,
};
static const struct key resources_keys[] = {
    RECORD("limits", limit_keys), RECORD("reservations", reservation_keys), END,
};
static const struct key restart_keys[] = {
    TEXT("condition"), DURATION("delay"), TYPED("max_attempts", expand_integer, KEY_KEEPS_EMPTY),
    DURATION("window"), END,
};
static const struct key preference_keys[] = { TEXT("spread"), END };
static const struct key placement_keys[] = {
    TEXTS("constraints"), RECORDS("preferences", preference_keys), INTEGER("max_replicas_per_node"), END,
};
static const struct key deploy_keys[] = {
    TEXT("mode"), TYPED("replicas", expand_integer, KEY_KEEPS_EMPTY), PAIRS("labels"),
    RECORD("update_config", update_keys), RECORD("rollback_config", update_keys),
    SECTION("resources", resources_keys), RECORD("restart_policy", restart_keys),
    SECTION("placement", placement_keys), TEXT("endpoint_mode"), END,
};

static const struct key device_keys[] = { TEXT("source"), TEXT("target"), TEXT("permissions"), END };
static const struct key provider_keys[] = { TEXT("type"), { .name = "options", .shape = SHAPE_ANY }, END };
static const struct key env_file_keys[] = {
    TEXT("path"), TYPED("required", expand_bool, KEY_DEFAULT_TRUE), TEXT("format"), END,
};
static const struct key extends_keys[] = { TEXT("file"), TEXT("service"), END };
static const struct key health_keys[] = {
    { .name = "test", .shape = SHAPE_TEST }, DURATION("timeout"), DURATION("interval"),
    TYPED("retries", expand_integer, KEY_KEEPS_EMPTY), DURATION("start_period"), DURATION("start_interval"),
    BOOL("disable"), END,
};
static const struct key logging_keys[] = { TEXT("driver"), PAIRS("options"), END };
static const struct key model_use_keys[] = { TEXT("endpoint_var"), TEXT("model_var"), END };
static const struct key attachment_keys[] = {
    SET("aliases"), PAIRS("driver_opts"), INTEGER("gw_priority"), TEXT("interface_name"), TEXT("ipv4_address"),
    TEXT("ipv6_address"), SET("link_local_ips"), TEXT("mac_address"), INTEGER("priority"), END,
};
static const struct key port_keys[] = {
    TEXT("name"), TEXT("mode"), TEXT("host_ip"), INTEGER("target"), TEXT("published"), TEXT("protocol"),
    TEXT("app_protocol"), END,
};
static const struct key bind_keys[] = {
    TEXT("selinux"), TEXT("propagation"), TYPED("create_host_path", expand_bool, KEY_DEFAULT_TRUE),
    TEXT("recursive"), END,
};
static const struct key volume_keys[] = { PAIRS("labels"), BOOL("nocopy"), TEXT("subpath"), END };
static const struct key tmpfs_keys[] = { SIZE("size"), INTEGER("mode"), END };
static const struct key image_keys[] = { TEXT("subpath"), END };
static const struct key mount_keys[] = {
    TEXT("type"), TEXT("source"), TEXT("target"), BOOL("read_only"), TEXT("consistency"),
    RECORD("bind", bind_keys), RECORD("volume", volume_keys), RECORD("tmpfs", tmpfs_keys),
    RECORD("image", image_keys), END,
};

static const struct key service_keys[] = {
    SET("profiles"), PAIRS("annotations"), TYPED("attach", expand_bool, KEY_KEEPS_EMPTY),
    KEY("build", SHAPE_RECORD, .keys = build_keys, .expand = expand_build, .flags = KEY_KEEPS_EMPTY),
    RECORD("develop", develop_keys), RECORD("blkio_config", blkio_keys), SET("cap_add"), SET("cap_drop"),
    TEXT("cgroup_parent"), TEXT("cgroup"), INTEGER("cpu_count"), REAL("cpu_percent"), INTEGER("cpu_period"),
    INTEGER("cpu_quota"), INTEGER("cpu_rt_period"), INTEGER("cpu_rt_runtime"), REAL("cpus"), TEXT("cpuset"),
    INTEGER("cpu_shares"), WORDS("command"), UNIQUE("configs", file_keys, short_file), TEXT("container_name"),
    RECORD("credential_spec", credential_keys), NAMED("depends_on", dependency_keys, complete_dependency),
    RECORD("deploy", deploy_keys), TEXTS("device_cgroup_rules"), UNIQUE("devices", device_keys, complete_device),
    KEY("dns", SHAPE_TEXTS, .expand = expand_dns, .flags = KEY_UNIQUE), SET("dns_opt"), SET("dns_search"),
    TEXT("domainname"), WORDS("entrypoint"), RECORD("provider", provider_keys), VARS("environment"),
    KEY("env_file", SHAPE_RECORDS, .keys = env_file_keys, .expand = expand_list, .complete = complete_env_file,
        .flags = KEY_UNIQUE),
    SET("expose"), KEY("extends", SHAPE_RECORD, .keys = extends_keys, .expand = expand_extends),
    TEXTS("external_links"), HOSTS("extra_hosts"), TEXTS("group_add"),
    KEY("gpus", SHAPE_RECORDS, .keys = request_keys, .expand = expand_gpus), TEXT("hostname"),
    RECORD("healthcheck", health_keys), TEXT("image"), TYPED("init", expand_bool, KEY_KEEPS_EMPTY), TEXT("ipc"),
    TEXT("isolation"), PAIRS("labels"), KEY("label_file", SHAPE_TEXTS, .expand = expand_paths), SET("links"),
    KEY("logging", SHAPE_RECORD, .keys = logging_keys, .same_by = "driver", .flags = KEY_KEEPS_EMPTY),
    SIZE("mem_limit"), SIZE("mem_reservation"), SIZE("memswap_limit"), SIZE("mem_swappiness"), TEXT("mac_address"),
    NAMED("models", model_use_keys, short_network), TEXT("network_mode"),
    NAMED("networks", attachment_keys, short_network), BOOL("oom_kill_disable"), INTEGER("oom_score_adj"),
    TEXT("pid"), INTEGER("pids_limit"), TEXT("platform"), UNIQUE("ports", port_keys, complete_port),
    BOOL("privileged"), TEXT("pull_policy"), TEXT("pull_refresh_after"), BOOL("read_only"), TEXT("restart"),
    TEXT("runtime"), TYPED("scale", expand_integer, KEY_KEEPS_EMPTY), UNIQUE("secrets", file_keys, short_file),
    TEXTS("security_opt"), SIZE("shm_size"), BOOL("stdin_open"), DURATION("stop_grace_period"), TEXT("stop_signal"),
    PAIRS("storage_opt"), PAIRS("sysctls"), SET("tmpfs"), BOOL("tty"), NAMED("ulimits", ulimit_keys, complete_ulimit),
    BOOL("use_api_socket"), TEXT("user"), TEXT("userns_mode"), TEXT("uts"),
    UNIQUE("volumes", mount_keys, complete_volume), TEXTS("volumes_from"), TEXT("working_dir"),
    RECORDS("pre_start", hook_keys), RECORDS("post_start", hook_keys), RECORDS("pre_stop", hook_keys), END,
};

/* ---- the top level ---- */

#define EXTERNAL { .name = "external", .shape = SHAPE_ANY }
static const struct key subnet_keys[] = {
    TEXT("subnet"), TEXT("gateway"), TEXT("ip_range"), PAIRS("aux_addresses"), END,
};
static const struct key ipam_keys[] = {
    TEXT("driver"), KEY("config", SHAPE_RECORDS, .keys = subnet_keys, .same_by = "subnet", .flags = KEY_LATER_ITEMS),
    PAIRS("options"), END,
};
static const struct key network_keys[] = {
    TEXT("name"), TEXT("driver"), PAIRS("driver_opts"), SECTION("ipam", ipam_keys), EXTERNAL, BOOL("internal"),
    BOOL("attachable"), PAIRS("labels"), TYPED("enable_ipv4", expand_bool, KEY_KEEPS_EMPTY),
    TYPED("enable_ipv6", expand_bool, KEY_KEEPS_EMPTY), END,
};
static const struct key top_volume_keys[] = {
    TEXT("name"), TEXT("driver"), PAIRS("driver_opts"), EXTERNAL, PAIRS("labels"), END,
};
static const struct key secret_keys[] = {
    TEXT("name"), PATH("file"), TEXT("environment"), EXTERNAL, PAIRS("labels"), TEXT("driver"),
    PAIRS("driver_opts"), TEXT("template_driver"), END,
};
static const struct key config_keys[] = {
    TEXT("name"), PATH("file"), TEXT("environment"), TEXT("content"), EXTERNAL, PAIRS("labels"),
    TEXT("template_driver"), END,
};
static const struct key model_keys[] = {
    TEXT("name"), TEXT("model"), INTEGER("context_size"), TEXTS("runtime_flags"), END,
};
static const struct key include_keys[] = { TEXTS("path"), TEXTS("env_file"), TEXT("project_directory"), END };

static const struct key root_keys[] = {
    TEXT("version"), TEXT("name"), KEY("include", SHAPE_RECORDS, .keys = include_keys, .complete = complete_path),
    KEY("services", SHAPE_NAMED, .keys = service_keys, .flags = KEY_KEEPS_EMPTY),
    NAMED("networks", network_keys, short_external), NAMED("volumes", top_volume_keys, short_external),
    NAMED("secrets", secret_keys, short_external), NAMED("configs", config_keys, short_external),
    NAMED("models", model_keys, NULL), END,
};
/* clang-format on */

const struct key *project_keys(void)
{
    return root_keys;
}

const struct key *project_service_keys(void)
{
    return service_keys;
}
