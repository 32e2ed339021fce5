/* Scores one node for a group. Other cores ask here too, so that they never work against the
 * scheduler. */
#include <string.h>

#include "managerd/scheduler/affinities.h"
#include "managerd/store/placement.h"

enum {
    SHARE_MAX = 0xffff,
    COUNT_MAX = 0xffff,
    FAILURE_BITS = 7,
};

uint32_t rank_weight(const struct group *g, const struct snode *n)
{
    return (g->needs.has_soft_constraints ? filter_soft_weight(g, n) : 0) +
           (g->needs.has_affinities ? affinities_weight(g, n) : 0);
}

static uint64_t share(int64_t used, int64_t total)
{
    if (used <= 0 || total <= 0)
        return 0;
    return used >= total ? SHARE_MAX : (uint64_t)((double)used / (double)total * SHARE_MAX);
}

/* The mean of the reserved shares of processors and memory decides, then the number of tasks. */
static uint32_t emptiness(const struct snode *n)
{
    const Skep__Resources *r =
        n->object->description != NULL ? n->object->description->resources : NULL;
    uint64_t reserved =
        r == NULL
            ? 0
            : (share(n->nano_cpus, r->nano_cpus) + share(n->memory_bytes, r->memory_bytes) + 1) / 2;

    return ~(uint32_t)(reserved << 16 | MIN(n->task_count, (uint32_t)COUNT_MAX));
}

uint32_t rank_load(const struct group *g, const struct snode *n, Skep__Strategy strategy)
{
    static_assert((int)SCHEDULER_NODE_TASKS_MAX < (int)COUNT_MAX,
                  "a node that fits has room to count");
    if (strategy == SKEP__STRATEGY__STRATEGY_BINPACK)
        return emptiness(n);
    if (strategy == SKEP__STRATEGY__STRATEGY_RANDOM)
        return 0;
    return MIN(remaining_count(g->service, n), (uint32_t)COUNT_MAX) << 16 |
           MIN(n->task_count - n->leaving, (uint32_t)COUNT_MAX);
}

uint32_t rank_trouble(const struct group *g, const struct snode *n, int64_t now_ns)
{
    const Skep__NodeDescription *d = n->object->description;
    uint32_t degraded = d != NULL && d->degraded[0] != '\0';

    static_assert(FAILURES_KEPT < 1 << FAILURE_BITS, "failures fit");
    static_assert(FAILURE_BITS + 1 == RANK_TROUBLE_BITS, "so does the result");
    return degraded << FAILURE_BITS |
           (n->failure_count > 0 ? snode_failures(n, g->hash, now_ns) : 0);
}

/* ---- for other cores ---- */

static struct group *hold_group(struct scheduler *s, const Skep__Service *service)
{
    struct group *g = group_get(s, service->id, service->meta->spec_version);

    g->refs++;
    affinities_forget(s);
    return g;
}

bool scheduler_rank(struct scheduler *s, const Skep__Service *service, const char *node_id,
                    int64_t wall_ns, struct scheduler_rank *ret)
{
    const struct snode *n = s->store != NULL ? nodeset_find(&s->nodes, node_id) : NULL;

    if (n == NULL)
        return false;
    struct group *g = hold_group(s, service);

    *ret = (struct scheduler_rank){
        .fits = filter_all(s, g, n, 0) == SCHEDULER_PASS,
        .troubled = rank_trouble(g, n, wall_ns) != 0,
        .weight = rank_weight(g, n),
        .load = rank_load(g, n, placement_strategy(s->store, g->needs.placement)),
    };
    group_unref(s, g);
    return true;
}

/* Counts g's tasks on the nodes that share n's labels of the first `levels` preferences. */
static uint64_t branch_tasks(const struct scheduler *s, const struct group *g,
                             const struct snode *n, size_t levels)
{
    uint64_t tasks = 0;

    for (size_t i = 0; i < s->nodes.capacity; i++) {
        const struct snode *other = s->nodes.nodes[i];
        uint32_t count = other != NULL ? service_count(g->service, other) : 0;
        size_t same = 0;

        while (count > 0 && same < levels &&
               strcmp(preference_label(g, n, same), preference_label(g, other, same)) == 0)
            same++;
        tasks += same == levels ? count : 0;
    }
    return tasks;
}

/* Tells whether a is better than b by more than what only breaks ties. */
static bool is_better(const struct scheduler *s, const struct group *g, const struct snode *a,
                      const struct snode *b)
{
    Skep__Strategy strategy = placement_strategy(s->store, g->needs.placement);

    if (filter_use(g, b, 0) == SCHEDULER_AFFINITY)
        return true;
    if (rank_weight(g, a) != rank_weight(g, b))
        return rank_weight(g, a) > rank_weight(g, b);
    for (size_t levels = 1; levels <= g->needs.preference_count; levels++) {
        uint64_t beside_a = branch_tasks(s, g, a, levels), beside_b = branch_tasks(s, g, b, levels);

        if (beside_a != beside_b)
            return beside_a < beside_b;
    }
    if (strategy == SKEP__STRATEGY__STRATEGY_SPREAD)
        return service_count(g->service, a) < service_count(g->service, b);
    return rank_load(g, a, strategy) < rank_load(g, b, strategy);
}

const char *scheduler_better_node(struct scheduler *s, const Skep__Task *t, int64_t wall_ns)
{
    if (s->store == NULL || s->stale_count > 0 || !task_is_active(t))
        return NULL;
    const Skep__Service *service = store_service(s->store, t->service_id);
    struct snode *home = nodeset_find(&s->nodes, t->node_id);
    struct group *own = group_find(s, t->service_id, t->spec_version);

    if (service == NULL || home == NULL || own == NULL)
        return NULL;
    snode_release(home, own, true);
    struct group *g = hold_group(s, service);
    bool blocked_by_use = g->blocked_by_use;

    spread_begin(s->spread, s, g, wall_ns);
    const struct snode *best = spread_peek(s->spread);
    bool better = best != NULL && best != home && rank_trouble(g, best, wall_ns) == 0 &&
                  is_better(s, g, best, home);

    g->blocked_by_use = blocked_by_use;
    if (g->waiting_count == 0)
        group_drop_verdicts(g); /* they are kept up to date only while tasks wait */
    snode_use(home, own, true);
    affinities_forget(s);
    group_unref(s, g);
    return better ? best->object->id : NULL;
}
