/* Finds the nodes that a task may go to. Each of its volumes asks for some nodes, and narrows the
 * choice: first those whose policy makes the task wait, then those with the policy fresh, and last
 * mere preferences. */
#include "managerd/tasks/core/scheduler/volumes.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/host_shutdown.h"
#include "managerd/model/patch_turn.h"
#include "managerd/model/anonymous.h"
#include "managerd/model/database.h"
#include "managerd/model/fitness.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_moves.h"
#include "managerd/tasks/core/scheduler/wants.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/project.h"

enum { RELATIVES_MAX = 64 }; /* services that are considered when a new volume gets its node */

static void wait_for(struct planner *p, char *why)
{
    p->plan.waits = true;
    p->plan.why = why;
    p->plan.moving = false;
}

static void retry_in(const struct planner *p, uint64_t ms)
{
    struct group *g = p->item->group;
    uint64_t now_ms = p->r->env->now_ms;

    if (g->retry_at_ms <= now_ms || g->retry_at_ms > now_ms + ms)
        g->retry_at_ms = now_ms + ms;
}

static void blame(struct planner *p, const Skep__Volume *v)
{
    p->plan.why = volume_words_blocked(p->a, p->r, p->item->group, v);
    p->plan.moving = volume_moving(v) != NULL;
}

static void wait_for_volume(struct planner *p, const Skep__Volume *v)
{
    p->plan.waits = true;
    blame(p, v);
}

/* ---- nodes ---- */

static bool can_run_on(const struct planner *p, const struct snode *n)
{
    if (n == NULL)
        return false;
    enum scheduler_filter f = filter_all(p->r->s, p->item->group, n, 0);

    if (!filter_is_use(f))
        return f == SCHEDULER_PASS;
    return filter_static(p->r->s, p->item->group, n) == SCHEDULER_PASS &&
           predecessor_may_yield(p->r->s, p->item, n);
}

/* Tells whether it will be known within seconds if v's node is ready, and has v. */
static bool is_undecided(const Skep__Volume *v, const struct snode *n)
{
    return n != NULL && (node_is_disconnected(n->object) ||
                         (snode_available(n) && (!n->ready || volume_is_in_doubt(v, n->object))));
}

static bool is_chosen(const struct planner *p, const struct snode *n)
{
    for (size_t i = 0; i < p->plan.node_count; i++) {
        if (p->plan.nodes[i] == n)
            return true;
    }
    return p->plan.nodes == NULL;
}

/* Narrows the choice to the nodes of these volumes, unless no node would be left. */
static bool narrow_to(struct planner *p, const struct volume_list *list)
{
    struct snode **nodes = arena_array(p->a, list->count + 1, sizeof(struct snode *));
    const Skep__Volume *first = NULL;
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        const Skep__Volume *v = &list->items[i]->v;
        struct snode *n = holder_of(p, list->items[i]);

        if (volume_is_missing(v) || volume_holds_tasks(v) || !is_chosen(p, n) ||
            !can_run_on(p, n) || volume_is_in_doubt(v, n->object))
            continue;
        first = count == 0 ? v : first;
        nodes[count++] = n;
    }
    if (count == 0)
        return false;
    p->plan.nodes = nodes;
    p->plan.node_count = count;
    p->anchor = p->anchor != NULL ? p->anchor : first;
    return true;
}

typedef bool node_test_fn(const struct snode *n, const void *ctx);

/* Narrows the choice to the nodes that pass a test, unless no node would be left. */
static bool narrow_by(struct planner *p, node_test_fn *test, const void *ctx)
{
    const struct nodeset *set = &p->r->s->nodes;
    struct snode *const *from = p->plan.nodes != NULL ? p->plan.nodes : set->nodes;
    size_t size = p->plan.nodes != NULL ? p->plan.node_count : set->capacity, count = 0;
    struct snode **nodes = arena_array(p->a, size + 1, sizeof(struct snode *));

    for (size_t i = 0; i < size; i++) {
        if (from[i] != NULL && test(from[i], ctx) && can_run_on(p, from[i]))
            nodes[count++] = from[i];
    }
    if (count > 0) {
        p->plan.nodes = nodes;
        p->plan.node_count = count;
    }
    return count > 0;
}

static bool is_other_node(const struct snode *n, const void *node_id)
{
    return strcmp(n->object->id, node_id) != 0;
}

static bool is_node(const struct snode *n, const void *node_id)
{
    return !is_other_node(n, node_id);
}

static bool is_untried(const struct snode *n, const void *planner)
{
    const struct planner *p = planner;
    struct store_iter it;

    for (const Skep__Task *t =
             store_slot_tasks(p->r->s->store, p->plan.service->id, p->item->slot, &it);
         t != NULL && t->slot == p->item->slot; t = store_iter_next(&it)) {
        if (strcmp(t->node_id, n->object->id) == 0)
            return false;
    }
    return true;
}

/* ---- following the data ---- */

static void leave(struct planner *p, const Skep__Volume *v)
{
    if (p->plan.left != NULL)
        return;
    p->plan.left = MESSAGE_NEW(p->a, left_volume);
    p->plan.left->name = v->spec->annotations->name;
    p->plan.left->hostname = v->holder->hostname;
}

/* Tells whether the volume is on its way to another node, or is about to be. */
static bool is_leaving(const struct planner *p, const Skep__Volume *v, const struct snode *n)
{
    const struct store *s = p->r->s->store;
    const Skep__Volume *stored = store_volume(s, v->id);

    if (v->operation != NULL)
        return true;
    return n != NULL && stored != NULL && v->drain_error[0] == '\0' && !volume_is_missing(v) &&
           node_is_drained(n->object) && node_is_ready(n->object) &&
           volume_follows_drain(s, stored);
}

/* Tells whether a task waits for n although its policy is fresh. Only a cache is given up for a
 * host that was shut down in order, and so is probably rebooting. */
static bool expects_back(const struct planner *p, const struct want *w, const struct snode *n)
{
    const Skep__Node *node = n != NULL ? n->object : NULL;

    if (node == NULL || node->status == NULL || node->description == NULL ||
        !node->description->shutting_down)
        return is_undecided(&w->data.items[0]->v, n);
    if (volume_use_is_cache(w->service, w->use))
        return false;
    if (node_is_shutting_down(node))
        return true;
    int64_t left_ms = (int64_t)patch_turn_wait_ms(p->r->env->store, node, HOST_REBOOT_MS) -
                      (p->r->env->wall_ns - node->status->since) / 1000000;

    if (left_ms > 0)
        retry_in(p, (uint64_t)left_ms);
    return left_ms > 0;
}

static bool move_has_just_failed(const struct planner *p, const Skep__Volume *v)
{
    const int64_t recent_ns = INT64_C(60) * 1000000000;

    return v->last_move != NULL && v->last_move->error[0] != '\0' &&
           p->r->env->wall_ns - v->last_move->ended_at < recent_ns;
}

/* Tells whether n takes back a task whose data it has, although it takes no new tasks. */
static bool takes_back(const struct planner *p, const struct want *w, const struct snode *n)
{
    const Skep__Volume *v = &w->data.items[0]->v;
    const Skep__Node *node = n != NULL ? n->object : NULL;

    if (!w->own || !node_is_ready(node) || node->description == NULL ||
        node->description->engine == NULL)
        return false;
    if (node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
        return v->returned &&
               (node->drain_deadline == 0 || node->drain_deadline > p->r->env->wall_ns);
    if (node_disk_full(node))
        return !is_fresh(w->use) || move_has_just_failed(p, v);
    return node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE;
}

void volumes_plan_end(const struct item *item, const struct volume_plan *plan)
{
    if (plan->excused != NULL)
        filter_excuse(item->group, plan->excused, false);
}

static void adopt(const struct planner *p, const struct want *w)
{
    bool only;
    const Skep__VolumeClaim claim = volumes_claim_of(w->service, w->use, p->item->slot, &only);

    claims_take(p->claims, w->use, &claim, holder_of(p, w->data.items[0])->object, only);
}

static void follow(struct planner *p, struct want *w)
{
    const Skep__Volume *v = &w->data.items[0]->v;
    struct snode *n = holder_of(p, w->data.items[0]);

    if (p->plan.excused == NULL && !volume_is_missing(v) && takes_back(p, w, n)) {
        p->plan.excused = n;
        filter_excuse(p->item->group, n, true);
    }

    if (w->ambiguous && !is_fresh(w->use) && p->plan.node_count != 1) {
        wait_for(p, volume_words_ambiguous(p->a, v, &w->data.items[1]->v, w->data.count));
        return;
    }
    if (narrow_to(p, &w->data))
        return;
    if (wants_adoption(p, w))
        adopt(p, w);
    bool movable = n != NULL && n->object->status != NULL &&
                   n->object->status->state != SKEP__NODE_STATE__NODE_DOWN && !volume_is_missing(v);
    bool apart = movable && p->anchor != NULL && !is_chosen(p, n);

    if (!is_fresh(w->use) || volume_is_awaited(p->r->s->store, v) || is_leaving(p, v, n) ||
        expects_back(p, w, n)) {
        if (apart && volume_moving(v) == NULL)
            wait_for(p, volume_words_apart(p->a, v, p->anchor));
        else
            wait_for_volume(p, v);
        return;
    }
    if (w->service == p->plan.service)
        leave(p, v);
    /* What the node has under the name instead is better than nothing. */
    if (volume_is_missing(v) && v->loss >= SKEP__VOLUME_LOSS__LOSS_OTHER)
        (void)narrow_by(p, is_node, v->holder->node_id);
    /* Its sharers may have started anew already. */
    if (volume_use_is_exclusive(w->service, w->use) || w->use->together)
        w->better = wants_others(p, w, CLAIMED_BY_SERVICE);
    else if (wants_is_shared(p, w->use))
        w->better = wants_only_working(p, w);
}

/* Wants are followed in this order. */
static int rank_of(const struct want *w)
{
    return (is_fresh(w->use) ? 3 : 0) + (w->own ? 0 : w->ambiguous ? 2 : 1);
}
enum { RANK_COUNT = 6 };

static void avoid(struct planner *p, const Skep__Volume *v, const Skep__VolumeHost *host)
{
    if (host != NULL && !p->plan.waits && !narrow_by(p, is_other_node, host->node_id))
        wait_for_volume(p, v);
}

/* Keeps the task off nodes where a volume of one of its names is being moved, is awaited, may be
 * needed by another claim, or still has to be set aside. */
static void avoid_held(struct planner *p, const struct want *w)
{
    const struct volume_name *named = claims_named(p->claims, w->use->name);

    for (size_t i = 0; i < named->count && !p->plan.waits; i++) {
        const Skep__Volume *v = &named->volumes[i]->v;

        const Skep__Volume *twin = v->n_claims > 0 && !w->own && w->use->one_writer
                                       ? volume_twin(p->r->s->store, v)
                                       : NULL;

        if (volume_holds_tasks(v) || volume_is_awaited(p->r->s->store, v))
            avoid(p, v, v->holder);
        if (volume_holds_tasks(v))
            avoid(p, v, v->operation->target);
        if (twin != NULL)
            avoid(p, v, twin->holder);
        for (size_t k = 0; k < v->n_copies && !p->plan.waits; k++) {
            const Skep__VolumeCopy *c = v->copies[k];

            /* What the volume has left on a mirror is not in the way of its tasks. */
            const bool is_left = c->mirror_id[0] != '\0' && (c->removing || c->spared_until != 0) &&
                                 strcmp(c->mirror_id, v->mirror_id) != 0 &&
                                 strcmp(c->host->node_id, v->holder->node_id) == 0;

            if (c->in_engine && !is_left && !narrow_by(p, is_other_node, c->host->node_id))
                wait_for(p, volume_words_not_aside(p->a, v, c));
        }
    }
}

/* Keeps a new replica of a single writer off the others' volumes, even if it is already surplus. */
static void avoid_writers(struct planner *p, const struct want *w)
{
    const struct volume_name *named = claims_named(p->claims, w->use->name);
    const bool is_only = volume_use_is_exclusive(w->service, w->use);

    if (!w->use->one_writer || w->own ||
        w->service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return;
    for (size_t i = 0; i < named->count; i++) {
        const Skep__Volume *v = &named->volumes[i]->v;

        for (size_t k = 0; k < v->n_claims && !p->plan.waits; k++)
            if (v->claims[k]->slot != p->item->slot &&
                strcmp(v->claims[k]->service, w->service->spec->annotations->name) == 0 &&
                (!is_only || volume_slot_exists(p->r->s->store, w->service, v->claims[k]->slot)) &&
                !narrow_by(p, is_other_node, v->holder->node_id))
                wait_for(p, volume_words_one_writer(p->a, v));
    }
}

/* ---- databases ---- */

static bool has_no_server(const struct snode *n, const void *planner)
{
    return databases_server_on(planner, n) == NULL;
}

static bool has_a_volume(const struct planner *p, const struct snode *n)
{
    for (size_t i = 0; i < p->plan.uses.count; i++) {
        if (claims_on_node(claims_named(p->claims, p->plan.uses.items[i].name), n->object->id) !=
            NULL)
            return true;
    }
    return false;
}

/* This comes last, so that a task waits for its data and does not start empty on another node. */
static void avoid_servers(struct planner *p, const Skep__Task *t)
{
    const struct nodeset *set = &p->r->s->nodes;
    const Skep__Revision *own = p->item->group->revision;
    const Skep__Mount *m = own != NULL ? database_mount(own->spec) : NULL;
    char *why = NULL;

    if (p->plan.waits || m == NULL)
        return;
    for (size_t i = 0; i < set->capacity && why == NULL; i++) {
        const struct snode *n = set->nodes[i];

        /* Without the second test, each new database would read all tasks of the cluster. */
        if (n != NULL && (!volume_mount_may_bind(m) || has_a_volume(p, n)) &&
            (p->item->preassigned ? is_node(n, t->node_id) : is_chosen(p, n) && can_run_on(p, n)))
            why = databases_server_on(p, n);
    }
    if (why != NULL && (p->item->preassigned || !narrow_by(p, has_no_server, p)))
        wait_for(p, why);
}

/* ---- mirrors ---- */

static void wait_for_mirror(struct planner *p, const char *name, const Skep__Mirror *m)
{
    wait_for(p, volume_words_mirror(p->a, p->r, p->item->group, name, m));
    p->plan.moving = m == NULL || (m->error[0] == '\0' && mirrors_host(p->r->s->store, m) == NULL &&
                                   !mirrors_is_stranded(p->r->s->store, m));
}

static bool slot_has_run(const struct planner *p)
{
    struct store_iter it;

    for (const Skep__Task *t =
             store_slot_tasks(p->r->s->store, p->plan.service->id, p->item->slot, &it);
         t != NULL && t->slot == p->item->slot; t = store_iter_next(&it)) {
        if (t->running_at != 0)
            return true;
    }
    return false;
}

/* Lets a slot's first task wait until data from a host's own disk has moved onto the mirror, which
 * needs the claim. The move would otherwise stop a database while it sets itself up. */
static void await_arrival(struct planner *p, const struct want *w, const struct claimed_volume *cv)
{
    const Skep__Volume *v = cv != NULL ? &cv->v : NULL;
    const struct snode *n = cv != NULL ? holder_of(p, cv) : NULL;
    bool only;
    const Skep__VolumeClaim claim = volumes_claim_of(w->service, w->use, p->item->slot, &only);

    if (n == NULL || !n->ready || v->mirror_id[0] != '\0' || v->remote || !volume_has_existed(v) ||
        volume_is_missing(v) || v->n_claims >= CLAIMS_MAX || v->mirror_error[0] != '\0' ||
        (v->last_move != NULL && v->last_move->error[0] != '\0') || slot_has_run(p))
        return;
    if (!volume_has_claim(v, claim.service, claim.slot))
        claims_take(p->claims, w->use, &claim, n->object, only);
    wait_for(p, arena_printf(
                    p->a, "volume %s is moving onto mirror %s; the task starts when that is done",
                    w->use->name, w->use->mirror));
    p->plan.moving = true;
}

/* Returns the mirror on which restored managers may yet find the volume, or NULL. The service may
 * have asked for it only after their backup. */
static const Skep__Mirror *mirror_to_search(const struct store *s, const struct want *w)
{
    const Skep__ServiceSpec *spec = w->service->spec;
    const char *const names[] = { w->use->mirror,
                                  spec->mirror == NULL ? spec->annotations->name : NULL,
                                  spec->mirror == NULL ? mirrors_stack_of_spec(spec) : NULL };

    for (size_t i = 0; i < ARRAY_LEN(names) && store_count(s, SKEP__KIND__KIND_MIRROR) > 0; i++) {
        if (mirrors_may_hide_data(s, mirrors_named(s, names[i])))
            return mirrors_named(s, names[i]);
    }
    return NULL;
}

/* Restored managers may have just found v. The mover is then about to join it with its former
 * record, which may have later data. A claim on v would prevent that for good. */
static void await_former_record(struct planner *p, const Skep__Volume *v)
{
    const struct store *s = p->r->s->store;

    for (const Skep__Volume *o = volume_first_named(s, volume_name(v)); o != NULL && !p->plan.waits;
         o = volume_next_named(s, o)) {
        const Skep__Volume *twin = o->n_claims > 0 ? volume_twin(s, o) : NULL;

        if (twin != NULL && strcmp(twin->id, v->id) == 0)
            wait_for(p, NULL);
    }
}

/* Keeps a task off a mirror without a host, and sends one with a new volume to that host. node_id
 * is the node that the task has already, or NULL. */
static void follow_mirror(struct planner *p, const struct want *w, const char *node_id)
{
    const struct store *s = p->r->s->store;
    const Skep__Volume *v = w->data.count > 0 ? &w->data.items[0]->v : NULL;
    bool is_mirrored = v != NULL && wants_mirrored(w);
    const Skep__Mirror *m =
        is_mirrored ? mirrors_get(s, v->mirror_id) : mirrors_named(s, w->use->mirror);
    const Skep__Node *host = mirrors_host(s, m);
    const Skep__Mirror *unlisted = mirror_to_search(s, w);

    if (is_mirrored) {
        if (m != NULL && !mirrors_is_lost(s, m) &&
            (host == NULL || strcmp(host->id, v->holder->node_id) != 0))
            wait_for_mirror(p, object_name(&m->base), m);
        await_former_record(p, v);
    } else if (unlisted != NULL) {
        wait_for(p, arena_printf(p->a,
                                 "the managers were restored, and mirror %s may have the data of "
                                 "volume %s; the task starts when the mirror is available, and "
                                 "'ctl status' says what it waits for",
                                 object_name(&unlisted->base), w->use->name));
    } else if (w->use->mirror == NULL || w->data.count > 1) {
        return;
    } else if (v != NULL) {
        await_arrival(p, w, w->data.items[0]);
    } else if (host == NULL || (node_id != NULL ? strcmp(node_id, host->id) != 0
                                                : !narrow_by(p, is_node, host->id))) {
        wait_for_mirror(p, w->use->mirror, m);
    } else {
        await_arrival(p, w, claims_on_node(claims_named(p->claims, w->use->name), host->id));
    }
}

/* Only an agent knows whether an image declares volumes. On another node they would have to move.
 */
static void prefer_mirror(struct planner *p)
{
    const struct store *s = p->r->s->store;
    const Skep__Service *service = p->plan.service;

    if (!mirrors_take_anonymous(service->spec) || project_of(service) == NULL ||
        !project_lacks_home(s, service))
        return;
    const char *name = mirror_name_of_spec(service->spec);
    const Skep__Mirror *m = mirrors_named(s, name);

    if (m == NULL || (!m->formatted && m->error[0] == '\0'))
        wait_for_mirror(p, name, m);
    else if (mirrors_host(s, m) != NULL)
        (void)narrow_by(p, is_node, m->active_node_id);
}

/* ---- services that are connected by shared volumes ---- */

struct relatives {
    const Skep__Service *services[RELATIVES_MAX];
    size_t count;
};

static void add_relatives(struct relatives *all, const struct volume_name *named)
{
    for (size_t i = 0; i < named->service_count && all->count < RELATIVES_MAX; i++) {
        size_t at = 0;

        while (at < all->count && all->services[at] != named->services[i])
            at++;
        if (at == all->count)
            all->services[all->count++] = named->services[i];
    }
}

/* Prefers nodes to which the other users of a new volume can follow: they may have constraints, or
 * further volumes. */
static void stay_with_relatives(struct planner *p)
{
    struct relatives all = { { p->plan.service }, 1 };

    for (size_t i = 0; i < all.count; i++) {
        const Skep__Service *other = all.services[i];
        struct volume_uses uses = volume_uses_of_slot(p->a, p->r->s->store, other, 1);
        const Skep__Placement *placement = other->spec->task->placement;

        for (size_t k = 0; k < uses.count; k++) {
            const struct want w = { .service = other, .use = &uses.items[k] };

            if (w.use->per_slot)
                continue;
            add_relatives(&all, claims_sharers(p->claims, w.use->name));
            struct volume_list used = wants_only_working(p, &w);

            if (used.count == 0)
                used = wants_unused(p, &w);
            if (i > 0 && used.count == 1)
                (void)narrow_to(p, &used);
        }
        if (i > 0 && placement != NULL && placement->n_constraints > 0) {
            struct matches others = matcher_of_service(p->r->s->matcher, other);

            (void)narrow_by(p, meets_constraints, &others);
        }
    }
}

static bool stack_is_settling(const struct planner *p)
{
    int64_t age_ms = (p->r->env->wall_ns - p->plan.service->meta->created_at) / 1000000;

    if (p->r->s->nodes.count == 1 || !service_is_in_stack(p->plan.service) || age_ms < 0 ||
        age_ms >= VOLUMES_STACK_SETTLE_MS)
        return false;
    retry_in(p, (uint64_t)(VOLUMES_STACK_SETTLE_MS - age_ms));
    return true;
}

/* ---- the plan ---- */

/* Takes the task back to its former container if its volumes have nothing to lose by that. */
static bool returns_to_container(struct planner *p)
{
    const Skep__Task *t = store_task(p->r->s->store, p->item->id);

    return t->former_node_id[0] != '\0' &&
           anonymous_let_return(p->r->s->store, p->plan.service, t->slot, t->former_node_id) &&
           narrow_by(p, is_node, t->former_node_id);
}

/* The files in a container are worth a preference. They are worth a wait only if the service has
 * the policy wait and no volume that this could mean. */
static void follow_container(struct planner *p, const char *node_id)
{
    const struct snode *n = nodeset_find(&p->r->s->nodes, node_id);

    if (narrow_by(p, is_node, node_id) || p->plan.uses.count > 0 || p->anchor != NULL ||
        p->plan.service->spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT)
        return;
    if (n != NULL && !node_is_drained(n->object) && (!node_is_ready(n->object) || !n->ready))
        wait_for(p, volume_words_container(p->a, n->object));
}

/* Tells whether w's new volume has to begin beside the task's other data, and not on its mirror.
 * Only its move onto the mirror brings that data to the mirror's host. */
static bool begins_off_mirror(const struct planner *p, const struct want *w, const struct want *all,
                              size_t count)
{
    const struct store *s = p->r->s->store;
    const Skep__Node *host = mirrors_host(s, mirrors_named(s, w->use->mirror));

    if (host == NULL || w->data.count > 0 || mirror_to_search(s, w) != NULL)
        return false;
    for (const struct want *o = all; o < all + count; o++) {
        if (o->data.count == 1 && o->use->mirror == NULL && !wants_mirrored(o) &&
            strcmp(o->data.items[0]->v.holder->node_id, host->id) != 0)
            return true;
    }
    return false;
}

static bool is_fit(const struct snode *n, const void *unused)
{
    (void)unused;
    return !node_unfit_for_tasks(n->object);
}

/* Data keeps a replica on an unfit node, but its cache or its former container does not. */
static void leave_unfit(struct planner *p, const struct want *wants, size_t count)
{
    const struct store *s = p->r->s->store;
    struct store_iter it;
    bool any = false;

    for (const struct want *w = wants; w < wants + count; w++) {
        if (!is_fresh(w->use) || w->service != p->plan.service)
            return;
    }
    for (const Skep__Task *t = store_slot_tasks(s, p->plan.service->id, p->item->slot, &it);
         t != NULL && t->slot == p->item->slot; t = store_iter_next(&it)) {
        if (!node_unfit_for_tasks(store_node(s, t->node_id)))
            continue;
        if (fitness_data_of(s, t) != TASK_DATA_NONE)
            return;
        any = true;
    }
    if (any)
        (void)narrow_by(p, is_fit, NULL);
}

static void plan_unbound(struct planner *p)
{
    struct want *wants;
    size_t count = wants_find_all(p, &wants);

    leave_unfit(p, wants, count);
    if (count == 0)
        prefer_mirror(p);
    for (size_t i = 0; i < count && !p->plan.waits; i++) {
        if (!begins_off_mirror(p, &wants[i], wants, count))
            follow_mirror(p, &wants[i], NULL);
    }
    if (count == 0 || p->plan.waits ||
        (count == p->plan.uses.count && p->plan.nodes == NULL && returns_to_container(p)))
        return;
    for (int rank = 0; rank < RANK_COUNT; rank++) {
        for (size_t i = 0; i < count && !p->plan.waits; i++) {
            if (wants[i].data.count > 0 && rank_of(&wants[i]) == rank)
                follow(p, &wants[i]);
        }
    }
    for (size_t i = 0; i < count && !p->plan.waits; i++)
        avoid_held(p, &wants[i]);
    for (size_t i = 0; i < count && !p->plan.waits; i++)
        avoid_writers(p, &wants[i]);
    if (p->plan.waits)
        return;
    for (size_t i = 0; i < count; i++)
        (void)narrow_to(p, &wants[i].better);
    if (p->anchor == NULL && stack_is_settling(p))
        wait_for(p, NULL);
    else if (p->anchor == NULL)
        stay_with_relatives(p);
    for (size_t i = 0; i < count; i++) {
        if (wants[i].void_claim)
            (void)narrow_by(p, is_untried, p);
    }
    if (p->anchor != NULL && !p->plan.waits)
        blame(p, p->anchor);
}

static bool is_among(const struct volume_list *list, const struct claimed_volume *cv)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i] == cv)
            return true;
    }
    return false;
}

/* A task of a global service, or one that joins the network of another, has its node already. */
static void plan_bound(struct planner *p, const char *node_id)
{
    for (size_t i = 0; i < p->plan.uses.count && !p->plan.waits; i++) {
        const struct volume_use *use = &p->plan.uses.items[i];
        const struct claimed_volume *cv =
            claims_on_node(claims_named(p->claims, use->name), node_id);
        struct want w = { .service = p->plan.service, .use = use };

        if (wants_one_volume(&w) || use->mirror != NULL ||
            mirrors_volume_named(p->r->s->store, use->name) != NULL)
            w = wants_find(p, w.service, use);
        else
            wants_find_own(p, &w);
        follow_mirror(p, &w, node_id);
        if (p->plan.waits)
            return;
        if (w.data.count > 0 && !is_among(&w.data, cv) && !is_fresh(use))
            wait_for(p, volume_words_bound(p->a, &w.data.items[0]->v));
        else if (w.own && w.data.items[0] != cv)
            leave(p, &w.data.items[0]->v);
        if (cv == NULL)
            continue;
        const struct snode *n = holder_of(p, cv);
        bool absent =
            volume_is_missing(&cv->v) || (n != NULL && volume_is_in_doubt(&cv->v, n->object));

        if (volume_holds_tasks(&cv->v) || volume_is_awaited(p->r->s->store, &cv->v) ||
            (volume_is_deleted(&cv->v) && volume_copy_in_engine(&cv->v, node_id) != NULL) ||
            (absent && !is_fresh(use) && !cv->v.released))
            wait_for_volume(p, &cv->v);
    }
}

struct volume_plan volumes_plan(const struct round *r, const struct item *item, struct arena *a)
{
    struct planner p = { .r = r, .item = item, .claims = r->s->claims, .a = a };
    const Skep__Task *t = store_task(r->s->store, item->id);

    p.plan.service = store_service(r->s->store, item->group->service->id);
    if (t == NULL || p.plan.service == NULL) { /* the orchestrator is about to remove the task */
        wait_for(&p, NULL);
        return p.plan;
    }
    p.plan.uses = volume_uses_of_task(a, r->s->store, t);
    if (item->preassigned)
        plan_bound(&p, t->node_id);
    else
        plan_unbound(&p);
    if (!item->preassigned && !p.plan.waits && t->former_node_id[0] != '\0')
        follow_container(&p, t->former_node_id);
    avoid_servers(&p, t);
    return p.plan;
}

Skep__LeftVolume *volumes_claim(const struct round *r, const struct item *item,
                                const struct volume_plan *plan, const struct snode *n)
{
    for (size_t i = 0; i < plan->uses.count; i++) {
        bool only;
        const struct volume_use *use = &plan->uses.items[i];
        const Skep__VolumeClaim claim = volumes_claim_of(plan->service, use, item->slot, &only);
        const Skep__Mirror *m = mirrors_named(r->s->store, use->mirror);

        if (m != NULL && strcmp(m->active_node_id, n->object->id) == 0)
            claims_create_on(r->s->claims, use->name, n->object, m);
        claims_take(r->s->claims, use, &claim, n->object, only);
    }
    return plan->left;
}
