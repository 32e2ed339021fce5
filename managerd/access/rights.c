/* Applies the rules of managerd/access/core to callers, with this manager's store and clock. */
#include "managerd/access/rights.h"

#include <string.h>

#include "common/clock.h"
#include "common/tls/crypto.h"
#include "managerd/access/core/reads.h"
#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/store/levels.h"
#include "proto/control.pb-c.h"

int calls_rights(const struct calls *calls, const struct caller *c, struct access *ret,
                 struct err *e)
{
    const struct access_claim claim = { .name = c->user.name,
                                        .issued_ns = c->user.issued_ns,
                                        .read_only = c->user.read_only,
                                        .deployer = c->user.deployer };
    struct err why = { 0 };
    int rc = access_resolve(replica_store(calls->replica), &claim, clock_wall_ns(), ret, &why);

    if (rc == 0)
        return 0;
    /* A follower may not have applied a new user's record yet, so its client tries again. */
    if (rc == -ERR_NOT_FOUND && !replica_leading(calls->replica))
        return err_set(e, ERR_UNAVAILABLE, "%s", why.message);
    return err_set(e, ERR_UNAUTHENTICATED, "%s", why.message);
}

int calls_check_rights(struct incoming *in, struct access *ret, struct err *e)
{
    const struct access_call call = { .store = replica_store(calls_of(in)->replica),
                                      .who = ret,
                                      .method = in->method,
                                      .request = in->request,
                                      .arena = &in->arena };
    int rc = calls_rights(calls_of(in), &in->caller, ret, e);

    return rc < 0 ? rc : access_check(&call, e);
}

bool rights_apply_to(const struct caller *c)
{
    return c->user.name[0] != '\0' || c->user.read_only;
}

static bool is_one_word(const char *text, size_t size)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at > '~')
            return false;
    }
    return strlen(text) < size;
}

int rights_take_user(struct caller *c, const Skep__Caller *named, struct err *e)
{
    if (!is_one_word(named->user, sizeof(c->user.name)))
        return err_set(e, ERR_INVALID, "on_behalf_of.user: not the name of a user");
    c->user = (struct tls_user){ .read_only = named->read_only, .issued_ns = named->issued_at };
    (void)snprintf(c->user.name, sizeof(c->user.name), "%s", named->user);
    if (named->address[0] != '\0')
        (void)snprintf(c->address, sizeof(c->address), "%s", named->address);
    if (rights_apply_to(c)) {
        c->manager = false;
        c->node_id[0] = '\0';
    }
    return 0;
}

Skep__Caller rights_forwarded(struct caller *c, uint32_t level)
{
    Skep__Caller named = SKEP__CALLER__INIT;

    named.local = c->local;
    named.manager = c->manager;
    named.node_id = c->node_id;
    named.address = c->address;
    named.account = c->account;
    if (!rights_apply_to(c))
        return named;
    named.user = c->user.name;
    named.issued_at = c->user.issued_ns;
    named.read_only = c->user.read_only;
    /* A leader without roles refuses a caller that is neither local nor a node. While there may
     * be one, the follower decides (rights_check_forward()) and asks with its own authority. */
    named.local = level < LEVEL_5;
    if (named.account[0] == '\0')
        named.account = (char *)RIGHTS_NO_ACCOUNT;
    return named;
}

static bool leader_knows_roles(const struct incoming *in)
{
    return level_of_cluster(replica_store(calls_of(in)->replica)) >= LEVEL_5;
}

int rights_check_forward(struct incoming *in, struct err *e)
{
    struct access who;

    if (!rights_apply_to(&in->caller))
        return 0;
    if (!leader_knows_roles(in))
        return calls_check_rights(in, &who, e);
    /* Only this manager has seen the certificate. The leader decides about one that is new. */
    int rc = calls_rights(calls_of(in), &in->caller, &who, e);

    return rc == -ERR_UNAVAILABLE ? 0 : rc;
}

void rights_keep_from_older_leader(struct incoming *in)
{
    struct access who;

    if (!rights_apply_to(&in->caller) || replica_leading(calls_of(in)->replica) ||
        calls_rights(calls_of(in), &in->caller, &who, NULL) < 0 || who.role == ACCESS_ADMIN ||
        leader_knows_roles(in))
        return;
    /* At those levels there is no deployer, and only the cluster has what viewers must not see. */
    if (in->method == SKEP__METHOD__METHOD_OBJECT_GET) {
        Skep__ObjectGetRequest *get = (Skep__ObjectGetRequest *)in->request;

        get->stale |= get->kind == SKEP__KIND__KIND_CLUSTER && !get->changes;
    } else if (in->method == SKEP__METHOD__METHOD_OBJECT_LIST) {
        Skep__ObjectListRequest *list = (Skep__ObjectListRequest *)in->request;

        list->stale |= list->kind == SKEP__KIND__KIND_CLUSTER;
    }
}

void rights_scope_request_id(struct incoming *in)
{
    const struct tls_user *user = &in->caller.user;
    const struct access_row *row = access_row_find(in->method);
    uint8_t digest[SHA256_BYTES];

    if (!in->has_request_id || user->name[0] == '\0' || row == NULL || row->roles == ACCESS_ADMIN)
        return;
    const char *scope = arena_printf(&in->arena, "%s %lld %d ", user->name,
                                     (long long)user->issued_ns, (int)in->method);
    struct sha256 *h = sha256_new();

    sha256_add(h, scope, strlen(scope));
    sha256_add(h, in->request_id, sizeof(in->request_id));
    sha256_add(h, in->raw->data, in->raw->len);
    sha256_finish(h, digest);
    memcpy(in->request_id, digest, sizeof(in->request_id));
}

bool rights_has_share(struct incoming *in)
{
    struct access who;

    return calls_rights(calls_of(in), &in->caller, &who, NULL) < 0 || who.role != ACCESS_ADMIN;
}

void rights_reply(struct incoming *in, const ProtobufCMessage *answer)
{
    struct access who;
    const struct access_call call = { .store = replica_store(calls_of(in)->replica),
                                      .who = &who,
                                      .arena = &in->arena };
    struct err e = { 0 };
    int rc = calls_rights(calls_of(in), &in->caller, &who, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, access_answer_view(&call, answer));
}
