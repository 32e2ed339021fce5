/* Takes a backup through PREPARE, its UPLOADs, COMPLETE and PRUNE, and a check through PREPARE,
 * CHECK and VERIFY. Each pass continues at the first stored step that is open; states.h lists the
 * transitions of a step. The run ends when no step is open, when one other than an upload has
 * failed, when it is cancelled, and when the repository is removed. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/model/bind_rules.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/volume_mark.h"
#include "managerd/backups/core/internal.h"
#include "managerd/model/lag.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/mirrors.h"

#define PATIENCE_NS (BACKUP_WAIT_TIMEOUT_MS * TEXT_NS_PER_MS)

/* Whether an item can be uploaded now. If not, it says why, and how long the step waits. */
struct readiness {
    enum { READY, BLOCKED } state;
    const char *text;
    int64_t timeout_ns;
};

/* What becomes of an open step other than an upload. */
struct decision {
    enum { PROCEED, SKIP_SILENTLY, SKIP_AND_EXPLAIN } action;
    const char *text; /* for SKIP_AND_EXPLAIN */
};

struct outcome {
    enum run_state state;
    const char *error; /* for RUN_FAILED */
};

static void begin(const struct backup_pass *p, Skep__BackupStep *step)
{
    backup_step_enter_because(step, STEP_RUNNING, "");
    step->started_at = p->env->wall_ns;
}

static bool is_upload(const Skep__BackupStep *step, enum step_state state)
{
    return step->action == ACTION(UPLOAD) && backup_step_state(step) == state;
}

static const struct backup_item *item_of(const struct backup_pass *p, const Skep__BackupStep *step)
{
    return backup_items_get(&p->all, step->snapshot->item->path);
}

/* ---- uploads ---- */

static bool is_being_restored(const struct backup_pass *p, const Skep__BackupItem *item)
{
    const Skep__BackupRun *restore = restore_under_way(p->env->store);

    if (item->type != ITEM(FOLDER))
        return item->type == ITEM(VOLUME) && restore_holds_volume(p->env->store, item->name);
    for (size_t i = 0; restore != NULL && i < restore->n_steps; i++) {
        const Skep__BackupSnapshot *other = restore->steps[i]->snapshot;

        if (other != NULL && (bind_path_below(item->name, other->item->name) != NULL ||
                              bind_path_below(other->item->name, item->name) != NULL))
            return true;
    }
    return false;
}

/* A snapshot of such data would be the newest one, which the next restore takes. */
static bool is_half_restored(const struct store *s, const struct backup_item *it)
{
    for (size_t i = 0; it->item->type != ITEM(IMAGE) && i < it->service_count; i++) {
        const Skep__Service *service = store_service(s, it->service_ids[i]);

        /* An empty folder may stand in for one that no backup has, until the service is started. */
        if (restore_has_left_stopped(s, service) ||
            ((it->record == NULL || it->record->succeeded_at == 0) &&
             restore_lacks_folder(s, service, it->item->name)))
            return true;
    }
    return false;
}

static bool is_changing_sides(const struct store *s, const Skep__Volume *v)
{
    return v->mirror_id[0] != '\0' && mirrors_host(s, mirrors_get(s, v->mirror_id)) == NULL;
}

static struct readiness blocked(const char *text, int64_t timeout_ns)
{
    return (struct readiness){ BLOCKED, text, timeout_ns };
}

static struct readiness readiness_of(const struct backup_pass *p, const struct backup_item *it)
{
    const Skep__Node *node = store_node(p->env->store, it->node_id);
    const Skep__Volume *v = it->volume;

    if (it->item->type == ITEM(STATE))
        return (struct readiness){ .state = READY };
    if (it->node_id[0] == '\0' && it->item->type == ITEM(DUMP))
        return blocked("the service has no running task for its dump", PATIENCE_NS);
    if (it->node_id[0] == '\0')
        return blocked("the nodes that keep it are down or too old for backups", PATIENCE_NS);
    if (backup_node_state(node) != BACKUP_NODE_USABLE)
        return blocked(backup_node_blocker(p->arena, node),
                       node == NULL || node_is_ready(node) ? 0 : PATIENCE_NS);
    if (is_being_restored(p, it->item))
        return blocked("it is being restored", HOUR_NS);
    if (is_half_restored(p->env->store, it))
        return blocked("it is not completely restored; run the restore again", 0);
    if (v != NULL && (volume_holds_tasks(v) || is_changing_sides(p->env->store, v)))
        return blocked("it is being moved", HOUR_NS);
    if (v != NULL && volume_is_missing(v))
        return blocked(
            arena_printf(p->arena, "it %s %s", volume_loss_text(v->loss), v->holder->hostname), 0);
    return (struct readiness){ .state = READY };
}

/* Tells whether the volume is leaving its disk for another one of the same node. */
static bool is_changing_disks(const Skep__Volume *v)
{
    return volume_holds_tasks(v) && v->operation->aside_id[0] != '\0';
}

/* A node sets data aside when it has moved or is restored, so an upload may have read only a part
 * of it. This comes before the results, because such an upload may well succeed. */
static void repeat_displaced(struct backup_pass *p, Skep__BackupStep *step)
{
    const struct backup_item *it = item_of(p, step);

    if (it == NULL)
        backup_interrupt(p, step, STEP_SKIPPED, "");
    else if (is_being_restored(p, it->item) ||
             (it->volume != NULL &&
              (strcmp(it->node_id, step->node_id) != 0 || volume_is_missing(it->volume) ||
               is_changing_sides(p->env->store, it->volume) || is_changing_disks(it->volume))))
        backup_repeat_group(p, step->group);
}

static bool has_waited(const struct core_env *env, int64_t since_ns, int64_t wait_ns)
{
    int64_t since_ms = (int64_t)env->now_ms - llabs(env->wall_ns - since_ns) / TEXT_NS_PER_MS;
    uint64_t wait_ms = (uint64_t)(wait_ns / TEXT_NS_PER_MS);

    return lag_due_ms(env->lag, since_ms, wait_ms, env->now_ms) <= env->now_ms;
}

char *backup_item_source(struct arena *a, const struct store *s, const struct backup_item *it,
                         int64_t *sent_at)
{
    uint64_t sum = 0;

    *sent_at = it->volume != NULL ? it->volume->sent_at : 0;
    if (it->item->type != ITEM(DUMP))
        return it->volume != NULL ? volume_backup_source(it->volume) : (char *)"";
    const Skep__Task *t = backup_running_task(s, it->service_ids[0], it->node_id);
    const struct volume_uses uses =
        t != NULL ? volume_uses_of_task(a, s, t) : (struct volume_uses){ 0 };
    const Skep__Service *service = store_service(s, it->service_ids[0]);

    /* Any replica may make the dump. */
    if (!service_has_one_replica(service->spec))
        return (char *)"";
    for (const struct volume_use *use = uses.items; use < uses.items + uses.count; use++) {
        const Skep__Volume *v = volume_on_node(s, use->name, it->node_id);

        if (!use->writes || use->anonymous || volume_use_is_cache(service, use))
            continue;
        if (v == NULL || volume_backup_source(v)[0] == '\0')
            return (char *)"";
        sum += hash_str(volume_backup_source(v), 0);
        *sent_at = MAX(*sent_at, v->sent_at);
    }
    return sum != 0 ? arena_printf(a, "%016" PRIx64, sum) : (char *)"";
}

/* Points an upload that has not begun at where its item is now, and blocks or unblocks it. While it
 * is blocked, started_at tells since when. */
static void locate(struct backup_pass *p, Skep__BackupStep *step)
{
    const struct backup_item *it = item_of(p, step);
    const enum step_state state = backup_step_state(step);

    ASSERT(state == STEP_WAITING || state == STEP_BLOCKED);
    if (it == NULL || it->stopped) {
        backup_interrupt(p, step, STEP_SKIPPED, it != NULL ? "the service is stopped" : "");
        return;
    }
    const struct readiness readiness = readiness_of(p, it);

    step->snapshot->item = it->item;
    if (step->snapshot->sequence != 0)
        step->snapshot->source =
            backup_item_source(p->arena, p->env->store, it, &step->snapshot->sent_at);
    step->node_id = (char *)it->node_id;
    step->volume_id = it->volume != NULL ? it->volume->id : (char *)"";
    step->service_ids = it->service_ids;
    step->n_service_ids = it->service_count;
    switch (readiness.state) {
    case READY:
        if (state == STEP_BLOCKED)
            backup_step_enter_because(step, STEP_WAITING, "");
        break;
    case BLOCKED:
        if (state == STEP_WAITING)
            step->started_at = p->env->wall_ns;
        backup_step_enter_because(step, STEP_BLOCKED, readiness.text);
        if (has_waited(p->env, step->started_at, readiness.timeout_ns))
            backup_step_enter(step, STEP_FAILED);
        break;
    }
}

static bool is_uploading(const Skep__BackupRun *run, const char *node_id)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (is_upload(run->steps[i], STEP_RUNNING) && strcmp(run->steps[i]->node_id, node_id) == 0)
            return true;
    }
    return false;
}

/* A failover may have spread the group over several nodes since the run began. */
static void begin_group(struct backup_pass *p, Skep__BackupStep *first)
{
    ASSERT(is_upload(first, STEP_WAITING));
    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];

        if (strcmp(step->group, first->group) == 0 &&
            (is_upload(step, STEP_BLOCKED) ||
             (is_upload(step, STEP_WAITING) && is_uploading(p->run, step->node_id))))
            return;
    }
    for (size_t i = 0; i < p->run->n_steps; i++) {
        Skep__BackupStep *step = p->run->steps[i];

        if (!is_upload(step, STEP_WAITING) || strcmp(step->group, first->group) != 0)
            continue;
        /* A restore that comes between now and the manifest has not brought this data. */
        const Skep__BackupSnapshot *last =
            backup_last_restored(p->arena, p->env->store, step, NULL);

        step->snapshot->restore_id = last != NULL ? last->restore_id : (char *)"";
        begin(p, step);
    }
}

/* A restore would combine the new snapshots of a group with the former one of its failed item. */
static void fail_rest_of_group(struct backup_pass *p, Skep__BackupStep *failed)
{
    const struct backup_item *it = item_of(p, failed);

    if (it == NULL || it->record->succeeded_at == 0)
        return;
    for (size_t i = 0; i < p->run->n_steps; i++) {
        Skep__BackupStep *step = p->run->steps[i];

        if ((is_upload(step, STEP_DONE) || is_upload(step, STEP_WAITING) ||
             is_upload(step, STEP_BLOCKED)) &&
            strcmp(step->group, failed->group) == 0)
            backup_interrupt(p, step, STEP_FAILED,
                             arena_printf(p->arena, "it is backed up together with %s: %s",
                                          failed->snapshot->item->name, failed->error));
    }
}

static void each_upload(struct backup_pass *p, enum step_state state,
                        void (*visit)(struct backup_pass *p, Skep__BackupStep *step))
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        if (is_upload(p->run->steps[i], state))
            visit(p, p->run->steps[i]);
    }
}

static void advance_uploads(struct backup_pass *p)
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        Skep__BackupStep *step = p->run->steps[i];

        if (is_upload(step, STEP_WAITING) || is_upload(step, STEP_BLOCKED))
            locate(p, step);
    }
    each_upload(p, STEP_FAILED, fail_rest_of_group);
    each_upload(p, STEP_WAITING, begin_group);
}

/* ---- the other steps ---- */

static bool has_uploaded(const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (is_upload(run->steps[i], STEP_DONE))
            return true;
    }
    return false;
}

/* A host that is cut off may go on uploading after its lock was removed. A prune would delete data
 * that its index then lists, and later backups would rely on that data. */
static bool may_have_unlocked_upload(const struct backup_pass *p)
{
    char **hosts;

    return backup_interrupted_hosts(p->arena, p->env->store, p->run, &hosts) > 0;
}

static struct decision decide(const struct backup_pass *p, const Skep__BackupStep *step)
{
    if (step->action != ACTION(COMPLETE) && step->action != ACTION(PRUNE))
        return (struct decision){ .action = PROCEED };
    if (!has_uploaded(p->run))
        return (struct decision){ .action = SKIP_SILENTLY };
    if (step->action == ACTION(COMPLETE))
        return (struct decision){ .action = PROCEED };
    if (strcmp(p->repository->keep, BACKUP_KEEP_ALL) == 0 || p->all.truncated)
        return (struct decision){ .action = SKIP_SILENTLY };
    /* An operator waits for a manual run, and may be about to need the older backups. */
    if (!p->run->scheduled && strcmp(p->repository->schedule, BACKUP_SCHEDULE_OFF) != 0)
        return (struct decision){ .action = SKIP_SILENTLY };
    if (p->repository->check_error[0] != '\0')
        return (struct decision){ SKIP_AND_EXPLAIN,
                                  "no backup is removed until 'ctl backup check' succeeds" };
    if (step->started_at == 0 && may_have_unlocked_upload(p))
        return (struct decision){ SKIP_AND_EXPLAIN, "an interrupted host may still be uploading" };
    if (restore_under_way(p->env->store) != NULL)
        return (struct decision){ SKIP_AND_EXPLAIN, "a restore is under way" };
    return (struct decision){ .action = PROCEED };
}

static void advance_step(struct backup_pass *p, Skep__BackupStep *step)
{
    ASSERT(backup_step_is_open(step));
    if (step->action == ACTION(UPLOAD)) {
        advance_uploads(p);
        return;
    }
    const struct decision decision = decide(p, step);

    switch (decision.action) {
    case SKIP_SILENTLY:
        backup_interrupt(p, step, STEP_SKIPPED, "");
        break;
    case SKIP_AND_EXPLAIN:
        backup_interrupt(p, step, STEP_SKIPPED, decision.text);
        break;
    case PROCEED:
        /* The step waits for the end of a restore, because its exclusive lock would be in the way.
         */
        if (backup_step_state(step) == STEP_WAITING && restore_under_way(p->env->store) == NULL)
            begin(p, step);
        break;
    }
}

/* ---- the run ---- */

static struct outcome failure(const char *error)
{
    return (struct outcome){ RUN_FAILED, error };
}

/* Judges a run that has been through all its steps. */
static struct outcome final_outcome(const struct backup_pass *p)
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];

        if (backup_step_state(step) == STEP_FAILED && step->snapshot != NULL)
            return failure(arena_printf(p->arena, "cannot back up %s: %s",
                                        step->snapshot->item->name, step->error));
    }
    if (p->all.truncated && p->run->type == RUN(BACKUP))
        return failure(
            arena_printf(p->arena,
                         "only %zu of the volumes, folders, dumps and images fit into a backup; "
                         "leave some out with --backup-schedule off",
                         p->all.count));
    return (struct outcome){ .state = RUN_SUCCEEDED };
}

static struct outcome advance_steps(struct backup_pass *p)
{
    if (p->repository == NULL)
        return failure("the repository was removed");
    each_upload(p, STEP_RUNNING, repeat_displaced);
    backup_take_results(p);
    if (p->run->cancelled)
        return failure("the run was cancelled");
    for (size_t i = 0; i < p->run->n_steps; i++) {
        Skep__BackupStep *step = p->run->steps[i];

        if (step->action == ACTION(COMPLETE) && backup_step_state(step) == STEP_WAITING)
            each_upload(p, STEP_FAILED, fail_rest_of_group);
        if (backup_step_is_open(step))
            advance_step(p, step);
        switch (backup_step_state(step)) {
        case STEP_WAITING:
        case STEP_BLOCKED:
        case STEP_RUNNING:
            return (struct outcome){ .state = RUN_UNDER_WAY };
        case STEP_FAILED:
            if (step->action == ACTION(VERIFY))
                return failure(arena_printf(p->arena, "cannot verify %s: %s",
                                            step->snapshot->item->name, step->error));
            if (step->action != ACTION(UPLOAD))
                return failure(step->error);
            break;
        case STEP_DONE:
        case STEP_SKIPPED:
            break;
        }
    }
    return final_outcome(p);
}

static void end_run(struct backup_pass *p, const char *error)
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        if (backup_step_is_open(p->run->steps[i]))
            backup_interrupt(p, p->run->steps[i], STEP_SKIPPED, "");
    }
    p->run->error = (char *)error;
    p->run->ended_at = p->env->wall_ns;
    if (p->repository != NULL)
        backup_records_end(p);
}

void backup_advance(struct backup_pass *p)
{
    ASSERT(backup_run_state(p->run) == RUN_UNDER_WAY);
    const struct outcome outcome = advance_steps(p);

    switch (outcome.state) {
    case RUN_UNDER_WAY:
        break;
    case RUN_SUCCEEDED:
        end_run(p, "");
        break;
    case RUN_FAILED:
        end_run(p, outcome.error);
        break;
    }
}
