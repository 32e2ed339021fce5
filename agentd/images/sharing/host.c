/* Makes blocking calls to the engine, with bodies of any size in both directions. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/images/core/image.h"

enum {
    JSON_BYTES_MAX = 32 << 20,
    SILENCE_S_MAX = 15 * 60, /* an engine says nothing while it packs or unpacks an image */
};

void host_init(struct host *h, const struct sharing *s)
{
    h->engine_socket = s->ag->o.engine_socket;
    h->state_dir = s->ag->o.state_dir;
    h->api_version = MAX(engine_version(s->ag->engine), (unsigned)ENGINE_VERSION_MIN);
    h->stop = false;
    h->canceled = NULL;
}

static bool stops(void *owner)
{
    const struct host *h = owner;

    return h->stop || (h->canceled != NULL && *h->canceled);
}

int host_call(const struct host *h, struct engine_client_request c, struct err *e)
{
    CLEANUP_FREE char *path = h->api_version == 0 ? xstrdup(c.path)
                                                  : xasprintf("/v%u.%u%s", h->api_version / 100,
                                                              h->api_version % 100, c.path);
    CLEANUP_BUF struct buf refusal = BUF_INIT(ENGINE_ERROR_BYTES_MAX);

    c.socket = h->engine_socket;
    c.path = path;
    c.refusal = &refusal;
    c.silence_s = SILENCE_S_MAX;
    c.is_canceled = stops;
    c.owner = (void *)h;
    int status = engine_client_call(&c, e);

    if (status < 300)
        return MIN(status, 0);
    return docker_json_error(buf_str(&refusal), refusal.size, (unsigned)status,
                             status == 404 ? ERR_NOT_FOUND : ERR_IO, e);
}

int host_json(const struct host *h, const char *method, const char *path, json_t **ret,
              struct err *e)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(JSON_BYTES_MAX);
    int rc = host_call(
        h, (struct engine_client_request){ .method = method, .path = path, .answer = &answer }, e);

    if (rc < 0 || ret == NULL)
        return rc;
    *ret = docker_json_parse(buf_str(&answer), answer.size, e);
    return *ret != NULL ? 0 : -ERR_PROTO;
}

int host_inspect(const struct host *h, const char *image, json_t **ret, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/images/%s/json", image);
    struct image_ref checked; /* lets only characters pass that a path may contain */
    int rc = image_ref_parse(image, &checked, e);

    return rc < 0 ? rc : host_json(h, "GET", path, ret, e);
}

static int append(void *archive, const char *data, size_t size, struct err *e)
{
    return buf_append(archive, data, size) < 0
               ? err_set(e, ERR_TOO_BIG, "the image's description is too large")
               : 0;
}

static ssize_t produce(void *ctx, char *data, size_t room, struct err *e)
{
    struct buf *archive = ctx;
    size_t size = MIN(room, archive->size);

    (void)e;
    memcpy(data, buf_str(archive), size);
    buf_consume(archive, size);
    return (ssize_t)size;
}

int host_load_layers(const struct host *h, const json_t *layers, const char *tag,
                     char ret_id[IMAGE_LOADED_BYTES_MAX], struct err *e)
{
    CLEANUP_BUF struct buf archive = BUF_INIT(JSON_BYTES_MAX), answer = BUF_INIT(JSON_BYTES_MAX);
    const struct engine_client_request c = { .method = "POST",
                                             .path = "/images/load?quiet=1",
                                             .produce = produce,
                                             .ctx = &archive,
                                             .answer = &answer };
    struct export x = { .fd = -1, .config = BUF_INIT(EXPORT_CONFIG_BYTES_MAX) };
    CLEANUP_FREE char *list = json_dumps(layers, JSON_COMPACT);
    CLEANUP_FREE char *config = xasprintf("{\"os\":\"linux\",\"comment\":\"skep\",\"config\":{},"
                                          "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":%s}}",
                                          list);
    int rc = append(&x.config, config, strlen(config), e);

    x.first_layer = x.layer_count = json_array_size(layers);
    if (rc == 0)
        rc = export_pack(&x, tag, append, &archive, e);
    export_deinit(&x);
    if (rc == 0)
        rc = host_call(h, c, e);
    return rc < 0 ? rc : image_loaded(buf_str(&answer), ret_id, e);
}
