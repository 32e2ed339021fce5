/* Tells the leader which named local volumes this host's engine has, and how large they are. Sends
 * the list when the engine reports a new or removed volume, and every few minutes. Loop thread. */
#ifndef SKEP_AGENTD_INVENTORY_H
#define SKEP_AGENTD_INVENTORY_H

#include "agentd/docker/engine.h"
#include "agentd/link/link.h"

struct inventory_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    struct link *link;
};

struct inventory;
struct inventory *inventory_new(const struct inventory_options *o);
/* Comes after link_close(). NULL is allowed. */
void inventory_free(struct inventory *in);

/* Notes that the managers have answered. The first call after inventory_stop() sends the list. */
void inventory_start(struct inventory *in);
/* Notes that this host has left its cluster. */
void inventory_stop(struct inventory *in);

#endif
