/* Tests that a service with folders on a host follows that host, and no other, to a new node. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

static struct world w;
static struct arena arena;

static void add_host(const char *id, const char *hostname, const char *engine)
{
    world_node_add(&w, id);
    ProtobufCMessage *node = message_clone_arena(&arena, &store_node(w.store, id)->base);

    spec_set_all(
        node, &arena,
        arena_printf(&arena, "description.hostname=%s description.host_id=%s", hostname, engine));
    store_tx_update(w.tx, node, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

static void deploy(const char *image)
{
    Skep__ServiceSpec *spec = spec_service(
        &arena, "app",
        "annotations.labels[0].key=" BINDS_LABEL_NODE " annotations.labels[0].value=old "
        "task.placement.constraints[0].key=node.id task.placement.constraints[0].value=old");

    spec->task->container->image = (char *)image;
    ck_assert_int_eq(world_service(&w, "app") == NULL ? world_service_create(&w, spec)
                                                      : world_service_update(&w, "app", spec),
                     0);
    world_run_ms(&w, 30000);
}

static void lose_host(uint32_t level, bool removed)
{
    world_init(&w, 1);
    world_use_scheduler(&w);
    world_raise_level(&w, level);
    add_host("old", "h", "e1");
    deploy("app:1");
    deploy("app:2");
    world_node_connect(&w, "old", false);
    if (removed)
        world_node_remove(&w, "old");
    world_run_ms(&w, 60000);
}

static void teardown(void)
{
    world_deinit(&w);
    arena_deinit(&arena);
}

static void expect(const char *node_id, size_t running_on_new)
{
    struct store_iter it;
    size_t count = 0;

    world_run_ms(&w, 30000);
    ck_assert_str_eq(compose_label(world_service(&w, "app")->spec, BINDS_LABEL_NODE), node_id);
    for (const Skep__Task *t = store_node_tasks(w.store, "new", &it); t != NULL;
         t = store_iter_next(&it))
        count += t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    ck_assert_uint_eq(count, running_on_new);
}

FIXTURE(NULL, teardown);

TEST_LOOP(it_follows_its_host_without_an_update, 0, 3)
{
    lose_host(_i == 0 ? LEVEL_5 : LEVEL_6, _i == 2);
    int64_t updated_at = world_service(&w, "app")->update_status->started_at;

    add_host("new", "h", "e1");
    expect("new", 1);
    ck_assert_int_eq(world_service(&w, "app")->update_status->started_at, updated_at);
    ck_assert_int_eq(world_service_update(&w, "app", NULL), 0);
    expect("new", 1);
    ck_assert_str_eq(world_service(&w, "app")->spec->task->container->image, "app:1");
}

TEST_LOOP(it_does_not_follow_a_namesake_or_a_clone, 0, 4)
{
    lose_host(LEVEL_6, _i % 2 == 1);
    add_host("new", _i < 2 ? "h" : "clone", _i < 2 ? "e2" : "e1");
    expect("old", 0);
}
