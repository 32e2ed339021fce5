#include "test/sim/cluster_schedules.h"

#include <inttypes.h>
#include <string.h>

#include "common/level.h"
#include "common/message.h"
#include "common/text.h"
#include "test/lib/spec_text.h"

#define PERIOD_NS (5 * TEXT_NS_PER_S)
#define NAME "nightly"

enum { CHAOS_TICKS = 1200, CALM_MS = 60 * 1000, HISTORY = 3, TASKS_MAX = 120 };

struct life {
    struct world world;
    struct arena arena;
    struct prng dice;
    struct schedules_stats *stats;
    int64_t recorded_ns;       /* the last scheduled time that has an entry */
    uint64_t started, created; /* the last run that was started, and that got its first task */
    struct store_tx *update;   /* an operator's update on its way through the log */
    int rc;
    struct err *e;
};

int cluster_schedules_trigger(struct world *w, const char *name)
{
    Skep__ServiceTriggerRequest request = SKEP__SERVICE_TRIGGER_REQUEST__INIT;
    struct id id = id_from_prng(&w->prng);

    request.ref = (char *)name;
    request.trigger_id = id.s;
    return world_change(w, control_service_trigger, &request.base);
}

static void require(struct life *l, bool holds, const char *rule)
{
    if (!holds && l->rc == 0)
        l->rc = err_set(l->e, ERR_INTERNAL, "at %" PRIu64 " ms: %s", l->world.now_ms, rule);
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
        require(l, r->number > l->started, "C2: a run starts twice");
        l->started = r->number;
        l->stats->runs++;
    }
    if (r->scheduled_at == 0 || (was != NULL && was->scheduled_until == r->scheduled_until))
        return;
    int64_t first_ns = was != NULL ? was->scheduled_until + PERIOD_NS : r->scheduled_at;

    require(l, first_ns > l->recorded_ns && last_ns >= first_ns, "C1: a time is recorded twice");
    require(l, first_ns <= l->recorded_ns + PERIOD_NS, "C1: a time is lost");
    require(l, last_ns <= l->world.wall_ns, "C1: a time is recorded before it has come");
    l->recorded_ns = last_ns;
    l->stats->skipped += r->state == SKEP__SCHEDULE_RUN__STATE__SKIPPED;
    l->stats->missed += r->state == SKEP__SCHEDULE_RUN__STATE__MISSED;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct life *l = ctx;

    if (ev->kind == SKEP__KIND__KIND_TASK && ev->action == STORE_CREATE) {
        const Skep__Task *t = (const Skep__Task *)ev->after;

        if (t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED) {
            require(l, t->slot > l->created, "C2: a run gets two first tasks");
            l->created = t->slot;
        }
    }
    if (ev->kind != SKEP__KIND__KIND_SERVICE || ev->action != STORE_UPDATE)
        return;
    const Skep__ScheduleStatus *from = ((const Skep__Service *)ev->before)->schedule_status;
    const Skep__ScheduleStatus *to = ((const Skep__Service *)ev->after)->schedule_status;
    size_t ended = 0;

    for (size_t i = 0; to != NULL && i < to->n_runs; i++) {
        check_entry(l, same_entry(from, to->runs[i]), to->runs[i]);
        ended += to->runs[i]->state > SKEP__SCHEDULE_RUN__STATE__RUNNING &&
                 to->runs[i]->state != SKEP__SCHEDULE_RUN__STATE__REPLACED;
    }
    require(l, ended <= (size_t)2 * HISTORY, "C4: the history grows");
}

static void check(void *ctx)
{
    struct life *l = ctx;
    const Skep__Service *s = world_service(&l->world, NAME);
    size_t running = 0;
    struct store_iter it;

    require(l, l->started == l->created, "C2: a run and its task are not in one transaction");
    if (s == NULL)
        return;
    for (const Skep__Task *t = store_service_tasks(l->world.store, s->id, &it); t != NULL;
         t = store_iter_next(&it))
        running += t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    require(l, running <= 1 || s->spec->schedule->overlap == SKEP__SCHEDULE__OVERLAP__ALLOW,
            "C3: two runs overlap");
    require(l, store_service_task_count(l->world.store, s->id) <= TASKS_MAX, "C4: tasks pile up");
}

static const char *any_image(struct life *l)
{
    static const char *const images[] = { "exit-1:1", "exit-7:1",     "crash-1:1",
                                          "reject:1", "stubborn-6:1", "slow-3:1" };

    return images[prng_below(&l->dice, ARRAY_LEN(images))];
}

static void create(struct life *l)
{
    Skep__ServiceSpec *spec =
        spec_service(&l->arena, NAME,
                     "replicated_job.max_concurrent=1 schedule.deadline=12s task.restart.delay=1s");

    spec->task->container->image = (char *)any_image(l);
    spec->task->restart->max_attempts = 2;
    spec->task->restart->condition = prng_below(&l->dice, 2) == 0
                                         ? SKEP__RESTART_CONDITION__RESTART_NONE
                                         : SKEP__RESTART_CONDITION__RESTART_ON_FAILURE;
    spec->schedule->expression = (char *)"*/5 * * * * *";
    spec->schedule->history = HISTORY;
    spec->schedule->overlap = (Skep__Schedule__Overlap)prng_below(&l->dice, 4);
    spec->schedule->missed = (Skep__Schedule__Missed)prng_below(&l->dice, 2);
    l->recorded_ns = l->world.wall_ns / PERIOD_NS * PERIOD_NS;
    require(l, world_service_create(&l->world, spec) == 0, "the service is refused");
}

/* Computes an update now and applies it at the next call, after the orchestrator has written. */
static void update(struct life *l)
{
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct core_env core = world_env(&l->world);
    const struct control_env env = { .core = &core, .arena = &l->arena };
    struct control_subject subject = { 0 };

    if (store_tx_action_count(l->update) > 0) {
        require(l, world_apply(&l->world, l->update) == 0, "an update loses against a run");
        return;
    }
    request.id = (char *)NAME;
    request.spec = (Skep__ServiceSpec *)message_clone_arena(
        &l->arena, &world_service(&l->world, NAME)->spec->base);
    request.spec->task->container->image = (char *)any_image(l);
    require(l, control_service_update(&env, &request.base, l->update, &subject, NULL) == 0,
            "an update is refused");
}

static void change_leader(struct life *l, int64_t clock_step_s)
{
    l->world.wall_ns += clock_step_s * TEXT_NS_PER_S;
    world_change_leader(&l->world);
}

static void disturb(struct life *l)
{
    uint64_t roll = prng_below(&l->dice, 400);

    if (roll < 4)
        change_leader(l, (int64_t)prng_below(&l->dice, 21) - 10);
    else if (roll < 5)
        change_leader(l, (int64_t)prng_below(&l->dice, 100000)); /* all managers were down */
    else if (roll < 25)
        world_drop_flight(&l->world);
    else if (roll < 35)
        update(l);
    else if (roll < 38)
        (void)cluster_schedules_trigger(&l->world, NAME); /* refused while a run is under way */
}

int cluster_schedules_run(uint64_t seed, struct schedules_stats *stats, struct err *e)
{
    struct life *l = xcalloc(1, sizeof(*l));
    struct world *w = &l->world;

    l->stats = stats;
    l->e = e;
    l->update = store_tx_new();
    prng_init(&l->dice, seed);
    world_init(w, seed);
    world_raise_level(w, LEVEL_NEWEST);
    world_node_add(w, "a");
    world_node_add(w, "b");
    w->watch = on_event;
    w->check = check;
    w->watch_ctx = l;
    create(l);
    world_tick(w);
    w->flight_ticks_max = (uint32_t)prng_below(&l->dice, 4);
    for (int i = 0; i < CHAOS_TICKS && l->rc == 0; i++) {
        disturb(l);
        world_tick(w);
    }
    world_run_ms(w, CALM_MS);
    require(l, l->recorded_ns > w->wall_ns - 2 * PERIOD_NS, "C1: the schedule stands still");
    int rc = l->rc;

    store_tx_free(l->update);
    world_deinit(w);
    arena_deinit(&l->arena);
    free(l);
    return rc;
}
