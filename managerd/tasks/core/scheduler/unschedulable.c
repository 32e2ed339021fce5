/* Tells the cores that choose nodes for data whether a service's tasks could follow. */
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/takeover.h"

char *scheduler_unschedulable(struct scheduler *s, const Skep__Service *service,
                              const char *node_id)
{
    struct snode *known = s->store != NULL ? nodeset_find(&s->nodes, node_id) : NULL;

    if (known == NULL)
        return NULL;
    struct group *g = group_get(s, service->id, service->meta->spec_version);
    struct snode n = *known;
    char *why = NULL;

    g->refs++;
    affinities_forget(s);
    n.ready = true; /* a new leader may not have heard from it yet */
    enum scheduler_filter filter = filter_all(s, g, &n, 0);

    if (filter != SCHEDULER_PASS && (g->revision == NULL || !takeover_makes_room(s, g, known)))
        why = explain_one(filter, &g->needs, n.object);
    group_unref(s, g);
    return why;
}
