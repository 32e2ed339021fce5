/* Gathers the facts for why_judge(). Only the objects are essential: a question to the scheduler or
 * to an agent that fails becomes a line about what was not checked. */
#include "ctl/ops/why.h"

#include "common/rpc/exchange_local.h"
#include "ctl/client/engine.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/routes.h"
#include "ctl/ops/task.h"
#include "ctl/ops/task_output.h"
#include "ctl/ops/volume_view.h"
#include "ctl/ops/why_internal.h"

enum {
    AGENTS_MAX = 16, /* asked at the same time */
    AGENT_WAIT_MS = 5000,
    REACH_WAIT_MS = AGENT_WAIT_MS + 3000, /* the agent waits that much for the service */
    OUTPUT_LINES_MAX = 10,
};

static const char *error_text(struct context *c, const struct err *e, int rc)
{
    return arena_strdup(c->arena, err_message(e, rc));
}

static void ask_scheduler(struct context *c, struct why_facts *f, const struct why_slots *slots)
{
    Skep__PlacementExplainRequest body = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };
    size_t i = 0;

    while (i < slots->count && !slots->items[i].unplaced)
        i++;
    if (i < slots->count) {
        body.spec_version = slots->items[i].task->spec_version;
        body.node_id = slots->items[i].task->node_id;
    } else if (slots->count > 0 || !service_is_global(f->service->spec)) {
        return; /* only a global service has no task when no node is suitable */
    }
    body.service_id = f->service->id;
    int rc = context_send(c, METHOD(PLACEMENT_EXPLAIN), &body.base, &answer, &e);

    if (rc == 0)
        f->placement = (const Skep__PlacementExplainResponse *)answer;
    else
        f->placement_error =
            rc == -ERR_UNSUPPORTED ? "the leader is too old" : error_text(c, &e, rc);
}

/* ---- agents ---- */

static void choose_node(struct why_facts *f, const Skep__Node *n, bool bystander)
{
    for (size_t i = 0; i < f->report_count; i++) {
        if (f->reports[i].node == n)
            return;
    }
    if (f->report_count == AGENTS_MAX)
        return;
    struct why_report report = { .node = n, .bystander = bystander };

    if (!node_is_ready(n)) {
        report.error = "the node is not ready";
        report.timed_out = true;
    }
    f->reports[f->report_count++] = report;
}

/* Chooses the nodes that run the tasks, and then others that publish the service's ports or may
 * have its clients. */
static void choose_nodes(struct context *c, struct why_facts *f)
{
    f->reports = arena_array(c->arena, AGENTS_MAX, sizeof(*f->reports));
    for (size_t i = 0; i < f->tasks.count; i++) {
        const Skep__Task *t = f->tasks.items[i]->task;

        if ((f->task == NULL || t == f->task) && why_task_serves(f, t))
            choose_node(f, objects_node(&f->nodes, t->node_id), false);
    }
    bool mesh = why_uses_mesh(f->service);

    if (f->report_count == 0 || !(mesh || (f->connect && why_overlay_count(f) > 0)))
        return;
    for (size_t i = 0; i < f->nodes.count; i++) {
        const Skep__Node *n = f->nodes.items[i]->node;

        if (node_is_ready(n) && n->description != NULL && n->description->network != NULL)
            choose_node(f, n, !mesh);
    }
}

static void take_answer(struct context *c, struct exchange *call, struct why_report *report,
                        json_t **ret)
{
    struct err e = { 0 };
    int rc = engine_check(call, &e);

    if (rc == 0)
        rc = engine_take_json(call, ret, &e);
    else
        exchange_free(call);
    report->timed_out = rc == -ERR_TIMEOUT;
    if (rc == -ERR_TIMEOUT || (rc == 0 && *ret == NULL))
        report->error = "the agent did not answer";
    else if (rc == -ERR_NOT_FOUND) /* an older agent passes the path on to its engine */
        report->error = "the agent is too old for this question";
    else if (rc < 0)
        report->error = error_text(c, &e, rc);
}

/* Asks all chosen agents at the same time, except those that have failed to answer before. */
static void ask_all(struct context *c, struct why_facts *f, const char *path, bool reach)
{
    struct exchange *calls[AGENTS_MAX] = { 0 };

    for (size_t i = 0; i < f->report_count; i++) {
        const struct exchange_request r = { .method = "GET",
                                            .path = path,
                                            .node = f->reports[i].node->id };
        struct err e = { 0 };

        if (f->reports[i].error != NULL)
            continue;
        int rc = exchange_open(c->client, &r, &calls[i], &e);

        if (rc == 0)
            exchange_limit(calls[i], reach ? REACH_WAIT_MS : AGENT_WAIT_MS);
        else
            f->reports[i].error = error_text(c, &e, rc);
    }
    for (size_t i = 0; i < f->report_count; i++) {
        struct why_report *report = &f->reports[i];

        if (calls[i] != NULL)
            take_answer(c, calls[i], report, reach ? &report->reached : &report->answer);
    }
}

/* The second question needs the answers to the first: only a task's node knows its open ports. */
static void ask_agents(struct context *c, struct why_facts *f)
{
    const char *id = f->service->id;

    choose_nodes(c, f);
    ask_all(c, f,
            arena_printf(c->arena, EXCHANGE_SERVICE_PATH "%s/%s", id,
                         f->task != NULL ? f->task->id : ""),
            false);
    if (f->connect)
        ask_all(c, f, arena_printf(c->arena, EXCHANGE_REACH_PATH "%s/%u", id, why_port_to_try(f)),
                true);
}

/* ---- the output of the failed task ---- */

static void read_output(struct context *c, struct why_facts *f, const Skep__Task *t)
{
    struct err e = { 0 };

    if (t == NULL || t->status->state == SKEP__TASK_STATE__TASK_REJECTED)
        return;
    if (!node_is_ready(objects_node(&f->nodes, t->node_id))) {
        f->output_error = "its node is down";
        return;
    }
    const struct task_output o = { t->id, OUTPUT_LINES_MAX, AGENT_WAIT_MS, TASK_OUTPUT_CONTAINER };
    int rc = task_output_read(c, &o, &f->output, &e);

    if (rc < 0)
        f->output_error = error_text(c, &e, rc);
}

/* ---- the question ---- */

static int list_tasks(struct context *c, struct why_facts *f, struct err *e)
{
    int rc = tasks_of_services(c, &f->service->id, 1, &f->tasks, e);

    if (rc < 0)
        return rc;
    struct revisions known = { 0 };

    f->specs = arena_array(c->arena, f->tasks.count + 1, sizeof(Skep__ServiceSpec *));
    for (size_t i = 0; i < f->tasks.count; i++)
        f->specs[i] = revisions_find(c, &known, f->tasks.items[i]->task, f->service);
    return 0;
}

/* A deployer's list lacks the networks from outside its stacks, but it may ask for their names. */
static int list_networks(struct context *c, struct why_facts *f, struct err *e)
{
    const Skep__TaskSpec *task = f->service->spec->task;
    int rc = object_list(c, SKEP__KIND__KIND_NETWORK, NULL, &f->networks, e);

    for (size_t i = 0; rc == 0 && i < task->n_networks; i++) {
        const char *id = task->networks[i]->target;
        Skep__Object *o = NULL;

        if (objects_network(&f->networks, id) == NULL &&
            object_get(c, SKEP__KIND__KIND_NETWORK, id, &o, NULL) == 0)
            LIST_ADD(c->arena, f->networks.count, f->networks.items, o);
    }
    return rc;
}

struct question {
    const char *service_ref, *task_id;
    bool connect;
};

static int answer(struct context *c, const struct question *q, json_t **ret, struct err *e)
{
    struct why_facts f = { .now_ns = c->now_ns, .connect = q->connect };
    const char *task_id = q->task_id;
    Skep__Service *service = NULL;
    int rc = service_get(c, q->service_ref, &service, e);

    f.service = service;
    if (rc == 0)
        rc = list_tasks(c, &f, e);
    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &f.nodes, e);
    if (rc == 0 && service->spec->task->n_networks > 0)
        rc = list_networks(c, &f, e);
    if (rc == 0 && service->spec->mirror != NULL)
        rc = mirror_view_list(c, &f.mirrors, e);
    if (rc == 0 && service->spec->mirror != NULL)
        rc = volume_list(c, &f.volumes, e);
    if (rc < 0)
        return rc;
    f.task = task_id != NULL ? objects_task(&f.tasks, task_id) : NULL;
    if (task_id != NULL && f.task == NULL)
        return err_set(e, ERR_NOT_FOUND, "task %s has been removed", task_id);
    const struct why_slots slots = why_slots_of(c->arena, &f);

    bool has_lost = false;

    for (size_t i = 0; i < slots.count; i++)
        has_lost |= slots.verdict.replicas[i].state == REPLICA_LOST;
    /* The answer stands without the volumes, but lacks the ways back to their data. */
    if (has_lost && f.volumes.count == 0 && volume_list(c, &f.volumes, &(struct err){ 0 }) < 0)
        f.volumes.count = 0;
    ask_scheduler(c, &f, &slots);
    ask_agents(c, &f);
    read_output(c, &f, slots.verdict.last_failure);
    rc = problems_get(c, &f.problems, e);
    if (rc < 0)
        f.problems_error = error_text(c, e, rc);
    if (service->spec->https != NULL && f.task == NULL) {
        rc = route_list_get(c, &f.routes, e);
        if (rc < 0)
            f.routes_error = error_text(c, e, rc);
        rc = route_traffic_get(c, service->id, false, &f.traffic, e);
        if (rc < 0)
            f.traffic_error = error_text(c, e, rc);
    }
    *ret = why_judge(c->arena, &f);
    for (size_t i = 0; i < f.report_count; i++) {
        json_decref(f.reports[i].answer);
        json_decref(f.reports[i].reached);
    }
    return 0;
}

int why_service(struct context *c, const char *ref, bool connect, json_t **ret, struct err *e)
{
    return answer(c, &(struct question){ ref, NULL, connect }, ret, e);
}

int why_task(struct context *c, const char *ref, bool connect, json_t **ret, struct err *e)
{
    Skep__Task *t = NULL;
    int rc = task_get(c, ref, &t, e);

    if (rc < 0)
        return rc;
    if (t->service_id[0] == '\0')
        return err_set(e, ERR_INVALID, "%.100s is a container of no service", ref);
    return answer(c, &(struct question){ t->service_id, t->id, connect }, ret, e);
}
