/* Tells what moves and failovers of volumes (managerd/volumes/core) mean for tasks. Pure. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_MOVES_H
#define SKEP_MANAGERD_MODEL_VOLUME_MOVES_H

#include "managerd/store/store.h"

/* Tells whether a drain of v's node moves v. It does not move the volumes of global services, nor
 * those with policy fresh that a service has on several nodes. */
bool volume_follows_drain(const struct store *s, const Skep__Volume *v);
/* Tells whether t keeps running on its drained node until a volume of its is copied. */
bool volume_keeps_task(const struct store *s, const Skep__Task *t);
/* Returns for how long the drain of v's node still lets a protected job finish that mounts v, or 0.
 * Other jobs are not awaited, because the move can then end after the deadline. */
uint64_t volume_job_wait_ms(const struct store *s, const Skep__Volume *v, int64_t wall_ns);
/* Tells whether a volume of t is on its way to another node. */
bool volume_moves_for(const struct store *s, const Skep__Task *t);
/* Tells whether t has a mirrored volume, and may also write to storage that hosts share. The mirror
 * fences only its own disk. */
bool volume_outruns_fence(const struct store *s, const Skep__Task *t);
/* Tells whether t's mirror has left t's host, and t can write nowhere else. Such a task counts like
 * one on a Down host, because a hanging disk or engine may keep it from ever ending. */
bool volume_fences_task(const struct store *s, const Skep__Task *t);
/* Tells whether v, which may be NULL, can make volume_evicts_task() true for any task. */
bool volume_is_unsettled(const Skep__Volume *v);
/* Tells whether t has to stop because a volume of its is leaving its node, or has left it. */
bool volume_evicts_task(const struct store *s, const Skep__Task *t);
/* Tells whether a test holds for a task of one of owner's sidecars (volume_use.h). Reads all tasks
 * of the node. */
bool volume_any_sidecar(const struct store *s, const Skep__Task *owner,
                        bool (*test)(const struct store *s, const Skep__Task *t));

/* A change of a volume that operators are told of, in events and in the log. */
struct volume_news {
    const char *action; /* "move", "failover", "standby", "drain", "reset", "lost" or "found"; NULL:
                           there is nothing to tell */
    const char *state;  /* "started", "completed" or "failed" */
    const char *error;  /* "" unless it failed */
    const Skep__VolumeOperation *operation; /* of a move or a failover; else NULL */
};
/* Either argument may be NULL. */
struct volume_news volume_news_of(const Skep__Volume *before, const Skep__Volume *after);

#endif
