#include "agentd/session/core/session.h"

#include <stdlib.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "test/lib/unit.h"

static struct session s;
static struct session_effects fx;
static struct prng prng;
static uint64_t now_ms;

static void setup(void)
{
    memset(&s, 0, sizeof(s));
    prng_init(&prng, 7);
    now_ms = 1000;
}

static void step(struct session_event ev)
{
    ev.now_ms = now_ms;
    ev.prng = &prng;
    ev.session_id = ev.session_id == NULL ? "" : ev.session_id;
    session_step(&s, &ev, &fx);
}

static void managers(size_t count)
{
    static const char *const addresses[] = { "m1:2377", "m2:2377", "m3:2377" };

    step((struct session_event){
        .type = SESSION_EV_MANAGERS, .addresses = addresses, .address_count = count });
}

static void timer(uint64_t after_ms)
{
    now_ms += after_ms;
    step((struct session_event){ .type = SESSION_EV_TIMER });
}

static void done(enum session_call call, int rc)
{
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .call = call,
                                 .rc = rc,
                                 .session_id = call == SESSION_CALL_OPEN && rc == 0 ? "s1" : "",
                                 .heartbeat_ms = 5000,
                                 .token = 9,
                                 .leader_address = "" });
}

/* The answer of a manager that is being tried. */
static void tried(size_t try, int rc, const char *leader_address)
{
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .call = SESSION_CALL_OPEN,
                                 .try = try,
                                 .rc = rc,
                                 .session_id = rc == 0 ? "s2" : "",
                                 .leader_address = leader_address });
}

static size_t tries(void)
{
    size_t count = 0;

    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        count += s.tries[i].address[0] != '\0';
    return count;
}

static void go_live(void)
{
    managers(3);
    ck_assert_int_eq(s.phase, SESSION_OPENING);
    ck_assert_int_eq(fx.tries[0], SESSION_CONNECT);
    done(SESSION_CALL_OPEN, 0);
    ck_assert_int_eq(s.phase, SESSION_LIVE);
    ck_assert_int_eq(fx.tries[0], SESSION_ADOPT);
}

FIXTURE(setup, NULL);

/* The blocking queries start at once, beats and reports at their time, one of each at most. */
TEST(live_session_makes_its_calls)
{
    go_live();
    ck_assert(fx.start[SESSION_CALL_ASSIGNMENTS] && fx.start[SESSION_CALL_LOGS]);
    ck_assert(!fx.start[SESSION_CALL_BEAT] && !fx.start[SESSION_CALL_REPORT]);
    ck_assert_uint_eq(fx.timer_at_ms, now_ms + SESSION_COALESCE_MS);
    timer(SESSION_COALESCE_MS);
    ck_assert(fx.start[SESSION_CALL_REPORT]); /* what happened before the session */
    ck_assert_uint_eq(fx.timer_at_ms, now_ms - SESSION_COALESCE_MS + 5000);
    step((struct session_event){ .type = SESSION_EV_REPORTS });
    timer(SESSION_COALESCE_MS);
    ck_assert(!fx.start[SESSION_CALL_REPORT]); /* one is in flight */
    done(SESSION_CALL_REPORT, 0);
    ck_assert(fx.start[SESSION_CALL_REPORT]); /* and the next is overdue */
    timer(5000);
    ck_assert(fx.start[SESSION_CALL_BEAT]);
    timer(4999);
    ck_assert(!fx.start[SESSION_CALL_BEAT]);
    done(SESSION_CALL_ASSIGNMENTS, 0);
    ck_assert(fx.start[SESSION_CALL_ASSIGNMENTS]);
    ck_assert_uint_eq(s.assignments_token, 9);
}

enum { RETURN_MS = 10000 };

static void go_live_among_thousands(uint64_t seed)
{
    setup();
    prng_init(&prng, seed);
    managers(3);
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .session_id = "s1",
                                 .heartbeat_ms = 5000,
                                 .return_ms = RETURN_MS });
    ck_assert_int_eq(s.phase, SESSION_LIVE);
}

/* Runs the timer until a manager is tried; returns how long that took. */
static uint64_t until_tried(void)
{
    uint64_t begin_ms = now_ms;

    while (tries() == 0)
        timer(fx.timer_at_ms - now_ms);
    return now_ms - begin_ms;
}

/* Thousands ask the lost leader once, at once; when it is gone they come to the others evenly. */
TEST(thousands_return_one_after_another)
{
    enum { AGENTS = 1000 };
    unsigned in_second[RETURN_MS / 1000 + 1] = { 0 };

    for (unsigned i = 0; i < AGENTS; i++) {
        char leader[sizeof(s.address)];

        go_live_among_thousands(i);
        memcpy(leader, s.address, sizeof(leader));
        done(SESSION_CALL_ASSIGNMENTS, -ERR_UNAVAILABLE);
        ck_assert_uint_le(until_tried(), SESSION_RETRY_MS);
        ck_assert_str_eq(s.tries[0].address, leader);
        tried(0, -ERR_UNAVAILABLE, "");
        uint64_t wait_ms = until_tried();
        ck_assert_uint_le(wait_ms, RETURN_MS);
        ck_assert_str_ne(s.tries[0].address, leader);
        in_second[wait_ms / 1000]++;
    }
    for (size_t i = 0; i < ARRAY_LEN(in_second); i++)
        ck_assert_uint_le(in_second[i], AGENTS / 6);
}

/* A leader that left a heartbeat unanswered would not refuse a connection either: asking it again
 * costs a whole deadline. */
TEST_LOOP(thousands_do_not_ask_a_silent_leader_again, 0, 10)
{
    char leader[sizeof(s.address)];

    go_live_among_thousands((uint64_t)_i);
    memcpy(leader, s.address, sizeof(leader));
    timer(5000);
    ck_assert(fx.start[SESSION_CALL_BEAT]);
    timer(SESSION_LATE_MS);
    done(SESSION_CALL_ASSIGNMENTS, -ERR_UNAVAILABLE);
    ck_assert_uint_le(until_tried(), RETURN_MS / 4);
    ck_assert_str_ne(s.tries[0].address, leader);
}

/* Agents that are turned away come less and less often, but within the leader's patience. */
TEST(thousands_back_off_further)
{
    uint64_t longest_ms = 0;

    go_live_among_thousands(1);
    done(SESSION_CALL_ASSIGNMENTS, -ERR_NOT_LEADER);
    ck_assert_uint_ge(until_tried(), SESSION_RETRY_MS);
    for (int i = 0; i < 50; i++) {
        tried(0, -ERR_TIMEOUT, "");
        uint64_t wait_ms = until_tried();
        longest_ms = MAX(longest_ms, wait_ms);
    }
    ck_assert(longest_ms > RETURN_MS && longest_ms <= 2 * RETURN_MS);
    tried(0, 0, ""); /* a leader that names no time */
    ck_assert_uint_eq(s.return_ms, 0);
}

/* In a large cluster a question and a report travel together. */
TEST(asks_again_with_its_report)
{
    go_live();
    done(SESSION_CALL_REPORT, 0);
    timer(SESSION_COALESCE_MS);
    done(SESSION_CALL_REPORT, 0);
    step((struct session_event){ .type = SESSION_EV_REPORTS });
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .call = SESSION_CALL_ASSIGNMENTS,
                                 .token = 9,
                                 .gather_ms = UINT32_MAX });
    ck_assert(!fx.start[SESSION_CALL_ASSIGNMENTS] && !fx.start[SESSION_CALL_REPORT]);
    timer(SESSION_COALESCE_MS);
    ck_assert(fx.start[SESSION_CALL_ASSIGNMENTS] && fx.start[SESSION_CALL_REPORT]);
}

/* Managers say with the assignments when they want to hear of the node before its time. */
TEST(beats_when_asked_to)
{
    go_live();
    step((struct session_event){
        .type = SESSION_EV_DONE, .call = SESSION_CALL_ASSIGNMENTS, .token = 9, .beat = true });
    ck_assert(fx.start[SESSION_CALL_BEAT] && fx.start[SESSION_CALL_ASSIGNMENTS]);
    done(SESSION_CALL_BEAT, 0);
    ck_assert(!fx.start[SESSION_CALL_BEAT]);
}

/* NETWORKS is asked for by nodes that can do them, and asked again with the token at once: that is
 * what says that the answer is in the kernel. */
TEST(networks_are_asked_for_again_at_once)
{
    go_live();
    ck_assert(!fx.start[SESSION_CALL_NETWORKS]);
    done(SESSION_CALL_ASSIGNMENTS, -ERR_STALE);
    s.networks = true;
    timer(8000);
    done(SESSION_CALL_OPEN, 0);
    ck_assert(fx.start[SESSION_CALL_NETWORKS]);
    ck_assert_uint_eq(s.networks_token, 0);
    done(SESSION_CALL_NETWORKS, 0);
    ck_assert(fx.start[SESSION_CALL_NETWORKS]);
    ck_assert_uint_eq(s.networks_token, 9);
    done(SESSION_CALL_NETWORKS, -ERR_STALE);
    ck_assert_uint_eq(s.networks_token, 0); /* the next session begins with everything */
}

TEST(networks_are_confirmed_when_applied_or_overdue)
{
    const struct session_event applying = { .type = SESSION_EV_DONE,
                                            .call = SESSION_CALL_NETWORKS,
                                            .applying = true };

    go_live();
    step((struct session_event){ .type = SESSION_EV_APPLIED });
    ck_assert(!fx.start[SESSION_CALL_NETWORKS]); /* this node does not ask for networks */
    s.in_flight[SESSION_CALL_NETWORKS] = true;
    step(applying);
    ck_assert(!fx.start[SESSION_CALL_NETWORKS]);
    step((struct session_event){ .type = SESSION_EV_APPLIED });
    ck_assert(fx.start[SESSION_CALL_NETWORKS]);
    step(applying);
    timer(SESSION_APPLY_MS);
    ck_assert(fx.start[SESSION_CALL_NETWORKS]);
}

TEST(changed_description_beats_at_once)
{
    go_live();
    step((struct session_event){ .type = SESSION_EV_DESCRIBE });
    ck_assert(fx.start[SESSION_CALL_BEAT]);
    step((struct session_event){ .type = SESSION_EV_DESCRIBE });
    ck_assert(!fx.start[SESSION_CALL_BEAT]);
    done(SESSION_CALL_BEAT, 0);
    ck_assert(fx.start[SESSION_CALL_BEAT]); /* it changed once more meanwhile */
    done(SESSION_CALL_BEAT, 0);
    ck_assert(!fx.start[SESSION_CALL_BEAT]);
}

/* What the end of a call means for the session. */
static const struct end_case {
    const char *why;
    enum session_call call;
    int rc;
    enum session_phase want;
} ends[] = {
    { "a lost beat", SESSION_CALL_BEAT, -ERR_TIMEOUT, SESSION_WAIT },
    { "a refused beat", SESSION_CALL_BEAT, -ERR_INTERNAL, SESSION_WAIT },
    { "a beat over the former certificate's connection", SESSION_CALL_BEAT, -ERR_CANCELED,
      SESSION_LIVE },
    { "a beat at a busy leader", SESSION_CALL_BEAT, -ERR_BUSY, SESSION_LIVE },
    { "session unknown", SESSION_CALL_ASSIGNMENTS, -ERR_STALE, SESSION_WAIT },
    { "connection lost", SESSION_CALL_ASSIGNMENTS, -ERR_UNAVAILABLE, SESSION_WAIT },
    { "manager busy", SESSION_CALL_ASSIGNMENTS, -ERR_BUSY, SESSION_LIVE },
    { "too many reports", SESSION_CALL_REPORT, -ERR_BUSY, SESSION_LIVE },
    { "report lost", SESSION_CALL_REPORT, -ERR_TIMEOUT, SESSION_WAIT },
    { "no logs there", SESSION_CALL_LOGS, -ERR_UNSUPPORTED, SESSION_LIVE },
    { "log query lost", SESSION_CALL_LOGS, -ERR_TIMEOUT, SESSION_LIVE },
    { "logs of an old session", SESSION_CALL_LOGS, -ERR_STALE, SESSION_WAIT },
    { "networks of an old session", SESSION_CALL_NETWORKS, -ERR_STALE, SESSION_WAIT },
    { "network query lost", SESSION_CALL_NETWORKS, -ERR_TIMEOUT, SESSION_WAIT },
    { "networks busy", SESSION_CALL_NETWORKS, -ERR_BUSY, SESSION_LIVE },
    { "removed from the cluster", SESSION_CALL_BEAT, -ERR_PERMISSION, SESSION_WAIT },
};

TEST_LOOP(errors_end_the_session_or_the_call, 0, ARRAY_LEN(ends))
{
    const struct end_case *c = &ends[_i];

    go_live();
    s.in_flight[c->call] = true;
    done(c->call, c->rc);
    ck_assert_msg(s.phase == c->want, "%s: phase %d", c->why, (int)s.phase);
    ck_assert_msg(fx.drop == (c->want != SESSION_LIVE), "%s", c->why);
    if (c->want == SESSION_LIVE) {
        ck_assert(!fx.start[c->call]);
        timer(SESSION_RETRY_MS);
        ck_assert_msg(fx.start[c->call], "%s: tried again", c->why);
    }
}

/* An answer that comes after the connection was dropped changes nothing. */
TEST(late_answers_are_ignored)
{
    go_live();
    done(SESSION_CALL_ASSIGNMENTS, -ERR_STALE);
    done(SESSION_CALL_LOGS, -ERR_STALE);
    ck_assert_int_eq(s.phase, SESSION_WAIT);
    ck_assert_uint_eq(s.backoff_ms, SESSION_BACKOFF_MS_FIRST);
    done(SESSION_CALL_OPEN, 0);
    ck_assert_int_eq(s.phase, SESSION_WAIT);
}

/* As in Swarm: (100 ms + 2 x previous), at most 4 s, a random fraction of it; another manager
 * every time; back to the start after a success. */
TEST(backs_off_and_changes_manager)
{
    static const uint32_t want_ms[] = { 100, 300, 700, 1500, 3100, 4000, 4000 };

    managers(3);
    for (size_t i = 0; i < ARRAY_LEN(want_ms); i++) {
        char last[REMOTES_ADDRESS_BYTES_MAX];

        memcpy(last, s.address, sizeof(last));
        done(SESSION_CALL_OPEN, -ERR_UNAVAILABLE);
        ck_assert_uint_eq(s.backoff_ms, want_ms[i]);
        ck_assert_uint_le(s.wait_until_ms, now_ms + want_ms[i]);
        if (s.phase == SESSION_WAIT)
            timer(s.wait_until_ms - now_ms);
        ck_assert_int_eq(s.phase, SESSION_OPENING);
        ck_assert_str_ne(last, s.address);
    }
    done(SESSION_CALL_OPEN, 0);
    done(SESSION_CALL_BEAT, 0);
    ck_assert_uint_eq(s.backoff_ms, 0);
}

TEST(one_manager_is_tried_again)
{
    managers(1);
    done(SESSION_CALL_OPEN, -ERR_UNAVAILABLE);
    timer(8000);
    ck_assert_str_eq(s.address, "m1:2377");
    ck_assert_int_eq(s.phase, SESSION_OPENING);
}

/* A follower names the leader: there at once, but not in circles. */
TEST(follows_the_leader)
{
    static const char *const circle[] = { "x:1", "y:1" };

    go_live();
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .call = SESSION_CALL_ASSIGNMENTS,
                                 .rc = -ERR_NOT_LEADER,
                                 .leader_address = "new:2377" });
    ck_assert(fx.drop && fx.tries[0] == SESSION_CONNECT);
    ck_assert_str_eq(s.tries[0].address, "new:2377");
    for (unsigned i = 0; i < SESSION_REDIRECTS_MAX; i++) {
        tried(0, -ERR_NOT_LEADER, circle[i % 2]);
        ck_assert_int_eq(fx.tries[0], SESSION_CONNECT);
        ck_assert_str_eq(s.tries[0].address, circle[i % 2]);
    }
    tried(0, -ERR_NOT_LEADER, "z:1");
    ck_assert_uint_eq(s.backoff_ms, SESSION_BACKOFF_MS_FIRST);
    timer(SESSION_BACKOFF_MS_FIRST);
    tried(0, -ERR_NOT_LEADER, "z:1"); /* the limit counts anew after the back-off */
    ck_assert_str_eq(s.tries[0].address, "z:1");
}

static size_t begin_beat(void)
{
    go_live();
    s.heartbeat_ms = 1000;
    timer(5000);
    ck_assert(fx.start[SESSION_CALL_BEAT]);
    timer(SESSION_LATE_MS - 1);
    ck_assert_uint_eq(tries(), 0);
    ck_assert_uint_eq(fx.timer_at_ms, now_ms + 1);
    timer(1);
    ck_assert_uint_eq(tries(), 1);
    ck_assert_str_ne(s.tries[0].address, s.address);
    return 0;
}

/* Thousands of agents beat seldom, and have as much patience with their leader. */
TEST(in_large_clusters_a_beat_is_late_later)
{
    go_live();
    timer(5000);
    ck_assert(fx.start[SESSION_CALL_BEAT]);
    timer(4999);
    ck_assert_uint_eq(tries(), 0);
    timer(1);
    ck_assert_uint_eq(tries(), 1);
}

/* The leader's host has lost its power, so nothing ends the calls. The others name it until they
 * have another one, and then the session goes there. */
TEST(a_late_beat_finds_the_new_leader)
{
    size_t i = begin_beat();
    char old[REMOTES_ADDRESS_BYTES_MAX];

    memcpy(old, s.address, sizeof(old));
    tried(i, -ERR_NOT_LEADER, old);
    ck_assert(s.phase == SESSION_LIVE && !fx.drop);
    timer(SESSION_AGAIN_MS_FIRST);
    ck_assert_int_eq(fx.tries[i], SESSION_ASK); /* over the connection that is there */
    tried(i, -ERR_NOT_LEADER, "");
    timer(2 * SESSION_AGAIN_MS_FIRST);
    ck_assert_int_eq(fx.tries[i], SESSION_ASK);
    tried(i, -ERR_NOT_LEADER, "new:2377");
    ck_assert_int_eq(fx.tries[i], SESSION_CONNECT);
    ck_assert(s.phase == SESSION_LIVE && !fx.drop);
    tried(i, -ERR_STALE, "");
    ck_assert(fx.tries[i] == SESSION_ASK && !s.tries[i].probing && !fx.drop);
    tried(i, 0, "");
    ck_assert(fx.drop && fx.tries[i] == SESSION_ADOPT && fx.start[SESSION_CALL_ASSIGNMENTS]);
    ck_assert_str_eq(s.address, "new:2377");
    ck_assert_uint_eq(s.assignments_token, 0);
    ck_assert_uint_eq(tries(), 0);
}

/* Whoever was only slow keeps the session, and the others are not asked any more. */
TEST(a_slow_leader_keeps_its_sessions)
{
    size_t i = begin_beat();

    timer(SESSION_LATE_MS - 100);
    done(SESSION_CALL_BEAT, 0);
    ck_assert(s.phase == SESSION_LIVE && !fx.drop);
    ck_assert_int_eq(fx.tries[i], SESSION_CLOSE);
    tried(i, 0, ""); /* was on its way */
    ck_assert(s.phase == SESSION_LIVE && !fx.drop);
    ck_assert_str_eq(s.id, "s1");
}

static bool is_asked(const char *address)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (s.tries[i].asking && strcmp(s.tries[i].address, address) == 0)
            return true;
    }
    return false;
}

/* Everybody that is asked says so, but for one who says nothing. */
static void all_name(const char *leader, const char *silent)
{
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        if (s.tries[i].asking && strcmp(s.tries[i].address, silent) != 0)
            tried(i, -ERR_NOT_LEADER, leader);
    }
}

/* The others say that it still leads: then the connection to it may be what is dead. */
TEST_LOOP(only_a_broken_connection_is_replaced, 0, 2)
{
    bool broken = _i == 0;

    (void)begin_beat();
    while (now_ms < s.quiet_ms + 2 * SESSION_LATE_MS) {
        ck_assert(!is_asked(s.address));
        all_name(s.address, s.address);
        timer(50);
    }
    all_name(s.address, s.address);
    ck_assert(is_asked(s.address) && s.tries[1].probing);
    tried(1, 0, "");
    timer(SESSION_OVERTAKEN_MS - 1);
    ck_assert(s.phase == SESSION_LIVE && !is_asked(s.address));
    if (!broken)
        done(SESSION_CALL_BEAT, 0);
    timer(1);
    ck_assert(fx.drop == broken && is_asked(s.address) == broken);
    done(SESSION_CALL_BEAT, 0); /* cannot cancel a registration that was sent */
    tried(1, 0, "");
    ck_assert_str_eq(s.id, broken ? "s2" : "s1");
}

struct traffic {
    unsigned beats, follower_connections, leader_connections;
};

/* Lets time pass in which the leader answers nothing and its followers name it. */
static void leader_stalls(const char *leader, uint64_t for_ms, struct traffic *t)
{
    for (uint64_t end_ms = now_ms + for_ms; now_ms < end_ms;) {
        timer(fx.timer_at_ms - now_ms);
        ck_assert(!fx.drop);
        t->beats += fx.start[SESSION_CALL_BEAT];
        for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
            bool leads = strcmp(s.tries[i].address, leader) == 0;

            t->leader_connections += fx.tries[i] == SESSION_CONNECT && leads;
            t->follower_connections += fx.tries[i] == SESSION_CONNECT && !leads;
        }
        all_name(leader, leader);
    }
}

TEST_LOOP(a_slow_leader_gets_heartbeats_and_costs_one_witness, 0, 10)
{
    struct traffic t = { 0 };

    if (_i == 0)
        go_live();
    else
        go_live_among_thousands((uint64_t)_i);
    for (int round = 0; round < 3; round++) {
        leader_stalls(s.address, 40000, &t);
        ck_assert(!session_has_leader(&s, now_ms));
        done(SESSION_CALL_BEAT, 0);
        ck_assert(session_has_leader(&s, now_ms));
    }
    ck_assert_str_eq(s.id, "s1");
    ck_assert_uint_ge(t.beats, 3 * 40000 / 5000 - 1);
    ck_assert_uint_eq(t.follower_connections, 1);
    ck_assert_uint_le(t.leader_connections, 3);
    for (int i = 0; i <= SESSION_PATIENCE_MS / 5000 + 1; i++) {
        now_ms += 5000;
        done(SESSION_CALL_ASSIGNMENTS, 0);
    }
    ck_assert_uint_eq(tries(), 0);
}

TEST(a_first_session_waits_for_a_slow_leader_ever_longer)
{
    char leader[sizeof(s.address)];
    struct traffic t = { 0 };

    managers(3);
    memcpy(leader, s.address, sizeof(leader));
    leader_stalls(leader, SESSION_CALL_MS, &t);
    ck_assert_uint_eq(t.follower_connections, 1);
    tried(0, -ERR_TIMEOUT, "");
    ck_assert_uint_gt(s.backoff_ms, 0);
    ck_assert_uint_gt(session_deadline_ms(&s, SESSION_CALL_OPEN), SESSION_CALL_MS);
}

TEST(a_silent_witness_is_not_relied_on)
{
    struct traffic t = { 0 };

    go_live();
    leader_stalls(s.address, 20000, &t);
    ck_assert_uint_eq(tries(), 2);
    for (int i = 0; i < 3; i++)
        timer(SESSION_LATE_MS);
    ck_assert_uint_eq(tries(), 3);
}

TEST(a_starved_agent_beats_and_excuses_its_leader_once)
{
    go_live();
    timer(5000);
    timer(30000);
    ck_assert(fx.start[SESSION_CALL_BEAT] && session_has_leader(&s, now_ms));
    ck_assert_uint_eq(tries(), 0);
    timer(30000);
    ck_assert_uint_eq(tries(), 1);
    now_ms += 30000;
    done(SESSION_CALL_BEAT, 0);
    ck_assert(fx.start[SESSION_CALL_BEAT]);
}

TEST(refused_reports_back_off_despite_new_ones)
{
    go_live();
    timer(SESSION_COALESCE_MS);
    for (uint64_t wait_ms = SESSION_RETRY_MS; wait_ms <= 4000; wait_ms *= 2) {
        done(SESSION_CALL_REPORT, -ERR_BUSY);
        step((struct session_event){ .type = SESSION_EV_REPORTS });
        timer(wait_ms / 2);
        ck_assert(!fx.start[SESSION_CALL_REPORT]);
        timer(wait_ms / 2);
        ck_assert(fx.start[SESSION_CALL_REPORT]);
    }
}

/* The call ends at its deadline: whoever is asked by then goes on being asked. */
TEST(a_lost_session_goes_on_with_its_tries)
{
    (void)begin_beat();
    done(SESSION_CALL_BEAT, -ERR_TIMEOUT);
    ck_assert(s.phase == SESSION_OPENING && fx.drop);
    ck_assert_int_eq(fx.tries[0], SESSION_KEEP);
    tried(0, 0, ""); /* answers the probe */
    tried(0, 0, "");
    ck_assert_int_eq(s.phase, SESSION_LIVE);
}

/* Hosts without power among the managers cost SESSION_LATE_MS each, not the deadline of a call. */
TEST(silent_managers_are_not_waited_for_alone)
{
    managers(3);
    for (size_t i = 1; i < 3; i++) {
        timer(SESSION_LATE_MS);
        ck_assert_uint_eq(tries(), i + 1);
        ck_assert_int_eq(fx.tries[i], SESSION_CONNECT);
        ck_assert_int_eq(fx.tries[0], SESSION_KEEP);
    }
    tried(2, 0, "");
    ck_assert_int_eq(s.phase, SESSION_LIVE);
    ck_assert(fx.tries[0] == SESSION_CLOSE && fx.tries[1] == SESSION_CLOSE);
    ck_assert(fx.tries[2] == SESSION_ADOPT && !fx.drop);
}

/* The managers that this node was told of last are all dead: who was one before knows the way. */
TEST(former_managers_are_asked_in_the_end)
{
    static const char *const former[] = { "old:2377" }, *const named[] = { "new:2377" };

    managers(1);
    step((struct session_event){ .type = SESSION_EV_MANAGERS,
                                 .addresses = named,
                                 .address_count = 1,
                                 .former = former,
                                 .former_count = 1 });
    ck_assert_uint_eq(s.remotes.count, 3); /* with m1, which was named before */
    for (int i = 0; i < 20 && !is_asked("old:2377"); i++)
        timer(SESSION_LATE_MS);
    ck_assert(is_asked("old:2377"));
    managers(0);
    ck_assert_uint_eq(s.remotes.count, 3);
}

/* It has forgotten the session, and is there: no way round. */
TEST(registers_again_where_it_was)
{
    char address[REMOTES_ADDRESS_BYTES_MAX];

    go_live();
    memcpy(address, s.address, sizeof(address));
    done(SESSION_CALL_ASSIGNMENTS, -ERR_STALE);
    timer(SESSION_BACKOFF_MS_FIRST);
    ck_assert_int_eq(fx.tries[0], SESSION_CONNECT);
    ck_assert_str_eq(s.tries[0].address, address);
}

TEST(leader_unknown_backs_off)
{
    go_live();
    done(SESSION_CALL_BEAT, 0); /* ignored: not in flight */
    s.in_flight[SESSION_CALL_BEAT] = true;
    done(SESSION_CALL_BEAT, -ERR_NOT_LEADER);
    ck_assert(fx.drop);
    ck_assert_uint_eq(s.backoff_ms, SESSION_BACKOFF_MS_FIRST);
}

/* Managers that answered are preferred, and an empty list never replaces a good one. */
TEST(weights_prefer_who_answered)
{
    unsigned good = 0;

    managers(2);
    for (unsigned i = 0; i < 200; i++) {
        step((struct session_event){ .type = SESSION_EV_STOP });
        ck_assert_int_eq(s.phase, SESSION_IDLE);
        managers(2);
        s.remotes.list[0].weight = REMOTES_WEIGHT_MAX;
        s.remotes.list[1].weight = 1;
        remotes_end_round(&s.remotes);
        s.tries[0].address[0] = '\0';
        s.backoff_ms = 0;
        s.phase = SESSION_WAIT;
        timer(1);
        good += strcmp(s.address, "m1:2377") == 0;
    }
    ck_assert_uint_gt(good, 180);
    managers(0);
    ck_assert_uint_eq(s.remotes.count, 2);
}

static void opened_by_generation(uint64_t generation)
{
    step((struct session_event){ .type = SESSION_EV_DONE,
                                 .call = SESSION_CALL_OPEN,
                                 .session_id = "s1",
                                 .generation = generation,
                                 .leader_address = "" });
}

/* The leader failed once; two former managers answer for ever that they know none. */
TEST(who_knows_no_leader_is_not_preferred)
{
    int soon = 0;

    managers(3);
    for (int round = 0; round < 100; round++) {
        uint64_t since_ms = now_ms;

        s.remotes.list[0].weight = 1;
        s.remotes.list[1].weight = s.remotes.list[2].weight = REMOTES_WEIGHT_STEP;
        while (!is_asked("m1:2377")) {
            all_name("", "m1:2377");
            timer(50);
        }
        soon += now_ms < since_ms + 4 * SESSION_BACKOFF_MS_MAX;
        for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
            tried(i, -ERR_TIMEOUT, "");
    }
    ck_assert_int_ge(soon, 90);
}

/* After --force-new-cluster a manager of the old generation, still alive, is not obeyed. */
TEST(never_goes_back_a_generation)
{
    static const char *const one[] = { "m1:2377" };

    step((struct session_event){ .type = SESSION_EV_MANAGERS,
                                 .addresses = one,
                                 .address_count = 1,
                                 .generation = 2 }); /* remembered by the file */
    opened_by_generation(1);
    ck_assert_int_eq(s.phase, SESSION_WAIT);
    ck_assert(fx.tries[0] == SESSION_CLOSE && !fx.start[SESSION_CALL_ASSIGNMENTS]);
    timer(8000);
    opened_by_generation(3);
    ck_assert_int_eq(s.phase, SESSION_LIVE);
    done(SESSION_CALL_ASSIGNMENTS, -ERR_UNAVAILABLE);
    timer(8000);
    opened_by_generation(2);
    ck_assert_int_eq(s.phase, SESSION_WAIT);
    step((struct session_event){ .type =
                                     SESSION_EV_STOP }); /* leaves: another cluster counts anew */
    managers(1);
    opened_by_generation(1);
    ck_assert_int_eq(s.phase, SESSION_LIVE);
}

TEST(stop_drops_everything)
{
    go_live();
    step((struct session_event){ .type = SESSION_EV_STOP });
    ck_assert(fx.drop);
    ck_assert_int_eq(s.phase, SESSION_IDLE);
    ck_assert_uint_eq(fx.timer_at_ms, 0);
    timer(100000);
    ck_assert_int_eq(s.phase, SESSION_IDLE);
}

static void told_removed(enum session_call call)
{
    step((struct session_event){
        .type = SESSION_EV_DONE, .call = call, .rc = -ERR_PERMISSION, .removed = true });
}

TEST(a_removal_is_acted_on_once)
{
    go_live();
    told_removed(SESSION_CALL_ASSIGNMENTS);
    ck_assert(fx.removed && fx.drop);
    ck_assert_uint_eq(fx.timer_at_ms, now_ms + SESSION_REMOVED_MS);
    timer(SESSION_REMOVED_MS);
    told_removed(SESSION_CALL_OPEN);
    ck_assert(!fx.removed);
    ck_assert_uint_eq(fx.timer_at_ms, now_ms + SESSION_REMOVED_MS);
    timer(SESSION_REMOVED_MS);
    done(SESSION_CALL_OPEN, -ERR_UNAVAILABLE);
    ck_assert_uint_eq(fx.timer_at_ms, now_ms + SESSION_REMOVED_MS);

    timer(SESSION_REMOVED_MS); /* the cluster was restored from an earlier backup */
    done(SESSION_CALL_OPEN, 0);
    ck_assert_int_eq(s.phase, SESSION_LIVE);
    told_removed(SESSION_CALL_ASSIGNMENTS);
    ck_assert(fx.removed);
}

TEST(managers_that_were_left_behind_remove_nobody)
{
    static const char *const forced[] = { "m9:2377" };

    managers(1); /* m1 is being asked */
    step((struct session_event){
        .type = SESSION_EV_MANAGERS, .addresses = forced, .address_count = 1, .generation = 2 });
    told_removed(SESSION_CALL_OPEN);
    ck_assert(!fx.removed);
    timer(SESSION_BACKOFF_MS_FIRST);
    ck_assert_str_eq(s.tries[0].address, "m9:2377");
    told_removed(SESSION_CALL_OPEN);
    ck_assert(fx.removed);
}
