/* test/cluster/test_build_memory.sh shows what the kernel makes of these scores. */
#include <jansson.h>

#include "agentd/tasks/builds.h"
#include "agentd/tasks/core/container.h"
#include "common/mem.h"
#include "test/lib/unit.h"

/* With image_volume, the image declares a volume, which the task keeps. */
static json_int_t score_of(Skep__ContainerSpec *c, bool image_volume)
{
    static char *declared[] = { (char *)"/var/lib/mysql" };
    const struct container_node node = { .cluster_id = "c",
                                         .node_id = "n",
                                         .hostname = "h",
                                         .architecture = "x86_64",
                                         .os = "linux",
                                         .files_dir = "/run/skep/tasks/t",
                                         .image_volumes = declared,
                                         .image_volume_count = image_volume };
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    Skep__ServiceSpec service = SKEP__SERVICE_SPEC__INIT;
    Skep__TaskSpec spec = SKEP__TASK_SPEC__INIT;
    struct container_plan plan;
    struct err e = { 0 };

    assignment.task = &task;
    assignment.spec = &service;
    assignment.service_name = (char *)"web";
    service.task = &spec;
    spec.container = c;
    task.id = (char *)"t";
    task.keeps_volumes = true;
    c->image = (char *)"nginx";
    ck_assert_msg(container_plan_make(&assignment, &node, &plan, &e) == 0, "%s", e.message);
    json_auto_t *body = json_loads(plan.body, 0, NULL);
    json_t *host = json_object_get(body, "HostConfig");

    container_plan_deinit(&plan);
    /* No task passes for a build's step, even with such an image and log driver. */
    ck_assert_int_eq(json_object_set_new(body, "Image", json_string("sha256:1")), 0);
    ck_assert_int_eq(json_object_set_new(host, "LogConfig", json_pack("{ss}", "Type", "none")), 0);
    ck_assert(!builds_is_legacy_step(body, host));
    return json_integer_value(json_object_get(host, "OomScoreAdj"));
}

static const struct {
    const char *source;
    Skep__Mount__Type type;
    bool read_only;
    int own, score;
} scores[] = {
    { "data", SKEP__MOUNT__TYPE__VOLUME, false, 0, 0 },
    { "", SKEP__MOUNT__TYPE__VOLUME, false, 0, 0 },
    { "/srv/db", SKEP__MOUNT__TYPE__BIND, false, 0, 0 },
    { "data", SKEP__MOUNT__TYPE__VOLUME, true, 0, 500 },
    { "/srv/site", SKEP__MOUNT__TYPE__BIND, true, 0, 500 },
    { "/srv/app.sock", SKEP__MOUNT__TYPE__BIND, false, 0, 500 },
    { "", SKEP__MOUNT__TYPE__TMPFS, false, 0, 500 },
    { "", SKEP__MOUNT__TYPE__TMPFS, false, 1, 1 },
    { "data", SKEP__MOUNT__TYPE__VOLUME, false, 900, 900 },
};

TEST_LOOP(the_kernel_ends_a_task_without_data_first, 0, ARRAY_LEN(scores))
{
    Skep__Mount m = SKEP__MOUNT__INIT, *mounts[] = { &m };
    Skep__ContainerSpec c = SKEP__CONTAINER_SPEC__INIT;

    m.type = scores[_i].type;
    m.source = (char *)scores[_i].source;
    m.target = (char *)"/x";
    m.read_only = scores[_i].read_only;
    c.mounts = mounts;
    c.n_mounts = 1;
    c.oom_score_adj = scores[_i].own;
    ck_assert_int_eq(score_of(&c, false), scores[_i].score);
}

TEST(a_kept_volume_of_the_image_is_data)
{
    Skep__ContainerSpec c = SKEP__CONTAINER_SPEC__INIT;

    ck_assert_int_eq(score_of(&c, false), 500);
    ck_assert_int_eq(score_of(&c, true), 0);
}

static const struct {
    const char *image, *host;
    bool is_step;
} containers[] = {
    { "sha256:1", "{}", true },
    { "sha256:1", "{\"Binds\":null,\"VolumesFrom\":null,\"OomScoreAdj\":0}", true },
    { "postgres", "{}", false },
    { "sha256:1", "{\"LogConfig\":{\"Type\":\"json-file\"}}", false },
    { "sha256:1", "{\"OomScoreAdj\":-100}", false },
    { "sha256:1", "{\"Binds\":[\"data:/data\"]}", false },
    { "sha256:1", "{\"Mounts\":[{\"Target\":\"/data\"}]}", false },
    { "sha256:1", "{\"VolumesFrom\":[\"db\"]}", false },
};

TEST_LOOP(a_container_with_data_is_no_step_of_a_build, 0, ARRAY_LEN(containers))
{
    json_auto_t *config = json_pack("{ss}", "Image", containers[_i].image);
    json_auto_t *host = json_pack("{s{ss}}", "LogConfig", "Type", "none");

    ck_assert_int_eq(json_object_update_new(host, json_loads(containers[_i].host, 0, NULL)), 0);
    ck_assert_int_eq(builds_is_legacy_step(config, host), containers[_i].is_step);
}
