/* Exports an image of the engine into a temporary file. The engine saves only whole images, which
 * takes seconds. If only a few small layers are wanted, it pushes them to sink.c instead. */
#include "agentd/images/sharing/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/images/core/outline.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"

#define TAG_PREFIX "127.0.0.1:"
#define TAG_SUFFIX "/" SINK_REPOSITORY ":latest"
/* {"reference":["127.0.0.1:PORT/skep-export"]}, with a star for the port */
#define TAG_FILTER "%7B%22reference%22:%5B%22" TAG_PREFIX "*/" SINK_REPOSITORY "%22%5D%7D"

enum {
    PUSH_PAUSE_MS = 10 * 60 * 1000,
    /* A push may take this much longer than a slow save of the whole image. */
    PUSH_EXTRA_MS = 15 * 1000,
    SAVE_BYTES_PER_MS = 50 * 1000,
};

int export_init(struct export *x, const struct host *h, const char *image, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/images/%s/get", image);
    struct export_spool s;
    const struct engine_client_request c = {
        .method = "GET", .path = path, .consume = export_spool_write, .ctx = &s
    };
    int rc = export_spool_open(&s, h->state_dir, e);

    if (rc < 0)
        return rc;
    rc = host_call(h, c, e);
    if (rc == 0)
        return export_open(x, s.fd, e);
    (void)close(s.fd);
    return rc;
}

bool export_owns_tag(const char *tag)
{
    if (strncmp(tag, TAG_PREFIX, strlen(TAG_PREFIX)) != 0)
        return false;
    const char *port = tag + strlen(TAG_PREFIX);

    return strcmp(port + strspn(port, "0123456789"), TAG_SUFFIX) == 0;
}

/* Returns whether all are gone. */
static bool remove_tags(const struct host *h)
{
    json_t *list = NULL;
    bool gone = host_json(h, "GET", "/images/json?filters=" TAG_FILTER, &list, NULL) == 0;

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *tags = docker_json_get(json_array_get(list, i), "RepoTags");

        for (size_t k = 0; k < json_array_size(tags); k++) {
            const char *tag = json_string_value(json_array_get(tags, k));

            if (tag == NULL || !export_owns_tag(tag))
                continue;
            CLEANUP_FREE char *path = xasprintf("/images/%s?noprune=1", tag);

            gone &= host_json(h, "DELETE", path, NULL, NULL) == 0;
        }
    }
    json_decref(list);
    return gone;
}

void export_tidy(const struct host *h, struct pushes *pushes)
{
    if (pthread_mutex_trylock(&pushes->lock) != 0)
        return; /* the owner of that push comes here later */
    pushes->has_tags = pushes->has_tags && !remove_tags(h);
    (void)pthread_mutex_unlock(&pushes->lock);
}

/* Returns the connection on which the engine answers. The push lasts until that is closed. */
static int start_push(const struct host *h, const char *tag, struct err *e)
{
    CLEANUP_FREE char *request =
        xasprintf("POST /images/%s/push HTTP/1.1\r\nHost: docker\r\nX-Registry-Auth: e30=\r\n"
                  "Content-Length: 0\r\nConnection: close\r\n\r\n",
                  tag); /* the credentials are {} */
    int fd = fd_connect_unix(h->engine_socket, SOCK_NONBLOCK);

    if (fd >= 0 && fd_send_all(fd, request, strlen(request)))
        return fd;
    int rc = err_errno(e, errno, "ask the engine to push");

    mem_cleanup_close(&fd);
    return rc;
}

/* A push needs a tag that names the registry, which goes to another image of the same layers. With
 * a new tag, the original would seem newer than its successors to `ctl compose up`, and count as
 * the host's owner's when the disk is full. */
static int push_layers(struct export *x, const struct host *h, const json_t *image, struct err *e)
{
    uint16_t port = 0;
    CLEANUP_CLOSE int listener = sink_listen(&port, e);

    if (listener < 0)
        return listener;
    CLEANUP_FREE char *tag = xasprintf(TAG_PREFIX "%u" TAG_SUFFIX, port);
    char id[IMAGE_LOADED_BYTES_MAX];
    int rc = host_load_layers(h, image_layers(image), tag, id, e);
    CLEANUP_CLOSE int push = rc < 0 ? rc : start_push(h, tag, e);
    uint64_t size = (uint64_t)docker_json_int(image, "Size");
    const struct sink_options o = { .host = h,
                                    .listener = listener,
                                    .push = push,
                                    .layers = image_layers(image),
                                    .bytes_max = size,
                                    .limit_ms = PUSH_EXTRA_MS + size / SAVE_BYTES_PER_MS };

    return push < 0 ? push : sink_take(&o, x, e);
}

static int push_in_turn(struct export *x, const struct upper_layers *u, struct err *e)
{
    int rc = -ERR_UNSUPPORTED;

    (void)pthread_mutex_lock(&u->pushes->lock);
    u->pushes->has_tags = true;
    if (clock_now_ms() >= u->pushes->paused_until_ms)
        rc = push_layers(x, u->host, u->image, e);
    if (rc == -ERR_TIMEOUT) /* a firewall must not delay every transfer */
        u->pushes->paused_until_ms = clock_now_ms() + PUSH_PAUSE_MS;
    (void)pthread_mutex_unlock(&u->pushes->lock);
    return rc;
}

int export_init_upper(struct export *x, const struct upper_layers *u, struct err *e)
{
    if (!outline_is_complete(u->image, u->host->api_version))
        return -ERR_UNSUPPORTED;
    CLEANUP_FREE char *path = xasprintf("/images/%s/history", docker_json_str(u->image, "Id"));
    json_t *history = NULL;
    int rc = host_json(u->host, "GET", path, &history, e);

    if (rc < 0)
        return rc;
    CLEANUP_FREE char *config = outline_config(u->image, history);

    *x = (struct export){ .fd = -1,
                          .config = BUF_INIT(EXPORT_CONFIG_BYTES_MAX),
                          .layer_count = json_array_size(image_layers(u->image)),
                          .first_layer = u->first_layer };
    if (x->layer_count > EXPORT_LAYERS_MAX ||
        !outline_favors_push(u->image, history, u->first_layer) ||
        buf_append(&x->config, config, strlen(config)) < 0)
        rc = -ERR_UNSUPPORTED;
    else if (x->first_layer < x->layer_count)
        rc = push_in_turn(x, u, e);
    json_decref(history);
    if (rc < 0)
        export_deinit(x);
    return rc;
}
