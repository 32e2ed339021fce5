/* Promotion and demotion decisions. */
#include <stdlib.h>
#include <string.h>

#include "managerd/consensus/core/roles.h"
#include "test/lib/unit.h"

static const char *const node_ids[] = { "1aaaaaaaaaaaaaaaaaaaaaaaa", "2aaaaaaaaaaaaaaaaaaaaaaaa",
                                        "3aaaaaaaaaaaaaaaaaaaaaaaa" };
enum { NODES = 3, NOW = 100000, ELECTION = 1000 };

struct member_case {
    bool wanted; /* the operator wants a manager */
    bool member, learner;
    bool active, counted;
    uint64_t match;
};

static const struct roles_case {
    const char *why;
    struct member_case nodes[NODES]; /* the first is the leader */
    enum roles_action want;
    enum raft_change change;
    uint64_t raft_id; /* of voters: one digit each */
} cases[] = {
    { "all as wanted",
      { { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 } },
      ROLES_NOTHING,
      0,
      0 },
    { "a learner that caught up becomes a voter",
      { { true, true, false, true, true, 1000 },
        { true, true, true, true, true, 900 },
        { true, false, false, false, false, 0 } },
      ROLES_CHANGE,
      RAFT_CHANGE_PROMOTE,
      2 },
    { "a learner that lags waits",
      { { true, true, false, true, true, 1000 },
        { true, true, true, true, true, 100 },
        { true, false, false, false, false, 0 } },
      ROLES_NOTHING,
      0,
      0 },
    { "a silent learner waits",
      { { true, true, false, true, true, 1000 },
        { true, true, true, false, true, 1000 },
        { true, false, false, false, false, 0 } },
      ROLES_NOTHING,
      0,
      0 },
    { "demotion removes the member",
      { { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 },
        { false, true, false, true, true, 1000 } },
      ROLES_CHANGE,
      RAFT_CHANGE_REMOVE,
      3 },
    { "demotion waits while it would cost the live quorum",
      { { true, true, false, true, true, 1000 },
        { true, true, false, false, true, 1000 },
        { false, true, false, true, true, 1000 } },
      ROLES_NOTHING,
      0,
      0 },
    { "demotion waits while another one does not write",
      { { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 700 },
        { false, true, false, true, true, 1000 } },
      ROLES_NOTHING,
      0,
      0 },
    { "a dead member may go: the live quorum grows",
      { { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 },
        { false, true, false, false, true, 0 } },
      ROLES_CHANGE,
      RAFT_CHANGE_REMOVE,
      3 },
    { "a demoted leader hands over first",
      { { false, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 } },
      ROLES_TRANSFER,
      0,
      0 },
    { "but not to one that goes as well",
      { { false, true, false, true, true, 1000 },
        { false, true, false, true, true, 1000 },
        { true, true, false, true, true, 1000 } },
      ROLES_CHANGE,
      RAFT_CHANGE_REMOVE,
      2 },
    { "two learners become voters at once",
      { { true, true, false, true, true, 1000 },
        { true, true, true, true, true, 900 },
        { true, true, true, true, true, 900 } },
      ROLES_CHANGE,
      RAFT_CHANGE_VOTERS,
      123 },
    { "a learner without the present configuration holds nobody up",
      { { true, true, false, true, true, 1000 },
        { true, true, true, true, true, 900 },
        { true, true, true, true, true, 700 } },
      ROLES_CHANGE,
      RAFT_CHANGE_PROMOTE,
      2 },
    { "one comes, another one goes",
      { { true, true, false, true, true, 1000 },
        { true, true, true, true, true, 900 },
        { false, true, false, true, true, 1000 } },
      ROLES_CHANGE,
      RAFT_CHANGE_VOTERS,
      12 },
    { "a demoted leader stays until the others have changed",
      { { false, true, false, true, true, 1000 },
        { true, true, true, true, true, 900 },
        { true, true, true, true, true, 900 } },
      ROLES_CHANGE,
      RAFT_CHANGE_VOTERS,
      123 },
    { "a fenced member is let in again",
      { { true, true, false, true, true, 1000 },
        { true, true, false, true, false, 0 },
        { true, true, false, true, true, 1000 } },
      ROLES_CHANGE,
      RAFT_CHANGE_READMIT,
      2 },
};

struct world {
    struct store *store;
    struct raft_config config;
    struct raft_peer_status peers[NODES];
    struct roles_view view;
};

static void add_node(struct world *w, struct store_tx *tx, int i, const struct member_case *c)
{
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    struct raft_member *member = &w->config.members[w->config.member_count];

    spec.annotations = &annotations;
    spec.desired_role = c->wanted ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
    node.id = (char *)node_ids[i];
    node.spec = &spec;
    node.role = SKEP__NODE_ROLE__ROLE_MANAGER;
    store_tx_create(tx, &node.base);
    if (!c->member)
        return;
    member->raft_id = (uint64_t)i + 1;
    member->node_id = id_from_str(node_ids[i]);
    member->role = c->learner ? RAFT_LEARNER : RAFT_VOTER;
    (void)snprintf(member->address, sizeof(member->address), "10.0.0.%d:2377", i + 1);
    w->peers[w->config.member_count] = (struct raft_peer_status){
        .raft_id = member->raft_id,
        .counted = c->counted,
        .incarnation = 77,
        .match_index = c->match,
        .last_contact_ms = c->active ? NOW - 50 : 1,
    };
    w->config.member_count++;
}

static struct world *world_new(const struct member_case *nodes)
{
    struct world *w = calloc(1, sizeof(*w));
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };

    w->store = store_new();
    for (int i = 0; i < NODES; i++)
        add_node(w, tx, i, &nodes[i]);
    ck_assert_int_eq(store_apply(w->store, 1, store_tx_message(tx), NULL, &e), 0);
    store_tx_free(tx);
    w->view = (struct roles_view){ .store = w->store,
                                   .config = &w->config,
                                   .peers = w->peers,
                                   .peer_count = w->config.member_count,
                                   .self = 1,
                                   .commit_index = 1000,
                                   .config_index = 800,
                                   .now_ms = NOW,
                                   .election_ms = ELECTION,
                                   .agents_told = true,
                                   .wall_ns = INT64_C(100) * 1000 * 1000 * 1000 };
    return w;
}

static uint64_t whom(const struct roles_change *change)
{
    uint64_t digits = change->ev.raft_id;

    for (size_t i = 0; i < change->ev.voter_count; i++)
        digits = digits * 10 + change->ev.voters[i];
    return digits;
}

static void world_free(struct world *w)
{
    store_free(w->store);
    free(w);
}

TEST_LOOP(membership_follows_roles, 0, ARRAY_LEN(cases))
{
    const struct roles_case *c = &cases[_i];
    struct world *w = world_new(c->nodes);
    struct roles_change change;

    ck_assert_msg(roles_next(&w->view, &change) == c->want, "%s", c->why);
    if (c->want == ROLES_CHANGE) {
        ck_assert_msg(change.ev.change == c->change, "%s", c->why);
        ck_assert_msg(whom(&change) == c->raft_id, "%s", c->why);
    }
    if (c->want == ROLES_CHANGE && c->change == RAFT_CHANGE_READMIT)
        ck_assert_uint_eq(change.ev.incarnation, 77);
    world_free(w);
}

/* `node promote a b`: b may be a second behind. */
TEST(promoted_together)
{
    static const struct member_case nodes[NODES] = { { true, true, false, true, true, 1000 },
                                                     { true, true, true, true, true, 900 },
                                                     { true, false, false, false, false, 0 } };
    struct world *w = world_new(nodes);
    struct roles_change change;

    w->view.wall_ns = INT64_C(2) * 1000 * 1000 * 1000; /* since they were changed */
    ck_assert_int_eq(roles_next(&w->view, &change), ROLES_NOTHING);
    w->view.wall_ns *= 2;
    ck_assert_int_eq(roles_next(&w->view, &change), ROLES_CHANGE);
    ck_assert_int_eq(change.ev.change, RAFT_CHANGE_PROMOTE);
    world_free(w);
}

/* Until every agent knows where it is, a new manager is none to count on. */
TEST(agents_know_a_manager_first)
{
    static const struct member_case nodes[NODES] = { { true, true, false, true, true, 1000 },
                                                     { true, true, true, true, true, 900 },
                                                     { true, true, true, true, true, 900 } };
    struct world *w = world_new(nodes);
    struct roles_change change;

    w->view.agents_told = false;
    ck_assert_int_eq(roles_next(&w->view, &change), ROLES_NOTHING);
    w->view.agents_told = true;
    ck_assert_int_eq(roles_next(&w->view, &change), ROLES_CHANGE);
    ck_assert_uint_eq(whom(&change), 123);
    world_free(w);
}

/* A demoted node keeps its role (and certificate) until Raft has let it go. */
TEST(roles_follow_membership)
{
    static const struct member_case nodes[NODES] = { { true, true, false, true, true, 1000 },
                                                     { false, true, false, true, true, 1000 },
                                                     { false, false, false, false, false, 0 } };
    struct world *w = world_new(nodes);
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };

    roles_fill(&w->view, tx);
    ck_assert_int_eq(store_apply(w->store, 2, store_tx_message(tx), NULL, &e), 0);
    ck_assert_int_eq(store_node(w->store, node_ids[0])->role, SKEP__NODE_ROLE__ROLE_MANAGER);
    ck_assert_str_eq(store_node(w->store, node_ids[0])->manager->address, "10.0.0.1:2377");
    ck_assert_int_eq(store_node(w->store, node_ids[1])->role, SKEP__NODE_ROLE__ROLE_MANAGER);
    ck_assert_int_eq(store_node(w->store, node_ids[2])->role, SKEP__NODE_ROLE__ROLE_WORKER);
    ck_assert_ptr_null(store_node(w->store, node_ids[2])->manager);
    store_tx_clear(tx);
    roles_fill(&w->view, tx); /* settled: nothing more to say */
    ck_assert_uint_eq(store_tx_action_count(tx), 0);
    store_tx_free(tx);
    world_free(w);
}

/* --force-new-cluster died, or had no room, when only Raft knew the new generation: agents would go
 * back to the old members, and those could not come back as workers. */
TEST(store_follows_a_forced_generation)
{
    static const struct member_case nodes[NODES] = { { true, true, false, true, true, 1000 },
                                                     { true, false, false, false, false, 0 },
                                                     { false, false, false, false, false, 0 } };
    struct world *w = world_new(nodes);
    struct store_tx *tx = store_tx_new();
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    char id[] = "ccccccccccccccccccccccccc";
    struct err e = { 0 };

    cluster.id = id;
    cluster.spec = &spec;
    store_tx_create(tx, &cluster.base);
    ck_assert_int_eq(store_apply(w->store, 2, store_tx_message(tx), NULL, &e), 0);
    store_tx_clear(tx);
    w->view.generation = 7;
    roles_fill(&w->view, tx);
    ck_assert_int_eq(store_apply(w->store, 3, store_tx_message(tx), NULL, &e), 0);
    ck_assert_uint_eq(store_cluster(w->store)->generation, 7);
    ck_assert_int_eq(store_node(w->store, node_ids[0])->spec->desired_role,
                     SKEP__NODE_ROLE__ROLE_MANAGER);
    ck_assert_int_eq(store_node(w->store, node_ids[1])->spec->desired_role,
                     SKEP__NODE_ROLE__ROLE_WORKER);
    store_tx_free(tx);
    world_free(w);
}

static bool still_manager(const Skep__Node *node, int64_t issued_ns, bool leading)
{
    const struct roles_claim claim = { node, issued_ns };
    const struct raft_config nobody = { .member_count = 0 };

    return roles_still_manager(&claim, &nobody, leading);
}

/* A stolen key does not rule for as long as its certificate is valid. */
TEST(a_demoted_managers_certificate)
{
    Skep__Node node = SKEP__NODE__INIT;

    node.role = SKEP__NODE_ROLE__ROLE_WORKER;
    node.certificate_issued_at = 1000;
    ck_assert(!still_manager(&node, 900, false));
    ck_assert(!still_manager(&node, 1000, false));
    ck_assert(still_manager(&node, 1001, false)); /* promoted since, which a leader knows */
    ck_assert(!still_manager(&node, 1001, true));
    node.role = SKEP__NODE_ROLE__ROLE_MANAGER;
    ck_assert(still_manager(&node, 900, true));
}

/* A host that joins with an older one than it was issued may still get a worker's. */
TEST(an_outdated_certificate)
{
    Skep__Node node = SKEP__NODE__INIT;
    struct roles_claim claim = { &node, 5000000000 };

    node.certificate_issued_at = 5999999999;
    ck_assert(!roles_certificate_outdated(&claim));
    node.certificate_issued_at = 6000000000;
    ck_assert(roles_certificate_outdated(&claim));
    claim.issued_ns = 0; /* an older version does not say */
    ck_assert(!roles_certificate_outdated(&claim));
}

/* The only manager makes another one, and that leaves at once. */
TEST(who_leaves_alone)
{
    struct raft_config config = { .member_count = 2 };
    const char *first = "1111111111111111111111111", *second = "2222222222222222222222222";

    config.members[0] =
        (struct raft_member){ .raft_id = 1, .node_id = id_from_str(first), .role = RAFT_VOTER };
    config.members[1] =
        (struct raft_member){ .raft_id = 2, .node_id = id_from_str(second), .role = RAFT_LEARNER };
    ck_assert(roles_leaves_alone(&config, first));
    ck_assert(!roles_leaves_alone(&config, second)); /* it may be a voter by now */
    ck_assert(!roles_leaves_alone(&config, "3333333333333333333333333")); /* it is joining */
    config.members[1].role = RAFT_VOTER;
    ck_assert(!roles_leaves_alone(&config, first));
    ck_assert(!roles_leaves_alone(&config, second));
}

/* A snapshot of the time between a demotion and a promotion, and all managers start again: if they
 * went by it alone, nobody would ever lead. */
TEST(a_member_is_a_manager)
{
    Skep__Node node = SKEP__NODE__INIT;
    const struct roles_claim claim = { &node, 900 };
    struct raft_config config = { .member_count = 1 };

    node.id = (char *)"1111111111111111111111111";
    node.role = SKEP__NODE_ROLE__ROLE_WORKER;
    node.certificate_issued_at = 900;
    config.members[0].node_id = id_from_str(node.id);
    ck_assert(roles_still_manager(&claim, &config, false));
    config.members[0].node_id = id_from_str("2222222222222222222222222");
    ck_assert(!roles_still_manager(&claim, &config, false));
}

TEST(an_address_has_one_manager)
{
    static const struct member_case nodes[NODES] = { { true, true, false, true, true, 1000 },
                                                     { true, true, false, false, true, 0 },
                                                     { false, true, false, false, true, 0 } };
    struct world *w = world_new(nodes);
    struct err e = { 0 };

    ck_assert_int_eq(roles_check_address(w->store, &w->config, "10.0.0.2:2378", &e), 0);
    ck_assert_int_eq(roles_check_address(w->store, &w->config, "10.0.0.3:2377", &e), 0);
    ck_assert_int_eq(roles_check_address(w->store, &w->config, "10.0.0.2:2377", &e),
                     -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(e.message, "ctl node demote 2aaaaaaaaaaaaaaaaaaaaaaaa"));
    world_free(w);
}
