#include "managerd/https/route_metrics.h"

#include <string.h>

/* A route takes this many lines, and each is at most this long without the labels' values. */
enum { LINES_PER_ROUTE = TRAFFIC_CLASSES + TRAFFIC_BUCKETS + 3, LINE_BYTES = 90 };

struct row {
    const Skep__RouteStatus *status;
    const char *route;
    const struct traffic_counts *counts;
};

static void put_requests(struct exposition *x, const struct row *rows, size_t count)
{
    static const char *const classes[TRAFFIC_CLASSES] = { "aborted", "1xx", "2xx",
                                                          "3xx",     "4xx", "5xx" };

    exposition_family(x, "skep_route_requests_total",
                      "Requests through all hosts, by the class of their status: 1xx to 5xx, or "
                      "aborted if the client left before the answer.");
    for (const struct row *r = rows; r < rows + count; r++) {
        for (size_t i = 0; i < TRAFFIC_CLASSES; i++)
            exposition_sample(x, (double)r->counts->statuses[i], "route", r->route, "service",
                              r->status->service_name, "status", classes[i], NULL);
    }
}

static void put_latencies(struct exposition *x, const struct row *rows, size_t count)
{
    double bounds[ARRAY_LEN(traffic_bounds_us)];

    for (size_t i = 0; i < ARRAY_LEN(bounds); i++)
        bounds[i] = traffic_bounds_us[i] / 1e6;
    exposition_histograms(x, "skep_route_latency_seconds",
                          "Time until a task's answer began. The length of a download, a stream "
                          "or a WebSocket does not count.");
    for (const struct row *r = rows; r < rows + count; r++) {
        const struct exposition_histogram h = { bounds, r->counts->latencies, TRAFFIC_BUCKETS,
                                                (double)r->counts->latency_sum_us / 1e6 };

        exposition_buckets(x, &h, "route", r->route, "service", r->status->service_name, NULL);
    }
}

static void put_certificates(struct exposition *x, const struct row *rows, size_t count)
{
    exposition_family(x, "skep_route_certificate_expiry_timestamp_seconds",
                      "Time at which the route's certificate expires. It is absent until there is "
                      "one.");
    for (const struct row *r = rows; r < rows + count; r++) {
        if (r->status->expires_at != 0)
            exposition_sample(x, (double)r->status->expires_at / 1e9, "route", r->route, "service",
                              r->status->service_name, NULL);
    }
}

void route_metrics_write(struct exposition *x, const Skep__RouteListResponse *list,
                         const struct traffic *t, size_t bytes_max)
{
    static const struct traffic_counts none;
    CLEANUP_ARENA struct arena a = { 0 };
    struct row *rows = arena_array(&a, list->n_routes + 1, sizeof(*rows));
    size_t count = 0, omitted = 0, bytes = 0;

    for (size_t i = 0; i < list->n_routes; i++) {
        const Skep__RouteStatus *status = list->routes[i];
        const char *route = arena_printf(&a, "%s%s", status->name, status->path);
        const struct route_traffic *counted = traffic_of_route(t, status->service_id, route);

        if (status->service_id[0] == '\0') /* a certificate without a route */
            continue;
        bytes += LINES_PER_ROUTE * (LINE_BYTES + strlen(route) + strlen(status->service_name));
        if (bytes > bytes_max)
            omitted++;
        else /* Zeros let Prometheus see the first requests as an increase. */
            rows[count++] =
                (struct row){ status, route, counted != NULL ? &counted->total : &none };
    }
    put_requests(x, rows, count);
    put_latencies(x, rows, count);
    put_certificates(x, rows, count);
    exposition_value(x, "skep_route_metrics_omitted",
                     "Routes that lack their own metrics because the answer would be too large.",
                     (double)omitted);
}
