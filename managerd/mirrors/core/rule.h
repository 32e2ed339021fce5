/* Decides the states and roles of a mirror's two sides. Safety rests on this file and on the hosts
 * storing an epoch before they act; no fact below but the statuses can make a step unsafe.
 * managerd/mirrors/README.md gives the reasons. Pure. */
#ifndef SKEP_MANAGERD_MIRRORS_CORE_RULE_H
#define SKEP_MANAGERD_MIRRORS_CORE_RULE_H

#include "common/model/mirror.h"
#include "managerd/model/core.h"

#define MIRROR_DISK(NAME) SKEP__MIRROR_STATUS__DISK__##NAME

enum mirror_presence { HOST_READY, HOST_LEAVING, HOST_SILENT, HOST_AWAY };

struct mirror_host {
    enum mirror_presence presence;
    const Skep__MirrorStatus *status; /* the latest, of any epoch; NULL: none */
    bool just_back; /* it has just returned from an outage that it shared with the other host */
};

struct mirror_facts {
    struct mirror_host active, standby;
    bool stalled;        /* the active side has long been without the link, and is not primary */
    bool wants_change;   /* the tasks should run on the standby host */
    bool wants_failover; /* and the active host is not asked to stop them */
    bool tasks_run;      /* on the active host */
    bool release_late;   /* the active side has not let go in time */
    bool wants_replace;  /* another host should have the second copy, and can */
    bool needs_new_disk; /* the standby copy can be neither proven nor compared */
};

enum mirror_step {
    STEP_NONE,
    STEP_FORMATTED,    /* tasks may use the disk */
    STEP_START_ANEW,   /* both disks are given up */
    STEP_GO_ALONE,     /* the standby side becomes STALE, */
    STEP_JOIN,         /* JOINING, */
    STEP_JOINED,       /* or CURRENT */
    STEP_DROP_STANDBY, /* a STALE side becomes a former one */
    STEP_FAIL_OVER,
    STEP_STOP_TASKS, /* a planned change of sides takes these three steps, */
    STEP_RELEASE,
    STEP_CHANGE,
    STEP_GIVE_UP, /* or ends with this one */
};

/* Returns the host's status if it can decide anything: the host answers, and has stored m's epoch.
 */
const Skep__MirrorStatus *mirror_status_now(const Skep__Mirror *m, const struct mirror_host *host);
bool mirror_disk_is_lost(const Skep__MirrorSide *side, const Skep__MirrorStatus *status);

/* Returns a step that the phase of m allows. m is neither suspended nor unplaced. */
enum mirror_step mirror_rule(const Skep__Mirror *m, const struct mirror_facts *f);
/* These change a deep copy of a mirror, which lives in the arena. A step asserts its
 * transition. Callers choose it by the phase, so that no record, report or request can fail that.
 */
void mirror_take_step(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                      enum mirror_step step);
void mirror_renew_key(const struct core_env *env, struct arena *a, Skep__Mirror *draft);
/* Adds a side with a new disk. The first one becomes active. */
Skep__MirrorSide *mirror_add_side(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                                  const char *node_id);
/* Records a disk that is no side any more. */
void mirror_add_former(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                       Skep__MirrorSide *side);
/* Makes the node's former side the STALE standby side, and the present one a former side. */
Skep__MirrorSide *mirror_return_side(const struct core_env *env, struct arena *a,
                                     Skep__Mirror *draft, const char *node_id);

#endif
