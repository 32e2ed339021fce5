#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/buf.h"
#include "managerd/consensus/raft/codec.h"
#include "test/lib/unit.h"
#include "test/sim/scenario_internal.h"

/* Small worlds, looked at completely. From a given start, each of the next DEPTH messages, the
 * oldest first, is delivered, lost, overtaken by all others, or delivered to a member that then
 * dies before its disk has written anything: every combination is run. Safety must hold at every
 * step; then all is healed, and the members have to agree on one log.
 *
 * ORDERS_DEPTH=8 in the environment looks further than there is time for in every build. */
enum { DEPTH = 4, DEPTH_MAX = 12, PLACES_MAX = 64, ROUNDS_MAX = 400 };

enum fate { DELIVERED, LOST, OVERTAKEN, DIES, FATES };

static struct scenario world;
static struct buf out = BUF_INIT(1 << 20);
static int depth;

/* What must never change, over one run. */
static struct {
    uint64_t leaders[PLACES_MAX]; /* by term */
    uint64_t terms[PLACES_MAX];   /* of committed entries, by index */
} history;

static const struct start_case {
    const char *why;
    const char *lines[12];
} starts[] = {
    { "§5.2: two candidates",
      { "cluster nodes=3 log=1:112,2:111,3:11 term=1:2,2:2,3:2", "pass 1000", "campaign 1",
        "campaign 2" } },
    { "§5.4.2: a new leader with entries of older terms",
      { "cluster nodes=3 log=1:1224,2:1223,3:122 term=1:4,2:4,3:4", "pass 1000", "campaign 1",
        "deliver 1->2", "deliver 2->1", "deliver 1->2", "deliver 2->1" } },
    { "thesis §4.1: a learner becomes a voter",
      { "cluster nodes=3 learners=1", "elect 1", "change 1 promote 3" } },
    { "thesis §4.2.2: the leader removes itself",
      { "cluster nodes=3", "elect 1", "propose 1", "change 1 remove 1" } },
    { "thesis §4.3: two voters for two others",
      { "cluster nodes=4 learners=2", "elect 1", "change 1 voters 3,4" } },
    { "§7: a follower is sent a snapshot",
      { "cluster nodes=3", "elect 1", "isolate 3", "propose 1 count=3", "deliver all", "snapshot 1",
        "heal", "propose 1", "heartbeat 1", "deliver 1->3", "deliver 3->1", "ship 1->3" } },
    { "thesis §3.10: leadership is handed over",
      { "cluster nodes=3", "elect 1", "propose 1", "deliver all", "transfer 1 2" } },
    { "thesis §6.4: a read while another is elected",
      { "cluster nodes=3", "elect 1", "read 2 7", "propose 1", "pass 1000", "campaign 3" } },
};

/* ---- safety ---- */

static void look_at(const struct scenario_node *n, const char *run)
{
    const struct raft *r = n->raft;
    uint64_t term = r->hard.term;

    ASSERT(term < PLACES_MAX);
    ASSERT(r->log.commit_index < PLACES_MAX);
    if (r->state == RAFT_LEADER) {
        ck_assert_msg(history.leaders[term] == 0 || history.leaders[term] == n->id,
                      "%s: two leaders in term %" PRIu64, run, term);
        history.leaders[term] = n->id;
    }
    for (uint64_t i = MAX(r->log.base_index, (uint64_t)1); i <= r->log.commit_index; i++) {
        uint64_t entry_term = raft_term_at(r, i);

        ck_assert_msg(history.terms[i] == 0 || history.terms[i] == entry_term,
                      "%s: %" PRIu64 " commits another entry %" PRIu64, run, n->id, i);
        history.terms[i] = entry_term;
    }
}

static void look(const char *run)
{
    for (uint64_t id = 1; id <= SCENARIO_NODES_MAX; id++) {
        if (world.nodes[id].up)
            look_at(&world.nodes[id], run);
    }
    ck_assert_msg(out.size == 0 || strstr(buf_str(&out), "CONTRADICTION") == NULL, "%s: %s", run,
                  buf_str(&out));
    buf_clear(&out);
}

/* ---- one message ---- */

static void deliver(struct raft_message *m, bool dies)
{
    struct scenario_node *n = &world.nodes[m->to];
    struct raft_event ev = { .type = RAFT_EV_RECEIVE, .message = m };

    n->held = dies;
    (void)scenario_step(&world, n, &ev); /* refusals are part of the game */
    n->held = false;
    if (dies && n->up) {
        scenario_crash(n);
        scenario_start(&world, n, false);
    }
    raft_message_free(m);
}

static void meet(enum fate fate)
{
    struct raft_message *m = world.messages[0];

    world.message_count--;
    memmove(world.messages, world.messages + 1, world.message_count * sizeof(m));
    if (fate == LOST)
        raft_message_free(m);
    else if (fate == OVERTAKEN)
        world.messages[world.message_count++] = m;
    else
        deliver(m, fate == DIES);
}

/* ---- agreement ---- */

/* A leader whose log every member has and knows to be committed, in no joint configuration. */
static bool agreed(void)
{
    const struct raft *leader = NULL;

    for (uint64_t id = 1; id <= SCENARIO_NODES_MAX; id++) {
        const struct raft *r = world.nodes[id].raft;

        if (world.nodes[id].up && r->state == RAFT_LEADER &&
            (leader == NULL || r->hard.term > leader->hard.term))
            leader = r;
    }
    if (leader == NULL || raft_config_joint(&leader->config) ||
        leader->log.commit_index != raft_log_last(&leader->log))
        return false;
    for (uint32_t i = 0; i < leader->config.member_count; i++) {
        const struct raft *r = world.nodes[leader->config.members[i].raft_id].raft;

        if (r->hard.term != leader->hard.term || r->log.commit_index != leader->log.commit_index)
            return false;
    }
    return true;
}

/* Whose timer is next, gets it. */
static void pass_time(void)
{
    struct raft_event ev = { .type = RAFT_EV_TIMEOUT };
    struct scenario_node *next = NULL;

    for (uint64_t id = 1; id <= SCENARIO_NODES_MAX; id++) {
        struct scenario_node *n = &world.nodes[id];

        if (n->up && (next == NULL || n->timer_at_ms < next->timer_at_ms))
            next = n;
    }
    ASSERT(next != NULL);
    world.now_ms = MAX(world.now_ms, next->timer_at_ms);
    (void)scenario_step(&world, next, &ev); /* cannot be refused */
}

/* Leaders that are waiting for a snapshot to arrive somewhere. */
static void ship(void)
{
    for (uint64_t id = 1; id <= SCENARIO_NODES_MAX; id++) {
        const struct raft *r = world.nodes[id].raft;

        for (uint32_t i = 0; world.nodes[id].up && i < r->progress_count; i++) {
            char line[64];

            if (r->progress[i].state != RAFT_SENDING_SNAPSHOT)
                continue;
            (void)snprintf(line, sizeof(line), "ship %" PRIu64 "->%" PRIu64, id,
                           r->progress[i].raft_id);
            ck_assert_int_eq(scenario_line(&world, line), 0);
        }
    }
}

static void agree(const char *run)
{
    for (int round = 0; round < ROUNDS_MAX && !agreed(); round++) {
        pass_time();
        ship();
        while (world.message_count > 0)
            meet(DELIVERED);
        look(run);
    }
    ck_assert_msg(agreed(), "%s: no agreement", run);
}

/* ---- all of them ---- */

/* Returns how many messages there were to decide on. */
static int run_one(const struct start_case *c, const enum fate *fates)
{
    char run[160];
    int met = 0;
    size_t used = (size_t)snprintf(run, sizeof(run), "%s, fates ", c->why);

    scenario_begin(&world, &out);
    memset(&history, 0, sizeof(history));
    for (int i = 0; i < (int)ARRAY_LEN(c->lines) && c->lines[i] != NULL; i++)
        ck_assert_msg(scenario_line(&world, c->lines[i]) == 0, "%s: %s", c->why, c->lines[i]);
    look(run);
    for (; met < depth && world.message_count > 0; met++) {
        used += (size_t)snprintf(run + used, sizeof(run) - used, "%d", (int)fates[met]);
        meet(fates[met]);
        look(run);
    }
    agree(run);
    scenario_end(&world);
    return met;
}

/* The next combination, of which the first met fates mattered. */
static bool next(enum fate *fates, int met)
{
    while (met > 0 && fates[met - 1] == FATES - 1)
        met--;
    if (met == 0)
        return false;
    fates[met - 1]++;
    for (; met < depth; met++)
        fates[met] = DELIVERED;
    return true;
}

TEST_LOOP(every_order, 0, ARRAY_LEN(starts))
{
    enum fate fates[DEPTH_MAX] = { DELIVERED };

    depth = MIN(unit_number_from("ORDERS_DEPTH", DEPTH), (int)DEPTH_MAX);
    while (next(fates, run_one(&starts[_i], fates)))
        ;
}
