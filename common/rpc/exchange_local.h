/* Implements an exchange end whose other end is on the same host: frames (proto/exchange.proto) go
 * over a unix socket, whose buffers are the window. Except for the first frame, use it only through
 * exchange_end.h. Loop thread. */
#ifndef SKEP_COMMON_RPC_EXCHANGE_LOCAL_H
#define SKEP_COMMON_RPC_EXCHANGE_LOCAL_H

#include "common/buf.h"
#include "common/rpc/exchange_end.h"

/* The request header that tells an agent the API version of the client, such as "1.41". It is a
 * header so that older managers relay it and older agents ignore it. */
#define EXCHANGE_VERSION_HEADER "X-Skep-Api-Version"
/* The path at which an agent itself answers local programs: a packed NetworksResponse with the
 * host's overlay networks and the endpoints of its own containers. Older agents answer 404. */
#define EXCHANGE_OVERLAYS_PATH "/skep/overlays"
/* At this path, followed by "SERVICE_ID/" and optionally a task's id, an agent answers with JSON:
 *   Tasks   a few running tasks of the service: ID, Open (TCP ports that take connections),
 *           Local (those that do so only at localhost; missing up to 0.3.0), and
 *           Closed and Loopback (target ports on which nothing listens, or only at localhost)
 *   Known   whether the service is in the network tables; missing on a host without overlays
 *   Up      how many of its tasks the name server and the balancer have
 *   Silent  an object whose keys are nodes of these tasks that do not answer this node's probes */
#define EXCHANGE_SERVICE_PATH "/skep/services/"
/* At this path, followed by "SERVICE_ID/PORT", an agent tests whether it reaches the service. PORT
 * is one on which the tasks listen, or 0. The answer is JSON:
 *   Results     for each destination: Kind ("name", "address" or "port"), Address, Port, how many
 *               attempts were Tried and how many Failed, and the first Error. With Tried 0, Error
 *               says why. Tests from inside a task have its service in From, and the Network.
 *   Incomplete  whether a limit has left out networks or ports */
#define EXCHANGE_REACH_PATH "/skep/reach/"
/* A POST to this path, followed by "SERVICE_ID/TASK_ID", starts early health checks whose pass
 * counts as a regular one. The answer is empty. */
#define EXCHANGE_CHECK_PATH "/skep/checks/"

enum { EXCHANGE_FRAME_HEAD_BYTES = 4, EXCHANGE_FRAME_BYTES_MAX = 1 << 20 };

/* Appends the frame, preceded by its length. -ERR_TOO_BIG if it does not fit. */
int exchange_frame_put(struct buf *to, const Skep__ExchangeFrame *f, struct err *e) MUST_CHECK;
/* Reads the frame length from a head. -ERR_PROTO above EXCHANGE_FRAME_BYTES_MAX. */
int exchange_frame_size(const uint8_t head[EXCHANGE_FRAME_HEAD_BYTES], size_t *ret,
                        struct err *e) MUST_CHECK;

struct exchange_local;
/* Creates an end from o's callbacks, loop, paused and socket, which must be non-blocking. */
struct exchange_local *exchange_local_new(const struct exchange_end_options *o);
/* Closes the end; no callback follows. An error code is sent to the other end if there is room. */
void exchange_local_close(struct exchange_local *x, int code, const char *reason);
void exchange_local_pause(struct exchange_local *x, bool paused);
/* Queues data for the other end, after answer unless that is NULL. end: no more follows. */
void exchange_local_send(struct exchange_local *x, const Skep__ExchangeAnswer *answer,
                         const void *data, size_t size, bool end);
size_t exchange_local_unsent(const struct exchange_local *x);

#endif
