#include "ctl/show/progress.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/assert.h"
#include "common/text.h"
#include "ctl/watch/goal.h"

void progress_bar(char *mem, size_t size, uint32_t step, uint32_t steps, size_t width)
{
    size_t filled = steps > 0 ? width * MIN(step, steps) / steps : 0;
    size_t at = 0;

    ASSERT(size >= width + 4);
    mem[at++] = '[';
    for (size_t i = 0; i < filled; i++)
        mem[at++] = '=';
    mem[at++] = '>';
    for (size_t i = filled; i < width; i++)
        mem[at++] = ' ';
    mem[at++] = ']';
    mem[at] = '\0';
}

static struct progress_line *add_line(struct progress *p, const char *id)
{
    struct progress_line *l = &p->lines[p->line_count];

    ASSERT(p->line_count < ARRAY_LEN(p->lines));
    p->line_count++;
    *l = (struct progress_line){ 0 };
    (void)snprintf(l->id, sizeof(l->id), "%s", id);
    return l;
}

Skep__TaskState progress_state(const Skep__Task *t)
{
    return task_started(t) && !task_serves(t) ? SKEP__TASK_STATE__TASK_STARTING : task_state(t);
}

/* Sets one task's line: its error, or its state with a bar. */
static void set_task_line(struct progress_line *l, const Skep__Task *t, bool rollback,
                          uint32_t steps)
{
    Skep__TaskState state = progress_state(t);
    uint32_t number = task_state_step(state);
    const char *error = task_error(t);

    if (error[0] != '\0') {
        size_t size = text_prefix(error, PROGRESS_ERROR_CHARS);

        if (error[size] != '\0')
            size = text_prefix(error, PROGRESS_ERROR_CHARS - 1);
        (void)snprintf(l->text, sizeof(l->text), "%.*s%s", (int)MIN(size, PROGRESS_TEXT_MAX - 4),
                       error, error[size] != '\0' ? "\xe2\x80\xa6" : "");
        for (char *c = l->text; *c != '\0'; c++)
            *c = (unsigned char)*c < ' ' || *c == 0x7f ? ' ' : *c;
        return;
    }
    (void)snprintf(l->text, sizeof(l->text), "%-9s", task_state_name(state));
    l->step = rollback ? steps + 1 - MIN(number, steps) : MIN(number, steps);
    l->steps = steps;
}

/* Returns the slot's place on the screen, or PROGRESS_BARS_MAX if there is no room. */
static size_t place_of(struct progress *p, uint64_t slot)
{
    size_t at = 0;

    while (at < p->slot_count && p->slots[at] != slot)
        at++;
    if (at == p->slot_count && at < PROGRESS_BARS_MAX)
        p->slots[p->slot_count++] = slot;
    return at;
}

static void add_replica_lines(struct progress *p, const Skep__ServiceSpec *spec,
                              const struct verdict *v)
{
    struct progress_line *numbered = &p->lines[p->line_count];
    bool job = service_is_job(spec), global = service_is_global(spec);
    char id[PROGRESS_ID_MAX];

    if (p->wanted > PROGRESS_BARS_MAX || (job && global))
        return;
    for (unsigned i = 1; !global && i <= p->wanted; i++) {
        (void)snprintf(id, sizeof(id), "%u/%" PRIu64, i, p->wanted);
        (void)add_line(p, id);
    }
    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        if ((r->outdated && !p->held) || r->state == REPLICA_LOST)
            continue;
        if (global) {
            (void)snprintf(id, sizeof(id), "%.12s", r->task->node_id);
            set_task_line(add_line(p, id), r->task, p->rollback, TASK_STEP_RUNNING);
            continue;
        }
        uint64_t at = job ? r->task->slot : place_of(p, r->task->slot);

        if (at < p->wanted)
            set_task_line(&numbered[at], r->task, p->rollback && !job,
                          job ? TASK_STEP_RUNNING + 1 : TASK_STEP_RUNNING);
    }
}

static void add_sum(struct progress *p, const Skep__ServiceSpec *spec)
{
    struct progress_line *l =
        add_line(p, service_is_job(spec) ? "job progress" : "overall progress");
    uint64_t left = p->wanted - MIN(p->running, p->wanted);

    if (p->wanted == 0 && service_is_global(spec)) {
        (void)snprintf(l->text, sizeof(l->text), "waiting for new tasks");
    } else if (!service_is_job(spec)) {
        (void)snprintf(l->text, sizeof(l->text), "%s%" PRIu64 " out of %" PRIu64 " tasks",
                       p->rollback ? "rolling back update: " : "", p->running, p->wanted);
    } else {
        (void)snprintf(l->text, sizeof(l->text), "%" PRIu64 " out of %" PRIu64 " complete",
                       p->running, p->wanted);
        l->step = (uint32_t)MIN(p->running, UINT32_MAX);
        l->steps = (uint32_t)MIN(MAX(p->wanted, 1), UINT32_MAX);
        l = add_line(p, "active tasks");
        (void)snprintf(l->text, sizeof(l->text), "%" PRIu64 " out of %" PRIu64 " tasks", p->pending,
                       service_is_global(spec) ? left
                                               : MIN(left, spec->replicated_job->max_concurrent));
    }
}

void progress_update(struct progress *p, const Skep__ServiceSpec *spec, const struct verdict *v)
{
    /* Under Swarm's restart policies, Docker does not count a completed task. */
    bool counts_completed = service_is_job(spec) || service_may_exit(spec);

    p->running = p->done = p->excused = p->ended = p->pending = 0;
    p->wanted = v->replicas_desired;
    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        bool completed = r->state == REPLICA_COMPLETED;

        if (goal_is_met(r, p->held) && (!completed || counts_completed)) {
            p->running++;
            p->done += completed;
        } else if (goal_excuses(v, r, p->held)) {
            p->excused++;
        } else if (r->serves || (!completed && r->state != REPLICA_FAILED)) {
            p->pending++;
        } else if (!r->outdated || p->held) {
            p->ended++;
        }
    }
    p->line_count = 0;
    add_sum(p, spec);
    add_replica_lines(p, spec, v);
}
