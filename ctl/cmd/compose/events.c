/* Implements `compose events`. Only the engines know the events of containers, so it follows the
 * engine of every node. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "common/buf.h"
#include "common/json_member.h"
#include "common/model/node.h"
#include "ctl/show/terminal.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/containers.h"

enum { PAUSE_MS = 100, LOOK_MS = 5000, EVENT_BYTES_MAX = 1 << 20 };

struct stream {
    struct stream *next;
    const char *node_id;
    struct exchange *x; /* NULL while the node is not followed */
    struct buf text;
    int64_t since_ns; /* where the stream is resumed */
    bool warned;
};

struct follower {
    struct ctl *c;
    struct deployed project;
    struct stream *first;
    int64_t since_ns, until_ns; /* until_ns is 0 without an end */
    int status;
};

static void print_line(FILE *out, json_t *event, int64_t ns)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *attributes = json_object_get(event, "attributes");
    time_t seconds = (time_t)(ns / TEXT_NS_PER_S);
    struct strings pairs = { 0 };
    struct tm local = { 0 };
    char when[TEXT_TIME_MAX] = "";

    (void)localtime_r(&seconds, &local);
    (void)strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S", &local);
    for (void *at = json_object_iter(attributes); at != NULL;
         at = json_object_iter_next(attributes, at)) {
        const char *key = json_object_iter_key(at);

        strings_add(&a, &pairs, arena_printf(&a, "%s=%s", key, json_member_text(attributes, key)));
    }
    const char *rest = arena_printf(&a, "%s %s (%s)", json_member_text(event, "action"),
                                    json_member_text(event, "id"), strings_join(&a, &pairs, ", "));

    (void)fprintf(out, "%s.%06" PRId64 " container %s\n", when, ns % TEXT_NS_PER_S / 1000,
                  terminal_line(&a, rest));
}

static void print_event(struct follower *f, const json_t *from, int64_t ns)
{
    static const char own[] = "com.docker.";
    const json_t *actor = json_object_get(from, "Actor");
    json_t *labels = json_object_get(actor, "Attributes");
    const char *service = json_member_text(labels, PROJECT_LABEL_SERVICE);
    char when[TEXT_TIME_MAX];

    if (strcmp(json_member_text(labels, COMPOSE_LABEL_ONE_OFF), "True") == 0 ||
        (f->project.named.count > 0 && !strings_has(&f->project.named, service)))
        return;
    json_t *attributes = json_object();

    for (void *at = json_object_iter(labels); at != NULL; at = json_object_iter_next(labels, at)) {
        if (strncmp(json_object_iter_key(at), own, strlen(own)) != 0)
            (void)json_object_set(attributes, json_object_iter_key(at), json_object_iter_value(at));
    }
    json_t *event =
        json_pack("{ss,so,ss,ss,ss,ss}", "action", json_member_text(from, "Action"), "attributes",
                  attributes, "id", json_member_text(actor, "ID"), "service", service, "time",
                  text_format_time(when, ns), "type", "container");

    if (flags_bool(f->c->flags, "json")) {
        (void)json_dumpf(event, f->c->out, JSON_COMPACT);
        (void)fputc('\n', f->c->out);
    } else {
        print_line(f->c->out, event, ns);
    }
    json_decref(event);
}

static void warn_once(struct follower *f, struct stream *s, const char *why)
{
    if (!s->warned)
        f->status = ctl_fail(f->c, "Events of node %s may be missing: %s", s->node_id, why);
    s->warned = true;
}

static void close_stream(struct stream *s)
{
    exchange_free(s->x);
    s->x = NULL;
    buf_deinit(&s->text);
}

static void read_stream(struct follower *f, struct stream *s)
{
    struct err e = { 0 };
    char data[4096];
    const uint8_t *end;
    ssize_t n = exchange_read(s->x, data, sizeof(data), &e);

    if (n <= 0 || buf_append(&s->text, data, (size_t)n) < 0) {
        if (n != 0)
            warn_once(f, s, n < 0 ? e.message : "an event is too long");
        close_stream(s);
        return;
    }
    while ((end = memchr(s->text.data, '\n', s->text.size)) != NULL) {
        size_t size = (size_t)(end - s->text.data) + 1;
        json_t *event = json_loadb((const char *)s->text.data, size, 0, NULL);
        int64_t ns = json_integer_value(json_object_get(event, "timeNano"));

        if (ns > 0 && ns < INT64_MAX) {
            s->since_ns = ns + 1;
            print_event(f, event, ns);
        }
        json_decref(event);
        buf_consume(&s->text, size);
    }
}

static const char *engine_time(struct arena *a, int64_t ns)
{
    return ns > 0
               ? arena_printf(a, "%" PRId64 ".%09" PRId64, ns / TEXT_NS_PER_S, ns % TEXT_NS_PER_S)
               : "";
}

static void open_stream(struct follower *f, struct stream *s, struct arena *a)
{
    const char *filters = arena_printf(
        a, "{\"type\":[\"container\"],\"label\":[\"" PROJECT_LABEL "=%s\"]}", f->project.name);
    const struct engine_request r = {
        .node = s->node_id,
        .method = "GET",
        .path = arena_printf(a, "/events?since=%s&until=%s&filters=%s", engine_time(a, s->since_ns),
                             engine_time(a, f->until_ns), engine_quote(a, filters)),
        .limit_ms = COMPOSE_ENGINE_MS,
    };
    struct err e = { 0 };

    s->text = (struct buf)BUF_INIT(EVENT_BYTES_MAX);
    if (engine_open(f->c->client, &r, false, &s->x, &e) < 0)
        warn_once(f, s, e.message);
    else
        exchange_limit(s->x, 0);
}

/* Follows the nodes that are new or have come back. */
static int follow_nodes(struct follower *f, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct context context = *ctl_context(f->c);
    struct objects nodes = { 0 };

    context.arena = &scratch;
    int rc = object_list(&context, SKEP__KIND__KIND_NODE, NULL, &nodes, e);

    for (size_t i = 0; rc == 0 && i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i]->node;
        struct stream *s = f->first;

        if (!node_is_ready(n))
            continue;
        while (s != NULL && strcmp(s->node_id, n->id) != 0)
            s = s->next;
        if (s == NULL) {
            s = ARENA_NEW(&f->c->arena, struct stream);
            *s = (struct stream){ .next = f->first,
                                  .node_id = arena_strdup(&f->c->arena, n->id),
                                  .since_ns = f->since_ns };
            f->first = s;
        }
        if (s->x == NULL)
            open_stream(f, s, &scratch);
    }
    return rc;
}

static int follow(struct follower *f, struct err *e)
{
    uint64_t looked_ms = client_now_ms(f->c->client);
    int rc = follow_nodes(f, e);

    while (rc == 0 && ferror(f->c->out) == 0) {
        bool open = false, heard = false;

        for (struct stream *s = f->first; s != NULL; s = s->next) {
            if (s->x != NULL && exchange_ready(s->x)) {
                read_stream(f, s);
                heard = true;
            }
            open |= s->x != NULL;
        }
        if (f->until_ns != 0 && !open)
            break;
        if (f->until_ns == 0 && client_now_ms(f->c->client) - looked_ms >= LOOK_MS) {
            rc = follow_nodes(f, e);
            looked_ms = client_now_ms(f->c->client);
        } else if (!heard) {
            rc = client_sleep(f->c->client, PAUSE_MS, e);
        }
    }
    return rc;
}

static int compose_events(struct ctl *c)
{
    struct follower f = { .c = c, .since_ns = flags_given(c->flags, "until") ? 0 : c->now_ns };
    struct err e = { 0 };
    int rc = compose_read_time(c, "since", &f.since_ns, &e);

    if (rc == 0)
        rc = compose_read_time(c, "until", &f.until_ns, &e);
    if (rc == 0)
        rc = deployed_open(c, flags_arg_count(c->flags), &f.project, &e);
    f.since_ns = MAX(f.since_ns, (int64_t)1);
    if (rc == 0)
        rc = follow(&f, &e);
    for (struct stream *s = f.first; s != NULL; s = s->next)
        close_stream(s);
    return rc < 0 ? compose_error(c, rc, &e) : f.status;
}

/* clang-format off */
const struct cmd command_compose_events = {
    .name = "compose events", .run = compose_events,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Follow the events of a project's containers",
    OPTIONS(BOOL("json", 0, "Print one JSON object per line"),
            STR("since", 0, NULL, NULL, "Show events since a timestamp or a duration ago", NULL),
            STR("until", 0, NULL, NULL, "End at a timestamp or a duration ago", NULL)),
};
/* clang-format on */
