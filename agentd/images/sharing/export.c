/* Exports an image of the engine into a temporary file. The engine saves only whole images, which
 * takes seconds. If only a few small layers are wanted, it pushes them to sink.c instead. */
#include "agentd/images/sharing/internal.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/fd.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"

#define TAG_PREFIX "127.0.0.1:"
#define TAG_PATH "/" SINK_REPOSITORY
#define TAG_FORMAT TAG_PREFIX "%u" TAG_PATH ":latest"
/* {"reference":["127.0.0.1:PORT/skep-export"]}, with a star for the port */
#define TAG_FILTER "%7B%22reference%22:%5B%22" TAG_PREFIX "*/" SINK_REPOSITORY "%22%5D%7D"

enum {
    PUSH_IMAGE_BYTES_MIN = 16 << 20, /* a smaller image is saved as quickly as a push starts */
    PUSH_SHARE = 16, /* of the image; a push compresses, at a fifth of the speed of a save */
    PUSH_SILENCE_MS = 5000,
    PUSH_PAUSE_MS = 10 * 60 * 1000,
    /* A push may take this much longer than a slow save of the whole image. */
    PUSH_EXTRA_MS = 15 * 1000,
    SAVE_BYTES_PER_MS = 50 * 1000,
    /* Nobody waits for an introduction, and it may wait for the pushes of the host's owner. */
    INTRODUCTION_SILENCE_MS = 60 * 1000,
    INTRODUCTION_BYTES_PER_MS = 1000,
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

bool export_owns_name(const char *name)
{
    if (strncmp(name, TAG_PREFIX, strlen(TAG_PREFIX)) != 0)
        return false;
    const char *port = name + strlen(TAG_PREFIX), *path = port + strspn(port, "0123456789");

    return strcmp(path, TAG_PATH ":latest") == 0 ||
           strncmp(path, TAG_PATH "@", strlen(TAG_PATH "@")) == 0;
}

/* Returns whether all are gone. The engine removes a pulled digest together with its tag. */
static bool remove_tags(const struct host *h)
{
    json_t *list = NULL;
    bool gone = host_json(h, "GET", "/images/json?filters=" TAG_FILTER, &list, NULL) == 0;

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *tags = docker_json_get(json_array_get(list, i), "RepoTags");

        for (size_t k = 0; k < json_array_size(tags); k++) {
            const char *tag = json_string_value(json_array_get(tags, k));

            if (tag == NULL || !export_owns_name(tag))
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
    pushes->has_tags = pushes->has_tags && (pushes->introduces || !remove_tags(h));
    (void)pthread_mutex_unlock(&pushes->lock);
}

/* Serves a call, which lasts until its connection is closed. The credentials are
 * {"username":"skep"}: the engine prefers the digests that it has seen with the same credentials,
 * and so a push to a real registry still tries that registry's own first. */
static int call_engine(struct sink_options o, const char *path, struct export *x, struct err *e)
{
    CLEANUP_FREE char *request =
        xasprintf("POST %s HTTP/1.0\r\nHost: docker\r\nContent-Length: 0\r\n"
                  "X-Registry-Auth: eyJ1c2VybmFtZSI6InNrZXAifQ==\r\n\r\n",
                  path);
    CLEANUP_CLOSE int fd = fd_connect_unix(o.host->engine_socket, true);

    if (fd < 0 || !fd_send_all(fd, request, strlen(request)))
        return err_errno(e, errno, "ask the engine to push");
    o.call = fd;
    return sink_serve(&o, x, e);
}

/* A push needs a tag that names the registry. The image gets it by a pull, which loads nothing.
 * After `docker tag` it would seem newer than its successors to `ctl compose up`, and count as the
 * host's owner's when the disk is full. */
static int push_image(struct export *x, const struct upper_layers *u, enum sink_goal goal,
                      uint16_t *port, struct err *e)
{
    CLEANUP_CLOSE int listener = sink_listen(port, e);

    if (listener < 0)
        return listener;
    CLEANUP_FREE char *pull = xasprintf("/images/create?fromImage=" TAG_FORMAT, *port);
    CLEANUP_FREE char *push = xasprintf("/images/" TAG_FORMAT "/push", *port);
    uint64_t size = (uint64_t)docker_json_int(u->image, "Size");
    struct sink_options o = { .host = u->host,
                              .goal = SINK_NAME,
                              .listener = listener,
                              .id = docker_json_str(u->image, "Id"),
                              .layers = image_layers(u->image),
                              .upload_bytes = size / PUSH_SHARE,
                              .bytes_max = size,
                              .limit_ms = PUSH_EXTRA_MS + size / SAVE_BYTES_PER_MS,
                              .silence_ms = PUSH_SILENCE_MS };
    int rc = call_engine(o, pull, x, e);

    o.goal = goal;
    return rc < 0 ? rc : call_engine(o, push, x, e);
}

/* The first push is told that every layer it asks about is there, because the question does not
 * show which one it means. If it has skipped a wanted layer, a second one goes to an empty
 * registry. That has another port, or the engine would forget what it knows about the lower layers.
 */
static int push_files(struct export *x, const struct upper_layers *u, struct err *e)
{
    int rc = push_image(x, u, SINK_CONFIG, &u->pushes->port, e);

    for (size_t i = x->first_layer; rc == 0 && i < x->layer_count; i++) {
        if (x->layers[i].size == 0)
            return push_image(x, u, SINK_LAYERS, &(uint16_t){ 0 }, e);
    }
    return rc;
}

/* The caller holds the lock. Returns whether a push may begin. */
static bool begin_turn(const struct upper_layers *u)
{
    if (u->pushes->introduces || clock_now_ms() < u->pushes->paused_until_ms)
        return false;
    if (u->pushes->has_tags) /* a tag that moves to another image leaves its digest behind */
        (void)remove_tags(u->host);
    u->pushes->has_tags = true;
    return true;
}

int export_init_upper(struct export *x, const struct upper_layers *u, struct err *e)
{
    int rc = -ERR_UNSUPPORTED;

    *x = (struct export){ .fd = -1,
                          .config = BUF_INIT(EXPORT_CONFIG_BYTES_MAX),
                          .layer_count = json_array_size(image_layers(u->image)),
                          .first_layer = u->first_layer };
    if (x->layer_count > EXPORT_LAYERS_MAX || x->first_layer > x->layer_count ||
        docker_json_int(u->image, "Size") < PUSH_IMAGE_BYTES_MIN)
        return rc;
    (void)pthread_mutex_lock(&u->pushes->lock);
    if (begin_turn(u))
        rc = push_files(x, u, e);
    if (rc == -ERR_TIMEOUT) /* a firewall must not delay every transfer */
        u->pushes->paused_until_ms = clock_now_ms() + PUSH_PAUSE_MS;
    (void)pthread_mutex_unlock(&u->pushes->lock);
    if (rc < 0)
        export_deinit(x);
    return rc;
}

/* The tag stays for a while, so it goes to another image, which has only the lower layers. */
static int push_lower(const struct upper_layers *u, struct err *e)
{
    CLEANUP_CLOSE int listener = sink_listen(&u->pushes->port, e);

    if (listener < 0)
        return listener;
    CLEANUP_FREE char *tag = xasprintf(TAG_FORMAT, u->pushes->port);
    CLEANUP_FREE char *push = xasprintf("/images/%s/push", tag);
    uint64_t size = (uint64_t)docker_json_int(u->image, "Size");
    const struct sink_options o = { .host = u->host,
                                    .goal = SINK_NOTHING,
                                    .listener = listener,
                                    .bytes_max = UINT64_MAX,
                                    .limit_ms =
                                        INTRODUCTION_SILENCE_MS + size / INTRODUCTION_BYTES_PER_MS,
                                    .silence_ms = INTRODUCTION_SILENCE_MS };
    json_t *lower = json_array();
    char id[IMAGE_LOADED_BYTES_MAX];

    for (size_t i = 0; i < u->first_layer; i++)
        (void)json_array_append(lower, json_array_get(image_layers(u->image), i));
    int rc = host_load_layers(u->host, lower, tag, id, e);

    json_decref(lower);
    return rc < 0 ? rc : call_engine(o, push, &(struct export){ .fd = -1 }, e);
}

int export_introduce(const struct upper_layers *u, struct err *e)
{
    struct pushes *p = u->pushes;

    (void)pthread_mutex_lock(&p->lock);
    bool has_turn = begin_turn(u);

    p->introduces |= has_turn;
    (void)pthread_mutex_unlock(&p->lock);
    if (!has_turn)
        return err_set(e, ERR_BUSY, "an earlier push has failed");
    int rc = push_lower(u, e);

    (void)pthread_mutex_lock(&p->lock);
    p->introduces = false;
    if (rc < 0)
        p->paused_until_ms = clock_now_ms() + PUSH_PAUSE_MS;
    (void)pthread_mutex_unlock(&p->lock);
    export_tidy(u->host, p);
    return rc;
}
