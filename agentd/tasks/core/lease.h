/* Tracks the leases of this node's tasks that have --stop-after-disconnect
 * (common/model/task_lease.h): when to renew them, and when a task must be stopped and killed.
 *
 * A task starts only with a lease. Once the lease of a started task has expired, it is never
 * renewed, because the managers may have replaced the task. The shell saves the leases, so that an
 * agent that restarts without managers, and so without tasks, still keeps the deadlines. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_LEASE_H
#define SKEP_AGENTD_TASKS_CORE_LEASE_H

#include "agentd/tasks/core/task_table.h"

/* A lease counts from its request, so a slow leader's answer is safe to take however late it is.
 * A request to a dead leader ends with the session. */
enum { LEASE_RETRY_MS = 250, LEASE_CALL_MS = 120000 };

enum lease_stage { LEASE_HELD, LEASE_STOPPING, LEASE_KILLED };

struct lease {
    char task_id[ID_CHARS + 1];
    char container_id[CONTAINER_ID_CHARS + 1]; /* "" = not created yet */
    int32_t pid;                               /* 0 = not known */
    uint64_t stop_ms, kill_ms;                 /* counted from renewed_ms */
    uint64_t renewed_ms;                       /* 0 = not granted yet */
    enum lease_stage stage;
};

struct leases { /* zero-initialise */
    struct lease *items;
    size_t count;
    uint64_t asked_ms;    /* when the request in flight was sent; 0 = none */
    uint64_t next_ask_ms; /* when to send the next one */
    bool changed;         /* the shell has yet to save the leases */
};

void leases_deinit(struct leases *ls);

/* Adds, updates or drops en's lease, and notes its state in en. Call it before and after
 * every step of the machine. */
void leases_track(struct leases *ls, struct task_entry *en, uint64_t now_ms);

/* Returns true if the shell must ask the managers now, and then call leases_answered(). */
bool leases_ask(struct leases *ls, uint64_t now_ms);
/* answer is NULL if the request failed. Returns whether a task got its first lease. */
bool leases_answered(struct leases *ls, const Skep__TaskLeasesResponse *answer, uint64_t now_ms);

/* Advances one lease whose deadline has passed to its next stage, and copies it to *ret. Returns
 * false when there is none. Drops killed leases that belong to no task of a complete table. */
bool leases_next_due(struct leases *ls, const struct task_table *table, uint64_t now_ms,
                     struct lease *ret);
/* Returns when leases_ask() or leases_next_due() has work; 0 = never. */
uint64_t leases_wake_ms(const struct leases *ls);

/* Returns the leases as text for leases_load(). The caller frees it. */
char *leases_save(const struct leases *ls);
/* Takes over the leases that an earlier agent saved during this boot. Skips malformed ones. */
void leases_load(struct leases *ls, const char *text, size_t size, uint64_t now_ms);

#endif
