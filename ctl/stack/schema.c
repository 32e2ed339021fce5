#include "ctl/stack/schema.h"

#include <string.h>

enum { NAME_CHARS_MAX = 48, NEAR_MAX = 3 };

/* clang-format off */
#define TEXT(n, f)       { .name = (n), .shape = SHAPE_TEXT, .flag = (f) }
#define NUMBER(n, f)     { .name = (n), .shape = SHAPE_NUMBER, .flag = (f) }
#define BOOL(n, f)       { .name = (n), .shape = SHAPE_BOOL, .flag = (f) }
#define TEXTS(n, f)      { .name = (n), .shape = SHAPE_TEXTS, .flag = (f) }
#define PAIRS(n, f)      { .name = (n), .shape = SHAPE_PAIRS, .flag = (f) }
#define RECORD(n, k)     { .name = (n), .shape = SHAPE_RECORD, .keys = (k) }
#define UNSUPPORTED(n)   { .name = (n), .shape = SHAPE_ANY, .fate = FATE_UNSUPPORTED }
#define UNKNOWN(n)       { .name = (n), .shape = SHAPE_ANY, .fate = FATE_UNKNOWN }
#define DEPRECATED(n, w) { .name = (n), .shape = SHAPE_ANY, .fate = FATE_DEPRECATED, .why = (w) }
#define REFUSED(n, w)    { .name = (n), .shape = SHAPE_ANY, .fate = FATE_REFUSED, .why = (w) }
#define MOVED(n, s, to)  { .name = (n), .shape = (s), .moves_to = "deploy.resources." to }
#define LIMITS "limits belong to the cluster's scheduler here: write deploy.resources"
#define END { .name = NULL }

/* ---- deploy ---- */

#define UPDATE_KEYS(prefix)                                                                        \
    NUMBER("parallelism", prefix "-parallelism"), TEXT("delay", prefix "-delay"),                  \
    TEXT("failure_action", prefix "-failure-action"), TEXT("monitor", prefix "-monitor"),          \
    NUMBER("max_failure_ratio", prefix "-max-failure-ratio"), TEXT("order", prefix "-order"), END
static const struct key update_keys[] = { UPDATE_KEYS("update") };
static const struct key rollback_keys[] = { UPDATE_KEYS("rollback") };

static const struct key limit_keys[] = {
    TEXT("cpus", "limit-cpu"), TEXT("memory", "limit-memory"), NUMBER("pids", "limit-pids"), END,
};
static const struct key discrete_keys[] = { TEXT("kind", NULL), NUMBER("value", NULL), END };
static const struct key generic_keys[] = { RECORD("discrete_resource_spec", discrete_keys), END };
static const struct key reservation_keys[] = {
    TEXT("cpus", "reserve-cpu"), TEXT("memory", "reserve-memory"),
    { .name = "generic_resources", .shape = SHAPE_RECORDS, .keys = generic_keys }, END,
};
static const struct key resources_keys[] = {
    RECORD("limits", limit_keys), RECORD("reservations", reservation_keys),
    { .name = "memswap_limit", .shape = SHAPE_SIZE, .flag = "memory-swap" },
    NUMBER("mem_swappiness", "memory-swappiness"), END,
};
static const struct key restart_keys[] = {
    TEXT("condition", "restart-condition"), TEXT("delay", "restart-delay"),
    NUMBER("max_attempts", "restart-max-attempts"), TEXT("window", "restart-window"), END,
};
static const struct key preference_keys[] = { TEXT("spread", NULL), END };
static const struct key placement_keys[] = {
    TEXTS("constraints", "constraint"),
    { .name = "preferences", .shape = SHAPE_RECORDS, .keys = preference_keys },
    NUMBER("max_replicas_per_node", "replicas-max-per-node"), END,
};
static const struct key deploy_keys[] = {
    TEXT("mode", "mode"), NUMBER("replicas", "replicas"), TEXT("endpoint_mode", "endpoint-mode"),
    PAIRS("labels", "label"),
    RECORD("update_config", update_keys), RECORD("rollback_config", rollback_keys),
    RECORD("resources", resources_keys), RECORD("restart_policy", restart_keys),
    RECORD("placement", placement_keys), END,
};

/* ---- services ---- */

static const struct key health_keys[] = {
    { .name = "test", .shape = SHAPE_TEST }, BOOL("disable", NULL),
    TEXT("interval", "health-interval"), TEXT("timeout", "health-timeout"),
    NUMBER("retries", "health-retries"), TEXT("start_period", "health-start-period"),
    TEXT("start_interval", "health-start-interval"), END,
};
static const struct key logging_keys[] = {
    TEXT("driver", "log-driver"), PAIRS("options", "log-opt"), END,
};
static const struct key attachment_keys[] = {
    { .name = "aliases", .shape = SHAPE_NAMES }, PAIRS("driver_opts", NULL),
    TEXT("ipv4_address", NULL), UNSUPPORTED("ipv6_address"), UNKNOWN("priority"), END,
};
static const struct key port_keys[] = {
    NUMBER("target", NULL), NUMBER("published", NULL), TEXT("protocol", NULL), TEXT("mode", NULL),
    TEXT("host_ip", NULL), TEXT("name", NULL), UNKNOWN("app_protocol"), END,
};
static const struct key file_keys[] = {
    TEXT("source", NULL), TEXT("target", NULL), TEXT("uid", NULL), TEXT("gid", NULL),
    { .name = "mode", .shape = SHAPE_MODE }, END,
};
static const struct key bind_keys[] = {
    TEXT("propagation", NULL), BOOL("create_host_path", NULL), TEXT("recursive", NULL),
    UNSUPPORTED("selinux"), END,
};
static const struct key volume_keys[] = {
    BOOL("nocopy", NULL), TEXT("subpath", NULL), END,
};
static const struct key tmpfs_keys[] = {
    { .name = "size", .shape = SHAPE_SIZE }, { .name = "mode", .shape = SHAPE_MODE }, END,
};
static const struct key mount_keys[] = {
    TEXT("type", NULL), TEXT("source", NULL), TEXT("target", NULL), BOOL("read_only", NULL),
    TEXT("consistency", NULL),
    RECORD("bind", bind_keys), RECORD("volume", volume_keys), RECORD("tmpfs", tmpfs_keys), END,
};
static const struct key ulimit_keys[] = { NUMBER("soft", NULL), NUMBER("hard", NULL), END };

static const struct key service_keys[] = {
    TEXT("image", NULL),
    { .name = "command", .shape = SHAPE_WORDS },
    { .name = "entrypoint", .shape = SHAPE_WORDS },
    TEXTS("cap_add", "cap-add"), TEXTS("cap_drop", "cap-drop"),
    { .name = "configs", .shape = SHAPE_RECORDS, .keys = file_keys, .complete = short_file,
      .same_by = "source" },
    RECORD("deploy", deploy_keys),
    TEXTS("dns", "dns"), TEXTS("dns_opt", "dns-option"), TEXTS("dns_search", "dns-search"),
    { .name = "env_file", .shape = SHAPE_PATHS },
    { .name = "environment", .shape = SHAPE_VARS, .flag = "env" },
    { .name = "extra_hosts", .shape = SHAPE_HOSTS, .flag = "host" },
    TEXTS("group_add", "group"),
    RECORD("healthcheck", health_keys),
    TEXT("hostname", "hostname"), BOOL("init", "init"), PAIRS("labels", "container-label"),
    { .name = "logging", .shape = SHAPE_RECORD, .keys = logging_keys, .same_by = "driver" },
    { .name = "networks", .shape = SHAPE_NAMED, .keys = attachment_keys,
      .complete = short_network },
    NUMBER("oom_score_adj", "oom-score-adj"),
    { .name = "ports", .shape = SHAPE_RECORDS, .keys = port_keys, .complete = short_port,
      .same_by = "published protocol=tcp" },
    BOOL("read_only", "read-only"), TEXT("restart", NULL),
    { .name = "secrets", .shape = SHAPE_RECORDS, .keys = file_keys, .complete = short_file,
      .same_by = "source" },
    BOOL("stdin_open", NULL), TEXT("stop_grace_period", "stop-grace-period"),
    TEXT("stop_signal", "stop-signal"), PAIRS("sysctls", "sysctl"), TEXTS("tmpfs", NULL),
    BOOL("tty", "tty"),
    { .name = "ulimits", .shape = SHAPE_NAMED, .keys = ulimit_keys, .complete = short_ulimit },
    TEXT("user", "user"),
    { .name = "volumes", .shape = SHAPE_RECORDS, .keys = mount_keys, .complete = short_volume,
      .same_by = "target" },
    TEXT("working_dir", "workdir"),

    /* DEVIATION: docker stack refuses these. */
    MOVED("cpus", SHAPE_TEXT, "limits.cpus"), MOVED("mem_limit", SHAPE_TEXT, "limits.memory"),
    MOVED("pids_limit", SHAPE_NUMBER, "limits.pids"),
    MOVED("mem_reservation", SHAPE_TEXT, "reservations.memory"),

    UNSUPPORTED("build"), UNSUPPORTED("cgroup_parent"), UNSUPPORTED("cgroupns_mode"),
    UNSUPPORTED("credential_spec"),
    { .name = "depends_on", .shape = SHAPE_NAMES, .fate = FATE_UNSUPPORTED },
    UNSUPPORTED("devices"),
    UNSUPPORTED("domainname"), UNSUPPORTED("external_links"), UNSUPPORTED("ipc"),
    UNSUPPORTED("isolation"), UNSUPPORTED("links"), UNSUPPORTED("mac_address"),
    UNSUPPORTED("network_mode"),
    UNSUPPORTED("pid"),
    UNKNOWN("platform"), 
    { .name = "privileged", .shape = SHAPE_BOOL, .fate = FATE_UNSUPPORTED }, UNKNOWN("pull_policy"),
    UNSUPPORTED("security_opt"), UNSUPPORTED("shm_size"),
    UNSUPPORTED("userns_mode"),

    DEPRECATED("container_name", "tasks name their containers, SERVICE.SLOT.ID"),
    DEPRECATED("expose", "services on one network reach every port of each other"),

    REFUSED("cpu_quota", LIMITS), REFUSED("cpu_shares", LIMITS), REFUSED("cpuset", LIMITS),
    REFUSED("memswap_limit", LIMITS), REFUSED("mem_swappiness", LIMITS),
    REFUSED("extends", "one service cannot extend another; use an anchor and <<"),
    REFUSED("volume_driver", "name the driver in the top-level volumes"),
    REFUSED("volumes_from", "define a volume in the top-level volumes and mount it in both services"),
    END,
};

/* ---- the rest ---- */

static const struct key subnet_keys[] = {
    TEXT("subnet", "subnet"), TEXT("ip_range", "ip-range"), TEXT("gateway", "gateway"),
    PAIRS("aux_addresses", "aux-address"), END,
};
static const struct key ipam_keys[] = {
    TEXT("driver", "ipam-driver"),
    { .name = "config", .shape = SHAPE_RECORDS, .keys = subnet_keys }, END,
};
#define EXTERNAL { .name = "external", .shape = SHAPE_ANY }
static const struct key network_keys[] = {
    TEXT("name", NULL), EXTERNAL, TEXT("driver", "driver"), PAIRS("driver_opts", "opt"),
    RECORD("ipam", ipam_keys), BOOL("internal", "internal"), BOOL("attachable", "attachable"),
    BOOL("enable_ipv6", "ipv6"), PAIRS("labels", "label"), END,
};
static const struct key top_volume_keys[] = {
    TEXT("name", NULL), EXTERNAL, TEXT("driver", NULL), PAIRS("driver_opts", NULL),
    PAIRS("labels", NULL), END,
};
static const struct key top_file_keys[] = {
    TEXT("name", NULL), EXTERNAL, { .name = "file", .shape = SHAPE_PATH }, PAIRS("labels", NULL),
    TEXT("template_driver", NULL),
    REFUSED("driver", "there are no drivers for secrets; name a file"), END,
};

#define TOP(n, k, c) { .name = n, .shape = SHAPE_NAMED, .keys = k, .complete = c }
static const struct key root_keys[] = {
    TEXT("version", NULL), UNKNOWN("name"),
    { .name = "services", .shape = SHAPE_NAMED, .keys = service_keys },
    TOP("networks", network_keys, short_external),
    TOP("volumes", top_volume_keys, short_external_volume),
    TOP("secrets", top_file_keys, short_external), TOP("configs", top_file_keys, short_external),
    END,
};
/* clang-format on */

const struct key *schema_root(void)
{
    return root_keys;
}

const struct key *schema_find(const struct key *keys, const char *name)
{
    for (; keys->name != NULL; keys++) {
        if (strcmp(keys->name, name) == 0)
            return keys;
    }
    return NULL;
}

/* Characters to add, drop or change to get from a to b (Levenshtein); a and b are short. */
static size_t distance(const char *a, const char *b)
{
    size_t row[NAME_CHARS_MAX + 1];
    size_t size = strlen(b);

    for (size_t i = 0; i <= size; i++)
        row[i] = i;
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t diagonal = row[0];

        row[0] = i + 1;
        for (size_t k = 1; k <= size; k++) {
            size_t changed = diagonal + (a[i] != b[k - 1] ? 1 : 0);

            diagonal = row[k];
            row[k] = MIN(changed, MIN(row[k], row[k - 1]) + 1);
        }
    }
    return row[size];
}

const char *schema_nearest(const struct key *keys, const char *name)
{
    const char *nearest = NULL;
    size_t least = NEAR_MAX + 1;

    for (; keys->name != NULL && strlen(name) <= NAME_CHARS_MAX; keys++) {
        size_t changes = distance(name, keys->name);

        if (keys->fate != FATE_REFUSED && changes < least && changes <= strlen(name) / 2) {
            least = changes;
            nearest = keys->name;
        }
    }
    return nearest;
}
