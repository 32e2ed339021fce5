/* Tells which volumes lie on which mirror, and which ones should. Pure.
 *
 * Services ask for a mirror by its name. A volume lies on the mirror that Volume.mirror_id names,
 * and gets there by a move unless it is new. */
#ifndef SKEP_MANAGERD_MODEL_MIRRORS_H
#define SKEP_MANAGERD_MODEL_MIRRORS_H

#include "common/model/data.h"
#include "common/model/mirror.h"
#include "managerd/store/each.h"

/* ---- what specs ask for ---- */

/* Returns the name of the mirror that a service's mount asks for, or NULL. */
const char *mirrors_name_of_mount(const Skep__ServiceSpec *spec, const Skep__Mount *m);
/* Returns the stack that would own the service's mirror; "" = none. */
const char *mirrors_stack_of_spec(const Skep__ServiceSpec *spec);
/* Returns a mirror without an id or sides. */
Skep__Mirror *mirrors_draft(struct arena *a, const char *name, uint64_t size_bytes);
/* Returns the name under which a mirror waits for its removal. Its own id ends it. */
char *mirrors_retired_name(struct arena *a, const Skep__Mirror *m);
/* Returns that ending, or NULL if the mirror still has its name. */
const char *mirrors_retired_suffix(const Skep__Mirror *m);
/* Tells whether the service's new anonymous volumes belong on its mirror. */
bool mirrors_take_anonymous(const Skep__ServiceSpec *spec);

/* ---- finding mirrors; all return NULL if there is none ---- */

const Skep__Mirror *mirrors_get(const struct store *s, const char *id);
/* Accepts NULL. A mirror that is being removed has lost its name. */
const Skep__Mirror *mirrors_named(const struct store *s, const char *name);
/* Returns the volume of this name that lies on a mirror and was not released. */
const Skep__Volume *mirrors_volume_named(const struct store *s, const char *name);
/* Returns the name of the mirror that v's services ask for, or NULL. */
const char *mirrors_name_of_volume(const struct store *s, const Skep__Volume *v);
/* Returns the active side's node, unless the mirror, which may be NULL, has no file system yet or
 * is changing sides. The node need not be ready. */
const Skep__Node *mirrors_host(const struct store *s, const Skep__Mirror *m);
/* Tells whether the node's agent knows stamps, tickets and checksums; true for NULL. */
bool mirrors_node_proves(const Skep__Node *node);
/* Tells whether the managers and the mirror's hosts use them. */
bool mirrors_prove(const struct store *s, const Skep__Mirror *m);
/* Gathers the facts for the verdict on a mirror. */
struct data_facts mirrors_facts(const struct store *s, const Skep__Mirror *m);
/* Tells whether all hosts that had the mirror's data have been removed from the cluster. */
bool mirrors_is_lost(const struct store *s, const Skep__Mirror *m);
/* Tells whether the mirror's active node was removed, and no other can take over by itself. */
bool mirrors_is_stranded(const struct store *s, const Skep__Mirror *m);
/* Tells whether a mirror still has v's data, even if v's holder is lost. */
bool mirrors_keep_volume(const struct store *s, const Skep__Volume *v);
/* Tells whether a former side still has its disk, and could become a side again. */
bool mirrors_can_return(const struct store *s, const Skep__Mirror *m, const Skep__MirrorSide *side);
/* Tells whether a failover could also take it. */
bool mirrors_can_take_over(const struct store *s, const Skep__Mirror *m,
                           const Skep__MirrorSide *former);
/* Returns the whole copy on a node of the cluster that a failover would take, or NULL: the standby
 * side, or else a former one. */
const Skep__MirrorSide *mirrors_fallback(const struct store *s, const Skep__Mirror *m);
/* Returns that copy if the mirror is lost, and otherwise NULL. */
const Skep__MirrorSide *mirrors_remnant(const struct store *s, const Skep__Mirror *m);

/* Returns the room for further data; an estimate until the host has reported it. */
uint64_t mirrors_free_bytes(const Skep__Mirror *m);
/* Tells whether less than this share of its bytes or inodes is free. */
enum { MIRRORS_SHORT_PERCENT = 10 };
bool mirrors_is_short(const Skep__Mirror *m);

/* A mirror that has lost its name has this label until its host has listed it as empty. */
#define MIRRORS_AWAITS_LIST "skep.awaits-list"

/* ---- what restored managers do not know yet; a label on the mirror says so ---- */

#define MIRRORS_UNLISTED "skep.unlisted" /* which volumes lie on it */
#define MIRRORS_UNOWNED "skep.unowned"   /* its stack */
#define MIRRORS_SHADOWS "skep.shadows"   /* the data of an earlier mirror of its name */

bool mirrors_has_label(const Skep__Mirror *m, const char *key);
/* The draft is a deep copy. Returns the label if it is on. */
Skep__KeyValue *mirrors_set_label(struct arena *a, Skep__Mirror *draft, const char *key, bool on);
/* Tells whether the mirror, which may be NULL, may have data that the store has no record of. */
bool mirrors_may_hide_data(const struct store *s, const Skep__Mirror *m);

/* ---- what belongs to a mirror; these read all objects of a kind ---- */

/* Tells whether a record names the mirror. Copies count, also those that moves are filling. */
bool mirrors_has_data(const struct store *s, const Skep__Mirror *m, bool only_claimed);

struct mirrors_volumes {
    const Skep__Volume **items;
    size_t count;
};
/* Returns the volumes that lie on the mirror, and with `coming` also those that have yet to move
 * there. m may be one that is not stored yet. */
struct mirrors_volumes mirrors_volumes_of(struct arena *a, const struct store *s,
                                          const Skep__Mirror *m, bool coming);

struct mirrors_services {
    const Skep__Service **items;
    size_t count;
};
/* Returns the services that have to run on the active host: they mount a volume that lies on the
 * mirror or belongs there. A `compose run` does not count. */
struct mirrors_services mirrors_services_of(struct arena *a, const struct store *s,
                                            const Skep__Mirror *m);
/* Adds the services that share a network namespace with one of them. */
struct mirrors_services mirrors_with_partners(struct arena *a, const struct store *s,
                                              struct mirrors_services own);

#endif
