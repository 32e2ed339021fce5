/* Checks the rules C1 to C4 of the scheduled service. */
#include "test/sim/mix/life.h"

#define PERIOD_NS (PERIOD_S * TEXT_NS_PER_S)

/* A run that keeps failing has its history of five tasks, one that has just ended, and the next. */
enum { TASKS_MAX = 120, RUN_TASKS_MAX = 7, ENTRIES_MAX = 100 + RUNS_KEPT };

static void require(struct life *l, bool holds, const char *rule)
{
    if (!holds)
        life_break(l, "%s", rule);
}

static const Skep__ScheduleRun *same_entry(const Skep__ScheduleStatus *status,
                                           const Skep__ScheduleRun *r)
{
    for (size_t i = 0; status != NULL && i < status->n_runs; i++) {
        if (status->runs[i]->number == r->number &&
            status->runs[i]->scheduled_at == r->scheduled_at)
            return status->runs[i];
    }
    return NULL;
}

static void check_entry(struct life *l, const Skep__ScheduleRun *was, const Skep__ScheduleRun *r)
{
    int64_t last_ns = MAX(r->scheduled_at, r->scheduled_until);

    if (r->started_at != 0 && (was == NULL || was->started_at == 0)) {
        require(l, r->number > l->runs.started, "C2: a run starts twice");
        l->runs.started = r->number;
    }
    if (r->scheduled_at == 0 || (was != NULL && was->scheduled_until == r->scheduled_until))
        return;
    int64_t first_ns = was != NULL ? was->scheduled_until + PERIOD_NS : r->scheduled_at;

    require(l, first_ns > l->runs.recorded_ns && last_ns >= first_ns,
            "C1: a time is recorded twice");
    require(l, first_ns <= l->runs.recorded_ns + PERIOD_NS, "C1: a time is lost");
    require(l, last_ns <= l->world.wall_ns, "C1: a time is recorded before it has come");
    l->runs.recorded_ns = last_ns;
}

void mix_runs_service(struct life *l, const Skep__Service *from, const Skep__Service *to)
{
    const Skep__ScheduleStatus *was = from->schedule_status, *now = to->schedule_status;
    size_t ended = 0;

    l->runs.counting &= from->run_state == SKEP__RUN_STATE__RUN_ACTIVE;
    if (now == NULL)
        return;
    /* The times before the creation and during a stop do not count. */
    if (!l->runs.counting && (was == NULL || was->next_at == 0) && now->next_at != 0) {
        l->runs.counting = true;
        l->runs.recorded_ns = now->next_at - PERIOD_NS;
        /* The first time may have come between the start and the orchestrator's look. */
        for (size_t i = 0; i < now->n_runs; i++) {
            if (now->runs[i]->scheduled_at == now->next_at - PERIOD_NS &&
                same_entry(was, now->runs[i]) == NULL)
                l->runs.recorded_ns = now->next_at - 2 * PERIOD_NS;
        }
        require(l, l->runs.recorded_ns <= l->world.wall_ns || l->world.ages_lie,
                "C1: the first time is lost");
    }
    for (size_t i = 0; i < now->n_runs; i++) {
        check_entry(l, same_entry(was, now->runs[i]), now->runs[i]);
        ended += now->runs[i]->state > SKEP__SCHEDULE_RUN__STATE__RUNNING &&
                 now->runs[i]->state != SKEP__SCHEDULE_RUN__STATE__REPLACED;
    }
    require(l, ended <= (size_t)2 * RUNS_KEPT, "C4: the history grows");
}

void mix_runs_task(struct life *l, const Skep__Task *created)
{
    if (created->cause != SKEP__TASK_CAUSE__CAUSE_CREATED)
        return;
    require(l, created->slot > l->runs.created, "C2: a run gets two first tasks");
    l->runs.created = created->slot;
}

void mix_runs_check(struct life *l)
{
    const struct member *m = &l->members[REPORT];
    const Skep__Service *s = life_service(l, m);
    size_t running = 0;
    struct store_iter it;

    if (s == NULL)
        return;
    require(l, l->runs.started == l->runs.created,
            "C2: a run and its task are not in one transaction");
    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
        if (t->node_id[0] == '\0' || t->status->state > TASK(RUNNING))
            continue;
        /* Nobody can stop a task on a lost host, and later runs must not wait for it. */
        if (!is_ready(store_node(l->world.store, t->node_id)))
            l->runs.away[host_of(t)] = t->slot;
        running += t->status->state == TASK(RUNNING) && t->slot > l->runs.away[host_of(t)];
    }
    require(l, running <= 1 || s->spec->schedule->overlap == SKEP__SCHEDULE__OVERLAP__ALLOW,
            "C3: two runs overlap");
    /* Up to 100 runs may overlap (docs/reference/schedules.md). Their tasks are removed later than
     * their entries. */
    if (s->schedule_status != NULL && s->spec->schedule->overlap == SKEP__SCHEDULE__OVERLAP__ALLOW)
        l->runs.most = MAX(l->runs.most, MIN(s->schedule_status->n_runs, (size_t)ENTRIES_MAX));
    const size_t limit = MAX((size_t)TASKS_MAX, l->runs.most * RUN_TASKS_MAX);

    require(l, store_service_task_count(l->world.store, s->id) <= limit, "C4: tasks pile up");
}
