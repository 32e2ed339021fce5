/* Dispatches every RPC that reaches managerd: from ctl, from agents, from other managers. Runs on
 * the loop thread. */
#ifndef SKEP_MANAGERD_REQUESTS_DISPATCH_H
#define SKEP_MANAGERD_REQUESTS_DISPATCH_H

#include "common/rpc/rpc.h"
#include "managerd/consensus/calls.h"

/* Handles a request from the cluster port (2377) or the local socket. */
void calls_on_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                      const Skep__Request *req);
/* Handles a request from the enrolment port (2378). */
void calls_on_enrol_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                            const Skep__Request *req);
/* Fails the calls that were forwarded to a former leader. */
void calls_on_leader(struct calls *calls);

#endif
