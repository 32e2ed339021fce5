#include "managerd/fitness/core/judge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/backoff.h"
#include "managerd/fitness/core/internal.h"
#include "managerd/model/fitness.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

#define NS_PER_MS INT64_C(1000000)
#define ONLY_FULL "the load would only move to another host"
#define FORGIVEN_NS (NS_PER_MS * 1000 * 3600)

enum {
    ROUND_MS = 500, /* and one more for each host */
    PATIENCE_MS_MIN = 4000,
    CHECK_MS = 10 * 1000, /* an agent reports a fault within this time, whatever the heartbeat */
    RETURN_MS = 30 * 1000,
    RETURN_MS_MAX = 32 * 60 * 1000,
};

static const Skep__Fitness no_verdict = SKEP__FITNESS__INIT;

bool judge_may_act(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    return cluster != NULL && level_of_cluster(s) >= LEVEL_7 &&
           cluster->spec->healing != SKEP__CLUSTER_SPEC__HEALING__HEALING_OFF;
}

uint64_t judge_patience_ms(const struct core_env *env)
{
    int64_t period_ms = store_cluster(env->store)->spec->heartbeat_period / NS_PER_MS;

    return (uint64_t)MAX(period_ms, (int64_t)PATIENCE_MS_MIN) + env->unread_ms;
}

static int compare_id(const void *id, const void *record)
{
    return strcmp(id, ((const struct record *)record)->id.s);
}

static struct record *record_of(const struct judge *j, const char *id)
{
    return j->count > 0 ? bsearch(id, j->records, j->count, sizeof(*j->records), compare_id) : NULL;
}

/* ---- the evidence ---- */

static void list_hosts(struct round *r)
{
    const struct core_env *env = r->env;

    r->hosts = arena_array(r->arena, store_count(env->store, SKEP__KIND__KIND_NODE) + 1,
                           sizeof(*r->hosts));
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        struct host *h = &r->hosts[r->count++];

        *h = (struct host){ .node = node,
                            .stored = node->fitness != NULL ? node->fitness : &no_verdict };
        h->next = *h->stored;
        if (node_is_ready(node))
            h->health = env->heartbeat(env->dispatcher_ctx, node->id, &h->heard_ms);
        r->members +=
            node_is_ready(node) ||
            (!node_is_drained(node) && !node_has_state(node, SKEP__NODE_STATE__NODE_UNKNOWN));
    }
}

/* A drain that has ended leaves the host to its operator. Until then a fault may hold it up. A
 * verdict outlasts it, because an outer balancer would send visitors to the drained host again. */
static bool is_retired(const struct store *s, const Skep__Node *node)
{
    return node_is_drained(node) && !node_unfit_for_visitors(node) && !fitness_has_tasks(s, node);
}

static void remember(struct judge *j, struct round *r)
{
    struct record *records = xcalloc(r->count + 1, sizeof(*records));
    const uint64_t now_ms = r->env->now_ms;

    for (size_t i = 0; i < r->count; i++) {
        struct host *h = &r->hosts[i];
        const struct record *old = record_of(j, h->node->id);
        struct record *record = &records[i];
        const bool counts = h->health != NULL && !is_retired(r->env->store, h->node);

        if (old != NULL)
            *record = *old;
        record->untold |= j->tells_all;
        (void)snprintf(record->id.s, sizeof(record->id.s), "%s", h->node->id);
        for (size_t kind = 0; kind < KINDS; kind++) {
            const bool blamed = counts && h->blamed[kind] != NULL;

            if (!blamed || record->failing_ms[kind] == 0)
                record->failing_ms[kind] = blamed ? now_ms : 0;
            r->blamed[kind] += blamed && !h->blamed[kind]->by_load && !node_is_drained(h->node);
            h->faulty |= blamed;
        }
        if (old == NULL || (h->faulty && !h->stored->recovering) || !counts)
            record->sound_ms = now_ms;
        if (!h->faulty)
            record->alive_ms = 0;
        else if (record->alive_ms == 0 && h->heard_ms + 2 * (uint64_t)ROUND_MS + r->count > now_ms)
            record->alive_ms = now_ms;
    }
    free(j->records);
    j->records = records;
    j->count = r->count;
    j->tells_all = false;
    j->told_count = 0;
}

static char *reason_of(struct arena *a, const struct host *h, const Skep__HostCheck *c)
{
    if (c->kind == HOST_CHECK(ENTRANCE))
        return arena_printf(a, "other hosts find that %s", c->detail);
    if (c->kind != HOST_CHECK(PATH))
        return c->detail;
    /* Both ends report a path. */
    return arena_printf(a, "between it and %s, %s",
                        h->bad_paths > 2 ? "other hosts" : object_name(&h->peer->node->base),
                        c->detail);
}

static void acquit(struct host *h)
{
    h->next = no_verdict;
    if (node_is_drained(h->node)) /* an operator has taken over */
        return;
    h->next.since = h->stored->since;
    h->next.relapses = h->stored->relapses;
}

/* Sets the fault of h->next. A host that is silent altogether is the dispatcher's business, so a
 * fault must also outlast the host's next sign of life. */
static void find_fault(const struct round *r, struct host *h, struct record *record)
{
    const uint64_t now_ms = r->env->now_ms, patience_ms = judge_patience_ms(r->env);
    const uint64_t wait_ms = patience_ms + fitness_scale_ms(r->env->store, CHECK_MS) - CHECK_MS;
    const bool is_full =
        h->blamed[HOST_CHECK(PROXY)] != NULL && h->blamed[HOST_CHECK(PROXY)]->by_load;

    for (size_t kind = 0; kind < KINDS; kind++) {
        const uint64_t since_ms = record->failing_ms[kind];

        if (since_ms == 0 || now_ms < since_ms + wait_ms || record->alive_ms == 0 ||
            now_ms < record->alive_ms + PATIENCE_MS_MIN)
            continue;
        /* A full proxy explains a silent entrance, but not a silent gateway. */
        if (is_full && (kind == HOST_CHECK(ENTRANCE) ||
                        (kind == HOST_CHECK(PROXY) && h->blamed[HOST_CHECK(GATEWAY)] != NULL)))
            continue;
        h->next.fault = h->blamed[kind]->kind;
        h->next.reason = reason_of(r->arena, h, h->blamed[kind]);
        h->next.advice = h->blamed[kind]->advice;
        h->next.recovering = false;
        record->sound_ms = now_ms;
        return;
    }
    const uint64_t sound_for_ms = now_ms - record->sound_ms;

    h->next.recovering |= sound_for_ms >= patience_ms || node_is_down(h->node);
    if (node_is_down(h->node)) /* the fault is remembered, in case the reboot does not cure it */
        h->next.verdict = FITNESS(FIT);
    if (h->next.fault == HOST_CHECK(NONE) ||
        (node_is_drained(h->node) && (h->next.recovering || h->next.verdict == FITNESS(FIT))) ||
        (!h->faulty && sound_for_ms >= backoff_ms(h->stored->relapses, RETURN_MS, RETURN_MS_MAX)))
        acquit(h);
}

/* ---- the verdict ---- */

static bool is_only_full(const struct host *h)
{
    const Skep__HostCheck *c = h->blamed[h->next.fault];

    return c != NULL ? c->by_load : strcmp(h->next.restraint, ONLY_FULL) == 0;
}

static const char *restraint_of(const struct round *r, const struct host *h)
{
    if (!judge_may_act(r->env->store))
        return "the cluster has --heal-hosts=false";
    if (is_only_full(h))
        return ONLY_FULL;
    if (r->refuge_count == 0 || (r->refuge_count == 1 && r->refuges[0] == h->node))
        return "no other host is fit";
    if (2 * (r->unfit + 1) >= r->members ||
        (h->stored->verdict == FITNESS(FIT) && 2 * r->blamed[h->next.fault] >= r->members))
        return "only a minority of the hosts can be unfit";
    return NULL;
}

static void give_verdict(struct round *r, struct host *h)
{
    const char *restraint = restraint_of(r, h);
    Skep__Fitness *f = &h->next;

    if (restraint != NULL) {
        f->verdict = FITNESS(FIT);
        f->restraint = (char *)(f->recovering ? "" : restraint);
    } else if (!f->recovering && h->blamed[f->fault] != NULL) {
        f->verdict = f->fault <= HOST_CHECK(PATH) ? FITNESS(NO_TASKS) : FITNESS(NO_VISITORS);
        f->restraint = (char *)"";
        /* A handover that has begun changes the ties, and must not be undone by that. */
        if (f->verdict == FITNESS(NO_TASKS) &&
            (!node_unfit_for_tasks(h->node) || h->stored->recovering ||
             h->stored->fault != f->fault))
            ties_restrain(r, h);
    }
    r->unfit += f->verdict != FITNESS(FIT);
}

/* Hosts take the minority's places in this order. */
enum turn { TURN_UNFIT, TURN_FAULTY, TURN_RECOVERING, TURN_NONE };

static enum turn turn_of(const struct host *h)
{
    if (h->next.fault == HOST_CHECK(NONE))
        return TURN_NONE;
    if (h->next.recovering || node_is_drained(h->node))
        return TURN_RECOVERING;
    return h->stored->verdict != FITNESS(FIT) ? TURN_UNFIT : TURN_FAULTY;
}

/* A reason may quote a measurement, so its change alone is not stored. */
static void store_verdict_of(const struct round *r, struct host *h, struct store_tx *tx)
{
    const Skep__Fitness *old = h->stored;
    Skep__Fitness *f = &h->next;
    Skep__Node node = *h->node;

    if (old->verdict == FITNESS(FIT) && f->verdict != FITNESS(FIT))
        f->relapses =
            old->since != 0 && r->env->wall_ns - old->since < FORGIVEN_NS ? old->relapses + 1 : 0;
    if (f->verdict != old->verdict && (f->verdict != FITNESS(FIT) || !node_is_drained(&node)))
        f->since = r->env->wall_ns;
    if (f->verdict == old->verdict && f->fault == old->fault && f->since == old->since &&
        f->recovering == old->recovering && strcmp(f->restraint, old->restraint) == 0)
        return;
    node.fitness = f->since != 0 || f->fault != HOST_CHECK(NONE) ? f : NULL;
    store_tx_update(tx, &node.base, node.meta->version, 0);
}

/* ---- the core ---- */

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct round r = { .env = env, .arena = &arena };
    struct judge *j = core;

    if (env->heartbeat == NULL || level_of_cluster(env->store) < LEVEL_7)
        return CORE_NEVER;
    if (env->now_ms < j->due_ms)
        return j->due_ms;
    list_hosts(&r);
    blame_hosts(&r);
    remember(j, &r);
    for (size_t i = 0; i < r.count; i++) {
        struct host *h = &r.hosts[i];

        find_fault(&r, h, &j->records[i]);
        /* It needs no heartbeat, or a new leader would find none, and lift every verdict. */
        if (node_is_ready(h->node) && !node_is_drained(h->node) &&
            (turn_of(h) >= TURN_RECOVERING || is_only_full(h)) &&
            r.refuge_count < ARRAY_LEN(r.refuges))
            r.refuges[r.refuge_count++] = h->node;
    }
    for (enum turn turn = TURN_UNFIT; turn < TURN_NONE; turn++) {
        for (size_t i = 0; i < r.count; i++) {
            if (turn_of(&r.hosts[i]) == turn)
                give_verdict(&r, &r.hosts[i]);
        }
    }
    for (size_t i = 0; i < r.count && !store_tx_full(tx); i++)
        store_verdict_of(&r, &r.hosts[i], tx);
    j->due_ms = env->now_ms + ROUND_MS + r.count;
    return j->due_ms;
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct judge *j = core;

    if (ev->before == NULL || ev->after == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_NODE) {
        const Skep__Node *before = (const Skep__Node *)ev->before,
                         *after = (const Skep__Node *)ev->after;
        struct record *record = record_of(j, after->id);

        if (after->fitness != NULL && node_is_drained(after)) /* however short the drain is */
            j->due_ms = 0;
        if (record == NULL || node_unfit_for_visitors(before) == node_unfit_for_visitors(after))
            return;
        record->untold = true;
        j->told_count = 0;
    } else if (ev->kind == SKEP__KIND__KIND_CLUSTER) {
        const Skep__Cluster *before = (const Skep__Cluster *)ev->before,
                            *after = (const Skep__Cluster *)ev->after;

        if (before->spec->healing == after->spec->healing &&
            before->feature_level == after->feature_level)
            return;
        j->tells_all = true;
        j->due_ms = 0;
    }
}

bool judge_next_changed(struct judge *j, struct id *ret_node)
{
    while (j->told_count < j->count) {
        struct record *record = &j->records[j->told_count++];

        if (record->untold) {
            record->untold = false;
            *ret_node = record->id;
            return true;
        }
    }
    return false;
}

static void core_stop(void *core)
{
    struct judge *j = core;

    free(j->records);
    *j = (struct judge){ 0 };
}

static void core_start(void *core, const struct core_env *env)
{
    (void)env;
    core_stop(core);
}

static void core_on_result(void *core, int rc)
{
    (void)core, (void)rc; /* the next round starts from the store */
}

const struct core_ops fitness_ops = {
    .name = "fitness",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct judge *judge_new(void)
{
    return xcalloc(1, sizeof(struct judge));
}

void judge_free(struct judge *j)
{
    core_stop(j);
    free(j);
}
