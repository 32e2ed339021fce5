/* Keeps the mirrors: chooses their hosts, applies the rule (rule.h) to what those report, and takes
 * the volumes along to the active side. A leader core (managerd/model/core.h). It carries no data,
 * and a new leader needs only the store and the hosts' next reports. */
#ifndef SKEP_MANAGERD_MIRRORS_CORE_KEEPER_H
#define SKEP_MANAGERD_MIRRORS_CORE_KEEPER_H

#include "common/arena.h"
#include "managerd/model/core.h"

enum {
    KEEPER_REPLACE_MS = 600 * 1000, /* the least of mirror_patience_minutes() */
    KEEPER_ROOM_MS = 500,           /* from a change of tasks to the next look */
    KEEPER_RELEASE_MS = 60 * 1000,  /* the time to unmount in a planned change of sides */
    KEEPER_PULL_MS = 300 * 1000,    /* such a change waits so long for the images */
    KEEPER_RETRY_MS = 30 * 1000,    /* after such a change has failed */
    KEEPER_CUT_MS = 15 * 1000,      /* the least time for such a change from an unfit host */
    KEEPER_ENGINE_MS = 20 * 1000,   /* tasks that serve wait so long for an unfit host's engine */
    KEEPER_DISKS_MAX = 256,         /* of one host's report */
};

struct keeper;
extern const struct core_ops keeper_ops;

struct keeper *keeper_new(void);
void keeper_free(struct keeper *k);

/* Lets a report count only as long as its session, because the host may have booted since. Without
 * this call, it counts until the next one. */
typedef bool keeper_session_fn(void *ctx, const char *node_id, const char *session_id);
void keeper_check_sessions(struct keeper *k, keeper_session_fn *is_valid, void *ctx);
/* Tells the keeper which images the standby host has yet to get; see mover_image_lack(). */
typedef const char *keeper_image_fn(const void *ctx, const char *node_id, const char *image);
void keeper_check_images(struct keeper *k, keeper_image_fn *lack, const void *ctx);
/* Takes a node's report. Returns true when the core has to run. */
bool keeper_report(struct keeper *k, const char *node_id, const Skep__MirrorReport *report);
/* Takes a node whose assignments may have changed. Returns false when there is none. */
bool keeper_next_changed(struct keeper *k, struct id *ret_node);

/* Returns all assignments of a node. They point into the store. */
size_t keeper_assignments(const struct store *s, const char *node_id, struct arena *a,
                          Skep__MirrorAssignment ***ret);
/* Tells whether the side's host last said that its disk hangs, which managers whose own disks hang
 * cannot store. k may be NULL. */
bool keeper_hears_hang(struct keeper *k, const Skep__Mirror *m, const Skep__MirrorSide *side);

#endif
