/* What tasks find in place of the engine's socket (agentd/tasks/core/stand_in.h). */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/container.h"
#include "common/model/compose_rules.h"
#include "test/lib/unit.h"

static const struct container_node node = {
    .cluster_id = "cluster1",
    .node_id = "node1",
    .hostname = "host1",
    .architecture = "x86_64",
    .os = "linux",
    .files_dir = "/run/skep/tasks/t1",
    .stand_in = { .engine_socket = "/run/docker.sock",
                  .api_socket = "/run/skep/api.sock",
                  .hidden = { { "/run/skep", true }, { "/run/c.sock", false } } },
};

static const struct {
    const char *source, *target;
    bool read_only, covered;
    const char *mounts; /* types, sources and targets */
} cases[] = {
    { "/var/run/docker.sock", "/s", false, false, "bind:/run/skep/api.sock:/s " },
    { "/run/docker.sock", "/s", true, false, "bind:/run/skep/api.sock:/s " },
    { "/", "/r", true, true,
      "bind:/:/r bind:/run/skep/api.sock:/r/run/docker.sock tmpfs::/r/run/skep "
      "bind:/dev/null:/r/run/c.sock " },
    { "/var/run", "/var/run", true, true,
      "bind:/var/run:/var/run bind:/run/skep/api.sock:/var/run/docker.sock tmpfs::/var/run/skep "
      "bind:/dev/null:/var/run/c.sock " },
    { "/sys", "/sys", true, false, "bind:/sys:/sys " },
    { "/run", "/run", false, false, "bind:/run:/run " },
};

static void make(Skep__Mount *m, struct container_plan *ret)
{
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    Skep__ServiceSpec service = SKEP__SERVICE_SPEC__INIT;
    Skep__TaskSpec spec = SKEP__TASK_SPEC__INIT;
    Skep__ContainerSpec c = SKEP__CONTAINER_SPEC__INIT;
    struct err e = { 0 };

    assignment.task = &task;
    assignment.spec = &service;
    assignment.service_name = (char *)"web";
    service.task = &spec;
    spec.container = &c;
    task.id = (char *)"t1";
    c.image = (char *)"nginx";
    c.mounts = &m;
    c.n_mounts = 1;
    ck_assert_msg(container_plan_make(&assignment, &node, ret, &e) == 0, "%s", e.message);
}

/* In place of the engine's socket there is Docker's API for the cluster, alone or in what is only
 * looked at; keys are covered. What can be written to is left to the guard. */
TEST_LOOP(tasks_find_the_api_for_the_socket, 0, ARRAY_LEN(cases))
{
    Skep__Mount m = SKEP__MOUNT__INIT;
    struct container_plan plan;
    char text[512] = "";
    json_t *o;
    size_t i;

    m.source = (char *)cases[_i].source;
    m.target = (char *)cases[_i].target;
    m.read_only = cases[_i].read_only;
    make(&m, &plan);
    json_t *body = json_loads(plan.body, 0, NULL);

    json_array_foreach(json_object_get(json_object_get(body, "HostConfig"), "Mounts"), i, o)
    {
        const char *source = json_string_value(json_object_get(o, "Source"));
        size_t at = strlen(text);

        (void)snprintf(text + at, sizeof(text) - at, "%s:%s:%s ",
                       json_string_value(json_object_get(o, "Type")), source != NULL ? source : "",
                       json_string_value(json_object_get(o, "Target")));
    }
    ck_assert_str_eq(text, cases[_i].mounts);
    if (plan.bind_count > 0)
        ck_assert_int_eq(plan.binds[0].covered, cases[_i].covered);
    json_decref(body);
    container_plan_deinit(&plan);
}

static const struct {
    bool global, host_served;
    const char *service_label, *container_label;
    const char *want; /* the socket, or a part of the error */
} scopes[] = {
    { true, true, NULL, NULL, "/run/skep/host.sock" },
    { false, true, NULL, NULL, "/run/skep/api.sock" },
    { true, false, NULL, NULL, "/run/skep/api.sock" },
    { true, true, "cluster", NULL, "/run/skep/api.sock" },
    { false, true, "host", NULL, "/run/skep/host.sock" },
    { false, true, "cluster", "host", "/run/skep/host.sock" },
    { false, false, "host", NULL, "systemctl restart" },
    { true, true, "node", NULL, "must be host or cluster" },
};

TEST_LOOP(the_mode_or_a_label_chooses_the_socket, 0, ARRAY_LEN(scopes))
{
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    Skep__ServiceSpec service = SKEP__SERVICE_SPEC__INIT;
    Skep__TaskSpec spec = SKEP__TASK_SPEC__INIT;
    Skep__ContainerSpec c = SKEP__CONTAINER_SPEC__INIT;
    Skep__Mount m = SKEP__MOUNT__INIT;
    Skep__KeyValue of_service = SKEP__KEY_VALUE__INIT, of_container = SKEP__KEY_VALUE__INIT;
    struct container_node n = node;
    struct container_plan plan = { 0 };
    struct err e = { 0 };

    n.stand_in.host_api_socket = scopes[_i].host_served ? "/run/skep/host.sock" : NULL;
    of_service.key = of_container.key = (char *)LABEL_API_SCOPE;
    of_service.value = (char *)scopes[_i].service_label;
    of_container.value = (char *)scopes[_i].container_label;
    assignment.task = &task;
    assignment.spec = &service;
    assignment.service_labels = (Skep__KeyValue *[]){ &of_service };
    assignment.n_service_labels = of_service.value != NULL;
    service.task = &spec;
    service.mode_case =
        scopes[_i].global ? SKEP__SERVICE_SPEC__MODE_GLOBAL : SKEP__SERVICE_SPEC__MODE__NOT_SET;
    spec.container = &c;
    m.source = m.target = (char *)"/run/docker.sock";
    c.image = (char *)"nginx";
    c.mounts = (Skep__Mount *[]){ &m };
    c.n_mounts = 1;
    c.labels = (Skep__KeyValue *[]){ &of_container };
    c.n_labels = of_container.value != NULL;
    int rc = container_plan_make(&assignment, &n, &plan, &e);

    ck_assert_int_eq(rc == 0, scopes[_i].want[0] == '/');
    ck_assert_ptr_nonnull(strstr(rc == 0 ? plan.body : e.message, scopes[_i].want));
    container_plan_deinit(&plan);
}
