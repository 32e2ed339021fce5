/* Finds the problems of volumes and of their copies. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/restores.h"
#include "managerd/model/unheard.h"
#include "managerd/model/volume_advice.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/plan.h"
#include "proto/control.pb-c.h"
#include "proto/volume_moves.pb-c.h"

#define FIRST_STANDBY_NS (15 * MINUTE_NS)
enum { STANDBY_INTERVALS_MAX = 3 };

static bool awaits_first_standby(const struct scan *s, const Skep__Volume *v)
{
    int64_t since_ns = MAX(v->meta->created_at, v->last_move != NULL ? v->last_move->ended_at : 0);

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s->store, v, v->claims[i]);

        if (service != NULL)
            since_ns = MAX(since_ns, service->meta->updated_at);
    }
    return volume_moving(v) != NULL || s->now_ns - since_ns < FIRST_STANDBY_NS;
}

static void find_in_standby(struct scan *s, const Skep__Volume *v, int64_t interval_ns)
{
    static const char summary[] = "has no current standby copy";
    const Skep__VolumeCopy *copy = volume_standby(v);
    char interval[TEXT_SHORT_MAX];

    if (v->standby_error[0] != '\0')
        scan_report(s, PROBLEM_STANDBY_OLD, summary, "%s", v->standby_error);
    else if (copy == NULL && !awaits_first_standby(s, v))
        scan_report(s, PROBLEM_STANDBY_OLD, summary, "No copy was made yet");
    else if (copy != NULL && (s->now_ns - copy->taken_at) / STANDBY_INTERVALS_MAX > interval_ns)
        scan_report(s, PROBLEM_STANDBY_OLD, summary,
                    "The copy on %s was taken %s, but is due every %s", copy->host->hostname,
                    scan_when(s, copy->taken_at), text_format_duration(interval, interval_ns));
}

/* Tells whether the leader has begun the move, and nothing asks for it any more. */
static bool is_called_off(const struct scan *s, const Skep__Volume *v, const struct core_env *env)
{
    const Skep__VolumeOperation *last = v->last_move;
    const struct plan plan = plan_gather(env, s->arena, v);

    return last->automatic && last->type == VOLUME_TYPE(MOVE) &&
           (v->mirror_id[0] == '\0' || volume_is_change_of_sides(last)) &&
           !node_is_drained(store_node(s->store, v->holder->node_id)) &&
           !plan_is_misplaced(env, v) && siblings_are_apart(&plan);
}

static void find_in_moves(struct scan *s, const Skep__Volume *v)
{
    const struct core_env env = scan_env(s);
    const Skep__VolumeOperation *last = v->last_move;
    const char *node = siblings_parting_to(&env, v);

    if (v->drain_error[0] != '\0') {
        const Skep__Node *n = store_node(s->store, v->holder->node_id);
        Skep__Problem *p = scan_report(s, PROBLEM_VOLUME_NOT_MOVED, "cannot leave its drained node",
                                       "%s", v->drain_error);

        /* A host that has a fault is no place to return to. */
        if (node_is_ready(n) && node_is_drained(n) && !node_unfit_for_tasks(n) &&
            offer_availability(s, p, n, SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE))
            scan_explain(s, p, "The command calls the drain off");
    } else if (last != NULL && last->error[0] != '\0' && !last->cancelled &&
               volume_moving(v) == NULL && s->now_ns - last->ended_at < RECENT_NS &&
               !is_called_off(s, v, &env)) {
        scan_report(s, PROBLEM_VOLUME_NOT_MOVED, "was not moved", "%s", last->error)->started_at =
            last->ended_at;
    }
    if (node != NULL)
        scan_report(s, PROBLEM_VOLUME_CROWDED, "is leaving the host of a service of the same image",
                    "It goes to %s while all services of that image run. Switch off no other host "
                    "until its service runs there",
                    node);
}

/* A restore is a decision, and so is a release that lets a service start without its data. */
void advise_on_loss(struct scan *s, Skep__Problem *p, const Skep__Volume *v)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    Skep__VolumeReleaseRequest release = SKEP__VOLUME_RELEASE_REQUEST__INIT;
    const Skep__VolumeCopy *c = volume_best_copy(s->store, v);
    const struct core_env env = scan_env(s);
    const Skep__Service *user = NULL;
    const Skep__Node *awaited = volume_awaited_node(s->store, v);

    if (awaited != NULL) {
        const char *host = volume_host_of(awaited).hostname;

        scan_explain(s, p, "Host %s has come back, but has not reported its disk yet", host);
        scan_refer(s, p, AGENT_COMMAND, host);
        scan_detail(s, p, "If it never does, remove node %s to go on without it",
                    scan_node_word(s, &awaited->base));
        return;
    }
    scan_detail(s, p, "If it does not come back, %s", volume_advice(s->arena, &env, v, s->now_ns));
    char *detail = p->detail; /* it has the command already, with its condition */

    for (size_t i = 0; user == NULL && i < v->n_claims; i++)
        user = volume_claimant(s->store, v, v->claims[i]);
    request.ref = release.ref =
        arena_printf(s->arena, "%s@%s", volume_name(v), v->holder->hostname);
    const char *ref = shell_quote(s->arena, request.ref);
    const Skep__Mirror *m = mirrors_get(s->store, v->mirror_id);
    /* A host that may only be rebooting has newer data than any copy. */
    const bool may_return = (!volume_is_missing(v) && store_node(s->store, v->holder->node_id)) ||
                            (m != NULL && mirrors_remnant(s->store, m) != NULL);

    if (c != NULL && c->taken_at >= v->backed_up_at && !may_return &&
        scan_offer(s, p, &request.base, "ctl volume failover %s", ref)) {
        scan_explain(s, p,
                     "The command goes on with the copy on %s from %s, without the later writes",
                     c->host->hostname, scan_when(s, c->taken_at));
        p->detail = detail;
    } else if (user != NULL) {
        scan_refer(s, p, "ctl why %s", object_name(&user->base));
    } else if (c != NULL || v->backed_up_at != 0) {
        scan_explain(s, p, "It has a %s", c != NULL ? "copy" : "backup");
        scan_refer(s, p, "ctl status --details");
        scan_detail(s, p, "If nobody needs its data, run 'ctl volume release %s'", ref);
    } else {
        scan_explain(s, p, "If nobody needs its data, the command gives it up");
        if (!scan_offer(s, p, &release.base, "ctl volume release %s", ref))
            scan_refer(s, p, "ctl volume release %s", ref); /* a protected project asks first */
    }
}

static void report_loss(struct scan *s, const Skep__Volume *v, const Skep__Node *holder)
{
    const char *host = v->holder->hostname;
    Skep__Problem *p;

    if (volume_is_missing(v)) {
        p = scan_report(s, PROBLEM_VOLUME_MISSING, "is missing", "The node %s no longer has it",
                        host);
    } else if (host_is_unheard(s, v->holder->node_id)) {
        p = scan_report(s, PROBLEM_VOLUME_UNAVAILABLE, "is not available to new tasks",
                        "Its data is on %s" ONLY_AGENT_SILENT, host);
        scan_refer(s, p, AGENT_COMMAND, host);
        scan_detail(s, p,
                    "A task there may still take writes, which a failover or a release would lose");
        return;
    } else {
        p = scan_report(s, PROBLEM_VOLUME_UNAVAILABLE, "is not available",
                        "Its data is on %s, which %s%s", host,
                        holder == NULL              ? "was removed"
                        : node_lacks_engine(holder) ? "has no running engine"
                                                    : "is down",
                        node_reason(holder) == REASON(NODE_DOWN) ? ". That host " UNHEARD_WARNING
                                                                 : "");
    }
    advise_on_loss(s, p, v);
}

/* An unfinished restore is a problem of its own, and repeating it is the way out. */
static bool awaits_restore(const struct store *s, const Skep__Volume *v)
{
    const Skep__Service *service = v->n_claims > 0 ? volume_claimant(s, v, v->claims[0]) : NULL;

    return volume_is_missing(v) && service != NULL && restore_has_left_stopped(s, service);
}

/* A replica does not wait for an anonymous volume that is empty, if it may start without data. */
static bool is_awaited(const Skep__Volume *v, const struct volume_settings *settings)
{
    return settings->in_use && !(v->anonymous && volume_is_empty(v) &&
                                 settings->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH);
}

/* Tells whether a task has started without v, and no backup has saved v since. */
static bool has_started_without(const struct store *s, const Skep__Service *service,
                                const Skep__Volume *v)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->left_volume != NULL && strcmp(t->left_volume->name, volume_name(v)) == 0 &&
            strcmp(t->left_volume->hostname, v->holder->hostname) == 0 &&
            v->backed_up_at < t->meta->created_at)
            return true;
    }
    return false;
}

/* A replica does not wait for an anonymous volume that is empty. It may have written to it after
 * its node's last report, which shows only when that node is back. */
static void find_in_left(struct scan *s, const Skep__Volume *v)
{
    if (!v->anonymous || !v->released || !volume_mark_of(v).filled)
        return;
    for (const Skep__Volume *now = volume_first_named(s->store, volume_name(v)); now != NULL;
         now = volume_next_named(s->store, now)) {
        const Skep__Service *service =
            now->n_claims > 0 ? volume_claimant(s->store, now, now->claims[0]) : NULL;

        if (service == NULL || !has_started_without(s->store, service, v) ||
            volume_settings_of(s->store, now).policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH)
            continue;
        scan_refer(
            s,
            scan_report(s, PROBLEM_VOLUME_LEFT, "has files that its service lacks",
                        "It seemed empty when %s was lost. Saving the files ends this warning",
                        v->holder->hostname),
            "ctl backup export %s@%s %.12s.tar", s->name,
            shell_quote(s->arena, v->holder->hostname), s->name);
        return;
    }
}

void find_in_volume(struct scan *s, const void *object)
{
    const Skep__Volume *v = object;
    const Skep__Node *holder = store_node(s->store, v->holder->node_id);
    const struct volume_settings settings = volume_settings_of(s->store, v);

    if (v->remote || restore_holds_volume(s->store, volume_name(v)) || awaits_restore(s->store, v))
        return;
    /* Nothing comes back to a volume that was given up, or to an anonymous one. */
    if (volume_is_missing(v) && !settings.in_use && (v->released || v->anonymous))
        return;
    s->name = volume_name(v);
    if (volume_is_missing(v) || (node_is_down(holder) && is_awaited(v, &settings) &&
                                 v->mirror_id[0] == '\0')) /* its mirror says more */
        report_loss(s, v, holder);
    else if (settings.standby_ns > 0)
        find_in_standby(s, v, settings.standby_ns);
    find_in_moves(s, v);
    find_in_left(s, v);
    /* A volume that was never backed up may be a cache. */
    if (backup_repository(s->store) == NULL && settings.in_use && v->backed_up_at > 0 &&
        s->now_ns - v->backed_up_at > BACKUP_AGE_MAX_NS)
        scan_refer(s,
                   scan_report(s, PROBLEM_VOLUME_BACKUP_OLD, "has no recent backup",
                               "The last one was made %s", scan_when(s, v->backed_up_at)),
                   "ctl backup export %s@%s %s.tar", s->name,
                   shell_quote(s->arena, v->holder->hostname), s->name);
}
