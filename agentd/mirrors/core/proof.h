/* Keeps what a side knows of its copy's age: its stamp, and the ticket under which it shows that to
 * the leader. None of it is stored, so a restarted agent reads the stamp again. Pure. */
#ifndef SKEP_AGENTD_MIRRORS_CORE_PROOF_H
#define SKEP_AGENTD_MIRRORS_CORE_PROOF_H

#include "agentd/mirrors/core/drbd_state.h"
#include "proto/mirrors.pb-c.h"

enum { STAMP_BYTES = 4096 };

struct side_proof {
    Skep__MirrorStamp stamp;
    bool has_stamp;        /* `stamp` is what the disk has */
    uint64_t offset;       /* where this agent last wrote one */
    uint32_t stamps_due;   /* still to be written */
    uint64_t written_kib;  /* drbd_state.written_kib, if only stamps have been written */
    uint64_t epoch;        /* to which the next three belong */
    uint64_t ticket;       /* 0: none */
    bool dialed;           /* the link has the epoch's secret, and has not been up */
    bool tuned;            /* SIDE_TUNE was done for this link */
    bool proves;           /* as the assignment last said */
    int64_t renewed_since; /* MirrorSide.since at the last SIDE_RENEW */
};

/* Drops what no longer holds. `a` is the stored assignment or NULL; `stamping`: a stamp is on its
 * way. */
void side_proof_follow(struct side_proof *p, const Skep__MirrorAssignment *a,
                       const struct drbd_state *drbd, bool stamping);
void side_proof_on_read(struct side_proof *p, const struct drbd_state *before,
                        const Skep__MirrorStamp *stamp, uint64_t random);
Skep__MirrorStamp side_proof_next(const struct side_proof *p, const struct drbd_state *drbd,
                                  int64_t wall_ns);
void side_proof_on_written(struct side_proof *p, const Skep__MirrorStamp *stamp, uint64_t offset);

/* A block is a line of text and zeroes. One that is no stamp of this mirror has the count 0. */
void stamp_format(char block[STAMP_BYTES], const char *mirror_id, const Skep__MirrorStamp *stamp);
Skep__MirrorStamp stamp_parse(const char block[STAMP_BYTES], const char *mirror_id);

#endif
