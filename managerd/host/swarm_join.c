/* Joins a swarm for `ctl swarm join`: gets a certificate from one of its managers and, with a
 * manager's token, waits until this host is a member of Raft. */
#include "common/lock.h"
#include "common/log.h"
#include "managerd/host/swarm.h"
#include "managerd/local/state.h"

static void join_answer(struct host *host, bool manager)
{
    Skep__SwarmJoinResponse answer = SKEP__SWARM_JOIN_RESPONSE__INIT;

    answer.node_id = host->identity->tls.node.s;
    answer.manager = manager;
    incoming_reply(host->swarm->in, &answer.base);
    swarm_end(host);
}

bool swarm_enrolling(const struct host *host)
{
    return swarm_is_at(host, SWARM_JOIN_ENROL);
}

static void on_enrolled(void *ctx, int rc, const struct identity *id, const struct err *e)
{
    struct host *host = ctx;
    struct swarm_task *t = host->swarm;
    struct err err = { 0 };

    if (rc < 0) {
        swarm_fail(host, rc, e);
        return;
    }
    log_info("swarm.enrolled", "node=%s role=%d", id->tls.node.s, (int)id->tls.role);
    rc = swarm_load_identity(host, &err);
    if (rc == 0)
        rc = state_save_addresses(host->state_dir, host->listen, host->advertise, &err);
    if (rc == 0 && host->identity->tls.role != TLS_ROLE_MANAGER) {
        join_answer(host, false);
        return;
    }
    t->step = SWARM_JOIN_ACTIVE;
    if (rc == 0)
        rc = host_activate(host, RAFT_NODE_JOIN, &err);
    if (rc < 0) {
        swarm_undo(host);
        swarm_fail(host, rc, &err);
    }
}

void swarm_on_active(struct host *host)
{
    if (swarm_is_at(host, SWARM_JOIN_ACTIVE) && !swarm_waits_for_keys(host))
        join_answer(host, true);
}

void host_join_call(struct host *host, struct incoming *in)
{
    const Skep__SwarmJoinRequest *req = (const Skep__SwarmJoinRequest *)in->request;
    struct err e = { 0 };
    int rc = 0;

    if (swarm_refuse_member(host, in))
        return;
    struct swarm_task *t = swarm_begin(host, in, SWARM_JOIN_ENROL);
    if (t == NULL)
        return;
    host_reset_addresses(host);
    if (req->n_remotes == 0)
        rc = err_set(&e, ERR_INVALID, "remotes: name at least one manager, HOST:PORT");
    if (rc == 0)
        rc = swarm_set_free_addresses(host, req->listen_addr, req->advertise_addr, req->remotes[0],
                                      &e);
    if (rc == 0)
        rc = swarm_save_data_path(host, req->data_path_addr, &e);
    if (rc == 0) {
        struct enrol_options o = { .state_dir = host->state_dir,
                                   .remotes = req->remotes,
                                   .remote_count = req->n_remotes,
                                   .token = req->token,
                                   .availability = req->availability,
                                   .manager_address = host->advertise,
                                   .no_agent = !lock_is_held(host->run_dir, "agentd"),
                                   .join_id = &host->join_id };

        t->enrol = enrol_start(host->rpc, host->loop, &o, on_enrolled, host, &e);
        rc = t->enrol != NULL ? 0 : (e.code != 0 ? -e.code : -ERR_INVALID);
    }
    if (rc < 0)
        swarm_fail(host, rc, &e);
}
