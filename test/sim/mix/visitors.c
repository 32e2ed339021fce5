/* Sends requests to a protected stack, and reports them as the hosts' proxies do. A request passes
 * web, api and db. An image with the tag "errors-N" fails N % of those that it gets. */
#include "managerd/model/way_back.h"
#include "test/sim/cluster_rules.h"
#include "test/sim/mix/life.h"

enum { VISIT_MS = 600 }; /* the hosts take turns to report, each about as often as an agent */

static bool is_reachable(struct life *l, unsigned host)
{
    return world_agent(&l->world, life_node(l, host)->id)->connected &&
           l->unfit.hosts[host].cut == 0;
}

double mix_share_served(struct life *l, const struct member *m)
{
    double served[2] = { 0 }; /* the second is for the tasks that are a last resort */
    unsigned count[2] = { 0 };
    struct store_iter it;

    if (life_service(l, m) == NULL)
        return 1;
    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
        if (!is_up(t))
            continue;
        const char *tag = strstr(life_spec_of(l, t)->task->container->image, "errors-");
        const bool aside =
            way_back_stands_by(l->world.store, store_service(l->world.store, t->service_id), t);

        count[aside]++;
        if (is_reachable(l, host_of(t)) &&
            (m->role != API || release_of(life_spec_of(l, t)) >= l->visitors.schema))
            served[aside] += tag != NULL ? 1 - strtod(tag + strlen("errors-"), NULL) / 100 : 1;
    }
    return count[0] > 0 ? served[0] / count[0] : count[1] > 0 ? served[1] / count[1] : 0;
}

static void report(struct life *l, unsigned host)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__TrafficReportRequest request = SKEP__TRAFFIC_REPORT_REQUEST__INIT;
    Skep__RouteCounts *counts = traffic_counts_pack(&a, &l->visitors.counts[host]);

    counts->service_id = l->members[WEB].id.s;
    counts->route = (char *)"web.test";
    counts->age_ms = VISIT_MS * (DISKS_HOSTS - 1);
    request.id = l->world.now_ms;
    request.n_routes = 1;
    request.routes = &counts;
    (void)traffic_take(&l->visitors.traffic, l->world.store, life_node(l, host)->id, &request,
                       l->world.now_ms); /* so few hosts always get the shortest pause */
}

uint64_t mix_visitors_tick(struct life *l)
{
    if (l->visitors.per_visit == 0 || l->restored)
        return CORE_NEVER;
    if (l->world.now_ms < l->visitors.due_ms)
        return l->visitors.due_ms;
    const unsigned host = l->visitors.turn++ % DISKS_HOSTS;
    const double percent =
        (100 - l->visitors.noise_percent) * mix_share_served(l, &l->members[WEB]) *
        mix_share_served(l, &l->members[API]) * mix_share_served(l, &l->members[DB]);

    for (unsigned i = 0; i < l->visitors.per_visit; i++) {
        struct traffic_counts *c = &l->visitors.counts[life_roll(l, DISKS_HOSTS)];
        const bool served = life_roll(l, 100) < percent;

        c->statuses[served ? 2 : TRAFFIC_FAILED]++;
        c->served += served;
        c->failures[PROXY_REASON(NONE)] += !served;
    }
    if (world_agent(&l->world, life_node(l, host)->id)->connected)
        report(l, host);
    l->visitors.counts[host] = (struct traffic_counts){ 0 };
    return l->visitors.due_ms = l->world.now_ms + VISIT_MS;
}
