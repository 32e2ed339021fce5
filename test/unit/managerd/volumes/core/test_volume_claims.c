/* Tests that the scheduler keeps tasks with their volumes, and how the records of volumes follow
 * the agents' inventories and the operators' commands. */
#include <stdlib.h>
#include <string.h>

#include "common/model/level.h"
#include "managerd/model/control.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/validate.h"
#include "managerd/requests/core/requests.h"
#include "managerd/tasks/core/scheduler/volumes.h"
#include "managerd/volumes/core/control_volume.h"
#include "managerd/volumes/core/inventory.h"
#include "test/lib/scheduler_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define S(x) SKEP__TASK_STATE__TASK_##x
#define KIND(x) SKEP__KIND__KIND_##x
#define POLICY(x) SKEP__VOLUME_POLICY__VOLUME_POLICY_##x
#define ck_assert_has(text, part) ck_assert_msg(strstr(text, part) != NULL, "got: %s", text)
#define ON(node)                                                                                   \
    "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=" node
#define FRESH "volume_policy=VOLUME_POLICY_FRESH"

static void set(void *message, const char *edit)
{
    spec_set_all(message, &rig.f.arena, edit);
}

static void add_host(const char *id, const char *hostname, const char *host_id)
{
    Skep__Node *n = fixture_node(&rig.f, id, hostname);

    set(n, "description.engine.version=28 description.feature_level=4");
    n->description->host_id = fixture_str(&rig.f, host_id);
    core_rig_add(&rig, n);
}

static void raise_level(void)
{
    store_tx_raise(rig.f.tx, LEVEL_4);
    core_rig_apply(&rig);
}

static void setup_old(void)
{
    scheduler_rig_setup();
    core_rig_add(&rig, fixture_cluster(&rig.f, "cluster"));
    add_host("n1", "n1", "e1");
    add_host("n2", "n2", "e2");
    add_host("n3", "n3", "e3");
}

static void setup(void)
{
    setup_old();
    raise_level();
}

static void edit(Skep__Kind kind, const char *id, const char *text)
{
    void *object = fixture_edit(&rig.f, kind, id);

    set(object, text);
    core_rig_update(&rig, object);
    (void)core_rig_run(&rig);
}

/* volumes: names with blanks between them. */
static Skep__Service *with_volumes(const char *id, const char *volumes, const char *more)
{
    Skep__Service *s = service(id);
    char *rest = fixture_str(&rig.f, volumes);

    s->waits_by_default = true;
    for (int i = 0; rest != NULL; i++) {
        const char *m = arena_printf(&rig.f.arena, "task.container.mounts[%d]", i);

        set(s->spec, arena_printf(&rig.f.arena, "%s.type=VOLUME %s.target=/%d %s.source=%s", m, m,
                                  i, m, strsep(&rest, " ")));
    }
    set(s->spec, more);
    return s;
}

static void create(const char *id, const char *volumes, const char *more)
{
    Skep__Service *s = with_volumes(id, volumes, more);

    core_rig_add(&rig, s);
    add_tasks(id, 1, (int)s->spec->replicated->replicas);
}

static void start(const char *id, const char *volumes, const char *more)
{
    create(id, volumes, more);
    (void)core_rig_run(&rig);
}

/* Ends a task, and gives its slot another one. */
static void replace(const char *old, const char *id)
{
    const Skep__Task *t = store_task(rig.f.s, old);
    Skep__Task *next = fixture_task(&rig.f, id, t->service_id, t->slot);

    core_rig_delta(&rig, old, S(SHUTDOWN), S(FAILED));
    core_rig_add(&rig, next);
    (void)core_rig_run(&rig);
}

/* Makes n1 the node that spreading would choose last. */
static void load_n1(void)
{
    Skep__Service *s = service("load");

    set(s->spec, ON("n1"));
    core_rig_add(&rig, s);
    add_tasks("load", 1, 5);
    (void)core_rig_run(&rig);
}

static void remove_service(const char *id, const char *task)
{
    core_rig_remove(&rig, KIND(TASK), task);
    core_rig_remove(&rig, KIND(SERVICE), id);
    (void)core_rig_run(&rig);
}

static const Skep__Volume *volume(const char *name, const char *node)
{
    return volume_on_node(rig.f.s, name, node);
}

static size_t volume_count(void)
{
    return store_count(rig.f.s, KIND(VOLUME));
}

static struct core_env env_now(void)
{
    return (struct core_env){ .store = rig.f.s, .wall_ns = rig.f.wall_ns, .prng = &rig.f.prng };
}

/* Sends an inventory; names: "a b=4096 c=nfs". Returns whether the agent is asked for another. */
static bool report_since(const char *node, const char *names, uint64_t since)
{
    Skep__VolumeInventoryRequest req = SKEP__VOLUME_INVENTORY_REQUEST__INIT;
    struct inventory in = { .node_id = node, .request = &req };
    struct core_env env = env_now();

    req.since = since;
    req.volumes = arena_array(&rig.f.arena, strlen(names) + 1, sizeof(Skep__InventoryVolume *));
    for (char *rest = names[0] != '\0' ? fixture_str(&rig.f, names) : NULL; rest != NULL;) {
        Skep__InventoryVolume *v = ARENA_NEW(&rig.f.arena, Skep__InventoryVolume);
        char *size = strsep(&rest, " ");

        skep__inventory_volume__init(v);
        v->name = strsep(&size, "=");
        v->size_bytes = size != NULL ? strtoull(size, NULL, 10) : 0;
        v->remote = size != NULL && strcmp(size, "nfs") == 0;
        req.volumes[req.n_volumes++] = v;
    }
    ck_assert_int_eq(inventory_record(&env, &in, rig.f.tx, &rig.f.e), 0);
    if (store_tx_action_count(rig.f.tx) > 0)
        core_rig_apply(&rig);
    (void)core_rig_run(&rig);
    return in.again;
}

static void report(const char *node, const char *names)
{
    ck_assert(!report_since(node, names, store_version(rig.f.s)));
}

static int command(control_change_fn *change, const ProtobufCMessage *request)
{
    struct core_env core = env_now();
    struct control_env env = { .core = &core, .arena = &rig.f.arena };
    struct control_subject subject = { 0 };
    int rc = change(&env, request, rig.f.tx, &subject, &rig.f.e);

    if (rc == 0)
        core_rig_apply(&rig);
    (void)core_rig_run(&rig);
    return rc;
}

static int release(const char *ref)
{
    Skep__VolumeReleaseRequest req = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    req.ref = fixture_str(&rig.f, ref);
    return command(control_volume_release, &req.base);
}

FIXTURE(setup, scheduler_rig_teardown);

TEST_LOOP(a_restart_goes_back_to_its_volume, 0, 2)
{
    start("db", "data", _i == 0 ? "" : FRESH);
    ck_assert(volume_has_claim(volume("data", "n1"), "db", 1));
    load_n1();
    replace("db-1", "next");
    ck_assert_str_eq(node_of("next"), "n1");
    ck_assert_ptr_null(store_task(rig.f.s, "next")->left_volume);
}

TEST_LOOP(other_mounts_bind_nothing, 0, 6)
{
    static const char *const cases[][2] = {
        { "data", "task.container.mounts[0].volume_driver.name=rexray" },
        { "data", "task.container.mounts[0].volume_driver.options[0].key=type" },
        { "data", "task.container.mounts[0].type=BIND" },
        { "data-{{.Node.Hostname}}", "" },
        { "data-{{.Task.ID}}", "" },
        { "", "" },
    };

    start("db", cases[_i][0], cases[_i][1]);
    ck_assert_str_eq(node_of("db-1"), "n1");
    ck_assert_uint_eq(volume_count(), 0);
}

TEST_LOOP(wait_says_where_the_volume_is, 0, 3)
{
    static const char *const cases[][3] = {
        { "status.state=NODE_DOWN", "on n1, which is down", "status.state=NODE_READY" },
        { "spec.availability=AVAILABILITY_DRAIN", "on n1, which is drained",
          "spec.availability=AVAILABILITY_PAUSE" },
        { "status.state=NODE_DOWN description.disk_full=/", "on n1, which is down",
          "status.state=NODE_READY" },
    };

    start("db", "data", "");
    edit(KIND(NODE), "n1", cases[_i][0]);
    replace("db-1", "next");
    ck_assert_str_eq(node_of("next"), "");
    ck_assert_has(error_of("next"), cases[_i][1]);
    ck_assert_int_eq(strstr(error_of("next"), "ctl volume release data@n1") != NULL,
                     strstr(cases[_i][1], "down") != NULL);
    rig.now_ms += 60000;
    edit(KIND(NODE), "n1", cases[_i][2]);
    ck_assert_str_eq(node_of("next"), "n1");
}

#define BACKUP(host, hour)                                                                         \
    "records[0].item.type=VOLUME records[0].item.name=data records[0].item.hostname=" host         \
    " records[0].succeeded_at=" hour
#define STANDBY                                                                                    \
    "copies[0].role=STANDBY copies[0].host.node_id=n2 copies[0].host.hostname=n2 "                 \
    "copies[0].taken_at=2h"
#define USE_BACKUP(hour)                                                                           \
    ", or run 'ctl backup restore --volume data@n1' to use the backup from " AT(hour)
#define USE_COPY                                                                                   \
    ", or run 'ctl volume failover data@n1' to use the standby copy on n2 from " AT("2")
#define USE_FILE                                                                                   \
    ", or restore the file from " AT(                                                              \
        "4") " with 'ctl backup import --replace --node NODE data FILE'"
#define USE_EITHER                                                                                 \
    ", or restore the backup from " AT("4") ", which 'ctl backup ls' lists unless it is a file"
#define RELEASE ", or run 'ctl volume release data@n1' to start without its data"
#define AT(hour) "1970-01-01T0" hour ":00:00Z"
static const struct {
    const char *repository, *volume, *ways;
} advice_cases[] = {
    { "", "", RELEASE },
    { BACKUP("n1", "0s"), "", RELEASE },
    { BACKUP("n3", "1h"), "", RELEASE },
    { BACKUP("n1", "1h"), "backed_up_at=1h", USE_BACKUP("1") RELEASE },
    { BACKUP("n3", "1h") " records[0].item.service=db records[0].item.slot=1", "",
      USE_BACKUP("1") RELEASE },
    { BACKUP("n1", "1h"), STANDBY, USE_COPY USE_BACKUP("1") },
    { BACKUP("n1", "3h"), STANDBY " archived_at=4h", USE_FILE USE_BACKUP("3") USE_COPY },
    { NULL, "backed_up_at=4h", USE_FILE RELEASE },
    { "", "backed_up_at=4h", USE_EITHER RELEASE },
    { "", STANDBY " copies[0].role=SUPERSEDED copies[0].host.node_id=n1", RELEASE },
};

TEST_LOOP(the_advice_names_what_exists_with_the_newest_first, 0, ARRAY_LEN(advice_cases))
{
    Skep__BackupRepository repository = SKEP__BACKUP_REPOSITORY__INIT;

    start("db", "data", "");
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    edit(KIND(VOLUME), volume("data", "n1")->id, advice_cases[_i].volume);
    replace("db-1", "next");
    set(&repository, "id=repository access.repository=/r");
    if (advice_cases[_i].repository != NULL) {
        set(&repository, advice_cases[_i].repository);
        core_rig_add(&rig, &repository);
    }
    rig.now_ms += 60000;
    (void)core_rig_run(&rig);
    ck_assert_str_eq(error_of("next"),
                     arena_printf(&rig.f.arena,
                                  "volume data is on n1, which is down; bring the node back%s",
                                  advice_cases[_i].ways));
}

TEST_LOOP(a_waiting_task_goes_on_when_told_to, 0, 3)
{
    start("db", "data", "");
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    replace("db-1", "next");
    rig.now_ms += 1000;
    if (_i == 0)
        ck_assert_int_eq(release("data"), 0);
    else if (_i == 1)
        edit(KIND(SERVICE), "db", "spec." FRESH);
    else
        edit(KIND(CLUSTER), "cluster", "spec." FRESH);
    ck_assert_str_eq(node_of("next"), "n2");
    ck_assert(volume_has_claim(volume("data", "n2"), "db", 1));
    ck_assert_uint_eq(volume("data", "n1")->n_claims, 0);
}

TEST(fresh_starts_elsewhere_and_says_so)
{
    Skep__EventsRequest req = SKEP__EVENTS_REQUEST__INIT;
    Skep__EventsResponse events;
    bool ready;

    start("db", "data", FRESH);
    edit(KIND(NODE), "n1", "status.state=NODE_DISCONNECTED");
    replace("db-1", "next");
    ck_assert_str_eq(node_of("next"), "");
    rig.now_ms += 1000;
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    ck_assert_str_eq(node_of("next"), "n2");
    ck_assert_str_eq(store_task(rig.f.s, "next")->left_volume->hostname, "n1");
    struct core_env core = env_now();

    req.since = store_version(rig.f.s) - 1;
    control_events(&(struct control_env){ .core = &core, .arena = &rig.f.arena }, &req, &ready,
                   &events);
    ck_assert_uint_eq(events.n_events, 1);
    ck_assert_str_eq(events.events[0]->action, "fresh");
    ck_assert_str_eq(events.events[0]->actor_id, "data");
    edit(KIND(NODE), "n1", "status.state=NODE_READY");
    replace("next", "third");
    ck_assert_str_eq(node_of("third"), "n2");
}

TEST(a_withdrawn_successor_gives_the_claim_back)
{
    start("db", "data", FRESH);
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    core_rig_add(&rig, fixture_task(&rig.f, "next", "db", 1));
    (void)core_rig_run(&rig);
    edit(KIND(NODE), "n1", "status.state=NODE_READY");
    core_rig_delta(&rig, "next", S(REMOVE), -1);
    (void)core_rig_run(&rig);
    ck_assert(volume_has_claim(volume("data", "n1"), "db", 1));
    ck_assert_uint_eq(volume("data", "n2")->n_claims, 0);
}

TEST(fresh_waits_for_the_port_of_its_predecessor)
{
    start("db", "data",
          FRESH " endpoint.ports[0].published_port=80 endpoint.ports[0].publish_mode=PUBLISH_HOST");
    core_rig_delta(&rig, "db-1", S(SHUTDOWN), S(RUNNING));
    core_rig_add(&rig, fixture_task(&rig.f, "next", "db", 1));
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("next"), "");
    rig.now_ms += 1000;
    core_rig_delta(&rig, "db-1", 0, S(SHUTDOWN));
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("next"), "n1");
}

TEST_LOOP(defaults_depend_on_the_service, 0, 7)
{
    static const struct {
        const char *volume, *edit;
        Skep__VolumePolicy policy;
        bool told, stops_first;
    } cases[] = {
        { "data", "", POLICY(WAIT), false, true },
        { "data", "spec.replicated.replicas=2", POLICY(FRESH), false, false },
        { "data{{.Task.Slot}}", "spec.replicated.replicas=2", POLICY(WAIT), false, true },
        { "data", "spec.global=", POLICY(FRESH), false, false },
        { "data", "waits_by_default=false", POLICY(FRESH), true, true },
        { "data", "waits_by_default=false spec." FRESH, POLICY(FRESH), false, false },
        { "data", "spec." FRESH " spec.task.container.mounts[0].volume_policy=VOLUME_POLICY_WAIT",
          POLICY(WAIT), false, true },
    };
    Skep__Service *s = with_volumes("db", cases[_i].volume, "");
    Skep__InfoResponse info = SKEP__INFO_RESPONSE__INIT;

    set(s, cases[_i].edit);
    core_rig_add(&rig, s);
    ck_assert_int_eq(volume_uses_of_slot(&rig.f.arena, rig.f.s, s, 1).items[0].policy,
                     cases[_i].policy);
    control_volume_info(rig.f.s, &rig.f.arena, &info);
    ck_assert_uint_eq(info.n_fresh_services, cases[_i].told);
    ck_assert_int_eq(volume_needs_stop_first(rig.f.s, s), cases[_i].stops_first);
}

TEST_LOOP(replicas_are_spread_and_each_goes_back, 0, 2)
{
    start("db", _i == 0 ? "data" : "data{{.Task.Slot}}", "replicated.replicas=3");
    ck_assert_uint_eq(volume_count(), 3);
    ck_assert_str_eq(node_of("db-2"), "n2");
    core_rig_delta(&rig, "db-1", S(SHUTDOWN), S(FAILED));
    replace("db-3", "next");
    ck_assert_str_eq(node_of("next"), "n3");
}

TEST(a_job_returns_to_its_volume)
{
    core_rig_add(&rig, with_volumes("job", "data", "replicated_job.max_concurrent=1"));
    add_tasks("job", 0, 1);
    (void)core_rig_run(&rig);
    add_tasks("job", 1, 3);
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("job-3"), "n1");
    ck_assert_uint_eq(volume("data", "n1")->n_claims, 1);
}

TEST(a_global_service_claims_on_every_node)
{
    core_rig_add(&rig, with_volumes("agent", "data", "global="));
    for (int i = 1; i <= 3; i++) {
        Skep__Task *t = fixture_task(&rig.f, arena_printf(&rig.f.arena, "t%d", i), "agent", 0);

        t->node_id = arena_printf(&rig.f.arena, "n%d", i);
        core_rig_add(&rig, t);
    }
    (void)core_rig_run(&rig);
    ck_assert(volume_has_claim(volume("data", "n1"), "agent", 0));
    ck_assert(volume_has_claim(volume("data", "n3"), "agent", 0));
    core_rig_remove(&rig, KIND(NODE), "n3");
    (void)core_rig_run(&rig);
    ck_assert_uint_eq(volume_count(), 2);
}

TEST(a_task_that_is_given_another_node_waits)
{
    start("db", "data", "");
    Skep__Task *t = fixture_task(&rig.f, "next", "db", 1);

    t->node_id = fixture_str(&rig.f, "n2");
    core_rig_add(&rig, t);
    (void)core_rig_run(&rig);
    ck_assert_has(error_of("next"), "volume data is on n1, but the task must run on another node");
}

TEST(a_task_with_volumes_is_not_placed_early)
{
    struct core_env env = env_now();

    core_rig_add(&rig, with_volumes("db", "data", ""));
    (void)core_rig_run(&rig);
    store_tx_create(rig.f.tx, &fixture_task(&rig.f, "t", "db", 1)->base);
    ck_assert(!scheduler_place(scheduler, &env, rig.f.tx));
}

TEST(an_operation_holds_tasks)
{
    start("db", "data", FRESH);
    const char *id = fixture_str(&rig.f, volume("data", "n1")->id);

    edit(KIND(VOLUME), id, "operation.holds_tasks=true");
    replace("db-1", "next");
    ck_assert_has(error_of("next"), "is being moved");
    ck_assert_int_eq(release("data"), -ERR_PRECONDITION);
    Skep__Volume *v = fixture_edit(&rig.f, KIND(VOLUME), id);

    v->operation = NULL;
    set(v, "holder.node_id=n3 holder.host_id=e3");
    core_rig_update(&rig, v);
    rig.now_ms += 1000;
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("next"), "n3");
}

TEST(a_decision_is_void_when_its_volume_changes)
{
    start("db", "data", "");
    core_rig_add(&rig, fixture_task(&rig.f, "next", "db", 1));
    (void)core_rig_decide(&rig);
    struct store_tx *decided = rig.f.tx;
    Skep__Volume *v = fixture_edit(&rig.f, KIND(VOLUME), volume("data", "n1")->id);

    rig.f.tx = store_tx_new();
    set(v, "operation.holds_tasks=true");
    core_rig_update(&rig, v);
    store_tx_free(rig.f.tx);
    rig.f.tx = decided;
    ck_assert_int_eq(core_rig_land(&rig), -ERR_CONFLICT);
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("next"), "");
}

TEST_LOOP(sharers_created_at_once_run_together, 0, 2)
{
    create("web", "files", _i == 0 ? "" : "replicated.replicas=2");
    create("db", "data", "");
    create("backup", "files data", ON("n3"));
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-1"), "n3");
    ck_assert_str_eq(node_of("db-1"), "n3");
    ck_assert_str_eq(node_of("backup-1"), "n3");
    ck_assert_uint_eq(volume_count(), 2);
}

TEST(a_stack_is_given_time_to_appear)
{
    create("db", "data", "annotations.labels[0].key=com.docker.stack.namespace");
    rig.f.wall_ns = store_service(rig.f.s, "db")->meta->created_at;
    ck_assert_uint_eq(core_rig_run(&rig), rig.now_ms + VOLUMES_STACK_SETTLE_MS);
    ck_assert_str_eq(node_of("db-1"), "");
    ck_assert_str_eq(error_of("db-1"), "");
    rig.f.wall_ns += 1000000000;
    rig.now_ms += VOLUMES_STACK_SETTLE_MS;
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("db-1"), "n1");
}

TEST(fresh_sharers_leave_together)
{
    start("a", "data", FRESH);
    start("b", "data", FRESH);
    ck_assert_str_eq(node_of("b-1"), "n1");
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    replace("a-1", "a-next");
    replace("b-1", "b-next");
    ck_assert_str_eq(node_of("b-next"), node_of("a-next"));
}

TEST_LOOP(services_pinned_apart_have_a_volume_each, 0, 2)
{
    start("a", "data", _i == 0 ? ON("n1") : "");
    start("b", "data", ON("n2"));
    ck_assert_str_eq(node_of("b-1"), _i == 0 ? "n2" : "");
}

/* The refresh of a standby copy changes nothing for the task. */
TEST_LOOP(volumes_on_two_nodes_are_named, 0, 2)
{
    start("a", "one", "");
    start("b", "two", "");
    if (_i == 1)
        edit(KIND(VOLUME), volume("two", "n2")->id, "operation.type=REFRESH");
    start("both", "one two", "");
    ck_assert_has(error_of("both-1"), "volume two is on n2, but volume one is on n1");
}

TEST(a_claim_outlives_its_service)
{
    start("db", "data", "");
    report("n1", "data");
    report("n2", "data");
    load_n1();
    remove_service("db", "db-1");
    start("db", "data", "");
    ck_assert_str_eq(node_of("db-1"), "n1");
}

TEST_LOOP(a_claim_follows_a_host_that_joins_again, 0, 5)
{
    static const struct {
        const char *hostname, *host_id, *has;
        bool same;
    } cases[] = {
        { "n1", "e1", "data", true },      { "n1", "reinstalled", "data", true },
        { "renamed", "e1", "data", true }, { "n1", "other", "", false },
        { "clone", "e1", "", false },
    };

    start("db", "data", "");
    Skep__Node *old = fixture_edit(&rig.f, KIND(NODE), "n1");

    old->status->state = SKEP__NODE_STATE__NODE_DOWN;
    old->status->message = fixture_str(&rig.f, "left the swarm");
    core_rig_update(&rig, old);
    replace("db-1", "next");
    add_host("n9", cases[_i].hostname, cases[_i].host_id);
    rig.now_ms += 1000;
    report("n9", cases[_i].has);
    ck_assert_str_eq(node_of("next"), cases[_i].same ? "n9" : "");
    ck_assert_uint_eq(volume_count(), 1);
}

TEST(an_old_agent_is_known_by_its_hostname)
{
    start("db", "data", "");
    core_rig_remove(&rig, KIND(NODE), "n1");
    replace("db-1", "next");
    ck_assert_has(error_of("next"), "no longer in the cluster");
    core_rig_add(&rig, fixture_node(&rig.f, "n9", "n1"));
    rig.now_ms += 1000;
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("next"), "n9");
}

FIXTURE(setup_old, scheduler_rig_teardown);

TEST(running_tasks_claim_when_the_level_rises)
{
    start("db", "data", "");
    ck_assert(report_since("n1", "data", 0));
    ck_assert_uint_eq(volume_count(), 0);
    raise_level();
    (void)core_rig_run(&rig);
    ck_assert(volume_has_claim(volume("data", "n1"), "db", 1));
    ck_assert_int_eq(release("data"), 0);
    core_rig_start(&rig);
    (void)core_rig_run(&rig);
    ck_assert_uint_eq(volume("data", "n1")->n_claims, 0);
}

FIXTURE(setup, scheduler_rig_teardown);

TEST(a_volume_on_one_host_is_adopted)
{
    report("n3", "data");
    start("db", "data", "");
    ck_assert_str_eq(node_of("db-1"), "n3");
}

TEST_LOOP(an_external_volume_on_shared_storage_binds_nothing, 0, 2)
{
    if (_i == 0)
        report("n1", "data=nfs");
    start("db", "data", "");
    if (_i == 1)
        report("n1", "data=nfs");
    edit(KIND(NODE), node_of("db-1"), "status.state=NODE_DOWN");
    replace("db-1", "next");
    ck_assert_str_eq(node_of("next"), "n2");
    ck_assert_ptr_null(store_task(rig.f.s, "next")->left_volume);
}

TEST(a_volume_on_two_hosts_needs_a_choice)
{
    report("n2", "data");
    report("n3", "data");
    start("db", "data", "");
    ck_assert_has(error_of("db-1"), "volume data exists on 2 nodes");
    ck_assert_int_eq(release("data"), -ERR_INVALID);
    rig.now_ms += 1000;
    ck_assert_int_eq(release("data@n2"), 0);
    ck_assert_str_eq(node_of("db-1"), "n3");
}

TEST(a_volume_that_was_removed_is_not_replaced_silently)
{
    start("db", "data", "");
    uint64_t before = store_version(rig.f.s);

    report("n1", "data");
    rig.f.wall_ns += INT64_C(60) * 1000000000;
    ck_assert(report_since("n1", "", before));
    ck_assert(!volume_is_missing(volume("data", "n1")));
    report("n1", "");
    replace("db-1", "next");
    ck_assert_has(error_of("next"), "volume data was removed from n1");
    core_rig_remove(&rig, KIND(TASK), "db-1");
    remove_service("db", "next");
    ck_assert_uint_eq(volume_count(), 0);
}

TEST(records_follow_the_inventory)
{
    report("n1", "a=1000 b ../c");
    ck_assert_uint_eq(volume_count(), 2);
    uint64_t version = store_version(rig.f.s);

    report("n1", "a=1010 b");
    ck_assert_uint_eq(store_version(rig.f.s), version);
    report("n1", "a=2000");
    ck_assert_uint_eq(volume("a", "n1")->size_bytes, 2000);
    ck_assert_uint_eq(volume_count(), 1);
    Skep__Volume *twin = fixture_edit(&rig.f, KIND(VOLUME), volume("a", "n1")->id);

    twin->id = fixture_str(&rig.f, volume_new_id("a", &rig.f.prng).s);
    ck_assert_int_eq(fixture_add(&rig.f, twin), -ERR_CONFLICT);
    core_rig_remove(&rig, KIND(NODE), "n1");
    (void)core_rig_run(&rig);
    ck_assert_uint_eq(volume_count(), 0);
}

TEST(the_store_stays_bounded)
{
    char *names = fixture_str(&rig.f, "v");

    for (int i = 0; i < INVENTORY_NODE_MAX + 10; i++)
        names = arena_printf(&rig.f.arena, "%s v%d", names, i);
    report("n2", names);
    ck_assert_uint_eq(volume_count(), INVENTORY_NODE_MAX);
    for (int i = 0; i < 2 * CLAIMS_KEPT; i++) {
        const char *id = arena_printf(&rig.f.arena, "job%d", i);

        start(id, "data", ON("n1"));
        remove_service(id, arena_printf(&rig.f.arena, "%s-1", id));
    }
    ck_assert_uint_le(volume("data", "n1")->n_claims, CLAIMS_KEPT);
    start("many", "cache", "replicated.replicas=300 " ON("n1"));
    ck_assert_str_eq(node_of("many-300"), "n1");
    ck_assert_uint_eq(volume("cache", "n1")->n_claims, CLAIMS_MAX);
}

TEST(a_volume_in_use_cannot_be_removed)
{
    Skep__VolumeRemoveRequest req = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    req.ref = fixture_str(&rig.f, "data");
    start("db", "data", "");
    ck_assert_int_eq(command(control_volume_remove, &req.base), -ERR_PRECONDITION);
    ck_assert_has(rig.f.e.message, "in use by service db");
    remove_service("db", "db-1");
    ck_assert_int_eq(command(control_volume_remove, &req.base), 0);
    ck_assert_uint_eq(volume_count(), 0);
}

TEST_LOOP(the_volume_of_a_removed_replica_is_removed_only_by_force, 0, 2)
{
    Skep__VolumeRemoveRequest req = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    start("db", "data{{.Task.Slot}}", _i == 0 ? "" : "replicated.replicas=2");
    req.ref = fixture_str(&rig.f, _i == 0 ? "data1" : "data2");
    req.force = true;
    ck_assert_int_eq(command(control_volume_remove, &req.base), -ERR_PRECONDITION);
    core_rig_remove(&rig, KIND(TASK), _i == 0 ? "db-1" : "db-2");
    edit(KIND(SERVICE), "db",
         _i == 0 ? "spec.replicated.replicas=0" : "spec.replicated.replicas=1");
    req.force = false;
    ck_assert_int_eq(command(control_volume_remove, &req.base), -ERR_PRECONDITION);
    ck_assert_has(rig.f.e.message, "in use by service db, which was scaled down");
    req.force = true;
    ck_assert_int_eq(command(control_volume_remove, &req.base), 0);
    ck_assert_ptr_null(volume_first_named(rig.f.s, req.ref));
}

TEST(prune_spares_the_standby_and_rm_does_not)
{
    Skep__VolumePruneRequest prune = SKEP__VOLUME_PRUNE_REQUEST__INIT;
    Skep__VolumeRemoveRequest rm = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    report("n1", "data");
    prune.ref = rm.ref = fixture_str(&rig.f, volume("data", "n1")->id);
    edit(KIND(VOLUME), rm.ref,
         "copies[0].role=MOVED_AWAY copies[0].host.node_id=n2 copies[1].role=STANDBY "
         "copies[1].host.node_id=n3");
    edit(KIND(NODE), "n1", "status.state=NODE_DOWN");
    ck_assert_int_eq(command(control_volume_prune, &prune.base), -ERR_PRECONDITION);
    ck_assert_ptr_null(strstr(rig.f.e.message, "volume rm")); /* the node may return */
    edit(KIND(NODE), "n1", "status.state=NODE_READY");
    ck_assert_int_eq(command(control_volume_prune, &prune.base), 0);
    ck_assert(volume("data", "n1")->copies[0]->removing &&
              !volume("data", "n1")->copies[1]->removing);
    edit(KIND(VOLUME), rm.ref, "missing=true");
    ck_assert(command(control_volume_prune, &prune.base) && strstr(rig.f.e.message, "volume rm"));
    ck_assert_int_eq(command(control_volume_remove, &rm.base), 0);
    Skep__Volume *v = fixture_edit(&rig.f, KIND(VOLUME), rm.ref);

    ck_assert(v->copies[1]->removing);
    v->n_copies = 0;
    core_rig_update(&rig, v);
    (void)core_rig_run(&rig);
    ck_assert_uint_eq(volume_count(), 0);
}

TEST(fresh_lets_a_drain_move_the_volume)
{
    start("db", "data", FRESH);
    edit(KIND(NODE), "n1", "spec.availability=AVAILABILITY_DRAIN");
    replace("db-1", "next");
    ck_assert_str_eq(node_of("next"), "");
    rig.now_ms += 1000;
    edit(KIND(VOLUME), volume("data", "n1")->id, "drain_error=full");
    ck_assert_str_eq(node_of("next"), "n2");
}

TEST(data_that_is_to_be_set_aside_is_no_volume)
{
    report("n2", "data");
    edit(KIND(VOLUME), volume("data", "n2")->id,
         "released=true copies[0].in_engine=true copies[0].host.node_id=n1");
    report("n1", "data");
    ck_assert_uint_eq(volume_count(), 1);
    start("db", "data", "");
    ck_assert_str_eq(node_of("db-1"), "n2");
}

TEST_LOOP(bad_settings_are_refused, 0, 3)
{
    static const char *const cases[][3] = {
        { "data", "volume_policy=VOLUME_POLICY_FAILOVER", "needs a standby copy" },
        { "data", "volume_standby=5", "at least 1s" },
        { "", "task.container.mounts[0].volume_policy=VOLUME_POLICY_WAIT", "only a named volume" },
    };
    Skep__ServiceSpec *spec = with_volumes("db", cases[_i][0], cases[_i][1])->spec, *complete;

    ck_assert_int_eq(control_validate_service(spec, &rig.f.arena, &complete, &rig.f.e),
                     -ERR_INVALID);
    ck_assert_has(rig.f.e.message, cases[_i][2]);
}
