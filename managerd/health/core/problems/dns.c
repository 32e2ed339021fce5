/* Finds the routed names whose DNS records do not follow the hosts. */
#include <stdlib.h>
#include <string.h>

#include "managerd/health/core/problems/scan.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/routes.h"
#include "managerd/store/each.h"

struct fault {
    const Skep__Service *service;
    struct dns_verdict verdict;
    const char *name;
};

static int compare_subjects(const struct fault *a, const struct fault *b)
{
    int order = strcmp(a->service->id, b->service->id);

    return order != 0 ? order : (int)a->verdict.kind - (int)b->verdict.kind;
}

static int compare_faults(const void *left, const void *right)
{
    const struct fault *a = left, *b = right;
    int order = compare_subjects(a, b);

    return order != 0 ? order : strcmp(a->name, b->name);
}

/* Says to which name a detail belongs, unless there is only one. */
static const char *first_detail(struct scan *s, const struct few *names, const char *detail)
{
    return names->count > 1 ? arena_printf(s->arena, "For %s, %s", names->names[0], detail)
                            : detail;
}

static void report_names(struct scan *s, const struct fault *first, const struct few *names)
{
    static const enum problem_code codes[] = { [VERDICT_ELSEWHERE] = PROBLEM_DNS_OUTSIDE,
                                               [VERDICT_FAULT] = PROBLEM_DNS_NOT_KEPT,
                                               [VERDICT_DEAD] = PROBLEM_DNS_WRONG };
    const char *summary =
        arena_printf(s->arena, "has DNS records that %s for %s",
                     first->verdict.kind == VERDICT_DEAD ? "lead nowhere" : "are not kept",
                     few_text(s->arena, names));

    scan_subject(s, &first->service->base);
    scan_merge(s, " The records: ",
               scan_report(s, codes[first->verdict.kind], summary, "%s",
                           first_detail(s, names, first->verdict.detail)));
}

/* A service has each problem once, so that names all its names. */
static void find_in_names(struct scan *s, const struct dns_facts *facts,
                          const struct routed_name *names, size_t name_count)
{
    size_t room = 1, count = 0;

    for (size_t i = 0; i < name_count; i++)
        room += names[i].route_count;
    struct fault *faults = arena_array(s->arena, room, sizeof(*faults));

    for (size_t i = 0; i < name_count; i++) {
        const struct dns_verdict v = dns_name_judge(facts, names[i].name);

        for (size_t k = 0; v.kind != VERDICT_FINE && k < names[i].route_count; k++)
            faults[count++] = (struct fault){ names[i].routes[k].service, v, names[i].name };
    }
    qsort(faults, count, sizeof(*faults), compare_faults);
    for (size_t first = 0, i = 0; first < count; first = i) {
        struct few few = { 0 };

        for (; i < count && compare_subjects(&faults[first], &faults[i]) == 0; i++) {
            if (i == first || faults[i].name != faults[i - 1].name)
                few_add(&few, faults[i].name);
        }
        report_names(s, &faults[first], &few);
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
                          "Set its label " PUBLIC_ADDRESS_LABEL " to " PUBLIC_ADDRESS_RULE);
    }
}

/* A name without a route has no service that could have the problem. */
static void find_leftovers(struct scan *s, struct routed_name *names, size_t count)
{
    struct few left = { 0 };
    const char *detail = NULL;

    EACH_OBJECT (Skep__DnsName, n, s->store, SKEP__KIND__KIND_DNS_NAME) {
        if (n->detail[0] == '\0' || n->n_addresses == 0 || n->state == DNS_NAME_STATE(KEPT) ||
            routes_find_name(names, count, n->name) != NULL)
            continue;
        few_add(&left, n->name);
        if (detail == NULL)
            detail = n->state != DNS_NAME_STATE(FOREIGN)
                         ? n->detail
                         : arena_printf(s->arena,
                                        "the name also has records that the cluster did not make, "
                                        "so delete the cluster's yourself, such as that for %s",
                                        n->addresses[0]);
    }
    if (detail != NULL)
        (void)scan_report(s, PROBLEM_DNS_LEFT,
                          arena_printf(s->arena, "has yet to remove the records of %s",
                                       few_text(s->arena, &left)),
                          "%s", first_detail(s, &left, detail));
}

static void find_held_back(struct scan *s)
{
    struct few names = { 0 };
    const char *detail = NULL;

    EACH_OBJECT (Skep__DnsName, n, s->store, SKEP__KIND__KIND_DNS_NAME) {
        if (n->state != DNS_NAME_STATE(KEPT) || n->detail[0] == '\0')
            continue;
        few_add(&names, n->name);
        detail = detail != NULL ? detail : n->detail;
    }
    if (detail != NULL)
        (void)scan_report(s, PROBLEM_DNS_ZONE_FULL,
                          arena_printf(s->arena, "points %s at only some of its hosts",
                                       few_text(s->arena, &names)),
                          "Skep leaves room for challenges and your own records, because %s. A "
                          "wildcard route or a floating address needs fewer records",
                          detail);
}

void find_in_dns(struct scan *s, const void *object)
{
    struct routed_name *names;

    if (((const Skep__Cluster *)object)->dns == NULL || backup_is_rehearsal(s->store))
        return;
    size_t count = routes_names(s->arena, s->store, &names);
    const struct dns_facts facts = dns_facts_of(s->arena, s->store);

    if (dns_settings_paused(s->store))
        scan_refer(s,
                   scan_report(s, PROBLEM_DNS_PAUSED, "changes no DNS records",
                               "It was restored, and the original may still run. If this cluster "
                               "is to get the visitors, the command points the names at %s",
                               facts.wanted != NULL
                                   ? facts.wanted
                                   : "the hosts once they have the label " PUBLIC_ADDRESS_LABEL),
                   "ctl dns configure --take-over");
    else
        find_leftovers(s, names, count);
    find_held_back(s);
    find_wrong_labels(s);
    find_in_names(s, &facts, names, count);
}
