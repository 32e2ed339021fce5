/* Says what a Mirror's fields mean, for managerd and ctl. Pure. */
#ifndef SKEP_COMMON_MODEL_MIRROR_H
#define SKEP_COMMON_MODEL_MIRROR_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/objects.pb-c.h"

#define MIRRORS_BYTES_MIN (UINT64_C(64) << 20)
#define MIRRORS_BYTES_MAX (UINT64_C(16) << 40) /* ext4 with blocks of 4 KiB grows no further */

#define MIRROR_STATE(NAME) SKEP__MIRROR_SIDE__STATE__##NAME
#define MIRROR_PROGRESS(NAME) SKEP__MIRROR_STATUS__PROGRESS__##NAME

/* Each mirror has one TCP port of this range on both of its hosts. */
enum { MIRROR_PORT_FIRST = 7800, MIRROR_PORT_COUNT = 100 };

/* A mirror is in the first phase that applies; managerd/mirrors/core/rule.c has the transitions.
 * The first two suspend one of the others, and the disk may be in use meanwhile. */
enum mirror_phase {
    MIRROR_PHASE_REMOVING,   /* its disks are being given up */
    MIRROR_PHASE_IN_DOUBT,   /* its hosts may know a later epoch than the restored managers */
    MIRROR_PHASE_UNPLACED,   /* it has no host */
    MIRROR_PHASE_FORMATTING, /* the active side creates the file system */
    MIRROR_PHASE_RELEASING,  /* the tasks have stopped, and the active side lets go */
    MIRROR_PHASE_STOPPING,   /* the tasks stop for a planned change of sides */
    MIRROR_PHASE_SERVING,
};
/* Accepts whatever is stored. */
enum mirror_phase mirror_phase_of(const Skep__Mirror *m);
#define MIRROR_IS(m, PHASE) (mirror_phase_of(m) == MIRROR_PHASE_##PHASE)

/* Returns the name of the mirror that the service, which may be NULL, asks for; or NULL. */
const char *mirror_name_of_spec(const Skep__ServiceSpec *spec);

/* These return NULL if there is no such side. */
const Skep__MirrorSide *mirror_side_on(const Skep__Mirror *m, const char *node_id);
const Skep__MirrorSide *mirror_active_side(const Skep__Mirror *m);
const Skep__MirrorSide *mirror_standby_side(const Skep__Mirror *m);
const Skep__MirrorSide *mirror_former_side_on(const Skep__Mirror *m, const char *node_id);
/* Returns the latest former side that is whole. It has all writes until its `since`. */
const Skep__MirrorSide *mirror_former_copy(const Skep__Mirror *m);

/* Tells whether the side, which may be NULL, has every acknowledged write. */
bool mirror_side_is_current(const Skep__MirrorSide *side);
/* Tells whether the side's copy is whole, has not gone back, and lies on a disk that answers. */
bool mirror_side_is_sound(const Skep__MirrorSide *side);
/* Returns a clause such as "has gone back to its state of TIME", for a side with went_back. */
const char *mirror_side_setback(struct arena *a, const Skep__MirrorSide *side);
/* Tells whether the side is current, and its node can use that copy now. Both may be NULL. */
bool mirror_side_can_serve(const Skep__MirrorSide *side, const Skep__Node *node);
/* Tells whether a change of sides keeps the mirror's tasks from running. */
bool mirror_holds_tasks(const Skep__Mirror *m);
/* Estimates how long a new side takes to become current. */
unsigned mirror_copy_minutes(const Skep__Mirror *m);
/* Returns how long a standby side that is of no use is kept before a third host replaces it. */
unsigned mirror_patience_minutes(const Skep__Mirror *m);

enum mirror_safety {
    MIRROR_SAFE,        /* either host may be lost right now */
    MIRROR_CREATING,    /* no task has used it yet */
    MIRROR_SYNCING,     /* the second copy is catching up */
    MIRROR_ONE_COPY,    /* there is no second copy, or it is out of reach */
    MIRROR_UNAVAILABLE, /* no host can serve the data right now */
    MIRROR_PULLING,     /* there are two copies, and the second host is getting an image */
    MIRROR_NO_FAILOVER, /* there are two copies, but the second host could not run the tasks */
};
/* The nodes are those of the two sides. NULL: there is no such side, or its node was removed. */
enum mirror_safety mirror_safety_of(const Skep__Mirror *m, const Skep__Node *active,
                                    const Skep__Node *standby);
/* Returns a word or two for a table, such as "one copy". */
const char *mirror_safety_str(enum mirror_safety safety);
/* Returns the cause as a clause, such as "node b is down". */
const char *mirror_safety_cause(struct arena *a, const Skep__Mirror *m, const Skep__Node *active,
                                const Skep__Node *standby);

#endif
