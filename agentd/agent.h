/* Reconciles the containers of the local Docker Engine with what the managers assign to this node,
 * and relays logs. Stateless: after a restart it adopts its containers by their labels. The
 * decisions are in the folders core/; this is the shell around them, one loop thread that never
 * waits for the engine, a manager or a disk. */
#ifndef SKEP_AGENTD_AGENT_H
#define SKEP_AGENTD_AGENT_H

#include "agentd/part/options.h"
#include "common/err.h"
#include "common/loop.h"

struct agent;

/* Starts everything; NULL with e set when a directory cannot be used. */
struct agent *agent_new(struct loop *l, const struct agent_options *o, struct err *e);
/* Stops the loop. If this host has left its swarm, first waits until that swarm's containers are
 * removed: a later agent would not know of them. */
void agent_stop(struct agent *ag);
/* Stops the tasks because the host shuts down, and then the loop. Call it at most once. */
void agent_shut_down(struct agent *ag);
/* Leaves every container as it is. */
void agent_free(struct agent *ag);

/* Writes one line about the agent's state, for systemd's STATUS= and for people. */
void agent_describe(const struct agent *ag, char *ret, size_t size);

#endif
