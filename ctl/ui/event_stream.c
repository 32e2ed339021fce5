#include "ctl/ui/event_stream.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "ctl/ops/redact.h"

enum {
    WAIT_MS = 5000, /* also the interval of checks that the page is still open */
    TEXT_WIDTH = 400,
};

struct event_stream {
    struct api_stream stream;
    struct client *client;
    uint64_t version; /* of the store at the last answer; 0 before the first */
    char *message;
    size_t size, sent;
};

static json_t *event_row(struct arena *a, const Skep__Event *event)
{
    json_t *attributes = json_object();
    const char *id = redact_printable(a, event->actor_id, TEXT_WIDTH);
    const char *key =
        arena_printf(a, "%" PRId64 " %s %s %s", event->time_ns, event->type, event->action, id);

    for (size_t i = 0; i < event->n_attributes; i++)
        (void)json_object_set_new(
            attributes, event->attributes[i]->key,
            json_string(redact_printable(a, event->attributes[i]->value, TEXT_WIDTH)));
    return json_pack("{sssIssssssso}", "key", key, "time",
                     (json_int_t)(event->time_ns / TEXT_NS_PER_MS), "type", event->type, "action",
                     event->action, "id", id, "attributes", attributes);
}

static void set_message(struct event_stream *s, struct arena *a, const Skep__EventsResponse *answer)
{
    json_t *rows = json_array();

    for (size_t i = answer->n_events - MIN(answer->n_events, (size_t)UI_EVENTS_MAX);
         i < answer->n_events; i++)
        (void)json_array_append_new(rows, event_row(a, answer->events[i]));
    json_t *o = json_pack("{sbso}", "missed", s->version != 0 && answer->missed, "events", rows);
    CLEANUP_FREE char *data = json_dumps(o, JSON_COMPACT);

    json_decref(o);
    free(s->message);
    s->message = xstrdup(data != NULL ? arena_printf(a, "event: events\ndata: %s\n\n", data) : "");
    s->size = strlen(s->message);
    s->sent = 0;
}

static int ask(struct event_stream *s, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    Skep__EventsRequest body = SKEP__EVENTS_REQUEST__INIT;
    const struct client_request r = { .method = METHOD(EVENTS),
                                      .body = &body.base,
                                      .wait_ms = s->version != 0 ? WAIT_MS : 0 };
    ProtobufCMessage *m = NULL;

    body.explained = true;
    body.since = s->version;
    body.since_ns = 1; /* starts at the oldest known event */
    body.wait_ms = r.wait_ms;
    int rc = client_call(s->client, &r, &scratch, &m, e);

    if (rc < 0)
        return rc;
    const Skep__EventsResponse *answer = (const Skep__EventsResponse *)m;

    if (s->version == 0 || answer->n_events > 0 || answer->missed)
        set_message(s, &scratch, answer);
    s->version = MAX(answer->version, (uint64_t)1);
    return 0;
}

static ssize_t read_stream(struct api_stream *stream, void *data, size_t size)
{
    struct event_stream *s = CONTAINER_OF(stream, struct event_stream, stream);
    struct err e = { 0 };

    if (s->sent == s->size && ask(s, &e) < 0)
        return API_STREAM_END;
    size = MIN(size, s->size - s->sent);
    memcpy(data, s->message + s->sent, size);
    s->sent += size;
    return (ssize_t)size;
}

static void free_stream(struct api_stream *stream)
{
    struct event_stream *s = CONTAINER_OF(stream, struct event_stream, stream);

    free(s->message);
    free(s);
}

int ui_event_stream(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct event_stream *s = xcalloc(1, sizeof(*s));

    s->stream = (struct api_stream){ .read = read_stream, .free = free_stream };
    s->client = r->c->client;
    int rc = ask(s, e);

    if (rc < 0) {
        free_stream(&s->stream);
        return rc;
    }
    a->status = 200;
    a->type = "text/event-stream";
    a->stream = &s->stream;
    return 0;
}
