/* Finds the restores and recoveries that are under way, or have left their work undone. */
#include <string.h>

#include "common/text_list.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/restores.h"
#include "managerd/store/each.h"

static bool is_restore(const Skep__BackupRun *run)
{
    return run->type == SKEP__BACKUP_RUN__TYPE__RESTORE ||
           run->type == SKEP__BACKUP_RUN__TYPE__RECOVERY;
}

static bool names_service(const Skep__BackupRun *run, const char *service_id)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (text_list_has(run->steps[i]->service_ids, run->steps[i]->n_service_ids, service_id))
            return true;
    }
    return false;
}

/* Tells whether a later restore has taken up the service. With NULL, every later one counts. */
static bool was_repeated(const struct store *s, const Skep__BackupRun *run, const char *service_id)
{
    EACH_OBJECT (Skep__BackupRun, other, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (is_restore(other) && other->started_at > run->started_at &&
            (service_id == NULL || names_service(other, service_id)))
            return true;
    }
    return false;
}

/* A service that was changed after the run is stopped by its owner's choice, unless it refuses a
 * start. */
static struct few left_stopped(const struct store *s, const Skep__BackupRun *run)
{
    struct few names = { 0 };

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (service->run_state == SKEP__RUN_STATE__RUN_STOPPED &&
            (service->meta->updated_at <= run->meta->updated_at ||
             restore_holding(s, service) == run) &&
            names_service(run, service->id) && !was_repeated(s, run, service->id))
            few_add(&names, object_name(&service->base));
    }
    return names;
}

/* Tells whether a recovery lacked only what an operator provides before starting its services. */
static bool awaits_only_starts(const Skep__BackupRun *run)
{
    bool found = false;

    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->state != SKEP__BACKUP_STEP__STATE__FAILED ||
            step->action == SKEP__BACKUP_STEP__ACTION__START)
            continue;
        if (step->action != SKEP__BACKUP_STEP__ACTION__FETCH || step->snapshot->id[0] != '\0' ||
            step->n_service_ids == 0)
            return false;
        found = true;
    }
    return found;
}

void find_in_restore(struct scan *s, const void *object)
{
    const Skep__BackupRun *run = object;

    if (!is_restore(run) || (run->ended_at != 0 && run->error[0] == '\0'))
        return;
    scan_subject(s, store_first(s->store, SKEP__KIND__KIND_CLUSTER));
    if (run->ended_at == 0) {
        Skep__Problem *p = scan_report(s, PROBLEM_RESTORE_RUNNING, "is restoring a backup",
                                       "'ctl backup run --cancel %.12s' would end that", run->id);

        p->started_at = run->started_at;
        return;
    }
    const struct few stopped = left_stopped(s->store, run);

    if (stopped.count > 0)
        scan_report(
            s, PROBLEM_RESTORE_UNFINISHED, "has an unfinished restore",
            "%s. These services stay stopped: %s. When the cause is removed, repeat the restore",
            run->error, few_text(s->arena, &stopped));
    else if (!run->cancelled && s->now_ns - run->ended_at < RECENT_NS &&
             !was_repeated(s->store, run, NULL) && !awaits_only_starts(run))
        scan_report(s, PROBLEM_RESTORE_UNFINISHED, "has a failed restore", "%s", run->error);
}
