/* Prints the task tables of `service ps`, `node ps` and `task ls`. */
#include <inttypes.h>
#include <string.h>

#include "common/model/reason.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/show/schedule.h"
#include "ctl/show/output.h"
#include "ctl/parse/parse.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/task.h"

enum { ERROR_CHARS_MAX = 30, REASONS_MAX = 5, CLOSED_PORTS_MAX = 10 };

/* ---- ports ---- */

static int compare_ports(const void *a, const void *b)
{
    const Skep__PortConfig *x = *(Skep__PortConfig *const *)a;
    const Skep__PortConfig *y = *(Skep__PortConfig *const *)b;
    int order = strcmp(text_protocol(x->protocol), text_protocol(y->protocol));

    if (order != 0)
        return order;
    return x->published_port < y->published_port ? -1 : x->published_port > y->published_port;
}

struct span {
    const Skep__PortConfig *first;
    const Skep__PortConfig *last;
};

static const char *span_text(struct arena *a, const struct span *s)
{
    bool published = s->last->published_port > s->first->published_port;
    bool target = s->last->target_port > s->first->target_port;
    const char *from = published ? arena_printf(a, "%" PRIu32 "-%" PRIu32, s->first->published_port,
                                                s->last->published_port)
                                 : arena_printf(a, "%" PRIu32, s->first->published_port);
    const char *to = target ? arena_printf(a, "%" PRIu32 "-%" PRIu32, s->first->target_port,
                                           s->last->target_port)
                            : arena_printf(a, "%" PRIu32, s->first->target_port);

    return arena_printf(a, "%s:%s->%s/%s", s->first->host_ip[0] != '\0' ? s->first->host_ip : "*",
                        from, to, text_protocol(s->first->protocol));
}

/* True when p continues s: next published port and next (or same) target port. */
static bool span_takes(const struct span *s, const Skep__PortConfig *p)
{
    bool is_range = s->last->target_port != s->first->target_port;

    if (s->first == NULL || p->protocol != s->first->protocol ||
        strcmp(p->host_ip, s->first->host_ip) != 0)
        return false;
    if (p->published_port - s->last->published_port > 1 ||
        p->target_port - s->last->target_port > 1)
        return false;
    return !is_range || p->target_port > s->last->target_port;
}

const char *ports_text(struct arena *a, size_t count, Skep__PortConfig *const *ports,
                       Skep__PublishMode mode)
{
    Skep__PortConfig **sorted = arena_array(a, count + 1, sizeof(*sorted));
    struct strings spans = { 0 };
    struct span s = { 0 };

    if (count > 0)
        memcpy(sorted, ports, count * sizeof(*sorted));
    qsort(sorted, count, sizeof(*sorted), compare_ports);
    for (size_t i = 0; i < count; i++) {
        if (sorted[i]->publish_mode != mode || sorted[i]->published_port == 0)
            continue;
        if (s.first != NULL && span_takes(&s, sorted[i])) {
            s.last = sorted[i];
            continue;
        }
        if (s.first != NULL)
            strings_add(a, &spans, span_text(a, &s));
        s = (struct span){ sorted[i], sorted[i] };
    }
    if (s.first != NULL)
        strings_add(a, &spans, span_text(a, &s));
    return strings_join(a, &spans, ", ");
}

/* ---- rows ---- */

struct row {
    const Skep__Task *task;
    const char *name, *ports;
};

static int compare_rows(const void *a, const void *b)
{
    const struct row *x = a;
    const struct row *y = b;
    int order = text_compare_natural(x->name, y->name);

    return order != 0 ? order : task_compare_age(x->task, y->task);
}

static const char *task_name(struct ctl *c, const Skep__Task *t, const struct objects *services)
{
    const Skep__Service *s = objects_service(services, t->service_id);
    const char *service =
        s != NULL && !flags_bool(c->flags, "no-resolve") ? service_name(s) : t->service_id;
    bool slots = s != NULL && s->spec != NULL && /* those of jobs begin with 0 */
                 s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;

    if (t->slot != 0 || slots)
        return arena_printf(&c->arena, "%s.%" PRIu64, service, t->slot);
    return arena_printf(&c->arena, "%s.%s", service, t->node_id[0] != '\0' ? t->node_id : t->id);
}

static const char *task_image(struct ctl *c, const Skep__Task *t, const Skep__Service *service,
                              struct revisions *known)
{
    const Skep__ServiceSpec *spec = revisions_find(ctl_context(c), known, t, service);
    const char *image;

    if (spec == NULL || spec->task == NULL || spec->task->container == NULL)
        return "";
    image = spec->task->container->image;
    return flags_bool(c->flags, "no-trunc") ? image : image_familiar(&c->arena, image);
}

/* A status lists only the first ports of a long range; the task's spec has all of them. */
static const char *task_ports(struct ctl *c, const Skep__Task *t, const Skep__Service *service,
                              struct revisions *known)
{
    const Skep__TaskStatus *s = t->status;
    const Skep__ServiceSpec *spec = s != NULL && s->n_host_ports >= PORTS_LEVEL_3_MAX
                                        ? revisions_find(ctl_context(c), known, t, service)
                                        : NULL;

    if (spec != NULL && spec->endpoint != NULL)
        return ports_text(&c->arena, spec->endpoint->n_ports, spec->endpoint->ports,
                          SKEP__PUBLISH_MODE__PUBLISH_HOST);
    return s == NULL ? ""
                     : ports_text(&c->arena, s->n_host_ports, s->host_ports,
                                  SKEP__PUBLISH_MODE__PUBLISH_HOST);
}

static bool is_cut(struct ctl *c, const char *error)
{
    return !flags_bool(c->flags, "no-trunc") && text_width(error) > ERROR_CHARS_MAX;
}

/* A task without an error may still have to tell that it lacks its data. */
static const char *error_of(struct ctl *c, const Skep__Task *t)
{
    const char *error = t->status != NULL ? t->status->error : "";

    if (error[0] != '\0' || t->left_volume == NULL)
        return error;
    return arena_printf(&c->arena, "started without its data: volume %s was on %s",
                        t->left_volume->name, t->left_volume->hostname);
}

static const char *error_text(struct ctl *c, const char *error)
{
    if (error[0] == '\0')
        return "";
    if (is_cut(c, error))
        return arena_printf(&c->arena, "\"%.*s\xe2\x80\xa6\"",
                            (int)text_prefix(error, ERROR_CHARS_MAX - 1), error);
    return arena_printf(&c->arena, "\"%s\"", error);
}

static const char *state_text(const Skep__TaskStatus *s)
{
    if (s != NULL && s->unhealthy)
        return "unhealthy";
    if (s != NULL && s->unready && s->state == SKEP__TASK_STATE__TASK_RUNNING)
        return "unready";
    return text_task_state(s != NULL ? s->state : SKEP__TASK_STATE__TASK_NEW);
}

static json_t *row_json(struct ctl *c, const struct row *r, const char *name, const char *image,
                        const char *node)
{
    const Skep__TaskStatus *s = r->task->status;
    bool whole = flags_bool(c->flags, "no-trunc") || flags_bool(c->flags, "quiet");
    char age[TEXT_SHORT_MAX];
    json_t *o = json_object();

    json_object_set_new(o, "ID",
                        json_string(whole ? r->task->id : id_short(&c->arena, r->task->id)));
    json_object_set_new(o, "Name", json_string(name));
    json_object_set_new(o, "Image", json_string(image));
    json_object_set_new(o, "Node", json_string(node));
    json_object_set_new(
        o, "DesiredState",
        json_string(text_title(&c->arena, text_task_state(r->task->desired_state))));
    json_object_set_new(o, "CurrentState",
                        json_string(arena_printf(
                            &c->arena, "%s %s", text_title(&c->arena, state_text(s)),
                            text_format_ago(age, c->now_ns - (s != NULL ? s->timestamp : 0)))));
    json_object_set_new(o, "Error", json_string(error_text(c, error_of(c, r->task))));
    json_object_set_new(o, "Ports", json_string(r->ports));
    return o;
}

/* Prints the errors that the table truncated in full below it: the newest error of each task name,
 * and each message once. Does so only on a terminal, so scripts get docker's table alone. */
static void print_reasons(struct ctl *c, const struct row rows[], size_t count)
{
    const char *said[REASONS_MAX], *name = "";
    size_t said_count = 0;

    if (c->out_terminal == NULL || flags_bool(c->flags, "quiet") ||
        flags_string(c->flags, "format")[0] != '\0')
        return;
    for (size_t i = 0; i < count && said_count < REASONS_MAX; i++) {
        const char *error = error_of(c, rows[i].task);
        bool known = !is_cut(c, error) || strcmp(rows[i].name, name) == 0;

        for (size_t k = 0; k < said_count && !known; k++)
            known = strcmp(said[k], error) == 0;
        if (known)
            continue;
        name = rows[i].name;
        fprintf(c->out, "%s%s: %s\n", said_count == 0 ? "\n" : "", name,
                terminal_line(&c->arena, error));
        said[said_count++] = error;
    }
}

/* Warns of published ports that a node cannot open. That node need not have a task of the service,
 * so no row of the table could say it. */
static void print_closed_ports(struct ctl *c, const struct objects *nodes,
                               const struct objects *services)
{
    size_t count = 0;

    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        const Skep__NodeNetwork *net = n->description != NULL ? n->description->network : NULL;
        bool down = n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_DOWN;

        for (size_t k = 0; net != NULL && !down && k < net->n_closed_ports; k++) {
            const Skep__Service *s = objects_service(services, net->closed_ports[k]->service_id);

            if (s != NULL && count++ < CLOSED_PORTS_MAX)
                (void)fprintf(c->err, "Warning: service %s on node %s: %s\n", service_name(s),
                              terminal_line(&c->arena, node_name(n)),
                              terminal_line(&c->arena, net->closed_ports[k]->reason));
        }
    }
    if (count > CLOSED_PORTS_MAX)
        (void)fprintf(c->err, "Warning: %zu more; 'ctl network check' lists them\n",
                      count - CLOSED_PORTS_MAX);
}

/* Says which updates wait for another service, and when scheduled services run next. These have no
 * task yet that could say it. */
static void print_upcoming(struct ctl *c, const struct objects *services)
{
    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;

        if (s->spec != NULL && s->spec->schedule != NULL)
            (void)fprintf(c->err, "Schedule of %s: %s\n", service_name(s), schedule_summary(c, s));
        if (reason_is_dependency(update_reason(s->update_status)))
            (void)fprintf(c->err, "The update of %s is %s\n", service_name(s),
                          terminal_line(&c->arena, s->update_status->message));
    }
}

int tasks_print(struct ctl *c, const struct objects *tasks, const struct objects *services)
{
    struct row *rows = arena_array(&c->arena, tasks->count + 1, sizeof(*rows));
    struct revisions known = { 0 };
    struct objects nodes = { 0 };
    json_t *list = json_array();
    const char *previous = "", *format = flags_string(c->flags, "format");
    bool table = format[0] == '\0' || strncmp(format, "table", 5) == 0;
    struct err e = { 0 };
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Object *o = tasks->items[i];

        if (o->object_case == SKEP__OBJECT__OBJECT_TASK)
            rows[count++] =
                (struct row){ .task = o->task, .name = task_name(c, o->task, services) };
    }
    qsort(rows, count, sizeof(*rows), compare_rows);
    if (!flags_bool(c->flags, "no-resolve") && !flags_bool(c->flags, "quiet") && count > 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0) {
        json_decref(list);
        return ctl_error(c, rc, &e);
    }
    for (size_t i = 0; i < count; i++) {
        const Skep__Task *t = rows[i].task;
        const Skep__Node *n = objects_node(&nodes, t->node_id);
        const char *image =
            flags_bool(c->flags, "quiet")
                ? ""
                : task_image(c, t, objects_service(services, t->service_id), &known);
        const char *name = table && strcmp(rows[i].name, previous) == 0
                               ? arena_printf(&c->arena, " \\_ %s", rows[i].name)
                               : rows[i].name;

        previous = rows[i].name;
        rows[i].ports = task_ports(c, t, objects_service(services, t->service_id), &known);
        json_array_append_new(
            list, row_json(c, &rows[i], name, image, n != NULL ? node_name(n) : t->node_id));
    }
    rc = output_rows(c, kind_row(SKEP__KIND__KIND_TASK)->listing, list);
    if (rc == 0)
        print_reasons(c, rows, count);
    if (rc == 0 && format[0] == '\0')
        print_closed_ports(c, &nodes, services);
    if (rc == 0 && format[0] == '\0' && !flags_bool(c->flags, "quiet"))
        print_upcoming(c, services);
    return rc;
}

int tasks_print_matching(struct ctl *c, Skep__ObjectFilter *f)
{
    struct objects services = { 0 };
    struct objects tasks = { 0 };
    struct err e = { 0 };
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_TASK, f, &tasks, &e);

    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &services, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : tasks_print(c, &tasks, &services);
}
