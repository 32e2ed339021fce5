#include "managerd/releases/core/rule.h"

#include "common/assert.h"
#include "common/mem.h"

enum {
    SUSPENDED_MS_MAX = 5 * 60 * 1000, /* a slow reboot */
    RETURNING_MS_MAX = 10 * 60 * 1000,
    TRIAL_MS_MIN = 2000,   /* for a crash at the start */
    TRIAL_QUIET_MS = 8000, /* `up` of 0.6.0 gives up after 10 s without progress */
};

/* A service that crashes again and again is never calm, so its own time counts too. */
static bool stays_broken(const struct release_facts *f)
{
    return f->unrepaired_ms > 0 && MAX(f->unrepaired_ms, f->calm_ms) >= RELEASE_WATCH_MS;
}

static bool repair_has_failed(const struct release_facts *f)
{
    return f->not_repaired && f->calm_ms >= RELEASE_WATCH_MS;
}

static bool seems_to_fail(const struct release_facts *f)
{
    return f->task_failed || f->requests != REQUESTS_SOUND || stays_broken(f) ||
           repair_has_failed(f);
}

static enum release_step while_watching(const struct release_facts *f)
{
    const bool old_tasks_fail = f->awaits_tasks && (f->site_fails || f->requests != REQUESTS_SOUND);

    if (old_tasks_fail && !f->task_failed)
        return STEP_AWAIT_TASKS;
    if (seems_to_fail(f))
        return STEP_SUSPECT;
    return f->calm_ms >= RELEASE_WATCH_MS ? STEP_CONCLUDE : STEP_NONE;
}

/* The wait is limited, because an update with a long delay or with canaries keeps its old tasks for
 * long. */
static enum release_step while_replacing(const struct release_facts *f)
{
    if (f->task_failed || f->calm_ms > 0)
        return STEP_COUNT_ANEW;
    if (f->awaits_tasks || f->advances)
        return STEP_AWAIT_TASKS;
    return f->phase_ms >= RELEASE_WATCH_MS ? STEP_COUNT_ANEW : STEP_NONE;
}

static enum release_step while_suspecting(const struct release_facts *f)
{
    if (!seems_to_fail(f))
        return STEP_CLEAR;
    if (f->phase_ms < RELEASE_CONFIRM_MS || f->hosts_in_doubt)
        return STEP_NONE;
    if (f->task_failed || f->requests == REQUESTS_FAILING)
        return f->undone ? STEP_LEAVE_FAILED : STEP_TAKE_BACK;
    if (stays_broken(f))
        return STEP_LEAVE_FAILED;
    if (repair_has_failed(f))
        return STEP_CONCLUDE;
    if (f->requests == REQUESTS_RECOVERED)
        return STEP_FORGIVE;
    return MIN(f->phase_ms, f->calm_ms) >= RELEASE_WATCH_MS ? STEP_LACK_REQUESTS : STEP_NONE;
}

static enum release_step while_suspended(const struct release_facts *f)
{
    if (f->calm_ms >= RELEASE_RECONNECT_MS)
        return STEP_RESUME;
    return f->phase_ms >= SUSPENDED_MS_MAX ? STEP_ABANDON : STEP_NONE;
}

/* For example, half of the requests fail while a release rolls out, because its migration has
 * broken the old tasks. After the rollback all fail, and so the release is deployed again. */
static enum release_step while_returning(const struct release_facts *f)
{
    ASSERT(!f->undone);
    if (f->calm_ms < RELEASE_CONFIRM_MS)
        return f->phase_ms >= RETURNING_MS_MAX ? STEP_UNPROVEN : STEP_NONE;
    if (!seems_to_fail(f))
        return STEP_RETURNED;
    if (f->hosts_in_doubt)
        return STEP_NONE;
    if (f->worse)
        return STEP_UNDO;
    if (f->calm_ms < RELEASE_WATCH_MS)
        return STEP_NONE;
    return !f->task_failed && f->requests == REQUESTS_ABSENT ? STEP_RETURNED : STEP_UNPROVEN;
}

/* Only failures prolong a trial, and only a suspicion does so beyond the time of a watch. */
static bool trial_is_over(const struct release_facts *f)
{
    if (f->phase == PHASE_SUSPECTING)
        return f->trial_ms >= 2 * RELEASE_WATCH_MS;
    if (f->task_failed || f->trial == TRIAL_FAILING)
        return MAX(f->trial_ms, f->calm_ms) >= RELEASE_WATCH_MS;
    return f->trial_ms >= (f->trial == TRIAL_SOUND ? TRIAL_MS_MIN : TRIAL_QUIET_MS);
}

enum release_step release_rule(const struct release_facts *f)
{
    if (f->phase == PHASE_SUSPENDED)
        return while_suspended(f);
    if (f->host_failed)
        return f->can_suspend ? STEP_SUSPEND : STEP_ABANDON;
    if (f->phase == PHASE_RETURNING)
        return while_returning(f);
    if (f->trial != TRIAL_NONE && trial_is_over(f))
        return STEP_END_TRIAL;
    if (f->phase == PHASE_REPLACING)
        return while_replacing(f);
    return f->phase == PHASE_SUSPECTING ? while_suspecting(f) : while_watching(f);
}
