/* Feeds the timeline's sources while this manager leads. */
#include "managerd/health/part.h"
#include "managerd/https/part.h"
#include "managerd/store/each.h"

enum { LOOK_MS = 500 }; /* a check may fail for only a second */

static void on_requests(void *ctx, const Skep__RouteCounts *m)
{
    struct calls *calls = ctx;

    sources_on_requests(&health_of(calls)->sources, m, replica_env(calls->replica).wall_ns);
}

static const Skep__Node *manager_of(const struct store *s, uint64_t raft_id)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (node->manager != NULL && node->manager->raft_id == raft_id)
            return node;
    }
    return NULL;
}

void timeline_feed_run(struct calls *calls)
{
    struct health_state *h = health_of(calls);
    struct raft_node *raft = replica_raft(calls->replica);
    struct raft_status status;

    if (raft == NULL || (h->sources.timeline != NULL && loop_now_ms(calls->loop) < h->look_ms))
        return;
    raft_node_status(raft, &status);
    if (status.leader != RAFT_NONE && status.leader != raft_node_id(raft)) {
        h->former_leader = status.leader;
        h->led_ms = loop_now_ms(calls->loop);
    }
    if (!replica_leading(calls->replica))
        return;
    const struct core_env env = replica_env(calls->replica);

    if (h->sources.timeline == NULL) {
        const Skep__Node *self = manager_of(env.store, raft_node_id(raft));

        sources_start(&h->sources, replica_core(calls->replica, &timeline_ops), &env, self,
                      manager_of(env.store, h->former_leader));
        if (h->led_ms != 0)
            sources_put_leaderless(&h->sources, self,
                                   (int64_t)(loop_now_ms(calls->loop) - h->led_ms) *
                                       TEXT_NS_PER_MS);
    }
    h->led_ms = loop_now_ms(calls->loop);
    h->former_leader = RAFT_NONE;
    h->look_ms = loop_now_ms(calls->loop) + LOOK_MS;
    https_of(calls)->traffic.observer = on_requests;
    https_of(calls)->traffic.observer_ctx = calls;
    sources_read_heartbeats(&h->sources, &env);
    sources_put_requests(&h->sources, env.wall_ns);
}
