/* Implements service stop and start. Both change every service first and wait afterwards, so that
 * services which depend on each other can be named in any order. */
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/show/progress.h"

struct change {
    bool stop;
    struct objects services; /* those that were changed */
};

static int change_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    struct change *change = ctx;
    Skep__Object *o = NULL;
    int rc = object_get(ctl_context(c), SKEP__KIND__KIND_SERVICE, ref, &o, e);

    if (rc == 0)
        rc = service_send_run(ctl_context(c), o->service->id, change->stop, e);
    if (rc < 0)
        return rc;
    LIST_ADD(&c->arena, change->services.count, change->services.items, o);
    (void)fprintf(c->out, "%s\n", ref);
    return 0;
}

static int service_stop(struct ctl *c)
{
    struct change change = { .stop = true };
    int64_t timeout_ns = flags_duration(c->flags, "wait-timeout");
    int status = ctl_each(c, change_one, &change);
    struct err e = { 0 };

    if (change.services.count == 0 || flags_bool(c->flags, "detach"))
        return status;
    const struct stop_limits limits = {
        .kill_ms = UINT64_MAX,
        .give_up_ms = timeout_ns > 0 ? (uint64_t)(timeout_ns / TEXT_NS_PER_MS) : UINT64_MAX,
    };
    int rc = wait_stopped_within(c, &change.services, &limits, &e);

    return rc < 0 ? ctl_error(c, rc, &e) : status;
}

static int service_start(struct ctl *c)
{
    struct strings notices = { 0 };
    struct change change = { .stop = false };
    int status = ctl_each(c, change_one, &change);

    if (change.services.count == 0 || flags_bool(c->flags, "detach"))
        return status;
    uint64_t changed_ms = client_now_ms(c->client);

    for (size_t i = 0; i < change.services.count; i++) {
        const Skep__Service *s = change.services.items[i]->service;
        const struct progress_options o = { .service_id = s->id,
                                            .notices = &notices,
                                            .ref = service_name(s),
                                            .quiet = flags_bool(c->flags, "quiet"),
                                            .changed_ms = changed_ms,
                                            .before = s,
                                            .version_before = s->meta->spec_version,
                                            .timeout_ns =
                                                flags_duration(c->flags, "wait-timeout") };

        if (change.services.count > 1 && !o.quiet)
            (void)fprintf(c->out, "Waiting for %s\n", o.ref);
        status |= progress_wait(c, &o);
    }
    progress_print_notices(c, &notices);
    return status;
}

/* clang-format off */
const struct cmd command_service_stop = {
    .name = "service stop", .run = service_stop, ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "Stop the tasks of one or more services, and keep their scale",
    .details = "A stopped service keeps its spec, addresses, ports and logs. The command waits until its tasks have "
               "ended.",
    OPTIONS(FLAG_DETACH, FLAG_WAIT),
};

const struct cmd command_service_start = {
    .name = "service start", .run = service_start, ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "Start one or more stopped services",
    .details = "The command waits until the services have converged. It also gives replicas that have failed for good "
               "one more attempt.",
    OPTIONS(FLAG_DETACH, FLAG_EXIT_CODE, FLAG_PROGRESS, FLAG_QUIET, FLAG_WAIT),
};
/* clang-format on */
