/* Runs every row of test/lib/situations.c through the verdict and through each of its consumers. */
#include "test/lib/situations.h"

#include <inttypes.h>

#include "common/message.h"
#include "test/lib/unit.h"

TEST_LOOP(the_verdict, 0, situation_count)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation *s = &situations[_i];
    const struct situation_objects *o = situation_build(&a, s);
    struct verdict v = situation_verdict(&a, o);

    ck_assert_msg(v.state == s->expected.state, "%s: %s", s->name, verdict_state_name(v.state));
    ck_assert_msg(v.running == s->expected.running && v.desired == s->expected.desired &&
                      v.replicas_ready == s->expected.ready,
                  "%s: %" PRIu64 "/%" PRIu64 ", %" PRIu64 " ready", s->name, v.running, v.desired,
                  v.replicas_ready);
    ck_assert_msg(v.cause.reason == s->expected.reason, "%s: reason %s", s->name,
                  reason_name(v.cause.reason));
    ck_assert_msg(v.cause.task ==
                      (s->expected.culprit > 0 ? o->tasks[s->expected.culprit - 1] : NULL),
                  "%s: another culprit", s->name);
    ck_assert_msg((v.cause.text[0] == '\0') == (v.cause.reason == REASON(NONE)), "%s: '%s'",
                  s->name, v.cause.text);
}

TEST(new_registry_credentials_outdate_no_task)
{
    static const struct situation kept = {
        .replicas = 1,
        .tasks = { { .slot = 1,
                     .state = SKEP__TASK_STATE__TASK_RUNNING,
                     .desired = SKEP__TASK_STATE__TASK_RUNNING,
                     .old_spec = true } },
    };
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation_objects *o = situation_build(&a, &kept);
    Skep__ServiceSpec *before =
        (Skep__ServiceSpec *)message_clone_arena(&a, &o->service->spec->base);

    ck_assert_int_eq(situation_verdict(&a, o).state, VERDICT_STARTING);
    before->task->container->registry_auth = (char *)"expired";
    o->revisions[0]->spec = before;
    ck_assert_int_eq(situation_verdict(&a, o).state, VERDICT_RUNNING);
}
