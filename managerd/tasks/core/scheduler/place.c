/* Decides the waiting tasks of one group: assigns nodes, and says on the other tasks why they wait.
 */

#include "common/hash.h"
#include "common/model/node.h"
#include "managerd/model/database.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/takeover.h"
#include "managerd/tasks/core/scheduler/projects.h"
#include "managerd/tasks/core/scheduler/volumes.h"

/* Casts const away from a string, for protobuf messages that only borrow it. */
static char *text(const char *constant)
{
    return (char *)(uintptr_t)constant;
}

void place_write_status(const struct round *r, const char *task_id, const Skep__TaskStatus *status)
{
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus stamped = *status;

    stamped.timestamp = r->env->wall_ns;
    d.task_id = text(task_id);
    d.status = &stamped;
    store_tx_task(r->tx, &d);
}

/* n is booked. plan is NULL for a task without volumes. */
static void assign(const struct round *r, struct item *item, struct snode *n,
                   const struct volume_plan *plan)
{
    struct scheduler *s = r->s;
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    item_unwait(item);
    ARRAY_RESERVE(s->flight, s->flight_count, s->flight_capacity, 64);
    s->flight[s->flight_count++] = item;
    item->flight = (uint32_t)s->flight_count;
    item->node = n;
    status.state = SKEP__TASK_STATE__TASK_ASSIGNED;
    status.message = text(item->preassigned ? "scheduler confirmed task can run on preassigned node"
                                            : SCHEDULER_ASSIGNED);
    status.timestamp = r->env->wall_ns;
    d.task_id = item->id;
    d.node_id = text(item->preassigned ? "" : n->object->id);
    d.status = &status;
    d.left_volume = plan != NULL ? volumes_claim(r, item, plan, n) : NULL;
    store_tx_task(r->tx, &d);
}

/* Says on the task why it waits. Known to be new. */
static void explain(const struct round *r, const struct item *item, Skep__Reason reason, char *why)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = SKEP__TASK_STATE__TASK_PENDING;
    status.message = text("pending task scheduling");
    status.error = why;
    status.reason = reason;
    place_write_status(r, item->id, &status);
    r->s->explains = true;
}

/* Tells whether n is unfit, and item is to take over from a task that is better kept. A drain
 * would stop that task anyway. */
static bool is_barred(const struct round *r, struct item *item, const struct snode *n)
{
    const Skep__Task *t =
        node_unfit_for_tasks(n->object) ? store_task(r->s->store, item->id) : NULL;
    const Skep__Task *old =
        t != NULL && t->move != NULL ? store_task(r->s->store, t->move->from_task_id) : NULL;
    char *why = text("no suitable node (only unfit nodes could run the task)");

    if (old == NULL || t->move->drain || !task_is_wanted(old) ||
        node_is_down(store_node(r->s->store, old->node_id)))
        return false;
    item->by_volume = item->group->blocked_by_use = true;
    if (hash_str(why, 0) != item->text_hash)
        explain(r, item, REASON(NO_SUITABLE_NODE), why);
    return true;
}

/* Finds room for item where the task is that it replaces. Returns that task's node, not booked yet,
 * if item can pull its image there meanwhile. Else it may stop that task; item is tried again
 * afterwards. */
static struct snode *make_room(const struct round *r, const struct item *item, const char *node_id)
{
    bool beside;
    const Skep__Task *old = predecessor_in_the_way(r->s, item, node_id, &beside);
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;

    if (old == NULL || !snode_permitted(r->s, nodeset_find(&r->s->nodes, old->node_id)))
        return NULL;
    const Skep__TaskMove *move = store_task(r->s->store, item->id)->move;

    if (move != NULL && move->heals)
        return NULL;
    if (beside)
        return nodeset_find(&r->s->nodes, old->node_id);
    d.task_id = old->id;
    d.desired_state = SKEP__TASK_STATE__TASK_SHUTDOWN;
    store_tx_task(r->tx, &d);
    return NULL;
}

/* A task whose node is given: only checked. */
static void verify(const struct round *r, struct item *item, const struct volume_plan *plan)
{
    const Skep__Task *t = store_task(r->s->store, item->id);
    struct snode *n = t != NULL ? nodeset_find(&r->s->nodes, t->node_id) : NULL;

    if (n == NULL || is_barred(r, item, n))
        return;
    enum scheduler_filter filter = filter_all(r->s, item->group, n, 0);
    bool full = filter_is_use(filter);
    if (filter == SCHEDULER_PASS || (full && make_room(r, item, n->object->id) != NULL)) {
        snode_use(n, item->group, true);
        assign(r, item, n, plan);
        return;
    }
    item->group->blocked_by_use |= full;
    char *why = explain_one(filter, &item->group->needs, n->object);
    if (hash_str(why, 0) != item->text_hash)
        explain(r, item, REASON(NO_SUITABLE_NODE), why);
    free(why);
}

static bool has_untold(const struct group *g)
{
    for (const struct list *l = g->waiting.next; l != &g->waiting; l = l->next) {
        const struct item *item = CONTAINER_OF(l, struct item, link);

        if (item->text_hash == 0 && !item->preassigned && !item->by_volume)
            return true;
    }
    return false;
}

void explain_group(const struct round *r, struct group *g)
{
    uint64_t now = r->env->now_ms;
    uint64_t next =
        g->explained_ms + SCHEDULER_EXPLAIN_MS * (1 + g->waiting_count / SCHEDULER_EXPLAIN_TASKS);
    bool renew = g->explained_ms == 0 || now >= next;
    size_t nodes[SCHEDULER_FILTER_COUNT];

    if (!renew && !has_untold(g)) { /* to find out why costs a look at every node */
        g->explain_at_ms = next;
        return;
    }
    filter_count(r->s, g, nodes);
    r->s->asked_count += r->s->nodes.count;
    CLEANUP_FREE char *unmet = unmet_find(r->s, g, nodes);
    char *details[SCHEDULER_FILTER_COUNT];

    filter_details(r->s, g, details);
    char *why = explain_text(nodes, &g->needs, details, unmet);

    for (size_t i = 0; i < SCHEDULER_FILTER_COUNT; i++)
        free(details[i]);
    uint64_t hash = hash_str(why, 0);
    g->explain_at_ms = CORE_NEVER;
    for (struct list *l = g->waiting.next; l != &g->waiting; l = l->next) {
        const struct item *item = CONTAINER_OF(l, struct item, link);

        if (item->text_hash == hash || item->preassigned || item->by_volume)
            continue;
        if (item->text_hash != 0 && !renew) {
            g->explain_at_ms = next;
            continue;
        }
        if (store_tx_full(r->tx)) {
            g->explain_at_ms = now;
            break;
        }
        explain(r, item, REASON(NO_SUITABLE_NODE), why);
    }
    if (renew && g->explain_at_ms == CORE_NEVER)
        g->explained_ms = now;
    free(why);
}

/* How nodes are found for one group in one run. */
enum choosing {
    CHOOSE_FEW,    /* among the least loaded nodes */
    CHOOSE_BEGIN,  /* all nodes have to be asked */
    CHOOSE_SPREAD, /* they have been */
    CHOOSE_NONE,   /* all are full */
};

/* A node, already booked, for one task that is not bound to one. */
static struct snode *choose(const struct round *r, struct item *item, enum choosing *how)
{
    struct group *g = item->group;
    struct snode *n = group_stays_in_place(r->s, g) ? predecessor_beside(r->s, item) : NULL;

    if (snode_permitted(r->s, n) && !rank_shuns(g, n)) {
        snode_use(n, g, true);
        if (*how == CHOOSE_SPREAD)
            *how = CHOOSE_BEGIN; /* its order of nodes is out of date */
        return n;
    }
    n = NULL;
    if (*how == CHOOSE_FEW) {
        n = few_take(r->s, g, r->env->wall_ns);
        if (n == NULL)
            *how = CHOOSE_BEGIN;
    }
    if (*how == CHOOSE_BEGIN) {
        spread_begin(r->s->spread, r->s, g, r->env->wall_ns);
        r->s->asked_count += r->s->nodes.count;
        *how = CHOOSE_SPREAD;
    }
    if (*how == CHOOSE_SPREAD) {
        n = spread_take(r->s->spread);
        if (n == NULL)
            *how = CHOOSE_NONE;
    }
    if (n != NULL || !group_is_bounded(r->s, g))
        return n;
    n = predecessor_beside(r->s, item);
    if (!snode_permitted(r->s, n))
        n = make_room(r, item, "");
    if (n != NULL)
        snode_use(n, g, true);
    return n;
}

/* Assigns the booked node, or gives it back. */
static void take_node(const struct round *r, struct item *item, struct snode *n,
                      const struct volume_plan *plan, enum choosing *how)
{
    if (is_barred(r, item, n)) {
        snode_release(n, item->group, true);
        *how = CHOOSE_BEGIN;
    } else {
        assign(r, item, n, plan);
    }
}

/* Assigns nodes to all waiting tasks of g that fit. Returns false when the transaction is full. */
static bool place_waiting(const struct round *r, struct group *g)
{
    enum choosing how = few_suits(r->s, g, g->waiting_count) ? CHOOSE_FEW : CHOOSE_BEGIN;
    bool replaces = group_replaces(r->s, g);

    for (struct list *l = g->waiting.next, *next; l != &g->waiting; l = next) {
        struct item *item = CONTAINER_OF(l, struct item, link);

        next = l->next;
        __builtin_prefetch(next);
        __builtin_prefetch((const uint8_t *)next + 64);
        if (store_tx_full(r->tx))
            return false;
        if (item->preassigned) {
            CLEANUP_ARENA struct arena a = { 0 };
            const struct guests gone = takeover_make_way(r->s, item, &a);

            verify(r, item, NULL);
            takeover_end_way(r, item, &gone);
            continue;
        }
        item->by_volume = false;
        struct snode *n = choose(r, item, &how);
        if (n != NULL)
            take_node(r, item, n, NULL, &how);
        else if (g->needs.max_replicas == 0 && !replaces)
            break; /* the group's other tasks do not fit either */
    }
    return true;
}

/* Like choose(), but only among the plan's nodes. */
static struct snode *choose_among(const struct round *r, struct item *item,
                                  const struct volume_plan *plan)
{
    enum choosing how = CHOOSE_BEGIN;
    struct snode *n = plan->nodes[0];

    if (plan->node_count == 1 && filter_all(r->s, item->group, n, 0) == SCHEDULER_PASS) {
        snode_use(n, item->group, true);
        affinities_forget(r->s); /* this may be the task that a waived rule names */
        return n;
    }
    r->s->restricted = true;
    for (size_t i = 0; i < plan->node_count; i++)
        plan->nodes[i]->permitted = true;
    n = choose(r, item, &how);
    for (size_t i = 0; i < plan->node_count; i++)
        plan->nodes[i]->permitted = false;
    r->s->restricted = false;
    return n;
}

static void place_by_plan(const struct round *r, struct item *item, struct volume_plan plan,
                          enum choosing *how)
{
    struct snode *n = NULL;

    if (!plan.waits && item->preassigned) {
        verify(r, item, &plan);
        return;
    }
    if (!plan.waits && plan.nodes != NULL) {
        n = choose_among(r, item, &plan);
        *how = CHOOSE_BEGIN; /* the order of nodes is out of date */
    } else if (!plan.waits) {
        n = choose(r, item, how);
    }
    item->by_volume = plan.waits || plan.why != NULL;
    if (n != NULL)
        take_node(r, item, n, &plan, how);
    else if (plan.why != NULL && hash_str(plan.why, 0) != item->text_hash)
        explain(r, item, plan.moving ? REASON(VOLUME_MOVING) : REASON(VOLUME_UNAVAILABLE),
                plan.why);
}

static void place_with_volumes(const struct round *r, struct item *item, enum choosing *how)
{
    CLEANUP_ARENA struct arena a = { 0 };
    uint64_t deferrals = matcher_deferral_count(r->s->matcher);
    const struct guests gone = takeover_make_way(r->s, item, &a);
    const struct volume_plan plan = volumes_plan(r, item, &a);

    /* After a deferral, the plan lacks the constraints of another service. */
    if (matcher_deferral_count(r->s->matcher) == deferrals)
        place_by_plan(r, item, plan, how);
    takeover_end_way(r, item, &gone);
    if (plan.excused != NULL || gone.count > 0)
        *how = CHOOSE_BEGIN;
    volumes_plan_end(item, &plan);
}

/* Like place_waiting(), but each task may have a node of its own to go to. */
static bool place_waiting_with_volumes(const struct round *r, struct group *g)
{
    enum choosing how = few_suits(r->s, g, g->waiting_count) ? CHOOSE_FEW : CHOOSE_BEGIN;
    bool room = true;

    g->retry_at_ms = 0;
    g->advises = false;
    for (struct list *l = g->waiting.next, *next; room && l != &g->waiting; l = next) {
        next = l->next;
        room = claims_have_room(r->s->claims);
        if (room)
            place_with_volumes(r, CONTAINER_OF(l, struct item, link), &how);
    }
    claims_write(r->s->claims);
    g->blocked_by_use |= group_is_bounded(r->s, g) ||
                         (g->revision != NULL && database_mount(g->revision->spec) != NULL);
    return room;
}

static void block(const struct round *r, struct group *g)
{
    g->node_epoch = r->s->node_epoch;
    g->use_epoch = r->s->use_epoch;
    g->volume_epoch = r->s->volume_epoch;
    g->affinity_epoch = r->s->affinity_epoch;
    g->event_count = r->s->event_count;
    group_queue(r->s, g, true);
}

/* Holds g back, without an explanation, while the rest of its stack may still be on its way. */
static bool awaits_stack(const struct round *r, struct group *g)
{
    affinities_forget(r->s);
    uint64_t wait_ms =
        MAX(affinities_settle_ms(g, r->env->wall_ns), projects_settle_ms(g, r->env->wall_ns));

    g->retry_at_ms = wait_ms > 0 ? r->env->now_ms + wait_ms : 0;
    if (wait_ms == 0)
        return false;
    g->with_affinities = true;
    g->explain_at_ms = CORE_NEVER;
    block(r, g);
    return true;
}

bool place_group(const struct round *r, struct group *g)
{
    g->awaits_matches = !group_is_matched(g);
    if (g->awaits_matches)
        group_queue(r->s, g, true);
    if (g->awaits_matches || awaits_stack(r, g))
        return true;
    bool updating = group_is_updating(r->s, g), all;
    uint64_t deferrals = matcher_deferral_count(r->s->matcher);

    for (struct list *l = g->waiting.next; updating && l != &g->waiting; l = l->next) {
        const struct item *item = CONTAINER_OF(l, struct item, link);

        if (!item->preassigned)
            predecessors_leave(r->s, g, item->slot);
    }
    affinities_forget(r->s);
    g->with_affinities = affinities_apply(g);
    g->with_volumes = volumes_matter(r->s, g);
    projects_mark(r->s, g);
    g->strangers = strangers_find(g, r->env);
    all = g->with_volumes ? place_waiting_with_volumes(r, g) : place_waiting(r, g);
    g->strangers = 0;
    projects_unmark(r->s);
    if (updating)
        predecessors_stay(r->s);
    affinities_forget(r->s);
    if (!all) {
        group_queue(r->s, g, false);
        return false;
    }
    if (g->waiting_count == 0)
        return true;
    block(r, g);
    g->awaits_matches = matcher_deferral_count(r->s->matcher) != deferrals;
    if (g->awaits_matches)
        return true;
    explain_group(r, g);
    return g->explain_at_ms > r->env->now_ms;
}
