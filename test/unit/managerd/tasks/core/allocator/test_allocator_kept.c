/* Tests the addresses that the allocator keeps for a service: fixed ones, and those that it had
 * before its removal. */
#include "managerd/tasks/core/allocator/allocator.h"

#include <stdio.h>
#include <string.h>

#include "common/model/level.h"
#include "test/lib/allocator_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define S(x) SKEP__TASK_STATE__TASK_##x

static struct allocator_rig rig;

static void setup(void)
{
    allocator_rig_init(&rig, NULL, 0);
}

static void teardown(void)
{
    allocator_rig_deinit(&rig);
}

static const Skep__Task *task(const char *id)
{
    return store_task(rig.core.f.s, id);
}

static int state_of(const char *id)
{
    return (int)task(id)->status->state;
}

static void attach(const char *id, const char *address)
{
    struct fixture *f = &rig.core.f;
    Skep__Task *t = fixture_task(f, id, "", 0);
    Skep__NetworkAttachment *at = ARENA_NEW(&f->arena, Skep__NetworkAttachment);

    skep__network_attachment__init(at);
    at->network_id = fixture_str(f, "back");
    at->addresses = arena_array(&f->arena, 1, sizeof(char *));
    at->addresses[0] = fixture_str(f, address);
    at->n_addresses = address[0] != '\0';
    t->container_name = fixture_str(f, id);
    t->node_id = fixture_str(f, "n1");
    t->networks = arena_array(&f->arena, 1, sizeof(at));
    t->networks[0] = at;
    t->n_networks = 1;
    t->status->state = S(NEW);
    core_rig_add(&rig.core, t);
    (void)allocator_rig_run(&rig);
}

static void remove_and_run(Skep__Kind kind, const char *id)
{
    core_rig_remove(&rig.core, kind, id);
    (void)allocator_rig_run(&rig);
}

static void deploy(const char *service, const char *task_id)
{
    rig_service(&rig, service, "back", "");
    rig_task(&rig, task_id, service);
    (void)allocator_rig_run(&rig);
}

static void raise_to_level_4(void)
{
    store_tx_raise(rig.core.f.tx, LEVEL_4);
    core_rig_apply(&rig.core);
}

FIXTURE(setup, teardown);

/* The stack's network is made anew, under another leader, and its services come in another order.
 */
TEST(virtual_addresses_come_back)
{
    raise_to_level_4();
    rig_network(&rig, "back", "");
    deploy("admin", "t1");
    deploy("shop", "t2");
    rig_network(&rig, "later", "");
    remove_and_run(SKEP__KIND__KIND_TASK, "t1");
    remove_and_run(SKEP__KIND__KIND_TASK, "t2");
    remove_and_run(SKEP__KIND__KIND_SERVICE, "admin");
    remove_and_run(SKEP__KIND__KIND_SERVICE, "shop");
    remove_and_run(SKEP__KIND__KIND_NETWORK, "back");
    allocator_rig_restart(&rig);

    rig_network(&rig, "back", "id=second");
    deploy("new", "t3");
    deploy("shop", "t4");
    deploy("admin", "t5");
    ck_assert_str_eq(rig_vips(&rig, "admin"), "10.0.0.2/20");
    ck_assert_str_eq(rig_vips(&rig, "shop"), "10.0.0.4/20");
}

TEST(former_addresses_go_to_others_last)
{
    rig_network(&rig, "back", "spec.ipam[0].subnet=10.1.0.0/30");
    rig_service(&rig, "old", "back", "");
    (void)allocator_rig_run(&rig);
    remove_and_run(SKEP__KIND__KIND_SERVICE, "old");
    rig_service(&rig, "new", "back", "");
    (void)allocator_rig_run(&rig);
    rig_service(&rig, "old", "back", "");
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(rig_vips(&rig, "new"), "10.1.0.2/30");
    ck_assert_str_eq(rig_vips(&rig, "old"), "");
}

TEST(a_former_subnet_may_be_taken)
{
    rig_network(&rig, "back", "");
    (void)allocator_rig_run(&rig);
    remove_and_run(SKEP__KIND__KIND_NETWORK, "back");
    rig_network(&rig, "other", "spec.ipam[0].subnet=10.0.1.0/24");
    rig_network(&rig, "back", "id=second");
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(rig_net(&rig, "back")->ipam[0]->subnet, "10.0.16.0/20");
}

/* A take-over gives a project the subnet of an engine's bridge. */
TEST_LOOP(only_an_adopted_subnet_returns_from_outside_the_pools, 0, 2)
{
    rig_network(&rig, "back",
                _i == 0 ? "spec.ipam[0].subnet=172.23.0.0/16"
                        : "spec.ipam[0].subnet=172.23.0.0/16 "
                          "spec.annotations.labels[0].key=io.skep.compose.adopted-subnet");
    (void)allocator_rig_run(&rig);
    remove_and_run(SKEP__KIND__KIND_NETWORK, "back");
    rig_network(&rig, "back",
                "id=second spec.attachable=true "
                "spec.annotations.labels[0].key=com.docker.stack.namespace "
                "spec.annotations.labels[0].value=shop");
    (void)allocator_rig_run(&rig);
    ck_assert_int_eq(strcmp(rig_net(&rig, "back")->ipam[0]->subnet, "172.23.0.0/16") == 0, _i);
}

TEST(former_addresses_are_bounded)
{
    char name[16];

    raise_to_level_4();
    rig_network(&rig, "back", "");
    for (int i = 0; i <= ALLOCATOR_FORMER_MAX; i++) {
        (void)snprintf(name, sizeof(name), "s%d", i);
        rig_service(&rig, name, "back", "");
    }
    (void)allocator_rig_run(&rig);
    for (int i = 0; i <= ALLOCATOR_FORMER_MAX; i++) {
        (void)snprintf(name, sizeof(name), "s%d", i);
        core_rig_remove(&rig.core, SKEP__KIND__KIND_SERVICE, name);
    }
    (void)allocator_rig_run(&rig);
    const Skep__Cluster *cluster = store_cluster(rig.core.f.s);

    ck_assert_uint_eq(cluster->n_former_addresses, ALLOCATOR_FORMER_MAX);
    ck_assert_str_eq(cluster->former_addresses[0]->service, "s1");
}

static void fixed_service(const char *name, const char *address)
{
    struct arena *a = &rig.core.f.arena;
    Skep__Service *s = fixture_service(&rig.core.f, name, name, 1);

    spec_set_all(
        &s->base, a,
        arena_printf(a, "spec.task.networks[0].target=back spec.task.networks[0].ipv4_address=%s",
                     address));
    core_rig_add(&rig.core, s);
    (void)allocator_rig_run(&rig);
}

TEST(fixed_addresses_are_kept_from_others)
{
    rig_network(&rig, "back", "spec.ipam[0].subnet=10.1.0.0/29 spec.attachable=true");
    fixed_service("db", "10.1.0.2");
    ck_assert_str_eq(rig_vips(&rig, "db"), "10.1.0.4/29"); /* leaves .3 to the next service */
    deploy("web", "w1");
    rig_task(&rig, "w2", "web");
    rig_task(&rig, "w3", "web");
    attach("guest", "10.1.0.2");
    ck_assert_str_eq(rig_addresses(&rig, "w2"), "10.1.0.3/29");
    ck_assert_int_eq(state_of("w3"), S(NEW));
    ck_assert_int_eq(state_of("guest"), S(NEW));
    rig_task(&rig, "d1", "db");
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(rig_addresses(&rig, "d1"), "10.1.0.2/29");
}

/* The address lies before the network's range. The next task gets it when the last one has ended,
 * or when that one's node is down. */
TEST(fixed_addresses_are_passed_on)
{
    rig_node(&rig, "n1", "");
    rig_network(&rig, "back", "spec.ipam[0].subnet=10.1.0.0/24 spec.ipam[0].range=10.1.0.128/25");
    fixed_service("db", "10.1.0.9");
    rig_task(&rig, "d1", "db");
    (void)allocator_rig_run(&rig);
    Skep__Task *second = fixture_task(&rig.core.f, "d2", "db", 1);

    second->status->state = S(NEW);
    second->node_id = (char *)"n1";
    core_rig_add(&rig.core, second);
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(task("d2")->status->error, "network back: address 10.1.0.9 is already in use");
    rig_task_state(&rig, "d1", S(SHUTDOWN));
    rig_task(&rig, "d3", "db");
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(rig_addresses(&rig, "d2"), "10.1.0.9/24");
    ck_assert_int_eq(state_of("d3"), S(NEW));

    Skep__Node *node = fixture_edit(&rig.core.f, SKEP__KIND__KIND_NODE, "n1");

    node->status->state = SKEP__NODE_STATE__NODE_DOWN;
    core_rig_update(&rig.core, node);
    (void)allocator_rig_run(&rig);
    ck_assert_str_eq(rig_addresses(&rig, "d3"), "10.1.0.9/24");
    rig_task_state(&rig, "d2", S(SHUTDOWN));
    rig_task(&rig, "d4", "db");
    (void)allocator_rig_run(&rig);
    ck_assert_int_eq(state_of("d4"), S(NEW));
}
