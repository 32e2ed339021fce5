/* Brings the records of a node's volumes in line with the list that its agent has sent. Pure. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_INVENTORY_H
#define SKEP_MANAGERD_VOLUMES_CORE_INVENTORY_H

#include "managerd/model/core.h"
#include "proto/dispatcher.pb-c.h"

enum {
    INVENTORY_LISTED_MAX = 10000,  /* in one request */
    INVENTORY_NODE_MAX = 1000,     /* a node with so many records gets no more unclaimed ones */
    INVENTORY_CLUSTER_MAX = 50000, /* the same for the whole store */
    INVENTORY_COPIES_MAX = 32,     /* of one volume; a node cannot add more */
    INVENTORY_NEW_SERVICE_S = 10,  /* a younger service cannot have lost data */
};

struct inventory {
    const char *node_id; /* from the verified certificate */
    const Skep__VolumeInventoryRequest *request;
    bool again;   /* set when a part has to wait for another list */
    bool missing; /* set when the node lacks a volume or its mirror, or has an empty mirror */
};

/* Adds the changes to tx; none when the store is right. */
int inventory_record(const struct core_env *env, struct inventory *in, struct store_tx *tx,
                     struct err *e) MUST_CHECK;
/* Tells whether the list is the truth about a mirror, or with "" about the node's own disk. A
 * former host may still list a mirror, and the present one may not have mounted it yet. */
bool inventory_covers(const struct store *s, const struct inventory *in, const char *mirror_id);
/* For inventory_record(): updates v, a shallow copy, from the node's copies. */
void inventory_copies(const struct core_env *env, struct inventory *in, struct arena *a,
                      Skep__Volume *v);

/* Tells whether a list that lacks v proves that it was never created, and a mirror has taken its
 * task's other data to another node. No move can bring such a volume there (mirror_moves.c). */
bool mirror_moves_void_claim(const struct store *s, const Skep__Volume *v, struct inventory *in);

#endif
