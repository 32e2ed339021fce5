/* Tests what commands tell a user who is about to be surprised. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

TEST(route_logs_says_where_the_names_of_services_are_listed)
{
    struct fake k = { 0 };

    fake_fill(&k);
    struct result r = fake_run(&k, (const char *const[]){ "route", "logs", "shop", NULL });

    ck_assert_msg(r.status == 1 && strstr(r.err, "ctl route ls"), "%d: %s", r.status, r.err);
    result_free(&r);
    fake_deinit(&k);
}

TEST_LOOP(a_restart_warns_that_it_repeats_a_failed_update, 0, 2)
{
    struct fake k = { 0 };

    fake_fill(&k);
    Skep__Service *s = fake_service(&k, FAKE_API);

    spec_set_all(&s->base, &k.arena,
                 "spec.annotations.labels[0].key=" STACK_LABEL
                 " spec.annotations.labels[0].value=shop");
    if (_i == 1)
        spec_set_all(&s->base, &k.arena, "update_status.state=PAUSED");
    struct result r = fake_run(&k, (const char *const[]){ "compose", "-p", "shop", "restart",
                                                          "--wait-timeout", "1", NULL });

    ck_assert_msg(strstr(r.out, "Restarting") != NULL, "%s", r.err);
    ck_assert_msg((strstr(r.err, "the version that failed") != NULL) == _i, "%s", r.err);
    result_free(&r);
    fake_deinit(&k);
}
