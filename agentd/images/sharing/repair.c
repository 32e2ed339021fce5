/* Removes what a power cut has damaged in the engine's classic image store, so that it is fetched,
 * pulled or built again. Only an image that proves damaged is removed. The engine's files are only
 * read, and every change is a call to the engine. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/folder.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/log.h"

#define DIGEST_PREFIX "sha256:"

enum { ANSWER_BYTES_MAX = 1 << 20 };

struct repair {
    const struct host *host;
    const struct unsynced *u;
    struct arena arena;
    json_t *info;    /* of the engine */
    json_t *chains;  /* for each unsynced layer, the digests from the lowest layer up to it */
    json_t *damaged; /* ids of images */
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

    while (json_array_size(chain) < SHARING_LAYERS_MAX) {
        const char *parent = read_text(r, layer, "parent");

        (void)json_array_insert_new(chain, 0, json_string(read_text(r, layer, "diff")));
        if (strncmp(parent, DIGEST_PREFIX, strlen(DIGEST_PREFIX)) != 0)
            break;
        layer = arena_printf(&r->arena, "%.*s/%s", (int)(strrchr(layer, '/') - layer), layer,
                             parent + strlen(DIGEST_PREFIX));
    }
    return chain;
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

/* An export compares every file with its checksum. Other failures, such as a full disk, prove
 * nothing. */
static bool fails_export(struct repair *r, const char *id)
{
    const struct engine_client_request c = { .method = "GET",
                                             .path = arena_printf(&r->arena, "/images/%s/get", id),
                                             .consume = ignore };
    struct err e = { 0 };

    if (host_call(r->host, c, &e) == 0)
        return false;
    log_warn("image.unreadable", "id=%s error=\"%s\"", id, e.message);
    return strstr(e.message, "file integrity checksum failed") != NULL ||
           strstr(e.message, "could not verify layer data") != NULL;
}

static bool is_damaged(struct repair *r, const char *id, const json_t *layers)
{
    bool unsynced = false;

    for (size_t i = 0; i < r->u->layer_count; i++) {
        const json_t *chain = json_array_get(r->chains, i);

        if (shared_layers(chain, layers) < json_array_size(chain))
            continue;
        if (is_unlinked(r, r->u->paths[i]))
            return true;
        unsynced = true;
    }
    return unsynced && fails_export(r, id);
}

/* Reads the images' configurations from disk, since the engine cannot inspect an unlinked one. */
static void find_damaged(struct repair *r)
{
    const char *driver = docker_json_str(r->info, "Driver");
    const char *folder =
        arena_printf(&r->arena, "%s/image/%s/imagedb/content/sha256", r->u->root, driver);
    CLEANUP_DIR DIR *dir = opendir(folder);

    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        json_t *config = json_loads(read_text(r, folder, d->d_name), 0, NULL);

        if (is_damaged(r, d->d_name, image_layers(config)))
            (void)json_array_append_new(r->damaged, json_string(d->d_name));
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
            (void)json_array_remove(r->damaged, i);
        }
    }
    for (size_t i = 0; i < json_array_size(r->damaged); i++)
        log_error("image.damaged", "id=%s remedy=\"remove its containers, and then the image\"",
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

int repair_images(const struct host *h, const struct unsynced *u, struct err *e)
{
    struct repair r = { .host = h, .u = u };
    struct err why = { 0 };

    if (u->layer_count == 0 && !u->has_build_cache)
        return 0;
    if (host_json(h, "GET", "/info", &r.info, NULL) < 0)
        return engine_gone(e);
    r.chains = json_array();
    r.damaged = json_array();
    for (size_t i = 0; i < u->layer_count; i++)
        (void)json_array_append_new(r.chains, chain_of(&r, u->paths[i]));
    find_damaged(&r);
    /* The cache has no checksums, and it keeps the layers that it was built on. */
    if ((u->has_build_cache || json_array_size(r.damaged) > 0) &&
        host_json(h, "POST", "/build/prune?all=1", NULL, &why) < 0)
        log_warn("image.not_removed", "id=build-cache error=\"%s\"", why.message);
    remove_damaged(&r);
    for (size_t i = 0; i < u->layer_count; i++) {
        if (folder_exists(u->paths[i]))
            release_layer(&r, json_array_get(r.chains, i));
    }
    json_decref(r.info);
    json_decref(r.chains);
    json_decref(r.damaged);
    arena_deinit(&r.arena);
    return host_json(h, "GET", "/version", NULL, NULL) < 0 ? engine_gone(e) : 0;
}
