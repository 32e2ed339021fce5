/* Makes all replicas of a service unhealthy, after everything else has settled. They hang for good,
 * or recover after 15 s. A new container is healthy. */
#include <string.h>

#include "common/model/service.h"
#include "managerd/store/levels.h"
#include "test/sim/skep.h"

enum { AWAY_US = 15 * SIM_S };
enum effect { NOTHING, SICKEN, CURE };

struct tally {
    uint32_t running, unhealthy;
};

static struct tally visit(struct skep *w, enum effect effect)
{
    const struct task_event hint = { .type = TASK_EV_HINT };
    struct tally y = { 0 };

    for (uint32_t i = 0; i < w->agent_count; i++) {
        struct skep_agent *a = &w->agents[i];

        for (size_t k = 0; k < a->table.count; k++) {
            struct task_entry *en = a->table.entries[k];
            struct skep_container *c = skep_engine_find(a, en->id);

            if (c == NULL || c->phase != CONTAINER_RUNNING || en->assignment == NULL ||
                strcmp(en->assignment->task->service_id, w->sickness.service_id) != 0)
                continue;
            if (effect != NOTHING) {
                c->unhealthy = effect == SICKEN;
                c->recovered = effect == CURE;
                skep_agent_feed(a, en, &hint);
            }
            y.running++;
            y.unhealthy += c->unhealthy;
        }
    }
    return y;
}

void skep_health_check_stop(struct skep *w)
{
    struct skep_sickness *x = &w->sickness;
    const struct tally y = visit(w, NOTHING);

    if (x->disturbed)
        return;
    if (x->replicas - y.running >= MAX(y.running - y.unhealthy, 1u))
        sim_fail(w->s, "HC1: more unhealthy replicas restart together than serve");
    if (++x->stopped > 1 && x->cured_at_us != 0)
        sim_fail(w->s, "HC2: a second replica is restarted before it could recover");
}

static bool begin(struct skep *w)
{
    struct skep_sickness *x = &w->sickness;
    const struct store *s = w->view.store;

    if (level_of_cluster(s) < LEVEL_5) /* the store does not say who is unhealthy */
        return false;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        memcpy(x->service_id, object_id(o), strlen(object_id(o)) + 1);
        x->replicas = visit(w, NOTHING).running;
        if (x->replicas == 0 || service_is_job(((const Skep__Service *)o)->spec))
            continue;
        x->cured_at_us = prng_below(&w->slow_prng, 2) == 0 ? w->s->now_us + AWAY_US : 0;
        SIM_TRACE(w->s, "all %u replicas of %s become unhealthy", x->replicas, object_name(o));
        (void)visit(w, SICKEN);
        return true;
    }
    return false;
}

bool skep_health_settled(struct skep *w, struct err *e)
{
    struct skep_sickness *x = &w->sickness;

    if (x->stage == SKEP_SICKNESS_DUE)
        x->stage = begin(w) ? SKEP_SICKNESS_RUNS : SKEP_SICKNESS_OVER;
    if (x->stage == SKEP_SICKNESS_OVER)
        return true;
    if (visit(w, x->cured_at_us != 0 && w->s->now_us >= x->cured_at_us ? CURE : NOTHING)
            .unhealthy == 0)
        x->stage = SKEP_SICKNESS_OVER;
    (void)err_set(e, ERR_INTERNAL, "HC3: a replica that hangs is never restarted");
    return false;
}
