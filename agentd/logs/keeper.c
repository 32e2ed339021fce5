#include "agentd/logs/keeper.h"

#include <string.h>

#include "agentd/logs/copy.h"
#include "agentd/session/core/plain.h"
#include "common/clock.h"
#include "common/inbox.h"
#include "common/log.h"
#include "common/model/compose_rules.h"
#include "common/model/kept_logs.h"

enum { RUNNING_MAX = 64, COPIES_MAX = 2000, HOLD_MS_MAX = 2000, TIDY_MS = 2000, STOP_MS = 200 };
/* Copies that nobody waits for leave the engine to the containers' replacements. */
enum { DELAY_MS = 5000, UNHURRIED_MAX = 2 };

/* Carries the question of keeper_await() to the loop. Its callers may outlive the agent. */
static struct {
    pthread_mutex_t turn, lock;
    struct agent *ag;
    struct inbox *inbox;
    const char *container_id; /* NULL once it may be removed */
    bool is_new, posted;
} asked = { .turn = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER };

static void launch(struct agent *ag);

static char *label(const Skep__TaskAssignment *assignment, const char *key, struct arena *a)
{
    const char *value = compose_label(assignment->spec, key);

    return arena_strdup(a, value != NULL ? value : "");
}

Skep__LogOrigin *keeper_origin(const Skep__TaskAssignment *assignment, struct arena *a)
{
    Skep__LogOrigin *o = MESSAGE_NEW(a, log_origin);

    o->task_id = arena_strdup(a, assignment->task->id);
    o->service_id = arena_strdup(a, assignment->task->service_id);
    o->service_name = arena_strdup(a, assignment->service_name);
    o->stack = label(assignment, STACK_LABEL, a);
    o->short_name = label(assignment, PROJECT_LABEL_SERVICE, a);
    o->slot = assignment->task->slot;
    o->one_off = strcmp(label(assignment, COMPOSE_LABEL_ONE_OFF, a), "True") == 0;
    return o;
}

static void copy_free(void *ctx)
{
    struct log_copy *c = ctx;

    log_shelf_release(c->shelf);
    arena_deinit(&c->arena);
    free(c);
}

static void on_copied(void *ctx)
{
    struct log_copy *c = ctx, **at = &c->ag->keeper->copies;
    struct task_entry *en =
        c->span.origin != NULL ? task_table_find(&c->ag->table, c->span.origin->task_id) : NULL;
    char quotable[PLAIN_QUOTABLE_MAX];

    if (c->error.code != 0)
        log_warn("logs.not_kept", "container=%.12s error=\"%s\"", c->container_id,
                 plain_quotable(quotable, c->error.message));
    if (en != NULL)
        en->log_failed = c->error.code != 0;
    while (*at != c)
        at = &(*at)->next;
    *at = c->next;
    launch(c->ag);
    copy_free(c);
}

/* Two such copies could keep the same lines, so the later one waits. */
static bool overlaps(const struct piece *a, const struct piece *b)
{
    return a->container == b->container && a->first_ns <= b->last_ns && b->first_ns <= a->last_ns;
}

static void launch(struct agent *ag)
{
    unsigned running = 0;

    for (const struct log_copy *c = ag->keeper->copies; c != NULL; c = c->next)
        running += c->job != NULL;
    for (struct log_copy *c = ag->keeper->copies; c != NULL; c = c->next) {
        const struct log_copy *first = ag->keeper->copies;

        if (c->job != NULL || c->due_ms > loop_now_ms(ag->loop) ||
            running >= (c->due_ms == 0 ? RUNNING_MAX : UNHURRIED_MAX))
            continue;
        while (first != c && !overlaps(&first->span, &c->span))
            first = first->next;
        if (first == c)
            c->job = job_launch(ag->loop, log_copy_run, on_copied, c, NULL);
        running += c->job != NULL;
    }
}

void keeper_hurry(struct log_copy *c)
{
    if (c->due_ms == 0)
        return;
    c->due_ms = 0;
    launch(c->ag);
}

/* en may be NULL. */
static void keep(struct agent *ag, const char *container_id, const struct task_entry *en)
{
    struct log_copy **at = &ag->keeper->copies;
    int64_t since_ns, until_ns = 0, now_ns = clock_wall_ns();
    size_t count = 0;

    if (en != NULL && en->assignment != NULL &&
        compose_label(en->assignment->spec, KEPT_NEVER_LABEL) != NULL)
        return;
    for (; *at != NULL; at = &(*at)->next)
        count++;
    if (count == COPIES_MAX)
        log_warn("logs.not_kept", "container=%.12s error=\"too many copies wait\"", container_id);
    if (count == COPIES_MAX || ag->o.kept_log_bytes == 0 || ag->keeper->shelf->cluster == 0)
        return;
    struct log_copy *c = *at = xcalloc(1, sizeof(*c));

    c->ag = ag;
    c->due_ms = loop_now_ms(ag->loop) + DELAY_MS;
    c->shelf = log_shelf_share(ag->keeper->shelf);
    c->socket = arena_strdup(&c->arena, ag->o.engine_socket);
    c->container_id = arena_strdup(&c->arena, container_id);
    c->existed = en == NULL || en->task.container.phase != CONTAINER_ABSENT || en->use.measured;
    c->span.cluster = c->shelf->cluster;
    c->span.container = piece_key(container_id);
    if (en != NULL && en->assignment != NULL) {
        task_table_log_span(&ag->table, en, &since_ns, &until_ns);
        /* An heir may start during the copy. After a boot, though, the clock may be behind. */
        if (until_ns == 0 && now_ns > en->task.container.started_at_ns)
            until_ns = now_ns;
        c->span.first_ns = en->task.inherited_at_ns;
        c->span.version = en->assignment->task->spec_version;
        c->span.origin = keeper_origin(en->assignment, &c->arena);
    }
    c->span.last_ns = until_ns != 0 ? until_ns - 1 : INT64_MAX;
}

static void keep_once(struct agent *ag, struct task_entry *en, bool retry)
{
    const struct container_facts *c = &en->task.container;
    bool is_new =
        !en->log_copied || (c->phase != CONTAINER_ABSENT && c->start_stamp != en->log_stamp);

    if (!is_new && !(retry && en->log_failed))
        return;
    en->log_copied = true;
    en->log_failed = false;
    en->log_stamp = c->start_stamp;
    keep(ag, c->id, en);
}

void keeper_track(struct agent *ag, struct task_entry *en)
{
    const struct container_facts *c = &en->task.container;

    /* A container that is absent may have passed to an heir. */
    if (c->id[0] != '\0' && (c->phase == CONTAINER_EXITED ||
                             (c->phase == CONTAINER_ABSENT && task_is_terminal(en->task.state))))
        keep_once(ag, en, en->task.op == TASK_OP_REMOVE);
}

bool keeper_holds(struct keeper *k, const char *container_id)
{
    bool holds = false;

    for (struct log_copy *c = k != NULL ? k->copies : NULL; c != NULL; c = c->next) {
        if (c->is_open || strcmp(c->container_id, container_id) != 0)
            continue;
        if (c->hold_until_ms == 0)
            c->hold_until_ms = loop_now_ms(c->ag->loop) + HOLD_MS_MAX;
        keeper_hurry(c);
        holds |= loop_now_ms(c->ag->loop) < c->hold_until_ms;
    }
    return holds;
}

static void keep_container(struct agent *ag, const char *container_id)
{
    bool has_task = false;

    for (size_t i = 0; i < ag->table.count; i++) {
        if (strcmp(ag->table.entries[i]->task.container.id, container_id) == 0) {
            keep_once(ag, ag->table.entries[i], true);
            has_task = true;
        }
    }
    if (!has_task)
        keep(ag, container_id, NULL);
}

static void on_asked(void *ctx, void *arg)
{
    (void)ctx, (void)arg;
    (void)pthread_mutex_lock(&asked.lock);
    if (asked.container_id != NULL && asked.is_new)
        keep_container(asked.ag, asked.container_id);
    if (asked.container_id != NULL && !keeper_holds(asked.ag->keeper, asked.container_id))
        asked.container_id = NULL;
    asked.is_new = asked.posted = false;
    (void)pthread_mutex_unlock(&asked.lock);
}

void keeper_await(const char *container_id)
{
    (void)pthread_mutex_lock(&asked.turn);
    (void)pthread_mutex_lock(&asked.lock);
    asked.container_id = container_id;
    asked.is_new = true;
    for (int ms = 0; ms < HOLD_MS_MAX && asked.inbox != NULL && asked.container_id != NULL; ms++) {
        if (!asked.posted)
            inbox_post(asked.inbox, on_asked, NULL, NULL);
        asked.posted = true;
        (void)pthread_mutex_unlock(&asked.lock);
        (void)job_is_canceled(-1, 1);
        (void)pthread_mutex_lock(&asked.lock);
    }
    asked.container_id = NULL;
    (void)pthread_mutex_unlock(&asked.lock);
    (void)pthread_mutex_unlock(&asked.turn);
}

static void tidy(void *ctx, struct job *job)
{
    struct keeper *k = ctx;

    (void)job;
    log_shelf_lock(k->shelf);
    log_shelf_unlock(k->shelf);
}

static void on_tidied(void *ctx)
{
    ((struct keeper *)ctx)->tidying = NULL;
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;

    if (ag->keeper->tidying == NULL)
        ag->keeper->tidying = job_launch(ag->loop, tidy, on_tidied, ag->keeper, NULL);
    launch(ag);
    loop_timer_set(ag->loop, &ag->keeper->timer, now_ms + TIDY_MS, on_tick, ag);
}

static void on_join(struct agent *ag)
{
    ag->keeper->shelf->cluster = piece_key(ag->ids->cluster.s);
    on_tick(ag, loop_now_ms(ag->loop));
}

static void on_leave(struct agent *ag)
{
    ag->keeper->shelf->cluster = 0;
    on_tick(ag, loop_now_ms(ag->loop));
}

static int start(struct agent *ag, struct err *e)
{
    ag->keeper = xcalloc(1, sizeof(*ag->keeper));
    ag->keeper->shelf = log_shelf_new(ag->o.state_dir, ag->o.kept_log_bytes);
    asked.ag = ag;
    asked.inbox = inbox_new(ag->loop, 2, e);
    return asked.inbox != NULL ? 0 : -ERR_IO;
}

static void keeper_free(void *ctx)
{
    log_shelf_release(((struct keeper *)ctx)->shelf);
    free(ctx);
}

static void deinit(struct agent *ag)
{
    struct keeper *k = ag->keeper;
    uint64_t until_ms = clock_now_ms() + STOP_MS;

    (void)pthread_mutex_lock(&asked.lock);
    inbox_free(TAKE_PTR(asked.inbox));
    asked.posted = false;
    (void)pthread_mutex_unlock(&asked.lock);
    loop_timer_cancel(ag->loop, &k->timer);
    for (struct log_copy *c; (c = k->copies) != NULL;) {
        k->copies = c->next;
        if (c->job != NULL)
            job_abandon(c->job, clock_now_ms() < until_ms ? STOP_MS : 0, copy_free);
        else
            copy_free(c);
    }
    if (k->tidying != NULL)
        job_abandon(k->tidying, STOP_MS, keeper_free);
    else
        keeper_free(k);
}

const struct agent_part agent_keeper_part = {
    .start = start,
    .deinit = deinit,
    .on_join = on_join,
    .on_leave = on_leave,
    .on_outside = on_leave,
};
