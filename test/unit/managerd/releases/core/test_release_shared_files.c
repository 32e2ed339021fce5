/* A service whose files are declared as shared runs twice on their host, and is rolled back. */
#include "managerd/model/writer.h"
#include "test/unit/managerd/releases/core/visited_shop.h"

#define M " task.container.mounts"
#define AUTO "https.routes[0]=a.test:80 update.order=ORDER_AUTO rollback.order=ORDER_AUTO"
#define PLAIN AUTO DATA "uploads"
#define SHARED PLAIN M "[0].volume_shared=true"
#define ALSO(source) M "[1].type=VOLUME" M "[1].target=/more" M "[1].source=" source

FIXTURE(open_shop, close_shop);

/* Returns the number of running tasks, which must all be on the volume's host. */
static size_t count_running(void)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (task_state(t) != SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        ck_assert_str_eq(t->node_id, volume("uploads")->holder->node_id);
        count++;
    }
    return count;
}

static void deploy(const char *image, const char *settings)
{
    send("web", image, settings);
    ends_as(RELEASE(PASSED), "");
    failed_seconds = 0;
}

TEST(a_good_release_fails_no_request_even_if_it_adds_the_key)
{
    deploy("web:2", PLAIN);
    send("web", "slow-2:3", SHARED);
    ends_as(RELEASE(PASSED), "");
    ck_assert_uint_eq(failed_seconds, 0);
    ck_assert_uint_eq(count_running(), 1);
    ck_assert(volume_settings_of(w->store, volume("uploads")).sync);
}

TEST_LOOP(a_bad_release_is_taken_back_with_the_key_that_it_has_added, 0, 2)
{
    deploy("web:2", _i == 0 ? SHARED : PLAIN);
    send("web", "bad:3", SHARED);
    ends_as(RELEASE(TAKEN_BACK), "failed");
    has_image("web", "web:2");
    ck_assert_uint_eq(failing_percent(), 0);
    ck_assert_int_eq(world_service(w, "web")->spec->task->container->mounts[0]->volume_shared,
                     _i == 0);
}

TEST_LOOP(an_undeclared_mount_keeps_the_former_rules, 0, 2)
{
    const char *settings = _i == 0 ? SHARED ALSO("db") : SHARED ALSO("uploads");

    deploy("web:2", settings);
    ck_assert(writer_stops_first(w->store, world_service(w, "web")));
    send("web", "bad:3", settings);
    ends_as(RELEASE(FAILED), "failed");
    contains(release()->notes[0], "its data in /more");
}

TEST(the_replicas_of_a_stack_share_one_volume)
{
    deploy("web:2", SHARED " replicated.replicas=3 volume_policy=VOLUME_POLICY_WAIT");
    ck_assert_uint_eq(count_running(), 3);
}

TEST(a_move_takes_both_tasks_of_an_update_along)
{
    deploy("web:2", SHARED);
    const char *target = strcmp(volume("uploads")->holder->hostname, "n1") == 0 ? "n2" : "n1";

    send("web", "slow-9:3", SHARED);
    visit(2);
    ck_assert_int_eq(disks_move(d, "uploads", target), 0);
    run_ms(120 * 1000);
    ck_assert_str_eq(volume("uploads")->holder->hostname, target);
    ck_assert_uint_eq(count_running(), 1);
}

TEST_LOOP(a_rollback_to_the_key_stops_the_version_that_has_withdrawn_it, 0, 2)
{
    const char *order = _i == 0 ? "" : FIRST;
    Skep__ServiceUpdateRequest back = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    deploy("slow-5:2", arena_printf(&arena, SHARED "%s", order));
    protect(false);
    send("web", "web:3", arena_printf(&arena, PLAIN "%s", order));
    visit(60);
    back.id = world_service(w, "web")->id;
    back.rollback = true;
    ck_assert_int_eq(world_change(w, control_service_update, &back.base), 0);
    for (int i = 0; i < 600; i++) {
        struct store_iter it;
        size_t started = 0;

        world_run_ms(w, 100);
        for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
             t != NULL; t = store_iter_next(&it))
            started += !task_has_ended(t) && task_state(t) >= SKEP__TASK_STATE__TASK_STARTING;
        ck_assert_uint_le(started, 1);
    }
    has_image("web", "slow-5:2");
    ck_assert_uint_eq(count_running(), 1);
}

TEST_LOOP(postgresql_cannot_be_declared, 0, 2)
{
    Skep__ServiceSpec *spec =
        spec_service(&arena, "db",
                     "task.container.image=postgres:17" DATA "pg" M "[0].volume_shared=true" M
                     "[0].target=/var/lib/postgresql/data");

    if (_i == 1)
        spec->task->container->mounts[0]->source = (char *)"";
    refused(world_service_create(w, spec), "only for plain files");
}
