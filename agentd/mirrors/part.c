/* Connects the mirrors to the leader, and to the parts that use their file systems. */
#include "agentd/engine/watch.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/volumes/step_reports.h"

static void on_mirror_mounted(void *ctx, const char *id)
{
    struct agent *ag = ctx;

    (void)id;
    PARTS_EACH(ag, on_mirrors_changed);
    PARTS_EACH(ag, on_volumes_changed);
}

static void on_mirror_let_go(void *ctx, const char *id)
{
    struct agent *ag = ctx;

    PARTS_EACH(ag, let_go, id);
}

static void on_mirror_status(void *ctx)
{
    struct agent *ag = ctx;

    PARTS_EACH(ag, on_mirrors_changed);
    description_set_mirrors(ag->description, mirrors_support(ag->mirrors));
    if (link_epoch(ag->link) != 0) /* a new session gets a report anyway */
        step_reports_due(ag->mirror_reports);
}

static const ProtobufCMessage *report_mirrors(const void *mirrors, char *session_id,
                                              struct arena *a)
{
    Skep__MirrorReport *report = mirrors_report(mirrors, a);

    if (report == NULL)
        return NULL;
    report->session_id = session_id;
    return &report->base;
}

static void init(struct agent *ag)
{
    const struct mirrors_options o = {
        .loop = ag->loop,
        .run_dir = ag->o.run_dir,
        .state_dir = ag->o.state_dir,
        .on_mounted = on_mirror_mounted,
        .on_let_go = on_mirror_let_go,
        .on_status = on_mirror_status,
        .ctx = ag,
    };

    ag->mirrors = mirrors_new(&o);
    ag->mirror_reports = step_reports_new(ag->loop, ag->link, SKEP__METHOD__METHOD_MIRROR_REPORT,
                                          report_mirrors, ag->mirrors);
}

static void deinit(struct agent *ag)
{
    step_reports_free(ag->mirror_reports);
    mirrors_free(ag->mirrors);
}

static void begin_leave(struct agent *ag)
{
    mirrors_begin_leave(ag->mirrors);
}

static void leave(struct agent *ag)
{
    mirrors_leave(ag->mirrors);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    mirrors_assign(ag->mirrors, resp->mirrors, resp->n_mirrors);
    if (resp->complete) /* a new session */
        step_reports_due(ag->mirror_reports);
}

static void on_engine_info(struct agent *ag, const char *info, size_t size)
{
    (void)info, (void)size;
    mirrors_set_engine_folder(ag->mirrors, ag->engine_state->engine_paths.root);
}

const struct agent_part agent_mirrors_part = {
    .init = init,
    .deinit = deinit,
    .on_leave = begin_leave,
    .on_drained = leave,
    .on_outside = leave,
    .on_removed = leave,
    .on_assignments = on_assignments,
    .on_engine_info = on_engine_info,
};
