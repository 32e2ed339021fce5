#include "agentd/tasks/usage.h"

#include <uthash.h>

#include "agentd/volumes/pause/freezer.h"
#include "common/clock.h"
#include "common/mem.h"

/* A round over the tasks is cut into slices, so that it never holds up the loop. */
enum { SLICE_TASKS = 10, SLICE_PAUSE_MS = 100, ROUND_PAUSE_MS = 2000 };
enum { SERVICES_MAX = 2000, KILLS_MAX = 64 }; /* the leader keeps no more */
enum { REPEAT_MS = 5 * 60 * 1000, UNCLAIMED_MS = 5000, EXIT_KILLED = 137 };

struct service {
    struct id id;
    uint64_t cpu_us, measured_ms;
    Skep__ServiceUsage *listed; /* during a report; NULL once its memory proves to be unknown */
    UT_hash_handle hh;
};

struct usage {
    struct loop *loop;
    const struct task_table *table;
    struct loop_timer timer;
    size_t next; /* in the table */
    int64_t started_ns;
    struct service *services;
    uint64_t host_kills, unclaimed, unclaimed_until_ms; /* unclaimed: no task has counted them */
    struct kill {
        struct id task_id, service_id;
        uint32_t count;
        uint64_t until_ms;
    } kills[KILLS_MAX];
};

/* Returns by how much a counter has risen, and remembers it. */
static uint64_t advance(uint64_t *last, uint64_t value)
{
    uint64_t rise = value - MIN(*last, value);

    *last = value;
    return rise;
}

static void count_host_kills(struct usage *u)
{
    uint64_t rise = advance(&u->host_kills, freezer_host_kills());

    u->unclaimed = rise + (loop_now_ms(u->loop) < u->unclaimed_until_ms ? u->unclaimed : 0);
    if (rise > 0)
        u->unclaimed_until_ms = loop_now_ms(u->loop) + UNCLAIMED_MS;
}

/* Takes the task's own place in the list, or else the oldest. */
static void note_kills(struct usage *u, const struct task_entry *en, uint64_t added)
{
    struct kill *place = u->kills;

    for (size_t i = 1; i < KILLS_MAX && strcmp(place->task_id.s, en->id) != 0; i++)
        if (u->kills[i].until_ms < place->until_ms || strcmp(u->kills[i].task_id.s, en->id) == 0)
            place = &u->kills[i];
    *place = (struct kill){ id_from_str(en->id), id_from_str(en->assignment->task->service_id),
                            (uint32_t)en->use.kills, loop_now_ms(u->loop) + REPEAT_MS };
    count_host_kills(u);
    u->unclaimed -= MIN(u->unclaimed, added);
}

static bool is_in_phase(const struct task_entry *en, enum container_phase phase)
{
    return en->task.container.phase == phase && en->assignment != NULL &&
           id_valid(en->assignment->task->service_id);
}

/* An earlier agent may have reported what an older container has counted so far. */
static bool has_baseline(const struct usage *u, const struct task_entry *en)
{
    return en->use.measured || en->task.container.started_at_ns >= u->started_ns;
}

static int compare_services(const struct service *a, const struct service *b)
{
    return strcmp(a->id.s, b->id.s);
}

static void add_time(struct usage *u, const char *service_id, uint64_t cpu_us)
{
    struct service *s;

    HASH_FIND_STR(u->services, service_id, s);
    if (s == NULL) {
        if (HASH_COUNT(u->services) == SERVICES_MAX)
            return;
        s = xcalloc(1, sizeof(*s));
        s->id = id_from_str(service_id);
        HASH_ADD_INORDER(hh, u->services, id, ID_CHARS, s, compare_services);
    }
    s->cpu_us += cpu_us;
    s->measured_ms = loop_now_ms(u->loop);
}

/* The container of an ended task may run for its heir. */
static bool runs(const struct task_entry *en)
{
    return !task_is_terminal(en->task.state) &&
           (is_in_phase(en, CONTAINER_RUNNING) || is_in_phase(en, CONTAINER_UNKNOWN));
}

bool usage_measure(struct usage *u, struct task_entry *en)
{
    if (!runs(en) || en->task.container.id[0] == '\0')
        return false;
    CLEANUP_FREE char *cgroup = freezer_find(en->task.container.id, en->task.container.pid);
    struct cgroup_use now = { .kills = en->use.kills };

    en->use.memory_bytes = 0;
    if (cgroup == NULL || !freezer_read_use(cgroup, &now))
        return true;
    uint64_t cpu_us = advance(&en->use.cpu_us, now.cpu_us);
    uint64_t kills = advance(&en->use.kills, now.kills);

    add_time(u, en->assignment->task->service_id, has_baseline(u, en) ? cpu_us : 0);
    if (kills > 0 && has_baseline(u, en))
        note_kills(u, en, kills);
    en->use.memory_bytes = now.memory_bytes;
    en->use.measured = true;
    return true;
}

/* The cgroup's counter has gone with the container. The engine's flag stays set after a child's
 * kill, and is missing if the event was lost or a host with cgroups v1 was itself short. So the
 * host's counter decides, unless the flag is news. */
void usage_note_end(struct usage *u, struct task_entry *en)
{
    const struct task *t = &en->task;

    if (!is_in_phase(en, CONTAINER_EXITED))
        return;
    bool killed = t->container.exit_code == EXIT_KILLED && !t->evicted &&
                  (t->reason == REASON(EXITED) || t->reason == REASON(OUT_OF_MEMORY));
    bool flagged = t->container.oom_killed && (killed || has_baseline(u, en));

    count_host_kills(u);
    if ((flagged && en->use.kills == 0) || ((flagged || killed) && u->unclaimed > 0)) {
        en->use.kills++;
        note_kills(u, en, 1);
    }
}

static void measure_slice(void *ctx, uint64_t now_ms)
{
    struct usage *u = ctx;

    count_host_kills(u);
    for (int count = 0; count < SLICE_TASKS && u->next < u->table->count;)
        count += usage_measure(u, u->table->entries[u->next++]);
    if (u->next >= u->table->count)
        u->next = 0;
    loop_timer_set(u->loop, &u->timer, now_ms + (u->next > 0 ? SLICE_PAUSE_MS : ROUND_PAUSE_MS),
                   measure_slice, u);
}

static void forget_services(struct usage *u, uint64_t now_ms)
{
    for (struct service *s = u->services, *next; s != NULL; s = next) {
        next = s->hh.next;
        if (now_ms >= s->measured_ms + REPEAT_MS) {
            HASH_DEL(u->services, s);
            free(s);
        }
    }
}

void usage_report(struct usage *u, struct arena *a, Skep__NodeHealth *health)
{
    uint64_t now_ms = loop_now_ms(u->loop);

    forget_services(u, now_ms);
    for (struct service *s = u->services; s != NULL; s = s->hh.next) {
        s->listed = MESSAGE_NEW(a, service_usage);
        s->listed->service_id = s->id.s;
        s->listed->cpu_us = s->cpu_us;
        LIST_ADD(a, health->n_services, health->services, s->listed);
    }
    for (size_t i = 0; i < u->table->count; i++) {
        const struct task_entry *en = u->table->entries[i];
        struct service *s = NULL;

        if (runs(en))
            HASH_FIND_STR(u->services, en->assignment->task->service_id, s);
        if (s == NULL || s->listed == NULL)
            continue;
        s->listed->memory_bytes += en->use.memory_bytes;
        if (en->use.memory_bytes == 0 && en->task.state == SKEP__TASK_STATE__TASK_RUNNING)
            TAKE_PTR(s->listed)->memory_bytes = 0;
    }
    for (struct kill *k = u->kills; k < u->kills + KILLS_MAX; k++) {
        if (now_ms >= k->until_ms)
            continue;
        Skep__MemoryKill *m = MESSAGE_NEW(a, memory_kill);

        m->task_id = k->task_id.s;
        m->service_id = k->service_id.s;
        m->count = k->count;
        m->age_ms = now_ms + REPEAT_MS - k->until_ms;
        LIST_ADD(a, health->n_memory_kills, health->memory_kills, m);
    }
}

struct usage *usage_new(struct loop *loop, const struct task_table *table)
{
    struct usage *u = xcalloc(1, sizeof(*u));

    *u = (struct usage){ .loop = loop, .table = table, .started_ns = clock_wall_ns() };
    u->host_kills = freezer_host_kills();
    measure_slice(u, loop_now_ms(loop));
    return u;
}

void usage_free(struct usage *u)
{
    loop_timer_cancel(u->loop, &u->timer);
    forget_services(u, UINT64_MAX);
    free(u);
}
