#include "managerd/entrance/dns_records.h"

#include <stdlib.h>

#include "common/linux/job.h"
#include "common/log.h"
#include "common/message.h"
#include "common/thread.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/entrance/core/dns.h"
#include "managerd/https/dns/provider.h"
#include "managerd/model/dns_names.h"

struct dns_job {
    struct calls *calls;
    struct job *thread;
    struct arena arena;
    const Skep__DnsSettings *settings;
    struct provider_call call;
    struct provider_answer answer;
};

static void run(struct calls *calls);

static void on_timer(void *ctx, uint64_t now_ms)
{
    (void)now_ms; /* run() reads the loop's time */
    run(ctx);
}

/* ---- calls ---- */

static void free_job(void *ctx)
{
    struct dns_job *j = ctx;

    arena_deinit(&j->arena);
    free(j);
}

static void ask_provider(void *ctx, struct job *thread)
{
    struct dns_job *j = ctx;
    int cancel_fd = job_cancel_fd(thread);

    thread_drop_priority(); /* the program would inherit it */
    j->answer = provider_ask(&(struct provider){ &j->arena, j->settings, &cancel_fd }, &j->call);
}

static void on_answer(void *ctx)
{
    struct dns_job *j = ctx;
    struct dns_state *d = dns_of(j->calls);

    if (j->answer.error != NULL)
        log_warn("dns.provider_failed", "name=%s error=\"%s\"", j->call.name, j->answer.error);
    else if (j->call.action == PROVIDER_CREATE && j->answer.ticket.id == 0)
        log_info("dns.record_added", "name=%s address=%s", j->call.name, j->call.value);
    else if (j->call.action == PROVIDER_DELETE && j->answer.ticket.id == 0)
        log_info("dns.record_removed", "name=%s address=%s", j->call.name, j->call.value);
    dns_keeper_on_answer(d->keeper, &j->answer, loop_now_ms(j->calls->loop));
    loop_timer_set(j->calls->loop, &d->timer, 0, on_timer, j->calls);
    free_job(TAKE_PTR(d->job));
}

static void start_job(struct calls *calls, const struct provider_call *call)
{
    const Skep__DnsSettings *settings = dns_settings_of(replica_store(calls->replica));
    struct dns_job *j = xcalloc(1, sizeof(*j));
    struct err e = { 0 };

    dns_of(calls)->job = j;
    j->calls = calls;
    j->settings = (Skep__DnsSettings *)message_clone_arena(&j->arena, &settings->base);
    j->call = *call;
    j->call.name = arena_strdup(&j->arena, call->name);
    if (call->value != NULL)
        j->call.value = arena_strdup(&j->arena, call->value);
    if (call->traits != NULL)
        j->call.traits = (Skep__DnsTraits *)message_clone_arena(&j->arena, &call->traits->base);
    j->thread = job_launch(calls->loop, ask_provider, on_answer, j, &e);
    if (j->thread != NULL)
        return;
    j->answer.error = arena_strdup(&j->arena, e.message);
    on_answer(j);
}

/* ---- the part ---- */

static void on_stored(void *ctx, int rc, const struct err *e)
{
    struct calls *calls = ctx;
    struct dns_state *d = dns_of(calls);

    (void)e; /* the keeper tries again */
    d->proposing = false;
    if (d->keeper != NULL)
        dns_keeper_on_result(d->keeper, rc);
    loop_timer_set(calls->loop, &d->timer, 0, on_timer, calls);
}

static void run_keeper(struct calls *calls)
{
    const struct core_env env = replica_env(calls->replica);
    struct store_tx *tx = store_tx_new();
    const struct provider_call *call = dns_keeper_run(dns_of(calls)->keeper, &env, tx);

    dns_of(calls)->proposing = store_tx_action_count(tx) > 0;
    if (dns_of(calls)->proposing)
        replica_propose_essential(calls->replica, tx, NULL, on_stored, calls);
    else if (call != NULL)
        start_job(calls, call);
    store_tx_free(tx);
}

static void run(struct calls *calls)
{
    struct dns_state *d = dns_of(calls);

    /* The result of an earlier leadership's proposal must not reach a new keeper. */
    if (d->keeper == NULL && !d->proposing && replica_leading(calls->replica))
        d->keeper = dns_keeper_new();
    if (d->keeper != NULL && dns_keeper_due_ms(d->keeper) <= loop_now_ms(calls->loop))
        run_keeper(calls);
    if (d->keeper != NULL && dns_keeper_due_ms(d->keeper) != CORE_NEVER)
        loop_timer_set(calls->loop, &d->timer, dns_keeper_due_ms(d->keeper), on_timer, calls);
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    if (dns_of(calls)->keeper != NULL)
        dns_keeper_on_event(dns_of(calls)->keeper, ev);
}

static void on_step_down(struct calls *calls)
{
    struct dns_state *d = dns_of(calls);

    if (d->job != NULL)
        job_abandon(TAKE_PTR(d->job)->thread, 0, free_job);
    dns_keeper_free(TAKE_PTR(d->keeper));
    dns_calls_drop(calls);
}

static void deinit(struct calls *calls)
{
    on_step_down(calls);
    loop_timer_cancel(calls->loop, &dns_of(calls)->timer);
}

static const struct method methods[] = { DNS_METHODS(METHOD_ROW) };

const struct part dns_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct dns_state),
    .deinit = deinit,
    .run = run,
    .on_event = on_event,
    .on_step_down = on_step_down,
    .drop = dns_calls_drop,
};
