/* When `compose up` takes a service for started, and when it gives up. */
#include <stdlib.h>

#include "common/arena.h"
#include "ctl/compose/judge.h"
#include "test/lib/unit.h"

#define S(name) SKEP__TASK_STATE__TASK_##name
#define ONCE SKEP__RESTART_CONDITION__RESTART_NONE

enum { SINCE = 10, OLD = 5, NEW = 20, TASKS_MAX = 4 };

struct task {
    uint64_t slot; /* 0 ends the list */
    Skep__TaskState state, desired;
    uint64_t version, restarts;
    bool outdated, node_down, unhealthy;
};

/* clang-format off */
#define UNHEALTHY { 1, S(STARTING), S(RUNNING), .version = NEW, .unhealthy = true }

static const struct {
    const char *why;
    enum verdict_state expected;
    uint32_t replicas;
    struct task tasks[TASKS_MAX];
    Skep__RestartCondition restart;
    Skep__UpdateStatus__State update;
    bool must_complete, must_be_healthy, others_start, verify, replaced, scales;
} cases[] = {
    { "no task yet", VERDICT_WAITING, .replicas = 1 },
    { "no replicas", VERDICT_COMPLETED, .replicas = 0 },
    { "all run", VERDICT_RUNNING, 2, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = NEW }, { 2, S(RUNNING), S(RUNNING), .version = NEW } } },
    { "one is missing", VERDICT_WAITING, 2, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = NEW } } },
    { "one too many", VERDICT_WAITING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD }, { 2, S(RUNNING), S(RUNNING), .version = OLD } } },
    { "it pulls", VERDICT_STARTING, 1, .tasks = { { 1, S(PREPARING), S(RUNNING), .version = NEW } } },
    { "it has no node", VERDICT_WAITING, 1, .tasks = { { 1, S(PENDING), S(RUNNING), .version = NEW } } },
    { "it is held back", VERDICT_WAITING, 1, .tasks = { { 1, S(READY), S(READY), .version = NEW } } },
    { "its node is down", VERDICT_WAITING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD, .node_down = true } } },
    { "only the old version runs", VERDICT_WAITING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD, .outdated = true } } },
    { "the old version still serves", VERDICT_STARTING, 1,
      .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD, .outdated = true }, { 1, S(RUNNING), S(RUNNING), .version = NEW } } },
    { "it was stopped and is about to start", VERDICT_WAITING, 1, .tasks = { { 1, S(SHUTDOWN), S(SHUTDOWN), .version = OLD } } },
    { "a migration runs", VERDICT_STARTING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = NEW } }, .restart = ONCE, .must_complete = true },
    { "it completed earlier", VERDICT_COMPLETED, 1, .tasks = { { 1, S(COMPLETE), S(SHUTDOWN), .version = OLD } }, .restart = ONCE },
    { "it fails for good", VERDICT_FAILED, 1, .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW } }, .restart = ONCE },
    { "it failed before this command", VERDICT_WAITING, 1, .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = OLD } }, .restart = ONCE },
    { "it is rejected", VERDICT_FAILED, 1,
      .tasks = { { 1, S(REJECTED), S(SHUTDOWN), .version = NEW }, { 1, S(READY), S(READY), .version = NEW, .restarts = 1 } } },
    { "it crashed once", VERDICT_RETRYING, 1,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW }, { 1, S(READY), S(READY), .version = NEW, .restarts = 1 } } },
    { "it crashed three times", VERDICT_FAILED, 1,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW, .restarts = 2 }, { 1, S(READY), S(READY), .version = NEW, .restarts = 3 } } },
    { "it exits with 0 again and again", VERDICT_FAILED, 1,
      .tasks = { { 1, S(COMPLETE), S(SHUTDOWN), .version = NEW, .restarts = 2 }, { 1, S(READY), S(READY), .version = NEW, .restarts = 3 } } },
    { "it crashes while its database starts", VERDICT_RETRYING, 1, .others_start = true,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW, .restarts = 2 }, { 1, S(READY), S(READY), .version = NEW, .restarts = 3 } } },
    { "its restart runs", VERDICT_RUNNING, 1,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW, .restarts = 2 }, { 1, S(RUNNING), S(RUNNING), .version = NEW, .restarts = 3 } } },
    { "its restart finds no node", VERDICT_WAITING, 1,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW }, { 1, S(PENDING), S(RUNNING), .version = NEW, .restarts = 1 } } },
    { "it is unhealthy", VERDICT_UNHEALTHY, 1, .tasks = { UNHEALTHY } },
    { "it is unhealthy at --wait", VERDICT_FAILED, 1, .tasks = { UNHEALTHY }, .verify = true },
    { "others wait for its health", VERDICT_FAILED, 1, .tasks = { UNHEALTHY }, .must_be_healthy = true },
    { "a migration is unhealthy", VERDICT_STARTING, 1, .tasks = { UNHEALTHY }, .restart = ONCE, .must_complete = true },
    { "the managers have yet to judge its health", VERDICT_STARTING, 1, .tasks = { UNHEALTHY }, .update = SKEP__UPDATE_STATUS__STATE__UPDATING },
    { "one is unhealthy, and one is missing", VERDICT_WAITING, 2, .tasks = { UNHEALTHY } },
    { "the update is monitored", VERDICT_STARTING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = NEW } },
      .update = SKEP__UPDATE_STATUS__STATE__UPDATING, .verify = true },
    { "it is scaled beside a failed update", VERDICT_RUNNING, 2, .update = SKEP__UPDATE_STATUS__STATE__PAUSED, .scales = true,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW }, { 2, S(RUNNING), S(RUNNING), .version = NEW, .outdated = true } } },
    { "its new replica has yet to start", VERDICT_STARTING, 2, .update = SKEP__UPDATE_STATUS__STATE__PAUSED, .scales = true,
      .tasks = { { 1, S(FAILED), S(SHUTDOWN), .version = NEW }, { 2, S(PREPARING), S(RUNNING), .version = NEW, .outdated = true } } },
    { "the update is rolled back", VERDICT_FAILED, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD } },
      .update = SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED, .replaced = true },
    { "an earlier update was rolled back", VERDICT_RUNNING, 1, .tasks = { { 1, S(RUNNING), S(RUNNING), .version = OLD } },
      .update = SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED },
};
/* clang-format on */

static Skep__Meta *meta_of(struct arena *a, uint64_t version)
{
    Skep__Meta *meta = ARENA_NEW(a, Skep__Meta);

    skep__meta__init(meta);
    meta->version = meta->spec_version = version;
    return meta;
}

static struct judged_task task_of(struct arena *a, const struct task *from, uint64_t attempt)
{
    Skep__Task *t = ARENA_NEW(a, Skep__Task);

    skep__task__init(t);
    t->meta = meta_of(a, from->version);
    t->slot = from->slot;
    t->attempt = attempt;
    t->restarts = from->restarts;
    t->cause =
        from->restarts > 0 ? SKEP__TASK_CAUSE__CAUSE_RESTARTED : SKEP__TASK_CAUSE__CAUSE_CREATED;
    t->desired_state = from->desired;
    t->status = ARENA_NEW(a, Skep__TaskStatus);
    skep__task_status__init(t->status);
    t->status->state = from->state;
    t->status->unhealthy = t->status->unready = from->unhealthy;
    if (from->state == S(FAILED))
        t->status->error = (char *)"non-zero exit";
    return (struct judged_task){ t, !from->outdated, from->node_down };
}

TEST_LOOP(verdicts, 0, ARRAY_LEN(cases))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Service service = SKEP__SERVICE__INIT;
    Skep__ServiceSpec spec = SKEP__SERVICE_SPEC__INIT;
    Skep__TaskSpec task = SKEP__TASK_SPEC__INIT;
    Skep__RestartPolicy restart = SKEP__RESTART_POLICY__INIT;
    Skep__ReplicatedMode mode = SKEP__REPLICATED_MODE__INIT;
    Skep__UpdateStatus update = SKEP__UPDATE_STATUS__INIT;
    struct judged_task tasks[TASKS_MAX];
    struct judged_service s = { .service = &service,
                                .tasks = tasks,
                                .spec_version = cases[_i].replaced ? NEW - 1 : NEW,
                                .must_complete = cases[_i].must_complete,
                                .must_be_healthy = cases[_i].must_be_healthy,
                                .verify = cases[_i].verify,
                                .held = cases[_i].scales,
                                .excuses = cases[_i].scales,
                                .since = SINCE,
                                .calm_since = cases[_i].others_start ? UINT64_MAX : SINCE };

    mode.replicas = cases[_i].replicas;
    restart.condition = cases[_i].restart;
    update.state = cases[_i].update;
    task.restart = &restart;
    spec.task = &task;
    spec.mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    spec.replicated = &mode;
    service.spec = &spec;
    service.meta = meta_of(&a, NEW);
    service.update_status = &update;
    for (; s.task_count < TASKS_MAX && cases[_i].tasks[s.task_count].slot != 0; s.task_count++)
        tasks[s.task_count] = task_of(&a, &cases[_i].tasks[s.task_count], s.task_count + 1);
    enum verdict_state state = judge(&s).state;

    ck_assert_msg(state == cases[_i].expected, "%s: verdict %d", cases[_i].why, (int)state);
}
