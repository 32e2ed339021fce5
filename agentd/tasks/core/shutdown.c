#include "agentd/tasks/core/shutdown.h"

#include "common/model/host_shutdown.h"
#include "common/model/service.h"
#include "common/text.h"

enum {
    LEADER_MS = 5000,    /* outlasts an election */
    KILL_MS = 15 * 1000, /* beyond the grace period */
};

struct shutdown shutdown_begin(uint64_t now_ms)
{
    return (struct shutdown){ .began_ms = now_ms, .contact_ms = now_ms };
}

static bool has_ended(const struct task *t)
{
    return (t->unassigned || task_is_terminal(t->state)) &&
           t->container.phase != CONTAINER_RUNNING && t->container.phase != CONTAINER_UNKNOWN;
}

static uint64_t grace_ms(const struct task_entry *en)
{
    const Skep__ServiceSpec *spec = en->assignment != NULL ? en->assignment->spec : NULL;

    return (uint64_t)(service_stop_limit_ns(spec) / TEXT_NS_PER_MS);
}

enum shutdown_step shutdown_next(struct shutdown *s, const struct task_table *table,
                                 const struct shutdown_facts *f)
{
    bool ended = true, reported = f->leader_knows && table->complete;

    for (size_t i = 0; i < table->count; i++) {
        const struct task_entry *en = table->entries[i];

        reported &= en->task.unassigned || en->acked_seq == en->report_seq;
        if (!has_ended(&en->task) && !f->engine_down) {
            ended = false;
            s->grace_ms = MAX(s->grace_ms, grace_ms(en));
        }
    }
    if (ended && (reported || !f->has_leader))
        return SHUTDOWN_DONE;
    if (s->stopped_ms != 0)
        return f->now_ms < s->stopped_ms + s->grace_ms + KILL_MS ? SHUTDOWN_WAIT : SHUTDOWN_GIVE_UP;
    if (f->has_leader)
        s->contact_ms = f->now_ms;
    if (f->now_ms < MIN(s->contact_ms, s->began_ms + HOST_HANDOVER_MS) + LEADER_MS)
        return SHUTDOWN_WAIT;
    s->stopped_ms = f->now_ms;
    return SHUTDOWN_STOP_TASKS;
}
