/* Collects engine events for GET /events: container events from all hosts, as container lists cover
 * all hosts, and image, volume and network events from the manager's own host. `docker compose up`
 * waits for these events. One thread opens and follows the streams, another collects. */
#ifndef SKEP_CTL_API_ENGINE_HOST_EVENTS_H
#define SKEP_CTL_API_ENGINE_HOST_EVENTS_H

#include "ctl/api/http/api.h"

enum {
    HOST_EVENTS_MAX = 256, /* streams from other hosts, over all clients */
    HOST_EVENTS_LOOK_S = 10,
};

struct host_events;

/* Starts to collect events. heard() is called in another thread, as for exchange_listen(). Returns
 * -ERR_* when this host's engine refuses; a missing engine only yields no events. */
int host_events_new(struct api_request *r, void (*heard)(void *ctx), void *ctx,
                    struct host_events **ret, struct err *e) MUST_CHECK;
/* Opens streams to hosts that are new or have come back. Call this periodically. Uses the request's
 * client. */
void host_events_follow(struct host_events *h);
/* Appends the events received so far, one per line. May return -ERR_TOO_BIG. */
int host_events_collect(struct host_events *h, struct buf *to) MUST_CHECK;
/* Tells whether all streams have reached the parameter `until`, so that no more events will
 * come. */
bool host_events_ended(struct host_events *h);
void host_events_free(struct host_events *h);

#endif
