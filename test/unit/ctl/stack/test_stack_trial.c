/* Tests that --wait-timeout of `stack deploy` grows for the trials of a release, on a simulated
 * clock. */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/message.h"
#include "common/model/release.h"
#include "proto/projects.pb-c.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define WATCHED "project.name=shop project.release.number=2 project.release.state=WATCHED "
#define TWO_PASSED WATCHED "project.release.cleared[0]=a project.release.cleared[1]=b"
#define ON_TRIAL "update_status.state=UPDATING update_status.awaits_verdict=true"
#define CONVERGED "spec.replicated.replicas=1"
#define MONITORED CONVERGED " spec.update.monitor=30s"

enum { TIMEOUT_MS = 20 * 1000 }; /* as in the command below */

static const struct {
    const char *project, *service;
    uint64_t trials;
    const char *error;
} cases[] = {
    { WATCHED, "", 0, "did not converge" },
    { WATCHED, ON_TRIAL, 1, "did not converge" },
    { TWO_PASSED, "", 2, "did not converge" },
    { WATCHED, CONVERGED, 0, "no verdict within --wait-timeout" },
    { TWO_PASSED, CONVERGED, 2, "no verdict within --wait-timeout" },
    { WATCHED, MONITORED, 0, "not yet for the monitor period" },
    { TWO_PASSED, MONITORED, 2, "no verdict within --wait-timeout" },
};

/* The service and the release stay as they are, so the command ends at its limit. */
TEST_LOOP(each_trial_adds_to_the_limit, 0, ARRAY_LEN(cases))
{
    struct fake k = { .now_ms = 1 };
    Skep__ProjectGetResponse *project = MESSAGE_NEW(&k.arena, project_get_response);
    Skep__Object *cluster = MESSAGE_NEW(&k.arena, object);
    CLEANUP_CLOSE int fd = memfd_create("stack", 0);

    ck_assert_int_gt(dprintf(fd, "x-skep: {protect: true}\nservices: {web: {image: web}}\n"), 0);
    fake_fill(&k);
    spec_set_all(&cluster->base, &k.arena,
                 "cluster.feature_level=8 cluster.spec.annotations.name=c");
    k.objects[k.object_count++] = cluster;
    spec_set_all(&fake_service(&k, FAKE_WEB)->base, &k.arena, cases[_i].service);
    spec_set_all(&project->base, &k.arena, cases[_i].project);
    k.project = &project->base;
    struct result r =
        fake_run(&k, (const char *[]){ "stack", "deploy", "--yes", "--resolve-image=never",
                                       "--detailed-exit-code", "--wait-timeout=20s", "-c",
                                       arena_printf(&k.arena, "/dev/fd/%d", fd), "shop", NULL });

    ck_assert_msg(r.status == 4 && strstr(r.err, cases[_i].error) != NULL, "%s%s", r.out, r.err);
    ck_assert_uint_ge(k.now_ms, TIMEOUT_MS + cases[_i].trials * RELEASE_TRIAL_MS);
    ck_assert_uint_lt(k.now_ms, TIMEOUT_MS + (cases[_i].trials + 1) * RELEASE_TRIAL_MS);
    /* The longer limit does not prolong the monitor period. */
    ck_assert_ptr_null(strstr(r.out, "Waiting 31 seconds"));
    result_free(&r);
    fake_deinit(&k);
}
