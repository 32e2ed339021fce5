/* Tells whether a host, rather than the release, may be why a project fails. */
#include <stdio.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/text_list.h"
#include "managerd/model/fitness.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/each.h"

enum {
    HOSTS_MS_MAX = 30 * 1000, /* for the verdict on a host that is in doubt */
    ABSENT_MAX = 500,         /* hosts in a release's list; a full list tells nothing */
};

/* A proxy that is only reported may be full because the release hangs. */
static bool fails_check(const Skep__Node *node)
{
    return node->fitness != NULL && node->fitness->fault != HOST_CHECK(NONE) &&
           !node->fitness->recovering &&
           (node->fitness->fault != HOST_CHECK(PROXY) || node_unfit_for_visitors(node));
}

bool release_host_has_fault(const Skep__Node *node)
{
    return node_is_lost(node) || node_is_shutting_down(node) || fails_check(node);
}

/* A joining host's state is unknown until it is ready for the first time. */
static bool is_in_use(const Skep__Node *node)
{
    return !node_is_drained(node) && !node_has_state(node, SKEP__NODE_STATE__NODE_UNKNOWN);
}

static bool is_counted_on(const Skep__Node *node)
{
    return !release_host_has_fault(node) && is_in_use(node);
}

void release_note_absent_hosts(const struct release_look *l, bool begins)
{
    Skep__Release *r = l->release;

    r->absent_nodes = NULL;
    r->n_absent_nodes = 0;
    EACH_OBJECT (Skep__Node, node, l->env->store, SKEP__KIND__KIND_NODE) {
        /* A host can go down between the deployment and a new leader's first look. */
        const bool just_now = begins && node_is_down(node) && !fails_check(node) &&
                              node->status->since >= r->started_at &&
                              node->status->since <= l->env->wall_ns;

        if (!is_counted_on(node) && !just_now && r->n_absent_nodes < ABSENT_MAX)
            LIST_ADD(l->arena, r->n_absent_nodes, r->absent_nodes, node->id);
    }
}

const Skep__Node *release_failed_host(const struct release_look *l)
{
    const Skep__Release *r = l->release;

    if (l->last_fault->at >= release_judged_since(r))
        return store_node(l->env->store, l->last_fault->node.s);
    /* A former leader may have stored a host's failure, but not yet what follows from it. */
    EACH_OBJECT (Skep__Node, node, l->env->store, SKEP__KIND__KIND_NODE) {
        if (release_host_has_fault(node) && is_in_use(node) && r->n_absent_nodes < ABSENT_MAX &&
            !text_list_has(r->absent_nodes, r->n_absent_nodes, node->id))
            return node;
    }
    return release_evicting_host(l);
}

void release_note_fault(struct release_fault *last, const struct store_event *ev)
{
    if (!is_counted_on((const Skep__Node *)ev->before) ||
        !release_host_has_fault((const Skep__Node *)ev->after))
        return;
    (void)snprintf(last->node.s, sizeof(last->node.s), "%s", object_id(ev->after));
    last->at = ev->wall_ns;
}

/* A faulty host that is still up may fail the requests that arrive there. */
static bool is_up_and_faulty(const struct release_look *l, const char *node_id)
{
    const Skep__Node *node = store_node(l->env->store, node_id);

    return !node_is_down(node) && is_in_use(node) && release_host_has_fault(node);
}

bool release_waits_for_hosts(const struct release_look *l)
{
    if (is_up_and_faulty(l, l->release->failed_node) ||
        (l->last_fault->at >= release_judged_since(l->release) &&
         is_up_and_faulty(l, l->last_fault->node.s)))
        return true;
    EACH_MEMBER (m, l) {
        if (release_member_is_displaced(l, m))
            return true;
    }
    return false;
}

bool release_doubts_hosts(const struct core_env *env, uint64_t since_ms)
{
    if (env->heartbeat == NULL ||
        env->now_ms >= since_ms + fitness_scale_ms(env->store, HOSTS_MS_MAX))
        return false;
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        uint64_t heard_ms = 0;

        if (!is_counted_on(node))
            continue;
        const Skep__NodeHealth *health = env->heartbeat(env->dispatcher_ctx, node->id, &heard_ms);

        if (heard_ms < since_ms)
            return true;
        for (size_t i = 0; health != NULL && i < health->n_checks; i++) {
            const Skep__HostCheck *c = health->checks[i];

            if (c->result == CHECK_RESULT(FAILS) && !c->by_load &&
                (c->node_id[0] == '\0' || is_counted_on(store_node(env->store, c->node_id))))
                return true;
        }
    }
    return false;
}
