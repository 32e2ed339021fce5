/* Checks U5: a dry run equals what then happens, and names nothing unrelated. */
#include "managerd/store/each.h"
#include "test/sim/cluster_plan.h"
#include "test/sim/mix/life.h"

static void run_plan(struct life *l, struct world_plan *p)
{
    struct err e;

    l->world.plan = NULL;
    if (world_plan_run(&l->world, p, prng_next(&l->dice), &e) < 0)
        life_break(l, "P1: %s", e.message);
    else if (p->answer.incomplete[0] != '\0')
        life_break(l, "P1: a plan does not end: %s", p->answer.incomplete);
    for (size_t i = 0; i < p->answer.n_services; i++) {
        const Skep__PlanService *s = p->answer.services[i];

        life_tell(l, "the plan for %s creates %u, replaces %u and stops %u tasks; %u wait. %s",
                  s->name, s->created, s->replaced, s->stopped, s->waiting, s->note);
    }
}

/* Returns a bit for each service that a change of m can reach. An update may end a rotation. */
static uint64_t reach_of(const struct life *l, const struct member *m)
{
    uint64_t reach = FLAG(m->role), before = 0;

    while (reach != before) {
        before = reach;
        for (unsigned i = 0; i < ROLES * ROLES; i++) {
            const struct member *a = &l->members[i / ROLES], *b = &l->members[i % ROLES];

            if ((reach & FLAG(a->role)) != 0 &&
                (mix_are_related(a, b) || (a->has_secret && b->has_secret && l->rotations > 0)))
                reach |= FLAG(b->role);
        }
    }
    return reach;
}

static void check_names(struct life *l, const struct world_plan *p, const struct member *m)
{
    for (size_t i = 0; i < p->answer.n_services; i++) {
        const struct member *named = life_member(l, p->answer.services[i]->id);

        if (named == NULL || (reach_of(l, m) & FLAG(named->role)) == 0)
            life_break(l, "U5 unrelated: the plan for %s names %s", m->name,
                       p->answer.services[i]->name);
    }
}

void mix_plan_only(struct life *l, struct member *m)
{
    struct world_plan p = { .count = 0 };

    life_tell(l, "a dry run of:");
    l->release++;
    l->world.plan = &p;
    (void)mix_send(l, mix_next_spec(l, m, true)); /* it is only collected */
    run_plan(l, &p);
    check_names(l, &p, m);
    mix_note_moment(l, m, MIX_PLAN);
    world_plan_deinit(&p);
}

static void collect_release(struct life *l, const struct member *centre)
{
    l->release++;
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        if (life_service(l, m) == NULL || !mix_are_related(m, centre))
            continue;
        Skep__ServiceSpec *spec = mix_next_spec(l, m, true);

        if (m->role >= WEB && is_replicated(spec)) {
            spec->update->canary = life_roll(l, 2);
            /* Whether a new slot becomes the canary depends on how long its pull takes. */
            spec->replicated->replicas += life_roll(l, 2) * (spec->update->canary == 0);
        }
        (void)mix_send(l, spec); /* it is only collected */
    }
}

/* DR3 */
static void check_drained(struct life *l, const char *node)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(l->world.store, node, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->state >= TASK(ASSIGNED) && t->status->state <= TASK(RUNNING))
            life_break(l, "DR3: task %.6s stays on the drained node %s", t->id, node);
    }
}

/* A plan assumes that "nothing else changes" (docs/reference/updates.md). A comparison that finds a
 * difference may move the mirror's tasks to the other host. */
static bool has_found_difference(const struct store *s, int64_t since_ns)
{
    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        if (m->difference != NULL && m->difference->found_at >= since_ns)
            return true;
    }
    return false;
}

void mix_plan_and_compare(struct life *l)
{
    struct world *w = &l->world;
    struct world_plan p = { .count = 0 };
    struct store_snapshot *snapshot = store_snapshot_take(w->store);
    struct store *before = store_from_snapshot(snapshot);
    const struct member *centre = life_one_in(l, 2) ? life_any_member(l) : NULL;
    const char *drained = life_host(life_roll(l, DISKS_HOSTS));
    const int64_t planned_ns = w->wall_ns;
    struct err e;

    store_snapshot_free(snapshot);
    w->plan = &p;
    if (centre != NULL)
        collect_release(l, centre);
    else
        world_plan_drain(w, drained, true);
    run_plan(l, &p);
    if (centre != NULL)
        check_names(l, &p, centre);
    l->intent = SENDS;
    for (size_t i = 0; i < p.count && !life_is_broken(l); i++) {
        if (-world_change(w, p.changes[i].method->change, p.changes[i].request) !=
            (int)p.answer.results[i]->code)
            life_break(l, "U5 result: a change ends otherwise than planned");
    }
    l->intent = BY_LEADER;
    mix_settle(l);
    if (centre == NULL)
        check_drained(l, drained);
    if (!has_found_difference(w->store, planned_ns) && cluster_plan_compare(w, &p, before, &e) < 0)
        life_break(l, "U5 tasks: %s", e.message);
    store_free(before);
    world_plan_deinit(&p);
}
