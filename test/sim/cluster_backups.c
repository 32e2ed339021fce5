#include "test/sim/cluster_backups.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/level.h"
#include "managerd/backups/core/former.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/core/restore.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_disks_internal.h"

#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name

enum { BYTES_OF_ANY_FILE = 4096 };

/* ---- backing up ---- */

static struct sim_operation operation_of(const struct sim_backups *b, struct arena *a)
{
    return (struct sim_operation){ .repository = b->repository,
                                   .cluster = b->number,
                                   .now_ns = b->disks->world->wall_ns,
                                   .arena = a };
}

static const struct sim_snapshot *find_complete(const struct sim_backups *b, const char *id)
{
    const struct sim_snapshot *s = sim_repository_find(b->repository, id);

    return s != NULL && s->counts ? s : NULL;
}

static struct disk *disk_of(const struct sim_backups *b, const struct disk_host *h,
                            const Skep__BackupItem *item)
{
    return item->type == ITEM(FOLDER) && b->binds != NULL ? &b->binds[h - b->disks->hosts]
                                                          : h->disk;
}

static void fail(struct sim_backup_job *j, const char *error, bool retry)
{
    j->status.state = BACKUP_STATE(FAILED);
    j->status.error = (char *)error;
    j->status.retry = retry;
}

/* A dump has what the service's first volume has. Returns NULL if there is nothing to read. */
static const struct folder *source_of(const struct sim_backups *b, const struct disk_host *h,
                                      const Skep__BackupItem *item)
{
    if (h == NULL || item->type == ITEM(IMAGE))
        return NULL;
    if (item->type != ITEM(DUMP))
        return disk_find(disk_of(b, h, item), item->name, "");
    const Skep__Service *service = world_service(b->disks->world, item->name);
    const Skep__ContainerSpec *c = service != NULL ? service->spec->task->container : NULL;

    return c != NULL && c->n_mounts > 0 ? disk_find(h->disk, c->mounts[0]->source, "") : NULL;
}

static bool has_all_writes(const struct sim_backups *b, const Skep__BackupItem *item,
                           const struct folder *f)
{
    /* The model knows the writes of only one volume per name. */
    if (item->type != ITEM(VOLUME) || b->disks->data.trusting || strchr(item->path, '@') != NULL)
        return true;
    const struct truth *truth = disks_truth(b->disks, item->name);

    return f->content.last_write == truth->last_write || truth->takes_any;
}

static void upload(struct sim_backups *b, const struct disk_host *h, struct sim_backup_job *j)
{
    Skep__BackupSnapshot *snapshot = j->job->step->snapshot;
    const Skep__BackupItem *item = snapshot->item;
    const struct folder *f = source_of(b, h, item);
    const struct folder found = f != NULL ? *f : (struct folder){ 0 };
    const Skep__FoundMark mark = folder_mark(&found);
    struct sim_operation op = operation_of(b, &b->arena);

    if (item->type == ITEM(VOLUME) && (f == NULL || volume_mark_compare(j->job->expected, &mark) !=
                                                        SKEP__VOLUME_LOSS__LOSS_NONE)) {
        fail(j, "the node lacks the volume", false);
        return;
    }
    if (item->type == ITEM(FOLDER) && f == NULL && b->binds != NULL) {
        fail(j, "the folder does not exist", false);
        j->status.absent = true;
        return;
    }
    snapshot->size_bytes = found.content.payload.bytes + (mark.empty ? 0 : BYTES_OF_ANY_FILE);
    /* A folder's generation stands for its inode. */
    if (item->type == ITEM(FOLDER))
        snapshot->source = arena_printf(&b->arena, "%" PRIu64, found.content.generation);
    prng_init(&b->repository->dice, prng_next(&b->disks->dice)); /* the host chooses the id */
    struct sim_snapshot *s = sim_repository_upload(&op, snapshot);

    s->content = found.content;
    s->group = arena_strdup(&b->repository->arena, j->job->step->group);
    s->read_ms = b->disks->world->now_ms;
    s->is_current = has_all_writes(b, item, &found);
    if (item->type == ITEM(STATE))
        s->state = store_snapshot_take(b->disks->world->store);
    snapshot->id = s->stored.snapshot->id;
    j->status.snapshots = &j->job->step->snapshot;
    j->status.n_snapshots = 1;
}

/* Tells whether a restore can find the snapshot. Restored managers repeat a run of their former
 * state, and its backup then has only one of the two uploads. */
static bool is_listed(const struct sim_backups *b, const struct sim_snapshot *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_operation op = operation_of(b, &a);
    const struct catalog_backup *backup =
        catalog_backup(sim_repository_list(&op, NULL), s->stored.snapshot->run_id);

    for (size_t i = 0; backup != NULL && i < backup->m.n_snapshots; i++) {
        if (strcmp(backup->m.snapshots[i]->id, s->stored.snapshot->id) == 0)
            return true;
    }
    return false;
}

static void check_complete(const struct sim_backups *b, const struct sim_snapshot *s)
{
    const Skep__BackupSnapshot *own = s->stored.snapshot;

    if (!s->is_current)
        data_broken(&b->disks->data, "K1: %s is backed up without its last writes",
                    own->item->name);
    for (const struct sim_snapshot *other = b->repository->newest; other != NULL;
         other = other->older) {
        /* Comparing only within a host is a limit of the model, which knows a moment only as the
         * time of reading. If a failover parts a task's volumes, each host reads at its own time,
         * but that task cannot write meanwhile. */
        if (other->counts && other->remover == 0 && other->read_ms != s->read_ms &&
            strcmp(other->stored.snapshot->item->hostname, own->item->hostname) == 0 &&
            strcmp(other->stored.snapshot->run_id, own->run_id) == 0 &&
            strcmp(other->group, s->group) == 0 && is_listed(b, other) && is_listed(b, s))
            data_broken(&b->disks->data, "K2: %s and %s are of different moments", own->item->name,
                        other->stored.snapshot->item->name);
    }
}

static void do_leaders_job(struct sim_backups *b, struct sim_backup_job *j)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_operation op = operation_of(b, &a);

    if (sim_repository_do_job(&op, j->job, &j->status) < 0)
        fail(j, op.error.message, false);
    j->status = *(Skep__BackupJobStatus *)message_clone_arena(&b->arena, &j->status.base);
    for (size_t i = 0; i < j->status.n_snapshots; i++)
        check_complete(b, find_complete(b, j->status.snapshots[i]->id));
}

/* ---- restoring ---- */

static void fetch(const struct sim_backups *b, struct disk_host *h, struct sim_backup_job *j)
{
    const Skep__BackupStep *step = j->job->step;
    const Skep__BackupItem *item = step->snapshot->item;
    const struct sim_snapshot *s = find_complete(b, step->snapshot->id);

    if (s == NULL || s->remover != 0 || strcmp(s->stored.snapshot->item->path, item->path) != 0) {
        fail(j, "the repository has no such snapshot", false);
        return;
    }
    if (step->action == BACKUP_ACTION(VERIFY))
        return;
    struct folder *copy =
        disk_add_on(disk_of(b, h, item), j->job->mirror_id, item->name, step->copy_id);

    copy->content = s->content;
    if (s->writer != b->number)
        copy->content.last_write = 0; /* each cluster numbers its own writes */
    copy->content.identity = copy->copy;
    copy->content.generation = item->type == ITEM(FOLDER) ? prng_next(&b->disks->dice) : 1;
    copy->incomplete = false;
}

static void activate(struct sim_backups *b, struct disk_host *h, struct sim_backup_job *j)
{
    const Skep__BackupStep *step = j->job->step;
    const char *name = step->snapshot->item->name;
    const struct disk *disk = disk_of(b, h, step->snapshot->item);
    struct folder *copy = disk_find(disk, name, step->copy_id);
    struct folder *volume = disk_find(disk, name, "");

    if (copy == NULL && (volume == NULL || strcmp(volume->from_copy.s, step->copy_id) != 0))
        fail(j, "no complete copy", false);
    if (copy != NULL) {
        if (strcmp(disks_writer(b->disks, name), h->name) == 0)
            data_broken(&b->disks->data, "K6: %s is replaced while it is in use", name);
        if (volume != NULL && disk != h->disk) {
            *volume = (struct folder){ 0 }; /* nobody looks at a folder that is set aside */
        } else if (volume != NULL) {
            volume->copy = id_from_str(step->aside);
            volume->content.read_at = INT64_MAX;
            volume->left = false;
        }
        copy->from_copy = copy->copy;
        copy->copy = id_from_str("");
    }
    if (disk != h->disk && (volume = disk_find(disk, name, "")) != NULL) {
        step->snapshot->source = arena_printf(&b->arena, "%" PRIu64, volume->content.generation);
        j->status.snapshots = &j->job->step->snapshot;
        j->status.n_snapshots = 1;
    }
    if (disk == h->disk && disk_find(disk, name, step->aside) != NULL)
        j->status.aside = step->aside;
    h->inventory.due_ms = 0;
}

/* The restored data counts from when the leader has recorded it. */
static void follow_restore(const struct sim_backups *b, const Skep__Volume *before,
                           const Skep__Volume *v)
{
    const Skep__BackupRun *run = sim_backups_last(b, BACKUP_TYPE(RESTORE));

    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action != BACKUP_ACTION(ACTIVATE) ||
            strcmp(volume_mark_of(v).identity, step->copy_id) != 0 ||
            strcmp(volume_mark_of(before).identity, step->copy_id) == 0)
            continue;
        struct folder *old = disks_folder(b->disks, before->holder->node_id, volume_name(v), "");

        if (old != NULL)
            old->left = strcmp(before->holder->node_id, step->node_id) != 0;
        disks_truth(b->disks, volume_name(v))->last_write =
            find_complete(b, step->snapshot->id)->content.last_write;
    }
}

/* ---- jobs; h is NULL for the leader ---- */

static bool lacks_mirror(const struct disk_host *h, const Skep__BackupJob *job)
{
    return h != NULL && job->step->action != BACKUP_ACTION(VERIFY) &&
           !disk_mirror_is_usable(h, job->mirror_id);
}

static void run_job(struct sim_backups *b, struct disk_host *h, struct sim_backup_job *j)
{
    const Skep__BackupStep *step = j->job->step;
    const char *name = step->snapshot != NULL ? step->snapshot->item->name : "";
    unsigned bit = 1U << step->action;

    if (j->status.state != BACKUP_STATE(RUNNING) || (b->hanging & bit) != 0 || j->ticks-- > 0)
        return;
    j->status.state = BACKUP_STATE(DONE);
    if (((b->failing | b->failing_for_now) & bit) != 0 &&
        (b->failing_name == NULL || strcmp(b->failing_name, name) == 0))
        fail(j, "it broke", (b->failing_for_now & bit) != 0);
    else if (prng_chance_ppm(&b->disks->dice, b->disks->failure_ppm))
        fail(j, "bad luck", true);
    else if (h == NULL && step->action != BACKUP_ACTION(UPLOAD))
        do_leaders_job(b, j);
    else if (h == NULL || step->snapshot == NULL)
        return;
    else if (lacks_mirror(h, j->job))
        fail(j, "the mirror cannot be used", true);
    else if (step->action == BACKUP_ACTION(ACTIVATE))
        activate(b, h, j);
    else if (step->action == BACKUP_ACTION(DISCARD))
        *disk_find_or_add(disk_of(b, h, step->snapshot->item), name, step->copy_id) =
            (struct folder){ 0 };
    else if (h->full)
        fail(j, "no space left", false);
    else if (step->action != BACKUP_ACTION(UPLOAD))
        fetch(b, h, j);
}

static struct sim_backup_job *take_known(struct sim_backup_job **known, const Skep__BackupJob *job)
{
    while (*known != NULL && strcmp((*known)->job->id, job->id) != 0)
        known = &(*known)->next;
    struct sim_backup_job *j = *known;

    if (j != NULL)
        *known = j->next;
    return j;
}

static struct sim_backup_job *start_job(struct sim_backups *b, const struct disk_host *h,
                                        const Skep__BackupJob *job)
{
    struct sim_backup_job *j = ARENA_NEW(&b->arena, struct sim_backup_job);

    j->job = (Skep__BackupJob *)message_clone_arena(&b->arena, &job->base);
    if (job->step->action == BACKUP_ACTION(COMPLETE) || job->step->action == BACKUP_ACTION(PRUNE)) {
        recovery_prepare_job(&b->arena, b->disks->world->store, j->job);
        j->job = (Skep__BackupJob *)message_clone_arena(&b->arena, &j->job->base);
    }
    skep__backup_job_status__init(&j->status);
    j->status.id = j->job->id;
    j->status.state = BACKUP_STATE(RUNNING);
    j->ticks = 1 + (uint32_t)prng_below(&b->disks->dice, b->disks->ticks_max);
    b->started[job->step->action]++;
    if (h != NULL && (h->level < LEVEL_5 || strcmp(job->access->password, "second") != 0))
        data_broken(&b->disks->data, "K5: %s gets a key that is not for it", h->name);
    if (job->step->action == BACKUP_ACTION(UPLOAD))
        upload(b, h, j);
    return j;
}

static void pull_jobs(struct sim_backups *b, const struct disk_host *h, struct sim_backup_runner *r)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_backup_job *known = TAKE_PTR(r->jobs);
    const char *group = NULL, *node_id = h != NULL ? h->agent->node_id : "";
    Skep__BackupJob **jobs;
    size_t count = backups_core_jobs(b->core, b->disks->world->store, node_id, &a, &jobs);

    r->stale = false;
    for (size_t i = 0; i < count; i++)
        r->stale |= lacks_mirror(h, jobs[i]); /* new jobs wait for it */
    for (size_t i = 0; i < count; i++) {
        struct sim_backup_job *j = take_known(&known, jobs[i]);

        if (j == NULL && r->stale)
            continue;
        j = j != NULL ? j : start_job(b, h, jobs[i]);
        j->next = r->jobs;
        r->jobs = j;
        if (jobs[i]->step->action != BACKUP_ACTION(UPLOAD))
            continue;
        if (group != NULL && strcmp(group, jobs[i]->step->group) != 0)
            data_broken(&b->disks->data, "K2: %s uploads two groups at once", node_id);
        group = jobs[i]->step->group;
    }
}

/* Returns whether a job goes on. */
static bool tick_runner(struct sim_backups *b, struct disk_host *h, struct sim_backup_runner *r)
{
    bool connected = h == NULL || h->agent->connected, busy = false;

    if (h != NULL && h->restarts != r->restarts)
        *r = (struct sim_backup_runner){ .restarts = h->restarts, .stale = true };
    r->stale |= h == NULL || h->stale;
    if (connected && r->stale)
        pull_jobs(b, h, r);
    for (struct sim_backup_job *j = r->jobs; j != NULL; j = j->next) {
        run_job(b, h, j);
        busy |= j->status.state == BACKUP_STATE(RUNNING);
        if (connected && backups_core_report(b->core, j->job->step->node_id, &j->status))
            world_wake_cores(b->disks->world);
    }
    return busy;
}

uint64_t sim_backups_tick(struct sim_backups *b)
{
    struct id node;
    bool busy = false;

    if (b->core == NULL)
        return CORE_NEVER;
    while (backups_core_next_changed(b->core, &node))
        b->runners[disks_host(b->disks, node.s) - b->disks->hosts].stale = true;
    for (size_t i = 0; i <= DISKS_HOSTS; i++)
        busy |= tick_runner(b, i < DISKS_HOSTS ? &b->disks->hosts[i] : NULL, &b->runners[i]);
    return busy ? 0 : CORE_NEVER;
}

/* ---- the store ---- */

static const Skep__BackupRun *next_run(const struct sim_backups *b, const Skep__BackupRun *after)
{
    return (const Skep__BackupRun *)store_after(b->disks->world->store, SKEP__KIND__KIND_BACKUP_RUN,
                                                after != NULL ? after->id : "");
}

const Skep__BackupRun *sim_backups_last(const struct sim_backups *b, Skep__BackupRun__Type type)
{
    const Skep__BackupRun *last = NULL;

    for (const Skep__BackupRun *run = NULL; (run = next_run(b, run)) != NULL;) {
        if (run->type == type && (last == NULL || run->meta->version > last->meta->version))
            last = run;
    }
    return last;
}

const Skep__BackupRun *sim_backups_open(const struct sim_backups *b)
{
    const Skep__BackupRun *run = next_run(b, NULL);

    while (run != NULL && run->ended_at != 0)
        run = next_run(b, run);
    return run;
}

void sim_backups_on_event(struct sim_backups *b, const struct store_event *ev)
{
    const Skep__BackupRepository *repository = (const Skep__BackupRepository *)ev->after;
    unsigned open = 0, backups = 0;

    if (b->core == NULL || ev->action != STORE_UPDATE)
        return;
    if (ev->kind == SKEP__KIND__KIND_VOLUME)
        follow_restore(b, (const Skep__Volume *)ev->before, (const Skep__Volume *)ev->after);
    if (ev->kind != SKEP__KIND__KIND_BACKUP_REPOSITORY)
        return;
    for (size_t i = 0; i < repository->n_records; i++) {
        const Skep__BackupRecord *r = repository->records[i];

        if (r->snapshot_id[0] != '\0' && find_complete(b, r->snapshot_id) == NULL)
            data_broken(&b->disks->data, "K3: %s has no complete snapshot", r->item->name);
    }
    for (const Skep__BackupRun *run = NULL; (run = next_run(b, run)) != NULL;) {
        open += run->ended_at == 0 && run->type != BACKUP_TYPE(RESTORE);
        backups += run->type == BACKUP_TYPE(BACKUP);
    }
    if (open > 1 || backups > BACKUP_RUNS_KEPT + 1)
        data_broken(&b->disks->data, "K4: %u runs are under way, and %u are kept", open, backups);
}

/* ---- operators ---- */

void sim_backups_configure(struct sim_backups *b, const char *schedule, const char *assignments)
{
    struct world *w = b->disks->world;
    const Skep__BackupRepository *stored = backup_repository(w->store);
    Skep__BackupRepository r = SKEP__BACKUP_REPOSITORY__INIT;

    spec_set_all(&r.base, &b->arena, "id=repository access.password=first node_password=second");
    r.access->repository_id = (char *)b->repository->id;
    if (stored != NULL)
        r = *stored;
    spec_set_all(&r.base, &b->arena, assignments);
    if (schedule != NULL)
        r.schedule = (char *)schedule;
    if (stored != NULL)
        store_tx_update(w->tx, &r.base, 0, 0);
    else
        store_tx_create(w->tx, &r.base);
    int rc = world_apply(w, w->tx);

    ASSERT(rc == 0);
}

int sim_backups_request(struct sim_backups *b, const char *assignments)
{
    Skep__BackupRunRequest request = SKEP__BACKUP_RUN_REQUEST__INIT;

    spec_set_all(&request.base, &b->arena, assignments);
    return world_change(b->disks->world, control_backup_run, &request.base);
}

/* As managerd/backups/import_calls.c. */
static int import(struct sim_backups *b, struct sim_operation *op, struct recovery *r)
{
    struct world *w = b->disks->world;
    Skep__BackupRepository *repository = recovery_repository(r);
    int rc = 0;

    if (repository != NULL) {
        repository->access->repository_id = (char *)b->repository->id;
        rc = sim_repository_announce(op, sim_repository_list(op, repository->claim));
        w->e = op->error;
    }
    for (unsigned count = 1, is_last = false; rc == 0 && !is_last; count++) {
        if (count == b->import_stops_at)
            return err_set(&w->e, ERR_UNAVAILABLE, "the leader has changed");
        is_last = recovery_fill(r, w->store, w->tx);
        rc = world_apply(w, w->tx);
    }
    return rc;
}

static int recover(struct sim_backups *b, struct sim_operation *op,
                   const Skep__BackupRestoreRequest *request)
{
    struct world *w = b->disks->world;
    const struct core_env env = world_env(w);
    struct catalog *c = sim_repository_list(op, NULL);
    struct recovery_source source = { .request = request, .catalog = c };
    struct recovery *r = NULL;
    int rc = recovery_check(w->store, request, &w->e);

    recovery_view(op->arena, w->store, request, c);
    while (rc == 0 && r == NULL && (rc = recovery_next_state(w->store, &source, &w->e)) == 0) {
        struct store *former = store_from_snapshot(find_complete(b, source.state->id)->state);

        if (recovery_state_fits(former, &source))
            rc = recovery_new(&env, &source, former, &r, &w->e);
        store_free(former);
    }
    if (rc == 0)
        rc = import(b, op, r);
    recovery_free(r);
    return rc;
}

int sim_backups_bring_back(struct sim_backups *b, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_operation op = operation_of(b, &a);
    struct world *w = b->disks->world;
    const struct core_env env = world_env(w);
    Skep__BackupRestoreRequest request = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    Skep__BackupRun *run = NULL;

    spec_set_all(&request.base, &a, assignments);
    if (recovery_is_needed(w->store, &request))
        return recover(b, &op, &request);
    const struct restore_query q = { .request = &request,
                                     .catalog =
                                         sim_repository_list(&op, backup_claim_of(&a, w->store)) };
    int rc = restore_plan_request(&env, &a, &q, &run, &w->e);

    if (rc < 0)
        return rc;
    store_tx_create(w->tx, &run->base);
    return world_apply(w, w->tx);
}

int sim_backups_restore(struct sim_backups *b, const char *volume)
{
    return sim_backups_bring_back(b, arena_printf(&b->arena, "volume=%s", volume));
}

int sim_backups_remove(struct sim_backups *b, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_operation op = operation_of(b, &a);
    struct world *w = b->disks->world;
    Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    Skep__BackupListResponse removed = SKEP__BACKUP_LIST_RESPONSE__INIT;
    struct removal removal = { 0 };
    int rc = 0;

    spec_set_all(&request.base, &a, assignments);
    if (!request.keep)
        rc = backup_former_check(w->store, &request, &op.error);
    if (!request.keep && rc == 0)
        rc = sim_repository_remove(&op, backup_former_job(&a, w->store, &request), &request,
                                   &removal);
    w->e = op.error;
    removed.snapshots = removal.snapshots;
    removed.n_snapshots = removal.snapshot_count;
    if (rc == 0)
        rc = backup_former_record(w->store, &request, &removed, w->tx, &w->e);
    return rc < 0 ? rc : world_apply(w, w->tx);
}

int sim_backups_take_over(struct sim_backups *b)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sim_operation op = operation_of(b, &a);
    struct world *w = b->disks->world;
    Skep__BackupRepository r = *backup_repository(w->store);
    const Skep__BackupClaim *own = backup_claim_of(&a, w->store);
    struct catalog *c = sim_repository_list(&op, own);
    int rc = catalog_claim(&a, c, own, CLAIM_KNOWN | CLAIM_TAKE_OVER, &op.error);

    if (rc == 0)
        rc = sim_repository_announce(&op, c);
    w->e = op.error;
    if (rc < 0)
        return rc;
    r.claim = (Skep__BackupClaim *)c->claim;
    store_tx_update(w->tx, &r.base, 0, 0);
    return world_apply(w, w->tx);
}

void sim_backups_init(struct sim_backups *b, struct disks *d)
{
    *b = (struct sim_backups){
        .disks = d, .core = backups_core_new(), .repository = &b->own, .number = 1
    };
    sim_repository_init(&b->own, 0);
    world_add_core(d->world, &backups_core_ops, b->core);
}

void sim_backups_deinit(struct sim_backups *b)
{
    backups_core_free(b->core);
    sim_repository_deinit(&b->own);
    arena_deinit(&b->arena);
}
