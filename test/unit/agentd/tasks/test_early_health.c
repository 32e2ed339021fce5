/* Early health checks: their pace, and what a pass means for the task machine. Restarts in turn. */
#include <string.h>

#include "agentd/tasks/core/early.h"
#include "agentd/tasks/core/task.h"
#include "common/text.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define S TEXT_NS_PER_S
#define BEGIN (1000 * S)

static struct task t;
static struct task_inputs inputs;
static struct container_facts facts;
static Skep__TaskCause cause;
static bool in_update, was_healthy, reported;
static uint64_t now_ms;

static void setup(void)
{
    cause = SKEP__TASK_CAUSE__CAUSE_CREATED;
    in_update = was_healthy = false;
    inputs = (struct task_inputs){ 0 };
    now_ms = 1000;
    facts = (struct container_facts){
        .phase = CONTAINER_RUNNING,
        .id = "c1",
        .pid = 7,
        .started_at_ns = BEGIN,
        .health = HEALTH_STARTING,
        .checks = { .interval_ns = 30 * S, .retries = 2, .undecided = true },
    };
}

FIXTURE(setup, NULL);

static enum task_op feed(struct task_event ev)
{
    struct task_effects fx;

    ev.now_ms = now_ms;
    task_step(&t, &inputs, &ev, &fx);
    reported = fx.report;
    return fx.op;
}

static enum task_op look(void)
{
    (void)feed((struct task_event){ .type = TASK_EV_HINT });
    return feed((struct task_event){ .type = TASK_EV_DONE, .facts = &facts });
}

/* Starts an agent that finds the task's container running. */
static enum task_op adopt(const char *settings, Skep__TaskStatus *known)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Task task = SKEP__TASK__INIT;
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;

    task.status = known;
    task.cause = cause;
    task.was_healthy = was_healthy;
    assignment.task = &task;
    assignment.in_update = in_update;
    assignment.spec = spec_service(&a, "web", "task.restart.delay=5s");
    spec_set_all(&assignment.spec->base, &a, settings);
    task_init(&t, known, CONTAINER_UNKNOWN, "c1");
    task_configure(&t, &assignment);
    (void)feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = STATE(RUNNING) });
    return feed((struct task_event){ .type = TASK_EV_DONE, .facts = &facts });
}

static void pass(void)
{
    (void)feed((struct task_event){ .type = TASK_EV_HEALTHY, .wall_ns = BEGIN + 40 * S });
}

static Skep__TaskStatus flags(void)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    task_reported_flags(&t, &status);
    return status;
}

static void restart_agent_of(const char *settings)
{
    Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;
    Skep__TaskStatus known = flags();

    container.started_at = BEGIN;
    known.container = &container;
    known.state = t.state;
    known.timestamp = BEGIN + 40 * S;
    ck_assert_int_eq(adopt(settings, &known), TASK_OP_NONE);
}

static void restart_agent(void)
{
    restart_agent_of(SPEC_OF_PROJECT);
}

static void engine_decides(enum container_health health)
{
    facts.health = health;
    facts.checks.undecided = false;
}

static void engine_fails_at(int64_t seconds)
{
    facts.checks.results[facts.checks.count++] =
        (struct health_result){ BEGIN + seconds * S, BEGIN + seconds * S, true };
    ck_assert_int_eq(look(), TASK_OP_NONE);
}

TEST(attempts_are_bounded_and_begin_close_together)
{
    unsigned count = 1;
    uint32_t pause_ms;

    facts.checks.interval_ns = 3600 * S;
    for (uint64_t at_ms = 0; (pause_ms = early_pause_ms(&facts.checks, at_ms, 0)) != 0; count++) {
        ck_assert(at_ms > 1000 || pause_ms <= 250);
        ck_assert_uint_lt(count, 52);
        at_ms += pause_ms;
    }
    ck_assert_uint_gt(count, 40);
}

TEST(a_slow_check_and_a_start_interval_lengthen_the_pause)
{
    ck_assert_uint_eq(early_pause_ms(&facts.checks, 0, 4000), 4000);
    ck_assert_uint_eq(early_pause_ms(&facts.checks, 0, 30000), 0);
    facts.checks.start_interval_ns = 5 * S;
    ck_assert_uint_eq(early_pause_ms(&facts.checks, 0, 50), 5000);
    ck_assert_uint_eq(early_pause_ms(&facts.checks, 0, 0), 100);
}

TEST(no_check_starts_just_before_one_of_the_engine)
{
    struct health_log *log = &facts.checks;

    ck_assert(!early_collides(log, BEGIN, BEGIN + 5 * S, 50));
    ck_assert(!early_collides(log, BEGIN, BEGIN + 28 * S, 50));
    ck_assert(early_collides(log, BEGIN, BEGIN + 28 * S, 2000));
    ck_assert(early_collides(log, BEGIN, BEGIN + 30 * S, 0));
    log->start_period_ns = 60 * S;
    ck_assert(early_collides(log, BEGIN, BEGIN + 5 * S, 50));
    log->results[log->count++].end_ns = BEGIN + 10 * S;
    ck_assert(!early_collides(log, BEGIN, BEGIN + 30 * S, 0));
    ck_assert(early_collides(log, BEGIN, BEGIN + 40 * S, 0));
}

#define ASKING " task.container.healthcheck.start_interval=1s"

static bool is_checked_early(const char *settings)
{
    (void)adopt(settings, NULL);
    return task_health_wants_check(&t.health, &facts);
}

TEST(only_a_new_task_of_a_project_without_an_interval_gets_them_unasked)
{
    ck_assert(is_checked_early(SPEC_OF_PROJECT) && !is_checked_early(""));
    facts.checks.has_interval = true;
    ck_assert(!is_checked_early(SPEC_OF_PROJECT) && is_checked_early(ASKING));
    facts.checks.has_interval = false;
    in_update = true;
    ck_assert(!is_checked_early(SPEC_OF_PROJECT) && is_checked_early(ASKING));
    in_update = false;
    for (cause = SKEP__TASK_CAUSE__CAUSE_RESTARTED; cause <= SKEP__TASK_CAUSE__CAUSE_EVICTED;
         cause++)
        ck_assert(!is_checked_early(SPEC_OF_PROJECT) && is_checked_early(ASKING));
}

TEST(a_pass_that_nobody_asked_for_is_provisional_until_the_engine_confirms_it)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    pass();
    restart_agent();
    ck_assert(t.state == STATE(RUNNING) && flags().last_resort && !flags().unready);
    engine_decides(HEALTH_HEALTHY);
    (void)look();
    ck_assert(!flags().last_resort);
}

TEST(a_hurried_task_needs_a_new_pass_which_then_counts)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    pass();
    ck_assert(!task_health_wants_check(&t.health, &facts));
    t.health.hurried = true;
    ck_assert(task_health_wants_check(&t.health, &facts) && flags().last_resort);
    pass();
    restart_agent();
    ck_assert(!task_health_wants_check(&t.health, &facts) && !flags().last_resort);
}

TEST(the_first_check_waits_for_the_start_interval)
{
    ck_assert_uint_eq(early_first_ms(&facts.checks), 1000);
    facts.checks.start_interval_ns = 5 * S;
    ck_assert_uint_eq(early_first_ms(&facts.checks), 5000);
    facts.checks.start_interval_ns = facts.checks.interval_ns;
    ck_assert_uint_eq(early_first_ms(&facts.checks), 0);
}

TEST(a_pass_makes_the_task_run_and_holds_only_for_that_process)
{
    (void)adopt(SPEC_OF_PROJECT ASKING, NULL);
    ck_assert(t.state == STATE(STARTING) && flags().last_resort);
    pass();
    ck_assert(t.state == STATE(RUNNING) && !flags().last_resort);
    facts.started_at_ns++;
    ck_assert(!task_health_passed_early(&t.health, &facts));
}

/* _i == 1: the agent restarts at every step. */
TEST_LOOP(only_a_pass_of_the_engine_lets_a_project_restart_the_container, 0, 2)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    pass();
    if (_i == 1)
        restart_agent();
    engine_decides(HEALTH_UNHEALTHY);
    ck_assert_int_eq(look(), TASK_OP_NONE);
    if (_i == 1)
        restart_agent();
    ck_assert(flags().unhealthy);
    engine_decides(HEALTH_HEALTHY);
    ck_assert_int_eq(look(), TASK_OP_NONE);
    ck_assert(!flags().unhealthy);
    engine_decides(HEALTH_UNHEALTHY);
    ck_assert_int_eq(look(), TASK_OP_STOP);
}

/* _i == 1: the agent restarts after the pass. */
TEST_LOOP(failures_after_a_pass_are_reported_during_the_start_period, 0, 2)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    engine_fails_at(15);
    engine_fails_at(30);
    pass();
    if (_i == 1)
        restart_agent();
    engine_fails_at(60);
    ck_assert(t.state == STATE(RUNNING) && !flags().unhealthy);
    engine_fails_at(90);
    ck_assert(flags().unhealthy && flags().unready);
    engine_decides(HEALTH_HEALTHY);
    (void)look();
    ck_assert(!flags().unhealthy && t.error[0] == '\0');
}

TEST(frequent_checks_in_the_start_period_do_not_use_the_retries_up_sooner)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    pass();
    engine_fails_at(45);
    engine_fails_at(50);
    engine_fails_at(65);
    ck_assert(!flags().unhealthy);
    engine_fails_at(70);
    ck_assert(flags().unhealthy);
}

static const char *const kinds[] = { "", SPEC_OF_PROJECT };

TEST_LOOP(a_version_that_was_healthy_is_checked_early_and_its_pass_counts, 0, ARRAY_LEN(kinds))
{
    cause = SKEP__TASK_CAUSE__CAUSE_EVICTED;
    facts.checks.has_interval = was_healthy = facts.checks.kills = true;
    ck_assert(!is_checked_early(kinds[_i]));
    facts.checks.kills = false;
    ck_assert(is_checked_early(kinds[_i]));
    pass();
    ck_assert(t.state == STATE(RUNNING) && !flags().last_resort && !flags().unconfirmed);
    restart_agent_of(kinds[_i]);
    ck_assert(!task_health_wants_check(&t.health, &facts));
}

static void exit_with(int32_t code)
{
    facts.phase = CONTAINER_EXITED;
    facts.exit_code = code;
    (void)(t.op != TASK_OP_NONE ? feed((struct task_event){ .type = TASK_EV_DONE, .facts = &facts })
                                : look());
}

TEST(a_task_that_ends_after_a_provisional_pass_says_so)
{
    (void)adopt(SPEC_OF_PROJECT, NULL);
    pass();
    exit_with(1);
    ck_assert(t.state == STATE(FAILED) && flags().unconfirmed);
}

/* The check may be what has ended it. */
TEST(a_task_that_ends_before_a_pass_is_not_checked_early_again)
{
    was_healthy = inputs.leaderless = true;
    (void)adopt("", NULL);
    exit_with(143);
    now_ms = t.retry_at_ms;
    (void)feed((struct task_event){ .type = TASK_EV_TIMER });
    ck_assert(t.state == STATE(STARTING) && !task_health_wants_check(&t.health, &facts));
}

/* ---- restarts in turn ---- */

static enum task_op sicken(const char *settings)
{
    engine_decides(HEALTH_HEALTHY);
    (void)adopt(settings, NULL);
    engine_decides(HEALTH_UNHEALTHY);
    memcpy(facts.error, "no database", sizeof("no database"));
    return look();
}

TEST_LOOP(a_spared_task_is_stopped_when_it_gets_its_turn, 0, ARRAY_LEN(kinds))
{
    inputs.spared = true;
    ck_assert_int_eq(sicken(kinds[_i]), TASK_OP_NONE);
    ck_assert(reported && flags().awaits_turn && flags().unhealthy && flags().unready);
    ck_assert_int_eq(flags().last_resort, _i == 1);
    restart_agent_of(kinds[_i]);
    ck_assert(flags().awaits_turn);
    inputs.spared = false;
    ck_assert_int_eq(
        feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = STATE(RUNNING) }),
        TASK_OP_STOP);
    ck_assert(flags().awaits_turn && !flags().last_resort);
    exit_with(143);
    ck_assert_str_eq(t.error,
                     "task: non-zero exit (143): dockerexec: unhealthy container: no database");
    ck_assert(!flags().awaits_turn);
}

TEST_LOOP(a_spared_task_that_recovers_serves_again, 0, ARRAY_LEN(kinds))
{
    inputs.spared = true;
    (void)sicken(kinds[_i]);
    engine_decides(HEALTH_HEALTHY);
    ck_assert_int_eq(look(), TASK_OP_NONE);
    ck_assert(reported && !flags().awaits_turn && !flags().unready && t.error[0] == '\0');
    ck_assert_uint_eq(t.retry_at_ms, 0);
}

TEST(no_task_waits_for_its_turn_without_a_leader)
{
    inputs.spared = inputs.leaderless = true;
    ck_assert_int_eq(sicken(""), TASK_OP_STOP);
    inputs.leaderless = false;
    ck_assert_int_eq(sicken(""), TASK_OP_NONE);
    inputs.leaderless = true;
    ck_assert_uint_gt(t.retry_at_ms, now_ms);
    now_ms = t.retry_at_ms;
    ck_assert_int_eq(feed((struct task_event){ .type = TASK_EV_TIMER }), TASK_OP_STOP);
}

TEST(a_task_that_never_served_or_is_only_reported_takes_no_turn)
{
    inputs.spared = true;
    engine_decides(HEALTH_UNHEALTHY);
    ck_assert_int_eq(adopt("", NULL), TASK_OP_STOP);
    ck_assert_int_eq(sicken("task.container.on_unhealthy=UNHEALTHY_REPORT"), TASK_OP_NONE);
    ck_assert(flags().unhealthy && !flags().awaits_turn);
}
