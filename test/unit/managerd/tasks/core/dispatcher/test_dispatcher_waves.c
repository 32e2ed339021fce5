/* Tests how the dispatcher gathers assignments into waves while more tasks are to come. */
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

static struct dispatcher_rig r;

static void setup(void)
{
    dispatcher_rig_init(&r);
    dispatcher_rig_service(&r, "web", "", false);
    dispatcher_gather(r.d, true);
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

FIXTURE(setup, teardown);

static struct core_env env_now(void)
{
    return (
        struct core_env){ .store = r.core.f.s, .now_ms = r.core.now_ms, .prng = &r.core.f.prng };
}

/* Opens a session without an agent, because the rig has only a few. */
static void add_idle_session(unsigned number)
{
    const struct core_env env = env_now();
    const char *id = arena_printf(&r.arena, "idle%u", number);
    const struct dispatcher_call call = {
        .env = &env, .node_id = id, .address = "10.1.1.1", .arena = &r.arena
    };
    Skep__SessionRequest request = SKEP__SESSION_REQUEST__INIT;
    Skep__SessionResponse answer;
    struct err e = { 0 };

    dispatcher_rig_node(&r, id, 1);
    request.description = store_node(env.store, id)->description;
    ck_assert_int_eq(dispatcher_open(r.d, &call, &request, &answer, &e), 0);
}

static struct net_agent *add_agent(const char *id)
{
    dispatcher_rig_node(&r, id, 1);
    struct net_agent *a = dispatcher_rig_agent(&r, id);

    ck_assert(dispatcher_rig_ask_tasks(&r, a));
    return a;
}

static void await_task(struct net_agent *a, const char *task_id)
{
    dispatcher_rig_task(&r, task_id, "web", a->node_id, "");
    ck_assert(!dispatcher_rig_ask_tasks(&r, a));
}

/* Takes at most one answer, like a leader whose turn ends before the wave does. */
static bool answered_after(uint64_t wait_ms, struct dispatcher_due *ret)
{
    r.core.now_ms += wait_ms;
    const struct core_env env = env_now();

    return dispatcher_next_call(r.d, &env, &r.arena, ret);
}

TEST_LOOP(every_wave_waits_according_to_the_number_of_agents, 0, 3)
{
    static const uint64_t agents[] = { 1, 800, 1600 }, pause_ms[] = { 500, 800, 1500 };
    static const char *const tasks[] = { "t1", "t2" };
    struct net_agent *a = add_agent("a");
    struct dispatcher_due due;

    for (unsigned i = 1; i < agents[_i]; i++)
        add_idle_session(i);
    for (size_t i = 0; i < ARRAY_LEN(tasks); i++) {
        await_task(a, tasks[i]);
        ck_assert(!answered_after(0, &due));
        ck_assert(!answered_after(pause_ms[_i] - 1, &due));
        ck_assert(answered_after(1, &due) && due.assignments.n_tasks == 1);
        a->tasks_token = due.assignments.token;
    }
}

TEST(a_node_may_be_removed_during_a_wave)
{
    struct net_agent *a = add_agent("a"), *b = add_agent("b");
    struct dispatcher_due due;

    await_task(a, "t1");
    await_task(b, "t2");
    ck_assert(!answered_after(0, &due));
    ck_assert(answered_after(DISPATCHER_WAVE_MS, &due));
    core_rig_remove(&r.core, SKEP__KIND__KIND_NODE, due.call == a->tasks ? "b" : "a");
    ck_assert(answered_after(0, &due) && due.assignments.n_tasks == 0);
    ck_assert(!answered_after(0, &due));
}
