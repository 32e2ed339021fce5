#include "agentd/tasks/core/lease.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/session/core/plain.h"
#include "common/assert.h"
#include "common/model/task_lease.h"

enum { RENEWALS_PER_LEASE = 10, RENEW_MS_MAX = 5000 };

void leases_deinit(struct leases *ls)
{
    free(ls->items);
    *ls = (struct leases){ .items = NULL };
}

static struct lease *find(const struct leases *ls, const char *task_id)
{
    for (size_t i = 0; i < ls->count; i++) {
        if (strcmp(ls->items[i].task_id, task_id) == 0)
            return &ls->items[i];
    }
    return NULL;
}

static struct lease *add(struct leases *ls, const char *task_id)
{
    ls->items = xrealloc_array(ls->items, ls->count + 1, sizeof(*ls->items));
    struct lease *l = &ls->items[ls->count++];

    *l = (struct lease){ .stage = LEASE_HELD };
    plain_format(l->task_id, sizeof(l->task_id), "%s", task_id);
    return l;
}

static void drop(struct leases *ls, struct lease *l)
{
    *l = ls->items[--ls->count];
    ls->changed = true;
}

static bool is_expired(const struct lease *l, uint64_t now_ms)
{
    return l->stage != LEASE_HELD || (l->renewed_ms != 0 && now_ms >= l->renewed_ms + l->stop_ms);
}

/* ---- tasks ---- */

static bool may_be_running(const struct task *t)
{
    return t->container.phase == CONTAINER_RUNNING || t->container.phase == CONTAINER_UNKNOWN ||
           t->op == TASK_OP_START;
}

static bool was_never_started(const struct task *t)
{
    return t->state < SKEP__TASK_STATE__TASK_STARTING &&
           (t->container.phase == CONTAINER_ABSENT || t->container.phase == CONTAINER_CREATED);
}

static void note_container(struct leases *ls, struct lease *l, const struct container_facts *c)
{
    if (c->id[0] != '\0' && strcmp(l->container_id, c->id) != 0) {
        plain_format(l->container_id, sizeof(l->container_id), "%s", c->id);
        ls->changed = true;
    }
    if (c->pid != 0 && l->pid != c->pid) {
        l->pid = c->pid;
        ls->changed = true;
    }
}

void leases_track(struct leases *ls, struct task_entry *en, uint64_t now_ms)
{
    const struct task *t = &en->task;
    struct task_lease_terms terms =
        task_lease_terms(en->assignment != NULL ? en->assignment->spec : NULL);

    if (terms.stop_ms == 0 && en->assignment != NULL)
        return;
    struct lease *l = find(ls, en->id);

    if ((t->unassigned || task_is_terminal(t->state)) && !may_be_running(t)) {
        if (l != NULL)
            drop(ls, l);
        return;
    }
    if (l == NULL && terms.stop_ms == 0)
        return;
    if (l == NULL) {
        l = add(ls, en->id);
        l->stop_ms = terms.stop_ms;
        l->kill_ms = terms.kill_ms;
        /* A task that runs needs a deadline even if its saved lease was lost. */
        l->renewed_ms = t->state >= SKEP__TASK_STATE__TASK_RUNNING ? now_ms : 0;
        ls->next_ask_ms = now_ms;
    }
    note_container(ls, l, &t->container);
    if (is_expired(l, now_ms) && was_never_started(t)) {
        l->renewed_ms = 0;
        l->stage = LEASE_HELD;
        ls->changed = true;
    }
    en->lease = is_expired(l, now_ms) ? TASK_LEASE_EXPIRED
                : l->renewed_ms == 0  ? TASK_LEASE_AWAITED
                                      : TASK_LEASE_HELD;
}

/* ---- renewal ---- */

static bool wants_renewal(const struct leases *ls)
{
    for (size_t i = 0; i < ls->count; i++) {
        if (ls->items[i].stage == LEASE_HELD)
            return ls->asked_ms == 0;
    }
    return false;
}

bool leases_ask(struct leases *ls, uint64_t now_ms)
{
    if (now_ms < ls->next_ask_ms || !wants_renewal(ls))
        return false;
    ls->asked_ms = now_ms;
    return true;
}

bool leases_answered(struct leases *ls, const Skep__TaskLeasesResponse *answer, uint64_t now_ms)
{
    uint64_t pause_ms = RENEW_MS_MAX;
    bool first = false;

    for (size_t i = 0; answer != NULL && i < answer->n_task_ids; i++) {
        struct lease *l = find(ls, answer->task_ids[i]);

        if (l == NULL || is_expired(l, now_ms))
            continue;
        first = first || l->renewed_ms == 0;
        l->renewed_ms = MAX(l->renewed_ms, ls->asked_ms);
        ls->changed = true;
    }
    for (size_t i = 0; i < ls->count; i++) {
        const struct lease *l = &ls->items[i];

        if (l->stage == LEASE_HELD)
            pause_ms = MIN(pause_ms, l->renewed_ms >= ls->asked_ms ? l->stop_ms / RENEWALS_PER_LEASE
                                                                   : (uint64_t)LEASE_RETRY_MS);
    }
    ls->next_ask_ms = MAX(ls->asked_ms + pause_ms, now_ms + LEASE_RETRY_MS);
    ls->asked_ms = 0;
    return first;
}

/* ---- deadlines ---- */

static uint64_t deadline_ms(const struct lease *l)
{
    if (l->renewed_ms == 0 || l->stage == LEASE_KILLED)
        return UINT64_MAX;
    return l->renewed_ms + (l->stage == LEASE_HELD ? l->stop_ms : l->kill_ms);
}

bool leases_next_due(struct leases *ls, const struct task_table *table, uint64_t now_ms,
                     struct lease *ret)
{
    for (size_t i = ls->count; i-- > 0;) {
        struct lease *l = &ls->items[i];

        if (now_ms >= deadline_ms(l)) {
            l->stage = l->stage == LEASE_HELD ? LEASE_STOPPING : LEASE_KILLED;
            *ret = *l;
            return true;
        }
        if (deadline_ms(l) == UINT64_MAX && table->complete && !table->completing &&
            task_table_find(table, l->task_id) == NULL)
            drop(ls, l);
    }
    return false;
}

uint64_t leases_wake_ms(const struct leases *ls)
{
    uint64_t at_ms = wants_renewal(ls) ? MAX(ls->next_ask_ms, (uint64_t)1) : UINT64_MAX;

    for (size_t i = 0; i < ls->count; i++)
        at_ms = MIN(at_ms, deadline_ms(&ls->items[i]));
    return at_ms == UINT64_MAX ? 0 : at_ms;
}

/* ---- across restarts of the agent ---- */

/* The stage is not saved: it follows from the times, and a repeated stop or kill does no harm. */
#define SAVED_FORMAT "{s:s, s:s, s:i, s:I, s:I, s:I}"

char *leases_save(const struct leases *ls)
{
    json_t *list = json_array();

    for (size_t i = 0; i < ls->count; i++) {
        const struct lease *l = &ls->items[i];

        if (l->renewed_ms != 0)
            (void)json_array_append_new(
                list, json_pack(SAVED_FORMAT, "task", l->task_id, "container", l->container_id,
                                "pid", (int)l->pid, "stop_ms", (json_int_t)l->stop_ms, "kill_ms",
                                (json_int_t)l->kill_ms, "renewed_ms", (json_int_t)l->renewed_ms));
    }
    char *text = json_dumps(list, JSON_COMPACT);

    ASSERT(text != NULL);
    json_decref(list);
    return text;
}

static void load_one(struct leases *ls, json_t *item, uint64_t now_ms)
{
    const char *task_id, *container_id;
    json_int_t stop_ms, kill_ms, renewed_ms;
    int pid;

    if (json_unpack(item, SAVED_FORMAT, "task", &task_id, "container", &container_id, "pid", &pid,
                    "stop_ms", &stop_ms, "kill_ms", &kill_ms, "renewed_ms", &renewed_ms) < 0 ||
        !id_valid(task_id) || find(ls, task_id) != NULL || stop_ms <= 0 || kill_ms < stop_ms ||
        renewed_ms <= 0)
        return;
    struct lease *l = add(ls, task_id);

    plain_format(l->container_id, sizeof(l->container_id), "%s", container_id);
    l->pid = pid;
    l->stop_ms = (uint64_t)stop_ms;
    l->kill_ms = (uint64_t)kill_ms;
    l->renewed_ms = MIN((uint64_t)renewed_ms, now_ms);
}

void leases_load(struct leases *ls, const char *text, size_t size, uint64_t now_ms)
{
    json_t *list = json_loadb(text, size, 0, NULL);

    for (size_t i = 0; i < MIN(json_array_size(list), (size_t)TASK_TABLE_TASKS_MAX); i++)
        load_one(ls, json_array_get(list, i), now_ms);
    json_decref(list);
}
