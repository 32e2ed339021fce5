#include "managerd/requests/part.h"

#include "managerd/model/exposition.h"
#include "managerd/requests/dispatch.h"

static void drop(struct calls *calls)
{
    control_watches_drop(calls);
    control_changes_drop(calls);
}

static void put_limits(struct calls *calls, struct exposition *x)
{
    exposition_sample(x, requests_of(calls)->watches_refused, "limit", "watches", NULL);
    exposition_sample(x, requests_of(calls)->forwarded_refused, "limit", "forwarded_calls", NULL);
}

static const struct method methods[] = { REQUESTS_METHODS(METHOD_ROW) };

const struct part requests_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct requests_state),
    .run = control_changes_run,
    .answer = control_watches_run,
    .on_snapshot = control_watches_drop,
    .on_leader = calls_on_leader,
    .drop = drop,
    .put_limits = put_limits,
};
