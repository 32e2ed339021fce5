/* Decides what a host does next with its side of a mirror, and what it reports. Pure.
 *
 * A side has four lanes, each with at most one action at a time. Actions on the file system may
 * wait for as long as the disk is frozen. Those of the device never touch the file system, so they
 * can end that wait. */
#ifndef SKEP_AGENTD_MIRRORS_CORE_SIDE_H
#define SKEP_AGENTD_MIRRORS_CORE_SIDE_H

#include "agentd/mirrors/core/proof.h"

enum {
    SIDE_REDIAL_MS = 60 * 1000, /* a link that nobody answers is made anew, with its tunnel */
    SIDE_SILENT_MS = 20 * 1000, /* after this time it is reported as an error */
    /* A side that lets go while it is frozen waits this long for the leader before it drops the
     * writes that nobody has synced. */
    SIDE_RELEASE_WAIT_MS = 30 * 1000,
    SIDE_CLOSE_WAIT_MS = 3 * 1000,
};

enum side_action {
    SIDE_NONE,
    /* The device's lane. */
    SIDE_STORE,      /* makes side_to_store() and side_has_failed() durable */
    SIDE_CREATE,     /* the files */
    SIDE_GROW_FILES, /* to side_size_bytes() */
    SIDE_ATTACH,
    SIDE_READ_STAMP, /* and takes a ticket, if the copy stands still */
    SIDE_RENEW,      /* takes the device down, and makes DRBD forget what the copy has */
    SIDE_CONNECT,
    SIDE_TUNE,       /* a link that is up */
    SIDE_DISCONNECT, /* freezes a primary whose peer was up to date */
    SIDE_PROMOTE,
    SIDE_PROMOTE_ALONE,
    SIDE_SUSPEND,
    SIDE_RESUME,
    SIDE_RESIZE, /* the device, to the size of the files */
    SIDE_ABORT,  /* ends the users of a frozen disk, detaches it, and fails its I/O */
    SIDE_DEMOTE,
    SIDE_DOWN, /* takes the device out of the kernel */
    SIDE_DELETE,
    /* The file system's lane. */
    SIDE_MOUNT, /* first creates the file system, if the mirror is not formatted and has none */
    SIDE_GROW_FILE_SYSTEM,
    SIDE_UNMOUNT,
    /* Each has a lane, so that a long flush holds up no stamp. */
    SIDE_FLUSH,
    SIDE_STAMP,
    SIDE_ACTION_COUNT
};

/* Assignments have their own side set. */
struct side_facts {
    const Skep__MirrorAssignment *stored; /* without a key; may be NULL */
    const Skep__MirrorAssignment *given;  /* in the leader's latest list; may be NULL */
    bool closing;                         /* the host shuts down, or is in no cluster */
    bool leaving;                         /* its tasks stop, and no leader will be heard again */
    bool failed;                          /* side_has_failed(), as it last was */
    bool stored_failed;                   /* the same, as it is stored */
    bool has_files, has_loops, has_mount_point, mounted;
    bool damaged;          /* ext4 has met an error, and takes no writes until it is mounted anew */
    bool file_system_busy; /* a lane other than the device's has an action */
    uint64_t file_bytes, device_bytes;
    uint64_t grown_bytes; /* device_bytes at the last SIDE_GROW_FILE_SYSTEM */
    struct drbd_state drbd;
    enum drbd_disk detached_disk; /* what DRBD's metadata says, while the disk is not attached */
    uint64_t link_digest;         /* side_link_digest() at the last SIDE_CONNECT */
    uint64_t unlinked_ms;         /* since the device was last connected, or was attached */
    uint64_t waiting_ms;          /* since the link became DRBD_WAITING */
    uint64_t suspended_ms;
    uint64_t verifying_ms;
    struct side_proof proof;
    uint64_t attachment;
    Skep__MirrorStatus__Progress progress;
    uint32_t resting; /* 1 << action for each that may not be tried again yet */
};

/* Returns the next action of a lane that has none. It is never one that rests. */
enum side_action side_next_for_device(const struct side_facts *f);
enum side_action side_next_for_file_system(const struct side_facts *f);
enum side_action side_next_flush(const struct side_facts *f);
enum side_action side_next_stamp(const struct side_facts *f);

/* Returns the assignment that SIDE_STORE writes, without its key. */
const Skep__MirrorAssignment *side_to_store(const struct side_facts *f);
/* Returns the given assignment if it is stored, and otherwise NULL. */
const Skep__MirrorAssignment *side_confirmed(const struct side_facts *f);
/* Tells whether the disk has failed while the other side could write without it. */
bool side_has_failed(const struct side_facts *f);
/* Tells whether tasks may use the file system. */
bool side_is_usable(const struct side_facts *f);
/* Tells whether the users of the file system must end. */
bool side_must_let_go(const struct side_facts *f);
/* Tells whether the side is ready for tasks, but its file system is not. */
bool side_awaits_file_system(const struct side_facts *f);
/* Tells whether the other side should have answered by now. */
bool side_peer_is_silent(const struct side_facts *f);

uint64_t side_size_bytes(const Skep__MirrorAssignment *a);
/* Stands for all that a link is made from, the key included. */
uint64_t side_link_digest(const Skep__MirrorAssignment *a);

/* Fills all but the use of the file system and the error. The result borrows from f.
 * Returns false if there is nothing to report. */
bool side_status(const struct side_facts *f, Skep__MirrorStatus *ret);

#endif
