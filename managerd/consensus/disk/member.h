/* Reads and writes the file `member`, which names the state directory's owner and cluster
 * generation. Written last when a directory is made, so its presence means that the rest is
 * complete. It also remembers where it lies: a copy or a restored backup lies elsewhere, and tells
 * us that the log may have gone back (fencing, managerd/consensus/raft/raft.h). Sealed under the
 * data key. `member.copy` serves when this one is damaged, and mends it. Threads: as
 * managerd/consensus/disk/disk.h. */
#ifndef SKEP_MANAGERD_CONSENSUS_DISK_MEMBER_H
#define SKEP_MANAGERD_CONSENSUS_DISK_MEMBER_H

#include "managerd/consensus/disk/snapfile.h"

struct member {
    uint64_t raft_id;
    uint64_t generation; /* 0: joining, not yet known */
    uint32_t level;      /* the cluster's feature level; 0 = 1. It is this file's format number, so
                            that a manager that is too old for the rest goes no further. */
};

/* *ret_moved: the file was written in another place than it lies now. -ERR_NOT_FOUND,
 * -ERR_CORRUPT. */
int member_load(const struct snap_store *s, struct member *ret_member, bool *ret_moved,
                struct err *e) MUST_CHECK;
/* Durable on return, and of this place. */
int member_store(const struct snap_store *s, const struct member *m, struct err *e) MUST_CHECK;
/* True when the directory has such a file; opens nothing else. */
bool member_exists(const char *directory);

#endif
