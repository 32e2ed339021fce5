/* Reads a line of HAProxy's log, in the format of logging.c. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_REQUEST_LINE_H
#define SKEP_AGENTD_HTTPS_CORE_REQUEST_LINE_H

#include "agentd/https/core/request.h"
#include "common/id.h"
#include "common/ip.h"

#define REQUEST_RING "requests"

enum { REQUEST_LINE_BYTES_MAX = 4096, REQUEST_TEXT_CHARS_MAX = 256, REQUEST_METHOD_CHARS_MAX = 24 };

/* Holds the texts of its request. That has no route and no task ID yet, and a service only if it
 * reached the service's pool. */
struct request_line {
    struct proxy_request request;
    char service_id[ID_CHARS + 1];
    char client[IP_CHARS + 1], task_address[IP_CHARS + 1];
    char method[REQUEST_METHOD_CHARS_MAX + 1];
    char name[REQUEST_TEXT_CHARS_MAX + 1], path[REQUEST_TEXT_CHARS_MAX + 1];
};

/* Returns false for any other line, and for a request that the next worker logs. */
bool request_line_parse(const char *text, struct request_line *line);
/* Returns how many lines HAProxy says that it has dropped, or 0 for any other line. */
uint32_t request_line_dropped(const char *text);

#endif
