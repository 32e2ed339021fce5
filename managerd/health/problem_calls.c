/* Gathers the facts for the list of problems, keeps the list current while this manager leads, and
 * answers the calls for it and for the timeline. */
#include "common/clock.h"
#include "common/message.h"
#include "managerd/access/rights.h"
#include "managerd/health/core/timeline/timeline.h"
#include "managerd/health/part.h"
#include "managerd/host/host.h"
#include "managerd/host/no_leader.h"
#include "managerd/https/core/proxy_version.h"
#include "managerd/https/part.h"
#include "managerd/model/control.h"
#include "managerd/requests/part.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/model/patch_turn.h"
#include "managerd/tasks/part.h"

enum { CHECK_INTERVAL_MS = 5000 };

static size_t gather_managers(struct calls *calls, struct arena *a, struct problem_manager *ret)
{
    struct raft_node *raft = replica_raft(calls->replica);
    struct control_member members[RAFT_MEMBERS_MAX];
    size_t count = info_members(calls, members);
    struct raft_node_stats stats;

    raft_node_stats(raft, &stats);
    for (size_t i = 0; i < count; i++) {
        const struct raft_member *member = &raft_node_config(raft)->members[i];
        struct problem_manager *m = &ret[i];

        *m = (struct problem_manager){
            .node_id = member->node_id.s,
            .self = member->raft_id == raft_node_id(raft),
            .voter = member->role == RAFT_VOTER,
            .unreachable = members[i].reachability == SKEP__REACHABILITY__REACHABILITY_UNREACHABLE,
        };
        if (m->self) {
            const Skep__HostLacks *lacks = leader_needs_lacks(calls, a);

            m->lacks = lacks != NULL ? lacks->text : NULL;
            m->answered = true;
            m->disk_full = stats.short_of_space;
            m->has_reserve = stats.log.reserve_bytes > 0;
        } else if (replica_leading(calls->replica)) {
            const struct manager_poll *s = poll_manager(calls, i);

            m->answered = s->disk_known && s->backup_known;
            m->disk_full = s->disk_full;
            m->has_reserve = s->has_reserve;
            m->error = s->error;
            if (replica_has_forked(calls->replica, member->raft_id)) {
                m->forked = true;
                m->error = "It has stored changes that the leader lacks. " MANAGER_FORKED;
            }
            m->lacks = s->lacks_known ? s->lacks : NULL;
        }
    }
    return count;
}

/* Returns for how long, at least, an entry of the leader's log has waited for its commit. */
static uint64_t commit_wait_ms(struct calls *calls)
{
    struct health_state *h = health_of(calls);
    struct raft_status status;

    raft_node_status(replica_raft(calls->replica), &status);
    if (status.commit_index >= h->awaited_index) {
        h->awaited_index = status.last_index;
        h->awaited_ms = loop_now_ms(calls->loop);
    }
    return loop_now_ms(calls->loop) - h->awaited_ms;
}

static void check(struct calls *calls, struct problems *problems)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const struct core_env env = replica_env(calls->replica);
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    struct problem_manager managers[RAFT_MEMBERS_MAX];
    struct problem_facts facts = { .store = env.store,
                                   .now_ns = env.wall_ns,
                                   .health = &health,
                                   .managers = managers,
                                   .load_zone = env.load_zone,
                                   .env = &env };
    uint64_t leaderless_ms = host_membership(calls->host)->leaderless_ms;
    struct err why = { 0 };

    facts.manager_count = gather_managers(calls, &arena, managers);
    if (replica_leading(calls->replica)) {
        raft_node_set_peers_short(replica_raft(calls->replica), problem_peers_are_short(&facts));
        health_gather(calls, &arena, &health);
        facts.traffic = &https_of(calls)->traffic;
        facts.now_ms = loop_now_ms(calls->loop);
        traffic_advance(&https_of(calls)->traffic, facts.now_ms);
        facts.keeper = replica_core(calls->replica, &keeper_ops);
        facts.timeline = replica_core(calls->replica, &timeline_ops);
        facts.commit_wait_ms = commit_wait_ms(calls);
        facts.load = dispatcher_load(replica_dispatcher(calls->replica));
    } else {
        calls_explain_no_leader(calls, &why);
        facts.no_leader = why.message;
        if (leaderless_ms != 0)
            facts.no_leader_since_ns =
                env.wall_ns - (int64_t)(env.now_ms - leaderless_ms) * 1000000;
    }
    problems_check(problems, &facts);
    if (facts.no_leader == NULL)
        notify_calls_observe(calls, &facts);
}

const Skep__ProblemListResponse *problem_calls_list(struct calls *calls)
{
    struct problems *p = &health_of(calls)->problems;
    uint64_t now_ms = loop_now_ms(calls->loop);

    if (p->list == NULL || now_ms >= health_of(calls)->problems_pause_ms) {
        uint64_t began_ms = clock_now_ms();

        check(calls, p);
        size_t objects = p->tasks_judged + p->list->nodes + p->list->services +
                         store_count(replica_store(calls->replica), SKEP__KIND__KIND_VOLUME);

        health_of(calls)->problems_pause_ms =
            now_ms + problems_pause_ms(objects, clock_now_ms() - began_ms);
    }
    return p->list;
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    (void)problem_calls_list(ctx);
}

void problem_calls_run(struct calls *calls)
{
    if (replica_leading(calls->replica) && !loop_timer_armed(&health_of(calls)->problems_timer))
        loop_timer_set(calls->loop, &health_of(calls)->problems_timer,
                       MAX(loop_now_ms(calls->loop), health_of(calls)->problems_pause_ms) +
                           CHECK_INTERVAL_MS,
                       on_timer, calls);
}

void problem_calls_drop(struct calls *calls)
{
    loop_timer_cancel(calls->loop, &health_of(calls)->problems_timer);
    problems_deinit(&health_of(calls)->problems);
    sources_deinit(&health_of(calls)->sources);
    health_of(calls)->awaited_index = 0;
}

static bool knows_no_other_leader(const struct calls *calls)
{
    struct raft_status status;

    if (replica_raft(calls->replica) == NULL || host_is_let_go(calls->host))
        return false;
    raft_node_status(replica_raft(calls->replica), &status);
    /* An elected manager leads only after its first commit, which a full disk may prevent. */
    return status.state == RAFT_LEADER || replica_leader_address(calls->replica)[0] == '\0';
}

bool problem_answers_now(const struct incoming *in)
{
    return knows_no_other_leader(calls_of(in));
}

Skep__Problem *problem_calls_no_leader(struct calls *calls, struct arena *a)
{
    struct problems own = { 0 };

    if (replica_leading(calls->replica) || !knows_no_other_leader(calls))
        return NULL;
    check(calls, &own);
    Skep__Problem *p = (Skep__Problem *)message_clone_arena(a, &own.list->open[0]->base);

    /* This manager's full disk may be the cause. */
    for (size_t i = 1; i < own.list->n_open; i++)
        p->explanation = p->detail =
            arena_printf(a, "%s The node %s %s.", p->detail, own.list->open[i]->name,
                         own.list->open[i]->summary);
    problems_deinit(&own);
    return p;
}

/* Returns NULL unless a log grows without a limit. */
static char *advice_on_logs(struct incoming *in)
{
    const struct core_env env = replica_env(calls_of(in)->replica);
    size_t count = 0;
    const char *old = NULL;

    if (level_of_cluster(env.store) < LEVEL_7)
        return NULL;
    EACH_OBJECT (Skep__Node, n, env.store, SKEP__KIND__KIND_NODE) {
        const Skep__NodeHealth *h = env.heartbeat(env.dispatcher_ctx, n->id, &(uint64_t){ 0 });

        count += h != NULL ? h->unbounded_logs : 0;
        if (h != NULL && n->description != NULL && n->description->feature_level < LEVEL_7)
            old = object_name(&n->base);
    }
    int64_t limit = store_cluster(env.store)->spec->log_limit;

    if (old != NULL && limit > 0)
        return arena_printf(&in->arena, "The agent of %.80s ignores the log limit; upgrade it.",
                            old);
    if (count == 0 || limit < 0)
        return NULL;
    return arena_printf(
        &in->arena, "%s%zu running %s can fill a disk. %s", old != NULL ? "At least " : "", count,
        count == 1 ? "container's log" : "containers' logs",
        limit > 0 ? "A container gets the cluster's log limit when it is next replaced."
                  : "Run 'ctl cluster update --log-limit 250MB', which restarts nothing; "
                    "'--log-limit none' ends this notice.");
}

static char *advice_on_patching(struct arena *a, const struct store *s)
{
    const Skep__PatchTurn *turn = patch_turn_of(s);

    return turn == NULL ? NULL
                        : arena_printf(a,
                                       "The patching of %s has not ended. Unless 'ctl cluster "
                                       "patch' is still running, repeat it.",
                                       object_name(&store_node(s, turn->node_id)->base));
}

/* Only an admin can follow the advice. */
static void add_advice(struct incoming *in, Skep__ProblemListResponse *list)
{
    const struct core_env env = replica_env(calls_of(in)->replica);
    struct access who;

    if (calls_check_rights(in, &who, &(struct err){ 0 }) < 0 || who.role != ACCESS_ADMIN)
        return;
    char *all[] = { advice_on_logs(in), proxy_version_advice(&in->arena, &env),
                    advice_on_patching(&in->arena, env.store) };

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        if (all[i] != NULL)
            LIST_ADD(&in->arena, list->n_advice, list->advice, all[i]);
    }
}

void problem_list_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    struct problems own = { 0 };

    if (replica_leading(calls->replica)) {
        Skep__ProblemListResponse list = *problem_calls_list(calls);

        add_advice(in, &list);
        rights_reply(in, &list.base);
        return;
    }
    check(calls, &own);
    rights_reply(in, &own.list->base);
    problems_deinit(&own);
}

void timeline_list_call(struct incoming *in)
{
    struct replica *replica = calls_of(in)->replica;

    if (replica_leading(replica))
        (void)problem_calls_list(calls_of(in));
    const struct core_env env = replica_env(replica);
    const Skep__TimelineListResponse *list =
        timeline_list(replica_core(replica, &timeline_ops), &env,
                      (const Skep__TimelineListRequest *)in->request, &in->arena);

    rights_reply(in, &list->base);
}
