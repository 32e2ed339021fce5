#include "managerd/tasks/core/dispatcher/leases.h"

#include "common/model/task_lease.h"

static bool is_renewed(const struct store *s, const Skep__Task *t)
{
    if (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return false;
    const Skep__Revision *r = store_task_revision(s, t);

    return r != NULL && task_lease_terms(r->spec).stop_ms != 0;
}

void dispatcher_leases(const struct store *s, const char *node_id, struct arena *a,
                       Skep__TaskLeasesResponse *ret)
{
    const Skep__Node *node = store_node(s, node_id);
    struct store_iter it;
    size_t count = 0;

    skep__task_leases_response__init(ret);
    if (node == NULL || node->status == NULL || node->status->state == SKEP__NODE_STATE__NODE_DOWN)
        return;
    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it))
        count++;
    ret->task_ids = arena_array(a, count + 1, sizeof(*ret->task_ids));
    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (is_renewed(s, t))
            ret->task_ids[ret->n_task_ids++] = t->id;
    }
}
