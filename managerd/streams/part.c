#include "managerd/streams/part.h"

#include "managerd/model/exposition.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/core/proxied/proxied.h"

static void init(struct calls *calls)
{
    streams_of(calls)->logs = log_broker_new();
    exchange_calls_init(calls);
}

static void deinit(struct calls *calls)
{
    log_broker_free(streams_of(calls)->logs);
    exchanges_free(streams_of(calls)->exchanges);
}

static void answer(struct calls *calls)
{
    exchange_calls_run(calls); /* may invite an agent, which log_calls_run() then answers */
    log_calls_run(calls);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    log_broker_on_event(streams_of(calls)->logs, ev);
}

static void put_limits(struct calls *calls, struct exposition *x)
{
    struct log_broker_limits logs;
    struct exchange_stats exchanges;

    log_broker_limits(streams_of(calls)->logs, &logs);
    exchanges_stats(streams_of(calls)->exchanges, &exchanges);
    exposition_sample(x, logs.lines, "limit", "log_lines", NULL);
    exposition_sample(x, logs.reasons, "limit", "log_reason", NULL);
    exposition_sample(x, logs.readers, "limit", "log_readers", NULL);
    exposition_sample(x, exchanges.refused, "limit", "exchanges", NULL);
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    struct exchange_stats s;

    exchanges_stats(streams_of(calls)->exchanges, &s);
    exposition_value(x, "skep_exchanges",
                     "Open streams that this manager proxies to nodes' Docker engines.", s.count);
    exposition_value(x, "skep_exchange_bytes", "Bytes buffered in proxied streams.",
                     (double)s.bytes);
    exposition_value(x, "skep_exchanges_total", "Proxied streams opened.", (double)s.opened);
    exposition_value(x, "skep_exchanges_deserted_total",
                     "Proxied streams closed because the node or the client was gone.",
                     (double)s.deserted);
}

static const struct method methods[] = { STREAMS_METHODS(METHOD_ROW) };

const struct part streams_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct streams_state),
    .init = init,
    .deinit = deinit,
    .answer = answer,
    .on_event = on_event,
    .on_step_down = log_calls_drop,
    .drop = exchange_calls_drop,
    .put_metrics = put_metrics,
    .put_limits = put_limits,
};
