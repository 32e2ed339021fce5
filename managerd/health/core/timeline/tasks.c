/* Finds the timeline's entries about tasks: crashes, kills for lack of memory, and hosts that lose
 * their tasks. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/model/task.h"
#include "managerd/health/core/timeline/sources.h"
#include "managerd/model/restores.h"
#include "managerd/model/fitness.h"
#include "managerd/store/each.h"

#define SAME_KILL_NS (5 * TEXT_NS_PER_S) /* two reports of one kill may differ by this much */

struct kills {
    struct id task_id;
    uint32_t count; /* that the timeline has */
};

/* Takes the news that a task has had `count` kills, the last of them at s->at_ns. */
static void on_kills(struct sources *s, const Skep__Task *t, const Skep__Node *node, uint32_t count)
{
    struct kills *known = source_memo(&s->kills, t->id, sizeof(*known));
    const Skep__Service *service = store_service(s->store, t->service_id);
    const Skep__Revision *revision = store_task_revision(s->store, t);
    char size[TEXT_SHORT_MAX];

    if (count <= known->count || service == NULL || revision == NULL)
        return;
    Skep__TimelineEntry *e = source_entry(
        s, ENTRY(MEMORY_KILL), "memory-kill", service,
        WORDS(s, "had a process killed for lack of memory on %s", object_name(&node->base)));
    const Skep__TimelineEntry *last = source_latest(s, e);
    const Skep__ResourceRequirements *r = revision->spec->task->resources;

    e->count = count - known->count;
    /* A former leader may have counted some, so only a later kill is surely new. */
    if (known->count == 0 && last != NULL &&
        t->meta->created_at < MIN(s->since_ns, last->what->ended_at))
        e->count = s->at_ns > MIN(s->since_ns, last->what->ended_at) + SAME_KILL_NS;
    known->count = count;
    e->what->severity = SOURCE_WARNING;
    if (r != NULL && r->limits != NULL && r->limits->memory_bytes > 0)
        e->what->detail =
            WORDS(s, "Its memory limit was %s.", text_format_bytes(size, r->limits->memory_bytes));
    if (e->count > 0)
        timeline_repeat(s->timeline, s->store, e);
}

/* An agent restarts a frozen proxy before its host gets a verdict, and nobody counts its requests.
 */
static void on_check(struct sources *s, const Skep__Node *node, const Skep__HostCheck *check)
{
    if (check->kind != SKEP__HOST_CHECK__KIND__PROXY ||
        check->result != SKEP__HOST_CHECK__RESULT__FAILS)
        return;
    Skep__TimelineEntry *e =
        source_entry(s, ENTRY(VERDICT), "proxy-failed", node, "had its proxy fail");

    e->what->severity = SOURCE_WARNING;
    e->what->detail = source_sentence(s, check->detail);
    source_join(s, e, s->at_ns - SOURCE_MINUTE_NS / 4);
}

void sources_read_heartbeats(struct sources *s, const struct core_env *env)
{
    EACH_OBJECT (Skep__Node, node, s->store, SKEP__KIND__KIND_NODE) {
        uint64_t heard_ms = 0;
        const Skep__NodeHealth *h = env->heartbeat(env->dispatcher_ctx, node->id, &heard_ms);

        s->at_ns = env->wall_ns;
        for (size_t i = 0; h != NULL && i < h->n_checks; i++)
            on_check(s, node, h->checks[i]);
        for (size_t i = 0; h != NULL && i < h->n_memory_kills; i++) {
            const Skep__MemoryKill *kill = h->memory_kills[i];
            const Skep__Task *t = store_task(s->store, kill->task_id);

            s->at_ns =
                env->wall_ns - (uint32_t)(kill->age_ms + env->now_ms - heard_ms) * TEXT_NS_PER_MS;
            if (t != NULL && strcmp(t->node_id, node->id) == 0)
                on_kills(s, t, node, kill->count);
        }
    }
}

static void on_failure(struct sources *s, const Skep__Task *t, const Skep__Service *service,
                       const Skep__Node *node)
{
    const int code = t->status->container != NULL ? t->status->container->exit_code : 0;
    Skep__TimelineEntry *e = source_entry(
        s, ENTRY(CRASH), "task-crashed", service,
        WORDS(s, "had a task fail%s on %s", code != 0 ? WORDS(s, " with exit code %d", code) : "",
              object_name(&node->base)));

    e->what->severity = SOURCE_WARNING;
    /* The engine's own error may quote a command or the environment. */
    if (task_reason(t) != REASON(EXITED))
        e->what->detail = source_sentence(s, reason_sentence(task_reason(t)));
    if (!source_is_known(s, e))
        timeline_repeat(s->timeline, s->store, e);
}

/* Returns an entry if the task has ended or has to leave because of its host. */
static Skep__TimelineEntry *host_entry(struct sources *s, const Skep__Task *t, const Skep__Node *n)
{
    if (task_has_ended(t) && t->status->evicted && t->running_at != 0 &&
        task_reason(t) != REASON(CONSTRAINT_UNMET))
        return source_entry(
            s, ENTRY(MOVE), "tasks-interrupted", n,
            "had tasks ended from outside, as by a restart of the host or its engine");
    if (t->desired_state != SKEP__TASK_STATE__TASK_SHUTDOWN || t->slot == 0)
        return NULL;
    if (!node_is_ready(n) && n->status != NULL && n->status->since <= s->at_ns)
        return source_entry(s, ENTRY(MOVE), "tasks-replaced", n,
                            IS_SHUT_DOWN(n) ? "had its tasks rescheduled"
                                            : "was lost, so its tasks were rescheduled");
    if (node_unfit_for_tasks(n) && n->fitness->since <= s->at_ns)
        return source_entry(s, ENTRY(MOVE), "tasks-replaced", n,
                            "was unfit, so its tasks were rescheduled");
    return NULL;
}

static void end_drain(struct sources *s, const Skep__Node *n)
{
    Skep__TimelineEntry *e =
        source_entry(s, ENTRY(MOVE), "drain-ended", n, "was drained of its last task");
    const Skep__TimelineEntry *began =
        timeline_latest(s->timeline, s->store, e->type, "drain-began", n->id);

    if (began != NULL && began->what->started_at <= s->at_ns)
        source_join(s, e, began->what->started_at);
}

void source_on_task(struct sources *s, const Skep__Task *before, const Skep__Task *t)
{
    if (t == NULL)
        source_forget(&s->kills, before->id);
    if (t == NULL || task_is_live(t) || task_has_ended(before))
        return;
    const Skep__Node *node = store_node(s->store, t->node_id);
    const Skep__Service *service = store_service(s->store, t->service_id);
    Skep__TimelineEntry *e = NULL;

    if (node_is_drained(node) && !fitness_has_tasks(s->store, node))
        end_drain(s, node);
    if (node == NULL || service == NULL || !task_is_wanted(before) ||
        drill_owns(s->store, object_name(&service->base)))
        return;
    if (compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL &&
        service->spec->task->container != NULL && service->spec->task->container->tty)
        return; /* its user has seen how it ended */
    if (task_reason(t) == REASON(OUT_OF_MEMORY)) {
        on_kills(s, t, node, 1);
    } else if (task_failed(t)) {
        on_failure(s, t, service, node);
    } else if ((e = host_entry(s, t, node)) != NULL) {
        const Skep__TimelineEntry *back =
            timeline_latest(s->timeline, s->store, e->type, "node-returned", node->id);

        if (t->status->evicted)
            e->what->severity = SOURCE_WARNING;
        source_join(s, e, MAX(s->at_ns - SOURCE_MINUTE_NS, back != NULL ? back->latest_at : 0));
    }
}
