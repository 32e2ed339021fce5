/* Tests how a task without a check waits for its routed ports, and what it reports of them. */
#include "agentd/tasks/core/task_table.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define ROUTES "https.routes[0]=a.test:80 https.routes[1]=b.test:81 https.routes[2]=c.test:80 "

enum { P80 = 1, P81 = 2, HOUR_S = 3600 };

static const struct container_facts created = { .phase = CONTAINER_CREATED, .id = "c1" };
static const struct container_facts running = { .phase = CONTAINER_RUNNING, .id = "c1", .pid = 7 };
static const struct container_facts rerun = { .phase = CONTAINER_RUNNING, .id = "c1", .pid = 8 };

static struct arena arena;
static struct task_entry en;
static const struct task_inputs inputs;
static uint64_t now_ms = 1000;

static void teardown(void)
{
    arena_deinit(&arena);
}

static struct task_effects feed(struct task_event ev)
{
    struct task_effects fx;

    ev.now_ms = now_ms;
    task_step(&en.task, &inputs, &ev, &fx);
    return fx;
}

static bool done(const struct container_facts *facts)
{
    return feed((struct task_event){ .type = TASK_EV_DONE, .facts = facts }).report;
}

/* Starts an agent that is assigned the task, and finds its container. */
static void adopt(const char *spec, Skep__TaskStatus *known, const struct container_facts *facts)
{
    en = (struct task_entry){ .assignment = MESSAGE_NEW(&arena, task_assignment) };
    en.assignment->task = MESSAGE_NEW(&arena, task);
    en.assignment->task->status = known;
    en.assignment->spec = spec_service(&arena, "web", spec);
    task_init(&en.task, known, CONTAINER_UNKNOWN, "c1");
    task_configure(&en.task, en.assignment);
    (void)feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = STATE(RUNNING) });
    (void)done(facts);
}

static void start(void)
{
    adopt(ROUTES, NULL, &created);
    ck_assert(done(&running));
}

/* Looks once a second, which must never start an operation. Returns the number of reports. */
static int look(uint64_t open, uint64_t local, int seconds)
{
    int reports = 0;

    for (int i = 0; i < seconds; i++) {
        now_ms += 1000;
        ck_assert(task_needs_checks(&en.task));
        struct task_effects fx =
            feed((struct task_event){ .type = TASK_EV_CHECKED, .look = { open, local } });

        ck_assert_int_eq(fx.op, TASK_OP_NONE);
        reports += fx.report;
    }
    return reports;
}

static Skep__TaskStatus *expect(Skep__TaskState state, size_t closed, const char *error)
{
    Skep__TaskStatus *s = MESSAGE_NEW(&arena, task_status);

    task_table_status(&en, &arena, s);
    ck_assert_int_eq(s->state, state);
    ck_assert_uint_eq(s->n_closed_ports, closed);
    ck_assert_str_eq(s->error, error);
    ck_assert(!s->unready);
    ck_assert_int_eq(s->last_resort, state == STATE(STARTING));
    return s;
}

FIXTURE(NULL, teardown);

TEST(a_task_runs_when_its_ports_are_open_and_is_not_looked_at_again)
{
    start();
    expect(STATE(STARTING), 2, "");
    ck_assert_int_eq(look(0, 0, 30), 1);
    expect(STATE(STARTING), 2, "not ready: nothing listens on the routed port 80");
    ck_assert_int_eq(look(P80 | P81, 0, 1), 1);
    expect(STATE(RUNNING), 0, "");
    ck_assert(!task_needs_checks(&en.task));
}

TEST(a_port_that_never_opens_delays_the_others_briefly)
{
    start();
    (void)look(P80, 0, 12);
    const Skep__TaskStatus *s =
        expect(STATE(RUNNING), 1, "not ready: nothing listens on the routed port 81");

    ck_assert_uint_eq(s->closed_ports[0], 81);
    ck_assert_int_eq(look(P80, 0, HOUR_S), 0);
    ck_assert_int_eq(look(P81, 0, 1), 1);
    expect(STATE(RUNNING), 0, "");
}

TEST(a_task_that_listens_only_at_localhost_runs_and_says_so)
{
    start();
    ck_assert_int_eq(look(0, P80, HOUR_S), 2);
    expect(STATE(RUNNING), 2,
           "not ready: the routed port 80 is open only at localhost; listen on 0.0.0.0");
}

TEST(the_wait_goes_on_after_a_restart_of_the_agent)
{
    start();
    (void)look(P80, 0, 5);
    Skep__TaskStatus *s =
        expect(STATE(STARTING), 1, "not ready: nothing listens on the routed port 81");

    adopt(ROUTES, s, &running);
    expect(STATE(STARTING), 1, s->error);
    (void)look(P80 | P81, 0, 1);
    expect(STATE(RUNNING), 0, "");
}

TEST(a_new_process_must_open_its_ports_again)
{
    start();
    (void)look(P80 | P81, 0, 1);
    (void)feed((struct task_event){ .type = TASK_EV_HINT });
    ck_assert(done(&rerun));
    expect(STATE(RUNNING), 2, "");
    (void)look(P80 | P81, 0, 1);
    expect(STATE(RUNNING), 0, "");
}

TEST_LOOP(a_task_of_an_older_agent_stays_in_service, 0, 2)
{
    Skep__TaskStatus *known = MESSAGE_NEW(&arena, task_status);

    spec_set_all(&known->base, &arena, "state=TASK_RUNNING container.pid=7");
    adopt(ROUTES, known, &running);
    expect(STATE(RUNNING), 0, "");
    ck_assert_int_eq(look(_i == 0 ? P80 | P81 : P80, 0, 1), _i);
    expect(STATE(RUNNING), (size_t)_i, "");
}

TEST(another_check_replaces_the_wait)
{
    struct container_facts healthy = running;

    healthy.health = HEALTH_HEALTHY;
    adopt(ROUTES, NULL, &created);
    (void)done(&healthy);
    expect(STATE(RUNNING), 0, "");
    ck_assert(!task_needs_checks(&en.task));
    adopt(ROUTES "task.container.ready_check.tcp_port=90", NULL, &created);
    (void)done(&running);
    (void)feed((struct task_event){ .type = TASK_EV_CHECKED });
    expect(STATE(RUNNING), 0, "");
}
