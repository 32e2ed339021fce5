#include "managerd/plans/core/outcome.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/model/pull_policy.h"
#include "common/model/reason.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/rebalance.h"
#include "managerd/model/restores.h"
#include "managerd/model/spec.h"
#include "managerd/plans/core/slots.h"

enum { MOVES_MAX = 256 };

/* What is known of one service. It holds a reference to each object. */
struct record {
    struct slots_before before;
    const Skep__Service *written; /* as the changes left it, before any automatic rollback */
    bool is_new, included, changed;
    bool busy;    /* its tasks would change anyway: by an update, job, rebalancing or dependency */
    bool touched; /* one of its tasks has changed */
    bool woken;   /* the plan changes a service that it waits for */
    bool stops_first;
    const char *obstacle; /* the last reason for which a task could not start; NULL: none */
};

struct outcome {
    struct sandbox *sandbox;
    const struct store *store;
    struct arena arena;
    struct map records;          /* by the service's id */
    struct map left;             /* ids of the nodes that the plan drains, loses or removes */
    struct map sent;             /* ids of the volumes and mirrors that a change moves */
    struct map started, vacated; /* slots, by whether a task has first started or stopped there */
    Skep__PlanVolumeMove *moves[MOVES_MAX];
    const Skep__Mirror **pairs; /* see remember_pairs() */
    size_t move_count, pair_count;
    bool playing;
};

static bool record_match(const void *value, const void *key)
{
    return strcmp(((const struct record *)value)->before.service->id, key) == 0;
}

static bool same_text(const void *value, const void *key)
{
    return strcmp(value, key) == 0;
}

static bool set_has(const struct map *set, const char *text)
{
    return map_find(set, hash_str(text, 0), same_text, text) != NULL;
}

static void set_add(struct map *set, char *text)
{
    if (!set_has(set, text))
        map_add(set, hash_str(text, 0), text);
}

static struct record *find(const struct outcome *o, const char *service_id)
{
    return map_find(&o->records, hash_str(service_id, 0), record_match, service_id);
}

static struct record *remember(struct outcome *o, const Skep__Service *service)
{
    struct record *r = ARENA_NEW(&o->arena, struct record);
    struct store_iter it;

    r->before.service = object_ref(service);
    r->before.tasks = arena_array(&o->arena, store_service_task_count(o->store, service->id) + 1,
                                  sizeof(const Skep__Task *));
    for (const Skep__Task *t = store_service_tasks(o->store, service->id, &it); t != NULL;
         t = store_iter_next(&it))
        r->before.tasks[r->before.task_count++] = object_ref(t);
    r->busy = service_is_updating(service) || service_is_job(service->spec) ||
              rebalance_is_running(service);
    for (size_t i = 0; i < r->before.task_count; i++)
        r->busy |= r->before.tasks[i]->awaits_dependencies &&
                   r->before.tasks[i]->desired_state == SKEP__TASK_STATE__TASK_READY;
    map_add(&o->records, hash_str(service->id, 0), r);
    return r;
}

void outcome_include(struct outcome *o, const char *id)
{
    struct record *r = find(o, id);

    if (r != NULL)
        r->included = true;
}

/* ---- observing ---- */

static bool record_matters(const struct record *r)
{
    return r != NULL && (r->included || !r->busy);
}

static bool matters(void *ctx, const char *service_id)
{
    return record_matters(find(ctx, service_id));
}

static void on_service(struct outcome *o, const struct store_event *ev)
{
    const Skep__Service *after = (const Skep__Service *)ev->after;
    struct record *r = find(o, object_id(after != NULL ? ev->after : ev->before));

    if (r == NULL && after != NULL) {
        r = remember(o, after);
        r->is_new = true;
    }
    if (r == NULL || o->playing)
        return;
    r->included = true;
    r->changed |= after == NULL || !pull_policy_is_only_change(r->before.service, after);
    object_unref(r->written);
    r->written = after != NULL ? object_ref(after) : NULL;
}

/* A change of a node concerns the services that have tasks there, even those that are busy. */
static void on_node(struct outcome *o, const struct store_event *ev)
{
    const char *node_id = object_id(ev->after != NULL ? ev->after : ev->before);
    const Skep__Node *after = (const Skep__Node *)ev->after;
    bool fails = !node_has_state((const Skep__Node *)ev->before, SKEP__NODE_STATE__NODE_DOWN) &&
                 node_has_state(after, SKEP__NODE_STATE__NODE_DOWN);
    struct store_iter it;

    if (after == NULL || fails ||
        after->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
        set_add(&o->left, arena_strdup(&o->arena, node_id));
    for (const Skep__Task *t = store_node_tasks(o->store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct record *r = find(o, t->service_id);

        if (r == NULL || t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        r->busy = false;
        r->touched |= fails;
        r->before.node_fails |= fails;
    }
}

/* A change of a service also concerns those that depend on it. */
static void wake_dependents(struct outcome *o)
{
    size_t at = 0;

    for (struct record *r; (r = map_each(&o->records, &at)) != NULL;) {
        const Skep__ServiceSpec *spec = r->before.service->spec;

        for (size_t i = 0; r->busy && i < spec->n_depends_on; i++) {
            const ProtobufCMessage *on =
                store_find_name(o->store, SKEP__KIND__KIND_SERVICE, spec->depends_on[i]->service);

            r->busy = on == NULL || !find(o, object_id(on))->changed;
            r->woken = !r->busy;
        }
    }
}

static bool runs(const Skep__Task *t)
{
    return t != NULL && task_is_wanted(t) && task_state(t) == SKEP__TASK_STATE__TASK_RUNNING;
}

/* Observes the order within a slot, because volumes and ports can overrule that of the spec. */
static void note_order(struct outcome *o, struct record *r, const Skep__Task *t, bool starts)
{
    char *slot = arena_printf(&o->arena, "%s %" PRIu64 " %s", t->service_id, t->slot,
                              t->slot == 0 ? t->node_id : "");

    if (set_has(&o->vacated, slot))
        r->stops_first |= starts;
    else if (!set_has(&o->started, slot))
        set_add(starts ? &o->started : &o->vacated, slot);
}

static void on_volume(struct outcome *o, const Skep__Volume *before, const Skep__Volume *after)
{
    if (!o->playing && after != NULL && volume_moving(after) != NULL) {
        set_add(&o->sent, arena_strdup(&o->arena, after->id));
        set_add(&o->sent, arena_strdup(&o->arena, after->mirror_id));
    }
    if (before == NULL || after == NULL || before->operation == NULL || o->move_count == MOVES_MAX)
        return;
    const Skep__VolumeOperation *op = before->operation;

    if (op->type != SKEP__VOLUME_OPERATION__TYPE__MOVE ||
        !(set_has(&o->left, op->source->node_id) || set_has(&o->sent, before->id)) ||
        strcmp(before->holder->node_id, after->holder->node_id) == 0)
        return;
    Skep__PlanVolumeMove *move = MESSAGE_NEW(&o->arena, plan_volume_move);

    move->name = arena_strdup(&o->arena, object_name(&before->base));
    move->source_hostname = arena_strdup(&o->arena, op->source->hostname);
    move->target_hostname = arena_strdup(&o->arena, op->target->hostname);
    move->size_bytes = before->size_bytes;
    o->moves[o->move_count++] = move;
}

static void on_task(struct outcome *o, const struct store_event *ev)
{
    const Skep__Task *before = (const Skep__Task *)ev->before;
    const Skep__Task *after = (const Skep__Task *)ev->after;
    const Skep__Task *t = after != NULL ? after : before;
    struct record *r = find(o, t->service_id);

    if (r == NULL)
        return;
    r->touched = true;
    if (!r->is_new && !r->stops_first && runs(before) != runs(after))
        note_order(o, r, t, runs(after));
    if (t->status->state < SKEP__TASK_STATE__TASK_ASSIGNED && t->status->error[0] != '\0' &&
        (r->obstacle == NULL || strcmp(r->obstacle, t->status->error) != 0))
        r->obstacle = arena_strdup(&o->arena, t->status->error);
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct outcome *o = ctx;

    if (ev->kind == SKEP__KIND__KIND_SERVICE)
        on_service(o, ev);
    else if (ev->kind == SKEP__KIND__KIND_TASK)
        on_task(o, ev);
    else if (ev->kind == SKEP__KIND__KIND_VOLUME)
        on_volume(o, (const Skep__Volume *)ev->before, (const Skep__Volume *)ev->after);
    else if (ev->kind == SKEP__KIND__KIND_NODE && !o->playing)
        on_node(o, ev);
}

struct outcome *outcome_new(struct sandbox *b)
{
    struct outcome *o = xcalloc(1, sizeof(*o));

    o->sandbox = b;
    o->store = sandbox_store(b);
    for (const ProtobufCMessage *m = store_first(o->store, SKEP__KIND__KIND_SERVICE); m != NULL;
         m = store_next(o->store, m))
        (void)remember(o, (const Skep__Service *)m); /* the map has it */
    sandbox_observe(b, &(struct sandbox_observer){ on_event, matters, o });
    return o;
}

void outcome_free(struct outcome *o)
{
    size_t at = 0;

    sandbox_observe(o->sandbox, &(struct sandbox_observer){ .ctx = NULL });
    for (struct record *r; (r = map_each(&o->records, &at)) != NULL;) {
        for (size_t i = 0; i < r->before.task_count; i++)
            object_unref(r->before.tasks[i]);
        object_unref(r->before.service);
        object_unref(r->written);
    }
    map_deinit(&o->records);
    map_deinit(&o->left);
    map_deinit(&o->sent);
    map_deinit(&o->started);
    map_deinit(&o->vacated);
    arena_deinit(&o->arena);
    free(o);
}

/* ---- describing ---- */

/* Copies the service without credentials, with the spec of spec_of or, if that is NULL, none. */
static Skep__Service *shown(struct arena *a, const Skep__Service *service,
                            const Skep__Service *spec_of)
{
    Skep__Service copy = SKEP__SERVICE__INIT;

    copy.id = service->id;
    copy.meta = service->meta;
    copy.spec = spec_of != NULL ? spec_of->spec : NULL;
    copy.run_state = service->run_state;
    copy.rebalance = service->rebalance;
    copy.endpoint = service->endpoint;
    copy.update_status = service->update_status;
    return (Skep__Service *)message_clone_arena(
        a, kind_info(SKEP__KIND__KIND_SERVICE)->redact(a, &copy));
}

static const char *update_note(struct arena *a, const struct record *r, const Skep__Service *now)
{
    const Skep__UpdateStatus *u = now->update_status;
    const Skep__Service *from = r->written != NULL ? r->written : r->before.service;

    if (u == NULL || (!r->changed && !service_is_updating(from)))
        return "";
    /* The status names a task of the copy, which means nothing to the reader. */
    const char *why =
        r->obstacle != NULL && !reason_is_dependency(update_reason(u)) ? r->obstacle : u->message;

    if (now->meta->spec_version != from->meta->spec_version)
        return arena_printf(a, "the update would fail and be rolled back: %s", why);
    if (u->awaits_promotion)
        return arena_printf(a,
                            "the update would pause after its canaries, until "
                            "`ctl service promote %s`",
                            object_name(&now->base));
    if (u->state == SKEP__UPDATE_STATUS__STATE__PAUSED)
        return arena_printf(a, "the update would pause: %s", why);
    if (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED)
        return arena_printf(a, "the rollback would pause: %s", why);
    if (service_is_updating(now))
        return arena_printf(a, "the update would not end: %s", why);
    return "";
}

static const char *note(struct arena *a, const struct record *r, const Skep__Service *now)
{
    if (now->endpoint != NULL && now->endpoint->error[0] != '\0')
        return arena_strdup(a, now->endpoint->error);
    if (now->run_state == SKEP__RUN_STATE__RUN_STOPPED && r->changed &&
        r->before.service->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        return "the service is stopped, so it starts no task";
    if (now->spec->schedule != NULL && r->changed && now->run_state == SKEP__RUN_STATE__RUN_ACTIVE)
        return arena_printf(a, "it starts no task now, but at the times of its schedule \"%s\"",
                            now->spec->schedule->expression);
    return update_note(a, r, now);
}

/* Returns NULL when there is nothing to say about the service. */
static Skep__PlanService *describe(const struct outcome *o, const struct record *r, bool at_rest,
                                   struct arena *a)
{
    const Skep__Service *was = r->before.service, *now = store_service(o->store, was->id);

    if ((!r->included && (r->busy || !r->touched)) || (r->is_new && now == NULL) ||
        (!r->included && drill_owns(o->store, object_name(&was->base)))) /* it would give way */
        return NULL;
    Skep__PlanService *s = MESSAGE_NEW(a, plan_service);

    slots_compare(&r->before, o->store, a, s);
    if (!r->included && s->n_tasks == 0)
        return NULL;
    s->id = arena_strdup(a, was->id);
    s->name = arena_strdup(a, object_name(&was->base));
    s->changed = r->changed;
    s->stops_first = r->stops_first && s->replaced > 0;
    if (!r->is_new)
        s->before = shown(a, was, r->changed ? was : NULL);
    if (now != NULL)
        s->after = shown(a, now, r->changed ? r->written : NULL);
    if (now != NULL && at_rest)
        s->note = (char *)note(a, r, now);
    return s;
}

/* ---- what would happen anyway ---- */

/* Tells whether a change of a task may have another cause than the plan's changes. */
static bool is_doubtful(const struct outcome *o, const Skep__PlanService *s,
                        const Skep__PlanTask *t)
{
    const struct record *r = find(o, s->id);

    return !r->included && !r->woken && !set_has(&o->left, t->old_node_id);
}

/* Names a change of a task. A replica's new node is left out, because any new task can shift it. */
static char *key_of(struct arena *a, const Skep__PlanService *s, const Skep__PlanTask *t)
{
    return arena_printf(a, "%s %" PRIu64 " %s %s %d %d", s->id, t->slot, t->old_task_id,
                        t->slot == 0 ? t->node_id : "", (int)t->action, t->waits[0] != '\0');
}

static bool has_doubtful(const struct outcome *o, const Skep__PlanResponse *answer)
{
    for (size_t i = 0; i < answer->n_services; i++) {
        for (size_t k = 0; k < answer->services[i]->n_tasks; k++) {
            if (is_doubtful(o, answer->services[i], answer->services[i]->tasks[k]))
                return true;
        }
    }
    return false;
}

/* Plays the cluster without the changes, and collects what happens to the answer's services. */
static void play_unchanged(struct outcome *o, const struct sandbox_setup *setup,
                           const Skep__PlanResponse *answer, struct map *keys)
{
    enum { WAIT_MS_MAX = 3600 * 1000 };
    struct sandbox *b = sandbox_new(setup);
    struct outcome *plain = outcome_new(b);

    for (size_t i = 0; i < answer->n_services; i++)
        outcome_include(plain, answer->services[i]->id);
    plain->playing = true;
    sandbox_wait(b, MIN(sandbox_env(o->sandbox).now_ms, (uint64_t)WAIT_MS_MAX));
    (void)sandbox_play(b); /* if it ends early, the plan only names more */
    for (size_t i = 0; i < answer->n_services; i++) {
        const struct record *r = find(plain, answer->services[i]->id);
        const Skep__PlanService *s = r != NULL ? describe(plain, r, false, &plain->arena) : NULL;

        for (size_t k = 0; s != NULL && k < s->n_tasks; k++)
            set_add(keys, key_of(&o->arena, s, s->tasks[k]));
    }
    outcome_free(plain);
    sandbox_free(b);
}

/* Tells whether a move, rebalancing or canary that was already under way replaces the task. Small
 * differences in timing and placement decide which slots those take, so two plays disagree. */
static bool is_arbitrary(const struct outcome *o, const Skep__PlanService *s,
                         const Skep__PlanTask *t)
{
    const struct slots_before *before = &find(o, s->id)->before;
    const Skep__Service *was = before->service;
    const bool has_canaries = service_is_updating(was) && was->update_status->canary_pending;
    struct store_iter it;

    for (const Skep__Task **next = before->tasks; next < before->tasks + before->task_count;
         next++) {
        if ((*next)->move != NULL && task_is_wanted(*next) && task_is_assigned(*next) &&
            strcmp((*next)->move->from_task_id, t->old_task_id) == 0)
            return true;
    }
    for (const Skep__Task *next = store_slot_tasks(o->store, s->id, t->slot, &it);
         next != NULL && next->slot == t->slot; next = store_iter_next(&it)) {
        if (!task_is_wanted(next))
            continue;
        if (rebalance_is_running(was) && next->move != NULL && next->move->rebalancing != 0 &&
            strcmp(next->move->from_task_id, t->old_task_id) == 0)
            return true;
        if (has_canaries && next->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED &&
            t->action == SKEP__PLAN_TASK__ACTION__REPLACE && strcmp(next->node_id, t->node_id) == 0)
            return true;
    }
    return false;
}

/* Leaves out what a plan without changes also shows, such as a stuck task that ideal agents start,
 * and what it would show in another slot. */
static void drop_unrelated(struct outcome *o, const struct sandbox_setup *setup,
                           Skep__PlanResponse *answer)
{
    struct map anyway = { 0 };
    size_t service_count = 0;

    play_unchanged(o, setup, answer, &anyway);
    for (size_t i = 0; i < answer->n_services; i++) {
        Skep__PlanService *s = answer->services[i];
        size_t count = 0;

        for (size_t k = 0; k < s->n_tasks; k++) {
            Skep__PlanTask *t = s->tasks[k];

            if (is_doubtful(o, s, t) &&
                (is_arbitrary(o, s, t) || set_has(&anyway, key_of(&o->arena, s, t))))
                slots_uncount(s, t);
            else
                s->tasks[count++] = t;
        }
        s->n_tasks = count;
        if (count > 0 || find(o, s->id)->included)
            answer->services[service_count++] = s;
    }
    answer->n_services = service_count;
    map_deinit(&anyway);
}

/* ---- mirrors that get a new side ---- */

static bool is_drained_by_plan(const struct outcome *o, const Skep__MirrorSide *side)
{
    return set_has(&o->left, side->node_id) && node_is_ready(store_node(o->store, side->node_id));
}

/* Copies the mirrors that have two current sides, and that the changes concern. */
static void remember_pairs(struct outcome *o)
{
    EACH_OBJECT (Skep__Mirror, m, o->store, SKEP__KIND__KIND_MIRROR) {
        if (m->n_sides == 2 && mirror_side_is_current(mirror_standby_side(m)) &&
            (set_has(&o->sent, m->id) || is_drained_by_plan(o, m->sides[0]) ||
             is_drained_by_plan(o, m->sides[1])))
            LIST_ADD(&o->arena, o->pair_count, o->pairs,
                     (const Skep__Mirror *)message_clone_arena(&o->arena, &m->base));
    }
}

/* Returns false if the mirror still has the sides that it had as `m`. */
static bool tell_of_new_side(const struct outcome *o, const Skep__Mirror *m, bool late,
                             struct arena *a, Skep__PlanResponse *answer)
{
    const Skep__Mirror *now = mirrors_get(o->store, m->id);
    const char *from = NULL, *to = NULL;
    unsigned minutes = mirror_copy_minutes(m) + 1;

    for (size_t i = 0; now != NULL && now->n_sides == 2 && i < 2; i++) {
        from = mirror_side_on(now, m->sides[i]->node_id) == NULL ? m->sides[i]->hostname : from;
        to = mirror_side_on(m, now->sides[i]->node_id) == NULL ? now->sides[i]->hostname : to;
    }
    if (from == NULL || to == NULL)
        return false;
    LIST_ADD(a, answer->n_mirror_warnings, answer->mirror_warnings,
             arena_printf(a,
                          "Mirror %s will have only one current copy for about %u minute%s, while "
                          "%s takes the place of %s.%s",
                          object_name(&m->base), minutes, minutes == 1 ? "" : "s", to, from,
                          late ? arena_printf(a,
                                              " That begins when %s has been drained for %u "
                                              "minutes; until then it gets every write.",
                                              from, mirror_patience_minutes(m))
                               : ""));
    return true;
}

/* The keeper replaces a drained side long after all else has come to rest, so this comes last. */
static void tell_of_new_sides(struct outcome *o, struct arena *a, Skep__PlanResponse *answer)
{
    unsigned minutes = 0;
    size_t kept = 0;

    for (size_t i = 0; i < o->pair_count; i++) {
        const Skep__Mirror *m = o->pairs[i];

        if (tell_of_new_side(o, m, false, a, answer) || set_has(&o->sent, m->id))
            continue;
        minutes = MAX(minutes, mirror_patience_minutes(m));
        o->pairs[kept++] = m;
    }
    if (kept == 0)
        return;
    sandbox_skip(o->sandbox, minutes * UINT64_C(60000));
    (void)sandbox_play(o->sandbox); /* if it ends early, the plan only says less */
    for (size_t i = 0; i < kept; i++)
        (void)tell_of_new_side(o, o->pairs[i], true, a, answer);
}

/* ---- the answer ---- */

/* Keeps the first tasks that start or stop, and the first that wait: half of max of each. */
static void cut_tasks(Skep__PlanService *s, size_t max)
{
    size_t seen[2] = { 0, 0 }, count = 0;

    if (s->n_tasks <= max)
        return;
    for (size_t i = 0; i < s->n_tasks; i++) {
        if (seen[s->tasks[i]->waits[0] != '\0']++ < max / 2)
            s->tasks[count++] = s->tasks[i];
    }
    s->n_tasks = count;
}

/* A removed service comes before a new one of its name. */
static int by_name(const void *x, const void *y)
{
    const Skep__PlanService *a = *(Skep__PlanService *const *)x,
                            *b = *(Skep__PlanService *const *)y;
    int order = strcmp(a->name, b->name);

    if (order == 0)
        order = (a->after != NULL) - (b->after != NULL);
    return order != 0 ? order : strcmp(a->id, b->id);
}

void outcome_play(struct outcome *o, const struct sandbox_setup *setup, struct arena *a,
                  Skep__PlanResponse *answer)
{
    size_t at = 0;

    remember_pairs(o);
    o->playing = true;
    wake_dependents(o);
    enum sandbox_end end = sandbox_play(o->sandbox);

    if (end == SANDBOX_STOPPED)
        answer->incomplete = (char *)"the time for a plan ran out before all tasks had moved; it "
                                     "shows only what would happen first";
    if (end == SANDBOX_TOO_MANY_TASKS)
        answer->incomplete = arena_printf(
            a, "a plan follows at most %d new tasks; it shows only what would happen first",
            SANDBOX_NEW_TASKS_MAX);
    answer->services = arena_array(a, o->records.count + 1, sizeof(Skep__PlanService *));
    for (const struct record *r; (r = map_each(&o->records, &at)) != NULL;) {
        Skep__PlanService *s = describe(o, r, end == SANDBOX_AT_REST, a);

        if (s != NULL)
            answer->services[answer->n_services++] = s;
    }
    answer->volume_moves = arena_array(a, o->move_count + 1, sizeof(Skep__PlanVolumeMove *));
    answer->n_volume_moves = o->move_count;
    for (size_t i = 0; i < o->move_count; i++)
        answer->volume_moves[i] =
            (Skep__PlanVolumeMove *)message_clone_arena(a, &o->moves[i]->base);
    if (has_doubtful(o, answer))
        drop_unrelated(o, setup, answer);
    qsort(answer->services, answer->n_services, sizeof(Skep__PlanService *), by_name);
    for (size_t i = 0; i < answer->n_services; i++)
        cut_tasks(answer->services[i],
                  MIN(OUTCOME_TASKS_MAX / answer->n_services, (size_t)OUTCOME_SERVICE_TASKS_MAX));
    tell_of_new_sides(o, a, answer);
}
