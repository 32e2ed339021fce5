/* The endpoints of nodes that are unfit, or whose agent is silent. */
#include "common/model/reason.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define DOWN "status.state=NODE_DOWN "
enum { GONE = -1, UP = SKEP__NETWORK_ENDPOINT__STATE__UP, DRAINING };

static struct dispatcher_rig r;
static struct net_agent *n1;
static struct id volume_id;

static void change(Skep__Kind kind, const char *id, const char *assignments)
{
    void *object = fixture_edit(&r.core.f, kind, id);

    spec_set_all(object, &r.core.f.arena, assignments);
    core_rig_update(&r.core, object);
}

static void change_n2(const char *assignments, Skep__Reason reason)
{
    Skep__Node *n = fixture_edit(&r.core.f, SKEP__KIND__KIND_NODE, "n2");

    spec_set_all(&n->base, &r.core.f.arena, assignments);
    n->status->reason = reason;
    n->status->since = r.core.f.wall_ns;
    core_rig_update(&r.core, n);
}

static void run(const char *id, const char *service, const char *node)
{
    dispatcher_rig_task(&r, id, service, node, "a");
    dispatcher_rig_task_state(&r, id, STATE(RUNNING));
}

/* n2 has the only task of db, and one of the two of web. */
static void setup(void)
{
    dispatcher_rig_init(&r);
    r.level = LEVEL_7;
    dispatcher_rig_node(&r, "n1", 1);
    dispatcher_rig_node(&r, "n2", 2);
    dispatcher_rig_network(&r, "a", 4097);
    dispatcher_rig_service(&r, "web", "a", false);
    dispatcher_rig_service(&r, "db", "a", false);
    change(SKEP__KIND__KIND_SERVICE, "db",
           "spec.task.stop_after_disconnect=1h spec.task.container.mounts[0].type=VOLUME "
           "spec.task.container.mounts[0].source=data");
    Skep__Volume *v = MESSAGE_NEW(&r.core.f.arena, volume);

    volume_id = volume_new_id("data", &r.core.f.prng);
    v->id = volume_id.s;
    spec_set_all(&v->base, &r.core.f.arena, "spec.annotations.name=data holder.node_id=n2");
    core_rig_add(&r.core, v);
    run("web1", "web", "n1");
    run("web2", "web", "n2");
    run("db1", "db", "n2");
    n1 = dispatcher_rig_agent(&r, "n1");
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

FIXTURE(setup, teardown);

static int seen(const char *task_id)
{
    dispatcher_rig_settle(&r);
    return dispatcher_rig_endpoint(n1, task_id);
}

static const Skep__NetworkEndpoint *record(const char *task_id)
{
    return net_mirror_find(&n1->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, task_id)
        ->endpoint;
}

static const Skep__NetworkRecord *peer(void)
{
    return net_mirror_find(&n1->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_PEER, "n2");
}

TEST_LOOP(a_task_on_a_doubtful_node_is_the_last_resort, 0, 6)
{
    static const char *const doubts[] = { DOWN, "status.state=NODE_DISCONNECTED",
                                          "fitness.verdict=NO_TASKS" };

    ck_assert_int_eq(seen("web2"), UP);
    change_n2(doubts[_i % 3], REASON(NODE_DOWN));
    if (_i >= 3) {
        dispatcher_rig_new_leader(&r);
        n1 = dispatcher_rig_agent(&r, "n1");
    }
    ck_assert_int_eq(seen("db1"), UP);
    ck_assert_int_eq(seen("web2"), DRAINING);
    ck_assert(record("web2")->named);
    ck_assert_int_eq(record("db1")->unheard, _i % 3 != 2);
    ck_assert_int_eq(record("web2")->spare, _i % 3 == 2);
    ck_assert_int_eq(peer()->peer->down, _i % 3 == 0);
    dispatcher_rig_task_desired(&r, "web1", STATE(SHUTDOWN));
    ck_assert_int_eq(seen("web2"), UP);
    run("web3", "web", "n1");
    ck_assert_int_eq(seen("web2"), DRAINING);
    change_n2("status.state=NODE_READY fitness.verdict=NO_VISITORS", REASON(NONE));
    ck_assert_int_eq(seen("web2"), UP);
    ck_assert(!record("db1")->unheard && !peer()->peer->down);
}

TEST_LOOP(a_trial_gives_the_requests_to_one_version, 0, 2)
{
    change(SKEP__KIND__KIND_SERVICE, "web",
           "spec.task.container.image=new update_status.state=UPDATING");
    run("web3", "web", "n2");
    dispatcher_rig_task_desired(&r, "web1", STATE(SHUTDOWN));
    ck_assert(seen("web2") == UP && seen("web3") == UP);
    change(SKEP__KIND__KIND_SERVICE, "web", "update_status.awaits_verdict=true");
    ck_assert(seen("web2") == DRAINING && seen("web3") == UP && record("web2")->named);
    change(SKEP__KIND__KIND_SERVICE, "web", "update_status.state=PAUSED");
    if (_i == 1) {
        dispatcher_rig_new_leader(&r);
        n1 = dispatcher_rig_agent(&r, "n1");
    }
    ck_assert(seen("web2") == UP && seen("web3") == DRAINING && !record("web2")->spare);
    dispatcher_rig_task_state(&r, "web2", STATE(FAILED));
    ck_assert(seen("web3") == UP && record("web3")->spare);
    change(SKEP__KIND__KIND_SERVICE, "web", "update_status.awaits_verdict=false");
    ck_assert(seen("web3") == UP && !record("web3")->spare);
}

TEST(a_rejected_task_stands_by_during_a_correction)
{
    change(SKEP__KIND__KIND_SERVICE, "web",
           "spec.task.container.image=bad update_status.state=UPDATING");
    run("web3", "web", "n2");
    change(SKEP__KIND__KIND_SERVICE, "web", "spec.task.container.image=good");
    ck_assert(seen("web2") == UP && seen("web3") == UP);
    Skep__Service *web = fixture_edit(&r.core.f, SKEP__KIND__KIND_SERVICE, "web");

    web->update_status->rejected_version = store_task(r.core.f.s, "web3")->spec_version;
    core_rig_update(&r.core, web);
    ck_assert(seen("web2") == UP && seen("web3") == DRAINING);
}

TEST_LOOP(the_last_resort_ends, 0, 11)
{
    change_n2(DOWN, REASON(NODE_DOWN));
    dispatcher_rig_task_desired(&r, "web2", STATE(SHUTDOWN));
    ck_assert_int_eq(seen("db1"), UP);
    if (_i == 0)
        dispatcher_rig_task_desired(&r, "db1", STATE(SHUTDOWN));
    else if (_i == 1)
        change(SKEP__KIND__KIND_VOLUME, volume_id.s, "released=true");
    else if (_i == 2)
        change(SKEP__KIND__KIND_VOLUME, volume_id.s,
               "holder.node_id=n1 copies[0].in_engine=true copies[0].host.node_id=n2");
    else if (_i == 3)
        r.core.f.wall_ns += INT64_C(7200) * 1000000000;
    else if (_i == 4)
        change_n2(DOWN, REASON(NODE_LEFT));
    else if (_i == 5)
        change_n2("description.shutting_down=true", REASON(NODE_SHUT_DOWN));
    else if (_i == 6)
        change_n2("description.engine_down=true", REASON(NODE_DOWN));
    else if (_i == 7)
        change(SKEP__KIND__KIND_NODE, "n1", "description.feature_level=6");
    else if (_i == 8)
        dispatcher_rig_node(&r, "again", 2);
    else if (_i == 9)
        core_rig_remove(&r.core, SKEP__KIND__KIND_TASK, "db1");
    else
        core_rig_remove(&r.core, SKEP__KIND__KIND_NODE, "n2");
    r.core.now_ms += 2000;
    ck_assert_int_eq(seen("db1"), GONE);
    ck_assert_ptr_null(peer());
}

TEST_LOOP(it_lasts_while_the_returned_agent_awaits_its_engine_unless_the_host_has_booted, 0, 2)
{
    change_n2(DOWN, REASON(NODE_DOWN));
    r.booted = _i == 1;
    (void)dispatcher_rig_agent(&r, "n2");
    change_n2(DOWN, REASON(NODE_DOWN));
    change_n2(DOWN, REASON(AWAITS_ENGINE));
    ck_assert_int_eq(seen("db1"), r.booted ? GONE : UP);
}
