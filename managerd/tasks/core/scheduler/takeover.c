#include "managerd/tasks/core/scheduler/takeover.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/placement.h"
#include "managerd/model/volume_use.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "managerd/tasks/core/scheduler/claims.h"

struct guest {
    const Skep__Task *task;
    struct group *group;
};

static void add(struct arena *a, struct guests *all, const Skep__Task *t, struct group *g)
{
    LIST_ADD(a, all->count, all->items, ARENA_NEW(a, struct guest));
    *all->items[all->count - 1] = (struct guest){ t, g };
}

typedef void booking_fn(struct snode *n, struct group *g, bool active);

static void book(struct scheduler *s, struct snode *n, const struct guest *x, booking_fn *fn)
{
    fn(n, x->group, task_is_wanted(x->task));
    affinities_forget(s);
}

static void book_all(struct scheduler *s, const struct guests *all, booking_fn *fn)
{
    for (size_t i = 0; i < all->count; i++)
        book(s, all->node, all->items[i], fn);
}

/* ---- the tasks that follow a mirror ---- */

static const Skep__Volume *first_mirrored(const struct store *s, struct volume_uses uses)
{
    const Skep__Volume *v = NULL;

    for (size_t i = 0; i < uses.count && v == NULL; i++)
        v = mirrors_volume_named(s, uses.items[i].name);
    return v;
}

/* Returns a mirrored volume of t or of another task in its network namespace, or NULL. */
static const Skep__Volume *anchor_of(const struct scheduler *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Volume *v = first_mirrored(s->store, volume_uses_of_task(&a, s->store, t));
    const Skep__Service *owner = store_service(s->store, t->service_id);

    if (owner != NULL && t->network_owner != NULL)
        owner = store_service_named(s->store, owner->spec->task->network_of);
    for (const Skep__Service *x = owner; v == NULL && x != NULL;) {
        v = first_mirrored(s->store, volume_uses_of_slot(&a, s->store, x, t->slot));
        x = s->sidecar_count > 0
                ? volume_next_sidecar(s->store, owner, t->slot, x != owner ? x : NULL)
                : NULL;
    }
    return v;
}

/* An update has two tasks in a slot, and a failover starts only one. */
static bool has_slot(const struct guests *all, const Skep__Task *t)
{
    for (size_t i = 0; i < all->count; i++) {
        if (all->items[i]->task->slot == t->slot &&
            strcmp(all->items[i]->task->service_id, t->service_id) == 0)
            return true;
    }
    return false;
}

static void add_follower(const struct scheduler *s, struct arena *a, const Skep__Mirror *m,
                         const Skep__Task *t, struct guests *all)
{
    struct group *g = task_is_live(t) ? group_find(s, t->service_id, t->spec_version) : NULL;
    const Skep__Volume *v = g != NULL && g->revision != NULL ? anchor_of(s, t) : NULL;
    const Skep__Mirror *own = v != NULL ? mirrors_get(s->store, v->mirror_id) : NULL;

    if (own != NULL && strcmp(own->active_node_id, m->active_node_id) == 0 && !has_slot(all, t) &&
        compose_label(g->revision->spec, COMPOSE_LABEL_ONE_OFF) == NULL &&
        (strcmp(own->id, m->id) == 0 || mirror_side_on(own, all->node->object->id) != NULL))
        add(a, all, t, g);
}

/* Returns the tasks that the loss of m's active host would send to n, also with other mirrors. */
static struct guests followers(const struct scheduler *s, struct arena *a, const Skep__Mirror *m,
                               struct snode *n)
{
    struct guests all = { .node = n };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s->store, m->active_node_id, &it); t != NULL;
         t = store_iter_next(&it))
        add_follower(s, a, m, t, &all);
    EACH_OBJECT (Skep__Service, x, s->store, SKEP__KIND__KIND_SERVICE) {
        for (const Skep__Task *t = store_service_tasks(s->store, x->id, &it);
             t != NULL && x->spec->mirror != NULL; t = store_iter_next(&it)) {
            if (t->node_id[0] == '\0')
                add_follower(s, a, m, t, &all);
        }
    }
    return all;
}

/* ---- keeping their room free ---- */

void takeover_refresh(struct scheduler *s, const struct group *g)
{
    if (!g->needs.bounded || s->awaited_version == store_version(s->store) ||
        (s->awaited_version == 0 && store_count(s->store, SKEP__KIND__KIND_MIRROR) == 0))
        return;
    s->awaited_version = 0;
    arena_reset(&s->awaited);
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        if (s->nodes.nodes[i] != NULL)
            s->nodes.nodes[i]->awaited = NULL;
    }
    EACH_OBJECT (Skep__Mirror, m, s->store, SKEP__KIND__KIND_MIRROR) {
        const Skep__MirrorSide *side = mirror_standby_side(m);
        struct snode *n = side != NULL ? nodeset_find(&s->nodes, side->node_id) : NULL;

        s->awaited_version = store_version(s->store);
        if (n == NULL)
            continue;
        struct guests all = followers(s, &s->awaited, m, n);

        all.next = n->awaited;
        n->awaited = arena_dup(&s->awaited, &all, sizeof(all));
    }
}

bool takeover_needs_room(const struct group *g, const struct snode *n)
{
    bool needs = false;

    for (const struct guests *all = n->awaited; g->needs.bounded && all != NULL && !needs;
         all = all->next) {
        for (size_t i = 0; i < all->count; i++)
            snode_use(all->node, all->items[i]->group, false);
        needs = filter_use(g, n, 0) != SCHEDULER_PASS;
        for (size_t i = 0; i < all->count; i++)
            snode_release(all->node, all->items[i]->group, false);
    }
    return needs && filter_use(g, n, 0) == SCHEDULER_PASS;
}

/* ---- giving way ---- */

static bool is_stateless(const struct scheduler *s, const Skep__Task *t,
                         const Skep__ServiceSpec *spec)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Service *service = store_service(s->store, t->service_id);
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        if (!c->mounts[i]->read_only && c->mounts[i]->type != SKEP__MOUNT__TYPE__TMPFS)
            return false;
    }
    return service != NULL && t->status->n_volumes == 0 && t->network_owner == NULL &&
           spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT &&
           volume_uses_of_task(&a, s->store, t).count == 0 &&
           (s->sidecar_count == 0 || volume_next_sidecar(s->store, service, t->slot, NULL) == NULL);
}

static bool is_needed_beside_mirror(const struct store *s, const Skep__ServiceSpec *spec)
{
    struct affinity rules[AFFINITIES_MAX];

    EACH_OBJECT (Skep__Service, x, s, SKEP__KIND__KIND_SERVICE) {
        for (size_t i = x->spec->mirror != NULL ? placement_affinities(x->spec, rules) : 0;
             i-- > 0;) {
            if (!rules[i].apart && rules[i].weight == 0 && placement_names(&rules[i], spec))
                return true;
        }
    }
    return false;
}

/* Nothing waits for such a task to end, so it must hold no port or device. */
static bool gives_way(const struct scheduler *s, const Skep__Task *t, const struct group *g)
{
    if (t == NULL || g == NULL || g->revision == NULL ||
        g->needs.port_count + g->needs.generic_count > 0)
        return false;
    const Skep__ServiceSpec *spec = g->revision->spec;
    const Skep__RestartPolicy *r = spec->task->restart;
    bool restarts =
        r == NULL || r->may_exit || r->condition != SKEP__RESTART_CONDITION__RESTART_NONE;

    return !task_is_wanted(t) ||
           (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && restarts &&
            compose_label(spec, COMPOSE_LABEL_ONE_OFF) == NULL && is_stateless(s, t, spec) &&
            (s->affinity_service_count == 0 || !is_needed_beside_mirror(s->store, spec)));
}

/* Releases all tasks on n that are stopping or could give way, and returns them. */
static struct guests clear_out(struct scheduler *s, struct arena *a, struct snode *n)
{
    struct guests all = { .node = n };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s->store, n->object->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct group *g = group_find(s, t->service_id, t->spec_version);

        if (task_uses_node(t) && gives_way(s, t, g))
            add(a, &all, t, g);
    }
    for (size_t i = 0; i < s->flight_count; i++) {
        const struct item *x = s->flight[i];

        if (x != NULL && x->node == n && gives_way(s, store_task(s->store, x->id), x->group))
            add(a, &all, store_task(s->store, x->id), x->group);
    }
    book_all(s, &all, snode_release);
    return all;
}

/* Small tasks are let back in first, so that few have to go. */
static int by_size(const void *x, const void *y)
{
    const struct guest *a = *(struct guest *const *)x, *b = *(struct guest *const *)y;
    int64_t order = a->group->needs.memory_bytes - b->group->needs.memory_bytes;

    if (order == 0)
        order = a->group->needs.nano_cpus - b->group->needs.nano_cpus;
    return order == 0 ? strcmp(a->task->id, b->task->id) : order < 0 ? -1 : 1;
}

/* Returns the node to which t's mirror has gone, or NULL. A later restart keeps its claim to
 * the room, for which a displaced task may be waiting. Updates and new replicas have none. */
static struct snode *heir_of(const struct scheduler *s, const Skep__Task *t)
{
    const Skep__Volume *v = t != NULL ? anchor_of(s, t) : NULL;

    if (v == NULL || v->last_move == NULL ||
        (v->last_move->type != SKEP__VOLUME_OPERATION__TYPE__FAILOVER &&
         !volume_is_change_of_sides(v->last_move)))
        return NULL;
    bool replaces = t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED ||
                    t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED;

    return replaces || t->meta->created_at <= v->last_move->ended_at
               ? nodeset_find(&s->nodes, v->holder->node_id)
               : NULL;
}

struct guests takeover_make_way(struct scheduler *s, const struct item *item, struct arena *a)
{
    if (s->gave_way || store_count(s->store, SKEP__KIND__KIND_MIRROR) == 0)
        return (struct guests){ 0 };
    struct guests gone = { .node = heir_of(s, store_task(s->store, item->id)) };

    if (gone.node == NULL || filter_use(item->group, gone.node, 0) == SCHEDULER_PASS)
        return gone;
    struct guests all = clear_out(s, a, gone.node);
    bool helps = filter_use(item->group, gone.node, 0) == SCHEDULER_PASS;

    if (all.count > 1)
        qsort(all.items, all.count, sizeof(struct guest *), by_size);
    for (size_t i = 0; i < all.count; i++) {
        book(s, gone.node, all.items[i], snode_use);
        if (!helps || (task_is_wanted(all.items[i]->task) &&
                       filter_use(item->group, gone.node, 0) == SCHEDULER_PASS))
            continue;
        book(s, gone.node, all.items[i], snode_release);
        LIST_ADD(a, gone.count, gone.items, all.items[i]);
    }
    return gone;
}

void takeover_end_way(const struct round *r, const struct item *item, const struct guests *gone)
{
    book_all(r->s, gone, snode_use);
    for (size_t i = 0; i < gone->count && item->node == gone->node; i++) {
        Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;

        if (!task_is_wanted(gone->items[i]->task) || !claims_have_room(r->s->claims))
            continue;
        d.task_id = gone->items[i]->task->id;
        d.desired_state = SKEP__TASK_STATE__TASK_SHUTDOWN;
        store_tx_task(r->tx, &d);
        r->s->gave_way = true;
    }
}

/* ---- the verdict ---- */

bool takeover_makes_room(struct scheduler *s, struct group *g, struct snode *n)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Mirror *m = mirrors_named(s->store, mirror_name_of_spec(g->revision->spec));
    const Skep__MirrorSide *side = m != NULL ? mirror_standby_side(m) : NULL;
    const Skep__Node *active = side != NULL ? store_node(s->store, m->active_node_id) : NULL;

    /* A shutdown or a fault would end in a failover anyway. A move or a drain must stop no other
     * service. */
    if (active == NULL || !(node_is_shutting_down(active) || node_unfit_for_tasks(active)) ||
        strcmp(side->node_id, n->object->id) != 0)
        return false;
    const struct guests gone = clear_out(s, &a, n);
    bool fits = filter_all(s, g, n, 0) == SCHEDULER_PASS;

    book_all(s, &gone, snode_use);
    return fits;
}

/* Names what n lacks, and the largest task that would keep it. NULL: it is a generic resource. */
static char *shortage_of(const struct scheduler *s, const struct needs *needs,
                         const struct snode *n)
{
    const Skep__Resources *have =
        n->object->description != NULL ? n->object->description->resources : NULL;
    const char *name = NULL;
    int64_t most = 0;
    struct store_iter it;

    if (have == NULL)
        return NULL;
    const bool memory = needs->memory_bytes > MAX(have->memory_bytes - n->memory_bytes, 0);

    if (!memory && needs->nano_cpus <= MAX(have->nano_cpus - n->nano_cpus, 0))
        return NULL;
    for (const Skep__Task *t = store_node_tasks(s->store, n->object->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const struct group *g = group_find(s, t->service_id, t->spec_version);
        const int64_t size = g == NULL ? 0 : memory ? g->needs.memory_bytes : g->needs.nano_cpus;

        if (size > most && g->revision != NULL && task_uses_node(t) && !gives_way(s, t, g)) {
            most = size;
            name = g->revision->spec->annotations->name;
        }
    }
    const char *lack = memory ? "insufficient memory" : "insufficient CPUs";

    return name == NULL ? xstrdup(lack)
                        : xasprintf("%s; service %s reserves some there", lack, name);
}

/* Says why a task of m does not fit beside all the others, any of which may be placed first. */
static char *misfit_of(struct scheduler *s, const struct guests *all, const Skep__Mirror *m)
{
    char *text = NULL;

    book_all(s, all, snode_use);
    for (size_t i = 0; i < all->count && text == NULL; i++) {
        const struct guest *x = all->items[i];

        if (strcmp(anchor_of(s, x->task)->mirror_id, m->id) != 0)
            continue;
        book(s, all->node, x, snode_release);
        struct snode n = *all->node;

        n.excused = true; /* it takes back the tasks whose data it has */
        enum scheduler_filter filter = filter_all(s, x->group, &n, 0);

        book(s, all->node, x, snode_use);
        if (filter == SCHEDULER_PASS)
            continue;
        CLEANUP_FREE char *why =
            filter == SCHEDULER_RESOURCE ? shortage_of(s, &x->group->needs, &n) : NULL;

        if (why == NULL)
            why = explain_one(filter, &x->group->needs, n.object);
        text = xasprintf("service %s cannot run on node %s%s (%s)",
                         x->group->revision->spec->annotations->name, object_name(&n.object->base),
                         all->count > 1 && filter_is_use(filter)
                             ? " beside the others that would fail over"
                             : "",
                         why);
    }
    book_all(s, all, snode_release);
    return text;
}

char *scheduler_obstacle(void *scheduler, const Skep__Mirror *m, const char *node_id)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct scheduler *s = scheduler;
    struct snode *n = s != NULL ? nodeset_find(&s->nodes, node_id) : NULL;

    if (n == NULL || n->stale || m->active_node_id[0] == '\0')
        return NULL;
    const struct guests all = followers(s, &a, m, n);
    CLEANUP_FREE char *at_first = misfit_of(s, &all, m);

    if (at_first == NULL)
        return NULL;
    const struct guests gone = clear_out(s, &a, n);
    char *why = misfit_of(s, &all, m);

    book_all(s, &gone, snode_use);
    return why;
}
