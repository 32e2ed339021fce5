#include "ctl/ops/rebalance.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/ops/dry_run.h"

static int by_name(const void *a, const void *b)
{
    return strcmp(service_name(*(Skep__Service *const *)a),
                  service_name(*(Skep__Service *const *)b));
}

int rebalance_all(struct context *c, struct rebalance_order *o, struct err *e)
{
    struct objects all = { .count = 0 };
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &all, e);

    if (rc < 0)
        return rc;
    o->services = arena_array(c->arena, all.count + 1, sizeof(Skep__Service *));
    for (size_t i = 0; i < all.count; i++) {
        Skep__Service *s = all.items[i]->service;

        if (s->spec != NULL && s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
            o->services[o->count++] = s;
    }
    qsort(o->services, o->count, sizeof(Skep__Service *), by_name);
    return 0;
}

int rebalance_send(struct context *c, const struct rebalance_order *o, struct err *e)
{
    Skep__ServiceRebalanceRequest body = SKEP__SERVICE_REBALANCE_REQUEST__INIT;
    int rc = 0;

    body.by_load = o->by_load;
    body.cancel = o->cancel;
    for (size_t i = 0; i < o->count && rc == 0; i++) {
        body.ref = o->services[i]->id;
        rc = context_send(c, METHOD(SERVICE_REBALANCE), &body.base, NULL, e);
    }
    return rc;
}

int rebalance_plan(struct context *c, struct rebalance_order *o, const char **ret_incomplete,
                   struct err *e)
{
    struct dry_run d;

    dry_run_begin(&d, c);
    int rc = rebalance_send(c, o, e);

    if (rc == 0)
        rc = dry_run_ask(&d, e);
    dry_run_end(&d);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < o->count; i++) {
        o->services[i]->rebalance = NULL;
        for (size_t k = 0; k < d.plan->n_services; k++) {
            const Skep__PlanService *planned = d.plan->services[k];

            if (planned->after != NULL && strcmp(planned->id, o->services[i]->id) == 0)
                o->services[i]->rebalance = planned->after->rebalance;
        }
    }
    *ret_incomplete = d.plan->incomplete;
    return 0;
}
