/* Produces the contents of a task's secret and config files: the object's data, expanded for the
 * task when the object is a template (common/template/task_template.h). Such a template may ask for
 * the task's environment, and for its other secrets and configs by their targets; those are taken
 * as they are stored, so none can include itself. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_PAYLOAD_H
#define SKEP_AGENTD_TASKS_CORE_PAYLOAD_H

#include "agentd/tasks/core/container.h"
#include "agentd/tasks/core/task_table.h"

struct payload {
    const void *data; /* the task table's, or own */
    size_t size;
    void *own;    /* NULL unless it was filled in */
    bool is_tree; /* data is a packed folder (common/model/file_tree.h) */
};

/* Makes one payload for each file of the plan, for payloads_free(). -ERR_UNAVAILABLE: an object has
 * not arrived yet; -ERR_INVALID, -ERR_TOO_BIG: a template that this task cannot fill in. The
 * message names the object. */
int payloads_make(const struct task_table *r, const Skep__TaskAssignment *a,
                  const struct container_node *n, struct container_plan *plan, struct payload **ret,
                  struct err *e) MUST_CHECK;
/* Overwrites what was filled in. list may be NULL. */
void payloads_free(struct payload *list, size_t count);

#endif
