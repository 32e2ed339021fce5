/* Serves images to the nodes that the leader names. Each grant allows one stream for one image.
 * Targets that come at about the same time share one export. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "agentd/session/core/plain.h"
#include "common/image/digest.h"
#include "common/log.h"
#include "common/message.h"

enum {
    CONNECT_MS = 20 * 1000, /* an unused grant is dropped after this time */
    KEEP_MS = 20 * 1000,    /* an export is kept for further targets */
    TICK_MS = 1000,
};

struct shared_export {
    struct shared_export *prev, *next;
    char *reference;
    size_t users;
    uint64_t used_ms;
    bool suspect;         /* a target has rejected it, so the next one gets a new export */
    pthread_mutex_t lock; /* held while an export is made */
    bool has_whole, has_upper;
    struct export whole, upper;
};

/* A push in the background, after which the next small change of an image needs no save. */
struct introduction {
    struct sharing *s;
    char *reference;
    json_t *image;
    size_t first_layer;
    struct host host;
    struct job *job;
    int rc;
    struct err why;
};

/* One grant. */
struct service {
    struct service *prev, *next;
    struct sharing *s;
    char *reference, *target;
    struct transfer_offer *offer;
    uint64_t until_ms; /* unless its thread runs */
    bool refused, outlines, containerd;
    bool needs_introduction;
    bool rejected;                  /* the target got all layers, and did not accept them */
    struct transfer_stream *stream; /* set while the thread runs */
    struct shared_export *shared;
    json_t *image;               /* as the engine describes it; the thread's, like the next two */
    size_t first_layer;          /* that the target wants */
    const struct export *export; /* one of those in `shared` */
    struct host host;
    struct job *job;
    int rc;
    struct err why;
};

/* ---- on the thread ---- */

static int find_image(struct service *v, struct err *e)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    int rc = v->image != NULL ? 0 : -ERR_NOT_FOUND;

    image_name_local(v->reference, tag);
    if (rc == -ERR_NOT_FOUND && !image_name_is_cluster(v->reference))
        rc = host_inspect(&v->host, v->reference, &v->image, e);
    if (rc == -ERR_NOT_FOUND)
        rc = host_inspect(&v->host, tag, &v->image, e);
    if (rc != -ERR_NOT_FOUND)
        return rc;
    return err_set(e, ERR_NOT_FOUND, "it no longer has the image%s",
                   image_name_is_cluster(v->reference) ? "; build or push it again" : "");
}

static int read_want(struct service *v, struct err *e)
{
    ProtobufCMessage *want = NULL;
    int rc = stream_receive(v->stream, &skep__image_want__descriptor, &want, e);

    if (rc == 0)
        v->first_layer = ((Skep__ImageWant *)want)->first_layer;
    message_free(want);
    return rc;
}

/* Returns as much of the configuration as tells the layers and proves the digest, to be freed. */
static char *make_outline(const json_t *image)
{
    json_t *o =
        json_pack("{sssssO?s{sO?}}", "architecture", docker_json_str(image, "Architecture"), "os",
                  docker_json_str(image, "Os"), "config", json_object_get(image, "Config"),
                  "rootfs", "diff_ids", image_layers(image));
    char *text = json_dumps(o, JSON_COMPACT);

    json_decref(o);
    return text;
}

static int greet(struct service *v, struct err *e)
{
    Skep__ImageOffer greeting = SKEP__IMAGE_OFFER__INIT;
    CLEANUP_FREE char *outline =
        v->outlines && find_image(v, NULL) == 0 ? make_outline(v->image) : NULL;

    if (outline != NULL)
        greeting.config = (ProtobufCBinaryData){ strlen(outline), (uint8_t *)outline };
    int rc = stream_send(v->stream, &greeting.base, e);

    return rc < 0 || outline == NULL ? rc : read_want(v, e);
}

/* containerd's store saves its layers as they are, and pushes in another way. */
static bool export_upper(struct service *v)
{
    struct shared_export *x = v->shared;
    const struct upper_layers u = { &v->host, &v->s->pushes, v->image, v->first_layer };
    char quotable[PLAIN_QUOTABLE_MAX];
    struct err e = { 0 };

    if (!x->has_upper && v->first_layer > 0 && !v->containerd) {
        int rc = export_init_upper(&x->upper, &u, &e);

        x->has_upper = rc == 0;
        v->needs_introduction = rc == -ERR_BUSY;
    }
    if (!x->has_upper && e.code != 0)
        log_info("image.saved_whole", "image=%s error=\"%s\"", v->reference,
                 plain_quotable(quotable, e.message));
    return x->has_upper && x->upper.first_layer <= v->first_layer;
}

static int prepare(struct service *v, struct err *e)
{
    struct shared_export *x = v->shared;
    int rc = 0;

    if (v->refused)
        return err_set(e, ERR_PERMISSION, "its agentd.conf has \"share-images cluster\"");
    (void)pthread_mutex_lock(&x->lock);
    v->export = !x->has_whole && export_upper(v) ? &x->upper : &x->whole;
    if (v->export == &x->whole && !x->has_whole) {
        rc = find_image(v, e);
        if (rc == 0)
            rc = export_init(&x->whole, &v->host, docker_json_str(v->image, "Id"), e);
        x->has_whole = rc == 0;
    }
    (void)pthread_mutex_unlock(&x->lock);
    return rc;
}

static int write_block(void *stream, const char *data, size_t size, struct err *e)
{
    return stream_write(stream, data, size, e);
}

static int send_layers(struct service *v, struct err *e)
{
    ProtobufCMessage *received = NULL;
    int rc = 0;

    if (v->first_layer < v->export->first_layer)
        return err_set(e, ERR_PROTO, "the other node wants more layers than it did at first");
    for (size_t i = v->first_layer; rc == 0 && i < v->export->layer_count; i++)
        rc = export_copy(v->export, i, write_block, v->stream, e);
    if (rc < 0)
        return rc;
    export_tidy(&v->host, &v->s->pushes);
    rc = stream_receive(v->stream, &skep__image_received__descriptor, &received, e);
    message_free(received);
    v->rejected = rc < 0;
    return rc;
}

static int serve(struct service *v, struct err *e)
{
    Skep__ImageOffer offer = SKEP__IMAGE_OFFER__INIT;
    uint64_t sizes[EXPORT_LAYERS_MAX];
    int rc = greet(v, e);

    if (rc < 0)
        return rc;
    rc = prepare(v, e);
    if (rc < 0) {
        offer.error = e->message;
        if (stream_send(v->stream, &offer.base, NULL) == 0 &&
            stream_read(v->stream, sizes, 1, NULL) > 0) /* waits for the target to close */
            transfer_abort(v->stream);
        return rc;
    }
    const struct export *x = v->export;

    for (size_t i = 0; i < x->layer_count; i++)
        sizes[i] = x->layers[i].size;
    offer.config = (ProtobufCBinaryData){ x->config.size, x->config.data };
    offer.layer_sizes = sizes;
    offer.n_layer_sizes = x->layer_count;
    rc = stream_send(v->stream, &offer.base, e);
    if (rc == 0)
        rc = read_want(v, e);
    return rc < 0 ? rc : send_layers(v, e);
}

static void run(void *arg, struct job *job)
{
    struct service *v = arg;

    (void)job; /* services_free() ends it through its stream */
    v->rc = serve(v, &v->why);
    export_tidy(&v->host, &v->s->pushes);
}

static void introduce(void *arg, struct job *job)
{
    struct introduction *n = arg;
    const struct upper_layers u = { &n->host, &n->s->pushes, n->image, n->first_layer };

    (void)job; /* host.stop ends it */
    n->rc = export_introduce(&u, &n->why);
}

/* ---- on the loop ---- */

static void introduction_free(struct introduction *n)
{
    n->s->introduction = NULL;
    json_decref(n->image);
    free(n->reference);
    free(n);
}

static void on_introduced(void *ctx)
{
    struct introduction *n = ctx;
    char quotable[PLAIN_QUOTABLE_MAX];

    if (n->rc == 0)
        log_info("image.prepared", "image=%s", n->reference);
    else
        log_info("image.not_prepared", "image=%s error=\"%s\"", n->reference,
                 plain_quotable(quotable, n->why.message));
    introduction_free(n);
}

/* It begins after the save, which it would slow down. */
static void start_introduction(struct service *v)
{
    struct introduction *n = xcalloc(1, sizeof(*n));

    n->s = v->s;
    n->reference = xstrdup(v->reference);
    n->image = TAKE_PTR(v->image);
    n->first_layer = v->first_layer;
    host_init(&n->host, v->s);
    v->s->introduction = n;
    n->job = job_launch(v->s->ag->loop, introduce, on_introduced, n, NULL);
    if (n->job == NULL)
        introduction_free(n);
}

static void export_free(struct sharing *s, struct shared_export *x)
{
    DL_DELETE(s->exports, x);
    if (x->has_whole)
        export_deinit(&x->whole);
    if (x->has_upper)
        export_deinit(&x->upper);
    (void)pthread_mutex_destroy(&x->lock);
    free(x->reference);
    free(x);
}

static struct shared_export *export_use(struct sharing *s, const char *reference)
{
    struct shared_export *x = s->exports;

    while (x != NULL && (x->suspect || strcmp(x->reference, reference) != 0))
        x = x->next;
    if (x == NULL) {
        x = xcalloc(1, sizeof(*x));
        x->reference = xstrdup(reference);
        (void)pthread_mutex_init(&x->lock, NULL);
        DL_APPEND(s->exports, x);
    }
    x->users++;
    return x;
}

static void service_free(struct service *v)
{
    DL_DELETE(v->s->services, v);
    v->s->service_count--;
    v->shared->users--;
    v->shared->used_ms = loop_now_ms(v->s->ag->loop);
    transfer_close(v->stream);
    transfer_withdraw(v->offer);
    json_decref(v->image);
    free(v->reference);
    free(v->target);
    free(v);
}

static void on_served(void *ctx)
{
    struct service *v = ctx;
    char quotable[PLAIN_QUOTABLE_MAX];

    v->shared->suspect |= v->rejected;
    if (v->rc < 0)
        log_info("image.not_served", "image=%s node=%s error=\"%s\"", v->reference, v->target,
                 plain_quotable(quotable, v->why.message));
    if (v->rc == 0 && v->needs_introduction && v->s->introduction == NULL)
        start_introduction(v);
    service_free(v);
}

static void on_stream(void *ctx, struct transfer_stream *stream)
{
    struct service *v = ctx;

    if (v->stream != NULL) {
        transfer_close(stream);
        return;
    }
    v->stream = stream;
    host_init(&v->host, v->s);
    v->job = job_launch(v->s->ag->loop, run, on_served, v, NULL);
    if (v->job == NULL)
        transfer_close(TAKE_PTR(v->stream));
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    struct sharing *s = ctx;
    struct shared_export *x, *next_x;
    struct service *v, *next_v;

    DL_FOREACH_SAFE(s->services, v, next_v)
    {
        if (v->stream == NULL && now_ms >= v->until_ms)
            service_free(v);
    }
    DL_FOREACH_SAFE(s->exports, x, next_x)
    {
        if (x->users == 0 && (x->suspect || now_ms >= x->used_ms + KEEP_MS))
            export_free(s, x);
    }
    if (s->exports != NULL)
        loop_timer_set(s->ag->loop, &s->serve_timer, now_ms + TICK_MS, on_tick, s);
}

static int add_service(struct sharing *s, const Skep__ImageGrant *g, struct err *e)
{
    uint64_t now_ms = loop_now_ms(s->ag->loop);

    if (s->service_count == 4 * (size_t)SHARING_THREADS_MAX)
        return err_set(e, ERR_BUSY, "%zu transfers are under way", s->service_count);
    struct service *v = xcalloc(1, sizeof(*v));

    v->s = s;
    v->reference = xstrdup(g->image);
    v->target = xstrdup(g->grant->target_node_id);
    v->refused = !sharing_covers(s, g->image);
    v->outlines = g->takes_outline && image_name_is_cluster(g->image);
    v->containerd = images_in_containerd(s->ag->images);
    v->until_ms = now_ms + CONNECT_MS;
    v->shared = export_use(s, g->image);
    DL_APPEND(s->services, v);
    s->service_count++;
    loop_timer_set(s->ag->loop, &s->serve_timer, now_ms + TICK_MS, on_tick, s);
    v->offer = transfer_offer(s->ag->transfer, g->grant, on_stream, v, e);
    if (v->offer != NULL)
        return 0;
    service_free(v);
    return -ERR_UNAVAILABLE;
}

void sharing_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp)
{
    for (size_t i = 0; i < resp->n_image_grants; i++) {
        const Skep__ImageGrant *g = resp->image_grants[i];
        char quotable[PLAIN_QUOTABLE_MAX];
        struct err e = { 0 };

        if (g->grant != NULL && image_name_hex(g->image) != NULL &&
            add_service(ag->sharing, g, &e) < 0)
            log_info("image.not_served", "image=%s node=%s error=\"%s\"", g->image,
                     g->grant->target_node_id, plain_quotable(quotable, e.message));
    }
}

void services_free(struct sharing *s)
{
    struct service *v, *next;

    if (s->introduction != NULL)
        s->introduction->host.stop = true;
    DL_FOREACH(s->services, v)
    {
        v->host.stop = true;
        if (v->stream != NULL)
            transfer_abort(v->stream);
    }
    DL_FOREACH_SAFE(s->services, v, next)
    {
        job_join(v->job);
        service_free(v);
    }
    if (s->introduction != NULL) {
        job_join(s->introduction->job);
        introduction_free(s->introduction);
    }
    while (s->exports != NULL)
        export_free(s, s->exports);
    loop_timer_cancel(s->ag->loop, &s->serve_timer);
}
