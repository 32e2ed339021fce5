/* Finds the routed names whose DNS records do not follow the hosts. */
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/routes.h"

static void report_name(struct scan *s, const struct routed_name *name, struct dns_verdict v)
{
    const char *summary =
        arena_printf(s->arena, "has DNS records that are not kept for %s", name->name);

    for (size_t i = 0; i < name->route_count; i++) {
        scan_subject(s, &name->routes[i].service->base);
        (void)scan_report(s, v.kind == VERDICT_FAULT ? PROBLEM_DNS_NOT_KEPT : PROBLEM_DNS_OUTSIDE,
                          summary, "%s", v.detail);
    }
}

static void find_wrong_labels(struct scan *s)
{
    struct ip ips[PUBLIC_ADDRESSES_MAX];

    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s->store, o)) {
        if (dns_node_addresses((const Skep__Node *)o, ips) >= 0)
            continue;
        scan_subject(s, o);
        (void)scan_report(s, PROBLEM_PUBLIC_ADDRESS_WRONG, "gets no DNS records",
                          "Set its label " PUBLIC_ADDRESS_LABEL " to \"none\", or to at most %d IP "
                          "addresses with commas between them",
                          PUBLIC_ADDRESSES_MAX);
    }
}

/* A name without a route has no service that could have the problem. */
static void find_leftovers(struct scan *s, struct routed_name *names, size_t count)
{
    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_DNS_NAME); o != NULL;
         o = store_next(s->store, o)) {
        const Skep__DnsName *n = (const Skep__DnsName *)o;

        if (n->state == DNS_NAME_STATE(FAILED) && n->n_addresses > 0 &&
            routes_find_name(names, count, n->name) == NULL)
            (void)scan_report(
                s, PROBLEM_DNS_LEFT,
                arena_printf(s->arena, "has yet to remove the records of %s", n->name), "%s",
                n->detail);
    }
}

void find_in_dns(struct scan *s, const void *object)
{
    struct routed_name *names;

    if (((const Skep__Cluster *)object)->dns == NULL || backup_is_rehearsal(s->store))
        return;
    size_t count = routes_names(s->arena, s->store, &names);

    if (dns_settings_paused(s->store))
        (void)scan_report(s, PROBLEM_DNS_PAUSED, "changes no DNS records",
                          "It was restored, and the original may still run. If this cluster is to "
                          "get the visitors, run 'ctl dns configure --take-over'");
    else
        find_leftovers(s, names, count);
    find_wrong_labels(s);
    for (size_t i = 0; i < count; i++) {
        const struct dns_verdict v = dns_name_judge(s->arena, s->store, names[i].name);

        if (v.kind != VERDICT_FINE)
            report_name(s, &names[i], v);
    }
}
