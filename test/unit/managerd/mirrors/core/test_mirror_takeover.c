/* A mirror's second host runs the tasks after a failover, or the mirror is not called safe. */
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

#define HANGS " task.container.image=stubborn-9999"
#define BINDS                                                                                      \
    " task.container.mounts[1].type=BIND task.container.mounts[1].source=/nfs "                    \
    "task.container.mounts[1].target=/nfs"

static void set_up(void)
{
    world_init(w, seed = 1);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_allocator(w);
    world_use_scheduler(w);
    world_use_dispatcher(w);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        world_node_add(w, nodes[i]);
        world_node_memory(w, nodes[i], 8 * GIB);
    }
    d = drbd_new(w, seed);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        Skep__Node *node = copy_of(&store_node(w->store, nodes[i])->base);

        node->description->feature_level = LEVEL_NEWEST;
        node->description->network = MESSAGE_NEW(&arena, node_network);
        put(&node->base);
    }
    create_mirror("m1", "db");
    run_ms(3000);
}

static void create(const char *name, const char *spec)
{
    ck_assert_msg(world_service_create(w, spec_service(&arena, name, spec)) == 0, "%s",
                  w->e.message);
    run_ms(5000);
}

static const Skep__Task *newest(const char *name)
{
    struct store_iter it;
    const Skep__Task *last = store_service_tasks(w->store, world_service(w, name)->id, &it);

    for (const Skep__Task *t = last; t != NULL; t = store_iter_next(&it))
        last = t->attempt > last->attempt ? t : last;
    if (last == NULL)
        abort();
    return last;
}

FIXTURE(set_up, teardown);

/* ---- a host that is still Ready ---- */

/* In the second case, the task is already stopping for a move. */
TEST_LOOP(a_task_that_never_ends_is_fenced, 0, 2)
{
    ck_assert_int_eq(world_network_create(w, "net", "10.9.0.0/24"), 0);
    create("db", DB HANGS " task.networks[0].target=net task.networks[0].ipv4_address=10.9.0.77");
    const struct id old = id_from_str(newest("db")->id);
    const Skep__NetworkRecordKind kind = SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT;

    if (_i == 1)
        ck_assert_int_eq(move_to("n1"), 0);
    run_ms(3000);
    ck_assert_ptr_nonnull(net_mirror_find(&w->agents[0].mirror, kind, old.s));
    drbd_lose_disks(d, 0);
    run_ms(3000);
    expect_serving("n1");
    ck_assert_int_eq(store_task(w->store, old.s)->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    ck_assert_ptr_null(net_mirror_find(&w->agents[1].mirror, kind, old.s));
}

TEST_LOOP(a_lease_is_outwaited_and_other_storage_is_not_fenced, 0, 2)
{
    create("db", _i == 0 ? DB HANGS " task.stop_after_disconnect=30s" : DB HANGS BINDS);
    drbd_lose_disks(d, 0);
    run_ms(20000);
    ck_assert_str_eq(task_node(), "");
    run_ms(120000);
    ck_assert_str_eq(task_node(), _i == 0 ? "n1" : "");
}
