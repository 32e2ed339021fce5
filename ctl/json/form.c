/* A form is a JSON object whose keys are the paths in the tables below. */
#include "ctl/json/form.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/json/json.h"
#include "ctl/parse/parse.h"

/* A list whose record is longer comes back in normal form. */
enum { RECORD_BYTES_MAX = 16 << 10 };

#define TASK "TaskTemplate."
#define CONTAINER TASK "ContainerSpec."
#define MOUNTS CONTAINER "Mounts"
#define PORTS "EndpointSpec.Ports"

/* Returns the object that holds the last part of a dotted path, or NULL. */
static json_t *parent_of(const json_t *o, const char *path, const char **ret_key)
{
    for (const char *dot; (dot = strchr(path, '.')) != NULL; path = dot + 1) {
        char key[32];

        (void)snprintf(key, sizeof(key), "%.*s", (int)(dot - path), path);
        o = json_member(o, key);
    }
    *ret_key = path;
    return (json_t *)(uintptr_t)o;
}

static json_t *value_at(const json_t *o, const char *path)
{
    const char *key;
    const json_t *parent = parent_of(o, path, &key);

    return json_member(parent, key);
}

static const char *text_of(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

/* Takes ownership of list. */
static void record_list(json_t *form, const char *key, json_t *list)
{
    if (json_array_size(list) > 0 && json_dumpb(list, NULL, 0, JSON_COMPACT) <= RECORD_BYTES_MAX)
        (void)json_object_set(form, key, list);
    json_decref(list);
}

/* ---- defaults ---- */

#define UPDATE_DEFAULT                                                                             \
    "{\"Parallelism\":1,\"FailureAction\":\"pause\",\"Monitor\":5000000000,"                       \
    "\"MaxFailureRatio\":0,\"Order\":\"stop-first\"}"

/* The members that mean the same whether they have this value or are absent. Rows apply in order:
 * an object is compared either before its members are removed, or after. */
static const struct default_member {
    const char *path, *value;
    bool usual; /* the docker client always sends it, so a spec without a form shows it */
} defaults[] = {
    { "UpdateConfig", UPDATE_DEFAULT, false },
    { "UpdateConfig.Monitor", "5000000000", false },
    { "RollbackConfig", UPDATE_DEFAULT, false },
    { "RollbackConfig.Monitor", "5000000000", false },
    { "EndpointSpec", "{\"Mode\":\"vip\"}", true },
    { TASK "RestartPolicy", "{\"Condition\":\"any\",\"Delay\":5000000000,\"MaxAttempts\":0}",
      false },
    { TASK "RestartPolicy.Delay", "5000000000", false },
    { TASK "RestartPolicy.Window", "0", false },
    { TASK "Resources.Limits", "{}", true },
    { TASK "Resources.Reservations", "{}", true },
    { TASK "Resources", "{}", true },
    { TASK "Placement", "{}", true },
    { CONTAINER "StopGracePeriod", "10000000000", false },
    { CONTAINER "DNSConfig", "{}", true },
    { CONTAINER "Privileges", "{\"CredentialSpec\":null,\"SELinuxContext\":null}", false },
};

static void record_default(json_t *form, const json_t *body, const struct default_member *d)
{
    const json_t *sent = value_at(body, d->path);
    json_t *value = json_loads(d->value, JSON_DECODE_ANY, NULL);

    if (json_is_object(sent) || json_equal(sent, value))
        (void)json_object_set_new(form, d->path, json_true());
    json_decref(value);
}

static void show_default(json_t *spec, const json_t *form, const struct default_member *d,
                         bool insert_defaults)
{
    const char *key;
    json_t *parent = parent_of(spec, d->path, &key), *shown = json_object_get(parent, key);
    bool sent = form != NULL ? json_object_get(form, d->path) != NULL : d->usual;

    if (parent == NULL || (sent ? shown != NULL : shown == NULL || insert_defaults))
        return;
    json_t *value = json_loads(d->value, JSON_DECODE_ANY, NULL);

    if (sent)
        (void)json_object_set(parent, key, value);
    else if (json_equal(shown, value))
        (void)json_object_del(parent, key);
    json_decref(value);
}

/* ---- lists ---- */

/* Returns a text that identifies a list's item however it is spelled. */
typedef const char *key_fn(struct arena *a, const json_t *item);

static const char *target_key(struct arena *a, const json_t *item)
{
    (void)a;
    return text_of(json_member(item, "Target"));
}

static const char *file_key(struct arena *a, const json_t *item)
{
    (void)a;
    return text_of(value_at(item, "File.Name"));
}

static const char *resource_key(struct arena *a, const json_t *item)
{
    (void)a;
    return text_of(value_at(item, "DiscreteResourceSpec.Kind"));
}

static const char *port_key_at(struct arena *a, const json_t *item, json_int_t published)
{
    return arena_printf(a, "%s:%lld:%lld/%s", text_of(json_object_get(item, "HostIP")), published,
                        json_integer_value(json_object_get(item, "TargetPort")),
                        text_of(json_object_get(item, "Protocol")));
}

static const char *port_key(struct arena *a, const json_t *item)
{
    return port_key_at(a, item, json_integer_value(json_object_get(item, "PublishedPort")));
}

static const char *capability_key(struct arena *a, const json_t *item)
{
    char *upper = arena_strdup(a, text_of(item));

    for (char *c = upper; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    return strncmp(upper, "CAP_", 4) == 0 ? upper + 4 : upper;
}

static const char *platform_key(struct arena *a, const json_t *item)
{
    const char *architecture = text_of(json_object_get(item, "Architecture"));

    if (strcmp(architecture, "x86_64") == 0)
        architecture = "amd64";
    else if (strcmp(architecture, "aarch64") == 0)
        architecture = "arm64";
    return arena_printf(a, "%s/%s", text_of(json_object_get(item, "OS")), architecture);
}

static const char *constraint_key(struct arena *a, const json_t *item)
{
    Skep__Constraint *c = NULL;

    if (parse_constraint(a, text_of(item), &c, NULL) < 0)
        return "";
    c->spaced = 0;
    return constraint_text(a, c);
}

static const struct list_member {
    const char *path;
    key_fn *key;
    bool respelled; /* the form holds the items themselves, not only the order of their keys */
} lists[] = {
    { PORTS, port_key, false },
    { TASK "Networks", target_key, false },
    { TASK "Resources.Reservations.GenericResources", resource_key, false },
    { MOUNTS, target_key, false },
    { CONTAINER "Secrets", file_key, false },
    { CONTAINER "Configs", file_key, false },
    { CONTAINER "CapabilityAdd", capability_key, true },
    { CONTAINER "CapabilityDrop", capability_key, true },
    { TASK "Placement.Platforms", platform_key, true },
    { TASK "Placement.Constraints", constraint_key, true },
};

/* parsed is the body written out again, with the API's own spelling of keys. */
static void record_items(struct arena *a, json_t *form, const json_t *body, const json_t *parsed,
                         const struct list_member *l)
{
    /* Parsing loses the blanks in constraints. */
    const json_t *items = value_at(l->key == constraint_key ? body : parsed, l->path);
    size_t count = json_array_size(items);
    json_t *record = json_array();

    for (size_t i = 0; i < count && (l->respelled || count > 1); i++) {
        json_t *item = json_array_get(items, i);

        (void)json_array_append_new(record, l->respelled ? json_incref(item)
                                                         : json_string(l->key(a, item)));
    }
    record_list(form, l->path, record);
}

/* Returns an object that maps each item's key to its index. key NULL: the items are the keys. */
static json_t *index_of(struct arena *a, const json_t *items, key_fn *key)
{
    json_t *index = json_object();

    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);

        (void)json_object_set_new(index, key != NULL ? key(a, item) : text_of(item),
                                  json_integer((json_int_t)i));
    }
    return index;
}

/* Replaces the items by the recorded ones if both are the same set. */
static void respell(struct arena *a, json_t *items, json_t *record, key_fn *key)
{
    json_t *shown = index_of(a, items, key), *sent = index_of(a, record, key);
    size_t count = json_object_size(shown);
    bool same = json_object_size(sent) == count;

    (void)json_object_update(shown, sent);
    if (same && json_object_size(shown) == count) {
        (void)json_array_clear(items);
        (void)json_array_extend(items, record);
    }
    json_decref(shown);
    json_decref(sent);
}

struct ranked {
    size_t rank, index;
};

static int compare_ranked(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;

    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

/* Sorts the items into the recorded order. Items that were added since come last. */
static void reorder(struct arena *a, json_t *items, const json_t *record, key_fn *key)
{
    size_t count = json_array_size(items);

    if (count < 2 || record == NULL)
        return;
    json_t *ranks = index_of(a, record, NULL), *before = json_copy(items);
    struct ranked *order = arena_array(a, count, sizeof(*order));

    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(items, i), *rank = json_object_get(ranks, key(a, item));

        if (rank == NULL && key == port_key) /* the managers chose the published port */
            rank = json_object_get(ranks, port_key_at(a, item, 0));
        order[i] = (struct ranked){ rank != NULL ? (size_t)json_integer_value(rank) : SIZE_MAX, i };
    }
    qsort(order, count, sizeof(*order), compare_ranked);
    for (size_t i = 0; i < count; i++)
        (void)json_array_set(items, i, json_array_get(before, order[i].index));
    json_decref(before);
    json_decref(ranks);
}

/* ---- mounts ---- */

/* The options of a mount that mean the same whether they have this value or are absent. The form
 * lists the targets of the mounts that had them. */
static const struct mount_option {
    const char *type, *object, *member, *value;
} mount_options[] = {
    { "bind", "BindOptions", "Propagation", "rprivate" },
    { "volume", "VolumeOptions", NULL, NULL },
    { "tmpfs", "TmpfsOptions", NULL, NULL },
};

static void record_mount_option(struct arena *a, json_t *form, const json_t *mounts,
                                const struct mount_option *o)
{
    json_t *targets = json_array();

    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const json_t *mount = json_array_get(mounts, i), *sent = json_member(mount, o->object);

        if (o->member != NULL ? strcmp(text_of(json_member(sent, o->member)), o->value) == 0
                              : json_is_object(sent))
            (void)json_array_append_new(targets, json_string(target_key(a, mount)));
    }
    record_list(form, o->object, targets);
}

static void show_mount_option(struct arena *a, const json_t *mounts, const json_t *form,
                              const struct mount_option *o)
{
    json_t *targets = index_of(a, json_object_get(form, o->object), NULL);

    for (size_t i = 0; i < json_array_size(mounts); i++) {
        json_t *mount = json_array_get(mounts, i);

        if (json_object_get(targets, target_key(a, mount)) == NULL ||
            strcmp(text_of(json_object_get(mount, "Type")), o->type) != 0)
            continue;
        if (json_object_get(mount, o->object) == NULL)
            (void)json_object_set_new(mount, o->object, json_object());
        json_t *options = json_object_get(mount, o->object);

        if (o->member != NULL && json_object_get(options, o->member) == NULL)
            json_set_string(options, o->member, o->value);
    }
    json_decref(targets);
}

/* ---- specs and services ---- */

char *form_record(struct arena *a, const json_t *body, const Skep__ServiceSpec *s)
{
    json_t *form = json_object(), *parsed = json_service_spec(s);

    for (size_t i = 0; i < ARRAY_LEN(defaults); i++)
        record_default(form, body, &defaults[i]);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        record_items(a, form, body, parsed, &lists[i]);
    for (size_t i = 0; i < ARRAY_LEN(mount_options); i++)
        record_mount_option(a, form, value_at(body, MOUNTS), &mount_options[i]);
    CLEANUP_FREE char *text = json_dumps(form, JSON_COMPACT);

    json_decref(parsed);
    json_decref(form);
    return arena_strdup(a, text != NULL ? text : "");
}

/* Rewrites spec, the JSON of s, and the ports of the allocated endpoint unless that is NULL. */
static void show_spec(json_t *spec, const Skep__ServiceSpec *s, json_t *endpoint,
                      bool insert_defaults)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *form = json_loads(s->form, 0, NULL);

    for (size_t i = 0; i < ARRAY_LEN(defaults); i++) {
        /* A scheduled service has another default, which it would get if this is sent back. */
        if (s->schedule == NULL || strcmp(defaults[i].path, TASK "RestartPolicy") != 0)
            show_default(spec, form, &defaults[i], insert_defaults);
    }
    for (size_t i = 0; form != NULL && i < ARRAY_LEN(lists); i++) {
        json_t *items = value_at(spec, lists[i].path);
        json_t *record = json_object_get(form, lists[i].path);

        if (lists[i].respelled)
            respell(&a, items, record, lists[i].key);
        else
            reorder(&a, items, record, lists[i].key);
    }
    for (size_t i = 0; form != NULL && i < ARRAY_LEN(mount_options); i++)
        show_mount_option(&a, value_at(spec, MOUNTS), form, &mount_options[i]);
    reorder(&a, value_at(endpoint, "Ports"), json_object_get(form, PORTS), port_key);
    reorder(&a, value_at(endpoint, "Spec.Ports"), json_object_get(form, PORTS), port_key);
    json_decref(form);
}

json_t *form_service_json(const Skep__Service *s, bool insert_defaults)
{
    Skep__Service shown = *s;

    if (s->replaced_spec != NULL)
        shown.previous_spec = s->replaced_spec;
    json_t *o = json_service(&shown);

    if (shown.spec != NULL)
        show_spec(json_object_get(o, "Spec"), shown.spec, json_object_get(o, "Endpoint"),
                  insert_defaults);
    if (shown.previous_spec != NULL)
        show_spec(json_object_get(o, "PreviousSpec"), shown.previous_spec, NULL, false);
    return o;
}
