#include "managerd/backups/core/import/recovery.h"

#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "common/text_list.h"
#include "managerd/backups/core/import/internal.h"

struct recovery {
    struct arena arena;
    ProtobufCMessage **changes; /* as in struct import; the last one is the run */
    size_t change_count, filled_count;
};

/* ---- the run ---- */

static Skep__BackupStep *new_import_step(struct import *im, Skep__BackupStep__State state)
{
    Skep__BackupStep *step = MESSAGE_NEW(im->arena, backup_step);

    step->action = SKEP__BACKUP_STEP__ACTION__PREPARE;
    step->state = state;
    step->snapshot = import_copy(im, im->source->state);
    step->snapshot->item->stack = (char *)im->stack;
    step->snapshot->taken_at = im->range.snapshots[0]->taken_at;
    return step;
}

static void put_interrupted_run(struct import *im, char *id)
{
    Skep__BackupRun run = SKEP__BACKUP_RUN__INIT;
    Skep__BackupStep *step = new_import_step(im, SKEP__BACKUP_STEP__STATE__FAILED);

    step->error = (char *)"the import of the former state was interrupted; repeat the command";
    run.id = id;
    run.type = SKEP__BACKUP_RUN__TYPE__RECOVERY;
    run.steps = &step;
    run.n_steps = 1;
    run.started_at = im->env->wall_ns;
    run.ended_at = im->env->wall_ns;
    run.error = step->error;
    run.until_id = im->range.snapshots[0]->run_id;
    import_put(im, &run);
}

/* The former cluster may itself have been recovered only in part. */
static bool was_meant_to_run(const struct import *im, const Skep__Service *former)
{
    EACH_OBJECT (Skep__BackupRun, run, im->former, KIND(BACKUP_RUN)) {
        for (size_t i = 0; import_awaits_start(former) && i < run->n_steps; i++) {
            const Skep__BackupStep *step = run->steps[i];

            if (step->action == SKEP__BACKUP_STEP__ACTION__START &&
                text_list_has(step->service_ids, step->n_service_ids, former->id))
                return true;
        }
    }
    return former->run_state == SKEP__RUN_STATE__RUN_ACTIVE;
}

static void choose_starts(struct import *im, struct restore_plan *plan)
{
    const size_t earlier_count = im->only_data ? im->earlier->n_steps : 0;

    plan->start_ids = arena_array(im->arena, im->service_count + earlier_count + 1, sizeof(char *));
    /* The earlier run may have read another state. Only that run knows a service that this state
     * lacks, or has from before `down` and `up`. */
    for (size_t i = 0; i < earlier_count; i++) {
        const Skep__BackupStep *step = im->earlier->steps[i];
        const Skep__Service *present = step->action == SKEP__BACKUP_STEP__ACTION__START
                                           ? store_service(im->trial, step->service_ids[0])
                                           : NULL;

        if (present == NULL || !import_awaits_start(present) ||
            store_service(im->former, present->id) != NULL)
            continue;
        import_await_earlier_items(im, present->id);
        plan->start_ids[plan->start_count++] = present->id;
    }
    for (size_t i = 0; i < im->service_count; i++) {
        const struct import_service *s = &im->services[i];
        const Skep__Service *present = store_service(im->trial, s->former->id);

        if (present == NULL || !import_awaits_start(present))
            continue;
        if (im->only_data)
            import_await_earlier_items(im, present->id);
        if (!was_meant_to_run(im, s->former))
            import_note(im, "service %s stays stopped, as it was at the time of the backup",
                        s->spec->annotations->name);
        else
            plan->start_ids[plan->start_count++] = present->id;
    }
}

/* After a dry run the services do not exist, so the client cannot look their names up. */
static void name_services(struct import *im, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        Skep__BackupStep *step = run->steps[i];

        if (step->snapshot != NULL || step->n_service_ids == 0)
            continue;
        const char *id = step->service_ids[0];
        const struct store *s = store_service(im->former, id) != NULL ? im->former : im->trial;

        step->snapshot = MESSAGE_NEW(im->arena, backup_snapshot);
        step->snapshot->item = MESSAGE_NEW(im->arena, backup_item);
        step->snapshot->item->service =
            arena_strdup(im->arena, object_name(&store_service(s, id)->base));
    }
}

static void put_run(struct import *im, char *id)
{
    struct restore_plan plan = { .type = SKEP__BACKUP_RUN__TYPE__RECOVERY,
                                 .parts = im->parts,
                                 .part_count = im->part_count };

    choose_starts(im, &plan);
    Skep__BackupRun *run = restore_new_run(im->env, im->arena, &plan);
    Skep__BackupStep **steps =
        arena_array(im->arena, run->n_steps + im->failure_count + 1, sizeof(Skep__BackupStep *));

    steps[0] = new_import_step(im, SKEP__BACKUP_STEP__STATE__DONE);
    for (size_t i = 0; i < run->n_steps; i++)
        steps[i + 1] = run->steps[i];
    run->steps = steps;
    run->n_steps++;
    for (size_t i = 0; i < im->failure_count; i++)
        steps[run->n_steps++] = im->failures[i];
    run->id = id;
    run->until_id = im->range.snapshots[0]->run_id;
    run->meta = MESSAGE_NEW(im->arena, meta);
    run->misfit = im->misfit;
    run->notes = im->notes;
    run->n_notes = im->note_count;
    if (im->source->request->dry_run)
        name_services(im, run);
    im->only_data = false; /* the run is stored in any case */
    import_put(im, run);
}

/* ---- planning ---- */

static void import_all(struct import *im)
{
    struct id run_id = id_from_prng(im->env->prng);
    char time[TEXT_TIME_MAX];

    import_note(
        im, "the services and their settings are those of backup %.12s, taken at %s",
        im->source->state->run_id,
        text_format_time(time, im->source->state->taken_at / TEXT_NS_PER_S * TEXT_NS_PER_S));
    const char *clock = catalog_clock_note(im->arena, im->source->catalog);

    if (clock != NULL)
        import_note(im, "%.*s", (int)strlen(clock) - 1, clock);
    im->rc = import_map_hosts(im);
    if (im->rc < 0)
        return;
    put_interrupted_run(im, run_id.s);
    if (import_is_whole(im))
        import_node_labels(im);
    /* A rehearsal has to be known as one before it has routes. Any other cluster gets the
     * repository last, so that it never backs up half of a state. */
    if (im->source->request->rehearsal) {
        import_repository(im);
        import_note(im,
                    "this rehearsal writes no backup, orders no certificate and sends no message, "
                    "but its services can reach the same outside systems as the real ones");
    }
    import_choose_services(im);
    import_objects(im);
    import_folders(im);
    import_review(im);
    import_repository(im);
    put_run(im, run_id.s);
}

static struct store *copy_store(const struct store *s)
{
    struct store_snapshot *snapshot = store_snapshot_take(s);
    struct store *copy = store_from_snapshot(snapshot);

    store_snapshot_free(snapshot);
    store_skip_stack_histories(copy);
    return copy;
}

int recovery_new(const struct core_env *env, const struct recovery_source *source,
                 const struct store *former, struct recovery **ret, struct err *e)
{
    const Skep__BackupRun *earlier = recovery_unfinished(env->store, source->request);
    int rc = recovery_check(env->store, source->request, e);

    if (rc < 0)
        return rc;
    if (store_count(former, KIND(BACKUP_REPOSITORY)) == 0 || store_count(former, KIND(NODE)) == 0)
        return err_set(e, ERR_INVALID,
                       "the state in this backup is incomplete; choose another with --at");
    struct recovery *r = xcalloc(1, sizeof(*r));
    struct import im = {
        .env = env,
        .source = source,
        .former = former,
        .stack = source->request->stack,
        .arena = &r->arena,
        .trial = copy_store(env->store),
        .range = { source->catalog->snapshots + source->first,
                   source->catalog->snapshot_count - source->first },
        .items = backup_items_find_former(&r->arena, former),
        .earlier = earlier,
        .only_data = earlier != NULL &&
                     recovery_import_step(earlier)->state == SKEP__BACKUP_STEP__STATE__DONE,
        .e = e,
    };

    import_all(&im);
    r->changes = im.changes;
    r->change_count = im.change_count;
    store_free(im.trial);
    free(im.parts);
    free(im.failures);
    free(im.notes);
    if (im.rc < 0) {
        recovery_free(r);
        return im.rc;
    }
    *ret = r;
    return 0;
}

void recovery_free(struct recovery *r)
{
    if (r == NULL)
        return;
    free(r->changes);
    arena_deinit(&r->arena);
    free(r);
}

const Skep__BackupRun *recovery_run(const struct recovery *r)
{
    return (const Skep__BackupRun *)r->changes[r->change_count - 1];
}

Skep__BackupRepository *recovery_repository(const struct recovery *r)
{
    for (size_t i = 0; i < r->change_count; i++) {
        if (object_kind(r->changes[i]) == KIND(BACKUP_REPOSITORY))
            return (Skep__BackupRepository *)r->changes[i];
    }
    return NULL;
}

void recovery_add_note(struct recovery *r, const char *note)
{
    Skep__BackupRun *run = (Skep__BackupRun *)r->changes[r->change_count - 1];

    LIST_ADD(&r->arena, run->n_notes, run->notes, arena_strdup(&r->arena, note));
}

/* ---- transactions ---- */

bool recovery_fill(struct recovery *r, const struct store *s, struct store_tx *tx)
{
    for (; r->filled_count < r->change_count && !store_tx_full(tx); r->filled_count++) {
        ProtobufCMessage *object = r->changes[r->filled_count];
        const Skep__Meta *meta = object_meta(object);

        if (r->filled_count + 1 == r->change_count && store_tx_action_count(tx) > 0)
            return false;
        /* The version of a task's spec is known only when its service is stored. */
        if (object_kind(object) == KIND(TASK)) {
            Skep__Task *task = (Skep__Task *)object;
            const Skep__Service *service = store_service(s, task->service_id);

            if (service == NULL && store_tx_action_count(tx) > 0)
                return false;
            if (service == NULL)
                continue;
            task->spec_version = service->meta->spec_version;
        }
        if (meta != NULL)
            store_tx_update(tx, object, meta->version, 0);
        else
            store_tx_create(tx, object);
    }
    return r->filled_count == r->change_count;
}
