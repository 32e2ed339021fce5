/* Keeps this host's latest requests in memory, and hands them to readers. Requests with the same
 * route and outcome form a group, and room is always made in the largest group. So a flood does not
 * push out the errors of a quiet route. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_REQUEST_LOG_H
#define SKEP_AGENTD_HTTPS_CORE_REQUEST_LOG_H

#include "common/arena.h"
#include "proto/dispatcher.pb-c.h"

enum { REQUEST_LOG_BYTES_MAX = 8 << 20 };

struct proxy_request;
struct request_log;
struct request_log *request_log_new(size_t bytes_max);
/* Free the readers first. NULL is allowed. */
void request_log_free(struct request_log *log);

void request_log_add(struct request_log *log, const struct proxy_request *r);
/* Notes that requests never reached the log. */
void request_log_add_loss(struct request_log *log, uint32_t count, int64_t now_ns);
/* Notes that a former agent had the requests before this time. Adding older ones moves it back. */
void request_log_begin_at(struct request_log *log, int64_t time_ns);

struct request_reader;
/* Copies the subscription, which must have `requests`. */
struct request_reader *request_reader_new(struct request_log *log, const Skep__LogSubscription *m,
                                          int64_t now_ns);
/* NULL is allowed. */
void request_reader_free(struct request_reader *r);
/* Returns the next line, or NULL. Only a reader that follows gets more after NULL. */
Skep__LogPublishEntry *request_reader_next(struct request_reader *r, struct arena *a);

#endif
