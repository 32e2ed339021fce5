/* Hosts that become managers and workers while they crash, are cut off, and have their files put
 * back: membership_step() on each, in a world with one abstract cluster. No member that the cluster
 * counts on may forget its data, and in the end every host is what its operator wants. */
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/prng.h"
#include "managerd/host/core/membership.h"
#include "test/lib/unit.h"

enum {
    HOSTS = 5,
    SEEDS = 3000,
    STEP_MS = 100,
    TROUBLE_MS = 200 * 1000,
    CALM_MS = 120 * 1000,
    LEADER_EVERY_MS = 300,
};
#define MS_NS INT64_C(1000000)

struct host {
    struct membership m;
    bool up, cut;
    /* the disk */
    struct membership_certificate identity, newest, old;
    uint32_t stamp, stamp_read;
    bool data, data_member; /* Raft's, and whether its log names this member */
    uint64_t data_id, data_since_ms;
    /* the process */
    bool runs;                  /* Raft */
    bool worker, worker_wished; /* as its store has it */
    uint64_t tick_ms;
};

static struct world {
    struct prng prng;
    uint32_t seed;
    uint64_t now_ms, next_id;
    struct host hosts[HOSTS];
    /* What the leader's store and Raft's configuration say. */
    bool wished[HOSTS], manager[HOSTS];
    uint64_t member[HOSTS]; /* Raft id; 0: none */
    bool voter[HOSTS];
} w;

static uint32_t number(const struct host *h)
{
    return (uint32_t)(h - w.hosts);
}

static bool one_in(uint32_t n)
{
    return prng_below(&w.prng, n) == 0;
}

/* ---- the cluster ---- */

static bool is_member(const struct host *h)
{
    return h->up && h->runs && h->data_id == w.member[number(h)];
}

static bool has_quorum(uint32_t without)
{
    uint32_t all = 0, alive = 0;

    for (uint32_t i = 0; i < HOSTS; i++) {
        all += w.voter[i] && i != without;
        alive += w.voter[i] && i != without && is_member(&w.hosts[i]) && !w.hosts[i].cut;
    }
    return alive > all / 2;
}

static bool is_led(const struct host *h)
{
    return has_quorum(HOSTS) && !h->cut && is_member(h);
}

static struct membership_certificate issue(uint32_t i)
{
    struct membership_certificate c = {
        .role = w.manager[i] ? MEMBERSHIP_MANAGER : MEMBERSHIP_WORKER,
        .issued_ns = (int64_t)w.now_ms * MS_NS,
        .until_ns = INT64_MAX,
        .renew_at_ns = INT64_MAX,
    };

    memset(c.node.s, (int)('a' + i), ID_CHARS);
    return c;
}

/* managerd/consensus/core, in short: promotions at once, demotions after the member is out of Raft.
 */
static void lead(void)
{
    if (!has_quorum(HOSTS))
        return;
    for (uint32_t i = 0; i < HOSTS; i++) {
        w.voter[i] = w.voter[i] || is_led(&w.hosts[i]);
        if (w.wished[i])
            w.manager[i] = true;
        else if (w.member[i] == 0)
            w.manager[i] = false;
        else if (!w.voter[i] || has_quorum(i))
            w.member[i] = w.voter[i] = 0;
    }
}

/* ---- a host ---- */

static struct membership_view view(const struct host *h)
{
    return (struct membership_view){
        .now_ms = w.now_ms,
        .wall_ns = (int64_t)w.now_ms * MS_NS,
        .identity_changed = h->stamp != h->stamp_read,
        .data = h->data,
        .data_since_ns = (int64_t)h->data_since_ms * MS_NS,
        .member = h->data_id == w.member[number(h)],
        .leader = is_led(h),
        .leader_known = is_led(h),
        .worker = h->worker,
        .worker_wished = h->worker_wished,
    };
}

static void note(struct host *h, struct membership_event ev)
{
    struct membership_effects none;

    ev.view = view(h);
    membership_step(&h->m, &ev, &none);
}

static void start(struct host *h, enum membership_start how)
{
    if (how == MEMBERSHIP_JOIN) {
        h->data = true;
        h->data_member = false;
        h->data_id = w.next_id++;
        h->data_since_ms = w.now_ms;
    }
    h->runs = true;
    h->worker = h->worker_wished = false; /* until its log is applied */
    note(h, (struct membership_event){ .type = MEMBERSHIP_EV_STARTED, .member = h->data_member });
}

static void renew(struct host *h)
{
    bool reached = has_quorum(HOSTS) && !h->cut;

    if (reached) {
        h->old = h->newest;
        h->identity = h->newest = issue(number(h));
        h->stamp++;
    }
    note(h, (struct membership_event){ .type = MEMBERSHIP_EV_RENEWED,
                                       .rc = reached ? 0 : -ERR_TIMEOUT });
}

static void carry_out(struct host *h, const struct membership_effects *fx)
{
    if (fx->stop)
        h->runs = false;
    if (fx->wipe) {
        ck_assert_msg(h->data_id != w.member[number(h)] || !w.manager[number(h)] ||
                          !w.voter[number(h)],
                      "seed %u, %lu ms: member %u forgets what it promised (%s)", w.seed,
                      (unsigned long)w.now_ms, number(h), fx->reason);
        h->data = false;
    }
    if (fx->start != MEMBERSHIP_STAY)
        start(h, fx->start);
    if (fx->renew)
        renew(h);
}

static void read_identity(struct host *h)
{
    struct membership_event ev = { .type = MEMBERSHIP_EV_READ,
                                   .view = view(h),
                                   .rc = h->identity.role != MEMBERSHIP_NOBODY ? 0 : -ERR_NOT_FOUND,
                                   .certificate = &h->identity };
    struct membership_effects fx;

    h->stamp_read = h->stamp;
    membership_step(&h->m, &ev, &fx);
    carry_out(h, &fx);
}

/* What others answer to a host that nobody leads, or that wants to join. */
static void talk(struct host *h)
{
    uint32_t i = number(h);
    struct membership_event ev = { .type = MEMBERSHIP_EV_ANSWERED, .address = "" };

    if (!h->runs || h->cut || !has_quorum(HOSTS) || is_led(h))
        return;
    if (!w.manager[i])
        ev.rc = -ERR_PERMISSION;
    else if (h->m.phase != MEMBERSHIP_JOINING)
        ev.rc = -ERR_NOT_FOUND;
    else if (!w.voter[i] || has_quorum(i)) { /* in place of what this host was */
        w.member[i] = h->data_id;
        w.voter[i] = false;
    }
    if (ev.rc < 0)
        note(h, ev);
}

static void hear(struct host *h)
{
    uint32_t i = number(h);

    if (!is_led(h))
        return;
    h->worker = !w.manager[i];
    h->worker_wished = !w.wished[i];
    h->data_member = true;
    if (h->m.phase == MEMBERSHIP_JOINING)
        note(h, (struct membership_event){ .type = MEMBERSHIP_EV_CONFIGURED });
}

static void run_host(struct host *h)
{
    struct membership_effects fx;

    if (!h->up || w.now_ms < h->tick_ms)
        return;
    h->tick_ms = w.now_ms + 1000;
    hear(h);
    talk(h);
    const struct membership_event ev = { .type = MEMBERSHIP_EV_TICK, .view = view(h) };

    membership_step(&h->m, &ev, &fx);
    carry_out(h, &fx);
    if (fx.read)
        read_identity(h);
}

static void boot(struct host *h)
{
    h->up = true;
    h->runs = false;
    h->m = (struct membership){ 0 };
    read_identity(h);
}

/* ---- trouble ---- */

static void wish(uint32_t i)
{
    uint32_t managers = 0;

    for (uint32_t k = 0; k < HOSTS; k++)
        managers += w.wished[k];
    if (has_quorum(HOSTS) && (!w.wished[i] || managers > 1))
        w.wished[i] = !w.wished[i];
}

static void trouble(void)
{
    struct host *h = &w.hosts[prng_below(&w.prng, HOSTS)];

    switch (prng_below(&w.prng, 6)) {
    case 0:
    case 1:
        wish(number(h));
        break;
    case 2:
        if (h->up)
            h->up = false;
        else
            boot(h);
        break;
    case 3:
        h->cut = !h->cut;
        break;
    case 4: /* somebody puts an old file back */
        if (h->old.role != MEMBERSHIP_NOBODY && one_in(3)) {
            h->identity = h->old;
            h->stamp++;
        }
        break;
    default:
        if (h->up && h->runs && h->data_member && h->data_id != w.member[number(h)])
            note(h, (struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
        break;
    }
}

static void begin(uint32_t seed)
{
    memset(&w, 0, sizeof(w));
    w.seed = seed;
    prng_init(&w.prng, seed);
    w.now_ms = 1000;
    w.next_id = 1;
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct host *h = &w.hosts[i];

        w.wished[i] = w.manager[i] = i < 3;
        h->identity = h->newest = issue(i);
        if (i < 3) {
            h->data = h->data_member = true;
            h->data_since_ms = w.now_ms;
            w.member[i] = h->data_id = w.next_id++;
            w.voter[i] = true;
        }
        boot(h);
    }
}

static void run(uint64_t ms, bool troubled)
{
    for (uint64_t end_ms = w.now_ms + ms; w.now_ms < end_ms; w.now_ms += STEP_MS) {
        if (troubled && one_in(20))
            trouble();
        if (w.now_ms % LEADER_EVERY_MS == 0)
            lead();
        for (uint32_t i = 0; i < HOSTS; i++)
            run_host(&w.hosts[i]);
    }
}

/* Also does what the log says of an old certificate: put the newer one back. */
static void repair(void)
{
    for (uint32_t i = 0; i < HOSTS; i++) {
        struct host *h = &w.hosts[i];

        h->cut = false;
        h->identity = h->newest;
        h->stamp++;
        if (!h->up)
            boot(h);
    }
}

static void judge(void)
{
    for (uint32_t i = 0; i < HOSTS; i++) {
        const struct host *h = &w.hosts[i];
        enum membership_phase want = w.wished[i] ? MEMBERSHIP_ACTIVE : MEMBERSHIP_OUT;

        ck_assert_msg(h->m.phase == want && (w.member[i] != 0) == w.wished[i] &&
                          h->data == w.wished[i] && (!w.wished[i] || is_member(h)),
                      "seed %u: host %u, wished a %s, is in phase %d (member %lu, data %lu of %d, "
                      "certificate %d)",
                      w.seed, i, w.wished[i] ? "manager" : "worker", (int)h->m.phase,
                      (unsigned long)w.member[i], (unsigned long)h->data_id, h->data,
                      (int)h->identity.role);
    }
}

TEST(hosts_become_what_they_shall_be)
{
    uint32_t judged = 0;

    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed);
        run(TROUBLE_MS, true);
        repair();
        run(CALM_MS, false);
        if (!has_quorum(HOSTS))
            continue; /* operators lost it; managers wait, which is all that they may */
        judged++;
        judge();
    }
    ck_assert_uint_gt(judged, SEEDS * 9 / 10);
}
