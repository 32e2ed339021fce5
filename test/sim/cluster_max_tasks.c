#include "test/sim/cluster_max_tasks.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/level.h"
#include "common/message.h"
#include "test/lib/spec_text.h"

enum { NODES = 3, SERVICES = 3, ROUNDS = 8, CHAOS_TICKS = 20, CALM_MS = 30 * 1000 };

static const char *const node_ids[NODES] = { "a", "b", "c" };
static const char *const names[SERVICES] = { "web", "api", "agent" };

struct life {
    struct world world;
    struct prng dice;
    struct arena arena;
    size_t places[NODES]; /* after the previous transaction */
    unsigned version;
    bool may_stop;
    int rc;
    struct err *e;
};

static void require(struct life *l, bool holds, const char *rule)
{
    if (!holds && l->rc == 0)
        l->rc = err_set(l->e, ERR_INTERNAL, "at %" PRIu64 " ms: %s", l->world.now_ms, rule);
}

static bool is_active(const Skep__Task *t)
{
    return t->status->state >= SKEP__TASK_STATE__TASK_ASSIGNED &&
           t->status->state <= SKEP__TASK_STATE__TASK_RUNNING &&
           t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING;
}

/* Counts the slots that have an active task on the node. */
static size_t count_places(const struct world *w, const char *node_id)
{
    struct store_iter it, other;
    size_t count = 0;

    for (const Skep__Task *t = store_node_tasks(w->store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        bool first = is_active(t);

        for (const Skep__Task *u = store_node_tasks(w->store, node_id, &other); first && u != t;
             u = store_iter_next(&other))
            first =
                !is_active(u) || u->slot != t->slot || strcmp(u->service_id, t->service_id) != 0;
        count += first;
    }
    return count;
}

static uint32_t limit_of(const struct world *w, size_t node)
{
    return store_node(w->store, node_ids[node])->spec->max_tasks;
}

static void check(void *ctx)
{
    struct life *l = ctx;

    for (size_t i = 0; i < NODES; i++) {
        size_t places = count_places(&l->world, node_ids[i]);
        uint32_t limit = limit_of(&l->world, i);

        require(l, limit == 0 || places <= MAX(limit, l->places[i]),
                "L1: a node exceeds its limit");
        require(l, l->may_stop || places >= l->places[i], "L2: a limit stops a task");
        l->places[i] = places;
    }
}

/* Checks L4, and tells whether a task of the service waits. */
static bool has_waiting(struct life *l, const char *name)
{
    const struct world *w = &l->world;
    struct store_iter it;
    bool waits = false;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, name)->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (t->status->state != SKEP__TASK_STATE__TASK_PENDING ||
            t->desired_state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        waits = true;
        require(l, strstr(t->status->error, "(--max-tasks) reached on ") != NULL,
                "L4: a task does not say why it waits");
        for (size_t i = 0; i < NODES; i++) {
            if (t->node_id[0] == '\0' || strcmp(t->node_id, node_ids[i]) == 0)
                require(l, limit_of(w, i) > 0 && l->places[i] >= limit_of(w, i),
                        "L4: a task waits although a node has room");
        }
    }
    return waits;
}

static void settle(struct life *l)
{
    for (int i = 0; i < CHAOS_TICKS; i++) {
        uint64_t roll = prng_below(&l->dice, 30);

        if (roll == 0)
            world_change_leader(&l->world);
        else if (roll == 1)
            world_drop_flight(&l->world);
        world_tick(&l->world);
    }
    world_run_ms(&l->world, CALM_MS);
}

static void change_service(struct life *l, const char *name)
{
    struct world *w = &l->world;
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&l->arena, &world_service(w, name)->spec->base);
    bool updates = !has_waiting(l, name) && prng_below(&l->dice, 3) > 0;

    if (updates) {
        spec->task->container->image = arena_printf(&l->arena, "nginx:%u", ++l->version + 1);
        spec->update->order = (Skep__UpdateOrder)prng_below(&l->dice, 2);
        spec->update->parallelism = prng_below(&l->dice, 3);
    } else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED) {
        spec->replicated->replicas = 1 + prng_below(&l->dice, 4);
    }
    l->may_stop = true;
    require(l, world_service_update(w, name, spec) == 0, "an update is refused");
    settle(l);
    if (updates)
        require(l,
                world_service(w, name)->update_status->state ==
                        SKEP__UPDATE_STATUS__STATE__COMPLETED &&
                    !has_waiting(l, name),
                "L3: an update does not complete");
}

int cluster_max_tasks_run(uint64_t seed, struct err *e)
{
    static const char *const specs[SERVICES] = {
        "replicated.replicas=3 update.monitor=1s",
        "replicated.replicas=2 update.monitor=1s task.placement.max_replicas=4",
        "global= update.monitor=1s",
    };
    struct life *l = xcalloc(1, sizeof(*l));
    struct world *w = &l->world;

    l->e = e;
    prng_init(&l->dice, seed);
    world_init(w, seed);
    world_use_scheduler(w);
    world_raise_level(w, LEVEL_NEWEST);
    for (size_t i = 0; i < NODES; i++)
        world_node_add(w, node_ids[i]);
    w->check = check;
    w->watch_ctx = l;
    w->flight_ticks_max = (uint32_t)prng_below(&l->dice, 3);
    for (size_t i = 0; i < SERVICES; i++)
        require(l, world_service_create(w, spec_service(&l->arena, names[i], specs[i])) == 0,
                "a service is refused");
    settle(l);
    for (int round = 0; round < ROUNDS && l->rc == 0; round++) {
        l->may_stop = false;
        for (size_t i = 0; i < NODES; i++)
            world_node_max_tasks(w, node_ids[i], (uint32_t)prng_below(&l->dice, 5));
        settle(l);
        change_service(l, names[prng_below(&l->dice, SERVICES)]);
        for (size_t i = 0; i < SERVICES; i++)
            (void)has_waiting(l, names[i]);
    }
    int rc = l->rc;

    world_deinit(w);
    arena_deinit(&l->arena);
    free(l);
    return rc;
}
