/* Tests which unhealthy replicas may be stopped. A task is named after its slot and attempt. */
#include <string.h>

#include "common/model/reason.h"
#include "common/model/task.h"
#include "common/text.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

enum { ROUND_S = 120, TURN_S = 300 };

static struct dispatcher_rig r;
static struct net_agent *agent;
static int scans;

static void change(Skep__Kind kind, const char *id, const char *assignments)
{
    void *object = fixture_edit(&r.core.f, kind, id);

    spec_set_all(object, &r.core.f.arena, assignments);
    core_rig_update(&r.core, object);
}

static void report(const char *id, const char *assignments)
{
    const Skep__Task *t = fixture_edit(&r.core.f, SKEP__KIND__KIND_TASK, id);
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

    spec_set_all(&t->status->base, &r.core.f.arena, assignments);
    delta.task_id = t->id;
    delta.status = t->status;
    store_tx_task(r.core.f.tx, &delta);
    core_rig_apply(&r.core);
}

static void add(const char *id)
{
    Skep__Task *t = fixture_task(&r.core.f, id, "web", (uint64_t)id[0] - 'a' + 1);

    t->attempt = (uint64_t)(id[1] - '0');
    t->node_id = fixture_str(&r.core.f, "n1");
    t->status->state = SKEP__TASK_STATE__TASK_STARTING;
    core_rig_add(&r.core, t);
}

static void recover(const char *id)
{
    report(id, "state=TASK_RUNNING unready=false unhealthy=false awaits_turn=false");
}

static void sicken(const char *id)
{
    report(id, "unready=true unhealthy=true awaits_turn=true");
}

static void end(const char *id)
{
    report(id, arena_printf(&r.core.f.arena,
                            "state=TASK_FAILED unready=false unhealthy=false awaits_turn=false "
                            "reason=%d error=unhealthy",
                            REASON(STOPPED_UNHEALTHY)));
}

static void replace(const char *id)
{
    dispatcher_rig_task_desired(&r, id, SKEP__TASK_STATE__TASK_SHUTDOWN);
    add((const char[]){ id[0], (char)(id[1] + 1), '\0' });
}

static void create(int replicas)
{
    scans = 4;
    dispatcher_rig_init(&r);
    dispatcher_rig_node(&r, "n1", 1);
    dispatcher_rig_service(&r, "web", "", false);
    change(SKEP__KIND__KIND_SERVICE, "web",
           arena_printf(&r.core.f.arena,
                        "spec.replicated.replicas=%d spec.task.container.healthcheck.interval=60s",
                        replicas));
    for (char id[] = "a1"; id[0] < 'a' + replicas; id[0]++) {
        add(id);
        recover(id);
    }
    agent = dispatcher_rig_agent(&r, "n1");
}

/* Returns the running tasks that the agent would stop after that time, if they were unhealthy. */
static const char *unspared_after(int seconds)
{
    const char *list = "";

    r.core.f.wall_ns += seconds * TEXT_NS_PER_S;
    for (int i = 0; i < scans; i++) {
        r.core.now_ms += 1000;
        dispatcher_rig_step(&r);
        dispatcher_rig_settle(&r);
    }
    for (const char *slot = "abcdef"; *slot != '\0'; slot++) {
        for (size_t i = 0; i < agent->task_count; i++) {
            const Skep__Task *t = store_task(r.core.f.s, agent->tasks[i].id);

            if (t->id[0] == *slot && !agent->tasks[i].spared && !task_has_ended(t))
                list = arena_printf(&r.core.f.arena, "%s%s", list, t->id);
        }
    }
    return list;
}
#define UNSPARED(seconds, list) ck_assert_str_eq(unspared_after(seconds), list)

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

FIXTURE(NULL, teardown);

TEST(a_single_replica_is_spared_only_once_it_has_company)
{
    create(1);
    UNSPARED(0, "a1");
    change(SKEP__KIND__KIND_SERVICE, "web", "spec.replicated.replicas=2");
    UNSPARED(0, "");
}

TEST(a_replica_that_is_unhealthy_alone_never_waits)
{
    create(2);
    UNSPARED(0, "");
    sicken("b1");
    UNSPARED(0, "b1");
    end("b1");
    replace("b1");
    recover("b2");
    sicken("a1");
    UNSPARED(0, "a1");
    recover("a1");
    UNSPARED(0, "");
}

/* Begins a restart of a1, while b1 and c1 wait. */
static void sicken_three(void)
{
    create(3);
    sicken("a1");
    UNSPARED(0, "a1");
    sicken("c1");
    sicken("b1");
    UNSPARED(0, "a1");
    dispatcher_rig_new_leader(&r);
    agent = dispatcher_rig_agent(&r, "n1");
    UNSPARED(ROUND_S, "a1");
    end("a1");
    UNSPARED(0, "");
    replace("a1");
    UNSPARED(ROUND_S, "");
}

TEST(the_others_get_time_to_recover_when_the_first_serves_again)
{
    sicken_three();
    recover("a2");
    UNSPARED(0, "");
    recover("c1");
    UNSPARED(ROUND_S, "b1");
}

TEST_LOOP(the_turn_passes_on_if_a_restart_does_not_help, 0, 3)
{
    sicken_three();
    if (_i == 0)
        report("a2", "unhealthy=true");
    if (_i == 1) {
        end("a2");
        replace("a2");
    }
    UNSPARED(_i == 2 ? TURN_S : 0, "c1");
}

/* _i == 1: the agent reports nothing, not even a timeout. */
TEST_LOOP(a_stop_that_hangs_does_not_hold_the_others_for_ever, 0, 2)
{
    create(2);
    sicken("a1");
    sicken("b1");
    UNSPARED(0, "a1");
    UNSPARED(ROUND_S, "a1");
    if (_i == 0)
        report("a1", arena_printf(&r.core.f.arena, "reason=%d error=timeout", REASON(RETRYING)));
    UNSPARED(_i == 0 ? 0 : TURN_S - ROUND_S, "a1b1");
}

TEST(as_many_restart_together_as_stay_healthy)
{
    create(5);
    sicken("a1");
    sicken("b1");
    sicken("c1");
    UNSPARED(0, "a1");
    UNSPARED(ROUND_S, "a1b1");
}

TEST(a_round_begins_at_once)
{
    create(6);
    sicken("a1");
    sicken("b1");
    sicken("c1");
    UNSPARED(0, "a1");
    scans = 1;
    UNSPARED(ROUND_S, "a1b1c1");
}

TEST(a_restart_by_an_older_agent_counts)
{
    create(2);
    end("a1");
    sicken("b1");
    UNSPARED(0, "");
}
