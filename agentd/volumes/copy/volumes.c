/* Queues the jobs, gives each a thread when its turn has come, and delivers their results. */
#include "agentd/volumes/copy/internal.h"

#include <string.h>
#include <utlist.h>

#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/message.h"
#include "common/utf8.h"

enum {
    THREADS_MAX = 48,
    FETCHES_MAX = 4,          /* more would only compete for the disk */
    STOPPED_FETCHES_MAX = 12, /* a stopped task waits for each of these */
    LONG_PASS_MS_DEFAULT = 10 * 1000,
    SHORT_PAUSE_MS_DEFAULT = 5 * 1000,
    PAUSE_MS_DEFAULT = 5 * 60 * 1000,
};

static void start_jobs(void *ctx, uint64_t now_ms);

static void start_jobs_soon(struct volumes *v)
{
    loop_timer_set(v->o.loop, &v->start_timer, 0, start_jobs, v);
}

struct volumes_job *job_new(struct volumes *v, job_fn *run, const char *volume, const char *copy_id)
{
    struct volumes_job *job = xcalloc(1, sizeof(*job));

    job->v = v;
    job->run = run;
    job->volume = xstrdup(volume != NULL ? volume : "");
    job->copy_id = xstrdup(copy_id != NULL ? copy_id : "");
    job->cancel_fd = -1;
    DL_APPEND(v->jobs, job);
    start_jobs_soon(v);
    return job;
}

void job_set_mirror(struct volumes_job *job, const char *mirror_id)
{
    /* An invalid id stays one, and place_check() refuses it. */
    plain_format(job->mirror.s, sizeof(job->mirror.s), "%s", mirror_id);
}

static void job_free(struct volumes_job *job)
{
    if (job->stream != NULL)
        transfer_abort(job->stream);
    transfer_close(job->stream);
    loop_timer_cancel(job->v->o.loop, &job->failure_timer);
    free(job->volume);
    free(job->copy_id);
    free(job->description);
    free(job->grant);
    free(job->other_id);
    free(job->expected);
    free(job->step);
    if (job->survey != NULL)
        volumes_survey_deinit(job->survey);
    free(job->survey);
    free(job->path);
    free(job);
}

static bool changes_volume(const struct volumes_job *job)
{
    return job->run == copy_activate || job->run == copy_set_aside ||
           job->run == stubs_remove_volume;
}

static bool is_recovering(const struct volumes *v)
{
    const struct volumes_job *job = v->jobs;

    while (job != NULL && job->run != pause_recover)
        job = job->next;
    return job != NULL;
}

static void on_finished(void *ctx)
{
    struct volumes_job *job = ctx;
    struct volumes *v = job->v;
    struct volumes_result *r = &job->result;

    job->work = NULL;
    DL_DELETE(v->jobs, job);
    start_jobs_soon(v);
    if (job->run == pause_recover && v->o.on_stuck != NULL)
        v->o.on_stuck(v->o.ctx);
    if (!is_recovering(v) && atomic_exchange(&v->left_paused, false))
        (void)job_new(v, pause_recover, NULL, NULL);
    if (job->run == copy_activate && r->rc == 0)
        job_new(v, copy_remove_rest, NULL, job->copy_id)->mirror = job->mirror;
    if (r->rc == 0)
        r->err = (struct err){ 0 };
    utf8_clean(r->err.message); /* it may quote a file's name or a peer */
    r->path = job->path;
    r->survey = job->survey;
    r->description = job->description;
    if (job->done != NULL)
        job->done(job->ctx, r);
    if ((changes_volume(job) || job->expected != NULL) && v->o.on_change != NULL)
        v->o.on_change(v->o.ctx);
    job_free(job);
}

static void job_main(void *arg, struct job *work)
{
    struct volumes_job *job = arg;
    struct volumes_result *r = &job->result;

    job->cancel_fd = job_cancel_fd(work);
    if (job->run != survey_place && job->run != identity_mark && job->run != stubs_release &&
        job->run != copy_remove && job->run != copy_remove_rest &&
        !changes_volume(job)) /* these must also work on a full disk */
        r->rc = folder_make(job->v->own_dir, 0700, &r->err);
    if (r->rc == 0)
        r->rc = job->run(job, &r->err);
}

static void on_not_started(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    on_finished(ctx);
}

static void job_start(struct volumes_job *job)
{
    struct loop *loop = job->v->o.loop;

    job->started = true;
    job->work = job_launch(loop, job_main, on_finished, job, &job->result.err);
    if (job->work != NULL)
        return;
    job->result.rc = -(int)job->result.err.code;
    loop_timer_set(loop, &job->failure_timer, 0, on_not_started, job);
}

static bool is_frozen(const struct volumes_job *job)
{
    for (size_t i = 0; i < job->used_count; i++) {
        if (place_check(job->v->o.mirrors, job->used[i].s, NULL) < 0)
            return true;
    }
    return false;
}

static bool must_follow(const struct volumes_job *job, const struct volumes_job *earlier)
{
    if (earlier->run == copy_remove_temporary)
        return strncmp(job->copy_id, VOLUMES_TEMPORARY, strlen(VOLUMES_TEMPORARY)) == 0 &&
               (id_equal(&job->mirror, &earlier->mirror) || !is_frozen(earlier));
    /* A mirror that does not answer must not take all threads. */
    if (job->run == earlier->run && (job->run == survey_place || job->run == stubs_release))
        return place_is_mirror(&job->mirror) && id_equal(&job->mirror, &earlier->mirror);
    if (job->copy_id[0] != '\0' && strcmp(job->copy_id, earlier->copy_id) == 0)
        return true;
    if ((job->other_id != NULL && strcmp(job->other_id, earlier->copy_id) == 0) ||
        (earlier->other_id != NULL && strcmp(earlier->other_id, job->copy_id) == 0))
        return true;
    /* A survey must not see a volume whose mark and data are about to meet. */
    if (job->run == survey_place)
        return changes_volume(earlier) && earlier->started && !is_frozen(earlier) &&
               earlier->run != stubs_remove_volume;
    /* A fetch checks the volume's name, which an earlier job may be about to free. */
    return changes_volume(earlier) && strcmp(job->volume, earlier->volume) == 0;
}

static bool is_fetch(const struct volumes_job *job)
{
    return job->run == fetch_remote || job->run == fetch_local;
}

static bool may_start(const struct volumes_job *job, unsigned fetches)
{
    if (is_fetch(job) &&
        fetches >= (job->consistency == CONSISTENCY_STOPPED ? STOPPED_FETCHES_MAX : FETCHES_MAX))
        return false;
    for (const struct volumes_job *j = job->v->jobs; j != job; j = j->next) {
        if (must_follow(job, j))
            return false;
    }
    return true;
}

static void start_jobs(void *ctx, uint64_t now_ms)
{
    struct volumes *v = ctx;
    unsigned threads = 0, fetches = 0;

    (void)now_ms;
    for (const struct volumes_job *job = v->jobs; job != NULL; job = job->next) {
        threads += job->started;
        fetches += job->started && is_fetch(job);
    }
    for (struct volumes_job *job = v->jobs; job != NULL; job = job->next) {
        if (job->started || (threads >= THREADS_MAX && job->run != stubs_release) ||
            !may_start(job, fetches))
            continue;
        job_start(job);
        threads++;
        fetches += is_fetch(job);
    }
}

static int locate_volume(struct volumes_job *job, struct err *e)
{
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc = engine_volume_need(job, &volume, e);

    job->path = TAKE_PTR(volume.path);
    job->result.mirror = volume.place;
    return rc;
}

struct volumes_job *volumes_start(struct volumes *v, const struct volumes_request *q)
{
    static job_fn *const functions[] = {
        [VOLUMES_SNAPSHOT] = fetch_local,   [VOLUMES_NEW_COPY] = copy_new,
        [VOLUMES_ACTIVATE] = copy_activate, [VOLUMES_REMOVE_COPY] = copy_remove,
        [VOLUMES_SURVEY] = survey_place,    [VOLUMES_REMOVE_MIRRORED] = stubs_remove_volume,
        [VOLUMES_LOCATE] = locate_volume,
    };
    struct volumes_job *job = job_new(v, functions[q->action], q->volume, q->copy_id);

    job->description = q->description != NULL ? xstrdup(q->description) : NULL;
    job->other_id = q->other_id != NULL ? xstrdup(q->other_id) : NULL;
    if (q->expected != NULL) {
        job->expected = (Skep__VolumeMark *)message_clone(&q->expected->base);
        job->expected->wanted_generation = 0; /* only the leader's steps change a mark */
    }
    job_set_mirror(job, q->mirror_id != NULL ? q->mirror_id : "");
    if (q->action == VOLUMES_SURVEY) {
        job->survey = xcalloc(1, sizeof(*job->survey));
        job->survey->same_engine = q->same_engine;
        if (q->list != NULL)
            job->survey->list = *q->list;
    }
    job->done = q->done;
    job->ctx = q->ctx;
    return job;
}

void volumes_cancel(struct volumes_job *job)
{
    if (job == NULL)
        return;
    job->done = NULL;
    if (job->started) {
        job_cancel(job->work);
        return;
    }
    DL_DELETE(job->v->jobs, job);
    start_jobs_soon(job->v);
    job_free(job);
}

void volumes_follow_mirrors(struct volumes *v)
{
    struct id usable[MIRRORS_MAX];
    size_t count = mirrors_list_usable(v->o.mirrors, usable);

    for (size_t i = 0; i < count; i++) {
        bool known = false;

        for (size_t k = 0; k < v->mounted_count && !known; k++)
            known = id_equal(&v->mounted[k], &usable[i]);
        if (!known) /* whoever had it before may have left some */
            job_new(v, copy_remove_temporary, NULL, NULL)->mirror = usable[i];
    }
    memcpy(v->mounted, usable, count * sizeof(*usable));
    v->mounted_count = count;
    start_jobs_soon(v);
}

void volumes_let_go(struct volumes *v, const char *mirror_id)
{
    volumes_follow_mirrors(v);
    for (const struct volumes_job *job = v->jobs; job != NULL; job = job->next) {
        if (job->run == stubs_release && !job->started && strcmp(job->mirror.s, mirror_id) == 0)
            return;
    }
    job_set_mirror(job_new(v, stubs_release, NULL, NULL), mirror_id);
}

struct volumes *volumes_new(const struct volumes_options *o, struct err *e)
{
    struct volumes *v = xcalloc(1, sizeof(*v));

    (void)e; /* nothing here can fail */
    v->o = *o;
    v->o.rsync = o->rsync != NULL ? o->rsync : "/usr/bin/rsync";
    v->o.pause_ms = o->pause_ms != 0 ? o->pause_ms : PAUSE_MS_DEFAULT;
    v->o.short_pause_ms = o->short_pause_ms != 0 ? o->short_pause_ms : SHORT_PAUSE_MS_DEFAULT;
    v->o.long_pass_ms = o->long_pass_ms != 0 ? o->long_pass_ms : LONG_PASS_MS_DEFAULT;
    v->own_dir = xasprintf("%s/volume-jobs", o->state_dir);
    v->paused_dir = xasprintf("%s/paused", v->own_dir);
    ASSERT(pthread_mutex_init(&v->root_lock, NULL) == 0);
    if (!pauses_thaw_all(o->pauses) || folder_has_entries(v->paused_dir))
        (void)job_new(v, pause_recover, NULL, NULL);
    if (folder_exists(v->own_dir))
        (void)job_new(v, copy_remove_temporary, NULL, NULL);
    return v;
}

void volumes_free(struct volumes *v)
{
    if (v == NULL)
        return;
    steps_deinit(v);
    for (const struct volumes_job *job = v->jobs; job != NULL; job = job->next)
        job_cancel(job->work);
    for (struct volumes_job *job = v->jobs, *next; job != NULL; job = next) {
        next = job->next;
        job_join(job->work);
        job_free(job);
    }
    loop_timer_cancel(v->o.loop, &v->start_timer);
    (void)pthread_mutex_destroy(&v->root_lock);
    free(v->own_dir);
    free(v->paused_dir);
    free(v->copies_dir);
    free(v);
}
