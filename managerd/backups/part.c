#include "managerd/backups/part.h"

#include "managerd/backups/restic/repository.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/exposition.h"

static void *create_backups(void)
{
    return backups_core_new();
}

static void destroy_backups(void *core)
{
    backups_core_free(core);
}

static void deinit(struct calls *calls)
{
    repository_free(backups_of(calls)->repository);
}

static void on_step_down(struct calls *calls)
{
    repository_drop(backups_of(calls)->repository);
}

static void drop(struct calls *calls)
{
    backup_calls_drop(calls);
    repository_drop(backups_of(calls)->repository);
}

static void put_backups(struct exposition *x, const Skep__BackupRepository *r)
{
    exposition_value(x, "skep_backup_configured", "1 if the cluster has a backup repository.",
                     r != NULL);
    exposition_value(x, "skep_backup_check_timestamp_seconds",
                     "Time of the repository's last check, or 0 if there was none.",
                     r != NULL ? (double)r->checked_at / 1e9 : 0);
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    if (replica_raft(calls->replica) != NULL)
        put_backups(x, backup_repository(replica_store(calls->replica)));
}

static const struct part_core cores[] = {
    { .ops = &backups_core_ops, .create = create_backups, .destroy = destroy_backups },
};

static const struct method methods[] = { BACKUPS_METHODS(METHOD_ROW) };

const struct part backups_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct backups_state),
    .init = repository_calls_init,
    .deinit = deinit,
    .answer = repository_calls_run,
    .on_step_down = on_step_down,
    .drop = drop,
    .next_changed = backup_jobs_next_changed,
    .assign = backup_jobs_attach,
    .put_metrics = put_metrics,
};
