#include "agentd/engine/docker/info.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/json.h"
#include "common/model/level.h"
#include "common/text_list.h"

struct engine_call *info_get(struct engine *en, struct docker_reply to, struct err *e)
{
    struct engine_request q = {
        .method = "GET", .path = "/info", .deadline_ms = INFO_MS_MAX, .done = to.done, .ctx = to.ctx
    };

    return engine_call_start(en, &q, e);
}

struct engine_call *info_get_plugins(struct engine *en, struct docker_reply to, struct err *e)
{
    struct engine_request q = { .method = "GET",
                                .path = "/plugins",
                                .deadline_ms = INFO_MS_MAX,
                                .done = to.done,
                                .ctx = to.ctx };

    return engine_call_start(en, &q, e);
}

static int compare_pairs(const void *a, const void *b)
{
    const Skep__KeyValue *x = *(Skep__KeyValue *const *)a, *y = *(Skep__KeyValue *const *)b;
    int rc = strcmp(x->key, y->key);

    return rc != 0 ? rc : strcmp(x->value, y->value);
}

static Skep__KeyValue *pair(struct arena *a, const char *key, size_t key_size, const char *value)
{
    Skep__KeyValue *kv = MESSAGE_NEW(a, key_value);
    char *copy = arena_alloc(a, key_size + 1);

    memcpy(copy, key, key_size);
    copy[key_size] = '\0';
    kv->key = copy;
    kv->value = arena_strdup(a, value);
    return kv;
}

/* Engine labels are "key=value" strings. */
static void parse_labels(const json_t *info, struct arena *a, Skep__EngineDescription *d)
{
    const json_t *list = docker_json_get(info, "Labels"), *item;
    size_t i;

    d->labels = arena_array(a, INFO_LABELS_MAX, sizeof(d->labels[0]));
    json_array_foreach((json_t *)list, i, item)
    {
        const char *text = json_string_value(item);
        size_t key_size;

        if (text == NULL || d->n_labels == INFO_LABELS_MAX)
            continue;
        key_size = strcspn(text, "=");
        d->labels[d->n_labels++] =
            pair(a, text, key_size, text[key_size] == '=' ? text + key_size + 1 : "");
    }
    qsort(d->labels, d->n_labels, sizeof(d->labels[0]), compare_pairs);
}

static void parse_plugins(const json_t *info, struct arena *a, Skep__EngineDescription *d)
{
    static const char *const types[] = { "Log", "Network", "Volume" };
    const json_t *plugins = docker_json_get(info, "Plugins"), *item;
    size_t i;

    d->plugins = arena_array(a, INFO_PLUGINS_MAX, sizeof(d->plugins[0]));
    for (size_t t = 0; t < ARRAY_LEN(types); t++) {
        json_array_foreach((json_t *)docker_json_get(plugins, types[t]), i, item)
        {
            const char *name = json_string_value(item);

            if (name != NULL && d->n_plugins < INFO_PLUGINS_MAX)
                d->plugins[d->n_plugins++] = pair(a, types[t], strlen(types[t]), name);
        }
    }
    qsort(d->plugins, d->n_plugins, sizeof(d->plugins[0]), compare_pairs);
}

static void parse_registries(const json_t *config, struct arena *a, Skep__EngineDescription *d)
{
    const json_t *item;
    const char *name;

    json_object_foreach((json_t *)docker_json_get(config, "IndexConfigs"), name, item)
    {
        if (json_is_false(json_object_get(item, "Secure")))
            LIST_ADD(a, d->n_insecure_registries, d->insecure_registries, arena_strdup(a, name));
    }
}

static void add_managed(struct arena *a, const json_t *plugin, Skep__EngineDescription *d)
{
    static const struct {
        const char *interface, *type;
    } kinds[] = { { "docker.volumedriver/", "Volume" },
                  { "docker.networkdriver/", "Network" },
                  { "docker.logdriver/", "Log" } };
    const json_t *config = docker_json_get(plugin, "Config"), *interface;
    size_t i;

    json_array_foreach((json_t *)docker_json_get(docker_json_get(config, "Interface"), "Types"), i,
                       interface)
    {
        const char *text = json_string_value(interface);

        for (size_t k = 0; text != NULL && k < ARRAY_LEN(kinds); k++) {
            if (strncmp(text, kinds[k].interface, strlen(kinds[k].interface)) == 0 &&
                d->n_plugins < INFO_PLUGINS_MAX)
                d->plugins[d->n_plugins++] =
                    pair(a, kinds[k].type, strlen(kinds[k].type), docker_json_str(plugin, "Name"));
        }
    }
}

void info_add_plugins(const char *body, size_t size, struct arena *a, Skep__NodeDescription *d)
{
    json_t *list = docker_json_parse(body, size, NULL), *plugin;
    size_t i;

    json_array_foreach(list, i, plugin)
    {
        if (json_is_true(docker_json_get(plugin, "Enabled")))
            add_managed(a, plugin, d->engine);
    }
    qsort(d->engine->plugins, d->engine->n_plugins, sizeof(d->engine->plugins[0]), compare_pairs);
    json_decref(list);
}

static int compare_kinds(const void *a, const void *b)
{
    return strcmp((*(Skep__NamedCount *const *)a)->kind, (*(Skep__NamedCount *const *)b)->kind);
}

/* Finds or adds the generic resource of this kind. Returns NULL for an empty kind, or when there
 * are too many. */
static Skep__NamedCount *find_kind(struct arena *a, Skep__Resources *r, const char *kind)
{
    for (size_t i = 0; i < r->n_generic; i++) {
        if (strcmp(r->generic[i]->kind, kind) == 0)
            return r->generic[i];
    }
    if (r->n_generic == INFO_KINDS_MAX || kind[0] == '\0')
        return NULL;
    Skep__NamedCount *n = MESSAGE_NEW(a, named_count);
    n->kind = arena_strdup(a, kind);
    r->generic[r->n_generic++] = n;
    return n;
}

static void add_count(struct arena *a, Skep__Resources *r, const char *kind, int64_t value)
{
    Skep__NamedCount *n = value > 0 ? find_kind(a, r, kind) : NULL;

    if (n != NULL)
        n->value += value;
}

static void add_name(struct arena *a, Skep__Resources *r, const char *kind, const char *name)
{
    bool usable = name[0] != '\0' && strpbrk(name, ",=") == NULL; /* dockerd's rule for names */
    Skep__NamedCount *n = usable ? find_kind(a, r, kind) : NULL;

    if (n == NULL || n->n_names == INFO_NAMES_MAX)
        return;
    if (text_list_has(n->names, n->n_names, name))
        return;
    if (n->names == NULL)
        n->names = arena_array(a, INFO_NAMES_MAX, sizeof(n->names[0]));
    n->names[n->n_names++] = arena_strdup(a, name);
    n->value++;
}

/* Discrete resources have a count; of named ones each value counts for one. */
static void parse_generic(const json_t *info, struct arena *a, Skep__Resources *r)
{
    const json_t *list = docker_json_get(info, "GenericResources"), *item;
    size_t i;

    r->generic = arena_array(a, INFO_KINDS_MAX, sizeof(r->generic[0]));
    json_array_foreach((json_t *)list, i, item)
    {
        const json_t *discrete = docker_json_get(item, "DiscreteResourceSpec");
        const json_t *named = docker_json_get(item, "NamedResourceSpec");

        if (discrete != NULL)
            add_count(a, r, docker_json_str(discrete, "Kind"), docker_json_int(discrete, "Value"));
        else if (named != NULL)
            add_name(a, r, docker_json_str(named, "Kind"), docker_json_str(named, "Value"));
    }
    for (i = 0; i < r->n_generic; i++) {
        if (r->generic[i]->n_names > 1)
            qsort(r->generic[i]->names, r->generic[i]->n_names, sizeof(char *), text_list_compare);
    }
    qsort(r->generic, r->n_generic, sizeof(r->generic[0]), compare_kinds);
}

int info_parse(const char *body, size_t size, struct arena *a, Skep__NodeDescription **ret,
               struct err *e)
{
    json_t *o = docker_json_parse(body, size, e);
    Skep__NodeDescription *d;
    int64_t cpus;

    if (o == NULL)
        return -ERR_PROTO;
    cpus = docker_json_int(o, "NCPU");
    if (docker_json_str(o, "OSType")[0] == '\0' || cpus <= 0 || cpus > 1 << 20 ||
        docker_json_int(o, "MemTotal") < 0) {
        json_decref(o);
        return err_set(e, ERR_PROTO, "engine's /info lacks platform or CPU count");
    }
    d = MESSAGE_NEW(a, node_description);
    d->hostname = arena_strdup(a, docker_json_str(o, "Name"));
    d->agent_version = arena_strdup(a, SKEP_VERSION);
    d->feature_level = LEVEL_NEWEST;
    d->host_id = arena_printf(a, "%.128s", docker_json_str(o, "ID"));
    d->platform = MESSAGE_NEW(a, platform);
    d->platform->architecture = arena_strdup(a, docker_json_str(o, "Architecture"));
    d->platform->os = arena_strdup(a, docker_json_str(o, "OSType"));
    d->resources = MESSAGE_NEW(a, resources);
    d->resources->nano_cpus = cpus * 1000000000;
    d->resources->memory_bytes = docker_json_int(o, "MemTotal");
    parse_generic(o, a, d->resources);
    d->engine = MESSAGE_NEW(a, engine_description);
    d->engine->version = arena_strdup(a, docker_json_str(o, "ServerVersion"));
    parse_labels(o, a, d->engine);
    parse_plugins(o, a, d->engine);
    parse_registries(docker_json_get(o, "RegistryConfig"), a, d->engine);
    json_decref(o);
    *ret = d;
    return 0;
}

int info_parse_files(const char *body, size_t size, struct info_files *ret, struct err *e)
{
    json_t *o = docker_json_parse(body, size, e), *item;
    const char *root = docker_json_str(o, "DockerRootDir"), *last = strrchr(root, '/');
    struct info_files f = { 0 };
    bool remapped = false;
    int end = 0, rc = 0;
    size_t i;

    if (o == NULL)
        return -ERR_PROTO;
    json_array_foreach((json_t *)docker_json_get(o, "SecurityOptions"), i, item)
    {
        const char *text = json_string_value(item);

        remapped |= text != NULL && strcmp(text, "name=userns") == 0;
        f.labels |= text != NULL && strcmp(text, "name=selinux") == 0;
    }
    /* With userns-remap the engine's data directory is named after uid and gid:
     * /var/lib/docker/1000.1000 */
    if (remapped &&
        (last == NULL || sscanf(last, "/%" SCNu32 ".%" SCNu32 "%n", &f.uid, &f.gid, &end) != 2 ||
         last[end] != '\0'))
        rc = err_set(e, ERR_PROTO, "an engine with userns-remap has no ids in its folder's name");
    json_decref(o);
    if (rc == 0)
        *ret = f;
    return rc;
}
