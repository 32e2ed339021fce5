/* Compares a mirror's copies on the standby host. compare.c runs the slices, and blocks.c examines
 * the blocks that differ. */
#ifndef SKEP_AGENTD_MIRRORS_COMPARE_H
#define SKEP_AGENTD_MIRRORS_COMPARE_H

#include "agentd/mirrors/internal.h"

enum { SLICE_LOOK_MS = 50, SLICE_LIMIT_MS = 120 * 1000 };

struct slice {
    struct work w;
    Skep__MirrorFindings *findings; /* in the arena; the slice adds to them */
    uint64_t start_bytes, bytes;
    uint64_t marked_bytes; /* the most that it was seen to have marked */
    uint64_t took_ms;      /* of the verification */
};

/* Starts the next slice if it is due and the disk has its turn. */
void compare_drive(struct disk *d, const struct side_facts *f, uint64_t now_ms);
void compare_end(struct disk *d);

/* Counts, saves and names the slice's marked blocks, which have at least new_bytes. */
int blocks_examine(struct slice *s, uint64_t new_bytes, struct err *e) MUST_CHECK;
void blocks_delete_saved(struct work *w);

#endif
