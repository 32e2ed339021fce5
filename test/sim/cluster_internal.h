/* Shared by the cluster_*.c files. */
#ifndef SKEP_TEST_SIM_CLUSTER_INTERNAL_H
#define SKEP_TEST_SIM_CLUSTER_INTERNAL_H

#include "test/sim/cluster_world.h"

void world_copy_id(char to[ID_CHARS + 1], const char *id);
/* READY, ACTIVE, and every constraint holds; r NULL: nothing may run. */
bool world_node_takes(const Skep__Node *node, const Skep__Revision *r);
bool world_runs_once(const Skep__ServiceSpec *spec);
struct world_agent *world_agent(struct world *w, const char *node_id);
/* Agents take assignments, advance their containers and report. */
void world_agents_tick(struct world *w);
/* Returns when a container next changes by itself. */
uint64_t world_agents_due_ms(const struct world *w);
/* Without a dispatcher these do nothing. */
void world_networks_tick(struct world *w);
void world_networks_restart(struct world *w); /* another leader */
void world_networks_deinit(struct world *w);
/* Each agent's network records are what the store says. */
int world_networks_converged(const struct world *w, struct err *e) MUST_CHECK;
/* cluster_ready.c: flips the readiness of some running tasks; makes all ready; checks rule R1 in a
 * cluster at rest. */
void cluster_ready_flap(struct world *w, struct prng *dice);
void cluster_ready_recover(struct world *w);
int cluster_ready_check(struct world *w, struct prng *dice, struct err *e) MUST_CHECK;
/* cluster_order.c: checks one change against the rules O13 and O14. */
int cluster_rules_order(const struct world *w, const struct store_event *ev, struct err *e);
/* cluster_updates.c: O15 and B1 for one change, and O16 once a leader has led for a while. */
int cluster_rules_canary(const struct world *w, const struct store_event *ev, struct err *e);
int cluster_rules_backoff(const struct world *w, const struct store_event *ev, struct err *e);
int cluster_rules_deadline(const struct world *w, struct err *e);
/* cluster_drains.c: checks the rules DR1 and DR2 on one change, and DR3 on a cluster that is left
 * alone. */
int cluster_rules_drain(const struct world *w, const struct store_event *ev, struct err *e);
int cluster_rules_drains_end(struct world *w, struct err *e);
/* cluster_stopped.c: checks rule ST1 on one change, and on a service some time after its stop. */
int cluster_rules_stop(const struct store_event *ev, struct err *e);
int cluster_rules_stays_stopped(const struct world *w, const Skep__Service *s, struct err *e);

#endif
