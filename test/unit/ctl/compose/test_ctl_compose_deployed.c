/* Which task stands for a replica after a failed update. */
#include <stdlib.h>

#include "ctl/compose/deployed.h"
#include "test/lib/unit.h"

#define S(name) SKEP__TASK_STATE__TASK_##name

enum { FIRST = 1, UPDATE, ROLLBACK }; /* versions of the spec */

static const struct {
    const char *why;
    uint64_t spec_version, old_slot;
    Skep__TaskState old_desired;
    bool given_up;
} cases[] = {
    { "a rollback has kept the old task", ROLLBACK, 1, S(RUNNING), false },
    { "the update is paused, and can be tried again", UPDATE, 1, S(RUNNING), true },
    { "the old task is told to stop", ROLLBACK, 1, S(SHUTDOWN), true },
    { "only another replica runs", ROLLBACK, 2, S(RUNNING), true },
};

TEST_LOOP(a_failed_task_beside_an_older_one, 0, ARRAY_LEN(cases))
{
    Skep__Meta meta = { .spec_version = cases[_i].spec_version };
    Skep__ServiceSpec spec = { .mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED };
    char id[] = "api";
    Skep__Service service = { .id = id, .meta = &meta, .spec = &spec };
    Skep__Task old = { .service_id = id,
                       .spec_version = FIRST,
                       .slot = cases[_i].old_slot,
                       .attempt = 1,
                       .desired_state = cases[_i].old_desired,
                       .status = &(Skep__TaskStatus){ .state = S(RUNNING) } };
    Skep__Task failed = { .service_id = id,
                          .spec_version = UPDATE,
                          .slot = 1,
                          .attempt = 2,
                          .desired_state = S(SHUTDOWN),
                          .status = &(Skep__TaskStatus){ .state = S(FAILED) } };
    Skep__Object *items[] = { &(Skep__Object){ .task = &old }, &(Skep__Object){ .task = &failed } };
    struct objects tasks = { .items = items, .count = ARRAY_LEN(items) };

    ck_assert_msg(compose_has_given_up(&service, &tasks) == cases[_i].given_up, "%s",
                  cases[_i].why);
    if (old.slot == failed.slot)
        ck_assert(compose_is_newest(&service, &old, &tasks) !=
                  compose_is_newest(&service, &failed, &tasks));
}
