/* Runs the backups' core: decides when to look at the store, and stores what has changed. */
#include "managerd/backups/core/internal.h"

#include "common/message.h"
#include "managerd/model/restores.h"
#include "managerd/store/each.h"

enum {
    LOOK_MS = 1000,           /* during a run, and after changes that may concern the items */
    IDLE_LOOK_MS = 60 * 1000, /* the wall clock may jump */
};

/* Keeps the newest runs of each type, so that frequent backups displace no failed recovery. */
static void forget_old_runs(const struct backup_pass *p)
{
    const struct store *s = p->env->store;

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        size_t newer = 0;

        EACH_OBJECT (Skep__BackupRun, other, s, SKEP__KIND__KIND_BACKUP_RUN)
            newer += other->type == run->type && other->meta->version > run->meta->version;
        if (backup_run_state(run) != RUN_UNDER_WAY && newer >= BACKUP_RUNS_KEPT &&
            !restore_decides_start(s, run) && !drill_has_remains(s, run))
            store_tx_remove(p->tx, SKEP__KIND__KIND_BACKUP_RUN, run->id, run->meta->version);
    }
}

static void advance_run(struct backup_pass *p, const Skep__BackupRun *stored)
{
    p->run = (Skep__BackupRun *)message_clone_arena(p->arena, &stored->base);
    if (stored->type == RUN(BACKUP) || stored->type == RUN(CHECK)) {
        backup_advance(p);
    } else if (stored->drill != NULL) {
        drill_advance(p);
    } else {
        backup_take_results(p);
        restore_advance(p->env, p->arena, p->run, p->tx);
        backup_records_restored(p);
    }
    if (!message_equal(&p->run->base, &stored->base))
        store_tx_update(p->tx, &p->run->base, stored->meta->version, 0);
}

static bool is_drilling(const struct store *s)
{
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->drill != NULL && run->ended_at == 0)
            return true;
    }
    return false;
}

/* Returns whether a drill is under way or has left something. */
static bool advance_drills(struct backup_pass p)
{
    bool found = false;

    EACH_OBJECT (Skep__BackupRun, run, p.env->store, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->drill == NULL || (run->ended_at != 0 && !drill_has_remains(p.env->store, run)))
            continue;
        found = true;
        if (store_tx_action_count(p.tx) == 0)
            advance_run(&p, run);
    }
    return found;
}

/* Returns the time until the next look. */
static uint64_t look(struct backup_pass *p)
{
    const struct store *s = p->env->store;
    int64_t wait_ms = LOOK_MS;

    backup_records_load(p);
    /* One run changes per transaction, because two may want to change the same volume. */
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (backup_run_state(run) == RUN_UNDER_WAY && run->drill == NULL &&
            store_tx_action_count(p->tx) == 0)
            advance_run(p, run);
    }
    forget_old_runs(p);
    if (p->repository == NULL)
        return advance_drills(*p) || p->run != NULL ? LOOK_MS : CORE_NEVER;
    if (p->run == NULL) {
        wait_ms = (backup_start_due(p) - p->env->wall_ns) / TEXT_NS_PER_MS + 1;
        if (p->run != NULL) {
            backup_store_new_run(p);
            return LOOK_MS;
        }
    }
    /* Drills come last, so that they keep no other run from starting. */
    const bool drills = advance_drills(*p);
    const char *due = drill_records_due(p);

    if (due != NULL && !is_drilling(s) && restore_under_way(s) == NULL &&
        !p->repository->rehearsal) {
        backup_new_drill(p, due, "", 0);
        p->run->scheduled = true;
        backup_store_new_run(p);
        return LOOK_MS;
    }
    if (!message_equal(&p->repository->base, &backup_repository(s)->base))
        store_tx_update(p->tx, &p->repository->base, p->repository->meta->version, 0);
    return (uint64_t)MIN(wait_ms, (int64_t)(drills ? LOOK_MS : IDLE_LOOK_MS));
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct backups_core *b = core;

    if (!b->due && env->now_ms < b->wake_ms)
        return b->wake_ms;
    CLEANUP_ARENA struct arena a = { 0 };
    struct backup_pass p = { .env = env, .arena = &a, .tx = tx, .core = b };

    backup_jobs_follow(b, env);
    uint64_t wait_ms = look(&p);

    b->due = false;
    b->restoring = restore_under_way(env->store) != NULL || is_drilling(env->store);
    b->looked_ms = env->now_ms;
    b->wake_ms = wait_ms == CORE_NEVER ? CORE_NEVER : env->now_ms + wait_ms;
    return b->wake_ms;
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct backups_core *b = core;

    if (b->restoring || ev->kind == SKEP__KIND__KIND_BACKUP_REPOSITORY ||
        ev->kind == SKEP__KIND__KIND_BACKUP_RUN)
        b->due = true;
    else if (b->wake_ms != CORE_NEVER && ev->kind != SKEP__KIND__KIND_TASK)
        b->wake_ms = MIN(b->wake_ms, b->looked_ms + LOOK_MS);
}

static void core_on_result(void *core, int rc)
{
    struct backups_core *b = core;

    (void)rc; /* either way the next look starts from what is stored */
    b->due = true;
}

static void core_stop(void *core)
{
    backup_jobs_clear(core);
}

/* The first answer to an agent must have its jobs, or it would cancel them. */
static void core_start(void *core, const struct core_env *env)
{
    struct backups_core *b = core;

    backup_jobs_clear(b);
    backup_jobs_follow(b, env);
    for (struct listed_job *job = b->jobs; job != NULL; job = job->hh.next)
        job->inherited = job->node.s[0] == '\0';
    b->due = true;
}

const struct core_ops backups_core_ops = {
    .name = "backups",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct backups_core *backups_core_new(void)
{
    return xcalloc(1, sizeof(struct backups_core));
}

void backups_core_free(struct backups_core *b)
{
    if (b == NULL)
        return;
    backup_jobs_clear(b);
    free(b);
}
