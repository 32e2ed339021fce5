/* Drives the fetch of one image, however many callers want it: looks in the engine, asks the leader
 * for a source, starts the thread that receives, and tries another source after a failure. */
#include "agentd/images/sharing/internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "agentd/engine/docker/image.h"
#include "agentd/session/core/outage.h"
#include "agentd/session/core/plain.h"
#include "common/failpoint.h"
#include "common/image/digest.h"
#include "common/log.h"
#include "common/message.h"

enum {
    PAUSE_MS_MIN = 50,
    PAUSE_MS_MAX = 3000,
    SECOND_ROUND_MS = 1000,
    RECEPTIONS_MAX = 2, /* the first one shows that a damaged image here may be removed */
    /* An image of the cluster has no other way to come, so its limits are generous. */
    CLUSTER_ASK_MS = 10 * 1000,
    CLUSTER_SOURCES_MAX = 8,
    REGISTRY_ASK_MS = 3000,
    REGISTRY_SOURCES_MAX = 3,
    REGISTRY_GREETING_MS = 5000,
    UNREACHABLE_MS = 10 * 60 * 1000,
};

struct sharing_wait {
    struct sharing_wait *prev, *next;
    struct fetch *fetch;
    sharing_done_fn *done;
    void *ctx;
};

/* At any time it waits for exactly one of: its timer, the engine, the leader, its thread, the
 * disk. */
struct fetch {
    struct fetch *prev, *next;
    struct sharing *s;
    char *reference, tag[IMAGE_LOCAL_BYTES_MAX];
    bool of_cluster, for_pull, second_round;
    bool closed;   /* it takes no more callers */
    bool in_doubt; /* this host had damaged layers at the sync, which may remove the image */
    unsigned receptions;
    struct sharing_wait *waits;
    uint64_t began_ms;
    struct outage outage;
    struct loop_timer timer;
    struct engine_call *call;
    struct sharing_sync *sync;
    char *failed[CLUSTER_SOURCES_MAX];
    size_t failed_count;
    char *source_id, *source_name;
    struct reception *reception; /* set while the thread runs */
    struct job *job;
    int rc;
    struct err why;    /* of the last failure */
    struct err reason; /* the most telling failure of a source */
};

static void forget_failed(struct fetch *f)
{
    while (f->failed_count > 0)
        free(f->failed[--f->failed_count]);
}

static void fetch_free(struct fetch *f)
{
    DL_DELETE(f->s->fetches, f);
    loop_timer_cancel(f->s->ag->loop, &f->timer);
    engine_call_cancel(f->call);
    sharing_sync_cancel(f->sync);
    forget_failed(f);
    free(f->source_id);
    free(f->source_name);
    free(f->reference);
    free(f);
}

static void on_end(void *ctx, uint64_t now_ms)
{
    struct fetch *f = ctx;

    (void)now_ms;
    f->closed = true;
    while (f->waits != NULL) {
        struct sharing_wait *w = f->waits;

        DL_DELETE(f->waits, w);
        w->done(w->ctx, f->rc, &f->why);
        free(w);
    }
    fetch_free(f);
}

/* Ends the fetch in the loop's next turn, because the link must not be entered again. */
static void end_later(struct fetch *f, int rc)
{
    f->rc = rc;
    loop_timer_set(f->s->ag->loop, &f->timer, 0, on_end, f);
}

static void ask(void *ctx, uint64_t now_ms);

static void ask_later(struct fetch *f, uint64_t pause_ms)
{
    loop_timer_set(f->s->ag->loop, &f->timer, loop_now_ms(f->s->ag->loop) + pause_ms, ask, f);
}

/* ---- receiving ---- */

static void reception_free(struct fetch *f)
{
    transfer_close(f->reception->stream);
    free(f->reception->engine_folder);
    free(TAKE_PTR(f->reception));
    FAILPOINT_LEAVE("image.fetch");
}

static void end_present(struct fetch *f)
{
    if (f->of_cluster && f->source_id != NULL)
        sharing_report(f->s, f->reference, SKEP__IMAGE_SOURCE_REQUEST__STATE__PRESENT);
    end_later(f, 0);
}

static void on_rechecked(void *ctx, const struct engine_response *r)
{
    struct fetch *f = ctx;
    const char *damage = sharing_damage(f->s);

    f->call = NULL;
    if (r->rc < 0)
        end_later(f, err_set(&f->why, ERR_UNAVAILABLE, "%s", r->err.message));
    else if (sharing_is_sound(f->s, r))
        end_present(f);
    else if (f->receptions < RECEPTIONS_MAX || damage[0] == '\0')
        ask_later(f, 0);
    else
        end_later(f, err_set(&f->why, ERR_CORRUPT, "%s", damage));
}

static void look_in_engine(struct fetch *f, engine_done_fn *done)
{
    f->call = image_inspect(f->s->ag->engine, f->tag, (struct docker_reply){ done, f }, &f->why);
    if (f->call == NULL)
        end_later(f, -ERR_UNAVAILABLE);
}

static void on_synced(void *ctx, int rc, const struct err *why)
{
    struct fetch *f = ctx;

    f->sync = NULL;
    if (why != NULL && rc < 0) {
        f->why = *why;
        end_later(f, rc);
    } else if (f->in_doubt) {
        look_in_engine(f, on_rechecked);
    } else {
        end_present(f);
    }
}

/* An image counts as one of the cluster's copies only when it is on the disk. */
static void end_synced(struct fetch *f)
{
    f->in_doubt = f->s->damage != NULL;
    f->sync = sharing_sync(f->s, on_synced, f);
    if (f->sync == NULL)
        on_synced(f, 0, NULL);
}

static void note_success(struct fetch *f)
{
    const struct reception *r = f->reception;

    log_info("image.fetched", "image=%s from=%s layers=%zu/%zu bytes=%" PRIu64, f->reference,
             f->source_name, r->layers_fetched, r->layer_count, r->bytes);
    images_note_pull(f->s->ag->images,
                     &(struct images_pull){ .reference = f->tag, .downloaded = true });
    f->receptions++;
    if (f->s->fetched == NULL)
        f->s->fetched = json_object();
    (void)json_object_set_new(f->s->fetched, f->tag, json_true());
    end_synced(f);
}

static void note_failure(struct fetch *f)
{
    bool given_up = !f->of_cluster && !f->reception->reached;
    size_t sources_max = f->of_cluster ? CLUSTER_SOURCES_MAX : REGISTRY_SOURCES_MAX;
    char quotable[PLAIN_QUOTABLE_MAX];

    log_warn("image.not_fetched", "image=%s from=%s error=\"%s\"", f->reference, f->source_name,
             plain_quotable(quotable, f->why.message));
    if (given_up) /* a firewall must not delay every pull */
        f->s->unreachable_until_ms = loop_now_ms(f->s->ag->loop) + UNREACHABLE_MS;
    if (f->rc != -ERR_NO_SPACE)
        (void)err_wrap(&f->why, f->rc, "cannot get it from node %.40s", f->source_name);
    if (f->reason.code == 0 || f->rc == -ERR_CORRUPT || f->rc == -ERR_NO_SPACE)
        f->reason = f->why;
    f->why = f->reason;
    f->failed[f->failed_count++] = TAKE_PTR(f->source_id);
    if (given_up || f->rc == -ERR_NO_SPACE || f->failed_count == sources_max)
        end_later(f, -ERR_IO);
    else
        ask_later(f, 0);
}

static void on_received(void *ctx)
{
    struct fetch *f = ctx;

    f->job = NULL;
    if (f->rc == 0)
        note_success(f);
    else if (f->waits == NULL)
        end_later(f, -ERR_CANCELED);
    else if (f->reception->declined)
        end_later(f, -ERR_UNSUPPORTED);
    else
        note_failure(f);
    reception_free(f);
}

static void run(void *arg, struct job *job)
{
    struct fetch *f = arg;

    (void)job; /* stop_receiving() ends it through its stream */
    f->rc = receive_image(f->reception, &f->why);
}

static void start_receiving(struct fetch *f, const Skep__ImageSourceResponse *answer)
{
    struct sharing *s = f->s;
    struct transfer_stream *stream = transfer_open(s->ag->transfer, answer->grant, &f->why);

    if (stream == NULL) {
        FAILPOINT_LEAVE("image.fetch");
        end_later(f, -ERR_UNAVAILABLE);
        return;
    }
    struct reception *r = xcalloc(1, sizeof(*r));

    free(f->source_id);
    free(f->source_name);
    f->source_id = xstrdup(answer->grant->source_node_id);
    f->source_name = xstrdup(answer->source_name);
    host_init(&r->host, s);
    r->stream = stream;
    r->known = &s->known;
    r->reference = f->reference;
    r->engine_folder = xstrdup(images_engine_folder(s->ag->images));
    r->containerd = images_in_containerd(s->ag->images);
    r->for_pull = f->for_pull;
    r->greeting_ms = f->of_cluster ? -1 : REGISTRY_GREETING_MS;
    f->reception = r;
    f->job = job_launch(s->ag->loop, run, on_received, f, &f->why);
    if (f->job == NULL) {
        reception_free(f);
        end_later(f, -ERR_UNAVAILABLE);
    }
}

/* ---- asking the leader ---- */

static void take_answer(struct fetch *f, const Skep__ImageSourceResponse *answer)
{
    uint64_t waited_ms = loop_now_ms(f->s->ag->loop) - f->began_ms;

    if (answer->grant != NULL && FAILPOINT_ENTER("image.fetch")) {
        start_receiving(f, answer);
    } else if (answer->grant != NULL || answer->wait) {
        ask_later(f, MIN(PAUSE_MS_MIN + waited_ms / 16, (uint64_t)PAUSE_MS_MAX));
    } else if (f->of_cluster && f->failed_count > 0 && !f->second_round) {
        f->second_round = true; /* a source's agent or engine may have restarted */
        forget_failed(f);
        ask_later(f, SECOND_ROUND_MS);
    } else {
        if (f->why.code == 0)
            (void)err_set(&f->why, ERR_NOT_FOUND, "no ready node has it; build or push it again");
        end_later(f, -ERR_NOT_FOUND);
    }
}

/* Plans to ask again if rc may come from a change of leader. Returns false if rc stands, as it
 * always does for an image that its registry can give instead. */
static bool await_leader(struct fetch *f, int rc)
{
    uint32_t pause_ms =
        f->of_cluster ? outage_pause_ms(&f->outage, rc, loop_now_ms(f->s->ag->loop)) : 0;

    if (pause_ms > 0)
        ask_later(f, pause_ms);
    return pause_ms > 0;
}

static void on_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct fetch *f = ctx;
    ProtobufCMessage *m = NULL;

    if (await_leader(f, rc))
        return;
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__image_source_response__descriptor, &m, NULL);
    if (rc < 0 || f->waits == NULL)
        end_later(f, err_set(&f->why, ERR_UNAVAILABLE, "cannot ask the leader for the image: %s",
                             err_message(e, rc)));
    else
        take_answer(f, (const Skep__ImageSourceResponse *)m);
    if (rc == -ERR_PERMISSION) /* a task asks again, but a backup would do so in vain */
        f->why.code = ERR_PERMISSION;
    message_free(m);
}

static void ask(void *ctx, uint64_t now_ms)
{
    struct fetch *f = ctx;
    Skep__ImageSourceRequest req = SKEP__IMAGE_SOURCE_REQUEST__INIT;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_IMAGE_SOURCE,
                                   .body = &req.base,
                                   .deadline_ms =
                                       f->of_cluster ? CLUSTER_ASK_MS : REGISTRY_ASK_MS };

    req.image = f->reference;
    req.failed_nodes = f->failed;
    req.n_failed_nodes = f->failed_count;
    /* After a failure the source exports all layers. So it does for a host with damage, which may
     * remove its own copy only when another has proved to be whole. */
    req.takes_outline = f->of_cluster && f->reason.code == 0 && f->s->damage == NULL;
    if (f->waits == NULL || (!f->of_cluster && now_ms < f->s->unreachable_until_ms)) {
        end_later(f, err_set(&f->why, ERR_UNAVAILABLE, "other nodes are not asked"));
        return;
    }
    struct err e = { 0 }; /* f->why keeps a source's failure while the leader is awaited */
    int rc = link_call(f->s->ag->link, &r, on_answer, f, &e);

    if (rc < 0 && !await_leader(f, rc))
        end_later(f, err_set(&f->why, ERR_UNAVAILABLE, "%s", err_message(&e, rc)));
}

/* ---- looking in the engine ---- */

/* Anybody on the host can move a tag, so the content decides. */
static bool is_right(const struct fetch *f, const struct engine_response *r)
{
    json_t *image = docker_json_parse(r->body, r->size, NULL);
    bool right = !f->of_cluster || image_has_digest(image, image_name_hex(f->reference));

    json_decref(image);
    return right;
}

static void on_inspected(void *ctx, const struct engine_response *r)
{
    struct fetch *f = ctx;

    f->call = NULL;
    if (r->status == 200 && is_right(f, r))
        end_synced(f);
    else if (r->status == 200 || r->status == 404)
        ask_later(f, 0);
    else
        end_later(f, err_set(&f->why, ERR_UNAVAILABLE, "%s", r->err.message));
}

static void inspect(void *ctx, int rc, const struct err *why)
{
    struct fetch *f = ctx;

    (void)rc, (void)why; /* the sync at the end fails likewise */
    f->sync = NULL;
    look_in_engine(f, on_inspected);
}

static struct fetch *fetch_new(struct sharing *s, const char *reference)
{
    struct fetch *f = xcalloc(1, sizeof(*f));
    struct image_ref checked; /* lets only characters pass that a path may contain */

    f->s = s;
    f->reference = xstrdup(reference);
    f->of_cluster = image_name_is_cluster(reference);
    f->began_ms = loop_now_ms(s->ag->loop);
    image_name_local(reference, f->tag);
    DL_APPEND(s->fetches, f);
    if (image_ref_parse(reference, &checked, &f->why) < 0) {
        end_later(f, -ERR_INVALID);
        return f;
    }
    f->sync = sharing_await_check(s, inspect, f);
    if (f->sync == NULL)
        inspect(f, 0, NULL);
    return f;
}

static struct sharing_wait *join(struct sharing *s, const char *reference, bool for_pull,
                                 sharing_done_fn *done, void *ctx)
{
    struct sharing_wait *w = xcalloc(1, sizeof(*w));
    struct fetch *f = s->fetches;

    while (f != NULL &&
           (f->closed || f->for_pull != for_pull || strcmp(f->reference, reference) != 0))
        f = f->next;
    *w = (struct sharing_wait){ .fetch = f != NULL ? f : fetch_new(s, reference),
                                .done = done,
                                .ctx = ctx };
    w->fetch->for_pull = for_pull;
    DL_APPEND(w->fetch->waits, w);
    return w;
}

struct sharing_wait *sharing_fetch(struct sharing *s, const char *reference, sharing_done_fn *done,
                                   void *ctx)
{
    return join(s, reference, false, done, ctx);
}

struct sharing_wait *sharing_fetch_for_pull(struct sharing *s, const char *reference,
                                            sharing_done_fn *done, void *ctx)
{
    return join(s, reference, true, done, ctx);
}

static void stop_receiving(struct fetch *f)
{
    if (f->reception == NULL)
        return;
    f->reception->host.stop = true;
    transfer_abort(f->reception->stream);
}

void sharing_cancel(struct sharing_wait *w)
{
    if (w == NULL)
        return;
    struct fetch *f = w->fetch;

    DL_DELETE(f->waits, w);
    free(w);
    if (f->waits == NULL) {
        f->closed = true;
        stop_receiving(f);
    }
}

void fetches_free(struct sharing *s)
{
    struct fetch *f, *next;

    DL_FOREACH(s->fetches, f)
    {
        stop_receiving(f);
    }
    DL_FOREACH_SAFE(s->fetches, f, next)
    {
        struct sharing_wait *w, *next_wait;

        if (f->reception != NULL) {
            job_join(f->job);
            reception_free(f);
        }
        DL_FOREACH_SAFE(f->waits, w, next_wait)
        {
            free(w);
        }
        fetch_free(f);
    }
}
