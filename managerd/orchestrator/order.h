/* Declares the parts of the orchestrator that order services: order.c, dependency.c and
 * shared_network.c. */
#ifndef SKEP_MANAGERD_ORCHESTRATOR_ORDER_H
#define SKEP_MANAGERD_ORCHESTRATOR_ORDER_H

#include "managerd/orchestrator/internal.h"

/* ---- order.c ---- */

/* Prepares a pass over a service that may have to wait for others: sets p->awaited, or p->frozen
 * together with the version that runs as p->service. Returns false if the pass ends here. */
bool order_begin(struct pass *p);
/* Writes into the waiting tasks what they wait for. */
void order_end(struct pass *p);
/* Holds a new task back if its service waits. */
void order_fit_task(struct pass *p, Skep__Task *t);
/* Finds a service by name, and has p's service looked at again when that one changes or appears. */
const Skep__Service *order_watch(struct pass *p, const char *name);

/* ---- dependency.c ---- */

/* Returns the text that says what p's service waits for, or NULL if its dependencies are ready. */
const char *dependency_awaited(struct pass *p);
/* Tells whether t's process runs, healthy or not. */
bool dependency_task_started(const Skep__Task *t);
/* Tells whether another service waits for this one to complete. */
bool dependency_must_complete(const struct pass *p);

/* ---- shared_network.c ---- */

/* Binds a new task to the task whose network it joins, or makes it a placeholder. */
void shared_network_fit_task(struct pass *p, Skep__Task *t);
/* Tells whether t has to be replaced because the network that it joins has gone or has come. */
bool shared_network_changed(const struct pass *p, const Skep__Task *t);

#endif
