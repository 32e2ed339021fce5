/* The task machine when its container is ended from outside, and when there is no leader. */
#include <stdlib.h>

#include "agentd/tasks/core/task_table.h"
#include "common/arena.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name

static const struct container_facts created = { .phase = CONTAINER_CREATED, .id = "c1" };
static const struct container_facts running = { .phase = CONTAINER_RUNNING, .id = "c1", .pid = 7 };
static const struct container_facts exited0 = { .phase = CONTAINER_EXITED, .id = "c1" };
static const struct container_facts exited1 = { .phase = CONTAINER_EXITED,
                                                .id = "c1",
                                                .exit_code = 1 };
static const struct container_facts absent = { .phase = CONTAINER_ABSENT };

static struct task t;
static struct task_inputs inputs;
static Skep__TaskStatus reported; /* the flags of the last report */
static uint64_t now_ms;
static const char *former_container = "";

static enum task_op feed(struct task_event ev)
{
    struct task_effects fx;

    ev.now_ms = now_ms;
    task_step(&t, &inputs, &ev, &fx);
    if (fx.report)
        task_reported_flags(&t, &reported);
    return fx.op;
}

static enum task_op event(enum task_event_type type)
{
    return feed((struct task_event){ .type = type });
}

static enum task_op desire(Skep__TaskState state)
{
    return feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = state });
}

static enum task_op done(const struct container_facts *facts)
{
    return feed((struct task_event){ .type = TASK_EV_DONE, .facts = facts });
}

static enum task_op after(uint64_t ms)
{
    now_ms += ms;
    return event(TASK_EV_TIMER);
}

static enum task_op find(const struct container_facts *facts)
{
    ck_assert_int_eq(event(TASK_EV_HINT), TASK_OP_INSPECT);
    return done(facts);
}

/* Begins a held-back task and pulls its image. Its slot has used `restarts` attempts. */
static enum task_op pull(const char *settings, uint64_t restarts)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Task task = SKEP__TASK__INIT;
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;

    task.restarts = restarts;
    task.former_container_id = (char *)former_container;
    assignment.task = &task;
    assignment.spec = spec_service(&a, "web", "task.restart.delay=5s");
    spec_set_all(&assignment.spec->base, &a, settings);
    now_ms = 1000;
    inputs = (struct task_inputs){ 0 };
    task_init(&t, NULL, CONTAINER_ABSENT, "");
    task_configure(&t, &assignment);
    ck_assert_int_eq(desire(STATE(READY)), TASK_OP_PULL);
    return done(NULL);
}

static void prepare(const char *settings, uint64_t restarts)
{
    ck_assert_int_eq(pull(settings, restarts), TASK_OP_CREATE);
    ck_assert_int_eq(done(&created), TASK_OP_NONE);
}

static void run(const char *settings, uint64_t restarts)
{
    prepare(settings, restarts);
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_START);
    ck_assert_int_eq(done(&running), TASK_OP_NONE);
}

TEST(an_engine_restart_is_an_eviction)
{
    run("", 0);
    (void)event(TASK_EV_ENGINE_LOST);
    (void)find(&exited0);
    ck_assert_int_eq(t.state, STATE(FAILED));
    ck_assert_str_eq(t.error, "the engine was restarted");
    ck_assert(t.evicted);
}

TEST(a_container_that_survived_its_engine_ends_by_itself)
{
    run("", 0);
    (void)event(TASK_EV_ENGINE_LOST);
    (void)find(&running);
    (void)find(&exited0);
    ck_assert_int_eq(t.state, STATE(COMPLETE));
    ck_assert(!t.evicted);
}

TEST(a_waiting_task_gets_its_pruned_container_back)
{
    prepare("", 0);
    ck_assert_int_eq(find(&absent), TASK_OP_PULL);
    ck_assert_int_eq(done(NULL), TASK_OP_CREATE);
    ck_assert_int_eq(done(&created), TASK_OP_NONE);
    ck_assert_int_eq(t.state, STATE(READY));
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_START);
}

TEST(a_task_is_ready_while_its_predecessor_has_its_generic_resources)
{
    ck_assert_int_eq(pull("task.resources.reservations.generic[0].kind=gpu", 0), TASK_OP_NONE);
    ck_assert_int_eq(t.state, STATE(READY));
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_PULL);
    ck_assert_int_eq(done(NULL), TASK_OP_CREATE);
    ck_assert_int_eq(done(&created), TASK_OP_START);
}

static const struct {
    const char *settings;
    const struct container_facts *end;
    uint64_t used_before;
    uint32_t restarts; /* of at most 5 */
} policies[] = {
    { "", &exited1, 0, 5 },
    { "", &exited0, 0, 5 },
    { "task.restart.condition=RESTART_NONE", &exited1, 0, 0 },
    { "task.restart.condition=RESTART_ON_FAILURE", &exited0, 0, 0 },
    { "task.restart.condition=RESTART_ON_FAILURE", &exited1, 0, 5 },
    { "replicated_job.total_completions=1", &exited0, 0, 0 },
    { "task.restart.max_attempts=3", &exited1, 1, 2 },
    { "task.restart.max_attempts=2 task.restart.window=60s", &exited1, 9, 2 },
    { "task.restart.max_attempts=2 task.restart.window=8s", &exited1, 0, 5 },
};

TEST_LOOP(without_a_leader_the_agent_follows_the_policy, 0, ARRAY_LEN(policies))
{
    uint32_t count = 0;

    run(policies[_i].settings, policies[_i].used_before);
    inputs.leaderless = true;
    for (; count < 5; count++) {
        ck_assert_int_eq(find(policies[_i].end), TASK_OP_NONE);
        ck_assert_int_eq(after(4999), TASK_OP_NONE);
        if (after(1) != TASK_OP_START)
            break;
        (void)done(&running);
        ck_assert_int_eq(t.state, STATE(RUNNING));
    }
    ck_assert_uint_eq(count, policies[_i].restarts);
    ck_assert_uint_eq(t.restart.local_count, count);
}

/* The agent notices late that its leader is gone; _i == 1: the leader had stopped the task. */
TEST_LOOP(a_restart_is_the_leaders_while_there_is_one, 0, 2)
{
    run("", 0);
    (void)find(&exited1);
    ck_assert_int_eq(after(9000), TASK_OP_NONE);
    if (_i == 1)
        (void)desire(STATE(SHUTDOWN));
    inputs.leaderless = true;
    ck_assert_int_eq(after(TASK_LEADER_MS), _i == 1 ? TASK_OP_NONE : TASK_OP_START);
}

TEST(a_restart_whose_answer_is_lost_is_not_repeated)
{
    run("task.restart.max_attempts=1", 0);
    inputs.leaderless = true;
    (void)find(&exited1);
    ck_assert_int_eq(after(5000), TASK_OP_START);
    (void)feed((struct task_event){ .type = TASK_EV_DONE, .result = TASK_RESULT_RETRY });
    ck_assert_int_eq(after(TASK_RETRY_MS_MIN), TASK_OP_INSPECT);
    ck_assert_int_eq(done(&exited1), TASK_OP_NONE);
    ck_assert_int_eq(t.state, STATE(FAILED));
}

TEST(a_restarted_container_gets_its_networks_again)
{
    run("", 0);
    t.networks = t.attached = inputs.leaderless = true;
    (void)find(&exited1);
    ck_assert_int_eq(after(5000), TASK_OP_START);
    ck_assert_int_eq(done(&running), TASK_OP_ATTACH);
}

/* _i == 0: the task waits for more than its delay, e.g. for the old task of an update. */
TEST_LOOP(without_a_leader_a_restart_delay_ends, 0, 2)
{
    prepare("", 1);
    inputs.leaderless = true;
    inputs.waits_for_delay = _i == 1;
    ck_assert_int_eq(after(4999), TASK_OP_NONE);
    ck_assert_int_eq(after(1), _i == 1 ? TASK_OP_START : TASK_OP_NONE);
}

/* ---- Compose projects ---- */

#define MOUNT(field) "task.container.mounts[0]." field " "

static const struct {
    const char *settings;
    bool was_healthy, stopped;
} sicknesses[] = {
    { "", false, true },
    { "task.container.on_unhealthy=UNHEALTHY_REPORT", true, false },
    { SPEC_OF_PROJECT, true, true },
    { SPEC_OF_PROJECT, false, false },
    { SPEC_OF_PROJECT "task.container.on_unhealthy=UNHEALTHY_RESTART", false, true },
    { SPEC_OF_PROJECT "task.restart.condition=RESTART_NONE", true, false },
    { SPEC_OF_PROJECT MOUNT("type=VOLUME"), true, false },
    { SPEC_OF_PROJECT MOUNT("source=/srv"), true, false },
    { SPEC_OF_PROJECT MOUNT("source=/srv") MOUNT("read_only=true"), true, true },
    { SPEC_OF_PROJECT MOUNT("source=/var/run/docker.sock"), true, true },
    { SPEC_OF_PROJECT MOUNT("type=TMPFS"), true, true },
};

TEST_LOOP(an_unhealthy_container_is_stopped_or_reported, 0, ARRAY_LEN(sicknesses))
{
    struct container_facts facts = running;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    prepare(sicknesses[_i].settings, 0);
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_START);
    facts.health = sicknesses[_i].was_healthy ? HEALTH_HEALTHY : HEALTH_STARTING;
    (void)done(&facts);
    facts.health = HEALTH_UNHEALTHY;
    ck_assert_int_eq(find(&facts), sicknesses[_i].stopped ? TASK_OP_STOP : TASK_OP_NONE);
    if (sicknesses[_i].stopped)
        return;
    task_reported_flags(&t, &status);
    ck_assert(status.unhealthy && status.last_resort == t.health.compose);
    facts.health = HEALTH_HEALTHY;
    (void)find(&facts);
    task_reported_flags(&t, &status);
    ck_assert(t.state == STATE(RUNNING) && !status.unhealthy && !status.unready &&
              !status.last_resort);
}

/* _i == 1: the health check has already failed at the gate. */
TEST_LOOP(the_managers_hear_that_a_container_may_get_traffic_before_its_first_check, 0, 2)
{
    struct container_facts facts = running;

    prepare(SPEC_OF_PROJECT, 0);
    t.networks = true;
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_START);
    facts.health = _i == 0 ? HEALTH_STARTING : HEALTH_UNHEALTHY;
    ck_assert_int_eq(done(&facts), TASK_OP_ATTACH);
    ck_assert(!reported.last_resort);
    (void)event(TASK_EV_OPENED);
    ck_assert(reported.last_resort == t.start_reported);
    (void)done(NULL);
    ck_assert(t.state == STATE(STARTING) && reported.last_resort);
}

TEST(an_inherited_container_starts_once_after_its_predecessor)
{
    struct container_facts facts = exited0;

    former_container = "c1";
    ck_assert_int_eq(pull(SPEC_OF_PROJECT, 0), TASK_OP_NONE);
    former_container = "";
    inputs.place_taken = true;
    ck_assert_int_eq(desire(STATE(RUNNING)), TASK_OP_NONE);
    inputs.place_taken = false;
    ck_assert_int_eq(after(1), TASK_OP_CREATE);
    facts.start_stamp = 1;
    task_inherit(&t, facts.start_stamp, 1);
    ck_assert_int_eq(done(&facts), TASK_OP_START);
    facts.start_stamp = 3;
    ck_assert_int_eq(done(&facts), TASK_OP_NONE);
    ck_assert_int_eq(t.state, STATE(COMPLETE));
}

/* Assigns a task of a project to the table, and lets it fail after it has mounted a volume. */
static struct task_entry *add_failed(struct task_table *table, const char *settings)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    struct task_table_change *changes;
    size_t count;

    spec_set(&resp.base, &a, arena_printf(&a, "tasks[0].task.id=%025zu", table->count));
    spec_set_all(&resp.tasks[0]->task->base, &a, settings);
    resp.tasks[0]->spec = spec_service(&a, "web", SPEC_OF_PROJECT);
    task_table_apply(table, &resp, &a, &changes, &count);
    changes[0].entry->task.state = STATE(FAILED);
    task_entry_set_mounted(changes[0].entry, calloc(1, sizeof(Skep__TaskStatus)));
    return changes[0].entry;
}

TEST(an_event_of_the_engine_does_not_cost_the_container)
{
    static struct task_table table;
    struct task_entry *old = add_failed(&table, "slot=1"), *heir = add_failed(&table, "slot=1");

    old->task.container.phase = CONTAINER_UNKNOWN;
    ck_assert(task_entry_may_bequeath(old, heir));
    ck_assert(!task_entry_may_bequeath(old, add_failed(&table, "slot=2")));
    old->task.container.phase = CONTAINER_RUNNING;
    ck_assert(!task_entry_may_bequeath(old, heir));
    task_table_deinit(&table);
}

static const struct {
    const char *settings;
    bool kept;
} successors[] = {
    { "attempt=2 cause=CAUSE_RESTARTED", false },
    { "attempt=2 cause=CAUSE_RESTARTED keeps_volumes=true", true },
    { "attempt=2 cause=CAUSE_RESTARTED spec_version=2", true },
    { "attempt=2 cause=CAUSE_UPDATED", true },
    { "attempt=0 cause=CAUSE_RESTARTED", true },
};

TEST_LOOP(only_abandoned_volumes_go_with_their_container, 0, ARRAY_LEN(successors))
{
    static struct task_table table;
    const struct task_entry *old = add_failed(&table, "attempt=1");

    (void)add_failed(&table, successors[_i].settings);
    ck_assert(task_table_keeps_volumes(&table, old) == successors[_i].kept);
    task_table_deinit(&table);
}
