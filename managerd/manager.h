/* Makes the manager process out of its parts. Each part has one public header and a private struct,
 * and calls only parts that are listed below it. Events go up through callbacks, which manager.c
 * connects.
 *
 *   parts.h                      lists the subjects, with their cores, RPCs and hooks
 *   requests/dispatch.h          dispatches every RPC
 *   host/host.h                  carries out this host's part in the cluster
 *   consensus/peers/peers.h      keeps the connections to other managers
 *   consensus/replica/replica.h  applies the replicated store, and runs the leader's cores
 *
 * Runs on the loop thread. */
#ifndef SKEP_MANAGERD_MANAGER_H
#define SKEP_MANAGERD_MANAGER_H

#include "common/err.h"
#include "common/loop.h"
#include "managerd/host/options.h"

struct manager;
struct manager *manager_new(const struct manager_options *o, struct loop *l, struct err *e);
void manager_free(struct manager *m);
/* Stops the loop, after handing leadership over where that is possible. For SIGTERM. */
void manager_shutdown(struct manager *m);
/* Returns the error that has stopped the loop and must end the process, or NULL. */
const struct err *manager_failure(const struct manager *m);

#endif
