/* Creates a task, and lets each rule that concerns new tasks adjust it. */
#include "common/text.h"
#include "managerd/model/failed_start.h"
#include "managerd/model/protected.h"
#include "managerd/model/spec.h"
#include "managerd/model/update_order.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

static void await_ports(const struct pass *p, Skep__Task *t)
{
    const Skep__ServiceSpec *spec = p->service->spec;

    if (service_is_job(spec) || protected_service(p->env->store, spec) == NULL)
        return;
    const Skep__Task *from = update_order_witness(p->env->store, p->service);

    if (from == NULL)
        return;
    bool knows = from->running_at != 0 && from->status->ports_seen;

    t->n_awaited_ports = knows ? from->status->n_open_ports : from->n_awaited_ports;
    t->awaited_ports = knows ? from->status->open_ports : from->awaited_ports;
}

/* Tells whether t starts a version again that has been healthy in its slot, and no operator has
 * asked for that. In a crash loop, an early pass would only come before the next crash. */
static bool was_healthy(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (t->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED
            ? !service_in_rollback(p->service)
            : t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED && !t->resumes && s->node_id == NULL)
        return false;
    for (size_t i = s->task_count; i-- > 0;) {
        const Skep__Task *u = s->tasks[i];
        bool passed = u->running_at != 0 && !u->status->unconfirmed && !task_is_provisional(u);

        if (!service_task_same_body(p, u))
            continue;
        if (t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED && !t->resumes)
            return passed && (u->cause != t->cause ||
                              pass_lasted(p, u->running_at, u->status->applied_at,
                                          ORCHESTRATOR_BACKOFF_MAX_MS * TEXT_NS_PER_MS));
        if (!passed && task_ended_itself(u)) /* an early check may be what has ended it */
            return false;
        if (passed || u->was_healthy)
            return true;
    }
    return false;
}

static void create_task(struct pass *p, struct slot *s, const struct task_plan *plan)
{
    const Skep__Task *newest = slot_newest(s);
    const Skep__ServiceSpec *spec = p->service->spec;
    bool allocate = spec->task->n_networks > 0 || service_joins_ingress(spec);
    struct id id = id_from_prng(p->env->prng);
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    Skep__Task t = SKEP__TASK__INIT;

    status.timestamp = p->env->wall_ns;
    status.applied_at = p->env->wall_ns;
    status.state = allocate ? SKEP__TASK_STATE__TASK_NEW : SKEP__TASK_STATE__TASK_PENDING;
    status.message = (char *)(allocate ? "created" : "pending task scheduling");
    t.id = id.s;
    t.service_id = p->service->id;
    t.spec_version = p->service->meta->spec_version;
    t.slot = s->number;
    if (s->node_id != NULL)
        t.node_id = (char *)s->node_id;
    if (plan->node_id != NULL)
        t.node_id = (char *)plan->node_id;
    t.move = plan->move;
    t.desired_state = plan->desired;
    if (writer_must_wait(p, s))
        t.desired_state = SKEP__TASK_STATE__TASK_READY;
    t.status = &status;
    t.job_iteration = p->service->job_iteration;
    t.attempt = (newest != NULL ? newest->attempt : s->attempts_before) + 1;
    t.restarts = plan->restarts;
    t.failures = plan->failures;
    t.cause = plan->cause;
    if (newest != NULL && newest->spec_version == t.spec_version && start_has_failed(newest))
        t.failed_starts = newest->failed_starts + 1;
    resume_fit_task(p, s, &t);
    order_fit_task(p, &t);
    inherit_fit_task(p, s, &t);
    await_ports(p, &t);
    t.was_healthy = was_healthy(p, s, &t);
    if (plan->former != NULL) {
        t.former_container_id = plan->former->status->container->container_id;
        t.former_node_id = plan->former->node_id;
    }
    t.start_count = p->service->start_count;
    store_tx_create(p->tx, &t.base);
    p->changed = true;
    p->started_count += newest == NULL && plan->cause == SKEP__TASK_CAUSE__CAUSE_CREATED &&
                        t.desired_state == SKEP__TASK_STATE__TASK_RUNNING;
    s->touched = true;
}

void new_task(struct pass *p, struct slot *s, const struct task_plan *plan)
{
    const Skep__Service *current = p->service;

    if (plan->cause != SKEP__TASK_CAUSE__CAUSE_UPDATED) {
        uint64_t version =
            plan->replaces != NULL ? revision_after(p, plan->replaces) : revision_for_empty(p, s);

        if (version != current->meta->spec_version)
            p->service =
                service_at_revision(p, store_revision(p->env->store, current->id, version));
    }
    create_task(p, s, plan);
    p->service = current;
}
