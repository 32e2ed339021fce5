/* Joins the parts of the model behind cluster_mirrors.h. */
#ifndef SKEP_TEST_SIM_CLUSTER_MIRRORS_INTERNAL_H
#define SKEP_TEST_SIM_CLUSTER_MIRRORS_INTERNAL_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/mirrors/core/hang.h"
#include "agentd/mirrors/core/side.h"
#include "common/assert.h"
#include "common/message.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"
#include "test/sim/cluster_mirrors.h"

enum { MIRRORS_MAX = 32, QUEUE_MAX = 4, HISTORY_MAX = 8 };

/* What outlasts a power cut. A write's number stands for it and for all that it was made on. */
struct image {
    uint64_t write;
    uint64_t clean; /* DRBD's bitmap has the writes after this one */
    const void *files;
    Skep__MirrorStamp stamp;
    struct sim_block block;
    bool exists, whole;
    bool had_tasks; /* unlike a disk that was given up during the formatting */
    bool blank;     /* the bitmap has every block */
    bool ahead;     /* it may have data that its peer lacks, so DRBD copies from it */
    bool corrupt;   /* a resync has left out blocks that differ */
};

struct device {
    uint64_t attachment; /* 0: it is down */
    struct disk *peer;   /* NULL: not connected */
    uint64_t secret;     /* 0: it neither calls nor listens */
    uint64_t link_digest, written_kib, suspended_at_ms, waiting_at_ms;
    bool primary, suspended, diskless, mounted;
    bool discards; /* it gives way if both sides are ahead */
    bool sent;     /* its resync has brought all marked blocks, but has not ended */
};

struct agent {
    struct side_proof proof;
    struct hang_watch hang;
    Skep__MirrorStamp next, told;
    uint64_t stamp_ms, tell_ms;
    bool stamping; /* `next` is on its way */
};

/* What only the rules know of a disk. It is forgotten when the disk is current and linked again. */
struct past {
    bool set_back;
    bool resumed;     /* with its memory, and it has not stood as a secondary since */
    bool unwitnessed; /* the managers have no stamp that exposes it */
    bool suspect;     /* it has had an older agent */
    bool may_renew;
    bool is_refuge; /* it is whole, was current, and no second disk has been current since */
    uint64_t epoch; /* the highest that it has forgotten */
};

struct disk {
    struct id mirror, id; /* "": the slot is free */
    Skep__MirrorAssignment *stored, *given;
    struct image image;
    struct device dev;
    struct agent agent;
    struct past past;
};

struct queue {
    ProtobufCMessage *items[HISTORY_MAX];
    size_t count;
};

struct host {
    struct id node;
    struct disk disks[DRBD_DISKS_MAX], snapshot[DRBD_DISKS_MAX];
    struct queue answers, reports, history;
    ProtobufCMessage *last_answer, *last_report;
    char session[24];
    enum drbd_pace pace;
    bool off, silent, cut, busy, older;
    bool asks; /* the leader may have other assignments for it */
};

struct truth {
    struct id mirror;
    uint64_t write; /* the last that was acknowledged */
    bool excused;   /* a documented limit was met, so the rules no longer hold */
    bool forked;    /* restored managers go on with a copy that an operator had given up */
    bool removing;  /* some managers have told its hosts to delete it */
    bool removed;   /* some managers have removed its record */
};

struct drbd {
    struct world *w;
    struct keeper *keeper;
    struct prng prng;
    struct host hosts[DRBD_HOSTS_MAX];
    size_t host_count;
    struct truth truths[MIRRORS_MAX];
    size_t truth_count;
    uint64_t *bases; /* write N was made on write bases[N - 1] */
    size_t write_count, write_capacity;
    uint32_t delay_ppm;
    uint64_t session_count, attachment_count, frozen_ticks, renewals, due_ms;
    drbd_destroyed_fn *destroyed; /* NULL: the caller keeps no files */
    void *destroyed_ctx;
    bool idle;
    bool stirred; /* something has happened or was put off since the last tick began */
    char broken[200];
};

#define EACH_HOST(h, d)                                                                            \
    for (struct host * (h) = (d)->hosts; (h) < (d)->hosts + (d)->host_count; (h)++)
#define EACH_DISK(k, h)                                                                            \
    for (struct disk * (k) = (h)->disks; (k) < (h)->disks + DRBD_DISKS_MAX; (k)++)                 \
        if ((k)->id.s[0] != '\0')

static inline bool acts(struct drbd *d)
{
    d->stirred = true;
    return !prng_chance_ppm(&d->prng, d->delay_ppm);
}

static inline const struct host *host_of(const struct drbd *d, const struct disk *k)
{
    return &d->hosts[(size_t)((const char *)k - (const char *)d->hosts) / sizeof(struct host)];
}

static inline Skep__MirrorAssignment *clone_of(const Skep__MirrorAssignment *as)
{
    return as != NULL ? (Skep__MirrorAssignment *)message_clone(&as->base) : NULL;
}

/* cluster_mirror_kernel.c */
struct drbd_state kernel_state(const struct disk *k);
bool kernel_disk_waits(const struct drbd *d, const struct disk *k);
bool kernel_is_frozen(const struct drbd *d, const struct disk *k);
void kernel_lose_peer(const struct drbd *d, struct disk *k, bool peer_was_whole);
void kernel_break_link(const struct drbd *d, struct disk *k);
void kernel_connect(struct drbd *d, struct host *h, struct host *other);
void kernel_write(struct drbd *d, struct disk *k, const void *files);
void kernel_run(struct drbd *d, struct disk *k);

/* cluster_mirror_agent.c. Returns the host's disk with that id, or else a free slot. */
struct disk *mirror_agent_slot(struct host *h, const char *disk_id);
void mirror_agent_take(struct drbd *d, struct host *h, const ProtobufCMessage *answer);
void mirror_agent_run(struct drbd *d, struct host *h, struct disk *k);
void mirror_agent_report(struct drbd *d, struct disk *k, struct arena *a, Skep__MirrorReport *r);
void mirror_agent_crash(const struct drbd *d, struct disk *k);
void mirror_agent_forget(const struct drbd *d, struct disk *k);

/* cluster_mirror_truth.c */
struct truth *truth_of(struct drbd *d, const char *mirror_id);
/* Tells whether tasks use the disk. Those of a resumed machine with old data do not count. */
bool truth_is_served(struct drbd *d, const struct disk *k);
void truth_on_write(struct drbd *d, const struct disk *k);
void truth_on_resync(struct drbd *d, const struct disk *target, const struct disk *source);
void truth_on_deletion(struct drbd *d, struct disk *k);
void truth_on_renewal(struct drbd *d, const struct disk *k);
void truth_check(struct drbd *d, struct disk *k);

#endif
