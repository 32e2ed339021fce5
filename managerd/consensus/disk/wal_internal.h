/* Declares what wal.c (writing), wal_open.c (verifying, replaying) and wal_resume.c share. */
#ifndef SKEP_MANAGERD_CONSENSUS_DISK_WAL_INTERNAL_H
#define SKEP_MANAGERD_CONSENSUS_DISK_WAL_INTERNAL_H

#include "managerd/consensus/disk/wal.h"

enum { DISK_SECTOR_BYTES = 512 }; /* the unit that a disk writes, or loses, atomically */

struct wal_segment {
    uint64_t sequence;
    uint64_t entry_min; /* lowest and highest index among its entries; 0: none */
    uint64_t entry_max;
    uint64_t bytes; /* of the file */
    uint32_t key_id;
};

struct wal {
    struct wal_options o;
    char cluster_id[WAL_SCOPE_ID_BYTES_MAX + 1];
    char node_id[WAL_SCOPE_ID_BYTES_MAX + 1];

    struct wal_segment *segments; /* ascending sequence; the last is active if active.fd >= 0 */
    size_t segment_count;

    struct disk_file active;
    struct disk_file reserve; /* fd -1: none */
    struct disk_file growing; /* what becomes the reserve; fd -1: none */
    uint64_t grown;           /* its bytes so far */
    bool scarce;              /* there was no space: next time all of it at once, or nothing */
    struct wal_cipher cipher; /* of the active segment, chained up to end */
    uint64_t end;             /* behind the last record written */
    uint64_t synced;          /* everything before is durable */
    uint64_t promised;        /* the same without the mark that follows it */
    uint64_t marked;          /* behind that mark: when this is the end, there is nothing to sync */
    uint64_t vouched;         /* offset after a mark that has a sector of its own */
    uint64_t nonce;           /* next one; never goes back within a segment */
    bool begun;               /* may be written */
    bool tail_unknown;        /* a failed write left bytes behind end: go on in a new segment */
    bool failed;

    uint8_t *buffer; /* records encoded for buffer_offset, not yet written */
    size_t buffer_size;
    size_t buffer_capacity;
    uint8_t buffer_tag[SEAL_TAG_BYTES]; /* the chain in front of the buffer */

    struct wal_checkpoint state; /* of what is written */
    struct wal_checkpoint next;  /* with what is in the buffer */
    uint64_t next_entry_min;
    uint64_t next_entry_max;

    /* Where the segment before the active one ends; before there is one, the newest that was found.
     * That makes way for the next if it was begun and never used, which then follows the one
     * before. */
    uint64_t previous_end;
    uint8_t previous_tag[SEAL_TAG_BYTES];
    bool unused;
    uint64_t before_end;
    uint8_t before_tag[SEAL_TAG_BYTES];
    struct wal_header loaded_header; /* of the newest segment that was found */

    struct wal_stats stats; /* without segment_count and bytes */
};

void wal_segment_name(uint64_t sequence, char name[DISK_NAME_BYTES_MAX]);
struct wal_segment *wal_segment_add(struct wal *w, uint64_t sequence);

extern const char wal_reserve_name[];

/* Rules of the log's order, checked before writing and after reading: NULL or what is wrong. They
 * update c. */
const char *wal_check_entry(struct wal_checkpoint *c, uint64_t index, uint64_t term);
const char *wal_check_state(struct wal_checkpoint *c, const struct raft_hard_state *h);
const char *wal_check_snapshot(struct wal_checkpoint *c, uint64_t index, uint64_t term);
const char *wal_check_reset(struct wal_checkpoint *c, uint64_t index, uint64_t term);

/* Verifies all segments, fills in segments, state, previous_end, previous_tag and torn_bytes. */
int wal_load(struct wal *w, const struct wal_replay *replay, struct err *e) MUST_CHECK;
/* Removes segments that were left behind by a compaction that was cut short. */
int wal_remove_leftovers(struct wal *w, struct err *e) MUST_CHECK;

/* Returns what proposals may still use of a segment that has no successor and is written to end. */
uint64_t wal_reserve_left(uint64_t bytes, uint64_t end);
bool wal_can_resume(const struct wal *w);
/* Makes the newest loaded segment the active one. After -ERR_NO_SPACE none is active. */
int wal_resume(struct wal *w, struct err *e) MUST_CHECK;

#endif
