/* Finds the services whose requests mostly fail. */
#include "managerd/health/core/problems/scan.h"
#include "managerd/https/core/traffic/findings.h"

/* Tells whether the service already has a problem that makes requests fail. */
static bool is_explained(const struct scan *s)
{
    static const enum problem_code causes[] = {
        PROBLEM_OUT_OF_MEMORY, PROBLEM_TASK_FAILED,  PROBLEM_REPLICAS_MISSING, PROBLEM_TASK_FROZEN,
        PROBLEM_PORT_CLOSED,   PROBLEM_PROXY_FAILED, PROBLEM_UPDATE_FAILED,
    };

    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        if (scan_is_open(s, causes[i]))
            return true;
    }
    return false;
}

void find_in_requests(struct scan *s, const void *object)
{
    const struct traffic_facts facts = { s->facts->traffic, s->store, s->now_ns, s->facts->now_ms };

    if (facts.traffic == NULL || !traffic_may_fail(facts.traffic, s->id) || is_explained(s))
        return;
    const Skep__RouteTrafficResponse list = traffic_findings(s->arena, &facts, object, false);

    if (list.n_routes == 0 || list.routes[0]->state != TRAFFIC_STATE(FAILING))
        return;
    const Skep__RouteTraffic *r = list.routes[0];
    bool alone = r->hosts[0] != '\0';
    Skep__Problem *p = scan_report(s, PROBLEM_REQUESTS_FAILING,
                                   arena_printf(s->arena, "fails most requests to %s%s%s", r->route,
                                                alone ? " through " : "", r->hosts),
                                   "%s: %s. 'ctl route logs %s' shows them; %s", r->summary,
                                   r->causes[0], r->route, r->advice);

    if (alone)
        p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
}
