/* Finds the step at which each task of a service stands, and why. Pure. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/awaited.h"
#include "common/text.h"
#include "ctl/ops/task.h"
#include "ctl/ops/why_internal.h"

#define S(name) SKEP__TASK_STATE__TASK_##name
/* The managers' longest back-off. A task that has run for this long has recovered. */
#define RECOVERED_NS (60 * TEXT_NS_PER_S)
#define MARGIN_NS (5 * TEXT_NS_PER_S)

bool why_is_job(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

static bool is_per_node(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

bool why_node_is_up(const Skep__Node *n)
{
    return n != NULL && n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_READY;
}

const char *why_node_name(const struct why_facts *f, const char *node_id)
{
    const Skep__Node *n = objects_node(&f->nodes, node_id);

    return n != NULL ? node_name(n) : node_id;
}

const char *why_task_label(struct arena *a, const struct why_facts *f, const Skep__Task *t)
{
    const char *name = service_name(f->service);

    if (!is_per_node(f->service->spec))
        name = arena_printf(a, "%s.%" PRIu64, name, t->slot);
    if (t->node_id[0] == '\0')
        return name;
    return arena_printf(a, "%s on %s", name, why_node_name(f, t->node_id));
}

static bool is_wanted(const Skep__Task *t)
{
    return t->desired_state <= S(COMPLETE);
}

static bool has_failed(const Skep__Task *t)
{
    return t->status->state == S(FAILED) || t->status->state == S(REJECTED);
}

bool why_task_serves(const struct why_facts *f, const Skep__Task *t)
{
    return t->status != NULL && t->status->state == S(RUNNING) && !t->status->unready &&
           is_wanted(t) && why_node_is_up(objects_node(&f->nodes, t->node_id));
}

const char *why_end_of(const Skep__Task *t)
{
    if (t->status->error[0] != '\0')
        return t->status->error;
    if (t->status->state == S(COMPLETE))
        return "the program exited with status 0";
    return t->status->state == S(ORPHANED) ? "the node was lost" : "the task was shut down";
}

/* ---- one task ---- */

static struct why_slot at(enum why_step step, enum why_status status, const char *cause)
{
    return (struct why_slot){ .step = step, .status = status, .cause = cause };
}

static struct why_slot judge_end(const Skep__Task *t)
{
    const char *error = t->status->error;
    enum why_step step = STEP_STARTED;

    if (t->status->state == S(REJECTED) &&
        (strstr(error, "No such image") != NULL || strstr(error, "pull") != NULL))
        step = STEP_PULLED;
    else if (strstr(error, "unhealthy container") != NULL)
        step = STEP_HEALTHY;
    return at(step, WHY_FAILED, why_end_of(t));
}

static struct why_slot judge_unplaced(const Skep__Task *t)
{
    const char *error = t->status->error;

    if (error[0] == '\0')
        return at(STEP_PLACED, WHY_WAITING, "the scheduler has not chosen a node yet");
    if (t->status->state == S(NEW))
        return at(STEP_ADDRESS, WHY_FAILED, error);
    if (strncmp(error, "volume ", strlen("volume ")) == 0)
        return at(STEP_VOLUMES, strstr(error, " is being moved ") ? WHY_WAITING : WHY_FAILED,
                  error);
    if (strncmp(error, "waiting ", strlen("waiting ")) == 0)
        return at(STEP_PLACED, WHY_WAITING, error);
    struct why_slot slot = at(STEP_PLACED, WHY_FAILED, error);

    slot.unplaced = true;
    return slot;
}

static struct why_slot judge_placed(struct arena *a, const Skep__Task *t)
{
    const Skep__TaskStatus *s = t->status;

    if (s->unhealthy)
        return at(STEP_HEALTHY, WHY_FAILED, s->error);
    if (s->unready && s->ready_failure[0] != '\0')
        return at(STEP_READY, WHY_FAILED,
                  arena_printf(a, "the readiness check fails: %s", s->ready_failure));
    if (s->state == S(RUNNING) && !s->unready)
        return at(STEP_DONE, WHY_OK, NULL);
    if (s->unready)
        return at(STEP_READY, WHY_WAITING, "the readiness check has not passed yet");
    if (s->error[0] != '\0')
        return at(s->state < S(READY) ? STEP_PULLED : STEP_STARTED, WHY_WAITING, s->error);
    if (s->state < S(PREPARING))
        return at(STEP_PULLED, WHY_WAITING, "the node has not begun to prepare the task");
    if (s->state == S(PREPARING))
        return at(STEP_PULLED, WHY_WAITING, "the node pulls the image and creates the container");
    if (t->desired_state == S(READY))
        return at(STEP_STARTED, WHY_WAITING,
                  "the task waits for the restart delay, or for the task that it replaces");
    if (s->state == S(STARTING) && s->container != NULL && s->container->pid != 0)
        return at(STEP_HEALTHY, WHY_WAITING, "the health check has not passed yet");
    return at(STEP_STARTED, WHY_WAITING, "the container is being started");
}

/* Tells whether t has yet to show that it does better than the task before it. */
static bool repeats(const struct why_facts *f, const Skep__Task *t, const Skep__Task *before)
{
    if (before == NULL || t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED ||
        !(has_failed(before) || before->status->state == S(COMPLETE)))
        return false;
    if (t->status->state < S(RUNNING))
        return true;
    int64_t lived = before->running_at != 0 ? before->status->applied_at - before->running_at : 0;

    return t->restarts > 1 && lived < RECOVERED_NS && f->now_ns - t->running_at < lived + MARGIN_NS;
}

static const char *restart_note(struct arena *a, const struct why_facts *f, const Skep__Task *t)
{
    const Skep__RestartPolicy *policy = f->service->spec->task->restart;
    int64_t delay = policy != NULL ? policy->delay : 0;
    char mem[TEXT_SHORT_MAX];

    if (t->desired_state != S(READY))
        return arena_printf(a, "restart %" PRIu64 " is under way", t->restarts);
    for (uint32_t i = 1; i < t->failures && delay < RECOVERED_NS; i++)
        delay = MIN(2 * delay, RECOVERED_NS);
    return arena_printf(a, "restart %" PRIu64 " follows after a %s of %s", t->restarts,
                        t->failures > 1 ? "back-off" : "delay", text_format_duration(mem, delay));
}

static struct why_slot judge(struct arena *a, const struct why_facts *f, const Skep__Task *t,
                             const Skep__Task *before)
{
    const Skep__TaskStatus *s = t->status;
    const Skep__RestartPolicy *policy = f->service->spec->task->restart;
    struct why_slot slot;

    if (s->state == S(COMPLETE) &&
        (why_is_job(f->service->spec) || (policy != NULL && policy->may_exit)))
        return at(STEP_DONE, WHY_OK, NULL);
    if (s->state > S(RUNNING)) {
        slot = judge_end(t);
        if (f->task == NULL && !is_wanted(t) && (has_failed(t) || s->state == S(COMPLETE)))
            slot.note = "the restart policy allows no further attempt";
        return slot;
    }
    if (awaited_is(s->error))
        return at(STEP_DEPENDENCIES, awaited_failure(s->error) != NULL ? WHY_FAILED : WHY_WAITING,
                  s->error);
    if (s->state < S(ASSIGNED) && (s->error[0] != '\0' || !repeats(f, t, before)))
        return judge_unplaced(t);
    if (s->state >= S(ASSIGNED) && !why_node_is_up(objects_node(&f->nodes, t->node_id)))
        return at(STEP_PLACED, WHY_FAILED, "the node has no contact with the managers");
    if (!is_wanted(t))
        return at(STEP_STARTED, WHY_WAITING, "the task is being stopped");
    if (!repeats(f, t, before) || s->unhealthy || (s->unready && s->ready_failure[0] != '\0'))
        return judge_placed(a, t);
    slot = judge_end(before);
    slot.note = restart_note(a, f, t);
    return slot;
}

/* ---- slots ---- */

static int compare_slots(const Skep__Task *x, const Skep__Task *y, bool per_node)
{
    if (per_node)
        return strcmp(x->node_id, y->node_id);
    return x->slot < y->slot ? -1 : x->slot > y->slot;
}

static int compare_tasks(const void *p, const void *q, void *per_node)
{
    const Skep__Task *x = *(const Skep__Task *const *)p, *y = *(const Skep__Task *const *)q;
    int order = compare_slots(x, y, *(const bool *)per_node);

    return order != 0 ? order : task_compare_age(x, y);
}

/* Returns the index of the task that stands for a slot, whose tasks are sorted newest first; count
 * if the slot is only history. */
static size_t current_of(const struct why_facts *f, const Skep__Task *const *tasks, size_t count)
{
    const Skep__ServiceSpec *spec = f->service->spec;
    const Skep__Task *newest = tasks[0];

    for (size_t i = 0; i < count; i++) {
        if (f->task != NULL ? strcmp(tasks[i]->id, f->task->id) == 0
                            : is_wanted(tasks[i]) &&
                                  (spec->schedule != NULL
                                       ? tasks[i]->status->state <= S(RUNNING)
                                       : tasks[i]->job_iteration == f->service->job_iteration))
            return i;
    }
    if (f->task != NULL || newest->desired_state >= S(REMOVE) || spec->schedule != NULL ||
        newest->job_iteration != f->service->job_iteration)
        return count;
    if (!is_per_node(spec))
        return 0;
    const Skep__Node *n = objects_node(&f->nodes, newest->node_id);
    bool ended_itself = has_failed(newest) || newest->status->state == S(COMPLETE);

    return ended_itself && why_node_is_up(n) &&
                   n->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN &&
                   strstr(newest->status->message, "constraint enforcer") == NULL
               ? 0
               : count;
}

/* Notes the failure that came last. A program that exits and is restarted counts as one too. */
static void note_failure(struct why_slots *slots, const Skep__Task *t, bool restarted)
{
    if ((has_failed(t) || (restarted && t->status->state == S(COMPLETE))) &&
        (slots->failed == NULL || t->status->applied_at > slots->failed->status->applied_at))
        slots->failed = t;
}

static void add_slot(struct arena *a, const struct why_facts *f, const Skep__Task *const *tasks,
                     size_t count, struct why_slots *slots)
{
    size_t current = current_of(f, tasks, count);

    for (size_t i = f->task != NULL ? current : 0; i < count; i++) {
        note_failure(slots, tasks[i],
                     i > 0 && tasks[i - 1]->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED);
        if (f->task == NULL || i == current)
            slots->serving_count += why_task_serves(f, tasks[i]);
    }
    if (current == count)
        return;
    struct why_slot *slot = &slots->items[slots->count++];

    *slot = judge(a, f, tasks[current], current + 1 < count ? tasks[current + 1] : NULL);
    slot->task = tasks[current];
}

struct why_slots why_slots_of(struct arena *a, const struct why_facts *f)
{
    const Skep__Task **tasks = arena_array(a, f->tasks.count + 1, sizeof(Skep__Task *));
    struct why_slots slots = { .items = arena_array(a, f->tasks.count + 1, sizeof(*slots.items)) };
    bool per_node = is_per_node(f->service->spec);
    size_t count = 0;

    for (size_t i = 0; i < f->tasks.count; i++) {
        if (f->tasks.items[i]->task->status != NULL)
            tasks[count++] = f->tasks.items[i]->task;
    }
    qsort_r(tasks, count, sizeof(Skep__Task *), compare_tasks, &per_node);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && compare_slots(tasks[first], tasks[end], per_node) == 0)
            end++;
        add_slot(a, f, tasks + first, end - first, &slots);
    }
    return slots;
}
