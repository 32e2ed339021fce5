/* agentd/tasks/executor/inherit.c: which containers a task takes over from its predecessor. */
#include <stdlib.h>
#include <unistd.h>

#include "test/lib/agent_rig.h"
#include "test/lib/unit.h"

FIXTURE(rig_start, rig_teardown);

static void assign_with_mount(unsigned number, char *former_container_id)
{
    Skep__Mount m = SKEP__MOUNT__INIT, *mounts[] = { &m };
    Skep__TaskAssignment *a = make_task(number);

    m.source = (char *)"/usr/lib";
    m.target = (char *)"/mnt";
    a->spec->task->container->mounts = mounts;
    a->spec->task->container->n_mounts = 1;
    a->task->slot = 1;
    a->task->former_node_id = a->task->node_id;
    a->task->former_container_id = former_container_id;
    fake_manager_assign(manager, a);
    free(a);
}

/* What a restarted agent is told of the predecessor. */
static const struct {
    const char *error;
    bool mounts_refused, inherits;
} endings[] = {
    { "in other words", true, false },
    { "needs allow-engine-access in agentd.conf of this node: as 0.6.0 says", false, false },
    { "something else has failed", false, true },
};

TEST_LOOP(a_container_with_a_refused_mount_is_not_inherited, 0, ARRAY_LEN(endings))
{
    fake_engine_pid(fake, getpid()); /* this process sees all of the host */
    assign_with_mount(1, (char *)"");
    UNTIL(state(1) == SKEP__TASK_STATE__TASK_FAILED && !container(1)->running);
    turns(20);
    agent_crash();
    Skep__TaskStatus *status = (Skep__TaskStatus *)fake_manager_status(manager, 1);
    CLEANUP_FREE char *id = xstrdup(status->container->container_id);
    CLEANUP_FREE char *rename = xasprintf("POST /containers/%s/rename", id);

    fake_engine_rule(fake, &(struct fake_rule){ .match = rename, .status = 409 });
    ck_assert(status->mounts_refused);
    status->mounts_refused = endings[_i].mounts_refused;
    status->error = (char *)endings[_i].error;
    agent_start();
    assign_with_mount(2, id);
    UNTIL(state(2) >= SKEP__TASK_STATE__TASK_READY);
    ck_assert_uint_eq(fake_engine_count(fake, rename), endings[_i].inherits);
}
