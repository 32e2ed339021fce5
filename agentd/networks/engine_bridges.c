#include "agentd/networks/engine_bridges.h"

#include <jansson.h>
#include <stdlib.h>

#include "common/backoff.h"
#include "common/log.h"

/* The device of a network appears before the engine lists it, so the request is repeated, at
 * growing intervals. */
enum { PAUSE_MS_MIN = 500, PAUSE_MS_MAX = 60 * 1000, ANSWER_MS_MAX = 30 * 1000 };

struct engine_bridges {
    struct loop *loop;
    struct engine *engine;
    struct net *net;
    uint64_t unclear; /* net_unclear_bridges() that the requests are about */
    struct engine_call *call;
    struct loop_timer timer;
    uint32_t retries;
};

static void ask(void *ctx, uint64_t now_ms);

static void ask_later(struct engine_bridges *b)
{
    uint32_t pause_ms = backoff_ms(b->retries++, PAUSE_MS_MIN, PAUSE_MS_MAX);

    loop_timer_set(b->loop, &b->timer, loop_now_ms(b->loop) + pause_ms, ask, b);
}

static void listed(void *ctx, const struct engine_response *r)
{
    struct engine_bridges *b = ctx;
    json_t *all = r->status == 200 ? json_loadb(r->body, r->size, 0, NULL) : NULL;
    const char **names = xcalloc(json_array_size(all) + 1, sizeof(*names));
    size_t count = 0;

    b->call = NULL;
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *options = json_object_get(json_array_get(all, i), "Options");

        names[count] =
            json_string_value(json_object_get(options, "com.docker.network.bridge.name"));
        count += names[count] != NULL;
    }
    if (json_is_array(all))
        net_set_engine_bridges(b->net, names, count);
    else
        log_debug("engine.bridges", "error=\"%s\" retry=yes", r->err.message);
    free(names);
    json_decref(all);
    ask_later(b);
}

static void ask(void *ctx, uint64_t now_ms)
{
    struct engine_bridges *b = ctx;
    const struct engine_request request = {
        .method = "GET",
        .path = "/networks?filters=%7B%22driver%22%3A%5B%22bridge%22%5D%7D",
        .deadline_ms = ANSWER_MS_MAX,
        .unversioned = true,
        .done = listed,
        .ctx = b,
    };
    struct err e = { 0 };

    (void)now_ms;
    b->call = engine_call_start(b->engine, &request, &e);
    if (b->call == NULL)
        ask_later(b);
}

static void stop(struct engine_bridges *b)
{
    loop_timer_cancel(b->loop, &b->timer);
    engine_call_cancel(b->call);
    b->call = NULL;
}

void engine_bridges_follow(struct engine_bridges *b)
{
    uint64_t unclear = net_unclear_bridges(b->net);

    if (unclear == b->unclear)
        return;
    stop(b);
    b->unclear = unclear;
    b->retries = 0;
    if (unclear != 0)
        ask(b, 0);
}

struct engine_bridges *engine_bridges_new(struct loop *loop, struct engine *engine, struct net *net)
{
    struct engine_bridges *b = xcalloc(1, sizeof(*b));

    b->loop = loop;
    b->engine = engine;
    b->net = net;
    return b;
}

void engine_bridges_free(struct engine_bridges *b)
{
    if (b == NULL)
        return;
    stop(b);
    free(b);
}
