/* Connects the agent to agentd/networks/overlay: passes on what the managers say, reports this
 * host's capabilities to them, and gives tasks their interfaces. Without agentd/networks/overlay
 * (not permitted, no kernel support, switched off) the agent keeps running and reports why. Loop
 * thread. */
#ifndef SKEP_AGENTD_NETWORKS_NETWORKS_H
#define SKEP_AGENTD_NETWORKS_NETWORKS_H

#include "agentd/part/part.h"
#include "agentd/session/description.h"
#include "agentd/engine/docker/engine.h"
#include "agentd/session/link/link.h"
#include "agentd/networks/overlay/net.h"
#include "agentd/tasks/core/task_table.h"

/* Returns NULL if this host has no overlay networks; networks_error() then says why. */
struct net *networks_net(const struct networks *n);
const char *networks_error(const struct networks *n);
const char *networks_gate_program(const struct networks *n);

/* Removes the networks of tasks without a container, once these are known. Only the first call
 * after a join counts, and returns true. */
bool networks_adopt(struct networks *n, bool (*has)(void *ctx, const char *task_id), void *ctx);
/* Connects the container of process pid to the networks of its task. -ERR_UNAVAILABLE: the networks
 * have not arrived yet; on_networks_changed runs when that may have changed. */
int networks_attach(struct networks *n, struct task_entry *en, int32_t pid,
                    struct err *e) MUST_CHECK;
/* Sets those of the sysctls that belong to single interfaces, in the namespace of process pid. */
int networks_set_sysctls(Skep__KeyValue *const *sysctls, size_t count, int32_t pid,
                         struct err *e) MUST_CHECK;
void networks_detach(struct networks *n, struct task_entry *en);
/* Tells agentd/networks/overlay of a container that was found running, its gate long open. Call it
 * right after the engine has said that the container runs. */
void networks_hold(struct networks *n, struct task_entry *en);
/* Returns the name servers of a task with overlay networks. -ERR_UNAVAILABLE: the networks have not
 * arrived yet. */
int networks_of_task(struct networks *n, const struct task_entry *en,
                     char ret_nameservers[NET_NAMESERVERS_MAX][IP_CHARS + 1], size_t *ret_count,
                     struct err *e) MUST_CHECK;

/* Returns whether en's container runs and still needs networks_hold(). */
bool networks_wants_holding(const struct task_entry *en);

#endif
