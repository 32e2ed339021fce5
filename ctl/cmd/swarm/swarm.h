/* Declares what the swarm commands share with each other and with other groups. */
#ifndef SKEP_CTL_CMD_SWARM_SWARM_H
#define SKEP_CTL_CMD_SWARM_SWARM_H

#include "ctl/cmd/cmd.h"

/* Returns the address at which joining nodes reach the manager that answers. */
const char *swarm_join_address(struct ctl *c);
/* Replaces the external CAs of s if --external-ca is given; an empty value leaves none. */
int swarm_apply_external_cas(struct ctl *c, Skep__ClusterSpec *s, struct err *e) MUST_CHECK;
/* Refuses external CAs for a cluster with older managers, which would ignore them. */
int swarm_check_external_cas(const Skep__ClusterSpec *sent, const Skep__Cluster *stored,
                             struct err *e) MUST_CHECK;
/* "To unlock a swarm manager …" with the key. Returns the exit status. */
int swarm_print_unlock_key(struct ctl *c);
/* Applies --floating-address and --floating-hook. */
int swarm_apply_floating(struct ctl *c, Skep__ClusterSpec *s, struct err *e) MUST_CHECK;
/* At a terminal, waits for the result of those options, and tells it. settings may be NULL. */
void swarm_show_floating(struct ctl *c, const Skep__FloatingSettings *settings);

#endif
