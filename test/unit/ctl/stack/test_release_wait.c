/* Tests what a command says while it waits for the verdict on a release, and afterwards. */
#include <string.h>

#include "common/message.h"
#include "ctl/stack/release_wait.h"
#include "proto/problems.pb-c.h"
#include "proto/projects.pb-c.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

/* The service in front still has its problem. In the second case the site has not recovered. */
TEST_LOOP(a_rollback_that_has_helped_leads_to_the_service_whose_log_is_shown, 0, 2)
{
    char text[4096] = "";
    struct fake k = { .now_ms = 1 };
    FILE *out = fmemopen(text, sizeof(text) - 1, "w");
    struct ctl c = { .out = out, .err = out, .client = fake_client(&k), .now_ns = FAKE_NOW_NS };
    Skep__ProjectGetResponse *project = MESSAGE_NEW(&k.arena, project_get_response);
    Skep__ProblemListResponse *problems = MESSAGE_NEW(&k.arena, problem_list_response);
    struct err e = { 0 };

    fake_fill(&k);
    spec_set_all(&project->base, &k.arena,
                 "project.release.state=TAKEN_BACK project.release.ended_at=1");
    Skep__Release *r = project->project->release;

    r->rollback = _i == 0 ? SKEP__RELEASE__ROLLBACK__HELPED : SKEP__RELEASE__ROLLBACK__UNPROVEN;
    for (size_t i = 0; i < k.object_count && r->n_task_ids == 0; i++) {
        if (k.objects[i]->object_case == SKEP__OBJECT__OBJECT_TASK)
            LIST_ADD(&k.arena, r->n_task_ids, r->task_ids, k.objects[i]->task->id);
    }
    spec_set_all(&problems->base, &k.arena,
                 "open[0].code=requests-failing open[0].command=front open[0].id=" FAKE_API
                 " open[1].code=update-rolled-back open[1].command=behind open[1].id=" FAKE_WEB);
    k.project = &project->base;
    k.problems = &problems->base;
    Skep__Service *made[] = { fake_service(&k, FAKE_API), fake_service(&k, FAKE_WEB) };
    const struct deployment d = { .plan.stack = { .ctl = &c, .name = "shop" },
                                  .protects = true,
                                  .made_count = ARRAY_LEN(made),
                                  .made = made };

    ck_assert_int_eq(release_wait(&(struct release_wait){ .deployment = &d }, &e),
                     -ERR_PRECONDITION);
    ck_assert_int_eq(fclose(out), 0);
    ck_assert_msg(strstr(text, _i == 0 ? "Next: behind\n" : "Next: front\n") != NULL, "%s", text);
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
}

TEST_LOOP(a_deployment_that_overtakes_the_watched_one_gets_a_warning, 0, 2)
{
    char text[4096] = "";
    struct fake k = { .now_ms = 1 };
    FILE *out = fmemopen(text, sizeof(text) - 1, "w");
    struct ctl c = { .out = out, .err = out, .client = fake_client(&k), .now_ns = FAKE_NOW_NS };
    Skep__ProjectGetResponse *first = MESSAGE_NEW(&k.arena, project_get_response);
    Skep__ProjectGetResponse *later = MESSAGE_NEW(&k.arena, project_get_response);
    const struct deployment d = { .plan.stack = { .ctl = &c, .name = "shop" }, .protects = true };

    spec_set_all(&first->base, &k.arena, "project.release.state=WATCHED project.release.number=2");
    spec_set_all(&later->base, &k.arena, "project.release.state=PASSED project.release.ended_at=1");
    later->project->release->number = 2 + (uint64_t)_i;
    k.project = &first->base;
    k.later_project = &later->base;
    ck_assert_int_eq(release_wait(&(struct release_wait){ .deployment = &d }, &(struct err){ 0 }),
                     0);
    ck_assert_int_eq(fclose(out), 0);
    ck_assert_msg((strstr(text, "another command has changed shop") != NULL) == (_i == 1), "%s",
                  text);
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
}
