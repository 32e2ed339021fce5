/* Streams the logs of services or tasks to the page as server-sent events. */
#include <stdatomic.h>
#include <string.h>

#include "common/text.h"
#include "ctl/ui/log_batch.h"
#include "ctl/ui/service_handlers.h"
#include "ctl/client/log_reader.h"
#include "ctl/ops/redact.h"

enum {
    STREAMS_MAX = 32, /* each takes one of the leader's subscriptions */
    IDS_MAX = 100,
    TAIL_MAX = 1000,
    READ_WAIT_MS = 2000,
    READ_PAUSE_MS = 100, /* between reads, so that a flood of lines costs a bounded time */
    EVENT_BYTES_MAX = 16 << 20,
};

struct logs {
    struct api_stream stream;
    struct client *client;
    Skep__LogsOpenRequest open;
    Skep__KeptLogSelector kept;
    char *name; /* that `kept` selects */
    struct log_reader *reader;
    struct buf pending;
    size_t sent;
    bool done;
};

static atomic_int stream_count;

static int append_text(const char *text, size_t size, void *ctx)
{
    return buf_append(ctx, text, size) < 0 ? -1 : 0;
}

/* Takes ownership of data. */
static bool add_event(struct logs *l, const char *name, json_t *data)
{
    bool added = buf_printf(&l->pending, "event: %s\ndata: ", name) == 0 &&
                 json_dump_callback(data, append_text, &l->pending, JSON_COMPACT) == 0 &&
                 buf_append_str(&l->pending, "\n\n") == 0;

    json_decref(data);
    return added;
}

/* An empty batch is sent too: the write shows whether the page is still there. */
static bool read_batch(struct logs *l)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const Skep__LogsReadResponse *answer = NULL;
    struct err e = { 0 };
    int rc = l->open.follow ? client_sleep(l->client, READ_PAUSE_MS, &e) : 0;

    if (rc == 0)
        rc = log_reader_next(l->reader, &answer, &e);
    l->done = rc < 0 || answer->done;
    if (rc == 0)
        return add_event(l, "lines", log_batch_json(answer));
    return add_event(
        l, "failed",
        json_pack("{ss}", "message",
                  redact_printable(&arena, err_message(&e, rc), ERR_MESSAGE_BYTES_MAX)));
}

static ssize_t read_stream(struct api_stream *s, void *data, size_t size)
{
    struct logs *l = CONTAINER_OF(s, struct logs, stream);

    if (l->sent == l->pending.size) {
        buf_clear(&l->pending);
        l->sent = 0;
        if (l->done)
            return API_STREAM_END;
        if (!read_batch(l))
            return API_STREAM_BROKEN;
    }
    size = MIN(size, l->pending.size - l->sent);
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
    (void)atomic_fetch_sub(&stream_count, 1);
}

static int read_options(const struct api_request *r, Skep__LogsOpenRequest *open, struct err *e)
{
    struct strings services = { 0 }, tasks = { 0 };
    uint64_t tail = 0;
    int rc = ui_param_ids(r, "services", IDS_MAX, &services, e);

    if (rc == 0)
        rc = ui_param_ids(r, "tasks", IDS_MAX, &tasks, e);
    if (rc < 0)
        return rc;
    if (text_parse_u64(api_param(r, "tail"), &tail, NULL) < 0 || tail > TAIL_MAX)
        return err_set(e, ERR_INVALID, "invalid parameter tail: give a number from 0 to %d",
                       TAIL_MAX);
    skep__logs_open_request__init(open);
    open->follow = true;
    open->contains = arena_strdup(r->c->arena, api_param(r, "search"));
    open->tail = (int64_t)tail;
    open->n_service_ids = services.count;
    open->service_ids = services.items;
    open->n_task_ids = tasks.count;
    open->task_ids = tasks.items;
    return 0;
}

static int read_time(const struct api_request *r, const char *name, int64_t *ret_ns, struct err *e)
{
    const char *text = api_param(r, name);
    uint64_t ms = 0;

    if (text[0] != '\0' && (text_parse_u64(text, &ms, NULL) < 0 || ms > INT64_MAX / TEXT_NS_PER_MS))
        return err_set(e, ERR_INVALID, "invalid parameter %s: give a time from 1970 to 2261", name);
    *ret_ns = (int64_t)ms * TEXT_NS_PER_MS;
    return 0;
}

static int read_range(const struct api_request *r, struct logs *l, struct err *e)
{
    bool of_stack = api_param(r, "stack")[0] != '\0';
    int rc = read_time(r, "since", &l->open.since, e);

    if (rc == 0)
        rc = read_time(r, "until", &l->open.until, e);
    if (rc < 0)
        return rc;
    if (l->open.until != 0 && l->open.until < l->open.since)
        return err_set(e, ERR_INVALID, "the range ends before it begins; choose a later end");
    l->name = arena_strdup(r->c->arena, api_param(r, of_stack ? "stack" : "service"));
    skep__kept_log_selector__init(&l->kept);
    l->kept.stacks = l->kept.service_names = &l->name;
    l->kept.n_stacks = of_stack;
    l->kept.n_service_names = !of_stack;
    l->kept.task_ids = l->open.task_ids;
    l->kept.n_task_ids = l->open.n_task_ids;
    l->open.kept = &l->kept;
    l->open.follow = false;
    l->open.tail = LOG_BATCH_LINES_MAX + 1; /* the extra line shows that there are more */
    return 0;
}

int ui_logs(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct logs *l = xcalloc(1, sizeof(*l));
    struct log_reader_options o = {
        .client = r->c->client, .request = &l->open, .now_ns = r->c->now_ns, .wait_ms = READ_WAIT_MS
    };
    int rc = read_options(r, &l->open, e);

    if (rc == 0 && api_param(r, "since")[0] != '\0')
        rc = read_range(r, l, e);
    o.sorted = rc == 0 && (!l->open.follow || l->open.contains[0] != '\0');
    l->stream = (struct api_stream){ .read = read_stream, .free = free_stream };
    l->client = r->c->client;
    buf_init(&l->pending, EVENT_BYTES_MAX);
    if (atomic_fetch_add(&stream_count, 1) >= STREAMS_MAX && rc == 0)
        rc = err_set(e, ERR_BUSY, "%d pages follow logs already; close one of them", STREAMS_MAX);
    if (rc == 0)
        rc = log_reader_open(&o, &l->reader, e);
    if (rc < 0) {
        free_stream(&l->stream);
        return rc;
    }
    a->status = 200;
    a->type = "text/event-stream";
    a->stream = &l->stream;
    return 0;
}
