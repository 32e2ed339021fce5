/* Removes what a power cut has damaged in the engine's classic image store, so that it is fetched
 * or pulled again. An image goes only if it proves damaged and is not the host's owner's only copy.
 * The engine's files are only read, and every change is a call to the engine. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/clock.h"
#include "common/folder.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/log.h"

#define DIGEST_PREFIX "sha256:"

enum {
    ANSWER_BYTES_MAX = 1 << 20,
    EXPORTS_MS = 5 * 60 * 1000, /* no export begins later, because tasks are waiting */
};

struct layer { /* one that was not synced */
    const char *path;
    json_t *chain; /* the digests from the lowest layer up to it */
    bool sound;    /* an export has read it */
    bool suspect;  /* a damaged image had it */
};

struct repair {
    const struct host *host;
    const struct unsynced *u;
    struct arena arena;
    const char *store; /* the folder that describes the images */
    struct layer *layers;
    json_t *images;  /* the layers of each image that the engine has, by its id */
    json_t *damaged; /* ids of images */
    uint64_t deadline_ms;
};

/* Returns "" for a file that cannot be read. */
static const char *read_text(struct repair *r, const char *folder, const char *name)
{
    CLEANUP_BUF struct buf text = BUF_INIT(SHARING_CONFIG_BYTES_MAX);
    int rc = buf_read_file(&text, arena_printf(&r->arena, "%s/%s", folder, name), NULL);

    return rc == 0 ? arena_strdup(&r->arena, buf_str(&text)) : "";
}

static json_t *chain_of(struct repair *r, const char *layer)
{
    json_t *chain = json_array();

    for (size_t i = 0; i < SHARING_LAYERS_MAX; i++) {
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

    return depth > 0 && shared_layers(l->chain, layers) == depth;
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

enum verdict { UNKNOWN, SOUND, DAMAGED };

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
    bool in_doubt = false;

    for (size_t i = 0; i < r->u->layer_count; i++) {
        const struct layer *l = &r->layers[i];

        if (!is_part_of(l, layers))
            continue;
        if (is_unlinked(r, l->path))
            return DAMAGED;
        in_doubt |= !l->sound;
    }
    return in_doubt ? try_export(r, id) : SOUND;
}

/* Returns whether the image has names, and none of them is from the cluster or a registry. Nothing
 * would bring it back, and its owner may want to save what is left of it. */
static bool is_only_copy(struct repair *r, const char *id)
{
    json_t *tags = json_loads(read_text(r, r->store, "repositories.json"), 0, NULL), *names, *image;
    const char *wanted = arena_printf(&r->arena, DIGEST_PREFIX "%s", id), *repository, *name;
    bool named = tags == NULL, has_source = false;

    json_object_foreach(json_object_get(tags, "Repositories"), repository, names)
    {
        json_object_foreach(names, name, image)
        {
            if (!json_is_string(image) || strcmp(json_string_value(image), wanted) != 0)
                continue;
            named = true;
            has_source |= strchr(name, '@') != NULL ||
                          strncmp(name, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) == 0;
        }
    }
    json_decref(tags);
    return named && !has_source;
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

        for (size_t i = 0; i < r->u->layer_count; i++) {
            struct layer *l = &r->layers[i];

            l->sound |= verdict == SOUND && is_part_of(l, layers);
            l->suspect |= verdict == DAMAGED && is_part_of(l, layers);
        }
        if (verdict == DAMAGED && is_only_copy(r, d->d_name))
            log_error("image.damaged",
                      "id=%s next=kept remedy=\"remove the image, and build or load it again\"",
                      d->d_name);
        else if (verdict == DAMAGED)
            (void)json_array_append_new(r->damaged, json_string(d->d_name));
        (void)json_object_set_new(r->images, d->d_name, layers);
        json_decref(config);
    }
}

/* Goes round until nothing changes, because an image stays while another is built on it. */
static void remove_damaged(struct repair *r)
{
    for (size_t before = 0; before != json_array_size(r->damaged);) {
        before = json_array_size(r->damaged);
        for (size_t i = before; i-- > 0;) {
            const char *id = json_string_value(json_array_get(r->damaged, i));
            const char *path = arena_printf(&r->arena, "/images/%s?force=1&noprune=1", id);

            if (host_json(r->host, "DELETE", path, NULL, NULL) < 0)
                continue;
            log_warn("image.damaged", "id=%s next=removed", id);
            (void)json_object_del(r->images, id);
            (void)json_array_remove(r->damaged, i);
        }
    }
    for (size_t i = 0; i < json_array_size(r->damaged); i++)
        log_error("image.damaged",
                  "id=%s next=kept remedy=\"remove its containers, and then the image\"",
                  json_string_value(json_array_get(r->damaged, i)));
}

/* ---- layers without an image ---- */

struct archive {
    char *data;
    size_t size, sent;
};

static void add_file(struct archive *a, const char *name, const char *text)
{
    size_t size = strlen(text);

    tar_format(name, size, a->data + a->size);
    memcpy(a->data + a->size + TAR_BLOCK, text, size + 1);
    a->size += TAR_BLOCK + size + tar_padding(size);
}

static ssize_t produce(void *ctx, char *data, size_t room, struct err *e)
{
    struct archive *a = ctx;
    size_t size = MIN(room, a->size - a->sent);

    (void)e;
    memcpy(data, a->data + a->sent, size);
    a->sent += size;
    return (ssize_t)size;
}

/* An interrupted load or pull leaves layers that no image has, and the next one would use them. The
 * engine removes a layer only with its last image, so this gives it one and removes that. The
 * archive needs no files for layers that are present. */
static void release_layer(struct repair *r, json_t *chain)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(ANSWER_BYTES_MAX);
    CLEANUP_FREE char *layers = json_dumps(chain, JSON_COMPACT);
    const char *config = arena_printf(&r->arena,
                                      "{\"os\":\"linux\",\"comment\":\"skep repair\",\"config\":{},"
                                      "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":%s}}",
                                      layers);
    const char *manifest =
        arena_printf(&r->arena, "[{\"Config\":\"config.json\",\"Layers\":%s}]", layers);
    CLEANUP_FREE char *data = xcalloc(strlen(config) + strlen(manifest) + 6 * (size_t)TAR_BLOCK, 1);
    struct archive a = { .data = data };
    const struct engine_client_request c = { .method = "POST",
                                             .path = "/images/load?quiet=1",
                                             .produce = produce,
                                             .ctx = &a,
                                             .answer = &answer };
    char id[IMAGE_LOADED_BYTES_MAX] = "";
    struct err e = { 0 };

    add_file(&a, "config.json", config);
    add_file(&a, "manifest.json", manifest);
    a.size += 2 * (size_t)TAR_BLOCK;
    if (host_call(r->host, c, &e) < 0 || image_loaded(buf_str(&answer), id, &e) < 0 ||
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

/* Returns a layer of a removed image that a container or the build cache still holds, or NULL. */
static const struct layer *release_layers(struct repair *r)
{
    for (size_t i = 0; i < r->u->layer_count; i++) {
        if (is_left_over(r, &r->layers[i]))
            release_layer(r, r->layers[i].chain);
    }
    for (size_t i = 0; i < r->u->layer_count; i++) {
        const struct layer *l = &r->layers[i];

        if (l->suspect && !l->sound && is_left_over(r, l))
            return l;
    }
    return NULL;
}

/* The build cache is the host's owner's and has no checksums, so it goes only if it would bring a
 * removed image's damage back. */
static void clear_leftovers(struct repair *r)
{
    const struct layer *held = release_layers(r);
    struct err e = { 0 };

    if (held != NULL && r->u->has_build_cache) {
        if (host_json(r->host, "POST", "/build/prune?all=1", NULL, &e) < 0)
            log_warn("image.not_removed", "id=build-cache error=\"%s\"", e.message);
        else
            log_warn("image.damaged", "id=build-cache next=removed");
        held = release_layers(r);
    } else if (r->u->has_build_cache) {
        log_warn("images.build_cache", "remedy=\"after a power cut, run docker builder prune -a\"");
    }
    if (held != NULL)
        log_error("image.damaged",
                  "layer=%s next=kept remedy=\"remove the containers and images that have it\"",
                  strrchr(held->path, '/') + 1);
}

int repair_images(const struct host *h, const struct unsynced *u, struct err *e)
{
    struct repair r = { .host = h, .u = u, .deadline_ms = clock_now_ms() + EXPORTS_MS };
    json_t *info = NULL;

    if (u->layer_count == 0 && !u->has_build_cache)
        return 0;
    if (host_json(h, "GET", "/info", &info, NULL) < 0)
        return engine_gone(e);
    r.store = arena_printf(&r.arena, "%s/image/%s", u->root, docker_json_str(info, "Driver"));
    r.layers = arena_array(&r.arena, u->layer_count + 1, sizeof(*r.layers));
    r.images = json_object();
    r.damaged = json_array();
    for (size_t i = 0; i < u->layer_count; i++)
        r.layers[i] = (struct layer){ .path = u->paths[i], .chain = chain_of(&r, u->paths[i]) };
    find_damaged(&r);
    remove_damaged(&r);
    clear_leftovers(&r);
    for (size_t i = 0; i < u->layer_count; i++)
        json_decref(r.layers[i].chain);
    json_decref(info);
    json_decref(r.images);
    json_decref(r.damaged);
    arena_deinit(&r.arena);
    /* A check that the agent's end has cut short does not count. */
    return h->stop || host_json(h, "GET", "/version", NULL, NULL) < 0 ? engine_gone(e) : 0;
}
