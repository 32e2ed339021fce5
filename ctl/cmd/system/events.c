/* Implements `ctl events`: reads the cluster's changes with blocking queries, and prints them as
 * docker does. */
#include <inttypes.h>
#include <time.h>

#include "common/text.h"
#include "ctl/client/client.h"
#include "ctl/json/json.h"
#include "ctl/ops/when.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/filter.h"
#include "ctl/watch/watch.h"

enum { EVENTS_WAIT_MS = 30 * 1000 };

struct events {
    struct ctl *c;
    Skep__EventsRequest body;
    bool begun;        /* body.since holds a store version */
    int64_t until_ns;  /* 0: no end */
    uint64_t start_ms; /* the client's clock at c->now_ns */
    int status;
};

/* ---- printing ---- */

/* Prints a time like "2026-01-02T15:04:05.000000001+01:00", in the user's time zone. */
static void print_time(FILE *out, int64_t ns)
{
    time_t seconds = (time_t)(ns / TEXT_NS_PER_S);
    struct tm local = { 0 };
    char text[32] = "", zone[8] = "";

    (void)localtime_r(&seconds, &local);
    (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &local);
    (void)strftime(zone, sizeof(zone), "%z", &local);
    (void)fprintf(out, "%s.%09" PRId64, text, ns % TEXT_NS_PER_S);
    if (local.tm_gmtoff == 0)
        (void)fprintf(out, "Z ");
    else
        (void)fprintf(out, "%.3s:%s ", zone, zone + 3);
}

static void print_line(struct ctl *c, const Skep__Event *event)
{
    print_time(c->out, event->time_ns);
    (void)fprintf(c->out, "%s %s %s", event->type, event->action, event->actor_id);
    for (size_t i = 0; i < event->n_attributes; i++)
        (void)fprintf(c->out, "%s%s=%s", i == 0 ? " (" : ", ", event->attributes[i]->key,
                      terminal_line(&c->arena, event->attributes[i]->value));
    (void)fprintf(c->out, "%s\n", event->n_attributes > 0 ? ")" : "");
}

/* Prints an event, using a temporary arena so that memory does not grow. Returns the exit
 * status. */
static int print_event(struct ctl *c, const Skep__Event *event)
{
    struct arena kept = c->arena;
    int status = 0;

    c->arena = (struct arena){ 0 };
    if (flags_string(c->flags, "format")[0] == '\0')
        print_line(c, event);
    else
        status = output_object(c, event_json(event));
    arena_deinit(&c->arena);
    c->arena = kept;
    return status;
}

/* ---- asking ---- */

static int parse_filters(struct events *v, struct err *e)
{
    struct arena *a = &v->c->arena;
    const char *const *keys = (const char *const *)kind_rows_event_filters(a).items;
    size_t count = flags_list_count(v->c->flags, "filter");

    v->body.filters = arena_array(a, count, sizeof(*v->body.filters));
    for (size_t i = 0; i < count; i++) {
        Skep__KeyValue *pair = MESSAGE_NEW(a, key_value);
        const char *key, *value;
        int rc = filter_parse(a, flags_list_at(v->c->flags, "filter", i), keys, &key, &value, e);

        if (rc < 0)
            return rc;
        pair->key = (char *)(uintptr_t)key;
        pair->value = (char *)(uintptr_t)value;
        v->body.filters[v->body.n_filters++] = pair;
    }
    return 0;
}

static int parse_time(struct ctl *c, const char *flag, int64_t *ret_ns, struct err *e)
{
    const char *text = flags_string(c->flags, flag);

    if (text[0] == '\0' || parse_when(text, c->now_ns, ret_ns, NULL) == 0)
        return 0;
    return err_set(e, ERR_INVALID, "failed to parse value as time or duration: \"%.60s\"", text);
}

static int parse(struct events *v, struct err *e)
{
    int rc = parse_filters(v, e);

    if (rc == 0)
        rc = parse_time(v->c, "since", &v->body.since_ns, e);
    if (rc == 0)
        rc = parse_time(v->c, "until", &v->until_ns, e);
    if (rc == 0 && v->until_ns != 0 && v->body.since_ns > v->until_ns)
        rc = err_set(e, ERR_INVALID, "--since (%s) cannot be after --until (%s)",
                     flags_string(v->c->flags, "since"), flags_string(v->c->flags, "until"));
    if (rc == 0 && v->until_ns != 0 && v->body.since_ns == 0)
        v->body.since_ns = 1; /* starts at the oldest known event, as Docker does */
    return rc;
}

/* Returns how long the next query may block; 0 once --until has passed. */
static uint32_t wait_ms(const struct events *v)
{
    uint64_t now_ms = client_now_ms(v->c->client) - v->start_ms;

    if (v->until_ns == 0)
        return EVENTS_WAIT_MS;
    int64_t left_ms = (v->until_ns - v->c->now_ns) / 1000000 - (int64_t)now_ms;
    return (uint32_t)MIN(MAX(left_ms, 0), EVENTS_WAIT_MS);
}

static int read_some(struct watch *w, struct context *scratch, struct err *e)
{
    struct events *v = w->ctx;
    ProtobufCMessage *m = NULL;
    struct client_request r = { .method = METHOD(EVENTS), .body = &v->body.base };

    r.wait_ms = v->body.wait_ms = v->begun ? wait_ms(v) : 0;
    int rc = context_call(scratch, &r, &m, e);

    w->awaited = NULL;
    w->done = rc < 0 && !v->begun; /* there is no stream to resume yet */
    if (rc < 0)
        return rc;
    const Skep__EventsResponse *answer = (const Skep__EventsResponse *)m;
    if (answer->missed)
        (void)fprintf(v->c->err, "warning: events were lost: the manager no longer had them\n");
    for (size_t i = 0; i < answer->n_events && v->status == 0 && !w->done; i++) {
        if (v->until_ns != 0 && answer->events[i]->time_ns > v->until_ns)
            w->done = true;
        else
            v->status = print_event(v->c, answer->events[i]);
    }
    if (v->status != 0 || (v->begun && v->body.wait_ms == 0 && answer->n_events == 0))
        w->done = true;
    v->begun = true;
    v->body.since = answer->version;
    return fflush(v->c->out) == 0 && ferror(v->c->out) == 0
               ? 0
               : err_set(e, ERR_IO, "cannot write the output");
}

static int system_events(struct ctl *c)
{
    struct events v = { .c = c, .body = SKEP__EVENTS_REQUEST__INIT };
    struct err e = { 0 };
    struct watch w = { .look = read_some, .ctx = &v };
    int rc = parse(&v, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    v.body.explained = flags_bool(c->flags, "explain");
    v.start_ms = client_now_ms(c->client);
    rc = watch_run(ctl_context(c), &w, &e, "events");
    return rc < 0 ? ctl_error(c, rc, &e) : v.status;
}

/* clang-format off */
const struct cmd command_events = {
    .name = "events", .run = system_events,
    .summary = "Get real time events from the cluster",
    .details = "Tells when services, nodes, networks, secrets and configs are created, updated and removed. "
               "Containers, images and volumes are the engines': see `docker events`. A manager keeps the last 16384 "
               "changes, those of tasks among them, for --since, and none from before its start.\n\n"
               "Filters: config, event, label, network, node, scope, secret, service, type.",
    OPTIONS(BOOL("explain", 0, "Also show who made a change and failed tasks with their reason, and omit updates that name no change"),
            LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL),
            STR("format", 0, NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
            STR("since", 0, NULL, NULL, "Show all events created since timestamp", NULL),
            STR("until", 0, NULL, NULL, "Stream events until this timestamp", NULL)),
};
/* clang-format on */
