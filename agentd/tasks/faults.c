#include "agentd/tasks/faults.h"

#include "agentd/tasks/sockets.h"
#include "agentd/volumes/pause/freezer.h"
#include "common/clock.h"
#include "common/mem.h"

enum {
    LOOKS_MAX = 30,     /* for one heartbeat */
    PORT_LOOKS_MAX = 3, /* of those; the kernel takes milliseconds to list sockets */
    RECHECK_MS = 5000,  /* of a task with a fault */
    LISTED_MAX = 16,    /* the leader keeps no more */
};

static bool should_work(const struct task_entry *en)
{
    return en->assignment != NULL && en->assignment->spec != NULL && en->task.container.pid > 0 &&
           en->task.state == SKEP__TASK_STATE__TASK_RUNNING &&
           en->task.desired < SKEP__TASK_STATE__TASK_SHUTDOWN;
}

static bool is_frozen(const struct task *t, const char *cgroup, struct pauses *pauses,
                      uint64_t now_ms)
{
    return t->health.frozen || (cgroup != NULL && freezer_is_set(cgroup) &&
                                !pauses_since(pauses, t->container.id, now_ms));
}

static bool has_ports(const struct task_entry *en)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__PortConfig *ports;

    return sockets_expected(&a, en->assignment->spec, &ports) > 0;
}

static bool find_closed_port(const struct task_entry *en, Skep__TaskFault *ret)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__PortConfig *ports;
    size_t count = sockets_expected(&a, en->assignment->spec, &ports);

    if (count == 0)
        return false;
    CLEANUP_FREE struct sockets *s = xcalloc(1, sizeof(*s));

    if (!sockets_read(s, en->task.container.pid))
        return false;
    for (size_t i = 0; i < count; i++) {
        uint8_t reach = sockets_reach(s, &ports[i]);

        if ((reach & ON_OTHERS) != 0)
            continue;
        ret->kind = reach == 0 ? SKEP__TASK_FAULT__KIND__PORT_CLOSED
                               : SKEP__TASK_FAULT__KIND__PORT_ON_LOCALHOST;
        ret->port = ports[i].target_port;
        ret->protocol = ports[i].protocol;
        return true;
    }
    return false;
}

static void look(struct task_entry *en, struct pauses *pauses, uint64_t now_ms)
{
    struct fault_watch *w = &en->fault_watch;
    Skep__TaskFault found = SKEP__TASK_FAULT__INIT;
    CLEANUP_FREE char *cgroup = freezer_find(en->task.container.id, en->task.container.pid);

    if (is_frozen(&en->task, cgroup, pauses, now_ms)) {
        found.kind = SKEP__TASK_FAULT__KIND__FROZEN;
    } else if (!find_closed_port(en, &found)) {
        w->pid = 0;
        w->lasting = false;
        w->look_at_ms = now_ms + FAULTS_PERIOD_MS;
        return;
    }
    if (w->pid != en->task.container.pid) {
        w->pid = en->task.container.pid;
        w->since_ms = now_ms;
        w->fault.since = clock_wall_ns();
    }
    found.task_id = en->id;
    found.since = w->fault.since;
    w->fault = found;
    w->lasting = now_ms - w->since_ms >= FAULTS_PERIOD_MS;
    w->look_at_ms = now_ms + RECHECK_MS;
}

static struct task_entry *most_overdue(const struct task_table *table, uint64_t now_ms)
{
    struct task_entry *found = NULL;
    uint64_t earliest_ms = now_ms;

    for (size_t i = 0; i < table->count; i++) {
        struct task_entry *en = table->entries[i];

        if (en->fault_watch.look_at_ms <= earliest_ms && should_work(en)) {
            found = en;
            earliest_ms = en->fault_watch.look_at_ms;
        }
    }
    return found;
}

/* Tells whether a task was never looked at, or has a fault that does not count yet. */
static bool is_undecided(const struct fault_watch *w)
{
    return w->look_at_ms == 0 || (w->pid != 0 && !w->lasting);
}

void faults_report(const struct task_table *table, struct pauses *pauses, uint64_t now_ms,
                   struct arena *a, Skep__NodeHealth *health)
{
    for (int i = 0, port_looks = 0; i < LOOKS_MAX && port_looks < PORT_LOOKS_MAX; i++) {
        struct task_entry *en = most_overdue(table, now_ms);

        if (en == NULL)
            break;
        look(en, pauses, now_ms);
        port_looks += has_ports(en);
    }
    health->tasks_checked = table->complete;
    health->task_faults = arena_array(a, LISTED_MAX, sizeof(Skep__TaskFault *));
    for (size_t i = 0; i < table->count; i++) {
        struct task_entry *en = table->entries[i];

        if (!should_work(en))
            continue;
        health->unbounded_logs += en->task.container.log_unbounded;
        if (is_undecided(&en->fault_watch))
            health->tasks_checked = false;
        if (!en->fault_watch.lasting)
            continue;
        if (health->n_task_faults < LISTED_MAX)
            health->task_faults[health->n_task_faults++] = &en->fault_watch.fault;
        else
            health->task_faults_omitted++;
    }
}
