/* A host's image policy, the engine calls that it judges, and DOCKER_CONTENT_TRUST in ctl. */
#include <stdlib.h>
#include <string.h>

#include "agentd/engine/host_policy.h"
#include "agentd/tasks/core/container.h"
#include "agentd/exchange/core/engine_images.h"
#include "common/model/image_name.h"
#include "ctl/spec/content_trust.h"
#include "test/lib/unit.h"

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define DIGEST "@sha256:" HEX
#define PULL "/v1.44/images/create?fromImage="

static const struct {
    const char *entry, *image;
    bool accepted;
} sources[] = {
    { "docker.io", "nginx", true },
    { "docker.io", "team/app:1", true },
    { "docker.io", "quay.io/app", false },
    { "docker.io", "localhost/app", false },
    { "docker.io", "Registry/app", false },
    { "docker.io", "docker.io.example.com/app", false },
    { "docker.io", "sha256:" HEX, false },
    { "docker.io", HEX, false },
    { "docker.io", IMAGE_NAME_PREFIX "web:1" DIGEST, false },
    { "skep.internal", IMAGE_NAME_PREFIX "web:1" DIGEST, true },
    { "index.docker.io/library", "nginx:1" DIGEST, true },
    { "docker.io/library/nginx", "index.docker.io/nginx:1", true },
    { "docker.io/library", "registry-1.docker.io/library/nginx", true },
    { "docker.io/library", "team/nginx", false },
    { "docker.io/team", "team", false },
    { "r.example", "R.Example/app", true },
    { "r.example", "r.example", false },
    { "r.example", "r.example:5000/app", false },
    { "r.example:5000", "r.example:5000/app:1", true },
    { "r.example:500", "r.example:5000/app", false },
    { "[fd00::1]:5000", "[fd00::1]:5000/app", true },
    { "r.example/team", "r.example/team/a/b", true },
    { "r.example/team", "r.example/team" DIGEST, true },
    { "r.example/team", "r.example/team-b/app", false },
    { "r.example/team", "r.example/team/../app", false },
};

TEST_LOOP(an_entry_covers_its_repositories, 0, ARRAY_LEN(sources))
{
    const char *const entries[] = { "other.example", sources[_i].entry };
    const struct image_policy p = { .registries = entries, .registry_count = 2 };

    ck_assert_int_eq(image_policy_check_registry(sources[_i].entry, NULL), 0);
    ck_assert_int_eq(image_policy_check(&p, sources[_i].image, NULL),
                     sources[_i].accepted ? 0 : -ERR_PERMISSION);
}

TEST(mistyped_entries_are_refused)
{
    static const char *const bad[] = { "",
                                       "team",
                                       "team/app",
                                       "https://r.example",
                                       "r.example/",
                                       "*.example",
                                       "r.example/*",
                                       "r.example/app:1",
                                       "r.example//a",
                                       "r.example/Team",
                                       "a.example,b.example" };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        ck_assert_msg(image_policy_check_registry(bad[i], NULL) == -ERR_INVALID, "%s", bad[i]);
}

TEST(the_description_carries_the_policy)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct host_policy host = { .registries = { "r.example" },
                                      .registry_count = 1,
                                      .require_digest = true };
    const struct image_policy p =
        image_policy_of(host_policy_describe(&host, "{}", 2, "/nonexistent", &a));
    struct err e = { 0 };

    ck_assert_int_eq(image_policy_check(&p, "r.example/app:1" DIGEST, &e), 0);
    ck_assert_int_lt(image_policy_check(&p, "r.example/app@sha256:0123", &e), 0);
    ck_assert_ptr_nonnull(strstr(e.message, "require-digest"));
    ck_assert_int_lt(image_policy_check(&p, "app" DIGEST, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.message, "covers docker.io/library/app"));
}

/* The image may have been pulled before the host had its policy. */
TEST(no_container_is_planned_for_a_forbidden_image)
{
    Skep__HostAccess host = SKEP__HOST_ACCESS__INIT;
    Skep__ContainerSpec container = SKEP__CONTAINER_SPEC__INIT;
    Skep__TaskSpec spec = SKEP__TASK_SPEC__INIT;
    Skep__ServiceSpec service = SKEP__SERVICE_SPEC__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    const struct container_node node = { .cluster_id = "cluster1",
                                         .node_id = "node1",
                                         .hostname = "host1",
                                         .architecture = "x86_64",
                                         .os = "linux",
                                         .files_dir = "/run/skep/tasks/t1",
                                         .host_access = &host };
    struct container_plan plan = { 0 };
    struct err e = { 0 };

    container.image = (char *)"app:1";
    spec.container = &container;
    service.task = &spec;
    assignment.task = &task;
    assignment.spec = &service;
    ck_assert_msg(container_plan_make(&assignment, &node, &plan, &e) == 0, "%s", e.message);
    container_plan_deinit(&plan);
    host.require_digest = true;
    ck_assert_int_lt(container_plan_make(&assignment, &node, &plan, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.message, "require-digest"));
    container_plan_deinit(&plan);
}

static const char *const team[] = { "r.example/team" };
static const struct image_policy strict = { true, team, 1 }, none = { 0 };

static const struct {
    const char *text;
    bool accepted;
} calls[] = {
    { PULL "r.example%2Fteam%2Fapp&tag=sha256%3A" HEX, true },
    { PULL "r.example/team/app:1" DIGEST "&platform=linux", true },
    { PULL "r.example/team/app&tag=1", false },
    { PULL "r.example/team/app", false },
    { PULL "r.example/team/app" DIGEST "&tag=1", false },
    { PULL "r.example/team/app" DIGEST "&t%61g=1", false },
    { PULL "r.example/team/app" DIGEST "&a=b;tag=1", false },
    { PULL "r.example/team/app" DIGEST "%00", false },
    { PULL "r.example/team/app" DIGEST "%", false },
    { PULL "app&fromImage=r.example/team/app" DIGEST, false },
    { PULL "app" DIGEST, false },
    { "/images/create?fromSrc=-&repo=r.example/team/app", false },
    { "/images/create", false },
    { IMAGE_FETCH_PATH IMAGE_NAME_PREFIX "web:1" DIGEST, false },
    { IMAGE_FETCH_PATH, true },
    { "/containers/web/start", true },
}, bodies[] = {
    { "{\"Image\":\"r.example/team/app" DIGEST "\",\"Cmd\":[\"true\"]}", true },
    { "{\"image\":\"r.example/team/app" DIGEST "\"}", true },
    { "{\"Image\":\"r.example/team/app:1\"}", false },
    { "{\"Image\":\"sha256:" HEX "\"}", false },
    { "{\"IMAGE\":\"app\",\"Image\":\"r.example/team/app" DIGEST "\"}", false },
    { "{\"Image\":\"app\",\"Image\":\"r.example/team/app" DIGEST "\"}", false },
    { "{\"Image\":\"r.example/team/app" DIGEST "\",\"\\u0130mage\":\"app\"}", false },
    { "{\"Image\":1}", false },
    { "[]", false },
    { "", false },
};

TEST_LOOP(pulls_are_judged, 0, ARRAY_LEN(calls))
{
    ck_assert_int_eq(engine_images_check_call(&strict, "POST", calls[_i].text, NULL) == 0,
                     calls[_i].accepted);
    ck_assert_int_eq(engine_images_check_call(&none, "POST", calls[_i].text, NULL), 0);
}

TEST_LOOP(new_containers_are_judged, 0, ARRAY_LEN(bodies))
{
    const char *body = bodies[_i].text;

    ck_assert_int_eq(engine_images_check_create(&strict, body, strlen(body), NULL) == 0,
                     bodies[_i].accepted);
    ck_assert_int_eq(engine_images_check_create(&none, body, strlen(body), NULL), 0);
}

static const struct {
    const char *value;
    bool enabled;
} variables[] = { { "1", true }, { "true", true }, { "no", true },    { "fAlse", true },
                  { "", false }, { "0", false },   { "False", false } };

TEST_LOOP(content_trust_is_read_as_docker_reads_it, 0, ARRAY_LEN(variables))
{
    struct err e = { 0 };

    ck_assert_int_eq(setenv("DOCKER_CONTENT_TRUST", variables[_i].value, 1), 0);
    ck_assert_int_eq(content_trust_check("app:1" DIGEST, &e), 0);
    ck_assert_int_eq(content_trust_check("r.example/" HEX HEX ":1", &e) < 0, variables[_i].enabled);
    ck_assert(!variables[_i].enabled || strstr(e.message, "through Skep's Docker API") != NULL);
    ck_assert_int_eq(unsetenv("DOCKER_CONTENT_TRUST"), 0);
    ck_assert_int_eq(content_trust_check("app:1", &e), 0);
}
