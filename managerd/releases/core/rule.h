/* Chooses the next step in the watch of a release, from facts alone. judge.c gathers the facts and
 * takes the step. Pure. */
#ifndef SKEP_MANAGERD_RELEASES_CORE_RULE_H
#define SKEP_MANAGERD_RELEASES_CORE_RULE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/model/release.h"

enum {
    RELEASE_CONFIRM_MS = 6000, /* a host's fault takes longer to show than its failed requests */
    RELEASE_RECONNECT_MS = 10 * 1000, /* for the clients of a service that was away */
};

enum release_phase {
    PHASE_WATCHING,
    PHASE_REPLACING, /* requests failed before new tasks served, so the old ones may be the cause */
    PHASE_SUSPECTING, /* the release seems to fail */
    PHASE_SUSPENDED,  /* a host has failed, so failures say nothing about the release */
    PHASE_RETURNING,  /* the rollback is watched */
};

/* Of several routes, the last in this order counts. */
enum release_requests {
    REQUESTS_SOUND,     /* they fail no more often than before the release */
    REQUESTS_ABSENT,    /* they did, and none has come since the rollback */
    REQUESTS_RECOVERED, /* they did, but that has ended */
    REQUESTS_UNCLEAR,   /* they did, and it is not known yet whether that goes on */
    REQUESTS_FAILING,
};

/* What the latest requests show while a service is on trial. */
enum release_trial { TRIAL_NONE, TRIAL_SOUND, TRIAL_TOO_FEW, TRIAL_FAILING };

struct release_facts {
    enum release_phase phase;
    uint64_t phase_ms;      /* how long the phase has lasted */
    uint64_t calm_ms;       /* how long no service has been on its way, or waited for a host */
    uint64_t unrepaired_ms; /* how long a service has failed that did so before the release */
    uint64_t trial_ms;      /* how long the trial has lasted */
    enum release_trial trial;
    enum release_requests requests;
    bool host_failed;    /* since the release began, or since its watch was resumed */
    bool hosts_in_doubt; /* one may have failed, but has no verdict yet */
    bool can_suspend;    /* the cluster's level can store that */
    bool task_failed;    /* a task of the version that is watched */
    bool awaits_tasks;   /* visitors still meet only old tasks, of some service or of all */
    bool advances;       /* a new task has begun to serve in this phase */
    bool site_fails;     /* most of the very last requests have failed, however few they are */
    bool not_repaired;   /* the site failed before the release, and does since its last step */
    bool worse;          /* requests fail clearly more often than just before the rollback */
    bool undone;         /* a rollback was worse, so there is no way back */
};

enum release_step {
    STEP_NONE,
    STEP_SUSPEND,
    STEP_RESUME,
    STEP_ABANDON,     /* a host's failure prevents a verdict */
    STEP_AWAIT_TASKS, /* requests do not count for now, */
    STEP_COUNT_ANEW,  /* and then only from here on */
    STEP_SUSPECT,
    STEP_CLEAR,     /* the suspicion has no ground any more */
    STEP_FORGIVE,   /* the failures have ended, and do not count again */
    STEP_END_TRIAL, /* the last former replicas may be replaced */
    STEP_LACK_REQUESTS,
    STEP_CONCLUDE,     /* the watch is over */
    STEP_LEAVE_FAILED, /* the former version is no better */
    STEP_TAKE_BACK,
    STEP_RETURNED, /* the former version serves, */
    STEP_UNPROVEN, /* or was not seen to, */
    STEP_UNDO,     /* or is worse than the release */
};

enum release_step release_rule(const struct release_facts *f);

#endif
