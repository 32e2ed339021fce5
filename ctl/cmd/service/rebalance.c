/* Implements `service rebalance`: asks the leader to begin, and follows its work. */
#include <inttypes.h>
#include <string.h>

#include "ctl/cmd/service/service.h"
#include "ctl/json/json_rebalance.h"
#include "ctl/ops/rebalance.h"
#include "ctl/watch/watch.h"

#define STATE(name) SKEP__REBALANCE_STATUS__STATE__##name

enum { LOOK_MS = 200, LINE_BYTES_MAX = 1024 };

/* What has been printed about one service. */
struct follower {
    struct ctl *c;
    const Skep__Service *service;
    bool dry;
    uint64_t number; /* of the rebalancing */
    uint32_t moved_count;
    char activity[LINE_BYTES_MAX];
    enum outcome outcome;
};

static void say(const struct follower *f, const char *text)
{
    report_progress(f->c, f->service, text);
    if (cmd_lists(f->c->cmd, "quiet") && flags_bool(f->c->flags, "quiet"))
        return;
    (void)fprintf(f->c->out, "%s: %s\n", service_name(f->service), text);
}

static const char *reason_text(Skep__RebalanceMove__Reason reason)
{
    static const char *const texts[] = { "to spread the replicas", "to meet its placement rules",
                                         "to follow a placement preference", "to pack the replicas",
                                         "to even out the nodes" };

    return (unsigned)reason < ARRAY_LEN(texts) ? texts[reason] : "to improve the placement";
}

static const char *move_text(struct arena *a, const struct follower *f, const char *verb,
                             const Skep__RebalanceMove *m)
{
    return arena_printf(a, "%s %s.%" PRIu64 " from %s to %s, %s", verb, service_name(f->service),
                        m->slot, m->from_hostname, m->to_hostname, reason_text(m->reason));
}

static void show_moves(struct follower *f, const Skep__RebalanceStatus *status, struct arena *a)
{
    const char *verb = f->dry ? "would move" : "moved";

    if (status->number != f->number)
        f->moved_count = 0;
    f->number = status->number;
    size_t fresh = status->moved_count - MIN(f->moved_count, status->moved_count);
    size_t listed = MIN(fresh, status->n_moved);

    if (fresh > listed)
        say(f, arena_printf(a, "%s %zu tasks that are not listed", verb, fresh - listed));
    for (size_t i = status->n_moved - listed; i < status->n_moved; i++)
        say(f, move_text(a, f, verb, status->moved[i]));
    f->moved_count = status->moved_count;
}

static void show_activity(struct follower *f, const Skep__RebalanceStatus *status, struct arena *a)
{
    const char *text = status->message;

    if (status->n_moving == 1)
        text = arena_printf(a, "starting the replacement of %s.%" PRIu64 " on %s",
                            service_name(f->service), status->moving[0]->slot,
                            status->moving[0]->to_hostname);
    else if (status->n_moving > 1)
        text = arena_printf(a, "starting %zu replacements", status->n_moving);
    if (text[0] != '\0' && strncmp(text, f->activity, sizeof(f->activity) - 1) != 0)
        say(f, text);
    (void)snprintf(f->activity, sizeof(f->activity), "%s", text);
}

static void show(struct follower *f, const Skep__RebalanceStatus *status)
{
    CLEANUP_ARENA struct arena a = { 0 };
    uint32_t count = status->moved_count;

    show_moves(f, status, &a);
    if (status->state == STATE(RUNNING)) {
        show_activity(f, status, &a);
        return;
    }
    if (status->state != STATE(COMPLETED) && f->dry) {
        say(f, arena_printf(&a, "the rebalancing would stop: %s", status->message));
    } else if (status->state != STATE(COMPLETED)) {
        f->outcome = OUTCOME_FAILED;
        (void)ctl_fail(f->c, "the rebalancing of service %s has stopped: %s",
                       service_name(f->service), status->message);
    } else if (count == 0) {
        say(f, arena_printf(&a, "nothing to move: %s", status->message));
    } else {
        say(f, arena_printf(&a, "%" PRIu32 " task%s %s; %s", count, count == 1 ? "" : "s",
                            f->dry ? "would move" : "moved", status->message));
    }
}

/* ---- waiting ---- */

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    Skep__Service *now = NULL;
    int rc = service_get(scratch, f->service->id, &now, e);

    if (rc == 0 && now->rebalance != NULL) {
        show(f, now->rebalance);
        w->done = now->rebalance->state != STATE(RUNNING);
    }
    return rc;
}

static int follow_all(struct ctl *c, const struct rebalance_order *o)
{
    uint64_t deadline_ms = ctl_wait_deadline(c);
    int status = 0;

    for (size_t i = 0; i < o->count; i++) {
        struct follower f = { .c = c, .service = o->services[i] };
        struct watch w = { .look = look,
                           .ctx = &f,
                           .pause_ms = LOOK_MS,
                           .deadline_ms = deadline_ms,
                           .catch_interrupt = true };
        struct err e = { 0 };
        int rc =
            watch_run(ctl_context(c), &w, &e, "the rebalancing of %s", service_name(f.service));

        if (rc == -ERR_CANCELED) {
            f.outcome = OUTCOME_INTERRUPTED;
        } else if (rc == WATCH_TIMED_OUT) {
            f.outcome = OUTCOME_TIMED_OUT;
            (void)ctl_fail(c, "service %s was not rebalanced within --wait-timeout",
                           service_name(f.service));
        } else if (rc < 0) {
            f.outcome = OUTCOME_FAILED;
            (void)ctl_error(c, rc, &e);
        }
        report_outcome(c, f.service, f.outcome);
        if (f.outcome != OUTCOME_CONVERGED)
            status = CMD_EXIT_FAILED;
        if (rc != 0 && rc != -ERR_NOT_FOUND) {
            (void)fprintf(c->out, "Operation continuing in background.\n"
                                  "Use `ctl service rebalance --cancel` to end it.\n");
            break;
        }
    }
    return status;
}

int services_rebalance_all(struct ctl *c)
{
    struct rebalance_order o = { .by_load = true };
    struct err e = { 0 };
    int rc = rebalance_all(ctl_context(c), &o, &e);

    if (rc == 0)
        rc = rebalance_send(ctl_context(c), &o, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : follow_all(c, &o);
}

/* ---- the dry run ---- */

static void print_plan_json(struct ctl *c, const struct rebalance_order *o, const char *incomplete)
{
    json_t *services = json_array();

    for (size_t i = 0; i < o->count; i++) {
        const Skep__Service *s = o->services[i];

        if (s->rebalance != NULL)
            (void)json_array_append_new(services, json_pack("{ssssso}", "ID", s->id, "Name",
                                                            service_name(s), "RebalanceStatus",
                                                            rebalance_status_json(s->rebalance)));
    }
    json_t *plan = json_pack("{soss}", "Services", services, "Incomplete", incomplete);

    (void)json_dumpf(plan, c->out, JSON_COMPACT);
    (void)fputc('\n', c->out);
    json_decref(plan);
}

static int print_plan(struct ctl *c, struct rebalance_order *o, bool as_json)
{
    const char *incomplete = "";
    struct err e = { 0 };
    int rc = o->count > 0 ? rebalance_plan(ctl_context(c), o, &incomplete, &e) : 0;

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (as_json) {
        print_plan_json(c, o, incomplete);
        return 0;
    }
    for (size_t i = 0; i < o->count; i++) {
        struct follower f = { .c = c, .service = o->services[i], .dry = true };

        if (f.service->rebalance != NULL)
            show(&f, f.service->rebalance);
    }
    if (incomplete[0] != '\0')
        (void)fprintf(c->out, "This plan is incomplete: %s.\n", incomplete);
    (void)fprintf(c->out, "This was a dry run; nothing was changed.\n");
    return 0;
}

/* ---- the command ---- */

/* Looks up all names first, so that a wrong one starts nothing. */
static int gather(struct ctl *c, struct rebalance_order *o, struct err *e)
{
    size_t count = flags_arg_count(c->flags);

    if (count == 0)
        return rebalance_all(ctl_context(c), o, e);
    o->services = arena_array(&c->arena, count, sizeof(Skep__Service *));
    for (; o->count < count; o->count++) {
        Skep__Service **s = &o->services[o->count];
        int rc = service_get(ctl_context(c), flags_arg(c->flags, o->count), s, e);

        if (rc < 0)
            return rc;
        if ((*s)->spec == NULL || (*s)->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
            return err_set(
                e, ERR_INVALID,
                "service %s is global or a job; only replicated services can be rebalanced",
                service_name(*s));
    }
    return 0;
}

static void print_cancelled(struct ctl *c, const struct rebalance_order *o)
{
    for (size_t i = 0; i < o->count; i++) {
        const struct follower f = { .c = c, .service = o->services[i] };
        const Skep__RebalanceStatus *was = f.service->rebalance;

        say(&f, was != NULL && was->state == STATE(RUNNING) ? "the rebalancing is cancelled"
                                                            : "no rebalancing is under way");
    }
}

static int service_rebalance(struct ctl *c)
{
    struct rebalance_order o = { .by_load = flags_arg_count(c->flags) == 0,
                                 .cancel = flags_bool(c->flags, "cancel") };
    const char *format = flags_string(c->flags, "format");
    bool dry = flags_bool(c->flags, "dry-run");
    struct err e = { 0 };

    if (format[0] != '\0' && !dry)
        return ctl_fail(c, "--format needs --dry-run");
    if (format[0] != '\0' && strcmp(format, "text") != 0 && strcmp(format, "json") != 0)
        return ctl_fail(c, "invalid --format \"%.40s\": use text or json", format);
    if (dry && o.cancel)
        return ctl_fail(c, "--cancel conflicts with --dry-run");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = gather(c, &o, &e);

    if (rc == 0 && !dry)
        rc = rebalance_send(ctl_context(c), &o, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (format[0] == '\0')
        format = flags_string(c->flags, "progress"); /* a script that reads JSON gets JSON */
    if (dry)
        return print_plan(c, &o, strcmp(format, "json") == 0);
    if (o.count == 0)
        (void)fprintf(c->err, "There is no replicated service.\n");
    if (o.cancel)
        print_cancelled(c, &o);
    return o.cancel || flags_bool(c->flags, "detach") ? 0 : follow_all(c, &o);
}

/* clang-format off */
const struct cmd command_service_rebalance = {
    .name = "service rebalance", .run = service_rebalance, .own_dry_run = true,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "service",
    .summary = "Move running tasks to nodes that suit them better",
    .details = "Each replacement is ready before the old task stops. Without names, all replicated services are "
               "rebalanced, and crowded nodes are relieved too. The leader does the work, so Ctrl-C leaves it going.",
    OPTIONS(BOOL("cancel", 0, "Begin no further move; moves under way are finished"),
            FLAG_DETACH,
            FLAG_EXIT_CODE,
            FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            FLAG_PROGRESS,
            FLAG_QUIET,
            FLAG_WAIT),
};
/* clang-format on */
