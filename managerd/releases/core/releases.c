#include "managerd/releases/core/releases.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/message.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/model/service.h"
#include "common/text_list.h"
#include "managerd/model/fitness.h"
#include "managerd/store/each.h"
#include "managerd/model/way_back.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/revisions.h"

enum {
    LOOK_MS = 250,
    WATCH_MS = 30 * 1000,
    CONFIRM_MS = 6000,        /* a host's fault takes longer to show than its failed requests */
    HOSTS_MS_MAX = 30 * 1000, /* for the verdict on a host that is in doubt */
    ABSENT_MAX = 500,         /* hosts in a release's list; a full list tells nothing */
};

struct releases {
    const struct traffic *traffic;
    struct release_watch *watches;
    uint64_t due_ms;
    struct id failed_node; /* the last one, with the store's time */
    int64_t failed_at;
};

/* ---- the services of a release ---- */

static const Skep__HistoryEntry *last_entry(const Skep__History *h)
{
    return h->entries[h->n_entries - 1];
}

static bool differs(const Skep__ServiceSpec *former, const Skep__ServiceSpec *now)
{
    return former == NULL || !way_back_same_version(former, now) ||
           !message_equal((const ProtobufCMessage *)former->task->placement,
                          (const ProtobufCMessage *)now->task->placement) ||
           !message_equal((const ProtobufCMessage *)former->https,
                          (const ProtobufCMessage *)now->https);
}

static void list_members(struct release_look *l)
{
    const Skep__HistoryEntry *now = last_entry(l->history), *base = l->history->entries[0];
    const struct store *s = l->env->store;

    /* Many deployments without a pause push the base out of the history. */
    for (size_t i = 0; i < l->history->n_entries; i++) {
        if (l->history->entries[i]->number <= l->release->base_number)
            base = l->history->entries[i];
    }
    l->release->base_number = base->number;
    l->members = arena_array(l->arena, now->n_members + 1, sizeof(*l->members));
    l->member_count = 0;
    for (size_t i = 0; i < now->n_members; i++) {
        struct release_member m = { .service = store_service(s, now->members[i]->service_id) };

        if (m.service == NULL)
            continue;
        for (size_t k = 0; k < base->n_members; k++) {
            const Skep__HistoryMember *then = base->members[k];
            const Skep__Revision *r = strcmp(then->name, now->members[i]->name) == 0
                                          ? store_revision(s, then->service_id, then->spec_version)
                                          : NULL;

            m.former = r != NULL ? r->spec : m.former;
            m.former_number = r != NULL ? then->number : m.former_number;
        }
        m.changed = differs(m.former, m.service->spec);
        m.runs_once = way_back_runs_once(s, m.service, l->release->since_version);
        l->members[l->member_count++] = m;
    }
}

/* ---- hosts ---- */

/* A proxy that is only reported may be full because the release hangs. */
static bool fails_check(const Skep__Node *node)
{
    return node->fitness != NULL && node->fitness->fault != HOST_CHECK(NONE) &&
           !node->fitness->recovering &&
           (node->fitness->fault != HOST_CHECK(PROXY) || node_unfit_for_visitors(node));
}

static bool has_fault(const Skep__Node *node)
{
    return node_is_lost(node) || node_is_shutting_down(node) || fails_check(node);
}

/* A joining host's state is unknown until it is ready for the first time. */
static bool is_in_use(const Skep__Node *node)
{
    return !node_is_drained(node) && !node_has_state(node, SKEP__NODE_STATE__NODE_UNKNOWN);
}

static bool is_counted_on(const Skep__Node *node)
{
    return !has_fault(node) && is_in_use(node);
}

static void note_absent_hosts(const struct release_look *l, bool begins)
{
    Skep__Release *r = l->release;

    r->absent_nodes = NULL;
    r->n_absent_nodes = 0;
    EACH_OBJECT (Skep__Node, node, l->env->store, SKEP__KIND__KIND_NODE) {
        /* A host can go down between the deployment and a new leader's first look. */
        const bool just_now = begins && node_is_down(node) && !fails_check(node) &&
                              node->status->since >= r->started_at &&
                              node->status->since <= l->env->wall_ns;

        if (!is_counted_on(node) && !just_now && r->n_absent_nodes < ABSENT_MAX)
            LIST_ADD(l->arena, r->n_absent_nodes, r->absent_nodes, node->id);
    }
}

/* A former leader may have stored a host's failure, but not yet the end of the watch. */
static const Skep__Node *stored_failed_host(const struct release_look *l)
{
    const Skep__Release *r = l->release;

    EACH_OBJECT (Skep__Node, node, l->env->store, SKEP__KIND__KIND_NODE) {
        if (has_fault(node) && is_in_use(node) && r->n_absent_nodes < ABSENT_MAX &&
            !text_list_has(r->absent_nodes, r->n_absent_nodes, node->id))
            return node;
    }
    return release_evicting_host(l);
}

/* Tells whether a host may have failed without having a verdict yet. */
static bool doubts_hosts(const struct core_env *env, uint64_t suspect_ms)
{
    if (env->heartbeat == NULL ||
        env->now_ms >= suspect_ms + fitness_scale_ms(env->store, HOSTS_MS_MAX))
        return false;
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        uint64_t heard_ms = 0;

        if (!is_counted_on(node))
            continue;
        const Skep__NodeHealth *health = env->heartbeat(env->dispatcher_ctx, node->id, &heard_ms);

        if (heard_ms < suspect_ms)
            return true;
        for (size_t i = 0; health != NULL && i < health->n_checks; i++) {
            const Skep__HostCheck *c = health->checks[i];

            if (c->result == CHECK_RESULT(FAILS) && !c->by_load &&
                (c->node_id[0] == '\0' || is_counted_on(store_node(env->store, c->node_id))))
                return true;
        }
    }
    return false;
}

/* ---- new revisions ---- */

static bool is_watched(const Skep__Release *r)
{
    return r != NULL && r->state == RELEASE(WATCHED);
}

static void leave_unjudged(const struct release_look *l, const char *reason)
{
    const char *failing = release_failing_requests(l, false);

    if (failing != NULL && strstr(reason, failing) == NULL)
        LIST_ADD(l->arena, l->release->n_notes, l->release->notes,
                 arena_printf(l->arena, "Warning: %s.", failing));
    l->release->state = RELEASE(UNJUDGED);
    l->release->reason = (char *)reason;
}

/* Tells whether a revision only removes services or rolls them back. Nothing may undo that. */
static bool is_retreat(const struct store *s, const Skep__HistoryEntry *entry)
{
    for (size_t i = 0; i < entry->n_members; i++) {
        const Skep__Service *service = store_service(s, entry->members[i]->service_id);

        if (entry->members[i]->changed && service != NULL &&
            update_reason(service->update_status) != REASON(ROLLBACK_REQUESTED))
            return entry->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK;
    }
    return true;
}

/* Tells whether a revision only undoes a rotation. The history calls that an update if the service
 * shows no rollback, as a job does not. */
static bool undoes_rotation(const struct release_look *l, const Skep__HistoryEntry *before,
                            const Skep__HistoryEntry *entry)
{
    const struct store *s = l->env->store;
    bool any = false;

    for (size_t i = 0; i < entry->n_members && before->n_members == entry->n_members; i++) {
        const Skep__HistoryMember *was = before->members[i], *m = entry->members[i];
        const Skep__Revision *from = store_revision(s, was->service_id, was->spec_version),
                             *to = store_revision(s, m->service_id, m->spec_version);

        if (!m->changed)
            continue;
        if (from == NULL || to == NULL)
            return false;
        Skep__ServiceSpec *spec =
            (Skep__ServiceSpec *)message_clone_arena(l->arena, &from->spec->base);

        any = release_follow_undone(s, was->spec_version, spec);
        if (!any || !revisions_same_spec(spec, to->spec))
            return false;
    }
    return any;
}

/* Begins a release, unless the revision changes nothing that visitors could notice. */
static void begin(struct release_look *l, const Skep__HistoryEntry *base, int64_t started_at)
{
    Skep__Release *before = l->release, *r = MESSAGE_NEW(l->arena, release);
    bool changed = false, resumed = false;

    r->base_number = base->number;
    r->started_at = started_at;
    for (size_t i = 0; i < base->n_members; i++)
        r->since_version = MAX(r->since_version, base->members[i]->spec_version);
    l->release = r;
    list_members(l);
    EACH_MEMBER (m, l) {
        changed |= m->changed || (service_rolled_back(m->service) &&
                                  m->service->meta->spec_version > r->since_version);
        resumed |= m->former != NULL && !m->runs_once &&
                   m->service->meta->spec_version > r->since_version &&
                   revisions_same_spec(m->former, m->service->spec);
        if (release_member_ails(l, m))
            LIST_ADD(l->arena, r->n_ailing, r->ailing, m->service->id);
    }
    release_note_baselines(l, base);
    note_absent_hosts(l, true);
    if (resumed && before != NULL && before->state == RELEASE(FAILED)) {
        /* It is the same release again, so it is compared with the same past. */
        r->base_number = before->base_number;
        r->since_version = before->since_version;
        r->baselines = before->baselines;
        r->n_baselines = before->n_baselines;
        r->ailing = before->ailing;
        r->n_ailing = before->n_ailing;
        r->repairs = before->repairs;
    } else if (!changed) {
        l->release = before;
    }
}

/* A command makes many calls, so the revision that was seen last may have grown. */
static void follow_history(struct release_look *l, uint64_t seen_number)
{
    const Skep__History *h = l->history;

    for (size_t i = 1; i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if ((entry->number <= seen_number && entry != last_entry(h)) || entry->scaling ||
            entry->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK ||
            undoes_rotation(l, h->entries[i - 1], entry))
            continue;
        if (is_retreat(l->env->store, entry)) {
            if (is_watched(l->release))
                leave_unjudged(l, "an operator rolled back or removed a service meanwhile");
            continue;
        }
        if (!is_watched(l->release))
            begin(l, h->entries[i - 1], entry->created_at);
        if (!is_watched(l->release))
            continue;
        l->release->corrected |= l->watch->suspect_ms != 0 && entry->number != l->release->number;
        l->watch->step_ms = l->env->now_ms;
        l->release->number = entry->number;
        l->release->batch = entry->batch;
    }
}

/* ---- the verdict ---- */

/* Returns the first failure among the services that did not work before, or among the others. */
static const char *task_failure(const struct release_look *l, bool ailing, int64_t excused_until)
{
    const char *failure = NULL;

    EACH_MEMBER (m, l) {
        if (failure == NULL &&
            ailing == (l->release->repairs ||
                       text_list_has(l->release->ailing, l->release->n_ailing, m->service->id)))
            failure = release_member_failure(l, m, excused_until);
    }
    return failure;
}

static void leave_failed(const struct release_look *l, const char *reason, struct store_tx *tx)
{
    Skep__Release *r = l->release;

    r->state = RELEASE(FAILED);
    r->reason = (char *)reason;
    LIST_ADD(l->arena, r->n_notes, r->notes,
             arena_printf(l->arena,
                          "It is not taken back, because the former version failed too. Deploy a "
                          "correction, or choose a revision from 'ctl stack history %s'.",
                          l->history->stack));
    EACH_MEMBER (m, l) {
        if (m->changed && m->former != NULL && !m->runs_once && !store_tx_full(tx) &&
            service_update_state(m->service) == SKEP__UPDATE_STATUS__STATE__COMPLETED &&
            (r->n_failed_routes > 0 || release_member_failure(l, m, 0) != NULL))
            release_pause(l, m, "the former version failed too", tx);
    }
}

static void judge(const struct release_look *l, struct store_tx *tx)
{
    const int64_t excused_until = release_excused_until(l);
    const uint64_t now_ms = l->env->now_ms;
    struct release_watch *w = l->watch;

    if (release_is_under_way(l))
        w->step_ms = now_ms;
    if (l->env->wall_ns < excused_until)
        w->counted_ms = now_ms;
    const char *crash = task_failure(l, false, excused_until);

    if (crash == NULL && (l->release->repairs || release_failing_requests(l, false) == NULL)) {
        const char *unrepaired = task_failure(l, true, excused_until);

        w->suspect_ms = 0;
        /* The other services' part of the release is watched to its end. */
        if (unrepaired != NULL && w->unrepaired_ms == 0)
            w->unrepaired_ms = now_ms;
        if (unrepaired != NULL && now_ms >= MIN(w->unrepaired_ms, w->step_ms) + WATCH_MS)
            leave_failed(l, unrepaired, tx);
        else if (now_ms >= w->step_ms + WATCH_MS && !release_sum_up(l))
            leave_failed(l, l->release->reason, tx);
        return;
    }
    if (w->suspect_ms == 0)
        w->suspect_ms = now_ms;
    if (now_ms < w->suspect_ms + CONFIRM_MS || doubts_hosts(l->env, w->suspect_ms))
        return;
    const char *requests = release_failing_requests(l, true);

    if (crash == NULL && requests == NULL && release_lacks_requests(l)) {
        if (now_ms >= MAX(w->step_ms, w->suspect_ms) + WATCH_MS)
            leave_unjudged(l,
                           arena_printf(l->arena, "%s, and too few have followed; check the site",
                                        release_failing_requests(l, false)));
        return;
    }
    if (crash == NULL && requests == NULL) {
        w->counted_ms = w->suspect_ms;
        w->suspect_ms = 0;
        return;
    }
    l->release->reason = (char *)(crash != NULL ? crash : requests);
    release_take_back(l, tx);
}

/* ---- the core ---- */

static struct release_watch *watch_of(struct releases *r, const char *project_id)
{
    struct release_watch *w = r->watches;

    while (w != NULL && strcmp(w->project_id.s, project_id) != 0)
        w = w->next;
    return w;
}

static void watch_release(const struct releases *r, struct release_look *l, struct store_tx *tx)
{
    /* This leader's clock may be behind that of the one that began the release. */
    l->release->started_at = MIN(l->release->started_at, l->env->wall_ns);
    list_members(l);
    const Skep__Node *failed = r->failed_at >= l->release->started_at
                                   ? store_node(l->env->store, r->failed_node.s)
                                   : stored_failed_host(l);

    if (failed != NULL)
        leave_unjudged(l, arena_printf(l->arena, "host %s failed meanwhile; see 'ctl status'",
                                       object_name(&failed->base)));
    else
        judge(l, tx);
    note_absent_hosts(l, false);
    if (l->release->state >= RELEASE(TAKEN_BACK))
        release_note_tasks(l);
}

static void look_at(struct releases *r, const struct core_env *env, const Skep__Project *stored,
                    struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Project *p = (Skep__Project *)message_clone_arena(&a, &stored->base);
    const Skep__History *h = revisions_assemble(env->store, p->name, &a);
    struct release_look l = { .env = env,
                              .traffic = r->traffic,
                              .arena = &a,
                              .history = h,
                              .release = p->release,
                              .watch = watch_of(r, p->id) };

    if (l.watch == NULL) {
        l.watch = xcalloc(1, sizeof(*l.watch));
        (void)snprintf(l.watch->project_id.s, sizeof(l.watch->project_id.s), "%s", p->id);
        l.watch->began_ms = l.watch->step_ms = l.watch->counted_ms = env->now_ms;
        LL_PREPEND(r->watches, l.watch);
    }
    if (h == NULL || last_entry(h)->number < p->seen_number) /* `down` ends a history */
        l.release = NULL;
    else if (h->changed != p->seen_changed)
        follow_history(&l, p->seen_number);
    if (h != NULL && is_watched(l.release))
        watch_release(r, &l, tx);
    if (l.release != NULL && !is_watched(l.release) && l.release->ended_at == 0)
        l.release->ended_at = env->wall_ns;
    p->release = l.release;
    p->seen_number = h != NULL ? last_entry(h)->number : 0;
    p->seen_changed = h != NULL ? h->changed : 0;
    if (!message_equal(&p->base, &stored->base))
        store_tx_update(tx, &p->base, p->meta->version, 0);
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct releases *r = core;

    if (env->now_ms < r->due_ms)
        return r->due_ms;
    r->due_ms = CORE_NEVER;
    EACH_OBJECT (Skep__Project, p, env->store, SKEP__KIND__KIND_PROJECT) {
        const Skep__History *h = revisions_of_stack(env->store, p->name);

        if (!is_watched(p->release) && p->seen_changed == (h != NULL ? h->changed : 0))
            continue;
        r->due_ms = env->now_ms + LOOK_MS;
        look_at(r, env, p, tx);
        if (store_tx_action_count(tx) > 0) /* a transaction can roll back only one stack */
            break;
    }
    return r->due_ms;
}

static void forget(struct releases *r, struct release_watch *w)
{
    if (w != NULL)
        LL_DELETE(r->watches, w);
    free(w);
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct releases *r = core;

    if (ev->kind == SKEP__KIND__KIND_SERVICE || ev->kind == SKEP__KIND__KIND_PROJECT ||
        ev->kind == SKEP__KIND__KIND_NODE)
        r->due_ms = 0;
    if (ev->before == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_PROJECT &&
        (ev->after == NULL || !is_watched(((const Skep__Project *)ev->after)->release)))
        forget(r, watch_of(r, object_id(ev->before)));
    if (ev->kind == SKEP__KIND__KIND_NODE && ev->after != NULL &&
        is_counted_on((const Skep__Node *)ev->before) && has_fault((const Skep__Node *)ev->after)) {
        (void)snprintf(r->failed_node.s, sizeof(r->failed_node.s), "%s", object_id(ev->after));
        r->failed_at = ev->wall_ns;
    }
}

static void core_stop(void *core)
{
    struct releases *r = core;

    while (r->watches != NULL)
        forget(r, r->watches);
    *r = (struct releases){ .traffic = r->traffic };
}

static void core_start(void *core, const struct core_env *env)
{
    (void)env;
    core_stop(core);
}

static void core_on_result(void *core, int rc)
{
    (void)core, (void)rc; /* the next look starts from the store */
}

const struct core_ops releases_ops = {
    .name = "releases",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct releases *releases_new(void)
{
    return xcalloc(1, sizeof(struct releases));
}

void releases_free(struct releases *r)
{
    core_stop(r);
    free(r);
}

void releases_use_traffic(struct releases *r, const struct traffic *traffic)
{
    r->traffic = traffic;
}
