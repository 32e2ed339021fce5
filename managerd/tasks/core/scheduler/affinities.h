/* Judges nodes by the affinities of a group, and by the hard anti-affinities that other services
 * have against it. Where the other services' tasks are is read once into a table by node, which
 * holds while only that group's tasks are booked; its own tasks are counted live.
 * docs/reference/placement.md has the rules. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_AFFINITIES_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_AFFINITIES_H

#include "managerd/tasks/core/scheduler/internal.h"

struct affinities *affinities_new(void);
void affinities_free(struct affinities *a);
/* Reads all services. Without a store it forgets them. */
void affinities_restart(struct scheduler *s);
void affinities_on_event(struct scheduler *s, const struct store_event *ev);
/* Drops the table. Call it when tasks of another group may have been booked or released. */
void affinities_forget(struct scheduler *s);

/* Tells whether any affinity concerns g. */
bool affinities_apply(const struct group *g);
bool affinities_refuse(const struct group *g, const struct snode *n);
/* Tells whether a task of g on n would keep another service from running on its mirror's host. */
bool affinities_block_mirror(const struct group *g, const struct snode *n);
/* Returns the malloc'ed rule by which n is refused. */
char *affinities_reason(const struct group *g, const struct snode *n);
/* Returns the total weight of g's soft affinities that n meets. */
uint32_t affinities_weight(const struct group *g, const struct snode *n);
/* The services of a stack are created one after another. Returns how much longer g's tasks wait for
 * a service that a soft rule or an anti-affinity names and that has no task yet; usually 0. */
enum { AFFINITIES_STACK_SETTLE_MS = 1000 };
uint64_t affinities_settle_ms(const struct group *g, int64_t wall_ns);
/* Tells whether a rule is waived only until g has a task. The table must be dropped then. */
bool affinities_were_waived(const struct group *g);
/* Returns a malloc'ed text that names a task which g needs beside it and no node has, or NULL. */
char *affinities_unmet(const struct group *g);

#endif
