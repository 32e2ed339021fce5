/* Checks of a task whose volume is copied again and again. Every check fails. */
#include "agentd/tasks/ready/internal.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/text.h"
#include "test/lib/fake_engine.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static Skep__ReadyCheck ready_check = SKEP__READY_CHECK__INIT;
static Skep__ContainerSpec container_spec = { .ready_check = &ready_check };
static Skep__TaskSpec task_spec = { .container = &container_spec };
static Skep__ServiceSpec spec = { .task = &task_spec };
static Skep__TaskAssignment assignment = { .spec = &spec };

static char *dir; /* also stands for the container's cgroup */
static struct err e;
static struct fake_engine *fake;
static struct task_table table;
static struct ready_options options;
static struct ready *ready;
static struct task_entry entry;
static unsigned failures;

static void count_failure(void *ctx, struct task_entry *en, const struct task_event *ev)
{
    (void)ctx;
    ck_assert_ptr_nonnull(ev->error);
    ck_assert(!pauses_since(options.pauses, en->task.container.id, en->checker->began_ms));
    failures++;
}

static void create_file(const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", dir, name);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    ck_assert_int_ge(fd, 0);
}

static void turn(void)
{
    ck_assert_int_eq(loop_run_once(options.loop, 10, &e), 0);
}

static void on_ping(void *ctx, const struct engine_response *r)
{
    (void)ctx;
    ck_assert_int_eq(r->rc, 0);
}

static void setup(void)
{
    dir = tmpdir_new();
    CLEANUP_FREE char *socket = xasprintf("%s/engine", dir);

    create_file("freezer.state");
    create_file("cgroup.freeze");
    options = (struct ready_options){
        .loop = loop_new(&e), .pauses = pauses_new(dir), .table = &table, .on_event = count_failure
    };
    fake = fake_engine_new(options.loop, socket);
    options.engine = engine_new(options.loop, socket, &e);
    ck_assert_int_eq(engine_ping(options.engine, 60000, on_ping, NULL, &e), 0);
    while (engine_version(options.engine) == 0)
        turn();
    ready = ready_new(&options);
    failures = 0;
    ready_check.command = (char *)"true";
    ready_check.timeout = 60 * TEXT_NS_PER_S;
    entry = (struct task_entry){
        .assignment = &assignment,
        .task = { .state = SKEP__TASK_STATE__TASK_RUNNING,
                  .desired = SKEP__TASK_STATE__TASK_RUNNING,
                  .readiness = { .checked = true, .interval_ms = 10 },
                  .container = { .phase = CONTAINER_RUNNING, .pid = getpid() } },
    };
    memset(entry.task.container.id, 'a', CONTAINER_ID_CHARS);
    ready_track(ready, &entry);
}

static void end_checks(void)
{
    entry.task.unassigned = true;
    ready_track(ready, &entry);
}

static void teardown(void)
{
    end_checks();
    ready_free(ready);
    engine_free(options.engine);
    fake_engine_free(fake);
    pauses_free(options.pauses);
    loop_free(options.loop);
    tmpdir_remove(dir);
}

static bool may_pause(void)
{
    const struct health_log checks = { 0 };

    return pauses_prepare(options.pauses, entry.task.container.id, dir, &checks, 1);
}

static void pause_briefly(void)
{
    ck_assert_int_eq(pauses_freeze(options.pauses, entry.task.container.id, &e), 0);
    ck_assert(pauses_thaw_all(options.pauses));
}

static void await_check(void)
{
    while (entry.checker->call == NULL)
        turn();
}

static void spoil_check(void)
{
    await_check();
    ck_assert(may_pause());
    pause_briefly();
}

static void await_excuse(void)
{
    while (!entry.checker->excused)
        turn();
}

FIXTURE(setup, teardown);

TEST(pauses_neither_cause_a_failure_nor_hide_one)
{
    spoil_check();
    while (failures == 0) {
        if (entry.checker->call != NULL && may_pause())
            pause_briefly();
        turn();
    }
    ck_assert(may_pause());
}

TEST(a_repeated_check_waits_for_a_pause_that_was_already_allowed)
{
    spoil_check();
    ck_assert(may_pause());
    await_excuse();
    await_check();
    /* That pause never came, so the check began only when its announcement had expired. */
    ck_assert(pauses_admit_exec(options.pauses, entry.task.container.id));
}

TEST(a_check_that_the_engine_cannot_make_holds_no_pause_back)
{
    spoil_check();
    await_excuse();
    fake_engine_rule(fake, &(struct fake_rule){ .match = "POST /containers", .status = 201 });
    await_check();
    ck_assert(!may_pause());
    while (entry.checker->call != NULL)
        turn();
    ck_assert(may_pause());
}

TEST(a_task_without_checks_holds_no_pause_back)
{
    spoil_check();
    await_excuse();
    ck_assert(!may_pause());
    end_checks();
    ck_assert(may_pause());
}

TEST(a_command_that_timed_out_in_a_pause_gets_time_to_end)
{
    spoil_check();
    await_excuse();
    memset(entry.checker->exec_id, 'b', CONTAINER_ID_CHARS);
    entry.checker->overdue = true;
    fake_engine_rule(fake, &(struct fake_rule){
                               .match = "GET /exec", .body = "{\"Running\":true}", .times = 2 });
    while (failures == 0)
        turn();
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers"), 2);
}

TEST(a_health_check_that_ends_just_before_the_next_pause_stays_excused)
{
    struct container_facts facts = entry.task.container;
    int64_t start_ns = clock_wall_ns();

    ck_assert(may_pause());
    pause_briefly();
    ck_assert(may_pause());
    facts.health = HEALTH_UNHEALTHY;
    facts.checks = (struct health_log){
        .results = { { start_ns, clock_wall_ns(), true } }, .count = 1, .streak = 1, .retries = 1
    };
    pause_briefly();
    pauses_excuse(options.pauses, &facts);
    ck_assert(facts.excused);
}
