/* Finds the database server that already uses a task's data folder on a node. */
#include <string.h>

#include "common/model/title.h"
#include "managerd/model/database.h"
#include "managerd/tasks/core/scheduler/wants.h"

/* The orchestrator lets the tasks of one slot run one after the other. */
static char *collision_with(const struct planner *p, const Skep__Task *t)
{
    const struct group *g = p->item->group;
    const Skep__Revision *r = t != NULL ? store_task_revision(p->r->s->store, t) : NULL;

    if (r == NULL || (t->slot == p->item->slot && strcmp(t->service_id, g->service->id) == 0))
        return NULL;
    const Skep__Mount *m = database_collision(g->revision->spec, p->item->slot, r->spec, t->slot);

    if (m == NULL)
        return NULL;
    return arena_printf(p->a,
                        "%s runs PostgreSQL on %s, and a second server would destroy its data; the "
                        "task starts when that one has stopped",
                        title_of_service(r->spec).s, m->source);
}

char *databases_server_on(const struct planner *p, const struct snode *n)
{
    const struct scheduler *s = p->r->s;
    struct store_iter it;
    char *why = NULL;

    for (const Skep__Task *t = store_node_tasks(s->store, n->object->id, &it);
         t != NULL && why == NULL; t = store_iter_next(&it))
        why = task_uses_node(t) ? collision_with(p, t) : NULL;
    for (size_t i = 0; i < s->flight_count && why == NULL; i++) {
        if (s->flight[i] != NULL && s->flight[i]->node == n)
            why = collision_with(p, store_task(s->store, s->flight[i]->id));
    }
    return why;
}
