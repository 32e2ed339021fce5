#include "ctl/client/log_reader.h"

#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "common/backoff.h"
#include "common/clock.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/text.h"

enum {
    LOST_RETRIES = 3,
    POSITIONS_KEPT_MIN = 256,
    RETRY_MS = 500,
    RETRY_MS_MAX = 2000,
    RENEW_MS = 5000, /* the leader closes a subscription after 30 s without a call */
};
/* How far the lines of different nodes may be apart when they get here. */
#define OVERLAP_NS (10 * TEXT_NS_PER_S)

struct position {
    const char *task_id;
    int64_t shown_ns;   /* time of the task's last line */
    int64_t resumed_ns; /* the same, when the subscription was last opened again */
};

struct log_reader {
    struct log_reader_options o;
    char *id;          /* of the subscription; NULL: it has to be opened again */
    uint64_t received; /* lines of this subscription */
    struct arena arena, scratch;
    struct map positions; /* allocated in arena */
    size_t kept;          /* positions that were left when old ones were last dropped */
    int64_t since_ns;     /* where this subscription begins */
    int64_t last_ns;      /* time of the newest line; 0: none yet */
    int failures;         /* calls that failed in a row */
    uint64_t failed_ms;
    struct err missing;
    Skep__LogsReadResponse nothing;

    pthread_mutex_t lock; /* protects paused */
    pthread_cond_t resumed;
    pthread_t renewer;
    bool paused;
};

/* ---- pauses ---- */

static void *renew_while_paused(void *ctx)
{
    struct log_reader *r = ctx;
    Skep__LogsReadRequest body = SKEP__LOGS_READ_REQUEST__INIT;
    const struct client_request q = { .method = METHOD(LOGS_READ), .body = &body.base };

    body.renew_id = r->id;
    (void)pthread_mutex_lock(&r->lock);
    while (r->paused) {
        CLEANUP_ARENA struct arena arena = { 0 };
        struct timespec until = clock_after(r->o.renew_ms != 0 ? r->o.renew_ms : RENEW_MS);
        struct err e = { 0 };

        if (pthread_cond_clockwait(&r->resumed, &r->lock, CLOCK_MONOTONIC, &until) == 0)
            continue;
        int rc = client_call(r->o.client, &q, &arena, NULL, &e);

        (void)rc; /* the next read tells whether the subscription is still there */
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
    const struct client_request q = { .method = METHOD(LOGS_OPEN), .body = &body->base };
    ProtobufCMessage *m = NULL;
    int rc = client_call(r->o.client, &q, &r->scratch, &m, e);

    if (rc == 0)
        r->id = xstrdup(((const Skep__LogsOpenResponse *)m)->subscription_id);
    r->received = 0;
    r->since_ns = body->since;
    return rc;
}

/* The leader that had the subscription is gone, and the next one knows nothing of it. */
static int subscribe_again(struct log_reader *r, struct err *e)
{
    Skep__LogsOpenRequest body = *r->o.request;
    struct position *p;
    size_t at = 0;
    uint64_t failing_ms = client_now_ms(r->o.client) - r->failed_ms;
    int rc = client_sleep(r->o.client, backoff_elapsed_ms(failing_ms, RETRY_MS, RETRY_MS_MAX), e);

    while ((p = map_each(&r->positions, &at)) != NULL)
        p->resumed_ns = p->shown_ns;
    /* Among old lines, what was shown says nothing of other tasks: all are asked for again. */
    if (body.tail >= 0 || r->last_ns > r->o.now_ns) {
        body.tail = -1;
        body.since = MAX(body.since, MAX(r->last_ns - OVERLAP_NS, r->o.now_ns));
    }
    return rc < 0 ? rc : subscribe(r, &body, e);
}

int log_reader_open(const struct log_reader_options *o, struct log_reader **ret, struct err *e)
{
    struct log_reader *r = xcalloc(1, sizeof(*r));

    r->o = *o;
    skep__logs_read_response__init(&r->nothing);
    (void)pthread_mutex_init(&r->lock, NULL);
    (void)pthread_cond_init(&r->resumed, NULL);
    int rc = subscribe(r, o->request, e);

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

/* Returns false for a line that was shown before the subscription was opened again. */
static bool advance(struct log_reader *r, const Skep__LogMessage *m)
{
    uint64_t hash = hash_str(m->task_id, 0);
    struct position *p = map_find(&r->positions, hash, is_of_task, m->task_id);

    if (p == NULL) {
        p = ARENA_NEW(&r->arena, struct position);
        *p = (struct position){ .task_id = arena_strdup(&r->arena, m->task_id) };
        map_add(&r->positions, hash, p);
    }
    /* Requests have no task, and their reader knows where each node was. */
    if (p->resumed_ns != 0 && m->timestamp <= p->resumed_ns && r->o.request->requests == NULL)
        return false;
    p->shown_ns = m->timestamp;
    r->last_ns = MAX(r->last_ns, m->timestamp);
    return true;
}

/* Warnings have no codes. One about a task says that it has no node yet, and so no lines either. */
bool log_warning_is_loss(const char *warning)
{
    return strncmp(warning, "task ", strlen("task ")) != 0;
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
        if (log_warning_is_loss(answer->warnings[i]))
            (void)err_set(&r->missing, ERR_UNAVAILABLE, "incomplete log stream: %.200s",
                          answer->warnings[i]);
    }
}

static int read_lines(struct log_reader *r, const Skep__LogsReadResponse **ret, struct err *e)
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
    for (size_t i = 0; i < answer->n_messages; i++) {
        if (advance(r, answer->messages[i]))
            answer->messages[kept++] = answer->messages[i];
    }
    answer->n_messages = kept;
    if (r->positions.count > 2 * r->kept + POSITIONS_KEPT_MIN)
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
    free(TAKE_PTR(r->id));
    return 0;
}

int log_reader_next(struct log_reader *r, const Skep__LogsReadResponse **ret, struct err *e)
{
    log_reader_resume(r);
    arena_reset(&r->scratch);
    int rc = r->id == NULL ? subscribe_again(r, e) : 0;

    if (rc == 0)
        rc = read_lines(r, ret, e);
    if (rc < 0 && (rc = recover(r, rc)) == 0)
        *ret = &r->nothing;
    return rc;
}

int log_reader_check(const struct log_reader *r, struct err *e)
{
    return r->missing.code == 0 ? 0 : err_set(e, ERR_UNAVAILABLE, "%s", r->missing.message);
}
