#include "managerd/tasks/part.h"

#include <string.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/tls/acme_keys.h"
#include "managerd/model/exposition.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/clone_calls.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "managerd/tasks/core/dispatcher/load.h"
#include "managerd/tasks/core/dispatcher/routes.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"

enum { UNREPORTED_TASKS_MAX = 16384 };

/* ---- cores ---- */

static void *create_orchestrator(void)
{
    struct orchestrator *o = orchestrator_new();

    orchestrator_set_pace(o, UNREPORTED_TASKS_MAX);
    return o;
}

static void destroy_orchestrator(void *core)
{
    orchestrator_free(core);
}

static void *create_allocator(void)
{
    return allocator_new();
}

static void destroy_allocator(void *core)
{
    allocator_free(core);
}

static void *create_scheduler(void)
{
    struct scheduler *s = scheduler_new();

    scheduler_listen(s);
    return s;
}

static void destroy_scheduler(void *core)
{
    scheduler_free(core);
}

static char *unschedulable(void *ctx, const Skep__Service *service, const Skep__Node *node)
{
    return scheduler_unschedulable(ctx, service, node->id);
}

static void offer_placement(void *core, struct core_env *env, bool leading)
{
    (void)leading;
    env->matcher = scheduler_matcher(core);
    env->unschedulable = unschedulable;
    env->obstacle = scheduler_obstacle;
    env->suggest = scheduler_suggest;
    env->reconsiders = scheduler_reconsiders;
    env->scheduler_ctx = core;
}

/* Places the tasks that the orchestrator creates, in the same transaction. */
static bool place_early(void *core, const struct core_env *env, struct store_tx *tx)
{
    return scheduler_place(core, env, tx);
}

static void *create_dispatcher(void)
{
    struct dispatcher *d = dispatcher_new();

    dispatcher_set_temporary_site(d, acme_key_temporary_site(clock_wall_ns(), NULL));
    return d;
}

static void destroy_dispatcher(void *core)
{
    dispatcher_free(core);
}

static void offer_sessions(void *core, struct core_env *env, bool leading)
{
    env->heartbeat = dispatcher_heartbeat;
    env->dispatcher_ctx = core;
    /* No agent is served while the cores load, so that time must look like a pause. */
    if (leading)
        env->lag = dispatcher_note_lag(core, env);
}

static void on_managers_changed(void *core)
{
    dispatcher_managers_changed(core);
}

static bool has_told_managers(void *core)
{
    return dispatcher_managers_told(core);
}

/* ---- hooks ---- */

static void log_network(const Skep__Network *before, const Skep__Network *after)
{
    const char *name = object_name(&after->base);

    if (after->error[0] != '\0' && (before == NULL || strcmp(before->error, after->error) != 0))
        log_warn("network.unallocated", "network=%s name=%s error=\"%s\"", after->id, name,
                 after->error);
    if (after->fullness_percent > (before != NULL ? before->fullness_percent : 0))
        log_warn("network.full", "network=%s name=%s percent=%u", after->id, name,
                 after->fullness_percent);
    if (after->warning[0] != '\0' &&
        (before == NULL || strcmp(before->warning, after->warning) != 0))
        log_warn("network.warning", "network=%s name=%s warning=\"%s\"", after->id, name,
                 after->warning);
}

/* Tells which hosts come and go. A node's first READY is no news: `ca.issue` has named it. */
static void log_node(const Skep__Node *before, const Skep__Node *after)
{
    const char *host = after->description != NULL ? after->description->hostname : "";

    if (before->status == NULL || after->status == NULL ||
        before->status->state == after->status->state)
        return;
    switch (after->status->state) {
    case SKEP__NODE_STATE__NODE_DISCONNECTED:
        if (node_is_shutting_down(after)) {
            log_info("node.shutdown", "node=%s host=%s", after->id, host);
            break;
        }
        log_warn("node.disconnected", "node=%s host=%s address=%s next=\"it gets no new tasks\"",
                 after->id, host, after->status->address);
        break;
    case SKEP__NODE_STATE__NODE_DOWN:
        log_warn("node.down",
                 "node=%s host=%s address=%s reason=\"%s\" next=\"its tasks run elsewhere\"",
                 after->id, host, after->status->address, after->status->message);
        break;
    case SKEP__NODE_STATE__NODE_READY:
        if (before->status->state != SKEP__NODE_STATE__NODE_UNKNOWN)
            log_info("node.ready", "node=%s host=%s address=%s", after->id, host,
                     after->status->address);
        break;
    case SKEP__NODE_STATE__NODE_UNKNOWN:
    case _SKEP__NODE_STATE_IS_INT_SIZE:
        break;
    }
}

static void log_task(const Skep__Task *before, const Skep__Task *after)
{
    if (after->left_volume != NULL && before->left_volume == NULL)
        log_warn("volume.fresh", "volume=%s host=%s task=%s node=%s", after->left_volume->name,
                 after->left_volume->hostname, after->id, after->node_id);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    (void)calls;
    if (ev->after == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_TASK && ev->before != NULL)
        log_task((const Skep__Task *)ev->before, (const Skep__Task *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_NETWORK)
        log_network((const Skep__Network *)ev->before, (const Skep__Network *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_NODE && ev->before != NULL)
        log_node((const Skep__Node *)ev->before, (const Skep__Node *)ev->after);
}

static void deinit(struct calls *calls)
{
    loop_timer_cancel(calls->loop, &tasks_of(calls)->answers_timer);
}

static void answer(struct calls *calls)
{
    if (replica_leading(calls->replica))
        agent_calls_run(calls);
}

static void put_limits(struct calls *calls, struct exposition *x)
{
    struct dispatcher_limits agents;

    dispatcher_limits(replica_dispatcher(calls->replica), &agents);
    exposition_sample(x, agents.descriptions, "limit", "node_descriptions", NULL);
    exposition_sample(x, agents.texts, "limit", "status_texts", NULL);
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    exposition_value(
        x, "skep_leader_lag_seconds",
        "How long agents' calls and reports wait for the leader. It is 0 on a follower.",
        (double)dispatcher_load(replica_dispatcher(calls->replica)).lag_ms / 1000);
    exposition_value(x, "skep_agent_sessions", "Open agent sessions. Only the leader has any.",
                     dispatcher_session_count(replica_dispatcher(calls->replica)));
}

/* In the order in which they see a commit: tasks, their addresses, their nodes, and the agents. */
static const struct part_core cores[] = {
    { .ops = &orchestrator_ops,
      .create = create_orchestrator,
      .destroy = destroy_orchestrator,
      .throttled = true,
      .saves_reserve = true },
    { .ops = &allocator_ops, .create = create_allocator, .destroy = destroy_allocator },
    { .ops = &scheduler_ops,
      .create = create_scheduler,
      .destroy = destroy_scheduler,
      .throttled = true,
      .fill_env = offer_placement,
      .amends = &orchestrator_ops,
      .amend = place_early },
    { .ops = &dispatcher_ops,
      .create = create_dispatcher,
      .destroy = destroy_dispatcher,
      .never_batches = true,
      .fill_env = offer_sessions,
      .on_managers_changed = on_managers_changed,
      .has_told_managers = has_told_managers },
};

static const struct method methods[] = { TASKS_METHODS(METHOD_ROW) };

const struct part tasks_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct tasks_state),
    .deinit = deinit,
    .answer = answer,
    .on_event = on_event,
    .on_step_down = agent_calls_drop,
    .drop = agent_calls_redirect_all,
    .check_node_call = clone_calls_check,
    .put_metrics = put_metrics,
    .put_limits = put_limits,
};
