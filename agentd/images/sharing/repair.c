/* Removes what a power cut has damaged in the engine's classic image store, so that it is fetched
 * or pulled again, and describes what has to stay. An image goes only if it has a damaged layer and
 * is not the host's owner's only copy. The engine's files are only read, and every change is a call
 * to the engine. */
#include "agentd/images/sharing/internal.h"

#include <string.h>
#include <sys/stat.h>

#include "agentd/logs/keeper.h"
#include "agentd/tasks/core/container.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/log.h"

#define DIGEST_PREFIX "sha256:"

enum {
    NAMES_BYTES_MAX = 70, /* an error has room for these and the remedy */
    SHORT_ID_CHARS = 12,
    EXPORTS_MS = 5 * 60 * 1000, /* no export begins later, because tasks are waiting */
};

struct layer { /* one that was not synced, or is known to be damaged */
    const char *path;
    json_t *chain;         /* the digests from the lowest layer up to it */
    bool known;            /* as damaged, from an earlier round */
    bool sound;            /* an export has read it */
    const char *suspect;   /* the name of a damaged image that had it, or NULL */
    const char *container; /* the id of one that has it, or NULL */
};

struct repair {
    const struct host *host;
    const struct unsynced *u;
    struct arena arena;
    const char *store; /* the folder that describes the images */
    struct layer *layers;
    size_t layer_count;
    json_t *names;        /* the engine's repositories.json */
    json_t *images;       /* the layers of each image that the engine has, by its id */
    json_t *damaged;      /* whether each damaged image can be had again, by its id */
    const json_t *judged; /* the same from the last round */
    uint64_t deadline_ms;
};

/* Returns "" for a file that cannot be read. */
static const char *read_text(struct repair *r, const char *folder, const char *name)
{
    CLEANUP_BUF struct buf text = BUF_INIT(EXPORT_CONFIG_BYTES_MAX);
    int rc = buf_read_file(&text, arena_printf(&r->arena, "%s/%s", folder, name), NULL);

    return rc == 0 ? arena_strdup(&r->arena, buf_str(&text)) : "";
}

static json_t *chain_of(struct repair *r, const char *layer)
{
    json_t *chain = json_array();

    for (size_t i = 0; i < EXPORT_LAYERS_MAX; i++) {
        const char *parent = read_text(r, layer, "parent");

        (void)json_array_insert_new(chain, 0, json_string(read_text(r, layer, "diff")));
        if (strncmp(parent, DIGEST_PREFIX, strlen(DIGEST_PREFIX)) != 0)
            break;
        layer = arena_printf(&r->arena, "%.*s/%s", (int)(strrchr(layer, '/') - layer), layer,
                             parent + strlen(DIGEST_PREFIX));
    }
    return chain;
}

static bool is_part_of(const struct layer *l, const json_t *layers)
{
    size_t depth = json_array_size(l->chain);

    return depth > 0 && image_shared_layers(l->chain, layers) == depth;
}

static bool is_damaged(const struct layer *l)
{
    return l->suspect != NULL && !l->sound;
}

/* Docker 20.10 does not sync the two files that stack a layer, and an export may not need them. */
static bool is_unlinked(struct repair *r, const char *layer)
{
    static const char *const names[] = { "link", "lower" };
    const char *id = read_text(r, layer, "cache-id");
    struct stat st;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *path = arena_printf(&r->arena, "%s/overlay2/%s/%s", r->u->root, id, names[i]);

        if (stat(path, &st) == 0 && st.st_size == 0)
            return true;
    }
    return false;
}

static int engine_gone(struct err *e)
{
    return err_set(e, ERR_UNAVAILABLE, "the engine did not answer during the check of its images");
}

/* ---- images ---- */

static int ignore(void *ctx, const char *data, size_t size, struct err *e)
{
    (void)ctx, (void)data, (void)size, (void)e;
    return 0;
}

/* A SUSPECT image could not be read, and shares a layer with a damaged one. */
enum verdict { UNKNOWN, SOUND, SUSPECT, DAMAGED };

/* An export compares every file with its checksum. Other failures, such as a full disk, prove
 * nothing. */
static enum verdict try_export(struct repair *r, const char *id)
{
    const struct engine_client_request c = { .method = "GET",
                                             .path = arena_printf(&r->arena, "/images/%s/get", id),
                                             .consume = ignore };
    struct err e = { 0 };

    if (clock_now_ms() >= r->deadline_ms)
        (void)err_set(&e, ERR_TIMEOUT, "no time was left to check it");
    else if (host_call(r->host, c, &e) == 0)
        return SOUND;
    log_warn("image.unreadable", "id=%s error=\"%s\"", id, e.message);
    bool differs = strstr(e.message, "file integrity checksum failed") != NULL ||
                   strstr(e.message, "could not verify layer data") != NULL;

    return differs ? DAMAGED : UNKNOWN;
}

static enum verdict examine(struct repair *r, const char *id, const json_t *layers)
{
    bool in_doubt = false, known = false;

    for (size_t i = 0; i < r->layer_count; i++) {
        const struct layer *l = &r->layers[i];

        if (!is_part_of(l, layers))
            continue;
        if (is_unlinked(r, l->path))
            return DAMAGED;
        in_doubt |= !l->sound;
        known |= !l->sound && l->known;
    }
    if (known && json_object_get(r->judged, id) != NULL)
        return DAMAGED;
    /* A failed export does not say which layer it was, so a new image may clear those it shares. */
    enum verdict verdict = in_doubt ? try_export(r, id) : SOUND;

    return known && verdict == UNKNOWN ? SUSPECT : verdict;
}

struct names {
    const char *own, *of_cluster; /* one of each kind, or NULL */
    const char *shown;
    bool has_source; /* a registry or another node has the image, or nobody needs it */
};

static struct names names_of(struct repair *r, const char *id)
{
    const char *wanted = arena_printf(&r->arena, DIGEST_PREFIX "%s", id), *repository, *name;
    struct names n = { .shown = arena_printf(&r->arena, "%.*s", SHORT_ID_CHARS, id) };
    json_t *names, *image;
    bool of_export = false;

    json_object_foreach(json_object_get(r->names, "Repositories"), repository, names)
    {
        json_object_foreach(names, name, image)
        {
            if (!json_is_string(image) || strcmp(json_string_value(image), wanted) != 0)
                continue;
            if (export_owns_name(name)) {
                of_export = true;
                continue;
            }
            n.has_source |= strchr(name, '@') != NULL || json_object_get(r->u->fetched, name);
            if (strncmp(name, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) == 0)
                n.of_cluster = arena_strdup(&r->arena, name);
            else if (n.own == NULL || strchr(name, '@') == NULL)
                n.own = arena_strdup(&r->arena, name);
        }
    }
    n.has_source |= of_export && n.own == NULL && n.of_cluster == NULL;
    if (n.own != NULL)
        n.shown = n.own;
    else if (n.of_cluster != NULL)
        n.shown = arena_printf(&r->arena, "%.*s", (int)strcspn(n.of_cluster, ":"), n.of_cluster);
    return n;
}

static void read_names(struct repair *r)
{
    json_decref(r->names);
    r->names = json_loads(read_text(r, r->store, "repositories.json"), 0, NULL);
}

/* Returns false for what may be an only copy: its owner may want to save what is left of it. The
 * cluster's tag beside the owner's proves nothing, because a push sets it before it copies. */
static bool can_be_had_again(const struct repair *r, const char *id, const struct names *n)
{
    const json_t *before = json_object_get(r->judged, id);

    if (n->has_source || json_is_true(before))
        return true;
    return r->names != NULL && before == NULL && n->own == NULL &&
           (n->of_cluster != NULL || r->u->after_boot);
}

/* Reads the images' configurations from disk, since the engine cannot inspect an unlinked one. */
static void find_damaged(struct repair *r)
{
    const char *folder = arena_printf(&r->arena, "%s/imagedb/content/sha256", r->store);
    CLEANUP_DIR DIR *dir = opendir(folder);

    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        json_t *config = json_loads(read_text(r, folder, d->d_name), 0, NULL);
        json_t *layers = json_deep_copy(image_layers(config));
        enum verdict verdict = examine(r, d->d_name, layers);
        struct names n = { 0 };

        if (verdict == DAMAGED || verdict == SUSPECT) {
            read_names(r); /* an export takes long, and the owner may have named it meanwhile */
            n = names_of(r, d->d_name);
            /* A suspect may be sound, and the only copy of a build. */
            bool may_go = verdict == DAMAGED ? can_be_had_again(r, d->d_name, &n) : n.has_source;

            (void)json_object_set_new(r->damaged, d->d_name, json_boolean(may_go));
        }
        for (size_t i = 0; i < r->layer_count; i++) {
            struct layer *l = &r->layers[i];

            l->sound |= verdict == SOUND && is_part_of(l, layers);
            if (l->suspect == NULL && is_part_of(l, layers))
                l->suspect = n.shown;
        }
        (void)json_object_set_new(r->images, d->d_name, layers);
        json_decref(config);
    }
}

static const char *without_prefix(const char *digest)
{
    return digest +
           (strncmp(digest, DIGEST_PREFIX, strlen(DIGEST_PREFIX)) == 0 ? strlen(DIGEST_PREFIX) : 0);
}

/* Removes a task's container unless its image has to stay. The engine refuses if it runs. */
static bool remove_container(struct repair *r, const json_t *container)
{
    const char *image = without_prefix(docker_json_str(container, "ImageID"));
    const char *path = arena_printf(&r->arena, "/containers/%s", docker_json_str(container, "Id"));

    if (docker_json_str(docker_json_get(container, "Labels"), LABEL_CLUSTER)[0] == '\0' ||
        (!json_is_true(json_object_get(r->damaged, image)) &&
         json_object_get(r->images, image) != NULL))
        return false;
    if (strcmp(docker_json_str(container, "State"), "exited") == 0)
        keeper_await(docker_json_str(container, "Id"));
    return host_json(r->host, "DELETE", path, NULL, NULL) == 0;
}

/* A container keeps its layers even when its image is gone. */
static void clear_containers(struct repair *r)
{
    json_t *list = NULL;

    if (host_json(r->host, "GET", "/containers/json?all=1", &list, NULL) < 0)
        return;
    for (size_t k = 0; k < json_array_size(list); k++) {
        const char *id = docker_json_str(json_array_get(list, k), "Id");
        const char *top =
            read_text(r, arena_printf(&r->arena, "%s/layerdb/mounts/%s", r->store, id), "parent");
        json_t *layers = chain_of(
            r, arena_printf(&r->arena, "%s/layerdb/sha256/%s", r->store, without_prefix(top)));

        for (struct layer *l = r->layers; l < r->layers + r->layer_count; l++) {
            if (!is_damaged(l) || !is_part_of(l, layers))
                continue;
            if (remove_container(r, json_array_get(list, k)))
                break;
            l->container = arena_strdup(&r->arena, id);
        }
        json_decref(layers);
    }
    json_decref(list);
}

static bool remove_image(struct repair *r, const char *name)
{
    const char *path = arena_printf(&r->arena, "/images/%s?force=1&noprune=1", name);

    return host_json(r->host, "DELETE", path, NULL, NULL) == 0;
}

/* Goes round until nothing changes, because an image stays while another is built on it. One that
 * stays loses the cluster's tags, by which this host would count as its holder. */
static void remove_damaged(struct repair *r)
{
    const char *id;
    json_t *may_go;
    void *next;

    for (size_t before = 0; before != json_object_size(r->damaged);) {
        before = json_object_size(r->damaged);
        json_object_foreach_safe(r->damaged, next, id, may_go)
        {
            if (!json_is_true(may_go) || !remove_image(r, id))
                continue;
            log_warn("image.damaged", "id=%s image=%s next=removed", id, names_of(r, id).shown);
            (void)json_object_del(r->images, id);
            (void)json_object_del(r->damaged, id);
        }
    }
    json_object_foreach(r->damaged, id, may_go)
    {
        for (struct names n = names_of(r, id);
             n.of_cluster != NULL && (n.own != NULL || json_is_true(may_go)) &&
             remove_image(r, n.of_cluster);
             n = names_of(r, id))
            read_names(r);
    }
}

/* ---- layers without an image ---- */

/* An interrupted load or pull leaves layers that no image has, and the next one would use them. The
 * engine removes a layer only with its last image, so this gives it one and removes that. */
static void release_layer(struct repair *r, json_t *chain)
{
    char id[IMAGE_LOADED_BYTES_MAX] = "";
    struct err e = { 0 };

    if (host_load_layers(r->host, chain, NULL, id, &e) < 0 ||
        host_json(r->host, "DELETE", arena_printf(&r->arena, "/images/%s", id), NULL, &e) < 0)
        log_warn("image.not_removed", "id=%s error=\"%s\"", id, e.message);
}

static bool is_left_over(const struct repair *r, const struct layer *l)
{
    const char *id;
    json_t *layers;

    json_object_foreach(r->images, id, layers)
    {
        if (is_part_of(l, layers))
            return false;
    }
    return folder_exists(l->path);
}

/* Returns whether a damaged layer is left that only the build cache can hold. */
static bool release_layers(struct repair *r)
{
    bool held = false;

    for (const struct layer *l = r->layers; l < r->layers + r->layer_count; l++) {
        if (l->container == NULL && is_left_over(r, l))
            release_layer(r, l->chain);
    }
    for (const struct layer *l = r->layers; l < r->layers + r->layer_count; l++)
        held |= is_damaged(l) && l->container == NULL && is_left_over(r, l);
    return held;
}

void repair_build_cache(const struct host *h)
{
    struct err e = { 0 };

    if (host_json(h, "POST", "/build/prune?all=1", NULL, &e) < 0)
        log_warn("image.not_removed", "id=build-cache error=\"%s\"", e.message);
    else
        log_warn("image.damaged", "id=build-cache next=removed");
}

/* The build cache is the host's owner's and has no checksums, so it goes only if it would bring a
 * removed image's damage back. */
static void clear_leftovers(struct repair *r)
{
    bool held = release_layers(r);

    if (!r->u->after_boot || !r->u->has_build_cache)
        return;
    if (!held) {
        log_warn("images.build_cache", "remedy=\"after a power cut, run docker builder prune -a\"");
        return;
    }
    repair_build_cache(r->host);
    (void)release_layers(r); /* what stays is recorded */
}

/* ---- the damage that stays ---- */

/* Lists the images to remove, as the engine's commands take them. Those without a name come last,
 * because most of them go with the images that are built on them. */
static const char *list_damaged(struct repair *r)
{
    const char *list = "", *nameless = "", *id;
    bool more = false;
    json_t *may_go;

    json_object_foreach(r->damaged, id, may_go)
    {
        const char *name = names_of(r, id).own;

        if (name == NULL || strlen(name) > NAMES_BYTES_MAX)
            nameless = arena_printf(&r->arena, "%.*s", SHORT_ID_CHARS, id);
        else if (strlen(list) + strlen(name) > NAMES_BYTES_MAX)
            more = true;
        else
            list = arena_printf(&r->arena, "%s%s%s", list, list[0] != '\0' ? ", " : "", name);
    }
    return list[0] == '\0' ? nameless : arena_printf(&r->arena, "%s%s", list, more ? ", ..." : "");
}

static const char *describe(struct repair *r, const struct layer *l)
{
    const char *start = "a power cut has damaged the image";

    if (json_object_size(r->damaged) > 0)
        return arena_printf(&r->arena, DAMAGED_IMAGE_FORMAT, list_damaged(r));
    if (l->container != NULL)
        return arena_printf(&r->arena,
                            "%s %.*s, and a container still has its files; on that host, run "
                            "docker rm -f %.*s",
                            start, NAMES_BYTES_MAX, l->suspect, SHORT_ID_CHARS, l->container);
    return arena_printf(&r->arena,
                        "%s %.*s, and the build cache still has its files; on that host, run "
                        "docker builder prune -a",
                        start, NAMES_BYTES_MAX, l->suspect);
}

static json_t *record_damage(struct repair *r)
{
    const struct layer *last = NULL;
    json_t *layers = json_object();

    for (const struct layer *l = r->layers; l < r->layers + r->layer_count; l++) {
        if (!is_damaged(l) || !folder_exists(l->path))
            continue;
        last = l;
        (void)json_object_set_new(layers, l->path,
                                  json_pack("{s:s,s:O,s:s}", "cache-id",
                                            read_text(r, l->path, "cache-id"), "chain", l->chain,
                                            "image", l->suspect));
    }
    json_t *damage = last == NULL ? NULL
                                  : json_pack("{s:O,s:O,s:s}", "layers", layers, "images",
                                              r->damaged, "text", describe(r, last));

    json_decref(layers);
    return damage;
}

/* A layer that was removed and stored again has the same folder, but another cache-id. */
static void list_layers(struct repair *r, json_t *known)
{
    size_t unsynced = r->u->after_boot ? r->u->layer_count : 0;
    const char *path;
    json_t *layer;

    r->layers = arena_array(&r->arena, unsynced + json_object_size(known) + 1, sizeof(*r->layers));
    json_object_foreach(known, path, layer)
    {
        if (strncmp(path, r->store, strlen(r->store)) == 0 &&
            strcmp(read_text(r, path, "cache-id"), docker_json_str(layer, "cache-id")) == 0)
            r->layers[r->layer_count++] = (struct layer){
                .path = path, .known = true, .suspect = docker_json_str(layer, "image")
            };
    }
    for (size_t i = 0; i < unsynced; i++)
        r->layers[r->layer_count++] = (struct layer){ .path = r->u->paths[i] };
    for (size_t i = 0; i < r->layer_count; i++)
        r->layers[i].chain = chain_of(r, r->layers[i].path);
}

int repair_images(const struct host *h, const struct unsynced *u, json_t **damage, struct err *e)
{
    struct repair r = { .host = h, .u = u, .deadline_ms = clock_now_ms() + EXPORTS_MS };
    json_t *info = NULL, *former = *damage;

    if (former == NULL && (!u->after_boot || (u->layer_count == 0 && !u->has_build_cache)))
        return 0;
    if (host_json(h, "GET", "/info", &info, NULL) < 0)
        return engine_gone(e);
    r.store = arena_printf(&r.arena, "%s/image/%s", u->root, docker_json_str(info, "Driver"));
    r.images = json_object();
    r.damaged = json_object();
    r.judged = json_object_get(former, "images");
    list_layers(&r, json_object_get(former, "layers"));
    find_damaged(&r);
    clear_containers(&r);
    remove_damaged(&r);
    clear_leftovers(&r);
    *damage = record_damage(&r);
    for (size_t i = 0; i < r.layer_count; i++)
        json_decref(r.layers[i].chain);
    json_decref(former);
    json_decref(info);
    json_decref(r.names);
    json_decref(r.images);
    json_decref(r.damaged);
    arena_deinit(&r.arena);
    /* A check that the agent's end has cut short does not count. */
    return h->stop || host_json(h, "GET", "/version", NULL, NULL) < 0 ? engine_gone(e) : 0;
}
