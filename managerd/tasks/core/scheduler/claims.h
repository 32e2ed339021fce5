/* Shows the volumes as they will be after the transaction that the scheduler is filling, and writes
 * their changed claims into it. A task is assigned together with its claims, and on condition that
 * its volumes have not changed since the decision. Everything is valid until claims_begin(). */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_CLAIMS_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_CLAIMS_H

#include "managerd/model/core.h"
#include "managerd/model/volume_use.h"

enum {
    CLAIMS_KEPT = 32, /* with more on one volume, the claims of removed services are dropped */
    CLAIMS_MAX = 256, /* on one volume; further slots are not recorded */
};

/* Who claims a volume, in order of weight. */
enum claimed_by {
    CLAIMED_BY_NONE,
    CLAIMED_BY_REMOVED, /* only services that are gone, or mount it no longer */
    CLAIMED_BY_GLOBAL,  /* only services that have such a volume on every node */
    CLAIMED_BY_SERVICE,
};

struct claimed_volume {
    Skep__Volume v;
    enum claimed_by by;
    bool by_known, is_new, is_dirty;
    uint64_t expect_version; /* 0 once it was written */
    size_t claim_capacity;   /* 0 while v.claims is the store's array */
};

/* The volumes of one name. */
struct volume_name {
    const char *name;
    struct claimed_volume **volumes;
    size_t count, capacity;
    const Skep__Service **services; /* see claims_sharers() */
    size_t service_count, service_capacity;
};

struct claims;
struct claims *claims_new(void);
void claims_free(struct claims *c);
void claims_begin(struct claims *c, const struct core_env *env, struct store_tx *tx);

struct volume_name *claims_named(struct claims *c, const char *name);
/* Like claims_named(), and also fills in the services, except global ones, that mount the name in
 * all their slots. The first call of a run reads all services. */
struct volume_name *claims_sharers(struct claims *c, const char *name);
struct claimed_volume *claims_on_node(const struct volume_name *named, const char *node_id);
enum claimed_by claims_users(const struct claims *c, struct claimed_volume *cv);

/* Records that a slot uses the volume on this node, which is created when it is unknown. If `only`
 * is set, the slot's claims on other nodes end. */
void claims_take(struct claims *c, const struct volume_use *use, const Skep__VolumeClaim *claim,
                 const Skep__Node *node, bool only);
/* Comes before claims_take(): a volume that the node does not have yet will lie on this mirror. */
void claims_create_on(struct claims *c, const char *name, const Skep__Node *node,
                      const Skep__Mirror *m);
/* Tells whether the transaction can take another task with its volumes. */
bool claims_have_room(struct claims *c);
/* Adds all changes so far to the transaction. */
void claims_write(struct claims *c);

#endif
