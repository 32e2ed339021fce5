#include "managerd/health/part.h"

static void deinit(struct calls *calls)
{
    problem_calls_drop(calls);
    notify_calls_free(calls);
    needs_deinit(&health_of(calls)->needs);
}

static void answer(struct calls *calls)
{
    timeline_feed_run(calls);
    problem_calls_run(calls);
    notify_calls_run(calls);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    problems_on_event(&health_of(calls)->problems, ev);
    if (health_of(calls)->sources.timeline != NULL)
        sources_on_event(&health_of(calls)->sources, ev);
}

static void fill_info(struct calls *calls, struct arena *a, Skep__InfoResponse *info)
{
    info->lacks = leader_needs_lacks(calls, a);
}

static const struct method methods[] = { HEALTH_METHODS(METHOD_ROW) };
static const struct part_core cores[] = {
    { .ops = &timeline_ops, .create = timeline_new, .destroy = timeline_free, .can_wait = true },
};

const struct part health_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct health_state),
    .deinit = deinit,
    .answer = answer,
    .on_event = on_event,
    .on_step_down = problem_calls_drop,
    .drop = notify_calls_drop,
    .fill_info = fill_info,
};
