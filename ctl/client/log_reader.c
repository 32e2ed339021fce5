#include "ctl/client/log_reader.h"

#include <inttypes.h>
#include <pthread.h>
#include <string.h>
#include <strings.h>

#include "common/backoff.h"
#include "common/clock.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/model/legacy_text.h"
#include "common/os.h"
#include "common/text.h"
#include "ctl/client/log_sorter.h"
#include "ctl/client/silence.h"

enum {
    LOST_RETRIES = 3,
    POSITIONS_KEPT_MIN = 256,
    PAST_POSITIONS_MIN = 16384,
    PAST_SILENCE_MS = 8000, /* then a follower goes on without the rest of the past */
    ANSWER_LINES_MAX = 500,
    ANSWER_BYTES_MAX = 1 << 20,
    OVERLAP_LINES = 1000, /* that a task may write between the past and the live subscription */
    RETRY_MS = 500,
    RETRY_MS_MAX = 2000,
    RENEW_MS = 5000, /* the leader closes a subscription after 30 s without a call */
};
/* How far the lines of different nodes may be apart when they get here. */
#define OVERLAP_NS (10 * TEXT_NS_PER_S)
/* How far a host's clock may be behind without a gap between its past and its live lines. */
#define SKEW_NS (300 * TEXT_NS_PER_S)

struct position {
    const char *task_id; /* or a service's name, for the tail of its kept logs */
    int64_t shown_ns;    /* time of the task's last line */
    int64_t resumed_ns;  /* the same, when the subscription was last opened again */
    int64_t key_ns;      /* by which that line is sorted */
    int64_t set_back_ns; /* time of the last past line, if its clock was set back; else 0 */
    int64_t waiting;     /* lines in the sorter that count for this tail */
    bool is_kept;
    bool may_skip; /* the live subscription has yet to show that it reaches back to resumed_ns */
};

struct log_reader {
    struct log_reader_options o;
    Skep__LogsOpenRequest asked; /* of the leader: first the past, then the live lines */
    char *id;                    /* of the subscription; NULL: it has to be opened again */
    uint64_t received;           /* lines of this subscription */
    struct arena arena, scratch;
    struct map positions; /* allocated in arena */
    size_t kept;          /* positions that were left when old ones were last dropped */
    int64_t since_ns;     /* where this subscription begins */
    int64_t last_ns;      /* time of the newest line; 0: none yet */
    int failures;         /* calls that failed in a row */
    uint64_t failed_ms;
    struct err missing;

    struct log_sorter *past; /* NULL: lines pass as they come */
    bool collected, handing_out, in_pieces;
    uint64_t opened_ms, heard_ms;
    int64_t live_since_ns; /* the past has all lines before this */
    int failed;            /* is returned after the lines that came before it */
    struct err failure;
    bool knows_kept;

    pthread_mutex_t lock; /* protects paused */
    pthread_cond_t resumed;
    pthread_t renewer;
    bool paused;
};

/* ---- pauses ---- */

static void renew(struct log_reader *r)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct err e = { 0 };
    Skep__LogsReadRequest body = SKEP__LOGS_READ_REQUEST__INIT;
    const struct client_request q = { .method = METHOD(LOGS_READ), .body = &body.base };

    body.renew_id = r->id;
    int rc = client_call(r->o.client, &q, &arena, NULL, &e);

    (void)rc; /* the next read tells whether the subscription is still there */
}

static void *renew_while_paused(void *ctx)
{
    struct log_reader *r = ctx;

    (void)pthread_mutex_lock(&r->lock);
    while (r->paused) {
        struct timespec until = clock_after(r->o.renew_ms != 0 ? r->o.renew_ms : RENEW_MS);

        if (os_wait_until(&r->resumed, &r->lock, &until) != 0)
            renew(r);
    }
    (void)pthread_mutex_unlock(&r->lock);
    return NULL;
}

void log_reader_pause(struct log_reader *r)
{
    if (r->paused || r->id == NULL)
        return;
    r->paused = true;
    if (pthread_create(&r->renewer, NULL, renew_while_paused, r) != 0)
        r->paused = false; /* a long pause then ends with an error */
}

void log_reader_resume(struct log_reader *r)
{
    if (!r->paused)
        return;
    (void)pthread_mutex_lock(&r->lock);
    r->paused = false;
    (void)pthread_cond_signal(&r->resumed);
    (void)pthread_mutex_unlock(&r->lock);
    (void)pthread_join(r->renewer, NULL);
}

/* ---- the subscription ---- */

static int subscribe(struct log_reader *r, const Skep__LogsOpenRequest *body, struct err *e)
{
    bool erases = body->kept != NULL && body->kept->erase;
    const struct client_request q = { .method = erases ? METHOD(LOGS_ERASE) : METHOD(LOGS_OPEN),
                                      .body = &body->base };
    ProtobufCMessage *m = NULL;
    int rc = client_call(r->o.client, &q, &r->scratch, &m, e);

    if (rc == 0)
        r->id = xstrdup(((const Skep__LogsOpenResponse *)m)->subscription_id);
    r->knows_kept = rc == 0 && ((const Skep__LogsOpenResponse *)m)->knows_kept;
    r->opened_ms = r->heard_ms = client_now_ms(r->o.client);
    r->received = 0;
    r->since_ns = body->since;
    return rc;
}

/* Goes on after the past, or at a new leader, which knows nothing of the subscription. */
static int subscribe_again(struct log_reader *r, struct err *e)
{
    Skep__LogsOpenRequest body = r->asked;
    struct position *p;
    size_t at = 0;
    uint64_t failing_ms = client_now_ms(r->o.client) - r->failed_ms;
    int rc =
        r->failures == 0
            ? 0
            : client_sleep(r->o.client, backoff_elapsed_ms(failing_ms, RETRY_MS, RETRY_MS_MAX), e);

    while ((p = map_each(&r->positions, &at)) != NULL)
        p->resumed_ns = p->shown_ns;
    /* Among old lines, what was shown says nothing of other tasks: all are asked for again. */
    if (r->past == NULL && ((body.tail >= 0 && !r->collected) || r->last_ns > r->o.now_ns)) {
        body.tail = -1;
        body.since = MAX(body.since, MAX(r->last_ns - OVERLAP_NS, r->o.now_ns));
    }
    return rc < 0 ? rc : subscribe(r, &body, e);
}

static bool selects_tasks(const Skep__LogsOpenRequest *q)
{
    return q->n_service_ids + q->n_task_ids + q->n_node_ids > 0;
}

int log_reader_open(const struct log_reader_options *o, struct log_reader **ret, struct err *e)
{
    struct log_reader *r = xcalloc(1, sizeof(*r));

    r->o = *o;
    r->asked = *o->request;
    if (o->sorted && r->asked.follow && r->asked.tail == 0 && selects_tasks(&r->asked)) {
        r->asked.kept = NULL; /* there is no past */
    } else if (o->sorted) {
        r->past = log_sorter_new();
        r->asked.follow = false;
    }
    (void)pthread_mutex_init(&r->lock, NULL);
    (void)pthread_cond_init(&r->resumed, NULL);
    int rc = subscribe(r, &r->asked, e);

    if (rc == 0 && r->past != NULL && !r->knows_kept && r->asked.tail > 0 &&
        (r->asked.until != 0 || r->asked.contains[0] != '\0')) {
        r->asked.tail = -1; /* an older leader passes on only the tail, and not these two */
        free(TAKE_PTR(r->id));
    }
    if (rc < 0)
        log_reader_free(r);
    else
        *ret = r;
    return rc;
}

void log_reader_free(struct log_reader *r)
{
    if (r == NULL)
        return;
    log_reader_resume(r);
    (void)pthread_cond_destroy(&r->resumed);
    (void)pthread_mutex_destroy(&r->lock);
    log_sorter_free(r->past);
    map_deinit(&r->positions);
    arena_deinit(&r->arena);
    arena_deinit(&r->scratch);
    free(r->id);
    free(r);
}

/* ---- reading ---- */

static bool is_of_task(const void *value, const void *key)
{
    return strcmp(((const struct position *)value)->task_id, key) == 0;
}

/* Tells whether this subscription or a later one can bring the task's last line again. */
static bool may_repeat(const struct log_reader *r, const struct position *p)
{
    if (r->past != NULL)
        return !p->is_kept || p->waiting > 0;
    if (p->resumed_ns != 0 && p->resumed_ns >= r->since_ns)
        return true;
    return r->last_ns <= r->o.now_ns || p->shown_ns >= r->last_ns - OVERLAP_NS;
}

/* A service may get new tasks for as long as it is followed. */
static void drop_old_positions(struct log_reader *r)
{
    struct arena arena = { 0 };
    struct map positions = { 0 };
    const struct position *p;
    size_t at = 0;

    while ((p = map_each(&r->positions, &at)) != NULL) {
        if (!may_repeat(r, p))
            continue;
        struct position *copy = ARENA_NEW(&arena, struct position);

        *copy = *p;
        copy->task_id = arena_strdup(&arena, p->task_id);
        map_add(&positions, hash_str(p->task_id, 0), copy);
    }
    map_deinit(&r->positions);
    arena_deinit(&r->arena);
    r->positions = positions;
    r->arena = arena;
    r->kept = positions.count;
}

static struct position *position_of(struct log_reader *r, const char *task_id)
{
    uint64_t hash = hash_str(task_id, 0);
    struct position *p = map_find(&r->positions, hash, is_of_task, task_id);

    if (p == NULL) {
        p = ARENA_NEW(&r->arena, struct position);
        *p = (struct position){ .task_id = arena_strdup(&r->arena, task_id) };
        map_add(&r->positions, hash, p);
    }
    return p;
}

static struct position *tail_of(struct log_reader *r, const Skep__LogMessage *m)
{
    return position_of(r, m->origin != NULL ? m->origin->service_name : m->task_id);
}

/* Older hosts ignore `until` and `contains`. */
static bool is_wanted(const Skep__LogsOpenRequest *q, const Skep__LogMessage *m)
{
    size_t size = strlen(q->contains);
    bool found = size == 0;

    for (size_t at = 0; !found && at + size <= m->data.len; at++)
        found = strncasecmp((const char *)m->data.data + at, q->contains, size) == 0;
    return found && (q->until == 0 || m->timestamp < q->until);
}

/* Makes the next subscription bring all that followed the past, however much that is. */
static void ask_since_past(struct log_reader *r)
{
    r->asked.tail = -1;
    r->asked.since = MAX(r->asked.since, r->live_since_ns);
    r->last_ns = 0;
    free(TAKE_PTR(r->id));
}

/* Tells whether the line is to be handed out now. */
static bool advance(struct log_reader *r, const Skep__LogMessage *m)
{
    struct position *p = position_of(r, m->task_id);

    if (p->may_skip && r->asked.tail >= 0 && m->timestamp > p->resumed_ns) {
        ask_since_past(r);
        return false;
    }
    p->may_skip = false;
    /* Requests have no task, and their reader knows where each node was. */
    if (p->resumed_ns != 0 && m->timestamp <= p->resumed_ns && r->o.request->requests == NULL) {
        if (m->timestamp == p->set_back_ns)
            p->resumed_ns = 0;
        return false;
    }
    if (m->origin == NULL)
        p->set_back_ns =
            r->past != NULL && m->timestamp < p->shown_ns - TEXT_NS_PER_S ? m->timestamp : 0;
    p->resumed_ns = 0;
    /* A key that never falls keeps a task's order when a clock was set back. But its kept lines
     * arrive after the engine's newer ones. */
    p->key_ns = p->is_kept == (m->origin != NULL) ? MAX(p->key_ns, m->timestamp) : m->timestamp;
    p->shown_ns = r->past != NULL ? MAX(p->shown_ns, m->timestamp) : m->timestamp;
    p->is_kept = m->origin != NULL;
    r->last_ns = MAX(r->last_ns, m->timestamp);
    if (!is_wanted(r->o.request, m))
        return false;
    if (r->past != NULL) {
        log_sorter_add(r->past, p->key_ns, m);
        tail_of(r, m)->waiting++;
    }
    return r->past == NULL;
}

struct log_gap log_gap(const Skep__LogsReadResponse *answer, size_t i)
{
    struct log_gap gap = { 0 };

    if (i >= answer->n_gaps) {
        gap.is_loss = legacy_log_gap(answer->warnings[i], gap.node_id.s);
        return gap;
    }
    gap.is_loss = answer->gaps[i]->task_id[0] == '\0';
    gap.node_id = id_from_str(id_valid(answer->gaps[i]->node_id) ? answer->gaps[i]->node_id : "");
    return gap;
}

static void note_missing(struct log_reader *r, Skep__LogsReadResponse *answer)
{
    r->received += answer->n_messages;
    if (answer->delivered > r->received) { /* an answer was lost on its way here */
        answer->dropped += answer->delivered - r->received;
        r->received = answer->delivered;
    }
    if (answer->dropped > 0 && r->missing.code == 0)
        (void)err_set(&r->missing, ERR_UNAVAILABLE,
                      "incomplete log stream: %" PRIu64 " lines were lost", answer->dropped);
    for (size_t i = 0; i < answer->n_warnings && r->missing.code == 0; i++) {
        if (log_gap(answer, i).is_loss)
            (void)err_set(&r->missing, ERR_UNAVAILABLE, "incomplete log stream: %.200s",
                          answer->warnings[i]);
    }
}

static int read_lines(struct log_reader *r, Skep__LogsReadResponse **ret, struct err *e)
{
    Skep__LogsReadRequest body = SKEP__LOGS_READ_REQUEST__INIT;
    const struct client_request q = { .method = METHOD(LOGS_READ),
                                      .body = &body.base,
                                      .wait_ms = r->o.wait_ms };
    ProtobufCMessage *m = NULL;
    size_t kept = 0;

    body.subscription_id = r->id;
    body.wait_ms = r->o.wait_ms;
    int rc = client_call(r->o.client, &q, &r->scratch, &m, e);

    if (rc < 0)
        return rc;
    Skep__LogsReadResponse *answer = (Skep__LogsReadResponse *)m;

    note_missing(r, answer);
    if (answer->n_messages > 0)
        r->heard_ms = client_now_ms(r->o.client);
    for (size_t i = 0; i < answer->n_messages && r->id != NULL; i++) {
        if (advance(r, answer->messages[i]))
            answer->messages[kept++] = answer->messages[i];
    }
    answer->n_messages = kept;
    if (r->positions.count >
        2 * r->kept + (r->past != NULL ? PAST_POSITIONS_MIN : POSITIONS_KEPT_MIN))
        drop_old_positions(r);
    r->failures = 0;
    *ret = answer;
    return 0;
}

/* Returns 0 if the next call may overcome the failure rc. */
static int recover(struct log_reader *r, int rc)
{
    bool lost = rc == -ERR_TIMEOUT || rc == -ERR_UNAVAILABLE;

    if (r->failures++ == 0)
        r->failed_ms = client_now_ms(r->o.client);
    if (!r->o.request->follow)
        return lost && r->failures <= LOST_RETRIES ? 0 : rc;
    if (!client_is_outage(rc) || client_now_ms(r->o.client) >= r->failed_ms + CLIENT_OUTAGE_MS)
        return rc;
    if (client_now_ms(r->o.client) >= r->failed_ms + SILENCE_MS)
        silence_break(SILENCE_MANAGERS, "");
    free(TAKE_PTR(r->id));
    if (r->past != NULL && !r->in_pieces) { /* nothing was shown, and a tail may have moved on */
        log_sorter_free(r->past);
        r->past = log_sorter_new();
        map_deinit(&r->positions);
        r->positions = (struct map){ 0 };
    }
    return 0;
}

/* ---- the sorted past ---- */

#define NOTE(r, answer, ...)                                                                       \
    LIST_ADD(&(r)->scratch, (answer)->n_notes, (answer)->notes,                                    \
             arena_printf(&(r)->scratch, __VA_ARGS__))

static void note_gaps(struct log_reader *r, Skep__LogsReadResponse *answer)
{
    char time[TEXT_TIME_MAX];

    for (size_t i = 0; i < answer->n_notes; i++)
        answer->notes[i] = arena_printf(&r->scratch, LOG_KEPT_MISSING, answer->notes[i]);
    if (r->asked.kept != NULL && !r->knows_kept)
        NOTE(r, answer, LOG_KEPT_MISSING, "the leader is older than 0.6.0");
    else if (r->asked.kept != NULL && !answer->done && r->failed == 0)
        NOTE(r, answer, LOG_KEPT_MISSING, "a host is slow, and following does not wait for it");
    for (size_t i = 0; i < answer->n_kept; i++) {
        if (answer->kept[i]->lost_until > MAX(r->asked.since, (int64_t)0))
            NOTE(r, answer,
                 "Lines of %s up to %.19sZ may be missing: they were deleted, dropped for "
                 "space, or could not be kept.",
                 answer->kept[i]->service_name,
                 text_format_time(time, answer->kept[i]->lost_until));
    }
}

static bool has_live_lines(const struct log_reader *r)
{
    const Skep__LogsOpenRequest *q = r->o.request;

    return q->follow && selects_tasks(q) && (q->until == 0 || q->until > r->o.now_ns);
}

/* Decides after each answer whether the collected lines are handed out. */
static void collect(struct log_reader *r, Skep__LogsReadResponse *answer)
{
    uint64_t now_ms = client_now_ms(r->o.client);
    bool gives_up = has_live_lines(r) && r->id != NULL && now_ms >= r->heard_ms + PAST_SILENCE_MS;
    struct err e = { 0 };

    r->handing_out = r->collected = answer->done || gives_up || r->failed < 0;
    /* This goes by the hosts' clocks too, since ours may be ahead. */
    if (answer->done && r->missing.code == 0)
        r->live_since_ns =
            MIN(r->o.now_ns, r->last_ns - (int64_t)(now_ms - r->opened_ms) * TEXT_NS_PER_MS) -
            SKEW_NS;
    if (r->collected) {
        note_gaps(r, answer);
        free(TAKE_PTR(r->id));
    } else if (log_sorter_spill(r->past, &e) < 0) {
        if (!r->in_pieces)
            NOTE(r, answer, "The lines are sorted only in pieces: %s.", e.message);
        r->handing_out = r->in_pieces = true;
    }
    answer->done = false;
}

/* Returns false if no live line can come. */
static bool go_live(struct log_reader *r)
{
    const Skep__LogsOpenRequest *q = r->o.request;
    struct position *p;

    r->asked.follow = true;
    r->asked.kept = NULL;
    r->last_ns = 0;
    for (size_t at = 0; (p = map_each(&r->positions, &at)) != NULL;) {
        p->may_skip = true;
        if (p->set_back_ns != 0)
            r->live_since_ns = MIN(r->live_since_ns, p->set_back_ns);
    }
    /* An engine finds a tail at once, but reads its whole log to find a time. */
    if (r->asked.tail >= 0 && r->asked.tail < INT32_MAX && q->contains[0] == '\0')
        r->asked.tail += OVERLAP_LINES;
    else
        ask_since_past(r);
    return has_live_lines(r);
}

static int hand_out(struct log_reader *r, Skep__LogsReadResponse *answer, struct err *e)
{
    const Skep__LogsOpenRequest *q = r->o.request;
    size_t full = arena_size(&r->scratch) + ANSWER_BYTES_MAX;
    Skep__LogMessage *m = NULL;

    if (r->id != NULL)
        renew(r); /* this is one piece, and more is to be read */
    do {
        int rc = log_sorter_take(r->past, &r->scratch, &m, e);

        if (rc < 0)
            return rc;
        if (m != NULL && (q->tail < 0 || tail_of(r, m)->waiting-- <= q->tail))
            LIST_ADD(&r->scratch, answer->n_messages, answer->messages, m);
    } while (m != NULL && answer->n_messages < ANSWER_LINES_MAX && arena_size(&r->scratch) < full);
    if (m == NULL) {
        log_sorter_free(r->past);
        r->past = r->collected ? NULL : log_sorter_new();
        r->handing_out = false;
        answer->done = r->collected && r->failed == 0 && !go_live(r);
    }
    return 0;
}

int log_reader_next(struct log_reader *r, const Skep__LogsReadResponse **ret, struct err *e)
{
    log_reader_resume(r);
    arena_reset(&r->scratch);
    Skep__LogsReadResponse *answer = MESSAGE_NEW(&r->scratch, logs_read_response);

    if (!r->handing_out && r->failed == 0) {
        int rc = r->id == NULL ? subscribe_again(r, &r->failure) : 0;

        if (rc == 0)
            rc = read_lines(r, &answer, &r->failure);
        r->failed = rc < 0 ? recover(r, rc) : 0;
        if (r->past != NULL && r->failed != -ERR_CANCELED)
            collect(r, answer);
    }
    if (!r->handing_out && r->failed < 0 && e != NULL)
        *e = r->failure;
    int rc = r->handing_out ? hand_out(r, answer, e) : r->failed;

    if (rc == 0)
        *ret = answer;
    return rc;
}

int log_reader_check(const struct log_reader *r, struct err *e)
{
    return r->missing.code == 0 ? 0 : err_set(e, ERR_UNAVAILABLE, "%s", r->missing.message);
}
