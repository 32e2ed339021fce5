/* Receives every RPC: finds out who calls, checks whether they may, decodes the request, and runs
 * its handler here or sends the call to the leader.
 *
 * Each method is one row of proto/methods.h. Followers forward operators' calls to the leader, with
 * the caller's identity. They redirect agents, which then call the leader themselves. */
#include "managerd/requests/dispatch.h"

#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "common/model/commit.h"
#include "common/log.h"
#include "common/tls/tls.h"
#include "managerd/access/audit_calls.h"
#include "managerd/access/rights.h"
#include "managerd/consensus/address.h"
#include "managerd/consensus/core/roles.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/host/host.h"
#include "managerd/host/no_leader.h"
#include "managerd/requests/part.h"
#include "managerd/store/levels.h"

#define M(name) SKEP__METHOD__METHOD_##name

static bool is_raft(const struct method *method)
{
    return method->control.method == M(RAFT) || method->control.method == M(RAFT_SNAPSHOT);
}

static bool answers_here(const struct incoming *in, const struct method *method)
{
    return method->where == WHERE_HERE ||
           (method->answers_here != NULL && method->answers_here(in));
}

/* ---- who ---- */

static void caller_from_peer(struct caller *c, const struct rpc_peer *peer)
{
    memset(c, 0, sizeof(*c));
    c->local = peer->local;
    c->manager = peer->identity.role == TLS_ROLE_MANAGER;
    c->issued_ns = peer->identity.issued_ns;
    memcpy(c->node_id, peer->identity.node.s, sizeof(c->node_id));
    (void)snprintf(c->address, sizeof(c->address), "%s", peer->address);
    c->user = peer->user;
    char host[65] = "";

    if (peer->account[0] != '\0' && gethostname(host, sizeof(host)) == 0)
        (void)snprintf(c->account, sizeof(c->account), "%s@%s", peer->account, host);
}

static bool is_still_manager(const struct calls *calls, const struct method *method,
                             const struct caller *c)
{
    const Skep__Node *node = store_node(replica_store(calls->replica), c->node_id);

    if (node == NULL) /* a new node: common/rpc refuses the calls of removed ones */
        return is_raft(method) ||
               (!replica_leading(calls->replica) && (method->who & WHO_REMOTE_OPERATOR) == 0);
    const struct roles_claim claim = { node, c->issued_ns };

    return roles_still_manager(&claim, raft_node_config(replica_raft(calls->replica)),
                               replica_leading(calls->replica));
}

static void check_still_manager(const struct calls *calls, const struct method *method,
                                struct caller *c)
{
    if (c->manager && method->where != WHERE_REDIRECT && replica_raft(calls->replica) != NULL &&
        store_cluster(replica_store(calls->replica)) != NULL)
        c->manager = is_still_manager(calls, method, c);
}

/* Replaces the caller by the one that a forwarding manager names. Only managers may do that. */
static int caller_forwarded(struct caller *c, const Skep__Caller *on_behalf_of, struct err *e)
{
    if (!c->manager)
        return err_set(e, ERR_PERMISSION, "on_behalf_of: only managers forward calls");
    if (on_behalf_of->node_id[0] != '\0' && !id_valid(on_behalf_of->node_id))
        return err_set(e, ERR_INVALID, "on_behalf_of.node_id: not an id");
    c->local = on_behalf_of->local;
    c->manager = on_behalf_of->manager;
    c->issued_ns = 0;
    (void)snprintf(c->node_id, sizeof(c->node_id), "%s", on_behalf_of->node_id);
    if (strcmp(on_behalf_of->account, RIGHTS_NO_ACCOUNT) != 0)
        (void)snprintf(c->account, sizeof(c->account), "%s", on_behalf_of->account);
    return rights_take_user(c, on_behalf_of, e);
}

/* Tells whether an API server names the account at its own Unix socket. A follower always names a
 * local caller, a node or a user besides. */
static bool names_only_account(const Skep__Caller *named)
{
    return named->account[0] != '\0' && !named->local && named->node_id[0] == '\0' &&
           named->user[0] == '\0' && !named->read_only;
}

/* Tells a call that a follower has forwarded from one in which an API server names its user. */
static bool was_forwarded(const Skep__Request *req)
{
    const Skep__Caller *named = req->on_behalf_of;

    return named != NULL && !names_only_account(named) &&
           (named->account[0] != '\0' || (named->user[0] == '\0' && !named->read_only));
}

/* A request with on_behalf_of, and how it came here. */
struct forwarder {
    const Skep__Request *req;
    bool certified; /* the sender has a manager's certificate */
    bool enrol_port;
};

static int check_forwarded(const struct method *method, struct caller *c, const struct forwarder *f,
                           struct err *e)
{
    /* Only root is believed, who could become that account anyway. */
    if (names_only_account(f->req->on_behalf_of)) {
        if (c->local && strncmp(c->account, "root@", strlen("root@")) == 0)
            (void)snprintf(c->account, sizeof(c->account), "%s", f->req->on_behalf_of->account);
        return 0;
    }
    if (!was_forwarded(f->req) && (c->local || c->manager))
        return rights_take_user(c, f->req->on_behalf_of, e);
    if (f->enrol_port || method->where != WHERE_FORWARD)
        return err_set(e, ERR_PERMISSION, "on_behalf_of: this call is not forwarded");
    /* The sender was promoted and this manager does not know yet, or was demoted and does not know
     * itself. The client tries again. */
    if (f->certified && !c->manager)
        return err_set(e, ERR_NOT_LEADER, "managers are changing; try again");
    return caller_forwarded(c, f->req->on_behalf_of, e);
}

static int check_allowed(const struct method *method, const struct caller *c, bool enrol_port,
                         struct err *e)
{
    unsigned who = enrol_port ? WHO_ANYONE : 0;

    if (!enrol_port && c->local)
        who = WHO_LOCAL | WHO_ANYONE;
    else if (!enrol_port && rights_apply_to(c))
        who = WHO_REMOTE_OPERATOR;
    else if (!enrol_port && c->node_id[0] != '\0')
        who = WHO_AGENTS | (c->manager ? WHO_REMOTE_OPERATOR | WHO_MANAGERS : 0);
    else if (!enrol_port)
        who = WHO_ANYONE; /* forwarded from another manager's enrolment port */
    if ((method->who & who) != 0)
        return 0;
    if (method->who == WHO_LOCAL)
        return err_set(e, ERR_PERMISSION, "this call changes a host and works only on that host");
    if (rights_apply_to(c))
        return err_set(e, ERR_PERMISSION, "a user's certificate does not allow this call");
    return err_set(e, ERR_PERMISSION, "a %s's certificate does not allow this call",
                   c->manager ? "manager" : "worker");
}

static void refuse(struct incoming *in, int rc, const struct err *e)
{
    const struct access_row *row = access_row_find(in->method);

    if (rc != -ERR_UNAVAILABLE)
        audit_refuse(in, row != NULL ? row->action : NULL);
    incoming_fail(in, rc, e);
}

/* Checks the rights for a call that this manager answers. */
static int check_rights(struct incoming *in, const struct method *method, struct err *e)
{
    struct access who;

    /* A host that is no active manager knows no users. It tells only of itself, and whoever unlocks
     * it has the key. */
    if ((in->method == M(INFO) || in->method == M(SWARM_UNLOCK)) && in->caller.local &&
        host_membership(calls_of(in)->host)->phase != MEMBERSHIP_ACTIVE)
        in->caller.user.name[0] = '\0';
    if (method->control.change == NULL)
        return calls_check_rights(in, &who, e);
    /* A change is checked in its turn. A repeated removal would not find its object here. */
    int rc = calls_rights(calls_of(in), &in->caller, &who, e);

    return rc < 0 ? rc : access_check_role(&who, in->method, e);
}

static void answer_here(struct incoming *in, const struct method *method)
{
    struct err e = { 0 };
    int rc = check_rights(in, method, &e);

    if (rc < 0) {
        refuse(in, rc, &e);
        return;
    }
    const struct access_row *row = access_row_find(in->method);

    if (row->roles != 0)
        audit_begin(in, row->audited ? row->action : NULL);
    if (method->handler != NULL)
        method->handler(in);
    else
        control_call(in);
}

/* ---- forwarding ---- */

/* A call that was forwarded to the leader. It is answered early when the leader changes: the old
 * leader may be cut off and never answer. */
struct forwarded {
    struct incoming *in; /* NULL: answered already */
    char leader[MANAGER_ADDRESS_MAX];
    struct forwarded *prev, *next;
};

static void on_forwarded(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct forwarded *f = ctx;
    struct incoming *in = f->in;
    struct err why = *e;

    if (in == NULL) {
        free(f);
        return;
    }
    DL_DELETE(requests_of(calls_of(in))->forwarded, f);
    free(f);
    if (response == NULL && replica_raft(calls_of(in)->replica) != NULL &&
        replica_leader_address(calls_of(in)->replica)[0] == '\0')
        calls_explain_no_leader(calls_of(in), &why);
    if (response != NULL)
        rpc_reply_raw(in->call, response);
    else
        call_fail(in->call, rc, &why);
    incoming_free(in);
}

void calls_on_leader(struct calls *calls)
{
    const char *leader = replica_leader_address(calls->replica);
    struct forwarded *f, *next;

    DL_FOREACH_SAFE(requests_of(calls)->forwarded, f, next)
    {
        struct err e = { 0 };

        if (strcmp(f->leader, leader) == 0)
            continue;
        DL_DELETE(requests_of(calls)->forwarded, f);
        (void)err_set(&e, ERR_UNAVAILABLE, "managers are changing; try again");
        incoming_fail(f->in, -ERR_UNAVAILABLE, &e);
        f->in = NULL; /* on_forwarded() frees f */
    }
}

static void forward(struct incoming *in, const Skep__Request *req)
{
    struct calls *calls = calls_of(in);
    const Skep__Caller on_behalf_of =
        rights_forwarded(&in->caller, level_of_cluster(replica_store(calls->replica)));
    struct err e = { 0 };
    const char *leader = replica_leader_address(calls->replica);

    if (leader[0] == '\0') {
        calls_explain_no_leader(calls, &e);
        incoming_fail(in, -ERR_UNAVAILABLE, &e);
        return;
    }
    if (was_forwarded(req)) {
        (void)err_set(&e, ERR_NOT_LEADER, "managers are changing; try again");
        incoming_fail(in, -ERR_NOT_LEADER, &e);
        return;
    }
    if (rights_check_forward(in, &e) < 0) {
        refuse(in, -e.code, &e);
        return;
    }
    if (peers_check_forward(calls->peers, leader, in->method, &e) < 0) {
        requests_of(calls)->forwarded_refused++;
        incoming_fail(in, -ERR_BUSY, &e);
        return;
    }
    struct rpc_client *client = peers_client(calls->peers, leader, &e);
    struct rpc_request r = {
        .method = req->method,
        .raw_body = &req->body,
        .deadline_ms = req->deadline_ms,
        .on_behalf_of = &on_behalf_of,
        .origin = req->origin,
        .client_level = req->feature_level,
        .request_id = in->has_request_id ? in->request_id : NULL,
    };
    struct forwarded *f = xcalloc(1, sizeof(*f));
    int rc = client == NULL ? -ERR_UNAVAILABLE : rpc_call_start(client, &r, on_forwarded, f, &e);
    if (rc < 0) {
        free(f);
        incoming_fail(in, rc, &e);
        return;
    }
    f->in = in;
    (void)snprintf(f->leader, sizeof(f->leader), "%s", leader);
    DL_APPEND(requests_of(calls)->forwarded, f);
}

/* ---- entry ---- */

static int check_envelope(struct calls *calls, const Skep__Request *req, struct err *e)
{
    if (req->cluster_id[0] != '\0' && host_identity(calls->host) != NULL &&
        strcmp(req->cluster_id, host_identity(calls->host)->tls.cluster.s) != 0)
        return err_set(e, ERR_PERMISSION, "cluster_id: this manager belongs to another cluster");
    if (req->request_id.len != 0 && req->request_id.len != 16)
        return err_set(e, ERR_INVALID, "request_id: %zu bytes, must be 16", req->request_id.len);
    return 0;
}

/* Refuses methods that need an active manager when this host is none; e says what it is instead. */
static int check_active(struct calls *calls, const struct method *method, struct err *e)
{
    if (host_membership(calls->host)->phase == MEMBERSHIP_ACTIVE ||
        method->control.method == M(INFO) || method->control.method == M(METRICS) ||
        method->who == WHO_LOCAL)
        return 0;
    if (replica_raft(calls->replica) != NULL && is_raft(method))
        return 0; /* a joining manager learns by these that it is a member */
    if (host_membership(calls->host)->phase == MEMBERSHIP_JOINING)
        return err_set(e, ERR_UNAVAILABLE,
                       "this manager is still joining the cluster; try again in a moment");
    if (host_membership(calls->host)->phase == MEMBERSHIP_LOCKED)
        return err_because(
            e, REASON(LOCKED),
            err_set(e, ERR_PRECONDITION,
                    "Swarm is encrypted and needs to be unlocked before it can be used. Please "
                    "use \"ctl swarm unlock\" to unlock it."));
    if (host_check_identity(calls->host, e) < 0)
        return -ERR_PRECONDITION;
    if (host_membership(calls->host)->retry_ms != 0)
        return err_set(e, ERR_UNAVAILABLE, "this manager cannot take part: %s; it tries again",
                       host_join_error(calls->host));
    const char *advice =
        host_identity(calls->host) != NULL
            ? "Worker nodes can't be used to view or modify cluster state. Please run this command "
              "on a manager node or promote the current node to a manager."
            : "Use \"ctl swarm init\" or \"ctl swarm join\" to connect this node to swarm and try "
              "again.";
    int rc = err_set(e, ERR_PRECONDITION, "This node is not a swarm manager. %s", advice);

    return err_because(e, REASON(NOT_MANAGER), rc);
}

/* Forwards or redirects a call to the leader. Returns false when it is answered here. */
static bool sent_to_leader(struct incoming *in, const struct method *method,
                           const Skep__Request *req)
{
    struct calls *calls = calls_of(in);

    if (replica_leading(calls->replica) || answers_here(in, method))
        return false;
    if (method->where == WHERE_FORWARD) {
        forward(in, req);
        return true;
    }
    rpc_reply_not_leader(in->call, replica_leader_address(calls->replica));
    incoming_free(in);
    return true;
}

/* ---- followers that lag ---- */

/* Tells whether this follower's store would refuse the call. The store may still lack a user, a
 * grant, an image or a task that the leader has just confirmed to the caller. */
static bool follower_would_refuse(struct incoming *in, const struct method *method)
{
    struct calls *calls = calls_of(in);
    struct access who;
    struct err e = { 0 };

    if (host_membership(calls->host)->phase != MEMBERSHIP_ACTIVE || replica_leading(calls->replica))
        return false;
    if (method->would_refuse != NULL)
        return method->would_refuse(in);
    if (!rights_apply_to(&in->caller))
        return false;
    if (answers_here(in, method))
        return calls_check_rights(in, &who, &e) < 0;
    return calls_rights(calls, &in->caller, &who, &e) < 0;
}

static void route(struct incoming *in, const struct method *method, const Skep__Request *req)
{
    rights_keep_from_older_leader(in);
    if (!sent_to_leader(in, method, req))
        answer_here(in, method);
}

struct postponed {
    struct incoming *in;
    const struct method *method;
    const Skep__Request *req; /* valid until the answer */
};

/* Without a leader the read fails, and the store decides as it is. */
static void on_caught_up(void *ctx, int rc, uint64_t index)
{
    const struct postponed p = *(const struct postponed *)ctx;
    struct err e = { 0 };

    (void)index;
    if (rc == -ERR_CANCELED)
        rc = err_set(&e, ERR_UNAVAILABLE, "managers are changing; try again");
    else
        rc = check_active(calls_of(p.in), p.method, &e);
    if (rc < 0)
        incoming_fail(p.in, rc, &e);
    else
        route(p.in, p.method, p.req);
}

static void route_after_catching_up(struct incoming *in, const struct method *method,
                                    const Skep__Request *req)
{
    const struct postponed p = { in, method, req };

    raft_node_read(replica_raft(calls_of(in)->replica), on_caught_up,
                   arena_dup(&in->arena, &p, sizeof(p)));
}

/* ---- dispatch ---- */

static void take_origin(struct incoming *in, const Skep__Origin *origin)
{
    const char *name = caller_name(&in->caller);

    in->confirmed = origin != NULL && origin->confirmed;
    if (origin != NULL)
        in->batch = origin->batch;
    if (origin != NULL && id_valid(origin->backup_id))
        in->backup_id = arena_strdup(&in->arena, origin->backup_id);
    if (origin != NULL && commit_is_valid(origin->commit))
        in->commit = arena_strdup(&in->arena, origin->commit);
    if (origin != NULL && name[0] == '\0') /* an older follower does not name its local caller */
        name = origin->author;
    /* The API server runs as root, and names the account that uses its socket. */
    if (origin != NULL && origin->author[0] != '\0' && !rights_apply_to(&in->caller) &&
        strncmp(in->caller.account, "root@", strlen("root@")) == 0)
        name = origin->author;
    for (size_t i = 0; i + 1 < sizeof(in->author) && name[i] != '\0'; i++) {
        in->author[i] = name[i];
        if (in->author[i] < ' ' || in->author[i] > '~')
            in->author[i] = '?';
    }
}

static int check_node_call(struct incoming *in, struct err *e)
{
    int rc = 0;

    for (const struct part *const *p = calls_of(in)->parts; rc == 0 && *p != NULL; p++)
        rc = (*p)->check_node_call != NULL ? (*p)->check_node_call(in, e) : 0;
    return rc;
}

static void dispatch(struct incoming *in, const struct method *method, const Skep__Request *req)
{
    struct err e = { 0 };
    int rc = check_active(calls_of(in), method, &e);

    if (rc == 0 && method->control.request != NULL)
        rc = rpc_decode(&req->body, method->control.request, &in->request, &e);
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    in->raw = &req->body;
    in->reached_at = req->address;
    in->version = req->version[0] != '\0' ? req->version : LEVEL_1_VERSION;
    in->level = MAX(req->feature_level, (uint32_t)LEVEL_1);
    take_origin(in, req->origin);
    if (!was_forwarded(req))
        rights_scope_request_id(in);
    rc = (method->who & WHO_OPERATORS) == 0 ? check_node_call(in, &e) : 0;
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (follower_would_refuse(in, method))
        route_after_catching_up(in, method, req);
    else
        route(in, method, req);
}

static void on_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                       const Skep__Request *req, bool enrol_port)
{
    const struct method *method = calls_method(calls, req->method);
    struct incoming *in;
    struct caller caller;
    struct err e = { 0 };
    int rc = 0;

    if (method == NULL) {
        (void)err_set(&e, ERR_UNSUPPORTED, "method %d is unknown to this version",
                      (int)req->method);
        call_fail(call, -ERR_UNSUPPORTED, &e);
        return;
    }
    caller_from_peer(&caller, peer);
    bool certified = caller.manager;

    check_still_manager(calls, method, &caller);
    if (req->on_behalf_of != NULL)
        rc =
            check_forwarded(method, &caller, &(struct forwarder){ req, certified, enrol_port }, &e);
    check_still_manager(calls, method, &caller);
    if (rc == 0)
        rc = check_allowed(method, &caller, enrol_port, &e);
    if (rc == 0)
        rc = check_envelope(calls, req, &e);
    in = xcalloc(1, sizeof(*in));
    in->owner = calls;
    in->call = call;
    in->caller = caller;
    in->method = req->method;
    if (rc < 0) {
        if (refusal_may_log(&requests_of(calls)->call_logged_ms, loop_now_ms(calls->loop)))
            log_warn("call.refused", "method=%d from=%s node=%s error=\"%s\"", (int)req->method,
                     caller.address, caller.node_id, e.message);
        if (rights_apply_to(&caller))
            refuse(in, rc, &e);
        else
            incoming_fail(in, rc, &e);
        return;
    }
    in->has_request_id = req->request_id.len == sizeof(in->request_id);
    if (in->has_request_id)
        memcpy(in->request_id, req->request_id.data, sizeof(in->request_id));
    dispatch(in, method, req);
}

void calls_on_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                      const Skep__Request *req)
{
    on_request(calls, call, peer, req, false);
}

void calls_on_enrol_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                            const Skep__Request *req)
{
    on_request(calls, call, peer, req, true);
}
