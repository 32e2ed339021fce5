/* Declares what the mover's files share. Private to this folder. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_INTERNAL_H
#define SKEP_MANAGERD_VOLUMES_CORE_INTERNAL_H

#include <uthash.h>

#include "managerd/volumes/core/draft.h"
#include "managerd/volumes/core/mover.h"
#include "managerd/volumes/core/steps.h"

#define NS_PER_MS INT64_C(1000000)
#define STEP_ACTION(name) SKEP__VOLUME_STEP__ACTION__##name

/* What this leader remembers of a volume. It only delays decisions, so it may be lost. */
struct memo {
    struct id volume;
    bool lost;           /* the holder is down or removed */
    uint64_t lost_ms;    /* when this leader first saw that */
    int64_t lost_since;  /* the node's status.since then */
    bool outage_error;   /* standby_error was set while the holder was down */
    uint32_t failures;   /* refreshes that failed in a row */
    uint64_t retry_ms;   /* no refresh starts before */
    struct id failed_on; /* the target of the last one that failed */
    bool awaits_images;  /* its move waits for nothing else */
    bool is_copied;      /* its move could stop the tasks now */
    bool awaits_job;     /* but it does not, and leaves its turn to other volumes */
    uint64_t changed_in; /* the last run that changed the volume */
    UT_hash_handle hh;
};

struct mover {
    struct steps *steps; /* NULL while not leading */
    struct memo *memos;
    uint64_t run_count;
    uint64_t wake_ms;
    uint64_t give_way_ms; /* no spared copy gives way before */
    bool due;
    bool watches_tasks;   /* something waits for a task to start or to end */
    bool may_have_wishes; /* false: no service asks for a mirror, so none has to be read */
};

/* One look at all volumes. */
struct run {
    struct mover *m;
    const struct core_env *env;
    struct store_tx *tx;
    struct arena arena;
    const Skep__Volume **volumes;
    size_t volume_count;
    const Skep__Volume **busy; /* those with an operation */
    size_t busy_count;
};

/* ---- run.c ---- */

struct memo *run_memo(struct run *r, const Skep__Volume *v);
/* Tells whether tx can take a change of these volumes: it has room, and none of them is in it. */
bool run_may_change(struct run *r, const Skep__Volume *const *volumes, size_t count);
void run_commit(struct run *r, const Skep__Volume *draft);
/* Removes the record `other`, whose copies become the draft's. */
void run_absorb(struct run *r, Skep__Volume *draft, const Skep__Volume *other);
/* Calls plan_begin() unless the volumes cannot be changed in this run. Returns whether it did. */
bool run_begin(struct run *r, const struct plan *p, const Skep__VolumeOperation *like);
/* Tells whether a time has come; if not, the core runs again then. */
bool run_reached(struct run *r, uint64_t at_ms);
/* Tells whether tasks on the node may be using a volume of v's name; the core then runs again when
 * a task ends. */
bool run_in_use(struct run *r, const Skep__Volume *v, const char *node_id);
/* Returns how long to wait after so many automatic operations have failed in a row. */
uint64_t run_retry_ms(uint32_t failures);
/* Tells whether the holder has been lost for wait_ms, and for so long that the plan's tasks there
 * have stopped by themselves. */
bool run_fenced(struct run *r, const struct plan *p, uint64_t wait_ms);

/* ---- operation.c ---- */

void operation_want_steps(struct run *r, const Skep__Volume *v);
/* Advances or ends v's operation, for all the volumes that have it. */
void operation_advance(struct run *r, const Skep__Volume *v);
/* Returns the result of the target's step in the current phase. */
const struct step_result *operation_result(const struct mover *m, const Skep__Volume *v);

/* ---- copies.c: sets aside and removes ---- */

void copies_want_steps(struct run *r, const Skep__Volume *v);
void copies_advance(struct run *r, const Skep__Volume *v);
/* Ends the day of the oldest spared copy whose room is needed. */
void copies_give_way(struct run *r);
const struct step_result *copies_result(struct run *r, const Skep__VolumeCopy *c);

/* ---- images.c ---- */

void images_want_steps(struct run *r, const Skep__Volume *v);
/* Tells whether v's operation need not wait for images. Sets *ret_error if one cannot be had. */
bool images_ready(struct run *r, const Skep__Volume *v, const char **ret_error);

/* ---- paths.c: as images.c ---- */

void paths_want_steps(struct run *r, const Skep__Volume *v);
bool paths_ready(struct run *r, const Skep__Volume *v, const char **ret_error);

/* ---- identity.c ---- */

void identity_want_steps(struct run *r, const Skep__Volume *v);
void identity_advance(struct run *r, const Skep__Volume *v);

/* ---- siblings.c ---- */

/* Tells whether the plan's move has to wait for a sibling's; the core then runs again soon. */
bool siblings_go_first(struct run *r, const struct plan *p);
/* Returns Volume.displaced for the end of v's operation. */
bool siblings_displace(struct run *r, const Skep__Volume *v);
/* Tells whether the plan's services would have fewer siblings beside them on the target. */
bool siblings_gain_by(const struct plan *p, const Skep__Node *target);
/* Tells whether v lies beside a sibling's data, and nothing else makes it move. */
bool siblings_want_parting(const struct core_env *env, const Skep__Volume *v);
/* Plans the move to a node with fewer siblings. Returns whether there is one. */
bool siblings_plan_parting(struct plan *p);
/* Tells whether these services can be spared now, for a move that only separates them. */
bool siblings_allow_move(const struct plan *p, const Skep__Node *target);

/* ---- mirror_objects.c ---- */

void mirror_objects_run(struct run *r);

/* ---- mirror_moves.c ---- */

/* Tells whether a mirror decides v's node: v lies on one, or is used together with such a volume.
 */
bool mirror_moves_govern(const struct store *s, const Skep__Volume *v);
/* Plans v's move onto its mirror, off it, or to its host. ret->target is NULL if none is due. */
int mirror_moves_plan(const struct core_env *env, struct arena *a, const Skep__Volume *v,
                      struct plan *ret, struct err *e) MUST_CHECK;
/* Tells whether one of the plan's volumes has to move to this node because of a mirror. */
bool mirror_moves_demand(const struct plan *p, const char *node_id);
/* Sets unused volumes of v's name aside on the hosts of its mirror. They would block a failover. */
void mirror_moves_clear_way(struct run *r, const Skep__Volume *v);
/* Tells whether the target of v's operation needs a mirror that it does not have at present. */
bool mirror_moves_lack_host(const struct store *s, const Skep__Volume *v);
/* Tells whether v's operation may have set the only volume aside. It then cannot be given up when
 * its node is lost, and ends on the mirror's next host. */
bool mirror_moves_must_go_on(const struct store *s, const Skep__Volume *v);
/* Sends such an operation to that host. Returns whether that has changed v. */
bool mirror_moves_redirect(struct run *r, const Skep__Volume *v);
/* Tells whether the operation now only brings back what it has set aside. */
bool mirror_moves_turned_back(const Skep__VolumeOperation *op);

/* ---- automatic.c: begins what no operator asks for ---- */

void automatic_run(struct run *r);

/* ---- convoy.c ---- */

/* Tells whether other data of v's project is being copied off v's drained node. */
bool convoy_is_forming(const struct run *r, const Skep__Volume *v);
/* Tells whether v's move lets its tasks run until such a copy is complete. */
bool convoy_waits(struct run *r, const Skep__Volume *v);
/* Tells whether v's move lets its tasks run until a job on the convoy's data has finished. */
bool convoy_awaits_job(struct run *r, const Skep__Volume *v);

#endif
