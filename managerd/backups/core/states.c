#include "managerd/backups/core/states.h"

#include "common/assert.h"

#define STORED(name) SKEP__BACKUP_STEP__STATE__##name
#define TO(name) (1U << STEP_##name)

/* clang-format off */
static const struct {
    Skep__BackupStep__State stored;
    unsigned next;
} states[] = {
    [STEP_WAITING] = { STORED(WAITING), TO(BLOCKED) | TO(RUNNING) | TO(DONE) | TO(FAILED) | TO(SKIPPED) },
    [STEP_BLOCKED] = { STORED(WAITING), TO(BLOCKED) | TO(WAITING) | TO(FAILED) | TO(SKIPPED) },
    [STEP_RUNNING] = { STORED(RUNNING), TO(WAITING) | TO(DONE) | TO(FAILED) | TO(SKIPPED) },
    [STEP_DONE]    = { STORED(DONE),    TO(FAILED) },
    [STEP_FAILED]  = { STORED(FAILED),  0 },
    [STEP_SKIPPED] = { STORED(SKIPPED), 0 },
};
/* clang-format on */

enum step_state backup_step_state(const Skep__BackupStep *step)
{
    /* A blocked upload is stored as a waiting one, with the reason as its error. */
    if (step->state == STORED(WAITING))
        return step->action == SKEP__BACKUP_STEP__ACTION__UPLOAD && step->error[0] != '\0'
                   ? STEP_BLOCKED
                   : STEP_WAITING;
    for (enum step_state state = STEP_RUNNING; state < STEP_SKIPPED; state++) {
        if (step->state == states[state].stored)
            return state;
    }
    return STEP_SKIPPED; /* a value that this version does not know is left alone too */
}

enum run_state backup_run_state(const Skep__BackupRun *run)
{
    if (run->ended_at == 0)
        return RUN_UNDER_WAY;
    return run->error[0] == '\0' ? RUN_SUCCEEDED : RUN_FAILED;
}

bool backup_step_is_open(const Skep__BackupStep *step)
{
    switch (backup_step_state(step)) {
    case STEP_WAITING:
    case STEP_BLOCKED:
    case STEP_RUNNING:
        return true;
    case STEP_DONE:
    case STEP_FAILED:
    case STEP_SKIPPED:
        return false;
    }
    UNREACHABLE();
}

void backup_step_enter_because(Skep__BackupStep *step, enum step_state to, const char *text)
{
    bool stops_again = step->action == SKEP__BACKUP_STEP__ACTION__STOP && to == STEP_RUNNING;

    ASSERT(stops_again || (states[backup_step_state(step)].next & 1U << to) != 0);
    step->state = states[to].stored;
    step->error = (char *)text;
    ASSERT(backup_step_state(step) == to);
}

void backup_step_enter(Skep__BackupStep *step, enum step_state to)
{
    backup_step_enter_because(step, to, step->error);
}
