/* Makes blocking calls to the engine, with bodies of any size in both directions. */
#include "agentd/images/sharing/internal.h"

#include <byteswap.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/images/core/image.h"
#include "common/bytes.h"

enum {
    JSON_BYTES_MAX = 32 << 20,
    FRAME_BYTES = 5, /* before a gRPC message: a flag, and the size with its highest byte first */
    SILENCE_S_MAX = 15 * 60, /* an engine says nothing while it packs or unpacks an image */
};

void host_init(struct host *h, const struct sharing *s)
{
    h->engine_socket = s->ag->o.engine_socket;
    h->state_dir = s->ag->o.state_dir;
    h->api_version = MAX(engine_version(s->ag->engine), (unsigned)ENGINE_VERSION_MIN);
    h->containerd = *images_containerd(s->ag->images);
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

int host_grpc_answer(const char *method, const char *headers, const struct buf *frames,
                     struct buf *answer, struct err *e)
{
    const char *why = strstr(headers, "\ngrpc-message:");

    why = why != NULL ? strchr(why, ':') : "";
    if (strstr(headers, "\ngrpc-status: 0\r") == NULL)
        return err_set(e, strstr(headers, "\ngrpc-status: 5\r") != NULL ? ERR_NOT_FOUND : ERR_IO,
                       "containerd has refused %s%.*s", method, (int)strcspn(why, "\r"), why);
    for (size_t at = 0, size; answer != NULL && at < frames->size; at += FRAME_BYTES + size) {
        const uint8_t *frame = frames->data + at;
        size_t left = frames->size - at;

        size = left >= FRAME_BYTES ? bswap_32(get_u32(frame + 1)) : 0;
        if (left < FRAME_BYTES || size > left - FRAME_BYTES || frame[0] != 0 ||
            buf_append(answer, frame + FRAME_BYTES, size) < 0)
            return err_set(e, ERR_PROTO, "containerd's answer to %s is malformed", method);
    }
    return 0;
}

int host_containerd(const struct host *h, const char *method, const ProtobufCMessage *request,
                    struct buf *answer, struct err *e)
{
    CLEANUP_BUF struct buf body = BUF_INIT(SIZE_MAX / 2), frames = BUF_INIT(RECORD_BYTES_MAX),
                           headers = BUF_INIT(JSON_BYTES_MAX);
    CLEANUP_FREE char *path = xasprintf("/containerd.services.%s", method);
    CLEANUP_FREE char *space = xasprintf("containerd-namespace: %s", h->containerd.space);
    const struct engine_client_request c = { .socket = h->containerd.socket,
                                             .method = "POST",
                                             .path = path,
                                             .header = space,
                                             .grpc = &body,
                                             .headers = &headers,
                                             .answer = &frames,
                                             .limit_ms = SHARING_CALL_MS,
                                             .is_canceled = stops,
                                             .owner = (void *)h };
    size_t size = protobuf_c_message_get_packed_size(request);
    uint8_t *frame = buf_reserve(&body, FRAME_BYTES + size);

    frame[0] = 0;
    put_u32(frame + 1, bswap_32((uint32_t)size));
    buf_commit(&body, FRAME_BYTES + protobuf_c_message_pack(request, frame + FRAME_BYTES));
    if (engine_client_call(&c, e) != 200)
        return err_set(e, ERR_UNAVAILABLE, "containerd does not answer at %s", c.socket);
    return host_grpc_answer(method, buf_str(&headers), &frames, answer, e);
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
