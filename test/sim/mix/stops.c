/* Checks U3: no planned action takes a start-first service below its replicas, or stops a task
 * earlier than the one that it follows. */
#include "common/model/service.h"
#include "managerd/model/release.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/store/revisions.h"
#include "test/sim/cluster_rules.h"
#include "test/sim/mix/life.h"

enum { DRAIN_FAILURES = 3, DEFAULT_DEADLINE_S = 600 };

/* Describes the other tasks of a stopped task's slot. */
struct successors {
    bool serves, has_just_served, updates, overdue;
    unsigned failures;
};

static bool has_just_changed(const struct life *l, const Skep__Task *t)
{
    uint64_t unchanged_ms = (uint64_t)(l->world.wall_ns - t->status->applied_at) / 1000000;

    return life_may_predate(l, l->world.now_ms - MIN(unchanged_ms, l->world.now_ms));
}

static int64_t deadline_ns(const Skep__Service *s)
{
    int64_t ns = s->spec->update->progress_deadline;

    return ns != 0 ? ns : DEFAULT_DEADLINE_S * TEXT_NS_PER_S;
}

/* The stored time makes a successor seem younger if a later leader's clock is behind. */
static int64_t age_ns(const struct life *l, const struct member *m, const Skep__Task *t)
{
    uint64_t passed_ms = t->slot < SLOTS_MAX ? l->world.now_ms - m->moved_ms[t->slot] : 0;

    return MAX(l->world.wall_ns - t->meta->created_at, (int64_t)passed_ms * TEXT_NS_PER_MS);
}

static struct successors successors_of(const struct life *l, const struct member *m,
                                       const Skep__Task *t)
{
    struct successors s = { 0 };
    struct store_iter it;

    for (const Skep__Task *o = life_tasks(l, m, &it); o != NULL; o = store_iter_next(&it)) {
        if (place_of(o) != place_of(t))
            continue;
        s.serves |= is_up(o);
        if (o->attempt <= t->attempt || life_spec_of(l, o) == NULL)
            continue;
        s.has_just_served |= o->running_at != 0 && has_just_changed(l, o);
        s.updates |= o->move == NULL;
        if (o->move == NULL || release_of(life_spec_of(l, o)) != release_of(life_spec_of(l, t)))
            continue; /* the trouble of another version is no reason to give this one up */
        s.failures += o->status->state == TASK(FAILED);
        s.overdue |= age_ns(l, m, o) >= deadline_ns(life_service(l, m));
    }
    return s;
}

static uint32_t hosts_that_fit(const struct life *l, const struct member *m, const Skep__Task *t)
{
    uint32_t hosts = mix_open_hosts(l);

    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        if ((hosts & FLAG(i)) != 0 && life_node(l, i)->description->disk_full[0] != '\0')
            hosts &= ~FLAG(i);
    }
    if (m->follows != NULL)
        hosts &= mix_hosts_of(l, m->follows, t);
    for (const struct member *other = l->members; other < l->members + ROLES; other++) {
        if (m->avoids == other || other->avoids == m)
            hosts &= ~mix_hosts_of(l, other, t);
    }
    return hosts;
}

static bool leaves_too_early(const struct life *l, const struct member *m, const Skep__Task *t)
{
    struct store_iter it;

    /* One member of a cycle has to go first. */
    if (m->follows == NULL || mix_is_in_cycle(m))
        return false;
    for (const Skep__Task *o = life_tasks(l, m->follows, &it); o != NULL;
         o = store_iter_next(&it)) {
        if (is_up(o) && strcmp(o->node_id, t->node_id) == 0)
            return (mix_open_hosts(l) & mix_hosts_of(l, m->follows, t)) == 0;
    }
    return false;
}

/* While an update waits, the proven version's constraints apply. */
static bool is_misplaced(const struct life *l, const Skep__Service *s)
{
    const Skep__Revision *proven = release_proven(l->world.store, s);

    return s->spec->task->placement->n_constraints > 0 ||
           (proven != NULL && proven->spec->task->placement->n_constraints > 0);
}

/* Tells whether the transaction that stops t gives its node a task whose mirror has come there. */
static bool gives_way(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };

    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (v->mirror_id[0] == '\0' || v->last_move == NULL ||
            (v->last_move->type != SKEP__VOLUME_OPERATION__TYPE__FAILOVER &&
             !volume_is_change_of_sides(v->last_move)))
            continue;
        const struct volume_tasks users = volume_tasks_on(&a, s, volume_name(v), t->node_id);

        for (size_t i = 0; i < users.count; i++) {
            if (users.items[i]->status->state == TASK(ASSIGNED) &&
                users.items[i]->meta->version == t->meta->version)
                return volume_uses_of_task(&a, s, t).count == 0;
        }
    }
    return false;
}

/* Tells whether t was condemned by a take-back that an update has replaced while the stop was on
 * its way. The result is the same as if the update had come a moment later. */
static bool was_just_condemned(const struct life *l, const struct member *m, const Skep__Task *t)
{
    const Skep__History *h = revisions_of_service(l->world.store, t->service_id);
    struct store_iter it;

    if (!m->ended_take_back || !life_may_predate(l, m->commanded_ms) || h->n_entries < 2)
        return false;
    const Skep__HistoryEntry *back = h->entries[h->n_entries - 2];

    if (back->cause != SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK)
        return false;
    const unsigned former = release_of(
        store_revision(l->world.store, t->service_id, back->members[0]->spec_version)->spec);

    for (const Skep__Task *o = life_tasks(l, m, &it); o != NULL; o = store_iter_next(&it)) {
        if (o->running_at != 0 && life_spec_of(l, o) != NULL &&
            release_of(life_spec_of(l, o)) == former)
            return release_of(life_spec_of(l, t)) != former;
    }
    return false;
}

void mix_check_stop(struct life *l, const struct member *m, const Skep__Task *t)
{
    const Skep__Service *service = life_service(l, m);
    const Skep__Node *node = store_node(l->world.store, t->node_id);

    /* A lost host is not planned, and `service stop` asks for exactly this. */
    if (service_is_job(service->spec) || !is_ready(node) || gives_way(l->world.store, t) ||
        service->run_state != SKEP__RUN_STATE__RUN_ACTIVE || life_may_predate(l, l->disturbed_ms))
        return;
    if (cluster_task_is_condemned(l->world.store, t) || was_just_condemned(l, m, t))
        return;
    const struct successors s = successors_of(l, m, t);
    bool drained = node->spec->availability == AVAILABILITY(DRAIN);

    /* A global task has no successor on a node that is drained, or that a constraint excludes. */
    if (!is_replicated(service->spec) && (drained || is_misplaced(l, service)))
        return;
    /* While the decision was on its way, t may have begun to serve, or its successor ended. */
    if (s.serves || has_just_changed(l, t) || s.has_just_served)
        return;
    if (drained && !release_can_run(l->world.store, life_spec_of(l, t)))
        return; /* the operator has destroyed what a successor would need */
    /* The manual lets a drain give up at a deadline, after three failures, and without a node. */
    if (drained && ((node->drain_deadline != 0 && l->world.wall_ns >= node->drain_deadline) ||
                    s.failures >= DRAIN_FAILURES))
        return;
    if (drained && (m->starts_first || !s.updates) && leaves_too_early(l, m, t))
        life_break(l, "U3 follows: task %.6s of %s stops before %s", t->id, m->name,
                   m->follows->name);
    /* A node may have become free while the refusal and the stop were on their way. */
    const uint64_t ticks = MAX(2 * l->world.flight_ticks_max, 1U);
    /* A refusal is stored once, and holds until the successor gets a node. */
    const bool refused = l->world.now_ms <= m->refused_ms + ticks * WORLD_TICK_MS ||
                         (t->slot < SLOTS_MAX && life_may_predate(l, m->placed_ms[t->slot]));

    if (m->starts_first && !(drained && (s.overdue || refused || hosts_that_fit(l, m, t) == 0)))
        life_break(l, "U3 %s: task %.6s of %s stops before a successor serves",
                   drained ? "drain" : "update", t->id, m->name);
}
