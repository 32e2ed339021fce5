/* Gives a task the named resources that it reserves (tasks/core/resources.h), choosing those that
 * no container of this node holds, whoever made it. */
#include "agentd/tasks/executor/internal.h"

#include <string.h>

#include "agentd/tasks/core/resources.h"

/* Returns whether a task still has its resources: they stay its own until its process has ended. */
static bool holds(const struct task_entry *en)
{
    return !task_is_terminal(en->task.state) || en->task.container.phase == CONTAINER_RUNNING;
}

static bool has_ended(const struct executor *ex, const struct container_entry *c)
{
    const struct task_entry *en = task_table_find(ex->o.table, c->task_id);

    return en != NULL ? !holds(en) : c->phase == CONTAINER_EXITED;
}

static bool taken(void *ctx, const char *kind, const char *name)
{
    const struct executor *ex = ctx;

    for (size_t i = 0; i < ex->o.table->count; i++) {
        const struct task_entry *en = ex->o.table->entries[i];

        if (en->resources != NULL && holds(en) && resources_include(en->resources, kind, name))
            return true;
    }
    for (size_t i = 0; i < ex->o.engine_state->found_count; i++) {
        const struct container_entry *c = &ex->o.engine_state->found[i];

        if (c->resources != NULL && resources_include(c->resources, kind, name) &&
            !has_ended(ex, c))
            return true;
    }
    return false;
}

int executor_choose_resources(struct executor *ex, struct task_entry *en, struct err *e)
{
    const Skep__TaskSpec *spec = en->assignment->spec != NULL ? en->assignment->spec->task : NULL;
    const Skep__Resources *wanted =
        spec != NULL && spec->resources != NULL ? spec->resources->reservations : NULL;

    if (en->resources != NULL || wanted == NULL || wanted->n_generic == 0)
        return 0; /* nothing to choose, or chosen already */
    if (!ex->o.engine_state->listed || description_get(ex->o.description)->engine == NULL)
        return err_set(e, ERR_UNAVAILABLE, "the engine has not told its generic resources yet");
    for (size_t i = 0; i < ex->o.engine_state->found_count; i++) {
        const struct container_entry *c = &ex->o.engine_state->found[i];

        if (strcmp(c->task_id, en->id) == 0 && c->resources != NULL) {
            en->resources = xstrdup(c->resources);
            return 0;
        }
    }
    return resources_choose(wanted, description_get(ex->o.description)->resources, taken, ex,
                            &en->resources, e);
}
