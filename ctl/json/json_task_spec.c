/* Converts task specs to and from Engine API JSON, with one table for both directions. */
#include <string.h>
#include <strings.h>

#include "common/text.h"
#include "ctl/json/fields.h"
#include "ctl/json/json.h"
#include "ctl/parse/parse.h"

#define RESTART_DELAY_NS (5 * TEXT_NS_PER_S)

static int check_list(const json_t *value, struct err *e)
{
    return json_is_array(value) || !json_is_set(value) ? 0
                                                       : err_set(e, ERR_INVALID, "is not a list");
}

/* Reads an integer member; a missing one is 0. Returns false when it has another type. */
static bool read_integer(const json_t *o, const char *key, json_int_t *ret)
{
    const json_t *value = json_member(o, key);

    *ret = json_integer_value(value);
    return json_is_integer(value) || !json_is_set(value);
}

/* ---- container ---- */

static const char *const propagations[] = { "rprivate", "private", "rshared",
                                            "shared",   "rslave",  "slave" };

static void write_propagation(json_t *o, const char *key, const ProtobufCMessage *message)
{
    const Skep__Mount *m = (const Skep__Mount *)message;

    if (m->type == SKEP__MOUNT__TYPE__BIND && (size_t)m->propagation < ARRAY_LEN(propagations) &&
        (m->propagation != SKEP__MOUNT__PROPAGATION__RPRIVATE || m->bind_nonrecursive ||
         m->bind_read_only_force_recursive))
        json_set_string(o, key, propagations[m->propagation]);
}

static int read_propagation(struct arena *a, const json_t *value, ProtobufCMessage *message,
                            struct err *e)
{
    const char *text = json_string_value(value);

    (void)a;
    for (size_t i = 0; text != NULL && i < ARRAY_LEN(propagations); i++) {
        if (strcmp(propagations[i], text) == 0)
            ((Skep__Mount *)message)->propagation = (Skep__Mount__Propagation)i;
        if (text[0] == '\0' || strcmp(propagations[i], text) == 0)
            return 0;
    }
    return err_set(e, ERR_INVALID, "invalid value");
}

static void write_tmpfs_options(json_t *o, const char *key, const ProtobufCMessage *message)
{
    const Skep__Mount *m = (const Skep__Mount *)message;
    json_t *list = json_array();

    for (size_t i = 0; i < m->n_tmpfs_options; i++)
        (void)json_array_append_new(list, json_pack("[s]", m->tmpfs_options[i]));
    json_set_list(o, key, list);
}

static int read_tmpfs_options(struct arena *a, const json_t *value, ProtobufCMessage *message,
                              struct err *e)
{
    Skep__Mount *m = (Skep__Mount *)message;
    json_t *item;
    size_t i;

    json_array_foreach((json_t *)(uintptr_t)value, i, item)
    {
        const char *name = "", *argument = NULL;

        if (json_unpack(item, "[s!]", &name) < 0 &&
            json_unpack(item, "[ss!]", &name, &argument) < 0)
            return err_set(e, ERR_INVALID, "is not a list of [name] or [name, value]");
        LIST_ADD(a, m->n_tmpfs_options, m->tmpfs_options,
                 argument != NULL ? arena_printf(a, "%s=%s", name, argument)
                                  : arena_strdup(a, name));
    }
    return check_list(value, e);
}

static const struct field driver_fields[] = { FIELD("Name", "name"),
                                              FIELD("Options", "options"),
                                              { 0 } };
static const struct field bind_fields[] = {
    FIELD("Propagation", NULL, .write = write_propagation, .read = read_propagation),
    FIELD("NonRecursive", "bind_nonrecursive"),
    FIELD("CreateMountpoint", "bind_create"),
    FIELD("ReadOnlyNonRecursive", "bind_read_only_nonrecursive"),
    FIELD("ReadOnlyForceRecursive", "bind_read_only_force_recursive"),
    { 0 },
};
static const struct field volume_fields[] = { FIELD("NoCopy", "volume_nocopy"),
                                              FIELD("Labels", "volume_labels"),
                                              FIELD("Subpath", "volume_subpath"),
                                              FIELD("DriverConfig", "volume_driver",
                                                    .fields = driver_fields),
                                              { 0 } };
static const struct field tmpfs_fields[] = { FIELD("SizeBytes", "tmpfs_size_bytes"),
                                             FIELD("Mode", "tmpfs_mode"),
                                             FIELD("Options", NULL, .write = write_tmpfs_options,
                                                   .read = read_tmpfs_options),
                                             { 0 } };
static const struct field mount_fields[] = {
    FIELD("Type", "type", .words = words_mount_types),
    FIELD("Source", "source"),
    FIELD("Target", "target"),
    FIELD("ReadOnly", "read_only"),
    FIELD("Consistency", NULL, .read = fields_skip), /* every mount on Linux is consistent */
    FIELD("BindOptions", NULL, .fields = bind_fields),
    FIELD("VolumeOptions", NULL, .fields = volume_fields),
    FIELD("TmpfsOptions", NULL, .fields = tmpfs_fields),
    { 0 },
};

static const struct field health_fields[] = {
    FIELD("Test", "test"),
    FIELD("Interval", "interval"),
    FIELD("Timeout", "timeout"),
    FIELD("StartPeriod", "start_period"),
    FIELD("StartInterval", "start_interval"),
    FIELD("Retries", "retries"),
    { 0 },
};

static const struct field dns_fields[] = { FIELD("Nameservers", "dns_nameservers"),
                                           FIELD("Search", "dns_search"),
                                           FIELD("Options", "dns_options"),
                                           { 0 } };

static const struct field file_fields[] = { FIELD("Name", "name", .flags = FIELD_ALWAYS),
                                            FIELD("UID", "uid", .flags = FIELD_ALWAYS),
                                            FIELD("GID", "gid", .flags = FIELD_ALWAYS),
                                            FIELD("Mode", "mode", .flags = FIELD_ALWAYS),
                                            { 0 } };
static const struct field secret_fields[] = { FIELD("File", "file", .fields = file_fields,
                                                    .flags = FIELD_ALWAYS),
                                              FIELD("SecretID", "secret_id"),
                                              FIELD("SecretName", "secret_name"),
                                              { 0 } };
static const struct field config_fields[] = { FIELD("File", "file", .fields = file_fields,
                                                    .flags = FIELD_ALWAYS),
                                              FIELD("ConfigID", "config_id"),
                                              FIELD("ConfigName", "config_name"),
                                              { 0 } };

static void write_init(json_t *o, const char *key, const ProtobufCMessage *m)
{
    Skep__ContainerSpec__Init init = ((const Skep__ContainerSpec *)m)->init;

    if (init != SKEP__CONTAINER_SPEC__INIT__INIT_DEFAULT)
        (void)json_object_set_new(o, key,
                                  json_boolean(init == SKEP__CONTAINER_SPEC__INIT__INIT_TRUE));
}

static int read_init(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    (void)a;
    if (!json_is_boolean(value))
        return err_set(e, ERR_INVALID, "is not true or false");
    ((Skep__ContainerSpec *)m)->init = json_is_true(value) ? SKEP__CONTAINER_SPEC__INIT__INIT_TRUE
                                                           : SKEP__CONTAINER_SPEC__INIT__INIT_FALSE;
    return 0;
}

/* Writes the stop grace period. A period of 0 is stored as 1 ns, because 0 means the default. */
static void write_grace(json_t *o, const char *key, const ProtobufCMessage *m)
{
    int64_t ns = ((const Skep__ContainerSpec *)m)->stop_grace_period;

    if (ns != 0)
        (void)json_object_set_new(o, key, json_integer(ns == 1 ? 0 : ns));
}

static int read_grace(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    (void)a;
    if (!json_is_integer(value))
        return err_set(e, ERR_INVALID, "is not an integer");
    ((Skep__ContainerSpec *)m)->stop_grace_period =
        json_integer_value(value) == 0 ? 1 : json_integer_value(value);
    return 0;
}

static void write_isolation(json_t *o, const char *key, const ProtobufCMessage *m)
{
    (void)m; /* Linux has only the default isolation */
    json_set_string(o, key, "default");
}

static int read_isolation(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    const char *text = json_string_value(value);

    (void)a, (void)m;
    if (text != NULL && (text[0] == '\0' || strcasecmp(text, "default") == 0))
        return 0;
    return err_set(e, ERR_INVALID, "Linux supports default only");
}

/* "name=soft:hard" */
static void write_ulimits(json_t *o, const char *key, const ProtobufCMessage *m)
{
    const Skep__ContainerSpec *c = (const Skep__ContainerSpec *)m;
    json_t *list = json_array();

    for (size_t i = 0; i < c->n_ulimits; i++) {
        const char *equals = strchr(c->ulimits[i], '=');
        const char *colon = equals != NULL ? strchr(equals, ':') : NULL;
        json_t *u = json_object();

        if (colon == NULL) {
            json_set_string(u, "Name", c->ulimits[i]);
        } else {
            (void)json_object_set_new(
                u, "Name", json_stringn(c->ulimits[i], (size_t)(equals - c->ulimits[i])));
            (void)json_object_set_new(u, "Hard", json_integer(strtoll(colon + 1, NULL, 10)));
            (void)json_object_set_new(u, "Soft", json_integer(strtoll(equals + 1, NULL, 10)));
        }
        (void)json_array_append_new(list, u);
    }
    json_set_list(o, key, list);
}

static int read_ulimits(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    Skep__ContainerSpec *c = (Skep__ContainerSpec *)m;
    json_t *u;
    size_t i;

    json_array_foreach((json_t *)(uintptr_t)value, i, u)
    {
        const char *name = json_string_value(json_member(u, "Name")), *checked = NULL;
        json_int_t soft = 0, hard = 0;
        int rc = json_check_members(u, "Name Soft Hard", e);

        if (rc < 0)
            return rc;
        if (name == NULL || !read_integer(u, "Soft", &soft) || !read_integer(u, "Hard", &hard))
            return err_set(e, ERR_INVALID, "is no list of {Name, Soft, Hard}");
        rc = parse_ulimit(a, arena_printf(a, "%s=%lld:%lld", name, soft, hard), &checked, e);
        if (rc < 0)
            return rc;
        LIST_ADD(a, c->n_ulimits, c->ulimits, arena_strdup(a, checked));
    }
    return check_list(value, e);
}

static const struct field container_fields[] = {
    FIELD("Image", "image"),
    FIELD("Labels", "labels"),
    FIELD("Command", "command"),
    FIELD("Args", "args"),
    FIELD("Hostname", "hostname"),
    FIELD("Env", "env"),
    FIELD("Dir", "dir"),
    FIELD("User", "user"),
    FIELD("Groups", "groups"),
    FIELD("Privileges", NULL, .fields = json_privileges_fields),
    FIELD("Init", NULL, .write = write_init, .read = read_init),
    FIELD("StopSignal", "stop_signal"),
    FIELD("TTY", "tty"),
    FIELD("OpenStdin", "open_stdin"),
    FIELD("ReadOnly", "read_only"),
    FIELD("Mounts", "mounts", .fields = mount_fields),
    FIELD("StopGracePeriod", NULL, .write = write_grace, .read = read_grace),
    FIELD("Healthcheck", "healthcheck", .fields = health_fields),
    FIELD("Hosts", "hosts"),
    FIELD("DNSConfig", NULL, .fields = dns_fields, .flags = FIELD_ALWAYS),
    FIELD("Secrets", "secrets", .fields = secret_fields),
    FIELD("Configs", "configs", .fields = config_fields),
    FIELD("Isolation", NULL, .write = write_isolation, .read = read_isolation),
    FIELD("Sysctls", "sysctls"),
    FIELD("CapabilityAdd", "cap_add"),
    FIELD("CapabilityDrop", "cap_drop"),
    FIELD("Ulimits", NULL, .write = write_ulimits, .read = read_ulimits),
    FIELD("OomScoreAdj", "oom_score_adj"),
    { 0 },
};

/* ---- task ---- */

/* Writes generic resources: one entry per name, or a count for resources without names. */
static void write_generic(json_t *o, const char *key, const ProtobufCMessage *m)
{
    const Skep__Resources *r = (const Skep__Resources *)m;
    json_t *list = json_array();

    for (size_t i = 0; i < r->n_generic; i++) {
        const Skep__NamedCount *g = r->generic[i];

        for (size_t k = 0; k < g->n_names; k++)
            (void)json_array_append_new(list, json_pack("{s{ssss}}", "NamedResourceSpec", "Kind",
                                                        g->kind, "Value", g->names[k]));
        if (g->n_names == 0)
            (void)json_array_append_new(list, json_pack("{s{sssI}}", "DiscreteResourceSpec", "Kind",
                                                        g->kind, "Value", (json_int_t)g->value));
    }
    json_set_list(o, key, list);
}

static int read_generic(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    Skep__Resources *r = (Skep__Resources *)m;
    json_t *item;
    size_t i;

    json_array_foreach((json_t *)(uintptr_t)value, i, item)
    {
        Skep__NamedCount *g = ARENA_NEW(a, Skep__NamedCount);
        const json_t *discrete = json_member(item, "DiscreteResourceSpec");
        const char *kind = json_string_value(json_member(discrete, "Kind"));
        json_int_t count = 0;

        skep__named_count__init(g);
        if (kind == NULL || !read_integer(discrete, "Value", &count))
            return err_set(e, ERR_INVALID,
                           "is no list of {DiscreteResourceSpec: {Kind, Value}}: services reserve "
                           "a number of them");
        if (json_check_members(item, "DiscreteResourceSpec", e) < 0 ||
            json_check_part(item, "DiscreteResourceSpec", "Kind Value", e) < 0)
            return -ERR_INVALID;
        g->kind = arena_strdup(a, kind);
        g->value = count;
        LIST_ADD(a, r->n_generic, r->generic, g);
    }
    return check_list(value, e);
}

static void write_optional(json_t *o, const char *key, const Skep__OptionalInt *number)
{
    if (number != NULL)
        (void)json_object_set_new(o, key, json_integer(number->value));
}

static int read_optional(struct arena *a, const json_t *value, Skep__OptionalInt **ret,
                         struct err *e)
{
    if (!json_is_integer(value))
        return err_set(e, ERR_INVALID, "is not an integer");
    *ret = optional_int_new(a, json_integer_value(value));
    return 0;
}

static void write_swap(json_t *o, const char *key, const ProtobufCMessage *m)
{
    write_optional(o, key, ((const Skep__ResourceRequirements *)m)->swap_bytes);
}

static int read_swap(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    return read_optional(a, value, &((Skep__ResourceRequirements *)m)->swap_bytes, e);
}

static void write_swappiness(json_t *o, const char *key, const ProtobufCMessage *m)
{
    write_optional(o, key, ((const Skep__ResourceRequirements *)m)->swappiness);
}

static int read_swappiness(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    if (json_integer_value(value) == -1) /* the engine's default */
        return 0;
    return read_optional(a, value, &((Skep__ResourceRequirements *)m)->swappiness, e);
}

static const struct field resources_fields[] = {
    FIELD("NanoCPUs", "nano_cpus"),
    FIELD("MemoryBytes", "memory_bytes"),
    FIELD("Pids", "pids"),
    FIELD("GenericResources", NULL, .write = write_generic, .read = read_generic),
    { 0 },
};
static const struct field requirements_fields[] = {
    FIELD("Limits", "limits", .fields = resources_fields, .flags = FIELD_ALWAYS),
    FIELD("Reservations", "reservations", .fields = resources_fields, .flags = FIELD_ALWAYS),
    FIELD("SwapBytes", NULL, .write = write_swap, .read = read_swap),
    FIELD("MemorySwappiness", NULL, .write = write_swappiness, .read = read_swappiness),
    { 0 },
};

static const struct field restart_fields[] = {
    FIELD("Condition", "condition", .words = words_restart_conditions),
    FIELD("Delay", "delay", .flags = FIELD_ALWAYS),
    FIELD("MaxAttempts", "max_attempts", .flags = FIELD_ALWAYS),
    FIELD("Window", "window"),
    { 0 },
};

static void write_restart(json_t *o, const char *key, const ProtobufCMessage *m)
{
    const Skep__RestartPolicy *policy = ((const Skep__TaskSpec *)m)->restart;
    json_t *part = policy != NULL ? json_object() : NULL;

    if (policy == NULL)
        return;
    fields_write(part, restart_fields, &policy->base);
    (void)json_object_set_new(o, key, part);
}

/* Parses a restart policy. A missing delay gets the default; 0 means no delay. */
static int read_restart(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    Skep__RestartPolicy *policy = ARENA_NEW(a, Skep__RestartPolicy);

    skep__restart_policy__init(policy);
    policy->delay = RESTART_DELAY_NS;
    ((Skep__TaskSpec *)m)->restart = policy;
    return fields_read(a, value, restart_fields, &policy->base, e);
}

static void write_constraints(json_t *o, const char *key, const ProtobufCMessage *m)
{
    const Skep__Placement *p = (const Skep__Placement *)m;
    json_t *list = json_array();

    for (size_t i = 0; i < p->n_constraints; i++) {
        const Skep__Constraint *c = p->constraints[i];
        const char *blank = c->spaced ? " " : "";

        (void)json_array_append_new(
            list,
            json_sprintf("%s%s%s%s%s", c->key, blank, c->not_equal ? "!=" : "==", blank, c->value));
    }
    json_set_list(o, key, list);
}

static int read_constraints(struct arena *a, const json_t *value, ProtobufCMessage *m,
                            struct err *e)
{
    Skep__Placement *p = (Skep__Placement *)m;
    json_t *item;
    size_t i;

    json_array_foreach((json_t *)(uintptr_t)value, i, item)
    {
        Skep__Constraint *c = NULL;
        int rc = json_is_string(item) ? parse_constraint(a, json_string_value(item), &c, e)
                                      : err_set(e, ERR_INVALID, "is not a list of strings");

        if (rc < 0)
            return rc;
        LIST_ADD(a, p->n_constraints, p->constraints, c);
    }
    return check_list(value, e);
}

static void write_preferences(json_t *o, const char *key, const ProtobufCMessage *m)
{
    const Skep__Placement *p = (const Skep__Placement *)m;
    json_t *list = json_array();

    for (size_t i = 0; i < p->n_preferences; i++)
        (void)json_array_append_new(list, json_pack("{s{ss}}", "Spread", "SpreadDescriptor",
                                                    p->preferences[i]->descriptor));
    json_set_list(o, key, list);
}

static int read_preferences(struct arena *a, const json_t *value, ProtobufCMessage *m,
                            struct err *e)
{
    Skep__Placement *p = (Skep__Placement *)m;
    json_t *item;
    size_t i;

    json_array_foreach((json_t *)(uintptr_t)value, i, item)
    {
        Skep__SpreadPreference *s = ARENA_NEW(a, Skep__SpreadPreference);
        const char *descriptor =
            json_string_value(json_member(json_member(item, "Spread"), "SpreadDescriptor"));

        if (json_check_members(item, "Spread", e) < 0 ||
            json_check_part(item, "Spread", "SpreadDescriptor", e) < 0)
            return -ERR_INVALID;
        if (descriptor == NULL)
            return err_set(e, ERR_INVALID, "is no list of {Spread: {SpreadDescriptor}}");
        skep__spread_preference__init(s);
        s->descriptor = arena_strdup(a, descriptor);
        LIST_ADD(a, p->n_preferences, p->preferences, s);
    }
    return check_list(value, e);
}

static const struct field platform_fields[] = { FIELD("Architecture", "architecture"),
                                                FIELD("OS", "os"),
                                                { 0 } };
static const struct field placement_fields[] = {
    FIELD("Constraints", NULL, .write = write_constraints, .read = read_constraints),
    FIELD("Preferences", NULL, .write = write_preferences, .read = read_preferences),
    FIELD("MaxReplicas", "max_replicas"),
    FIELD("Platforms", "platforms", .fields = platform_fields),
    { 0 },
};
static const struct field attachment_fields[] = { FIELD("Target", "target"),
                                                  FIELD("Aliases", "aliases"),
                                                  FIELD("DriverOpts", "driver_options"),
                                                  FIELD("IPv4Address", "ipv4_address"),
                                                  { 0 } };
const struct field json_task_fields[] = {
    FIELD("ContainerSpec", "container", .fields = container_fields),
    FIELD("Resources", "resources", .fields = requirements_fields),
    FIELD("RestartPolicy", NULL, .write = write_restart, .read = read_restart),
    FIELD("Placement", "placement", .fields = placement_fields),
    FIELD("Networks", "networks", .fields = attachment_fields),
    FIELD("LogDriver", "log_driver", .fields = driver_fields),
    FIELD("ForceUpdate", "force_update", .flags = FIELD_ALWAYS),
    FIELD("Runtime", NULL, .read = fields_skip), /* json_read_service_spec() checks it */
    { 0 },
};

json_t *json_resources(const Skep__Resources *r)
{
    json_t *o = json_object();

    if (r != NULL)
        fields_write(o, resources_fields, &r->base);
    return o;
}

json_t *json_task_spec(const Skep__TaskSpec *t)
{
    json_t *o = json_object();

    fields_write(o, json_task_fields, &t->base);
    return o;
}
