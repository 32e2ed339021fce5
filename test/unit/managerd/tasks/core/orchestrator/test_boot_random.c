/* Boots a whole cluster at random, with the leader's dispatcher, orchestrator and scheduler, and
 * checks at every step:
 *
 * BW1 while only booted hosts have connected, no node is Down before the wait is over;
 * BW2 the tasks of a node that was never Down are not moved to another one;
 * BW3 a missing node is Down when the wait is over, or at the usual time once a host that kept
 *     running, or a new one, has connected. If three or more were missing, it may await its turn;
 * BW4 in the end every replica has a task on a host that is there.
 *
 * The other tests let the engines start later than the agents, or never. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

enum {
    SEEDS = 200,
    HOSTS_MAX = 6,
    STEP_MS = 500,
    PERIOD_MS = 5000,
    WAIT_MS = 60 * 1000,                /* as docs/concepts/host-failures.md promises */
    USUAL_MS = 15 * 1000,               /* from an election until a missing node is Down */
    SLACK_MS = PERIOD_MS + 2 * STEP_MS, /* a node that connects gives the others another period */
    END_MS = 3 * WAIT_MS,
    CORES = 3,
};

struct host {
    char id[8];
    uint64_t arrives_ms; /* after the power has returned */
    uint64_t engine_ms;  /* when its engine starts, counted likewise */
    bool booted, connected, was_down;
    bool hangs;    /* until then the engine accepts connections, so the agent does not give it up */
    bool reported; /* the leader has accepted that its containers ended */
    size_t task_count; /* before the power cut */
};

static struct dispatcher_rig r;
static struct prng dice;
static struct host hosts[HOSTS_MAX];
static size_t host_count;
static uint64_t elected_ms, arrived_ms;
static bool survivor_seen;
static size_t missed_max; /* the most nodes that were Disconnected at once */
static int seed;

/* ---- three cores as one ---- */

static const struct core_ops *const ops[CORES] = { &orchestrator_ops, &scheduler_ops,
                                                   &dispatcher_ops };
static void *cores[CORES];
static size_t decided; /* the core whose transaction is under way */

static void all_start(void *unused, const struct core_env *env)
{
    (void)unused;
    for (size_t i = 0; i < CORES; i++)
        core_load(ops[i], cores[i], env);
}

static void all_on_event(void *unused, const struct store_event *ev)
{
    (void)unused;
    for (size_t i = 0; i < CORES; i++)
        ops[i]->on_event(cores[i], ev);
}

static uint64_t all_run(void *unused, const struct core_env *env, struct store_tx *tx)
{
    (void)unused;
    for (size_t i = 0; i < CORES && store_tx_action_count(tx) == 0; i++) {
        decided = i;
        (void)ops[i]->run(cores[i], env, tx); /* all run again in the next step */
    }
    return env->now_ms;
}

static void all_on_result(void *unused, int rc)
{
    (void)unused;
    ops[decided]->on_result(cores[decided], rc);
}

static const struct core_ops all_ops = {
    .start = all_start, .on_event = all_on_event, .run = all_run, .on_result = all_on_result
};

/* ---- rules ---- */

static size_t wanted_on(const struct host *h)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_node_tasks(r.core.f.s, h->id, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
    return count;
}

static void require(bool holds, const char *rule, const struct host *h)
{
    ck_assert_msg(holds, "seed %d, node %s: %s", seed, h->id, rule);
}

static void check(struct host *h)
{
    bool down = store_node(r.core.f.s, h->id)->status->state == SKEP__NODE_STATE__NODE_DOWN;
    uint64_t due_ms = MAX(elected_ms + (survivor_seen ? USUAL_MS : WAIT_MS), arrived_ms);
    size_t missed = 0;

    for (size_t i = 0; i < host_count; i++)
        missed += node_is_disconnected(store_node(r.core.f.s, hosts[i].id));
    missed_max = MAX(missed_max, missed);
    if (missed_max >= 3)
        due_ms += missed_max * 2 * PERIOD_MS;
    require(!down || h->was_down || survivor_seen || r.core.now_ms >= elected_ms + WAIT_MS,
            "BW1: it is Down during the wait", h);
    h->was_down |= down;
    require(h->was_down || wanted_on(h) >= h->task_count, "BW2: it has lost tasks", h);
    require(down || h->connected || r.core.now_ms < due_ms + SLACK_MS,
            "BW3: it is awaited for too long", h);
}

/* ---- a boot ---- */

static void step(void)
{
    r.core.now_ms += STEP_MS;
    r.core.f.wall_ns += STEP_MS * INT64_C(1000000);
    dispatcher_rig_step(&r);
}

static void connect_host(struct host *h)
{
    r.booted = h->booted;
    dispatcher_rig_agent(&r, h->id)->silent = false;
    h->connected = true;
    survivor_seen |= !h->booted;
    arrived_ms = r.core.now_ms;
}

static void join_new_host(void)
{
    Skep__Node *node = fixture_node(&r.core.f, "new", "new");

    node->status->state = SKEP__NODE_STATE__NODE_UNKNOWN;
    core_rig_add(&r.core, node);
    r.booted = true;
    (void)dispatcher_rig_agent(&r, "new");
    survivor_seen = true;
    arrived_ms = r.core.now_ms;
}

static void elect(void)
{
    dispatcher_rig_new_leader(&r);
    elected_ms = r.core.now_ms;
    survivor_seen = false;
    missed_max = 0;
}

static uint64_t silent_since_election(void *ctx, const char *address, uint64_t now_ms)
{
    (void)ctx;
    return strcmp(address, "10.1.1.1") == 0 ? now_ms - elected_ms : 0;
}

static void build_cluster(uint64_t replicas)
{
    store_tx_raise(r.core.f.tx, LEVEL_NEWEST);
    core_rig_add(&r.core, fixture_cluster(&r.core.f, "cluster"));
    for (size_t i = 0; i < host_count; i++) {
        hosts[i] = (struct host){ .arrives_ms = prng_below(&dice, i == 0 ? USUAL_MS : 2 * WAIT_MS),
                                  .booted = prng_below(&dice, 8) != 0 };
        (void)snprintf(hosts[i].id, sizeof(hosts[i].id), "n%u", (unsigned)(i % HOSTS_MAX));
        if (i > 0 && prng_below(&dice, 5) == 0)
            hosts[i].arrives_ms = UINT64_MAX;
        dispatcher_rig_node(&r, hosts[i].id, (unsigned)i + 1);
        (void)dispatcher_rig_agent(&r, hosts[i].id);
    }
    core_rig_add(&r.core, fixture_service(&r.core.f, "web", "web", replicas));
    step();
    for (const ProtobufCMessage *t = store_first(r.core.f.s, SKEP__KIND__KIND_TASK); t != NULL;) {
        const char *id = fixture_str(&r.core.f, object_id(t));

        dispatcher_rig_task_state(&r, id, SKEP__TASK_STATE__TASK_RUNNING);
        t = store_after(r.core.f.s, SKEP__KIND__KIND_TASK, id);
    }
    for (size_t i = 0; i < host_count; i++) {
        hosts[i].task_count = wanted_on(&hosts[i]);
        require(hosts[i].task_count > 0, "it gets no task", &hosts[i]);
        r.agents[i].silent = true;
    }
}

static void boot(void)
{
    uint64_t replicas = host_count * (1 + prng_below(&dice, 3)), placed = 0;
    uint64_t joins_ms = prng_below(&dice, 8 * WAIT_MS / STEP_MS) * STEP_MS;

    build_cluster(replicas);
    elect();
    if (prng_below(&dice, 2) == 0)
        r.core.host_silent_ms = silent_since_election;
    for (uint64_t ms = 0; ms < END_MS; ms += STEP_MS) {
        for (size_t i = 0; i < host_count; i++) {
            if (!hosts[i].connected && ms >= hosts[i].arrives_ms)
                connect_host(&hosts[i]);
        }
        if (ms == joins_ms)
            join_new_host();
        step();
        for (size_t i = 0; i < host_count; i++)
            check(&hosts[i]);
    }
    for (size_t i = 0; i < host_count; i++)
        placed += hosts[i].connected ? wanted_on(&hosts[i]) : 0;
    placed += wanted_on(&(struct host){ .id = "new" });
    require(placed == replicas, "BW4: replicas are missing", &hosts[0]);
}

static void begin(void)
{
    prng_init(&dice, (uint64_t)seed);
    host_count = 2 + prng_below(&dice, HOSTS_MAX - 1);
    dispatcher_rig_init(&r);
    cores[0] = orchestrator_new();
    cores[1] = scheduler_new();
    cores[2] = r.d;
    r.core.ops = &all_ops;
    elect();
}

static void end(void)
{
    orchestrator_free(cores[0]);
    scheduler_free(cores[1]);
    dispatcher_rig_deinit(&r);
}

TEST(hosts_are_awaited_but_not_for_ever)
{
    for (seed = 1; seed <= SEEDS; seed++) {
        begin();
        boot();
        end();
    }
}

/* ---- engines that are later than their agents ---- */

enum {
    GONE_MS = 30 * 1000,    /* until an agent says that no engine listens */
    DESCRIBE_MS = 2 * 1000, /* from the engine's start until the agent has described it */
};

static struct dispatcher_call call_of(struct host *h, struct core_env *ret_env)
{
    *ret_env = (struct core_env){ .store = r.core.f.s,
                                  .now_ms = r.core.now_ms,
                                  .wall_ns = r.core.f.wall_ns,
                                  .prng = &r.core.f.prng };
    return (struct dispatcher_call){
        .env = ret_env, .node_id = h->id, .address = "10.1.1.1", .arena = &r.core.f.arena, .call = h
    };
}

/* Opens a session if the host has none, and otherwise sends a heartbeat with its description. */
static void describe(struct host *h, uint64_t ms)
{
    struct net_agent *agent = &r.agents[h - hosts];
    struct core_env env;
    const struct dispatcher_call c = call_of(h, &env);
    Skep__NodeDescription d = *store_node(r.core.f.s, h->id)->description;
    Skep__EngineDescription engine = SKEP__ENGINE_DESCRIPTION__INIT;
    Skep__SessionRequest open = SKEP__SESSION_REQUEST__INIT;
    Skep__HeartbeatRequest beat = SKEP__HEARTBEAT_REQUEST__INIT;
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;
    Skep__SessionResponse answer;
    uint32_t beat_ms = 0;
    bool described = ms >= h->engine_ms + DESCRIBE_MS;

    d.agent_version = (char *)"0.4.0";
    d.engine = described ? &engine : NULL;
    d.degraded = (char *)(described ? "" : "engine not reached yet");
    d.engine_down = !h->hangs && ms < h->engine_ms && ms >= h->arrives_ms + GONE_MS;
    open.description = beat.description = &d;
    open.booted = h->booted;
    health.tasks_checked = true;
    beat.health = &health;
    beat.session_id = agent->session;
    if (h->connected) {
        ck_assert_int_eq(dispatcher_beat(r.d, &c, &beat, &beat_ms, NULL), 0);
        return;
    }
    ck_assert_int_eq(dispatcher_open(r.d, &c, &open, &answer, NULL), 0);
    (void)snprintf(agent->session, sizeof(agent->session), "%s", answer.session_id);
    h->connected = true;
    h->booted = false; /* an agent says so only in its first session */
}

/* Reports that the tasks which ran before the power cut have ended. */
static void report_ends(struct host *h)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct core_env env;
    const struct dispatcher_call c = call_of(h, &env);
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    struct store_iter it;

    status.state = SKEP__TASK_STATE__TASK_FAILED;
    status.evicted = true;
    req.session_id = r.agents[h - hosts].session;
    req.updates = arena_array(&a, h->task_count, sizeof(Skep__TaskStatusUpdate *));
    for (const Skep__Task *t = store_node_tasks(r.core.f.s, h->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->state != SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        Skep__TaskStatusUpdate *u = MESSAGE_NEW(&a, task_status_update);

        u->task_id = t->id;
        u->status = &status;
        req.updates[req.n_updates++] = u;
    }
    h->reported = dispatcher_report(r.d, &c, &req, NULL) == 0;
}

static void run_hosts(uint64_t from_ms, uint64_t until_ms)
{
    for (uint64_t ms = from_ms; ms < until_ms; ms += STEP_MS) {
        for (struct host *h = hosts; h < hosts + host_count; h++) {
            if (ms >= h->arrives_ms)
                describe(h, ms);
            if (h->connected && ms >= h->engine_ms && !h->reported)
                report_ends(h);
        }
        step();
    }
}

/* Cuts the power. All hosts and engines will start in time, in a random order. */
static void cut_power(void)
{
    begin();
    build_cluster(host_count * (1 + prng_below(&dice, 3)));
    for (struct host *h = hosts; h < hosts + host_count; h++) {
        h->booted = true;
        h->arrives_ms =
            prng_below(&dice, prng_below(&dice, 2) == 0 ? PERIOD_MS : WAIT_MS - SLACK_MS);
        h->engine_ms = prng_below(&dice, WAIT_MS - SLACK_MS);
        h->hangs = prng_below(&dice, 2) == 0;
    }
    elect();
}

static void change_leader(void)
{
    elect();
    for (struct host *h = hosts; h < hosts + host_count; h++)
        h->connected = false;
}

TEST(each_host_gets_its_tasks_back_in_any_order)
{
    for (seed = 1; seed <= SEEDS; seed++) {
        cut_power();
        run_hosts(0, 2 * WAIT_MS);
        for (const struct host *h = hosts; h < hosts + host_count; h++) {
            require(h->reported, "its report is never accepted", h);
            require(wanted_on(h) == h->task_count, "it has not got its tasks back", h);
        }
        end();
    }
}

TEST(a_new_leader_awaits_an_engine_too)
{
    for (seed = 1; seed <= SEEDS / 10; seed++) {
        cut_power();
        for (struct host *h = hosts; h < hosts + host_count; h++) {
            h->arrives_ms = h == hosts ? 0 : USUAL_MS;
            h->engine_ms = h->arrives_ms + GONE_MS - SLACK_MS;
        }
        run_hosts(0, USUAL_MS + PERIOD_MS);
        change_leader();
        run_hosts(USUAL_MS + PERIOD_MS, 2 * WAIT_MS);
        for (const struct host *h = hosts; h < hosts + host_count; h++)
            require(wanted_on(h) == h->task_count, "it has not got its tasks back", h);
        end();
    }
}

TEST(a_host_whose_engine_never_starts_loses_its_tasks)
{
    for (seed = 1; seed <= SEEDS / 10; seed++) {
        cut_power();
        hosts[0].engine_ms = 2 * END_MS;
        run_hosts(0, END_MS);
        require(node_is_down(store_node(r.core.f.s, hosts[0].id)), "it is not Down", &hosts[0]);
        size_t replicas = 0, placed = 0;

        for (const struct host *h = hosts; h < hosts + host_count; h++) {
            replicas += h->task_count;
            placed += h == hosts ? 0 : wanted_on(h);
        }
        require(placed == replicas, "its tasks are not replaced", &hosts[0]);
        end();
    }
}

TEST(an_engine_that_hangs_while_only_the_agent_restarts_keeps_its_tasks)
{
    seed = 1;
    cut_power();
    for (struct host *h = hosts; h < hosts + host_count; h++) {
        h->booted = false;
        h->hangs = true;
        h->arrives_ms = 0;
        h->engine_ms = 2 * END_MS;
    }
    run_hosts(0, END_MS);
    require(node_is_ready(store_node(r.core.f.s, hosts[0].id)), "it is not Ready", &hosts[0]);
    report_ends(&hosts[0]);
    require(hosts[0].reported, "its reports are refused for ever", &hosts[0]);
    end();
}

/* Boots all hosts before the leader misses them. Only the first one's engine is late: it hangs. */
static const struct host *boot_quickly(uint64_t engine_ms)
{
    seed = 1;
    cut_power();
    for (struct host *h = hosts; h < hosts + host_count; h++) {
        h->hangs = true;
        h->arrives_ms = 0;
        h->engine_ms = h == hosts ? engine_ms : 0;
    }
    run_hosts(0, PERIOD_MS);
    return hosts;
}

TEST(a_booted_host_is_not_ready_without_its_engine_under_any_leader)
{
    const struct host *h = boot_quickly(2 * END_MS);

    require(node_is_disconnected(store_node(r.core.f.s, h->id)), "it is not Disconnected", h);
    change_leader();
    run_hosts(PERIOD_MS, END_MS);
    require(node_is_down(store_node(r.core.f.s, h->id)), "it is not Down", h);
    end();
}

TEST(an_engine_that_hangs_is_never_said_to_be_absent)
{
    const struct host *h = boot_quickly(2 * END_MS);

    for (uint64_t ms = PERIOD_MS; !node_is_down(store_node(r.core.f.s, h->id)); ms += STEP_MS) {
        require(ms < END_MS, "it is not Down", h);
        run_hosts(ms, ms + STEP_MS);
    }
    ck_assert_int_eq(node_reason(store_node(r.core.f.s, h->id)), REASON(AWAITS_ENGINE));
    end();
}

TEST(a_boot_counts_no_more_once_the_node_is_ready)
{
    const struct host *h = boot_quickly(END_MS);

    run_hosts(PERIOD_MS, END_MS + DESCRIBE_MS + STEP_MS);
    require(node_is_ready(store_node(r.core.f.s, h->id)), "it is not Ready", h);
    hosts[0].connected = false; /* only its agent restarts */
    hosts[0].engine_ms = 3 * END_MS;
    run_hosts(END_MS + DESCRIBE_MS + STEP_MS, 2 * END_MS);
    require(node_is_ready(store_node(r.core.f.s, h->id)), "it has not stayed Ready", h);
    end();
}

static bool counts_as_checked(const struct host *h)
{
    Skep__ClusterHealthResponse all = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;

    dispatcher_health(r.d, &r.core.f.arena, &all);
    ck_assert_str_eq(all.nodes[0]->node_id, h->id);
    return all.nodes[0]->tasks_checked;
}

/* In the second case no report comes, as if only the agent's run directory had been emptied. */
TEST_LOOP(a_booted_host_has_not_checked_its_tasks_before_it_reports_their_ends, 0, 2)
{
    const struct host *h = boot_quickly(WAIT_MS / 2);

    hosts[0].reported = true;
    run_hosts(PERIOD_MS, WAIT_MS / 2 + PERIOD_MS);
    require(node_is_ready(store_node(r.core.f.s, h->id)), "it is not Ready", h);
    require(!counts_as_checked(h), "its dead tasks count as checked", h);
    hosts[0].reported = _i == 1;
    run_hosts(WAIT_MS / 2 + PERIOD_MS, _i == 0 ? WAIT_MS / 2 + 2 * PERIOD_MS : WAIT_MS);
    require(counts_as_checked(h), "its tasks stay unchecked", h);
    end();
}

TEST(dead_tasks_do_not_count_as_checked_when_the_clock_has_fallen_behind)
{
    seed = 1;
    cut_power();
    r.core.f.wall_ns -= (int64_t)3600 * 1000000000;
    for (struct host *h = hosts; h < hosts + host_count; h++) {
        h->hangs = true;
        h->arrives_ms = 0;
        h->engine_ms = h == hosts ? WAIT_MS / 2 : 0;
    }
    run_hosts(0, PERIOD_MS);
    hosts[0].reported = true; /* so it never does */
    run_hosts(PERIOD_MS, WAIT_MS / 2 + PERIOD_MS);
    require(node_is_ready(store_node(r.core.f.s, hosts->id)), "it is not Ready", hosts);
    require(!counts_as_checked(hosts), "its dead tasks count as checked", hosts);
    end();
}
