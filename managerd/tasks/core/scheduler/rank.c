/* Scores one node for a group. Placing and rebalancing both ask here, so that they agree. */
#include "common/model/node.h"
#include "managerd/model/fitness.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/takeover.h"

enum {
    SHARE_MAX = 0xffff,
    COUNT_MAX = (1 << RANK_COUNT_BITS) - 1,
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

uint64_t rank_load(const struct group *g, const struct snode *n, Skep__Strategy strategy)
{
    static_assert((int)SCHEDULER_NODE_TASKS_MAX < (int)COUNT_MAX,
                  "a node that fits has room to count");
    if (strategy == SKEP__STRATEGY__STRATEGY_BINPACK)
        return emptiness(n);
    if (strategy == SKEP__STRATEGY__STRATEGY_RANDOM)
        return 0;
    uint64_t own = MIN(remaining_count(g->service, n), (uint32_t)COUNT_MAX);

    return (own << PROJECT_COST_BITS | project_cost(n->project)) << RANK_COUNT_BITS |
           MIN(n->task_count - n->leaving, (uint32_t)COUNT_MAX);
}

/* No claim leads a task back to its folder, so the verdict would start it on an empty one. */
bool rank_shuns(const struct group *g, const struct snode *n)
{
    return node_unfit_for_tasks(n->object) &&
           (g->revision == NULL ||
            !fitness_writes_folder(g->scheduler->store, g->service->id, g->revision->spec));
}

uint32_t rank_trouble(const struct group *g, const struct snode *n, int64_t now_ns)
{
    const Skep__NodeDescription *d = n->object->description;
    uint32_t degraded = d != NULL && d->degraded[0] != '\0';
    uint32_t failures = n->failure_count > 0 ? snode_failures(n, g->hash, now_ns) : 0;

    static_assert(FAILURES_KEPT + 2 < 1 << FAILURE_BITS, "failures fit");
    static_assert(FAILURE_BITS + 1 == RANK_TROUBLE_BITS, "so does the result");
    if (rank_shuns(g, n))
        return (1 << RANK_TROUBLE_BITS) - 1;
    if (n->index < 64 && (g->strangers >> n->index & 1) != 0)
        failures = MAX(failures, 1U);
    const bool is_in_the_way = (n->awaited != NULL && takeover_needs_room(g, n)) ||
                               (group_may_have_affinities(g) && affinities_block_mirror(g, n));

    return degraded << FAILURE_BITS | (failures > 0 ? failures + 1 : is_in_the_way);
}
