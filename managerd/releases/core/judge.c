/* Gathers the facts about an open release, and takes the step that rule.c chooses. */
#include "common/assert.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/model/service.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/levels.h"

/* The facts, with the words and objects that a step needs. Any of these may be NULL. */
struct findings {
    struct release_facts facts;
    const Skep__Node *failed_host;
    const char *failure;    /* how a task of the watched version has failed */
    const char *unrepaired; /* the same for a service that did not work before */
};

/* ---- the facts ---- */

static enum release_phase stored_phase(const Skep__Release *r)
{
    if (r->failed_node[0] != '\0')
        return PHASE_SUSPENDED;
    return r->rollback == ROLLBACK(RETURNING) ? PHASE_RETURNING : PHASE_WATCHING;
}

static void enter(const struct release_look *l, enum release_phase phase)
{
    l->watch->phase = phase;
    l->watch->phase_ms = l->env->now_ms;
}

/* The watch follows the store, and not the step, because the step's transaction may fail. */
static void follow_stored_phase(const struct release_look *l)
{
    struct release_watch *w = l->watch;
    const enum release_phase stored = stored_phase(l->release);
    const bool is_stored = w->phase == PHASE_SUSPENDED || w->phase == PHASE_RETURNING;

    if (stored == (is_stored ? w->phase : PHASE_WATCHING))
        return;
    enter(l, stored);
    w->began_ms = w->step_ms = w->counted_ms = w->repaired_ms = l->env->now_ms;
    w->unrepaired = false;
}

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

static void look_at_release(const struct release_look *l, struct findings *x)
{
    const int64_t excused_until = release_excused_until(l);
    struct release_watch *w = l->watch;

    x->failure = task_failure(l, false, excused_until);
    x->unrepaired = task_failure(l, true, excused_until);
    /* Undoing a partial rollback does not resume what was paused, so the release cannot pass. */
    EACH_MEMBER (m, l) {
        if (l->release->rollback == ROLLBACK(UNDONE) && service_is_paused(m->service) &&
            update_reason(m->service->update_status) == REASON(RELEASE_FAILED))
            x->unrepaired =
                arena_printf(l->arena, "%s is still paused", object_name(&m->service->base));
    }
    /* The counts lag behind a crash, which may also come only after the deployment. */
    EACH_MEMBER (m, l)
        l->release->corrected |= release_member_replaces_crashes(l, m);
    release_look_at_trial(l, &x->facts);
    if (release_is_under_way(l))
        w->step_ms = l->env->now_ms;
    /* The watch remembers the rest of the excuse, because the stopped task may leave the history.
     */
    if (l->env->wall_ns < excused_until)
        w->counted_ms =
            l->env->now_ms + (uint64_t)MIN((excused_until - l->env->wall_ns) / TEXT_NS_PER_MS,
                                           (int64_t)RELEASE_RECONNECT_MS);
    w->unrepaired |= x->unrepaired != NULL;
    if (!w->unrepaired)
        w->repaired_ms = l->env->now_ms;
    x->facts.unrepaired_ms = x->unrepaired != NULL ? l->env->now_ms - w->repaired_ms : 0;
    x->facts.requests = l->release->repairs ? REQUESTS_SOUND : release_requests(l);
    x->facts.not_repaired = l->release->repairs && release_site_still_fails(l);
    /* A release that changes only a route or a migration never gets a new task that serves. */
    x->facts.awaits_tasks = w->step_ms == l->env->now_ms && release_awaits_first_tasks(l);
    x->facts.advances = release_has_advanced(l, l->env->now_ms - w->phase_ms);
    /* After a rename the old tasks fail for certain, but requests that hang are counted late. */
    x->facts.site_fails = release_site_fails(l) || release_renames_server(l);
}

static void look_at_rollback(const struct release_look *l, struct findings *x)
{
    x->failure = release_return_failure(l);
    if (x->failure == NULL && release_is_returning(l))
        l->watch->step_ms = l->env->now_ms;
    /* An operator may also have stopped the project meanwhile. */
    if (release_waits_for_hosts(l) || l->env->wall_ns < release_excused_until(l))
        l->watch->counted_ms = l->env->now_ms;
    x->facts.requests = release_requests(l);
    const struct recent_count before = { l->release->requests_before, l->release->failed_before };
    const struct recent_count after = release_requests_after(l);
    /* Then the earlier failures were the former version's too, and nothing is worse than it. */
    const bool is_broken = l->watch->broke_former && l->release->n_failed_routes == 0 &&
                           l->release->state == RELEASE(TAKEN_BACK) && after.failed > 0 &&
                           after.failed == after.requests;
    /* A total outage needs no margin, for which there may be no room, if the old tasks can explain
     * the earlier failures. Otherwise an outside provider would bring back a bad release. */
    const bool is_down = l->watch->was_under_way && l->release->state == RELEASE(TAKEN_BACK) &&
                         recent_has_risen(before, after) && release_return_serves_nothing(l);

    x->facts.worse = x->facts.requests == REQUESTS_FAILING &&
                     (is_broken || is_down || recent_is_worse(before, after));
}

static struct findings gather(const struct release_look *l)
{
    struct release_watch *w = l->watch;
    struct findings x = { .failed_host = release_failed_host(l) };

    if (w->phase == PHASE_RETURNING)
        look_at_rollback(l, &x);
    else if (w->phase != PHASE_SUSPENDED)
        look_at_release(l, &x);
    else if (release_waits_for_hosts(l))
        w->step_ms = l->env->now_ms;
    x.facts.phase = w->phase;
    x.facts.phase_ms = l->env->now_ms - w->phase_ms;
    x.facts.calm_ms = l->env->now_ms - w->step_ms;
    x.facts.host_failed = x.failed_host != NULL;
    x.facts.hosts_in_doubt =
        release_doubts_hosts(l->env, w->phase == PHASE_RETURNING ? w->step_ms : w->phase_ms);
    x.facts.can_suspend = level_of_cluster(l->env->store) >= LEVEL_8;
    x.facts.task_failed = x.failure != NULL;
    x.facts.undone = l->release->rollback == ROLLBACK(UNDONE);
    return x;
}

/* ---- the steps ---- */

void release_abandon(const struct release_look *l, const char *reason)
{
    Skep__Release *r = l->release;

    ASSERT(release_is_open(r));
    r->failed_node = (char *)"";
    if (r->rollback == ROLLBACK(RETURNING)) {
        r->rollback = ROLLBACK(UNPROVEN);
        if (r->state == RELEASE(TAKEN_BACK)) /* otherwise there may have been only a hand-over */
            release_note(
                l, arena_printf(l->arena,
                                "It is not known whether the rollback has helped, because %s.",
                                reason));
        return;
    }
    r->state = RELEASE(UNJUDGED);
    r->reason = (char *)reason;
}

/* host is NULL if it has been removed. */
static void abandon_for_host(const struct release_look *l, const Skep__Node *host)
{
    const char *failing = release_failing_requests(l);

    if (failing != NULL && l->release->n_notes == 0)
        release_note(l, arena_printf(l->arena, "Warning: %s.", failing));
    release_abandon(l,
                    arena_printf(l->arena, "host %s %s meanwhile",
                                 host != NULL ? object_name(&host->base) : l->release->failed_node,
                                 node_is_shutting_down(host) ? "shut down" : "failed"));
}

/* A suspended release is stored as unjudged, so that clients of 0.6.0 do not wait for the host. */
static void suspend(const struct release_look *l, const Skep__Node *host)
{
    if (l->release->state == RELEASE(WATCHED))
        abandon_for_host(l, host);
    l->release->failed_node = host->id;
}

static void resume(const struct release_look *l)
{
    Skep__Release *r = l->release;

    r->failed_node = (char *)"";
    r->resumed_at = l->env->wall_ns;
    if (r->state != RELEASE(UNJUDGED))
        return;
    r->state = RELEASE(WATCHED);
    r->reason = (char *)"";
    r->ended_at = 0;
    if (r->rollback != ROLLBACK(UNDONE))
        r->n_notes = 0;
}

/* The reason must be set. */
static void leave_failed(const struct release_look *l, struct store_tx *tx)
{
    Skep__Release *r = l->release;
    /* Only a rollback shows that the former version fails. It may have been merely stopped. */
    const char *why = r->rollback == ROLLBACK(UNDONE) ? "the former version failed too"
                      : r->repairs                    ? "the site was already failing or stopped"
                                                      : "the service did not work before either";

    r->state = RELEASE(FAILED);
    release_note(l, arena_printf(l->arena, "It is not taken back, because %s.", why));
    EACH_MEMBER (m, l) {
        if (m->changed && m->former != NULL && !m->runs_once && !store_tx_full(tx) &&
            service_update_state(m->service) == SKEP__UPDATE_STATUS__STATE__COMPLETED &&
            (r->n_failed_routes > 0 || release_member_failure(l, m, 0) != NULL))
            release_pause(l, m, why, tx);
    }
}

static void give_reason(const struct release_look *l, const struct findings *x)
{
    const char *failing = l->release->repairs ? NULL : release_note_failed_routes(l);
    const char *reason = x->failure != NULL ? x->failure : failing;

    l->release->reason = (char *)(reason != NULL ? reason : x->unrepaired);
    ASSERT(l->release->reason != NULL);
}

static void take_step(const struct release_look *l, const struct findings *x,
                      enum release_step step, struct store_tx *tx)
{
    struct release_watch *w = l->watch;
    Skep__Release *r = l->release;

    switch (step) {
    case STEP_NONE:
        break;
    case STEP_SUSPEND:
        suspend(l, x->failed_host);
        break;
    case STEP_RESUME:
        resume(l);
        break;
    case STEP_ABANDON:
        abandon_for_host(l, r->failed_node[0] != '\0' ? store_node(l->env->store, r->failed_node)
                                                      : x->failed_host);
        break;
    case STEP_AWAIT_TASKS:
        w->broke_former |= r->n_migrations > 0 && l->env->wall_ns >= release_excused_until(l);
        enter(l, PHASE_REPLACING);
        break;
    case STEP_COUNT_ANEW: /* requests that hang in the old tasks fail only later */
        w->counted_ms = l->env->now_ms + RELEASE_RECONNECT_MS;
        enter(l, PHASE_WATCHING);
        break;
    case STEP_SUSPECT:
        enter(l, PHASE_SUSPECTING);
        break;
    case STEP_FORGIVE:
        w->counted_ms = l->env->now_ms - RELEASE_CONFIRM_MS;
        w->forgiven_ms = l->env->now_ms;
        enter(l, PHASE_WATCHING);
        break;
    case STEP_CLEAR:
        enter(l, PHASE_WATCHING);
        break;
    case STEP_END_TRIAL:
        release_end_trial(l);
        break;
    case STEP_LACK_REQUESTS:
        release_abandon(l, arena_printf(l->arena, "%s, and too few have followed; check the site",
                                        release_failing_requests(l)));
        break;
    case STEP_CONCLUDE:
        if (!release_sum_up(l))
            leave_failed(l, tx);
        break;
    case STEP_LEAVE_FAILED:
        give_reason(l, x);
        leave_failed(l, tx);
        break;
    case STEP_TAKE_BACK:
        give_reason(l, x);
        w->was_under_way = w->step_ms == l->env->now_ms;
        release_take_back(l, tx);
        break;
    case STEP_RETURNED:
    case STEP_UNPROVEN:
        release_end_rollback(l, step == STEP_RETURNED, x->failure);
        break;
    case STEP_UNDO:
        release_undo_rollback(l, tx);
        break;
    }
}

static void check_invariants(const Skep__Release *before, const Skep__Release *r)
{
    const bool was_returning = before->rollback == ROLLBACK(RETURNING);

    ASSERT(release_is_open(r) || r->failed_node[0] == '\0');
    ASSERT(r->state == RELEASE(WATCHED) || r->state == before->state || r->reason[0] != '\0');
    ASSERT(r->n_cleared == before->n_cleared || r->state == RELEASE(WATCHED));
    /* Skep never goes back and forth: it rolls a release back once, and undoes that once. */
    ASSERT(r->rollback == before->rollback || was_returning || before->state == RELEASE(WATCHED));
    ASSERT(before->rollback != ROLLBACK(UNDONE) ||
           (r->rollback == ROLLBACK(UNDONE) && r->state != RELEASE(TAKEN_BACK)));
}

void release_judge(const struct release_look *l, struct store_tx *tx)
{
    const Skep__Release before = *l->release;

    ASSERT(release_is_open(l->release));
    follow_stored_phase(l);
    const struct findings x = gather(l);

    take_step(l, &x, release_rule(&x.facts), tx);
    check_invariants(&before, l->release);
    release_note_absent_hosts(l, false);
    if (before.state == RELEASE(WATCHED) && l->release->state >= RELEASE(TAKEN_BACK))
        release_note_tasks(l);
}
