/* Sorts the replicas of a service's verdict by the step at which each stands, and words their
 * causes. Whether a replica is well is decided in common/model/verdict.c. Pure. */
#include <inttypes.h>
#include <string.h>

#include "ctl/ops/why_internal.h"

#define S(name) SKEP__TASK_STATE__TASK_##name

const char *why_task_label(struct arena *a, const struct why_facts *f, const Skep__Task *t)
{
    const char *name = service_name(f->service);

    if (!service_is_global(f->service->spec))
        name = arena_printf(a, "%s.%" PRIu64, name, t->slot);
    if (t->node_id[0] == '\0')
        return name;
    return arena_printf(a, "%s on %s", name, objects_node_name(&f->nodes, t->node_id));
}

bool why_task_serves(const struct why_facts *f, const Skep__Task *t)
{
    return task_serves(t) && task_is_wanted(t) &&
           !node_is_lost(objects_node(&f->nodes, t->node_id));
}

const char *why_end_of(const Skep__Task *t)
{
    if (task_error(t)[0] != '\0')
        return task_error(t);
    return reason_sentence(task_completed(t) ? REASON(COMPLETED) : REASON(OTHER));
}

static enum why_step step_of(const struct cause *cause)
{
    const Skep__Task *t = cause->task;
    Skep__Reason reason = cause->reason;

    if (reason_is_dependency(reason))
        return STEP_DEPENDENCIES;
    if (reason == REASON(NO_ADDRESS))
        return STEP_ADDRESS;
    if (reason == REASON(VOLUME_MOVING) || reason == REASON(VOLUME_UNAVAILABLE))
        return STEP_VOLUMES;
    if (reason == REASON(NODE_DOWN) || !task_is_assigned(t))
        return STEP_PLACED;
    if (reason == REASON(PULL_FAILED) || task_state(t) < S(READY))
        return STEP_PULLED;
    if (reason == REASON(STOPPED_UNHEALTHY))
        return STEP_HEALTHY;
    if (!task_is_live(t))
        return STEP_STARTED;
    if ((t->status->unready && !t->status->unhealthy) || t->status->n_closed_ports > 0)
        return STEP_READY;
    return task_started(t) ? STEP_HEALTHY : STEP_STARTED;
}

/* Says what happens to a task that is on its way and has no error. */
static const char *progress_text(const struct why_facts *f, const Skep__Task *t, enum why_step step)
{
    if (!task_is_wanted(t))
        return "the task is being stopped";
    if (step == STEP_PLACED)
        return "the scheduler has not chosen a node yet";
    if (!node_is_ready(objects_node(&f->nodes, t->node_id)))
        return "the node is not ready";
    if (task_state(t) < S(PREPARING))
        return "the node has not begun to prepare the task";
    if (step == STEP_PULLED)
        return "the node pulls the image and creates the container";
    if (step == STEP_HEALTHY)
        return "the health check has not passed yet";
    if (step == STEP_READY)
        return t->status->n_closed_ports > 0 ? "a routed port is not open yet"
                                             : "the readiness check has not passed yet";
    if (t->desired_state == S(READY))
        return "the task waits for the restart delay, or for the task that it replaces";
    return "the container is being started";
}

static struct why_slot slot_of(struct arena *a, const struct why_facts *f,
                               const struct verdict_replica *r)
{
    const Skep__Task *t = r->task;
    struct why_slot slot = { .task = t, .step = STEP_DONE, .status = WHY_OK };

    if (r->state <= REPLICA_RUNNING)
        return slot;
    slot.step = step_of(&r->cause);
    slot.status = r->state >= REPLICA_UNHEALTHY ? WHY_FAILED : WHY_WAITING;
    slot.cause = r->cause.text;
    slot.unplaced = r->cause.reason == REASON(NO_SUITABLE_NODE);
    if (r->state == REPLICA_STARTING && !task_has_ended(t))
        slot.cause = progress_text(f, t, slot.step);
    else if (r->state == REPLICA_UNHEALTHY && slot.step == STEP_READY)
        slot.cause = arena_printf(a, "the readiness check fails: %s", t->status->ready_failure);
    else if (r->state == REPLICA_FAILED && f->task == NULL && task_ended_itself(t))
        slot.note = "the restart policy allows no further attempt";
    else if (r->cause.task != t && task_error(t)[0] != '\0')
        slot.cause = arena_printf(a, "%s; the task before it ended: %s", task_error(t), slot.cause);
    else if (r->cause.task != t)
        slot.note =
            arena_printf(a, "restart %" PRIu64 " %s", t->restarts,
                         t->desired_state == S(READY) ? "waits for its delay" : "is under way");
    return slot;
}

static const Skep__Node *find_node(const void *facts, const char *id)
{
    return objects_node(&((const struct why_facts *)facts)->nodes, id);
}

static const Skep__ServiceSpec *find_spec(const void *facts, const Skep__Task *t)
{
    const struct why_facts *f = facts;

    for (size_t i = 0; i < f->tasks.count; i++) {
        if (f->tasks.items[i]->task == t)
            return f->specs[i];
    }
    return NULL;
}

/* Narrows a verdict to one task. verdict_of() has sorted the input's tasks by replica and age. */
static void narrow(struct verdict *v, const struct verdict_input *in, const struct why_facts *f)
{
    const Skep__Task *t = f->task, *before = NULL;
    bool global = service_is_global(f->service->spec);

    v->last_failure = NULL;
    for (size_t i = 0; i < in->task_count && in->tasks[i] != t; i++) {
        if (global ? strcmp(in->tasks[i]->node_id, t->node_id) != 0 : in->tasks[i]->slot != t->slot)
            continue;
        before = in->tasks[i];
        if (task_failed(before))
            v->last_failure = before;
    }
    v->replicas[0] = verdict_of_task(in, t, before);
    v->replica_count = 1;
    v->running = why_task_serves(f, t);
    if (v->replicas[0].state >= REPLICA_RESTARTING && task_ended_itself(v->replicas[0].cause.task))
        v->last_failure = v->replicas[0].cause.task;
}

struct why_slots why_slots_of(struct arena *a, const struct why_facts *f)
{
    struct verdict_input in = { .service = f->service,
                                .tasks = arena_array(a, f->tasks.count + 1, sizeof(Skep__Task *)),
                                .task_count = f->tasks.count,
                                .now_ns = f->now_ns,
                                .find_node = find_node,
                                .find_spec = find_spec,
                                .data = f };

    for (size_t i = 0; i < f->tasks.count; i++)
        in.tasks[i] = f->tasks.items[i]->task;
    struct why_slots slots = { .verdict = verdict_of(a, &in) };

    if (f->task != NULL)
        narrow(&slots.verdict, &in, f);
    slots.count = slots.verdict.replica_count;
    slots.serving_count = slots.verdict.running;
    slots.items = arena_array(a, slots.count + 1, sizeof(*slots.items));
    for (size_t i = 0; i < slots.count; i++)
        slots.items[i] = slot_of(a, f, &slots.verdict.replicas[i]);
    return slots;
}
