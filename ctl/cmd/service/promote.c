/* Implements `service promote`. */
#include "ctl/cmd/cmd.h"
#include "ctl/ops/promote.h"
#include "ctl/show/progress.h"

static int service_promote(struct ctl *c)
{
    struct progress_options o = { .ref = flags_arg(c->flags, 0),
                                  .quiet = flags_bool(c->flags, "quiet"),
                                  .timeout_ns = flags_duration(c->flags, "wait-timeout") };
    Skep__Service *service = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = service_get(ctl_context(c), o.ref, &service, &e);

    if (rc == 0)
        rc = service_send_promote(ctl_context(c), service->id, flags_bool(c->flags, "force"), &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", o.ref);
    o.service_id = service->id;
    return flags_bool(c->flags, "detach") ? 0 : progress_wait(c, &o);
}

/* clang-format off */
const struct cmd command_service_promote = {
    .name = "service promote", .run = service_promote, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "Continue an update that is paused after its canaries",
    .details = WAITS,
    OPTIONS(FLAG_DETACH, FLAG_EXIT_CODE,
            BOOL("force", 'f', "Promote even if the canaries are not running, or are still being monitored"),
            FLAG_PROGRESS, FLAG_QUIET, FLAG_WAIT),
};
/* clang-format on */
