/* Finds the problems of HTTPS routes and their certificates. */
#include "managerd/health/core/problems/scan.h"
#include "managerd/https/core/status.h"

struct kind_of_fault {
    enum problem_code code;
    const char *summary; /* the name follows */
};

static struct kind_of_fault classify(const struct scan *s, const Skep__RouteStatus *r)
{
    bool valid = r->expires_at > s->now_ns;

    if (r->reason == REASON(PROXY_FAILED) && r->state == ROUTE_STATE(FAILED))
        return (struct kind_of_fault){ PROBLEM_PROXY_FAILED, "is not served by every host as" };
    if (r->secret[0] != '\0')
        return (struct kind_of_fault){ PROBLEM_OWN_CERTIFICATE_EXPIRING,
                                       "needs a new certificate for" };
    if (valid)
        return (struct kind_of_fault){ PROBLEM_RENEWAL_FAILING,
                                       "cannot renew the certificate for" };
    struct kind_of_fault fault = { PROBLEM_ORDER_FAILED, "has no valid certificate for" };

    if (r->reason == REASON(DNS_WRONG))
        fault.code = PROBLEM_DNS_WRONG;
    else if (r->reason == REASON(HTTP_PORT_CLOSED))
        fault.code = PROBLEM_HTTP_PORT_CLOSED;
    else if (r->reason == REASON(CA_REFUSED))
        fault.code = PROBLEM_CA_REFUSED;
    return fault;
}

static void report_route(struct scan *s, const Skep__RouteStatus *r)
{
    const struct kind_of_fault fault = classify(s, r);

    s->id = r->service_id;
    s->name = r->service_name;
    Skep__Problem *p = scan_report(
        s, fault.code, arena_printf(s->arena, "%s %s", fault.summary, r->name), "%s", r->error);

    if (r->state == ROUTE_STATE(RENEWAL_FAILING))
        scan_detail(s, p, "The certificate expires %s", scan_when(s, r->expires_at));
    if (r->attempt_at != 0 && fault.code != PROBLEM_PROXY_FAILED)
        scan_detail(s, p, "The next attempt is %s", scan_when(s, r->attempt_at));
    scan_refer(s, p, "ctl route ls");
    if (r->state == ROUTE_STATE(FAILED))
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
    /* One name stands for the service's others, but must not hide a worse one. */
    if (p->severity > scan_find(s, p)->severity)
        scan_merge(s, " The second name: ", p);
}

void find_in_routes(struct scan *s, const void *object)
{
    const struct route_facts facts = { .store = s->store,
                                       .now_ns = s->now_ns,
                                       .health = s->facts->health };
    const Skep__RouteListResponse list = route_status_list(s->arena, &facts);

    (void)object; /* the subjects are the routes' services */
    for (size_t i = 0; i < list.n_routes; i++) {
        if (list.routes[i]->error[0] != '\0')
            report_route(s, list.routes[i]);
    }
}
