/* The session machine's calls, as agentd/session/link/link.c makes them. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/message.h"
#include "common/rpc/rpc_client.h"
#include "test/bench/agents/agents.h"

struct call {
    struct agent *agent;
    uint64_t epoch;
    enum session_call kind;
    size_t try;
};

static void step(struct agent *a, const struct session_event *event);

static void step_type(struct agent *a, enum session_event_type type)
{
    struct session_event ev = { .type = type };

    step(a, &ev);
}

void agent_report(struct agent *a)
{
    step_type(a, SESSION_EV_REPORTS);
}

/* ---- answers ---- */

static const ProtobufCMessageDescriptor *const answer_types[] = {
    [SESSION_CALL_OPEN] = &skep__session_response__descriptor,
    [SESSION_CALL_BEAT] = &skep__heartbeat_response__descriptor,
    [SESSION_CALL_ASSIGNMENTS] = &skep__assignments_response__descriptor,
    [SESSION_CALL_REPORT] = &skep__task_status_response__descriptor,
    [SESSION_CALL_LOGS] = &skep__log_subscriptions_response__descriptor,
    [SESSION_CALL_NETWORKS] = &skep__networks_response__descriptor,
};

static void take_managers(struct agent *a, Skep__ManagerAddress *const *managers, size_t count)
{
    const char *addresses[IDENTITY_MANAGERS_MAX];
    struct session_event ev = { .type = SESSION_EV_MANAGERS, .addresses = addresses };

    for (size_t i = 0; i < count && i < ARRAY_LEN(addresses); i++)
        addresses[ev.address_count++] = managers[i]->address;
    if (ev.address_count > 0)
        step(a, &ev);
}

static void take_report(struct agent *a, const Skep__TaskStatusResponse *m,
                        struct session_event *ev)
{
    task_table_report_done(&a->table, true);
    a->fleet->reported_ns = clock_wall_ns();
    for (size_t i = 0; i < m->n_unknown_tasks; i++)
        engine_unknown(a, m->unknown_tasks[i]);
    ev->more = task_table_has_reports(&a->table);
}

static void take(struct agent *a, const ProtobufCMessage *m, size_t size, struct session_event *ev)
{
    const Skep__SessionResponse *opened = (const Skep__SessionResponse *)m;
    const Skep__AssignmentsResponse *tasks = (const Skep__AssignmentsResponse *)m;

    if (ev->call == SESSION_CALL_OPEN) {
        ev->session_id = opened->session_id;
        ev->heartbeat_ms = opened->heartbeat_ms;
        ev->return_ms = opened->return_ms;
        ev->generation = opened->generation;
    } else if (ev->call == SESSION_CALL_BEAT) {
        ev->heartbeat_ms = ((const Skep__HeartbeatResponse *)m)->heartbeat_ms;
        ev->return_ms = ((const Skep__HeartbeatResponse *)m)->return_ms;
    } else if (ev->call == SESSION_CALL_ASSIGNMENTS) {
        ev->token = tasks->token;
        ev->beat = tasks->beat;
        ev->gather_ms = tasks->gather_ms;
        a->fleet->task_bytes += size;
        engine_apply(a, tasks);
    } else if (ev->call == SESSION_CALL_REPORT) {
        take_report(a, (const Skep__TaskStatusResponse *)m, ev);
    } else if (ev->call == SESSION_CALL_LOGS) {
        ev->token = ((const Skep__LogSubscriptionsResponse *)m)->token;
    } else if (ev->call == SESSION_CALL_NETWORKS) {
        ev->token = ((const Skep__NetworksResponse *)m)->token;
        a->fleet->network_bytes += size;
        tables_take(a, (const Skep__NetworksResponse *)m);
    }
}

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct call call = *(struct call *)ctx;
    struct agent *a = call.agent;
    const struct connection *c =
        call.kind == SESSION_CALL_OPEN ? &a->tries[call.try] : &a->connection;
    struct session_event ev = {
        .type = SESSION_EV_DONE, .call = call.kind, .try = call.try, .session_id = ""
    };
    ProtobufCMessage *m = NULL;

    (void)e;
    free(ctx);
    if (!a->up || c->epoch != call.epoch)
        return;
    bool probe = call.kind == SESSION_CALL_OPEN && a->session.tries[call.try].probing;

    if (rc == 0 && !probe)
        rc = rpc_decode(&response->body, answer_types[call.kind], &m, NULL);
    ev.rc = rc;
    if (m != NULL)
        take(a, m, response->body.len, &ev);
    else if (call.kind == SESSION_CALL_REPORT)
        task_table_report_done(&a->table, false);
    ev.leader_address = response == NULL ? "" : response->leader_address;
    if (c->epoch == call.epoch)
        step(a, &ev);
    if (m != NULL && call.kind == SESSION_CALL_OPEN)
        take_managers(a, ((const Skep__SessionResponse *)m)->managers,
                      ((const Skep__SessionResponse *)m)->n_managers);
    message_free(m);
}

/* ---- requests ---- */

static int call(struct agent *a, const struct call *like, Skep__Method method,
                const ProtobufCMessage *body)
{
    const struct connection *c =
        like->kind == SESSION_CALL_OPEN ? &a->tries[like->try] : &a->connection;
    struct rpc_request r = { .method = method,
                             .body = body,
                             .deadline_ms = session_deadline_ms(&a->session, like->kind) };
    struct call *made = xmemdup(like, sizeof(*like));

    made->epoch = c->epoch;
    int rc =
        c->client == NULL ? -ERR_UNAVAILABLE : rpc_call_start(c->client, &r, on_done, made, NULL);
    if (rc < 0)
        free(made);
    return rc;
}

static int send_open(struct agent *a, size_t try)
{
    const struct call like = { .agent = a, .kind = SESSION_CALL_OPEN, .try = try };
    Skep__SessionRequest m = SKEP__SESSION_REQUEST__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    Skep__Resources resources = SKEP__RESOURCES__INIT;
    Skep__NodeNetwork network = SKEP__NODE_NETWORK__INIT;
    char hostname[16], boot[16];

    if (a->session.tries[try].probing) {
        Skep__HeartbeatRequest probe = SKEP__HEARTBEAT_REQUEST__INIT;

        probe.session_id = a->session.id;
        return call(a, &like, SKEP__METHOD__METHOD_HEARTBEAT, &probe.base);
    }
    (void)snprintf(hostname, sizeof(hostname), "a%u", a->number); /* fit */
    (void)snprintf(boot, sizeof(boot), "%u-%u", a->number, a->life);
    resources.nano_cpus = INT64_C(64000000000);
    resources.memory_bytes = INT64_C(256) << 30;
    network.mtu = 1500;
    network.balancer = (char *)"ipvs";
    description.network = &network;
    description.hostname = hostname;
    description.resources = &resources;
    m.description = &description;
    m.boot_id = boot;
    m.generation = a->session.generation;
    return call(a, &like, SKEP__METHOD__METHOD_SESSION, &m.base);
}

static int send_report(struct agent *a, const struct call *like)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__TaskStatusRequest m = SKEP__TASK_STATUS_REQUEST__INIT;
    int rc = -ERR_CANCELED; /* nothing to say */

    m.session_id = a->session.id;
    if (task_table_report(&a->table, &arena, &m) > 0)
        rc = call(a, like, SKEP__METHOD__METHOD_TASK_STATUS, &m.base);
    if (rc < 0)
        task_table_report_done(&a->table, false);
    return rc;
}

static int send(struct agent *a, enum session_call kind)
{
    const struct call like = { .agent = a, .kind = kind };
    Skep__HeartbeatRequest beat = SKEP__HEARTBEAT_REQUEST__INIT;
    Skep__AssignmentsRequest tasks = SKEP__ASSIGNMENTS_REQUEST__INIT;
    Skep__LogSubscriptionsRequest logs = SKEP__LOG_SUBSCRIPTIONS_REQUEST__INIT;
    Skep__NetworksRequest networks = SKEP__NETWORKS_REQUEST__INIT;

    beat.session_id = tasks.session_id = logs.session_id = networks.session_id = a->session.id;
    tasks.since = a->session.assignments_token;
    tasks.knows_as_before = true;
    logs.since = a->session.logs_token;
    networks.since = a->session.networks_token;
    networks.digest = networks.since == 0 ? a->digest : 0;
    tasks.wait_ms = logs.wait_ms = networks.wait_ms = SESSION_WAIT_MS;
    if (kind == SESSION_CALL_BEAT)
        return call(a, &like, SKEP__METHOD__METHOD_HEARTBEAT, &beat.base);
    if (kind == SESSION_CALL_REPORT)
        return send_report(a, &like);
    if (kind == SESSION_CALL_LOGS)
        return call(a, &like, SKEP__METHOD__METHOD_LOG_SUBSCRIPTIONS, &logs.base);
    if (kind == SESSION_CALL_NETWORKS)
        return call(a, &like, SKEP__METHOD__METHOD_NETWORKS, &networks.base);
    if (tasks.since == 0)
        task_table_expect_complete(&a->table);
    return call(a, &like, SKEP__METHOD__METHOD_ASSIGNMENTS, &tasks.base);
}

/* ---- the machine ---- */

static void connection_close(struct connection *c)
{
    struct rpc_client *client = c->client;

    *c = (struct connection){ .client = NULL };
    rpc_client_free(client);
}

static void connect_to(struct agent *a, struct connection *c, const char *address)
{
    char url[REMOTES_ADDRESS_BYTES_MAX + 16];
    struct rpc_client_options o = { .url = url, .tls = a->tls, .server_role = TLS_ROLE_MANAGER };

    connection_close(c);
    c->epoch = ++a->epoch;
    (void)snprintf(url, sizeof(url), "tls+tcp://%s", address);
    source_set(a->source);
    c->client = rpc_client_new(a->fleet->rpc, &o, NULL);
    if (c->client != NULL)
        rpc_client_set_patience(c->client, SESSION_PATIENCE_MS);
}

static void act_on_try(struct agent *a, size_t i, enum session_act act)
{
    if (act == SESSION_CLOSE)
        connection_close(&a->tries[i]);
    if (act == SESSION_CONNECT)
        connect_to(a, &a->tries[i], a->session.tries[i].address);
    if (act == SESSION_ADOPT) {
        a->connection = a->tries[i];
        a->tries[i] = (struct connection){ .client = NULL };
        a->fleet->live++;
        a->fleet->opened++;
    }
}

static void failed_at_once(struct agent *a, enum session_call kind, size_t try, int rc)
{
    struct session_event ev = { .type = SESSION_EV_DONE,
                                .call = kind,
                                .try = try,
                                .rc = rc == -ERR_CANCELED ? 0 : rc,
                                .session_id = "",
                                .leader_address = "" };

    step(a, &ev);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    step_type(ctx, SESSION_EV_TIMER);
}

static void drop(struct agent *a)
{
    a->fleet->live -= a->connection.client != NULL;
    a->fleet->lost += a->connection.client != NULL;
    task_table_report_done(&a->table, false);
    connection_close(&a->connection);
}

static void step(struct agent *a, const struct session_event *event)
{
    struct session_event ev = *event;
    struct session_effects fx;
    uint64_t epochs[SESSION_TRIES_MAX];

    if (!a->up)
        return;
    ev.now_ms = loop_now_ms(a->fleet->loop);
    ev.prng = &a->prng;
    session_step(&a->session, &ev, &fx);
    if (fx.drop)
        drop(a);
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        act_on_try(a, i, fx.tries[i]);
    if (fx.timer_at_ms == 0)
        loop_timer_cancel(a->fleet->loop, &a->timer);
    else
        loop_timer_set(a->fleet->loop, &a->timer, fx.timer_at_ms, on_timer, a);
    uint64_t epoch = a->connection.epoch; /* a call that fails at once may replace any */
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
        epochs[i] = a->tries[i].epoch;
    for (size_t i = 0; i < SESSION_TRIES_MAX; i++) {
        bool ask = fx.tries[i] == SESSION_CONNECT || fx.tries[i] == SESSION_ASK;
        int rc = ask && epochs[i] == a->tries[i].epoch ? send_open(a, i) : 0;

        if (rc < 0)
            failed_at_once(a, SESSION_CALL_OPEN, i, rc);
    }
    for (size_t i = 0; i < SESSION_CALL_COUNT; i++) {
        int rc = fx.start[i] && epoch == a->connection.epoch ? send(a, (enum session_call)i) : 0;

        if (rc < 0)
            failed_at_once(a, (enum session_call)i, 0, rc);
    }
}

/* ---- life ---- */

void agent_start(struct agent *a)
{
    const struct identity *id = a->identity;
    struct session_event ev = { .type = SESSION_EV_MANAGERS,
                                .addresses = (const char *const *)id->managers,
                                .address_count = id->manager_count,
                                .former = (const char *const *)id->former,
                                .former_count = id->former_count };

    if (a->up)
        return;
    a->up = true;
    a->session = (struct session){ .networks = true };
    step(a, &ev);
}

void agent_stop(struct agent *a, bool host)
{
    if (a->up) {
        drop(a);
        for (size_t i = 0; i < SESSION_TRIES_MAX; i++)
            connection_close(&a->tries[i]);
        loop_timer_cancel(a->fleet->loop, &a->timer);
        a->up = false;
    }
    a->life += host;
    engine_stop(a, host);
}
