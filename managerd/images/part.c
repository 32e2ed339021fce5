#include "managerd/images/part.h"

#include "managerd/host/options.h"
#include "managerd/images/logins/renewal.h"

static void init(struct calls *calls)
{
    images_of(calls)->renewal =
        renewal_new(calls->loop, calls->replica, calls->options->credential_helper_dir);
}

static void deinit(struct calls *calls)
{
    image_sources_deinit(&images_of(calls)->image_sources);
    job_join(images_of(calls)->job);
    arena_deinit(&images_of(calls)->arena);
    renewal_free(images_of(calls)->renewal);
}

static void run(struct calls *calls)
{
    renewal_run(images_of(calls)->renewal);
    image_calls_run(calls);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    renewal_on_leader_event(images_of(calls)->renewal, ev);
}

static const struct method methods[] = { IMAGES_METHODS(METHOD_ROW) };

const struct part images_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct images_state),
    .init = init,
    .deinit = deinit,
    .run = run,
    .on_event = on_event,
};
