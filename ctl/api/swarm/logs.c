/* Handles GET /services/{id}/logs and /tasks/{id}/logs: sends one frame per line, with the ids that
 * docker's client labels lines by. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <string.h>

#include "common/buf.h"
#include "common/text.h"
#include "ctl/api/http/api.h"
#include "ctl/client/log_details.h"
#include "ctl/client/log_reader.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/ops/task.h"

enum {
    READ_WAIT_MS = 2000, /* interval of checks that the client is still connected */
    FRAME_HEAD_BYTES = 8,
    PENDING_BYTES_MAX = 16 << 20, /* the frames made from one answer of a manager */
};

struct logs {
    struct api_stream stream;
    Skep__LogsOpenRequest open; /* as asked for */
    char *id[1];                /* the service's or task's id */
    struct log_reader *reader;
    bool timestamps, framed;
    bool done;
    bool broken; /* lines are missing */
    struct buf pending;
    size_t sent; /* bytes of pending already sent */
};

/* ---- frames ---- */

static int add_frame(struct logs *l, int kind, const struct buf *line)
{
    uint32_t size = htonl((uint32_t)line->size);
    uint8_t head[FRAME_HEAD_BYTES] = { (uint8_t)kind };
    int rc = 0;

    memcpy(head + 4, &size, sizeof(size));
    if (l->framed)
        rc = buf_append(&l->pending, head, sizeof(head));
    return rc < 0 ? rc : buf_append(&l->pending, line->data, line->size);
}

static int add_message(struct logs *l, const Skep__LogMessage *m)
{
    CLEANUP_BUF struct buf line = BUF_INIT(PENDING_BYTES_MAX);
    CLEANUP_ARENA struct arena scratch = { 0 };
    char time[TEXT_TIME_MAX];
    int rc = 0;

    if (l->timestamps)
        rc = buf_printf(&line, "%.19s.%09" PRId64 "Z ", text_format_time(time, m->timestamp),
                        m->timestamp % TEXT_NS_PER_S);
    if (rc == 0 && l->open.details)
        rc = buf_printf(&line, "%s ", log_details(&scratch, m));
    if (rc == 0)
        rc = buf_append(&line, m->data.data, m->data.len);
    if (rc == 0)
        rc = buf_append(&line, "\n", 1);
    return rc < 0 ? rc : add_frame(l, m->is_stderr ? 2 : 1, &line);
}

/* Reads the next lines from the manager. Reports a missing node only at the end, as dockerd does:
 * docker's client exits at the first error. */
static int read_some(struct logs *l, struct err *e)
{
    const Skep__LogsReadResponse *answer = NULL;
    int rc = log_reader_next(l->reader, &answer, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < answer->n_messages; i++)
        rc = add_message(l, answer->messages[i]);
    l->done = answer->done || (answer->dropped > 0 && l->open.follow);
    if (rc == 0 && l->done)
        return log_reader_check(l->reader, e);
    log_reader_pause(l->reader);
    return rc;
}

/* Ends the stream with an error frame. A terminal's stream has no frames, so it is also cut. */
static void fail(struct logs *l, int rc, const struct err *e)
{
    CLEANUP_BUF struct buf line = BUF_INIT(ERR_RELAYED_BYTES_MAX + 64);

    l->done = true;
    l->broken = true;
    if (buf_printf(&line, "Error grabbing logs: %s\n", err_message(e, rc)) == 0)
        (void)add_frame(l, 3, &line);
}

static ssize_t read_stream(struct api_stream *s, void *data, size_t size)
{
    struct logs *l = CONTAINER_OF(s, struct logs, stream);
    struct err e = { 0 };

    if (l->sent == l->pending.size) {
        buf_clear(&l->pending);
        l->sent = 0;
        if (l->done)
            return l->broken && !l->framed ? API_STREAM_BROKEN : API_STREAM_END;
        int rc = read_some(l, &e);

        if (rc < 0)
            fail(l, rc, &e);
    }
    size = MIN(size, l->pending.size - l->sent);
    if (size > 0)
        memcpy(data, l->pending.data + l->sent, size);
    l->sent += size;
    return (ssize_t)size;
}

static void free_stream(struct api_stream *s)
{
    struct logs *l = CONTAINER_OF(s, struct logs, stream);

    log_reader_free(l->reader);
    buf_deinit(&l->pending);
    free(l);
}

/* ---- the request ---- */

static int read_options(struct api_request *r, struct logs *l, struct err *e)
{
    const char *tail = api_param(r, "tail"), *since = api_param(r, "since");

    l->open.no_stdout = !api_param_true(r, "stdout");
    l->open.no_stderr = !api_param_true(r, "stderr");
    l->open.follow = api_param_true(r, "follow");
    l->timestamps = api_param_true(r, "timestamps");
    l->open.details = api_param_true(r, "details");
    l->open.tail = -1;
    if (l->open.no_stdout && l->open.no_stderr)
        return err_set(e, ERR_INVALID, "must specify at least one of 'stdout' or 'stderr'");
    if (tail[0] != '\0' && strcmp(tail, "all") != 0 &&
        text_parse_i64(tail, &l->open.tail, NULL) < 0)
        return err_set(e, ERR_INVALID, "invalid tail \"%.40s\": a number or all", tail);
    if (since[0] != '\0' && strcmp(since, "0") != 0 &&
        text_parse_time(since, &l->open.since, NULL) < 0)
        return err_set(e, ERR_INVALID, "invalid since \"%.40s\": seconds since 1970", since);
    return 0;
}

static int find_target(struct api_request *r, struct logs *l, bool *ret_tty, struct err *e)
{
    const char *name = r->names.items[0];
    bool of_task = strcmp(r->path.items[0], "tasks") == 0;
    const Skep__ServiceSpec *spec = NULL;
    Skep__Service *s = NULL;
    Skep__Task *t = NULL;
    int rc = of_task ? task_get(r->c, name, &t, e) : service_get(r->c, name, &s, e);

    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "%s %.120s not found", of_task ? "task" : "service", name);
    if (rc < 0)
        return rc;
    spec = of_task ? task_spec(r->c, t, NULL) : s->spec;
    *ret_tty = spec != NULL && spec->task != NULL && spec->task->container != NULL &&
               spec->task->container->tty;
    l->id[0] = of_task ? t->id : s->id;
    if (of_task) {
        l->open.n_task_ids = 1;
        l->open.task_ids = l->id;
    } else {
        l->open.n_service_ids = 1;
        l->open.service_ids = l->id;
    }
    return 0;
}

int api_logs(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct logs *l = xcalloc(1, sizeof(*l));
    const struct log_reader_options o = {
        .client = r->c->client, .request = &l->open, .now_ns = r->c->now_ns, .wait_ms = READ_WAIT_MS
    };
    bool tty = false;
    int rc;

    l->stream = (struct api_stream){ .read = read_stream, .free = free_stream };
    skep__logs_open_request__init(&l->open);
    buf_init(&l->pending, PENDING_BYTES_MAX);
    rc = read_options(r, l, e);
    if (rc == 0)
        rc = find_target(r, l, &tty, e);
    if (rc == 0)
        rc = log_reader_open(&o, &l->reader, e);
    if (rc < 0) {
        free_stream(&l->stream);
        return rc;
    }
    l->framed = !tty;
    a->status = 200;
    a->stream = &l->stream;
    a->type =
        tty ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream";
    return 0;
}
