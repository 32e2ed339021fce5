/* Tests which version gets new tasks while an update waits and the former version cannot run. */
#include "common/model/service.h"
#include "common/model/task.h"
#include "test/lib/disks_rig.h"
#include "test/sim/cluster_files.h"

#define LOGS                                                                                       \
    "global= task.container.secrets[0].secret_name=key depends_on[0].service=web "                 \
    "depends_on[0].condition=HEALTHY task.container.image="

FIXTURE(setup, teardown);

static void deploy(const char *name, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec = spec_service(&a, name, assignments);
    int rc = world_service(w, name) != NULL ? world_service_deploy(w, spec)
                                            : world_service_create(w, spec);

    ck_assert_msg(rc == 0, "%s", w->e.message);
    world_run_ms(w, 20000);
}

static void has_one_task(const char *image, Skep__TaskState state)
{
    size_t count = 0;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "logs")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (!task_is_wanted(t))
            continue;
        ck_assert_str_eq(store_task_revision(w->store, t)->spec->task->container->image, image);
        ck_assert_int_eq(t->status->state, state);
        count++;
    }
    ck_assert_uint_eq(count, 1);
}

TEST(a_host_that_returns_gets_no_task_whose_secret_was_removed)
{
    ck_assert_int_eq(world_secret_put(w, "key", "1", ""), 0);
    deploy("web", "task.container.image=web:1");
    deploy("logs", LOGS "logs:1");
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_availability(w, disks_node(d, nodes[i]),
                                SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    deploy("web", "task.container.image=reject:2");
    world_run_ms(w, 700 * 1000);
    ck_assert_int_eq(world_secret_put(w, "key", "2", ""), 0);
    deploy("logs", LOGS "logs:2");
    ck_assert_msg(world_secret_remove(w, "key@1") == 0, "%s", w->e.message);
    world_node_availability(w, disks_node(d, "n0"), SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    world_run_ms(w, 1000);
    has_one_task("logs:2", SKEP__TASK_STATE__TASK_READY);
    deploy("web", "task.container.image=web:3");
    has_one_task("logs:2", SKEP__TASK_STATE__TASK_RUNNING);
}

#define ONCE "task.restart.condition=RESTART_NONE task.restart.may_exit=true task.container.image="
#define STATE_OF(name) service_update_state(world_service(w, name))

static void end_migration(Skep__TaskState state)
{
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(w->store, world_service(w, "migrate")->id, &it);

    while (t != NULL && t->status->state != SKEP__TASK_STATE__TASK_RUNNING)
        t = store_iter_next(&it);
    ck_assert_ptr_nonnull(t);
    ck_assert(world_task_end(w, t->id, state));
    world_run_ms(w, 2000);
}

static void start_migration(void)
{
    Skep__Service service = *world_service(w, "migrate");

    service.start_count++;
    store_tx_update(w->tx, &service.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    world_run_ms(w, 20000);
}

/* In the second case no service waits for it, so it may be a server that has crashed. */
TEST_LOOP(the_outcome_of_a_migrations_update_follows_its_end, 0, 2)
{
    deploy("migrate", ONCE "exit-1");
    deploy("web", _i == 0 ? "depends_on[0].service=migrate depends_on[0].condition=COMPLETED" : "");
    deploy("migrate", ONCE "long");
    ck_assert_int_eq(STATE_OF("migrate"), SKEP__UPDATE_STATUS__STATE__COMPLETED);
    end_migration(SKEP__TASK_STATE__TASK_FAILED);
    ck_assert_int_eq(service_is_paused(world_service(w, "migrate")), _i == 0);
    start_migration();
    ck_assert_int_eq(service_is_paused(world_service(w, "migrate")), _i == 0);
    end_migration(SKEP__TASK_STATE__TASK_COMPLETE);
    ck_assert_int_eq(STATE_OF("migrate"), SKEP__UPDATE_STATUS__STATE__COMPLETED);
}
