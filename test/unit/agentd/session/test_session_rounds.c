/* Which manager an agent asks next when managers have been demoted and promoted. */
#include "agentd/session/core/session.h"

#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "test/lib/unit.h"

static const char *const addresses[] = { "m1:2377", "m2:2377", "m3:2377" };

/* The first two managers were demoted at once. Each miss lengthens the back-off. */
TEST_LOOP(every_manager_is_asked_before_one_is_asked_again, 0, 30)
{
    struct session s = { .phase = SESSION_IDLE };
    struct session_effects fx;
    struct prng prng;
    struct session_event ev = { .type = SESSION_EV_MANAGERS,
                                .now_ms = 1000,
                                .prng = &prng,
                                .addresses = addresses,
                                .address_count = ARRAY_LEN(addresses),
                                .call = SESSION_CALL_OPEN,
                                .rc = -ERR_UNAVAILABLE };

    prng_init(&prng, (uint64_t)_i);
    session_step(&s, &ev, &fx);
    for (unsigned misses = 0; strcmp(s.address, addresses[2]) != 0; misses++) {
        ck_assert_uint_lt(misses, 2);
        ev.type = SESSION_EV_DONE;
        session_step(&s, &ev, &fx);
        ev.type = SESSION_EV_TIMER;
        ev.now_ms = s.wait_until_ms;
        session_step(&s, &ev, &fx);
    }
    ck_assert_int_eq(s.phase, SESSION_OPENING);
}

TEST(a_manager_that_is_promoted_again_has_its_weight_back)
{
    struct remotes r = { .count = 0 };

    remotes_set(&r, addresses, 3, NULL, 0);
    remotes_set(&r, addresses, 2, NULL, 0);
    ck_assert_int_eq(r.list[2].weight, 1);
    remotes_set(&r, addresses, 3, NULL, 0);
    ck_assert_int_eq(r.list[2].weight, REMOTES_WEIGHT_STEP);
}
