/* Judges a service's name and ports by what the agents have reported. Pure. */
#include <string.h>

#include "ctl/ops/why_internal.h"

enum { NAMES_MAX = 3 };

/* Problems of one check. Those with the same text are counted together. */
struct problems {
    struct {
        const char *text, *where;
        size_t count;
    } items[WHY_DETAILS_MAX];
    size_t count, other_count;
};

static void note(struct arena *a, struct problems *p, const char *text, const char *where)
{
    size_t i = 0;

    while (i < p->count && strcmp(p->items[i].text, text) != 0)
        i++;
    if (i == WHY_DETAILS_MAX) {
        p->other_count++;
        return;
    }
    if (i == p->count) {
        p->items[p->count++].text = text;
        p->items[i].where = where;
    } else if (p->items[i].count < NAMES_MAX) {
        p->items[i].where = arena_printf(a, "%s, %s", p->items[i].where, where);
    }
    p->items[i].count++;
}

static const char *line_of(struct arena *a, const struct problems *p, size_t i)
{
    size_t count = p->items[i].count;

    return arena_printf(a, "%s%s: %s", p->items[i].where,
                        count > NAMES_MAX ? arena_printf(a, " and %zu more", count - NAMES_MAX)
                                          : "",
                        p->items[i].text);
}

static void add_check(struct why_answer *w, const char *name, const struct problems *p,
                      const char *otherwise)
{
    json_t *details = p->count > 0 ? why_add(w, name, WHY_FAILED, line_of(w->a, p, 0))
                                   : why_add(w, name, WHY_OK, otherwise);

    for (size_t i = 1; i < p->count; i++)
        why_append(w, details, "%s", line_of(w->a, p, i));
    if (p->other_count > 0)
        why_append(w, details, "and %s", why_count(w->a, p->other_count, "more problem"));
}

bool why_uses_mesh(const Skep__Service *s)
{
    for (size_t i = 0; s->endpoint != NULL && i < s->endpoint->n_ports; i++) {
        if (s->endpoint->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            return true;
    }
    return false;
}

/* ---- listening sockets ---- */

/* Returns "80/tcp, 443/tcp", or "" for an empty list. */
static const char *ports_text(struct arena *a, const json_t *task, const char *key)
{
    const json_t *list = json_object_get(task, key);
    const char *text = "";

    for (size_t i = 0; i < json_array_size(list) && i < 8; i++) {
        const char *port = json_string_value(json_array_get(list, i));

        text = arena_printf(a, "%s%s%s", text, i > 0 ? ", " : "", port != NULL ? port : "?");
    }
    return text;
}

static const Skep__Task *task_of(const struct why_facts *f, const json_t *task)
{
    const char *id = json_string_value(json_object_get(task, "ID"));

    for (size_t i = 0; id != NULL && i < f->tasks.count; i++) {
        if (strcmp(f->tasks.items[i]->task->id, id) == 0)
            return f->tasks.items[i]->task;
    }
    return NULL;
}

static void note_sockets(struct why_answer *w, struct problems *p, const json_t *task,
                         const char *label)
{
    const char *open = ports_text(w->a, task, "Open"), *closed = ports_text(w->a, task, "Closed");
    const char *loopback = ports_text(w->a, task, "Loopback");

    if (closed[0] != '\0')
        note(w->a, p,
             arena_printf(w->a, "nothing listens on the target port %s%s%s", closed,
                          open[0] != '\0' ? "; the task listens on " : "", open),
             label);
    if (loopback[0] != '\0')
        note(w->a, p,
             arena_printf(w->a, "the task listens on %s only at localhost; make it use 0.0.0.0",
                          loopback),
             label);
}

static void add_sockets(struct why_answer *w, const struct why_slots *slots, bool published)
{
    struct problems p = { 0 };
    const char *open = "";
    size_t seen = 0;

    for (size_t i = 0; i < w->f->report_count; i++) {
        const json_t *tasks = json_object_get(w->f->reports[i].answer, "Tasks");

        for (size_t k = 0; k < json_array_size(tasks) && k < 8; k++) {
            const Skep__Task *t = task_of(w->f, json_array_get(tasks, k));

            if (t == NULL || !why_task_serves(w->f, t))
                continue;
            if (seen++ == 0)
                open = ports_text(w->a, json_array_get(tasks, k), "Open");
            note_sockets(w, &p, json_array_get(tasks, k), why_task_label(w->a, w->f, t));
        }
    }
    if (seen > 0 && (published || p.count > 0))
        add_check(
            w, "Listening", &p,
            arena_printf(w->a, "the target ports are open in %s", why_count(w->a, seen, "task")));
    else if (seen > 0)
        (void)why_add(w, "Listening", WHY_NOTE, open[0] != '\0' ? open : "on no TCP port");
    if (published && seen < slots->serving_count)
        why_append(w, w->unchecked, "whether %zu of %s listen on their ports",
                   slots->serving_count - seen,
                   why_count(w->a, slots->serving_count, "running task"));
}

/* ---- names and published ports ---- */

/* Notes what the agents' tables lack. Returns how many nodes have the service's tasks in them. */
static size_t note_tables(struct why_answer *w, struct problems *p, bool all_nodes)
{
    size_t good = 0;

    for (size_t i = 0; i < w->f->report_count; i++) {
        const struct why_report *r = &w->f->reports[i];
        const json_t *known = json_object_get(r->answer, "Known");
        json_t *silent = json_object_get(r->answer, "Silent");

        if (known == NULL ||
            (!all_nodes && json_array_size(json_object_get(r->answer, "Tasks")) == 0))
            continue;
        if (!json_is_true(known) || json_integer_value(json_object_get(r->answer, "Up")) == 0)
            note(w->a, p, "the node knows no running task of the service", node_name(r->node));
        else if (json_object_size(silent) > 0)
            note(w->a, p,
                 arena_printf(
                     w->a, "%s does not answer over the overlay network; run 'ctl network check'",
                     why_node_name(w->f, json_object_iter_key(json_object_iter(silent)))),
                 node_name(r->node));
        else
            good++;
    }
    return good;
}

static void add_name(struct why_answer *w)
{
    const Skep__TaskSpec *task = w->f->service->spec->task;
    struct problems p = { 0 };
    const char *network = NULL;
    size_t count = 0;

    for (size_t i = 0; i < task->n_networks; i++) {
        const Skep__Network *n = objects_network(&w->f->networks, task->networks[i]->target);

        if (n != NULL && n->spec->driver != NULL && strcmp(n->spec->driver->name, "overlay") == 0 &&
            count++ == 0)
            network = n->spec->annotations->name;
    }
    if (network == NULL) {
        (void)why_add(w, "Name", WHY_NOTE, "none, because the service is in no overlay network");
        return;
    }
    size_t good = note_tables(w, &p, false);

    if (good + p.count > 0)
        add_check(w, "Name", &p,
                  arena_printf(w->a, "%s is known in network %s%s on %s with its tasks",
                               service_name(w->f->service), network,
                               count > 1 ? arena_printf(w->a, " and %zu more", count - 1) : "",
                               why_count(w->a, good, "node")));
    why_append(w, w->unchecked, "the name on nodes that run no task of the service");
}

static void add_mesh(struct why_answer *w)
{
    const Skep__Endpoint *endpoint = w->f->service->endpoint;
    struct problems p = { 0 }, left_out = { 0 };
    size_t open = 0, first = 0;

    for (size_t i = 0; i < w->f->nodes.count; i++) {
        const Skep__Node *n = w->f->nodes.items[i]->node;
        const Skep__NodeNetwork *net = n->description != NULL ? n->description->network : NULL;
        const char *fault = net != NULL && net->error[0] != '\0' ? net->error : NULL;

        for (size_t k = 0; net != NULL && k < net->n_closed_ports; k++) {
            if (strcmp(net->closed_ports[k]->service_id, w->f->service->id) == 0)
                fault = net->closed_ports[k]->reason;
        }
        if (!why_node_is_up(n) || net == NULL)
            note(w->a, &left_out, why_node_is_up(n) ? "no overlay networks" : "down", node_name(n));
        else if (fault != NULL)
            note(w->a, &p, fault, node_name(n));
        else
            open++;
    }
    (void)note_tables(w, &p, true);
    while (endpoint->ports[first]->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
        first++;
    add_check(w, "Ports", &p,
              arena_printf(w->a, "%u%s published on %s", endpoint->ports[first]->published_port,
                           endpoint->n_ports > 1 ? " and others are" : " is",
                           why_count(w->a, open, "node")));
    for (size_t i = 0; i < left_out.count; i++)
        (void)why_add(w, "Ports", WHY_NOTE,
                      arena_printf(w->a, "not on %s", line_of(w->a, &left_out, i)));
    if (open > w->f->report_count)
        why_append(w, w->unchecked, "the balancers of %s",
                   why_count(w->a, open - w->f->report_count, "more node"));
}

void why_add_network(struct why_answer *w, const struct why_slots *slots)
{
    const Skep__Endpoint *endpoint = w->f->service->endpoint;
    bool published = endpoint != NULL && endpoint->n_ports > 0;
    struct problems silent = { 0 }, late = { 0 };

    if (endpoint != NULL && endpoint->error[0] != '\0')
        (void)why_add(w, "Endpoint", WHY_FAILED, endpoint->error);
    if (slots->serving_count == 0) {
        if (published || w->f->service->spec->task->n_networks > 0)
            why_append(w, w->unchecked, "the name and the ports, because no task is ready");
        return;
    }
    add_sockets(w, slots, published);
    add_name(w);
    if (endpoint != NULL && why_uses_mesh(w->f->service))
        add_mesh(w);
    for (size_t i = 0; i < w->f->report_count; i++) {
        if (w->f->reports[i].answer == NULL)
            note(w->a, w->f->reports[i].timed_out ? &late : &silent, w->f->reports[i].error,
                 node_name(w->f->reports[i].node));
    }
    if (late.count > 0)
        (void)why_add(w, "Nodes", WHY_WAITING, line_of(w->a, &late, 0));
    for (size_t i = 0; i < silent.count; i++)
        why_append(w, w->unchecked, "%s", line_of(w->a, &silent, i));
    for (size_t i = 0; published && i < endpoint->n_ports; i++) {
        if (endpoint->ports[i]->protocol == SKEP__PROTOCOL__PROTOCOL_SCTP) {
            why_append(w, w->unchecked, "SCTP ports");
            break;
        }
    }
    if (published)
        why_append(w, w->unchecked,
                   "firewalls before the nodes, and the program's replies: no request was sent");
}
