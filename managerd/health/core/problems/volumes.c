/* Finds the problems of volumes and of their copies. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/restores.h"
#include "managerd/model/unheard.h"
#include "managerd/model/volume_advice.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/plan.h"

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

static void find_in_move(struct scan *s, const Skep__Volume *v)
{
    const Skep__VolumeOperation *last = v->last_move;

    if (v->drain_error[0] != '\0') {
        scan_report(s, PROBLEM_VOLUME_NOT_MOVED, "cannot leave its drained node", "%s",
                    v->drain_error);
    } else if (last != NULL && last->error[0] != '\0' && !last->cancelled &&
               volume_moving(v) == NULL && s->now_ns - last->ended_at < RECENT_NS) {
        Skep__Problem *p =
            scan_report(s, PROBLEM_VOLUME_NOT_MOVED, "was not moved", "%s", last->error);

        p->started_at = last->ended_at;
    }
}

static void find_in_siblings(struct scan *s, const Skep__Volume *v)
{
    const struct core_env plain = { .store = s->store, .wall_ns = s->now_ns };
    const char *node = siblings_parting_to(s->facts->env != NULL ? s->facts->env : &plain, v);

    if (node != NULL)
        scan_report(s, PROBLEM_VOLUME_CROWDED, "is leaving the host of a service of the same image",
                    "It goes to %s while all services of that image run. Switch off no other host "
                    "until its service runs there",
                    node);
}

static const char *advice(const struct scan *s, const Skep__Volume *v, bool in_use)
{
    return in_use ? arena_printf(s->arena, ". If it does not come back, %s",
                                 volume_advice(s->arena, s->store, v, s->now_ns))
                  : "";
}

static void report_holder(struct scan *s, const Skep__Volume *v, const Skep__Node *holder,
                          bool in_use)
{
    if (host_is_unheard(s, v->holder->node_id))
        scan_report(s, PROBLEM_VOLUME_UNAVAILABLE, "is not available to new tasks",
                    "Its data is on %s%s. A task there may still take writes, which a failover or "
                    "a release would lose",
                    v->holder->hostname, advice_on_agent(s, holder));
    else
        scan_report(
            s, PROBLEM_VOLUME_UNAVAILABLE, "is not available", "Its data is on %s, which %s%s%s",
            v->holder->hostname, holder != NULL ? "is down" : "was removed",
            in_use && node_reason(holder) == REASON(NODE_DOWN) ? ". That host " UNHEARD_WARNING
                                                               : "",
            advice(s, v, in_use));
}

/* An unfinished restore is a problem of its own, and repeating it is the way out. */
static bool awaits_restore(const struct store *s, const Skep__Volume *v)
{
    const Skep__Service *service = v->n_claims > 0 ? volume_claimant(s, v, v->claims[0]) : NULL;

    return volume_is_missing(v) && service != NULL && restore_has_left_stopped(s, service);
}

/* Tells whether the volume was given up, or has nothing that a task would wait for. */
static bool is_dispensable(const Skep__Volume *v, const struct volume_settings *settings)
{
    bool awaited = settings->in_use && settings->policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;

    return v->released || (v->anonymous && volume_is_empty(v) && !awaited);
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
        scan_report(s, PROBLEM_VOLUME_LEFT, "has files that its service lacks",
                    "It seemed empty when %s was lost. 'ctl backup export %s@%s FILE' saves the "
                    "files, and ends this warning",
                    v->holder->hostname, s->name, v->holder->hostname);
        return;
    }
}

/* The record of a removed volume stays until the hosts have deleted its copies. */
static bool is_removed(const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        if (!v->copies[i]->removing && v->copies[i]->kept_until == 0)
            return false;
    }
    return v->released && volume_is_missing(v);
}

void find_in_volume(struct scan *s, const void *object)
{
    const Skep__Volume *v = object;
    const Skep__Node *holder = store_node(s->store, v->holder->node_id);
    const struct volume_settings settings = volume_settings_of(s->store, v);

    if (v->remote || restore_holds_volume(s->store, volume_name(v)) || awaits_restore(s->store, v))
        return;
    if (is_removed(v))
        return;
    s->name = volume_name(v);
    if (volume_is_missing(v))
        scan_report(s, PROBLEM_VOLUME_MISSING, "is missing", "The node %s no longer has it%s",
                    v->holder->hostname, advice(s, v, settings.in_use));
    else if (node_is_down(holder) && v->mirror_id[0] == '\0' && /* its mirror says more */
             !is_dispensable(v, &settings) &&
             (settings.in_use || (holder != NULL && !node_is_retired(holder))))
        report_holder(s, v, holder, settings.in_use);
    else if (settings.standby_ns > 0)
        find_in_standby(s, v, settings.standby_ns);
    find_in_move(s, v);
    find_in_siblings(s, v);
    find_in_left(s, v);
    /* A volume that was never backed up may be a cache. */
    if (backup_repository(s->store) == NULL && settings.in_use && v->backed_up_at > 0 &&
        s->now_ns - v->backed_up_at > BACKUP_AGE_MAX_NS)
        scan_report(s, PROBLEM_VOLUME_BACKUP_OLD, "has no recent backup",
                    "The last one was made %s. Run 'ctl backup export %s FILE'",
                    scan_when(s, v->backed_up_at), s->name);
}
