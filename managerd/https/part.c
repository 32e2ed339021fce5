#include "managerd/https/part.h"

#include "managerd/host/options.h"
#include "managerd/https/acme/acme.h"
#include "managerd/https/core/status.h"
#include "managerd/https/route_metrics.h"

static void init(struct calls *calls)
{
    https_of(calls)->acme = acme_new(calls->loop, calls->replica, calls->options->run_dir);
}

static void deinit(struct calls *calls)
{
    traffic_deinit(&https_of(calls)->traffic);
    acme_free(https_of(calls)->acme);
}

static void run(struct calls *calls)
{
    acme_run(https_of(calls)->acme);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    traffic_on_event(&https_of(calls)->traffic, replica_store(calls->replica), ev,
                     loop_now_ms(calls->loop));
    acme_on_leader_event(https_of(calls)->acme, ev);
}

static void on_step_down(struct calls *calls)
{
    traffic_deinit(&https_of(calls)->traffic);
    acme_on_step_down(https_of(calls)->acme);
}

/* The routes come last, and get the room that is left in the answer. */
static void put_routes(struct exposition *x, struct calls *calls, struct arena *a)
{
    const size_t answer_bytes = RPC_MESSAGE_BYTES_MAX - (64 << 10), used = (size_t)ftell(x->out);
    const Skep__ClusterHealthResponse no_hosts = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct core_env env = replica_env(calls->replica);
    const Skep__RouteListResponse list = route_status_list(
        a, &(struct route_facts){ .store = env.store, .now_ns = env.wall_ns, .health = &no_hosts });

    route_metrics_write(x, &list, &https_of(calls)->traffic,
                        answer_bytes - MIN(used, answer_bytes));
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    CLEANUP_ARENA struct arena arena = { 0 };

    if (replica_leading(calls->replica))
        put_routes(x, calls, &arena);
}

static const struct method methods[] = { HTTPS_METHODS(METHOD_ROW) };

const struct part https_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct https_state),
    .init = init,
    .deinit = deinit,
    .run = run,
    .on_event = on_event,
    .on_step_down = on_step_down,
    .put_metrics = put_metrics,
};
