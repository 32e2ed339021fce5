/* Implements `route logs`. It first reads what the hosts have kept, and prints that in the order of
 * time. To follow, it then subscribes again from where each host has ended. */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/model/proxy_reason.h"
#include "common/rpc/rpc.h"
#include "common/text.h"
#include "common/text_match.h"
#include "ctl/client/log_reader.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/log_options.h"
#include "ctl/ops/routes.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"

enum {
    READ_WAIT_MS = 10 * 1000,
    HOLD_MS = 500, /* a followed line waits this long for earlier ones from other hosts */
};

/* Stands for a node, a service or a task. */
struct object {
    const char *id, *name;
    int64_t stamp;      /* of a node's last line; it sends lines again after an interruption */
    int64_t kept_since; /* as the node has said */
    bool listed;
    bool may_need_tls; /* the service lacks that option, and has shown no answer */
    struct object *next_node;
};

struct line {
    Skep__LoggedRequest *request;
    const char *host, *task;
    struct object *service;
    int64_t stamp;
    uint64_t arrived_ms;
};

struct route_logs {
    struct ctl *c;
    Skep__LogsOpenRequest open;
    Skep__RequestSelector selector;
    struct map objects, warnings;
    struct object *nodes;
    struct line *lines; /* that have yet to be printed */
    size_t count, room;
    bool incomplete;
};

/* ---- names ---- */

static bool has_id(const void *object, const void *id)
{
    return strcmp(((const struct object *)object)->id, id) == 0;
}

static struct object *object_of(struct route_logs *l, Skep__Kind kind, const char *id)
{
    struct arena *a = &l->c->arena;
    struct object *o = map_find(&l->objects, hash_str(id, 0), has_id, id);
    Skep__Object *found = NULL;

    if (o != NULL)
        return o;
    o = ARENA_NEW(a, struct object);
    *o = (struct object){ .id = arena_strdup(a, id), .name = id_short(a, id) };
    map_add(&l->objects, hash_str(id, 0), o);
    if (!id_valid(id) || object_get(ctl_context(l->c), kind, id, &found, NULL) < 0)
        return o;
    if (found->object_case == SKEP__OBJECT__OBJECT_NODE) {
        o->name = node_name(found->node);
    } else if (found->object_case == SKEP__OBJECT__OBJECT_SERVICE) {
        const Skep__ServiceSpec *spec = found->service->spec;

        o->name = service_name(found->service);
        o->may_need_tls = spec != NULL && spec->https != NULL && !spec->https->task_tls;
    } else if (found->object_case == SKEP__OBJECT__OBJECT_TASK && found->task->slot != 0) {
        o->name = arena_printf(a, "%" PRIu64 ".%s", found->task->slot, o->name);
    }
    return o;
}

static struct object *node_of(struct route_logs *l, const char *id)
{
    struct object *node = object_of(l, SKEP__KIND__KIND_NODE, id);

    if (!node->listed) {
        node->listed = true;
        node->next_node = l->nodes;
        l->nodes = node;
    }
    return node;
}

/* ---- printing ---- */

static const char *time_text(struct arena *a, int64_t ns)
{
    char text[TEXT_TIME_MAX];

    return arena_printf(a, "%.19s.%03" PRId64 "Z", text_format_time(text, ns),
                        ns % TEXT_NS_PER_S / TEXT_NS_PER_MS);
}

static const char *or_hyphen(const char *text)
{
    return text[0] != '\0' ? text : "-";
}

static const char *task_text(struct arena *a, const struct line *line)
{
    if (line->task[0] == '\0')
        return line->request->task_address;
    return arena_printf(a, "%s.%s", line->service->name, line->task);
}

static void print_plain(struct ctl *c, const struct line *line)
{
    struct arena *a = &c->arena;
    const Skep__LoggedRequest *r = line->request;
    const char *reason = proxy_reason_text(r->reason);
    const char *text =
        arena_printf(a, "%s %s %s %s %s %s %" PRIu32 "ms %s%s%s", time_text(a, r->time), line->host,
                     or_hyphen(r->client), or_hyphen(r->method),
                     or_hyphen(arena_printf(a, "%s%s", r->name, r->path)),
                     r->status != 0 ? arena_printf(a, "%" PRIu32, r->status) : "-", r->duration_ms,
                     or_hyphen(task_text(a, line)), reason[0] != '\0' ? " " : "", reason);

    (void)fprintf(c->out, "%s\n", terminal_line(a, text));
}

static json_t *line_json(struct arena *a, const struct line *line)
{
    const Skep__LoggedRequest *r = line->request;

    return json_pack("{ss ss ss ss ss ss sI sI ss ss ss ss ss ss}", "Time", time_text(a, r->time),
                     "Node", line->host, "Client", r->client, "Method", r->method, "Name", r->name,
                     "Path", r->path, "Status", (json_int_t)r->status, "DurationMs",
                     (json_int_t)r->duration_ms, "Route", r->route, "Service", line->service->name,
                     "Task", task_text(a, line), "TaskID", r->task_id, "Reason",
                     proxy_reason_code(r->reason), "Error", proxy_reason_text(r->reason));
}

/* Gives the output an arena of its own, because a log may be followed for days. */
static int print_line(struct ctl *c, const struct line *line)
{
    struct arena lasting = c->arena;
    int status = 0;

    c->arena = (struct arena){ 0 };
    if (flags_string(c->flags, "format")[0] == '\0')
        print_plain(c, line);
    else
        status = output_object(c, line_json(&c->arena, line));
    arena_deinit(&c->arena);
    c->arena = lasting;
    return status;
}

static void forget_lines(struct route_logs *l, size_t count)
{
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        message_free(&l->lines[i].request->base);
    l->count -= count;
    memmove(l->lines, l->lines + count, l->count * sizeof(*l->lines));
}

/* A task that expects TLS looks like one that crashes, except that it never answers. */
static void suggest_tls(struct ctl *c, const struct line *line)
{
    const Skep__LoggedRequest *r = line->request;
    struct object *service = line->service;

    if ((r->reason != PROXY_REASON(TASK_CLOSED) && r->reason != PROXY_REASON(NOT_HTTP)) ||
        !service->may_need_tls)
        return;
    service->may_need_tls = false;
    (void)fprintf(c->err,
                  "note: if %s speaks TLS, it needs --https-task-tls (x-skep: https_task_tls)\n",
                  terminal_line(&c->arena, service->name));
}

/* Returns an exit status. */
static int print_lines(struct route_logs *l, size_t count)
{
    int status = 0;

    for (size_t i = 0; i < count && status == 0; i++)
        status = print_line(l->c, &l->lines[i]);
    if (status == 0 && (fflush(l->c->out) != 0 || ferror(l->c->out) != 0))
        status = ctl_fail(l->c, "cannot write the output");
    for (size_t i = 0; i < count && status == 0; i++)
        suggest_tls(l->c, &l->lines[i]);
    forget_lines(l, count);
    return status;
}

static int compare_lines(const void *left, const void *right)
{
    const struct line *a = left, *b = right;

    if (a->request->time != b->request->time)
        return a->request->time < b->request->time ? -1 : 1;
    return (a->stamp > b->stamp) - (a->stamp < b->stamp);
}

static void sort_lines(struct route_logs *l)
{
    if (l->count > 0)
        qsort(l->lines, l->count, sizeof(*l->lines), compare_lines);
}

/* ---- reading ---- */

static bool is_text(const void *value, const void *text)
{
    return strcmp(value, text) == 0;
}

/* The leader's warnings name nodes by their ids, and come again with each subscription. */
static void take_warning(struct route_logs *l, const char *text, struct id node_id)
{
    struct arena *a = &l->c->arena;
    const char *id = node_id.s[0] != '\0' ? strstr(text, node_id.s) : NULL;

    l->incomplete = true;
    if (map_find(&l->warnings, hash_str(text, 0), is_text, text) != NULL)
        return;
    map_add(&l->warnings, hash_str(text, 0), arena_strdup(a, text));
    if (id != NULL)
        text = arena_printf(a, "%.*s%s%s", (int)(id - text), text, node_of(l, node_id.s)->name,
                            id + ID_CHARS);
    (void)fprintf(l->c->err, "warning: requests are missing: %s\n", terminal_line(a, text));
}

static void take_note(struct route_logs *l, struct object *node, const Skep__RequestLogNote *note)
{
    node->kept_since = note->kept_since;
    if (note->lost == 0)
        return;
    l->incomplete = true;
    (void)fprintf(l->c->err,
                  "warning: requests are missing: node %s dropped %" PRIu64
                  ", because they came faster than they were read\n",
                  terminal_line(&l->c->arena, node->name), note->lost);
}

static void take_message(struct route_logs *l, const Skep__LogMessage *m, int64_t since)
{
    struct object *node = node_of(l, m->node_id);
    ProtobufCMessage *data = NULL;

    if (m->timestamp != 0 && m->timestamp <= node->stamp)
        return;
    node->stamp = MAX(node->stamp, m->timestamp);
    if (rpc_decode(&m->data,
                   m->is_stderr ? &skep__request_log_note__descriptor
                                : &skep__logged_request__descriptor,
                   &data, NULL) < 0) {
        take_warning(l, arena_printf(&l->c->arena, "node %s sent unreadable lines", node->name),
                     (struct id){ "" });
        return;
    }
    Skep__LoggedRequest *r = m->is_stderr ? NULL : (Skep__LoggedRequest *)data;

    if (r == NULL)
        take_note(l, node, (const Skep__RequestLogNote *)data);
    if (r == NULL || r->time < since) {
        message_free(data);
        return;
    }
    struct object *service = object_of(l, SKEP__KIND__KIND_SERVICE, m->service_id);

    if (r->reason == PROXY_REASON(NONE) && r->task_address[0] != '\0')
        service->may_need_tls = false;
    if (l->count == l->room) {
        l->room = 2 * l->room + 1;
        l->lines = xrealloc_array(l->lines, l->room, sizeof(*l->lines));
    }
    l->lines[l->count++] = (struct line){
        .request = r,
        .host = node->name,
        .service = service,
        .task = object_of(l, SKEP__KIND__KIND_TASK, r->task_id)->name,
        .stamp = m->timestamp,
        .arrived_ms = client_now_ms(l->c->client),
    };
}

static int read_some(struct route_logs *l, struct log_reader *reader, bool *ret_done, struct err *e)
{
    const Skep__LogsReadResponse *answer = NULL;
    int rc = log_reader_next(reader, &answer, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < answer->n_messages; i++)
        take_message(l, answer->messages[i], l->open.since);
    for (size_t i = 0; i < answer->n_warnings; i++)
        take_warning(l, answer->warnings[i], log_gap(answer, i).node_id);
    if (answer->dropped > 0) {
        l->incomplete = true;
        (void)fprintf(l->c->err, "warning: %" PRIu64 " requests were lost\n", answer->dropped);
    }
    *ret_done = answer->done;
    return 0;
}

static int open_reader(struct route_logs *l, const Skep__LogsOpenRequest *request,
                       struct log_reader **ret_reader, struct err *e)
{
    const struct log_reader_options o = { .client = l->c->client,
                                          .request = request,
                                          .now_ns = l->c->now_ns,
                                          .wait_ms = request->follow ? HOLD_MS : READ_WAIT_MS };
    int rc = log_reader_open(&o, ret_reader, e);

    /* Such a leader ignores the selector, and finds the request empty. */
    if (rc == -ERR_INVALID)
        return err_set(e, ERR_INVALID,
                       "the leader runs a version before 0.5.0, which logs no requests; upgrade "
                       "the managers");
    return rc;
}

static int read_kept(struct route_logs *l, struct err *e)
{
    struct log_reader *reader = NULL;
    bool done = false;
    int rc = open_reader(l, &l->open, &reader, e);

    while (rc == 0 && !done)
        rc = read_some(l, reader, &done, e);
    log_reader_free(reader);
    sort_lines(l);
    if (l->open.tail >= 0 && l->count > (uint64_t)l->open.tail)
        forget_lines(l, l->count - (size_t)l->open.tail);
    return rc;
}

/* Names the hosts that no longer have all requests of the time that was asked for. */
static void tell_limits(const struct route_logs *l)
{
    struct arena *a = &l->c->arena;
    int64_t from = l->open.since;

    if (l->open.tail >= 0 && l->count == (uint64_t)l->open.tail)
        from = l->count > 0 ? l->lines[0].request->time : INT64_MAX;
    for (const struct object *node = l->nodes; node != NULL; node = node->next_node) {
        if (node->kept_since > from)
            (void)fprintf(l->c->err, "note: node %s no longer has all requests before %s\n",
                          terminal_line(a, node->name), time_text(a, node->kept_since));
    }
}

/* Returns an exit status. */
static int follow(struct route_logs *l)
{
    Skep__LogsOpenRequest request = l->open;
    struct log_reader *reader = NULL;
    struct err e = { 0 };
    int64_t oldest = INT64_MAX;
    bool done = false;
    int status = 0;

    for (const struct object *node = l->nodes; node != NULL; node = node->next_node)
        oldest = node->stamp != 0 ? MIN(oldest, node->stamp) : oldest;
    request.follow = true;
    request.tail = -1;
    request.since = MAX(request.since, oldest != INT64_MAX ? oldest : l->c->now_ns);
    int rc = open_reader(l, &request, &reader, &e);

    while (rc == 0 && status == 0 && !done) {
        size_t due = 0;

        rc = read_some(l, reader, &done, &e);
        sort_lines(l);
        for (size_t i = 0; i < l->count; i++) {
            if (rc < 0 || l->lines[i].arrived_ms + HOLD_MS <= client_now_ms(l->c->client))
                due = i + 1;
        }
        log_reader_pause(reader);
        status = print_lines(l, due);
    }
    log_reader_free(reader);
    return rc < 0 ? ctl_error(l->c, rc, &e) : status;
}

/* ---- the command ---- */

static int select_service(struct route_logs *l, const char *ref, struct err *e)
{
    Skep__Service *s = NULL;
    int rc = service_get(ctl_context(l->c), ref, &s, e);

    if (rc == -ERR_NOT_FOUND) {
        const char *text = arena_strdup(&l->c->arena, err_message(e, rc));

        return err_set(e, ERR_NOT_FOUND,
                       "%.120s; a project's service is named PROJECT_SERVICE, and `ctl route ls` "
                       "lists those with routes",
                       text);
    }
    if (rc < 0)
        return rc;
    l->selector.only_services = true;
    l->selector.service_ids = &s->id;
    l->selector.n_service_ids = 1;
    return 0;
}

/* Only a routed name has a dot. It may be pasted from a browser. */
static int select_name(struct route_logs *l, const char *ref, struct err *e)
{
    const char *scheme = strstr(ref, "://");
    char *name = arena_strdup(&l->c->arena, scheme != NULL ? scheme + strlen("://") : ref);
    char *path = arena_strdup(&l->c->arena, text_find(name, '/'));

    name[strcspn(name, "/:")] = '\0';
    if (strchr(name, '.') == NULL)
        return select_service(l, ref, e);
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    size_t length = strcspn(path, "?#");

    path[length > 0 && path[length - 1] == '/' ? length - 1 : length] = '\0';
    l->selector.name = name;
    l->selector.path = path;
    return 0;
}

static bool is_selected(const Skep__RequestSelector *s, const Skep__RouteStatus *r)
{
    const char *dot = strchr(s->name, '.');

    if (s->only_services)
        return strcmp(r->service_id, s->service_ids[0]) == 0;
    return r->service_id[0] != '\0' && (dot == NULL || strcmp(r->name, s->name) == 0 ||
                                        (r->name[0] == '*' && strcmp(r->name + 1, dot) == 0));
}

/* Tells a misspelled name from a quiet route. */
static int check_routed(struct route_logs *l, const char *ref, struct err *e)
{
    const Skep__RouteListResponse *list = NULL;
    int rc = route_list_get(ctl_context(l->c), &list, e);

    for (size_t i = 0; rc == 0 && i < list->n_routes; i++) {
        if (is_selected(&l->selector, list->routes[i]))
            return 0;
    }
    return rc < 0 ? rc
                  : err_set(e, ERR_NOT_FOUND,
                            "%.100s has no route that you can see; `ctl route ls` lists them", ref);
}

static int show(struct route_logs *l)
{
    struct ctl *c = l->c;
    const char *ref = flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : NULL;
    struct err e = { 0 };
    int rc = log_options_read(c, &l->open, &e);

    if (rc == 0 && ref != NULL)
        rc = select_name(l, ref, &e);
    if (rc == 0)
        rc = read_kept(l, &e);
    if (rc == 0 && ref != NULL && l->count == 0)
        rc = check_routed(l, ref, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    tell_limits(l);
    int status = print_lines(l, l->count);

    if (status == 0 && flags_bool(c->flags, "follow"))
        status = follow(l);
    return status == 0 && l->incomplete ? CMD_EXIT_FAILED : status;
}

static int route_logs(struct ctl *c)
{
    struct route_logs l = { .c = c,
                            .open = SKEP__LOGS_OPEN_REQUEST__INIT,
                            .selector = SKEP__REQUEST_SELECTOR__INIT };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    l.open.requests = &l.selector;
    int status = show(&l);

    forget_lines(&l, l.count);
    free(l.lines);
    map_deinit(&l.objects);
    map_deinit(&l.warnings);
    return status;
}

/* clang-format off */
const struct cmd command_route_logs = {
    .name = "route logs", .run = route_logs, ARGS(0, 1, "[NAME[/PATH]|SERVICE]"), .complete = "service",
    .summary = "Show the HTTPS requests of all hosts",
    .details = "A line has the time at which the request ended, the host, the client, the method, the name and path, the "
               "status, the duration, the task, and the proxy's reason for an error. Each host keeps its latest "
               "requests in memory. The exit status is 1 if a host's requests are missing.",
    OPTIONS(BOOL("follow", 'f', "Follow log output"),
            STR("format", 0, NULL, NULL, "Format each request with 'json' or a Go template", "json"),
            FLAG_LOG_SINCE, FLAG_LOG_TAIL),
};
/* clang-format on */
