#include "ctl/ops/arrival.h"

#include <inttypes.h>
#include <string.h>

#include "common/clock.h"
#include "common/model/reason.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/ops/task.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name

enum {
    FAILURES_MAX = 3,
    STABLE_S = 5,      /* a program that cannot use its data also runs for a moment */
    IDLE_S_MAX = 60,   /* without a node, or in the delay after a failure */
    START_S_MAX = 600, /* the default progress deadline */
};

/* ---- the list ---- */

static void add(struct arena *a, struct arrivals *list, struct arrival r)
{
    if (r.service == NULL || r.service->spec == NULL ||
        r.service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return;
    for (size_t i = 0; i < list->count; i++) {
        struct arrival *known = &list->items[i];

        if (known->service == r.service && known->slot == r.slot) {
            known->left_at_ns = MAX(known->left_at_ns, r.left_at_ns);
            known->with_volume |= r.with_volume;
            return;
        }
    }
    if (list->count == list->capacity) {
        const struct arrival *former = list->items;

        list->capacity = 2 * list->capacity + 8;
        list->items = arena_array(a, list->capacity, sizeof(r));
        if (former != NULL)
            memcpy(list->items, former, list->count * sizeof(r));
    }
    r.name = arena_printf(a, "%s.%" PRIu64, service_name(r.service), r.slot);
    list->items[list->count++] = r;
}

void arrivals_add_volume(struct arena *a, struct arrivals *list, const struct objects *services,
                         const Skep__Volume *v)
{
    const Skep__VolumeOperation *move = v->last_move;

    if (move == NULL || move->error[0] != '\0')
        return;
    for (size_t i = 0; i < v->n_claims; i++)
        add(a, list,
            (struct arrival){ .service = objects_service_named(services, v->claims[i]->service),
                              .slot = v->claims[i]->slot,
                              .left_at_ns = move->ended_at,
                              .with_volume = true });
}

void arrivals_add_task(struct arena *a, struct arrivals *list, const struct objects *services,
                       const Skep__Task *t)
{
    add(a, list,
        (struct arrival){ .service = objects_service(services, t->service_id),
                          .slot = t->slot,
                          .left_at_ns = t->status->applied_at });
}

/* ---- one replica ---- */

struct history { /* of a replica since it has left */
    const Skep__Task *wanted, *last_ended;
    unsigned failures;
    bool has_run;
};

static struct history history_of(const struct arrival *r, const struct objects *tasks,
                                 int64_t now_ns)
{
    struct history h = { 0 };

    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (t == NULL || t->status == NULL || t->slot != r->slot ||
            strcmp(t->service_id, r->service->id) != 0)
            continue;
        const Skep__TaskStatus *s = t->status;

        if (s->state <= STATE(RUNNING) && t->desired_state <= STATE(RUNNING)) {
            h.wanted = t;
            /* This host's clock may be behind the leader's. */
            h.has_run |= s->state == STATE(RUNNING) &&
                         imaxabs(now_ns - t->running_at) >= STABLE_S * TEXT_NS_PER_S;
        } else if (s->applied_at >= r->left_at_ns && t->desired_state < STATE(REMOVE) &&
                   (s->state == STATE(FAILED) || s->state == STATE(REJECTED) ||
                    s->state == STATE(COMPLETE))) {
            h.failures += !s->evicted;
            if (h.last_ended == NULL || t->attempt > h.last_ended->attempt)
                h.last_ended = t;
            /* A program may do its work and end, with a restart delay as its schedule. */
            h.has_run |= s->state == STATE(COMPLETE);
            /* A failure after a long run has nothing to do with the move. */
            h.has_run |=
                t->running_at != 0 && s->applied_at - t->running_at >= START_S_MAX * TEXT_NS_PER_S;
        }
    }
    return h;
}

static int64_t start_limit_ns(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task != NULL ? spec->task->container : NULL;

    if (spec->update != NULL && spec->update->progress_deadline > 0)
        return spec->update->progress_deadline;
    int64_t period_ns = c != NULL && c->healthcheck != NULL ? c->healthcheck->start_period : 0;

    return START_S_MAX * TEXT_NS_PER_S + MIN(period_ns, INT64_MAX / 2);
}

static enum arrival_state state_of(const struct arrival *r, const struct history *h, int64_t now_ns)
{
    const Skep__Task *t = h->wanted, *ended = h->last_ended;

    if (h->has_run || r->service->spec->replicated->replicas == 0 ||
        r->service->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        return ARRIVAL_DONE;
    /* The leader makes a successor in the transaction that shuts the ended task down. */
    if (t == NULL && ended != NULL)
        return ended->desired_state <= STATE(RUNNING) ? ARRIVAL_STARTING : ARRIVAL_FAILED;
    if (t == NULL)
        return ARRIVAL_DONE;
    if (t->status->state == STATE(RUNNING))
        return ARRIVAL_STARTING;
    if (h->failures >= FAILURES_MAX || t->status->unhealthy)
        return ARRIVAL_FAILED;
    bool unplaced = t->status->state < STATE(ASSIGNED) && t->status->error[0] != '\0';
    bool idle = !t->awaits_dependencies && !reason_is_dependency(task_reason(t)) &&
                (unplaced || (ended != NULL && t->desired_state < STATE(RUNNING)));
    int64_t waited_ns = now_ns - MAX(r->left_at_ns, t->meta != NULL ? t->meta->created_at : 0);

    if (unplaced && !r->with_volume)
        return ARRIVAL_UNPLACED;
    return waited_ns > (idle ? IDLE_S_MAX * TEXT_NS_PER_S : start_limit_ns(r->service->spec))
               ? ARRIVAL_FAILED
               : ARRIVAL_STARTING;
}

void arrival_judge(struct arena *a, struct arrival *r, const struct objects *tasks, int64_t now_ns)
{
    const struct history h = history_of(r, tasks, now_ns);
    const Skep__TaskStatus *now = h.wanted != NULL ? h.wanted->status : NULL;

    r->state = state_of(r, &h, now_ns);
    if (r->state == ARRIVAL_DONE)
        r->text = "done";
    else if (now != NULL && now->state == STATE(RUNNING))
        r->text = "verifying that its new task stays up";
    else if (now != NULL && now->error[0] != '\0')
        r->text = now->error;
    else if (h.last_ended != NULL)
        r->text = h.last_ended->status->error[0] != '\0' ? h.last_ended->status->error
                                                         : "its new task has exited";
    else if (now != NULL)
        r->text = arena_printf(a, "its new task is %s", text_task_state(now->state));
}

int arrivals_look(struct context *c, struct arrivals *list, struct err *e)
{
    struct strings ids = { 0 };
    struct objects tasks = { 0 };

    for (size_t i = 0; i < list->count; i++)
        strings_add_once(c->arena, &ids, list->items[i].service->id);
    int rc = tasks_of_services(c, ids.items, ids.count, &tasks, e);

    for (size_t i = 0; rc == 0 && i < list->count; i++)
        arrival_judge(c->arena, &list->items[i], &tasks, clock_wall_ns());
    return rc;
}
