/* Relates services and tasks to Volume objects, for all cores. Pure.
 *
 * A mount is "node-bound" when it names a volume whose data is on one host's disk. These are not:
 * anonymous volumes outside Compose projects, volumes of other drivers, local volumes with a type
 * or device option (NFS, CIFS, tmpfs, a bound folder), and volumes whose name depends on the node
 * or on the task's id. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_USE_H
#define SKEP_MANAGERD_MODEL_VOLUME_USE_H

#include "common/arena.h"
#include "common/model/data.h"
#include "common/prng.h"
#include "managerd/store/store.h"
#include "managerd/store/volume_index.h"

enum { VOLUME_NAME_CHARS = 255 };

/* Tells whether the engine would accept this as a volume's name. */
bool volume_name_valid(const char *name);

/* ---- from a service to names ---- */

struct volume_use {
    const char *name; /* with templates expanded */
    const Skep__Mount *mount;
    Skep__VolumePolicy policy; /* never UNSET */
    int64_t standby_ns;        /* 0: no standby copy */
    const char *mirror;        /* the name of the mirror that the service asks for, or NULL */
    bool per_slot;             /* the name depends on the slot */
    bool writes;
    bool sync;
    bool anonymous;
    bool one_writer; /* the service has asked for wait or failover, so no two of its replicas may
                        write to one volume */
    bool together;   /* the service's replicas share it, and so run on one node */
};
struct volume_uses {
    struct volume_use *items;
    size_t count;
};

/* Tell quickly whether a mount, or any mount of a spec, may be node-bound; false is certain. */
bool volume_mount_may_bind(const Skep__Mount *m);
bool volume_spec_may_bind(const Skep__ServiceSpec *spec);
bool volume_service_may_bind(const Skep__Service *service); /* also by an anonymous volume */
/* Return the node-bound volumes of a slot under the service's current spec, or of a task under its
 * own revision; each name once. The service's current spec decides the policy in both cases. */
struct volume_uses volume_uses_of_slot(struct arena *a, const struct store *s,
                                       const Skep__Service *service, uint64_t slot);
struct volume_uses volume_uses_of_task(struct arena *a, const struct store *s, const Skep__Task *t);
/* Returns NULL if no use has this name. */
struct volume_use *volume_uses_find(const struct volume_uses *uses, const char *name);
/* Tells whether no two tasks that the service wants at one time use this volume's name. */
bool volume_use_is_exclusive(const Skep__Service *service, const struct volume_use *use);
/* Tells whether the policy is fresh because the mount or the service says so, and not by default.
 */
bool volume_use_is_cache(const Skep__Service *service, const struct volume_use *use);
/* Tells whether one of the service's volumes would have the policy wait if the service were new. */
bool volume_fresh_by_age(const struct store *s, const Skep__Service *service);
/* Returns a volume that a single writer no longer waits for because it gets more replicas, or NULL.
 */
const char *volume_fresh_by_scaling(struct arena *a, const struct store *s,
                                    const Skep__Service *before, const Skep__Service *after);
/* Tells whether each slot of a replicated service writes to a node-bound volume that no other slot
 * uses, and whose policy is not fresh. Two tasks of such a slot must never run at once. */
bool volume_single_writer(const struct store *s, const Skep__Service *service);
/* Tells the same, but also for a policy that is fresh only by default. A new task goes to the node
 * of its volume under every policy, so start-first would put two writers on the same files. */
bool volume_needs_stop_first(const struct store *s, const Skep__Service *service);

/* Tells whether the replicas have data of their own that they have not declared a cache. */
bool volume_keeps_slots(const struct store *s, const Skep__Service *service);

/* A "sidecar" is a replicated service with node-bound volumes whose task joins the network of a
 * replicated owner (network_of) in the same slot. Its volumes bind the owner's task too. */
bool volume_is_sidecar(const Skep__Service *service, uint64_t slot);
/* Iterates over the sidecars of an owner's slot, beginning with after == NULL. Reads all services.
 */
const Skep__Service *volume_next_sidecar(const struct store *s, const Skep__Service *owner,
                                         uint64_t slot, const Skep__Service *after);

/* ---- from names to objects ---- */

/* Finds a volume by id, NAME, NAME@NODE or id prefix. Of several volumes with one name, NAME means
 * the only one that is claimed. -ERR_NOT_FOUND, or -ERR_INVALID when ref is ambiguous. */
int volume_resolve(const struct store *s, const char *ref, const Skep__Volume **ret,
                   struct err *e) MUST_CHECK;
/* Describes a node as a holder. The strings are the node's. */
Skep__VolumeHost volume_host_of(const Skep__Node *node);

/* Returns the record of a new volume on the node. */
Skep__Volume volume_draft(struct arena *a, struct prng *prng, const char *name,
                          const Skep__Node *node);
/* Adds a new record to tx, or the changed copy of a stored one. The store refuses that copy if the
 * volume has changed meanwhile. */
void volume_commit(struct store_tx *tx, const Skep__Volume *draft);
/* Tells whether the holder has another engine than the one that listed the volume, as after the
 * loss of a disk, and has not listed its volumes since. */
bool volume_is_in_doubt(const Skep__Volume *v, const Skep__Node *holder);
/* Tells whether a host was recorded under an earlier id of `node`: it left and joined again.
 * has_data: the node has a volume of the name in question, so that less evidence is needed. */
bool volume_host_is_back(const struct store *s, const Skep__VolumeHost *host,
                         const Skep__Node *node, bool has_data);

/* ---- claims ---- */

/* Returns the slot under which a task claims a volume. It is 0 for global services, and for jobs
 * unless the name depends on the slot: their slots are not reused. */
uint64_t volume_claim_slot(const Skep__Service *service, const struct volume_use *use,
                           uint64_t slot);
bool volume_has_claim(const Skep__Volume *v, const char *service_name, uint64_t claim_slot);
/* Returns the volume of this name that the slot claims, or NULL. */
const Skep__Volume *volume_of_slot(const struct store *s, const Skep__Service *service,
                                   const char *name, uint64_t claim_slot);
/* Tells whether an operation keeps the volume's tasks from running. */
bool volume_holds_tasks(const Skep__Volume *v);

/* ---- from an object to its users ---- */

struct volume_tasks {
    const Skep__Task **items;
    size_t count;
};
/* Returns the tasks that were assigned to a node, mount a volume of this name and have not ended,
 * whatever their desired state. A Volume's tasks are those on v->holder->node_id. */
struct volume_tasks volume_tasks_on(struct arena *a, const struct store *s, const char *name,
                                    const char *node_id);

/* Returns the service that made this claim on v, if it exists and still mounts v; else NULL. */
const Skep__Service *volume_claimant(const struct store *s, const Skep__Volume *v,
                                     const Skep__VolumeClaim *claim);

/* Tells whether v is claimed only by slots that their services have lost by scaling down. Such a
 * claim brings the slot back to its data, and has no other effect. */
bool volume_is_dormant(const struct store *s, const Skep__Volume *v);
/* Tells whether a claim's service has no task, and is to have none, in the claim's slot. */
bool volume_claim_is_idle(const struct store *s, const Skep__Service *service, uint64_t slot);
/* Tells whether the slot has a task that no scaling has removed. */
bool volume_slot_exists(const struct store *s, const Skep__Service *service, uint64_t slot);

/* What the existing services that claim a volume ask for. */
struct volume_settings {
    bool in_use;               /* such a service exists and still mounts the volume */
    bool written;              /* one of them writes to it */
    bool sync;                 /* one of them asks for synchronous writes */
    Skep__VolumePolicy policy; /* failover before wait before fresh; UNSET unless in_use */
    int64_t standby_ns;        /* the shortest; 0: none */
    const char *mirror;        /* the name of the mirror that any of them asks for, or NULL */
};
struct volume_settings volume_settings_of(const struct store *s, const Skep__Volume *v);

#endif
