/* Checks what a side does in given situations, and the rule over all combinations of facts. */
#include "agentd/mirrors/core/side.h"

#include "common/model/mirror.h"
#include "test/lib/unit.h"

enum { MIB = 1 << 20, EPOCH = 5, MINOR = 700001 };

static Skep__MirrorSide own, peer;
static Skep__MirrorAssignment stored, given;
static struct side_facts f;
static uint8_t key[] = { 1, 2, 3 };

static struct drbd_state state(const char *line)
{
    char text[256];

    (void)snprintf(text, sizeof(text),
                   "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 700001 \n"
                   " 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----\n"
                   "    ns:0 oos:1\n\n%d: %s\n    ns:0 wo:f oos:8\n",
                   MINOR, line);
    return drbd_state_parse(text, MINOR);
}

static void confirm(void)
{
    given = stored;
    given.link_key = (ProtobufCBinaryData){ sizeof(key), key };
}

/* The side is active and mounted, and both are current. */
static void setup(void)
{
    skep__mirror_side__init(&own);
    own.state = MIRROR_STATE(CURRENT);
    own.created = true;
    peer = own;
    skep__mirror_assignment__init(&stored);
    stored.epoch = EPOCH;
    stored.size_bytes = MIB;
    stored.own = &own;
    stored.peer = &peer;
    stored.active = true;
    confirm();
    f = (struct side_facts){ .stored = &stored, .given = &given };
    f.has_files = f.has_loops = f.has_mount_point = f.mounted = true;
    f.file_bytes = f.device_bytes = f.grown_bytes = MIB;
    f.link_digest = side_link_digest(&given);
    f.proof.tuned = true;
    f.drbd = state("cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----");
}

static Skep__MirrorStatus status(void)
{
    Skep__MirrorStatus s;

    ck_assert(side_status(&f, &s));
    return s;
}

FIXTURE(setup, NULL);

TEST(the_kernels_lines_are_read)
{
    const struct drbd_state s =
        state("cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s---d-");

    ck_assert(s.exists && s.primary && s.suspended && s.link == DRBD_WAITING);
    ck_assert(s.disk == DRBD_UP_TO_DATE && s.peer_disk == DRBD_UNKNOWN && s.unsynced_bytes == 8192);
    ck_assert(!state("cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown   r----s").suspended);
    ck_assert_int_eq(state("cs:Unconfigured").disk, DRBD_DISKLESS);
    ck_assert_uint_eq(state("cs:Unconfigured").unsynced_bytes, 0);
    ck_assert(!drbd_state_parse("", MINOR).exists && !drbd_state_parse("\n", MINOR).exists);
    ck_assert(!drbd_state_has_any(" 0: cs:Unconfigured\n", MINOR, 9));
}

#define S MIRROR_STATE(STALE)
#define J MIRROR_STATE(JOINING)
#define C MIRROR_STATE(CURRENT)
static const struct {
    const char *line;
    Skep__MirrorSide__State own, peer;
    bool active, frozen;
    enum side_action next;
} cases[] = {
    { "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r", C, C, 1, 0, SIDE_NONE },
    { "cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s", C, C, 1, 1, SIDE_DISCONNECT },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s", C, C, 1, 1, SIDE_NONE },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s", C, J, 1, 1, SIDE_NONE },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s", C, S, 1, 0, SIDE_RESUME },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown r", C, J, 1, 0, SIDE_SUSPEND },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown r", C, S, 1, 0, SIDE_CONNECT },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s", S, C, 0, 0, SIDE_ABORT },
    { "cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s", C, C, 0, 1, SIDE_NONE },
    { "cs:Connected ro:Primary/Secondary ds:UpToDate/Diskless C r", C, C, 1, 0, SIDE_DISCONNECT },
    { "cs:Connected ro:Primary/Secondary ds:Diskless/UpToDate C r", C, C, 1, 0, SIDE_STORE },
    { "cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r", C, S, 1, 0, SIDE_DISCONNECT },
    { "cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r", C, C, 1, 0, SIDE_NONE },
    { "cs:Connected ro:Secondary/Secondary ds:UpToDate/UpToDate C r", C, C, 1, 0, SIDE_PROMOTE },
    { "cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown r", C, S, 1, 0,
      SIDE_PROMOTE_ALONE },
    { "cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown r", C, C, 1, 1, SIDE_CONNECT },
    { "cs:StandAlone ro:Secondary/Unknown ds:Consistent/DUnknown r", C, S, 0, 0, SIDE_NONE },
    { "cs:WFConnection ro:Secondary/Unknown ds:Outdated/DUnknown C r", C, S, 1, 0, SIDE_NONE },
    { "cs:WFConnection ro:Secondary/Unknown ds:Inconsistent/DUnknown C r", C, C, 1, 0, SIDE_NONE },
    { "cs:Unconfigured", S, C, 0, 0, SIDE_DOWN },
};

TEST_LOOP(each_situation_has_its_step, 0, ARRAY_LEN(cases))
{
    own.state = cases[_i].own;
    peer.state = cases[_i].peer;
    stored.active = cases[_i].active;
    confirm();
    f.drbd = state(cases[_i].line);
    ck_assert_int_eq(side_next_for_device(&f), cases[_i].next);
    ck_assert_int_eq(status().frozen, cases[_i].frozen);
}

TEST(an_assignment_counts_only_when_it_is_stored)
{
    Skep__MirrorSide stale = peer;

    stale.state = S;
    given.peer = &stale;
    given.epoch++;
    f.drbd = state("cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s");
    ck_assert_int_eq(side_next_for_device(&f), SIDE_STORE);
    f.resting = 1 << SIDE_STORE;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
    ck_assert_uint_eq(status().epoch, EPOCH);
    ck_assert_ptr_null(status().stored);
}

TEST(a_lower_epoch_is_ignored_and_answered)
{
    given.epoch--;
    given.remove = true;
    ck_assert(side_next_for_device(&f) == SIDE_NONE && side_is_usable(&f));
    ck_assert_ptr_eq(status().stored, &stored);
}

TEST(a_link_to_a_former_peer_is_not_in_sync)
{
    ck_assert(status().in_sync);
    peer.disk_id = (char *)"another";
    ck_assert(!status().in_sync && side_next_for_device(&f) == SIDE_DISCONNECT);
}

TEST(a_lost_disk_is_not_made_again)
{
    f = (struct side_facts){ .stored = &stored, .given = &given };
    ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__ABSENT);
    own.created = false;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_CREATE);
}

/* The leader forgets an absent disk, and would never ask for the removal of its record. */
TEST(a_former_side_without_files_stores_nothing)
{
    own.state = S;
    given.active = false;
    given.peer = NULL;
    f = (struct side_facts){ .given = &given };
    ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__ABSENT);
    f.has_files = true;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_STORE);
}

TEST(only_a_stale_side_reports_what_its_metadata_says)
{
    f = (struct side_facts){ .stored = &stored, .given = &given, .has_files = true };
    f.detached_disk = DRBD_CONSISTENT;
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__UNKNOWN);
    own.state = S;
    stored.active = false;
    confirm();
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__UNKNOWN); /* its attach may fail */
    f.given = NULL;
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__WHOLE);
    f.given = &given;
    stored.peer = NULL;
    confirm();
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__WHOLE);
    f.detached_disk = DRBD_PARTIAL;
    ck_assert_int_eq(status().disk, SKEP__MIRROR_STATUS__DISK__PARTIAL);
    ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
}

TEST(only_the_only_current_disk_gets_another_try)
{
    f.drbd = (struct drbd_state){ .exists = false };
    f.failed = true;
    ck_assert(side_has_failed(&f));
    peer.state = S;
    ck_assert(!side_has_failed(&f));
}

TEST(no_room_to_grow_keeps_nothing_else_waiting)
{
    stored.size_bytes++;
    confirm();
    f.drbd = state("cs:Connected ro:Secondary/Secondary ds:UpToDate/UpToDate C r");
    ck_assert_int_eq(side_next_for_device(&f), SIDE_GROW_FILES);
    f.resting = 1 << SIDE_GROW_FILES;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_PROMOTE);
}

TEST(a_host_that_leaves_gives_up_only_a_frozen_disk)
{
    f.leaving = true;
    f.given = NULL;
    ck_assert(side_is_usable(&f));
    f.drbd = state("cs:StandAlone ro:Primary/Unknown ds:UpToDate/DUnknown s");
    f.suspended_ms = SIDE_CLOSE_WAIT_MS;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_ABORT);
    f.drbd = state("cs:StandAlone ro:Primary/Unknown ds:Diskless/DUnknown r");
    ck_assert_int_eq(side_next_for_file_system(&f), SIDE_UNMOUNT);
}

TEST(a_damaged_file_system_is_mounted_anew_on_the_same_side)
{
    stored.formatted = f.damaged = true;
    confirm();
    for (int holds = 1; holds >= 0; holds--) { /* a container may outlive the agent's mount */
        f.mounted = f.has_mount_point = holds;
        ck_assert(!side_is_usable(&f) && side_must_let_go(&f) && side_awaits_file_system(&f));
        ck_assert_int_eq(side_next_for_file_system(&f), SIDE_UNMOUNT);
        ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
    }
    f.damaged = false;
    ck_assert_int_eq(side_next_for_file_system(&f), SIDE_MOUNT);
    f.drbd.suspended = true; /* nothing is repaired now, and the error must not say so */
    ck_assert_int_eq(side_next_for_file_system(&f), SIDE_NONE);
    ck_assert(!side_awaits_file_system(&f));
}

static unsigned take(unsigned *number, unsigned choices)
{
    unsigned choice = *number % choices;

    *number /= choices;
    return choice;
}

/* Returns false after the last combination. */
static bool combine(unsigned n)
{
    own.state = take(&n, 3);
    peer.state = take(&n, 3);
    stored.active = take(&n, 2);
    confirm();
    given.remove = take(&n, 2);
    given.epoch += take(&n, 3) - UINT64_C(1);
    f.given = take(&n, 2) ? &given : NULL;
    f.closing = take(&n, 2);
    f.mounted = take(&n, 2);
    f.device_bytes = f.mounted ? 0 : MIB;
    f.resting = take(&n, 2) << SIDE_STORE;
    f.drbd.primary = take(&n, 2);
    f.drbd.suspended = take(&n, 2);
    f.drbd.link = take(&n, DRBD_CONNECTED + 1);
    f.drbd.disk = take(&n, DRBD_UP_TO_DATE + 1);
    f.drbd.exists = f.has_loops = take(&n, 2);
    if (!f.drbd.exists)
        f.drbd = (struct drbd_state){ .exists = false, .peer_disk = DRBD_UP_TO_DATE };
    return n == 0;
}

TEST(no_facts_lead_to_a_step_against_the_rule)
{
    for (unsigned n = 0; combine(n); n++) {
        enum side_action next = side_next_for_device(&f);
        bool writes = stored.active && own.state == C;

        if (next == SIDE_RESUME || next == SIDE_PROMOTE_ALONE)
            EXPECT(writes && peer.state == S && f.drbd.disk >= DRBD_CONSISTENT, "%u", n);
        if (next == SIDE_PROMOTE || side_next_for_file_system(&f) == SIDE_MOUNT)
            EXPECT(writes && f.drbd.disk == DRBD_UP_TO_DATE, "%u", n);
        if (next == SIDE_DELETE)
            EXPECT(f.given != NULL && given.remove && given.epoch >= EPOCH && !f.has_loops, "%u",
                   n);
        if (next == SIDE_DOWN || next == SIDE_ABORT || (next == SIDE_RESIZE && f.drbd.primary))
            EXPECT(f.drbd.link == DRBD_OFF, "%u", n);
    }
}

static enum side_action next_in(const char *line)
{
    f.drbd = state(line);
    confirm();
    side_proof_follow(&f.proof, &stored, &f.drbd, false);
    return side_next_for_device(&f);
}

TEST(a_secondary_without_a_link_stands_until_it_is_admitted)
{
    static const char off[] = "cs:StandAlone ro:Secondary/Unknown ds:UpToDate/DUnknown r";
    const Skep__MirrorStamp stamp = SKEP__MIRROR_STAMP__INIT;

    stored.proves = stored.formatted = true;
    ck_assert_int_eq(next_in("cs:WFConnection ro:Secondary/Unknown ds:UpToDate/DUnknown C r"),
                     SIDE_DISCONNECT);
    ck_assert_int_eq(next_in(off), SIDE_READ_STAMP);
    side_proof_on_read(&f.proof, &f.drbd, &stamp, 0);
    ck_assert_int_eq(next_in(off), SIDE_NONE);
    own.ticket = status().ticket;
    ck_assert_int_eq(next_in(off), SIDE_CONNECT);
    own.state = S;
    own.unproven = true;
    ck_assert_int_eq(next_in(off), SIDE_RENEW);
    stored.epoch++;
    ck_assert_int_eq(next_in(off), SIDE_READ_STAMP);
}

TEST(a_copy_that_went_back_is_let_go_of)
{
    Skep__MirrorStamp stamp = SKEP__MIRROR_STAMP__INIT;

    ck_assert_int_eq(side_next_flush(&f), SIDE_FLUSH);
    own.went_back = &stamp;
    ck_assert(side_must_let_go(&f) && side_next_flush(&f) == SIDE_NONE);
}

TEST(a_peer_that_hangs_is_left_only_when_it_is_stale)
{
    static const char up[] = "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r";

    peer.hangs = true;
    ck_assert_int_eq(next_in(up), SIDE_NONE);
    peer.state = S;
    ck_assert_int_eq(next_in(up), SIDE_DISCONNECT);
}

TEST(only_an_intact_stamp_of_this_mirror_counts)
{
    char block[STAMP_BYTES] = "skep mirror m count 7 shared 6 epoch 3 time 99\n";

    ck_assert(stamp_parse(block, "m").count == 7 && stamp_parse(block, "m").shared == 6);
    ck_assert_uint_eq(stamp_parse(block, "other").count, 0);
    memset(block + 100, 'x', STAMP_BYTES - 100);
    ck_assert_uint_eq(stamp_parse(block, "m").count, 0);
}
