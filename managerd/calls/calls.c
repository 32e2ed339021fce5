/* Makes the state that the handlers share, and runs or ends the calls that wait. */
#include "managerd/calls/calls.h"

#include "common/random.h"
#include "managerd/calls/audit_calls.h"
#include "managerd/calls/internal.h"
#include "managerd/exchange/exchanges.h"
#include "managerd/logs/broker.h"
#include "managerd/repository/repository.h"

struct calls *calls_new(const struct calls_setup *setup)
{
    struct calls *calls = xcalloc(1, sizeof(*calls));

    calls->state_dir = setup->state_dir;
    calls->election_ms = setup->election_ms;
    calls->loop = setup->loop;
    calls->worker = setup->worker;
    calls->plan_worker = setup->plan_worker;
    calls->external_worker = setup->external_worker;
    calls->replica = setup->replica;
    calls->peers = setup->peers;
    calls->host = setup->host;
    prng_init(&calls->prng, random_u64());
    calls->logs = log_broker_new();
    audit_calls_init(calls);
    exchange_calls_init(calls);
    repository_calls_init(calls);
    return calls;
}

void calls_free(struct calls *calls)
{
    if (calls == NULL)
        return;
    loop_timer_cancel(calls->loop, &calls->answers_timer);
    problem_calls_drop(calls);
    traffic_deinit(&calls->traffic);
    notify_calls_free(calls);
    repository_free(calls->repository);
    plan_calls_free(calls);
    external_calls_free(calls);
    log_broker_free(calls->logs);
    image_sources_deinit(&calls->image_sources);
    exchanges_free(calls->exchanges);
    audit_calls_free(calls);
    free(calls);
}

void calls_run_changes(struct calls *calls)
{
    control_changes_run(calls);
    audit_calls_run(calls);
}

void calls_run_answers(struct calls *calls)
{
    if (replica_leading(calls->replica))
        agent_calls_run(calls);
    exchange_calls_run(calls); /* may invite an agent, which log_calls_run() then answers */
    log_calls_run(calls);
    control_watches_run(calls);
    problem_calls_run(calls);
    notify_calls_run(calls);
    repository_calls_run(calls);
}

void calls_on_leader_event(struct calls *calls, const struct store_event *ev)
{
    log_broker_on_event(calls->logs, ev);
    problems_on_event(&calls->problems, ev);
    traffic_on_event(&calls->traffic, replica_store(calls->replica), ev, loop_now_ms(calls->loop));
}

void calls_on_snapshot(struct calls *calls)
{
    control_watches_drop(calls);
}

void calls_on_step_down(struct calls *calls)
{
    agent_calls_drop(calls);
    log_calls_drop(calls);
    repository_drop(calls->repository);
    problem_calls_drop(calls);
    traffic_deinit(&calls->traffic);
}

void calls_drop(struct calls *calls)
{
    agent_calls_redirect_all(calls);
    control_watches_drop(calls);
    control_changes_drop(calls);
    exchange_calls_drop(calls);
    backup_calls_drop(calls);
    plan_calls_drop(calls);
    ca_calls_drop(calls);
    external_calls_drop(calls);
    notify_calls_drop(calls);
    repository_drop(calls->repository);
}
