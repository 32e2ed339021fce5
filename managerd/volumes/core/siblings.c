/* Moves the data of a project's siblings one at a time, and finds the moves that separate them
 * again after a drain or a failover has put them on one node (managerd/model/project.h). */

#include "common/model/node.h"
#include "common/text.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

enum { STABLE_S = 30 }; /* that a node has been ready before data moves there without need */

static uint32_t crowding_on(const struct plan *p, struct project_peers peers, const char *node_id)
{
    return project_crowding(project_tally_on(p->env->store, peers, node_id));
}

bool siblings_go_first(struct run *r, const struct plan *p)
{
    const struct store *s = r->env->store;
    const Skep__Volume *v = p->volumes[0];

    return project_awaits_sibling(s, plan_peers(p), store_node(s, v->holder->node_id),
                                  r->env->wall_ns) &&
           run_in_use(r, v, v->holder->node_id) &&
           !run_reached(r, r->env->now_ms + PROJECT_POLL_MS);
}

bool siblings_displace(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    if (level_of_cluster(r->env->store) < LEVEL_6 ||
        (op->type == VOLUME_TYPE(MOVE) && !op->automatic))
        return false;
    const struct plan p = plan_gather(r->env, &r->arena, v);

    return crowding_on(&p, plan_peers(&p), op->target->node_id) > 0;
}

bool siblings_are_apart(const struct plan *p)
{
    const struct project_peers peers = plan_peers(p);

    /* A sibling that is leaving counts on its target, but its move may fail. */
    return crowding_on(p, peers, p->volumes[0]->holder->node_id) == 0 &&
           !project_awaits_sibling(p->env->store, peers, NULL, p->env->wall_ns);
}

static bool all_work(const struct plan *p, struct project_peers peers)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < peers.count; i++) {
        if (peers.items[i].rivals && !project_is_steady(s, peers.items[i].service, p->env->wall_ns))
            return false;
    }
    for (size_t i = 0; i < p->service_count; i++) {
        if (project_of(p->services[i]) != NULL &&
            !project_is_steady(s, p->services[i], p->env->wall_ns))
            return false;
    }
    return !project_awaits_sibling(s, peers, NULL, p->env->wall_ns);
}

bool siblings_gain_by(const struct plan *p, const Skep__Node *target)
{
    const struct project_peers peers = plan_peers(p);

    return crowding_on(p, peers, target->id) <
           crowding_on(p, peers, p->volumes[0]->holder->node_id);
}

bool siblings_allow_move(const struct plan *p, const Skep__Node *target)
{
    int64_t ready_ns = p->env->wall_ns - target->status->since;

    return (ready_ns < 0 || ready_ns >= STABLE_S * TEXT_NS_PER_S) && all_work(p, plan_peers(p));
}

bool siblings_want_parting(const struct core_env *env, const Skep__Volume *v)
{
    const Skep__Node *holder = store_node(env->store, v->holder->node_id);

    return v->displaced && node_is_ready(holder) && !node_is_drained(holder) &&
           volume_settings_of(env->store, v).in_use && !plan_is_misplaced(env, v);
}

bool siblings_plan_parting(struct plan *p)
{
    const Skep__Node *target = NULL;
    struct err e = { 0 };

    return plan_choose(p, "", &target, &e) == 0 && !node_unfit_for_tasks(target) &&
           siblings_gain_by(p, target) && plan_move(p, target, &e) == 0;
}

/* ---- for the list of problems ---- */

/* Nothing parts while one of the services is stopped, which may be for good. */
static bool any_is_stopped(const struct plan *p)
{
    const struct project_peers peers = plan_peers(p);
    bool stopped = false;

    for (size_t i = 0; i < peers.count; i++)
        stopped |= peers.items[i].rivals &&
                   peers.items[i].service->run_state != SKEP__RUN_STATE__RUN_ACTIVE;
    for (size_t i = 0; i < p->service_count; i++)
        stopped |= p->services[i]->run_state != SKEP__RUN_STATE__RUN_ACTIVE;
    return stopped;
}

/* A drain has its own way to tell when its moves are over. */
static bool may_have_just_parted(const struct core_env *env, const Skep__VolumeOperation *last)
{
    return last != NULL && last->type == VOLUME_TYPE(MOVE) && last->automatic &&
           last->error[0] == '\0' &&
           env->wall_ns - last->ended_at < PROJECT_RECOVER_S * TEXT_NS_PER_S &&
           !node_is_drained(store_node(env->store, last->source->node_id));
}

static bool is_arriving(const struct plan *p, const char *source_id)
{
    bool arriving = false;

    for (size_t i = 0; i < p->service_count; i++)
        arriving |= project_is_on_its_way(p->env->store, p->services[i], p->env->wall_ns);
    return arriving && crowding_on(p, plan_peers(p), source_id) > 0;
}

const char *siblings_parting_to(const struct core_env *env, const Skep__Volume *v)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__VolumeOperation *op = volume_moving(v);
    bool wanted = siblings_want_parting(env, v), moved = may_have_just_parted(env, v->last_move);

    if (op != NULL)
        return wanted && op->automatic ? op->target->hostname : NULL;
    if (!wanted && !moved)
        return NULL;
    struct plan p = plan_gather(env, &a, v);

    if (any_is_stopped(&p))
        return NULL;
    if (moved && is_arriving(&p, v->last_move->source->node_id))
        return v->holder->hostname;
    return wanted && siblings_plan_parting(&p) ? object_name(&p.target->base) : NULL;
}
