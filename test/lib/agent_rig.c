#include "test/lib/agent_rig.h"

#include <stdlib.h>
#include <sys/mount.h>

#include "test/lib/tmpdir.h"

struct loop *loop;
struct rpc *rpc;
struct fake_manager *manager;
struct fake_engine *fake;
struct agent *agent;
struct agent_options options;
static char *state_dir, *run_dir, *socket_path;

void agent_start(void)
{
    struct err e;

    agent = agent_new(loop, &options, &e);
    ck_assert_msg(agent != NULL, "%s", e.message);
}

void agent_crash(void)
{
    agent_free(agent);
    agent = NULL;
}

void rig_setup(void)
{
    struct err e;

    state_dir = tmpdir_new();
    run_dir = tmpdir_new_in_memory();
    CLEANUP_FREE char *real = realpath(state_dir, NULL);
    socket_path = xasprintf("%s/engine.sock", real);
    loop = loop_new(&e);
    rpc = rpc_new(loop, &e);
    manager = fake_manager_new(loop, rpc);
    fake = fake_engine_new(loop, socket_path);
    fake_engine_model(fake);
    fake_manager_enrol(manager, state_dir);
    options = (struct agent_options){ .state_dir = state_dir,
                                      .run_dir = run_dir,
                                      .engine_socket = socket_path,
                                      .token = "",
                                      .ping_ms = 300,
                                      .no_overlays = true };
}

void rig_start(void)
{
    rig_setup();
    agent_start();
}

void rig_remove_files(void)
{
    CLEANUP_FREE char *files = xasprintf("%s/tasks", run_dir);

    (void)umount2(files, MNT_DETACH); /* there where the kernel can keep it out of swap */
    tmpdir_remove(state_dir);
    tmpdir_remove(run_dir);
}

void rig_teardown(void)
{
    agent_crash();
    fake_manager_free(manager);
    fake_engine_free(fake);
    rpc_free(rpc);
    loop_free(loop);
    free(socket_path);
    rig_remove_files();
}

void turns(unsigned count)
{
    struct err e;

    while (count-- > 0)
        ck_assert_int_eq(loop_run_once(loop, 10, &e), 0);
}

Skep__TaskAssignment *make_task(unsigned number)
{
    struct fake_task_options o = { .service = "web", .number = number, .image = "box:1" };

    return fake_manager_make_task(manager, &o);
}

void assign_task(unsigned number)
{
    Skep__TaskAssignment *a = make_task(number);

    fake_manager_assign(manager, a);
    free(a);
}

struct fake_container *container(unsigned number)
{
    return fake_engine_container(fake, fake_manager_task_id(number));
}

int state(unsigned number)
{
    return (int)fake_manager_state(manager, number);
}
