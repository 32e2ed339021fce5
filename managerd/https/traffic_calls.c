/* Handles METHOD_ROUTE_LIST, METHOD_TRAFFIC_REPORT and METHOD_ROUTE_TRAFFIC. */
#include "managerd/access/rights.h"
#include "managerd/https/core/status.h"
#include "managerd/https/core/traffic/findings.h"
#include "managerd/https/part.h"
#include "managerd/tasks/core/dispatcher/routes.h"
#include "managerd/tasks/part.h"

void traffic_report_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    Skep__TrafficReportResponse answer = SKEP__TRAFFIC_REPORT_RESPONSE__INIT;
    const struct store *s = replica_store(calls->replica);

    if (store_node(s, in->caller.node_id) != NULL)
        answer.pause_ms =
            traffic_take(&https_of(calls)->traffic, s, in->caller.node_id,
                         (const Skep__TrafficReportRequest *)in->request, loop_now_ms(calls->loop));
    incoming_reply(in, &answer.base);
}

void route_traffic_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__RouteTrafficRequest *req = (const Skep__RouteTrafficRequest *)in->request;
    const struct core_env env = replica_env(calls->replica);
    const struct traffic_facts facts = { &https_of(calls)->traffic, env.store, env.wall_ns,
                                         loop_now_ms(calls->loop) };
    const Skep__Service *service = store_service(env.store, req->service_id);
    struct err e = { 0 };

    if (service == NULL) {
        incoming_fail(in, err_set(&e, ERR_NOT_FOUND, "service %.25s not found", req->service_id),
                      &e);
        return;
    }
    traffic_advance(&https_of(calls)->traffic, facts.now_ms);
    const Skep__RouteTrafficResponse answer =
        traffic_findings(&in->arena, &facts, service, req->history);

    incoming_reply(in, &answer.base);
}

void route_list_call(struct incoming *in)
{
    struct replica *replica = calls_of(in)->replica;
    const struct core_env env = replica_env(replica);
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct route_facts facts = {
        .store = env.store,
        .now_ns = env.wall_ns,
        .health = &health,
        .digest = dispatcher_routes_digest(replica_dispatcher(replica), env.store),
    };

    dispatcher_health(replica_dispatcher(replica), &in->arena, &health);
    Skep__RouteListResponse answer = route_status_list(&in->arena, &facts);

    route_status_add_faults(&in->arena, &facts, &answer);
    rights_reply(in, &answer.base);
}
