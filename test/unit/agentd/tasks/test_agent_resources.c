/* Which of a node's named resources a task gets: agentd/tasks/core/resources.c by itself, and a
 * whole agent between a fake manager and a fake engine. */
#include "agentd/tasks/core/resources.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/agent_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

enum { RUNNING = SKEP__TASK_STATE__TASK_RUNNING };

static bool taken(void *ctx, const char *kind, const char *name)
{
    return resources_include(ctx, kind, name);
}

#define HAVE                                                                                       \
    "generic[0].kind=gpu generic[0].value=3 generic[0].names[0]=A generic[0].names[1]=B "          \
    "generic[0].names[2]=AB generic[1].kind=ssd generic[1].value=9"

static const struct choice {
    const char *why;
    const char *wanted, *taken;
    const char *list; /* NULL: refused with … */
    const char *error;
} choices[] = {
    { "nothing", "nano_cpus=1", "", "", NULL },
    { "the first", "generic[0].kind=gpu generic[0].value=1", "", "gpu=A", NULL },
    { "one that is free", "generic[0].kind=gpu generic[0].value=1", "gpu=A,gpu=AB", "gpu=B", NULL },
    { "several", "generic[0].kind=gpu generic[0].value=2", "gpu=B", "gpu=A,gpu=AB", NULL },
    { "of another kind", "generic[0].kind=gpu generic[0].value=1", "gp=A,gpus=A,ssd=A", "gpu=A",
      NULL },
    { "without names", "generic[0].kind=ssd generic[0].value=4", "", "", NULL },
    { "unknown here", "generic[0].kind=fpga generic[0].value=1", "", "", NULL },
    { "too many", "generic[0].kind=gpu generic[0].value=3", "gpu=A", NULL,
      "generic resource gpu: 3 wanted, 2 of 3 free" },
};

TEST_LOOP(free_ones_are_chosen, 0, ARRAY_LEN(choices))
{
    const struct choice *c = &choices[_i];
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Resources have = SKEP__RESOURCES__INIT, wanted = SKEP__RESOURCES__INIT;
    CLEANUP_FREE char *list = NULL;
    struct err e = { 0 };

    spec_set_all(&have.base, &a, HAVE);
    spec_set_all(&wanted.base, &a, c->wanted);
    int rc = resources_choose(&wanted, &have, taken, (void *)(uintptr_t)c->taken, &list, &e);
    ck_assert_msg((rc == 0) == (c->list != NULL), "%s: %s", c->why, e.message);
    if (rc == 0)
        ck_assert_str_eq(list, c->list);
    else
        ck_assert_str_eq(e.message, c->error);
}

/* As swarm: ids where the node has them, else the number. */
static const struct {
    const char *kind, *list, *text;
} variables[] = {
    { "nvidia-gpu", "gpu=X,nvidia-gpu=A,nvidia-gpu=B", "DOCKER_RESOURCE_NVIDIA-GPU=A,B" },
    { "ssd", "gpu=X", "DOCKER_RESOURCE_SSD=3" },
    { "ssd", "", "DOCKER_RESOURCE_SSD=3" },
};

TEST_LOOP(the_task_is_told, 0, ARRAY_LEN(variables))
{
    Skep__NamedCount wanted = SKEP__NAMED_COUNT__INIT;

    wanted.kind = (char *)(uintptr_t)variables[_i].kind;
    wanted.value = 3;
    CLEANUP_FREE char *text = resources_variable(&wanted, variables[_i].list);
    ck_assert_str_eq(text, variables[_i].text);
}

/* ---- in an agent ---- */

static void assign_with_gpus(unsigned number, int64_t count)
{
    Skep__TaskAssignment *a = make_task(number);
    Skep__ResourceRequirements r = SKEP__RESOURCE_REQUIREMENTS__INIT;
    Skep__Resources reserved = SKEP__RESOURCES__INIT;
    Skep__NamedCount gpu = SKEP__NAMED_COUNT__INIT, *list = &gpu;

    gpu.kind = (char *)"gpu";
    gpu.value = count;
    reserved.n_generic = 1;
    reserved.generic = &list;
    r.reservations = &reserved;
    a->spec->task->resources = &r;
    fake_manager_assign(manager, a);
    free(a);
}

static bool has_gpus(unsigned number, const char *which)
{
    CLEANUP_FREE char *text = xasprintf("\"DOCKER_RESOURCE_GPU=%s\"", which);

    return strstr(container(number)->create_body, text) != NULL;
}

FIXTURE(rig_start, rig_teardown);

/* No two tasks have the same one, whatever happened to the agent; one whose process has ended is
 * free again. */
TEST(named_resources_belong_to_one_task)
{
    struct fake_rule info = {
        .match = "GET /info",
        .body = "{\"Name\":\"host\",\"NCPU\":4,\"OSType\":\"linux\",\"GenericResources\":["
                "{\"NamedResourceSpec\":{\"Kind\":\"gpu\",\"Value\":\"G1\"}},"
                "{\"NamedResourceSpec\":{\"Kind\":\"gpu\",\"Value\":\"G2\"}},"
                "{\"NamedResourceSpec\":{\"Kind\":\"gpu\",\"Value\":\"G3\"}}]}"
    };

    agent_crash();
    fake_engine_rule(fake, &info);
    agent_start();
    assign_with_gpus(1, 2);
    UNTIL(state(1) == RUNNING);
    ck_assert(has_gpus(1, "G1,G2"));
    assign_with_gpus(2, 1);
    assign_with_gpus(3, 1);
    UNTIL(state(2) == RUNNING || state(3) == RUNNING);
    unsigned first = state(2) == RUNNING ? 2 : 3, other = 5 - first;
    ck_assert(has_gpus(first, "G3"));
    UNTIL(fake_manager_status(manager, other) != NULL &&
          strstr(fake_manager_status(manager, other)->error, "gpu: 1 wanted, 0 of 3 free") != NULL);

    agent_crash();
    fake_engine_exit(fake, container(1), 1);
    agent_start();
    UNTIL(state(other) == RUNNING);
    ck_assert(has_gpus(other, "G1"));
    assign_with_gpus(4, 1);
    UNTIL(state(4) == RUNNING);
    ck_assert(has_gpus(4, "G2"));
}
