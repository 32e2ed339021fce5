/* Applies the rules of managerd/access to callers, with this manager's store and clock. */
#include "common/clock.h"
#include "managerd/calls/internal.h"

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
