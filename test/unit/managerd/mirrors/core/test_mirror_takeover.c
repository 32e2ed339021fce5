/* A mirror's second host runs the tasks after a failover, or the mirror is not called safe. */
#include "managerd/model/volume_moves.h"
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

TEST(a_task_that_writes_only_to_other_storage_waits_a_minute)
{
    create("db", DB HANGS BINDS " task.container.mounts[0].read_only=true");
    drbd_lose_disks(d, 0);
    run_ms(20000);
    ck_assert_int_lt(newest("db")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    run_ms(120000);
    ck_assert_int_eq(newest("db")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
}

#define SHARES                                                                                     \
    "task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/data "                  \
    "task.container.mounts[0].source=data task.container.mounts[0].read_only=true" HANGS
#define OWN_VOLUME                                                                                 \
    " task.container.mounts[1].type=VOLUME task.container.mounts[1].target=/own "                  \
    "task.container.mounts[1].source=own"

/* The other cases also write to a path of the host, and to a volume that is not on the mirror. */
TEST_LOOP(a_service_that_only_shares_the_volume_is_fenced_too, 0, 3)
{
    static const char *const specs[] = { SHARES, SHARES BINDS, SHARES OWN_VOLUME };

    create("db", DB);
    create("sharer", specs[_i]);
    const struct id old = id_from_str(newest("sharer")->id);

    ck_assert_str_eq(newest("sharer")->node_id, "n0");
    drbd_lose_disks(d, 0);
    run_ms(20000);
    ck_assert_str_eq(task_node(), "n1");
    ck_assert_int_eq(store_task(w->store, old.s)->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    ck_assert_int_eq(volume_fences_task(w->store, store_task(w->store, old.s)), _i == 0);
    ck_assert_str_ne(newest("sharer")->id, old.s);
    ck_assert_int_eq(newest("sharer")->status->state == SKEP__TASK_STATE__TASK_RUNNING, _i == 0);
}

/* ---- room ---- */

#define RESERVES(gib) " task.resources.reservations.memory_bytes=" #gib "GiB"
#define ON(node)                                                                                   \
    " task.placement.constraints[0].key=node.id task.placement.constraints[0].value=" node
#define WRITES(name)                                                                               \
    " task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/d "                    \
    "task.container.mounts[0].source=" name

static int running_on(const char *name, const char *node)
{
    struct store_iter it;
    int count = 0;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, name)->id, &it);
         t != NULL; t = store_iter_next(&it))
        count +=
            t->status->state == SKEP__TASK_STATE__TASK_RUNNING && strcmp(t->node_id, node) == 0;
    return count;
}

#define AVOIDS(name) " task.placement.affinities[0]=service!=" name

/* The rule binds both services, whichever has it. */
TEST_LOOP(an_anti_affinity_takes_the_second_host_last, 0, 2)
{
    create("db", _i == 0 ? DB : DB AVOIDS("web"));
    create("web", _i == 0 ? "replicated.replicas=4" AVOIDS("db") : "replicated.replicas=4");
    ck_assert_int_eq(running_on("web", "n0") + running_on("web", "n1"), 0);
    expect_safe("n0", "n1");
    create("pinned", ON("n1") AVOIDS("db"));
    ck_assert_int_eq(running_on("pinned", "n1"), 1);
}

TEST(an_anti_affinity_to_a_service_without_data_ignores_the_mirror)
{
    create("db", DB);
    create("cache", "mirror.name=db mirror.size_bytes=1GiB" ON("n0"));
    create("web", "replicated.replicas=4" AVOIDS("cache"));
    ck_assert_int_gt(running_on("web", "n1"), 0);
}

TEST_LOOP(the_room_is_taken_last, 0, 2)
{
    create("db", DB RESERVES(6));
    create("web",
           _i == 0 ? "replicated.replicas=6" RESERVES(2) : "replicated.replicas=9" RESERVES(2));
    ck_assert_int_eq(running_on("web", "n1"), _i == 0 ? 1 : 4);
    run_ms(KEEPER_REPLACE_MS + 5000);
    expect_safe("n0", "n1");
}

/* In the second case, the displaced task finds no other host. */
TEST_LOOP(few_stateless_tasks_give_way_and_only_once, 0, 2)
{
    create("db", DB RESERVES(2));
    create("app", WRITES("files") " mirror.name=db mirror.size_bytes=1GiB" RESERVES(1));
    world_node_availability(w, "n2", DRAIN);
    create("small", "replicated.replicas=2" RESERVES(1) ON("n1"));
    create("big", RESERVES(6) " task.container.image=stubborn-20");
    ck_assert_int_eq(running_on("big", "n1"), 1);
    world_node_availability(w, "n2", _i == 0 ? ACTIVE : DRAIN);
    expect_safe("n0", "n1");
    power(0, false);
    run_ms(2000);
    expect_serving("n1");
    ck_assert_int_eq(running_on("app", "n1"), 1);
    run_ms(60000);
    ck_assert_int_eq(running_on("big", "n1"), 0);
    ck_assert_int_eq(running_on("big", "n2"), _i == 0);
    ck_assert_uint_eq(newest("big")->attempt, 2);
    ck_assert_uint_eq(newest("small")->attempt, 1);
}

TEST(a_move_or_a_drain_stops_no_other_service)
{
    create("db", DB RESERVES(6));
    create("web", RESERVES(6) ON("n1"));
    refused(move_to("n1"), "cannot run on node n1");
    world_node_availability(w, "n0", DRAIN);
    run_ms(30000);
    expect_serving("n2");
    ck_assert_int_eq(running_on("web", "n1"), 1);
}

TEST(stateless_tasks_give_way_to_a_shutdown)
{
    create("db", DB RESERVES(6));
    create("web", RESERVES(6) ON("n1"));
    shut_down(0);
    run_ms(20000);
    expect_serving("n1");
    ck_assert_int_eq(data()->last_move->type, SKEP__VOLUME_OPERATION__TYPE__MOVE);
    ck_assert_int_eq(running_on("web", "n1"), 0);
}

TEST(a_task_that_an_affinity_needs_stays)
{
    create("cache", "replicated.replicas=3");
    create("db", DB RESERVES(6) " task.placement.affinities[0]=service==cache");
    create("web", RESERVES(6) ON("n1"));
    expect_safe("n0", "n1");
    power(0, false);
    run_ms(10000);
    expect_serving("n1");
}

TEST(a_displaced_task_does_not_win_the_room_by_a_crash)
{
    create("db", DB RESERVES(6));
    create("web", RESERVES(6) ON("n1"));
    power(0, false);
    run_ms(10000);
    ck_assert(world_task_end(w, newest("db")->id, SKEP__TASK_STATE__TASK_FAILED));
    run_ms(20000);
    expect_serving("n1");
}

TEST_LOOP(other_tasks_stay_and_the_mirror_is_not_safe, 0, 3)
{
    static const char *const specs[] = { RESERVES(6) ON("n1") WRITES("own"),
                                         RESERVES(6)
                                             ON("n1") " task.restart.condition=RESTART_NONE",
                                         RESERVES(6) ON("n1")
                                             WRITES("/srv") " task.container.mounts[0].type=BIND" };

    create("db", DB RESERVES(6));
    create("other", specs[_i]);
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
    contains(mirror()->obstacle, "service db cannot run on node n1 (insufficient");
    contains(mirror()->obstacle, "memory; service other reserves some there)");
    power(0, false);
    run_ms(30000);
    ck_assert_int_eq(running_on("other", "n1"), 1);
}

static void halve_the_others(void)
{
    for (size_t i = 1; i < ARRAY_LEN(nodes); i++) {
        Skep__Node *node = copy_of(&store_node(w->store, nodes[i])->base);

        node->description->resources->memory_bytes /= 2;
        put(&node->base);
    }
}

TEST(mirrors_that_share_both_hosts_need_room_together)
{
    halve_the_others();
    world_node_availability(w, "n2", DRAIN);
    create_mirror("m2", "wiki");
    create("wiki", WRITES("pages") " mirror.size_bytes=1GiB" RESERVES(3));
    world_node_availability(w, "n1", DRAIN);
    run_ms(10000);
    world_node_availability(w, "n1", ACTIVE);
    create("db", DB RESERVES(3));
    ck_assert_int_eq(running_on("wiki", "n0"), 1);
    contains(mirror()->obstacle, "beside the others");
    world_node_availability(w, "n2", ACTIVE);
    run_ms(KEEPER_REPLACE_MS + 20000);
    ck_assert_int_eq(safety(), MIRROR_SAFE);
    ck_assert_uint_eq(drbd_disk_count(d, 2), 1);
}

TEST(hosts_that_all_lack_the_room_do_not_pass_the_copy_around)
{
    halve_the_others();
    create("db", DB RESERVES(3));
    create("app", WRITES("files") " mirror.name=db mirror.size_bytes=1GiB" RESERVES(3));
    run_ms(KEEPER_REPLACE_MS + 20000);
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
    ck_assert_uint_eq(drbd_disk_count(d, 2), 0);
}

TEST(a_task_without_a_node_needs_room_too)
{
    halve_the_others();
    create("db", DB RESERVES(3));
    create("web", RESERVES(5) ON("n0"));
    create("app", DB " mirror.name=db" RESERVES(3));
    ck_assert_str_eq(newest("app")->node_id, "");
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
}

TEST(a_task_whose_mirror_has_left_needs_no_room)
{
    halve_the_others();
    create("db", DB RESERVES(3));
    create("other", RESERVES(3) ON("n1") WRITES("own"));
    const Skep__Mirror *before = copy_of(&mirror()->base);
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->active_node_id = (char *)"n1";
    put(&m->base);
    CLEANUP_FREE char *why = scheduler_obstacle(w->scheduler, before, "n1");

    ck_assert_ptr_null(why);
}

/* ---- stamps ---- */

static int asked;

static char *count_question(void *ctx, const Skep__Mirror *m, const char *node_id)
{
    asked++;
    return scheduler_obstacle(ctx, m, node_id);
}

TEST_LOOP(a_stamp_alone_is_no_news, 0, 2)
{
    create("db", DB);
    Skep__Mirror *m = copy_of(&mirror()->base);
    const uint64_t since = store_version(w->store);
    struct store_event ev;

    m->sides[0]->stamp = MESSAGE_NEW(&arena, mirror_stamp);
    m->sides[0]->stamp->count = 1;
    m->used_bytes += (uint64_t)_i;
    put(&m->base);
    ck_assert_uint_eq(mirror()->sides[0]->stamp->count, 1);
    ck_assert_int_eq(store_history(w->store, since, &ev, 1), _i);
    struct core_env env = world_env(w);

    asked = 0;
    env.obstacle = count_question;
    keeper_ops.on_result(drbd_keeper(d), 0);
    (void)keeper_ops.run(drbd_keeper(d), &env, w->tx);
    ck_assert_int_eq(asked, _i);
}

/* ---- images ---- */

static void end_pull(const char *error)
{
    Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;
    Skep__VolumeStepStatus *status = MESSAGE_NEW(&arena, volume_step_status);
    Skep__VolumeStep **steps;

    ck_assert_uint_eq(mover_steps(w->mover, "n1", &arena, &steps), 1);
    status->id = steps[0]->id;
    status->error = (char *)error;
    status->state = error[0] != '\0' ? SKEP__VOLUME_STEP_STATUS__STATE__FAILED
                                     : SKEP__VOLUME_STEP_STATUS__STATE__DONE;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    ck_assert(mover_report(w->mover, "n1", &report));
    world_wake_cores(w);
}

TEST(a_mirror_is_safe_only_with_the_image)
{
    world_use_mover(w);
    keeper_check_images(drbd_keeper(d), mover_image_lack, w->mover);
    create("db", DB);
    ck_assert_int_eq(safety(), MIRROR_PULLING);
    end_pull("");
    run_ms(3700 * UINT64_C(1000)); /* the image is being looked for again */
    ck_assert_int_eq(safety(), MIRROR_SAFE);
    ck_assert_int_eq(
        world_service_update(w, "db", spec_service(&arena, "db", DB " task.container.image=new")),
        0);
    run_ms(120000);
    ck_assert_int_eq(safety(), MIRROR_PULLING);
    end_pull("No such image");
    run_ms(5000);
    contains(mirror()->obstacle, "node n1 cannot get the image of service db: No such image");
    change_leader();
    run_ms(5000);
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
    end_pull("");
    run_ms(5000);
    expect_safe("n0", "n1");
}

TEST_LOOP(the_images_of_partners_and_scheduled_jobs_count, 0, 2)
{
    world_use_mover(w);
    keeper_check_images(drbd_keeper(d), mover_image_lack, w->mover);
    create("db", DB);
    end_pull("");
    create("aide", _i == 0 ? "task.container.image=aide task.network_of=db"
                           : DB " task.container.image=aide mirror.name=db "
                                "replicated_job.max_concurrent=1 schedule.expression=@yearly");
    contains(mirror()->obstacle, "the image of service aide");
}

/* ---- waiting ---- */

TEST(a_large_mirror_waits_longer_for_its_host)
{
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->spec->size_bytes = 60 * GIB;
    put(&m->base);
    create("db", DB " mirror.size_bytes=60GiB");
    ck_assert_uint_eq(mirror_patience_minutes(mirror()), 20);
    power(1, false);
    run_ms(2 * KEEPER_REPLACE_MS - 5000);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, "n1");
    run_ms(15000);
    expect_safe("n0", "n2");
}

#define NEEDS_DB " depends_on[0].service=db depends_on[0].condition=STARTED"

TEST(a_dependent_that_fails_in_a_failover_skips_one_restart_delay)
{
    create("db", DB);
    create("web", ON("n2") NEEDS_DB);
    power(0, false);
    for (int again = 0; again < 2; again++) {
        ck_assert(world_task_end(w, newest("web")->id, SKEP__TASK_STATE__TASK_FAILED));
        run_ms(3000);
        ck_assert_int_eq(running_on("web", "n2"), !again);
    }
}

TEST_LOOP(the_delay_stays_if_it_was_given_or_there_is_no_mirror, 0, 3)
{
    static const char *const specs[] = { ON("n2") NEEDS_DB,
                                         ON("n2") NEEDS_DB " task.restart.delay=4s",
                                         ON("n2") NEEDS_DB " fixed_restart_delay=true" };

    world_node_availability(w, "n2", DRAIN);
    create("db", _i == 0 ? "replicated.replicas=1" : DB);
    world_node_availability(w, "n2", ACTIVE);
    create("web", specs[_i]);
    power(strcmp(task_node(), "n1") == 0, false);
    ck_assert(world_task_end(w, newest("web")->id, SKEP__TASK_STATE__TASK_FAILED));
    run_ms(3000);
    ck_assert_int_eq(running_on("web", "n2"), 0);
    run_ms(5000);
    ck_assert_int_eq(running_on("web", "n2"), 1);
}

/* The host is lost, or its agent ends the task when the disk has failed. */
TEST_LOOP(a_dependent_on_the_mirror_waits_for_no_timer, 0, 2)
{
    create("db", DB);
    create("app", WRITES("files") " mirror.name=db mirror.size_bytes=1GiB" HANGS NEEDS_DB);
    if (_i == 0) {
        power(0, false);
    } else {
        const struct id old = id_from_str(newest("app")->id);

        drbd_lose_disks(d, 0);
        run_ms(300);
        ck_assert(world_task_evict(w, old.s));
    }
    run_ms(2500);
    ck_assert_int_eq(running_on("app", "n1"), 1);
}
