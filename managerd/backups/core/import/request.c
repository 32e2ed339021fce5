/* Decides whether a request begins a recovery or continues one, and from which backup. */
#include <string.h>

#include "common/text_list.h"
#include "common/text_match.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/restores.h"
#include "managerd/store/levels.h"
#include "managerd/store/secret_versions.h"

enum { STATES_TRIED_MAX = 24 }; /* each takes a run of restic */

static bool has_service(const struct store *s, const char *stack, bool awaiting_start)
{
    EACH_OBJECT (Skep__Service, service, s, KIND(SERVICE)) {
        if ((stack[0] == '\0' || file_stack_has(stack, service->spec->annotations)) &&
            (!awaiting_start || import_awaits_start(service)))
            return true;
    }
    return false;
}

const Skep__BackupStep *recovery_import_step(const Skep__BackupRun *run)
{
    if (run->type != SKEP__BACKUP_RUN__TYPE__RECOVERY || run->n_steps == 0)
        return NULL;
    const Skep__BackupStep *step = run->steps[0];

    return step->action == SKEP__BACKUP_STEP__ACTION__PREPARE ? step : NULL;
}

static const Skep__BackupRun *last_run(const struct store *s, const char *stack)
{
    const Skep__BackupRun *last = NULL;

    EACH_OBJECT (Skep__BackupRun, run, s, KIND(BACKUP_RUN)) {
        const Skep__BackupStep *step = recovery_import_step(run);

        if (step != NULL && strcmp(step->snapshot->item->stack, stack) == 0 &&
            (last == NULL || run->meta->version > last->meta->version))
            last = run;
    }
    return last;
}

const Skep__BackupRun *recovery_under_way(const struct store *s,
                                          const Skep__BackupRestoreRequest *request)
{
    const Skep__BackupRun *run = last_run(s, request->stack);

    return run != NULL && run->ended_at == 0 ? run : NULL;
}

const Skep__BackupRun *recovery_unfinished(const struct store *s,
                                           const Skep__BackupRestoreRequest *request)
{
    const Skep__BackupRun *run = last_run(s, request->stack);

    if (run == NULL || run->error[0] == '\0')
        return NULL;
    /* Once all services of a stack were started, its restore is an ordinary one. */
    return has_service(s, request->stack, request->stack[0] != '\0') ? run : NULL;
}

bool recovery_is_needed(const struct store *s, const Skep__BackupRestoreRequest *request)
{
    if (request->volume[0] != '\0')
        return false;
    if (request->stack[0] == '\0')
        return request->access != NULL;
    if (request->as_volume[0] != '\0') /* a copy never brings its original back */
        return false;
    return !has_service(s, request->stack, false) || recovery_under_way(s, request) != NULL ||
           recovery_unfinished(s, request) != NULL;
}

int recovery_check(const struct store *s, const Skep__BackupRestoreRequest *request, struct err *e)
{
    const Skep__BackupRepository *own = backup_repository(s);

    if (level_of_cluster(s) < LEVEL_5)
        return err_set(e, ERR_PRECONDITION,
                       "a restore needs feature level %d; upgrade all managers", LEVEL_5);
    if (restore_under_way(s) != NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "another restore is under way; wait for it, or run 'ctl backup run --cancel'");
    if (request->stack[0] != '\0') {
        if (request->access != NULL || request->rehearsal)
            return err_set(
                e, ERR_INVALID,
                "--repository and --rehearsal apply to the whole cluster, not to a stack");
        if (own == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "this cluster has no backups; see 'ctl backup configure --help'");
        return 0;
    }
    if (has_service(s, "", false) && recovery_unfinished(s, request) == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "this cluster has services, and a whole cluster is restored only onto one "
                       "without services; use --stack or --volume, or a new cluster");
    if (own == NULL)
        return 0;
    if (strcmp(own->access->repository, request->access->repository) != 0)
        return err_set(
            e, ERR_PRECONDITION,
            "this cluster has another repository; run 'ctl backup configure --remove' first");
    if (own->rehearsal != request->rehearsal)
        return err_set(e, ERR_PRECONDITION, "this cluster is %s --rehearsal, or use a new cluster",
                       own->rehearsal ? "a rehearsal; add" : "no rehearsal; leave out");
    return 0;
}

void recovery_view(struct arena *a, const struct store *s,
                   const Skep__BackupRestoreRequest *request, struct catalog *c)
{
    const Skep__BackupRun *earlier = recovery_unfinished(s, request);

    if (backup_repository(s) != NULL && !backup_is_rehearsal(s) &&
        (request->access == NULL || earlier != NULL))
        catalog_view(a, c, backup_claim_of(a, s));
    else if (request->run_id[0] == '\0' && earlier != NULL)
        catalog_view_for(a, c, earlier->until_id);
    else
        catalog_view_for(a, c, request->run_id);
}

static int choose_backup(const struct store *s, struct recovery_source *source, struct err *e)
{
    const Skep__BackupRestoreRequest *request = source->request;
    const Skep__BackupRun *earlier = recovery_unfinished(s, request);
    const struct catalog *c = source->catalog;

    if (earlier == NULL || request->at != 0 || request->run_id[0] != '\0')
        return catalog_choose(c, request->run_id, request->at, &source->first, e);
    /* The newest backup may by now be one of the half recovered cluster. */
    if (earlier->until_id[0] != '\0' &&
        catalog_choose(c, earlier->until_id, 0, &source->first, e) == 0)
        return 0;
    const Skep__BackupSnapshot *state = recovery_import_step(earlier)->snapshot;

    source->first = c->snapshot_count;
    int rc = catalog_choose(c, "", state->taken_at, &source->first, e);

    /* A backup from before that state counts even if a wrong clock has dated it otherwise. */
    while (source->first > 0 && c->snapshots[source->first - 1]->sequence != 0 &&
           c->snapshots[source->first - 1]->sequence <= state->sequence)
        source->first--;
    return source->first < c->snapshot_count ? 0 : rc;
}

static bool may_have_stack(const struct catalog *c, const Skep__BackupSnapshot *state,
                           const Skep__BackupRestoreRequest *r)
{
    const struct catalog_backup *b = r->stack[0] != '\0' ? catalog_backup(c, state->run_id) : NULL;

    return b == NULL || b->manifest_id == NULL ||
           text_list_has(b->m.stacks, b->m.n_stacks, r->stack) ||
           (b->m.n_stacks == 0 && r->run_id[0] != '\0' && text_begins(state->run_id, r->run_id));
}

/* A repeated command looks for the run's newest backup, and those of a failed attempt soon expire.
 */
static void pass_over_backup(struct recovery_source *source)
{
    const struct catalog *c = source->catalog;

    for (size_t i = source->first; i < c->snapshot_count; i++) {
        if (strcmp(c->snapshots[i]->run_id, source->state->run_id) == 0)
            source->first = i + 1;
    }
}

int recovery_next_state(const struct store *s, struct recovery_source *source, struct err *e)
{
    const struct catalog *c = source->catalog;
    int rc = source->state == NULL ? choose_backup(s, source, e) : 0;
    size_t count = 0, read_count = 0;

    if (rc < 0)
        return rc;
    if (source->state != NULL && source->request->stack[0] == '\0') {
        pass_over_backup(source);
        count = read_count = source->tried_count;
    }
    for (size_t i = source->first; i < c->snapshot_count && read_count < STATES_TRIED_MAX; i++) {
        const Skep__BackupSnapshot *snapshot = c->snapshots[i];

        if (snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__STATE)
            continue;
        count++;
        if (may_have_stack(c, snapshot, source->request) && ++read_count > source->tried_count) {
            source->state = snapshot;
            source->tried_count = read_count;
            return 0;
        }
    }
    if (count == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "no backup up to that time has the cluster's state; see 'ctl backup ls'");
    if (source->request->stack[0] == '\0')
        return err_set(e, ERR_NOT_FOUND,
                       "the newest backups are of a recovery that had failed; give the ID of a "
                       "backup with --at");
    return err_set(e, ERR_NOT_FOUND,
                   "stack %.64s is not in the cluster, nor in any backup that was searched (%zu); "
                   "check its name, or choose a backup with --at",
                   source->request->stack, count);
}

static bool is_awaiting(const struct store *s, const Skep__BackupStep *step)
{
    for (size_t i = 0; i < step->n_service_ids; i++) {
        const Skep__Service *service = store_service(s, step->service_ids[i]);

        if (service != NULL && !import_awaits_start(service))
            return false;
    }
    return true;
}

bool recovery_is_failed_attempt(const struct store *s)
{
    const Skep__BackupRun *attempt = last_run(s, "");

    if (attempt == NULL || attempt->error[0] == '\0')
        return false;
    EACH_OBJECT (Skep__BackupRun, run, s, KIND(BACKUP_RUN)) {
        for (size_t i = 0; run->type >= SKEP__BACKUP_RUN__TYPE__RESTORE && i < run->n_steps; i++) {
            const Skep__BackupStep *step = run->steps[i];

            if (step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE
                    ? step->state == SKEP__BACKUP_STEP__STATE__DONE
                    : step->action == SKEP__BACKUP_STEP__ACTION__FETCH &&
                          step->snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__IMAGE &&
                          !is_awaiting(s, step))
                return false;
        }
    }
    /* The run of an interrupted import is older than the services that it has created. */
    bool was_interrupted = recovery_import_step(attempt)->state != SKEP__BACKUP_STEP__STATE__DONE;

    EACH_OBJECT (Skep__Service, service, s, KIND(SERVICE)) {
        if (was_interrupted ? !import_awaits_start(service)
                            : service->meta->spec_version > attempt->meta->version)
            return false;
    }
    return has_service(s, "", true);
}

/* The repeated command reads these backups again, and so does a recovery that passes over a failed
 * attempt. An older state may not know the data for which a service waits. */
static void keep_sources(struct arena *a, const struct store *s, Skep__BackupJob *job)
{
    EACH_OBJECT (Skep__BackupRun, run, s, KIND(BACKUP_RUN)) {
        const Skep__BackupStep *step = recovery_import_step(run);
        const char *stack = step != NULL ? step->snapshot->item->stack : NULL;

        if (stack == NULL || run->error[0] == '\0' || run != last_run(s, stack) ||
            !has_service(s, stack, true))
            continue;
        restore_list_add(a, &job->paths, &job->n_paths, step->snapshot->run_id);
        if (run->until_id[0] != '\0')
            restore_list_add(a, &job->paths, &job->n_paths, run->until_id);
    }
}

void recovery_prepare_job(struct arena *a, const struct store *s, Skep__BackupJob *job)
{
    if (job->step->action == SKEP__BACKUP_STEP__ACTION__COMPLETE)
        backups_describe(a, s, job, !recovery_is_failed_attempt(s));
    if (job->step->action == SKEP__BACKUP_STEP__ACTION__PRUNE)
        keep_sources(a, s, job);
}

bool recovery_state_fits(const struct store *former, const struct recovery_source *source)
{
    const char *stack = source->request->stack, *run_id = source->request->run_id;
    /* A removed stack's state can be far older than the backup that the request names. */
    const bool is_named =
        run_id[0] != '\0' && (stack[0] == '\0' || text_begins(source->state->run_id, run_id));

    if (stack[0] != '\0' && !has_service(former, stack, false))
        return false;
    return is_named || !recovery_is_failed_attempt(former);
}
