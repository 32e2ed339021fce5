/* Gives the verdict on data: the state of a volume, what protects it, and what becomes of volumes,
 * mirrors and folders if hosts are lost. Commands, problems and the page print these answers, and
 * have no conditions of their own. Pure. */
#ifndef SKEP_COMMON_MODEL_DATA_H
#define SKEP_COMMON_MODEL_DATA_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/objects.pb-c.h"

/* Tells whether a mount is of a volume on the host's own disk, named or not. */
bool volume_mount_is_local(const Skep__Mount *m);
/* Tells whether the tasks of this spec can write to a volume, or to a folder of their host. */
bool data_is_written_by(const Skep__ServiceSpec *spec);
bool volume_is_claimed_by(const Skep__Volume *v, const char *service);
/* Returns the move or failover that is under way, or NULL. */
const Skep__VolumeOperation *volume_moving(const Skep__Volume *v);
/* Tells whether op, which may be NULL, only shows that its volume's mirror changes sides. The
 * keeper of mirrors carries that out, and nothing is copied. */
bool volume_is_change_of_sides(const Skep__VolumeOperation *op);
/* Tells whether the holder has listed the volume once, and lists it no longer. */
bool volume_is_missing(const Skep__Volume *v);
/* Tells whether the copy's host has it, and keeps it. */
bool volume_copy_exists(const Skep__VolumeCopy *copy);
/* Returns the standby copy if it exists, or NULL. Its host may be down. */
const Skep__VolumeCopy *volume_standby(const Skep__Volume *v);

/* A volume or a mirror, with the objects that it names. NULL: there is none, or none any more. */
struct data_facts {
    const Skep__Volume *volume;
    const Skep__Node *holder, *standby_host;
    const Skep__Mirror *mirror;
    const Skep__Node *active, *second; /* of the mirror's sides */
    bool claimed;                      /* by a service that exists */
    bool mounted, wants_mirror;        /* what those services do */
};

/* The first one that applies counts. */
enum data_state {
    DATA_MOVING,
    DATA_FAILING_OVER,
    DATA_NODE_REMOVED,
    DATA_NODE_DOWN,
    DATA_REMOVING,
    DATA_MISSING,
    DATA_CLAIMED,
    DATA_RELEASED,
    DATA_UNUSED,
};
enum data_state data_state_of(const struct data_facts *d);
/* Returns a word or two, such as "node down". */
const char *data_state_str(enum data_state state);

enum data_protection {
    PROTECTION_NONE,
    PROTECTION_STANDBY,        /* a host that is up has an older copy */
    PROTECTION_MIRROR_COMING,  /* the volume has yet to move onto its mirror */
    PROTECTION_MIRROR_LEAVING, /* its services no longer ask for the mirror that it lies on */
    PROTECTION_MIRROR_UNSAFE,  /* mirror_safety_cause() says why */
    PROTECTION_MIRROR,         /* either host may be lost */
};
enum data_protection data_protection_of(const struct data_facts *d);
/* Tells whether a host that is up has a standby copy, as it also may until a mirror has come. */
bool data_has_standby(const struct data_facts *d);

/* ---- if hosts are lost ---- */

/* Only the leader can tell where tasks would fit, so it plans the loss (proto/plan.proto). */
struct data_loss {
    char *const *node_ids;
    size_t node_count;
    const struct Skep__PlanLoss *planned; /* NULL: nothing is known to move */
};
bool data_is_lost(const struct data_loss *loss, const char *node_id);
/* Tells whether this one of the plan's volumes is v. */
bool data_row_is_of(const struct data_loss *loss, size_t row, const Skep__Volume *v);

enum data_fate {
    IF_LOST_STAYS,        /* it remains in use where it is */
    IF_LOST_FOLLOWS,      /* the mirror's other side takes over */
    IF_LOST_UNUSED,       /* it is out of reach, and no service uses it */
    IF_LOST_WAITS,        /* it is out of reach, and its tasks wait for it */
    IF_LOST_LOSES_WRITES, /* its standby copy takes its place */
    IF_LOST_STARTS_EMPTY, /* its tasks go on without it */
};
enum data_fate data_fate_of(const struct data_facts *d, const struct data_loss *loss);
/* Returns the side of the mirror that could serve afterwards, or NULL. */
const Skep__MirrorSide *data_remaining_side(const struct data_facts *d,
                                            const struct data_loss *loss);
/* Tells whether a lost host has the volume, its standby copy, or a side of the mirror. */
bool data_loses_copy(const struct data_facts *d, const struct data_loss *loss);
/* Tells whether the data is unavailable already, and a lost host has a copy of it. */
bool data_loses_last_copy(const struct data_facts *d, const struct data_loss *loss);
/* Returns the fate of the host's folders that a service writes to, and lists them. A service can
 * also be tied to its host without one. runs_there: it has a task on a lost host. */
enum data_fate data_fate_of_folders(struct arena *a, const Skep__ServiceSpec *spec, bool runs_there,
                                    const struct data_loss *loss, const char **ret_paths);

#endif
