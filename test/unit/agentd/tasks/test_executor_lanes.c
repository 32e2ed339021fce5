/* agentd/tasks/executor: which operations wait for which. The loop stands still, so none ends. */
#include "agentd/tasks/executor/internal.h"

#include "agentd/part/part.h"
#include "test/lib/agent_rig.h"

FILE_FIXTURE(rig_start, rig_teardown);

enum { EACH = EXECUTOR_BUILD_MAX + 1 };

TEST_LOOP(tasks_on_mirrors_and_other_tasks_do_not_wait_for_each_other, 0, 2)
{
    UNTIL(engine_version(agent->engine) != 0);
    struct task_entry entries[2][EACH] = { 0 }, *listed[2 * EACH];
    struct task_table table = { .entries = listed };
    const struct executor_options o = {
        .loop = loop, .engine = agent->engine, .table = &table, .run_dir = ""
    };
    struct executor *ex = executor_new(&o);
    Skep__ContainerSpec container = SKEP__CONTAINER_SPEC__INIT;
    Skep__TaskSpec task_spec = SKEP__TASK_SPEC__INIT;
    Skep__ServiceSpec spec = SKEP__SERVICE_SPEC__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    Skep__ExpectedVolume volumes[2] = { SKEP__EXPECTED_VOLUME__INIT, SKEP__EXPECTED_VOLUME__INIT };
    Skep__ExpectedVolume *of[2] = { &volumes[0], &volumes[1] };
    Skep__TaskAssignment kinds[2] = { SKEP__TASK_ASSIGNMENT__INIT, SKEP__TASK_ASSIGNMENT__INIT };

    container.image = (char *)"busybox";
    task_spec.container = &container;
    spec.task = &task_spec;
    task.keeps_volumes = true; /* its creation begins with a call of the engine */
    volumes[_i].mirror_id = (char *)"mirror";
    for (size_t k = 0; k < 2; k++) {
        kinds[k].task = &task;
        kinds[k].spec = &spec;
        kinds[k].volumes = &of[k];
        kinds[k].n_volumes = 1;
        for (size_t i = 0; i < EACH; i++) {
            struct task_entry *en = listed[table.count++] = &entries[k][i];

            en->assignment = &kinds[k];
            executor_start(ex, en, TASK_OP_CREATE);
            ck_assert_ptr_nonnull(en->shell);
            ck_assert_int_eq(((struct job *)en->shell)->running, i < EXECUTOR_BUILD_MAX);
        }
    }
    executor_free(ex);
}
