/* Keeps the list of jobs, gives them threads when their turn has come, and does for these threads
 * what only the loop thread may do. */
#include "agentd/backups/internal.h"

#include <semaphore.h>
#include <string.h>
#include <utlist.h>

#include "agentd/volumes/step_reports.h"
#include "common/linux/job.h"
#include "common/linux/needs.h"
#include "common/message.h"
#include "common/restic/launch.h"

enum { DOWNLOADS_MAX = 2, THREADS_MAX = 16, ENGINE_WAIT_MS = 60 * 1000 };

#define ACTION(name) SKEP__BACKUP_STEP__ACTION__##name

struct entry {
    struct backup_job job; /* belongs to job.thread while it has one */
    struct entry *prev, *next;
    uint64_t listed_ms;
    bool ended;
};

struct backup_thread {
    struct backup_thread *next;
    struct backup_job *first;
    struct backups *b;
    struct job *work; /* for the loop */
    struct job *self; /* the same for the thread, which may run before `work` is set */
    struct engine_paths engine_paths;
    atomic_bool closing;

    /* What the thread asks of the loop. */
    const struct volumes_request *request; /* NULL: it wants the image */
    struct volumes_job *volumes_job;
    struct sharing_wait *image_wait;
    struct volumes_result result;
    sem_t answered;
};

struct backups {
    struct backups_options o;
    struct entry *entries;
    struct backup_thread *threads;
    struct loop_timer timer;
    struct needs needs;
    char *ledgers;        /* their folder */
    uint64_t uploaded_ms; /* 0: no placeholders are kept */
    uint64_t sweep_due_ms;
};

static void serve(void *ctx);
static void on_timer(void *ctx, uint64_t now_ms);

/* ---- on a job's thread ---- */

static int ask(struct backup_thread *t, const struct volumes_request *request, struct err *e)
{
    if (!t->closing) {
        t->request = request;
        job_post(t->self, serve);
        while (sem_wait(&t->answered) < 0)
            continue;
    }
    if (t->closing)
        return err_set(e, ERR_CANCELED, "the agent is stopping");
    if (t->result.rc < 0 && e != NULL)
        *e = t->result.err;
    return t->result.rc;
}

int backup_volumes(struct backup_job *job, struct volumes_request q, struct volumes_result *ret,
                   struct err *e)
{
    int rc = q.action == VOLUMES_REMOVE_COPY ? 0 : backup_check(job, e);

    if (rc == 0)
        rc = ask(job->thread, &q, e);
    if (rc == 0 && ret != NULL)
        *ret = job->thread->result;
    return rc;
}

int backup_fetch_image(struct backup_job *job, struct err *e)
{
    return ask(job->thread, NULL, e);
}

int backup_cancel_fd(const struct backup_job *job)
{
    return job_cancel_fd(job->thread->self);
}

static bool is_upload(const struct backup_job *job)
{
    return job->spec->step->action == ACTION(UPLOAD);
}

static void thread_main(void *arg, struct job *self)
{
    struct backup_thread *t = arg;
    struct err e = { 0 };
    bool uploads = is_upload(t->first);

    t->self = self;
    for (struct backup_job *job = t->first; job != NULL; job = job->next)
        job->engine_paths = &t->engine_paths;
    if (uploads)
        backup_upload(t->first);
    else if (t->first->spec->step->action == ACTION(TEST) ||
             t->first->spec->step->action == ACTION(LOGS))
        backup_end(t->first, backup_examine_copy(t->first, &e), &e);
    else
        backup_end(t->first, backup_restore(t->first, &e), &e);
}

/* ---- serving the threads ---- */

static void on_volumes(void *ctx, const struct volumes_result *r)
{
    struct backup_thread *t = ctx;
    struct arena *a = &t->first->arena;

    t->volumes_job = NULL;
    t->result = *r;
    t->result.path = r->path != NULL ? arena_strdup(a, r->path) : NULL;
    t->result.description = r->description != NULL ? arena_strdup(a, r->description) : NULL;
    (void)sem_post(&t->answered);
}

static void on_image(void *ctx, int rc, const struct err *why)
{
    struct backup_thread *t = ctx;

    t->image_wait = NULL;
    t->result.rc = rc;
    if (rc < 0)
        t->result.err = *why;
    (void)sem_post(&t->answered);
}

/* A job of the volumes is not canceled, because half an activation leaves a volume without data. */
static void cancel_image(struct backup_thread *t)
{
    struct err e = { 0 };

    if (t->image_wait != NULL && t->first->canceled) {
        sharing_cancel(t->image_wait);
        on_image(t, backup_check(t->first, &e), &e);
    }
}

static void serve(void *ctx)
{
    struct backup_thread *t = ctx;
    struct backups *b = t->b;

    if (t->request != NULL) {
        struct volumes_request q = *t->request;

        q.done = on_volumes;
        q.ctx = t;
        t->volumes_job = volumes_start(b->o.volumes, &q);
    } else if (sharing_covers(b->o.sharing, t->first->item->name)) {
        t->image_wait = sharing_fetch(b->o.sharing, t->first->item->name, on_image, t);
        cancel_image(t);
    } else {
        on_image(t, 0, NULL);
    }
}

static void thread_free(struct backups *b, struct backup_thread *t)
{
    if (t->first->mirror_lost) /* it may have saved a ledger since backups_let_go() */
        volumes_expire(b->ledgers, 0);
    for (struct backup_job *job = t->first; job != NULL; job = job->next) {
        job->thread = NULL;
        CONTAINER_OF(job, struct entry, job)->ended = true;
        if (is_upload(job))
            b->uploaded_ms = loop_now_ms(b->o.loop);
    }
    LL_DELETE(b->threads, t);
    engine_paths_deinit(&t->engine_paths);
    (void)sem_destroy(&t->answered);
    free(t);
}

static void on_ended(void *ctx)
{
    struct backup_thread *t = ctx;
    struct backups *b = t->b;

    thread_free(b, t);
    loop_timer_set(b->o.loop, &b->timer, 0, on_timer, b);
    b->o.on_status(b->o.ctx);
}

/* ---- taking turns ---- */

static bool is_waiting(const struct entry *en)
{
    return !en->ended && en->job.thread == NULL;
}

static bool is_download(const struct backup_job *job)
{
    return job->spec->step->action == ACTION(FETCH) || job->spec->step->action == ACTION(VERIFY);
}

static bool may_start(const struct backups *b, const struct backup_job *job)
{
    const char *copy_id = job->spec->step->copy_id;
    unsigned threads = 0, downloads = 0;

    for (const struct backup_thread *t = b->threads; t != NULL; t = t->next) {
        if ((is_upload(job) && is_upload(t->first)) ||
            (copy_id[0] != '\0' && strcmp(copy_id, t->first->spec->step->copy_id) == 0))
            return false;
        threads++;
        downloads += is_download(t->first);
    }
    return threads < THREADS_MAX && (!is_download(job) || downloads < DOWNLOADS_MAX);
}

static bool shares_pause(const struct backup_job *job)
{
    return is_upload(job) && job->spec->step->group[0] != '\0' &&
           (job->item->type == BACKUP_ITEM(VOLUME) || job->item->type == BACKUP_ITEM(FOLDER));
}

static int check_ready(const struct backups *b, const struct backup_job *job, struct err *e)
{
    if (!b->o.engine_state->files_known)
        return err_set(e, ERR_UNAVAILABLE, "the host's Docker Engine does not answer");
    if (job->spec->mirror_id[0] == '\0' || job->spec->step->action == ACTION(VERIFY))
        return 0;
    return place_check(b->o.mirrors, job->spec->mirror_id, e);
}

static void start(struct backups *b, struct entry *first)
{
    struct backup_thread *t = xcalloc(1, sizeof(*t));
    struct err e = { 0 };

    for (struct entry *en = first; en != NULL; en = en->next) {
        if (en == first || (is_waiting(en) && shares_pause(&first->job) && shares_pause(&en->job) &&
                            strcmp(en->job.spec->step->group, first->job.spec->step->group) == 0)) {
            en->job.thread = t;
            LL_APPEND(t->first, &en->job);
        }
    }
    LL_PREPEND(b->threads, t);
    (void)sem_init(&t->answered, 0, 0);
    engine_paths_copy(&b->o.engine_state->engine_paths, &t->engine_paths);
    engine_paths_add_readable(&t->engine_paths);
    t->b = b;
    if (check_ready(b, t->first, &e) == 0)
        t->work = job_launch(b->o.loop, thread_main, on_ended, t, &e);
    if (t->work != NULL)
        return;
    for (struct backup_job *job = t->first; job != NULL; job = job->next)
        backup_end(job, -(int)e.code, &e);
    on_ended(t);
}

static void forget_canceled(struct backups *b)
{
    for (struct entry *en = b->entries, *next; en != NULL; en = next) {
        next = en->next;
        if (!en->job.canceled || en->job.thread != NULL)
            continue;
        DL_DELETE(b->entries, en);
        message_free(&en->job.spec->base);
        arena_deinit(&en->job.arena);
        free(en);
    }
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    struct backups *b = ctx;
    uint64_t wake_ms = UINT64_MAX;

    for (struct backup_thread *t = b->threads; t != NULL; t = t->next)
        cancel_image(t);
    forget_canceled(b);
    for (struct entry *en = b->entries; en != NULL; en = en->next) {
        /* After a reboot or a failover, the jobs may come before the engine or the mirror. */
        bool is_early = is_waiting(en) && check_ready(b, &en->job, NULL) < 0 &&
                        now_ms < en->listed_ms + ENGINE_WAIT_MS;

        if (is_waiting(en) && !is_early && may_start(b, &en->job))
            start(b, en);
        if (is_early)
            wake_ms = MIN(wake_ms, en->listed_ms + ENGINE_WAIT_MS);
    }
    /* A job that could not start has set the timer already. */
    if (wake_ms != UINT64_MAX && !loop_timer_armed(&b->timer))
        loop_timer_set(b->o.loop, &b->timer, wake_ms, on_timer, b);
}

void backups_wake(struct backups *b)
{
    loop_timer_set(b->o.loop, &b->timer, 0, on_timer, b);
}

/* ---- the list ---- */

static void add(struct backups *b, const Skep__BackupJob *spec)
{
    Skep__BackupAccess no_access = SKEP__BACKUP_ACCESS__INIT;
    Skep__BackupJob whole = *spec;
    struct err e = { 0 };

    for (const struct entry *en = b->entries; en != NULL; en = en->next) {
        if (!en->job.canceled && strcmp(en->job.spec->id, spec->id) == 0)
            return;
    }
    struct entry *en = xcalloc(1, sizeof(*en));
    struct backup_job *job = &en->job;

    if (whole.access == NULL)
        whole.access = &no_access;
    en->listed_ms = loop_now_ms(b->o.loop);
    job->o = &b->o;
    job->spec = (Skep__BackupJob *)message_clone(&whole.base);
    skep__backup_job_status__init(&job->status);
    job->status.id = job->spec->id;
    DL_APPEND(b->entries, en);
    if (spec->step != NULL && spec->step->snapshot != NULL)
        job->item = job->spec->step->snapshot->item;
    if (job->item != NULL)
        return;
    en->ended = true;
    backup_end(job, err_set(&e, ERR_INVALID, "the job names no item"), &e);
    b->o.on_status(b->o.ctx);
}

void backups_set_jobs(struct backups *b, Skep__BackupJob *const *jobs, size_t count)
{
    count = MIN(count, (size_t)BACKUPS_JOBS_MAX);
    for (struct entry *en = b->entries; en != NULL; en = en->next) {
        bool listed = false;

        for (size_t i = 0; i < count && !listed; i++)
            listed = strcmp(jobs[i]->id, en->job.spec->id) == 0;
        if (listed)
            continue;
        en->job.canceled = true;
        if (en->job.thread != NULL) /* the rest of its group fails, and may be repeated */
            job_cancel(en->job.thread->work);
    }
    forget_canceled(b);
    for (size_t i = 0; i < count; i++)
        add(b, jobs[i]);
    if (b->entries != NULL)
        loop_timer_set(b->o.loop, &b->timer, 0, on_timer, b);
}

/* Lets the running jobs on a mirror fail in a way that may be repeated. */
static void backups_let_go(struct agent *ag, const char *mirror_id)
{
    struct backups *b = ag->backups;

    volumes_expire(b->ledgers, 0); /* its next host may lose change times in a power cut */
    for (struct entry *en = b->entries; en != NULL; en = en->next) {
        if (en->job.thread == NULL || strcmp(en->job.spec->mirror_id, mirror_id) != 0)
            continue;
        /* Its whole group holds the volume open. */
        for (struct backup_job *job = en->job.thread->first; job != NULL; job = job->next)
            job->mirror_lost = true;
    }
}

Skep__BackupReport *backups_report(const struct backups *b, struct arena *a)
{
    Skep__BackupReport *report = MESSAGE_NEW(a, backup_report);

    report->statuses = arena_array(a, BACKUPS_JOBS_MAX, sizeof(Skep__BackupJobStatus *));
    for (struct entry *en = b->entries; en != NULL; en = en->next) {
        Skep__BackupJobStatus *running = MESSAGE_NEW(a, backup_job_status);

        running->id = en->job.spec->id;
        running->state = SKEP__BACKUP_STEP__STATE__RUNNING;
        if (!en->job.canceled)
            report->statuses[report->n_statuses++] = en->ended ? &en->job.status : running;
    }
    return report;
}

/* Each upload removes the old placeholders of other items, and this removes the last ones. Because
 * of other_id, the next upload waits for it. */
void backups_sweep(struct backups *b, bool has_repository, uint64_t now_ms)
{
    enum { LEDGERS_KEEP_S = 40 * 24 * 3600, SWEEP_EVERY_MS = 60 * 1000 };
    const struct volumes_request q = { VOLUMES_REMOVE_COPY, .copy_id = VOLUMES_PLACEHOLDERS,
                                       .other_id = SCRATCH_ID };

    if (b->threads != NULL || now_ms < b->sweep_due_ms)
        return;
    b->sweep_due_ms = now_ms + SWEEP_EVERY_MS;
    volumes_expire(b->ledgers, has_repository ? LEDGERS_KEEP_S : 0);
    if (b->uploaded_ms == 0 ||
        (has_repository && (now_ms - b->uploaded_ms) / 1000 < VOLUMES_PLACEHOLDERS_KEEP_S))
        return;
    b->uploaded_ms = 0;
    (void)volumes_start(b->o.volumes, &q);
}

/* Checks, when that is due, whether this host could use a repository. "" stands for none. */
static void backups_check_host(struct agent *ag, const Skep__HeartbeatResponse *resp)
{
    const char *repository = resp->backup_repository;
    struct backups *b = ag->backups;
    struct need_list list = { 0 };

    if (repository[0] != '\0')
        need_add(&list, restic_check_host, repository, "back up or restore data");
    backups_sweep(b, repository[0] != '\0', loop_now_ms(b->o.loop));
    needs_check(&b->needs, b->o.loop, &list, loop_now_ms(b->o.loop));
}

/* Reports what that has found, once there is a result. */
static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    Skep__HostLacks *lacks = MESSAGE_NEW(a, host_lacks);

    lacks->text = needs_lacks(&ag->backups->needs, loop_now_ms(ag->backups->o.loop), a);
    health->lacks = lacks->text != NULL ? lacks : NULL;
}

struct backups *backups_new(const struct backups_options *o)
{
    struct backups *b = xcalloc(1, sizeof(*b));

    b->o = *o;
    b->ledgers = xasprintf("%s/" LEDGERS_FOLDER, o->state_dir);
    return b;
}

void backups_free(struct backups *b)
{
    if (b == NULL)
        return;
    needs_deinit(&b->needs);
    backups_set_jobs(b, NULL, 0);
    while (b->threads != NULL) {
        struct backup_thread *t = b->threads;

        volumes_cancel(t->volumes_job);
        sharing_cancel(t->image_wait);
        t->closing = true;
        (void)sem_post(&t->answered);
        job_join(t->work);
        thread_free(b, t);
    }
    forget_canceled(b);
    loop_timer_cancel(b->o.loop, &b->timer);
    free(b->ledgers);
    free(b);
}

/* ---- the part ---- */

static void on_backup_status(void *ctx)
{
    struct agent *ag = ctx;

    step_reports_due(ag->backup_reports);
}

static const ProtobufCMessage *report_backups(const void *backups, char *session_id,
                                              struct arena *a)
{
    Skep__BackupReport *report = backups_report(backups, a);

    report->session_id = session_id;
    return report->n_statuses > 0 ? &report->base : NULL;
}

static void init(struct agent *ag)
{
    const struct backups_options o = {
        .loop = ag->loop,
        .volumes = ag->volumes,
        .pauses = ag->pauses,
        .mirrors = ag->mirrors,
        .sharing = ag->sharing,
        .engine_state = ag->engine_state,
        .state_dir = ag->o.state_dir,
        .run_dir = ag->o.run_dir,
        .engine_socket = ag->o.engine_socket,
        .engine_calls = ag->o.engine_calls,
        .allow_engine_access = ag->o.allow_engine_access,
        .on_status = on_backup_status,
        .ctx = ag,
    };

    ag->backups = backups_new(&o);
    ag->backup_reports = step_reports_new(ag->loop, ag->link, SKEP__METHOD__METHOD_BACKUP_REPORT,
                                          report_backups, ag->backups);
}

static void deinit(struct agent *ag)
{
    backups_free(ag->backups);
    step_reports_free(ag->backup_reports);
}

static void drop_jobs(struct agent *ag)
{
    backups_set_jobs(ag->backups, NULL, 0);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    backups_set_jobs(ag->backups, resp->backup_jobs, resp->n_backup_jobs);
    if (resp->complete) /* a new session */
        step_reports_due(ag->backup_reports);
}

static void wake(struct agent *ag)
{
    backups_wake(ag->backups);
}

const struct agent_part agent_backups_part = {
    .init = init,
    .deinit = deinit,
    .on_leave = drop_jobs,
    .on_removed = drop_jobs,
    .on_assignments = on_assignments,
    .fill_heartbeat = fill_heartbeat,
    .on_heartbeat = backups_check_host,
    .on_engine_ready = wake,
    .on_mirrors_changed = wake,
    .let_go = backups_let_go,
};
