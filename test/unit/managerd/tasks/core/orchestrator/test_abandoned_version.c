/* Tests that a rollback lets no waiting task of the version that it leaves start on a volume. */
#include "common/model/service.h"
#include "common/model/task.h"
#include "test/lib/disks_rig.h"

#define DB                                                                                         \
    "replicated.replicas=3 update.parallelism=0 rollback.parallelism=1 "                           \
    "rollback.progress_deadline=60000000000" DATA "data task.container.image="

FIXTURE(setup, teardown);

static void update(const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_int_eq(world_service_update(w, "db", spec_service(&a, "db", assignments)), 0);
}

static size_t count_tasks(const char *image, bool (*counts)(const Skep__Task *))
{
    size_t count = 0;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "db")->id, &it);
         t != NULL; t = store_iter_next(&it))
        count += counts(t) &&
                 strcmp(store_task_revision(w->store, t)->spec->task->container->image, image) == 0;
    return count;
}

static bool has_run(const Skep__Task *t)
{
    return t->running_at != 0;
}

/* In the second round, the rollback has missed its deadline when the host returns. */
TEST_LOOP(no_waiting_task_starts_when_the_host_returns, 0, 2)
{
    create("db", DB "db:1");
    world_node_availability(w, "n0", DRAIN);
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    world_node_drain_within(w, "n0", 1);
    world_run_ms(w, 5000);
    update(DB "db:2");
    world_run_ms(w, 5000);
    ck_assert_uint_eq(count_tasks("db:2", task_is_wanted), 3);
    ck_assert_int_eq(world_service_update(w, "db", NULL), 0);
    world_run_ms(w, _i == 0 ? 1000 : 100000);
    ck_assert_int_eq(service_is_paused(world_service(w, "db")), _i);
    world_node_availability(w, "n0", ACTIVE);
    world_run_ms(w, 30000);
    ck_assert_uint_eq(count_tasks("db:2", has_run), 0);
    ck_assert_uint_eq(count_tasks("db:1", task_serves), 3);
}
