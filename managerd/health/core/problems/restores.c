/* Finds the restores and recoveries that are under way, or have left their work undone. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/restore_run.h"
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

/* Returns a node that is down while it is to replace data, or NULL. */
static const Skep__Node *awaited_node(const struct store *s, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];
        const Skep__Node *node = store_node(s, step->node_id);

        if (step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE &&
            step->state == SKEP__BACKUP_STEP__STATE__RUNNING && node != NULL && node_is_down(node))
            return node;
    }
    return NULL;
}

static void report_running(struct scan *s, const Skep__BackupRun *run)
{
    const Skep__Node *node = awaited_node(s->store, run);
    const char *text = arena_printf(s->arena, "'ctl backup run --cancel %.12s'", run->id);

    if (node != NULL && !run->cancelled)
        text = arena_printf(s->arena,
                            "its services stay stopped while it waits up to ten minutes for node "
                            "%s, which is down. Start that node. If it is lost, end the wait with "
                            "%s, and repeat the command that began it",
                            object_name(&node->base), text);
    else if (node != NULL)
        text = arena_printf(s->arena,
                            "it was cancelled, and is about to give up on node %s; repeat it then",
                            object_name(&node->base));
    else if (restore_replaces_data(run))
        text = "it has begun to replace data, and completes that even if it is cancelled";
    else
        text = arena_printf(s->arena, "%s would end that", text);
    Skep__Problem *p = scan_report(s, PROBLEM_RESTORE_RUNNING, "is restoring a backup", "%s", text);

    p->started_at = run->started_at;
    if (node != NULL)
        p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
}

void find_in_restore(struct scan *s, const void *object)
{
    const Skep__BackupRun *run = object;

    if (!is_restore(run) || (run->ended_at != 0 && run->error[0] == '\0'))
        return;
    scan_subject(s, store_first(s->store, SKEP__KIND__KIND_CLUSTER));
    if (run->ended_at == 0) {
        report_running(s, run);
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
