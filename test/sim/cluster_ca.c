#include "test/sim/cluster_ca.h"

#include <string.h>

#include "common/assert.h"
#include "managerd/model/routes.h"

#define HOUR_NS (3600 * TEXT_NS_PER_S)
#define REFILL_NS (34 * HOUR_NS)
#define RECOVERY_NS (72 * HOUR_NS)

static struct ca_name *get_name(struct sim_ca *ca, const char *name)
{
    for (size_t i = 0; i < ca->name_count; i++) {
        if (strcmp(ca->names[i].name, name) == 0)
            return &ca->names[i];
    }
    ASSERT(ca->name_count < CA_NAMES_MAX);
    ca->names[ca->name_count] =
        (struct ca_name){ .name = arena_strdup(&ca->arena, name), .directory = "" };
    return &ca->names[ca->name_count++];
}

static void require(struct sim_ca *ca, bool holds, const char *rule, const char *name)
{
    if (!holds && ca->broken.code == 0)
        (void)err_set(&ca->broken, ERR_INTERNAL, "%s for %s", rule, name);
}

static void note_trouble(struct sim_ca *ca)
{
    ca->troubled_ns = MAX(ca->troubled_ns, ca->world->wall_ns);
}

/* ---- the certificate authority ---- */

static Skep__AcmeAccount *create_account(struct arena *a)
{
    Skep__AcmeAccount *account = MESSAGE_NEW(a, acme_account);

    account->thumbprint = (char *)"thumbprint";
    return account;
}

/* The CA decides at once, so that an interrupted order costs as much as it can. */
static void count_order(struct sim_ca *ca, struct ca_name *n)
{
    int64_t now_ns = ca->world->wall_ns;

    ca->orders++;
    require(ca, ca->allows_early || now_ns >= n->renewal_ns, "T1: a second order in one lifetime",
            n->name);
    /* The limits are not meant for certificates that last a minute. */
    if (ca->lifetime_ms < CA_DAY_MS)
        return;
    require(ca, now_ns - n->failed_ns[0] > HOUR_NS, "T2: too many failed validations", n->name);
    require(ca, n->refilled_ns - now_ns <= 4 * REFILL_NS, "T2: too many certificates", n->name);
    if (n->outcome == ORDER_FAILED) {
        memmove(n->failed_ns, n->failed_ns + 1, sizeof(n->failed_ns) - sizeof(n->failed_ns[0]));
        n->failed_ns[CA_FAILURES_PER_HOUR - 1] = now_ns;
    } else {
        n->refilled_ns = MAX(n->refilled_ns, now_ns) + REFILL_NS;
    }
}

static void start_job(void *ctx, const struct issuer_job *job)
{
    struct sim_ca *ca = ctx;
    struct ca_name *n = get_name(ca, job->name);

    if (job->kind == JOB_QUESTION) {
        ca->questions++;
        n->asked = true;
        return;
    }
    require(ca, !n->busy, "T1: two jobs at once", n->name);
    if (job->kind == JOB_ORDER && strcmp(n->directory, job->directory) != 0)
        *n = (struct ca_name){ .name = n->name,
                               .directory = arena_strdup(&ca->arena, job->directory) };
    ca->dns_jobs += job->dns != NULL;
    n->busy = true;
    n->ordering = job->kind == JOB_ORDER;
    n->done_ms = ca->world->now_ms + ca->job_ms;
    n->outcome = ca->outcome;
    if (job->kind == JOB_ORDER && n->outcome != ORDER_NOT_PLACED)
        count_order(ca, n);
}

static void end_check(struct sim_ca *ca, const struct core_env *env, const struct ca_name *n)
{
    static const struct check_result passed = { 0 };

    if (ca->check.addresses[0].answer != ANSWER_RIGHT)
        note_trouble(ca);
    issuer_on_check(ca->issuer, env, n->name,
                    strncmp(n->name, "good", 4) == 0 ? &passed : &ca->check);
}

static void end_order(struct sim_ca *ca, const struct core_env *env, struct ca_name *n)
{
    int64_t lifetime_ns = (int64_t)ca->lifetime_ms * TEXT_NS_PER_MS;
    const struct order_result r = { .outcome = n->outcome,
                                    .reason = REASON(CA_REFUSED),
                                    .error = "no",
                                    .directory = n->directory,
                                    .key_pem = "key",
                                    .chain_pem = arena_printf(&ca->arena, "chain %u", ca->orders),
                                    .not_before_ns = env->wall_ns,
                                    .not_after_ns = env->wall_ns + lifetime_ns };

    if (n->outcome == ORDER_ISSUED)
        n->renewal_ns = env->wall_ns + lifetime_ns / 3 * 2;
    else
        note_trouble(ca);
    issuer_on_order(ca->issuer, env, n->name, &r);
}

/* Only a recent fault, or a recent change of the routes, excuses an expiry. */
static void check_expiries(struct sim_ca *ca, const struct core_env *env)
{
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_CERTIFICATE);
         o != NULL; o = store_next(env->store, o)) {
        const Skep__Certificate *c = (const Skep__Certificate *)o;

        if (c->not_after <= ca->seen_ns || c->not_after > env->wall_ns ||
            ca->troubled_ns >= MAX(c->not_before, c->not_after - RECOVERY_NS))
            continue;
        struct routed_name *names;
        size_t count = routes_names(&ca->arena, env->store, &names);

        require(ca, routes_find_name(names, count, c->name) == NULL, "T3: the certificate expires",
                c->name);
    }
    ca->seen_ns = env->wall_ns;
}

/* ---- the issuer as a core ---- */

static void start(void *core, const struct core_env *env)
{
    static const struct issuer_ops ops = { create_account, start_job };
    struct sim_ca *ca = core;

    (void)env;
    ca->issuer = issuer_new(&ops, ca);
}

static void stop(void *core)
{
    struct sim_ca *ca = core;

    issuer_free(TAKE_PTR(ca->issuer));
    for (struct ca_name *n = ca->names; n < ca->names + ca->name_count; n++) {
        if (n->busy || n->renewal_ns != n->stored_renewal_ns || ca->world->ages_lie)
            note_trouble(ca);
        n->busy = n->asked = false;
        n->renewal_ns = n->stored_renewal_ns;
    }
}

static void on_event(void *core, const struct store_event *ev)
{
    struct sim_ca *ca = core;

    issuer_on_event(ca->issuer, ev);
    if (ev->kind == SKEP__KIND__KIND_SERVICE && routes_touched(ev))
        note_trouble(ca);
    if (ev->kind != SKEP__KIND__KIND_CERTIFICATE || ev->after == NULL)
        return;
    struct ca_name *n = get_name(ca, ((const Skep__Certificate *)ev->after)->name);

    n->stored_renewal_ns = n->renewal_ns;
    ca->writes++;
}

static uint64_t run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct sim_ca *ca = core;

    check_expiries(ca, env);
    for (struct ca_name *n = ca->names; n < ca->names + ca->name_count; n++) {
        if (n->asked)
            (void)issuer_on_advice(ca->issuer, env, n->name, &ca->advice);
        n->asked = false;
        if (!n->busy || n->done_ms > env->now_ms)
            continue;
        n->busy = false;
        if (n->ordering)
            end_order(ca, env, n);
        else
            end_check(ca, env, n);
    }
    if (issuer_due_ms(ca->issuer) <= env->now_ms)
        issuer_run(ca->issuer, env, tx);
    uint64_t due_ms = issuer_due_ms(ca->issuer);

    for (const struct ca_name *n = ca->names; n < ca->names + ca->name_count; n++) {
        if (n->busy)
            due_ms = MIN(due_ms, n->done_ms);
        if (n->asked)
            due_ms = MIN(due_ms, env->now_ms + WORLD_TICK_MS);
    }
    return due_ms;
}

static void on_result(void *core, int rc)
{
    issuer_on_result(((struct sim_ca *)core)->issuer, rc);
}

void sim_ca_init(struct sim_ca *ca, struct world *w)
{
    static const struct core_ops ops = { .name = "issuer",
                                         .start = start,
                                         .stop = stop,
                                         .on_event = on_event,
                                         .run = run,
                                         .on_result = on_result };

    *ca = (struct sim_ca){
        .world = w, .lifetime_ms = 90 * CA_DAY_MS, .job_ms = WORLD_TICK_MS, .outcome = ORDER_ISSUED
    };
    sim_ca_resolve(ca, "10.0.0.1", ANSWER_RIGHT);
    world_add_core(w, &ops, ca);
}

void sim_ca_deinit(struct sim_ca *ca)
{
    issuer_free(ca->issuer);
    arena_deinit(&ca->arena);
}

void sim_ca_resolve(struct sim_ca *ca, const char *address, enum check_answer answer)
{
    int rc = ip_parse(address, &ca->check.addresses[0].ip, NULL);

    ASSERT(rc == 0);
    ca->check.addresses[0].answer = answer;
    ca->check.address_count = 1;
}

void sim_ca_skip(struct sim_ca *ca, uint64_t ms)
{
    ca->world->now_ms += ms;
    ca->world->wall_ns += (int64_t)ms * TEXT_NS_PER_MS;
}

bool sim_ca_is_ordering(struct sim_ca *ca, const char *name)
{
    const struct ca_name *n = get_name(ca, name);

    return n->busy && n->ordering;
}
