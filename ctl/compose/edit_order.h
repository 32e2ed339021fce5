/* Decides when the edit of a stored path is sent (seed.h). A service must not stop for it while a
 * dependency could keep that service from starting again. */
#ifndef SKEP_CTL_COMPOSE_EDIT_ORDER_H
#define SKEP_CTL_COMPOSE_EDIT_ORDER_H

#include "ctl/compose/seed.h"

/* Sets `late` or `unsent`, unless the edit can be sent at once. */
void edit_order(const struct seeding *s, struct stored *it);
/* Returns why the path's services must not stop now, or NULL. */
const char *edit_obstacle(const struct seeding *s, const struct stored *it);
/* Leaves the edit to a later `up`. */
void edit_put_off(struct stored *it, const char *why);
/* Tells whether the dependencies of a late edit have been deployed. */
bool edit_is_due(const struct seeding *s, const struct stored *it);
/* Waits until they are ready. It may put the edit off. */
int edit_await(const struct seeding *s, struct stored *it, struct err *e) MUST_CHECK;
/* Returns the spec with which the command has yet to deploy and start a service, or NULL. */
const Skep__ServiceSpec *edit_pending_spec(const struct seeding *s, const char *name);
bool edit_awaits_migration(const Skep__ServiceSpec *spec);

#endif
