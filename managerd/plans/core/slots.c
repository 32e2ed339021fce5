#include "managerd/plans/core/slots.h"

#include <string.h>

#include "common/message.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/service_ports.h"
#include "common/model/task.h"

/* A task as it was, or as it is. */
struct entry {
    const Skep__Task *task;
    const char *node_id; /* in global services, where it names the slot; else "" */
    const char *hostname;
    bool was;
};

struct comparison {
    const struct store *store;
    const Skep__Service *service; /* NULL: removed */
    struct arena *arena;
    Skep__PlanService *ret;
    bool node_fails;
    uint64_t former_version; /* of the spec, before the plan */
};

static int slot_order(const struct entry *a, const struct entry *b)
{
    if (a->task->slot != b->task->slot)
        return a->task->slot < b->task->slot ? -1 : 1;
    int order = strcmp(a->hostname, b->hostname);

    return order != 0 ? order : strcmp(a->node_id, b->node_id);
}

/* Within a slot: older tasks first, and each task as it was before the same task as it is. */
static int entry_order(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    int order = slot_order(a, b);

    if (order == 0 && a->task->attempt != b->task->attempt)
        order = a->task->attempt < b->task->attempt ? -1 : 1;
    if (order == 0)
        order = strcmp(a->task->id, b->task->id);
    return order != 0 ? order : (int)b->was - (int)a->was;
}

static const char *hostname_of(const struct store *s, const char *node_id)
{
    const Skep__Node *node = store_node(s, node_id);

    return node != NULL ? object_name(&node->base) : "";
}

static bool is_running(const Skep__Task *t)
{
    return t != NULL && task_is_wanted(t) && t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
}

/* A task on a failed node stays in the store as it was last reported, in case the node returns. */
static bool is_lost(const struct comparison *c, const Skep__Task *t)
{
    return c->node_fails &&
           node_has_state(store_node(c->store, t->node_id), SKEP__NODE_STATE__NODE_DOWN);
}

static const char *wait_reason(const struct comparison *c, const Skep__Task *t)
{
    if (t->status->state >= SKEP__TASK_STATE__TASK_RUNNING)
        return "";
    if (t->status->error[0] != '\0')
        return t->status->error;
    if (c->service != NULL && c->service->run_state == SKEP__RUN_STATE__RUN_PREPARED)
        return "waiting for the service to be started";
    if (t->status->state == SKEP__TASK_STATE__TASK_READY)
        return "waiting for the task that it replaces to stop";
    return t->status->state < SKEP__TASK_STATE__TASK_ASSIGNED ? "waiting for a node"
                                                              : "waiting for its node to start it";
}

/* Either task may be NULL. */
static void add(struct comparison *c, const Skep__Task *old, const Skep__Task *new)
{
    Skep__PlanTask *t = MESSAGE_NEW(c->arena, plan_task);

    c->ret->tasks[c->ret->n_tasks++] = t;
    t->action = old == NULL   ? SKEP__PLAN_TASK__ACTION__CREATE
                : new == NULL ? SKEP__PLAN_TASK__ACTION__STOP
                              : SKEP__PLAN_TASK__ACTION__REPLACE;
    c->ret->created += t->action == SKEP__PLAN_TASK__ACTION__CREATE;
    c->ret->stopped += t->action == SKEP__PLAN_TASK__ACTION__STOP;
    c->ret->replaced += t->action == SKEP__PLAN_TASK__ACTION__REPLACE;
    if (old != NULL) {
        t->slot = old->slot;
        t->old_task_id = arena_strdup(c->arena, old->id);
        t->old_node_id = arena_strdup(c->arena, old->node_id);
        t->old_hostname = arena_strdup(c->arena, hostname_of(c->store, old->node_id));
        t->old_keeps_running = !is_lost(c, old) && is_running(store_task(c->store, old->id));
    }
    if (new != NULL) {
        t->slot = new->slot;
        t->node_id = arena_strdup(c->arena, new->node_id);
        t->hostname = arena_strdup(c->arena, hostname_of(c->store, new->node_id));
        t->waits = arena_strdup(c->arena, wait_reason(c, new));
        c->ret->waiting += t->waits[0] != '\0';
    }
}

void slots_uncount(Skep__PlanService *s, const Skep__PlanTask *t)
{
    s->created -= t->action == SKEP__PLAN_TASK__ACTION__CREATE;
    s->stopped -= t->action == SKEP__PLAN_TASK__ACTION__STOP;
    s->replaced -= t->action == SKEP__PLAN_TASK__ACTION__REPLACE;
    s->kept += t->action == SKEP__PLAN_TASK__ACTION__REPLACE;
    s->waiting -= t->waits[0] != '\0';
}

static bool is_outdated(const struct comparison *c, const Skep__Task *t)
{
    const Skep__UpdateStatus *u = c->service != NULL ? c->service->update_status : NULL;
    const Skep__Revision *r = store_task_revision(c->store, t);

    return u != NULL && u->state != SKEP__UPDATE_STATUS__STATE__COMPLETED &&
           u->state != SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED && r != NULL &&
           (!message_equal(&r->spec->task->base, &c->service->spec->task->base) ||
            !service_same_ports(r->spec, c->service->spec));
}

/* Returns the task that stood for the slot: the one that ran, or else the newest. */
static const Skep__Task *old_task(const struct entry *slot, size_t count)
{
    const Skep__Task *old = NULL;

    for (size_t i = 0; i < count; i++) {
        if (slot[i].was && task_is_live(slot[i].task) &&
            (is_running(slot[i].task) || !is_running(old)))
            old = slot[i].task;
    }
    return old;
}

/* Tells whether t only waits to take over from a task that has replaced `old` and runs on, as on an
 * unfit node or in an earlier update. The wait of a version that the plan brings is not hidden. */
static bool waits_beside_successor(const struct comparison *c, const struct entry *slot,
                                   size_t count, const Skep__Task *t, const Skep__Task *old)
{
    for (size_t i = 0; i < count && t->status->state < SKEP__TASK_STATE__TASK_RUNNING; i++) {
        const Skep__Task *other = slot[i].task;

        if (!slot[i].was && is_running(other) && (old == NULL || strcmp(other->id, old->id) != 0) &&
            t->spec_version <= MAX(other->spec_version, c->former_version))
            return true;
    }
    return false;
}

/* Returns the newest task that lives, or that has done its work meanwhile. */
static const Skep__Task *new_task(const struct comparison *c, const struct entry *slot,
                                  size_t count, const Skep__Task *old)
{
    for (size_t i = count; i-- > 0;) {
        const Skep__Task *t = slot[i].task;
        bool had_ended = i > 0 && strcmp(slot[i - 1].task->id, t->id) == 0 &&
                         slot[i - 1].task->status->state > SKEP__TASK_STATE__TASK_RUNNING;

        if (waits_beside_successor(c, slot, count, t, old))
            continue;
        if (!slot[i].was && (task_is_live(t) ||
                             (t->status->state == SKEP__TASK_STATE__TASK_COMPLETE && !had_ended)))
            return t;
    }
    return NULL;
}

static void compare_slot(struct comparison *c, const struct entry *slot, size_t count)
{
    const Skep__Task *old = old_task(slot, count), *new = new_task(c, slot, count, old);

    if (old == NULL && new == NULL)
        return;
    if (old == NULL || new == NULL || strcmp(old->id, new->id) != 0) {
        add(c, old, new);
    } else if (old->status->state <= SKEP__TASK_STATE__TASK_READY &&
               old->status->error[0] != '\0' &&
               new->status->state >= SKEP__TASK_STATE__TASK_RUNNING) {
        add(c, NULL, new); /* it was blocked, and starts now */
    } else {
        c->ret->kept++;
        c->ret->outdated += is_outdated(c, new);
    }
}

static struct entry entry_of_task(const struct store *s, const Skep__Task *t, bool per_node,
                                  bool was)
{
    return (struct entry){ t, per_node ? t->node_id : "",
                           per_node ? hostname_of(s, t->node_id) : "", was };
}

void slots_compare(const struct slots_before *before, const struct store *now, struct arena *a,
                   Skep__PlanService *ret)
{
    const Skep__Service *service = before->service;
    struct comparison c = { now,
                            store_service(now, service->id),
                            a,
                            ret,
                            before->node_fails,
                            service->meta->spec_version };
    bool per_node = service_is_global(service->spec);
    size_t room = before->task_count + store_service_task_count(now, service->id) + 1, count = 0;
    CLEANUP_FREE struct entry *entries = xcalloc(room, sizeof(*entries));
    struct store_iter it;

    for (size_t i = 0; i < before->task_count; i++)
        entries[count++] = entry_of_task(now, before->tasks[i], per_node, true);
    for (const Skep__Task *t = store_service_tasks(now, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!is_lost(&c, t))
            entries[count++] = entry_of_task(now, t, per_node, false);
    }
    qsort(entries, count, sizeof(*entries), entry_order);
    ret->tasks = arena_array(a, room, sizeof(Skep__PlanTask *));
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && slot_order(&entries[first], &entries[end]) == 0)
            end++;
        compare_slot(&c, entries + first, end - first);
    }
}
