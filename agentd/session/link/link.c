/* Makes the calls that the session machine (session/core/session.h) asks for and reports their
 * results to it. The session has one connection, and so has each manager that is being tried. A
 * call's context carries the connection's number, so that an answer which comes after a drop
 * changes nothing. */
#include "agentd/session/link/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/hash.h"
#include "common/identity/enrol.h"
#include "common/identity/join_flags.h"
#include "common/log.h"
#include "common/message.h"
#include "common/model/legacy_text.h"
#include "common/random.h"
#include "common/rpc/rpc_client.h"

struct link_call {
    struct link *l;
    uint64_t epoch; /* number of the call's connection */
    enum session_call kind;
    size_t try;             /* OPEN: index into link.tries */
    bool probe;             /* OPEN: a heartbeat was sent instead */
    uint64_t described_seq; /* sequence number of the description sent; 0 = none */
};

static void link_step(struct link *l, const struct session_event *event);
static void link_step_type(struct link *l, enum session_event_type type);

static struct connection *connection_of(struct link *l, const struct link_call *call)
{
    return call->kind == SESSION_CALL_OPEN ? &l->tries[call->try] : &l->connection;
}

/* ---- answers ---- */

static const ProtobufCMessageDescriptor *answer_type(enum session_call kind)
{
    static const ProtobufCMessageDescriptor *const types[] = {
        [SESSION_CALL_OPEN] = &skep__session_response__descriptor,
        [SESSION_CALL_BEAT] = &skep__heartbeat_response__descriptor,
        [SESSION_CALL_ASSIGNMENTS] = &skep__assignments_response__descriptor,
        [SESSION_CALL_REPORT] = &skep__task_status_response__descriptor,
        [SESSION_CALL_LOGS] = &skep__log_subscriptions_response__descriptor,
        [SESSION_CALL_NETWORKS] = &skep__networks_response__descriptor,
    };

    ASSERT((size_t)kind < ARRAY_LEN(types));
    return types[kind];
}

/* Returns whether a manager has answered that this node was removed. Only a response counts, which
 * came over mutual TLS from a manager of this cluster; a failed handshake proves nothing. Neither
 * does "no such node", which a stale leader or a restored cluster says of nodes that joined
 * later. */
static bool says_removed(const struct link *l, int rc, const Skep__Response *response)
{
    if (response == NULL || (rc != -ERR_PERMISSION && rc != -ERR_UNAUTHENTICATED))
        return false;
    return response->reason == REASON(NODE_REMOVED) ||
           legacy_says_removed(response->message, l->ag->ids->node.s);
}

static void tell_failure(struct link *l, const struct link_call *call,
                         const struct session_event *ev, const struct err *e)
{
    static const char *const names[] = { "session", "heartbeat", "assignments",
                                         "report",  "logs",      "networks" };
    const struct session *s = &l->session;
    enum session_call kind = call->kind;
    int rc = ev->rc;

    if (kind == SESSION_CALL_REPORT) {
        task_table_report_done(&l->ag->table, false);
        link_step_type(l, SESSION_EV_REPORTS);
    }
    /* The leader refuses the ends of tasks until it has a description of the engine. */
    bool too_early = description_get(l->ag->description)->engine == NULL || !link_is_described(l);
    bool expected = kind == SESSION_CALL_LOGS || rc == -ERR_CANCELED || ev->removed || s->removed ||
                    (kind == SESSION_CALL_NETWORKS && rc == -ERR_UNSUPPORTED) ||
                    (kind == SESSION_CALL_REPORT && rc == -ERR_BUSY && too_early) ||
                    (call->probe && rc == -ERR_STALE) ||
                    (rc == -ERR_NOT_LEADER && s->backoff_ms == 0); /* a normal redirect */

    if (expected)
        log_debug("session.call", "call=%s error=\"%s\"", names[kind], err_message(e, rc));
    else
        log_warn(
            "session.call", "call=%s manager=%s error=\"%s\" next=retry%s", names[kind],
            kind == SESSION_CALL_OPEN ? s->tries[call->try].address : s->address,
            err_message(e, rc),
            rc == -ERR_UNAUTHENTICATED
                ? " remedy=\"is the clock right? If this node was removed, or its disk is from "
                  "before a rotation of the root CA, let it leave and join again\""
                : "");
}

static void call_done(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct link_call call = *(struct link_call *)ctx;
    struct link *l = call.l;
    struct session_event ev = { .type = SESSION_EV_DONE,
                                .now_ms = loop_now_ms(l->ag->loop),
                                .call = call.kind,
                                .try = call.try,
                                .session_id = "" };
    struct connection *c = connection_of(l, &call);
    ProtobufCMessage *m = NULL;
    struct err why = { 0 };

    free(ctx);
    if (call.epoch != c->epoch)
        return;
    if (e != NULL)
        why = *e;
    /* Only the connection of our former certificate ended: the session goes on over the new one. */
    if (rc == -ERR_UNAVAILABLE && response == NULL && rpc_client_connected(c->client))
        rc = -ERR_CANCELED;
    if (rc == 0 && !call.probe)
        rc = rpc_decode(&response->body, answer_type(call.kind), &m, &why);
    ev.rc = rc;
    ev.removed = says_removed(l, rc, response);
    ev.leader_address = response == NULL ? "" : response->leader_address;
    if (rc < 0)
        tell_failure(l, &call, &ev, &why);
    else if (!call.probe)
        answers_take(l, m, &ev);
    if (call.epoch == c->epoch) {
        if (rc == 0 && call.described_seq != 0)
            c->described_seq = call.described_seq;
        link_step(l, &ev);
        if (rc == 0 && call.kind == SESSION_CALL_BEAT && call.described_seq != 0)
            link_report(l); /* reports may have waited for this description */
        if (rc == 0 && call.kind == SESSION_CALL_OPEN && !link_is_described(l))
            link_describe(l); /* it changed while the session was opened, and reports wait for it */
    }
    message_free(m);
}

/* ---- requests ---- */

static int call_like(const struct link_call *like, Skep__Method method,
                     const ProtobufCMessage *body)
{
    struct link_call *call = xmemdup(like, sizeof(*like));
    const struct connection *c = connection_of(like->l, like);
    struct rpc_request r = { .method = method,
                             .body = body,
                             .deadline_ms = session_deadline_ms(&like->l->session, like->kind) };
    int rc;

    call->epoch = c->epoch;
    rc =
        c->client == NULL ? -ERR_UNAVAILABLE : rpc_call_start(c->client, &r, call_done, call, NULL);
    if (rc < 0)
        free(call);
    return rc;
}

static int call_start(struct link *l, enum session_call kind, Skep__Method method,
                      const ProtobufCMessage *body)
{
    const struct link_call like = { .l = l, .kind = kind };

    return call_like(&like, method, body);
}

static int send_beat_like(struct link_call like)
{
    struct link *l = like.l;
    Skep__HeartbeatRequest m = SKEP__HEARTBEAT_REQUEST__INIT;
    Skep__CertificateRoots roots = SKEP__CERTIFICATE_ROOTS__INIT;
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;
    CLEANUP_ARENA struct arena a = { 0 };
    const struct identity *id = membership_identity(l->ag->membership);

    m.session_id = l->session.id;
    PARTS_EACH(l->ag, fill_heartbeat, &a, &health);
    health.usage = host_usage_get(&l->usage, "/proc", loop_now_ms(l->ag->loop));
    m.health = &health;
    if (id != NULL) {
        m.certificate_role = (uint32_t)id->tls.role;
        roots.signer = (char *)id->roots.signer;
        roots.trusted = (char *)id->roots.trusted;
        m.certificate_roots = &roots;
    }
    if (!like.probe && !link_is_described(l)) {
        m.description = (Skep__NodeDescription *)description_get(l->ag->description);
        like.described_seq = description_seq(l->ag->description);
    }
    return call_like(&like, SKEP__METHOD__METHOD_HEARTBEAT, &m.base);
}

static int send_beat(struct link *l)
{
    return send_beat_like((struct link_call){ .l = l, .kind = SESSION_CALL_BEAT });
}

static int send_open(struct link *l, size_t try)
{
    struct link_call like = {
        .l = l, .kind = SESSION_CALL_OPEN, .try = try, .probe = l->session.tries[try].probing
    };
    Skep__SessionRequest m = SKEP__SESSION_REQUEST__INIT;

    if (like.probe)
        return send_beat_like(like);
    like.described_seq = description_seq(l->ag->description);
    m.description = (Skep__NodeDescription *)description_get(l->ag->description);
    m.boot_id = l->boot_id;
    m.fingerprint = l->fingerprint;
    m.booted = l->booted;
    m.generation = l->session.generation;
    return call_like(&like, SKEP__METHOD__METHOD_SESSION, &m.base);
}

static int send_assignments(struct link *l)
{
    Skep__AssignmentsRequest m = SKEP__ASSIGNMENTS_REQUEST__INIT;

    m.session_id = l->session.id;
    m.since = l->session.assignments_token;
    m.wait_ms = SESSION_WAIT_MS;
    m.knows_as_before = true;
    if (m.since == 0)
        task_table_expect_complete(&l->ag->table);
    return call_start(l, SESSION_CALL_ASSIGNMENTS, SKEP__METHOD__METHOD_ASSIGNMENTS, &m.base);
}

static int send_report(struct link *l)
{
    Skep__TaskStatusRequest m = SKEP__TASK_STATUS_REQUEST__INIT;
    struct arena a = { 0 };
    int rc = 0;

    m.session_id = l->session.id;
    /* A report must not overtake the description, by which the leader places the replacements. */
    if (link_is_described(l) && task_table_report(&l->ag->table, &a, &m) > 0)
        rc = call_start(l, SESSION_CALL_REPORT, SKEP__METHOD__METHOD_TASK_STATUS, &m.base);
    else
        rc = -ERR_CANCELED; /* nothing to say: ends without a call */
    arena_deinit(&a);
    if (rc < 0)
        task_table_report_done(&l->ag->table, false);
    return rc;
}

static int send_logs(struct link *l)
{
    Skep__LogSubscriptionsRequest m = SKEP__LOG_SUBSCRIPTIONS_REQUEST__INIT;

    m.session_id = l->session.id;
    m.since = l->session.logs_token;
    m.wait_ms = SESSION_WAIT_MS;
    return call_start(l, SESSION_CALL_LOGS, SKEP__METHOD__METHOD_LOG_SUBSCRIPTIONS, &m.base);
}

static int send_networks(struct link *l)
{
    Skep__NetworksRequest m = SKEP__NETWORKS_REQUEST__INIT;

    m.session_id = l->session.id;
    m.since = l->session.networks_token;
    m.wait_ms = SESSION_WAIT_MS;
    if (m.since == 0)
        PARTS_EACH(l->ag, on_networks_reset, &m);
    return call_start(l, SESSION_CALL_NETWORKS, SKEP__METHOD__METHOD_NETWORKS, &m.base);
}

static int send_call(struct link *l, enum session_call kind)
{
    static int (*const senders[])(struct link *) = {
        [SESSION_CALL_BEAT] = send_beat,         [SESSION_CALL_ASSIGNMENTS] = send_assignments,
        [SESSION_CALL_REPORT] = send_report,     [SESSION_CALL_LOGS] = send_logs,
        [SESSION_CALL_NETWORKS] = send_networks,
    };

    ASSERT((size_t)kind < ARRAY_LEN(senders) && senders[kind] != NULL);
    return senders[kind](l);
}

/* ---- connections ---- */

static void connection_close(struct connection *c)
{
    struct rpc_client *client = c->client;

    *c = (struct connection){ .client = NULL }; /* first, so that the cancelled calls are ignored */
    if (client != NULL)
        rpc_client_free(client);
}

/* Ends the session: fails the report in flight, tells the parts and closes the connection. */
static void disconnect(struct link *l)
{
    task_table_report_done(&l->ag->table, false);
    PARTS_EACH(l->ag, on_disconnect);
    connection_close(&l->connection);
}

static void connect_to(struct link *l, struct connection *c, const char *address)
{
    struct err e = { 0 };

    connection_close(c);
    c->epoch = ++l->epoch;
    c->client = membership_connect(l->ag->membership, address, &e);
    if (c->client == NULL)
        log_warn("session.connect", "manager=%s error=\"%s\" next=retry", address, e.message);
    else
        rpc_client_set_patience(c->client, SESSION_PATIENCE_MS);
}

/* ---- driving the machine ---- */

static void link_timer_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    link_step_type(ctx, SESSION_EV_TIMER);
}

static void call_failed_at_once(struct link *l, enum session_call kind, size_t try, int rc)
{
    struct session_event ev = { .type = SESSION_EV_DONE,
                                .now_ms = loop_now_ms(l->ag->loop),
                                .call = kind,
                                .try = try,
                                .rc = rc == -ERR_CANCELED ? 0 : rc,
                                .session_id = "",
                                .leader_address = "" };

    link_step(l, &ev);
}

static void act_on_try(struct link *l, size_t i, enum session_act act)
{
    struct connection *c = &l->tries[i];

    if (act == SESSION_CLOSE)
        connection_close(c);
    if (act == SESSION_CONNECT)
        connect_to(l, c, l->session.tries[i].address);
    if (act == SESSION_ADOPT) {
        l->connection = *c;
        *c = (struct connection){ .client = NULL };
    }
}

/* Starts the calls that the machine asked for. A call that fails at once steps the machine again,
 * which may close connections; calls that were due on those are skipped. */
static void start_calls(struct link *l, const struct session_effects *fx)
{
    uint64_t epoch = l->connection.epoch, tries[SESSION_TRIES_MAX];

    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        tries[i] = l->tries[i].epoch;
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        bool ask = fx->tries[i] == SESSION_CONNECT || fx->tries[i] == SESSION_ASK;
        int rc = ask && tries[i] == l->tries[i].epoch ? send_open(l, i) : 0;

        if (rc < 0)
            call_failed_at_once(l, SESSION_CALL_OPEN, i, rc);
    }
    for (size_t i = 0; i < SESSION_CALL_COUNT; i++) {
        int rc =
            fx->start[i] && epoch == l->connection.epoch ? send_call(l, (enum session_call)i) : 0;

        if (rc < 0)
            call_failed_at_once(l, (enum session_call)i, 0, rc);
    }
}

static void link_step(struct link *l, const struct session_event *event)
{
    struct session_event ev = *event;
    struct session_effects fx;

    ev.prng = &l->prng;
    session_step(&l->session, &ev, &fx);
    if (fx.drop)
        disconnect(l);
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        act_on_try(l, i, fx.tries[i]);
    if (fx.timer_at_ms == 0)
        loop_timer_cancel(l->ag->loop, &l->timer);
    else
        loop_timer_set(l->ag->loop, &l->timer, fx.timer_at_ms, link_timer_fired, l);
    start_calls(l, &fx);
    if (!fx.removed)
        return;
    log_warn("node.removed",
             "node=%s error=\"this node was removed from the cluster\" next=stop_tasks "
             "remedy=\"run 'ctl swarm leave --force' here, then join again\"",
             l->ag->ids->node.s);
    PARTS_EACH_BACKWARDS(l->ag, on_removed);
}

static void link_step_type(struct link *l, enum session_event_type type)
{
    struct session_event ev = { .type = type, .now_ms = loop_now_ms(l->ag->loop) };

    link_step(l, &ev);
}

void link_set_managers(struct link *l)
{
    const struct identity *id = membership_identity(l->ag->membership);
    struct enrol_remote given[JOIN_MANAGERS_MAX];
    const char *others[1 + JOIN_MANAGERS_MAX + IDENTITY_MANAGERS_MAX];
    struct session_event ev = { .type = SESSION_EV_MANAGERS,
                                .now_ms = loop_now_ms(l->ag->loop),
                                .addresses = (const char *const *)id->managers,
                                .address_count = id->manager_count,
                                .former = others,
                                .generation = id->generation };

    /* Managers that have moved are not where the cluster named them last, but may be found here. */
    if (l->own_manager.advertised[0] != '\0')
        others[ev.former_count++] = l->own_manager.advertised;
    for (size_t i = 0; i < MIN(l->ag->o.join_count, (size_t)JOIN_MANAGERS_MAX); i++) {
        if (enrol_parse_remote(l->ag->o.join[i], &given[i], NULL) == 0)
            others[ev.former_count++] = given[i].address;
    }
    for (size_t i = 0; i < id->former_count; i++)
        others[ev.former_count++] = id->former[i];
    if (ev.address_count == 0) {
        ev.addresses = others;
        ev.address_count = ev.former_count;
    }
    link_step(l, &ev);
}

static void follow_own_manager(struct link *l)
{
    const struct local_manager own = local_manager_read(l->ag->o.run_dir);

    if (strcmp(own.advertised, l->own_manager.advertised) == 0)
        return;
    l->own_manager = own;
    if (l->ag->ids->member)
        link_set_managers(l);
}

int link_call(struct link *l, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
              struct err *e)
{
    if (!l->started)
        return err_set(e, ERR_PRECONDITION, "this host is in no swarm");
    if (l->session.removed)
        return err_set(e, ERR_PRECONDITION,
                       "this node was removed from the cluster; run 'ctl swarm leave --force' "
                       "here, then join again");
    if (l->connection.client == NULL || l->session.phase != SESSION_LIVE)
        return err_set(e, ERR_UNAVAILABLE,
                       "no session with a manager; 'ctl status' on a manager tells whether the "
                       "cluster has a leader and hears this node");
    return rpc_call_start(l->connection.client, r, done, ctx, e);
}

void link_report(struct link *l)
{
    link_step_type(l, SESSION_EV_REPORTS);
}

void link_describe(struct link *l)
{
    link_step_type(l, SESSION_EV_DESCRIBE);
}

void link_confirm_networks(struct link *l)
{
    link_step_type(l, SESSION_EV_APPLIED);
}

/* ---- state ---- */

bool link_is_live(const struct link *l)
{
    return session_has_leader(&l->session, loop_now_ms(l->ag->loop));
}

bool link_is_described(const struct link *l)
{
    return l->connection.described_seq == description_seq(l->ag->description);
}

bool link_is_removed(const struct link *l)
{
    return l->session.removed;
}

bool link_host_booted(const struct link *l)
{
    return l->booted;
}

const char *link_address(const struct link *l)
{
    return l->session.address;
}

const struct identity *link_identity(const struct link *l)
{
    return membership_identity(l->ag->membership);
}

uint64_t link_epoch(const struct link *l)
{
    return l->connection.epoch;
}

char *link_session_id(struct link *l)
{
    return l->session.id;
}

/* ---- life ---- */

static char *untold_path(const struct link *l)
{
    return xasprintf("%s/agent-boot-untold", l->ag->o.run_dir);
}

void link_boot_told(struct link *l)
{
    CLEANUP_FREE char *untold = untold_path(l);

    l->booted = false;
    (void)unlink(untold);
}

/* Loads the random id of this boot of the host, which tells a restarted agent from a clone of its
 * disk: it is kept below the run directory, which a reboot empties. */
static void load_boot_id(struct link *l)
{
    CLEANUP_FREE char *path = xasprintf("%s/agent-boot-id", l->ag->o.run_dir);
    CLEANUP_FREE char *untold = untold_path(l);
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    ssize_t n = fd < 0 ? 0 : read(fd, l->boot_id, sizeof(l->boot_id) - 1);

    l->boot_id[n > 0 ? n : 0] = '\0';
    l->booted = !id_valid(l->boot_id) || access(untold, F_OK) == 0;
    if (id_valid(l->boot_id))
        return;
    /* This comes before the id, so that the next agent knows of the boot wherever this one ends. */
    (void)mknod(untold, S_IFREG | 0600, 0);
    plain_format(l->boot_id, sizeof(l->boot_id), "%s", id_from_prng(&l->prng).s);
    if (fd < 0 || ftruncate(fd, 0) < 0 || pwrite(fd, l->boot_id, ID_CHARS, 0) != ID_CHARS)
        log_warn("boot_id", "path=%s error=\"%s\" next=a_new_one_per_start", path, strerror(errno));
}

/* Identifies this machine across reboots. A hypervisor gives a clone another UUID even if nobody
 * renews its machine ID. */
static uint64_t read_fingerprint(void)
{
    static const char *const paths[] = { "/etc/machine-id", "/sys/class/dmi/id/product_uuid" };
    uint64_t hash = 0;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        char id[64];
        CLEANUP_CLOSE int fd = open(paths[i], O_RDONLY | O_CLOEXEC);
        ssize_t n = fd < 0 ? 0 : read(fd, id, sizeof(id));

        if (n > 0)
            hash = hash_bytes(id, (size_t)n, hash);
    }
    return hash;
}

static void on_join(void *ctx)
{
    struct link *l = ctx;

    PARTS_EACH(l->ag, on_join); /* first, so that the session begins with their description */
    l->started = true;
    renewal_plan(l);
    link_set_managers(l);
}

static void on_renewed(void *ctx)
{
    renewal_plan(ctx);
    link_describe(ctx); /* a rotation of the root waits to hear of it */
}

static void on_leave(void *ctx)
{
    struct link *l = ctx;

    l->started = false;
    link_step_type(l, SESSION_EV_STOP);
    PARTS_EACH_BACKWARDS(l->ag, on_leave);
    PARTS_EACH_BACKWARDS(l->ag, drain);
}

static void finish_leave(struct agent *ag)
{
    membership_finish_leave(ag->membership);
    PARTS_EACH_BACKWARDS(ag, on_left);
}

static void on_poll(void *ctx, uint64_t now_ms, bool outside)
{
    struct link *l = ctx;

    if (outside)
        PARTS_EACH_BACKWARDS(l->ag, on_outside);
    follow_own_manager(l);
    renewal_check(l, now_ms);
}

static void on_description(void *ctx)
{
    link_describe(ctx);
}

static void init(struct agent *ag)
{
    struct link *l = xcalloc(1, sizeof(*l));
    const struct membership_options o = {
        .loop = ag->loop,
        .rpc = ag->rpc,
        .state_dir = ag->o.state_dir,
        .run_dir = ag->o.run_dir,
        .join = ag->o.join,
        .join_count = ag->o.join_count,
        .token = ag->o.token,
        .availability = ag->o.availability,
        .on_join = on_join,
        .on_renewed = on_renewed,
        .on_leave = on_leave,
        .on_poll = on_poll,
        .ctx = l,
    };

    l->ag = ag;
    ag->membership = membership_new(&o);
    ag->ids = membership_ids(ag->membership);
    ag->description = description_new(on_description, l);
    ag->link = l;
    prng_init(&l->prng, random_u64());
    load_boot_id(l);
    l->fingerprint = read_fingerprint();
}

void link_enable_networks(struct link *l)
{
    l->session.networks = true;
}

/* Closes all connections for good. The calls of other parts end here, so these parts must still
 * exist. */
static void link_close(struct agent *ag)
{
    struct link *l = ag->link;

    loop_timer_cancel(ag->loop, &l->timer);
    disconnect(l);
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        connection_close(&l->tries[i]);
}

static void deinit(struct agent *ag)
{
    free(ag->link);
    description_free(ag->description);
    membership_free(ag->membership);
}

const struct agent_part agent_session_part = {
    .init = init,
    .stop = link_close,
    .deinit = deinit,
    .on_drained = finish_leave,
};
