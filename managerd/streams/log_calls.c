/* Handles calls for services' logs: `ctl service logs` opens a subscription and reads it, agents
 * ask which logs are wanted and publish them. managerd/streams/core/logs decides which call gets
 * what. */
#include "common/hash.h"
#include "managerd/access/core/reads.h"
#include "managerd/access/rights.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/part.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"

enum { LOGS_WAIT_MS_MAX = 300 * 1000, LOGS_SCAN_MS = 200 };

static struct log_call log_call_of(struct incoming *in, const struct core_env *env,
                                   uint32_t wait_ms)
{
    return (struct log_call){ .env = env,
                              .node_id = in->caller.node_id,
                              .arena = &in->arena,
                              .call = in,
                              .until_ms = env->now_ms + MIN(wait_ms, (uint32_t)LOGS_WAIT_MS_MAX) };
}

/* Gives a scope (managerd/streams/core/logs/broker.h) if the caller's role has limited the
 * selector. */
static int limit_requests(struct incoming *in, Skep__RequestSelector *selector, uint64_t *ret_scope,
                          struct err *e)
{
    if (selector == NULL || selector->only_services)
        return 0;
    struct access who;
    const struct access_call call = { .store = replica_store(calls_of(in)->replica),
                                      .who = &who,
                                      .arena = &in->arena };
    int rc = calls_rights(calls_of(in), &in->caller, &who, e);

    if (rc < 0)
        return rc;
    access_limit_requests(&call, selector);
    *ret_scope = selector->only_services ? 1 : 0;
    for (size_t i = 0; i < selector->n_service_ids && selector->only_services; i++)
        *ret_scope += hash_str(selector->service_ids[i], 0);
    return 0;
}

static int renew_scope(struct incoming *in, const char *id, struct err *e)
{
    Skep__RequestSelector selector = SKEP__REQUEST_SELECTOR__INIT;
    uint64_t scope = 0;

    if (!log_broker_has_scope(streams_of(calls_of(in))->logs, id))
        return 0;
    int rc = limit_requests(in, &selector, &scope, e);

    if (rc == 0)
        log_broker_set_scope(streams_of(calls_of(in))->logs, id, scope);
    return rc;
}

/* Only the method decides whether logs are erased, because the rights and the audit go by it. */
static int limit_kept(struct incoming *in, const Skep__LogsOpenRequest *req, struct err *e)
{
    bool erase = in->method == SKEP__METHOD__METHOD_LOGS_ERASE;
    struct access who;

    if (req->kept == NULL)
        return erase ? err_set(e, ERR_INVALID, "name the kept logs to delete") : 0;
    req->kept->erase = erase;
    int rc = calls_rights(calls_of(in), &in->caller, &who, e);

    return rc < 0 ? rc : access_limit_kept(&who, &in->arena, req->kept, e);
}

void logs_open_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__LogsOpenRequest *req = (const Skep__LogsOpenRequest *)in->request;
    struct core_env env = replica_env(calls->replica);
    Skep__LogsOpenResponse answer = SKEP__LOGS_OPEN_RESPONSE__INIT;
    uint64_t scope = 0;
    struct id id;
    struct err e = { 0 };
    bool has_share = rights_has_share(in);
    int rc =
        has_share ? log_broker_check_share(streams_of(calls)->logs, in->caller.user.name, &e) : 0;

    if (rc == 0)
        rc = limit_requests(in, req->requests, &scope, &e);
    if (rc == 0)
        rc = limit_kept(in, req, &e);
    if (rc == 0)
        rc = log_broker_open(streams_of(calls)->logs, &env, req, &id, &e);
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    log_broker_set_reader(streams_of(calls)->logs, id.s, in->caller.user.name, has_share);
    log_broker_set_scope(streams_of(calls)->logs, id.s, scope);
    answer.subscription_id = id.s;
    answer.knows_kept = true;
    streams_of(calls)->logs_due_ms = 0;
    incoming_reply(in, &answer.base);
}

void logs_read_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__LogsReadRequest *req = (const Skep__LogsReadRequest *)in->request;
    struct core_env env = replica_env(calls->replica);
    struct log_call c = log_call_of(in, &env, req->wait_ms);
    Skep__LogsReadResponse answer = SKEP__LOGS_READ_RESPONSE__INIT;
    struct err e = { 0 };
    bool renews = req->renew_id[0] != '\0';
    const char *id = renews ? req->renew_id : req->subscription_id;

    if (in->caller.user.name[0] != '\0' &&
        !log_broker_has_reader(streams_of(calls)->logs, id, in->caller.user.name))
        id = ""; /* another's subscription looks like one that is over */
    int rc = renew_scope(in, id, &e);

    if (rc == 0)
        rc = renews ? log_broker_renew(streams_of(calls)->logs, &env, id, &e)
                    : log_broker_read(streams_of(calls)->logs, &c, id, &answer, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (rc != LOGS_PARKED)
        rights_reply(in, &answer.base);
}

static int check_session(const struct incoming *in, const char *session_id, struct err *e)
{
    if (!dispatcher_session_valid(replica_dispatcher(calls_of(in)->replica), in->caller.node_id,
                                  session_id))
        return err_set(e, ERR_STALE, "session invalid: register again");
    return 0;
}

void log_subscriptions_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__LogSubscriptionsRequest *req = (const Skep__LogSubscriptionsRequest *)in->request;
    struct core_env env = replica_env(calls->replica);
    struct log_call c = log_call_of(in, &env, req->wait_ms);
    Skep__LogSubscriptionsResponse answer;
    struct err e = { 0 };
    int rc = check_session(in, req->session_id, &e);

    if (rc == 0)
        rc = log_broker_listen(streams_of(calls)->logs, &c, req->since, &answer, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (rc != LOGS_PARKED)
        incoming_reply(in, &answer.base);
}

void log_publish_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__LogPublishRequest *req = (const Skep__LogPublishRequest *)in->request;
    struct core_env env = replica_env(calls->replica);
    struct log_call c = log_call_of(in, &env, 0);
    Skep__LogPublishResponse answer;
    struct err e = { 0 };
    int rc = check_session(in, req->session_id, &e);

    if (rc == 0)
        rc = log_broker_publish(streams_of(calls)->logs, &c, req, &answer, &e);
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    streams_of(calls)->logs_due_ms = 0;
    incoming_reply(in, &answer.base);
}

static void fail_stale(struct incoming *in)
{
    struct err e = { 0 };

    (void)err_set(&e, ERR_STALE, "replaced by a newer call");
    incoming_fail(in, -ERR_STALE, &e);
}

/* The scope may have grown while the call waited. Lines of the old one would then move the reader
 * past those that it lacks. */
static void answer_read(struct incoming *in, const struct core_env *env,
                        const Skep__LogsReadResponse *answer)
{
    struct log_broker *b = streams_of(calls_of(in))->logs;
    const char *id = ((const Skep__LogsReadRequest *)in->request)->subscription_id;
    const bool has_scope = log_broker_has_scope(b, id);
    struct err e = { 0 };
    int rc = renew_scope(in, id, &e);

    if (rc == 0 && has_scope)
        rc = log_broker_renew(b, env, id, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        rights_reply(in, &answer->base);
}

void log_calls_run(struct calls *calls)
{
    struct core_env env = replica_env(calls->replica);
    struct log_due due;
    void *displaced;

    if (!replica_leading(calls->replica) || env.now_ms < streams_of(calls)->logs_due_ms)
        return;
    streams_of(calls)->logs_due_ms = env.now_ms + LOGS_SCAN_MS;
    while (log_broker_take_returned(streams_of(calls)->logs, &displaced))
        fail_stale(displaced);
    for (;;) {
        CLEANUP_ARENA struct arena arena = { 0 };

        if (!log_broker_next_call(streams_of(calls)->logs, &env, &arena, &due))
            return;
        if (due.is_read)
            answer_read(due.call, &env, &due.read);
        else
            rights_reply(due.call, &due.subscriptions.base);
    }
}

void log_calls_drop(struct calls *calls)
{
    struct incoming *in;

    while ((in = log_broker_take_call(streams_of(calls)->logs)) != NULL) {
        if (in->method == SKEP__METHOD__METHOD_LOG_SUBSCRIPTIONS) {
            agent_calls_redirect(in);
        } else {
            fail_stale(in);
        }
    }
    log_broker_clear(streams_of(calls)->logs);
}
