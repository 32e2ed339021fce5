#include <stdlib.h>

#include "managerd/consensus/raft/internal.h"
#include "test/lib/unit.h"

static const struct value_case {
    const char *why;
    uint32_t n;
    uint64_t values[5];
    uint64_t want;
} value_cases[] = {
    { "a lone voter is its own quorum", 1, { 7 }, 7 },
    { "two voters: both have to have it", 2, { 7, 3 }, 3 },
    { "three: the middle one", 3, { 9, 1, 5 }, 5 },
    { "three, one ahead alone", 3, { 9, 0, 0 }, 0 },
    { "four: three of them", 4, { 9, 8, 2, 1 }, 2 },
    { "five: three of them", 5, { 1, 9, 4, 7, 2 }, 4 },
    { "ties", 5, { 3, 3, 3, 1, 1 }, 3 },
    { "already ascending", 3, { 1, 2, 3 }, 2 },
};

TEST_LOOP(value_of_a_majority, 0, ARRAY_LEN(value_cases))
{
    const struct value_case *c = &value_cases[_i];
    uint64_t values[5];

    for (uint32_t i = 0; i < c->n; i++)
        values[i] = c->values[i];
    ck_assert_msg(raft_quorum_value(values, c->n) == c->want, "%s", c->why);
}

/* Every assignment of 0..3 to up to five voters, against the definition: the largest value that
 * more than half of them reach. */
TEST(value_by_brute_force)
{
    for (uint32_t n = 1; n <= 5; n++) {
        for (uint32_t code = 0; code < 1u << (2 * n); code++) {
            uint64_t values[5], want = 0;

            for (uint32_t i = 0; i < n; i++)
                values[i] = (code >> (2 * i)) & 3;
            for (uint64_t v = 1; v <= 3; v++) {
                uint32_t reached = 0;

                for (uint32_t i = 0; i < n; i++)
                    reached += values[i] >= v;
                if (2 * reached > n)
                    want = v;
            }
            ck_assert_msg(raft_quorum_value(values, n) == want, "n=%u code=%u", n, code);
        }
    }
}

static const struct vote_case {
    const char *why;
    uint32_t granted, refused, n;
    enum raft_vote_result want;
} vote_cases[] = {
    { "alone", 1, 0, 1, RAFT_VOTE_WON },
    { "one of three is waiting", 1, 0, 3, RAFT_VOTE_PENDING },
    { "two of three", 2, 0, 3, RAFT_VOTE_WON },
    { "one refusal of three changes nothing yet", 1, 1, 3, RAFT_VOTE_PENDING },
    { "two refusals of three", 1, 2, 3, RAFT_VOTE_LOST },
    { "half of four is no majority", 2, 0, 4, RAFT_VOTE_PENDING },
    { "half of four refuse: lost", 2, 2, 4, RAFT_VOTE_LOST },
    { "three of four", 3, 1, 4, RAFT_VOTE_WON },
    { "two voters, one refuses", 1, 1, 2, RAFT_VOTE_LOST },
    { "three of five with two silent", 3, 0, 5, RAFT_VOTE_WON },
    { "nobody has answered", 0, 0, 5, RAFT_VOTE_PENDING },
};

TEST_LOOP(votes, 0, ARRAY_LEN(vote_cases))
{
    const struct vote_case *c = &vote_cases[_i];

    ck_assert_msg(raft_quorum_vote(c->granted, c->refused, c->n) == c->want, "%s", c->why);
}

/* Thesis §4.3: a joint configuration needs both majorities, and loses with either. */
static const struct joint_case {
    const char *why;
    uint32_t old_voters, voters, granted, refused; /* bit i: member i */
    enum raft_vote_result want;
} joint_cases[] = {
    { "not joint: a majority", 0, 0x07, 0x03, 0, RAFT_VOTE_WON },
    { "not joint: others than voters count for nothing", 0, 0x07, 0x19, 0, RAFT_VOTE_PENDING },
    { "the new ones alone", 0x07, 0x19, 0x18, 0, RAFT_VOTE_PENDING },
    { "the old ones alone", 0x07, 0x19, 0x06, 0, RAFT_VOTE_PENDING },
    { "one who is in both counts in both", 0x07, 0x19, 0x0b, 0, RAFT_VOTE_WON },
    { "both, without the one in common", 0x07, 0x19, 0x1e, 0x01, RAFT_VOTE_WON },
    { "refused by the new ones", 0x07, 0x19, 0x07, 0x18, RAFT_VOTE_LOST },
    { "refused by the old ones", 0x07, 0x19, 0x19, 0x06, RAFT_VOTE_LOST },
};

TEST_LOOP(joint_votes, 0, ARRAY_LEN(joint_cases))
{
    const struct joint_case *j = &joint_cases[_i];
    struct raft_config c = { .member_count = 5 };

    for (uint32_t i = 0; i < c.member_count; i++) {
        c.members[i].role = (j->voters >> i & 1) != 0 ? RAFT_VOTER : RAFT_LEARNER;
        c.members[i].old_voter = (j->old_voters >> i & 1) != 0;
    }
    ck_assert_msg(raft_config_vote(&c, j->granted, j->refused) == j->want, "%s", j->why);
    ck_assert(raft_config_quorum(&c, j->granted) == (j->want == RAFT_VOTE_WON));
}

/* Thesis §4.1: quorums of two configurations that differ in one server always share a server. */
TEST(neighbours_overlap)
{
    for (uint32_t n = 1; n < RAFT_MEMBERS_MAX; n++)
        ck_assert_uint_gt(raft_quorum(n) + raft_quorum(n + 1), n + 1);
}
