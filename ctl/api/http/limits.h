/* Counts how often the API endpoint has reached a limit; GET /metrics reports the counts in
 * Prometheus' format. Managers count their own limits (managerd/health/metrics.c). Thread safe. */
#ifndef SKEP_CTL_API_HTTP_LIMITS_H
#define SKEP_CTL_API_HTTP_LIMITS_H

enum limit {
    LIMIT_CONNECTIONS,     /* SERVER_CONNECTIONS_MAX: an idle connection is closed */
    LIMIT_TLS_CONNECTIONS, /* TLS_TERMINATOR_CONNECTIONS_MAX */
    LIMIT_REQUESTS,        /* CLIENTS_MAX */
    LIMIT_BODY,            /* API_BODY_BYTES_MAX */
    LIMIT_ENGINE_LIST,     /* ENGINE_LIST_BYTES_MAX */
    LIMIT_HEADERS,         /* SERVER_HEADERS_MAX */
    LIMIT_REQUEST_TIME,    /* IDLE_REQUEST_S_MAX */
    LIMIT_HOST_EVENTS,     /* HOST_EVENTS_MAX */
    LIMITS,
};

void limit_reached(enum limit which);

#endif
