/* Decides whether a copy of data may be destroyed: a volume's copy, a mirror's former side, or a
 * whole mirror. Other code can only wish for that, and `make tidy` forbids any other way. Pure.
 *
 * A copy is destroyed at once if a user has named it, or if a ready host has just proven that it
 * holds the same data or later. Otherwise it is spared for a day. The question is asked when a host
 * gets the order, not when the wish arises, because the other data may be lost in between. */
#ifndef SKEP_MANAGERD_MODEL_DISCARD_H
#define SKEP_MANAGERD_MODEL_DISCARD_H

#include "managerd/model/core.h"
#include "proto/volume_steps.pb-c.h"

/* Whether the data's present holder has shown that it has the data. */
enum discard_proof { DISCARD_PROOF_AWAITED, DISCARD_PROOF_GIVEN, DISCARD_PROOF_FAILED };
enum discard_verdict { DISCARD_WAIT, DISCARD_SPARE, DISCARD_DESTROY };

/* ---- copies of volumes; these four change a draft's copy ---- */

/* Records that Skep no longer needs the copy, or that a user has named it for removal. */
void discard_copy(Skep__VolumeCopy *c);
void discard_named_copy(Skep__VolumeCopy *c);
/* Carries out the verdict DISCARD_SPARE. The copy can be used again, and expires after a day. */
void discard_spare_copy(const struct core_env *env, Skep__VolumeCopy *c);
/* Records that the copy may have writes that exist nowhere else, which ends Skep's wish to remove
 * it. */
void discard_supersede_copy(Skep__VolumeCopy *c);

/* Tells whether v's data is out of reach, so that a copy may be all that is left. */
bool discard_is_last_resort(const struct store *s, const Skep__Volume *v);
/* Judges a copy that has `removing`. With DISCARD_DESTROY it makes `step` the order. */
enum discard_verdict discard_judge_copy(const struct core_env *env, const Skep__Volume *v,
                                        const Skep__VolumeCopy *c, enum discard_proof proof,
                                        Skep__VolumeStep *step);

/* ---- mirrors ---- */

/* Tells whether a former side's host shall delete its disk now. */
bool discard_removes_former(const struct store *s, const Skep__Mirror *m,
                            const Skep__MirrorSide *side);
/* Begins or confirms the removal of a draft's mirror, or ends it. Returns whether it is removed. */
bool discard_mirror(const struct store *s, Skep__Mirror *draft);

#endif
