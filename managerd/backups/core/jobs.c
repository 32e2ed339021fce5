/* Derives the nodes' jobs from the stored steps, and keeps what the nodes report. */
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/message.h"
#include "common/model/node.h"
#include "common/text.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/backups/core/internal.h"
#include "managerd/model/lag.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/store/each.h"

enum {
    ERROR_BYTES_MAX = 400,
    ASIDE_BYTES_MAX = 1024,
    /* Only the node knows whether it has replaced the data, so it gets the time for a reboot,
     * unless an operator cancels the run. */
    ACTIVATE_PATIENCE_MS = 10 * 60 * 1000,
};

enum backup_node_state backup_node_state(const Skep__Node *node)
{
    if (node == NULL)
        return BACKUP_NODE_REMOVED;
    if (node_is_down(node))
        return BACKUP_NODE_DOWN;
    return level_of_node(node) < LEVEL_5 ? BACKUP_NODE_TOO_OLD : BACKUP_NODE_USABLE;
}

const char *backup_node_blocker(struct arena *a, const Skep__Node *node)
{
    switch (backup_node_state(node)) {
    case BACKUP_NODE_REMOVED:
        return "its node was removed";
    case BACKUP_NODE_DOWN:
        return arena_printf(a, "node %s is down", object_name(&node->base));
    case BACKUP_NODE_TOO_OLD:
        return arena_printf(a, "the agent of node %s is too old for backups; upgrade it",
                            object_name(&node->base));
    case BACKUP_NODE_USABLE:
        break;
    }
    UNREACHABLE();
}

/* ---- the table ---- */

static bool has_job(const Skep__BackupRun *run, const Skep__BackupStep *step)
{
    return backup_run_state(run) == RUN_UNDER_WAY && backup_step_state(step) == STEP_RUNNING &&
           step->action != ACTION(STOP) && step->action != ACTION(START) &&
           step->action != ACTION(AWAIT) && step->action != ACTION(REMOVE);
}

/* Every leader computes the same id, so an election interrupts no node. */
static struct id job_id(const Skep__BackupRun *run, size_t index)
{
    struct prng prng;

    prng_init(&prng, hash_str(run->id, (uint64_t)index << 32 | run->steps[index]->attempts));
    return id_from_prng(&prng);
}

struct listed_job *backup_job_of(const struct backups_core *b, const Skep__BackupRun *run,
                                 size_t index)
{
    struct listed_job *job = NULL;

    if (!has_job(run, run->steps[index]))
        return NULL;
    struct id id = job_id(run, index);

    HASH_FIND_STR(b->jobs, id.s, job);
    return job;
}

static void note_change(struct backups_core *b, const struct id *node)
{
    if (node->s[0] == '\0')
        return;
    b->changed = xrealloc(b->changed, (b->changed_count + 1) * sizeof(*b->changed));
    b->changed[b->changed_count++] = *node;
}

bool backups_core_next_changed(struct backups_core *b, struct id *ret_node)
{
    if (b->changed_count == 0)
        return false;
    *ret_node = b->changed[--b->changed_count];
    return true;
}

static void end_job(struct listed_job *job, const Skep__BackupJobStatus *status)
{
    ASSERT(job->state == LISTED_RUNNING);
    ASSERT(status->state == STATE(DONE) || status->state == STATE(FAILED));
    job->state = LISTED_ENDED;
    job->status = (Skep__BackupJobStatus *)message_clone(&status->base);
}

static void watch_node(struct listed_job *job, const struct core_env *env,
                       const Skep__BackupRun *run, const Skep__BackupStep *step)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Node *node = store_node(env->store, step->node_id);
    bool runs_on_leader = step->node_id[0] == '\0';
    uint64_t patience_ms = step->action == ACTION(ACTIVATE) && !run->cancelled
                               ? ACTIVATE_PATIENCE_MS
                               : BACKUP_WAIT_TIMEOUT_MS;
    Skep__BackupJobStatus lost = SKEP__BACKUP_JOB_STATUS__INIT;

    if (runs_on_leader || backup_node_state(node) == BACKUP_NODE_USABLE) {
        job->running_ms = env->now_ms;
    } else if (node == NULL || env->now_ms >= lag_due_ms(env->lag, (int64_t)job->running_ms,
                                                         patience_ms, env->now_ms)) {
        lost.state = STATE(FAILED);
        lost.error = (char *)backup_node_blocker(&a, node);
        end_job(job, &lost);
    }
}

static void drop_unwanted(struct backups_core *b)
{
    struct listed_job *job = b->jobs;

    HASH_CLEAR(hh, b->jobs);
    while (job != NULL) {
        struct listed_job *next = job->hh.next;

        if (job->wanted) {
            job->wanted = false;
            HASH_ADD_STR(b->jobs, id.s, job);
        } else {
            note_change(b, &job->node);
            free(job->status);
            free(job);
        }
        job = next;
    }
}

void backup_jobs_follow(struct backups_core *b, const struct core_env *env)
{
    EACH_OBJECT (Skep__BackupRun, run, env->store, SKEP__KIND__KIND_BACKUP_RUN) {
        for (size_t i = 0; i < run->n_steps; i++) {
            if (!has_job(run, run->steps[i]))
                continue;
            struct listed_job *job = backup_job_of(b, run, i);

            if (job == NULL) {
                job = xcalloc(1, sizeof(*job));
                job->id = job_id(run, i);
                (void)snprintf(job->node.s, sizeof(job->node.s), "%s", run->steps[i]->node_id);
                job->running_ms = env->now_ms;
                HASH_ADD_STR(b->jobs, id.s, job);
                note_change(b, &job->node);
            }
            job->wanted = true;
            if (job->state == LISTED_RUNNING)
                watch_node(job, env, run, run->steps[i]);
        }
    }
    drop_unwanted(b);
}

void backup_jobs_clear(struct backups_core *b)
{
    drop_unwanted(b);
    free(TAKE_PTR(b->changed));
    b->changed_count = 0;
}

bool backups_core_report(struct backups_core *b, const char *node_id,
                         const Skep__BackupJobStatus *status)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__BackupJobStatus clean = *status;
    struct listed_job *job = NULL;

    HASH_FIND_STR(b->jobs, status->id, job);
    if (job == NULL || strcmp(job->node.s, node_id) != 0)
        return false;
    if (job->state == LISTED_ENDED && job->status->n_snapshots > 0)
        job->redone |= status->n_snapshots == 0 ||
                       strcmp(status->snapshots[0]->id, job->status->snapshots[0]->id) != 0;
    if (job->state != LISTED_RUNNING ||
        (status->state != STATE(DONE) && status->state != STATE(FAILED)))
        return false;
    clean.error = utf8_clean_head(&a, status->error, ERROR_BYTES_MAX);
    clean.aside = utf8_clean_head(&a, status->aside, ASIDE_BYTES_MAX);
    if (clean.state == STATE(FAILED) && clean.error[0] == '\0')
        clean.error = (char *)"the node gave no reason";
    end_job(job, &clean);
    b->due = true;
    return true;
}

/* ---- what a job contains ---- */

/* Returns the command that an upload runs in a task of its node, or "". */
static const char *command_for(const struct store *s, const Skep__BackupStep *step,
                               const Skep__Task *t)
{
    const Skep__Service *service = store_service(s, t->service_id);

    if (!backup_task_runs(t) || t->status->container == NULL || service == NULL ||
        service->spec->backup == NULL ||
        !text_list_has(step->service_ids, step->n_service_ids, service->id))
        return "";
    if (step->snapshot->item->type != ITEM(DUMP))
        return restore_task_uses(s, t, step->snapshot->item) ? service->spec->backup->before : "";
    return t == backup_running_task(s, service->id, t->node_id) ? service->spec->backup->dump : "";
}

static void add_commands(struct arena *a, const struct store *s, Skep__BackupJob *job)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, job->step->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const char *text = command_for(s, job->step, t);

        if (text[0] == '\0')
            continue;
        Skep__KeyValue *command = MESSAGE_NEW(a, key_value);

        command->key = t->status->container->container_id;
        command->value = (char *)text;
        LIST_ADD(a, job->n_commands, job->commands, command);
    }
}

/* Agents look for a snapshot's files at its item's path. */
static Skep__BackupStep *at_stored_path(struct arena *a, const Skep__BackupStep *stored)
{
    Skep__BackupStep *step = (Skep__BackupStep *)message_clone_arena(a, &stored->base);

    step->snapshot->item->path = step->snapshot->stored_path;
    return step;
}

static void fill_for_node(struct arena *a, const struct store *s, const Skep__BackupRun *run,
                          Skep__BackupJob *job)
{
    const Skep__BackupRepository *repository = backup_repository(s);
    const Skep__Volume *v = store_volume(s, job->step->volume_id);

    job->access = run->access;
    if (job->access == NULL) {
        job->access = arena_dup(a, repository->access, sizeof(*job->access));
        job->access->password = repository->node_password;
        job->access->key_id = repository->node_key_id;
    }
    if (job->step->snapshot->stored_path[0] != '\0')
        job->step = at_stored_path(a, job->step);
    if (v != NULL)
        job->expected = volume_expected(a, v);
    const Skep__Mirror *m = v != NULL ? mirrors_get(s, v->mirror_id) : NULL;

    /* A host that the mirror has just left must not use its own disk instead. */
    if (v != NULL && job->step->action != ACTION(VERIFY) &&
        (strcmp(v->holder->node_id, job->step->node_id) == 0 ||
         (m != NULL && !mirrors_is_lost(s, m))))
        job->mirror_id = v->mirror_id;
    const Skep__Service *tested =
        job->step->action == ACTION(TEST) ? store_service(s, job->step->service_ids[0]) : NULL;
    const Skep__Task *t = tested != NULL ? backup_running_task(s, tested->id, NULL) : NULL;

    if (t != NULL && t->status->container != NULL && tested->spec->backup != NULL) {
        LIST_ADD(a, job->n_commands, job->commands, MESSAGE_NEW(a, key_value));
        job->commands[0]->key = t->status->container->container_id;
        job->commands[0]->value = tested->spec->backup->check;
    }
    if (job->step->action == ACTION(LOGS)) {
        LIST_ADD(a, job->n_commands, job->commands, MESSAGE_NEW(a, key_value));
        job->commands[0]->key = job->step->group;
    }
    if (job->step->action != ACTION(UPLOAD))
        return;
    const Skep__BackupRecord *record =
        backup_record_find(repository, job->step->snapshot->item->path);

    if (record != NULL)
        job->parent_id = record->snapshot_id;
    add_commands(a, s, job);
}

size_t backup_interrupted_hosts(struct arena *a, const struct store *s, const Skep__BackupRun *run,
                                char ***ret)
{
    size_t count = run->n_interrupted_hosts;

    *ret = run->interrupted_hosts;
    EACH_OBJECT (Skep__BackupRun, other, s, SKEP__KIND__KIND_BACKUP_RUN) {
        /* A wrong clock must not suspend the retention until its date. */
        if (other->ended_at < run->started_at - LOCK_STALE_NS ||
            other->started_at > run->started_at + 24 * HOUR_NS)
            continue;
        for (size_t i = 0; i < other->n_interrupted_hosts; i++)
            restore_list_add(a, ret, &count, other->interrupted_hosts[i]);
    }
    return count;
}

static void fill_for_leader(struct arena *a, const struct store *s, const Skep__BackupRun *run,
                            Skep__BackupJob *job)
{
    const Skep__BackupRepository *repository = backup_repository(s);

    job->access = repository->access;
    job->keep = repository->keep[0] != '\0' ? repository->keep : (char *)BACKUP_KEEP_DEFAULT;
    for (size_t i = 0; i < repository->n_records; i++) {
        const Skep__BackupRecord *record = repository->records[i];

        LIST_ADD(a, job->n_paths, job->paths, record->item->path);
        /* The identities need each item's latest snapshot. A record from before a restore of the
         * managers, whose time the generation is, may name an earlier one. */
        if (job->step->action == ACTION(COMPLETE) &&
            record->succeeded_at / TEXT_NS_PER_S > (int64_t)store_cluster(s)->generation)
            LIST_ADD(a, job->n_paths, job->paths, record->snapshot_id);
    }
    /* A backup stays while a revision records it, and a history has only so many revisions. */
    EACH_OBJECT (Skep__History, h, s, SKEP__KIND__KIND_HISTORY) {
        for (size_t i = 0; job->step->action == ACTION(PRUNE) && i < h->n_entries; i++) {
            if (h->entries[i]->backup_id[0] != '\0')
                LIST_ADD(a, job->n_paths, job->paths, h->entries[i]->backup_id);
        }
    }
    job->manifest = MESSAGE_NEW(a, backup_manifest);
    job->manifest->claim = backup_claim_of(a, s);
    job->manifest->run_id = run->id;
    job->manifest->taken_at = run->started_at;
    /* PREPARE learns from this whether the cluster may write manifests. */
    if (backup_has_manifests(s))
        job->manifest->repository_id = repository->access->repository_id;
    job->n_interrupted_hosts = backup_interrupted_hosts(a, s, run, &job->interrupted_hosts);
}

size_t backups_core_jobs(const struct backups_core *b, const struct store *s, const char *node_id,
                         struct arena *a, Skep__BackupJob ***ret)
{
    size_t count = 0;

    *ret = NULL;
    if (b->jobs == NULL)
        return 0;
    const Skep__BackupRepository *repository = backup_repository(s);
    bool keeps_all = repository != NULL && strcmp(repository->keep, BACKUP_KEEP_ALL) == 0;

    *ret = arena_array(a, HASH_COUNT(b->jobs), sizeof(Skep__BackupJob *));
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (backup_run_state(run) != RUN_UNDER_WAY || (repository == NULL && run->access == NULL))
            continue;
        for (size_t i = 0; i < run->n_steps; i++) {
            const struct listed_job *listed = backup_job_of(b, run, i);

            if (listed == NULL || listed->inherited || strcmp(listed->node.s, node_id) != 0 ||
                (keeps_all && run->steps[i]->action == ACTION(PRUNE)))
                continue;
            Skep__BackupJob *job = MESSAGE_NEW(a, backup_job);

            job->id = arena_strdup(a, listed->id.s);
            job->step = run->steps[i];
            if (node_id[0] != '\0')
                fill_for_node(a, s, run, job);
            else
                fill_for_leader(a, s, run, job);
            (*ret)[count++] = job;
        }
    }
    return count;
}
