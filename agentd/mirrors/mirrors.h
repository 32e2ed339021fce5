/* Keeps this host's sides of mirrors as the leader assigns them, and mounts those that are active.
 * The kernel's state is adopted at the start, and left as it is at the end. README.md has the
 * design.
 *
 * Functions and callbacks run on the loop thread, unless their comment says otherwise. No callback
 * runs inside a function of this header. */
#ifndef SKEP_AGENTD_MIRRORS_MIRRORS_H
#define SKEP_AGENTD_MIRRORS_MIRRORS_H

#include <sys/types.h>

#include "common/arena.h"
#include "common/id.h"
#include "common/loop.h"
#include "proto/mirrors.pb-c.h"
#include "proto/types.pb-c.h"

enum { MIRRORS_MAX = 256 }; /* disks on one host */

struct mirrors;

struct mirrors_options { /* strings are borrowed for the life of the part */
    struct loop *loop;
    const char *run_dir, *state_dir;
    /* The mirror has become usable. This is also said of one that an earlier agent has mounted. */
    void (*on_mounted)(void *ctx, const char *id);
    /* The mirror is no longer usable. Whatever holds its file system must end: containers, jobs and
     * the engine's volumes. Waiting I/O fails soon, but nobody may wait for that on the loop. The
     * call is repeated every few seconds until the file system is free. */
    void (*on_let_go)(void *ctx, const char *id);
    /* The result of mirrors_report() or of mirrors_support() has changed. */
    void (*on_status)(void *ctx);
    void *ctx;
};

struct mirrors *mirrors_new(const struct mirrors_options *o);
/* No callback follows. NULL is allowed. */
void mirrors_free(struct mirrors *m);

/* ---- for those who use the file systems; m may be NULL, which has no mirrors ---- */

/* Returns the folder at which the mirror is or would be mounted, to be freed. It does not exist, or
 * is empty, while the mirror is not mounted. Any thread. */
char *mirrors_path(const struct mirrors *m, const char *id);
/* Returns whether the mirror is mounted and active here. Its I/O may still wait for as long as the
 * link is broken and no leader decides, so the loop must not touch its files. Any thread. */
bool mirrors_is_usable(struct mirrors *m, const char *id);
/* Returns whether its I/O was waiting a moment ago. on_status follows a change. Any thread. */
bool mirrors_is_frozen(struct mirrors *m, const char *id);
/* Fills ret, which has room for MIRRORS_MAX, with the usable mirrors, and returns their number. Any
 * thread. */
size_t mirrors_list_usable(struct mirrors *m, struct id *ret);
/* Does the same for the mirrors with data that the leader has made active here, usable or not. */
size_t mirrors_list_active(struct mirrors *m, struct id *ret);
/* Returns whether the disks of an earlier agent have been looked at. Until then, a mirror that is
 * mounted may not count as usable yet. Any thread. */
bool mirrors_are_known(struct mirrors *m);

/* ---- for the agent ---- */

/* Names the engine's data folder, which also holds the disks. Only the first call counts. */
void mirrors_set_engine_folder(struct mirrors *m, const char *path);
/* Takes the leader's list, which is copied. A disk that is not listed stays as it is. */
void mirrors_assign(struct mirrors *m, Skep__MirrorAssignment *const *list, size_t count);
/* Keeps the disks for the tasks that are stopping, but gives up one that is frozen or freezes. */
void mirrors_begin_leave(struct mirrors *m);
/* Takes all disks out of the kernel until the next list comes, because the host is in no cluster.
 * Their files stay. */
void mirrors_leave(struct mirrors *m);
/* Does the same for good, because the host shuts down. Returns true when that is done. */
bool mirrors_shut_down(struct mirrors *m);

/* Returns the statuses of all disks, without a session's id. Returns NULL before they are known,
 * and on a host that has none and can hold none. */
Skep__MirrorReport *mirrors_report(const struct mirrors *m, struct arena *a);
/* Returns a port that stands for the mirrors' range, or 0 if this host has no such mirror. */
uint16_t mirrors_port_to_check(const struct mirrors *m, bool encrypted);
/* Returns NULL before the first look. The result is valid until the loop goes on. */
const Skep__MirrorSupport *mirrors_support(const struct mirrors *m);
/* Returns the block device that holds a folder, or 0. It may block. Any thread. */
dev_t counters_host_device(const char *folder);
/* Returns the release with the flavour of `release` that the system below root would boot, to be
 * freed, or NULL. It may block. Any thread. */
char *next_kernel_like(const char *root, const char *release);
/* Returns "", or why this host, which has DRBD now, may lack it after a reboot; to be freed. */
char *next_kernel_loss(void);

#endif
