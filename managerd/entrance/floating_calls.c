/* Connects the core of the floating addresses with the agents and the log. */
#include <string.h>

#include "common/log.h"
#include "managerd/entrance/core/floating.h"
#include "managerd/entrance/part.h"

void floating_attach(struct incoming *in, Skep__AssignmentsResponse *answer)
{
    answer->n_floating = floating_assignments(&in->arena, replica_store(calls_of(in)->replica),
                                              in->caller.node_id, &answer->floating);
}

bool floating_next_agent(struct calls *calls, struct id *ret_node)
{
    return floating_next_changed(replica_core(calls->replica, &floating_ops),
                                 replica_store(calls->replica), ret_node);
}

void floating_log_moves(const struct store_event *ev)
{
    if (ev->kind != SKEP__KIND__KIND_CLUSTER || ev->before == NULL || ev->after == NULL)
        return;
    const Skep__Cluster *before = (const Skep__Cluster *)ev->before;
    const Skep__Cluster *after = (const Skep__Cluster *)ev->after;

    for (size_t i = 0; i < after->n_floating; i++) {
        const Skep__FloatingAddress *f = after->floating[i];
        const char *holder = "";

        for (size_t k = 0; k < before->n_floating; k++) {
            if (strcmp(before->floating[k]->address, f->address) == 0)
                holder = before->floating[k]->node_id;
        }
        if (strcmp(holder, f->node_id) == 0)
            continue;
        if (f->node_id[0] != '\0')
            log_info("floating.moved", "address=%s node=%s", f->address, f->hostname);
        else
            log_warn("floating.moved", "address=%s error=\"no host can take it\"", f->address);
    }
}
