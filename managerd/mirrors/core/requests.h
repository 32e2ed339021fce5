/* Carries out `volume move` and `volume failover` for a volume that lies on a mirror. Pure. */
#ifndef SKEP_MANAGERD_MIRRORS_CORE_REQUESTS_H
#define SKEP_MANAGERD_MIRRORS_CORE_REQUESTS_H

#include "managerd/model/control.h"
#include "proto/volume_moves.pb-c.h"

/* Makes the node the active side; a third host first replaces the standby side. */
int mirror_request_move(const struct control_env *env, const Skep__Volume *v,
                        const Skep__Node *node, struct store_tx *tx, struct err *e) MUST_CHECK;
/* Tells whether a failover is to the mirror's other side, and not to one of the volume's copies. */
bool mirror_is_meant(const struct store *s, const Skep__Volume *v, const char *from);
/* Returns a volume that stands for the whole mirror, or NULL if that is NULL or has no host.
 * Restored managers may know none of its volumes. */
Skep__Volume *mirror_as_volume(struct arena *a, const Skep__Mirror *m);
/* Goes on with one of the copies. If it may lack writes, `from` has to name its node. */
int mirror_request_failover(const struct control_env *env, const Skep__Volume *v,
                            const Skep__VolumeFailoverRequest *req, struct store_tx *tx,
                            struct err *e) MUST_CHECK;
/* Tells whether a failover may name the mirror, which may be NULL, for want of a volume. */
bool mirror_goes_by_name(struct arena *a, const struct store *s, const Skep__Mirror *m);
/* Returns since when a side that is stale or has gone back lacks writes; 0 = that is not known. */
int64_t mirror_complete_until(const Skep__MirrorSide *side);

#endif
