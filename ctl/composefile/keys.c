/* Has the one table of keys. A row gives a key's name and shape, what `ctl stack` does with it, and
 * what `ctl compose` does with it. The rows are in the order in which Compose prints them.
 * test/reference.pl makes docs/reference/compose-keys.md from them. */
#include "ctl/composefile/project_internal.h"

#include "common/assert.h"
#include "ctl/model/specs.h"

struct row {
    const char *name;
    const struct row *rows; /* of the records below this key */
    struct key stack, project;
};

/* clang-format off */
/* A column that a row omits is READ. The keys of a service must state both. */
#define KEY(n, ...)                       { .name = (n), __VA_ARGS__ }
#define SERVICE(n, shape, stack, project) { .name = (n), shape, stack, project }
#define END                               { .name = NULL }

/* ---- shapes ---- */

#define SHAPES(s, p)    .stack.shape = SHAPE_##s, .project.shape = SHAPE_##p
#define EXPANDED(s, fn) s, .project.expand = (fn)
#define WITH(s, f)      s, .project.flags = (f)
#define KEPT(s)         s, .project.flags = KEY_KEEPS_EMPTY
/* A project checks a single value when it is read. A stack leaves that to the value's option. */
#define TYPED(s, fn)    .stack.shape = SHAPE_##s, .project.shape = SHAPE_ANY, .project.expand = (fn)
#define ANY             SHAPES(ANY, ANY)
#define TEXT            SHAPES(TEXT, TEXT)
#define BOOL            TYPED(BOOL, expand_bool)
#define INTEGER         TYPED(NUMBER, expand_integer)
#define REAL            TYPED(TEXT, expand_real)
#define DURATION        TYPED(TEXT, expand_duration)
#define SIZE            WITH(TYPED(TEXT, expand_size), KEY_OMITS_ZERO)
#define PATH            EXPANDED(SHAPES(PATH, TEXT), expand_path)
#define TEXTS           SHAPES(TEXTS, TEXTS)
#define SET             WITH(TEXTS, KEY_UNIQUE)
#define HOSTS           EXPANDED(SHAPES(HOSTS, TEXTS), expand_hosts)
#define PAIRS           EXPANDED(SHAPES(PAIRS, PAIRS), expand_pairs)
#define VARS            WITH(EXPANDED(SHAPES(VARS, VARS), expand_pairs), KEY_NULL_WINS)
#define WORDS           WITH(EXPANDED(SHAPES(WORDS, WORDS), expand_words), KEY_REPLACED | KEY_KEEPS_EMPTY | KEY_IN_JSON)
#define RECORD(r)       KEPT(SHAPES(RECORD, RECORD)), .rows = (r)
#define SECTION(r)      WITH(SHAPES(RECORD, RECORD), KEY_IN_JSON), .rows = (r)
#define RECORDS(r)      SHAPES(RECORDS, RECORDS), .rows = (r)
/* These take the functions that complete an item in a stack and in a project. */
#define NAMED(r, s, p)  SHAPES(NAMED, NAMED), .rows = (r), .stack.complete = (s), .project.complete = (p)
#define UNIQUE(r, s, p, id) \
    WITH(RECORDS(r), KEY_UNIQUE), .stack.complete = (s), .project.complete = (p), .stack.same_by = (id)
#define FILES           UNIQUE(file_rows, complete_file, complete_file, "source")
#define ULIMITS         NAMED(ulimit_rows, complete_soft_and_hard, complete_ulimit)
#define LOGGING         RECORD(logging_rows), .stack.same_by = "driver", .project.same_by = "driver"
#define EXTENDS         EXPANDED(SHAPES(RECORD, RECORD), expand_extends), .rows = extends_rows
#define DEPENDENCIES    SHAPES(NAMES, NAMED), .rows = dependency_rows, .project.complete = complete_dependency
#define ENV_FILES \
    WITH(EXPANDED(SHAPES(PATHS, RECORDS), expand_list), KEY_UNIQUE), .rows = env_file_rows, .project.complete = complete_env_file

/* ---- the column of `ctl stack`; enum fate explains the words ---- */

#define READ            .stack.fate = FATE_USED
#define BY_ROW          .stack.fate = FATE_OPTION
#define FLAG(f)         .stack.flag = (f)
#define UNSUPPORTED     .stack.fate = FATE_UNSUPPORTED
#define UNUSED_VALUE    .stack.fate = FATE_UNUSED
#define UNKNOWN         .stack.fate = FATE_UNKNOWN
#define DEPRECATED(w)   .stack.fate = FATE_DEPRECATED, .stack.why = (w)
#define REFUSED(w)      .stack.fate = FATE_REFUSED, .stack.why = (w)
#define PROJECT_ONLY    .stack.fate = FATE_PROJECT_ONLY
#define NOT_IN_STACK    .stack.fate = FATE_ABSENT

/* ---- the column of `ctl compose` ---- */

#define COPIED          .project.convert = convert_copy /* means the same as in a stack */
#define BY(fn)          .project.convert = (fn)
#define AS_OPTION       .project.fate = FATE_OPTION
#define ELSEWHERE       .project.fate = FATE_USED /* by convert_service(), the loader or the commands */
#define NO_EFFECT       .project.fate = FATE_USED /* `docker compose up` does nothing with it either */
#define NO_CLUSTER(w)   .project.fate = FATE_NO_CLUSTER, .project.why = (w)
#define NOT_IN_PROJECT  .project.fate = FATE_ABSENT

#define OR_COMPOSE ", or deploy with `ctl compose up`"
#define LIMITS "limits belong to the cluster's scheduler here: write deploy.resources" OR_COMPOSE
/* `docker stack` does not know these keys, though services have the settings. */
#define NO_SUCH_KEY "stack files do not have this key; remove it" OR_COMPOSE
#define HOOK "hooks are not run on a cluster; run the command in the entrypoint"
#define REAL_TIME "real-time scheduling is not supported; write cpus or cpu_shares"

/* ---- parts of a service ---- */

static const struct row file_rows[] = {
    KEY("source", TEXT), KEY("target", TEXT), KEY("uid", TEXT), KEY("gid", TEXT), KEY("mode", TYPED(MODE, expand_mode)), END,
};
static const struct row ulimit_rows[] = {
    KEY("soft", WITH(INTEGER, KEY_KEEPS_EMPTY | KEY_NO_ZERO_IN_JSON)),
    KEY("hard", WITH(INTEGER, KEY_KEEPS_EMPTY | KEY_NO_ZERO_IN_JSON)), END,
};
static const struct row build_rows[] = {
    KEY("context", EXPANDED(TEXT, expand_context)), KEY("dockerfile", TEXT), KEY("dockerfile_inline", TEXT),
    KEY("entitlements", TEXTS), KEY("args", VARS), KEY("provenance", TEXT), KEY("sbom", TEXT),
    KEY("ssh", EXPANDED(SET, expand_ssh)), KEY("labels", PAIRS), KEY("cache_from", TEXTS), KEY("cache_to", TEXTS),
    KEY("no_cache", BOOL), KEY("no_cache_filter", TEXTS),
    KEY("additional_contexts", EXPANDED(SHAPES(PAIRS, PAIRS), expand_contexts)), KEY("pull", BOOL),
    KEY("extra_hosts", HOSTS), KEY("isolation", TEXT), KEY("network", TEXT), KEY("target", TEXT),
    KEY("secrets", RECORDS(file_rows), .project.complete = complete_file), KEY("shm_size", SIZE), KEY("tags", SET),
    KEY("ulimits", ULIMITS), KEY("platforms", TEXTS), KEY("privileged", BOOL), END,
};
static const struct row hook_rows[] = {
    KEY("command", WORDS), KEY("image", TEXT), KEY("user", TEXT), KEY("privileged", BOOL), KEY("working_dir", TEXT),
    KEY("environment", VARS), KEY("per_replica", BOOL), END,
};
static const struct row watch_rows[] = {
    KEY("path", PATH), KEY("action", TEXT), KEY("target", TEXT), KEY("exec", SECTION(hook_rows)), KEY("include", TEXTS),
    KEY("ignore", TEXTS), KEY("initial_sync", BOOL), END,
};
static const struct row develop_rows[] = { KEY("watch", RECORDS(watch_rows)), END };
static const struct row weight_rows[] = { KEY("path", TEXT), KEY("weight", INTEGER), END };
static const struct row rate_rows[] = { KEY("path", TEXT), KEY("rate", SIZE), END };
static const struct row blkio_rows[] = {
    KEY("weight", INTEGER), KEY("weight_device", RECORDS(weight_rows)),
    KEY("device_read_bps", RECORDS(rate_rows)), KEY("device_read_iops", RECORDS(rate_rows)),
    KEY("device_write_bps", RECORDS(rate_rows)), KEY("device_write_iops", RECORDS(rate_rows)), END,
};
static const struct row credential_rows[] = { KEY("config", TEXT), KEY("file", TEXT), KEY("registry", TEXT), END };
static const struct row dependency_rows[] = { KEY("condition", TEXT), KEY("restart", BOOL), KEY("required", KEPT(BOOL)), END };

static const struct row update_rows[] = {
    KEY("parallelism", KEPT(INTEGER), BY_ROW), KEY("delay", WITH(DURATION, KEY_OMITS_ZERO), BY_ROW),
    KEY("failure_action", TEXT, BY_ROW), KEY("monitor", WITH(DURATION, KEY_OMITS_ZERO), BY_ROW),
    KEY("max_failure_ratio", TYPED(NUMBER, expand_real), BY_ROW), KEY("order", TEXT, BY_ROW), END,
};
static const struct row request_rows[] = {
    KEY("capabilities", TEXTS), KEY("driver", TEXT), KEY("count", TYPED(NUMBER, expand_count)), KEY("device_ids", TEXTS),
    KEY("options", PAIRS), END,
};
static const struct row discrete_rows[] = { KEY("kind", TEXT), KEY("value", KEPT(INTEGER)), END };
static const struct row generic_rows[] = { KEY("discrete_resource_spec", RECORD(discrete_rows)), END };
static const struct row limit_rows[] = { KEY("cpus", REAL, BY_ROW), KEY("memory", SIZE, BY_ROW), KEY("pids", INTEGER, BY_ROW), END };
static const struct row reservation_rows[] = {
    KEY("cpus", REAL, BY_ROW), KEY("memory", SIZE, BY_ROW), KEY("devices", RECORDS(request_rows), PROJECT_ONLY),
    KEY("generic_resources", RECORDS(generic_rows)), END,
};
static const struct row resources_rows[] = {
    KEY("limits", RECORD(limit_rows)), KEY("reservations", RECORD(reservation_rows)),
    KEY("mem_swappiness", INTEGER, BY_ROW, NOT_IN_PROJECT), KEY("memswap_limit", SHAPES(SIZE, ANY), BY_ROW, NOT_IN_PROJECT), END,
};
static const struct row restart_rows[] = {
    KEY("condition", TEXT, BY_ROW), KEY("delay", DURATION, BY_ROW), KEY("max_attempts", KEPT(INTEGER), BY_ROW),
    KEY("window", DURATION, BY_ROW), END,
};
static const struct row preference_rows[] = { KEY("spread", TEXT), END };
static const struct row placement_rows[] = {
    KEY("constraints", TEXTS, BY_ROW), KEY("preferences", RECORDS(preference_rows)),
    KEY("max_replicas_per_node", INTEGER, BY_ROW), END,
};
static const struct row deploy_rows[] = {
    KEY("mode", TEXT, BY_ROW), KEY("replicas", KEPT(INTEGER), BY_ROW), KEY("labels", PAIRS, BY_ROW),
    KEY("update_config", RECORD(update_rows)), KEY("rollback_config", RECORD(update_rows)),
    KEY("resources", SECTION(resources_rows)), KEY("restart_policy", RECORD(restart_rows)),
    KEY("placement", SECTION(placement_rows)), KEY("endpoint_mode", TEXT, BY_ROW), END,
};

static const struct row device_rows[] = { KEY("source", TEXT), KEY("target", TEXT), KEY("permissions", TEXT), END };
static const struct row provider_rows[] = { KEY("type", TEXT), KEY("options", ANY), END };
static const struct row env_file_rows[] = {
    KEY("path", TEXT), KEY("required", WITH(BOOL, KEY_DEFAULT_TRUE)), KEY("format", TEXT), END,
};
static const struct row extends_rows[] = { KEY("file", TEXT), KEY("service", TEXT), END };
static const struct row health_rows[] = {
    KEY("test", SHAPES(TEST, TEST)), KEY("timeout", DURATION, BY_ROW), KEY("interval", DURATION, BY_ROW),
    KEY("retries", KEPT(INTEGER), BY_ROW), KEY("start_period", DURATION, BY_ROW), KEY("start_interval", DURATION, BY_ROW),
    KEY("disable", BOOL), END,
};
static const struct row logging_rows[] = { KEY("driver", TEXT, BY_ROW), KEY("options", PAIRS, BY_ROW), END };
static const struct row model_use_rows[] = { KEY("endpoint_var", TEXT), KEY("model_var", TEXT), END };
static const struct row attachment_rows[] = {
    KEY("aliases", WITH(SHAPES(NAMES, TEXTS), KEY_UNIQUE)), KEY("driver_opts", PAIRS), KEY("gw_priority", INTEGER, PROJECT_ONLY),
    KEY("interface_name", TEXT, PROJECT_ONLY), KEY("ipv4_address", TEXT), KEY("ipv6_address", TEXT, UNSUPPORTED),
    KEY("link_local_ips", SET, PROJECT_ONLY), KEY("mac_address", TEXT, NOT_IN_STACK), KEY("priority", INTEGER, UNKNOWN), END,
};
static const struct row port_rows[] = {
    KEY("name", TEXT), KEY("mode", TEXT), KEY("host_ip", TEXT), KEY("target", INTEGER), KEY("published", SHAPES(NUMBER, TEXT)),
    KEY("protocol", TEXT), KEY("app_protocol", TEXT, UNKNOWN), END,
};
static const struct row bind_rows[] = {
    KEY("selinux", TEXT, UNSUPPORTED), KEY("propagation", TEXT), KEY("create_host_path", WITH(BOOL, KEY_DEFAULT_TRUE)),
    KEY("recursive", TEXT), END,
};
static const struct row volume_rows[] = { KEY("labels", PAIRS, NOT_IN_STACK), KEY("nocopy", BOOL), KEY("subpath", TEXT), END };
static const struct row tmpfs_rows[] = {
    KEY("size", WITH(TYPED(SIZE, expand_size), KEY_OMITS_ZERO)), KEY("mode", TYPED(MODE, expand_integer)), END,
};
static const struct row image_rows[] = { KEY("subpath", TEXT), END };
static const struct row mount_rows[] = {
    KEY("type", TEXT), KEY("source", TEXT), KEY("target", TEXT), KEY("read_only", BOOL), KEY("consistency", TEXT),
    KEY("bind", RECORD(bind_rows)), KEY("volume", RECORD(volume_rows)), KEY("tmpfs", RECORD(tmpfs_rows)),
    KEY("image", RECORD(image_rows), NOT_IN_STACK), END,
};

/* ---- a service ---- */

static const struct row service_rows[] = {
    SERVICE("profiles",            SET,                      PROJECT_ONLY,          ELSEWHERE),
    SERVICE("annotations",         PAIRS,                    REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("attach",              KEPT(BOOL),               PROJECT_ONLY,          ELSEWHERE),
    SERVICE("build",               EXPANDED(RECORD(build_rows), expand_build), UNSUPPORTED, ELSEWHERE),
    SERVICE("develop",             RECORD(develop_rows),     PROJECT_ONLY,          NO_EFFECT),
    SERVICE("blkio_config",        RECORD(blkio_rows),       PROJECT_ONLY,
            NO_CLUSTER("disks differ between hosts; remove it, or limit a cgroup on the host and name it in cgroup_parent")),
    SERVICE("cap_add",             SET,                      BY_ROW,                COPIED),
    SERVICE("cap_drop",            SET,                      BY_ROW,                COPIED),
    SERVICE("cgroup_parent",       TEXT,                     UNSUPPORTED,           AS_OPTION),
    SERVICE("cgroup",              TEXT,                     REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("cgroupns_mode",       TEXT,                     UNSUPPORTED,           NOT_IN_PROJECT),
    SERVICE("cpu_count",           INTEGER,                  PROJECT_ONLY,          NO_CLUSTER("is for Windows; write cpus")),
    SERVICE("cpu_percent",         REAL,                     PROJECT_ONLY,          NO_CLUSTER("is for Windows; write cpus")),
    SERVICE("cpu_period",          INTEGER,                  PROJECT_ONLY,          ELSEWHERE),
    SERVICE("cpu_quota",           INTEGER,                  REFUSED(LIMITS),       BY(convert_quota)),
    SERVICE("cpu_rt_period",       INTEGER,                  PROJECT_ONLY,          NO_CLUSTER(REAL_TIME)),
    SERVICE("cpu_rt_runtime",      INTEGER,                  PROJECT_ONLY,          NO_CLUSTER(REAL_TIME)),
    SERVICE("cpus",                REAL,                     READ,                  COPIED),
    SERVICE("cpuset",              TEXT,                     REFUSED(LIMITS),       AS_OPTION),
    SERVICE("cpu_shares",          INTEGER,                  REFUSED(LIMITS),       AS_OPTION),
    SERVICE("command",             WORDS,                    READ,                  COPIED),
    SERVICE("configs",             FILES,                    READ,                  BY(convert_files)),
    SERVICE("container_name",      TEXT,                     DEPRECATED("tasks name their containers, SERVICE.SLOT.ID"), ELSEWHERE),
    SERVICE("credential_spec",     RECORD(credential_rows),  UNSUPPORTED,           NO_CLUSTER("is for Windows; remove it")),
    SERVICE("depends_on",          DEPENDENCIES,             UNUSED_VALUE,          BY(convert_dependencies)),
    SERVICE("deploy",              RECORD(deploy_rows),      READ,                  BY(convert_deploy)),
    SERVICE("device_cgroup_rules", TEXTS,                    REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("devices",             UNIQUE(device_rows, NULL, complete_device, NULL), UNSUPPORTED, BY(convert_devices)),
    SERVICE("dns",                 EXPANDED(SET, expand_dns), BY_ROW,               COPIED),
    SERVICE("dns_opt",             SET,                      BY_ROW,                COPIED),
    SERVICE("dns_search",          SET,                      BY_ROW,                COPIED),
    SERVICE("domainname",          TEXT,                     UNSUPPORTED,           AS_OPTION),
    SERVICE("entrypoint",          WORDS,                    READ,                  BY(convert_entrypoint)),
    SERVICE("provider",            RECORD(provider_rows),    PROJECT_ONLY,
            NO_CLUSTER("provider plugins are not run; create the resource yourself and pass its address in environment")),
    SERVICE("environment",         VARS,                     BY_ROW,                BY(convert_environment)),
    SERVICE("env_file",            ENV_FILES,                READ,                  ELSEWHERE),
    SERVICE("expose",              SET,
            DEPRECATED("services on one network reach every port of each other"), NO_EFFECT),
    SERVICE("extends",             EXTENDS,
            REFUSED("one service cannot extend another; use an anchor and <<" OR_COMPOSE), ELSEWHERE),
    SERVICE("external_links",      TEXTS,                    UNSUPPORTED,           BY(convert_external_links)),
    SERVICE("extra_hosts",         HOSTS,                    BY_ROW,                COPIED),
    SERVICE("group_add",           TEXTS,                    BY_ROW,                COPIED),
    SERVICE("gpus",                EXPANDED(RECORDS(request_rows), expand_gpus), REFUSED(NO_SUCH_KEY), BY(convert_gpus)),
    SERVICE("hostname",            TEXT,                     BY_ROW,                BY(convert_hostname)),
    SERVICE("healthcheck",         RECORD(health_rows),      READ,                  BY(convert_healthcheck)),
    SERVICE("image",               TEXT,                     READ,                  ELSEWHERE),
    SERVICE("init",                KEPT(BOOL),               BY_ROW,                COPIED),
    SERVICE("ipc",                 TEXT,                     UNSUPPORTED,           BY(convert_namespace)),
    SERVICE("isolation",           TEXT,                     UNSUPPORTED,           BY(convert_isolation)),
    SERVICE("labels",              PAIRS,                    BY_ROW,                COPIED),
    SERVICE("label_file",          EXPANDED(TEXTS, expand_paths), PROJECT_ONLY,     ELSEWHERE),
    SERVICE("links",               SET,                      UNSUPPORTED,           ELSEWHERE),
    SERVICE("logging",             LOGGING,                  READ,                  COPIED),
    SERVICE("mem_limit",           SIZE,                     READ,                  COPIED),
    SERVICE("mem_reservation",     SIZE,                     READ,                  COPIED),
    SERVICE("memswap_limit",       SIZE,                     REFUSED(LIMITS),       BY(convert_swap)),
    SERVICE("mem_swappiness",      SIZE,                     REFUSED(LIMITS),       BY(convert_swap)),
    SERVICE("mac_address",         TEXT,                     UNSUPPORTED,
            NO_CLUSTER("the cluster assigns MAC addresses; remove it, or use ipv4_address")),
    SERVICE("models",              NAMED(model_use_rows, NULL, complete_mapping), PROJECT_ONLY,
            NO_CLUSTER("a cluster has no model runner; run the model's server as a service")),
    SERVICE("network_mode",        TEXT,                     UNSUPPORTED,           BY(convert_network_mode)),
    SERVICE("networks",            NAMED(attachment_rows, complete_mapping, complete_mapping), READ, ELSEWHERE),
    SERVICE("oom_kill_disable",    BOOL,                     REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("oom_score_adj",       INTEGER,                  BY_ROW,                COPIED),
    SERVICE("pid",                 TEXT,                     UNSUPPORTED,           BY(convert_namespace)),
    SERVICE("pids_limit",          INTEGER,                  READ,                  COPIED),
    SERVICE("platform",            TEXT,                     UNKNOWN,               BY(convert_platform)),
    SERVICE("ports",               UNIQUE(port_rows, complete_port, complete_port, "published protocol=tcp"), READ, BY(convert_ports)),
    SERVICE("privileged",          BOOL,                     UNUSED_VALUE,          AS_OPTION),
    SERVICE("pull_policy",         TEXT,                     UNKNOWN,               ELSEWHERE),
    SERVICE("pull_refresh_after",  TEXT,                     PROJECT_ONLY,          ELSEWHERE),
    SERVICE("read_only",           BOOL,                     BY_ROW,                COPIED),
    SERVICE("restart",             TEXT,                     READ,                  ELSEWHERE),
    SERVICE("runtime",             TEXT,                     REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("scale",               KEPT(INTEGER),            PROJECT_ONLY,          BY(convert_scale)),
    SERVICE("secrets",             FILES,                    READ,                  BY(convert_files)),
    SERVICE("security_opt",        TEXTS,                    UNSUPPORTED,           BY(convert_security)),
    SERVICE("shm_size",            SIZE,                     UNSUPPORTED,           AS_OPTION),
    SERVICE("stdin_open",          BOOL,                     READ,                  COPIED),
    SERVICE("stop_grace_period",   DURATION,                 BY_ROW,                COPIED),
    SERVICE("stop_signal",         TEXT,                     BY_ROW,                COPIED),
    SERVICE("storage_opt",         PAIRS,                    REFUSED(NO_SUCH_KEY),  AS_OPTION),
    SERVICE("sysctls",             PAIRS,                    BY_ROW,                COPIED),
    SERVICE("tmpfs",               SET,                      READ,                  COPIED),
    SERVICE("tty",                 BOOL,                     BY_ROW,                COPIED),
    SERVICE("ulimits",             ULIMITS,                  READ,                  BY(convert_ulimits)),
    SERVICE("use_api_socket",      BOOL,                     PROJECT_ONLY,
            NO_CLUSTER("your credentials are not sent to hosts; mount /var/run/docker.sock in volumes")),
    SERVICE("user",                TEXT,                     BY_ROW,                COPIED),
    SERVICE("userns_mode",         TEXT,                     UNSUPPORTED,           AS_OPTION),
    SERVICE("uts",                 TEXT,                     REFUSED(NO_SUCH_KEY),  BY(convert_namespace)),
    SERVICE("volume_driver",       TEXT,                     REFUSED("name the driver in the top-level volumes"), NOT_IN_PROJECT),
    SERVICE("volumes",             UNIQUE(mount_rows, complete_volume, complete_volume, "target"), READ, ELSEWHERE),
    SERVICE("volumes_from",        TEXTS,
            REFUSED("define a volume in the top-level volumes and mount it in both services" OR_COMPOSE), ELSEWHERE),
    SERVICE("working_dir",         TEXT,                     BY_ROW,                COPIED),
    SERVICE("pre_start",           RECORDS(hook_rows),       PROJECT_ONLY,
            NO_CLUSTER("make it a service, and wait for it with depends_on and service_completed_successfully")),
    SERVICE("post_start",          RECORDS(hook_rows),       PROJECT_ONLY,          NO_CLUSTER(HOOK)),
    SERVICE("pre_stop",            RECORDS(hook_rows),       PROJECT_ONLY,          NO_CLUSTER(HOOK)),
    END,
};

/* ---- the top level ---- */

#define NO_DRIVERS "there are no drivers for secrets; name a file"
static const struct row subnet_rows[] = {
    KEY("subnet", TEXT, FLAG("subnet")), KEY("gateway", TEXT, FLAG("gateway")), KEY("ip_range", TEXT, FLAG("ip-range")),
    KEY("aux_addresses", PAIRS, FLAG("aux-address")), END,
};
static const struct row ipam_rows[] = {
    KEY("driver", TEXT, FLAG("ipam-driver")), KEY("config", WITH(RECORDS(subnet_rows), KEY_LATER_ITEMS), .project.same_by = "subnet"),
    KEY("options", PAIRS, NOT_IN_STACK), END,
};
static const struct row network_rows[] = {
    KEY("name", TEXT), KEY("driver", TEXT, FLAG("driver")), KEY("driver_opts", PAIRS, FLAG("opt")),
    KEY("ipam", SECTION(ipam_rows)), KEY("external", ANY), KEY("internal", BOOL, FLAG("internal")),
    KEY("attachable", BOOL, FLAG("attachable")), KEY("labels", PAIRS, FLAG("label")),
    KEY("enable_ipv4", KEPT(BOOL), PROJECT_ONLY), KEY("enable_ipv6", KEPT(BOOL), FLAG("ipv6")), END,
};
static const struct row top_volume_rows[] = {
    KEY("name", TEXT), KEY("driver", TEXT), KEY("driver_opts", PAIRS), KEY("external", ANY), KEY("labels", PAIRS), END,
};
static const struct row secret_rows[] = {
    KEY("name", TEXT), KEY("file", PATH), KEY("environment", TEXT, PROJECT_ONLY), KEY("external", ANY), KEY("labels", PAIRS),
    KEY("driver", TEXT, REFUSED(NO_DRIVERS)), KEY("driver_opts", PAIRS, NOT_IN_STACK), KEY("template_driver", TEXT), END,
};
static const struct row config_rows[] = {
    KEY("name", TEXT), KEY("file", PATH), KEY("environment", TEXT, PROJECT_ONLY), KEY("content", TEXT, PROJECT_ONLY),
    KEY("external", ANY), KEY("labels", PAIRS), KEY("driver", TEXT, REFUSED(NO_DRIVERS), NOT_IN_PROJECT),
    KEY("template_driver", TEXT), END,
};
static const struct row model_rows[] = {
    KEY("name", TEXT), KEY("model", TEXT), KEY("context_size", INTEGER), KEY("runtime_flags", TEXTS), END,
};
static const struct row include_rows[] = { KEY("path", TEXTS), KEY("env_file", TEXTS), KEY("project_directory", TEXT), END };

static const struct row root_rows[] = {
    KEY("version", TEXT),
    KEY("name", TEXT, UNKNOWN),
    KEY("include", RECORDS(include_rows), PROJECT_ONLY, .project.complete = complete_path),
    KEY("services", KEPT(NAMED(service_rows, NULL, NULL))),
    KEY("networks", NAMED(network_rows, complete_external, complete_external)),
    KEY("volumes", NAMED(top_volume_rows, complete_external_volume, complete_external)),
    KEY("secrets", NAMED(secret_rows, complete_external, complete_external)),
    KEY("configs", NAMED(config_rows, complete_external, complete_external)),
    KEY("models", NAMED(model_rows, NULL, NULL), PROJECT_ONLY),
    END,
};
/* clang-format on */

/* ---- one column ---- */

static struct arena arena; /* lives as long as the process */

/* Returns one column of rows. path is their record's path in a service, such as "deploy.". */
static const struct key *column(struct dialect *d, const struct row *rows, const char *path)
{
    size_t count = 0;

    while (rows[count].name != NULL)
        count++;
    struct key *keys = arena_array(&arena, count + 1, sizeof(*keys)), *next = keys;

    for (const struct row *row = rows; row->name != NULL; row++) {
        struct key key = d->is_project ? row->project : row->stack;

        key.name = row->name;
        if (key.fate == FATE_PROJECT_ONLY)
            strings_add(&arena, &d->project_only, key.name);
        if (key.fate == FATE_PROJECT_ONLY || key.fate == FATE_ABSENT)
            continue;
        if (key.fate == FATE_OPTION) {
            const struct field *f =
                service_field_of_key(arena_printf(&arena, "%s%s", path, key.name));

            ASSERT(f != NULL && f->flag.name != NULL);
            key.flag = f->flag.name;
        }
        if (key.fate >= FATE_UNSUPPORTED)
            key.shape = SHAPE_ANY;
        if (key.shape == SHAPE_RECORD || key.shape == SHAPE_RECORDS || key.shape == SHAPE_NAMED)
            key.keys =
                column(d, row->rows,
                       rows == root_rows ? "" : arena_printf(&arena, "%s%s.", path, key.name));
        *next++ = key;
    }
    return keys;
}

static const struct dialect *fill(struct dialect *d)
{
    if (d->root == NULL) {
        d->root = column(d, root_rows, "");
        d->service = schema_find(d->root, "services")->keys;
    }
    return d;
}

const struct dialect *keys_of_stack(void)
{
    static struct dialect stack;

    return fill(&stack);
}

const struct dialect *keys_of_project(void)
{
    static struct dialect project = { .is_project = true };

    return fill(&project);
}
