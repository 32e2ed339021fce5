/* A Docker Engine of a few lines: every operation succeeds at once. An image called crash-N or
 * exit-N ends after N seconds. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/clock.h"
#include "test/bench/agents/agents.h"

static void feed(struct agent *a, struct task_entry *en, const struct task_event *event);

static struct container *find(const struct agent *a, const char *task_id)
{
    struct container *c;

    HASH_FIND_STR(a->containers, task_id, c);
    return c;
}

static void end(struct container *c, int32_t exit_code)
{
    if (c->phase == CONTAINER_RUNNING)
        c->agent->fleet->running--;
    c->phase = CONTAINER_EXITED;
    c->exit_code = exit_code;
    loop_timer_cancel(c->agent->fleet->loop, &c->end);
}

static void discard(struct container *c)
{
    end(c, 0);
    HASH_DEL(c->agent->containers, c);
    free(c);
}

static void on_end(void *ctx, uint64_t now_ms)
{
    struct container *c = ctx;
    struct task_event ev = { .type = TASK_EV_HINT, .now_ms = now_ms };
    struct task_entry *en = task_table_find(&c->agent->table, c->task_id);

    end(c, c->exit_code);
    if (en != NULL)
        feed(c->agent, en, &ev);
}

static void begin(struct container *c, const char *image)
{
    struct fleet *f = c->agent->fleet;
    bool crash = strncmp(image, "crash-", 6) == 0;

    if (c->phase == CONTAINER_RUNNING)
        return;
    ASSERT(c->phase == CONTAINER_CREATED); /* no container starts twice */
    c->phase = CONTAINER_RUNNING;
    f->running++;
    f->starts++;
    c->exit_code = crash;
    if (crash || strncmp(image, "exit-", 5) == 0)
        loop_timer_set(f->loop, &c->end,
                       loop_now_ms(f->loop) +
                           1000 * strtoul(strchr(image, '-') + 1, NULL, 10), /* ours */
                       on_end, c);
}

static void carry_out(struct agent *a, const struct task_entry *en, enum task_op op)
{
    struct container *c = find(a, en->id);

    if (op == TASK_OP_CREATE && c == NULL) {
        c = xcalloc(1, sizeof(*c));
        memcpy(c->task_id, en->id, sizeof(c->task_id));
        c->phase = CONTAINER_CREATED;
        c->agent = a;
        HASH_ADD_STR(a->containers, task_id, c);
    } else if (op == TASK_OP_START && c != NULL) {
        begin(c, en->assignment->spec->task->container->image);
    } else if ((op == TASK_OP_STOP || op == TASK_OP_KILL) && c != NULL) {
        end(c, 143);
    } else if (op == TASK_OP_REMOVE && c != NULL) {
        discard(c);
    }
}

static void on_task_timer(void *ctx, uint64_t now_ms)
{
    struct agent *a = ctx;
    struct task_event ev = { .type = TASK_EV_TIMER, .now_ms = now_ms };

    a->task_timer_ms = 0;
    for (size_t i = a->table.count; i-- > 0;) {
        if (i < a->table.count)
            feed(a, a->table.entries[i], &ev);
    }
}

static void wake_at(struct agent *a, uint64_t at_ms)
{
    if (a->task_timer_ms != 0 && a->task_timer_ms <= at_ms)
        return;
    a->task_timer_ms = at_ms;
    loop_timer_set(a->fleet->loop, &a->task_timer, at_ms, on_task_timer, a);
}

/* As agentd: one operation after another, until the machine waits for something. */
static void feed(struct agent *a, struct task_entry *en, const struct task_event *event)
{
    struct task_event ev = *event;
    struct task_effects fx;
    struct container_facts facts;
    uint64_t now_ms = loop_now_ms(a->fleet->loop);
    bool reports = false, was_leaving = task_entry_is_leaving(en);

    for (;;) {
        ev.now_ms = now_ms;
        const struct task_inputs in = task_table_inputs(&a->table, en, false, false);

        task_step(&en->task, &in, &ev, &fx);
        if (fx.report)
            task_entry_touch(en, clock_wall_ns());
        reports = reports || fx.report;
        if (fx.gone || fx.op == TASK_OP_NONE)
            break;
        carry_out(a, en, fx.op);
        const struct container *c = find(a, en->id);
        facts = (struct container_facts){ .phase = CONTAINER_ABSENT };
        if (c != NULL) {
            facts.phase = c->phase;
            facts.exit_code = c->exit_code;
            (void)snprintf(facts.id, sizeof(facts.id), "c%s", en->id);
        }
        ev = (struct task_event){ .type = TASK_EV_DONE, .result = TASK_RESULT_OK };
        ev.facts = fx.op == TASK_OP_PULL || fx.op == TASK_OP_REMOVE ? NULL : &facts;
    }
    if (was_leaving && !task_entry_is_leaving(en))
        wake_at(a, now_ms); /* another may wait for its place */
    if (en->task.retry_at_ms != 0)
        wake_at(a, en->task.retry_at_ms);
    if (fx.gone)
        task_table_remove(&a->table, en);
    if (reports)
        agent_report(a);
}

static void feed_type(struct agent *a, struct task_entry *en, enum task_event_type type)
{
    struct task_event ev = { .type = type };

    feed(a, en, &ev);
}

/* Containers that no task has any more. */
static void reconcile(struct agent *a)
{
    struct container *c, *next;

    HASH_ITER(hh, a->containers, c, next)
    {
        if (task_table_find(&a->table, c->task_id) == NULL)
            discard(c);
    }
}

void engine_apply(struct agent *a, const Skep__AssignmentsResponse *m)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    bool was_complete = a->table.complete;
    struct task_table_change *changes;
    size_t count;

    task_table_apply(&a->table, m, &arena, &changes, &count);
    for (size_t i = 0; i < count; i++) {
        struct task_entry *en = changes[i].entry;
        bool found = find(a, en->id) != NULL;

        if (changes[i].type == TASK_TABLE_ADDED)
            task_init(&en->task, en->assignment->task->status,
                      found ? CONTAINER_UNKNOWN : CONTAINER_ABSENT, found ? "found" : "");
    }
    for (size_t i = 0; i < count; i++) {
        struct task_entry *en = changes[i].entry;
        struct task_event ev = { .type = TASK_EV_DESIRED };

        if (changes[i].type == TASK_TABLE_GONE) {
            feed_type(a, en, TASK_EV_UNASSIGNED);
            continue;
        }
        ev.desired = en->assignment->task->desired_state;
        feed(a, en, &ev);
    }
    if (!m->more && a->table.count > 0 && (!was_complete || count > 0))
        wake_at(a, loop_now_ms(a->fleet->loop)); /* starts waited for the whole set */
    if (!was_complete && a->table.complete)
        reconcile(a);
}

void engine_unknown(struct agent *a, const char *task_id)
{
    struct task_entry *en = task_table_find(&a->table, task_id);

    if (en != NULL && !en->task.unassigned)
        feed_type(a, en, TASK_EV_UNASSIGNED);
}

void engine_stop(struct agent *a, bool host)
{
    struct container *c, *next;

    loop_timer_cancel(a->fleet->loop, &a->task_timer);
    a->task_timer_ms = 0;
    task_table_deinit(&a->table);
    HASH_ITER(hh, a->containers, c, next)
    {
        if (host)
            end(c, 137);
    }
}
