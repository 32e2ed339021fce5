#include "managerd/tasks/core/scheduler/scheduler.h"

#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/projects.h"
#include "managerd/model/failed_start.h"
#include "managerd/tasks/core/scheduler/volumes.h"

struct scheduler *scheduler_new(void)
{
    struct scheduler *s = xcalloc(1, sizeof(*s));

    list_init(&s->fresh);
    list_init(&s->blocked);
    s->spread = spread_new();
    s->affinities = affinities_new();
    s->matcher = matcher_new();
    s->claims = claims_new();
    s->upkeep = upkeep_new();
    return s;
}

struct matcher *scheduler_matcher(const struct scheduler *s)
{
    return s != NULL ? s->matcher : NULL;
}

static void clear_stopped(struct scheduler *s)
{
    for (size_t i = 0; i < s->stopped_count; i++)
        free(s->stopped[i]);
    s->stopped_count = s->stopped_sent = 0;
}

static void scheduler_stop(void *core)
{
    struct scheduler *s = core;

    groups_clear(s);
    nodeset_clear(&s->nodes);
    clear_stopped(s);
    free(s->log_driver);
    s->log_driver = NULL;
    s->flight_count = s->flight_confirmed = 0;
    s->explains = false;
    s->stale_count = s->awaited_version = 0;
    s->store = NULL;
    matcher_restart(s->matcher, NULL);
    affinities_restart(s);
    projects_restart(s);
}

void scheduler_free(struct scheduler *s)
{
    if (s == NULL)
        return;
    scheduler_stop(s);
    spread_free(s->spread);
    affinities_free(s->affinities);
    matcher_free(s->matcher);
    claims_free(s->claims);
    upkeep_free(s->upkeep);
    arena_deinit(&s->awaited);
    free(s->marked);
    free(s->flight);
    free(s->stopped);
    free(s);
}

/* ---- what a task means to us ---- */

static bool is_waiting(const Skep__Task *t)
{
    return t != NULL && t->status->state == SKEP__TASK_STATE__TASK_PENDING &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE && t->service_id[0] != '\0';
}

static bool has_failed(const Skep__Task *t)
{
    return t != NULL && (task_failed(t) || start_has_failed(t));
}

/* Tells whether a task was shut down before an agent heard of it: only the scheduler would end it.
 * The reaper handles REMOVE. */
static bool is_stopped(const Skep__Task *t)
{
    return t != NULL && t->status->state < SKEP__TASK_STATE__TASK_ASSIGNED &&
           t->desired_state == SKEP__TASK_STATE__TASK_SHUTDOWN;
}

static bool same_group(const Skep__Task *a, const Skep__Task *b)
{
    return a->spec_version == b->spec_version && strcmp(a->service_id, b->service_id) == 0;
}

/* ---- events: tasks ---- */

static void unbook(struct scheduler *s, struct item *item)
{
    if (item->flight != 0)
        s->flight[item->flight - 1] = NULL;
    item->flight = 0;
    if (item->node != NULL)
        snode_release(item->node, item->group, true);
    item->node = NULL;
}

/* A waiting task does not wait any more. Returns true when what it uses is booked already: the
 * event confirms our own decision. */
static bool settle(struct scheduler *s, struct item *item, const Skep__Task *after)
{
    bool ours = item->flight != 0 && item->node != NULL && task_uses_node(after) &&
                strcmp(item->node->object->id, after->node_id) == 0 &&
                item->group->spec_version == after->spec_version;

    if (!ours) {
        unbook(s, item);
        s->use_epoch++;
        return false;
    }
    if (!task_is_active(after))
        snode_count(item->node, item->group, -1);
    s->flight[item->flight - 1] = NULL;
    s->flight_confirmed = item->flight;
    return true;
}

static void release(struct scheduler *s, const Skep__Task *before)
{
    struct group *g = group_find(s, before->service_id, before->spec_version);
    struct snode *n = nodeset_find(&s->nodes, before->node_id);

    if (g == NULL)
        return;
    if (n != NULL && !n->stale)
        snode_release(n, g, task_is_active(before));
    s->use_epoch++;
    group_unref(s, g);
}

static void book(struct scheduler *s, const Skep__Task *after, bool booked)
{
    struct group *g = group_get(s, after->service_id, after->spec_version);

    g->refs++;
    if (booked)
        return;
    struct snode *n = nodeset_find(&s->nodes, after->node_id);
    if (n != NULL && !n->stale)
        snode_use(n, g, task_is_active(after));
}

/* Recounts a task that stays on its node: only its count for spreading may differ. */
static void recount(struct scheduler *s, const Skep__Task *before, const Skep__Task *after)
{
    if (task_is_active(before) == task_is_active(after))
        return;
    struct group *g = group_find(s, after->service_id, after->spec_version);
    struct snode *n = nodeset_find(&s->nodes, after->node_id);

    if (g != NULL && n != NULL && !n->stale)
        snode_count(n, g, task_is_active(after) ? 1 : -1);
    s->use_epoch++;
}

static void note_stopped(struct scheduler *s, const char *id)
{
    ARRAY_RESERVE(s->stopped, s->stopped_count, s->stopped_capacity, 16);
    s->stopped[s->stopped_count++] = xstrdup(id);
}

static void note_failure(struct scheduler *s, const Skep__Task *before, const Skep__Task *after)
{
    struct snode *n;

    if (!has_failed(after) || has_failed(before))
        return;
    n = nodeset_find(&s->nodes, after->node_id);
    if (n == NULL)
        return;
    struct group *g = group_get(s, after->service_id, after->spec_version);
    g->refs++;
    snode_failed(n,
                 (struct failure){ g->hash, after->status->applied_at, start_has_failed(after) });
    group_unref(s, g);
}

static void on_task(struct scheduler *s, const Skep__Task *before, const Skep__Task *after)
{
    struct item *item = is_waiting(before) ? item_find(s, before->id) : NULL;
    bool keep = item != NULL && is_waiting(after) && same_group(before, after), booked = false;

    if (task_is_attached(after != NULL ? after : before))
        return; /* an attached container runs where its user started it */
    if (keep)
        item->text_hash = after->status->error[0] != '\0' ? hash_str(after->status->error, 0) : 0;
    else if (item != NULL)
        booked = settle(s, item, after);
    if (task_uses_node(before) && task_uses_node(after) && same_group(before, after) &&
        strcmp(before->node_id, after->node_id) == 0) {
        recount(s, before, after);
    } else {
        if (task_uses_node(after))
            book(s, after, booked);
        if (task_uses_node(before))
            release(s, before);
    }
    if (item != NULL && !keep)
        item_drop(s, item);
    if (is_waiting(after) && !keep) {
        struct group *g = group_get(s, after->service_id, after->spec_version);

        (void)item_add(s, g, after);
        group_queue(s, g, false);
    }
    note_failure(s, before, after);
    if (is_stopped(after) && !is_stopped(before))
        note_stopped(s, after->id);
}

/* ---- events: nodes and the cluster ---- */

void forget_verdicts(struct scheduler *s, const struct snode *n)
{
    struct list *queues[] = { &s->fresh, &s->blocked };

    for (size_t q = 0; q < ARRAY_LEN(queues); q++) {
        for (struct list *l = queues[q]->next; l != queues[q]; l = l->next) {
            struct group *g = CONTAINER_OF(l, struct group, queue);

            if (n == NULL)
                group_drop_verdicts(g);
            else if (n->index < g->verdict_capacity)
                g->verdicts[n->index] = 0xff;
        }
    }
}

static void remove_node(struct scheduler *s, struct snode *n)
{
    size_t at = 0;

    for (size_t i = 0; i < s->flight_count; i++) {
        if (s->flight[i] != NULL && s->flight[i]->node == n)
            s->flight[i]->node = NULL;
    }
    for (struct service *v; (v = map_each(&s->services, &at)) != NULL;)
        service_forget_node(v, n);
    if (n->stale)
        s->stale_count--;
    forget_verdicts(s, n);
    nodeset_remove(&s->nodes, n);
}

static void on_node(struct scheduler *s, const struct store_event *ev)
{
    const Skep__Node *before = (const Skep__Node *)ev->before;
    const Skep__Node *after = (const Skep__Node *)ev->after;
    struct snode *n = nodeset_find(&s->nodes, before != NULL ? before->id : after->id);

    matcher_on_node(s->matcher, ev);
    if (after == NULL) {
        if (n != NULL)
            remove_node(s, n);
        s->volume_epoch++; /* a task may have waited for it */
        return;
    }
    if (n == NULL) {
        n = nodeset_add(&s->nodes, after);
        n->stale = true; /* tasks may be bound to it already */
        s->stale_count++;
        s->node_epoch++;
        return;
    }
    bool help = snode_may_help(n->object, after);
    snode_describe(n, after);
    if (help) {
        s->node_epoch++;
        forget_verdicts(s, n);
    }
}

static void on_cluster(struct scheduler *s, const Skep__Cluster *c)
{
    const Skep__Driver *d = c != NULL && c->spec != NULL ? c->spec->log_driver : NULL;
    const char *name = d != NULL ? d->name : "";

    if (s->log_driver != NULL && strcmp(s->log_driver, name) == 0)
        return;
    free(s->log_driver);
    s->log_driver = xstrdup(name);
    s->node_epoch++;
    forget_verdicts(s, NULL);
}

static bool is_sidecar(const ProtobufCMessage *service)
{
    return service != NULL && volume_is_sidecar((const Skep__Service *)service, 1);
}

static void scheduler_on_event(void *core, const struct store_event *ev)
{
    struct scheduler *s = core;

    if (s->store == NULL)
        return; /* not leading: start() reads everything */
    s->event_count++;
    affinities_on_event(s, ev);
    projects_on_event(s, ev);
    upkeep_on_event(s->upkeep, s->store, ev);
    s->volume_epoch += ev->kind == SKEP__KIND__KIND_VOLUME ||
                       ev->kind == SKEP__KIND__KIND_SERVICE ||
                       ev->kind == SKEP__KIND__KIND_CLUSTER || ev->kind == SKEP__KIND__KIND_MIRROR;
    if (ev->kind == SKEP__KIND__KIND_TASK)
        on_task(s, (const Skep__Task *)ev->before, (const Skep__Task *)ev->after);
    else if (ev->kind == SKEP__KIND__KIND_NODE)
        on_node(s, ev);
    else if (ev->kind == SKEP__KIND__KIND_CLUSTER)
        on_cluster(s, (const Skep__Cluster *)ev->after);
    else if (ev->kind == SKEP__KIND__KIND_SERVICE)
        s->sidecar_count = s->sidecar_count + is_sidecar(ev->after) - is_sidecar(ev->before);
}

static void scheduler_start(void *core, const struct core_env *env)
{
    struct scheduler *s = core;
    const ProtobufCMessage *o;

    scheduler_stop(s);
    s->store = env->store;
    s->start_ms = env->now_ms;
    matcher_restart(s->matcher, s->store);
    on_cluster(s, store_cluster(s->store));
    for (o = store_first(s->store, SKEP__KIND__KIND_NODE); o != NULL; o = store_next(s->store, o))
        (void)nodeset_add(&s->nodes, (const Skep__Node *)o);
}

static void scheduler_load_task(void *core, const struct store *store, const Skep__Task *task)
{
    (void)store;
    on_task(core, NULL, task);
}

static void scheduler_loaded(void *core)
{
    struct scheduler *s = core;
    const ProtobufCMessage *o;

    s->sidecar_count = 0;
    for (o = store_first(s->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s->store, o))
        s->sidecar_count += is_sidecar(o);
    s->retried_ms = 0;
    affinities_restart(s);
    projects_restart(s);
    upkeep_restart(s->upkeep);
}

/* ---- running ---- */

/* Something happened that may let the group in, or change its advice. That rests on the plan of a
 * failover, which looks at other services too, so any event may change it. */
static bool has_hope(const struct scheduler *s, const struct group *g, uint64_t now_ms)
{
    return g->node_epoch != s->node_epoch || (g->blocked_by_use && g->use_epoch != s->use_epoch) ||
           (g->with_affinities && g->affinity_epoch != s->affinity_epoch) ||
           (g->with_volumes && g->volume_epoch != s->volume_epoch) ||
           (g->advises && g->event_count != s->event_count) ||
           (g->retry_at_ms != 0 && g->retry_at_ms <= now_ms);
}

bool scheduler_reconsiders(void *scheduler, const char *task_id, uint64_t now_ms)
{
    const struct scheduler *s = scheduler;
    const struct item *item = s != NULL ? item_find(s, task_id) : NULL;

    return item != NULL && (s->flight_count > 0 || s->explains || !item->group->blocked ||
                            item->group->awaits_matches || has_hope(s, item->group, now_ms));
}

/* Returns when to come back to this group. */
static uint64_t retry_group(const struct round *r, struct group *g, bool *tried)
{
    struct scheduler *s = r->s;
    uint64_t now = r->env->now_ms, due = s->retried_ms + SCHEDULER_RETRY_MS;

    if (g->awaits_matches || !group_is_matched(g)) {
        if (!place_group(r, g))
            return now;
    } else if (has_hope(s, g, now)) {
        if (s->retried_ms != 0 && now < due)
            return due; /* with its explanation, if that is due earlier */
        *tried = true;
        if (!place_group(r, g))
            return now;
    } else if (g->explain_at_ms <= now) {
        explain_group(r, g);
    }
    if (g->waiting_count == 0)
        return CORE_NEVER;
    if (g->awaits_matches)
        return now + MATCHER_RETRY_MS;
    return g->retry_at_ms != 0 ? MIN(g->retry_at_ms, g->explain_at_ms) : g->explain_at_ms;
}

/* Tries blocked groups again. Returns when to come back. */
static uint64_t retry(const struct round *r)
{
    struct scheduler *s = r->s;
    struct list *last = s->blocked.prev; /* groups that stay blocked go behind it */
    uint64_t next = CORE_NEVER;
    bool tried = false, end = list_empty(&s->blocked);

    for (struct list *l = s->blocked.next, *after; !end; l = after) {
        after = l->next;
        end = l == last;
        next = MIN(next, retry_group(r, CONTAINER_OF(l, struct group, queue), &tried));
        /* Groups that were tried moved to the end, so the next run starts with the others. */
        if (store_tx_full(r->tx) || s->asked_count > SCHEDULER_RUN_NODES) {
            next = r->env->now_ms;
            break;
        }
    }
    if (tried)
        s->retried_ms = r->env->now_ms;
    return next;
}

/* Counts anew what is used on nodes that have just appeared. */
static void rebuild_stale(struct scheduler *s)
{
    for (size_t i = 0; i < s->nodes.capacity && s->stale_count > 0; i++) {
        struct snode *n = s->nodes.nodes[i];
        struct store_iter it;

        if (n == NULL || !n->stale)
            continue;
        n->stale = false;
        s->stale_count--;
        for (const Skep__Task *t = store_node_tasks(s->store, n->object->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            struct group *g = group_find(s, t->service_id, t->spec_version);

            if (task_uses_node(t) && g != NULL)
                snode_use(n, g, task_is_active(t));
        }
    }
}

/* Moves stopped, unassigned tasks to SHUTDOWN. Tasks that were proposed stay first in the list
 * until the transaction's result is known. */
static bool end_stopped(const struct round *r)
{
    struct scheduler *s = r->s;
    size_t seen = 0;

    for (; seen < s->stopped_count && !store_tx_full(r->tx); seen++) {
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
        char *id = s->stopped[seen];

        if (!is_stopped(store_task(s->store, id))) {
            free(id);
            continue;
        }
        status.state = SKEP__TASK_STATE__TASK_SHUTDOWN;
        status.message = (char *)"task stopped before it was assigned to a node";
        place_write_status(r, id, &status);
        s->stopped[s->stopped_sent++] = id;
    }
    bool all = seen == s->stopped_count;
    s->stopped_count -= seen - s->stopped_sent;
    if (s->stopped_count > s->stopped_sent)
        memmove(s->stopped + s->stopped_sent, s->stopped + seen,
                (s->stopped_count - s->stopped_sent) * sizeof(char *));
    return all;
}

static uint64_t scheduler_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct scheduler *s = core;
    struct round r = { s, env, tx };

    ASSERT(s->flight_count == 0 && s->stopped_sent == 0);
    s->store = env->store;
    s->asked_count = 0;
    s->gave_way = false;
    matcher_run(s->matcher);
    rebuild_stale(s);
    claims_begin(s->claims, env, tx);
    if (!upkeep_run(s->upkeep, &r) || !end_stopped(&r))
        return env->now_ms;
    if (!heard_enough(s, env->now_ms))
        return s->start_ms + SCHEDULER_SETTLE_MS;
    while (!list_empty(&s->fresh)) {
        if (!place_group(&r, CONTAINER_OF(s->fresh.next, struct group, queue)) ||
            s->asked_count > SCHEDULER_RUN_NODES)
            return env->now_ms;
    }
    return retry(&r);
}

static void scheduler_on_result(void *core, int rc)
{
    struct scheduler *s = core;

    upkeep_on_result(s->upkeep, rc);
    affinities_forget(s);
    for (size_t i = 0; i < s->flight_count; i++) {
        struct item *item = s->flight[i];

        if (item == NULL)
            continue; /* an event has settled it */
        unbook(s, item);
        item_wait(item);
        /* 0: the store left it out, e.g. because the node is gone; tried again, but not at once. */
        group_queue(s, item->group, rc == 0);
        s->node_epoch += rc == 0;
    }
    s->flight_count = s->flight_confirmed = 0;
    s->explains = false;
    for (size_t i = 0; i < s->stopped_sent && rc == 0; i++)
        free(s->stopped[i]);
    if (rc == 0) {
        s->stopped_count -= s->stopped_sent;
        if (s->stopped_count > 0)
            memmove(s->stopped, s->stopped + s->stopped_sent, s->stopped_count * sizeof(char *));
    } else {
        s->node_epoch++; /* explanations may not have been written */
    }
    s->stopped_sent = 0;
}

const struct core_ops scheduler_ops = {
    .name = "scheduler",
    .start = scheduler_start,
    .load_task = scheduler_load_task,
    .loaded = scheduler_loaded,
    .stop = scheduler_stop,
    .on_event = scheduler_on_event,
    .run = scheduler_run,
    .on_result = scheduler_on_result,
};
