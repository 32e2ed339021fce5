#include "managerd/access/audit_calls.h"

#include <ctype.h>
#include <string.h>

#include "common/backoff.h"
#include "common/clock.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/message.h"
#include "managerd/access/core/audit/attempts.h"
#include "managerd/access/core/audit/record.h"
#include "managerd/access/core/reads.h"
#include "managerd/access/part.h"
#include "managerd/access/rights.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/host/no_leader.h"
#include "managerd/model/control.h"
#include "managerd/model/stream_target.h"
#include "managerd/store/audit_log.h"
#include "proto/plan.pb-c.h"

#define RESULT(name) SKEP__AUDIT_RECORD__RESULT__##name

enum { WAITING_MAX = 1024, REPORT_CALL_MS = 2000, RETRY_MS = 500, RETRY_MS_MAX = 4000 };

struct audit {
    struct attempts attempts;
    Skep__AuditRecord *waiting[WAITING_MAX]; /* a ring of records for the store or the leader */
    size_t first, count;
    bool sending;       /* the first one is on its way */
    uint64_t failed_ms; /* when it first failed; 0: it has not */
    uint64_t retry_ms, flood_logged_ms, full_logged_ms;
};

/* ---- records that travel with no change ---- */

static void drop_first(struct audit *audit)
{
    free(audit->waiting[audit->first]);
    audit->first = (audit->first + 1) % WAITING_MAX;
    audit->count--;
    audit->failed_ms = 0;
}

static void enqueue(struct calls *calls, const Skep__AuditRecord *r)
{
    struct audit *audit = access_of(calls)->audit;
    /* A flood of refusals leaves room for what was done. */
    size_t room = r->result == RESULT(DONE) ? WAITING_MAX : WAITING_MAX / 4;

    if (level_of_cluster(replica_store(calls->replica)) < LEVEL_5)
        return;
    if (audit->count < room)
        audit->waiting[(audit->first + audit->count++) % WAITING_MAX] =
            (Skep__AuditRecord *)message_clone(&r->base);
    else if (refusal_may_log(&audit->full_logged_ms, loop_now_ms(calls->loop)))
        log_warn("audit.dropped", "waiting=%zu", audit->count);
}

static void on_sent(void *ctx, int rc, const struct err *e)
{
    struct calls *calls = ctx;
    struct audit *audit = access_of(calls)->audit;
    uint64_t now_ms = loop_now_ms(calls->loop);

    (void)e; /* every failure is retried */
    audit->sending = false;
    if (rc == 0) {
        drop_first(audit);
        return;
    }
    if (audit->failed_ms == 0)
        audit->failed_ms = now_ms;
    audit->retry_ms =
        now_ms + backoff_elapsed_ms(now_ms - audit->failed_ms, RETRY_MS, RETRY_MS_MAX);
}

static void on_reported(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    (void)response; /* it is empty */
    on_sent(ctx, rc, e);
}

static void propose(struct calls *calls, const Skep__AuditRecord *r)
{
    /* The request id follows from the record, so one that is sent again is stored once. */
    const uint64_t id[] = { (uint64_t)r->at, hash_str(r->user, hash_str(r->object, 0)) };
    struct store_tx *tx = store_tx_new();

    static_assert(sizeof(id) == STORE_REQUEST_ID_BYTES, "it is a request id");
    store_tx_audit(tx, r);
    replica_propose(calls->replica, tx, (const uint8_t *)id, on_sent, calls);
    store_tx_free(tx);
}

static void report(struct calls *calls, Skep__AuditRecord *r)
{
    const char *leader = replica_leader_address(calls->replica);
    struct rpc_client *client = leader[0] != '\0' ? peers_client(calls->peers, leader, NULL) : NULL;
    Skep__AuditReport body = SKEP__AUDIT_REPORT__INIT;
    const struct rpc_request request = { .method = SKEP__METHOD__METHOD_AUDIT_REPORT,
                                         .body = &body.base,
                                         .deadline_ms = REPORT_CALL_MS };

    body.n_records = 1;
    body.records = &r;
    if (client == NULL || rpc_call_start(client, &request, on_reported, calls, NULL) < 0)
        on_sent(calls, -ERR_UNAVAILABLE, NULL);
}

void audit_calls_run(struct calls *calls)
{
    struct audit *audit = access_of(calls)->audit;
    bool is_member = replica_raft(calls->replica) != NULL;
    bool leading = replica_leading(calls->replica);

    if (!is_member) /* this host may join another cluster next */
        attempts_clear(&audit->attempts);
    while (audit->count > 0 && !audit->sending) {
        Skep__AuditRecord *r = audit->waiting[audit->first];

        if (!is_member || (leading && r->result != RESULT(DONE))) {
            drop_first(audit);
            continue;
        }
        if (loop_now_ms(calls->loop) < audit->retry_ms)
            return;
        audit->sending = true;
        if (leading)
            propose(calls, r);
        else
            report(calls, r);
    }
}

/* ---- recording a call ---- */

static void write_journal(const Skep__AuditRecord *r, const char *result)
{
    log_info("audit.record", "user=%s source=%s action=%s object=%s stack=%s result=%s detail=%s",
             r->user, r->source, r->action, r->object, r->stack, result, r->detail);
}

static void keep_attempt(struct calls *calls, Skep__AuditRecord *r,
                         Skep__AuditRecord__Result result)
{
    r->result = result;
    r->at = clock_wall_ns();
    if (attempts_add(&access_of(calls)->audit->attempts, r) ||
        refusal_may_log(&access_of(calls)->audit->flood_logged_ms, loop_now_ms(calls->loop)))
        write_journal(r, result == RESULT(REFUSED) ? "refused" : "failed");
    if (!replica_leading(calls->replica))
        enqueue(calls, r);
}

/* Returns the client's address without its port, or the host whose socket it used. */
static char *source_of(struct incoming *in)
{
    const char *port = strrchr(in->caller.address, ':');
    char *host = strrchr(in->caller.account, '@');

    if (host != NULL && in->caller.user.name[0] == '\0')
        return host + 1;
    if (port != NULL)
        return arena_printf(&in->arena, "%.*s", (int)(port - in->caller.address),
                            in->caller.address);
    return in->caller.address;
}

/* Turns METHOD_LOGS_OPEN into "logs open". */
static char *method_words(struct incoming *in)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&skep__method__descriptor, (int)in->method);
    char *words = arena_strdup(&in->arena, value != NULL ? value->name + strlen("METHOD_") : "");

    for (char *c = words; *c != '\0'; c++)
        *c = (char)(*c == '_' ? ' ' : tolower((unsigned char)*c));
    return words;
}

/* A deployer's call goes to the task that it names, whichever node it names besides. */
static bool ignores_node(struct incoming *in, const struct store *s, const char *container)
{
    const Skep__User *user = access_user_find(s, in->caller.user.name);

    return user != NULL && user->deployer != NULL && container[0] != '\0';
}

static bool describe_exchange(struct incoming *in, const struct store *s, bool refused,
                              Skep__AuditRecord *r)
{
    Skep__ExchangeOpenRequest open = *(const Skep__ExchangeOpenRequest *)in->request;
    char *container = NULL;
    struct exchange_target to;

    if (!audit_record_exchange(r, &in->arena, &open, &container) && !refused)
        return false;
    if (ignores_node(in, s, container)) {
        open.node = (char *)"";
        open.container = container;
    }
    if (exchange_find(s, &open, &in->arena, &to, NULL) < 0)
        return true;
    r->detail = arena_printf(&in->arena, "on %s%s%s", object_name(&to.node->base),
                             r->detail[0] != '\0' ? ": " : "", r->detail);
    open.container = container;
    if (exchange_find(s, &open, &in->arena, &to, NULL) == 0 && store_task(s, to.task_id) != NULL)
        audit_record_task(r, &in->arena, s, store_task(s, to.task_id));
    return true;
}

/* Returns the call's record, or NULL if it needs none. A refused call always has one. */
static Skep__AuditRecord *describe(struct calls *calls, struct incoming *in, const char *action,
                                   bool refused)
{
    const struct store *s = replica_store(calls->replica);
    Skep__AuditRecord r = SKEP__AUDIT_RECORD__INIT;

    r.user = (char *)caller_name(&in->caller);
    r.source = source_of(in);
    r.action = action != NULL ? (char *)action : method_words(in);
    if (in->request == NULL)
        return audit_record_copy(&in->arena, &r);
    if (in->method == SKEP__METHOD__METHOD_CLUSTER_BACKUP && !refused &&
        ((const Skep__ClusterBackupRequest *)in->request)->backup_id[0] != '\0')
        return NULL; /* it reads a further piece */
    if (in->method != SKEP__METHOD__METHOD_EXCHANGE_OPEN)
        audit_record_request(&r, s, in->request);
    else if (!describe_exchange(in, s, refused, &r))
        return NULL;
    audit_record_rights(&r, &in->arena, s, in->request);
    if (strcmp(in->author, r.user) != 0)
        r.detail = arena_printf(&in->arena, "%s%sfor %s", r.detail, r.detail[0] != '\0' ? " " : "",
                                in->author);
    return audit_record_copy(&in->arena, &r);
}

/* Such a call succeeds without a transaction only if it is repeated or has nothing to do. */
static bool acts_by_transaction(const struct incoming *in)
{
    return calls_method(calls_of(in), in->method)->control.change != NULL ||
           in->method == SKEP__METHOD__METHOD_BACKUP_RESTORE;
}

/* Tells whether a call only asks what a change would do. `node what-if` is a command of its own. */
static bool is_dry_run(const struct incoming *in)
{
    if (in->method != SKEP__METHOD__METHOD_PLAN || in->request == NULL)
        return false;
    const Skep__PlanRequest *plan = (const Skep__PlanRequest *)in->request;

    return !plan->rehearsal && (plan->n_lost_nodes == 0 || plan->omits_loss);
}

static void on_answer(void *ctx, struct incoming *in, int rc)
{
    struct calls *calls = ctx;
    Skep__AuditRecord *r = in->audit;

    if (is_dry_run(in))
        return;
    if (rc == -ERR_PERMISSION) {
        keep_attempt(calls, r != NULL ? r : describe(calls, in, NULL, true), RESULT(REFUSED));
        return;
    }
    /* Clients repeat a call after a conflict or a change of leader. Its last attempt counts. */
    if (r == NULL || rc == -ERR_CONFLICT || rc == -ERR_NOT_LEADER)
        return;
    if (in->audit_attached && (rc == 0 || rc == -ERR_UNAVAILABLE)) {
        write_journal(r, rc == 0 ? "done" : "unknown");
    } else if (rc == -ERR_UNAVAILABLE && in->has_request_id && !replica_leading(calls->replica)) {
        write_journal(r, "unknown");
    } else if (rc < 0) {
        r->detail = (char *)err_message(NULL, rc); /* the full message may quote a value */
        keep_attempt(calls, r, RESULT(FAILED));
    } else if (!acts_by_transaction(in)) {
        r->at = clock_wall_ns();
        write_journal(r, "done");
        enqueue(calls, r);
        audit_calls_run(calls);
    }
}

void audit_begin(struct incoming *in, const char *action)
{
    in->on_answer = on_answer;
    in->answer_ctx = calls_of(in);
    if (action != NULL || in->method == SKEP__METHOD__METHOD_EXCHANGE_OPEN)
        in->audit = describe(calls_of(in), in, action, false);
}

void audit_refuse(struct incoming *in, const char *action)
{
    in->on_answer = NULL;
    if (!is_dry_run(in))
        keep_attempt(calls_of(in), describe(calls_of(in), in, action, true), RESULT(REFUSED));
}

void audit_refuse_change(struct incoming *in, Skep__Method method, const ProtobufCMessage *request)
{
    Skep__AuditRecord *r = describe(calls_of(in), in, access_row_find(method)->action, true);

    audit_record_request(r, replica_store(calls_of(in)->replica), request);
    keep_attempt(calls_of(in), audit_record_copy(&in->arena, r), RESULT(REFUSED));
}

void audit_attach(struct incoming *in, struct store_tx *tx)
{
    if (in->audit == NULL)
        return;
    store_tx_audit(tx, in->audit);
    in->audit_attached = true;
}

/* ---- the log's own calls ---- */

static void on_read_ready(void *ctx, int rc, uint64_t index)
{
    struct incoming *in = ctx;
    struct calls *calls = calls_of(in);
    struct err e = { 0 };

    (void)index; /* the store has applied at least this entry */
    if (rc < 0) {
        calls_explain_no_leader(calls, &e);
        incoming_fail(in, rc, &e);
        return;
    }
    const Skep__AuditListResponse *list =
        attempts_list_with_stored(&access_of(calls)->audit->attempts, replica_store(calls->replica),
                                  (const Skep__AuditListRequest *)in->request, &in->arena);

    incoming_reply(in, &list->base);
}

void audit_list_call(struct incoming *in)
{
    struct replica *replica = calls_of(in)->replica;
    uint32_t level = level_of_cluster(replica_store(replica));
    struct err e = { 0 };

    if (level >= LEVEL_5) {
        raft_node_read(replica_raft(replica), on_read_ready, in);
        return;
    }
    (void)err_set(&e, ERR_PRECONDITION,
                  "the audit log needs feature level 5, and the cluster has %u; until it rises, "
                  "look for audit.record in the managers' journals",
                  level);
    incoming_fail(in, -ERR_PRECONDITION, &e);
}

void audit_report_call(struct incoming *in)
{
    const Skep__AuditReport *body = (const Skep__AuditReport *)in->request;
    struct calls *calls = calls_of(in);

    for (size_t i = 0; i < MIN(body->n_records, (size_t)WAITING_MAX); i++) {
        Skep__AuditRecord *r = audit_record_copy(&in->arena, body->records[i]);

        if (!in->caller.manager) /* the API server does nothing itself, and only refuses */
            keep_attempt(calls, r, RESULT(REFUSED));
        else if (r->result == RESULT(DONE))
            enqueue(calls, r);
        else
            (void)attempts_add(&access_of(calls)->audit->attempts,
                               r); /* its sender has logged it */
    }
    incoming_reply(in, NULL);
}

/* Names the commands that ask about a method, where the method's own name would mislead. */
static const char *checked_action(const struct access_row *row)
{
    if (row->method == SKEP__METHOD__METHOD_GUEST_CERTIFICATE)
        return "user renew";
    return row->method == SKEP__METHOD__METHOD_EXCHANGE_OPEN ? "compose exec, cp or kill"
                                                             : row->action;
}

void audit_check_call(struct incoming *in)
{
    const Skep__AccessCheckRequest *req = (const Skep__AccessCheckRequest *)in->request;
    const struct access_row *row = access_row_find((Skep__Method)req->method);
    const struct store *s = replica_store(calls_of(in)->replica);
    Skep__Kind kind = req->kind < (uint32_t)kind_count() ? req->kind : SKEP__KIND__KIND_NONE;
    struct access who;
    struct err e = { 0 };
    int rc = calls_rights(calls_of(in), &in->caller, &who, &e);

    if (rc < 0 || row == NULL) {
        incoming_fail(in, rc < 0 ? rc : err_set(&e, ERR_UNSUPPORTED, "method: unknown"), &e);
        return;
    }
    /* The join tokens have no method: they are the hidden part of the cluster object. */
    bool for_tokens = kind == SKEP__KIND__KIND_CLUSTER;
    const ProtobufCMessage *hidden = access_find_hidden(&who, s, kind, req->ref);

    const char *action = checked_action(row);

    rc = access_check_action(&who, row->method, action, &e);
    if (rc < 0 || hidden != NULL ||
        (req->stack[0] != '\0' && !access_has_stack(&who, req->stack))) {
        Skep__AuditRecord *r =
            describe(calls_of(in), in, for_tokens ? "swarm join-token" : action, true);

        /* A service's action must not make its network or file look like a service. */
        if (hidden != NULL && kind != SKEP__KIND__KIND_SERVICE &&
            strncmp(action, "service ", strlen("service ")) == 0)
            r->object = arena_printf(&in->arena, "%s/%s", object_kind_str(kind), r->object);
        if (hidden != NULL && r->stack[0] == '\0')
            r->stack = (char *)access_stack_of(s, hidden);
        keep_attempt(calls_of(in), audit_record_copy(&in->arena, r), RESULT(REFUSED));
    }
    in->on_answer = NULL;
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, NULL);
}

void audit_calls_init(struct calls *calls)
{
    access_of(calls)->audit = xcalloc(1, sizeof(*access_of(calls)->audit));
}

void audit_calls_free(struct calls *calls)
{
    attempts_clear(&access_of(calls)->audit->attempts);
    while (access_of(calls)->audit->count > 0)
        drop_first(access_of(calls)->audit);
    free(access_of(calls)->audit);
}
