/* Groups a service's tasks into slots. */
#include <stdlib.h>
#include <string.h>

#include "managerd/tasks/core/orchestrator/base/base.h"

static int compare_attempts(const Skep__Task *a, const Skep__Task *b)
{
    if (a->attempt != b->attempt)
        return a->attempt < b->attempt ? -1 : 1;
    return strcmp(a->id, b->id);
}

/* The store gives them by slot and id; a slot holds few. */
static void sort_slot(struct slot *s)
{
    for (size_t i = 1; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];
        size_t at = i;

        for (; at > 0 && compare_attempts(s->tasks[at - 1], t) > 0; at--)
            s->tasks[at] = s->tasks[at - 1];
        s->tasks[at] = t;
    }
}

static int by_node(const void *a, const void *b)
{
    const Skep__Task *x = *(const Skep__Task *const *)a, *y = *(const Skep__Task *const *)b;
    int order = strcmp(x->node_id, y->node_id);

    return order != 0 ? order : compare_attempts(x, y);
}

static bool same_slot(const Skep__Task *a, const Skep__Task *b, bool nodes)
{
    return nodes ? strcmp(a->node_id, b->node_id) == 0 : a->slot == b->slot;
}

static void group(struct pass *p, const Skep__Task **tasks, size_t filled, bool nodes)
{
    if (nodes && filled > 1)
        qsort(tasks, filled, sizeof(*tasks), by_node);
    p->slots = arena_array(&p->o->scratch, filled + 1, sizeof(*p->slots));
    p->slot_count = 0;
    for (size_t i = 0; i < filled; i++) {
        if (i == 0 || !same_slot(tasks[i - 1], tasks[i], nodes)) {
            p->slots[p->slot_count++] = (struct slot){
                .number = tasks[i]->slot,
                .node_id = nodes ? tasks[i]->node_id : NULL,
                .tasks = &tasks[i],
            };
        }
        p->slots[p->slot_count - 1].task_count++;
    }
    for (size_t i = 0; i < p->slot_count && !nodes; i++)
        sort_slot(&p->slots[i]);
}

static uint64_t gather(struct pass *p, uint64_t first, size_t enough, bool nodes)
{
    struct store_iter it;
    size_t count = store_service_task_count(p->env->store, p->service_id), filled = 0;
    const Skep__Task **tasks = arena_array(&p->o->scratch, count + 1, sizeof(*tasks));
    const Skep__Task *t = store_slot_tasks(p->env->store, p->service_id, first, &it);

    while (t != NULL && (filled < enough || t->slot == tasks[filled - 1]->slot)) {
        tasks[filled++] = t;
        t = store_iter_next(&it);
    }
    group(p, tasks, filled, nodes);
    return t != NULL ? t->slot : 0;
}

void slots_gather(struct pass *p, bool nodes)
{
    (void)gather(p, 0, SIZE_MAX, nodes);
}

uint64_t slots_gather_some(struct pass *p, uint64_t first)
{
    return gather(p, first, ORCHESTRATOR_SWEEP_TASKS, false);
}

const Skep__Task *slot_newest(const struct slot *s)
{
    return s->task_count > 0 ? s->tasks[s->task_count - 1] : NULL;
}

bool slot_live(const struct slot *s)
{
    return s->wanted_count > 0 || s->finished;
}

bool task_stopped_before_start(const struct pass *p, const Skep__Task *t)
{
    return t->start_count != p->service->start_count && !task_is_wanted(t) &&
           t->status->state != SKEP__TASK_STATE__TASK_COMPLETE;
}
