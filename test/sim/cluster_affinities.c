#include "test/sim/cluster_affinities.h"

#include <string.h>

#include "common/message.h"
#include "managerd/store/levels.h"
#include "test/lib/spec_text.h"

enum { SERVICES = 4, NODES = 4, STEPS = 20, STEP_MS = 1500, CALM_MS = 60000 };

enum relation { UNRELATED, BESIDE, APART };

struct life {
    struct world world;
    struct prng dice;
    struct arena arena;
    struct affinities_stats *stats;
    enum relation hard[SERVICES][SERVICES];
    bool may_block;
    /* Since the last transaction: */
    bool placed[SERVICES][NODES];
    bool seen[SERVICES][NODES]; /* the service had a task there, and the node was usable */
    int rc;
    struct err *e;
};

static unsigned roll(struct life *l, unsigned bound)
{
    return (unsigned)prng_below(&l->dice, bound);
}

static const char *name_of(struct life *l, char kind, unsigned number)
{
    return arena_printf(&l->arena, "%c%u", kind, number);
}

static bool is_active(const Skep__Task *t)
{
    return t != NULL && t->status->state >= SKEP__TASK_STATE__TASK_ASSIGNED &&
           t->status->state <= SKEP__TASK_STATE__TASK_RUNNING &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

/* Counts the slots of a service that have a task on a node. */
static unsigned slots_on(struct life *l, const char *name, unsigned node)
{
    const Skep__Service *service = world_service(&l->world, name);
    struct store_iter it;
    uint64_t last = 0;
    unsigned count = 0;

    if (service == NULL)
        return 0;
    for (const Skep__Task *t = store_service_tasks(l->world.store, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (is_active(t) && (unsigned)(t->node_id[1] - '0') == node && t->slot != last) {
            last = t->slot;
            count++;
        }
    }
    return count;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct life *l = ctx;
    const Skep__Task *t = ev->kind == SKEP__KIND__KIND_TASK ? (const Skep__Task *)ev->after : NULL;

    if (!is_active(t) || is_active((const Skep__Task *)ev->before))
        return;
    const char *name = store_service(l->world.store, t->service_id)->spec->annotations->name;

    if (name[0] == 's')
        l->placed[name[1] - '0'][t->node_id[1] - '0'] = true;
}

static bool reaches(const struct life *l, unsigned from, unsigned to, unsigned steps)
{
    for (unsigned next = 0; steps > 0 && next < SERVICES; next++) {
        if (l->hard[from][next] == BESIDE && (next == to || reaches(l, next, to, steps - 1)))
            return true;
    }
    return false;
}

static bool keeps_tasks(struct life *l, unsigned node)
{
    const Skep__Node *n = store_node(l->world.store, name_of(l, 'n', node));

    return n != NULL && n->status->state == SKEP__NODE_STATE__NODE_READY &&
           n->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
}

static void judge(struct life *l, unsigned service, unsigned other, unsigned node)
{
    unsigned there = slots_on(l, name_of(l, 's', other), node);
    bool anywhere = false;

    if (l->hard[service][other] == APART || l->hard[other][service] == APART) {
        l->stats->apart++;
        if (there > (service == other ? 1u : 0u))
            l->rc = err_set(l->e, ERR_INTERNAL, "A1: s%u joins s%u on n%u", service, other, node);
    }
    if (l->hard[service][other] != BESIDE)
        return;
    for (unsigned i = 0; i < NODES; i++)
        anywhere |= l->seen[other][i];
    if (l->seen[other][node] || (service != other && there > 0))
        l->stats->beside++;
    else if (!anywhere && reaches(l, other, service, SERVICES))
        l->stats->first++;
    else
        l->rc = err_set(l->e, ERR_INTERNAL, "A2: s%u is on n%u without s%u", service, node, other);
}

static void check(void *ctx)
{
    struct life *l = ctx;

    for (unsigned i = 0; i < SERVICES * NODES; i++) {
        for (unsigned other = 0; l->placed[i / NODES][i % NODES] && other < SERVICES; other++)
            judge(l, i / NODES, other, i % NODES);
    }
    memset(l->placed, 0, sizeof(l->placed));
    for (unsigned i = 0; i < SERVICES * NODES; i++)
        l->seen[i / NODES][i % NODES] =
            keeps_tasks(l, i % NODES) && slots_on(l, name_of(l, 's', i / NODES), i % NODES) > 0;
}

/* Each service follows at most one other, so that the hard affinities can always be met. */
static void create_service(struct life *l, unsigned number)
{
    static const char *const strategies[] = { "UNSET", "SPREAD", "BINPACK", "RANDOM" };
    Skep__ServiceSpec *spec = spec_service(
        &l->arena, name_of(l, 's', number),
        arena_printf(&l->arena,
                     "replicated.replicas=%u task.container.image=app%u:1 task.restart.delay=0s "
                     "task.placement.strategy=STRATEGY_%s update.monitor=1s update.order=%s "
                     "update.failure_action=FAILURE_CONTINUE",
                     1 + roll(l, 4), number, strategies[roll(l, 4)],
                     roll(l, 2) == 0 ? "ORDER_START_FIRST" : "ORDER_STOP_FIRST"));

    for (unsigned other = 0; other < SERVICES; other++) {
        bool soft = l->hard[number][other] == UNRELATED, by_image = roll(l, 3) == 0;
        bool apart = soft ? roll(l, 2) == 0 : l->hard[number][other] == APART;

        if (soft && roll(l, 2) == 0)
            continue;
        spec_set(&spec->base, &l->arena,
                 arena_printf(&l->arena, "task.placement.affinities[%zu]=%s%s%s%s%u",
                              spec->task->placement->n_affinities, by_image ? "image" : "service",
                              apart ? "!=" : "==", soft ? "~" : "", by_image ? "app" : "s", other));
    }
    if (roll(l, 2) == 0)
        spec_set_all(&spec->base, &l->arena,
                     "task.placement.soft_constraints[0].key=node.labels.zone "
                     "task.placement.soft_constraints[0].value=nowhere "
                     "task.placement.soft_constraints[0].weight=50");
    if (roll(l, 3) == 0)
        spec_set(&spec->base, &l->arena,
                 "task.placement.preferences[0].descriptor=node.labels.zone");
    if (world_service_create(&l->world, spec) < 0)
        l->rc = err_set(l->e, ERR_INTERNAL, "refused: %.200s", l->world.e.message);
}

static void disturb(struct life *l)
{
    const char *node = name_of(l, 'n', roll(l, NODES));
    const Skep__Service *service = world_service(&l->world, name_of(l, 's', roll(l, SERVICES)));
    unsigned what = roll(l, 8);

    if (what < 2) {
        world_node_connect(&l->world, node, what == 0);
    } else if (what < 4) {
        world_node_availability(&l->world, node,
                                what == 2 ? SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
                                          : SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    } else if (what == 4) {
        world_change_leader(&l->world);
    } else if (service != NULL) {
        Skep__ServiceSpec *spec =
            (Skep__ServiceSpec *)message_clone_arena(&l->arena, &service->spec->base);

        spec->task->force_update += what != 5;
        spec->replicated->replicas = 1 + roll(l, 4);
        (void)world_service_update(&l->world, spec->annotations->name, spec);
    }
}

static void check_running(struct life *l)
{
    for (unsigned i = 0; i < SERVICES && l->rc == 0; i++) {
        const char *name = name_of(l, 's', i);
        unsigned count = 0;

        for (unsigned node = 0; node < NODES; node++)
            count += slots_on(l, name, node);
        if (count != world_service(&l->world, name)->spec->replicated->replicas)
            l->rc = err_set(l->e, ERR_INTERNAL, "A3: only %u tasks of %s have a node", count, name);
    }
}

static void check_strategy(struct life *l, const char *name, unsigned most_wanted)
{
    const char *text = arena_printf(
        &l->arena, "replicated.replicas=%d task.placement.strategy=STRATEGY_%s", 2 * NODES, name);
    unsigned most = 0;

    (void)world_service_create(&l->world, spec_service(&l->arena, name, text));
    world_run_ms(&l->world, STEP_MS);
    for (unsigned node = 0; node < NODES; node++)
        most = MAX(most, slots_on(l, name, node));
    if (most != most_wanted && l->rc == 0)
        l->rc = err_set(l->e, ERR_INTERNAL, "A4: %s puts %u tasks on a node", name, most);
}

int cluster_affinities_run(uint64_t seed, struct affinities_stats *stats, struct err *e)
{
    struct life *l = xcalloc(1, sizeof(*l));

    l->stats = stats;
    l->e = e;
    l->may_block = seed % 3 == 0;
    prng_init(&l->dice, seed ^ 0xaff1);
    world_init(&l->world, seed);
    world_raise_level(&l->world, LEVEL_NEWEST);
    world_use_scheduler(&l->world);
    for (unsigned i = 0; i < NODES; i++) {
        world_node_add(&l->world, name_of(l, 'n', i));
        world_node_label(&l->world, name_of(l, 'n', i), "zone", name_of(l, 'z', roll(l, 2)));
    }
    for (unsigned i = 0; i < SERVICES; i++) {
        l->hard[i][roll(l, SERVICES)] = roll(l, 4) != 0 ? BESIDE : UNRELATED;
        if (l->may_block)
            l->hard[i][roll(l, SERVICES)] = APART;
    }
    l->world.watch = on_event;
    l->world.check = check;
    l->world.watch_ctx = l;
    for (unsigned step = 0; step < STEPS && l->rc == 0; step++) {
        if (step < SERVICES)
            create_service(l, step);
        else
            disturb(l);
        world_run_ms(&l->world, roll(l, STEP_MS));
    }
    for (unsigned i = 0; i < NODES; i++) {
        world_node_connect(&l->world, name_of(l, 'n', i), true);
        world_node_availability(&l->world, name_of(l, 'n', i),
                                SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    }
    world_run_ms(&l->world, CALM_MS);
    if (!l->may_block)
        check_running(l);
    check_strategy(l, "BINPACK", 2 * NODES);
    check_strategy(l, "SPREAD", 2);
    int rc = l->rc;

    world_deinit(&l->world);
    arena_deinit(&l->arena);
    free(l);
    return rc;
}
