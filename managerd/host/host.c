/* Connects the membership core (managerd/membership) to the world: describes the host's state to
 * it, and carries out its effects. Once a second, and after events, a timer runs the core. It also
 * notices when agentd has written the identity directory, by its time stamp. */
#include "managerd/host/host.h"

#include <string.h>

#include "common/clock.h"
#include "common/identity/expiry.h"
#include "common/lock.h"
#include "common/log.h"
#include "common/tls/tls.h"
#include "managerd/ca/ca.h"
#include "managerd/host/recovery.h"
#include "managerd/host/state.h"

enum { HOST_INTERVAL_MS = 1000 };

static void on_host_timer(void *ctx, uint64_t now_ms);

/* ---- what is the case ---- */

static const struct raft_member *own_member(const struct manager *m)
{
    return raft_config_find(raft_node_config(m->raft), raft_node_id(m->raft));
}

static void view_raft(const struct manager *m, struct membership_view *v)
{
    const Skep__Node *own = store_node(m->store, m->identity->tls.node.s);
    const struct raft_member *member = own_member(m);
    struct raft_status status;

    raft_node_status(m->raft, &status);
    v->member = member != NULL;
    v->leader = status.leader != RAFT_NONE;
    v->leader_known = peers_leader_address(m)[0] != '\0';
    v->worker = own != NULL && own->role == SKEP__NODE_ROLE__ROLE_WORKER;
    v->worker_wished = own != NULL && own->spec->desired_role == SKEP__NODE_ROLE__ROLE_WORKER;
    v->fenced = status.fenced;
}

static struct membership_view view(const struct manager *m)
{
    bool worker = m->membership.certificate.role == MEMBERSHIP_WORKER;
    struct membership_view v = {
        .now_ms = loop_now_ms(m->loop),
        .wall_ns = clock_wall_ns(),
        .identity_changed =
            identity_stamp(m->state_dir) != m->host->identity_stamp && !swarm_enrolling(m),
        .busy = m->host->swarm != NULL,
        .agent = worker && lock_is_held(m->run_dir, "agentd"),
        .roots_wanted = certificate_of_other_root(m),
    };

    if (m->raft != NULL)
        view_raft(m, &v);
    return v;
}

bool host_is_let_go(const struct manager *m)
{
    struct membership_view v = { 0 };

    if (m->raft != NULL)
        view_raft(m, &v);
    return membership_let_go(&m->membership, &v);
}

static struct membership_certificate certificate_of(struct manager *m, const struct identity *id)
{
    if (id == NULL)
        return (struct membership_certificate){ 0 };
    return (struct membership_certificate){
        .role = id->tls.role == TLS_ROLE_MANAGER ? MEMBERSHIP_MANAGER : MEMBERSHIP_WORKER,
        .node = id->tls.node,
        .issued_ns = id->tls.issued_ns,
        .from_ns = id->not_before_ns - TLS_CLOCK_SKEW_NS,
        .until_ns = id->tls.not_after_ns,
        .renew_at_ns = ca_renew_at(id->not_before_ns, id->tls.not_after_ns, &m->prng),
    };
}

/* ---- what follows ---- */

static void update_contexts(struct manager *m)
{
    struct tls_context_options o = { .check = TLS_CHECK_CLUSTER,
                                     .root_ca_pem = m->identity->root_ca_pem,
                                     .node_pem = m->identity->node_pem };
    struct err e = { 0 };

    if (m->tls != NULL && tls_context_update(m->tls, &o, &e) < 0)
        log_error("identity.update", "error=\"%s\"", e.message);
    o.check = TLS_CHECK_SERVER;
    if (m->host->tls_enrol != NULL && tls_context_update(m->host->tls_enrol, &o, &e) < 0)
        log_error("identity.update", "error=\"%s\"", e.message);
}

static void use_identity(struct manager *m, struct identity *id)
{
    if (id != NULL && (m->identity == NULL || m->identity->tls.role != id->tls.role))
        log_info("identity.changed", "node=%s role=%d", id->tls.node.s, (int)id->tls.role);
    if (id == NULL || id->tls.role != TLS_ROLE_MANAGER)
        recovery_close(m);
    identity_free(m->identity);
    m->identity = id;
    m->host->identity_stamp = identity_stamp(m->state_dir);
    if (id != NULL)
        update_contexts(m);
}

/* Tells the operator how to go on when Raft's data lies here without an identity. */
static void look_for_orphan(const struct manager *m)
{
    struct err e = { 0 };

    if (m->identity == NULL && host_check_identity(m, &e) < 0)
        log_error("host.no_identity", "error=\"%s\"", e.message);
}

static void stop(struct manager *m, const struct membership_effects *fx)
{
    struct err e = { 0 };

    log_info("host.stopped", "reason=\"%s\" data=%s", fx->reason, fx->wipe ? "removed" : "kept");
    host_deactivate(m);
    if (fx->wipe && raft_node_wipe(m->raft_dir, &e) < 0)
        log_error("raft.wipe", "error=\"%s\" remedy=\"remove the directory\"", e.message);
}

static void start(struct manager *m, enum membership_start how)
{
    struct err e = { 0 };

    host_load_addresses(m); /* `managerd restore` may have written them */
    if (host_activate(m, how == MEMBERSHIP_EXISTING ? RAFT_NODE_EXISTING : RAFT_NODE_JOIN, &e) ==
            0 ||
        m->membership.phase == MEMBERSHIP_LOCKED)
        return;
    (void)snprintf(m->host->join_error, sizeof(m->host->join_error), "%s", e.message);
    log_error("host.activate", "error=\"%s\" next=\"tried again\"", e.message);
}

/* Carries out effects in order. id is the identity that was read, or NULL; owned. */
static void carry_out(struct manager *m, const struct membership_effects *fx, struct identity *id)
{
    if (fx->stop)
        stop(m, fx);
    if (fx->old_identity)
        log_error("host.old_identity",
                  "error=\"%s/identity is older than %s, and a worker's\" remedy=\"put the newer "
                  "one back, or ctl swarm leave --force\"",
                  m->state_dir, m->raft_dir);
    if (fx->other_identity)
        log_error("identity.refused",
                  "error=\"%s is another node's now\" next=\"going on as before\"", m->state_dir);
    if (fx->adopt)
        use_identity(m, id);
    else
        identity_free(id);
    if (fx->stop && fx->wipe)
        swarm_on_removed(m);
    if (fx->start != MEMBERSHIP_STAY)
        start(m, fx->start);
    if (fx->ask)
        host_ask_to_join(m);
    if (fx->renew)
        certificate_renew(m, fx->renew_from);
}

static void read_identity(struct manager *m)
{
    struct membership_effects fx;
    struct identity *id = NULL;
    struct err e = { 0 };
    uint64_t stamp = identity_stamp(m->state_dir);
    int rc = identity_load(m->state_dir, &id, &e);
    const struct membership_certificate c = certificate_of(m, id);
    struct membership_event ev = {
        .type = MEMBERSHIP_EV_READ, .view = view(m), .rc = rc, .certificate = &c
    };

    ev.view.data = raft_node_exists(m->raft_dir);
    ev.view.data_since_ns = raft_node_since_ns(m->raft_dir);
    if (rc == -ERR_NOT_FOUND && m->identity != NULL)
        log_warn("identity.gone", "error=\"%s\" next=\"taking no part\"", e.message);
    else if (rc < 0 && rc != -ERR_NOT_FOUND) /* the files are damaged or readable by others */
        log_error("identity.refused", "error=\"%s\" next=\"going on as before\"", e.message);
    m->host->identity_stamp = stamp;
    membership_step(&m->membership, &ev, &fx);
    carry_out(m, &fx, id);
    if (rc == -ERR_NOT_FOUND)
        look_for_orphan(m);
}

void host_note(struct manager *m, struct membership_event *ev)
{
    struct membership_effects none;

    ev->view.now_ms = loop_now_ms(m->loop);
    ev->view.wall_ns = clock_wall_ns();
    membership_step(&m->membership, ev, &none);
}

void host_set_identity(struct manager *m, struct identity *id)
{
    const struct membership_certificate c = certificate_of(m, id);

    use_identity(m, id);
    host_note(m, &(struct membership_event){ .type = MEMBERSHIP_EV_GIVEN, .certificate = &c });
}

void host_resume(struct manager *m)
{
    struct err e = { 0 };

    host_reset_addresses(m);
    host_load_addresses(m);
    if (m->raft == NULL && m->identity != NULL && !m->membership.expired &&
        host_activate(m, RAFT_NODE_EXISTING, &e) < 0)
        manager_fatal(m, &e);
}

int host_check_identity(const struct manager *m, struct err *e)
{
    if (m->raft != NULL)
        return 0;
    if (m->identity == NULL && raft_node_exists(m->raft_dir))
        return err_set(
            e, ERR_PRECONDITION,
            "%s holds data of a swarm, but its identity is gone: put it back, or 'ctl swarm "
            "leave --force' and join again; on the only manager 'ctl swarm init "
            "--force-new-cluster'",
            m->state_dir);
    if (m->identity != NULL && clock_wall_ns() + TLS_CLOCK_SKEW_NS < m->identity->not_before_ns)
        return err_set(e, ERR_PRECONDITION,
                       "this node's certificate is of a time to come. Is the clock right? Else run "
                       "'ctl swarm leave --force' and join again; on the only manager 'ctl swarm "
                       "init --force-new-cluster' renews it");
    if (m->identity == NULL || clock_wall_ns() < m->identity->tls.not_after_ns)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "this node's certificate has expired. Is the clock right? Else run 'ctl swarm "
                   "renew' on one manager");
}

/* Applies the cluster object's settings to this process: snapshots and removed nodes. */
static void follow_cluster(struct manager *m)
{
    const Skep__Cluster *cluster = store_cluster(m->store);

    if (cluster == NULL || m->tls == NULL || cluster->meta->version == m->host->cluster_version)
        return;
    if (m->raft != NULL) {
        raft_node_set_snapshot_entries(m->raft, cluster->spec->snapshot_interval);
        raft_node_set_old_snapshots(m->raft, cluster->spec->old_snapshots);
    }
    struct id *ids = xcalloc(cluster->n_removed_nodes, sizeof(*ids));

    for (size_t i = 0; i < cluster->n_removed_nodes; i++)
        ids[i] = id_from_str(cluster->removed_nodes[i]->node_id);
    tls_context_set_removed(m->tls, ids, (uint32_t)cluster->n_removed_nodes);
    free(ids);
    m->host->cluster_version = cluster->meta->version;
}

/* ---- time ---- */

static void on_host_timer(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;
    struct membership_effects fx;
    const struct membership_event ev = { .type = MEMBERSHIP_EV_TICK, .view = view(m) };

    loop_timer_set(m->loop, &m->host->host_timer, now_ms + HOST_INTERVAL_MS, on_host_timer, m);
    membership_step(&m->membership, &ev, &fx);
    carry_out(m, &fx, NULL);
    if (fx.read)
        read_identity(m);
    certificate_tell_roots(m);
    swarm_drop_unfinished(m);
    follow_cluster(m);
    autolock_follow(m);
    ticket_secrets_exchange(m, now_ms);
}

void host_follow_soon(struct manager *m)
{
    if (loop_timer_armed(&m->host->host_timer))
        loop_timer_set(m->loop, &m->host->host_timer, loop_now_ms(m->loop), on_host_timer, m);
}

void host_cluster_changed(struct manager *m)
{
    const Skep__Cluster *cluster = store_cluster(m->store);

    if (cluster != NULL && cluster->meta->version != m->host->cluster_version)
        host_follow_soon(m);
}

/* Removes the identity of an interrupted init that has no Raft data. With data,
 * swarm_drop_unfinished() decides once this host leads. */
static int drop_unfinished(const struct manager *m, struct err *e)
{
    int rc = 0;

    if (!state_has_init(m->state_dir))
        return 0;
    if (!raft_node_exists(m->raft_dir)) {
        log_warn("swarm.unfinished", "reason=\"an init was cut off\" next=\"starting over\"");
        rc = identity_remove(m->state_dir, e);
    }
    if (rc == 0)
        state_end_init(m->state_dir);
    return rc;
}

/* Starts as a manager. Takes over id. */
static int start_manager(struct manager *m, struct identity *id, struct err *e)
{
    host_set_identity(m, id);
    int rc =
        host_activate(m, raft_node_exists(m->raft_dir) ? RAFT_NODE_EXISTING : RAFT_NODE_JOIN, e);

    if (rc == 0)
        return 0;
    if (m->membership.phase == MEMBERSHIP_LOCKED) {
        log_warn("host.locked", "reason=\"%s\" remedy=\"ctl swarm unlock\"", e->message);
        return 0;
    }
    if (host_check_identity(m, e) == 0)
        return rc;
    /* the process goes on: the remedy needs its local socket */
    log_error("host.expired", "error=\"%s\"", e->message);
    return 0;
}

int host_start(struct manager *m, struct err *e)
{
    struct identity *id = NULL;
    int rc = drop_unfinished(m, e);

    if (rc == 0)
        rc = identity_load(m->state_dir, &id, e);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (id != NULL || raft_node_exists(m->raft_dir))
        host_load_addresses(m);
    if (id != NULL && id->tls.role == TLS_ROLE_MANAGER) {
        rc = start_manager(m, id, e);
        if (rc < 0)
            return rc;
    } else {
        identity_free(id);
        read_identity(m);
    }
    const struct expiry_options o = { m->state_dir, m->run_dir, m->options.join.managers,
                                      m->options.join.count };

    m->host->expiry = expiry_new(m->rpc, m->loop, &o);
    loop_timer_set(m->loop, &m->host->host_timer, loop_now_ms(m->loop) + HOST_INTERVAL_MS,
                   on_host_timer, m);
    return 0;
}

void host_stop(struct manager *m)
{
    loop_timer_cancel(m->loop, &m->host->host_timer);
    expiry_free(TAKE_PTR(m->host->expiry));
    recovery_close(m);
    host_deactivate(m);
    identity_free(TAKE_PTR(m->identity));
}
