/* The agent's side of --stop-after-disconnect: leases together with a task's machine. */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/lease.h"
#include "common/model/level.h"
#include "common/model/task_features.h"
#include "managerd/model/validation/validate.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define TASK_ID "aaaaaaaaaaaaaaaaaaaaaaaaa"

static struct arena arena;
static struct leases leases;
static struct task_table table;
static struct task_entry entry;
static struct task_inputs inputs;
static Skep__TaskAssignment assignment;
static Skep__Task stored;
static uint64_t now_ms;

static enum task_op step(struct task_event ev)
{
    struct task_effects fx;

    ev.now_ms = now_ms;
    leases_track(&leases, &entry, now_ms);
    inputs = task_table_inputs(&table, &entry, inputs.leaderless, false);
    task_step(&entry.task, &inputs, &ev, &fx);
    leases_track(&leases, &entry, now_ms);
    return fx.op;
}

static enum task_op tick(uint64_t at_ms)
{
    now_ms = at_ms;
    return step((struct task_event){ .type = TASK_EV_TIMER });
}

static enum task_op done(enum container_phase phase)
{
    const struct container_facts facts = { .phase = phase, .id = "c1", .pid = 77 };

    return step((struct task_event){ .type = TASK_EV_DONE, .facts = &facts });
}

static void renew(uint64_t sent_ms, uint64_t answered_ms)
{
    Skep__TaskLeasesResponse answer = SKEP__TASK_LEASES_RESPONSE__INIT;
    char *ids[] = { (char *)TASK_ID };

    answer.task_ids = ids;
    answer.n_task_ids = 1;
    ck_assert(leases_ask(&leases, sent_ms));
    now_ms = answered_ms;
    (void)leases_answered(&leases, &answer, now_ms);
}

static void adopt(const Skep__TaskStatus *status)
{
    const struct task_event wanted = { .type = TASK_EV_DESIRED,
                                       .desired = SKEP__TASK_STATE__TASK_RUNNING };

    inputs = (struct task_inputs){ 0 };
    task_init(&entry.task, status, CONTAINER_UNKNOWN, "c1");
    task_configure(&entry.task, &assignment);
    ck_assert_int_eq(step(wanted), TASK_OP_INSPECT);
}

/* Leaves a task that is wanted and has its container, but no lease. */
static void setup(void)
{
    skep__task_assignment__init(&assignment);
    skep__task__init(&stored);
    assignment.task = &stored;
    assignment.spec = spec_service(&arena, "db",
                                   "task.stop_after_disconnect=30s task.restart.delay=1s "
                                   "task.container.stop_grace_period=10s");
    entry = (struct task_entry){ .id = TASK_ID, .assignment = &assignment };
    now_ms = 1000;
    adopt(NULL);
    ck_assert_int_eq(done(CONTAINER_CREATED), TASK_OP_NONE);
}

static void teardown(void)
{
    leases_deinit(&leases);
    task_deinit(&entry.task);
    arena_deinit(&arena);
}

static void start(void)
{
    renew(1000, 1500);
    ck_assert_int_eq(tick(1500), TASK_OP_START);
    ck_assert_int_eq(done(CONTAINER_RUNNING), TASK_OP_NONE);
}

static void expect_due(uint64_t at_ms, enum lease_stage stage)
{
    struct lease due;

    ck_assert(!leases_next_due(&leases, &table, at_ms - 1, &due));
    ck_assert(leases_next_due(&leases, &table, at_ms, &due));
    ck_assert_int_eq(due.stage, stage);
    ck_assert_str_eq(due.container_id, "c1");
    ck_assert_int_eq(due.pid, 77);
}

FIXTURE(setup, teardown);

TEST(a_leader_that_takes_nearly_half_of_the_lease_keeps_it_alive)
{
    enum { LATE_MS = 14000 };
    struct lease due;

    start();
    for (int i = 0; i < 5; i++) {
        uint64_t sent_ms = leases_wake_ms(&leases);

        renew(sent_ms, sent_ms + LATE_MS);
        ck_assert(!leases_next_due(&leases, &table, now_ms, &due));
    }
    ck_assert_uint_gt(LEASE_CALL_MS, LATE_MS);
}

TEST(a_lease_counts_from_its_request)
{
    start();
    renew(5000, 6900);
    ck_assert_int_eq(tick(34999), TASK_OP_NONE);
    expect_due(35000, LEASE_STOPPING);
    ck_assert_int_eq(tick(35000), TASK_OP_STOP);
    expect_due(45000, LEASE_KILLED);
    ck_assert_int_eq(done(CONTAINER_EXITED), TASK_OP_NONE);
    ck_assert_int_eq(entry.task.state, SKEP__TASK_STATE__TASK_FAILED);
    ck_assert(entry.task.evicted);
    ck_assert_ptr_nonnull(strstr(entry.task.error, "--stop-after-disconnect"));
    ck_assert_uint_eq(leases_wake_ms(&leases), 0);
}

TEST(a_late_answer_does_not_revive_a_lease)
{
    start();
    renew(30000, 31000);
    ck_assert_int_eq(tick(31000), TASK_OP_STOP);
}

TEST(a_task_that_never_started_waits_for_a_new_lease)
{
    renew(1000, 1000);
    ck_assert_int_eq(tick(31000), TASK_OP_NONE);
    ck_assert_int_eq(entry.task.state, SKEP__TASK_STATE__TASK_READY);
    renew(50000, 50000);
    ck_assert_int_eq(tick(50000), TASK_OP_START);
}

TEST(the_agent_does_not_restart_the_task_itself)
{
    start();
    inputs.leaderless = true;
    ck_assert_int_eq(step((struct task_event){ .type = TASK_EV_HINT }), TASK_OP_INSPECT);
    ck_assert_int_eq(done(CONTAINER_EXITED), TASK_OP_NONE);
    ck_assert_int_eq(tick(20000), TASK_OP_NONE);
    ck_assert(task_is_terminal(entry.task.state));
}

TEST(a_restarted_agent_keeps_the_deadlines)
{
    Skep__TaskStatus running = SKEP__TASK_STATUS__INIT;

    start();
    CLEANUP_FREE char *text = leases_save(&leases);

    leases_deinit(&leases);
    leases_load(&leases, "[{\"task\":1}, 2", 14, 20000);
    leases_load(&leases, "[{\"task\":1}, 2]", 15, 20000);
    ck_assert_uint_eq(leases.count, 0);
    leases_load(&leases, text, strlen(text), 20000);
    expect_due(31000, LEASE_STOPPING);
    expect_due(41000, LEASE_KILLED);
    now_ms = 60000;
    running.state = SKEP__TASK_STATE__TASK_RUNNING;
    adopt(&running);
    ck_assert_int_eq(done(CONTAINER_EXITED), TASK_OP_NONE);
    ck_assert_int_eq(entry.task.state,
                     SKEP__TASK_STATE__TASK_FAILED); /* although it exited with 0 */
    ck_assert(entry.task.evicted);
}

TEST(old_agents_and_short_times_are_refused)
{
    Skep__ServiceSpec *valid;
    struct err e = { 0 };

    ck_assert_uint_eq(task_features_find(assignment.spec->task).agent_level, LEVEL_4);
    ck_assert_int_eq(control_validate_service(assignment.spec, &arena, &valid, &e), 0);
    assignment.spec->task->stop_after_disconnect = 1000000000;
    ck_assert_int_eq(control_validate_service(assignment.spec, &arena, &valid, &e), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "between 5s and 12h"));
}
