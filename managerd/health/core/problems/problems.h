/* Keeps the one list of the cluster's problems. Each check finds what is wrong now, and compares
 * that with the timeline to see what has started and ended. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_PROBLEMS_H
#define SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_PROBLEMS_H

#include "common/map.h"
#include "managerd/model/cron/zone.h"
#include "managerd/store/store.h"
#include "managerd/tasks/core/dispatcher/load.h"
#include "proto/health.pb-c.h"
#include "proto/problems.pb-c.h"

enum { PROBLEMS_OPEN_MAX = 500, PROBLEMS_RECENT_MAX = 100, PROBLEM_TEXT_BYTES_MAX = 1000 };
enum { PROBLEMS_UPCOMING_MAX = 100 };

struct core_env;
struct traffic;

struct problem_manager {
    const char *node_id;
    bool self, voter, unreachable, forked;
    bool answered; /* if not, the following is what it said earlier */
    bool disk_full;
    bool has_reserve;  /* it stores essential changes even on a full disk */
    const char *error; /* NULL or "": none */
    const char *lacks; /* for a leader's work; "": nothing; NULL: unknown */
};

struct problem_facts {
    const struct store *store;
    int64_t now_ns;
    const Skep__ClusterHealthResponse *health;
    const struct problem_manager *managers;
    size_t manager_count;
    struct dispatcher_load load;
    uint64_t commit_wait_ms;       /* of the oldest change that is not committed */
    const struct traffic *traffic; /* advanced to now_ms, or NULL */
    struct keeper *keeper;         /* of the mirrors, or NULL */
    struct timeline *timeline;     /* NULL: nothing is recorded, and nothing is recent */
    uint64_t now_ms;
    const char *no_leader; /* why there is none; NULL on the leader */
    int64_t no_leader_since_ns;
    zone_load_fn *load_zone;    /* as in core_env */
    const struct core_env *env; /* for the choice of a node; NULL: only constraints count */
};

struct problems {                    /* zero-initialise */
    Skep__ProblemListResponse *list; /* NULL before the first check */
    size_t tasks_judged;             /* by the last check */
    struct map settled; /* the ids of services that were well, and have not changed since */
};

/* Counts through the open problems, and then through the upcoming ones. */
static inline Skep__Problem *problems_at(const Skep__ProblemListResponse *list, size_t i)
{
    return i < list->n_open ? list->open[i] : list->upcoming[i - list->n_open];
}

/* Leaves p as new. */
void problems_deinit(struct problems *p);
/* Must get every change of the store between two checks. */
void problems_on_event(struct problems *p, const struct store_event *ev);
/* Replaces p->list. */
void problems_check(struct problems *p, const struct problem_facts *facts);
/* Returns how long to wait after a check of this many objects, which took took_ms. */
uint64_t problems_pause_ms(size_t objects, uint64_t took_ms);
/* Tells whether the leader lacks the facts to see this problem, so that its absence is no end. */
bool problem_is_unchecked(const struct problem_facts *facts, const Skep__Problem *p);
/* Tells whether every majority includes another manager whose disk is full. */
bool problem_peers_are_short(const struct problem_facts *facts);

#endif
