/* Initialises the orchestrator when a leadership begins. Running updates and delayed starts need
 * nothing special: their state is in the tasks (see orchestrator.h). What has to be found are the
 * services, tasks whose service is gone, and nodes that may have changed without a leader. swarmkit
 * manager/orchestrator/taskinit. */
#include "managerd/tasks/core/orchestrator/base/base.h"

void taskinit_watch_all(struct orchestrator *o, const struct store *s)
{
    const ProtobufCMessage *m;

    for (m = store_first(s, SKEP__KIND__KIND_SERVICE); m != NULL; m = store_next(s, m))
        (void)queue_watch(o, object_id(m));
    for (m = store_first(s, SKEP__KIND__KIND_NODE); m != NULL; m = store_next(s, m)) {
        nodes_note(o, (const Skep__Node *)m);
        queue_touch_node(o, object_id(m));
    }
}

void taskinit_load(void *core, const struct store *s, const Skep__Task *t)
{
    if (!task_is_attached(t) && store_service(s, t->service_id) == NULL)
        (void)queue_watch(core, t->service_id);
    if (t->node_id[0] != '\0' && !task_has_ended(t) && store_node(s, t->node_id) == NULL)
        queue_touch_node(core, t->node_id);
}
