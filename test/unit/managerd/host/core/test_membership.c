/* What a host is in the cluster: its phases, whose word it takes, and when it renews. */
#include <string.h>

#include "common/err.h"
#include "managerd/host/core/membership.h"
#include "test/lib/unit.h"

static struct membership s;
static struct membership_effects fx;
static struct membership_view world;

static const int64_t DAY_NS = 86400LL * 1000000000;

static struct membership_certificate certificate(enum membership_role role)
{
    return (struct membership_certificate){ .role = role,
                                            .node = { "1111111111111111111111111" },
                                            .issued_ns = 1,
                                            .from_ns = 0,
                                            .until_ns = 90 * DAY_NS,
                                            .renew_at_ns = 50 * DAY_NS };
}

static void step(struct membership_event ev)
{
    ev.view = world;
    membership_step(&s, &ev, &fx);
}

static void tick(uint64_t after_ms)
{
    world.now_ms += after_ms;
    step((struct membership_event){ .type = MEMBERSHIP_EV_TICK });
}

static void read_certificate(enum membership_role role)
{
    const struct membership_certificate c = certificate(role);

    step((struct membership_event){ .type = MEMBERSHIP_EV_READ, .certificate = &c });
}

static void started(bool member)
{
    step((struct membership_event){ .type = MEMBERSHIP_EV_STARTED, .member = member });
}

static void answered(int rc, const char *address)
{
    step((struct membership_event){ .type = MEMBERSHIP_EV_ANSWERED, .rc = rc, .address = address });
}

static void fresh(void)
{
    s = (struct membership){ 0 };
    world = (struct membership_view){ .now_ms = 1000, .wall_ns = DAY_NS, .agent = true };
}

/* A manager that has been one for an hour, and is led. */
static void active(void)
{
    fresh();
    world.data = true;
    read_certificate(MEMBERSHIP_MANAGER);
    ck_assert_int_eq(fx.start, MEMBERSHIP_EXISTING);
    started(true);
    world.member = world.leader = world.leader_known = true;
    tick(3600 * 1000);
    ck_assert(!fx.renew && !fx.read && !fx.stop);
}

TEST(a_manager_without_data_joins)
{
    fresh();
    read_certificate(MEMBERSHIP_MANAGER);
    ck_assert(fx.adopt && !fx.stop);
    ck_assert_int_eq(fx.start, MEMBERSHIP_JOIN);
    started(false);
    ck_assert_int_eq(s.phase, MEMBERSHIP_JOINING);
    step((struct membership_event){ .type = MEMBERSHIP_EV_CONFIGURED });
    ck_assert_int_eq(s.phase, MEMBERSHIP_ACTIVE);
}

TEST(a_demoted_one_renews_and_leaves_nothing)
{
    active();
    world.member = false;
    step((struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
    ck_assert(!fx.stop); /* within Raft's callback */
    tick(0);
    ck_assert(fx.stop && fx.wipe && fx.renew);
    ck_assert_int_eq(s.phase, MEMBERSHIP_OUT);
    step((struct membership_event){ .type = MEMBERSHIP_EV_RENEWED });
    world.data = false;
    world.identity_changed = true;
    tick(1000);
    ck_assert(fx.read);
    world.identity_changed = false;
    read_certificate(MEMBERSHIP_WORKER);
    ck_assert(fx.adopt && !fx.stop);
    ck_assert_int_eq(fx.start, MEMBERSHIP_STAY);
    tick(1000);
    ck_assert(!fx.renew); /* agentd does */
}

/* Taken out while it joined, and added again: the log has both, and the last word counts. */
TEST(a_removal_that_is_over_is_none)
{
    active();
    step((struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
    tick(0);
    ck_assert(!fx.stop);
    world.member = false; /* a change that may still fail */
    tick(1000);
    ck_assert(!fx.stop);
}

/* Whoever was taken out while it was off may know followers only, which do not say so. */
TEST(a_member_that_nobody_leads_asks)
{
    active();
    ck_assert(!fx.ask);
    world.leader = world.leader_known = false;
    tick(1000);
    ck_assert(!fx.ask); /* an election */
    tick(MEMBERSHIP_LEADERLESS_MS);
    ck_assert(fx.ask);
    answered(-ERR_NOT_FOUND, "");
    tick(1000);
    ck_assert(fx.stop && fx.wipe);
}

TEST(a_fenced_one_asks_at_once)
{
    active();
    world.fenced = true;
    tick(1000);
    ck_assert(!fx.ask); /* led, and soon let in again */
    world.leader = world.leader_known = false;
    tick(1000);
    ck_assert(fx.ask);
}

TEST(a_workers_certificate_ends_the_part)
{
    active();
    read_certificate(MEMBERSHIP_WORKER);
    ck_assert(fx.stop && fx.wipe && fx.adopt);
    ck_assert_int_eq(s.phase, MEMBERSHIP_OUT);
}

/* Two hosts that were demoted while they were off, and are promoted again, must not agree on what
 * they knew then; an old file that somebody has put back removes nothing. */
TEST(data_of_a_former_manager)
{
    fresh();
    world.data = true;
    world.data_since_ns = 0;
    read_certificate(MEMBERSHIP_WORKER);
    ck_assert(fx.stop && fx.wipe && !fx.old_identity);
    fresh();
    world.data = true;
    world.data_since_ns = 2; /* younger than the certificate */
    read_certificate(MEMBERSHIP_WORKER);
    ck_assert(!fx.stop && fx.old_identity);
    active();
    world.data_since_ns = 2;
    read_certificate(MEMBERSHIP_WORKER);
    ck_assert(!fx.stop && !fx.adopt && fx.old_identity);
}

TEST(data_is_kept_without_an_identity)
{
    active();
    step((struct membership_event){ .type = MEMBERSHIP_EV_READ, .rc = -ERR_NOT_FOUND });
    ck_assert(fx.stop && !fx.wipe && fx.adopt);
    tick(60 * 1000);
    ck_assert(!fx.renew && !fx.read);
    read_certificate(MEMBERSHIP_MANAGER); /* somebody has put the identity back */
    ck_assert_int_eq(fx.start, MEMBERSHIP_EXISTING);
}

TEST(a_damaged_or_foreign_identity_changes_nothing)
{
    struct membership_certificate other = certificate(MEMBERSHIP_WORKER);

    active();
    step((struct membership_event){ .type = MEMBERSHIP_EV_READ, .rc = -ERR_CORRUPT });
    ck_assert(!fx.stop && !fx.adopt);
    other.node.s[0] = '2';
    step((struct membership_event){ .type = MEMBERSHIP_EV_READ, .certificate = &other });
    ck_assert(!fx.stop && !fx.adopt && fx.other_identity);
    ck_assert_int_eq(s.phase, MEMBERSHIP_ACTIVE);
}

/* After a forced new cluster its managers call this one a worker. */
TEST(a_led_manager_does_not_believe_it_was_demoted)
{
    active();
    answered(-ERR_PERMISSION, "10.0.0.2:2377");
    tick(1000);
    ck_assert(!fx.renew);
    world.leader = world.leader_known = false;
    tick(1000);
    answered(-ERR_PERMISSION, "10.0.0.2:2377"); /* an election */
    tick(1000);
    ck_assert(!fx.renew);
    tick(MEMBERSHIP_LEADERLESS_MS);
    answered(-ERR_PERMISSION, "10.0.0.2:2377");
    tick(1000);
    ck_assert(fx.renew);
    ck_assert_str_eq(fx.renew_from, "10.0.0.2:2377");
    for (int tries = 1; tries <= MEMBERSHIP_DEMOTER_TRIES; tries++) {
        ck_assert_str_eq(fx.renew_from, "10.0.0.2:2377");
        step((struct membership_event){ .type = MEMBERSHIP_EV_RENEWED, .rc = -ERR_TIMEOUT });
        tick(1);
        ck_assert(!fx.renew);
        tick(MEMBERSHIP_RENEW_RETRY_MS);
        ck_assert(fx.renew);
    }
    ck_assert_str_eq(fx.renew_from, ""); /* others can tell, too */
}

TEST(failed_renewals_get_rarer_and_never_end)
{
    int tries = 0;

    active();
    world.wall_ns = 60 * DAY_NS;
    for (int second = 0; second < 400; second++) {
        tick(1000);
        tries += fx.renew;
        if (fx.renew)
            step((struct membership_event){ .type = MEMBERSHIP_EV_RENEWED, .rc = -ERR_BUSY });
    }
    ck_assert_int_gt(tries, 100);
    ck_assert_int_lt(tries, 120);
}

TEST(a_young_one_believes)
{
    fresh();
    world.data = true;
    read_certificate(MEMBERSHIP_MANAGER);
    started(true);
    answered(-ERR_PERMISSION, "10.0.0.2:2377");
    tick(1000);
    ck_assert(fx.renew);
}

TEST(only_a_lasting_silence_expels)
{
    active();
    answered(-ERR_NOT_FOUND, "");
    tick(1000);
    ck_assert(!fx.stop); /* led: a leader that is behind has said so */
    world.leader = world.leader_known = false;
    tick(1000);
    tick(MEMBERSHIP_LEADERLESS_MS);
    ck_assert(!fx.stop); /* it said so too long ago */
    answered(-ERR_NOT_FOUND, "");
    tick(1000);
    ck_assert(fx.stop && fx.wipe && fx.read);
    world.data = false;
    read_certificate(MEMBERSHIP_MANAGER);
    ck_assert_int_eq(fx.start, MEMBERSHIP_JOIN);
    started(false);
    tick(1000);
    ck_assert(fx.renew); /* it may have been demoted */
}

TEST(a_start_that_failed_is_tried_again)
{
    fresh();
    read_certificate(MEMBERSHIP_MANAGER);
    step((struct membership_event){ .type = MEMBERSHIP_EV_STARTED, .rc = -ERR_UNAVAILABLE });
    tick(1000);
    ck_assert(!fx.read);
    tick(MEMBERSHIP_RETRY_MS);
    ck_assert(fx.read);
    world.busy = true; /* an operator is at it */
    tick(MEMBERSHIP_RETRY_MS);
    ck_assert(!fx.read);
}

TEST(an_expired_one_waits_for_the_clock)
{
    fresh();
    world.data = true;
    world.wall_ns = 91 * DAY_NS;
    read_certificate(MEMBERSHIP_MANAGER);
    step((struct membership_event){ .type = MEMBERSHIP_EV_STARTED, .rc = -ERR_INVALID });
    ck_assert(s.expired);
    tick(MEMBERSHIP_RETRY_MS);
    ck_assert(!fx.read && !fx.renew);
    world.wall_ns = DAY_NS;
    tick(1000);
    ck_assert(fx.read);
}

TEST(a_locked_one_waits_for_its_key)
{
    fresh();
    world.data = true;
    read_certificate(MEMBERSHIP_MANAGER);
    step((struct membership_event){
        .type = MEMBERSHIP_EV_STARTED, .rc = -ERR_PRECONDITION, .locked = true });
    ck_assert_int_eq(s.phase, MEMBERSHIP_LOCKED);
    tick(MEMBERSHIP_RETRY_MS);
    ck_assert(!fx.read && !fx.stop);
    started(true);
    ck_assert_int_eq(s.phase, MEMBERSHIP_ACTIVE);
}

TEST(a_majority_counts_as_lost_only_when_the_others_could_have_objected)
{
    enum { ELECTION_MS = 1000 };

    active();
    ck_assert(!membership_has_asked(&s, world.now_ms, ELECTION_MS, false));
    ck_assert(membership_has_asked(&s, world.now_ms, ELECTION_MS, true));
    world.leader = world.leader_known = false;
    tick(1);
    ck_assert(!membership_has_asked(&s, world.now_ms + ELECTION_MS - 1, ELECTION_MS, false));
    ck_assert(membership_has_asked(&s, world.now_ms + ELECTION_MS, ELECTION_MS, false));

    step((struct membership_event){ .type = MEMBERSHIP_EV_STOPPED });
    started(true);
    tick(1);
    tick(2 * ELECTION_MS);
    ck_assert(!membership_has_asked(&s, world.now_ms, ELECTION_MS, true));
    ck_assert(membership_has_asked(&s, world.now_ms + ELECTION_MS, ELECTION_MS, false));
}

TEST_LOOP(an_objection_counts_before_it_is_believed_and_until_the_next_is_due, 0, 2)
{
    active();
    ck_assert(!membership_is_turned_away(&s, world.now_ms, 1000));
    answered(_i == 0 ? -ERR_PERMISSION : -ERR_NOT_FOUND, "10.0.0.2:2377");
    ck_assert(!s.demoted && membership_is_turned_away(&s, world.now_ms + 2000, 1000));
    ck_assert(!membership_is_turned_away(&s, world.now_ms + 3000, 1000));
}

static const struct renewal_case {
    const char *why;
    enum membership_role role;
    int64_t wall_days;
    bool agent, worker, worker_wished, leader_known, roots_wanted, want;
} renewals[] = {
    { "nothing", MEMBERSHIP_MANAGER, 1, true, false, false, true, false, false },
    { "time", MEMBERSHIP_MANAGER, 51, true, false, false, true, false, true },
    { "a new root CA", MEMBERSHIP_MANAGER, 1, true, false, false, true, true, true },
    { "demoted", MEMBERSHIP_MANAGER, 1, true, true, true, true, false, true },
    { "being demoted, and led", MEMBERSHIP_MANAGER, 1, true, false, true, true, false, false },
    { "being demoted, and not led", MEMBERSHIP_MANAGER, 1, true, false, true, false, false, true },
    { "a worker with its agent", MEMBERSHIP_WORKER, 51, true, false, false, false, false, false },
    { "a worker without", MEMBERSHIP_WORKER, 1, false, false, false, false, false, true },
    { "nobody", MEMBERSHIP_NOBODY, 51, false, false, false, false, true, false },
};

TEST_LOOP(when_to_renew, 0, sizeof(renewals) / sizeof(renewals[0]))
{
    const struct renewal_case *c = &renewals[_i];
    const struct membership_certificate given = certificate(c->role);

    active();
    if (c->role != MEMBERSHIP_MANAGER)
        step((struct membership_event){ .type = MEMBERSHIP_EV_STOPPED });
    step((struct membership_event){ .type = MEMBERSHIP_EV_GIVEN, .certificate = &given });
    world.wall_ns = c->wall_days * DAY_NS;
    world.agent = c->agent;
    world.worker = c->worker;
    world.worker_wished = c->worker_wished;
    world.leader_known = c->leader_known;
    world.roots_wanted = c->roots_wanted;
    tick(1000);
    ck_assert_msg(fx.renew == c->want, "%s", c->why);
    tick(100 * 1000);
    ck_assert_msg(!fx.renew, "%s: one at a time", c->why);
}
