/* Tests what an operator's rollback of a protected project does with its migration. */
#include "common/model/task.h"
#include "test/lib/disks_rig.h"

#define AFTER "depends_on[0].service=migrate depends_on[0].condition=COMPLETED"

static struct arena arena;
static uint64_t batch;
static const char *warning;

static void send(const char *name, const char *image, const char *more)
{
    Skep__ServiceSpec *spec =
        spec_service(&arena, name,
                     arena_printf(&arena,
                                  "annotations.labels[0].key=com.docker.stack.namespace "
                                  "annotations.labels[0].value=shop task.container.image=%s %s",
                                  image, more));
    int rc = world_service(w, name) != NULL ? world_service_deploy(w, spec)
                                            : world_service_create(w, spec);

    ck_assert_msg(rc == 0, "%s", w->e.message);
}

static void protect(bool on)
{
    Skep__ProjectProtectRequest request = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    request.name = (char *)"shop";
    request.protect = on;
    ck_assert_int_eq(world_change(w, control_project_protect, &request.base), 0);
}

static void has_image(const char *name, const char *image)
{
    ck_assert_str_eq(world_service(w, name)->spec->task->container->image, image);
}

static void deploy(const char *migration, const char *web)
{
    store_tx_author(w->tx, "ann@m1", ++batch);
    send("migrate", migration, "task.restart.condition=RESTART_NONE task.restart.may_exit=true");
    store_tx_author(w->tx, "ann@m1", batch);
    send("web", web, AFTER);
    world_run_ms(w, 60000);
}

static int note_warning(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    int rc = control_stack_rollback(env, request, tx, subject, e);

    warning = arena_strdup(&arena, subject->warning_count > 0 ? subject->warnings[0] : "");
    return rc;
}

static const char *running_images(void)
{
    const char *running = "";
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (task_is_live(t) && task_serves(t))
            running = arena_printf(&arena, "%s%s", running,
                                   store_task_revision(w->store, t)->spec->task->container->image);
    }
    return running;
}

/* Afterwards, the migration has the first image, and web's only running task has the second. */
static void roll_back(uint64_t number, const char *migration, const char *web)
{
    Skep__StackRollbackRequest request = SKEP__STACK_ROLLBACK_REQUEST__INIT;

    request.stack = (char *)"shop";
    request.number = number;
    ck_assert_int_eq(world_change(w, note_warning, &request.base), 0);
    world_run_ms(w, 60000);
    has_image("migrate", migration);
    ck_assert_str_eq(running_images(), web);
}

static void close_shop(void)
{
    teardown();
    arena_deinit(&arena);
}

FIXTURE(setup, close_shop);

TEST_LOOP(only_a_protected_migration_stays, 0, 2)
{
    deploy("exit-1:1", "web:1");
    protect(_i);
    deploy("exit-1:2", "web:2");
    roll_back(1, _i ? "exit-1:2" : "exit-1:1", "web:1");
    ck_assert_int_eq(strstr(warning, "migrate stays as it is") != NULL, _i);
}

TEST(an_added_migration_stays)
{
    send("web", "web:1", "");
    world_run_ms(w, 10000);
    protect(true);
    deploy("exit-1:2", "web:2");
    roll_back(1, "exit-1:2", "web:1");
}

TEST(a_failed_migration_holds_back_only_its_own_code)
{
    deploy("exit-1:1", "web:1");
    protect(true);
    deploy("exit-1:2", "web:2");
    deploy("crash-1:3", "web:3");
    roll_back(1, "crash-1:3", "web:1");
    roll_back(3, "crash-1:3", "web:1");
    deploy("exit-1:6", "web:6");
    roll_back(4, "exit-1:6", "web:1"); /* revision 4 contains the failed migration */
    roll_back(3, "crash-1:3", "web:1");
}

TEST_LOOP(a_removed_service_returns_only_if_its_migration_has_completed, 0, 2)
{
    deploy("exit-1:1", "web:1");
    deploy(_i ? "crash-1:2" : "exit-1:2", "web:2");
    deploy("exit-1:3", "web:3");
    ck_assert_int_eq(world_service_remove(w, "web"), 0);
    protect(true);
    roll_back(2, _i ? "crash-1:2" : "exit-1:3", _i ? "" : "web:2");
}

TEST_LOOP(a_first_version_that_never_ran_waits_for_a_migration, 0, 2)
{
    if (_i) { /* a migration of the time before web does not count */
        send("migrate", "exit-1:0",
             "task.restart.condition=RESTART_NONE task.restart.may_exit=true");
        world_run_ms(w, 10000);
    }
    deploy("crash-1:1", "web:1");
    protect(true);
    deploy("crash-1:2", "web:2");
    roll_back(_i ? 2 : 1, "crash-1:2", "");
    deploy("exit-1:4", "web:4");
    deploy("crash-1:5", "web:5");
    roll_back(_i ? 2 : 1, "crash-1:5", "web:1");
}

TEST(a_first_version_that_ran_does_not_wait_although_its_tasks_are_gone)
{
    deploy("exit-1:1", "web:1");
    protect(true);
    deploy("crash-1:2", "web:2 replicated.replicas=0");
    roll_back(1, "crash-1:2", "web:1");
}

/* The migration is a job or an ordinary service, and has completed once or never. Its failures then
 * fill its history, and web has no task left either. */
TEST_LOOP(a_rollback_without_replicas_proves_no_migration, 0, 4)
{
    const char *mode = _i % 2 ? "replicated_job.total_completions=1" : "replicated.replicas=1";
    const char *more = arena_printf(&arena, "%s task.restart.condition=RESTART_NONE%s", mode,
                                    _i % 2 ? "" : " task.restart.may_exit=true");
    const bool ran = _i >= 2;

    send("migrate", ran ? "exit-1:1" : "crash-1:1", more);
    send("web", "web:1", AFTER);
    world_run_ms(w, 10000);
    scale("web", 0);
    protect(true);
    for (int i = 2; i <= 8; i++) {
        send("migrate", arena_printf(&arena, "crash-1:%d", i), more);
        world_run_ms(w, 10000);
    }
    send("web", "web:2", AFTER " replicated.replicas=0");
    roll_back(3, "crash-1:8", "");
    has_image("web", "web:1");
    scale("web", 1);
    world_run_ms(w, 60000);
    ck_assert_str_eq(running_images(), ran ? "web:1" : "");
}
