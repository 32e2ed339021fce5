/* Closes connections that take too long to send their next request or to read an answer. Each
 * connection holds a thread and one of a listener's limited slots. Thread safe. */
#ifndef SKEP_CTL_API_HTTP_IDLE_TRACKER_H
#define SKEP_CTL_API_HTTP_IDLE_TRACKER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { IDLE_REQUEST_S_MAX = 60 }; /* to receive a request for a manager, with its body */

struct idle_entry;

/* Registers a connection that the listener accepted. fd must stay open until
 * idle_entry_free(). */
struct idle_entry *idle_entry_new(const void *listener, int fd, int64_t now_ns);
void idle_entry_free(struct idle_entry *v);
/* Restarts the connection's timer. 0 stops it: the request is complete, or goes to an engine, which
 * may be slow. */
void idle_entry_waits(struct idle_entry *v, int64_t now_ns);
/* Closes the connection of a full listener that has waited longest for a request, so that slow or
 * idle clients lock nobody out. Returns false when all connections are being served. */
bool idle_tracker_make_room(const void *listener);
/* Closes the connections that have waited IDLE_REQUEST_S_MAX for a request. Returns their
 * number. */
size_t idle_tracker_end_late(int64_t now_ns);

#endif
