/* Asks the engine which of the host's bridges are its own, so that agentd/network keeps tasks out
 * of them (agentd/network/bridges.h). Asks only on a host that has a bridge whose name does not
 * tell. */
#include "agentd/internal.h"

#include <jansson.h>

#include "common/log.h"

/* The device of a network appears before the engine lists it, so the question is repeated, at
 * growing intervals. */
enum { PAUSE_MS_MIN = 500, PAUSE_MS_MAX = 60 * 1000, ANSWER_MS_MAX = 30 * 1000 };

static void ask(void *ctx, uint64_t now_ms);

static void ask_later(struct agent *ag)
{
    struct engine_bridges *b = &ag->networks.bridges;

    loop_timer_set(ag->loop, &b->timer, loop_now_ms(ag->loop) + b->pause_ms, ask, ag);
    b->pause_ms = MIN(2 * b->pause_ms, (uint32_t)PAUSE_MS_MAX);
}

static void listed(void *ctx, const struct engine_response *r)
{
    struct agent *ag = ctx;
    json_t *all = r->status == 200 ? json_loadb(r->body, r->size, 0, NULL) : NULL;
    const char **names = xcalloc(json_array_size(all) + 1, sizeof(*names));
    size_t count = 0;

    ag->networks.bridges.call = NULL;
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *options = json_object_get(json_array_get(all, i), "Options");

        names[count] =
            json_string_value(json_object_get(options, "com.docker.network.bridge.name"));
        count += names[count] != NULL;
    }
    if (json_is_array(all))
        net_set_engine_bridges(ag->networks.net, names, count);
    else
        log_debug("engine.bridges", "error=\"%s\" retry=yes", r->err.message);
    free(names);
    json_decref(all);
    ask_later(ag);
}

static void ask(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;
    const struct engine_request request = {
        .method = "GET",
        .path = "/networks?filters=%7B%22driver%22%3A%5B%22bridge%22%5D%7D",
        .deadline_ms = ANSWER_MS_MAX,
        .unversioned = true,
        .done = listed,
        .ctx = ag,
    };
    struct err e = { 0 };

    (void)now_ms;
    ag->networks.bridges.call = engine_call_start(ag->engine, &request, &e);
    if (ag->networks.bridges.call == NULL)
        ask_later(ag);
}

void engine_bridges_stop(struct agent *ag)
{
    struct engine_bridges *b = &ag->networks.bridges;

    loop_timer_cancel(ag->loop, &b->timer);
    engine_call_cancel(b->call);
    b->call = NULL;
}

void engine_bridges_follow(struct agent *ag)
{
    struct engine_bridges *b = &ag->networks.bridges;
    uint64_t unclear = ag->networks.net != NULL ? net_unclear_bridges(ag->networks.net) : 0;

    if (unclear == b->unclear)
        return;
    engine_bridges_stop(ag);
    b->unclear = unclear;
    b->pause_ms = PAUSE_MS_MIN;
    if (unclear != 0)
        ask(ag, 0);
}
