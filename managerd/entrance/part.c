#include "managerd/entrance/part.h"

#include "managerd/entrance/core/floating.h"
#include "managerd/entrance/floating_hook.h"
#include "managerd/https/part.h"

static void *create_floating(void)
{
    return floating_new();
}

static void destroy_floating(void *core)
{
    floating_free(core);
}

static void init(struct calls *calls)
{
    entrance_of(calls)->floating_hook = floating_hook_new(calls->loop, calls->replica);
    floating_use_traffic(replica_core(calls->replica, &floating_ops), &https_of(calls)->traffic);
}

static void deinit(struct calls *calls)
{
    floating_hook_free(entrance_of(calls)->floating_hook);
}

static void run(struct calls *calls)
{
    floating_hook_run(entrance_of(calls)->floating_hook);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    (void)calls;
    floating_log_moves(ev);
}

static void on_step_down(struct calls *calls)
{
    floating_hook_cancel(entrance_of(calls)->floating_hook);
}

static const struct part_core cores[] = {
    { .ops = &floating_ops, .create = create_floating, .destroy = destroy_floating },
};

const struct part entrance_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .state_size = sizeof(struct entrance_state),
    .init = init,
    .deinit = deinit,
    .run = run,
    .on_event = on_event,
    .on_step_down = on_step_down,
    .next_changed = floating_next_agent,
    .assign = floating_attach,
};
