/* How long a plan takes (managerd/plans/core), from the snapshot of the store to the answer, and
 * how much of that the leader's loop thread spends. */
#include <stdio.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/model/level.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_plan.h"

enum { NODES = 50 };

static const struct setting {
    const char *name;
    int existing, planned, replicas;
    const char *goal;
} settings[] = {
    { "create 500 services of 3 tasks", 0, 500, 3, "  (goal 1000 ms)" },
    { "update 500 services of 3 tasks", 500, 500, 3, "  (goal 1000 ms)" },
    { "update 500 services of 10 tasks", 500, 500, 10, "  (goal 1000 ms)" },
    { "update 1 service of 1 000 tasks", 1, 1, 1000, "" },
    { "update 1 service among 100 000 tasks", 1000, 1, 100, "" },
};

static void deploy(struct world *w, struct arena *a, int number, int replicas, int version)
{
    const char *name = arena_printf(a, "service-%d", number);
    Skep__ServiceSpec *spec = spec_service(
        a, name,
        arena_printf(a,
                     "replicated.replicas=%d task.container.image=nginx:%d update.parallelism=1 "
                     "task.networks[0].target=net annotations.labels[0].value=stack "
                     "annotations.labels[0].key=com.docker.stack.namespace",
                     replicas, version));
    int rc = world_service(w, name) != NULL ? world_service_update(w, name, spec)
                                            : world_service_create(w, spec);

    ASSERT(rc == 0);
}

/* Replaces the world's store by one in which all tasks run. A sandbox is much faster at that than
 * the world's agents. */
static void start_tasks(struct world *w)
{
    struct store_snapshot *snapshot = store_snapshot_take(w->store);
    struct sandbox *b = sandbox_new(
        &(struct sandbox_setup){ .snapshot = snapshot, .wall_ns = w->wall_ns, .seed = 2 });
    enum sandbox_end end = sandbox_play(b);

    ASSERT(end == SANDBOX_AT_REST);
    store_snapshot_free(snapshot);
    snapshot = store_snapshot_take(sandbox_store(b));
    store_free(w->store);
    w->store = store_from_snapshot(snapshot);
    w->wall_ns = sandbox_env(b).wall_ns;
    store_snapshot_free(snapshot);
    sandbox_free(b);
}

static void measure(const struct setting *c, const struct world *w, struct world_plan *p)
{
    uint64_t began = clock_now_ns(), cpu_began = clock_thread_ns();
    struct store_snapshot *snapshot = store_snapshot_take(w->store);
    uint64_t taken = clock_now_ns();
    const struct dry_run run = { .sandbox = { snapshot, w->wall_ns, 3, NULL, NULL, NULL },
                                 .changes = p->changes,
                                 .change_count = p->count };
    int rc = dry_run(&run, &p->arena, &p->answer, NULL);

    printf("%-40s %6.0f ms, %6.0f by processor time, %5.2f on the loop thread%s\n", c->name,
           (double)(clock_now_ns() - began) / 1e6, (double)(clock_thread_ns() - cpu_began) / 1e6,
           (double)(taken - began) / 1e6, c->goal);
    ASSERT(rc == 0 && p->answer.n_services == (size_t)c->planned);
    for (size_t i = 0; i < p->answer.n_services; i++) {
        const Skep__PlanService *s = p->answer.services[i];

        ASSERT(s->created + s->replaced == (uint32_t)c->replicas && s->waiting == 0);
    }
    store_snapshot_free(snapshot);
}

static void run(const struct setting *c)
{
    struct world *w = xcalloc(1, sizeof(*w));
    struct world_plan p = { .count = 0 };

    world_init(w, 1);
    world_raise_level(w, LEVEL_NEWEST);
    for (int i = 0; i < NODES; i++)
        world_node_add(w, arena_printf(&p.arena, "node-%d", i));
    int rc = world_network_create(w, "net", "10.8.0.0/14");

    ASSERT(rc == 0);
    for (int i = 0; i < c->existing; i++)
        deploy(w, &p.arena, i, c->replicas, 1);
    start_tasks(w);
    w->plan = &p;
    for (int i = 0; i < c->planned; i++)
        deploy(w, &p.arena, i, c->replicas, 2);
    measure(c, w, &p);
    world_plan_deinit(&p);
    world_deinit(w);
    free(w);
}

/* Argument: only the setting with this number. */
int main(int argc, char **argv)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        if (argc == 1 || strtoul(argv[1], NULL, 10) == i)
            run(&settings[i]);
        (void)fflush(stdout);
    }
    return 0;
}
