/* Finds the way back from a failed update. Only a version that was seen to fail is rolled back:
 * that a change came before an outage proves nothing. */
#include "managerd/health/core/problems/scan.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/reason.h"
#include "common/model/release.h"
#include "common/model/revision_failure.h"
#include "common/text_list.h"
#include "managerd/model/protected.h"
#include "managerd/model/release.h"
#include "managerd/model/spec.h"
#include "managerd/model/way_back.h"
#include "managerd/store/each.h"
#include "managerd/store/revisions.h"
#include "proto/control.pb-c.h"

struct way {
    const Skep__HistoryEntry *to; /* NULL: the history lacks it */
    bool scaled, others_changed;  /* since then */
};

/* Finds the last revision of a service or stack that has the good version. */
static struct way find_way(const Skep__History *h, const char *service_id, uint64_t version)
{
    struct way w = { 0 };

    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0 && w.to == NULL;) {
        const Skep__HistoryEntry *e = h->entries[i];
        size_t k = 0;

        while (k < e->n_members && strcmp(e->members[k]->service_id, service_id) != 0)
            k++;
        if (k < e->n_members && e->members[k]->spec_version <= version)
            w.to = e;
        else if (e->scaling)
            w.scaled = true;
        else if (e->cause != SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK)
            w.others_changed |= k == e->n_members || !e->members[k]->changed;
    }
    return w;
}

/* Tells whether this version did not work just before the release. It may have been stopped. */
static bool was_down(const struct store *s, const Skep__Release *r, const Skep__Revision *good)
{
    const char *id = good->service_id;
    const struct way base = find_way(revisions_of_service(s, id), id, r->since_version);

    return (r->repairs || text_list_has(r->ailing, r->n_ailing, id)) &&
           (base.to == NULL || base.to->members[0]->spec_version == good->spec_version);
}

/* Returns the version that has worked, or NULL if there is none or no return would help. */
static const Skep__Revision *find_good(const struct store *s, const Skep__Service *service,
                                       bool *ret_was_down)
{
    const Skep__Project *p = protected_service(s, service->spec);
    const Skep__Release *r = p != NULL ? p->release : NULL;
    const bool judged =
        r != NULL && r->state != RELEASE(PASSED) && service->meta->spec_version > r->since_version;
    const Skep__Revision *good =
        judged ? release_completed_by(s, service, r->since_version) : release_proven(s, service);

    if (good == NULL || service_in_rollback(service) ||
        way_back_same_version(good->spec, service->spec))
        return NULL;
    if (judged && (r->state == RELEASE(WATCHED) || r->rollback == ROLLBACK(UNDONE)))
        return NULL; /* a watched release may yet be taken back without an operator */
    *ret_was_down = judged && was_down(s, r, good);
    return p != NULL && way_back_runs_once(s, service, good->spec_version) ? NULL : good;
}

static const char *options_of(struct scan *s, struct way w)
{
    return arena_printf(s->arena, "%s--to %" PRIu64 " ", w.scaled ? "--keep-replicas " : "",
                        w.to->number);
}

/* The history has no outcome for a job, nor a failure for a migration that is retried. */
static bool holds_open_migration(const struct store *s, const Skep__HistoryEntry *e)
{
    for (size_t i = 0; i < e->n_members; i++) {
        const Skep__HistoryMember *m = e->members[i];
        const Skep__Service *service = store_service(s, m->service_id);
        const Skep__Revision *done = service != NULL ? way_back_last_migration(s, service) : NULL;
        const Skep__Revision *own = store_revision(s, m->service_id, m->spec_version);

        if (done != NULL && own != NULL && own->spec_version > done->spec_version &&
            !way_back_same_version(done->spec, own->spec))
            return true;
    }
    return false;
}

/* A stack's history calls the rollback of a single service an update. */
static bool is_service_rollback(const struct store *s, const Skep__HistoryEntry *e)
{
    for (size_t i = 0; i < e->n_members; i++) {
        const Skep__History *own = revisions_of_service(s, e->members[i]->service_id);

        for (size_t k = 0; own != NULL && k < own->n_entries; k++) {
            if (own->entries[k]->batch == e->batch &&
                own->entries[k]->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK)
                return true;
        }
    }
    return false;
}

/* Returns the last revision that did not fail and whose data a release has backed up, or 0. The
 * search ends at a return with data, and at a user's release without a backup. */
static uint64_t find_served(const struct store *s, const Skep__History *h)
{
    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0;) {
        const Skep__HistoryEntry *e = h->entries[i];
        bool lacks_backup = e->batch != 0 && !revisions_batch_has_backup(h, e->batch);

        if (revisions_backup_of(h, e->number) != NULL && !revision_holds_failure(h, e) &&
            !holds_open_migration(s, e))
            return e->number;
        if (e->restores != 0 ? e->backup_id[0] != '\0'
                             : lacks_backup && !e->scaling && !is_service_rollback(s, e))
            break;
    }
    return 0;
}

/* A failed release says nothing about the data. Only a former version that fails on it does. */
static bool former_version_fails(const struct scan *s, const Skep__Service *service,
                                 bool fails_requests)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct verdict v = store_verdict(&a, s->store, service, s->now_ns);
    const Skep__Project *p = protected_service(s->store, service->spec);
    const bool blocked = v.update == UPDATE_BLOCKED, paused = v.update == UPDATE_FAILED;
    /* Until a rollback has ended, the requests may fail in the version that it leaves. */
    bool fails = fails_requests && (blocked || (!paused && !service_is_updating(service)));

    if (paused && p != NULL && p->release != NULL && p->release->rollback == ROLLBACK(UNDONE))
        return true; /* the judge has seen it fail */
    for (const struct verdict_replica *r = v.replicas; r < v.replicas + v.replica_count; r++)
        fails |= (r->state == REPLICA_UNHEALTHY || r->state >= REPLICA_RESTARTING) &&
                 r->outdated == blocked && r->cause.task->spec_version == r->task->spec_version;
    return fails &&
           (blocked || (service_in_rollback(service) &&
                        (paused || s->now_ns - service->update_status->started_at < RECENT_NS)));
}

static bool has_version_of(const struct store *s, const Skep__HistoryEntry *e,
                           const Skep__Service *service)
{
    for (size_t i = 0; i < e->n_members; i++) {
        const Skep__Revision *r =
            store_revision(s, e->members[i]->service_id, e->members[i]->spec_version);

        if (r != NULL && strcmp(r->service_id, service->id) == 0)
            return way_back_same_version(r->spec, service->spec);
    }
    return false;
}

/* Tells whether a service of the stack may run another version than it had in that revision. A
 * migration does not go back, and an update that waits for one has not begun. */
static bool runs_release(const struct store *s, const Skep__History *h, uint64_t number)
{
    const Skep__HistoryEntry *now = h->entries[h->n_entries - 1], *then = now;

    for (size_t i = 0; i < h->n_entries; i++)
        then = h->entries[i]->number == number ? h->entries[i] : then;
    for (size_t i = 0; i < now->n_members; i++) {
        const Skep__Service *service = store_service(s, now->members[i]->service_id);

        if (service == NULL || way_back_is_awaited(s, service->spec) ||
            (!service_in_rollback(service) &&
             reason_is_dependency(update_reason(service->update_status))))
            continue;
        if (service_is_updating(service) || !has_version_of(s, then, service))
            return true;
    }
    return false;
}

/* It gives up writes, so it is never the problem's own command. */
bool name_return_with_data(struct scan *s, Skep__Problem *p, const Skep__Service *service,
                           bool fails_requests)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *stack = revisions_stack_name(service->spec);

    if (stack == NULL || s->offer_cost >= OFFER_COST_MAX || service->update_status == NULL ||
        !former_version_fails(s, service, fails_requests))
        return false;
    const Skep__History *h = revisions_assemble(s->store, stack, &a);
    const uint64_t served = find_served(s->store, h);
    const Skep__HistoryEntry *next = revisions_backup_of(h, served);
    char time[TEXT_TIME_MAX];

    /* The failures of another service say something about this one only if all have gone back. */
    if (h == NULL || next == NULL ||
        (strcmp(service->id, s->id) != 0 && runs_release(s->store, h, served)))
        return false;
    const Skep__BackupRun *run =
        (const Skep__BackupRun *)store_get(s->store, SKEP__KIND__KIND_BACKUP_RUN, next->backup_id);

    /* Only the last runs are stored, and the release's own time would understate the loss. */
    scan_explain(s, p,
                 "If the former version cannot use the present data, deploy one that can. "
                 "Failing that, 'ctl stack rollback --to %" PRIu64 " --with-data %s' takes the "
                 "data back too, and gives up all writes since %s",
                 served, shell_quote(&a, stack),
                 run != NULL
                     ? text_format_time(time, run->started_at - run->started_at % TEXT_NS_PER_S)
                     : arena_printf(&a, "the backup before revision %" PRIu64, next->number));
    for (size_t i = h->n_entries - 1; h->entries[i] != next; i--) {
        if (h->entries[i]->backup_id[0] == '\0')
            continue;
        scan_explain(s, p, "Backup %.12s has later writes, but a failed release preceded it",
                     h->entries[i]->backup_id);
        break;
    }
    return true;
}

/* A stack goes back as a whole, unless that would also undo other releases. */
static void offer_return(struct scan *s, Skep__Problem *p, const Skep__Service *service,
                         const Skep__Revision *good)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *name = object_name(&service->base);
    Skep__StackRollbackRequest all = SKEP__STACK_ROLLBACK_REQUEST__INIT;
    Skep__ServiceUpdateRequest one = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    all.stack = (char *)revisions_stack_name(service->spec);
    const Skep__History *h = all.stack != NULL ? revisions_assemble(s->store, all.stack, &a) : NULL;
    struct way w = find_way(h, service->id, good->spec_version);

    if (w.to != NULL && !w.others_changed && !revision_holds_failure(h, w.to)) {
        all.number = w.to->number;
        all.keep_replicas = w.scaled;
        (void)scan_offer(s, p, &all.base, "ctl stack rollback %s%s", options_of(s, w),
                         shell_quote(&a, all.stack));
    }
    one.id = service->id;
    one.rollback = true;
    w = find_way(revisions_of_service(s->store, service->id), service->id, good->spec_version);
    if (good->spec_version == service->previous_spec_version) {
        (void)scan_offer(s, p, &one.base, "ctl service rollback %s", name);
    } else if (w.to != NULL) {
        one.to_revision = w.to->number;
        one.keep_replicas = w.scaled;
        (void)scan_offer(s, p, &one.base, "ctl service rollback %s%s", options_of(s, w), name);
    }
}

void offer_rollback(struct scan *s, Skep__Problem *p, const Skep__Service *service)
{
    bool is_doubtful = false;
    const Skep__Revision *good = find_good(s->store, service, &is_doubtful);
    Skep__Problem trial = *p; /* a doubtful rollback is tried and named, but is no remedy */

    if (good == NULL || s->offer_cost >= OFFER_COST_MAX)
        return;
    offer_return(s, is_doubtful ? &trial : p, service, good);
    if (trial.remedy != p->remedy && is_doubtful)
        scan_explain(
            s, p,
            "It is not known whether the former version works; '%s' starts it on the present data",
            trial.command);
    else if (p->remedy != NULL && !is_doubtful)
        scan_explain(s, p, "The command starts the former version on the present data");
}
