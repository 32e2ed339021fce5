/* What the stories about plans (test/data/orchestrator/plan*.txt) do not show: ids, secrets and
 * limits. */
#include <string.h>

#include "common/model/level.h"
#include "managerd/plans/core/outcome.h"
#include "managerd/store/revisions.h"
#include "test/lib/control_methods.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_plan.h"

#define NEW_ID "0123456789abcdefghijklmno"

static struct world world;
static struct world_plan plan;
static struct err e;
static int steps_left;

static void setup(void)
{
    world_init(&world, 1);
    world_raise_level(&world, LEVEL_NEWEST);
    world_use_scheduler(&world);
    world_node_add(&world, "a");
    plan = (struct world_plan){ .count = 0 };
}

static void teardown(void)
{
    world_plan_deinit(&plan);
    world_deinit(&world);
}

static void create(const char *name, const char *assignments)
{
    ck_assert_int_eq(world_service_create(&world, spec_service(&plan.arena, name, assignments)), 0);
}

static const Skep__PlanService *only_service(void)
{
    ck_assert_msg(world_plan_run(&world, &plan, 1, &e) == 0, "%s", e.message);
    ck_assert_uint_eq(plan.answer.n_services, 1);
    return plan.answer.services[0];
}

static bool answer_has(const char *text)
{
    size_t size = skep__plan_response__get_packed_size(&plan.answer);
    uint8_t *packed = arena_alloc(&plan.arena, size);

    return memmem(packed, skep__plan_response__pack(&plan.answer, packed), text, strlen(text)) !=
           NULL;
}

static bool out_of_steps(void *ctx, bool playing)
{
    (void)ctx, (void)playing;
    return steps_left-- <= 0;
}

FIXTURE(setup, teardown);

TEST(a_new_secret_is_named_by_the_given_id_and_never_shown)
{
    Skep__SecretCreateRequest request = SKEP__SECRET_CREATE_REQUEST__INIT;

    spec_set_all(&request.base, &plan.arena, "spec.annotations.name=password");
    request.spec->data = (ProtobufCBinaryData){ 7, (uint8_t *)"hunter2" };
    world.plan = &plan;
    ck_assert_int_eq(world_change(&world, control_secret_create, &request.base), 0);
    plan.changes[0].new_id = NEW_ID;
    create("web", "task.container.secrets[0].secret_id=" NEW_ID
                  " task.container.secrets[0].secret_name=password"
                  " task.container.secrets[0].file.name=password");
    ck_assert_uint_eq(only_service()->created, 1);
    ck_assert_str_eq(plan.answer.results[0]->object_id, NEW_ID);
    ck_assert(answer_has("password"));
    ck_assert(!answer_has("hunter2"));
}

TEST(specs_are_normalised_and_have_no_credentials)
{
    create("web", "task.container.registry_auth=b2xkLWxvZ2lu");
    world.plan = &plan;
    ck_assert_int_eq(
        world_service_update(&world, "web",
                             spec_service(&plan.arena, "web",
                                          "task.container.image=nginx:2 "
                                          "task.container.registry_auth=bmV3LWxvZ2lu")),
        0);
    const Skep__PlanService *s = only_service();

    ck_assert_str_eq(s->before->spec->task->container->image, "nginx:1");
    ck_assert_str_eq(s->after->spec->task->container->image, "nginx:2");
    ck_assert_uint_eq(s->after->spec->replicated->replicas, 1);
    ck_assert(!answer_has("b2xkLWxvZ2lu") && !answer_has("bmV3LWxvZ2lu"));
}

TEST_LOOP(a_plan_says_whether_a_task_stops_first, 0, 2)
{
    const char *change = _i == 0 ? "task.container.image=nginx:2"
                                 : "task.container.image=nginx:2 update.order=ORDER_START_FIRST";

    create("web", "");
    world_run_ms(&world, 10000);
    world.plan = &plan;
    ck_assert_int_eq(world_service_update(&world, "web", spec_service(&plan.arena, "web", change)),
                     0);
    ck_assert_int_eq(only_service()->stops_first, _i == 0);
}

TEST(a_long_list_is_cut_but_shows_tasks_that_wait)
{
    world.plan = &plan;
    create("web", "replicated.replicas=1203 task.placement.max_replicas=1200");
    const Skep__PlanService *s = only_service();

    ck_assert_uint_eq(s->created, 1203);
    ck_assert_uint_eq(s->waiting, 3);
    ck_assert_uint_le(s->n_tasks, OUTCOME_SERVICE_TASKS_MAX);
    ck_assert_ptr_nonnull(strstr(s->tasks[s->n_tasks - 1]->waits, "max replicas"));
}

TEST(a_plan_that_is_stopped_says_so)
{
    world.plan = &plan;
    create("batch", "replicated_job.total_completions=1000 replicated_job.max_concurrent=1");
    plan.must_stop = out_of_steps;
    steps_left = 50;
    ck_assert_uint_lt(only_service()->created, 50);
    ck_assert_ptr_nonnull(strstr(plan.answer.incomplete, "ran out"));
    steps_left = 0;
    ck_assert_int_eq(world_plan_run(&world, &plan, 1, &e), -ERR_TIMEOUT);
}

TEST(an_answer_that_no_call_could_carry_is_refused)
{
    enum { ARGUMENT_BYTES = 60000 };
    char *value = arena_alloc(&plan.arena, ARGUMENT_BYTES + 1);

    memset(value, 'x', ARGUMENT_BYTES);
    world.plan = &plan;
    for (int i = 0; i <= DRY_RUN_ANSWER_BYTES_MAX / ARGUMENT_BYTES; i++) {
        Skep__ServiceSpec *spec =
            spec_service(&plan.arena, arena_printf(&plan.arena, "s%d", i), "");

        spec->task->container->args = &value;
        spec->task->container->n_args = 1;
        ck_assert_int_eq(world_service_create(&world, spec), 0);
    }
    ck_assert_int_eq(world_plan_run(&world, &plan, 1, &e), -ERR_TOO_BIG);
    ck_assert_ptr_nonnull(strstr(e.message, "plan fewer services"));
}

TEST(only_changes_can_be_planned)
{
    ck_assert(dry_run_allows(control_method_find(SKEP__METHOD__METHOD_NODE_UPDATE)));
    ck_assert(!dry_run_allows(control_method_find(SKEP__METHOD__METHOD_UNLOCK_KEY)));
    ck_assert(!dry_run_allows(control_method_find(SKEP__METHOD__METHOD_CLUSTER_UPDATE)));
    ck_assert(!dry_run_allows(control_method_find(SKEP__METHOD__METHOD_PLAN)));
}

/* Otherwise the time for the plan of a stack would grow with the square of its size. */
TEST(a_sandbox_does_not_rewrite_the_history_of_a_stack)
{
    create("web", "annotations.labels[0].key=com.docker.stack.namespace "
                  "annotations.labels[0].value=shop");
    struct store_snapshot *snapshot = store_snapshot_take(world.store);
    struct sandbox *b = sandbox_new(&(struct sandbox_setup){ .snapshot = snapshot });
    const Skep__History *before = revisions_of_stack(sandbox_store(b), "shop");
    struct store_tx *tx = store_tx_new();
    ProtobufCBinaryData packed;

    ck_assert_ptr_nonnull(before);
    uint64_t changed = before->changed;

    store_tx_remove(tx, SKEP__KIND__KIND_SERVICE, world_service(&world, "web")->id, 0);
    store_tx_pack(tx, 1, NULL, &packed.data, &packed.len);
    ck_assert_msg(sandbox_apply(b, packed, &e) == 0, "%s", e.message);
    const Skep__History *after = revisions_of_stack(sandbox_store(b), "shop");

    ck_assert(after != NULL && after->changed == changed);
    free(packed.data);
    store_tx_free(tx);
    sandbox_free(b);
    store_snapshot_free(snapshot);
}
