#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "managerd/consensus/peers/internal.h"
#include "managerd/consensus/replica/internal.h"
#include "proto/raft_control.pb-c.h"
#include "test/lib/pki.h"
#include "test/lib/raftcluster.h"
#include "test/lib/unit.h"

/* Who becomes a member, and who is none. That is for the leader of now to say: whoever hears that
 * it is none erases its log. A manager that was frozen or cut off still leads by its own account,
 * and knows no newer members. */

enum { OPEN = 1, STRANGER = 12345 };
#define SECOND_NS INT64_C(1000000000)
#define ISSUED_NS (100 * SECOND_NS)
#define NODE_ID "nnnnnnnnnnnnnnnnnnnnnnnnn"

static struct cluster c;
static struct store *store;
static int answer;

void __wrap_incoming_reply(struct incoming *in, const ProtobufCMessage *message);
void __wrap_incoming_fail(struct incoming *in, int rc, const struct err *e);

void __wrap_incoming_reply(struct incoming *in, const ProtobufCMessage *message)
{
    (void)in, (void)message;
    answer = 0;
}

void __wrap_incoming_fail(struct incoming *in, int rc, const struct err *e)
{
    (void)in;
    ck_assert_str_ne(e->message, "");
    answer = rc;
}

static bool is_answered(struct cluster *unused, void *arg)
{
    (void)unused, (void)arg;
    return answer != OPEN;
}

/* A node that shall be a manager, as the store has it. */
static void store_put(Skep__NodeRole role)
{
    struct store_tx *tx = store_tx_new();
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;
    struct err e = { 0 };

    spec.desired_role = SKEP__NODE_ROLE__ROLE_MANAGER;
    node.role = role;
    node.certificate_issued_at = ISSUED_NS;
    node.id = (char *)NODE_ID;
    node.spec = &spec;
    node.status = &status;
    store_free(store);
    store = store_new();
    store_tx_create(tx, &node.base);
    ck_assert_int_eq(store_apply(store, 1, store_tx_message(tx), NULL, &e), 0);
    store_tx_free(tx);
}

static void setup(void)
{
    cluster_begin(&c, 3);
    store_put(SKEP__NODE_ROLE__ROLE_MANAGER);
}

static void teardown(void)
{
    cluster_deinit(&c);
    store_free(store);
    store = NULL;
}

static void cut_off(size_t i)
{
    for (size_t other = 0; other < c.count; other++)
        cluster_link(&c, i, other, other == i);
}

/* What the manager at i answers, which leads as far as it knows. */
static int ask(size_t i, Skep__RaftJoinRequest *req)
{
    struct replica m = { .raft = c.nodes[i].node, .store = store, .leading = true };
    struct incoming in = { .request = &req->base,
                           .caller = { .manager = true, .node_id = NODE_ID } };

    req->address = (char *)"host9:2377";
    answer = OPEN;
    replica_join_call(&m, &in);
    ck_assert(cluster_run(&c, is_answered, NULL, 5000));
    arena_deinit(&in.arena);
    return answer;
}

/* On a busy machine the leader may change meanwhile. */
static size_t ask_until(int rc, Skep__RaftJoinRequest *req)
{
    size_t leader;

    do {
        ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
        leader = cluster_leader(&c);
    } while (ask(leader, req) != rc);
    return leader;
}

FIXTURE(setup, teardown);

TEST(only_a_confirmed_leader_says_who_is_none)
{
    Skep__RaftJoinRequest req = SKEP__RAFT_JOIN_REQUEST__INIT;

    req.member_id = STRANGER;
    size_t leader = ask_until(-ERR_NOT_FOUND, &req);
    cut_off(leader);
    ck_assert_int_lt(ask(leader, &req), 0);
    ck_assert_int_ne(answer, -ERR_NOT_FOUND);
}

/* Else a worker's certificate that it asked for before may come when the others count on it. */
TEST(a_host_joins_with_its_latest_certificate)
{
    Skep__RaftJoinRequest req = SKEP__RAFT_JOIN_REQUEST__INIT;

    req.raft_id = STRANGER;
    req.certificate_issued_at = ISSUED_NS;
    store_put(SKEP__NODE_ROLE__ROLE_WORKER); /* its promotion is not in effect yet */
    ck_assert_int_eq(ask(0, &req), -ERR_BUSY);
    store_put(SKEP__NODE_ROLE__ROLE_MANAGER);
    req.certificate_issued_at = ISSUED_NS - SECOND_NS;
    ck_assert_int_eq(ask(0, &req), -ERR_PERMISSION);
    req.certificate_issued_at = ISSUED_NS;
    (void)ask_until(0, &req);
}

TEST(a_former_leader_refuses_no_newer_member)
{
    struct replica m = { .raft = c.nodes[0].node, .store = store, .leading = true };
    struct raft_message message = { .type = RAFT_MSG_PRE_VOTE, .from = STRANGER };
    struct raft_status status;
    struct err e = { 0 };

    raft_node_status(m.raft, &status);
    message.generation = raft_node_generation(m.raft);
    message.log_term = status.term;
    ck_assert_int_eq(raft_check_sender(&m, "", &message, &e), -ERR_NOT_FOUND);
    message.log_term = status.term + 1; /* who leads that term made it a member, perhaps */
    ck_assert_int_eq(raft_check_sender(&m, "", &message, &e), 0);
}

/* A manager that is behind knows the leader's node only under the Raft id that it had before it was
 * demoted and promoted again. Without an address for the new id it could never catch up. */
TEST(a_member_that_came_back_is_answered)
{
    struct replica m = { .raft = c.nodes[0].node };
    const struct raft_member earlier = raft_node_config(m.raft)->members[1];
    const struct raft_member back = { .raft_id = STRANGER, .node_id = earlier.node_id };

    ck_assert_str_ne(earlier.address, "");
    ck_assert_str_eq(replica_member_address(&m, &back), earlier.address); /* 0.1.0 sends none */
    replica_learn_address(&m, back.node_id.s, earlier.address);
    ck_assert_str_eq(replica_member_address(&m, &back), earlier.address);
    replica_learn_address(&m, back.node_id.s, "moved:2377");
    ck_assert_str_eq(replica_member_address(&m, &back), "moved:2377");
}

/* _i: whether the caller, who has a manager's certificate either way, is a member. */
TEST_LOOP(only_members_exchange_ticket_secrets, 0, 2)
{
    struct pki pki = pki_new(1);
    struct replica replica = { .raft = c.nodes[0].node };
    struct peers m = { .replica = &replica,
                       .tls = pki_context(&pki, c.nodes[0].node_id, TLS_ROLE_MANAGER) };
    struct peers sender = { .tls = pki_context(&pki, c.nodes[1].node_id, TLS_ROLE_MANAGER) };
    struct ticket_secrets_message sent, kept;
    struct incoming in = { .request = &sent.message.base,
                           .caller = { .manager = true, .node_id = NODE_ID } };

    ticket_secrets_export(&sender, &sent);
    sent.secrets.items[sent.secrets.count++] = (struct tls_ticket_secret){ { 7 }, clock_wall_ns() };
    tls_tickets_import(tls_context_tickets(sender.tls), clock_wall_ns(), &sent.secrets);
    ticket_secrets_export(&sender, &sent);
    if (_i == 1)
        memcpy(in.caller.node_id, c.nodes[1].node_id.s, sizeof(in.caller.node_id));
    peers_ticket_secrets_call(&m, &in);
    ticket_secrets_export(&m, &kept);
    ck_assert_int_eq(answer, _i == 1 ? 0 : -ERR_PERMISSION);
    ck_assert_uint_eq(kept.secrets.count, _i);
    ck_assert_uint_eq(kept.secrets.items[0].key[0], _i == 1 ? 7 : 0);
    tls_context_free(m.tls);
    tls_context_free(sender.tls);
    pki_free(&pki);
}
