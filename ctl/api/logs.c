/* Handles GET /services/{id}/logs and /tasks/{id}/logs: sends one frame per line, with the ids that
 * docker's client labels lines by. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <string.h>

#include "common/buf.h"
#include "common/text.h"
#include "ctl/api/api.h"

enum {
    READ_WAIT_MS = 2000, /* interval of checks that the client is still connected */
    RETRY_MS = 500,
    OUTAGE_MS = 30 * 1000, /* no manager answers: give up following after this */
    FRAME_HEAD_BYTES = 8,
    PENDING_BYTES_MAX = 16 << 20, /* the frames made from one answer of a manager */
};

struct logs {
    struct api_stream stream;
    struct ctl *c;
    Skep__LogsOpenRequest open; /* as asked for */
    char *id[1];                /* the service's or task's id */
    const char *subscription;
    bool timestamps, details, framed;
    bool done;
    int64_t last_ns;      /* time of the newest line */
    uint64_t answered_ms; /* when a manager last answered */
    struct buf pending;
    size_t sent; /* bytes of pending already sent */
};

static int open_logs(struct logs *l, struct err *e)
{
    struct client_request r = {
        .method = SKEP__METHOD__METHOD_LOGS_OPEN,
        .body = &l->open.base,
        .answer = &skep__logs_open_response__descriptor,
    };
    ProtobufCMessage *m = NULL;
    int rc = ctl_call(l->c, &r, &m, e);

    if (rc == 0)
        l->subscription = ((const Skep__LogsOpenResponse *)m)->subscription_id;
    return rc;
}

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
    char time[TEXT_TIME_MAX];
    int rc = 0;

    l->last_ns = MAX(l->last_ns, m->timestamp);
    if (l->timestamps)
        rc = buf_printf(&line, "%.19s.%09" PRId64 "Z ", text_format_time(time, m->timestamp),
                        m->timestamp % TEXT_NS_PER_S);
    if (rc == 0 && l->details)
        rc = buf_printf(&line,
                        "com.docker.swarm.node.id=%s,com.docker.swarm.service.id=%s,"
                        "com.docker.swarm.task.id=%s ",
                        m->node_id, m->service_id, m->task_id);
    if (rc == 0)
        rc = buf_append(&line, m->data.data, m->data.len);
    if (rc == 0)
        rc = buf_append(&line, "\n", 1);
    return rc < 0 ? rc : add_frame(l, m->is_stderr ? 2 : 1, &line);
}

/* Reads the next log messages from the manager. Missing logs are not reported in the stream:
 * docker's client prints a frame of type 3 as an error and exits. */
static int read_some(struct logs *l, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    Skep__LogsReadRequest body = SKEP__LOGS_READ_REQUEST__INIT;
    struct client_request r = {
        .method = SKEP__METHOD__METHOD_LOGS_READ,
        .body = &body.base,
        .answer = &skep__logs_read_response__descriptor,
        .wait_ms = READ_WAIT_MS,
    };
    const Skep__LogsReadResponse *answer;
    ProtobufCMessage *m = NULL;
    int rc;

    body.subscription_id = arena_strdup(&scratch, l->subscription);
    body.wait_ms = READ_WAIT_MS;
    rc = client_call(l->c->client, &r, &scratch, &m, e);
    if (rc < 0)
        return rc;
    answer = (const Skep__LogsReadResponse *)m;
    for (size_t i = 0; rc == 0 && i < answer->n_messages; i++)
        rc = add_message(l, answer->messages[i]);
    l->done = answer->done;
    return rc;
}

/* The leader that had the subscription is gone, and the next one knows nothing of it. */
static int resume(struct logs *l, int rc, struct err *e)
{
    bool outage =
        rc == -ERR_STALE || rc == -ERR_UNAVAILABLE || rc == -ERR_NOT_LEADER || rc == -ERR_TIMEOUT;

    if (!outage || !l->open.follow || client_now_ms(l->c->client) > l->answered_ms + OUTAGE_MS)
        return rc;
    l->open.tail = -1;
    l->open.since = MAX(l->open.since, MAX(l->last_ns + 1, l->c->now_ns));
    rc = client_sleep(l->c->client, RETRY_MS, e);
    if (rc == 0)
        (void)open_logs(l, NULL); /* retried when the next read fails */
    return rc;
}

static ssize_t read_stream(struct api_stream *s, void *data, size_t size)
{
    struct logs *l = CONTAINER_OF(s, struct logs, stream);
    struct err e = { 0 };
    int rc = 0;

    if (l->sent == l->pending.size) {
        buf_clear(&l->pending);
        l->sent = 0;
        if (l->done)
            return -1;
        rc = read_some(l, &e);
        if (rc == 0)
            l->answered_ms = client_now_ms(l->c->client);
        else
            rc = resume(l, rc, &e);
    }
    if (rc < 0) {
        CLEANUP_BUF struct buf line = BUF_INIT(ERR_MESSAGE_BYTES_MAX + 64);

        l->done = true;
        if (buf_printf(&line, "Error grabbing logs: %s\n", err_message(&e, rc)) == 0)
            (void)add_frame(l, 3, &line);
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
    l->details = api_param_true(r, "details");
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
    bool tty = false;
    int rc;

    l->stream = (struct api_stream){ .read = read_stream, .free = free_stream };
    l->c = r->c;
    skep__logs_open_request__init(&l->open);
    buf_init(&l->pending, PENDING_BYTES_MAX);
    rc = read_options(r, l, e);
    if (rc == 0)
        rc = find_target(r, l, &tty, e);
    if (rc == 0)
        rc = open_logs(l, e);
    if (rc < 0) {
        free_stream(&l->stream);
        return rc;
    }
    l->framed = !tty;
    l->answered_ms = client_now_ms(r->c->client);
    a->status = 200;
    a->stream = &l->stream;
    a->type =
        tty ? "application/vnd.docker.raw-stream" : "application/vnd.docker.multiplexed-stream";
    return 0;
}
