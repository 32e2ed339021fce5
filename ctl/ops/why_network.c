/* Judges a service's name and ports by what the agents have reported. Pure. */
#include <stdlib.h>
#include <string.h>

#include "common/json_member.h"
#include "ctl/ops/why_internal.h"

enum { NAMES_MAX = 3, RESULTS_MAX = 16 };

/* Problems of one check. Those with the same text are counted together. */
struct problems {
    struct {
        const char *text, *where, *last;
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
    if (i < p->count && strcmp(p->items[i].last, where) == 0)
        return;
    p->items[i].last = where;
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

static unsigned port_at(const json_t *list, size_t i)
{
    const char *text = json_string_value(json_array_get(list, i));

    return text != NULL ? (uint16_t)strtoul(text, NULL, 10) : 0;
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
    const json_t *first = NULL;
    size_t seen = 0;

    for (size_t i = 0; i < w->f->report_count; i++) {
        const json_t *tasks = json_object_get(w->f->reports[i].answer, "Tasks");

        for (size_t k = 0; k < json_array_size(tasks) && k < 8; k++) {
            const Skep__Task *t =
                objects_task(&w->f->tasks, json_member_text(json_array_get(tasks, k), "ID"));

            if (t == NULL || !why_task_serves(w->f, t))
                continue;
            if (seen++ == 0)
                first = json_array_get(tasks, k);
            note_sockets(w, &p, json_array_get(tasks, k), why_task_label(w->a, w->f, t));
        }
    }
    const char *open = ports_text(w->a, first, "Open"), *local = ports_text(w->a, first, "Local");

    if (open[0] == '\0' && local[0] != '\0') {
        open = arena_printf(w->a, "%s, only at localhost", local);
        /* This is no failure, because a worker may have such a port for debugging. */
        if (!published && why_overlay_count(w->f) > 0 && w->caveat == NULL)
            w->caveat = arena_printf(
                w->a, "other services cannot connect: it listens on %s only at localhost", local);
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

static bool all_listen_on(const struct why_facts *f, unsigned port)
{
    for (size_t i = 0; i < f->report_count; i++) {
        const json_t *tasks = json_object_get(f->reports[i].answer, "Tasks");

        for (size_t k = 0; k < json_array_size(tasks); k++) {
            const json_t *open = json_object_get(json_array_get(tasks, k), "Open");
            size_t at = 0;

            while (at < json_array_size(open) && port_at(open, at) != port)
                at++;
            if (at == json_array_size(open))
                return false;
        }
    }
    return true;
}

unsigned why_port_to_try(const struct why_facts *f)
{
    const Skep__Endpoint *endpoint = f->service->endpoint;

    for (size_t i = 0; endpoint != NULL && i < endpoint->n_ports; i++) {
        if (endpoint->ports[i]->protocol == SKEP__PROTOCOL__PROTOCOL_TCP)
            return endpoint->ports[i]->target_port;
    }
    for (size_t i = 0; i < f->report_count; i++) {
        const json_t *task = json_array_get(json_object_get(f->reports[i].answer, "Tasks"), 0);
        const json_t *open = json_object_get(task, "Open");

        for (size_t k = 0; k < json_array_size(open) && k < 8; k++) {
            if (all_listen_on(f, port_at(open, k)))
                return port_at(open, k);
        }
    }
    return 0;
}

/* ---- queries and connections ---- */

static json_int_t number_at(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

/* Returns "10.0.1.2:80 in network shop" or "port 8080". */
static const char *destination_of(struct arena *a, const json_t *result)
{
    const char *network = json_member_text(result, "Network");

    if (strcmp(json_member_text(result, "Kind"), "name") == 0)
        return arena_printf(a, "the name server of network %s", network);
    if (network[0] == '\0')
        return arena_printf(a, "port %lld", number_at(result, "Port"));
    return arena_printf(a, "%s:%lld in network %s", json_member_text(result, "Address"),
                        number_at(result, "Port"), network);
}

static const char *failure_of(struct arena *a, const json_t *result)
{
    const char *to = destination_of(a, result), *from = json_member_text(result, "From");
    const char *what = "a connection to";

    if (strcmp(json_member_text(result, "Kind"), "name") == 0)
        what = "a query to";
    else if (number_at(result, "Failed") < number_at(result, "Tried"))
        what = "one of several connections to";
    return arena_printf(a, "%s %s%s%s failed: %s", what, to,
                        from[0] != '\0' ? " from a task of " : "", from,
                        json_member_text(result, "Error"));
}

struct reached {
    size_t node_count;    /* nodes on which tests were made, and all have passed */
    const json_t *passed; /* the first of these tests */
};

/* Notes the agents' tests of one kind that have failed, or could not be made. */
static struct reached note_results(struct why_answer *w, struct problems *p, const char *kind)
{
    struct reached reached = { 0 };
    struct problems skipped = { 0 };

    for (size_t i = 0; i < w->f->report_count; i++) {
        const json_t *all = json_object_get(w->f->reports[i].reached, "Results"), *passed = NULL;
        const char *node = node_name(w->f->reports[i].node);
        bool failed = false;

        for (size_t k = 0; k < json_array_size(all) && k < RESULTS_MAX; k++) {
            const json_t *result = json_array_get(all, k);

            if (strcmp(json_member_text(result, "Kind"), kind) != 0)
                continue;
            if (number_at(result, "Failed") > 0) {
                note(w->a, p, failure_of(w->a, result), node);
                failed = true;
            } else if (number_at(result, "Tried") <= 0) {
                note(w->a, &skipped,
                     arena_printf(w->a, "%s: %s", destination_of(w->a, result),
                                  json_member_text(result, "Error")),
                     node);
            } else if (passed == NULL) {
                passed = result;
            }
        }
        if (passed != NULL && !failed && reached.node_count++ == 0)
            reached.passed = passed;
    }
    for (size_t i = 0; i < skipped.count; i++)
        why_append(w, w->unchecked, "%s", line_of(w->a, &skipped, i));
    return reached;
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
                     objects_node_name(&w->f->nodes,
                                       json_object_iter_key(json_object_iter(silent)))),
                 node_name(r->node));
        else
            good++;
    }
    return good;
}

/* Returns the name of the service's i-th network if that is an overlay network, or else NULL. */
static const char *overlay_name(const struct why_facts *f, size_t i)
{
    const Skep__Network *n =
        objects_network(&f->networks, f->service->spec->task->networks[i]->target);

    return n != NULL && n->spec->driver != NULL && strcmp(n->spec->driver->name, "overlay") == 0
               ? n->spec->annotations->name
               : NULL;
}

size_t why_overlay_count(const struct why_facts *f)
{
    size_t count = 0;

    for (size_t i = 0; i < f->service->spec->task->n_networks; i++)
        count += overlay_name(f, i) != NULL;
    return count;
}

/* Adds the nodes on which another program has a port of one of the service's networks. */
static void add_network_ports(struct why_answer *w)
{
    const Skep__Endpoint *endpoint = w->f->service->endpoint;
    const Skep__TaskSpec *task = w->f->service->spec->task;
    struct problems p = { 0 };

    for (size_t i = 0; i < w->f->nodes.count; i++) {
        const Skep__Node *n = w->f->nodes.items[i]->node;
        const Skep__NodeNetwork *net = n->description != NULL ? n->description->network : NULL;

        for (size_t k = 0; node_is_ready(n) && net != NULL && k < net->n_closed_ports; k++) {
            const char *id = net->closed_ports[k]->service_id;
            bool used = false;

            for (size_t at = 0; at < task->n_networks; at++)
                used |= strcmp(task->networks[at]->target, id) == 0;
            /* add_mesh() reports an ingress network that has failed already. */
            for (size_t at = 0; endpoint != NULL && at < endpoint->n_virtual_ips; at++)
                used |=
                    net->error[0] == '\0' && strcmp(endpoint->virtual_ips[at]->network_id, id) == 0;
            if (used)
                note(w->a, &p, net->closed_ports[k]->reason, node_name(n));
        }
    }
    if (p.count > 0)
        add_check(w, "Network", &p, "");
}

static void add_name(struct why_answer *w)
{
    const char *name = service_name(w->f->service), *network = NULL;
    size_t count = why_overlay_count(w->f);
    struct problems p = { 0 };

    for (size_t i = 0; network == NULL; i++)
        network = overlay_name(w->f, i);
    network =
        count > 1 ? why_count(w->a, count, "network") : arena_printf(w->a, "network %s", network);
    size_t known = note_tables(w, &p, false);
    size_t resolved = note_results(w, &p, "name").node_count;

    if (resolved > 0)
        add_check(w, "Name", &p,
                  arena_printf(w->a, "%s resolves in %s on %s", name, network,
                               why_count(w->a, resolved, "node")));
    else if (known + p.count > 0)
        add_check(w, "Name", &p,
                  arena_printf(w->a, "the name %s is registered in %s", name, network));
}

static void add_connection(struct why_answer *w)
{
    struct problems p = { 0 };
    struct reached reached = note_results(w, &p, "address");

    if (reached.node_count + p.count > 0)
        add_check(w, "Connection", &p,
                  arena_printf(w->a, "tasks on %s connect to %s",
                               why_count(w->a, reached.node_count, "node"),
                               destination_of(w->a, reached.passed)));
    else if (w->f->connect && why_port_to_try(w->f) == 0)
        why_append(w, w->unchecked, "connections: no TCP port is known on which all tasks listen");
}

bool why_runs_on(const struct why_facts *f, const Skep__Node *n)
{
    for (size_t i = 0; i < f->tasks.count; i++) {
        const Skep__Task *t = f->tasks.items[i]->task;

        if ((f->task == NULL || t == f->task) && strcmp(t->node_id, n->id) == 0 &&
            why_task_serves(f, t))
            return true;
    }
    return false;
}

static void add_host_ports(struct why_answer *w)
{
    struct problems p = { 0 };
    struct reached reached = note_results(w, &p, "port");
    const char *good = arena_printf(w->a, "the host ports accept connections on %s",
                                    why_count(w->a, reached.node_count, "node"));

    if (reached.node_count + p.count > 0)
        add_check(w, "Ports", &p, good);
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
        if (!node_is_ready(n) || net == NULL)
            note(w->a, &left_out, node_is_ready(n) ? "no overlay networks" : "down", node_name(n));
        else if (fault != NULL)
            note(w->a, &p, fault, node_name(n));
        else
            open++;
    }
    (void)note_tables(w, &p, true);
    size_t reached = note_results(w, &p, "port").node_count;

    while (endpoint->ports[first]->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
        first++;
    add_check(w, "Ports", &p,
              arena_printf(
                  w->a, "%u%s published on %s%s", endpoint->ports[first]->published_port,
                  endpoint->n_ports > 1 ? " and others are" : " is", why_count(w->a, open, "node"),
                  reached > 0 ? arena_printf(w->a, "; connections succeed on %zu", reached) : ""));
    for (size_t i = 0; i < left_out.count; i++)
        (void)why_add(w, "Ports", WHY_NOTE,
                      arena_printf(w->a, "not on %s", line_of(w->a, &left_out, i)));
}

static void add_silent_agents(struct why_answer *w)
{
    struct problems silent = { 0 }, late = { 0 };

    for (size_t i = 0; i < w->f->report_count; i++) {
        const struct why_report *r = &w->f->reports[i];

        if (r->error != NULL)
            note(w->a, r->timed_out && !r->bystander ? &late : &silent, r->error,
                 node_name(r->node));
    }
    if (late.count > 0)
        (void)why_add(w, "Nodes", WHY_WAITING, line_of(w->a, &late, 0));
    for (size_t i = 0; i < silent.count; i++)
        why_append(w, w->unchecked, "%s", line_of(w->a, &silent, i));
}

/* Lists what the tests of the name and the ports do not cover. */
static void add_gaps(struct why_answer *w, bool published)
{
    const struct why_facts *f = w->f;
    bool incomplete = false, other_protocol = false;
    size_t up = 0;

    for (size_t i = 0; i < f->nodes.count; i++)
        up += node_is_ready(f->nodes.items[i]->node);
    for (size_t i = 0; i < f->report_count; i++)
        incomplete |= json_is_true(json_object_get(f->reports[i].reached, "Incomplete"));
    for (size_t i = 0; published && i < f->service->endpoint->n_ports; i++)
        other_protocol |= f->service->endpoint->ports[i]->protocol != SKEP__PROTOCOL__PROTOCOL_TCP;
    if (up > f->report_count && (why_uses_mesh(f->service) || why_overlay_count(f) > 0))
        why_append(w, w->unchecked, "the name and the ports on %s",
                   why_count(w->a, up - f->report_count, "more node"));
    if (!f->connect) {
        why_append(w, w->unchecked, "queries and connections: 'ctl why %s' makes them",
                   service_name(f->service));
        return;
    }
    if (incomplete)
        why_append(w, w->unchecked, "further networks or ports, because there are too many");
    if (other_protocol)
        why_append(w, w->unchecked, "whether packets reach UDP and SCTP ports");
    why_append(w, w->unchecked, "%sthe program's replies: no request was sent",
               published ? "firewalls between clients and the nodes, and " : "");
}

void why_add_network(struct why_answer *w, const struct why_slots *slots)
{
    const Skep__Endpoint *endpoint = w->f->service->endpoint;
    bool published = endpoint != NULL && endpoint->n_ports > 0;
    bool named = why_overlay_count(w->f) > 0;

    if (endpoint != NULL && endpoint->error[0] != '\0')
        (void)why_add(w, "Endpoint", WHY_FAILED, endpoint->error);
    if (slots->serving_count == 0) {
        if (published || w->f->service->spec->task->n_networks > 0)
            why_append(w, w->unchecked, "the name and the ports, because no task is ready");
        return;
    }
    add_sockets(w, slots, published);
    add_network_ports(w);
    if (named) {
        add_name(w);
        add_connection(w);
    } else {
        (void)why_add(w, "Name", WHY_NOTE, "none, because the service is in no overlay network");
    }
    if (endpoint != NULL && why_uses_mesh(w->f->service))
        add_mesh(w);
    else if (published)
        add_host_ports(w);
    add_silent_agents(w);
    if (named || published)
        add_gaps(w, published);
}
