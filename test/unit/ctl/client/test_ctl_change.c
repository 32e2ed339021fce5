/* Calls that lose against a change by the leader. */
#include <stdlib.h>

#include "ctl/client/objects.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

TEST_LOOP(a_change_without_a_version_is_repeated_after_conflicts, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct fake k = { .conflicts = _i == 0 ? 2 : 1000 };
    const Skep__VolumeReleaseRequest body = SKEP__VOLUME_RELEASE_REQUEST__INIT;
    struct context c = { .client = fake_client(&k), .arena = &a };
    struct err e = { 0 };

    ck_assert_int_eq(context_send(&c, METHOD(VOLUME_RELEASE), &body.base, NULL, &e),
                     _i == 0 ? 0 : -ERR_CONFLICT);
    ck_assert_int_eq(k.mutations, _i == 0 ? 3 : 10);
    client_close(c.client);
    fake_deinit(&k);
}

/* The leader writes these objects too, so a conflict need not come from a change of the spec. */
static const Skep__Method shared_writes[] = {
    METHOD(NODE_UPDATE),   METHOD(CLUSTER_UPDATE), METHOD(USER_UPDATE),   METHOD(USER_REMOVE),
    METHOD(SECRET_UPDATE), METHOD(SECRET_REMOVE),  METHOD(CONFIG_UPDATE), METHOD(CONFIG_REMOVE),
};

TEST_LOOP(a_change_that_meets_a_write_of_the_leader_is_repeated, 0, ARRAY_LEN(shared_writes))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct fake k = { .conflicts = 1000 };
    struct context c = { .client = fake_client(&k), .arena = &a };
    struct err e = { 0 };

    ck_assert_int_eq(context_send(&c, shared_writes[_i], NULL, NULL, &e), -ERR_CONFLICT);
    ck_assert_int_eq(k.mutations, CONFLICT_ATTEMPTS);
    client_close(c.client);
    fake_deinit(&k);
}
