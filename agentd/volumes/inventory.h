/* Tells the leader which named local volumes this host's engine has, and how large they are. Sends
 * the list when the engine reports a new or removed volume, and every few minutes. Loop thread. */
#ifndef SKEP_AGENTD_VOLUMES_INVENTORY_H
#define SKEP_AGENTD_VOLUMES_INVENTORY_H

#include "agentd/engine/docker/engine.h"
#include "agentd/session/link/link.h"
#include "agentd/volumes/copy/volumes.h"

struct inventory_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    struct link *link;
    struct volumes *volumes;
    struct mirrors *mirrors; /* may be NULL */
};

struct inventory;
struct inventory *inventory_new(const struct inventory_options *o);
/* Comes after link_close(). NULL is allowed. */
void inventory_free(struct inventory *in);

/* Notes that the managers have answered. Each new session gets the list, because its leader may
 * have been restored from a backup. */
void inventory_start(struct inventory *in, bool new_session);
/* Sends the list soon. */
void inventory_due(struct inventory *in);
/* Ends the measurement of sizes, which may hold a mirror, and sends the list soon. */
void inventory_let_go(struct inventory *in);
/* Notes that this host has left its cluster. Must also come before volumes_free(). */
void inventory_stop(struct inventory *in);

#endif
