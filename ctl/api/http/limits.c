#include "ctl/api/http/limits.h"

#include <inttypes.h>
#include <stdatomic.h>

#include "ctl/api/http/api.h"

static const char *const names[LIMITS] = {
    [LIMIT_CONNECTIONS] = "connections",
    [LIMIT_TLS_CONNECTIONS] = "tls_connections",
    [LIMIT_REQUESTS] = "requests",
    [LIMIT_BODY] = "body_bytes",
    [LIMIT_ENGINE_LIST] = "list_bytes",
    [LIMIT_HEADERS] = "headers",
    [LIMIT_REQUEST_TIME] = "request_seconds",
    [LIMIT_HOST_EVENTS] = "host_events",
};
static _Atomic uint64_t counts[LIMITS];

void limit_reached(enum limit which)
{
    (void)atomic_fetch_add(&counts[which], 1);
}

int api_metrics(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *text = "# HELP skep_api_limit_reached_total Calls and connections turned away.\n"
                       "# TYPE skep_api_limit_reached_total counter\n";

    (void)e;
    for (size_t i = 0; i < LIMITS; i++)
        text =
            arena_printf(r->c->arena, "%sskep_api_limit_reached_total{limit=\"%s\"} %" PRIu64 "\n",
                         text, names[i], atomic_load(&counts[i]));
    a->status = 200;
    a->text = text;
    return 0;
}
