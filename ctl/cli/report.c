#include "ctl/cli/report.h"

#include <string.h>

#include "common/clock.h"
#include "common/text.h"
#include "ctl/cli/cli.h"
#include "ctl/client/objects.h"
#include "ctl/json/json.h"

static const struct {
    const char *text;
    int exit_code;
} outcomes[] = {
    [OUTCOME_CONVERGED] = { "converged", 0 },
    [OUTCOME_FAILED] = { "failed", CMD_EXIT_FAILED },
    [OUTCOME_ROLLED_BACK] = { "rolled-back", 2 },
    [OUTCOME_PAUSED] = { "paused", 3 },
    [OUTCOME_TIMED_OUT] = { "timed-out", 4 },
    [OUTCOME_AWAITS_PROMOTION] = { "awaits-promotion", 5 },
    [OUTCOME_INTERRUPTED] = { "interrupted", 130 },
};

/* ---- objects ---- */

static json_t *begin(const char *type, const Skep__Service *s)
{
    char time[TEXT_TIME_MAX];
    json_t *o = json_object();

    json_set_string(o, "Type", type);
    json_set_string(o, "Time", text_format_time(time, clock_wall_ns()));
    if (s != NULL) {
        json_set_string(o, "Service", service_name(s));
        json_set_string(o, "ServiceID", s->id);
    }
    return o;
}

static void set_text(json_t *o, const char *key, const char *text)
{
    if (text[0] != '\0')
        json_set_string(o, key, text);
}

/* Unlike json_set_integer(), this keeps a 0. */
static void set_number(json_t *o, const char *key, int64_t number)
{
    (void)json_object_set_new(o, key, json_integer(number));
}

static void set_update(json_t *o, const Skep__Service *s)
{
    const Skep__UpdateStatus *u = s != NULL ? s->update_status : NULL;

    if (u == NULL || u->state == SKEP__UPDATE_STATUS__STATE__NONE)
        return;
    json_set_string(o, "UpdateState", text_update_state(u->state));
    json_set_string(o, "UpdateMessage", u->message);
}

/* Takes ownership of o. cmd_main() reports errors of standard output. */
static void print(struct ctl *c, json_t *o)
{
    if (c->report.json != NULL) {
        (void)json_dumpf(o, c->report.json, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)fputc('\n', c->report.json);
        (void)fflush(c->report.json);
    }
    json_decref(o);
}

void report_progress(struct ctl *c, const Skep__Service *s, const char *message)
{
    json_t *o = begin("progress", s);

    json_set_string(o, "Message", message);
    set_update(o, s);
    print(c, o);
}

void report_counts(struct ctl *c, const Skep__Service *s, uint64_t running, uint64_t desired)
{
    json_t *o = begin("progress", s);

    set_number(o, "Running", (int64_t)running);
    set_number(o, "Desired", (int64_t)desired);
    set_update(o, s);
    print(c, o);
}

void report_details(struct ctl *c, json_t *details)
{
    json_t *o = begin("progress", NULL);

    (void)json_object_update(o, details);
    print(c, o);
}

void report_task(struct ctl *c, const Skep__Service *s, const Skep__Task *t)
{
    if (c->report.json == NULL || t->status == NULL)
        return;
    json_t *o = begin("task", s);

    json_set_string(o, "TaskID", t->id);
    json_set_integer(o, "Slot", (int64_t)t->slot);
    set_text(o, "NodeID", t->node_id);
    json_set_string(o, "State", text_task_state(t->status->state));
    set_text(o, "Error", t->status->error);
    print(c, o);
}

void report_outcome(struct ctl *c, const Skep__Service *s, enum outcome outcome)
{
    c->report.outcome = MAX(c->report.outcome, outcome);
    if (s == NULL)
        return;
    json_t *o = begin("result", s);

    json_set_string(o, "Outcome", outcomes[outcome].text);
    set_update(o, s);
    print(c, o);
}

/* ---- the command ---- */

/* Both options are about a wait, so they turn it on where --detach is the default. Compose's
 * commands have --progress from their group, with more values, and wait even with --detach. */
static int check_options(struct ctl *c, bool json, struct err *e)
{
    const char *format = flags_string(c->flags, "progress");

    if (!cmd_lists(c->cmd, "progress"))
        return 0;
    if (!json && format[0] != '\0' && strcmp(format, "auto") != 0) {
        c->bad_flag = "progress";
        c->bad_value = format;
        return err_set(e, ERR_INVALID, "use auto or json");
    }
    if ((!json && !c->report.detailed) || !cmd_lists(c->cmd, "detach"))
        return 0;
    if (flags_given(c->flags, "detach") && flags_bool(c->flags, "detach"))
        return err_set(e, ERR_INVALID, "--detach conflicts with %s, which reports on the wait",
                       json ? "--progress=json" : "--detailed-exit-code");
    return flags_set(c->flags, "detach", "false", e);
}

static int finish(struct ctl *c, int status)
{
    struct report *r = &c->report;
    json_t *o = begin("end", NULL);

    if (status != 0 && r->outcome <= OUTCOME_AWAITS_PROMOTION)
        r->outcome = OUTCOME_FAILED;
    if (r->detailed && status != FLAGS_EXIT_USAGE)
        status = outcomes[r->outcome].exit_code;
    json_set_string(o, "Outcome", outcomes[r->outcome].text);
    set_number(o, "ExitCode", status);
    set_text(o, "Error", r->error);
    print(c, o);
    return status;
}

int report_run(struct ctl *c, int (*run)(struct ctl *c))
{
    FILE *out = c->out, *out_terminal = c->out_terminal;
    struct err e = { 0 };

    /* A dry run waits for nothing, and has its own output. */
    if (!cmd_lists(c->cmd, "detailed-exit-code") ||
        (cmd_lists(c->cmd, "dry-run") && flags_bool(c->flags, "dry-run")))
        return run(c);
    bool json = strcmp(flags_string(c->flags, "progress"), "json") == 0;

    c->report = (struct report){ .json = json ? out : NULL,
                                 .detailed = flags_bool(c->flags, "detailed-exit-code") };
    if (json) {
        c->out = c->err;
        c->out_terminal = c->err_terminal;
    }
    int rc = check_options(c, json, &e);
    int status = rc < 0 ? ctl_error(c, rc, &e) : run(c);

    c->out = out;
    c->out_terminal = out_terminal;
    return finish(c, status);
}
