#include "agentd/session/membership.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/session/core/plain.h"
#include "agentd/session/core/remotes.h"
#include "common/identity/enrol.h"
#include "common/identity/expiry.h"
#include "common/identity/local_manager.h"
#include "common/log.h"

enum {
    POLL_MS = 1000,
    LEAVE_MS_MAX = 25 * 1000, /* wait for removals at exit; systemd allows 30 s */
};

struct membership {
    struct membership_options o;
    struct node_ids ids;
    struct identity *identity; /* NULL: none */
    struct tls_context *tls;
    uint64_t stamp;
    struct loop_timer timer, stop_timer;
    uint64_t refused_stamp; /* of the last identity whose certificate was not usable */
    struct expiry *expiry;
    struct enrol *enrol;
    uint32_t enrol_retries;
    uint64_t enrol_at_ms;
    bool leaving; /* the identity is gone: containers are being removed */
    bool stops;   /* the agent exits when they are removed */
};

static void poll_fired(void *ctx, uint64_t now_ms);

static int make_tls(struct membership *m, const struct identity *id, struct err *e)
{
    struct tls_context_options o = {
        .check = TLS_CHECK_CLUSTER,
        .root_ca_pem = id->root_ca_pem,
        .node_pem = id->node_pem,
    };

    if (m->tls != NULL)
        return tls_context_update(m->tls, &o, e);
    m->tls = tls_context_new(&o, e);
    return m->tls == NULL ? -ERR_INVALID : 0;
}

/* ---- joining and leaving ---- */

static void keep_identity(struct membership *m, struct identity *id)
{
    identity_free(m->identity);
    m->identity = id;
}

static void join(struct membership *m, struct identity *id)
{
    m->ids = (struct node_ids){ .node = id->tls.node, .cluster = id->tls.cluster, .member = true };
    keep_identity(m, id);
    log_info("identity", "node=%s cluster=%s managers=%zu", id->tls.node.s, id->tls.cluster.s,
             id->manager_count);
    m->o.on_join(m->o.ctx);
}

static void leave(struct membership *m)
{
    /* Connections use both until on_leave has closed them. */
    struct identity *id = TAKE_PTR(m->identity);
    struct tls_context *tls = TAKE_PTR(m->tls);

    log_info("identity.left", "node=%s cluster=%s next=remove_containers", m->ids.node.s,
             m->ids.cluster.s);
    m->leaving = true;
    m->ids.member = false;
    m->o.on_leave(m->o.ctx);
    identity_free(id);
    tls_context_free(tls);
}

void membership_finish_leave(struct membership *m)
{
    log_info("identity.gone", "node=%s", m->ids.node.s);
    m->leaving = false;
    if (m->stops)
        loop_stop(m->o.loop);
    m->ids = (struct node_ids){ .member = false };
    membership_reload(m);
}

/* ---- the identity in use ---- */

const struct node_ids *membership_ids(const struct membership *m)
{
    return &m->ids;
}

const struct identity *membership_identity(const struct membership *m)
{
    return m->identity;
}

void membership_reload(struct membership *m)
{
    m->stamp = 0;
}

struct tls_context *membership_tls(const struct membership *m)
{
    return m->tls;
}

struct rpc_client *membership_connect(struct membership *m, const char *address, struct err *e)
{
    const struct local_manager own = local_manager_read(m->o.run_dir);
    char url[REMOTES_ADDRESS_BYTES_MAX + 16];
    struct rpc_client_options o = { .url = url, .tls = m->tls, .server_role = TLS_ROLE_MANAGER };

    plain_format(url, sizeof(url), "tls+tcp://%s",
                 strcmp(address, own.advertised) == 0 ? own.local : address);
    return rpc_client_new(m->o.rpc, &o, e);
}

bool membership_save_managers(struct membership *m, Skep__ManagerAddress **managers, size_t count)
{
    char *addresses[IDENTITY_MANAGERS_MAX];
    struct identity *id = m->identity;
    struct err e = { 0 };
    size_t n = 0;
    bool same;

    for (size_t i = 0; i < count && n < IDENTITY_MANAGERS_MAX; i++)
        if (managers[i]->address[0] != '\0' &&
            strlen(managers[i]->address) <= IDENTITY_ADDRESS_CHARS_MAX)
            addresses[n++] = managers[i]->address;
    if (n == 0 || id == NULL)
        return false;
    same = n == id->manager_count;
    for (size_t i = 0; i < n && same; i++)
        same = strcmp(addresses[i], id->managers[i]) == 0;
    if (same)
        return false;
    log_info("managers", "count=%zu first=%s", n, addresses[0]);
    if (identity_save_managers(m->o.state_dir, addresses, n, &e) < 0)
        log_warn("managers", "error=\"%s\" next=keep_in_memory", e.message);
    for (size_t i = 0; i < id->manager_count; i++)
        free(id->managers[i]);
    for (size_t i = 0; i < n; i++)
        id->managers[i] = xstrdup(addresses[i]);
    id->manager_count = n;
    return true;
}

void membership_save_generation(struct membership *m, uint64_t generation)
{
    struct identity *id = m->identity;
    struct err e = { 0 };

    if (id == NULL || id->generation >= generation)
        return;
    if (identity_save_generation(m->o.state_dir, generation, &e) < 0)
        log_warn("session.generation", "error=\"%s\" next=keep_in_memory", e.message);
    id->generation = generation;
}

/* ---- enrolment ---- */

static void enrolled(void *ctx, int rc, const struct identity *id, const struct err *e)
{
    struct membership *m = ctx;

    if (rc == 0) {
        log_info("enrol.done", "node=%s", id->tls.node.s);
        m->enrol_at_ms = UINT64_MAX; /* once; what is on disk counts from now on */
    } else {
        log_warn("enrol.failed", "error=\"%s\" next=retry", err_message(e, rc));
        m->enrol_at_ms = loop_now_ms(m->o.loop) + enrol_retry_ms(m->enrol_retries++);
    }
    loop_timer_set(m->o.loop, &m->timer, loop_now_ms(m->o.loop), poll_fired, m);
}

static void enrol(struct membership *m, uint64_t now_ms)
{
    struct enrol_options o = {
        .state_dir = m->o.state_dir,
        .remotes = m->o.join,
        .remote_count = m->o.join_count,
        .token = m->o.token,
        .availability = m->o.availability,
    };
    struct err e = { 0 };

    if (m->o.join_count == 0 || m->o.token[0] == '\0' || now_ms < m->enrol_at_ms)
        return;
    enrol_cancel(m->enrol);
    m->enrol_at_ms = UINT64_MAX; /* until enrolled() plans another attempt */
    m->enrol = enrol_start(m->o.rpc, m->o.loop, &o, enrolled, m, &e);
    if (m->enrol == NULL)
        log_error("enrol.failed", "error=\"%s\" next=none", e.message);
}

/* ---- polling ---- */

static void load(struct membership *m)
{
    struct identity *id = NULL;
    struct err e = { 0 };
    int rc = identity_load(m->o.state_dir, &id, &e);
    bool same = rc == 0 && m->identity != NULL && id_equal(&id->tls.node, &m->identity->tls.node) &&
                id_equal(&id->tls.cluster, &m->identity->tls.cluster);

    if (rc < 0 && rc != -ERR_NOT_FOUND) {
        log_error("identity", "error=\"%s\" next=retry", e.message);
        return; /* being written, or damaged: never a reason to stop containers */
    }
    if (m->identity != NULL && !same) {
        identity_free(id);
        leave(m);
        return;
    }
    if (rc < 0)
        return;
    if (make_tls(m, id, &e) < 0) {
        if (m->refused_stamp != m->stamp)
            log_error("identity", "error=\"%s\" next=retry", e.message);
        identity_free(id);
        m->refused_stamp = m->stamp;
        m->stamp = 0;
        return;
    }
    m->enrol_at_ms = UINT64_MAX;
    enrol_cancel(TAKE_PTR(m->enrol)); /* managerd was faster */
    if (!same) {
        join(m, id);
        return;
    }
    log_info("identity.renewed", "node=%s role=%s", id->tls.node.s,
             id->tls.role == TLS_ROLE_MANAGER ? "manager" : "worker");
    keep_identity(m, id);
    m->o.on_renewed(m->o.ctx);
}

static void poll_fired(void *ctx, uint64_t now_ms)
{
    struct membership *m = ctx;
    uint64_t stamp = identity_stamp(m->o.state_dir);

    loop_timer_set(m->o.loop, &m->timer, now_ms + POLL_MS, poll_fired, m);
    bool gone = stamp == 0 && m->identity != NULL;

    if (!m->leaving && (stamp != m->stamp || gone)) {
        m->stamp = stamp;
        load(m);
    }
    bool outside = m->identity == NULL && !m->leaving && stamp == 0;

    if (outside)
        enrol(m, now_ms);
    m->o.on_poll(m->o.ctx, now_ms, outside);
}

static void stop_fired(void *ctx, uint64_t now_ms)
{
    struct membership *m = ctx;

    (void)now_ms;
    log_warn("agentd.stop", "error=\"containers of the swarm that was left do not end\" next=keep");
    loop_stop(m->o.loop);
}

void membership_stop_loop(struct membership *m)
{
    uint64_t now_ms = loop_now_ms(m->o.loop);

    poll_fired(m, now_ms); /* the host may have just left the swarm */
    if (!m->leaving || m->stops) {
        loop_stop(m->o.loop);
        return;
    }
    m->stops = true;
    loop_timer_set(m->o.loop, &m->stop_timer, now_ms + LEAVE_MS_MAX, stop_fired, m);
}

struct membership *membership_new(const struct membership_options *o)
{
    struct membership *m = xcalloc(1, sizeof(*m));

    m->o = *o;
    return m;
}

void membership_start(struct membership *m)
{
    const struct expiry_options o = { m->o.state_dir, m->o.run_dir, m->o.join, m->o.join_count };

    m->expiry = expiry_new(m->o.rpc, m->o.loop, &o);
    poll_fired(m, loop_now_ms(m->o.loop));
}

void membership_free(struct membership *m)
{
    if (m == NULL)
        return;
    loop_timer_cancel(m->o.loop, &m->timer);
    loop_timer_cancel(m->o.loop, &m->stop_timer);
    expiry_free(m->expiry);
    enrol_cancel(m->enrol);
    identity_free(m->identity);
    tls_context_free(m->tls);
    free(m);
}
