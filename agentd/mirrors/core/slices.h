/* Decides how the standby side compares the copies: in slices, with rests between them. Pure. */
#ifndef SKEP_AGENTD_MIRRORS_CORE_SLICES_H
#define SKEP_AGENTD_MIRRORS_CORE_SLICES_H

#include "agentd/mirrors/core/side.h"

enum { SLICE_MS = 2000, SLICE_BYTES_MIN = 4 << 20, SLICE_BYTES_MAX = 256 << 20 };
enum slice_state { SLICE_RUNS, SLICE_DONE, SLICE_ABORTED };

/* Tells whether the leader's findings replace the host's own, which may be NULL. */
bool slice_adopts(const Skep__MirrorFindings *own, const Skep__MirrorFindings *told);
bool slice_is_due(const struct side_facts *f, const Skep__MirrorFindings *own);
/* Judges a slice by DRBD's state before its start, and now. */
enum slice_state slice_judge(const struct drbd_state *before, const struct drbd_state *now,
                             uint64_t bytes);
/* Returns how much the slice has marked, given the last result. A resync has marks of its own. */
uint64_t slice_marks(const struct drbd_state *before, const struct drbd_state *now, uint64_t seen);
/* These two take the last slice's figures. */
uint64_t slice_next_bytes(uint64_t bytes, uint64_t took_ms);
uint64_t slice_rest_ms(uint64_t took_ms, bool yields);

#endif
