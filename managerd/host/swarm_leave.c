/* Leaves the swarm for `ctl swarm leave`: waits until the node's tasks have moved (leaving.c), on a
 * manager until Raft has removed this host, and removes what this host had of the swarm. */
#include "common/log.h"
#include "managerd/consensus/core/roles.h"
#include "managerd/host/local/state.h"
#include "managerd/host/swarm.h"
#include "proto/raft_control.pb-c.h"

enum {
    LEAVE_WAIT_MS = 10000,
    LEAVE_JOINING_MS = 3000, /* no majority needs a host that has not joined yet */
    LEAVE_AGAIN_MS = 250,    /* between requests to a leader that could not answer */
};

void swarm_finish_leave(struct host *host)
{
    struct err e = { 0 };
    int rc;

    host_deactivate(host);
    rc = raft_node_wipe(host->raft_dir, &e);
    if (rc == 0)
        rc = state_remove_addresses(host->state_dir, &e);
    if (rc == 0)
        rc = identity_remove(host->state_dir, &e);
    host_set_identity(host, NULL);
    host_reset_addresses(host);
    log_info("swarm.left", "rc=%d", rc);
    if (rc < 0) {
        swarm_fail(host, rc, &e);
        return;
    }
    incoming_reply(host->swarm->in, NULL);
    swarm_end(host);
}

void swarm_on_removed(struct host *host)
{
    if (swarm_is_at(host, SWARM_LEAVE_REMOVED))
        swarm_finish_leave(host);
}

static void on_leave_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct host *host = ctx;
    bool refused = rc == -ERR_PRECONDITION || rc == -ERR_PERMISSION;

    (void)response;
    if (!swarm_is_at(host, SWARM_LEAVE_REMOVED))
        return;
    if (rc == 0) {
        /* For a member, swarm_on_removed() follows when Raft has removed it. A joining host can
         * finish now, because Raft will not add it any more. */
        if (host->membership.phase == MEMBERSHIP_JOINING)
            swarm_finish_leave(host);
        return;
    }
    if (refused) {
        log_warn("swarm.leave", "error=\"%s\" next=\"leaving without the others' consent\"",
                 err_message(e, rc));
        host->swarm->until_ms = 0;
    }
    swarm_set_timeout(host, refused ? 0 : LEAVE_AGAIN_MS);
}

static bool leaves_alone(const struct host *host)
{
    return replica_raft(host->replica) == NULL ||
           (host->membership.phase != MEMBERSHIP_JOINING &&
            roles_leaves_alone(raft_node_config(replica_raft(host->replica)),
                               host->identity->tls.node.s));
}

/* Names whom to ask: the leader, or another manager, which forwards the call. */
static const char *next_manager(struct host *host)
{
    const char *leader = replica_leader_address(host->replica);
    const char *other = leader[0] == '\0' && host->membership.phase == MEMBERSHIP_JOINING
                            ? identity_manager(host->identity, host->join_next++)
                            : NULL;

    return other != NULL ? other : leader;
}

/* Asks the leader to demote this host. A leader calls itself, through its own port. */
static int ask_to_leave(struct host *host)
{
    Skep__RaftLeaveRequest req = SKEP__RAFT_LEAVE_REQUEST__INIT;
    const char *address = next_manager(host);
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_RAFT_LEAVE,
                             .body = &req.base,
                             .deadline_ms = LEAVE_WAIT_MS };
    struct rpc_client *client =
        address[0] != '\0' ? peers_client(host->peers, address, NULL) : NULL;

    return client != NULL ? rpc_call_start(client, &r, on_leave_answer, host, NULL)
                          : -ERR_UNAVAILABLE;
}

/* The others may need this host for a majority until Raft has removed it. So it waits for them,
 * unless they are lost. */
void swarm_leave_raft(struct host *host)
{
    struct swarm_task *t = host->swarm;
    uint64_t now_ms = loop_now_ms(host->loop);

    if (t->step != SWARM_LEAVE_REMOVED)
        t->until_ms = now_ms + (host->membership.phase == MEMBERSHIP_JOINING ? LEAVE_JOINING_MS
                                                                             : LEAVE_WAIT_MS);
    t->step = SWARM_LEAVE_REMOVED;
    if (leaves_alone(host) || now_ms >= t->until_ms ||
        membership_is_lost(&host->membership, now_ms)) {
        swarm_finish_leave(host);
        return;
    }
    swarm_set_timeout(host, ask_to_leave(host) == 0 ? t->until_ms - now_ms : LEAVE_AGAIN_MS);
}

void host_leave_call(struct host *host, struct incoming *in)
{
    const Skep__SwarmLeaveRequest *req = (const Skep__SwarmLeaveRequest *)in->request;
    struct err e = { 0 };
    bool manager = raft_node_exists(host->raft_dir);

    if (host->identity == NULL && !manager) {
        (void)err_set(&e, ERR_PRECONDITION, "This node is not part of a swarm");
        incoming_fail(in, -ERR_PRECONDITION, &e);
        return;
    }
    if (manager && !req->force) {
        (void)err_set(&e, ERR_PRECONDITION,
                      "You are attempting to leave the swarm on a node that is participating as a "
                      "manager. Demote it first (ctl node demote), or use --force: with the last "
                      "manager all of the swarm's state is lost.");
        incoming_fail(in, -ERR_PRECONDITION, &e);
        return;
    }
    if (swarm_begin(host, in, SWARM_LEAVE_TASKS) == NULL)
        return;
    if (replica_raft(host->replica) != NULL && leaves_alone(host))
        swarm_leave_raft(host); /* there is no other manager to move tasks */
    else
        leaving_start(host, swarm_leave_raft);
}
