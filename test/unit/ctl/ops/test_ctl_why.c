/* Checks the verdict of `service why` for each cause. */
#include <stdlib.h>
#include <string.h>

#include "common/json_member.h"
#include "common/text.h"
#include "ctl/ops/why_internal.h"
#include "test/lib/spec_text.h"
#include "test/lib/fixture.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/situations.h"
#include "test/lib/unit.h"

#define S(name) SKEP__TASK_STATE__TASK_##name

enum { OBJECTS_MAX = 5000 };

static struct fixture fx;
static struct why_facts facts;
static struct why_report report;
static Skep__Service *web;
static Skep__Node *w1;
static Skep__Task *task;

static Skep__Object *append(struct objects *list, Skep__Object__ObjectCase which)
{
    Skep__Object *o = ARENA_NEW(&fx.arena, Skep__Object);

    if (list->count == 0)
        list->items = arena_array(&fx.arena, OBJECTS_MAX, sizeof(Skep__Object *));
    skep__object__init(o);
    o->object_case = which;
    list->items[list->count++] = o;
    return o;
}

static Skep__Node *add_node(const char *name)
{
    Skep__Node *n = fixture_node(&fx, name, name);

    n->description->network = ARENA_NEW(&fx.arena, Skep__NodeNetwork);
    skep__node_network__init(n->description->network);
    append(&facts.nodes, SKEP__OBJECT__OBJECT_NODE)->node = n;
    return n;
}

static Skep__Task *add_task(uint64_t slot, Skep__TaskState state, const char *error)
{
    Skep__Task *t =
        fixture_task(&fx, arena_printf(&fx.arena, "t%zu", facts.tasks.count), "web", slot);

    t->node_id = fixture_str(&fx, state >= S(ASSIGNED) ? "w1" : "");
    t->spec_version = web->meta->spec_version;
    t->attempt = facts.tasks.count + 1;
    t->status->state = state;
    t->status->error = fixture_str(&fx, error);
    if (state > S(RUNNING))
        t->desired_state = S(SHUTDOWN);
    append(&facts.tasks, SKEP__OBJECT__OBJECT_TASK)->task = t;
    return t;
}

static void setup(void)
{
    fixture_init(&fx, 1);
    web = fixture_service(&fx, "web", "web", 1);
    web->meta = ARENA_NEW(&fx.arena, Skep__Meta);
    web->spec->task->restart = ARENA_NEW(&fx.arena, Skep__RestartPolicy);
    skep__restart_policy__init(web->spec->task->restart);
    web->spec->task->restart->delay = 5 * TEXT_NS_PER_S;
    facts = (struct why_facts){ .service = web, .now_ns = 1000 * TEXT_NS_PER_S };
    report = (struct why_report){ 0 };
    w1 = add_node("w1");
}

static void teardown(void)
{
    json_decref(report.answer);
    json_decref(report.reached);
    fixture_deinit(&fx);
}

/* Checks the status, and that the answer has the text. Returns the answer's size. */
static size_t expect(const char *status, const char *text)
{
    json_t *answer = why_judge(&fx.arena, &facts);
    char *dump = json_dumps(answer, JSON_COMPACT);
    size_t size = strlen(dump);

    ck_assert_msg(strcmp(json_string_value(json_object_get(answer, "Status")), status) == 0 &&
                      strstr(dump, text) != NULL,
                  "wanted %s and '%s' in %.1500s", status, text, dump);
    free(dump);
    json_decref(answer);
    return size;
}

static const struct {
    Skep__TaskState state;
    const char *error, *status, *text;
} states[] = {
    { S(RUNNING), "", "ok", "web works: 1 task runs" },
    { S(NEW), "no free address in 10.0.0.0/30", "failed", "without an address: no free address" },
    { S(PENDING), "", "waiting", "not placed: the scheduler has not" },
    { S(PENDING), "no suitable node (x)", "failed", "not placed: no suitable node (x)" },
    { S(PENDING), "volume v is on w2, which is down", "failed", "without a volume: volume v" },
    { S(PENDING), "volume v is being moved from w2", "waiting", "without a volume" },
    { S(PENDING), "waiting for service db to start", "waiting", "held back: waiting for service" },
    { S(PENDING), "waiting for service db to start, but db has failed", "failed", "held back" },
    { S(PREPARING), "", "waiting", "not pulled: the node pulls" },
    { S(REJECTED), "No such image: x", "failed", "not pulled: No such image: x" },
    { S(REJECTED), "bind source path does not exist", "failed", "not running: bind source" },
    { S(STARTING), "", "waiting", "the container is being started" },
    { S(FAILED), "dockerexec: unhealthy container", "failed", "not healthy: dockerexec" },
    { S(FAILED), "exit\x1b[2J\xff", "failed",
      "exit\\\\x1b[2J\\\\xff; the restart policy allows no" },
    { S(COMPLETE), "", "failed", "not running: the program exited with status 0" },
};

FIXTURE(setup, teardown);

TEST_LOOP(each_state_has_a_verdict, 0, ARRAY_LEN(states))
{
    (void)add_task(1, states[_i].state, states[_i].error);
    expect(states[_i].status, states[_i].text);
}

TEST(a_closed_port_is_called_not_ready_once)
{
    static uint32_t port = 8000;

    task = add_task(1, S(STARTING), "not ready: nothing listens");
    task->status->reason = REASON(NOT_READY);
    task->status->closed_ports = &port;
    task->status->n_closed_ports = 1;
    expect("waiting", "its task is not ready: nothing listens");
}

TEST(health_readiness_and_a_lost_node)
{
    task = add_task(1, S(STARTING), "");
    task->status->container = ARENA_NEW(&fx.arena, Skep__ContainerStatus);
    task->status->container->pid = 7;
    expect("waiting", "not healthy: the health check has not passed yet");
    task->status->state = S(RUNNING);
    task->status->unready = true;
    task->status->ready_failure = fixture_str(&fx, "HTTP status 503");
    expect("failed", "not ready: the readiness check fails: HTTP status 503");
    w1->status->state = SKEP__NODE_STATE__NODE_DOWN;
    expect("failed", "web.1 on w1: the node has no contact");
    expect("failed", "its task is without a working node: the node has no contact");
}

TEST(a_node_without_an_engine_runs_no_task)
{
    (void)add_task(1, S(RUNNING), "");
    w1->status->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    w1->status->reason = REASON(AWAITS_ENGINE);
    expect("failed", "web.1 on w1: the node's Docker engine has not answered yet");
    w1->status->state = SKEP__NODE_STATE__NODE_DOWN;
    w1->status->reason = REASON(ENGINE_DOWN);
    expect("failed", "web.1 on w1: no Docker engine runs on the node");
}

TEST(a_restart_shows_the_failure_before_it)
{
    Skep__Task *old = add_task(1, S(FAILED), "task: non-zero exit (3)");

    task = add_task(1, S(READY), "");
    task->desired_state = S(READY);
    task->cause = SKEP__TASK_CAUSE__CAUSE_RESTARTED;
    task->restarts = task->failures = 3;
    expect("failed", "non-zero exit (3); restart 3 waits for its delay");
    task->desired_state = task->status->state = S(RUNNING);
    task->running_at = facts.now_ns;
    expect("failed", "non-zero exit (3); restart 3 is under way");
    facts.now_ns += 100 * TEXT_NS_PER_S;
    expect("ok", "\"LastFailure\":{\"TaskID\":\"t0\"");
    facts.task = old;
    expect("failed", "web.1 on w1 does not work: it is not running: task: non-zero exit (3)");
}

TEST_LOOP(the_command_agrees_with_every_situation, 0, situation_count)
{
    static const int statuses[] = {
        [HEALTH_STOPPED] = 2, [HEALTH_OK] = 0, [HEALTH_PENDING] = 3, [HEALTH_FAULTY] = 2
    };
    const struct situation *s = &situations[_i];
    struct fake k = { 0 };
    const struct situation_objects *o = situation_build(&k.arena, s);
    const struct verdict v = situation_verdict(&k.arena, o);

    for (size_t i = 0; i < o->count; i++)
        k.objects[k.object_count++] = o->all[i];
    struct result r =
        fake_run(&k, (const char *[]){ "service", "why", "--format=json", "web", NULL });
    json_t *answer = json_loads(r.out, 0, NULL);

    ck_assert_msg(r.status == statuses[verdict_health(s->expected.state)], "%s: %s%s", s->name,
                  r.out, r.err);
    ck_assert_str_eq(json_member_text(answer, "State"), verdict_state_name(s->expected.state));
    ck_assert_int_eq(json_integer_value(json_object_get(answer, "Running")), s->expected.running);
    if (verdict_health(v.state) == HEALTH_FAULTY) {
        const char *cause =
            v.cause.reason == REASON(NOT_READY) ? "connection refused" : v.cause.text;

        ck_assert_msg(strstr(r.out, cause) != NULL, "%s: no '%s' in %s", s->name, cause, r.out);
    }
    json_decref(answer);
    result_free(&r);
    fake_deinit(&k);
}

TEST(a_restart_that_is_stuck_shows_its_own_error)
{
    (void)add_task(1, S(FAILED), "task: non-zero exit (3)");
    add_task(1, S(PREPARING), "secret pw has not arrived")->cause =
        SKEP__TASK_CAUSE__CAUSE_RESTARTED;
    expect("failed", "not running: secret pw has not arrived; the task before it ended: task: non");
}

TEST(the_leaders_problems_of_the_service_are_shown)
{
    Skep__ProblemListResponse list = SKEP__PROBLEM_LIST_RESPONSE__INIT;

    (void)add_task(1, S(RUNNING), "");
    size_t size = expect("ok", "web works");

    facts.problems = &list;
    spec_set_all(&list.base, &fx.arena, "open[0].id=db open[0].name=web open[0].summary=crashed");
    ck_assert_uint_eq(expect("ok", "web works"), size);
    list.open[0]->id = web->id;
    expect("ok", "web crashed");
    expect("ok", "web works: 1 task runs\""); /* a notice is no fault */
    spec_set_all(&list.base, &fx.arena, "open[0].kind=service open[0].severity=WARNING");
    expect("ok", "web works: 1 task runs, but service web crashed");
    list.open[0]->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
    /* A problem may outlast its cause, and the checks have seen the present. */
    expect("ok", "web may have a problem: 1 task runs, but service web crashed");
    list.n_open = 0;
    list.frozen = true;
    expect("waiting", "state is frozen");
}

TEST(the_service_as_a_whole)
{
    Skep__UpdateStatus update = SKEP__UPDATE_STATUS__INIT;

    expect("waiting", "only 0 of 1 task");
    (void)add_task(1, S(RUNNING), "");
    web->update_status = &update;
    update.state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    update.message = fixture_str(&fx, "update paused due to failure");
    expect("failed", "web has a problem: update paused due to failure");
    expect("failed", "\"Details\":[]}],"); /* only the leader advises */
    update.awaits_promotion = true;
    expect("waiting", "ctl service promote web");
    web->update_status = NULL;
    web->spec->replicated->replicas = 0;
    expect("stopped", "scaled to 0");
    web->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    expect("stopped", "ctl service start web");
}

static Skep__ProblemListResponse *leader_lists(const char *fields)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    spec_set_all(&list->base, &fx.arena, fields);
    facts.problems = list;
    return list;
}

TEST(no_start_is_advised_without_a_word_of_a_restore)
{
    web->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    (void)leader_lists("open[0].code=restore-running");
    expect("stopped", "a restore may hold it");
}

TEST(the_one_command_is_the_leaders)
{
    Skep__ProblemListResponse *list = leader_lists(
        "open[0].id=w1 open[0].code=node-unfit open[0].command=inspect open[1].id=web");

    (void)add_task(1, S(RUNNING), "");
    list->open[1]->command = (char *)"ctl why web";
    list->open[1]->detail = (char *)"It is slow. See 'ctl why web'.";
    expect("ok", "[\"It is slow.\"]");
    expect("ok", "\"Command\":\"inspect\"");
    list->open[1]->command = (char *)"logs";
    expect("ok", "\"Command\":\"logs\"");
    spec_set_all(&list->base, &fx.arena,
                 "open[0].command=drain open[0].remedy.method=METHOD_NODE_UPDATE");
    expect("ok", "\"Command\":\"drain\"");
    spec_set_all(&list->base, &fx.arena,
                 "open[1].command=back open[1].remedy.method=METHOD_NODE_UPDATE");
    expect("ok", "\"Command\":\"back\"");
}

TEST(a_faulty_service_gets_no_command_of_a_host_and_keeps_its_own)
{
    Skep__ProblemListResponse *list = leader_lists(
        "open[0].kind=node open[0].id=w1 open[0].code=node-unfit open[0].command=drain "
        "open[0].remedy.method=METHOD_NODE_UPDATE open[1].id=web open[1].severity=WARNING");

    (void)add_task(1, S(RUNNING), "");
    (void)add_task(2, S(PENDING), "waiting for service db to start, but db has failed");
    web->spec->replicated->replicas = 2;
    list->open[1]->command = (char *)"ctl why web";
    expect("failed", "\"Command\":\"\"");
    spec_set_all(&list->base, &fx.arena,
                 "open[0].kind=service open[0].id=db open[0].name=db open[0].command=back");
    expect("failed", "\"Command\":\"back\"");
    list->open[1]->command = (char *)"logs";
    expect("failed", "\"Command\":\"logs\"");
}

TEST(the_problem_of_an_awaited_service_is_shown)
{
    (void)add_task(1, S(PENDING), "waiting for service db to start, but db has failed");
    (void)leader_lists(
        "open[0].kind=service open[0].name=db open[0].summary=crashes open[0].command=logs");
    expect("failed", "\"Dependencies\",\"Status\":\"note\",\"Text\":\"service db crashes");
    expect("failed", "\"Command\":\"logs\"");
}

TEST(the_headline_names_a_rollback)
{
    (void)add_task(1, S(RUNNING), "");
    spec_set_all(&web->base, &fx.arena, "update_status.state=ROLLBACK_COMPLETED");
    expect("ok", "web works: 1 task runs, but its last update was rolled back");
}

TEST(a_global_service_waits_for_a_suitable_node)
{
    Skep__PlacementExplainResponse placement = SKEP__PLACEMENT_EXPLAIN_RESPONSE__INIT;

    web->spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    spec_set_all(&placement.base, &fx.arena, "losses[0].reason=drained");
    facts.placement = &placement;
    expect("waiting", "web is waiting: no node is suitable: drained");
}

TEST(jobs_and_schedules)
{
    Skep__ReplicatedJobMode job = SKEP__REPLICATED_JOB_MODE__INIT;
    Skep__Schedule schedule = SKEP__SCHEDULE__INIT;
    Skep__ScheduleStatus status = SKEP__SCHEDULE_STATUS__INIT;
    Skep__ScheduleRun run = SKEP__SCHEDULE_RUN__INIT, *runs[] = { &run };

    web->spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;
    web->spec->replicated_job = &job;
    job.total_completions = 1;
    add_task(0, S(COMPLETE), "")->desired_state = S(COMPLETE);
    expect("ok", "1 task completed");
    web->spec->schedule = &schedule;
    web->schedule_status = &status;
    status.next_at = facts.now_ns;
    expect("ok", "it waits for its next run");
    status.runs = runs;
    status.n_runs = 1;
    run.state = SKEP__SCHEDULE_RUN__STATE__FAILED;
    expect("failed", "the last run failed");
}

static void publish(void)
{
    Skep__PortConfig *p = ARENA_NEW(&fx.arena, Skep__PortConfig);

    skep__port_config__init(p);
    p->published_port = 8080;
    web->endpoint = ARENA_NEW(&fx.arena, Skep__Endpoint);
    skep__endpoint__init(web->endpoint);
    web->endpoint->ports = arena_dup(&fx.arena, &p, sizeof(Skep__PortConfig *));
    web->endpoint->n_ports = 1;
}

static void close_port(Skep__Node *n)
{
    Skep__ClosedPorts *c = ARENA_NEW(&fx.arena, Skep__ClosedPorts);

    c->service_id = web->id;
    c->reason = fixture_str(&fx, "port 8080/tcp is in use on this host");
    n->description->network->closed_ports = arena_dup(&fx.arena, &c, sizeof(Skep__ClosedPorts *));
    n->description->network->n_closed_ports = 1;
}

static void agent_says(const char *text)
{
    json_decref(report.answer);
    report = (struct why_report){ .node = w1, .answer = json_loads(text, 0, NULL) };
    report.error = report.answer == NULL ? "the agent did not answer" : NULL;
    facts.reports = &report;
    facts.report_count = 1;
}

TEST(ports)
{
    Skep__Node *w2 = add_node("w2");

    publish();
    (void)add_task(1, S(RUNNING), "");
    agent_says("");
    expect("ok", "w1: the agent did not answer");
    report.timed_out = true;
    expect("waiting", "web is waiting: w1: the agent did not answer");
    agent_says("{\"Tasks\":[{\"ID\":\"t0\",\"Closed\":[\"80/tcp\"],\"Open\":[\"81/tcp\"]}]}");
    expect("failed", "nothing listens on the target port 80/tcp; the task listens on 81/tcp");
    agent_says("{\"Tasks\":[{\"ID\":\"t0\",\"Loopback\":[7]},3],\"Known\":4,\"Silent\":[]}");
    expect("failed", "only at localhost");
    agent_says("{\"Known\":true,\"Up\":0}");
    expect("failed", "w1: the node knows no running task");
    agent_says("{\"Known\":true,\"Up\":1,\"Silent\":{\"w2\":true}}");
    expect("failed", "w1: w2 does not answer over the overlay network");
    agent_says("{\"Known\":true,\"Up\":1}");
    expect("ok", "8080 is published on 2 nodes");
    close_port(w2);
    expect("failed", "w2: port 8080/tcp is in use on this host");
    w2->status->state = SKEP__NODE_STATE__NODE_DOWN;
    expect("ok", "not on w2: down");
}

TEST(a_host_matters_if_it_has_the_tasks_or_takes_the_visitors)
{
    Skep__ProblemListResponse *list =
        leader_lists("open[0].kind=node open[0].id=w2 open[0].name=w2 open[0].code=node-impaired "
                     "open[0].severity=WARNING open[0].summary=limps open[0].detail=nftables");

    (void)add_node("w2");
    (void)add_task(1, S(RUNNING), "");
    expect("ok", "web works: 1 task runs\"");
    publish();
    expect("ok", "1 task runs, but node w2 limps");
    web->endpoint->ports[0]->publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
    expect("ok", "web works: 1 task runs\"");
    spec_set_all(&list->base, &fx.arena, "open[0].id=w1 open[0].name=w1");
    expect("ok", "[\"nftables\"]");
    spec_set_all(&list->base, &fx.arena, "open[0].code=node-unfit open[0].severity=CRITICAL");
    expect("ok", "web may have a problem: 1 task runs, but node w1 limps");
    spec_set(&list->base, &fx.arena, "open[0].code=path-failing");
    expect("ok", "web works: 1 task runs\""); /* it is in no network */
}

TEST(a_deployer_learns_of_a_hosts_fault_from_its_record)
{
    Skep__Node *w2 = add_node("w2");

    (void)add_task(1, S(RUNNING), "");
    spec_set(&w2->base, &fx.arena, "fitness.reason=nftables");
    w2->fitness->fault = HOST_CHECK(ENGINE);
    expect("ok", "web works: 1 task runs\"");
    publish();
    expect("ok", "1 task runs, but node w2 has a fault: nftables");
    (void)leader_lists("services=1");
    expect("ok", "1 task runs, but node w2 has a fault: nftables");
    w2->fitness->recovering = true;
    expect("ok", "web works: 1 task runs\"");
    spec_set(&w1->base, &fx.arena, "description.degraded=ipvs");
    expect("ok", "1 task runs, but node w1 has a fault: ipvs");
}

static void join_network(void)
{
    static Skep__Annotations name = SKEP__ANNOTATIONS__INIT;
    static Skep__Driver driver = SKEP__DRIVER__INIT;
    static Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;
    static Skep__Network network = SKEP__NETWORK__INIT;
    static Skep__NetworkAttachmentConfig config = SKEP__NETWORK_ATTACHMENT_CONFIG__INIT;
    static Skep__NetworkAttachmentConfig *configs[] = { &config };

    name.name = config.target = network.id = fixture_str(&fx, "back");
    driver.name = fixture_str(&fx, "overlay");
    spec.annotations = &name;
    spec.driver = &driver;
    network.spec = &spec;
    append(&facts.networks, SKEP__OBJECT__OBJECT_NETWORK)->network = &network;
    web->spec->task->networks = configs;
    web->spec->task->n_networks = 1;
}

TEST(an_unpublished_socket_at_localhost_is_named)
{
    (void)add_task(1, S(RUNNING), "");
    agent_says("{\"Tasks\":[{\"ID\":\"t0\",\"Local\":[\"80/tcp\"]}]}");
    expect("ok", "80/tcp, only at localhost");
    join_network();
    expect("ok", "runs, but other services cannot connect: it listens on 80/tcp only at localhost");
    agent_says("{\"Tasks\":[{\"ID\":\"t0\",\"Local\":[\"80/tcp\"],\"Open\":[\"81/tcp\"]}]}");
    expect("ok", "81/tcp");
}

#define IN_TASK "\"Network\":\"back\",\"From\":\"web\",\"Address\":\"10.0.1.2\",\"Port\":80"
static const struct {
    const char *kind, *members;
    int tried, failed;
    const char *status, *text;
} results[] = {
    { "name", IN_TASK, 1, 0, "ok", "web resolves in network back on 1 node" },
    { "name", IN_TASK, 1, 1, "failed",
      "problem: w1: a query to the name server of network back from a task of web failed: x" },
    { "name", IN_TASK, 0, 0, "ok", "\"NotChecked\":[\"w1: the name server of network back: x" },
    { "address", IN_TASK, 3, 0, "ok", "tasks on 1 node connect to 10.0.1.2:80 in network back" },
    { "address", IN_TASK, 3, 3, "failed", "w1: a connection to 10.0.1.2:80 in network back from" },
    { "address", IN_TASK, 3, 1, "failed", "w1: one of several connections to 10.0.1.2:80" },
    { "port", "\"Port\":8080", 1, 0, "ok", "published on 1 node; connections succeed on 1" },
    { "port", "\"Port\":8080", 1, 1, "failed", "w1: a connection to port 8080 failed: x" },
    { "port", "\"Port\":[],\"From\":1", 1, 1, "failed", "a connection to port 0 failed" },
};

TEST_LOOP(queries_and_connections, 0, ARRAY_LEN(results))
{
    publish();
    join_network();
    (void)add_task(1, S(RUNNING), "");
    agent_says("{\"Known\":true,\"Up\":1,\"Tasks\":[{\"ID\":\"t0\"}]}");
    expect("ok", "queries and connections: 'ctl why web' makes them");
    facts.connect = true;
    report.reached = json_loads(
        arena_printf(
            &fx.arena,
            "{\"Results\":[7,{\"Kind\":\"%s\",%s,\"Tried\":%d,\"Failed\":%d,\"Error\":\"x\"}]}",
            results[_i].kind, results[_i].members, results[_i].tried, results[_i].failed),
        0, NULL);
    expect(results[_i].status, results[_i].text);
}

TEST(the_port_to_try_is_one_that_all_tasks_have)
{
    agent_says(
        "{\"Tasks\":[{\"Open\":[\"70/tcp\",\"90/tcp\"]},{\"Open\":[\"71/tcp\",\"90/tcp\"]}]}");
    ck_assert_uint_eq(why_port_to_try(&facts), 90);
    agent_says("{\"Tasks\":[{\"Open\":[\"70/tcp\"]},{\"Open\":[]}]}");
    ck_assert_uint_eq(why_port_to_try(&facts), 0);
    publish();
    web->endpoint->ports[0]->target_port = 80;
    ck_assert_uint_eq(why_port_to_try(&facts), 80);
}

TEST(a_silent_node_without_the_service_changes_no_verdict)
{
    join_network();
    (void)add_task(1, S(RUNNING), "");
    agent_says("");
    report.timed_out = report.bystander = true;
    expect("ok", "w1: the agent did not answer");
}

TEST(a_large_cluster_gets_a_short_answer)
{
    publish();
    for (int i = 1; i < OBJECTS_MAX; i++)
        close_port(add_node(arena_printf(&fx.arena, "n%d", i)));
    objects_index(&fx.arena, &facts.nodes);
    web->spec->replicated->replicas = 1000;
    for (unsigned i = 1; i <= 1000; i++)
        (void)add_task(i, i % 2 ? S(RUNNING) : S(FAILED), arena_printf(&fx.arena, "error %u", i));
    expect("failed", "and 496 tasks for other reasons");
    size_t size = expect("failed", "n1, n2, n3 and 4996 more: port 8080/tcp");

    ck_assert_uint_lt(size, 2500);
}

TEST(a_service_whose_data_is_on_one_host_works_with_a_caveat)
{
    Skep__Object *volume = append(&facts.volumes, SKEP__OBJECT__OBJECT__NOT_SET);

    (void)add_task(1, S(RUNNING), "");
    spec_set_all(&web->spec->base, &fx.arena,
                 "mirror.size_bytes=1 task.container.mounts[0].type=VOLUME "
                 "task.container.mounts[0].source=v");
    spec_set_all(&volume->base, &fx.arena,
                 "volume.spec.annotations.name=v volume.holder.node_id=w1 "
                 "volume.claims[0].service=web");
    (void)leader_lists("open[0].id=v open[0].code=volume-not-mirrored open[0].kind=volume "
                       "open[0].name=v open[0].summary=waits open[0].severity=WARNING");
    volume->volume->id = (char *)"v";
    expect("ok", "but volume v waits");
    spec_set_all(&append(&facts.mirrors, SKEP__OBJECT__OBJECT__NOT_SET)->base, &fx.arena,
                 "mirror.id=m mirror.spec.annotations.name=web");
    (void)leader_lists("open[0].id=m open[0].kind=mirror open[0].name=web "
                       "open[0].summary=overflows open[0].severity=WARNING");
    expect("ok", "but mirror web overflows");
}

TEST(a_task_on_a_lost_node_gets_the_ways_back_to_its_data)
{
    Skep__Object *volume = append(&facts.volumes, SKEP__OBJECT__OBJECT__NOT_SET);

    (void)add_task(1, S(STARTING), "");
    w1->status->state = SKEP__NODE_STATE__NODE_DOWN;
    spec_set_all(&web->spec->base, &fx.arena,
                 "task.container.mounts[0].type=VOLUME task.container.mounts[0].source=v");
    spec_set_all(&volume->base, &fx.arena,
                 "volume.id=v volume.spec.annotations.name=v volume.holder.node_id=w1 "
                 "volume.claims[0].service=web");
    (void)leader_lists("open[0].id=v open[0].code=volume-unavailable open[0].kind=volume "
                       "open[0].name=v open[0].detail=failover open[0].severity=CRITICAL");
    expect("failed", "without a working node");
    expect("failed", "failover");
}

TEST(a_service_behind_a_failing_route_is_not_said_to_work)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    (void)add_task(1, S(RUNNING), "");
    spec_set_all(&list->base, &fx.arena,
                 "open[0].code=requests-failing open[0].id=f open[0].name=front "
                 "open[0].kind=service open[0].summary=fails open[0].severity=CRITICAL "
                 "suspects[0].front_id=f suspects[0].service_id=other");
    facts.problems = list;
    expect("ok", "web works");
    list->suspects[0]->service_id = web->id;
    expect("ok", "web may have a problem: 1 task runs, but service front fails");
    list->suspects[0]->likely = true;
    expect("failed", "web has a problem: service front fails");
}

TEST(a_service_whose_visitors_may_not_arrive_is_not_said_to_work)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    (void)add_task(1, S(RUNNING), "");
    spec_set_all(
        &list->base, &fx.arena,
        "open[0].code=floating-hook-failed open[0].severity=CRITICAL open[0].detail=unpaid");
    facts.problems = list;
    expect("ok", "web works");
    spec_set(&web->spec->base, &fx.arena, "https.routes[0]=a.test:80");
    expect("ok", "may have a problem");
    spec_set(&list->base, &fx.arena, "open[0].code=floating-address-unserved");
    expect("failed", "unpaid");
    list->open[0]->severity = SKEP__PROBLEM__SEVERITY__WARNING;
    expect("ok", "web works");
    list->n_open = 0;
    spec_set_all(&list->base, &fx.arena, "floating[0].node_id=w1 floating[0].hostname=w1");
    expect("ok", "is moving to w1");
}

TEST(a_failing_hook_is_named_beside_the_records_that_wait_for_it)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);
    Skep__RouteListResponse *routes = MESSAGE_NEW(&fx.arena, route_list_response);

    (void)add_task(1, S(RUNNING), "");
    spec_set(&web->spec->base, &fx.arena, "https.routes[0]=a.test:80");
    spec_set_all(&routes->base, &fx.arena, "routes[0].state=READY routes[0].dns=pending");
    routes->routes[0]->service_id = web->id;
    spec_set_all(&list->base, &fx.arena,
                 "open[0].code=floating-hook-failed open[0].severity=CRITICAL "
                 "open[0].kind=cluster open[0].summary=fails open[0].detail=unpaid");
    facts.problems = list;
    facts.routes = routes;
    expect("waiting", ", and the cluster fails");
    list->open[0]->severity = SKEP__PROBLEM__SEVERITY__WARNING;
    expect("waiting", "[\"unpaid\"]");
}

TEST(a_service_is_not_said_to_work_while_most_of_a_few_requests_fail)
{
    Skep__RouteTrafficResponse *list = MESSAGE_NEW(&fx.arena, route_traffic_response);

    (void)add_task(1, S(RUNNING), "");
    spec_set_all(&list->base, &fx.arena, "routes[0].causes[0]=500 routes[0].mostly=true");
    list->routes[0]->summary = (char *)"3 of the last 4 requests failed";
    facts.traffic = list;
    expect("ok", "web may have a problem: 1 task runs, but 3 of the last 4 requests failed");
    list->routes[0]->mostly = false;
    expect("ok", "web works: 1 task runs");
}

TEST(a_published_port_needs_no_proxy_on_the_holder)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    (void)add_task(1, S(RUNNING), "");
    spec_set(&web->base, &fx.arena, "endpoint.ports[0].publish_mode=PUBLISH_INGRESS");
    spec_set_all(&list->base, &fx.arena,
                 "open[0].code=floating-address-unserved open[0].severity=CRITICAL "
                 "floating[0].hostname=w1 floating[0].arrived=true");
    facts.problems = list;
    expect("failed", "Entrance");
    list->open[0]->detail = (char *)"Its holder w1 has no working proxy. Its holder w2 is down.";
    expect("failed", "Entrance");
    list->open[0]->detail = (char *)"Its holder w1 has no working proxy. No other host can";
    expect("ok", "may have a problem"); /* as a leader of 0.6.0 says it */
    list->open[0]->cause = (char *)"other";
    expect("failed", "Entrance");
    spec_set_all(&list->base, &fx.arena, "open[0].cause=no-proxy open[0].detail=reworded");
    expect("ok", "may have a problem");
    spec_set(&web->spec->base, &fx.arena, "https.routes[0]=a.test:80");
    expect("failed", "Entrance");
}

TEST(a_cause_and_its_ways_out_are_given_once)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    (void)add_task(1, S(PENDING), "volume v is on w2, which is down; bring the node back");
    spec_set_all(&list->base, &fx.arena, "open[0].code=replicas-missing open[0].id=web");
    list->open[0]->detail = (char *)"Volume v is on w2, which is down; bring the node back.";
    facts.problems = list;
    expect("failed", "without a volume: volume v is on w2, which is down\"");
    expect("failed", "web.1: volume v is on w2, which is down; bring the node back");
    expect("failed", "\"As above.\"");
}

TEST(a_service_that_may_run_without_its_agent_is_not_called_stopped)
{
    Skep__ProblemListResponse *list = MESSAGE_NEW(&fx.arena, problem_list_response);

    (void)add_task(1, S(FAILED), "oops");
    spec_set_all(&list->base, &fx.arena, "open[0].code=replicas-missing");
    list->open[0]->id = web->id;
    list->open[0]->summary = (char *)"may still run on w1";
    facts.problems = list;
    expect("failed", "web has a problem: it may still run"); /* as a leader of 0.6.0 says it */
    list->open[0]->cause = (char *)"other";
    expect("failed", "web does not work");
    spec_set_all(&list->base, &fx.arena, "open[0].cause=agent-silent open[0].summary=lingers");
    expect("failed", "web has a problem: it lingers");
}
