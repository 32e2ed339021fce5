/* common/model/reason.c, legacy_text.c and engine_text.c. The texts are those that 0.3.0 writes. */
#include <string.h>

#include "common/model/engine_text.h"
#include "common/model/legacy_text.h"
#include "common/model/reason.h"
#include "test/lib/unit.h"

#define S(name) SKEP__TASK_STATE__TASK_##name
#define TASK_ID "0123456789abcdefghijklmno"

/* clang-format off */
static const struct task_case {
    Skep__TaskState state;
    Skep__Reason reason;
    const char *text;
} task_cases[] = {
    { S(RUNNING), REASON(NONE), "" },
    { S(NEW), REASON(NO_ADDRESS), "network back has no free address" },
    { S(NEW), REASON(DEPENDENCY_AWAITED), "waiting for service vpn to start" },
    { S(PENDING), REASON(NO_SUITABLE_NODE), "no suitable node (insufficient resources on 2 nodes)" },
    { S(PENDING), REASON(VOLUME_MOVING), "volume data is being moved from w1; the task starts when that is done" },
    { S(PENDING), REASON(VOLUME_UNAVAILABLE), "volume data is on w1, which does not answer at the moment" },
    { S(READY), REASON(DEPENDENCY_ABSENT), "waiting for service db to be healthy (no such service)" },
    { S(READY), REASON(DEPENDENCY_FAILED), "waiting for service seed to complete, but migrate has failed (task " TASK_ID ")" },
    { S(READY), REASON(DEPENDENCY_EXITED), "waiting for service db to be healthy, but db has exited (task " TASK_ID ")" },
    { S(READY), REASON(DEPENDENCY_ROLLED_BACK), "waiting for service db to start, but it was rolled back" },
    { S(READY), REASON(DEPENDENCY_UNPROMOTED), "waiting for service db to start, but db has not been promoted" },
    { S(PREPARING), REASON(RETRYING), "secret pw has not arrived from the managers" },
    { S(STARTING), REASON(NOT_READY), "not ready: connection refused" },
    { S(REJECTED), REASON(PULL_FAILED), "No such image: nginx:0: manifest unknown" },
    { S(REJECTED), REASON(CONSTRAINT_UNMET), "assigned node no longer meets constraints" },
    { S(REJECTED), REASON(START_FAILED), "invalid mount config for type \"bind\"" },
    { S(FAILED), REASON(EXITED), "task: non-zero exit (1)" },
    { S(FAILED), REASON(OUT_OF_MEMORY), "task: non-zero exit (137): out of memory" },
    { S(FAILED), REASON(STOPPED_UNHEALTHY), "task: non-zero exit (137): dockerexec: unhealthy container" },
    { S(FAILED), REASON(PROGRAM_NOT_FOUND), "starting container failed: exec: \"x\": executable file not found in $PATH" },
    { S(FAILED), REASON(START_FAILED), "starting container failed: port is already allocated" },
};

static const struct text_case {
    Skep__Reason (*read)(const char *);
    Skep__Reason reason;
    const char *text;
} text_cases[] = {
    { legacy_update_reason, REASON(NONE), "update in progress" },
    { legacy_update_reason, REASON(TASK_FAILED), "update paused due to failure or early termination of task " TASK_ID },
    { legacy_update_reason, REASON(DEADLINE_EXCEEDED), "update rolled back because task " TASK_ID " did not start within the progress deadline of 1m0s" },
    { legacy_update_reason, REASON(ROLLBACK_REQUESTED), "manually requested rollback" },
    { legacy_update_reason, REASON(ROTATION_FAILED), "update rolled back because of secret pw: version 2 failed in service web" },
    { legacy_update_reason, REASON(DEPENDENCY_AWAITED), "waiting for service db to be ready" },
    { legacy_node_reason, REASON(NONE), "" },
    { legacy_node_reason, REASON(NODE_DOWN), "heartbeat failure" },
    { legacy_node_reason, REASON(NODE_LEFT), "left the swarm" },
    { legacy_node_reason, REASON(ENGINE_DOWN), "no Docker engine runs on this node" },
    { legacy_node_reason, REASON(AWAITS_AGENT), "the agent has not connected yet" },
    { legacy_error_reason, REASON(NONE), "network back is in use by service web" },
    { legacy_error_reason, REASON(NETWORK_HAS_CONTAINERS), "network back is in use by container tool" },
    { legacy_error_reason, REASON(NOT_MANAGER), "This node is not a swarm manager. Worker nodes can't be used" },
    { legacy_error_reason, REASON(LOCKED), "Swarm is encrypted and needs to be unlocked before it can be used." },
    { legacy_error_reason, REASON(TOKEN_MALFORMED), "join token: does not begin with SWMTKN-1-" },
    { legacy_error_reason, REASON(TOKEN_REFUSED), "10.0.0.1:2378: invalid join token: it is not a token of this cluster" },
    { legacy_error_reason, REASON(NODE_DEMOTING), "node abc is being demoted and has not left the raft cluster yet" },
    { legacy_error_reason, REASON(NAMES_SERVICE), "No such container: web" NAMES_SERVICE_HINT },
    { engine_text_reason, REASON(PROGRAM_NOT_FOUND), "exec: \"/x\": stat /x: no such file or directory: unknown" },
    { engine_text_reason, REASON(PROGRAM_NOT_EXECUTABLE), "exec: \"/etc\": permission denied: unknown" },
    { engine_text_reason, REASON(PROGRAM_NOT_FOUND), "adding custom device \"/dev/x\": no such file or directory" },
    { engine_text_start_reason, REASON(NONE), "adding custom device \"/dev/x\": no such file or directory" },
    { engine_text_start_reason, REASON(NONE), "error while creating mount source path '/x': mkdir /x: permission denied" },
    { engine_text_start_reason, REASON(PROGRAM_NOT_FOUND), "unable to start container process: exec: \"/x\": stat /x: no such file or directory" },
    { engine_text_start_reason, REASON(PROGRAM_NOT_EXECUTABLE), "exec: \"/etc\": permission denied: unknown" },
    { engine_text_reason, REASON(NOT_RUNNING), "Cannot kill container: c1: Container c1 is not running" },
    { engine_text_reason, REASON(IN_USE), "remove data: volume is in use - [c1]" },
};
/* clang-format on */

TEST_LOOP(the_text_of_a_task_counts_only_without_a_code, 0, ARRAY_LEN(task_cases))
{
    const struct task_case *c = &task_cases[_i];
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = c->state;
    status.error = (char *)c->text;
    ck_assert_str_eq(reason_name(task_status_reason(&status)), reason_name(c->reason));
    status.reason = REASON(FROZEN);
    ck_assert_int_eq(task_status_reason(&status), REASON(FROZEN));
}

TEST_LOOP(other_texts_give_their_codes, 0, ARRAY_LEN(text_cases))
{
    ck_assert_int_eq(text_cases[_i].read(text_cases[_i].text), text_cases[_i].reason);
}

TEST(a_code_of_a_later_version_is_some_other_reason)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.reason = 9;
    ck_assert_int_eq(task_status_reason(&status), REASON(OTHER));
    status.reason = UINT32_MAX;
    ck_assert_int_eq(task_status_reason(&status), REASON(OTHER));
}

TEST(the_awaited_service_comes_from_the_fields_or_else_from_the_text)
{
    Skep__UpdateStatus update = SKEP__UPDATE_STATUS__INIT;
    Skep__Awaited stored = SKEP__AWAITED__INIT;

    update.message = (char *)"waiting for service a to start, but b has failed (task " TASK_ID ")";
    struct awaited on = update_awaited(&update);

    ck_assert_str_eq(on.service, "b");
    ck_assert_str_eq(on.task_id, TASK_ID);
    update.message = (char *)"waiting for service a to start, but it was rolled back";
    on = update_awaited(&update);
    ck_assert_str_eq(on.service, "a");
    update.message = (char *)"reworded";
    update.reason = REASON(DEPENDENCY_FAILED);
    update.awaited = &stored;
    stored.service = (char *)"c";
    on = update_awaited(&update);
    ck_assert(reason_is_blocked(on.reason));
    ck_assert_str_eq(on.service, "c");
}

TEST(an_error_keeps_its_reason_until_it_is_set_again)
{
    struct err e = { 0 };
    int rc = err_relay(&e, ERR_PRECONDITION, REASON(LOCKED), "no");

    ck_assert_str_eq(e.message, "Error response from daemon: no");
    ck_assert_str_eq(err_bare_message(&e, rc), "no");
    (void)err_wrap(&e, rc, "node a");
    ck_assert_int_eq(e.reason, REASON(LOCKED));
    ck_assert_str_eq(err_bare_message(&e, rc), "node a: Error response from daemon: no");
    (void)err_set(&e, ERR_IO, "other");
    ck_assert_int_eq(e.reason, REASON(NONE));
}
