/* Prepares objects for leaving a manager: strips what their kind calls confidential
 * (managerd/store/kinds.c), and adds what is not stored. */

#include "common/model/reason.h"
#include "managerd/access/core/reads.h"
#include "managerd/model/control.h"
#include "managerd/model/spec.h"
#include "managerd/requests/core/requests.h"

#define AGENT_WAIT_NS (INT64_C(60) * 1000000000)

/* An agent that has not connected within a minute was switched off after its host joined. */
static bool awaits_agent(const Skep__Node *node, int64_t now_ns)
{
    return node_reason(node) == REASON(AWAITS_AGENT) &&
           now_ns - node->meta->created_at < AGENT_WAIT_NS;
}

/* A dedicated manager has no agent whose heartbeats could say how it is: Raft knows. */
static void complete_status(struct arena *a, Skep__Node *node)
{
    bool described = node->description != NULL && node->description->resources != NULL;

    if (described || node->manager->reachability == SKEP__REACHABILITY__REACHABILITY_UNKNOWN)
        return;
    Skep__NodeStatus *status = MESSAGE_NEW(a, node_status);

    if (node->status != NULL)
        *status = *node->status;
    status->state = node->manager->reachability == SKEP__REACHABILITY__REACHABILITY_REACHABLE
                        ? SKEP__NODE_STATE__NODE_READY
                        : SKEP__NODE_STATE__NODE_DOWN;
    node->status = status;
}

static Skep__Node *node_completed(const struct control_env *env, const Skep__Node *node)
{
    if (node->manager == NULL)
        return (Skep__Node *)node;
    Skep__Node *copy = arena_dup(env->arena, node, sizeof(*node));

    copy->manager = arena_dup(env->arena, node->manager, sizeof(*node->manager));
    for (size_t i = 0; i < env->member_count; i++) {
        const struct control_member *m = &env->members[i];

        if (m->raft_id != node->manager->raft_id)
            continue;
        copy->manager->leader = m->leader;
        copy->manager->reachability = m->reachability;
        copy->manager->version = (char *)m->version;
        copy->manager->feature_level = m->feature_level;
    }
    if (!awaits_agent(node, env->core->wall_ns))
        complete_status(env->arena, copy);
    return copy;
}

static Skep__Task *task_shown(const struct control_env *env, const Skep__Task *t)
{
    Skep__TaskState desired = task_shown_desired(env->core->store, t);

    if (desired == t->desired_state)
        return (Skep__Task *)t;
    Skep__Task *copy = arena_dup(env->arena, t, sizeof(*t));

    copy->desired_state = desired;
    return copy;
}

Skep__Object *control_redacted(const struct control_env *env, const ProtobufCMessage *object)
{
    Skep__Object *wrapped = ARENA_NEW(env->arena, Skep__Object);
    Skep__Kind kind = object_kind(object);
    const void *shown = kind_info(kind)->redact(env->arena, object);

    if (kind == SKEP__KIND__KIND_NODE)
        shown = node_completed(env, shown);
    else if (kind == SKEP__KIND__KIND_TASK)
        shown = task_shown(env, shown);
    else if (kind == SKEP__KIND__KIND_CLUSTER)
        shown = access_cluster_view(env->who, env->arena, shown);
    object_wrap(shown, kind, wrapped);
    return wrapped;
}
