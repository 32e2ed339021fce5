/* Lets a mirror's second host run the tasks of the active one. Other tasks avoid that room if they
 * can, and the stateless ones give it back when the mirror comes. Each question is answered by
 * booking tasks for a moment and asking the ordinary filters. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_TAKEOVER_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_TAKEOVER_H

#include "managerd/tasks/core/scheduler/internal.h"

/* Some tasks, and the node on which they are booked or released for a moment. */
struct guests {
    struct snode *node;
    struct guest **items;
    size_t count;
    struct guests *next; /* in snode.awaited */
};

/* Brings snode.awaited up to date. Call it before nodes are ranked for g. */
void takeover_refresh(struct scheduler *s, const struct group *g);
/* Tells whether a task of g would take room on n that a failover needs. */
bool takeover_needs_room(const struct group *g, const struct snode *n);

/* Tells whether g's mirror has to come to n, which fits g once other tasks have given way. */
bool takeover_makes_room(struct scheduler *s, struct group *g, struct snode *n);
/* Releases the tasks that keep item from following its mirror; usually none. */
struct guests takeover_make_way(struct scheduler *s, const struct item *item, struct arena *a);
/* Books them again, and stops them if item has taken their room. Both happen in one transaction, so
 * their successors cannot take it back. */
void takeover_end_way(const struct round *r, const struct item *item, const struct guests *gone);

#endif
