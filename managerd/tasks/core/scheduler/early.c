/* Places tasks that a transaction is about to create, so that they need no second one: every
 * manager then stores them once, and their agents hear of them a commit earlier. Their reservations
 * are released at once and made again by the commit's events, so the caller must not run the
 * scheduler before it knows the result of that transaction. */
#include <string.h>

#include "common/model/node.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/volumes.h"

/* The tasks of one service version, which are consecutive in tx. */
struct batch {
    struct scheduler *s;
    const struct core_env *env;
    struct store_tx *tx;
    size_t first, count;
};

static bool is_placeable(const Skep__Task *t)
{
    return t->node_id[0] == '\0' && t->service_id[0] != '\0' &&
           t->status->state == SKEP__TASK_STATE__TASK_PENDING &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

/* Tells whether tx only creates placeable tasks. Any other action may affect placement, so the
 * tasks then wait for the commit. */
static bool only_creates(const struct store_tx *tx)
{
    for (size_t i = 0; i < store_tx_action_count(tx); i++) {
        const Skep__Task *t = store_tx_created_task(tx, i);

        if (t == NULL || !is_placeable(t))
            return false;
    }
    return store_tx_action_count(tx) > 0;
}

static size_t count_alike(const struct store_tx *tx, size_t first)
{
    const Skep__Task *t = store_tx_created_task(tx, first);
    size_t end = first + 1;

    for (; end < store_tx_action_count(tx); end++) {
        const Skep__Task *other = store_tx_created_task(tx, end);

        if (other->spec_version != t->spec_version || strcmp(other->service_id, t->service_id) != 0)
            break;
    }
    return end - first;
}

/* Places the batch's tasks and returns how many got a node. scheduler_run() takes the rest and
 * explains why they wait. */
static size_t place(const struct batch *b, struct group *g, struct snode **ret_nodes)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    bool few = few_suits(b->s, g, b->count), updating = group_is_updating(b->s, g);
    size_t placed = 0;

    status.state = SKEP__TASK_STATE__TASK_ASSIGNED;
    status.timestamp = b->env->wall_ns;
    status.message = (char *)(uintptr_t)SCHEDULER_ASSIGNED;
    for (size_t i = 0; updating && i < b->count; i++)
        predecessors_leave(b->s, g, store_tx_created_task(b->tx, b->first + i)->slot);
    if (!few)
        spread_begin(b->s->spread, b->s, g, b->env->wall_ns);
    for (; placed < b->count; placed++) {
        struct snode *n = few ? few_take(b->s, g, b->env->wall_ns) : spread_take(b->s->spread);

        if (n == NULL)
            break;
        if (node_unfit_for_tasks(n->object)) { /* not every task may go there */
            snode_release(n, g, true);
            break;
        }
        ret_nodes[placed] = n;
        store_tx_assign(b->tx, b->first + placed, n->object->id, &status);
    }
    if (updating)
        predecessors_stay(b->s);
    return placed;
}

bool scheduler_place(struct scheduler *s, const struct core_env *env, struct store_tx *tx)
{
    size_t placed = 0, count = store_tx_action_count(tx);

    /* Tasks that are already waiting go first. */
    if (s->store == NULL || s->stale_count > 0 || !list_empty(&s->fresh) || !only_creates(tx) ||
        !heard_enough(s, env->now_ms))
        return false;
    struct snode **nodes = xcalloc(count, sizeof(struct snode *));
    struct group **groups = xcalloc(count, sizeof(struct group *));

    for (size_t first = 0, alike; first < count; first += alike) {
        const Skep__Task *t = store_tx_created_task(tx, first);
        struct group *g = group_get(s, t->service_id, t->spec_version);

        alike = count_alike(tx, first);
        g->refs++;
        affinities_forget(s);
        size_t got = g->waiting_count > 0 || group_stays_in_place(s, g) || volumes_matter(s, g) ||
                             !group_is_matched(g) || affinities_settle_ms(g, env->wall_ns) > 0 ||
                             strangers_find(g, env) != 0
                         ? 0
                         : place(&(struct batch){ s, env, tx, first, alike }, g, &nodes[placed]);
        if (g->waiting_count == 0)
            group_drop_verdicts(g); /* they are kept up to date only while tasks wait */
        for (size_t i = 0; i < got; i++, g->refs++)
            groups[placed++] = g;
        group_unref(s, g);
    }
    for (size_t i = 0; i < placed; i++) {
        snode_release(nodes[i], groups[i], true);
        group_unref(s, groups[i]);
    }
    affinities_forget(s);
    free(nodes);
    free(groups);
    return placed > 0;
}
