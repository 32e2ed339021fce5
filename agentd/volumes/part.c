/* Connects the copies of volumes to the leader and to the tasks. The pauses are a part of their
 * own, because the tasks need them first. */
#include "agentd/tasks/executor/executor.h"
#include "agentd/tasks/tasks.h"
#include "agentd/volumes/copy/volumes.h"
#include "agentd/volumes/step_reports.h"
#include "proto/volume_moves.pb-c.h"

static void init_pauses(struct agent *ag)
{
    ag->pauses = pauses_new(ag->o.run_dir);
}

static void deinit_pauses(struct agent *ag)
{
    pauses_free(ag->pauses);
}

const struct agent_part agent_pauses_part = { .init = init_pauses, .deinit = deinit_pauses };

static void on_volumes_changed(void *ctx)
{
    struct agent *ag = ctx;

    PARTS_EACH(ag, on_volumes_changed);
}

static void on_step_status(void *ctx, const Skep__VolumeStepStatus *status)
{
    struct agent *ag = ctx;

    (void)status; /* every report has all statuses */
    step_reports_due(ag->step_reports);
}

static void *pull_for_step(void *ctx, const Skep__VolumeStep *step, volumes_pulled_fn *done,
                           void *done_ctx)
{
    struct agent *ag = ctx;

    return executor_prepull(ag->executor, step, done, done_ctx);
}

static void free_pull(void *pull)
{
    executor_prepull_free(pull);
}

static void on_stuck(void *ctx)
{
    struct agent *ag = ctx;

    tasks_feed_all(ag->tasks, TASK_EV_TIMER);
}

static const ProtobufCMessage *report_steps(const void *volumes, char *session_id, struct arena *a)
{
    Skep__VolumeStepReport *report = MESSAGE_NEW(a, volume_step_report);

    report->session_id = session_id;
    report->statuses = arena_array(a, VOLUMES_STEPS_MAX, sizeof(Skep__VolumeStepStatus *));
    for (size_t i = 0; i < VOLUMES_STEPS_MAX && volumes_status(volumes, i) != NULL; i++)
        report->statuses[report->n_statuses++] =
            (Skep__VolumeStepStatus *)volumes_status(volumes, i);
    return report->n_statuses > 0 ? &report->base : NULL;
}

static void init(struct agent *ag)
{
    const struct volumes_options o = {
        .loop = ag->loop,
        .transfer = ag->transfer,
        .engine_socket = ag->o.engine_socket,
        .state_dir = ag->o.state_dir,
        .pauses = ag->pauses,
        .mirrors = ag->mirrors,
        .on_stuck = on_stuck,
        .on_status = on_step_status,
        .on_change = on_volumes_changed,
        .pull = pull_for_step,
        .pull_free = free_pull,
        .ctx = ag,
    };

    ag->volumes = volumes_new(&o, NULL);
    ag->step_reports = step_reports_new(ag->loop, ag->link, SKEP__METHOD__METHOD_VOLUME_STEP_REPORT,
                                        report_steps, ag->volumes);
}

static void deinit(struct agent *ag)
{
    step_reports_free(ag->step_reports);
    volumes_free(ag->volumes);
}

static void drop_steps(struct agent *ag)
{
    volumes_set_steps(ag->volumes, NULL, 0);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    volumes_set_steps(ag->volumes, resp->volume_steps, resp->n_volume_steps);
    if (resp->complete) /* a new session */
        step_reports_due(ag->step_reports);
}

static void on_mirrors_changed(struct agent *ag)
{
    volumes_follow_mirrors(ag->volumes);
}

static void let_go(struct agent *ag, const char *mirror_id)
{
    volumes_let_go(ag->volumes, mirror_id);
}

const struct agent_part agent_volumes_part = {
    .init = init,
    .deinit = deinit,
    .on_leave = drop_steps,
    .on_removed = drop_steps,
    .on_assignments = on_assignments,
    .on_mirrors_changed = on_mirrors_changed,
    .let_go = let_go,
};
