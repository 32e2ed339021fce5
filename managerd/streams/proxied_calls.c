/* Handles exchanges: operators' calls to nodes' Docker engines (managerd/streams/core/proxied). The
 * manager that the operator talks to carries the bytes. Agents only keep asking the leader, so this
 * manager has the leader invite the node's agent, which then connects here. */

#include <fnmatch.h>
#include <string.h>

#include "managerd/access/audit_calls.h"
#include "managerd/access/core/engine.h"
#include "managerd/access/rights.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/host/host.h"
#include "managerd/model/backup_settings.h"
#include "managerd/store/levels.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/core/proxied/deletions.h"
#include "managerd/streams/core/proxied/image_lookup.h"
#include "managerd/streams/core/proxied/proxied.h"
#include "managerd/streams/part.h"

enum { INVITE_CALL_MS = 2000 };

static bool is_gone(void *call)
{
    const struct incoming *in = call;

    return !rpc_call_awaited(in->call);
}

void exchange_calls_init(struct calls *calls)
{
    streams_of(calls)->exchanges = exchanges_new(is_gone);
}

static struct exchange_call call_of(struct incoming *in, const struct core_env *env)
{
    const struct caller *c = &in->caller;
    bool user = c->user.name[0] != '\0';
    /* An API server only names its users. It attends once for all, and shows them no ids. */
    bool has_certificate = c->user.not_after_ns != 0;

    return (struct exchange_call){ .env = env,
                                   .node_id = c->node_id,
                                   .operator= c->local || c->manager || user,
                                   .call = in,
                                   .user = has_certificate ? c->user.name : NULL };
}

/* Finds the target, and reduces the request to what the caller's role allows. */
static int find_allowed(struct incoming *in, Skep__ExchangeOpenRequest *req,
                        struct exchange_target *ret, struct err *e)
{
    const struct store *s = replica_store(calls_of(in)->replica);
    struct access who;
    int rc = calls_rights(calls_of(in), &in->caller, &who, e);

    if (rc < 0)
        return rc;
    if (who.role == ACCESS_ADMIN)
        return exchange_find(s, req, &in->arena, ret, e);
    return access_open_exchange(&(struct engine_access){ s, &in->arena, who.grants }, req, ret, e);
}

bool exchange_would_refuse(struct incoming *in)
{
    Skep__ExchangeOpenRequest req = *(const Skep__ExchangeOpenRequest *)in->request;
    struct exchange_target to;
    struct err e = { 0 };

    return find_allowed(in, &req, &to, &e) < 0;
}

/* Gives a request for a backup's files the nodes' access, in place of any that it has. */
static int add_access(struct arena *a, const struct store *s, const Skep__Node *node,
                      Skep__ExchangeOpenRequest *req, struct err *e)
{
    const Skep__BackupRepository *repository = backup_repository(s);
    Skep__ExchangeSnapshot *part = arena_dup(a, req->request->archive->snapshot, sizeof(*part));
    const Skep__BackupItem *item = part->snapshot != NULL ? part->snapshot->item : NULL;
    const char *path = item != NULL ? arena_printf(a, "%s/%s/", item->path, part->path) : "";

    /* The state lies outside /skep. ctl counts the path's components, so each must be a name. */
    if (fnmatch("/skep/*s/?*", path, 0) != 0 || strstr(path, "/../") != NULL ||
        strstr(path, "/./") != NULL || strstr(part->path, "//") != NULL)
        return err_set(e, ERR_INVALID, "name a path in the data, without '.', '..' and '//'");
    if (repository == NULL)
        return err_set(e, ERR_PRECONDITION, "the cluster has no repository for backups");
    if (level_of_node(node) < LEVEL_8)
        return err_set(e, ERR_PRECONDITION, "the agent is too old to read a backup; upgrade it");
    part->access = arena_dup(a, repository->access, sizeof(*part->access));
    part->access->password = repository->node_password;
    part->access->key_id = repository->node_key_id;
    req->request = arena_dup(a, req->request, sizeof(*req->request));
    req->request->archive = MESSAGE_NEW(a, exchange_archive);
    req->request->archive->snapshot = part;
    return 0;
}

void exchange_open_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    Skep__ExchangeOpenRequest req = *(const Skep__ExchangeOpenRequest *)in->request;
    struct core_env env = replica_env(calls->replica);
    struct exchange_call c = call_of(in, &env);
    Skep__ExchangeOpenResponse answer = SKEP__EXCHANGE_OPEN_RESPONSE__INIT;
    struct exchange_target to = { .task_id = "" };
    struct id id;
    struct err e = { 0 };
    int rc = find_allowed(in, &req, &to, &e);

    /* Another stack's container looks absent to the caller, but the attempt is a refusal. */
    if (rc == -ERR_NOT_FOUND && to.task_id[0] != '\0' && to.container_id[0] == '\0')
        audit_refuse(in, NULL);
    if (rc == 0 && req.request != NULL)
        rc = exchange_check_deletion(env.store, req.request, &to, &e);
    if (rc == 0 && req.lookup_image[0] != '\0')
        rc = registry_lookup_request(&(struct control_env){ .core = &env, .arena = &in->arena },
                                     to.node, req.lookup_image, &req.request, &e);
    if (rc == 0 && req.request != NULL && req.request->archive != NULL &&
        req.request->archive->snapshot != NULL)
        rc = add_access(&in->arena, env.store, to.node, &req, &e);
    if (rc == 0)
        rc = exchanges_open(streams_of(calls)->exchanges, &c, &req, &to, &id, &e);
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    answer.exchange_id = id.s;
    answer.node_id = to.node->id;
    answer.node_name = (char *)object_name(&to.node->base); /* only read */
    answer.container_id = (char *)to.container_id;
    answer.task_id = (char *)to.task_id;
    incoming_reply(in, &answer.base);
}

/* Answers a call that managerd/streams/core/proxied refused. The others wait there until
 * exchange_calls_run(). */
static void parked(struct incoming *in, int rc, const struct err *e)
{
    if (rc < 0)
        incoming_fail(in, rc, e);
}

void exchange_keepalive_call(struct incoming *in)
{
    struct core_env env = replica_env(calls_of(in)->replica);
    struct exchange_call c = call_of(in, &env);
    struct err e = { 0 };

    parked(in,
           exchanges_attend(streams_of(calls_of(in))->exchanges, &c,
                            (const Skep__ExchangeAttendRequest *)in->request, &e),
           &e);
}

void exchange_read_call(struct incoming *in)
{
    struct core_env env = replica_env(calls_of(in)->replica);
    struct exchange_call c = call_of(in, &env);
    struct err e = { 0 };

    parked(in,
           exchanges_read(streams_of(calls_of(in))->exchanges, &c,
                          (const Skep__ExchangeReadRequest *)in->request, &e),
           &e);
}

void exchange_write_call(struct incoming *in)
{
    struct core_env env = replica_env(calls_of(in)->replica);
    struct exchange_call c = call_of(in, &env);
    struct err e = { 0 };

    parked(in,
           exchanges_write(streams_of(calls_of(in))->exchanges, &c,
                           (const Skep__ExchangeWriteRequest *)in->request, &e),
           &e);
}

void exchange_close_call(struct incoming *in)
{
    struct core_env env = replica_env(calls_of(in)->replica);
    struct exchange_call c = call_of(in, &env);
    Skep__ExchangeCloseResponse answer = SKEP__EXCHANGE_CLOSE_RESPONSE__INIT;

    exchanges_close(streams_of(calls_of(in))->exchanges, &c,
                    (const Skep__ExchangeCloseRequest *)in->request);
    incoming_reply(in, &answer.base);
}

/* ---- invitations ---- */

void exchange_invite_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__ExchangeInviteRequest *req = (const Skep__ExchangeInviteRequest *)in->request;
    Skep__ExchangeInviteResponse answer = SKEP__EXCHANGE_INVITE_RESPONSE__INIT;
    const struct raft_member *from = replica_member(calls->replica, in->caller.node_id);
    struct err e = { 0 };
    int rc = from != NULL
                 ? log_broker_invite(streams_of(calls)->logs, req->node_id,
                                     replica_member_address(calls->replica, from), &e)
                 : err_set(&e, ERR_NOT_FOUND, "the manager that asks is not known to the leader");

    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    streams_of(calls)->logs_due_ms = 0;
    incoming_reply(in, &answer.base);
}

struct invite {
    struct calls *calls;
    struct id node_id;
};

static void on_invited(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct invite *i = ctx;
    struct err why = { 0 };

    (void)response;
    if (rc == -ERR_UNSUPPORTED) {
        (void)err_set(&why, ERR_UNAVAILABLE,
                      "the leader is too old for calls to engines; upgrade all managers");
        exchanges_refuse(streams_of(i->calls)->exchanges, i->node_id.s, &why);
    }
    /* Other errors may be temporary: the agent is invited again until the exchange times out. */
    (void)e;
    free(i);
}

static void invite(struct calls *calls, const struct id *node_id)
{
    Skep__ExchangeInviteRequest body = SKEP__EXCHANGE_INVITE_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_INVITE,
                             .body = &body.base,
                             .deadline_ms = INVITE_CALL_MS };
    const char *leader = replica_leader_address(calls->replica);

    if (replica_leading(calls->replica)) {
        const struct raft_member *self =
            replica_member(calls->replica, host_identity(calls->host)->tls.node.s);

        if (self != NULL &&
            log_broker_invite(streams_of(calls)->logs, node_id->s,
                              replica_member_address(calls->replica, self), NULL) == 0)
            streams_of(calls)->logs_due_ms = 0;
        return;
    }
    struct rpc_client *client = leader[0] != '\0' ? peers_client(calls->peers, leader, NULL) : NULL;

    if (client == NULL)
        return; /* exchanges_next_invite() repeats it */
    struct invite *i = xcalloc(1, sizeof(*i));

    *i = (struct invite){ .calls = calls, .node_id = *node_id };
    body.node_id = i->node_id.s;
    if (rpc_call_start(client, &r, on_invited, i, NULL) < 0)
        free(i);
}

void exchange_calls_run(struct calls *calls)
{
    struct core_env env = replica_env(calls->replica);
    struct exchange_due due;
    struct id node_id;

    if (host_membership(calls->host)->phase != MEMBERSHIP_ACTIVE)
        return;
    while (exchanges_next_invite(streams_of(calls)->exchanges, &env, &node_id))
        invite(calls, &node_id);
    for (;;) {
        CLEANUP_ARENA struct arena arena = { 0 };

        if (!exchanges_next_call(streams_of(calls)->exchanges, &env, &arena, &due))
            return;
        if (due.rc < 0)
            incoming_fail(due.call, due.rc, &due.why);
        else
            incoming_reply(due.call, due.answer);
    }
}

void exchange_calls_drop(struct calls *calls)
{
    struct err e = { 0 };
    struct incoming *in;

    (void)err_set(&e, ERR_UNAVAILABLE, "this manager takes no part any more");
    while ((in = exchanges_take_call(streams_of(calls)->exchanges)) != NULL)
        incoming_fail(in, -ERR_UNAVAILABLE, &e);
}
