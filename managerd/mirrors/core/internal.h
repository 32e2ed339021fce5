/* Declares what the files of the keeper (keeper.h) share. */
#ifndef SKEP_MANAGERD_MIRRORS_CORE_INTERNAL_H
#define SKEP_MANAGERD_MIRRORS_CORE_INTERNAL_H

#include <string.h>

#include "common/message.h"
#include "common/model/node.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/mirrors/core/rule.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirror_hosts.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_use.h"

/* After a restore, the epoch skips all that the former managers may have told a host. */
#define EPOCH_GAP (UINT64_C(1) << 32)

struct report {
    struct id node;
    Skep__MirrorReport *message;
};

/* These are times of this leader, since when something has been so; 0: it is not. */
struct memo {
    struct id mirror;
    uint64_t stalled_ms, useless_ms, releasing_ms, pulling_ms, unfit_ms;
    uint64_t hung_until_ms;   /* the standby side counts as just back from a hang until then */
    uint64_t lacking_ms;      /* the standby host lacks an image */
    uint64_t obstacle_ms;     /* Mirror.obstacle is out of date */
    uint64_t retry_ms;        /* no automatic change of sides begins before */
    uint64_t figures_ms;      /* the figures are not stored again before */
    uint64_t fit_version;     /* keeper.news_version when the standby host last had no misfit */
    uint64_t confirmed_epoch; /* in which this leader has ended a doubt and found the data */
};

struct keeper {
    struct report *reports;
    size_t report_count, report_capacity;
    struct memo *memos;
    size_t memo_count, memo_capacity;
    struct id *changed;
    size_t changed_count, changed_capacity;
    keeper_session_fn *session_is_valid;
    void *session_ctx;
    keeper_image_fn *image_lack;
    const void *image_ctx;
    uint64_t wake_ms;
    uint64_t news_version; /* of the last event; stamps cause none */
    bool due, tell_all;
    bool tasks_changed; /* so the room on a standby host may have */
    bool watches_tasks; /* something waits for a task to end */
};

/* One look at one mirror. An operator's request has no keeper and no memo. */
struct look {
    struct keeper *k;
    struct memo *memo;
    const struct core_env *env;
    struct arena *arena;
    const Skep__Mirror *stored;
    Skep__Mirror *m; /* the draft */
    struct mirror_need need;
    struct mirrors_volumes volumes;
    const char *failure;     /* why a change of sides ends without success */
    const char *drain_error; /* why the volumes cannot leave their host */
    bool forced;             /* an operator fails over */
    bool forked;             /* a disk has writes from a failover that the managers have missed */
    int64_t data_at;         /* of a failover: the time up to which the data is complete */
};

static inline bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* Accepts NULL. */
static inline const Skep__Node *node_of(const struct store *s, const Skep__MirrorSide *side)
{
    return side != NULL ? store_node(s, side->node_id) : NULL;
}

static inline Skep__VolumeHost *host_of_side(struct arena *a, const Skep__MirrorSide *side)
{
    Skep__VolumeHost *host = MESSAGE_NEW(a, volume_host);

    host->node_id = side->node_id;
    host->hostname = side->hostname;
    host->host_id = side->host_id;
    return host;
}

/* ---- look.c ---- */

struct look look_begin(const struct core_env *env, struct arena *a, const Skep__Mirror *m);
/* Tells whether a time has come; if not, the core runs again then. */
bool look_reached(const struct look *l, uint64_t at_ms);
/* Tells whether something has held for wait_ms, and keeps its beginning in *since_ms. */
bool look_has_lasted(const struct look *l, bool holds, uint64_t *since_ms, uint64_t wait_ms);
/* Returns the services that follow the mirror, with those that share their network namespaces. */
struct mirrors_services look_services(const struct look *l);
/* Returns the node's report, or NULL. */
const Skep__MirrorReport *look_report(const struct look *l, const char *node_id);
/* Returns what the side's host has last said of its disk, or NULL. */
const Skep__MirrorStatus *look_status(const struct look *l, const Skep__MirrorSide *side);
/* Tells whether the node seems to be the side's host, which has joined the cluster again. */
bool look_host_is_back(const struct look *l, const Skep__MirrorSide *side, const Skep__Node *node);
/* Copies to the draft what the hosts have said of their disks. */
void look_take_reports(struct look *l);
void look_take_hangs(struct look *l);
void look_take_figures(struct look *l);

/* ---- doubt.c ---- */

bool doubt_is_restored(const struct store *s);
bool doubt_applies(const struct store *s, const Skep__Mirror *m);
/* Tells whether a mirror could have moved to this node after the managers' backup. */
bool doubt_awaits(const Skep__Node *node);
/* Labels the disks that were silent when a doubt ended in epoch `confirmed` (0: it was earlier). */
void doubt_await_disks(struct look *l, unsigned long long confirmed);
/* Adopts what the hosts know better. Returns false if the rule may decide. */
bool doubt_settle(struct look *l);
/* Stores one mirror that only the hosts know. Returns true if it has added to tx. */
bool doubt_adopt_unknown(struct keeper *k, const struct core_env *env, struct store_tx *tx);
/* Tells whether l's mirror has the name of such a one. */
bool doubt_has_namesake(const struct look *l);

/* ---- sides.c ---- */

int sides_check(const struct look *l, const Skep__Node *node, struct err *e) MUST_CHECK;
/* Returns why the node could not run all tasks after a failover, or NULL. */
const char *sides_misfit(const struct look *l, const Skep__Node *node);
/* Returns the best node for a further side, or NULL and the reason. */
const Skep__Node *sides_choose(const struct look *l, struct err *e);
/* Gives the mirror the port, the sides and the size that it lacks. */
void sides_complete(struct look *l);
void sides_forget_deleted(struct look *l);

/* ---- proof.c ---- */

/* Tells whether a side, which may be NULL, has proved itself before and now has an older agent. */
bool proof_is_impossible(const struct store *s, const Skep__MirrorSide *side);
/* Judges the stamps, and sets needs_new_disk. Returns true if the epoch has risen. */
bool proof_judge(struct look *l, struct mirror_facts *f);
/* Makes the active copy the measure, when an operator has given up what it lacks. */
void proof_start_anew(Skep__Mirror *draft);

/* ---- compare.c ---- */

/* Begins, follows and ends comparisons. It is for looks in which the rule takes no step. */
void compare_step(struct look *l, const struct mirror_facts *f);
/* The order is complete while a repair is due, because that would cut a slice. */
Skep__MirrorFindings *compare_order(struct arena *a, const Skep__Mirror *m);

/* ---- unfit.c ---- */

/* Returns why tasks would not work on the node, even if its verdict is milder; or NULL. */
const char *unfit_obstacle(const struct look *l, const Skep__Node *node);
/* Sets wants_change and wants_failover. has_refuge: the standby host could run the tasks. */
void unfit_judge(const struct look *l, struct mirror_facts *f, bool has_refuge);

/* ---- decide.c ---- */

/* Gathers the facts, and takes the rule's step. */
void decide_step(struct look *l);

/* ---- volumes.c ---- */

bool volumes_are_in_use(const struct look *l);
/* Tells whether a drain lets a job on the volumes finish; the core then runs again in time. */
bool volumes_await_job(const struct look *l);
/* Adds the draft to tx if it has changed, and the volumes that do not agree with it. */
void volumes_commit(const struct look *l, struct store_tx *tx);

#endif
