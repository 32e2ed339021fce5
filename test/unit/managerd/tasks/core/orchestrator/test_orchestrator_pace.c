/* How the orchestrator starts very many tasks: at the agents' pace, and in linear time. */
#include "managerd/tasks/core/orchestrator/base/base.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "test/lib/core_rig.h"
#include "test/lib/unit.h"

enum { UNREPORTED = 10, REPLICAS = 2 * STORE_TX_ACTIONS_MAX, BIG = ORCHESTRATOR_SWEEP_TASKS + 10 };

static struct orchestrator *o;
static struct core_rig r;
static size_t first_count; /* tasks of the first transaction */

static size_t task_count(const char *service_id)
{
    return store_service_task_count(r.f.s, service_id);
}

static void setup(void)
{
    o = orchestrator_new();
    orchestrator_set_pace(o, UNREPORTED - 1);
    core_rig_init(&r, &orchestrator_ops, o);
    core_rig_add(&r, fixture_service(&r.f, "db", "db", 1));
    (void)core_rig_run(&r);
    core_rig_add(&r, fixture_service(&r.f, "web", "web", REPLICAS));
    (void)core_rig_decide(&r);
    ck_assert_int_eq(core_rig_land(&r), 0);
    first_count = task_count("web");
}

static void teardown(void)
{
    orchestrator_free(o);
    core_rig_deinit(&r);
}

FIXTURE(setup, teardown);

static void set_states(const char *service_id, uint64_t slot_count, Skep__TaskState state)
{
    struct store_iter it;

    for (uint64_t slot = 1; slot <= slot_count; slot++) {
        struct id id = id_from_str(store_slot_tasks(r.f.s, service_id, slot, &it)->id);

        core_rig_delta(&r, id.s, 0, (int)state);
    }
}

static uint64_t fall_behind(void)
{
    set_states("web", UNREPORTED, SKEP__TASK_STATE__TASK_ASSIGNED);
    uint64_t wake_ms = core_rig_run(&r);

    ck_assert_uint_eq(task_count("web"), first_count);
    return wake_ms;
}

static void assert_each_slot_once(uint64_t replicas)
{
    struct store_iter it;
    uint64_t slot = 0;

    for (const Skep__Task *t = store_service_tasks(r.f.s, "web", &it);
         t != NULL && t->slot == slot + 1; t = store_iter_next(&it))
        slot++;
    ck_assert_uint_eq(slot, replicas);
    ck_assert_uint_eq(task_count("web"), replicas);
}

TEST(new_tasks_wait_for_the_reports_of_earlier_ones)
{
    (void)fall_behind();
    set_states("web", UNREPORTED, SKEP__TASK_STATE__TASK_RUNNING);
    (void)core_rig_run(&r);
    assert_each_slot_once(REPLICAS);
}

TEST(agents_that_never_report_only_slow_new_tasks_down)
{
    for (uint64_t wake_ms = fall_behind(); wake_ms != CORE_NEVER; wake_ms = core_rig_run(&r))
        r.now_ms = wake_ms;
    assert_each_slot_once(REPLICAS);
}

TEST(new_tasks_wait_for_a_leader_that_is_late)
{
    r.unread_ms = 5000;
    (void)core_rig_run(&r);
    ck_assert_uint_eq(task_count("web"), first_count);
}

TEST(failed_tasks_are_replaced_while_new_ones_wait)
{
    (void)fall_behind();
    set_states("db", 1, SKEP__TASK_STATE__TASK_FAILED);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(task_count("db"), 2);
    set_states("web", 1, SKEP__TASK_STATE__TASK_FAILED);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(task_count("web"), first_count + 1);
}

/* Only a look at the earlier slots could find the failure, because it causes no event. */
TEST(scaling_up_judges_the_earlier_slots_only_at_its_end)
{
    struct store_iter it;
    struct id id = id_from_str(store_service_tasks(r.f.s, "web", &it)->id);

    ck_assert_int_eq(fixture_task_delta(&r.f, id.s, 0, NULL, SKEP__TASK_STATE__TASK_FAILED), 0);
    r.now_ms = core_rig_run(&r);
    assert_each_slot_once(REPLICAS);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(task_count("web"), REPLICAS + 1);
}

TEST(scaling_up_repeats_a_refused_transaction)
{
    (void)core_rig_decide(&r);
    store_tx_clear(r.f.tx);
    orchestrator_ops.on_result(o, -ERR_BUSY);
    (void)core_rig_run(&r);
    assert_each_slot_once(REPLICAS);
}

static void settle(void)
{
    for (uint64_t wake_ms = r.now_ms; wake_ms != CORE_NEVER; wake_ms = core_rig_run(&r))
        r.now_ms = wake_ms;
    r.now_ms += 1000;
}

static void scale(uint64_t replicas)
{
    Skep__Service *web = fixture_edit(&r.f, SKEP__KIND__KIND_SERVICE, "web");

    web->spec->replicated->replicas = replicas;
    core_rig_update(&r, web);
    settle();
}

static void fail_slot(uint64_t slot)
{
    struct store_iter it;
    struct id id = id_from_str(store_slot_tasks(r.f.s, "web", slot, &it)->id);

    core_rig_delta(&r, id.s, 0, SKEP__TASK_STATE__TASK_FAILED);
}

static void remove_first_task(void)
{
    struct store_iter it;
    struct id id = id_from_str(store_service_tasks(r.f.s, "web", &it)->id);

    core_rig_remove(&r, SKEP__KIND__KIND_TASK, id.s);
}

TEST(a_big_service_is_swept_in_pieces)
{
    scale(BIG);
    fail_slot(BIG);
    ck_assert_uint_eq(core_rig_decide(&r), r.now_ms);
    ck_assert_uint_eq(store_tx_action_count(r.f.tx), 0);
    (void)core_rig_run(&r);
    ck_assert_uint_eq(task_count("web"), BIG + 1);
}

TEST(a_change_behind_a_sweep_causes_another)
{
    scale(BIG);
    (void)queue_watch(o, "web");
    (void)core_rig_decide(&r);
    remove_first_task();
    r.now_ms += 1000;
    settle();
    assert_each_slot_once(BIG);
}

TEST(a_big_service_scales_both_ways_and_fills_gaps)
{
    scale(BIG);
    scale(BIG + 5);
    assert_each_slot_once(BIG + 5);
    scale(BIG);
    assert_each_slot_once(BIG);
    remove_first_task();
    settle();
    assert_each_slot_once(BIG);
}

TEST(scaling_up_follows_a_new_scale)
{
    scale(first_count + 1);
    assert_each_slot_once(first_count + 1);
}
