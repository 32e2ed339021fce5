/* Connects the membership core (core/membership.h) to the world: describes the host's state to
 * it, and carries out its effects. Once a second, and after events, a timer runs the core. It also
 * notices when agentd has written the identity directory, by its time stamp. */
#include "managerd/host/host.h"

#include "common/clock.h"
#include "common/identity/expiry.h"
#include "common/linux/lock.h"
#include "common/log.h"
#include "common/random.h"
#include "common/tls/tls.h"
#include "managerd/host/core/ca/ca.h"
#include "managerd/host/expired.h"
#include "managerd/host/internal.h"
#include "managerd/host/local/state.h"

enum { HOST_INTERVAL_MS = 1000 };

static void on_host_timer(void *ctx, uint64_t now_ms);

/* ---- what is the case ---- */

static const struct raft_member *own_member(const struct host *host)
{
    return raft_config_find(raft_node_config(replica_raft(host->replica)),
                            raft_node_id(replica_raft(host->replica)));
}

static void view_raft(const struct host *host, struct membership_view *v)
{
    const Skep__Node *own = store_node(replica_store(host->replica), host->identity->tls.node.s);
    const struct raft_member *member = own_member(host);
    struct raft_status status;

    raft_node_status(replica_raft(host->replica), &status);
    v->member = member != NULL;
    v->leader = status.leader != RAFT_NONE;
    /* Raft names a silent leader for up to a further election timeout. */
    v->leader_known = replica_leader_address(host->replica)[0] != '\0' &&
                      raft_node_has_quorum(replica_raft(host->replica));
    v->worker = own != NULL && own->role == SKEP__NODE_ROLE__ROLE_WORKER;
    v->worker_wished = own != NULL && own->spec->desired_role == SKEP__NODE_ROLE__ROLE_WORKER;
    v->fenced = status.fenced;
}

static struct membership_view view(const struct host *host)
{
    bool worker = host->membership.certificate.role == MEMBERSHIP_WORKER;
    struct membership_view v = {
        .now_ms = loop_now_ms(host->loop),
        .wall_ns = clock_wall_ns(),
        .identity_changed =
            identity_stamp(host->state_dir) != host->identity_stamp && !swarm_enrolling(host),
        .busy = host->swarm != NULL,
        .agent = worker && lock_is_held(host->run_dir, "agentd"),
        .roots_wanted = certificate_of_other_root(host),
    };

    if (replica_raft(host->replica) != NULL)
        view_raft(host, &v);
    return v;
}

bool host_is_let_go(const struct host *host)
{
    struct membership_view v = { 0 };

    if (replica_raft(host->replica) != NULL)
        view_raft(host, &v);
    return membership_let_go(&host->membership, &v);
}

static struct membership_certificate certificate_of(struct host *host, const struct identity *id)
{
    if (id == NULL)
        return (struct membership_certificate){ 0 };
    return (struct membership_certificate){
        .role = id->tls.role == TLS_ROLE_MANAGER ? MEMBERSHIP_MANAGER : MEMBERSHIP_WORKER,
        .node = id->tls.node,
        .issued_ns = id->tls.issued_ns,
        .from_ns = id->not_before_ns - TLS_CLOCK_SKEW_NS,
        .until_ns = id->tls.not_after_ns,
        .renew_at_ns = ca_renew_at(id->not_before_ns, id->tls.not_after_ns, &host->prng),
    };
}

/* ---- what follows ---- */

static void update_contexts(struct host *host)
{
    struct tls_context_options o = { .check = TLS_CHECK_CLUSTER,
                                     .root_ca_pem = host->identity->root_ca_pem,
                                     .node_pem = host->identity->node_pem,
                                     .admit_users = true };
    struct err e = { 0 };

    if (peers_tls(host->peers) != NULL && tls_context_update(peers_tls(host->peers), &o, &e) < 0)
        log_error("identity.update", "error=\"%s\"", e.message);
    o.check = TLS_CHECK_SERVER;
    if (host->tls_enrol != NULL && tls_context_update(host->tls_enrol, &o, &e) < 0)
        log_error("identity.update", "error=\"%s\"", e.message);
}

static void use_identity(struct host *host, struct identity *id)
{
    if (id != NULL && (host->identity == NULL || host->identity->tls.role != id->tls.role))
        log_info("identity.changed", "node=%s role=%d", id->tls.node.s, (int)id->tls.role);
    if (id == NULL || id->tls.role != TLS_ROLE_MANAGER)
        recovery_close(host);
    identity_free(host->identity);
    host->identity = id;
    if (id != NULL)
        update_contexts(host);
}

/* Tells the operator how to go on when Raft's data lies here without an identity. */
static void look_for_orphan(const struct host *host)
{
    struct err e = { 0 };

    if (host->identity == NULL && host_check_identity(host, &e) < 0)
        log_error("host.no_identity", "error=\"%s\"", e.message);
}

static void stop(struct host *host, const struct membership_effects *fx)
{
    struct err e = { 0 };

    log_info("host.stopped", "reason=\"%s\" data=%s", fx->reason, fx->wipe ? "removed" : "kept");
    host_deactivate(host);
    if (fx->wipe && raft_node_wipe(host->raft_dir, &e) < 0)
        log_error("raft.wipe", "error=\"%s\" remedy=\"remove the directory\"", e.message);
}

static void start(struct host *host, enum membership_start how)
{
    struct err e = { 0 };

    host_load_addresses(host); /* `managerd restore` may have written them */
    if (host_activate(host, how == MEMBERSHIP_EXISTING ? RAFT_NODE_EXISTING : RAFT_NODE_JOIN, &e) ==
            0 ||
        host->membership.phase == MEMBERSHIP_LOCKED)
        return;
    (void)snprintf(host->join_error, sizeof(host->join_error), "%.*s", ERR_MESSAGE_BYTES_MAX - 1,
                   e.message);
    log_error("host.activate", "error=\"%s\" next=\"tried again\"", e.message);
}

/* Carries out effects in order. id is the identity that was read, or NULL; owned. */
static void carry_out(struct host *host, const struct membership_effects *fx, struct identity *id)
{
    if (fx->stop)
        stop(host, fx);
    if (fx->old_identity)
        log_error("host.old_identity",
                  "error=\"%s/identity is older than %s, and a worker's\" remedy=\"put the newer "
                  "one back, or ctl swarm leave --force\"",
                  host->state_dir, host->raft_dir);
    if (fx->other_identity)
        log_error("identity.refused",
                  "error=\"%s is another node's now\" next=\"going on as before\"",
                  host->state_dir);
    if (fx->adopt)
        use_identity(host, id);
    else
        identity_free(id);
    if (fx->stop && fx->wipe)
        swarm_on_removed(host);
    if (fx->start != MEMBERSHIP_STAY)
        start(host, fx->start);
    if (fx->ask)
        host_ask_to_join(host);
    if (fx->renew)
        certificate_renew(host, fx->renew_from);
}

static void read_identity(struct host *host)
{
    struct membership_effects fx;
    struct identity *id = NULL;
    struct err e = { 0 };
    uint64_t stamp = identity_stamp(host->state_dir);
    int rc = identity_load(host->state_dir, &id, &e);
    const struct membership_certificate c = certificate_of(host, id);
    struct membership_event ev = {
        .type = MEMBERSHIP_EV_READ, .view = view(host), .rc = rc, .certificate = &c
    };

    ev.view.data = raft_node_exists(host->raft_dir);
    ev.view.data_since_ns = raft_node_since_ns(host->raft_dir);
    if (rc == -ERR_NOT_FOUND && host->identity != NULL)
        log_warn("identity.gone", "error=\"%s\" next=\"taking no part\"", e.message);
    else if (rc < 0 && rc != -ERR_NOT_FOUND) /* the files are damaged or readable by others */
        log_error("identity.refused", "error=\"%s\" next=\"going on as before\"", e.message);
    host->identity_stamp = stamp;
    membership_step(&host->membership, &ev, &fx);
    carry_out(host, &fx, id);
    if (rc == -ERR_NOT_FOUND)
        look_for_orphan(host);
}

void host_note(struct host *host, struct membership_event *ev)
{
    struct membership_effects none;

    ev->view.now_ms = loop_now_ms(host->loop);
    ev->view.wall_ns = clock_wall_ns();
    membership_step(&host->membership, ev, &none);
}

void host_set_identity(struct host *host, struct identity *id)
{
    const struct membership_certificate c = certificate_of(host, id);

    host->identity_stamp = id != NULL ? id->stamp : identity_stamp(host->state_dir);
    use_identity(host, id);
    host_note(host, &(struct membership_event){ .type = MEMBERSHIP_EV_GIVEN, .certificate = &c });
}

void host_resume(struct host *host)
{
    struct err e = { 0 };

    host_reset_addresses(host);
    host_load_addresses(host);
    if (replica_raft(host->replica) == NULL && host->identity != NULL &&
        !host->membership.expired && host_activate(host, RAFT_NODE_EXISTING, &e) < 0)
        host->events->on_fatal(host->ctx, &e);
}

int host_check_identity(const struct host *host, struct err *e)
{
    if (replica_raft(host->replica) != NULL)
        return 0;
    if (host->identity == NULL && raft_node_exists(host->raft_dir))
        return err_set(
            e, ERR_PRECONDITION,
            "%s holds data of a swarm, but its identity is gone: put it back, or 'ctl swarm "
            "leave --force' and join again; on the only manager 'ctl swarm init "
            "--force-new-cluster'",
            host->state_dir);
    if (host->identity != NULL &&
        clock_wall_ns() + TLS_CLOCK_SKEW_NS < host->identity->not_before_ns)
        return err_set(e, ERR_PRECONDITION,
                       "this node's certificate is of a time to come. Is the clock right? Else run "
                       "'ctl swarm leave --force' and join again; on the only manager 'ctl swarm "
                       "init --force-new-cluster' renews it");
    if (host->identity == NULL || clock_wall_ns() < host->identity->tls.not_after_ns)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "this node's certificate has expired. Is the clock right? Else run 'ctl swarm "
                   "renew' on one manager");
}

/* Applies the cluster object's settings to this process: snapshots and removed nodes. */
static void follow_cluster(struct host *host)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(host->replica));

    if (cluster == NULL || peers_tls(host->peers) == NULL ||
        cluster->meta->version == host->cluster_version)
        return;
    if (replica_raft(host->replica) != NULL) {
        raft_node_set_snapshot_entries(replica_raft(host->replica),
                                       cluster->spec->snapshot_interval);
        raft_node_set_old_snapshots(replica_raft(host->replica), cluster->spec->old_snapshots);
    }
    struct id *ids = xcalloc(cluster->n_removed_nodes, sizeof(*ids));

    for (size_t i = 0; i < cluster->n_removed_nodes; i++)
        ids[i] = id_from_str(cluster->removed_nodes[i]->node_id);
    tls_context_set_removed(peers_tls(host->peers), ids, (uint32_t)cluster->n_removed_nodes);
    free(ids);
    host->cluster_version = cluster->meta->version;
}

/* ---- time ---- */

static void on_host_timer(void *ctx, uint64_t now_ms)
{
    struct host *host = ctx;
    struct membership_effects fx;
    const struct membership_event ev = { .type = MEMBERSHIP_EV_TICK, .view = view(host) };

    loop_timer_set(host->loop, &host->host_timer, now_ms + HOST_INTERVAL_MS, on_host_timer, host);
    membership_step(&host->membership, &ev, &fx);
    carry_out(host, &fx, NULL);
    if (fx.read)
        read_identity(host);
    certificate_tell_roots(host);
    swarm_drop_unfinished(host);
    follow_cluster(host);
    autolock_follow(host);
    peers_exchange_tickets(host->peers, now_ms);
}

void host_follow_soon(struct host *host)
{
    if (loop_timer_armed(&host->host_timer))
        loop_timer_set(host->loop, &host->host_timer, loop_now_ms(host->loop), on_host_timer, host);
}

void host_cluster_changed(struct host *host)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(host->replica));

    if (cluster != NULL && cluster->meta->version != host->cluster_version)
        host_follow_soon(host);
}

/* Removes the identity of an interrupted init that has no Raft data. With data,
 * swarm_drop_unfinished() decides once this host leads. */
static int drop_unfinished(const struct host *host, struct err *e)
{
    int rc = 0;

    if (!state_has_init(host->state_dir))
        return 0;
    if (!raft_node_exists(host->raft_dir)) {
        log_warn("swarm.unfinished", "reason=\"an init was cut off\" next=\"starting over\"");
        rc = identity_remove(host->state_dir, e);
    }
    if (rc == 0)
        state_end_init(host->state_dir);
    return rc;
}

/* Starts as a manager. Takes over id. */
static int start_manager(struct host *host, struct identity *id, struct err *e)
{
    host_set_identity(host, id);
    int rc = host_activate(
        host, raft_node_exists(host->raft_dir) ? RAFT_NODE_EXISTING : RAFT_NODE_JOIN, e);

    if (rc == 0)
        return 0;
    if (host->membership.phase == MEMBERSHIP_LOCKED) {
        log_warn("host.locked", "reason=\"%s\" remedy=\"ctl swarm unlock\"", e->message);
        return 0;
    }
    if (host_check_identity(host, e) == 0)
        return rc;
    /* the process goes on: the remedy needs its local socket */
    log_error("host.expired", "error=\"%s\"", e->message);
    return 0;
}

int host_start(struct host *host, struct err *e)
{
    struct identity *id = NULL;
    int rc = drop_unfinished(host, e);

    if (rc == 0)
        rc = identity_load(host->state_dir, &id, e);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (id != NULL || raft_node_exists(host->raft_dir))
        host_load_addresses(host);
    if (id != NULL && id->tls.role == TLS_ROLE_MANAGER) {
        rc = start_manager(host, id, e);
        if (rc < 0)
            return rc;
    } else {
        identity_free(id);
        read_identity(host);
    }
    const struct expiry_options o = { host->state_dir, host->run_dir, host->options.join.managers,
                                      host->options.join.count };

    host->expiry = expiry_new(host->rpc, host->loop, &o);
    loop_timer_set(host->loop, &host->host_timer, loop_now_ms(host->loop) + HOST_INTERVAL_MS,
                   on_host_timer, host);
    return 0;
}

void host_stop(struct host *host)
{
    loop_timer_cancel(host->loop, &host->unattended_timer);
    swarm_free(host);
    loop_timer_cancel(host->loop, &host->host_timer);
    expiry_free(TAKE_PTR(host->expiry));
    recovery_close(host);
    host_deactivate(host);
    identity_free(TAKE_PTR(host->identity));
}

void host_on_peer_refusal(struct host *host, int rc, const char *address)
{
    host_note(host, &(struct membership_event){
                        .type = MEMBERSHIP_EV_ANSWERED, .rc = rc, .address = address });
}

struct host *host_new(const struct host_setup *setup)
{
    struct host *host = xcalloc(1, sizeof(*host));

    host->options = *setup->options;
    host->state_dir = setup->options->state_dir;
    host->run_dir = setup->options->run_dir;
    host->raft_dir = xasprintf("%s/raft", host->state_dir);
    host->ca = ca_policy_new();
    host->loop = setup->loop;
    host->inbox = setup->inbox;
    host->rpc = setup->rpc;
    host->replica = setup->replica;
    host->peers = setup->peers;
    host->events = setup->events;
    host->ctx = setup->ctx;
    prng_init(&host->prng, random_u64());
    host_reset_addresses(host);
    replica_set_address(host->replica, host->advertise);
    return host;
}

void host_free(struct host *host)
{
    if (host == NULL)
        return;
    ca_policy_free(host->ca);
    free(host->raft_dir);
    free(host);
}

struct ca_policy *host_ca(const struct host *host)
{
    return host->ca;
}

const struct membership *host_membership(const struct host *host)
{
    return &host->membership;
}

const struct identity *host_identity(const struct host *host)
{
    return host->identity;
}

const char *host_join_error(const struct host *host)
{
    return host->join_error;
}
