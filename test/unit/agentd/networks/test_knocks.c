/* Tests which ports count as closed (agentd/networks/core/knocks.h). */
#include "agentd/networks/core/knocks.h"

#include "test/lib/unit.h"

static const struct knocks_ports own = { { 4789, 51820, 51823 }, 3 };
static const struct knocks_ports other = { { 51826, 51820, 4789 }, 3 };

static void hear(struct knocks_heard *h, uint16_t port, uint8_t round)
{
    uint8_t knock[KNOCKS_BYTES_MAX];

    knocks_hear(h, &own, port, knock, knocks_write(&other, round, knock));
}

TEST(a_port_is_closed_when_several_rounds_list_it_and_none_arrives)
{
    struct knocks_heard h = { 0 };

    for (uint8_t round = 0; round < (uint8_t)KNOCKS_ROUNDS_MIN; round++) {
        ck_assert(!knocks_closed(&h, 1));
        hear(&h, 0, round);
        hear(&h, 4789, round);
    }
    ck_assert(!knocks_closed(&h, 0) && knocks_closed(&h, 1));
    ck_assert(!knocks_closed(&h, 2)); /* the other node does not have that network */
    ck_assert(!knocks_complete(&h, &own));
    hear(&h, 51820, KNOCKS_ROUNDS_MIN);
    ck_assert(!knocks_closed(&h, 1) && knocks_complete(&h, &own));
}

TEST(other_packets_are_ignored)
{
    struct knocks_heard h = { 0 };

    knocks_hear(&h, &own, 4789, (const uint8_t *)"skep\0\0\0\0", KNOCKS_HEAD_BYTES - 1);
    knocks_hear(&h, &own, 4789, (const uint8_t *)"skeptical", KNOCKS_HEAD_BYTES);
    ck_assert(!h.arrived[0] && !knocks_complete(&h, &own));
}

TEST_LOOP(every_node_has_the_same_few_neighbours_that_have_it, 1, 30)
{
    const size_t count = (size_t)_i;

    for (size_t a = 0; a < count; a++) {
        size_t found = 0;

        for (size_t b = 0; b < count; b++) {
            ck_assert(knocks_are_neighbours(a, b, count) == knocks_are_neighbours(b, a, count));
            found += knocks_are_neighbours(a, b, count);
        }
        ck_assert_uint_eq(found, MIN(count - 1, (size_t)2 * KNOCKS_NEIGHBOURS));
    }
}
