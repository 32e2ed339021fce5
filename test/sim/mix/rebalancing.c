/* Checks the rules B1 to B5 of rebalancing. */
#include "common/assert.h"
#include "common/hash.h"
#include "managerd/model/rebalance.h"
#include "test/sim/mix/life.h"

enum { ROUNDS_MAX = 8, STEP_MS = 500, ROUND_STEPS = 600, REPLICAS_MAX = 8 };

static bool is_movable(const struct life *l, const struct member *m)
{
    return m->role >= WEB && life_service(l, m) != NULL && is_replicated(life_service(l, m)->spec);
}

void mix_rebalance_task(struct life *l, struct member *m, const Skep__Task *created)
{
    if (created->move == NULL || created->move->drain)
        return;
    ASSERT(created->slot < SLOTS_MAX);
    if (l->only_moves && m->moved_in[created->slot] == created->move->rebalancing)
        life_break(l, "B3: a slot of %s moves twice", m->name);
    m->moved_in[created->slot] = created->move->rebalancing;
    l->moves++;
}

void mix_rebalance_check(struct life *l)
{
    struct store_iter it;

    for (const struct member *m = l->members; l->only_moves && m < l->members + ROLES; m++) {
        if (!is_movable(l, m))
            continue;
        const Skep__ServiceSpec *spec = life_service(l, m)->spec;
        uint64_t up = 0, wanted = 0, parallelism = spec->update->parallelism;

        for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
            up += is_up(t);
            wanted += is_wanted(t);
        }
        if (m->starts_first && up < spec->replicated->replicas)
            life_break(l, "B2: too few tasks of %s serve", m->name);
        if (parallelism > 0 && wanted > spec->replicated->replicas + parallelism)
            life_break(l, "B3: too many tasks of %s move at once", m->name);
    }
}

/* Ignores which slot is where: two slots that swap their nodes have gone back and forth too. */
static uint64_t hash_placement(const struct life *l)
{
    struct store_iter it;
    uint64_t hash = 0;

    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it))
            hash += is_up(t) ? hash_str(t->node_id, hash_str(t->service_id, 0)) : 0;
    }
    return hash;
}

static void check_spread(struct life *l, const struct member *m)
{
    size_t counts[DISKS_HOSTS] = { 0 }, least = SIZE_MAX, most = 0;
    struct store_iter it;

    if (!is_movable(l, m) || m->has_soft_rules || m->follows != NULL)
        return;
    for (const struct member *other = l->members; other < l->members + ROLES; other++) {
        if (other->follows == m || other->has_soft_affinity)
            return;
    }
    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
        if (is_up(t))
            counts[host_of(t)]++;
    }
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        least = MIN(least, counts[i]);
        most = MAX(most, counts[i]);
    }
    if (most > least + 1)
        life_break(l, "B5: the tasks of %s are not spread", m->name);
}

static void run_round(struct life *l, const char *how)
{
    int step = 0;

    life_tell(l, "rebalance all services %s", how);
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        if (is_movable(l, m) && world_service_rebalance(&l->world, m->name, how) < 0)
            life_break(l, "refused: %s", l->world.e.message);
    }
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        while (is_movable(l, m) && rebalance_is_running(life_service(l, m)) && !life_is_broken(l)) {
            if (life_one_in(l, 20))
                world_drop_flight(&l->world);
            if (step < ROUND_STEPS / 10 && life_one_in(l, 20))
                mix_change_leader(l);
            world_run_ms(&l->world, STEP_MS);
            if (++step == ROUND_STEPS)
                life_break(l, "B1: the rebalancing of %s never ends", m->name);
        }
    }
}

/* Scales the services while only some hosts take tasks. */
static void unbalance(struct life *l)
{
    unsigned paused = 1 + life_roll(l, DISKS_HOSTS - 1);

    for (unsigned i = 0; i < paused; i++)
        world_node_availability(&l->world, life_host(i), AVAILABILITY(PAUSE));
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        if (is_movable(l, m))
            mix_scale(l, m, 1 + life_roll(l, REPLICAS_MAX));
    }
    world_run_ms(&l->world, 2000);
    mix_end_faults(l);
    mix_settle(l);
}

void mix_rebalance_until_rest(struct life *l)
{
    const char *how = life_pick(l, "|load");
    uint64_t placements[ROUNDS_MAX], before = UINT64_MAX;

    unbalance(l);
    l->only_moves = true;
    for (int round = 0; round < ROUNDS_MAX && l->moves != before; round++) {
        placements[round] = hash_placement(l);
        for (int i = 0; i < round; i++) {
            if (placements[i] == placements[round])
                life_break(l, "B4: an earlier placement has returned");
        }
        before = l->moves;
        run_round(l, how);
    }
    if (l->moves != before)
        life_break(l, "B4: rebalancing never comes to rest");
    for (const struct member *m = l->members; m < l->members + ROLES; m++)
        check_spread(l, m);
}
