/* managerd/tasks/core/scheduler/few.c: a few tasks take a short cut, which must lead to the node
 * that a plain search over all of them finds. */
#include <stdio.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "test/lib/scheduler_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define S(x) SKEP__TASK_STATE__TASK_##x

struct load {
    bool degraded;
    int tasks, all;
};

static struct load load_of(const Skep__Node *n, const char *service_id)
{
    struct load l = { n->description->degraded[0] != '\0', 0, 0 };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(rig.f.s, n->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->state > S(RUNNING) || t->desired_state > S(COMPLETE))
            continue;
        l.all++;
        l.tasks += strcmp(t->service_id, service_id) == 0;
    }
    return l;
}

static bool better(const struct load *a, const struct load *b)
{
    if (a->degraded != b->degraded)
        return b->degraded;
    return a->tasks != b->tasks ? a->tasks < b->tasks : a->all < b->all;
}

/* Nodes come in id order, so the first of equals is the one with the smaller id. */
static const char *best_node(const char *service_id)
{
    const char *best = "";
    struct load best_load = { 0 };

    for (const ProtobufCMessage *o = store_first(rig.f.s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(rig.f.s, o)) {
        const Skep__Node *n = (const Skep__Node *)o;
        struct load l = load_of(n, service_id);

        if (n->status->state == SKEP__NODE_STATE__NODE_READY &&
            (best[0] == '\0' || better(&l, &best_load))) {
            best = n->id;
            best_load = l;
        }
    }
    return best;
}

FIXTURE(scheduler_rig_setup, scheduler_rig_teardown);

TEST_LOOP(the_short_cut_finds_the_best_node, 0, 5)
{
    char service_id[16], task_id[32];

    prng_init(&rig.f.prng, (uint64_t)_i);
    for (int i = 0; i < 40; i++) {
        struct id id = id_from_prng(&rig.f.prng);
        Skep__Node *n = fixture_node(&rig.f, id.s, "host");

        if (prng_below(&rig.f.prng, 4) == 0)
            n->status->state = SKEP__NODE_STATE__NODE_DOWN;
        if (prng_below(&rig.f.prng, 4) == 0)
            n->description->degraded = fixture_str(&rig.f, "slow disk");
        core_rig_add(&rig, n);
    }
    for (int i = 0; i < 6; i++) {
        (void)snprintf(service_id, sizeof(service_id), "s%d", i);
        core_rig_add(&rig, fixture_service(&rig.f, service_id, service_id, 1));
    }
    for (int i = 0; i < 300; i++) {
        (void)snprintf(service_id, sizeof(service_id), "s%d", (int)prng_below(&rig.f.prng, 6));
        (void)snprintf(task_id, sizeof(task_id), "t%d", i);
        core_rig_add(&rig, fixture_task(&rig.f, task_id, service_id, 1));
        const char *want = best_node(service_id);
        core_rig_run(&rig);
        ck_assert_msg(strcmp(store_task(rig.f.s, task_id)->node_id, want) == 0, "seed %d task %d",
                      _i, i);
        if (i % 3 == 0) { /* loads become uneven */
            (void)snprintf(task_id, sizeof(task_id), "t%d", (int)prng_below(&rig.f.prng, 300));
            core_rig_delta(&rig, task_id, S(SHUTDOWN), -1);
        }
    }
}

/* Places projects with random images, and returns the nodes of their tasks. */
static char *place_projects(uint64_t seed, bool asks_all_nodes)
{
    struct prng prng;
    const char *nodes = "";

    prng_init(&prng, seed);
    add_nodes(40);
    for (int i = 0; i < 150; i++) {
        struct arena *a = &rig.f.arena;
        const char *name = arena_printf(a, "%c%d", 'a' + (int)prng_below(&prng, 2), i);
        uint64_t replicas = 1 + prng_below(&prng, 2);
        Skep__Service *s = fixture_service(&rig.f, name, name, replicas);

        spec_set_all(&s->spec->base, a,
                     arena_printf(a,
                                  "annotations.labels[0].key=" PROJECT_LABEL
                                  " annotations.labels[0].value=p%d "
                                  "annotations.labels[1].key=" PROJECT_LABEL_SERVICE
                                  " annotations.labels[1].value=%s task.container.image=image%d",
                                  (int)prng_below(&prng, 8), name, (int)prng_below(&prng, 12)));
        if (asks_all_nodes) /* no node has the label, so it changes only the way of searching */
            spec_set(&s->spec->base, a, "task.placement.preferences[0].descriptor=node.labels.x");
        core_rig_add(&rig, s);
        add_tasks(name, 1, (int)replicas);
        rig.now_ms += 3000;
        core_rig_run(&rig);
        for (uint64_t slot = 1; slot <= replicas; slot++) {
            const char *node = node_of(arena_printf(a, "%s-%d", name, (int)slot));

            ck_assert_str_ne(node, "");
            nodes = arena_printf(a, "%s %s", nodes, node);
        }
    }
    return xstrdup(nodes);
}

TEST_LOOP(the_short_cut_agrees_for_projects, 0, 3)
{
    CLEANUP_FREE char *few = place_projects((uint64_t)_i, false);

    scheduler_rig_teardown();
    scheduler_rig_setup();
    CLEANUP_FREE char *all = place_projects((uint64_t)_i, true);

    ck_assert_str_eq(few, all);
}
