#include "ctl/ops/promote.h"

bool service_awaits_promotion(const Skep__Service *s)
{
    return s->update_status != NULL && s->update_status->awaits_promotion;
}

int service_send_promote(struct context *c, const char *ref, bool force, struct err *e)
{
    Skep__ServicePromoteRequest body = SKEP__SERVICE_PROMOTE_REQUEST__INIT;
    struct client_request r = {
        .method = SKEP__METHOD__METHOD_SERVICE_PROMOTE,
        .body = &body.base,
        .mutation = true,
        .is_new = true,
    };

    body.ref = arena_strdup(c->arena, ref);
    body.force = force;
    return context_change(c, &r, NULL, e);
}
