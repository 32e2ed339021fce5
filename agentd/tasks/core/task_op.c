/* Names the operations of the task machine (task.h). */
#include "agentd/tasks/core/task.h"

#include "common/assert.h"
#include "common/mem.h"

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
