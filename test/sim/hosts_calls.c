/* What hosts ask managers: joining, which managerd/consensus/replica/raft_calls.c answers, and who
 * may send Raft's messages; certificates, as ca_calls.c and methods.c do it. And operators, who
 * promote and demote. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "managerd/consensus/core/roles.h"
#include "managerd/consensus/disk/raft_node.h"
#include "managerd/consensus/replica/internal.h"
#include "managerd/host/core/ca/ca.h"
#include "managerd/model/control.h"
#include "proto/raft_control.pb-c.h"
#include "test/sim/full.h"
#include "test/sim/hosts.h"

enum { OWN_DELAY_US = 100 };
#define SECOND_NS INT64_C(1000000000)
#define CERTIFICATE_NS (90 * 24 * 3600 * SECOND_NS)

void host_call_send(struct sim *s, const struct host_call *c)
{
    uint32_t from = c->answer ? c->to : c->from, to = c->answer ? c->from : c->to;
    const struct sim_event e = {
        .type = SIM_EV_HOST, .node = to, .a = c->life, .mem = xmemdup(c, sizeof(*c))
    };

    if (from != to && sim_net_loses(s, from, to))
        free(e.mem);
    else
        sim_schedule(s, from != to ? sim_net_delay(s, from, to) : OWN_DELAY_US, &e);
}

static void respond(struct sim *s, const struct host_call *c, int rc)
{
    struct host_call answer = *c;

    answer.answer = true;
    answer.rc = rc;
    host_call_send(s, &answer);
}

/* ---- who may ---- */

static bool is_manager(const struct replica *m, const struct id *id,
                       const struct membership_certificate *c)
{
    const struct roles_claim claim = { store_node(m->store, id->s), c->issued_ns };

    return c->role == MEMBERSHIP_MANAGER &&
           roles_still_manager(&claim, raft_node_config(m->raft), m->leading);
}

/* M3: whom the cluster counts on does not hear from a leader that it is no member: it may believe
 * that, and leave. */
static void check_refusal(struct sim *s, uint32_t node, uint64_t raft_id)
{
    if (raft_config_find(&s->oracle.config, raft_id) != NULL)
        sim_fail(s, "M3: node %u tells member %d that it is none", node, sim_slot(s, raft_id));
}

bool sim_host_admits(struct sim *s, uint32_t node, const struct raft_message *message)
{
    const struct sim_node *n = &s->nodes[node];
    int from = sim_slot(s, message->from);
    struct err e = { 0 };

    if (from < 0)
        return false; /* its connection ended with it */
    const struct host_call c = { .kind = HOST_CALL_RAFT,
                                 .from = (uint32_t)from,
                                 .to = node,
                                 .life = s->hosts[from].life,
                                 .raft_id = n->raft_id };

    if (!is_manager(n->machine, &s->nodes[from].node_id, &s->hosts[from].membership.certificate))
        respond(s, &c, -ERR_PERMISSION);
    else if (raft_check_sender(n->machine, s->nodes[from].node_id.s, message, &e) == 0)
        return message->to == n->raft_id;
    else {
        check_refusal(s, node, message->from);
        respond(s, &c, -e.code);
    }
    return false;
}

/* ---- addresses ---- */

/* M4: a manager has an address for everybody that Raft sends to, since those are in its
 * configuration or have just spoken. */
bool sim_host_reaches(struct sim *s, uint32_t node, const struct raft_member *to)
{
    const struct replica *m = s->nodes[node].machine;
    int slot = sim_slot(s, to->raft_id);
    char address[MANAGER_ADDRESS_MAX];

    if (slot < 0)
        return false;
    const char *known = replica_member_address(m, to);

    if (known[0] == '\0')
        sim_fail(s, "M4: node %u has no address at which to answer node %d", node, slot);
    sim_host_address(s, (uint32_t)slot, address);
    return strcmp(known, address) == 0;
}

void sim_host_learn_address(struct sim *s, uint32_t node, const struct raft_message *message)
{
    uint32_t from = (uint32_t)sim_slot(s, message->from);
    char address[MANAGER_ADDRESS_MAX];
    struct incoming in = { .reached_at = address };

    sim_host_address(s, from, address);
    memcpy(in.caller.node_id, s->nodes[from].node_id.s, sizeof(in.caller.node_id));
    raft_learn_address(s->nodes[node].machine, &in, message);
}

/* ---- answers that wait for a commit ---- */

struct waiting {
    struct sim_full *f;
    struct host_call call;
};

static struct waiting *wait_for(struct sim_full *f, const struct host_call *c)
{
    struct waiting *w = xcalloc(1, sizeof(*w));

    *w = (struct waiting){ f, *c };
    return w;
}

static void answer(struct waiting *w, int rc)
{
    if (!w->f->dying)
        respond(w->f->s, &w->call, rc);
    free(w);
}

static void on_stored(void *ctx, int rc, const struct err *e)
{
    (void)e;
    answer(ctx, rc);
}

/* ---- joining ---- */

void skep_incoming_done(struct incoming *in, int rc)
{
    struct waiting *w = (struct waiting *)in->call;

    if (rc == -ERR_NOT_FOUND && !w->f->dying)
        check_refusal(w->f->s, w->f->node, w->call.raft_id);
    answer(w, rc);
    arena_deinit(&in->arena);
    free(in);
}

/* As managerd/host/activation.c asks. */
static void join(struct sim *s, struct replica *m, const struct host_call *c)
{
    struct incoming *in = xcalloc(1, sizeof(*in));
    Skep__RaftJoinRequest *req = ARENA_NEW(&in->arena, Skep__RaftJoinRequest);

    skep__raft_join_request__init(req);
    req->address = arena_strdup(&in->arena, c->address);
    req->member_id = c->has_data ? c->raft_id : 0;
    req->raft_id = c->has_data ? 0 : c->raft_id;
    req->incarnation = c->incarnation;
    req->feature_level = s->nodes[c->from].level;
    req->certificate_issued_at = c->certificate.issued_ns;
    in->call = (struct rpc_call *)wait_for(sim_full_current(), c);
    in->request = &req->base;
    in->caller.manager = true;
    memcpy(in->caller.node_id, s->nodes[c->from].node_id.s, sizeof(in->caller.node_id));
    replica_join_call(m, in);
}

/* ---- certificates ---- */

/* As renew_call(): the role is that of now, and the store has to know of the certificate first. */
static void renew(struct sim *s, struct replica *m, const struct host_call *c)
{
    const Skep__Node *old = store_node(m->store, s->nodes[c->from].node_id.s);
    int64_t now_ns = ca_issue_time(old, replica_env(m).wall_ns);
    struct store_tx *tx = store_tx_new();
    struct host_call answer = *c;
    Skep__Node node = *old;

    answer.certificate = (struct membership_certificate){
        .role = old->role == SKEP__NODE_ROLE__ROLE_MANAGER ? MEMBERSHIP_MANAGER : MEMBERSHIP_WORKER,
        .node = s->nodes[c->from].node_id,
        .issued_ns = now_ns - now_ns % SECOND_NS, /* X.509 */
        .until_ns = now_ns + CERTIFICATE_NS,
        .renew_at_ns = now_ns + CERTIFICATE_NS / 2,
    };
    node.certificate_issued_at = now_ns;
    store_tx_update(tx, &node.base, old->meta->version, 0);
    replica_propose(m, tx, NULL, on_stored, wait_for(sim_full_current(), &answer));
    store_tx_free(tx);
}

void host_call_take(struct sim *s, const struct host_call *c)
{
    struct sim_node *n = &s->nodes[c->to];
    struct host_call on = *c;
    struct replica *m = n->machine;

    if (!n->up || n->paused_until_us > s->now_us) {
        respond(s, c, -ERR_UNAVAILABLE);
        return;
    }
    if (!c->forwarded && c->kind == HOST_CALL_JOIN &&
        !is_manager(m, &s->nodes[c->from].node_id, &c->certificate)) {
        respond(s, c, -ERR_PERMISSION);
        return;
    }
    if (!m->leading) {
        int leader = sim_slot(s, n->raft->leader);

        on.to = (uint32_t)leader;
        on.forwarded = true;
        if (leader < 0 || c->forwarded || leader == (int)c->to)
            respond(s, c, -ERR_NOT_LEADER);
        else
            host_call_send(s, &on);
        return;
    }
    sim_full_enter(n->full);
    (c->kind == HOST_CALL_JOIN ? join : renew)(s, m, c);
    sim_full_leave(n->full);
}

/* ---- operators ---- */

static void on_wished(void *ctx, int rc, const struct err *e)
{
    (void)ctx, (void)rc, (void)e; /* another wish comes */
}

static void wish(struct sim *s, struct replica *m, uint32_t node)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct core_env core = replica_env(m);
    const struct control_env env = { .core = &core, .arena = &arena };
    const Skep__Node *old = store_node(m->store, s->nodes[node].node_id.s);
    Skep__NodeUpdateRequest req = SKEP__NODE_UPDATE_REQUEST__INIT;
    struct control_subject subject = { .warning_count = 0 };
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    bool manager = old->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER;

    req.id = old->id;
    req.spec = (Skep__NodeSpec *)message_clone_arena(&arena, &old->spec->base);
    req.spec->desired_role = manager ? SKEP__NODE_ROLE__ROLE_WORKER : SKEP__NODE_ROLE__ROLE_MANAGER;
    if (control_node_update(&env, &req.base, tx, &subject, &e) == 0) {
        SIM_TRACE(s, "operator: host %u shall be a %s", node, manager ? "worker" : "manager");
        replica_propose(m, tx, NULL, on_wished, NULL);
    }
    store_tx_free(tx);
}

void sim_hosts_operate(struct sim *s)
{
    if (s->calm)
        return;
    if (s->now_us >= s->hosts->wished_until_us &&
        prng_below(&s->member, 2) == 0) /* else operators change their minds */
        s->hosts->wished = (uint32_t)prng_below(&s->member, s->node_count);
    sim_host_disturb(s, (uint32_t)prng_below(&s->member, s->node_count));
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct sim_node *n = &s->nodes[i];

        if (!n->up || n->paused_until_us > s->now_us || !((struct replica *)n->machine)->leading)
            continue;
        sim_full_enter(n->full);
        wish(s, n->machine, s->hosts->wished);
        sim_full_leave(n->full);
        return;
    }
}
