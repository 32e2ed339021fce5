/* Starts and ends this host's part as a manager: opens the listeners, runs Raft, and asks the other
 * managers to add this host. host.c and operators' calls (swarm*.c, autolock.c) use it. */
#include <string.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/clock.h"
#include "common/failpoint.h"
#include "common/identity/local_manager.h"
#include "common/log.h"
#include "common/random.h"
#include "common/tls/tls.h"
#include "managerd/access/core/access.h"
#include "managerd/host/internal.h"
#include "managerd/host/local/state.h"
#include "proto/raft_control.pb-c.h"

enum {
    JOIN_INTERVAL_MS = 500,
    JOIN_INTERVAL_MS_MAX = 4000,
    JOIN_CALL_MS = 10000,
};

/* ---- addresses ---- */

void host_load_addresses(struct host *host)
{
    char listen[MANAGER_ADDRESS_MAX], advertise[MANAGER_ADDRESS_MAX];

    if (!state_load_addresses(host->state_dir, listen, advertise))
        return;
    if (host->listen[0] == '\0')
        (void)snprintf(host->listen, sizeof(host->listen), "%s", listen);
    if (host->advertise[0] != '\0' || advertise[0] == '\0')
        return;
    char ip[MANAGER_ADDRESS_MAX], unused[MANAGER_ADDRESS_MAX];
    unsigned port = 0, was = 0, now = 0;

    (void)snprintf(host->advertise, sizeof(host->advertise), "%s", advertise);
    /* Advertises the new port when an option changed the port to listen on. */
    if (address_split(advertise, ip, &port, NULL) == 0 &&
        address_split(listen, unused, &was, NULL) == 0 && port == was &&
        address_split(host->listen, unused, &now, NULL) == 0 && now != was)
        /* the host is an IP, so it is short */
        (void)snprintf(host->advertise, sizeof(host->advertise), "%.100s:%u", ip, now);
}

void host_reset_addresses(struct host *host)
{
    (void)snprintf(host->listen, sizeof(host->listen), "%s", host->options.listen);
    (void)snprintf(host->advertise, sizeof(host->advertise), "%s", host->options.advertise);
}

/* Tells this host's agent how to reach this manager. An advertised name is left to the resolver:
 * the leader could not say at which IP other hosts find an agent that came over loopback. */
static void publish_address(const struct host *host)
{
    char ip[MANAGER_ADDRESS_MAX], local[MANAGER_ADDRESS_MAX];
    struct err e = { 0 };

    local_manager_withdraw(host->run_dir); /* a killed process leaves it behind */
    if (!address_ip(host->advertise, ip))
        return;
    if (!address_is_own(ip))
        log_warn(
            "host.advertise",
            "address=%s reason=\"no interface of this host has it\" remedy=\"none behind NAT; "
            "if the address has changed, set advertise in managerd.conf and restart managerd\"",
            host->advertise);
    if (local_manager_publish(host->run_dir, host->advertise, address_local(host->listen, local),
                              &e) < 0)
        log_warn("host.advertise", "error=\"%s\" next=\"the agent uses the advertised address\"",
                 e.message);
}

/* ---- listening ---- */

static struct tls_context *make_context(const struct host *host, enum tls_peer_check check,
                                        struct err *e)
{
    struct tls_context_options o = { .check = check,
                                     .root_ca_pem = host->identity->root_ca_pem,
                                     .node_pem = host->identity->node_pem,
                                     .admit_users = true };

    return tls_context_new(&o, e);
}

static void on_refused(void *ctx, const char *address, const struct err *why)
{
    struct host *host = ctx;

    host->refused_count++;
    if (refusal_may_log(&host->connection_logged_ms, loop_now_ms(host->loop)))
        log_warn("connection.refused", "from=%s error=\"%s\" refused=%lu", address, why->message,
                 (unsigned long)host->refused_count);
}

static void on_request(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                       const Skep__Request *req)
{
    struct host *host = ctx;

    host->events->on_request(host->ctx, call, peer, req);
}

static void on_enrol_request(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                             const Skep__Request *req)
{
    struct host *host = ctx;

    host->events->on_enrol_request(host->ctx, call, peer, req);
}

static bool is_valid_user(void *ctx, const struct tls_user *user)
{
    const struct host *host = ctx;
    const struct access_claim claim = { user->name, user->issued_ns, user->read_only,
                                        user->deployer };
    struct access who;

    return access_resolve(replica_store(host->replica), &claim, clock_wall_ns(), &who, NULL) == 0;
}

void host_listener_stats(const struct host *host, struct rpc_server_stats *ret_cluster,
                         struct rpc_server_stats *ret_enrol)
{
    *ret_cluster = *ret_enrol = (struct rpc_server_stats){ 0 };
    if (host->cluster != NULL)
        rpc_server_stats(host->cluster, ret_cluster);
    if (host->enrol != NULL)
        rpc_server_stats(host->enrol, ret_enrol);
}

static int listen_cluster(struct host *host, struct err *e)
{
    char ip[MANAGER_ADDRESS_MAX];
    unsigned port = 0;
    int rc = address_split(host->listen, ip, &port, e);

    if (rc < 0)
        return rc;
    /* Closes old connections, which would keep their TLS context. */
    peers_close(host->peers);
    peers_set_tls(host->peers, NULL);
    peers_set_tls(host->peers, make_context(host, TLS_CHECK_CLUSTER, e));
    host->tls_enrol =
        peers_tls(host->peers) != NULL ? make_context(host, TLS_CHECK_SERVER, e) : NULL;
    if (host->tls_enrol == NULL)
        return -ERR_INVALID;
    CLEANUP_FREE char *url = xasprintf("tls+tcp://%s:%u", ip, port);
    CLEANUP_FREE char *enrol_url = xasprintf("tls+tcp://%s:%u", ip, port + 1);
    struct rpc_listen_options o = { .url = url,
                                    .tls = peers_tls(host->peers),
                                    .handler = on_request,
                                    .user_valid = is_valid_user,
                                    .refused = on_refused,
                                    .ctx = host };
    struct rpc_listen_options enrol = { .url = enrol_url,
                                        .tls = host->tls_enrol,
                                        .message_bytes_max = 64 << 10,
                                        .slot_count = 256,
                                        .connection_count = RPC_STRANGERS_MAX,
                                        .handler = on_enrol_request,
                                        .refused = on_refused,
                                        .ctx = host };

    host->cluster = rpc_listen(host->rpc, &o, e);
    host->enrol = host->cluster != NULL ? rpc_listen(host->rpc, &enrol, e) : NULL;
    return host->enrol != NULL ? 0 : -ERR_UNAVAILABLE;
}

struct rpc_client *host_client(struct host *host, const char *address, struct err *e)
{
    if (peers_tls(host->peers) == NULL &&
        host->identity == NULL) { /* agentd may have stored one meanwhile */
        (void)err_set(e, ERR_UNAVAILABLE, "this host has no identity yet");
        return NULL;
    }
    if (peers_tls(host->peers) == NULL)
        peers_set_tls(host->peers, make_context(host, TLS_CHECK_CLUSTER, e));
    return peers_tls(host->peers) != NULL ? peers_client(host->peers, address, e) : NULL;
}

/* ---- Raft ---- */

static bool in_config(const struct host *host)
{
    return raft_config_find(raft_node_config(replica_raft(host->replica)),
                            raft_node_id(replica_raft(host->replica))) != NULL;
}

static bool is_voter(const struct host *host)
{
    const struct raft_member *own = raft_config_find(raft_node_config(replica_raft(host->replica)),
                                                     raft_node_id(replica_raft(host->replica)));

    return own != NULL && own->role == RAFT_VOTER;
}

static void on_leader(void *ctx, const struct raft_status *status)
{
    struct host *host = ctx;

    replica_on_raft_state(host->replica, status);
    log_info("raft.state", "state=%s term=%lu leader=%lx", raft_state_str(status->state),
             (unsigned long)status->term, (unsigned long)status->leader);
    host->events->on_leader(host->ctx);
}

static void remember_managers(struct host *host, const struct raft_config *config)
{
    char *addresses[RAFT_MEMBERS_MAX];
    struct err e = { 0 };

    for (uint32_t i = 0; i < config->member_count; i++)
        addresses[i] = (char *)config->members[i].address;
    if (identity_save_managers(host->state_dir, addresses,
                               MIN(config->member_count, (uint32_t)IDENTITY_MANAGERS_MAX), &e) < 0)
        log_warn("identity.managers", "error=\"%s\" next=\"tried again at the next change\"",
                 e.message);
}

static void on_config(void *ctx, const struct raft_config *config)
{
    struct host *host = ctx;

    if (replica_raft(host->replica) == NULL)
        return; /* Raft is replaying its log; host_activate() reads the result */
    if (host->membership.phase == MEMBERSHIP_JOINING && in_config(host)) {
        (void)FAILPOINT("conf.joined");
        host_note(host, &(struct membership_event){ .type = MEMBERSHIP_EV_CONFIGURED });
        host->join_error[0] = '\0';
        log_info("host.joined", "raft_id=%lx",
                 (unsigned long)raft_node_id(replica_raft(host->replica)));
    }
    if (config->member_count > 0)
        remember_managers(host, config);
    if (is_voter(host))
        swarm_on_active(host);
    replica_on_config(host->replica, config);
}

static void on_removed(void *ctx)
{
    struct host *host = ctx;

    log_info("host.removed", "reason=\"no longer a manager\"");
    host_note(host, &(struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
    host_follow_soon(host); /* acts on it outside of Raft's callback */
}

static void on_fatal(void *ctx, const struct err *e)
{
    struct host *host = ctx;

    host->events->on_fatal(host->ctx, e);
}

static const struct raft_node_events raft_events = {
    .on_leader = on_leader, .on_config = on_config, .on_removed = on_removed, .on_fatal = on_fatal
};

static int start_raft(struct host *host, enum raft_node_start start, struct err *e)
{
    struct raft_node_options o = {
        .loop = host->loop,
        .inbox = host->inbox,
        .directory = host->raft_dir,
        .start = start,
        .raft_id = (random_u64() >> 1) | 1,
        .cluster_id = host->identity->tls.cluster,
        .node_id = host->identity->tls.node,
        .address = host->advertise,
        .heartbeat_ms = host->options.heartbeat_ms,
        .election_ms = host->options.election_ms,
        .unlock_key =
            host->has_unlock_key && raft_node_exists(host->raft_dir) ? host->unlock_key : NULL,
        .fsm = &replica_fsm,
        .fsm_ctx = host->replica,
        .transport = &peers_transport,
        .transport_ctx = host->peers,
        .events = &raft_events,
        .ctx = host,
    };

    replica_set_raft(host->replica, raft_node_new(&o, e));
    return replica_raft(host->replica) != NULL ? 0 : -(int)e->code;
}

/* ---- joining ---- */

static void on_join_timer(void *ctx, uint64_t now_ms);

/* Explains why this host is still joining although the managers have added it. */
static void explain_silence(struct host *host)
{
    struct raft_status status;

    raft_node_status(replica_raft(host->replica), &status);
    if (status.leader != RAFT_NONE)
        (void)snprintf(host->join_error, sizeof(host->join_error),
                       "the cluster's data has not arrived yet; managerd's log says if the disk is "
                       "full");
    else
        (void)snprintf(host->join_error, sizeof(host->join_error),
                       "the managers do not reach this node at %s: is that its address "
                       "(--advertise-addr), and is the port open?",
                       host->advertise);
}

static void on_join_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct host *host = ctx;

    host->join_in_flight = false;
    if (rc == 0)
        replica_learn_managers(
            host->replica,
            &response->body); /* Raft's configuration tells when this host is a member */
    if (rc == -ERR_PERMISSION || rc == -ERR_NOT_FOUND)
        host_note(host, &(struct membership_event){
                            .type = MEMBERSHIP_EV_ANSWERED, .rc = rc, .address = "" });
    if (rc == -ERR_CANCELED || host->membership.phase != MEMBERSHIP_JOINING)
        return;
    if (rc == 0) {
        explain_silence(host);
    } else {
        (void)snprintf(host->join_error, sizeof(host->join_error), "joining the managers: %s",
                       err_message(e, rc));
        log_warn("host.join", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
    }
}

void host_ask_to_join(struct host *host)
{
    Skep__RaftJoinRequest req = SKEP__RAFT_JOIN_REQUEST__INIT;
    const struct identity *id = host->identity;
    struct err e = { 0 };

    const char *address = identity_manager(id, host->join_next);
    if (address == NULL || host->join_in_flight)
        return;
    host->join_next++;
    struct rpc_client *client =
        strcmp(address, host->advertise) == 0 ? NULL : peers_client(host->peers, address, &e);
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_RAFT_JOIN,
                             .body = &req.base,
                             .deadline_ms = JOIN_CALL_MS };

    if (client == NULL)
        return;
    struct raft_status status;
    bool has_data = host->membership.phase == MEMBERSHIP_ACTIVE;

    raft_node_status(replica_raft(host->replica), &status);
    req.address = host->advertise;
    req.member_id = has_data ? status.raft_id : 0;
    /* Version 0.1.0 adds any host that sends an id here, and must do so for a disk that moved. */
    req.raft_id = !has_data || status.fenced ? status.raft_id : 0;
    req.incarnation = raft_node_incarnation(replica_raft(host->replica));
    req.version = (char *)SKEP_VERSION;
    req.feature_level = LEVEL_NEWEST;
    req.certificate_issued_at = id->tls.issued_ns;
    host->join_in_flight = rpc_call_start(client, &r, on_join_answer, host, &e) == 0;
}

static void on_join_timer(void *ctx, uint64_t now_ms)
{
    struct host *host = ctx;

    if (host->membership.phase != MEMBERSHIP_JOINING)
        return;
    host_ask_to_join(host);
    uint32_t pause_ms =
        backoff_elapsed_ms(now_ms - host->join_began_ms, JOIN_INTERVAL_MS, JOIN_INTERVAL_MS_MAX);

    loop_timer_set(host->loop, &host->join_timer, now_ms + pause_ms, on_join_timer, host);
}

/* ---- becoming ---- */

int host_activate(struct host *host, enum raft_node_start start, struct err *e)
{
    ASSERT(host->identity != NULL && replica_raft(host->replica) == NULL);
    bool was_locked = host->membership.phase == MEMBERSHIP_LOCKED;
    struct membership_event started = { .type = MEMBERSHIP_EV_STARTED };
    const char *toward =
        host->identity->manager_count > 0 ? host->identity->managers[0] : "192.0.2.1";
    int rc = address_settle(host->listen, host->advertise, toward, e);

    if (rc == 0)
        rc = listen_cluster(host, e);
    if (rc == 0)
        rc = start_raft(host, start, e);
    if (rc == 0)
        rc = state_save_addresses(host->state_dir, host->listen, host->advertise, e);
    started.rc = rc;
    if (rc < 0) {
        host_deactivate(host);
        started.locked = rc == -ERR_PRECONDITION || was_locked;
        host_note(host, &started);
        return rc;
    }
    publish_address(host);
    started.member = in_config(host);
    host_note(host, &started);
    host->join_began_ms = loop_now_ms(host->loop);
    if (!started.member)
        on_join_timer(host, loop_now_ms(host->loop));
    else
        remember_managers(host, raft_node_config(replica_raft(host->replica)));
    struct raft_status status;
    raft_node_status(replica_raft(host->replica), &status);
    on_leader(host, &status);
    log_info("host.active", "state=%s listen=%s advertise=%s node=%s",
             started.member ? "active" : "joining", host->listen, host->advertise,
             host->identity->tls.node.s);
    return 0;
}

/* Answers all waiting calls first: closing the listeners ends them. */
void host_deactivate(struct host *host)
{
    loop_timer_cancel(host->loop, &host->join_timer);
    replica_step_down(host->replica);
    host->events->on_deactivate(host->ctx);
    autolock_drop(host);
    raft_node_free(replica_take_raft(host->replica));
    peers_close(host->peers);
    if (host->cluster != NULL)
        local_manager_withdraw(host->run_dir);
    rpc_server_free(TAKE_PTR(host->cluster));
    rpc_server_free(TAKE_PTR(host->enrol));
    peers_set_tls(host->peers, NULL);
    tls_context_free(TAKE_PTR(host->tls_enrol));
    host_note(host, &(struct membership_event){ .type = MEMBERSHIP_EV_STOPPED });
    host->join_in_flight = false;
    host->cluster_version = host->unlock_version_checked = 0;
    replica_reset(host->replica);
}
