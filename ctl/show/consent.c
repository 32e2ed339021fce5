#include "ctl/show/consent.h"

#include <unistd.h>

#include "ctl/ops/dry_run.h"
#include "ctl/show/cluster_name.h"
#include "ctl/show/terminal.h"

static bool has_terminal(const struct ctl *c)
{
    return c->err_terminal != NULL && isatty(STDIN_FILENO);
}

int consent_ask(struct ctl *c, char *const *harms, size_t count, struct err *e)
{
    const char *cluster = cluster_name(c);
    char answer[16] = "";

    if (count == 0)
        return 0;
    for (size_t i = 0; i < count; i++)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, harms[i]));
    if (c->consent.given && c->consent.ask == NULL) /* by --yes */
        return 0;
    if (has_terminal(c)) {
        (void)fprintf(c->err, "Do this in cluster %s? [y/N] ", cluster);
        (void)fflush(c->err);
        if (fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y'))
            return 0;
    }
    return err_because(e, REASON(UNCONFIRMED),
                       err_set(e, ERR_PRECONDITION,
                               "this was not done in cluster %.100s; --yes confirms it", cluster));
}

int consent_ask_or_warn(struct ctl *c, char *const *risks, size_t count, struct err *e)
{
    if (c->consent.ask != NULL && has_terminal(c) && !client_is_dry(c->client))
        return consent_ask(c, risks, count, e);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(c->err, "Warning: %s\n", terminal_line(&c->arena, risks[i]));
    return 0;
}

int consent_to_plan(struct ctl *c, const Skep__PlanResponse *plan, struct err *e)
{
    if (plan == NULL || c->consent.given)
        return 0;
    int rc = consent_ask(c, plan->harms, plan->n_harms, e);

    c->consent.given = rc == 0 && plan->needs_confirmed;
    return rc;
}

int consent_rehearse(struct ctl *c, int (*writes)(struct ctl *c, const void *ctx), const void *ctx,
                     struct err *e)
{
    FILE *out = c->out, *err = c->err;
    struct objects projects = { 0 };
    struct dry_run run;

    if (c->consent.given || client_is_dry(c->client) ||
        object_list(ctl_context(c), SKEP__KIND__KIND_PROJECT, NULL, &projects, NULL) < 0 ||
        projects.count == 0)
        return 0;
    dry_run_begin(&run, ctl_context(c));
    run.results_only = true;
    c->out = c->err = ctl_discard();
    (void)writes(c, ctx);
    (void)fclose(c->out);
    c->out = out;
    c->err = err;
    (void)ctl_context(c); /* a caller's context must not keep the closed stream */
    int rc = dry_run_ask(&run, e);

    dry_run_end(&run);
    /* The real writes report all other errors. */
    return rc == -ERR_CANCELED ? rc : consent_to_plan(c, run.plan, e);
}

int consent_tell_of_mirrors(struct ctl *c, int (*write)(struct ctl *c, const void *ctx),
                            const void *ctx, struct err *e)
{
    struct objects mirrors = { 0 };
    struct dry_run run;

    if (c->err_terminal == NULL || client_is_dry(c->client))
        return 0;
    dry_run_begin(&run, ctl_context(c));
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_MIRROR, NULL, &mirrors, e);

    if (rc == 0 && mirrors.count > 0 && (rc = write(c, ctx)) == 0)
        rc = dry_run_ask(&run, e);
    dry_run_end(&run);
    for (size_t i = 0; run.plan != NULL && i < run.plan->n_mirror_warnings; i++)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, run.plan->mirror_warnings[i]));
    return rc == -ERR_CANCELED ? rc : 0;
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
