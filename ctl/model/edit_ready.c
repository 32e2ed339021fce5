/* Applies the options of a readiness check. */
#include "common/model/ready_check.h"
#include "ctl/model/edit.h"

int apply_ready(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    Skep__ContainerSpec *k = (Skep__ContainerSpec *)m;
    bool any = edit_any_given(c, f->fields);

    if (c->update && flags_bool(c->flags, f->flag.name)) {
        if (any)
            return err_set(e, ERR_INVALID, "--no-ready-check conflicts with --ready-* options");
        k->ready_check = NULL;
    }
    if (!any)
        return 0;
    /* A new kind of check replaces the old one, and keeps its timing. */
    if (k->ready_check != NULL &&
        (flags_given(c->flags, "ready-cmd") || flags_given(c->flags, "ready-http") ||
         flags_given(c->flags, "ready-tcp"))) {
        k->ready_check->command = k->ready_check->http = arena_strdup(c->arena, "");
        k->ready_check->tcp_port = 0;
    }
    int rc = edit_plain(c, f, m, e);

    return rc < 0 ? rc : ready_check_validate(k->ready_check, e);
}
