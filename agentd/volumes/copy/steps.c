/* Follows the leader's list of steps: a SERVE step is an offer, a PULL step is passed to the owner,
 * and every other step is a job. */
#include "agentd/volumes/copy/internal.h"

#include <string.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/log.h"
#include "common/message.h"
#include "common/utf8.h"

enum { PROGRESS_MS = 1000 };

struct step {
    struct volumes *v;
    Skep__VolumeStep *spec;
    struct volumes_job *job;
    struct transfer_offer *offer;
    void *pull;
    Skep__VolumeStepStatus status;
    struct mark mark;
    Skep__FoundMark found; /* borrows from `mark` */
    char error[ERR_MESSAGE_BYTES_MAX];
    bool unreported;
};

/* ---- statuses ---- */

static void report(void *ctx, uint64_t now_ms)
{
    struct volumes *v = ctx;

    for (size_t i = 0; i < v->step_count; i++) {
        struct step *s = v->steps[i];

        if (s->job != NULL) {
            uint64_t done = s->job->bytes_done, total = s->job->bytes_total;

            s->unreported |= done != s->status.bytes_done || total != s->status.bytes_total;
            s->status.bytes_done = done;
            s->status.bytes_total = total;
            if (!loop_timer_armed(&v->report_timer))
                loop_timer_set(v->o.loop, &v->report_timer, now_ms + PROGRESS_MS, report, v);
        }
        bool due = s->unreported && v->o.on_status != NULL;
        s->unreported = false;
        if (due)
            v->o.on_status(v->o.ctx, &s->status);
    }
}

static void report_soon(struct volumes *v)
{
    loop_timer_set(v->o.loop, &v->report_timer, 0, report, v);
}

static bool may_pass(int rc)
{
    return rc == -ERR_UNAVAILABLE || rc == -ERR_TIMEOUT || rc == -ERR_BUSY || rc == -ERR_CONFLICT ||
           rc == -ERR_CANCELED;
}

static void step_end(struct step *s, int rc, const struct err *e)
{
    const ProtobufCEnumValue *action = protobuf_c_enum_descriptor_get_value(
        &skep__volume_step__action__descriptor, s->spec->action);
    const char *name = action != NULL ? action->name : "unknown";
    char quoted[PLAIN_QUOTABLE_MAX];

    s->status.state =
        rc == 0 ? SKEP__VOLUME_STEP_STATUS__STATE__DONE : SKEP__VOLUME_STEP_STATUS__STATE__FAILED;
    /* A move can choose another node, but old data has to be set aside where it is. */
    s->status.retry = may_pass(rc) || (rc == -ERR_NO_SPACE &&
                                       s->spec->action == SKEP__VOLUME_STEP__ACTION__SET_ASIDE);
    if (rc < 0) {
        plain_format(s->error, sizeof(s->error), "%s", err_message(e, rc));
        utf8_clean(s->error);
        log_warn("volume.step", "action=%s volume=%s copy=%s error=\"%s\"", name, s->spec->volume,
                 s->spec->copy_id, plain_quotable(quoted, s->error));
    } else {
        log_info("volume.step", "action=%s volume=%s copy=%s", name, s->spec->volume,
                 s->spec->copy_id);
    }
    s->unreported = true;
    report_soon(s->v);
}

const Skep__VolumeStepStatus *volumes_status(const struct volumes *v, size_t n)
{
    return n < v->step_count ? &v->steps[n]->status : NULL;
}

/* ---- steps ---- */

static void on_done(void *ctx, const struct volumes_result *r)
{
    struct step *s = ctx;

    s->job = NULL;
    if (r->rc == 0) {
        s->status.bytes_done = s->status.bytes_total = r->size_bytes;
        s->status.taken_at = r->taken_at_ns;
        s->mark = r->mark;
        s->found = mark_found(&s->mark);
        s->status.mark = &s->found;
    }
    step_end(s, r->rc, &r->err);
}

static void on_pulled(void *ctx, int rc, const struct err *why)
{
    step_end(ctx, rc, why);
}

static int check_paths(struct volumes_job *job, struct err *e)
{
    for (size_t i = 0; i < job->step->n_paths; i++) {
        if (access(job->step->paths[i], F_OK) < 0)
            return err_set(e, ERR_PRECONDITION, "its bind source %.150s does not exist there",
                           job->step->paths[i]);
    }
    return 0;
}

static void configure(struct volumes_job *job, struct step *s)
{
    const Skep__VolumeStep *spec = s->spec;

    job->consistency = spec->consistency;
    job->may_rescue = spec->may_rescue;
    job->ctx = s;
    job_set_mirror(job, spec->copy_mirror_id);
    if (spec->expected != NULL)
        job->expected = (Skep__VolumeMark *)message_clone(&spec->expected->base);
    job->may_skip_aside = spec->aside_id[0] != '\0' && strcmp(spec->aside_id, spec->copy_id) == 0;
    if (spec->aside_id[0] != '\0' && !job->may_skip_aside)
        job->other_id = xstrdup(spec->aside_id);
    if (job->run == check_paths)
        job->step = (Skep__VolumeStep *)message_clone(&spec->base);
}

static void on_stream(void *ctx, struct transfer_stream *stream)
{
    struct step *s = ctx;
    struct volumes_job *job = job_new(s->v, serve_stream, s->spec->volume, NULL);

    job->stream = stream;
    configure(job, s);
}

static void start_serving(struct step *s)
{
    struct err e = { 0 };

    if (check_volume_name(s->spec->volume, &e) == 0)
        s->offer = transfer_offer(s->v->o.transfer, s->spec->grant, on_stream, s, &e);
    step_end(s, s->offer != NULL ? 0 : -e.code, &e);
}

static struct step *step_new(struct volumes *v, const Skep__VolumeStep *spec)
{
    static job_fn *const functions[] = {
        [SKEP__VOLUME_STEP__ACTION__FETCH] = fetch_remote,
        [SKEP__VOLUME_STEP__ACTION__ACTIVATE] = copy_activate,
        [SKEP__VOLUME_STEP__ACTION__SET_ASIDE] = copy_set_aside,
        [SKEP__VOLUME_STEP__ACTION__REMOVE_COPY] = copy_remove,
        [SKEP__VOLUME_STEP__ACTION__MARK] = identity_mark,
        [SKEP__VOLUME_STEP__ACTION__CHECK_PATHS] = check_paths,
    };
    struct step *s = xcalloc(1, sizeof(*s));
    struct err e = { 0 };

    s->v = v;
    s->spec = (Skep__VolumeStep *)message_clone(&spec->base);
    skep__volume_step_status__init(&s->status);
    s->status.id = s->spec->id;
    s->status.error = s->error;
    if (spec->action == SKEP__VOLUME_STEP__ACTION__PULL && v->o.pull != NULL) {
        s->pull = v->o.pull(v->o.ctx, s->spec, on_pulled, s);
    } else if ((size_t)spec->action >= ARRAY_LEN(functions) ||
               spec->action == SKEP__VOLUME_STEP__ACTION__PULL ||
               (unsigned)spec->consistency > CONSISTENCY_STOPPED) {
        step_end(s, err_set(&e, ERR_UNSUPPORTED, "agentd is too old for this step; upgrade it"),
                 &e);
    } else if (spec->action == SKEP__VOLUME_STEP__ACTION__SERVE) {
        start_serving(s);
    } else {
        s->job = job_new(v, functions[spec->action], s->spec->volume, s->spec->copy_id);
        s->job->done = on_done;
        configure(s->job, s);
        if (spec->grant != NULL)
            s->job->grant = (Skep__TransferGrant *)message_clone(&spec->grant->base);
        report_soon(v);
    }
    return s;
}

static void step_free(struct step *s)
{
    for (struct volumes_job *job = s->v->jobs, *next; job != NULL; job = next) {
        next = job->next;
        if (job->ctx != s)
            continue;
        job->ctx = NULL;
        volumes_cancel(job);
    }
    transfer_withdraw(s->offer);
    if (s->pull != NULL)
        s->v->o.pull_free(s->pull);
    explicit_bzero(s->spec->registry_auth, strlen(s->spec->registry_auth));
    free(s->spec);
    free(s);
}

static struct step **find(struct step **steps, size_t count, const char *id)
{
    for (size_t i = 0; i < count; i++) {
        if (steps[i] != NULL && strcmp(steps[i]->spec->id, id) == 0)
            return &steps[i];
    }
    return NULL;
}

void volumes_set_steps(struct volumes *v, Skep__VolumeStep *const *steps, size_t count)
{
    CLEANUP_FREE struct step **former = v->steps;
    size_t former_count = v->step_count;

    count = MIN(count, (size_t)VOLUMES_STEPS_MAX);
    v->steps = xcalloc(count + 1, sizeof(struct step *));
    v->step_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (find(v->steps, v->step_count, steps[i]->id) != NULL)
            continue;
        struct step **known = find(former, former_count, steps[i]->id);

        v->steps[v->step_count++] = known != NULL ? TAKE_PTR(*known) : step_new(v, steps[i]);
    }
    for (size_t i = 0; i < former_count; i++) {
        if (former[i] != NULL)
            step_free(former[i]);
    }
    if (v->step_count > 0)
        report_soon(v);
}

void steps_deinit(struct volumes *v)
{
    volumes_set_steps(v, NULL, 0);
    loop_timer_cancel(v->o.loop, &v->report_timer);
    free(TAKE_PTR(v->steps));
}
