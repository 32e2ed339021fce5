#include "agentd/logs/copy.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "agentd/engine/docker/json.h"
#include "agentd/tasks/core/container.h"
#include "common/bytes.h"
#include "common/clock.h"
#include "common/linux/engine_client.h"
#include "common/model/compose_rules.h"
#include "common/model/task_name.h"
#include "common/thread.h"

enum { TAIL_LINES = 1000 * 1000, TAIL_LINES_FIRST = 1000, SMALL_BYTES = 64 << 10, CHECK_S = 3 };

/* Large logs take turns once their streams are open, which bounds memory and the engine's load. */
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

struct run {
    struct log_copy *c;
    struct job *job;
    struct piece span, piece;
    struct log_demux demux;
    struct buf lines;
    size_t tail, seen;
    int64_t oldest_ns, newest_ns; /* of the engine's answer */
    bool tty, only_looks, has_turn, marked, reader_waits;
};

static bool is_canceled(void *ctx)
{
    const struct run *r = ctx;

    return r->span.cluster != r->c->shelf->cluster || job_is_canceled(job_cancel_fd(r->job), 0);
}

static void mark(struct run *r, enum piece_kind kind, int64_t until_ns)
{
    struct piece p = r->span;

    p.last_ns = MIN(until_ns, clock_wall_ns());
    log_shelf_lock(r->c->shelf);
    (void)log_shelf_mark(r->c->shelf, kind, p, NULL);
    log_shelf_unlock(r->c->shelf);
}

static void flush(struct run *r)
{
    r->piece.size = (uint32_t)r->lines.size;
    if (r->lines.size > 0)
        (void)log_shelf_add(r->c->shelf, &r->piece, r->lines.data, &r->c->error);
    buf_clear(&r->lines);
}

static void on_line(void *ctx, const struct log_line *l)
{
    struct run *r = ctx;
    size_t details = strlen(l->details) + 1, size = PIECE_LINE_HEAD_BYTES + l->size + details;

    if (r->demux.stream == 3) /* it carries the engine's own errors */
        (void)err_set(&r->c->error, ERR_IO, "%.*s", (int)l->size, l->data);
    if (r->seen == 0)
        r->oldest_ns = l->timestamp_ns;
    r->seen += 1 + l->size / (16 << 10); /* the engine counts the parts of a long line */
    r->newest_ns = MAX(r->newest_ns, l->timestamp_ns);
    if (r->only_looks)
        return;
    r->c->is_open = true;
    if (l->timestamp_ns < r->span.first_ns || l->timestamp_ns > r->span.last_ns)
        return;
    if (!r->marked)
        mark(r, PIECE_UNFINISHED, r->span.last_ns);
    r->marked = true;
    if (!r->has_turn && r->lines.size > SMALL_BYTES)
        r->has_turn = pthread_mutex_lock(&turn) == 0;
    if (r->lines.size + size > MIN(r->lines.size_max, r->c->shelf->bytes_max / 16))
        flush(r);
    if (r->c->error.code != 0)
        return;
    if (r->lines.size == 0) {
        r->piece = r->span;
        r->piece.first_ns = r->piece.last_ns = l->timestamp_ns;
    }
    uint8_t *at = buf_reserve(&r->lines, size);

    put_u64(at, (uint64_t)l->timestamp_ns);
    put_u32(at + 8, (uint32_t)l->size);
    put_u32(at + 12, (uint32_t)details);
    at[16] = l->is_stderr;
    memcpy(mempcpy(at + PIECE_LINE_HEAD_BYTES, l->data, l->size), l->details, details);
    buf_commit(&r->lines, size);
    r->piece.first_ns = MIN(r->piece.first_ns, l->timestamp_ns);
    r->piece.last_ns = MAX(r->piece.last_ns, l->timestamp_ns);
}

static int on_data(void *ctx, const char *data, size_t size, struct err *e)
{
    struct run *r = ctx;

    if (log_demux_feed(&r->demux, data, size) < 0)
        return err_set(e, ERR_PROTO, "the Docker Engine sent an invalid log");
    return -(int)e->code;
}

/* Reads the log if a tail is set, and else inspects the container. */
static int ask(struct run *r, struct buf *answer)
{
    CLEANUP_FREE char *path =
        r->tail == 0
            ? xasprintf("/containers/%s/json", r->c->container_id)
            : xasprintf("/containers/%s/logs?timestamps=1&stdout=1&stderr=1&details=1&tail=%zu",
                        r->c->container_id, r->tail);
    const struct engine_client_request q = { .socket = r->c->socket,
                                             .method = "GET",
                                             .path = path,
                                             .consume = r->tail > 0 ? on_data : NULL,
                                             .ctx = r,
                                             .answer = answer,
                                             .silence_s = r->reader_waits ? CHECK_S
                                                                          : LOGS_IDLE_MS_MAX / 1000,
                                             .is_canceled = is_canceled,
                                             .owner = r };

    r->seen = 0;
    r->oldest_ns = r->newest_ns = 0;
    r->c->error = (struct err){ 0 };
    buf_clear(answer);
    log_demux_init(&r->demux, r->tty, on_line, r);
    r->demux.details = true;
    int status = engine_client_call(&q, &r->c->error);

    if (status == 200)
        log_demux_end(&r->demux);
    log_demux_deinit(&r->demux);
    flush(r);
    return status;
}

static Skep__LogOrigin *origin_of_labels(const json_t *container, Skep__LogOrigin *o)
{
    const json_t *labels = docker_json_get(docker_json_get(container, "Config"), "Labels");
    const char *name = docker_json_str(labels, LABEL_TASK_NAME), *dot = strrchr(name, '.');
    const char *heir = task_name_heir(docker_json_str(container, "Name"), name);
    const char *slot = dot != NULL ? memrchr(name, '.', (size_t)(dot - name)) : NULL;

    o->task_id = (char *)(heir != NULL ? heir : docker_json_str(labels, LABEL_TASK_ID));
    o->service_id = (char *)docker_json_str(labels, "com.docker.swarm.service.id");
    o->service_name = (char *)docker_json_str(labels, "com.docker.swarm.service.name");
    o->stack = (char *)docker_json_str(labels, STACK_LABEL);
    o->short_name = (char *)docker_json_str(labels, PROJECT_LABEL_SERVICE);
    o->slot = slot != NULL && dot - slot < ID_CHARS ? strtoull(slot + 1, NULL, 10) : 0;
    o->one_off = strcmp(docker_json_str(labels, COMPOSE_LABEL_ONE_OFF), "True") == 0;
    if (docker_json_get(labels, KEPT_NEVER_LABEL) != NULL)
        return NULL;
    return id_valid(o->task_id) && id_valid(o->service_id) ? o : NULL;
}

/* Moves the start of the span past all that is kept already, was erased, or is too old. */
static void skip_known(struct log_shelf *s, struct piece *span)
{
    log_shelf_lock(s);
    const struct piece *erased = log_shelf_find(s, PIECE_ERASED, span->origin);

    span->first_ns = MAX(span->first_ns, clock_wall_ns() - KEPT_AGE_NS_MAX);
    for (size_t i = 0; i < s->count; i++) {
        const struct piece *p = &s->pieces[i];

        if (p == erased || (p->kind == PIECE_LINES && p->container == span->container &&
                            p->first_ns <= span->last_ns))
            span->first_ns = MAX(span->first_ns, p->last_ns + 1);
    }
    log_shelf_unlock(s);
}

/* No answer of the engine tells of a rotation. Once it has all its files, it drops the oldest. */
static void mark_rotation(struct run *r, const json_t *container)
{
    const json_t *log = docker_json_get(docker_json_get(container, "HostConfig"), "LogConfig");
    const json_t *options = docker_json_get(log, "Config");
    CLEANUP_FREE char *oldest =
        xasprintf("%s.%lu", docker_json_str(container, "LogPath"),
                  strtoul(docker_json_str(options, "max-file"), NULL, 10) - 1);
    struct statx s;

    if (oldest[0] != '/' || statx(AT_FDCWD, oldest, 0, STATX_BTIME | STATX_MTIME, &s) < 0)
        return;
    const struct statx_timestamp t = (s.stx_mask & STATX_BTIME) != 0 ? s.stx_btime : s.stx_mtime;
    const int64_t begins_ns = t.tv_sec * TEXT_NS_PER_S + t.tv_nsec;

    if (begins_ns > r->span.first_ns)
        mark(r, PIECE_LOST, begins_ns);
}

bool log_copy_check_rotation(struct log_copy *c, struct job *job)
{
    struct run r = { .c = c, .job = job, .span = c->span, .reader_waits = true };
    CLEANUP_BUF struct buf answer = BUF_INIT(8 * (size_t)ENGINE_BODY_BYTES_MAX);
    int status = ask(&r, &answer);
    json_auto_t *container = docker_json_parse(buf_str(&answer), answer.size, NULL);

    mark_rotation(&r, container);
    return status > 0;
}

static int copy_lines(struct run *r, struct buf *answer)
{
    r->only_looks = true;
    r->tail = 1;
    (void)ask(r, answer);
    int64_t end_ns = MIN(r->newest_ns, r->span.last_ns);

    /* The engine decodes all of a tail, and a container in a crash loop adds only a few lines. */
    r->tail = TAIL_LINES_FIRST;
    (void)ask(r, answer);
    r->tail *= 2; /* an heir may be adding lines */
    if (r->oldest_ns == 0 || r->oldest_ns >= r->span.first_ns)
        r->tail = TAIL_LINES;
    r->only_looks = false;
    int status = ask(r, answer);

    if (r->seen >= r->tail && r->oldest_ns > r->span.first_ns)
        mark(r, PIECE_LOST, r->oldest_ns - 1);
    /* An engine may stop where a power cut has damaged its file. A shorter tail begins later. */
    while ((status == 200 || r->demux.stream == 3) && r->newest_ns < end_ns && r->tail > 1) {
        r->span.first_ns = MAX(r->span.first_ns, r->newest_ns + 1);
        r->tail = r->tail * 2 / 3;
        status = ask(r, answer);
        if (r->oldest_ns > r->span.first_ns)
            mark(r, PIECE_LOST, r->oldest_ns - 1);
    }
    return status;
}

static void finish(struct run *r, int status)
{
    struct log_copy *c = r->c;

    if (status == 501 || (status == 404 && !c->existed)) /* 501: the driver cannot be read */
        return;
    if (status >= 300)
        (void)err_set(&c->error, ERR_IO, "the Docker Engine answered with status %d", status);
    if (c->error.code != 0) {
        mark(r, PIECE_UNFINISHED, r->span.last_ns);
        return;
    }
    log_shelf_lock(c->shelf);
    struct piece *unfinished = log_shelf_find(c->shelf, PIECE_UNFINISHED, r->span.origin);

    if (unfinished != NULL)
        (void)log_shelf_remove(c->shelf, unfinished, NULL);
    log_shelf_unlock(c->shelf);
}

void log_copy_run(void *copy, struct job *job)
{
    struct log_copy *c = copy;
    struct run r = { .c = c, .job = job, .span = c->span, .lines = BUF_INIT(PIECE_BODY_BYTES_MAX) };
    CLEANUP_BUF struct buf answer = BUF_INIT(8 * (size_t)ENGINE_BODY_BYTES_MAX);
    Skep__LogOrigin labelled = SKEP__LOG_ORIGIN__INIT;

    thread_drop_priority();
    int status = ask(&r, &answer);
    json_auto_t *container = docker_json_parse(buf_str(&answer), answer.size, NULL);
    const json_t *config = docker_json_get(container, "Config");
    const char *cluster = docker_json_str(docker_json_get(config, "Labels"), LABEL_CLUSTER);

    if (r.span.origin == NULL && piece_key(cluster) == r.span.cluster)
        r.span.origin = origin_of_labels(container, &labelled);
    if (r.span.origin == NULL || piece_encode(&r.span, (uint8_t[PIECE_HEAD_BYTES_MAX]){ 0 }) == 0)
        return;
    r.tty = json_is_true(docker_json_get(config, "Tty"));
    skip_known(c->shelf, &r.span);
    mark_rotation(&r, container);
    if (status == 200)
        status = copy_lines(&r, &answer);
    if (r.has_turn)
        (void)pthread_mutex_unlock(&turn);
    buf_deinit(&r.lines);
    finish(&r, status);
}
