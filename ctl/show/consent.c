#include "ctl/show/consent.h"

#include <unistd.h>

#include "ctl/ops/dry_run.h"
#include "ctl/show/cluster_name.h"
#include "ctl/show/terminal.h"

int consent_ask(struct ctl *c, char *const *harms, size_t count, struct err *e)
{
    const char *cluster = cluster_name(c);
    char answer[16] = "";

    if (count == 0)
        return 0;
    (void)fflush(c->out);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, harms[i]));
    if (c->consent.given && c->consent.ask == NULL) /* by --yes */
        return 0;
    if (c->err_terminal != NULL && isatty(STDIN_FILENO)) {
        (void)fprintf(c->err, "Do this in cluster %s? [y/N] ", cluster);
        (void)fflush(c->err);
        if (fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y'))
            return 0;
    }
    return err_because(e, REASON(UNCONFIRMED),
                       err_set(e, ERR_PRECONDITION,
                               "this was not done in cluster %.100s; --yes confirms it", cluster));
}

int consent_to_plan(struct ctl *c, const Skep__PlanResponse *plan, struct err *e)
{
    if (plan == NULL || c->consent.given)
        return 0;
    int rc = consent_ask(c, plan->harms, plan->n_harms, e);

    c->consent.given = rc == 0 && plan->needs_confirmed;
    return rc;
}

static bool may_rehearse(struct ctl *c, Skep__Kind concerned)
{
    struct objects all = { 0 };

    return !client_is_dry(c->client) &&
           object_list(ctl_context(c), concerned, NULL, &all, NULL) == 0 && all.count > 0;
}

/* Fails only if it was interrupted, because the real writes report all other errors. */
static int rehearse(struct ctl *c, consent_writes_fn *writes, const void *ctx, struct dry_run *run,
                    struct err *e)
{
    FILE *out = c->out, *err = c->err;

    c->out = c->err = ctl_discard();
    (void)writes(c, ctx);
    (void)fclose(c->out);
    c->out = out;
    c->err = err;
    (void)ctl_context(c); /* a caller's context must not keep the closed stream */
    int rc = dry_run_ask(run, e);

    dry_run_end(run);
    return rc == -ERR_CANCELED ? rc : 0;
}

int consent_rehearse(struct ctl *c, consent_writes_fn *writes, const void *ctx, struct err *e)
{
    struct dry_run run;

    if (c->consent.given || !may_rehearse(c, SKEP__KIND__KIND_PROJECT))
        return 0;
    dry_run_begin(&run, ctl_context(c));
    run.results_only = true;
    int rc = rehearse(c, writes, ctx, &run, e);

    return rc < 0 ? rc : consent_to_plan(c, run.plan, e);
}

int consent_to_one_copy(struct ctl *c, consent_writes_fn *writes, const void *ctx, struct err *e)
{
    struct dry_run run;

    if (c->err_terminal == NULL || !may_rehearse(c, SKEP__KIND__KIND_MIRROR))
        return 0;
    dry_run_begin(&run, ctl_context(c));
    int rc = rehearse(c, writes, ctx, &run, e);

    if (rc < 0 || run.plan == NULL)
        return rc;
    if (run.plan->weakens_protected && c->consent.ask != NULL && isatty(STDIN_FILENO))
        return consent_ask(c, run.plan->mirror_warnings, run.plan->n_mirror_warnings, e);
    for (size_t i = 0; i < run.plan->n_mirror_warnings; i++)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, run.plan->mirror_warnings[i]));
    return 0;
}

static int write_each(struct ctl *c, const void *one)
{
    return ctl_each(c, *(ctl_one_fn *const *)one, NULL);
}

int consent_each(struct ctl *c, ctl_one_fn *one)
{
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = consent_rehearse(c, write_each, &one, &e);

    return rc < 0 ? ctl_error(c, rc, &e) : ctl_each(c, one, NULL);
}

static int write_one(struct ctl *c, const void *request)
{
    return client_call(c->client, request, &c->arena, NULL, NULL);
}

/* A refusal has room for only one harm, and a plan lists them all. */
static int ask_after_refusal(struct consent *consent, const struct client_request *r, struct err *e)
{
    return consent_rehearse(CONTAINER_OF(consent, struct ctl, consent), write_one, r, e);
}

void consent_init(struct ctl *c)
{
    bool has_option = cmd_lists(c->cmd, "yes");

    c->consent.given = has_option && flags_bool(c->flags, "yes");
    c->consent.ask = has_option && !c->consent.given ? ask_after_refusal : NULL;
}
