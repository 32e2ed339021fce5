/* Lets a task of a Compose project take over the container of its predecessor, in place of creating
 * one. A container belongs to the task in its name, so a rename hands it over in one step. Its
 * labels and mounts cannot change: they keep naming its first task, whose folder of files becomes a
 * link. */
#include <stdlib.h>

#include "agentd/tasks/executor/internal.h"
#include "agentd/tasks/files/files.h"
#include "common/clock.h"

static void renamed(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;

    if (!job_answered(j, r))
        return;
    if (r->status >= 400)
        job_create_container(j);
    else
        job_end_inspecting(j, TASK_RESULT_OK, "");
}

static bool can_start_again(const struct job *j, const struct container_facts *facts,
                            const struct container_identity *who)
{
    const struct task_entry *owner = task_table_find(j->ex->o.table, who->task_id);

    /* What the engine could not start would probably fail again, and only a new container heals
     * that. A new one also gets covers for guarded folders that have been created since. */
    return facts->phase == CONTAINER_EXITED && !facts->start_failed && owner != NULL &&
           !owner->mounts_refused && task_entry_may_bequeath(owner, j->entry);
}

static void former_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const char *id = j->entry->assignment->task->former_container_id;
    struct container_facts facts = { 0 };
    struct container_identity who;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    bool usable = r->status == 200 && container_parse_inspect(r, id, &facts, &who, &e) == 0 &&
                  can_start_again(j, &facts, &who);
    free(facts.ports);
    if (!usable) {
        job_create_container(j);
        return;
    }
    if (files_redirect(j->ex->o.files_dir, who.first_task_id, j->entry->id, &e) < 0) {
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    /* The answer to the rename may get lost, so the machine is told first. */
    task_inherit(&j->entry->task, facts.start_stamp, clock_wall_ns());
    job_sent(j, container_rename(j->ex->o.engine, id, j->plan.name, job_reply(j, renamed), &e), &e);
}

void job_inherit_container(struct job *j)
{
    struct err e = { 0 };

    job_sent(j,
             container_inspect(j->ex->o.engine, j->entry->assignment->task->former_container_id,
                               job_reply(j, former_inspected), &e),
             &e);
}
