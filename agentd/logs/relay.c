#include "agentd/logs/relay.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/logs.h"
#include "agentd/https/core/request_log.h"
#include "agentd/logs/keeper.h"
#include "agentd/logs/reader.h"
#include "agentd/session/core/plain.h"
#include "agentd/session/link/link.h"
#include "common/backoff.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/message.h"
#include "common/text_list.h"
#include "common/utf8.h"

enum {
    RELAY_SUBSCRIPTIONS_MAX = 256,      /* as many as the leader has */
    RELAY_STREAMS_MAX = 256,            /* twice the share of one user */
    RELAY_BUFFER_BYTES_MAX = 256 << 10, /* per subscription; then its streams pause */
    RELAY_BATCH_BYTES_MAX = 128 << 10,
    RELAY_BATCH_ENTRIES_MAX = 1000,
    RELAY_GATHER_MS = 20,    /* lines gather this long before a call */
    RELAY_REQUESTS_MS = 100, /* between two looks for new requests */
    RELAY_RETRY_MS = 1000,   /* after a call that failed, or a stream that broke */
    RELAY_RETRY_MS_MAX = 8000,
    RELAY_CALL_MS = 10000,
    RELAY_COPIES_MS = 20000, /* a reader waits this long for copies that are under way */
    RELAY_DISK_MS = 20000,
};

struct relay {
    struct agent *ag;
    struct subscription *subscriptions;
    uint32_t subscription_count, stream_count;
    bool told_full; /* logged that a limit was hit */
};

struct stream {
    struct stream *next;
    struct subscription *sub;
    struct relay *rl;
    char task_id[ID_CHARS + 1];
    struct log_stream *log; /* NULL: not open */
    int64_t last_ns;        /* of the newest line */
    struct piece served;    /* what the engine has sent need not come from a kept log */
    bool ended;             /* for good */
    uint32_t retries;
    struct loop_timer reopen;
};

struct subscription {
    struct subscription *next;
    struct relay *rl;
    Skep__LogSubscription *m; /* owned block */
    struct stream *streams;
    struct request_reader *requests; /* instead of streams; NULL after its last line */
    struct kept_reader *kept;        /* follows the streams */
    struct job *reading;
    struct loop_timer kept_timer;
    Skep__LogOrigin *origin; /* of the last kept line that was sent */
    uint32_t waited_ms;      /* for copies */
    bool kept_ended;
    struct line *first, **last;
    size_t bytes;
    size_t sending; /* lines in the call in flight; SIZE_MAX = none in flight */
    bool paused;
    bool held;      /* the manager has no room: calls carry no lines until it has */
    bool finished;  /* nothing is read for it any more */
    bool last_call; /* the call in flight says done */
    bool dropped;   /* not wanted any more; freed when its call has ended */
    char error[TASK_ERROR_BYTES_MAX];
    bool error_sending;
    uint32_t retries;
    struct loop_timer flush;
};

static void subscription_plan(struct subscription *s, uint64_t in_ms);
static struct stream *stream_find(const struct subscription *s, const char *task_id);
static void subscription_unlink(struct subscription *s);
static void subscription_free(struct subscription *s);

/* ---- lines ---- */

static size_t line_bytes(const struct line *l)
{
    return l->size + l->details_size + RELAY_LINE_OVERHEAD;
}

static void lines_add(struct subscription *s, struct line *l)
{
    *s->last = l;
    s->last = &l->next;
    s->bytes += line_bytes(l);
}

static void lines_add_requests(struct subscription *s, struct arena *a)
{
    while (s->requests != NULL && s->bytes < RELAY_BATCH_BYTES_MAX) {
        const Skep__LogPublishEntry *en = request_reader_next(s->requests, a);

        if (en == NULL && !s->m->follow)
            request_reader_free(TAKE_PTR(s->requests));
        if (en == NULL)
            return;
        struct line *l = xcalloc(1, sizeof(*l) + en->data.len + 1);

        l->service_id = id_from_str(en->service_id);
        l->timestamp_ns = en->timestamp;
        l->size = en->data.len;
        l->is_stderr = en->is_stderr;
        memcpy(l->data, en->data.data, l->size);
        lines_add(s, l);
    }
}

static void subscription_pause(struct subscription *s, bool pause)
{
    if (s->paused == pause)
        return;
    s->paused = pause;
    for (struct stream *st = s->streams; st != NULL; st = st->next) {
        if (st->log != NULL && pause)
            log_stream_pause(st->log);
        else if (st->log != NULL)
            log_stream_resume(st->log);
    }
}

static void on_line(void *ctx, const struct log_line *l)
{
    struct stream *st = ctx;
    struct subscription *s = st->sub;

    if (piece_line_contains(l->data, l->size, s->m->contains))
        lines_add(s, relay_line_new(st->task_id, l));
    if (l->timestamp_ns != 0)
        st->served.first_ns = MIN(st->served.first_ns, l->timestamp_ns);
    st->retries = 0;
    if (l->timestamp_ns > st->last_ns)
        st->last_ns = l->timestamp_ns;
    if (s->bytes > RELAY_BUFFER_BYTES_MAX)
        subscription_pause(s, true);
    if (s->sending == SIZE_MAX && !loop_timer_armed(&s->flush))
        subscription_plan(s, RELAY_GATHER_MS);
}

static void lines_drop(struct subscription *s, size_t count)
{
    while (count-- > 0 && s->first != NULL) {
        struct line *l = s->first;

        s->first = l->next;
        s->bytes -= line_bytes(l);
        if (l->origin != NULL) {
            free(s->origin);
            s->origin = l->origin;
        }
        free(l);
    }
    if (s->first == NULL)
        s->last = &s->first;
}

/* ---- streams ---- */

static void stream_open(struct stream *st);

static void reopen_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    stream_open(ctx);
}

static void reopen_later(struct stream *st)
{
    uint32_t pause_ms = backoff_ms(st->retries++, RELAY_RETRY_MS, RELAY_RETRY_MS_MAX);

    loop_timer_set(st->rl->ag->loop, &st->reopen, loop_now_ms(st->rl->ag->loop) + pause_ms,
                   reopen_fired, st);
}

static void stream_end(struct stream *st)
{
    st->ended = true;
    if (st->sub->sending == SIZE_MAX && !loop_timer_armed(&st->sub->flush))
        subscription_plan(st->sub, 0);
}

static void on_end(void *ctx, int rc, const struct err *why)
{
    struct stream *st = ctx;
    const struct task_entry *en = task_table_find(&st->rl->ag->table, st->task_id);
    bool again = st->sub->m->follow && en != NULL && !task_is_terminal(en->task.state) &&
                 rc != -ERR_INTERNAL && rc != -ERR_NOT_FOUND &&
                 (st->sub->m->until == 0 || st->sub->m->until > clock_wall_ns());

    log_stream_free(st->log);
    st->log = NULL;
    st->rl->stream_count--;
    if (rc == 0)
        st->retries = 0;
    else
        st->served.last_ns = st->last_ns;
    if (again) {
        reopen_later(st);
        return;
    }
    if (rc < 0 && rc != -ERR_NOT_FOUND && st->sub->error[0] == '\0') {
        plain_format(st->sub->error, sizeof(st->sub->error), "task %s: %s", st->task_id,
                     why->message);
        utf8_clean(st->sub->error);
    }
    stream_end(st);
}

/* Opens the stream if its task has a container; one that has none yet is tried again when the task
 * changes (follow), or has nothing to tell. */
static void stream_open(struct stream *st)
{
    const struct task_entry *en = task_table_find(&st->rl->ag->table, st->task_id);
    const Skep__LogSubscription *m = st->sub->m;
    struct log_options o = { .follow = m->follow,
                             .no_stdout = m->no_stdout,
                             .no_stderr = m->no_stderr,
                             .details = m->details,
                             .tail = m->tail,
                             .since_ns = m->since };

    if (st->log != NULL || st->ended)
        return;
    if (en == NULL || en->task.container.id[0] == '\0' ||
        en->task.state < SKEP__TASK_STATE__TASK_STARTING) {
        if (!m->follow)
            stream_end(st);
        return;
    }
    if (st->rl->stream_count >= RELAY_STREAMS_MAX) {
        plain_format(st->sub->error, sizeof(st->sub->error),
                     "node reads %d logs already, its limit", RELAY_STREAMS_MAX);
        stream_end(st);
        return;
    }
    o.container_id = en->task.container.id;
    o.tty = en->assignment != NULL && en->assignment->spec != NULL &&
            en->assignment->spec->task != NULL && en->assignment->spec->task->container != NULL &&
            en->assignment->spec->task->container->tty;
    task_table_log_span(&st->rl->ag->table, en, &o.since_ns, &o.until_ns);
    o.since_ns = MAX(o.since_ns, m->since);
    o.follow = o.follow && o.until_ns == 0;
    if (m->until != 0 && (o.until_ns == 0 || m->until < o.until_ns))
        o.until_ns = m->until;
    if (m->tail > 0 && (m->until != 0 || m->contains[0] != '\0'))
        o.tail = -1; /* the engine would count lines that do not pass; the client cuts */
    st->served = (struct piece){ .container = piece_key(o.container_id),
                                 .first_ns = o.tail < 0 ? INT64_MAX : en->task.inherited_at_ns,
                                 .last_ns = o.until_ns != 0 ? o.until_ns : INT64_MAX };
    if (st->last_ns != 0) { /* after a break: only what came since */
        o.tail = -1;
        o.since_ns = st->last_ns + 1;
    }
    st->log = log_stream_start(st->rl->ag->engine, &o, on_line, on_end, st);
    if (st->log == NULL) {
        reopen_later(st);
        return;
    }
    st->rl->stream_count++;
    if (st->sub->paused)
        log_stream_pause(st->log);
}

static void stream_free(struct stream *st)
{
    loop_timer_cancel(st->rl->ag->loop, &st->reopen);
    if (st->log != NULL) {
        log_stream_free(st->log);
        st->rl->stream_count--;
    }
    free(st);
}

static bool streams_ended(const struct subscription *s)
{
    for (const struct stream *st = s->streams; st != NULL; st = st->next)
        if (!st->ended)
            return false;
    return s->requests == NULL;
}

/* ---- kept logs ---- */

static void kept_drop(struct subscription *s)
{
    loop_timer_cancel(s->rl->ag->loop, &s->kept_timer);
    if (s->reading != NULL)
        job_abandon(TAKE_PTR(s->reading), 0, kept_reader_free);
    else if (s->kept != NULL)
        kept_reader_free(s->kept);
    s->kept = NULL;
    s->kept_ended = true;
}

static void kept_give_up(void *ctx, uint64_t now_ms)
{
    struct subscription *s = ctx;

    (void)now_ms;
    kept_drop(s);
    plain_format(s->error, sizeof(s->error),
                 "the kept logs cannot be reached; check the disk of %s",
                 s->rl->ag->keeper->shelf->folder);
    s->error_sending = false;
    subscription_plan(s, 0);
}

static void kept_yielded(void *ctx)
{
    struct kept_reader *r = ctx;
    struct subscription *s = r->owner;

    s->reading = NULL;
    s->kept_ended = r->ended;
    loop_timer_cancel(s->rl->ag->loop, &s->kept_timer);
    for (; r->lines != NULL; r->lines = r->lines->next)
        lines_add(s, r->lines);
    if (r->ended && r->error.code != 0) {
        plain_format(s->error, sizeof(s->error), "%s", r->error.message);
        utf8_clean(s->error);
        s->error_sending = false;
    }
    if (!loop_timer_armed(&s->flush))
        subscription_plan(s, 0);
}

static void kept_add_live(struct kept_reader *r, struct piece p)
{
    if (r->m->kept->erase && (p.origin == NULL || !piece_is_selected(r->m->kept, p.origin)))
        return;
    if (p.origin != NULL)
        p.origin = (Skep__LogOrigin *)message_clone_arena(&r->arena, &p.origin->base);
    LIST_ADD(&r->arena, r->live_count, r->live, arena_dup(&r->arena, &p, sizeof(p)));
}

static struct kept_reader *kept_new(struct subscription *s)
{
    const struct agent *ag = s->rl->ag;
    struct kept_reader *r = xcalloc(1, sizeof(*r));

    r->owner = s;
    r->shelf = log_shelf_share(ag->keeper->shelf);
    r->m = (Skep__LogSubscription *)message_clone_arena(&r->arena, &s->m->base);
    for (const struct stream *st = s->streams; st != NULL; st = st->next) {
        const struct task_entry *en = task_table_find(&s->rl->ag->table, st->task_id);

        if (st->last_ns != 0)
            kept_add_live(r, st->served);
        if (s->error[0] != '\0' || en == NULL || en->assignment == NULL ||
            !task_can_be_checked(&en->task))
            continue;
        struct log_copy *c = ARENA_NEW(&r->arena, struct log_copy);

        c->shelf = r->shelf;
        c->socket = arena_strdup(&r->arena, ag->o.engine_socket);
        c->container_id = arena_strdup(&r->arena, en->task.container.id);
        c->span = (struct piece){ .cluster = r->shelf->cluster,
                                  .first_ns = en->task.inherited_at_ns,
                                  .origin = keeper_origin(en->assignment, &r->arena) };
        LIST_ADD(&r->arena, r->running_count, r->running, c);
    }
    if (!s->m->kept->erase)
        return r;
    for (const struct log_copy *c = ag->keeper->copies; c != NULL; c = c->next)
        kept_add_live(r, c->span);
    for (size_t i = 0; i < ag->table.count; i++) {
        const Skep__TaskAssignment *a = ag->table.entries[i]->assignment;

        if (a != NULL)
            kept_add_live(r, (struct piece){ .origin = keeper_origin(a, &r->arena) });
    }
    return r;
}

/* The containers of a removed service go on writing while they stop. */
static bool erases_too_soon(const struct subscription *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct task_table *t = &s->rl->ag->table;

    for (size_t i = 0; s->m->kept->erase && s->m->until != 0 && i < t->count; i++) {
        const struct task_entry *en = t->entries[i];

        if (en->assignment != NULL && !task_is_terminal(en->task.state) &&
            piece_is_selected(s->m->kept, keeper_origin(en->assignment, &a)))
            return true;
    }
    return false;
}

/* Tells whether the answer depends on a copy, which it hurries, or on tasks not yet known. */
static bool kept_is_early(const struct subscription *s)
{
    for (struct log_copy *c = s->rl->ag->keeper->copies; c != NULL; c = c->next) {
        const Skep__LogOrigin *o = c->span.origin;
        const struct stream *st = o != NULL ? stream_find(s, o->task_id) : NULL;

        if (o == NULL || (!s->m->kept->erase && piece_is_selected(s->m->kept, o) &&
                          (st == NULL || st->served.last_ns == 0))) {
            keeper_hurry(c);
            return true;
        }
    }
    return !s->rl->ag->table.complete || erases_too_soon(s);
}

static void kept_read_on(struct subscription *s)
{
    struct loop *loop = s->rl->ag->loop;

    s->kept_ended |= s->m->kept == NULL || s->m->follow;
    if (s->kept_ended || s->reading != NULL || s->bytes > RELAY_BUFFER_BYTES_MAX ||
        !streams_ended(s))
        return;
    if (s->kept == NULL && kept_is_early(s)) {
        s->waited_ms += RELAY_GATHER_MS;
        subscription_plan(s, RELAY_GATHER_MS);
        if (s->waited_ms < RELAY_COPIES_MS)
            return;
        plain_format(s->error, sizeof(s->error), "%s",
                     erases_too_soon(s) ? "a container is still stopping"
                                        : "some logs are still being copied; try again");
    }
    if (s->kept == NULL)
        s->kept = kept_new(s);
    if (++s->kept->shelf->readers <= RELAY_SUBSCRIPTIONS_MAX)
        s->reading = job_launch(loop, kept_reader_run, kept_yielded, s->kept, NULL);
    if (s->reading == NULL)
        s->kept->shelf->readers--;
    loop_timer_set(loop, &s->kept_timer, s->reading != NULL ? loop_now_ms(loop) + RELAY_DISK_MS : 0,
                   kept_give_up, s);
}

/* ---- publishing ---- */

static bool all_ended(const struct subscription *s)
{
    return streams_ended(s) && s->kept_ended;
}

/* Nothing more is read for it; it stays listed until the managers drop it. */
static void subscription_finish(struct subscription *s)
{
    struct stream *st;

    s->finished = true;
    request_reader_free(TAKE_PTR(s->requests));
    kept_drop(s);
    lines_drop(s, SIZE_MAX);
    free(TAKE_PTR(s->origin));
    while ((st = s->streams) != NULL) {
        s->streams = st->next;
        stream_free(st);
    }
}

static void published(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct subscription *s = ctx;
    Skep__LogPublishResponse *m = NULL;
    size_t sent = s->sending;
    uint32_t wait_ms;

    (void)e;
    s->sending = SIZE_MAX;
    if (s->dropped) {
        subscription_unlink(s);
        subscription_free(s);
        return;
    }
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__log_publish_response__descriptor,
                        (ProtobufCMessage **)&m, NULL);
    if (rc < 0) {
        subscription_plan(s, backoff_ms(s->retries++, RELAY_RETRY_MS, RELAY_RETRY_MS_MAX));
        return;
    }
    s->retries = 0;
    lines_drop(s, sent);
    if (s->error_sending)
        s->error[0] = '\0';
    wait_ms = MIN(m->pause_ms, (uint32_t)60000);
    s->held = wait_ms > 0;
    if (m->stop || (s->first == NULL && !s->m->follow && all_ended(s) && s->last_call))
        subscription_finish(s);
    message_free(&m->base);
    if (s->finished)
        return;
    if (s->bytes < RELAY_BUFFER_BYTES_MAX / 2 && wait_ms == 0)
        subscription_pause(s, false);
    /* A busy proxy always has some new requests, and each call costs the leader. */
    if (s->requests != NULL && s->m->follow && sent < RELAY_BATCH_ENTRIES_MAX / 10)
        wait_ms = MAX(wait_ms, (uint32_t)RELAY_REQUESTS_MS);
    subscription_plan(s, wait_ms);
}

/* The next batch; *ret_done: it is the last one. */
static size_t batch_make(struct subscription *s, struct arena *a, Skep__LogPublishRequest *req)
{
    size_t bytes = 0;
    const struct line *l = s->first;
    Skep__LogOrigin *origin = s->origin;

    req->entries = arena_array(a, RELAY_BATCH_ENTRIES_MAX, sizeof(req->entries[0]));
    for (; l != NULL && !s->held && req->n_entries < RELAY_BATCH_ENTRIES_MAX; l = l->next) {
        Skep__LogPublishEntry *en;

        bytes += line_bytes(l) + (l->origin != NULL ? message_measure(&l->origin->base).packed : 0);
        if (bytes > RELAY_BATCH_BYTES_MAX && req->n_entries > 0)
            break;
        en = MESSAGE_NEW(a, log_publish_entry);
        origin = l->origin != NULL ? l->origin : origin;
        bool is_kept = origin != NULL && l->task_id.s[0] == '\0';

        en->origin = is_kept && req->n_entries == 0 ? origin : l->origin;
        en->task_id = is_kept ? origin->task_id : (char *)l->task_id.s;
        en->service_id = (char *)l->service_id.s;
        en->timestamp = l->timestamp_ns;
        en->is_stderr = l->is_stderr;
        en->data = (ProtobufCBinaryData){ l->size, (uint8_t *)l->data };
        en->details = (char *)l->data + l->size;
        req->entries[req->n_entries++] = en;
    }
    req->done = l == NULL && !s->m->follow && all_ended(s);
    if (req->done && s->kept != NULL) {
        req->kept = s->kept->notes;
        req->n_kept = s->kept->note_count;
    }
    return req->n_entries;
}

static void flush_fired(void *ctx, uint64_t now_ms)
{
    struct subscription *s = ctx;
    Skep__LogPublishRequest m = SKEP__LOG_PUBLISH_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_LOG_PUBLISH,
                             .body = &m.base,
                             .deadline_ms = RELAY_CALL_MS };
    struct arena a = { 0 };

    (void)now_ms;
    if (s->finished || s->sending != SIZE_MAX)
        return;
    m.session_id = link_session_id(s->rl->ag->link);
    m.subscription_id = s->m->id;
    lines_add_requests(s, &a);
    kept_read_on(s);
    s->sending = batch_make(s, &a, &m);
    s->error_sending = s->error[0] != '\0';
    m.error = s->error;
    s->last_call = m.done;
    if (s->first == NULL && !m.done && !s->error_sending) {
        s->sending = SIZE_MAX;
        subscription_pause(s, false);
        if (s->requests != NULL)
            subscription_plan(s, RELAY_REQUESTS_MS);
    } else if (link_call(s->rl->ag->link, &r, published, s, NULL) < 0) {
        s->sending = SIZE_MAX;
        subscription_plan(s, backoff_ms(s->retries++, RELAY_RETRY_MS, RELAY_RETRY_MS_MAX));
    }
    arena_deinit(&a);
}

static void subscription_plan(struct subscription *s, uint64_t in_ms)
{
    loop_timer_set(s->rl->ag->loop, &s->flush, loop_now_ms(s->rl->ag->loop) + in_ms, flush_fired,
                   s);
}

/* ---- subscriptions ---- */

static struct stream *stream_find(const struct subscription *s, const char *task_id)
{
    struct stream *st = s->streams;

    while (st != NULL && strcmp(st->task_id, task_id) != 0)
        st = st->next;
    return st;
}

/* Frees the closed streams of removed tasks. A service may get new tasks for as long as it is
 * followed. */
static void subscription_prune(struct subscription *s)
{
    for (struct stream **at = &s->streams; *at != NULL;) {
        struct stream *st = *at;

        if (st->log != NULL || text_list_has(s->m->task_ids, s->m->n_task_ids, st->task_id)) {
            at = &st->next;
        } else {
            *at = st->next;
            stream_free(st);
        }
    }
}

/* Streams for tasks that are new in it. Ids are checked: they go into a path. */
static void subscription_extend(struct subscription *s)
{
    for (size_t i = 0; i < s->m->n_task_ids; i++) {
        const char *id = s->m->task_ids[i];
        struct stream *st;

        if (!id_valid(id) || stream_find(s, id) != NULL)
            continue;
        st = xcalloc(1, sizeof(*st));
        st->sub = s;
        st->rl = s->rl;
        memcpy(st->task_id, id, sizeof(st->task_id));
        st->next = s->streams;
        s->streams = st;
        stream_open(st);
    }
    if (s->retries == 0)
        subscription_plan(s, 0); /* one without streams is done at once */
}

static void subscription_free(struct subscription *s)
{
    loop_timer_cancel(s->rl->ag->loop, &s->flush);
    subscription_finish(s);
    s->rl->subscription_count--;
    free(s->m);
    free(s);
}

static void subscription_unlink(struct subscription *s)
{
    struct subscription **at = &s->rl->subscriptions;

    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
}

static struct subscription *subscription_find(struct relay *rl, const char *id)
{
    struct subscription *s = rl->subscriptions;

    while (s != NULL && (s->dropped || strcmp(s->m->id, id) != 0))
        s = s->next;
    return s;
}

static bool is_listed(const Skep__LogSubscriptionsResponse *resp, const char *id)
{
    for (size_t i = 0; i < resp->n_subscriptions; i++)
        if (strcmp(resp->subscriptions[i]->id, id) == 0)
            return true;
    return false;
}

static void subscription_add(struct relay *rl, const Skep__LogSubscription *m)
{
    struct subscription *s = subscription_find(rl, m->id);

    if (s != NULL && s->finished)
        return;
    if (s == NULL) {
        if (rl->subscription_count >= RELAY_SUBSCRIPTIONS_MAX) {
            if (!rl->told_full)
                log_warn("logs.limit", "subscriptions=%d next=ignore_more",
                         RELAY_SUBSCRIPTIONS_MAX);
            rl->told_full = true;
            return;
        }
        s = xcalloc(1, sizeof(*s));
        s->rl = rl;
        s->last = &s->first;
        s->sending = SIZE_MAX;
        if (m->requests != NULL)
            s->requests = request_reader_new(rl->ag->requests, m, clock_wall_ns());
        s->next = rl->subscriptions;
        rl->subscriptions = s;
        rl->subscription_count++;
    }
    free(s->m);
    s->m = (Skep__LogSubscription *)message_clone(&m->base);
    subscription_prune(s);
    subscription_extend(s);
}

/* Drops what resp does not list (NULL: everything). One with a call in flight is the call's context
 * and goes when that has ended. */
static void relay_sweep(struct relay *rl, const Skep__LogSubscriptionsResponse *resp)
{
    struct subscription *s = rl->subscriptions, *next;

    for (; s != NULL; s = next) {
        next = s->next;
        if (resp != NULL && is_listed(resp, s->m->id))
            continue;
        s->dropped = true;
        subscription_finish(s);
        if (s->sending != SIZE_MAX)
            continue;
        subscription_unlink(s);
        subscription_free(s);
    }
}

/* Makes the subscriptions those that the managers list. */
static void relay_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp)
{
    relay_sweep(ag->relay, resp);
    for (size_t i = 0; i < resp->n_subscriptions; i++)
        subscription_add(ag->relay, resp->subscriptions[i]);
}

void relay_task_changed(struct relay *rl, const struct task_entry *en)
{
    for (struct subscription *s = rl->subscriptions; s != NULL; s = s->next) {
        struct stream *st = stream_find(s, en->id);

        if (st != NULL && st->log == NULL && !loop_timer_armed(&st->reopen))
            stream_open(st);
    }
}

/* Ends all log streams: the session is over and no manager reads them. */
static void relay_drop(struct agent *ag)
{
    relay_sweep(ag->relay, NULL);
}

static void init(struct agent *ag)
{
    struct relay *rl = xcalloc(1, sizeof(*rl));

    rl->ag = ag;
    ag->relay = rl;
    ag->requests = request_log_new(REQUEST_LOG_BYTES_MAX);
}

static void deinit(struct agent *ag)
{
    relay_drop(ag);
    free(ag->relay);
    request_log_free(ag->requests);
}

const struct agent_part agent_relay_part = {
    .init = init,
    .deinit = deinit,
    .on_subscriptions = relay_apply,
    .on_disconnect = relay_drop,
};
