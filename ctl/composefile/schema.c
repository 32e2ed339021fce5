#include "ctl/composefile/schema.h"

#include <string.h>

#include "common/assert.h"
#include "ctl/model/specs.h"

enum { NAME_CHARS_MAX = 48, NEAR_MAX = 3, RECORD_KEYS_MAX = 192 };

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
#define OR_COMPOSE ", or deploy with `ctl compose up`"
#define FOR_PROJECTS "stack files do not have this key; remove it" OR_COMPOSE
#define LIMITS "limits belong to the cluster's scheduler here: write deploy.resources" OR_COMPOSE
#define END { .name = NULL }

/* ---- services ---- */

/* These tables have only the keys with a syntax of their own, which spec_service.c converts, and those
 * without a field. All others are derived from the rows in ctl/model/service_fields.c. */

static const struct key discrete_keys[] = { TEXT("kind", NULL), NUMBER("value", NULL), END };
static const struct key generic_keys[] = { RECORD("discrete_resource_spec", discrete_keys), END };
static const struct key reservation_keys[] = {
    { .name = "generic_resources", .shape = SHAPE_RECORDS, .keys = generic_keys }, END,
};
static const struct key resources_keys[] = {
    RECORD("reservations", reservation_keys),
    { .name = "memswap_limit", .shape = SHAPE_SIZE, .flag = "memory-swap" }, END,
};
static const struct key preference_keys[] = { TEXT("spread", NULL), END };
static const struct key placement_keys[] = {
    { .name = "preferences", .shape = SHAPE_RECORDS, .keys = preference_keys }, END,
};
static const struct key deploy_keys[] = {
    RECORD("resources", resources_keys), RECORD("placement", placement_keys), END,
};
static const struct key health_keys[] = {
    { .name = "test", .shape = SHAPE_TEST }, BOOL("disable", NULL), END,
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
    { .name = "configs", .shape = SHAPE_RECORDS, .keys = file_keys, .complete = short_file,
      .same_by = "source" },
    RECORD("deploy", deploy_keys),
    { .name = "env_file", .shape = SHAPE_PATHS },
    { .name = "environment", .shape = SHAPE_VARS, .flag = "env" },
    { .name = "extra_hosts", .shape = SHAPE_HOSTS, .flag = "host" },
    RECORD("healthcheck", health_keys),
    { .name = "logging", .shape = SHAPE_RECORD, .same_by = "driver" },
    { .name = "networks", .shape = SHAPE_NAMED, .keys = attachment_keys,
      .complete = short_network },
    { .name = "ports", .shape = SHAPE_RECORDS, .keys = port_keys, .complete = short_port,
      .same_by = "published protocol=tcp" },
    TEXT("restart", NULL),
    { .name = "secrets", .shape = SHAPE_RECORDS, .keys = file_keys, .complete = short_file,
      .same_by = "source" },
    BOOL("stdin_open", NULL), TEXTS("tmpfs", NULL),
    { .name = "ulimits", .shape = SHAPE_NAMED, .keys = ulimit_keys, .complete = short_ulimit },
    { .name = "volumes", .shape = SHAPE_RECORDS, .keys = mount_keys, .complete = short_volume,
      .same_by = "target" },

    /* DEVIATION: docker stack refuses these. */
    MOVED("cpus", SHAPE_TEXT, "limits.cpus"), MOVED("mem_limit", SHAPE_TEXT, "limits.memory"),
    MOVED("pids_limit", SHAPE_NUMBER, "limits.pids"),
    MOVED("mem_reservation", SHAPE_TEXT, "reservations.memory"),

    UNSUPPORTED("build"), UNSUPPORTED("cgroup_parent"), UNSUPPORTED("cgroupns_mode"),
    UNSUPPORTED("credential_spec"),
    { .name = "depends_on", .shape = SHAPE_NAMES, .fate = FATE_UNSUPPORTED },
    UNSUPPORTED("devices"),
    UNSUPPORTED("domainname"), UNSUPPORTED("external_links"), UNSUPPORTED("ipc"),
    UNSUPPORTED("links"), UNSUPPORTED("mac_address"),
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
    REFUSED("extends", "one service cannot extend another; use an anchor and <<" OR_COMPOSE),
    /* `docker stack` does not know these keys, though services have the settings. */
    REFUSED("annotations", FOR_PROJECTS), REFUSED("cgroup", FOR_PROJECTS), REFUSED("device_cgroup_rules", FOR_PROJECTS),
    REFUSED("gpus", FOR_PROJECTS), REFUSED("oom_kill_disable", FOR_PROJECTS), REFUSED("runtime", FOR_PROJECTS),
    REFUSED("storage_opt", FOR_PROJECTS), REFUSED("uts", FOR_PROJECTS),
    REFUSED("volume_driver", "name the driver in the top-level volumes"),
    REFUSED("volumes_from", "define a volume in the top-level volumes and mount it in both services" OR_COMPOSE),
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
static struct key root_keys[] = {
    TEXT("version", NULL), UNKNOWN("name"),
    { .name = "services", .shape = SHAPE_NAMED, .keys = service_keys },
    TOP("networks", network_keys, short_external),
    TOP("volumes", top_volume_keys, short_external_volume),
    TOP("secrets", top_file_keys, short_external), TOP("configs", top_file_keys, short_external),
    END,
};
/* clang-format on */

/* ---- the keys of the rows ---- */

struct key_list {
    struct arena *arena;
    const char *prefix; /* the record's path in a service: "" or "deploy." */
    const struct key *own;
    size_t count;
    struct key items[RECORD_KEYS_MAX];
};

static void add_key(struct key_list *l, struct key key)
{
    ASSERT(l->count + 1 < RECORD_KEYS_MAX);
    l->items[l->count++] = key;
}

static struct key key_of(const struct field *f, const char *name)
{
    struct key key = { .name = name, .shape = SHAPE_TEXT, .flag = f->flag.name };

    if ((f->flags & FIELD_NOT_IN_STACK) != 0)
        return (struct key)UNSUPPORTED(name);
    ASSERT(key.flag != NULL); /* a key without an option needs an entry above */
    if (f->flag.kind == FLAG_LIST)
        key.shape = (f->flags & FIELD_PAIRS) != 0 ? SHAPE_PAIRS : SHAPE_TEXTS;
    else if (f->flag.kind == FLAG_BOOL)
        key.shape = SHAPE_BOOL;
    else if (f->flag.kind == FLAG_U64 || f->flag.kind == FLAG_I64 || f->flag.kind == FLAG_RATIO)
        key.shape = SHAPE_NUMBER;
    return key;
}

static void add_rows(struct key_list *l, const struct field *fields)
{
    for (const struct field *f = fields; f->key != NULL; f++) {
        if (f->fields != NULL)
            add_rows(l, f->fields);
        if (f->compose == NULL || strncmp(f->compose, l->prefix, strlen(l->prefix)) != 0)
            continue;
        char *rest = arena_strdup(l->arena, f->compose + strlen(l->prefix));
        const char *name = strsep(&rest, ".");

        if (schema_find(l->own, name) == NULL && schema_find(l->items, name) == NULL)
            add_key(l, rest != NULL ? (struct key)RECORD(name, NULL) : key_of(f, name));
    }
}

/* Returns all keys of a record in a service: those of the rows, and own, which may be NULL. */
static const struct key *derive_keys(struct arena *a, const struct key *own, const char *prefix)
{
    static const struct key none[] = { END };
    struct key_list l = { .arena = a, .prefix = prefix, .own = own != NULL ? own : none };

    add_rows(&l, service_spec_fields);
    for (const struct key *key = l.own; key->name != NULL; key++)
        add_key(&l, *key);
    for (struct key *key = l.items; key->name != NULL; key++) {
        if (key->shape == SHAPE_RECORD)
            key->keys = derive_keys(a, key->keys, arena_printf(a, "%s%s.", prefix, key->name));
    }
    return arena_dup(a, l.items, (l.count + 1) * sizeof(*l.items));
}

const struct key *schema_root(void)
{
    static struct arena arena; /* lives as long as the process */

    for (struct key *key = root_keys; key->name != NULL; key++) {
        if (key->keys == service_keys)
            key->keys = derive_keys(&arena, service_keys, "");
    }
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

bool schema_is_compose_key(const char *name)
{
    /* clang-format off */
    static const char *const names[] = {
        "attach", "blkio_config", "content", "cpu_count", "cpu_percent", "cpu_period",
        "cpu_rt_period", "cpu_rt_runtime", "develop", "devices", "enable_ipv4", "environment", "gw_priority",
        "include", "interface_name", "label_file", "link_local_ips", "models", "post_start",
        "pre_start", "pre_stop", "profiles", "provider", "pull_refresh_after", "scale", "use_api_socket",
    };
    /* clang-format on */

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(names[i], name) == 0)
            return true;
    }
    return false;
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
