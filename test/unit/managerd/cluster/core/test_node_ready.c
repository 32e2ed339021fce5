/* Tests that a node is Ready only when it can run a task. */
#include <stdlib.h>

#include "common/model/reason.h"
#include "managerd/host/local/bootstrap.h"
#include "managerd/model/control.h"
#include "managerd/model/spec.h"
#include "managerd/requests/core/requests.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__NODE_STATE__NODE_##name

static struct dispatcher_rig r;

static Skep__NodeState state_after_registering(Skep__EngineDescription *engine)
{
    struct core_env env = { .store = r.core.f.s, .now_ms = r.core.now_ms, .prng = &r.core.f.prng };
    struct dispatcher_call c = {
        .env = &env, .node_id = "n1", .address = "10.1.1.1", .arena = &r.core.f.arena
    };
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    Skep__Resources resources = SKEP__RESOURCES__INIT;
    Skep__SessionResponse answer;

    description.agent_version = (char *)"0.4.0";
    description.resources = &resources;
    description.engine = engine;
    req.description = &description;
    ck_assert_int_eq(dispatcher_open(r.d, &c, &req, &answer, NULL), 0);
    dispatcher_rig_step(&r);
    return store_node(r.core.f.s, "n1")->status->state;
}

TEST(a_node_is_ready_when_its_engine_answers)
{
    Skep__EngineDescription engine = SKEP__ENGINE_DESCRIPTION__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;

    dispatcher_rig_init(&r);
    Skep__Node *node = fixture_node(&r.core.f, "n1", "w1");

    node->status = &status;
    core_rig_add(&r.core, node);
    ck_assert_int_eq(state_after_registering(NULL), STATE(UNKNOWN));
    ck_assert_int_eq(state_after_registering(&engine), STATE(READY));
    ck_assert_int_eq(state_after_registering(NULL), STATE(READY)); /* only agentd restarts */
    for (int i = 0; i < 20; i++) {
        r.core.now_ms += 1000;
        dispatcher_rig_step(&r);
    }
    ck_assert_int_eq(state_after_registering(NULL), STATE(DOWN));
    ck_assert_int_eq(state_after_registering(&engine), STATE(READY));
    dispatcher_rig_deinit(&r);
}

static Skep__NodeState state_of_new_manager(const char *message, int64_t age_s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct core_env core = { .wall_ns = age_s * 1000000000 };
    struct control_env env = { .core = &core, .arena = &a };
    Skep__Node node = SKEP__NODE__INIT;
    Skep__ManagerStatus manager = SKEP__MANAGER_STATUS__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;
    Skep__Meta meta = SKEP__META__INIT;

    manager.reachability = SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    status.message = arena_strdup(&a, message);
    node.manager = &manager;
    node.status = &status;
    node.meta = &meta;
    return control_redacted(&env, &node.base)->node->status->state;
}

TEST(only_a_dedicated_manager_is_ready_without_an_agent)
{
    ck_assert_int_eq(state_of_new_manager("", 0), STATE(READY));
    ck_assert_int_eq(state_of_new_manager(NODE_AWAITS_AGENT_TEXT, 0), STATE(UNKNOWN));
    ck_assert_int_eq(state_of_new_manager(NODE_AWAITS_AGENT_TEXT, 61), STATE(READY));
}

TEST_LOOP(a_first_manager_awaits_an_agent_only_if_it_has_one, 0, 2)
{
    const struct tls_identity id = { .node = { "n1" } };
    bool has_agent = _i == 1;
    struct fixture f;

    fixture_init(&f, 1);
    bootstrap_add_node(&id, SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE, has_agent, f.tx);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_int_eq(node_reason(store_node(f.s, "n1")),
                     has_agent ? REASON(AWAITS_AGENT) : REASON(NONE));
    fixture_deinit(&f);
}
