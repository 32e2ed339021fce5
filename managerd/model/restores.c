#include "managerd/model/restores.h"

#include <string.h>

#include "common/text_list.h"

#define ADVICE "wait for that, or run 'ctl backup run --cancel'"

const Skep__BackupRun *restore_under_way(const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_BACKUP_RUN); o != NULL;
         o = store_next(s, o)) {
        const Skep__BackupRun *run = (const Skep__BackupRun *)o;

        if (run->ended_at == 0 && (run->type == SKEP__BACKUP_RUN__TYPE__RESTORE ||
                                   run->type == SKEP__BACKUP_RUN__TYPE__RECOVERY))
            return run;
    }
    return NULL;
}

bool restore_holds_volume(const struct store *s, const char *name)
{
    const Skep__BackupRun *run = restore_under_way(s);

    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        const Skep__BackupSnapshot *snapshot = run->steps[i]->snapshot;

        if (snapshot != NULL && snapshot->item != NULL &&
            snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME &&
            strcmp(snapshot->item->name, name) == 0)
            return true;
    }
    return false;
}

/* A recovery also leaves a service stopped for an image, or for data that has no backup. Only the
 * operator can provide those, and may then start it. */
static bool lacks_data(const Skep__BackupRun *run, const char *service_id)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if ((step->action == SKEP__BACKUP_STEP__ACTION__FETCH ||
             step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE) &&
            step->state != SKEP__BACKUP_STEP__STATE__DONE && step->snapshot->id[0] != '\0' &&
            step->snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__IMAGE &&
            text_list_has(step->service_ids, step->n_service_ids, service_id))
            return true;
    }
    return run->type == SKEP__BACKUP_RUN__TYPE__RESTORE;
}

static bool has_start(const Skep__BackupRun *run, const char *service_id, bool only_failed)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == SKEP__BACKUP_STEP__ACTION__START &&
            text_list_has(step->service_ids, step->n_service_ids, service_id))
            return !only_failed || step->state == SKEP__BACKUP_STEP__STATE__FAILED;
    }
    return false;
}

static const Skep__BackupRun *last_with_start(const struct store *s, const char *service_id,
                                              bool only_failed)
{
    const Skep__BackupRun *last = NULL;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_BACKUP_RUN); o != NULL;
         o = store_next(s, o)) {
        const Skep__BackupRun *run = (const Skep__BackupRun *)o;

        if ((last == NULL || run->meta->version >= last->meta->version) &&
            has_start(run, service_id, only_failed))
            last = run;
    }
    return last;
}

const Skep__BackupRun *restore_holding(const struct store *s, const Skep__Service *service)
{
    if (service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
        return NULL;
    const Skep__BackupRun *run = last_with_start(s, service->id, false);

    return run != NULL && has_start(run, service->id, true) && lacks_data(run, service->id) ? run
                                                                                            : NULL;
}

bool restore_has_left_stopped(const struct store *s, const Skep__Service *service)
{
    return restore_holding(s, service) != NULL;
}

bool restore_lacks_folder(const struct store *s, const Skep__Service *service, const char *path)
{
    const Skep__BackupRun *run = service->run_state == SKEP__RUN_STATE__RUN_STOPPED
                                     ? last_with_start(s, service->id, false)
                                     : NULL;

    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == SKEP__BACKUP_STEP__ACTION__FETCH &&
            step->state == SKEP__BACKUP_STEP__STATE__FAILED &&
            step->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER &&
            strcmp(step->snapshot->item->name, path) == 0)
            return true;
    }
    return false;
}

bool restore_has_restarted(const struct store *s, const Skep__Service *service, uint64_t version)
{
    const Skep__BackupRun *run = last_with_start(s, service->id, false);

    return run != NULL && run->type == SKEP__BACKUP_RUN__TYPE__RESTORE &&
           run->meta->version > version;
}

bool restore_decides_start(const struct store *s, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (run->steps[i]->action != SKEP__BACKUP_STEP__ACTION__START)
            continue;
        const char *id = run->steps[i]->service_ids[0];

        if (store_service(s, id) != NULL && last_with_start(s, id, false) == run &&
            last_with_start(s, id, true) != NULL)
            return true;
    }
    return false;
}

int restore_check_volume(const struct store *s, const char *name, struct err *e)
{
    if (!restore_holds_volume(s, name))
        return 0;
    return err_set(e, ERR_PRECONDITION, "volume %.100s is being restored; " ADVICE, name);
}

int restore_check_start(const struct store *s, const Skep__Service *service, struct err *e)
{
    const Skep__BackupRun *run = restore_under_way(s);

    if (service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
        return 0;
    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        if (text_list_has(run->steps[i]->service_ids, run->steps[i]->n_service_ids, service->id))
            return err_set(e, ERR_PRECONDITION,
                           "service %.100s stays stopped until its data is restored; " ADVICE,
                           object_name(&service->base));
    }
    if (restore_has_left_stopped(s, service))
        return err_set(e, ERR_PRECONDITION,
                       "the data of service %.64s is not completely restored; run the restore "
                       "again, or remove and deploy the service to accept the data as it is",
                       object_name(&service->base));
    return 0;
}
