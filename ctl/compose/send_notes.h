/* Tells the user where a stored path is (seed.h), what --send replaces, and how to undo that. */
#ifndef SKEP_CTL_COMPOSE_SEND_NOTES_H
#define SKEP_CTL_COMPOSE_SEND_NOTES_H

#include "ctl/compose/seed.h"

/* Returns " --send PATH" for each path that sending the item takes. */
const char *send_options(struct arena *a, const struct stored *it);
/* Also warns of what was not sent. `node_id` is NULL if the volume was not filled now. */
void send_tell(const struct seeding *s, const struct stored *it, const char *node_id);
/* Asks unless the volume's `digest`, which may be NULL, shows that no container's data is lost.
 * With an obstacle (edit_order.h), a script needs a yes too. */
int send_confirm(const struct storage *st, const struct stored *it, const char *digest,
                 const char *obstacle, struct err *e) MUST_CHECK;
/* Names the copy that --send has set aside, if the host reports it soon. */
void send_tell_way_back(struct ctl *c, const struct stored *it);

#endif
