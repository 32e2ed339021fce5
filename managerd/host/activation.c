/* Starts and ends this host's part as a manager: opens the listeners, runs Raft, and asks the other
 * managers to add this host. host.c and operators' calls (swarm*.c, autolock.c) use it. */
#include <string.h>

#include "common/assert.h"
#include "common/buf.h"
#include "common/failpoint.h"
#include "common/hash.h"
#include "common/identity/local_manager.h"
#include "common/log.h"
#include "common/random.h"
#include "common/tls/tls.h"
#include "managerd/calls/calls.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/host/host.h"
#include "managerd/host/state.h"
#include "proto/raft_control.pb-c.h"

enum {
    JOIN_INTERVAL_MS = 500,
    JOIN_CALL_MS = 10000,
};

/* ---- addresses ---- */

void host_load_addresses(struct manager *m)
{
    char listen[MANAGER_ADDRESS_MAX], advertise[MANAGER_ADDRESS_MAX];

    if (!state_load_addresses(m->state_dir, listen, advertise))
        return;
    if (m->listen[0] == '\0')
        (void)snprintf(m->listen, sizeof(m->listen), "%s", listen);
    if (m->advertise[0] != '\0' || advertise[0] == '\0')
        return;
    char host[MANAGER_ADDRESS_MAX], unused[MANAGER_ADDRESS_MAX];
    unsigned port = 0, was = 0, now = 0;

    (void)snprintf(m->advertise, sizeof(m->advertise), "%s", advertise);
    /* Advertises the new port when an option changed the port to listen on. */
    if (address_split(advertise, host, &port, NULL) == 0 &&
        address_split(listen, unused, &was, NULL) == 0 && port == was &&
        address_split(m->listen, unused, &now, NULL) == 0 && now != was)
        /* the host is an IP, so it is short */
        (void)snprintf(m->advertise, sizeof(m->advertise), "%.100s:%u", host, now);
}

void host_reset_addresses(struct manager *m)
{
    (void)snprintf(m->listen, sizeof(m->listen), "%s", m->options.listen);
    (void)snprintf(m->advertise, sizeof(m->advertise), "%s", m->options.advertise);
}

/* Tells this host's agent how to reach this manager. An advertised name is left to the resolver:
 * the leader could not say at which IP other hosts find an agent that came over loopback. */
static void publish_address(const struct manager *m)
{
    char ip[MANAGER_ADDRESS_MAX], local[MANAGER_ADDRESS_MAX];
    struct err e = { 0 };

    local_manager_withdraw(m->run_dir); /* a killed process leaves it behind */
    if (!address_ip(m->advertise, ip))
        return;
    if (!address_is_own(ip))
        log_warn(
            "host.advertise",
            "address=%s reason=\"no interface of this host has it\" remedy=\"none behind NAT; "
            "if the address has changed, set advertise in managerd.conf and restart managerd\"",
            m->advertise);
    if (local_manager_publish(m->run_dir, m->advertise, address_local(m->listen, local), &e) < 0)
        log_warn("host.advertise", "error=\"%s\" next=\"the agent uses the advertised address\"",
                 e.message);
}

/* ---- listening ---- */

static struct tls_context *make_context(const struct manager *m, enum tls_peer_check check,
                                        struct err *e)
{
    struct tls_context_options o = { .check = check,
                                     .root_ca_pem = m->identity->root_ca_pem,
                                     .node_pem = m->identity->node_pem };

    return tls_context_new(&o, e);
}

static void on_refused(void *ctx, const char *address, const struct err *why)
{
    struct manager *m = ctx;

    m->host->refused_count++;
    if (manager_may_log(m, REFUSED_CONNECTION))
        log_warn("connection.refused", "from=%s error=\"%s\" refused=%lu", address, why->message,
                 (unsigned long)m->host->refused_count);
}

static int listen_cluster(struct manager *m, struct err *e)
{
    char host[MANAGER_ADDRESS_MAX];
    unsigned port = 0;
    int rc = address_split(m->listen, host, &port, e);

    if (rc < 0)
        return rc;
    /* Closes old connections, which would keep their TLS context. */
    peers_free(m);
    tls_context_free(TAKE_PTR(m->tls));
    m->tls = make_context(m, TLS_CHECK_CLUSTER, e);
    m->host->tls_enrol = m->tls != NULL ? make_context(m, TLS_CHECK_SERVER, e) : NULL;
    if (m->host->tls_enrol == NULL)
        return -ERR_INVALID;
    CLEANUP_FREE char *url = xasprintf("tls+tcp://%s:%u", host, port);
    CLEANUP_FREE char *enrol_url = xasprintf("tls+tcp://%s:%u", host, port + 1);
    struct rpc_listen_options o = {
        .url = url, .tls = m->tls, .handler = calls_on_request, .refused = on_refused, .ctx = m
    };
    struct rpc_listen_options enrol = { .url = enrol_url,
                                        .tls = m->host->tls_enrol,
                                        .message_bytes_max = 64 << 10,
                                        .slot_count = 256,
                                        .connection_count = RPC_STRANGERS_MAX,
                                        .handler = calls_on_enrol_request,
                                        .refused = on_refused,
                                        .ctx = m };

    m->cluster = rpc_listen(m->rpc, &o, e);
    m->enrol = m->cluster != NULL ? rpc_listen(m->rpc, &enrol, e) : NULL;
    return m->enrol != NULL ? 0 : -ERR_UNAVAILABLE;
}

struct rpc_client *host_client(struct manager *m, const char *address, struct err *e)
{
    if (m->tls == NULL && m->identity == NULL) { /* agentd may have stored one meanwhile */
        (void)err_set(e, ERR_UNAVAILABLE, "this host has no identity yet");
        return NULL;
    }
    if (m->tls == NULL)
        m->tls = make_context(m, TLS_CHECK_CLUSTER, e);
    return m->tls != NULL ? peers_client(m, address, e) : NULL;
}

/* ---- Raft ---- */

static bool in_config(const struct manager *m)
{
    return raft_config_find(raft_node_config(m->raft), raft_node_id(m->raft)) != NULL;
}

static bool is_voter(const struct manager *m)
{
    const struct raft_member *own =
        raft_config_find(raft_node_config(m->raft), raft_node_id(m->raft));

    return own != NULL && own->role == RAFT_VOTER;
}

static void on_leader(void *ctx, const struct raft_status *status)
{
    struct manager *m = ctx;

    if (status->state == RAFT_LEADER && status->established)
        leader_start(m, status->term);
    else if (status->state != RAFT_LEADER)
        leader_stop(m);
    log_info("raft.state", "state=%s term=%lu leader=%lx", raft_state_str(status->state),
             (unsigned long)status->term, (unsigned long)status->leader);
    calls_on_leader(m);
    swarm_on_leader(m);
}

static void remember_managers(struct manager *m, const struct raft_config *config)
{
    char *addresses[RAFT_MEMBERS_MAX];
    struct err e = { 0 };

    for (uint32_t i = 0; i < config->member_count; i++)
        addresses[i] = (char *)config->members[i].address;
    if (identity_save_managers(m->state_dir, addresses,
                               MIN(config->member_count, (uint32_t)IDENTITY_MANAGERS_MAX), &e) < 0)
        log_warn("identity.managers", "error=\"%s\" next=\"tried again at the next change\"",
                 e.message);
}

/* Sends agents the managers' new addresses when they changed: an agent that knows only former
 * managers is lost when those go. */
static void tell_agents(struct manager *m, const struct raft_config *config)
{
    uint64_t hash = 0;

    for (uint32_t i = 0; i < config->member_count; i++)
        hash = hash_str(config->members[i].address, hash);
    if (hash == m->host->managers_hash)
        return;
    m->host->managers_hash = hash;
    m->host->managers_changed_ms = loop_now_ms(m->loop);
    if (m->leading)
        dispatcher_managers_changed(m->dispatcher);
}

static void on_config(void *ctx, const struct raft_config *config)
{
    struct manager *m = ctx;

    if (m->raft == NULL)
        return; /* Raft is replaying its log; host_activate() reads the result */
    if (m->membership.phase == MEMBERSHIP_JOINING && in_config(m)) {
        (void)FAILPOINT("conf.joined");
        host_note(m, &(struct membership_event){ .type = MEMBERSHIP_EV_CONFIGURED });
        m->host->join_error[0] = '\0';
        log_info("host.joined", "raft_id=%lx", (unsigned long)raft_node_id(m->raft));
    }
    if (config->member_count > 0)
        remember_managers(m, config);
    if (is_voter(m))
        swarm_on_active(m);
    tell_agents(m, config);
}

static void on_removed(void *ctx)
{
    struct manager *m = ctx;

    log_info("host.removed", "reason=\"no longer a manager\"");
    host_note(m, &(struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
    host_follow_soon(m); /* acts on it outside of Raft's callback */
}

static void on_fatal(void *ctx, const struct err *e)
{
    manager_fatal(ctx, e);
}

static const struct raft_node_events raft_events = {
    .on_leader = on_leader, .on_config = on_config, .on_removed = on_removed, .on_fatal = on_fatal
};

static int start_raft(struct manager *m, enum raft_node_start start, struct err *e)
{
    struct raft_node_options o = {
        .loop = m->loop,
        .inbox = m->inbox,
        .directory = m->raft_dir,
        .start = start,
        .raft_id = (random_u64() >> 1) | 1,
        .cluster_id = m->identity->tls.cluster,
        .node_id = m->identity->tls.node,
        .address = m->advertise,
        .heartbeat_ms = m->options.heartbeat_ms,
        .election_ms = m->options.election_ms,
        .unlock_key = m->has_unlock_key && raft_node_exists(m->raft_dir) ? m->unlock_key : NULL,
        .fsm = &manager_fsm,
        .transport = &manager_transport,
        .events = &raft_events,
        .ctx = m,
    };

    m->raft = raft_node_new(&o, e);
    return m->raft != NULL ? 0 : -(int)e->code;
}

/* ---- joining ---- */

static void on_join_timer(void *ctx, uint64_t now_ms);

/* Explains why this host is still joining although the managers have added it. */
static void explain_silence(struct manager *m)
{
    struct raft_status status;

    raft_node_status(m->raft, &status);
    if (status.leader != RAFT_NONE)
        (void)snprintf(m->host->join_error, sizeof(m->host->join_error),
                       "the cluster's data has not arrived yet; managerd's log says if the disk is "
                       "full");
    else
        (void)snprintf(m->host->join_error, sizeof(m->host->join_error),
                       "the managers do not reach this node at %s: is that its address "
                       "(--advertise-addr), and is the port open?",
                       m->advertise);
}

static void on_join_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct manager *m = ctx;

    m->host->join_in_flight = false;
    if (rc == 0)
        peers_learn(m, &response->body); /* Raft's configuration tells when this host is a member */
    if (rc == -ERR_PERMISSION || rc == -ERR_NOT_FOUND)
        host_note(m, &(struct membership_event){
                         .type = MEMBERSHIP_EV_ANSWERED, .rc = rc, .address = "" });
    if (rc == -ERR_CANCELED || m->membership.phase != MEMBERSHIP_JOINING)
        return;
    if (rc == 0) {
        explain_silence(m);
    } else {
        (void)snprintf(m->host->join_error, sizeof(m->host->join_error), "joining the managers: %s",
                       err_message(e, rc));
        log_warn("host.join", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
    }
}

void host_ask_to_join(struct manager *m)
{
    Skep__RaftJoinRequest req = SKEP__RAFT_JOIN_REQUEST__INIT;
    const struct identity *id = m->identity;
    struct err e = { 0 };

    const char *address = identity_manager(id, m->host->join_next);
    if (address == NULL || m->host->join_in_flight)
        return;
    m->host->join_next++;
    struct rpc_client *client =
        strcmp(address, m->advertise) == 0 ? NULL : peers_client(m, address, &e);
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_RAFT_JOIN,
                             .body = &req.base,
                             .deadline_ms = JOIN_CALL_MS };

    if (client == NULL)
        return;
    struct raft_status status;
    bool has_data = m->membership.phase == MEMBERSHIP_ACTIVE;

    raft_node_status(m->raft, &status);
    req.address = m->advertise;
    req.member_id = has_data ? status.raft_id : 0;
    /* Version 0.1.0 adds any host that sends an id here, and must do so for a disk that moved. */
    req.raft_id = !has_data || status.fenced ? status.raft_id : 0;
    req.incarnation = raft_node_incarnation(m->raft);
    req.version = (char *)SKEP_VERSION;
    req.feature_level = LEVEL_NEWEST;
    req.certificate_issued_at = id->tls.issued_ns;
    m->host->join_in_flight = rpc_call_start(client, &r, on_join_answer, m, &e) == 0;
}

static void on_join_timer(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;

    if (m->membership.phase != MEMBERSHIP_JOINING)
        return;
    host_ask_to_join(m);
    loop_timer_set(m->loop, &m->host->join_timer, now_ms + JOIN_INTERVAL_MS, on_join_timer, m);
}

/* ---- becoming ---- */

int host_activate(struct manager *m, enum raft_node_start start, struct err *e)
{
    ASSERT(m->identity != NULL && m->raft == NULL);
    bool was_locked = m->membership.phase == MEMBERSHIP_LOCKED;
    struct membership_event started = { .type = MEMBERSHIP_EV_STARTED };
    const char *toward = m->identity->manager_count > 0 ? m->identity->managers[0] : "192.0.2.1";
    int rc = address_settle(m->listen, m->advertise, toward, e);

    if (rc == 0)
        rc = listen_cluster(m, e);
    if (rc == 0)
        rc = start_raft(m, start, e);
    if (rc == 0)
        rc = state_save_addresses(m->state_dir, m->listen, m->advertise, e);
    started.rc = rc;
    if (rc < 0) {
        host_deactivate(m);
        started.locked = rc == -ERR_PRECONDITION || was_locked;
        host_note(m, &started);
        return rc;
    }
    publish_address(m);
    started.member = in_config(m);
    host_note(m, &started);
    if (!started.member)
        on_join_timer(m, loop_now_ms(m->loop));
    else
        remember_managers(m, raft_node_config(m->raft));
    struct raft_status status;
    raft_node_status(m->raft, &status);
    on_leader(m, &status);
    log_info("host.active", "state=%s listen=%s advertise=%s node=%s",
             started.member ? "active" : "joining", m->listen, m->advertise,
             m->identity->tls.node.s);
    return 0;
}

/* Answers all waiting calls first: closing the listeners ends them. */
void host_deactivate(struct manager *m)
{
    loop_timer_cancel(m->loop, &m->host->join_timer);
    leader_stop(m);
    agent_calls_send_on_all(m);
    control_watches_drop(m);
    control_changes_drop(m);
    exchange_calls_drop(m);
    backup_calls_drop(m);
    ca_calls_drop(m);
    autolock_drop(m);
    raft_node_free(TAKE_PTR(m->raft));
    peers_free(m);
    if (m->cluster != NULL)
        local_manager_withdraw(m->run_dir);
    rpc_server_free(TAKE_PTR(m->cluster));
    rpc_server_free(TAKE_PTR(m->enrol));
    tls_context_free(TAKE_PTR(m->tls));
    tls_context_free(TAKE_PTR(m->host->tls_enrol));
    host_note(m, &(struct membership_event){ .type = MEMBERSHIP_EV_STOPPED });
    m->host->join_in_flight = false;
    m->host->cluster_version = m->host->unlock_version_checked = 0;
    m->leader->member_change_in_flight = m->leader->member_tx_in_flight = false;
    if (store_version(m->store) != 0) {
        store_free(m->store);
        m->store = store_new();
    }
}
