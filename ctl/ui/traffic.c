/* Gives a page the recent requests of a service's routes. */
#include "ctl/ops/routes.h"
#include "ctl/ui/service_handlers.h"
#include "ctl/ui/text.h"

static json_t *latency_json(uint32_t latency_us)
{
    return latency_us != 0 ? json_real(latency_us / 1e3) : json_null();
}

static json_t *sample_json(const Skep__TrafficSample *s)
{
    if (s == NULL)
        return json_null();
    return json_pack("{sfsfsfsoso}", "requests", s->requests, "refused", s->refused, "failed",
                     s->failed, "median", latency_json(s->median_us), "p95",
                     latency_json(s->p95_us));
}

static json_t *route_json(const Skep__RouteTraffic *r)
{
    json_t *history = json_array();

    for (size_t i = 0; i < r->n_history; i++)
        (void)json_array_append_new(history, sample_json(r->history[i]));
    return json_pack("{sosbsososo}", "route", ui_text(r->route), "failing",
                     r->state != SKEP__ROUTE_TRAFFIC__STATE__FINE, "summary", ui_text(r->summary),
                     "total", sample_json(r->total), "history", history);
}

int ui_service_traffic(struct api_request *r, struct api_answer *a, struct err *e)
{
    const Skep__RouteTrafficResponse *list = NULL;
    int rc = route_traffic_get(r->c, r->names.items[0], true, &list, e);

    if (rc < 0)
        return rc;
    json_t *routes = json_array();

    for (size_t i = 0; i < list->n_routes; i++)
        (void)json_array_append_new(routes, route_json(list->routes[i]));
    return api_answer_json(a, 200,
                           json_pack("{sIsIsIso}", "interval", (json_int_t)list->sample_ms, "span",
                                     (json_int_t)list->history_ms, "omitted",
                                     (json_int_t)list->omitted, "routes", routes));
}
