/* Declares the modes, which apply the rules to all slots of a service. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_MODES_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_MODES_H

#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* ---- progress.c ---- */

/* The state of a rolling update as a whole, before its slots are looked at. */
struct rollout {
    const Skep__UpdateConfig *config;
    bool active; /* neither paused nor over */
    bool whole;  /* began with the current version: every slot must pass monitoring */
};

/* The progress of one slot in a rolling update. */
struct progress {
    bool stale;     /* has to be replaced, can be now */
    bool busy;      /* keeps a place */
    bool watched;   /* the slot's outcome is still open */
    bool failing;   /* its task has failed with this spec before the update was sent again */
    bool stood;     /* a task stayed up for the monitor period */
    bool concerned; /* the update made a task in this slot */
    const Skep__Task *failure; /* a task that ended early, or did not start in time */
    const Skep__Task *missing; /* like `failure`, but not the spec's fault */
};
struct progress slot_progress(struct pass *p, const struct rollout *r, const struct slot *s);

/* ---- update.c ---- */

/* Counts the failures of a running update, before anything is restarted: pauses it, or rolls back
 * and returns true. The spec is another one then, and the rest is for the next pass. So it is after
 * a rollback has withdrawn tasks. */
bool update_judge(struct pass *p, struct slot **slots, size_t n);
/* Runs the rolling update or rollback over the slots that stay. Call it before restarts: the update
 * replaces a task that is outdated and dead, if its parallelism allows. */
void update_slots(struct pass *p, struct slot **slots, size_t n);
/* Ends an update that has nothing left to replace or monitor. Call it last: a slot that this pass
 * started or restarted has yet to be monitored. */
void update_end(struct pass *p);

/* ---- rebalance.c ---- */

/* Begins or continues the service's rebalancing. Call it last in a pass. */
void rebalance_slots(struct pass *p, struct slot **slots, size_t count);
/* Ends the rebalancing of a service that runs no tasks now. */
void rebalance_end_idle(struct pass *p);

/* ---- timetable.c ---- */

/* Adds to status an entry for the next scheduled time if that has come, and plans the one after. */
void timetable_advance(struct pass *p, Skep__ScheduleStatus *status);

/* ---- runs.c ---- */

/* Takes the place of the mode's pass for a service with a schedule, also while it is stopped. */
void runs_pass(struct pass *p);
const Skep__Task *slot_completed_task(const struct slot *s); /* or NULL */

/* ---- stopped.c ---- */

/* Takes the place of the mode's pass while the service is stopped or prepared. */
void stopped_pass(struct pass *p);

/* ---- replicated.c, global.c, jobs.c ---- */

void replicated_pass(struct pass *p);
void global_pass(struct pass *p);
void replicated_job_pass(struct pass *p);
void global_job_pass(struct pass *p);

/* ---- secret_rollout.c ---- */

void file_rollouts_on_event(struct file_rollouts *r, const struct store_event *ev);
/* Takes the next step in a rollout of a secret or config. Returns true if it added to tx; a pass
 * could write the same services, so the passes must wait for the result. */
bool file_rollouts_run(struct orchestrator *o, const struct core_env *env, struct store_tx *tx);

#endif
