/* Samples the CPU and memory usage of the tasks that a page shows. All pages share the samples. */
#include <pthread.h>
#include <stdio.h>

#include "common/clock.h"
#include "ctl/ops/task.h"
#include "ctl/ui/service_handlers.h"
#include "ctl/ui/usage_store.h"
#include "ctl/client/engine.h"

enum {
    TASKS_MAX = 16,     /* of one request */
    PATIENCE_MS = 2500, /* for all engines together */
};

struct probe {
    const char *task;
    struct usage_place place;
    struct exchange *x;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* protects store */
static struct usage_store store;

/* The leader finds a task's container by a search of all tasks, so the place is looked up here, and
 * remembered. */
static int find_place(struct context *c, struct probe *p, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_TASK, p->task, &o, e);

    if (rc < 0)
        return rc;
    const Skep__Task *t = o->object_case == SKEP__OBJECT__OBJECT_TASK ? o->task : NULL;

    if (!task_has_container(t))
        return err_set(e, ERR_PRECONDITION, "the task has no container");
    (void)snprintf(p->place.node, sizeof(p->place.node), "%s", t->node_id);
    (void)snprintf(p->place.container, sizeof(p->place.container), "%s",
                   t->status->container->container_id);
    return 0;
}

static int ask(struct context *c, struct probe *p, struct err *e)
{
    int rc = p->place.container[0] == '\0' ? find_place(c, p, e) : 0;
    /* The id stands in the path, because a viewer may not name a container beside a node. */
    const struct exchange_request request = {
        .node = p->place.node,
        .method = "GET",
        .path = arena_printf(c->arena, "/containers/%s/stats?stream=false&one-shot=true",
                             engine_quote(c->arena, p->place.container)),
    };

    if (rc == 0)
        rc = exchange_open(c->client, &request, &p->x, e);
    if (rc == 0)
        exchange_limit(p->x, PATIENCE_MS);
    return rc;
}

static void note_failure(const struct probe *p, int rc, const struct err *e)
{
    (void)pthread_mutex_lock(&lock);
    usage_fail(&store, p->task,
               rc == -ERR_TIMEOUT ? "the host did not answer in time" : err_message(e, rc));
    (void)pthread_mutex_unlock(&lock);
}

static void take(struct probe *p)
{
    struct err e = { 0 };
    json_t *stats = NULL;
    int rc = engine_check(p->x, &e);

    if (rc == 0)
        rc = engine_take_json(TAKE_PTR(p->x), &stats, &e);
    exchange_free(TAKE_PTR(p->x));
    if (rc < 0) {
        note_failure(p, rc, &e);
        return;
    }
    (void)pthread_mutex_lock(&lock);
    usage_record(&store, p->task, &p->place, stats, clock_now_ms());
    (void)pthread_mutex_unlock(&lock);
    json_decref(stats);
}

static void sample(struct context *c, const struct strings *tasks)
{
    struct probe probes[TASKS_MAX] = { 0 };
    uint64_t start_ms = clock_now_ms();
    size_t count = 0;

    (void)pthread_mutex_lock(&lock);
    for (size_t i = 0; i < tasks->count; i++) {
        if (usage_claim(&store, tasks->items[i], start_ms, &probes[count].place))
            probes[count++].task = tasks->items[i];
    }
    (void)pthread_mutex_unlock(&lock);
    /* Without a leader each call takes seconds to fail, so the rest is left out. */
    for (size_t i = 0; i < count && clock_now_ms() < start_ms + PATIENCE_MS; i++) {
        struct err e = { 0 };
        int rc = ask(c, &probes[i], &e);

        if (rc < 0)
            note_failure(&probes[i], rc, &e);
    }
    for (size_t i = 0; i < count; i++) {
        if (probes[i].x != NULL)
            take(&probes[i]);
    }
}

static void add_series(json_t *all, const struct strings *tasks, uint64_t now_ms)
{
    for (size_t i = 0; i < tasks->count; i++) {
        json_t *series = usage_json(&store, tasks->items[i], now_ms);

        if (series != NULL)
            (void)json_object_set_new(all, tasks->items[i], series);
    }
}

int ui_usage(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct strings tasks = { 0 }, ended = { 0 };
    int rc = ui_param_ids(r, "tasks", TASKS_MAX, &tasks, e);

    if (rc == 0)
        rc = ui_param_ids(r, "ended", TASKS_MAX, &ended, e);
    if (rc < 0)
        return rc;
    sample(r->c, &tasks);
    json_t *all = json_object();

    (void)pthread_mutex_lock(&lock);
    uint64_t now_ms = clock_now_ms(), interval_ms = usage_interval_ms(&store, now_ms);

    add_series(all, &tasks, now_ms);
    add_series(all, &ended, now_ms);
    (void)pthread_mutex_unlock(&lock);
    return api_answer_json(a, 200,
                           json_pack("{sIso}", "interval", (json_int_t)interval_ms, "tasks", all));
}
