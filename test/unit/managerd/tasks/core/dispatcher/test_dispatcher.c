/* The dispatcher against a real store: registration, heartbeats, assignments, reports. */
#include <stdlib.h>
#include <string.h>

#include "managerd/model/machines.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "test/lib/unit.h"

static const char node_a[] = "aaaaaaaaaaaaaaaaaaaaaaaaa", node_b[] = "bbbbbbbbbbbbbbbbbbbbbbbbb";
static const char service_id[] = "sssssssssssssssssssssssss";

struct fixture {
    struct store *store;
    struct dispatcher *d;
    struct prng prng;
    struct store_tx *tx;
    struct arena arena;
    uint64_t now_ms, index;
    char session[ID_CHARS + 1];
    const char *hostname;        /* NULL: w1 */
    const char *opens, *boot_id; /* who opens sessions */
    bool engine_down;            /* as they describe themselves */
    Skep__EngineDescription *engine;
    int64_t nano_cpus;
};

static struct core_env env_of(struct fixture *f)
{
    return (struct core_env){ .store = f->store,
                              .now_ms = f->now_ms,
                              .wall_ns = (int64_t)f->now_ms * 1000000,
                              .prng = &f->prng };
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct fixture *f = ctx;

    dispatcher_ops.on_event(f->d, ev);
}

static void commit(struct fixture *f, struct store_tx *tx)
{
    struct err e = { 0 };

    const struct store_listener to = { on_event, f };
    int rc = store_apply(f->store, ++f->index, store_tx_message(tx), &to, &e);
    ck_assert_msg(rc == 0, "%s", e.message);
    store_tx_clear(tx);
}

static void add_node(struct fixture *f, const char *id)
{
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;

    spec.annotations = &annotations;
    node.id = (char *)id;
    node.spec = &spec;
    node.status = &status;
    store_tx_create(f->tx, &node.base);
    commit(f, f->tx);
}

static void add_service(struct fixture *f)
{
    Skep__Service service = SKEP__SERVICE__INIT;
    Skep__ServiceSpec spec = SKEP__SERVICE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__TaskSpec task = SKEP__TASK_SPEC__INIT;
    Skep__ContainerSpec container = SKEP__CONTAINER_SPEC__INIT;
    Skep__ReplicatedMode mode = SKEP__REPLICATED_MODE__INIT;

    annotations.name = (char *)"web";
    container.image = (char *)"busybox:latest";
    task.container = &container;
    spec.annotations = &annotations;
    spec.task = &task;
    spec.mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    spec.replicated = &mode;
    service.id = (char *)service_id;
    service.spec = &spec;
    store_tx_create(f->tx, &service.base);
    commit(f, f->tx);
}

static void add_task(struct fixture *f, const char *id, const char *node_id)
{
    Skep__Task task = SKEP__TASK__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    task.id = (char *)id;
    task.service_id = (char *)service_id;
    task.spec_version = store_service(f->store, service_id)->meta->spec_version;
    task.node_id = (char *)node_id;
    task.desired_state = SKEP__TASK_STATE__TASK_RUNNING;
    status.state = SKEP__TASK_STATE__TASK_ASSIGNED;
    task.status = &status;
    store_tx_create(f->tx, &task.base);
    commit(f, f->tx);
}

static void run(struct fixture *f)
{
    struct core_env env = env_of(f);

    (void)dispatcher_ops.run(f->d, &env, f->tx);
    if (store_tx_action_count(f->tx) > 0) {
        commit(f, f->tx);
        dispatcher_ops.on_result(f->d, 0);
    }
}

static int open_of_generation(struct fixture *f, uint64_t generation, uint64_t *ret_generation)
{
    struct core_env env = env_of(f);
    struct dispatcher_call c = {
        .env = &env, .node_id = f->opens, .address = "10.0.0.1", .arena = &f->arena
    };
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    Skep__Resources resources = SKEP__RESOURCES__INIT;
    Skep__SessionResponse answer;
    struct err e = { 0 };

    description.hostname = (char *)(f->hostname != NULL ? f->hostname : "w1");
    description.resources = &resources;
    description.engine_down = f->engine_down;
    description.engine = f->engine;
    resources.nano_cpus = f->nano_cpus;
    req.description = &description;
    req.boot_id = (char *)f->boot_id;
    req.generation = generation;
    int rc = dispatcher_open(f->d, &c, &req, &answer, &e);
    if (rc < 0)
        return rc;
    memcpy(f->session, answer.session_id, sizeof(f->session));
    *ret_generation = answer.generation;
    return 0;
}

static int open_session(struct fixture *f, const char *node_id, const char *boot_id)
{
    uint64_t unused;

    f->opens = node_id;
    f->boot_id = boot_id;
    return open_of_generation(f, 0, &unused);
}

static struct fixture *setup(void)
{
    struct fixture *f = calloc(1, sizeof(*f));
    struct core_env env;

    f->store = store_new();
    f->d = dispatcher_new();
    f->tx = store_tx_new();
    f->now_ms = 100000;
    prng_init(&f->prng, 1);
    env = env_of(f);
    core_load(&dispatcher_ops, f->d, &env);
    add_node(f, node_a);
    add_node(f, node_b);
    add_service(f);
    return f;
}

static void teardown(struct fixture *f)
{
    while (dispatcher_take_call(f->d) != NULL)
        ;
    dispatcher_free(f->d);
    store_tx_free(f->tx);
    store_free(f->store);
    arena_deinit(&f->arena);
    free(f);
}

static int ask(struct fixture *f, uint64_t since, void *call, bool *ready,
               Skep__AssignmentsResponse *answer)
{
    struct core_env env = env_of(f);
    struct dispatcher_call c = {
        .env = &env, .node_id = node_a, .address = "10.0.0.1", .arena = &f->arena
    };
    Skep__AssignmentsRequest req = SKEP__ASSIGNMENTS_REQUEST__INIT;
    struct err e = { 0 };

    req.session_id = f->session;
    req.since = since;
    c.call = call;
    c.until_ms = f->now_ms + 10000;
    int rc = dispatcher_assignments(f->d, &c, &req, answer, &e);
    *ready = rc == 0;
    return MIN(rc, 0);
}

static Skep__NodeState state_of(struct fixture *f, const char *id)
{
    return store_node(f->store, id)->status->state;
}

/* As time goes by for a manager that works. */
static void run_for(struct fixture *f, uint64_t ms)
{
    for (uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms;) {
        f->now_ms = MIN(end_ms, f->now_ms + 500);
        run(f);
    }
}

/* A registered node is READY; without a sign of life it is DISCONNECTED after two periods, and DOWN
 * after three. */
TEST(node_follows_heartbeats)
{
    struct fixture *f = setup();

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_READY);
    ck_assert_str_eq(store_node(f->store, node_a)->description->hostname, "w1");
    run_for(f, 7000);
    f->now_ms += 60000; /* this manager was paused: the beats of that time may be waiting */
    run_for(f, 2000);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_READY);
    run_for(f, 3000);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_DISCONNECTED);
    run_for(f, 5000);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_DOWN);
    ck_assert_str_eq(store_node(f->store, node_a)->status->message, "heartbeat failure");
    ck_assert_int_eq(state_of(f, node_b), SKEP__NODE_STATE__NODE_UNKNOWN);
    teardown(f);
}

static const struct name_case {
    const char *why, *stored, *said, *want;
} name_cases[] = {
    { "a name", "", "w-1.example_x", "w-1.example_x" },
    { "a command", "", "$(touch /x)", "__touch__x_" },
    { "an option", "w1", "--force", "_-force" },
    { "no ASCII", "w1", "b\xc3\xbcro 2", "b_ro_2" },
    { "stored before there was a rule", "b\xc3\xbcro", "b\xc3\xbcro", "b\xc3\xbcro" },
    { "changed since", "b\xc3\xbcro", "b\xc3\xbcro2", "b_ro2" },
};

/* Nodes are named by their hosts; what goes into commands is no more than a word. A service may be
 * bound to a name that was taken when everything was: it stays. */
TEST_LOOP(names_of_hosts_are_words, 0, ARRAY_LEN(name_cases))
{
    const struct name_case *c = &name_cases[_i];
    struct fixture *f = setup();
    Skep__Node node = *store_node(f->store, node_a);
    Skep__NodeDescription stored = SKEP__NODE_DESCRIPTION__INIT;

    stored.hostname = (char *)c->stored;
    node.description = &stored;
    store_tx_clear(f->tx);
    store_tx_update(f->tx, &node.base, node.meta->version, 0);
    commit(f, f->tx);
    f->hostname = c->said;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_str_eq(store_node(f->store, node_a)->description->hostname, c->want);
    teardown(f);
}

/* Thousands of agents come to a new leader at once, and nothing has changed. */
TEST(a_change_of_leaders_writes_no_nodes)
{
    struct fixture *f = setup();
    struct core_env env = env_of(f);

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    uint64_t version = store_node(f->store, node_a)->meta->version;
    dispatcher_ops.stop(f->d);
    core_load(&dispatcher_ops, f->d, &env);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_uint_eq(store_node(f->store, node_a)->meta->version, version);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_READY);
    teardown(f);
}

/* The agent is well, but nothing runs there. */
TEST(node_without_an_engine_is_down)
{
    struct fixture *f = setup();

    f->engine_down = true;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_DOWN);
    ck_assert_str_eq(store_node(f->store, node_a)->status->message,
                     "no Docker engine runs on this node");
    f->engine_down = false;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_READY);
    teardown(f);
}

/* An agent that has just begun has not heard of its engine yet. Were the engine's labels and
 * resources gone meanwhile, running tasks would be stopped for want of them. */
TEST(what_an_engine_has_stays_known)
{
    struct fixture *f = setup();
    Skep__EngineDescription engine = SKEP__ENGINE_DESCRIPTION__INIT;

    engine.version = (char *)"27";
    f->engine = &engine;
    f->nano_cpus = 4;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    f->engine = NULL;
    f->nano_cpus = 8;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    const Skep__NodeDescription *d = store_node(f->store, node_a)->description;
    ck_assert_ptr_nonnull(d->engine);
    ck_assert_str_eq(d->engine->version, "27");
    ck_assert_int_eq(d->resources->nano_cpus, 4);
    f->engine = &engine;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(store_node(f->store, node_a)->description->resources->nano_cpus, 8);
    teardown(f);
}

TEST(registration_refusals)
{
    struct fixture *f = setup();

    ck_assert_int_eq(open_session(f, "zzzzzzzzzzzzzzzzzzzzzzzzz", "boot"), -ERR_NOT_FOUND);
    for (int i = 0; i < DISPATCHER_REGISTER_MAX; i++)
        ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    ck_assert_int_eq(open_session(f, node_a, "boot"), -ERR_RATE); /* 3 in 8 s */
    f->now_ms += DISPATCHER_REGISTER_WINDOW_MS;
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    teardown(f);
}

/* A host that was started again gets in as soon as its former self has not answered; a clone
 * is told so while the other one is there, however often it tries. */
TEST(a_host_that_started_again_is_no_clone)
{
    struct fixture *f = setup();
    Skep__AssignmentsResponse answer;
    struct dispatcher_due due;
    bool ready;
    int call;

    ck_assert_int_eq(open_session(f, node_a, "boot-1"), 0);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), 0);
    ck_assert(!ready);
    ck_assert_int_eq(open_session(f, node_a, "boot-2"), -ERR_BUSY);
    struct core_env env = env_of(f);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert(due.call == &call && due.assignments.beat);
    run_for(f, DISPATCHER_RIVAL_MS);
    ck_assert_int_eq(open_session(f, node_a, "boot-2"), 0);

    ck_assert_int_eq(open_session(f, node_a, "clone"), -ERR_BUSY);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    for (int i = 0; i < 5; i++) {
        run_for(f, DISPATCHER_RIVAL_MS);
        ck_assert_int_eq(open_session(f, node_a, "clone"), -ERR_CONFLICT);
    }
    ck_assert_int_eq(open_session(f, node_a, "boot-2"), 0);
    teardown(f);
}

TEST(the_machine_that_an_operator_keeps_is_admitted_at_once)
{
    struct fixture *f = setup();
    Skep__Machine original = SKEP__MACHINE__INIT, clone = SKEP__MACHINE__INIT;
    Skep__AssignmentsResponse answer;
    bool ready;
    int call;

    ck_assert_int_eq(open_session(f, node_a, "original"), 0);
    ck_assert_int_eq(open_session(f, node_a, "clone"), -ERR_BUSY);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    ck_assert_int_eq(open_session(f, node_a, "clone"), -ERR_CONFLICT);
    Skep__Node node = *store_node(f->store, node_a);

    original.boot_id = (char *)"original";
    clone.boot_id = (char *)"clone";
    machines_set_owner(&node, &original, &f->arena);
    machines_add_clone(&node, &clone, &f->arena);
    ck_assert_int_eq(machines_keep(&node, "clone", &f->arena, NULL), 0);
    store_tx_update(f->tx, &node.base, 0, 0);
    commit(f, f->tx);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), -ERR_STALE);
    ck_assert_int_eq(open_session(f, node_a, "clone"), 0);
    ck_assert_int_eq(open_session(f, node_a, "original"), -ERR_CONFLICT);
    teardown(f);
}

/* Who has served a newer generation is told that this manager was left behind; who comes from
 * an older one is taken over. */
TEST(generations)
{
    struct fixture *f = setup();
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    uint64_t generation = 0;

    spec.annotations = &annotations;
    cluster.spec = &spec;
    f->opens = node_a;
    f->boot_id = "boot-1";
    ck_assert_int_eq(open_of_generation(f, 2, &generation), -ERR_PERMISSION);
    ck_assert_int_eq(open_of_generation(f, 1, &generation), 0);
    ck_assert_uint_eq(generation, 1);
    cluster.id = (char *)"cluster";
    cluster.generation = 3;
    store_tx_create(f->tx, &cluster.base);
    commit(f, f->tx);
    f->now_ms += DISPATCHER_REGISTER_WINDOW_MS;
    ck_assert_int_eq(open_of_generation(f, 4, &generation), -ERR_PERMISSION);
    ck_assert_int_eq(open_of_generation(f, 1, &generation), 0);
    ck_assert_uint_eq(generation, 3);
    teardown(f);
}

/* First everything, then only what changed; a lost answer is made up for by everything. */
TEST(assignments_are_differences)
{
    struct fixture *f = setup();
    Skep__AssignmentsResponse answer;
    bool ready;
    int call;

    add_task(f, "t1", node_a);
    add_task(f, "t2", node_b);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    ck_assert(ready && answer.complete);
    ck_assert_uint_eq(answer.n_tasks, 1);
    ck_assert_str_eq(answer.tasks[0]->task->id, "t1");
    ck_assert_str_eq(answer.tasks[0]->service_name, "web");
    uint64_t token = answer.token;

    ck_assert_int_eq(ask(f, token, &call, &ready, &answer), 0);
    ck_assert(!ready);
    add_task(f, "t3", node_a);
    struct dispatcher_due due;
    struct core_env env = env_of(f);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert_ptr_eq(due.call, &call);
    ck_assert(!due.assignments.complete);
    ck_assert_uint_eq(due.assignments.n_tasks, 1);
    ck_assert_str_eq(due.assignments.tasks[0]->task->id, "t3");

    ck_assert_int_eq(ask(f, token, &call, &ready, &answer), 0); /* the answer was lost */
    ck_assert(ready && answer.complete);
    ck_assert_uint_eq(answer.n_tasks, 2);

    store_tx_remove(f->tx, SKEP__KIND__KIND_TASK, "t1", 0);
    commit(f, f->tx);
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), 0);
    ck_assert(ready && !answer.complete);
    ck_assert_uint_eq(answer.n_removed_tasks, 1);
    ck_assert_str_eq(answer.removed_tasks[0], "t1");
    teardown(f);
}

/* It will not be heard any more, and nobody else could stop its containers. */
TEST(a_removed_node_is_told_to_stop)
{
    struct fixture *f = setup();
    struct core_env env = env_of(f);
    Skep__AssignmentsResponse answer;
    struct dispatcher_due due;
    bool ready;
    int call;

    add_task(f, "t1", node_a);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), 0);
    ck_assert(!ready);
    store_tx_remove(f->tx, SKEP__KIND__KIND_NODE, node_a, 0);
    commit(f, f->tx);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert_ptr_eq(due.call, &call);
    ck_assert_int_eq(due.rc, 0);
    ck_assert(due.assignments.complete);
    ck_assert_uint_eq(due.assignments.n_tasks, 0);
    ck_assert(!dispatcher_next_call(f->d, &env, &f->arena, &due));
    /* Or its question was on the way; but a cluster may also not know a node yet, or any more. */
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), -ERR_STALE);
    Skep__RemovedNode removed = SKEP__REMOVED_NODE__INIT, *list = &removed;
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__Meta meta = SKEP__META__INIT;
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    cluster.id = (char *)"ccccccccccccccccccccccccc";
    cluster.meta = &meta;
    cluster.spec = &spec;
    removed.node_id = (char *)node_a;
    cluster.removed_nodes = &list;
    cluster.n_removed_nodes = 1;
    store_tx_create(f->tx, &cluster.base);
    commit(f, f->tx);
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), 0);
    ck_assert(ready && answer.complete);
    ck_assert_uint_eq(answer.n_tasks, 0);
    teardown(f);
}

/* The answer to a heartbeat says that a new certificate is due: after a promotion the agent is told
 * to beat now, once, and not only when its period is over. */
TEST(a_changed_role_asks_for_a_heartbeat)
{
    struct fixture *f = setup();
    Skep__AssignmentsResponse answer;
    struct dispatcher_due due;
    bool ready;
    int call;

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(ask(f, 0, &call, &ready, &answer), 0);
    ck_assert(ready && !answer.beat);
    ck_assert_int_eq(ask(f, answer.token, &call, &ready, &answer), 0);
    ck_assert(!ready);
    const Skep__Node *old = store_node(f->store, node_a);
    Skep__Node node = *old;
    node.role = SKEP__NODE_ROLE__ROLE_MANAGER;
    store_tx_update(f->tx, &node.base, old->meta->version, 0);
    commit(f, f->tx);
    struct core_env env = env_of(f);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert(due.kind == DISPATCHER_ASSIGNMENTS && due.assignments.beat);
    ck_assert_int_eq(ask(f, due.assignments.token, &call, &ready, &answer), 0);
    ck_assert(!ready);
    teardown(f);
}

static int report_status(struct fixture *f, const char *task_id, Skep__TaskStatus *status,
                         void *call)
{
    struct core_env env = env_of(f);
    struct dispatcher_call c = {
        .env = &env, .node_id = node_a, .address = "10.0.0.1", .arena = &f->arena
    };
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;
    Skep__TaskStatusUpdate update = SKEP__TASK_STATUS_UPDATE__INIT;
    Skep__TaskStatusUpdate *updates[] = { &update };
    struct err e = { 0 };

    update.task_id = (char *)task_id;
    update.status = status;
    req.session_id = f->session;
    req.n_updates = 1;
    req.updates = updates;
    c.call = call;
    return dispatcher_report(f->d, &c, &req, &e);
}

static int report(struct fixture *f, const char *task_id, Skep__TaskState state, void *call)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = state;
    return report_status(f, task_id, &status, call);
}

static const struct report_case {
    const char *why, *task;
    Skep__TaskState state, want;
    size_t unknown;
} report_cases[] = {
    { "forward", "t1", SKEP__TASK_STATE__TASK_RUNNING, SKEP__TASK_STATE__TASK_RUNNING, 0 },
    { "backwards is ignored", "t1", SKEP__TASK_STATE__TASK_NEW, SKEP__TASK_STATE__TASK_ASSIGNED,
      0 },
    { "a worker does not orphan", "t1", SKEP__TASK_STATE__TASK_ORPHANED,
      SKEP__TASK_STATE__TASK_ASSIGNED, 0 },
    { "another node's task", "t2", SKEP__TASK_STATE__TASK_RUNNING, SKEP__TASK_STATE__TASK_ASSIGNED,
      1 },
    { "no such task", "t9", SKEP__TASK_STATE__TASK_RUNNING, SKEP__TASK_STATE__TASK_ASSIGNED, 1 },
};

TEST_LOOP(reports_are_answered_after_commit, 0, ARRAY_LEN(report_cases))
{
    const struct report_case *c = &report_cases[_i];
    struct fixture *f = setup();
    struct dispatcher_due due;
    int call;

    add_task(f, "t1", node_a);
    add_task(f, "t2", node_b);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(report(f, c->task, c->state, &call), 0);
    struct core_env env = env_of(f);
    ck_assert_msg(!dispatcher_next_call(f->d, &env, &f->arena, &due), "%s", c->why);
    add_task(f, "t5", node_b); /* something to commit even if the report is ignored */
    (void)dispatcher_ops.run(f->d, &env, f->tx);
    if (store_tx_action_count(f->tx) > 0)
        commit(f, f->tx);
    dispatcher_ops.on_result(f->d, 0);
    ck_assert_msg(dispatcher_next_call(f->d, &env, &f->arena, &due), "%s", c->why);
    ck_assert(due.kind == DISPATCHER_REPORT && due.call == &call);
    ck_assert_msg(due.report.n_unknown_tasks == c->unknown, "%s", c->why);
    ck_assert_msg(store_task(f->store, "t1")->status->state == c->want, "%s", c->why);
    teardown(f);
}

/* What every manager keeps of a report is small, and still text; honest reports stay as they are.
 */
TEST(long_texts_of_a_report_are_cut)
{
    enum { LONG = 1 << 20, MAX_BYTES = DISPATCHER_STATUS_TEXT_BYTES_MAX };
    struct fixture *f = setup();
    char *text = xmalloc(LONG + 1), exact[MAX_BYTES + 1] = "";
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;
    Skep__PortConfig port = SKEP__PORT_CONFIG__INIT;
    Skep__PortConfig *ports[DISPATCHER_STATUS_PORTS_MAX + 1];

    for (size_t i = 0; i < LONG; i++)
        text[i] = "\xe2\x82\xac"[i % 3]; /* euro signs: MAX_BYTES is within one */
    text[LONG - LONG % 3] = '\0';
    memset(exact, 'x', MAX_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(ports); i++)
        ports[i] = &port;
    add_task(f, "t1", node_a);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    status.state = SKEP__TASK_STATE__TASK_RUNNING;
    status.message = exact;
    status.error = container.container_id = port.name = text;
    status.container = &container;
    status.host_ports = ports;
    status.n_host_ports = 1;
    ck_assert_int_eq(report_status(f, "t1", &status, f), 0);
    run(f);

    const Skep__TaskStatus *kept = store_task(f->store, "t1")->status;
    ck_assert_str_eq(kept->message, exact);
    ck_assert_uint_eq(strlen(kept->error), MAX_BYTES - MAX_BYTES % 3);
    ck_assert_uint_eq(strlen(kept->container->container_id), MAX_BYTES - MAX_BYTES % 3);
    ck_assert_uint_eq(strlen(kept->host_ports[0]->name), MAX_BYTES - MAX_BYTES % 3);

    port.name = exact + MAX_BYTES;
    status.n_host_ports = ARRAY_LEN(ports);
    ck_assert_int_eq(report_status(f, "t1", &status, f), 0);
    run(f);
    ck_assert_uint_eq(store_task(f->store, "t1")->status->n_host_ports,
                      DISPATCHER_STATUS_PORTS_MAX);
    free(text);
    teardown(f);
}

/* Its task was removed a moment ago, and nobody else changes anything. */
TEST(report_of_nothing_new_is_answered)
{
    struct fixture *f = setup();
    struct dispatcher_due due;
    int call;

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    ck_assert_int_eq(report(f, "t9", SKEP__TASK_STATE__TASK_RUNNING, &call), 0);
    run(f);
    struct core_env env = env_of(f);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert(due.kind == DISPATCHER_REPORT && due.call == &call);
    ck_assert_uint_eq(due.report.n_unknown_tasks, 1);
    teardown(f);
}

TEST(refused_transaction_is_tried_again)
{
    struct fixture *f = setup();
    struct dispatcher_due due;
    int call;

    add_task(f, "t1", node_a);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    ck_assert_int_eq(report(f, "t1", SKEP__TASK_STATE__TASK_RUNNING, &call), 0);
    struct core_env env = env_of(f);
    (void)dispatcher_ops.run(f->d, &env, f->tx);
    store_tx_clear(f->tx);
    dispatcher_ops.on_result(f->d, -ERR_CONFLICT);
    ck_assert(!dispatcher_next_call(f->d, &env, &f->arena, &due));
    run(f);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due));
    ck_assert_int_eq(store_task(f->store, "t1")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    ck_assert_int_eq(state_of(f, node_a), SKEP__NODE_STATE__NODE_READY);
    teardown(f);
}

/* Of more reports than a transaction takes the first ones went with the refused one. */
TEST(refused_half_of_a_batch_is_tried_again)
{
    enum { UPDATES = 3000 };
    static char text[240];
    struct fixture *f = setup();
    struct dispatcher_due due;
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;
    Skep__TaskStatusUpdate first = SKEP__TASK_STATUS_UPDATE__INIT, other = first;
    Skep__TaskStatusUpdate *updates[UPDATES];
    Skep__TaskStatus running = SKEP__TASK_STATUS__INIT, assigned = running;
    struct err e = { 0 };
    int call;

    add_task(f, "t1", node_a);
    add_task(f, "t2", node_a);
    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    run(f);
    memset(text, 'x', sizeof(text) - 1);
    running.state = SKEP__TASK_STATE__TASK_RUNNING;
    first.task_id = (char *)"t1";
    first.status = &running;
    assigned.state = SKEP__TASK_STATE__TASK_ASSIGNED;
    assigned.error = text;
    other.task_id = (char *)"t2";
    other.status = &assigned;
    for (size_t i = 0; i < UPDATES; i++)
        updates[i] = i == 0 ? &first : &other;
    req.session_id = f->session;
    req.updates = updates;
    req.n_updates = UPDATES;
    struct core_env env = env_of(f);
    struct dispatcher_call c = {
        .env = &env, .node_id = node_a, .arena = &f->arena, .call = &call
    };
    ck_assert_int_eq(dispatcher_report(f->d, &c, &req, &e), 0);
    (void)dispatcher_ops.run(f->d, &env, f->tx);
    ck_assert(store_tx_full(f->tx));
    store_tx_clear(f->tx);
    dispatcher_ops.on_result(f->d, -ERR_CONFLICT);
    while (!dispatcher_next_call(f->d, &env, &f->arena, &due))
        run(f);
    ck_assert(due.kind == DISPATCHER_REPORT && due.call == &call);
    ck_assert_int_eq(store_task(f->store, "t1")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    teardown(f);
}

TEST(stale_session_must_register_again)
{
    struct fixture *f = setup();
    Skep__AssignmentsResponse answer;
    bool ready;

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    f->session[0] = f->session[0] == 'x' ? 'y' : 'x';
    ck_assert_int_eq(ask(f, 0, f, &ready, &answer), -ERR_STALE);
    ck_assert_int_eq(report(f, "t1", SKEP__TASK_STATE__TASK_RUNNING, f), -ERR_STALE);
    teardown(f);
}

/* Thousands of tasks come in several transactions: an agent hears of all its own at once. */
TEST(one_answer_tells_of_a_wave)
{
    struct fixture *f = setup();
    struct core_env env = env_of(f);
    Skep__AssignmentsResponse answer;
    struct dispatcher_due due;
    bool ready;

    ck_assert_int_eq(open_session(f, node_a, "boot"), 0);
    ck_assert_int_eq(ask(f, 0, f, &ready, &answer), 0);
    dispatcher_gather(f->d, true);
    add_task(f, "t1", node_a);
    ck_assert_int_eq(ask(f, answer.token, f, &ready, &answer), 0);
    ck_assert(!ready && !dispatcher_next_call(f->d, &env, &f->arena, &due));
    add_task(f, "t2", node_a);
    dispatcher_gather(f->d, false);
    ck_assert(dispatcher_next_call(f->d, &env, &f->arena, &due) && due.assignments.n_tasks == 2);
    teardown(f);
}
