/* Handles agents' calls about sessions, heartbeats, tasks and networks.
 * managerd/tasks/core/dispatcher decides; a call that it parks is answered by agent_calls_run(),
 * when the dispatcher has news or the call's time is up. */
#include <string.h>

#include "common/assert.h"
#include "common/log.h"
#include "common/tls/tls.h"
#include "managerd/consensus/address.h"
#include "managerd/host/core/ca/ca.h"
#include "managerd/host/host.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/validate.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/clone_calls.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/core/dispatcher/images.h"
#include "managerd/tasks/core/dispatcher/routes.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "managerd/tasks/part.h"

enum { AGENT_WAIT_MS_MAX = 300 * 1000, CHECK_MARGIN_MS = 500, CALLS_PER_AGENT = 4 };
/* Each answer causes further calls, so an overloaded leader sends far fewer than it reads. */
enum { ANSWERS_PER_TURN = 256, OVERLOADED_ANSWERS_PER_TURN = 32 };
static_assert((int)DISPATCHER_SESSIONS_MAX < (int)RPC_CONNECTIONS_MAX &&
                  CALLS_PER_AGENT * (int)DISPATCHER_SESSIONS_MAX < (int)RPC_SERVER_SLOTS,
              "the listener has room for every agent that may have a session");

/* A call as the dispatcher wants it; c points to the other fields. */
struct agent_call {
    struct core_env env;
    char address[MANAGER_ADDRESS_MAX]; /* without the port, which is random */
    struct dispatcher_call c;
};

static bool is_own_agent(const struct incoming *in)
{
    const struct identity *own = host_identity(calls_of(in)->host);
    char ip[MANAGER_ADDRESS_MAX];

    if (own == NULL || strcmp(own->tls.node.s, in->caller.node_id) != 0)
        return false;
    /* A clone of this host has the same certificate, but gets no further than registering. */
    return in->method != SKEP__METHOD__METHOD_SESSION || !address_ip(in->caller.address, ip) ||
           address_is_own(ip);
}

/* Fills a. wait_ms: how long the agent wants to wait for news. */
static void begin(struct agent_call *a, struct incoming *in, uint32_t wait_ms)
{
    a->env = replica_env(calls_of(in)->replica);
    /* This host's own agent connects locally; other hosts reach it where they reach this manager.
     */
    if (!is_own_agent(in) || !address_ip(replica_address(calls_of(in)->replica), a->address))
        address_host(in->caller.address, a->address);
    a->c = (struct dispatcher_call){
        .env = &a->env,
        .node_id = in->caller.node_id,
        .address = a->address,
        .arena = &in->arena,
        .call = in,
        .until_ms = a->env.now_ms + MIN(wait_ms, (uint32_t)AGENT_WAIT_MS_MAX),
    };
}

static void finish(struct incoming *in, int rc, const ProtobufCMessage *answer, const struct err *e)
{
    if (rc < 0)
        incoming_fail(in, rc, e);
    else if (rc != DISPATCHER_PARKED)
        incoming_reply(in, answer);
}

void session_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__SessionRequest *req = (const Skep__SessionRequest *)in->request;
    Skep__SessionResponse answer;
    struct agent_call a;
    struct err e = { 0 };
    int rc = req->description != NULL ? control_validate_description(req->description, &e) : 0;

    begin(&a, in, 0);
    if (rc == 0)
        rc = dispatcher_open(replica_dispatcher(calls->replica), &a.c, req, &answer, &e);
    clone_calls_record(in, &a.c, rc);
    if (rc == 0) {
        answer.n_managers = replica_manager_addresses(calls->replica, &in->arena, &answer.managers);
        scheduler_hear(replica_scheduler(calls->replica), in->caller.node_id);
        replica_wake_cores(calls->replica);
    }
    finish(in, rc, &answer.base, &e);
}

/* Tells whether the node's certificate names another role than the store, so that it needs a new
 * one. */
static bool role_changed(const struct incoming *in, const Skep__HeartbeatRequest *req)
{
    const Skep__Node *node = store_node(replica_store(calls_of(in)->replica), in->caller.node_id);
    bool manager =
        req->certificate_role != 0 ? req->certificate_role == TLS_ROLE_MANAGER : in->caller.manager;

    return node != NULL && (node->role == SKEP__NODE_ROLE__ROLE_MANAGER) != manager;
}

/* Tells whether the node needs a certificate from the new root CA, during a rotation. A manager's
 * managerd renews it by itself. */
static bool root_changed(const struct incoming *in, const struct core_env *env,
                         const Skep__CertificateRoots *held)
{
    const Skep__Node *node = store_node(env->store, in->caller.node_id);

    if (node == NULL || node->manager != NULL || held == NULL)
        return false;
    host_note_roots(calls_of(in)->host, node->id, held);
    return ca_renewal_due(host_ca(calls_of(in)->host), env, held);
}

/* ---- leaving ---- */

static uint32_t live_tasks(const struct store *s, const char *node_id)
{
    struct store_iter it;
    uint32_t count = 0;

    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it))
        count += !task_is_attached(t) && task_is_on_node(t);
    return count;
}

static void answer_leaving(struct incoming *in)
{
    Skep__HeartbeatResponse answer = SKEP__HEARTBEAT_RESPONSE__INIT;

    answer.tasks = live_tasks(replica_store(calls_of(in)->replica), in->caller.node_id);
    incoming_reply(in, &answer.base);
}

enum { LONG_AGO_NS = 1 }; /* a time that has passed by every clock */

static void on_drained(void *ctx, int rc, const struct err *e)
{
    struct incoming *in = ctx;

    if (rc < 0)
        incoming_fail(in, -ERR_BUSY, e); /* the agent asks again */
    else
        answer_leaving(in);
}

/* Drains a node that is leaving, with a deadline that has passed: its tasks leave the balancers,
 * stop, and are replaced elsewhere. left: the node has stopped all tasks and goes now. */
static void node_leaves(struct incoming *in, bool left)
{
    struct calls *calls = calls_of(in);
    const Skep__Node *old = store_node(replica_store(calls->replica), in->caller.node_id);
    bool paced = level_of_cluster(replica_store(calls->replica)) >= LEVEL_4;

    if (old != NULL && left) {
        log_info("node.left", "node=%s", old->id);
        dispatcher_left(replica_dispatcher(calls->replica), old->id);
        replica_wake_cores(calls->replica);
    }
    if (old == NULL || left ||
        (old->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN &&
         (old->drain_deadline == LONG_AGO_NS || !paced))) {
        answer_leaving(in);
        return;
    }
    Skep__Node node = *old;
    Skep__NodeSpec spec = *old->spec;
    struct store_tx *tx = store_tx_new();

    log_info("node.leaving", "node=%s next=drain", old->id);
    spec.availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    node.spec = &spec;
    node.drain_deadline = paced ? LONG_AGO_NS : 0;
    store_tx_update(tx, &node.base, old->meta->version, 0);
    replica_propose_essential(calls->replica, tx, NULL, on_drained, in);
    store_tx_free(tx);
}

void heartbeat_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__HeartbeatRequest *req = (const Skep__HeartbeatRequest *)in->request;

    if (req->leaving) {
        node_leaves(in, req->left);
        return;
    }
    Skep__HeartbeatResponse answer = SKEP__HEARTBEAT_RESPONSE__INIT;
    struct agent_call a;
    struct err e = { 0 };
    int rc = req->description != NULL ? control_validate_description(req->description, &e) : 0;

    begin(&a, in, 0);
    if (rc == 0)
        rc = dispatcher_beat(replica_dispatcher(calls->replica), &a.c, req, &answer.heartbeat_ms,
                             &e);
    if (rc == 0) {
        answer.n_managers = replica_manager_addresses(calls->replica, &in->arena, &answer.managers);
        answer.return_ms = dispatcher_return_ms(replica_store(calls->replica));
        answer.backup_repository = (char *)backup_written_address(replica_store(calls->replica));
        answer.renew_certificate =
            role_changed(in, req) || root_changed(in, &a.env, req->certificate_roots);
        if (req->description != NULL)
            replica_wake_cores(calls->replica);
    }
    finish(in, rc, &answer.base, &e);
}

void assignments_call(struct incoming *in)
{
    const Skep__AssignmentsRequest *req = (const Skep__AssignmentsRequest *)in->request;
    Skep__AssignmentsResponse answer;
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, req->wait_ms);
    int rc =
        dispatcher_assignments(replica_dispatcher(calls_of(in)->replica), &a.c, req, &answer, &e);

    if (rc == 0)
        CALLS_EACH_PART(calls_of(in), assign, in, &answer);
    finish(in, rc, &answer.base, &e);
}

void networks_call(struct incoming *in)
{
    const Skep__NetworksRequest *req = (const Skep__NetworksRequest *)in->request;
    Skep__NetworksResponse answer;
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, req->wait_ms);
    finish(in,
           dispatcher_networks(replica_dispatcher(calls_of(in)->replica), &a.c, req, &answer, &e),
           &answer.base, &e);
}

void routes_call(struct incoming *in)
{
    const Skep__RoutesRequest *req = (const Skep__RoutesRequest *)in->request;
    Skep__RoutesResponse answer = SKEP__ROUTES_RESPONSE__INIT;
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, 0);
    int rc = dispatcher_routes(replica_dispatcher(calls_of(in)->replica), &a.c, req, &answer, &e);

    /* The call tells the level, because the store learns of an agent's upgrade only later. */
    dispatcher_routes_fit(&in->arena, in->level, &answer);
    finish(in, rc, &answer.base, &e);
}

void images_needed_call(struct incoming *in)
{
    Skep__ImagesNeededResponse answer;
    struct err e = { 0 };
    int rc = dispatcher_images_needed(replica_store(calls_of(in)->replica), in->caller.node_id,
                                      (const Skep__ImagesNeededRequest *)in->request, &in->arena,
                                      &answer);

    if (rc < 0)
        (void)err_set(&e, ERR_TOO_BIG, "images: more than %d bytes of names",
                      DISPATCHER_IMAGES_BYTES_MAX);
    finish(in, rc, &answer.base, &e);
}

void network_check_report_call(struct incoming *in)
{
    const Skep__NetworkCheckReport *req = (const Skep__NetworkCheckReport *)in->request;
    Skep__NetworkCheckReportResponse answer = SKEP__NETWORK_CHECK_REPORT_RESPONSE__INIT;
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, 0);
    finish(in, dispatcher_check_report(replica_dispatcher(calls_of(in)->replica), &a.c, req, &e),
           &answer.base, &e);
}

/* Starts a comparison of networks on all nodes, for an operator. It ends with the agents'
 * reports. */
void network_check_call(struct incoming *in)
{
    const Skep__NetworkCheckRequest *req = (const Skep__NetworkCheckRequest *)in->request;
    uint64_t deadline = rpc_call_deadline_ms(in->call);
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, 0);
    a.c.until_ms = deadline > CHECK_MARGIN_MS ? deadline - CHECK_MARGIN_MS : 0;
    int rc = dispatcher_check(replica_dispatcher(calls_of(in)->replica), &a.c, req, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
}

void report_call(struct incoming *in)
{
    const Skep__TaskStatusRequest *req = (const Skep__TaskStatusRequest *)in->request;
    struct agent_call a;
    struct err e = { 0 };

    begin(&a, in, 0);
    int rc = dispatcher_report(replica_dispatcher(calls_of(in)->replica), &a.c, req, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        replica_wake_cores(calls_of(in)->replica);
}

static const ProtobufCMessage *due_answer(const struct dispatcher_due *due)
{
    switch (due->kind) {
    case DISPATCHER_ASSIGNMENTS:
        return &due->assignments.base;
    case DISPATCHER_REPORT:
        return &due->report.base;
    case DISPATCHER_NETWORKS:
        return &due->networks.base;
    case DISPATCHER_CHECK:
        return &due->check.base;
    }
    UNREACHABLE();
}

/* The next turn of the loop begins at once, and ends with agent_calls_run(). */
static void on_answers_left(void *ctx, uint64_t now_ms)
{
    (void)ctx, (void)now_ms;
}

/* Makes answers due for the nodes to which other parts have given other work. */
static void announce_work(struct calls *calls)
{
    struct id node;

    for (const struct part *const *p = calls->parts; *p != NULL; p++) {
        while ((*p)->next_changed != NULL && (*p)->next_changed(calls, &node))
            dispatcher_nudge(replica_dispatcher(calls->replica), node.s);
    }
}

void agent_calls_run(struct calls *calls)
{
    struct core_env env = replica_env(calls->replica);
    int answers_max =
        replica_overloaded(calls->replica) ? OVERLOADED_ANSWERS_PER_TURN : ANSWERS_PER_TURN;
    struct dispatcher_due due;

    announce_work(calls);
    dispatcher_gather(replica_dispatcher(calls->replica), replica_in_batch(calls->replica));
    for (int i = 0;; i++) {
        CLEANUP_ARENA struct arena arena = { 0 };

        if (i == answers_max) { /* yield: other managers wait for Raft messages */
            loop_timer_set(calls->loop, &tasks_of(calls)->answers_timer, env.now_ms,
                           on_answers_left, calls);
            return;
        }
        if (!dispatcher_next_call(replica_dispatcher(calls->replica), &env, &arena, &due))
            return;
        struct incoming *in = due.call;

        if (due.rc < 0) {
            struct err e = { 0 };

            (void)err_set(&e, ERR_STALE, "session invalid: register again");
            incoming_fail(in, due.rc, &e);
        } else {
            if (due.kind == DISPATCHER_ASSIGNMENTS)
                CALLS_EACH_PART(calls_of(in), assign, in, &due.assignments);
            incoming_reply(in, due_answer(&due));
        }
    }
}

/* ---- to the next leader ---- */

static void redirect_some(void *ctx, uint64_t now_ms)
{
    struct calls *calls = ctx;

    for (int i = 0; i < ANSWERS_PER_TURN && tasks_of(calls)->redirected != NULL; i++) {
        struct incoming *in = tasks_of(calls)->redirected;

        tasks_of(calls)->redirected = in->next;
        rpc_reply_not_leader(in->call, replica_leader_address(calls->replica));
        incoming_free(in);
    }
    if (tasks_of(calls)->redirected != NULL)
        loop_timer_set(calls->loop, &tasks_of(calls)->redirected_timer, now_ms, redirect_some,
                       calls);
}

void agent_calls_redirect(struct incoming *in)
{
    struct calls *calls = calls_of(in);

    in->next = tasks_of(calls)->redirected;
    tasks_of(calls)->redirected = in;
    if (!loop_timer_armed(&tasks_of(calls)->redirected_timer))
        loop_timer_set(calls->loop, &tasks_of(calls)->redirected_timer, loop_now_ms(calls->loop),
                       redirect_some, calls);
}

void agent_calls_redirect_all(struct calls *calls)
{
    while (tasks_of(calls)->redirected != NULL)
        redirect_some(calls, loop_now_ms(calls->loop));
    loop_timer_cancel(calls->loop, &tasks_of(calls)->redirected_timer);
}

void agent_calls_drop(struct calls *calls)
{
    struct incoming *in;

    while ((in = dispatcher_take_call(replica_dispatcher(calls->replica))) != NULL) {
        if (in->method == SKEP__METHOD__METHOD_NETWORK_CHECK) {
            struct err e = { 0 };

            (void)err_set(&e, ERR_UNAVAILABLE, "leadership moved during the check; try again");
            incoming_fail(in, -ERR_UNAVAILABLE, &e);
            continue;
        }
        agent_calls_redirect(in);
    }
}
