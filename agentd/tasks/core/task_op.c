/* Names the operations, the states and the error of a task. */
#include "agentd/tasks/core/task.h"

#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/mem.h"
#include "common/model/reason.h"

const char *task_op_str(enum task_op op)
{
    static const char *const names[] = {
#define X(id, text) [TASK_OP_##id] = (text),
        TASK_OPS(X)
#undef X
    };

    ASSERT((size_t)op < ARRAY_LEN(names));
    return names[op];
}

const char *task_message_of(Skep__TaskState state)
{
    static const struct {
        Skep__TaskState state;
        const char *text;
    } messages[] = {
        { SKEP__TASK_STATE__TASK_ACCEPTED, "accepted" },
        { SKEP__TASK_STATE__TASK_PREPARING, "preparing" },
        { SKEP__TASK_STATE__TASK_READY, "prepared" },
        { SKEP__TASK_STATE__TASK_STARTING, "starting" },
        { SKEP__TASK_STATE__TASK_RUNNING, "started" },
        { SKEP__TASK_STATE__TASK_COMPLETE, "finished" },
        { SKEP__TASK_STATE__TASK_SHUTDOWN, "shutdown" },
    };

    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        if (messages[i].state == state)
            return messages[i].text;
    return "";
}

Skep__Reason task_reported_error(const struct task *t, char ret[TASK_ERROR_BYTES_MAX])
{
    if (t->health.frozen && !task_is_terminal(t->state)) {
        plain_format(ret, TASK_ERROR_BYTES_MAX, HEALTH_FROZEN_ERROR);
        return REASON(FROZEN);
    }
    const char *why = t->vanished ? "its process ended while the engine hung" : t->readiness.reason;

    if (t->error[0] == '\0' && task_is_unready(t) && why[0] != '\0') {
        plain_format(ret, TASK_ERROR_BYTES_MAX, "not ready: %s", why);
        return REASON(NOT_READY);
    }
    if (t->error[0] == '\0' && !task_is_terminal(t->state) &&
        listening_explain(&t->listening, ret, TASK_ERROR_BYTES_MAX))
        return REASON(NOT_READY);
    if (t->error[0] == '\0' && !task_is_terminal(t->state) && open_ports_overdue(&t->ports) != 0) {
        plain_format(ret, TASK_ERROR_BYTES_MAX,
                     "not ready: its predecessor's port %u is not open yet",
                     open_ports_overdue(&t->ports));
        return REASON(NOT_READY);
    }
    plain_format(ret, TASK_ERROR_BYTES_MAX, "%s", t->error);
    if (t->error[0] == '\0')
        return REASON(NONE);
    return t->evicted && task_is_terminal(t->state) ? REASON(EVICTED) : t->reason;
}
