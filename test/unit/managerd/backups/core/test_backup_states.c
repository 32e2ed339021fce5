/* Checks how the states of steps and runs are derived from what is stored, and stored again. */
#include "managerd/backups/core/internal.h"
#include "test/lib/unit.h"

static const struct {
    Skep__BackupStep__Action action;
    Skep__BackupStep__State stored;
    const char *error;
    enum step_state state;
    bool open;
} steps[] = {
    { ACTION(UPLOAD), STATE(WAITING), "", STEP_WAITING, true },
    { ACTION(UPLOAD), STATE(WAITING), "it is being moved", STEP_BLOCKED, true },
    { ACTION(FETCH), STATE(WAITING), "only uploads are blocked", STEP_WAITING, true },
    { ACTION(PRUNE), STATE(RUNNING), "of the last attempt", STEP_RUNNING, true },
    { ACTION(UPLOAD), STATE(DONE), "", STEP_DONE, false },
    { ACTION(UPLOAD), STATE(FAILED), "", STEP_FAILED, false },
    { ACTION(PRUNE), STATE(SKIPPED), "a restore is under way", STEP_SKIPPED, false },
    { ACTION(UPLOAD), (Skep__BackupStep__State)99, "", STEP_SKIPPED, false },
};

TEST_LOOP(every_stored_step_has_a_state, 0, ARRAY_LEN(steps))
{
    Skep__BackupStep step = SKEP__BACKUP_STEP__INIT;

    step.action = steps[_i].action;
    step.state = steps[_i].stored;
    step.error = (char *)steps[_i].error;
    ck_assert_int_eq(backup_step_state(&step), steps[_i].state);
    ck_assert_int_eq(backup_step_is_open(&step), steps[_i].open);
}

TEST(a_blocked_upload_is_stored_as_waiting_with_an_error)
{
    Skep__BackupStep step = SKEP__BACKUP_STEP__INIT;

    step.action = ACTION(UPLOAD);
    backup_step_enter_because(&step, STEP_BLOCKED, "it is being moved");
    ck_assert_int_eq(step.state, STATE(WAITING));
    backup_step_enter(&step, STEP_FAILED);
    ck_assert_int_eq(step.state, STATE(FAILED));
    ck_assert_str_eq(step.error, "it is being moved");
}

TEST(a_stop_that_has_ended_runs_again)
{
    Skep__BackupStep step = SKEP__BACKUP_STEP__INIT;

    step.action = ACTION(STOP);
    step.state = STATE(DONE);
    backup_step_enter(&step, STEP_RUNNING);
    ck_assert_int_eq(step.state, STATE(RUNNING));
}

TEST(a_run_has_failed_only_when_it_has_ended)
{
    Skep__BackupRun run = SKEP__BACKUP_RUN__INIT;

    run.error = (char *)"damaged";
    ck_assert_int_eq(backup_run_state(&run), RUN_UNDER_WAY);
    run.ended_at = 1;
    ck_assert_int_eq(backup_run_state(&run), RUN_FAILED);
    run.error = (char *)"";
    ck_assert_int_eq(backup_run_state(&run), RUN_SUCCEEDED);
}
