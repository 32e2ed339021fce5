#include "managerd/model/failed_start.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"

enum {
    HOSTS_MAX = 3,
    NODES_ASKED_MAX = 256, /* thousands of tasks may fail at once */
};

bool start_has_failed(const Skep__Task *t)
{
    return task_has_ended(t) && t->running_at == 0 &&
           (t->status->reason == REASON(PULL_FAILED) || t->status->reason == REASON(START_FAILED));
}

bool start_was_passed_on(const Skep__Task *t)
{
    return start_has_failed(t) && t->status->evicted;
}

/* Tells whether t's successor would return to its node, for a volume or a container's files. */
static bool has_data_there(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *v = volume_on_node(s, uses.items[i].name, t->node_id);

        if (v != NULL && !v->remote &&
            (v->seen_on[0] != '\0' || t->status->state == SKEP__TASK_STATE__TASK_FAILED))
            return true;
    }
    return strcmp(t->former_node_id, t->node_id) == 0;
}

static bool has_untried_node(const struct core_env *env, const Skep__Service *service,
                             const Skep__Task *t)
{
    uint32_t others = 0, asked = 0;

    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE);
         o != NULL && others <= t->failed_starts && asked++ < NODES_ASKED_MAX;
         o = store_next(env->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        if (strcmp(node->id, t->node_id) == 0 || !node_is_ready(node) ||
            node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
            continue;
        CLEANUP_FREE char *misfit = env->unschedulable(env->scheduler_ctx, service, node);

        others += misfit == NULL;
    }
    return others > t->failed_starts;
}

void start_pass_on(const struct core_env *env, const Skep__Task *t, Skep__TaskStatus *status)
{
    Skep__Task ended = *t;

    ended.status = status;
    if (!start_has_failed(&ended) || status->evicted)
        return;
    if (task_has_ended(t)) { /* the agent repeats its report */
        status->evicted = t->status->evicted;
        return;
    }
    const Skep__Service *service = store_service(env->store, t->service_id);

    /* The client of `compose run` is attached to this one task. */
    status->evicted = service != NULL && env->unschedulable != NULL &&
                      level_of_cluster(env->store) >= LEVEL_7 && t->failed_starts + 1 < HOSTS_MAX &&
                      service->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
                      compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) == NULL &&
                      !service_is_global(service->spec) && t->network_owner == NULL &&
                      !has_data_there(env->store, &ended) && has_untried_node(env, service, t);
}
