#include "managerd/https/core/check.h"

#include "common/model/node.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/floating.h"

struct owner {
    const char *node_name; /* NULL: no node is known by this address */
    bool is_down;
    bool is_unheld;   /* it is a floating address that has yet to arrive at a holder */
    bool may_forward; /* it may be a router with NAT or an outer proxy */
};

static struct owner find_owner(const struct store *s, const struct ip *ip)
{
    const Skep__HttpsSettings *https = store_cluster(s)->spec->https;
    bool has_outer_proxy = https != NULL && https->n_trusted_proxies > 0;
    bool has_private_node = false;
    struct owner owner = { 0 };
    char address[IP_CHARS + 1];
    const Skep__FloatingAddress *floating = floating_find(s, ip_format(ip, address));

    if (floating != NULL)
        return (struct owner){ .node_name = floating->hostname, .is_unheld = !floating->arrived };
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__NodeStatus *status = ((const Skep__Node *)o)->status;
        struct ip own;

        if (status == NULL || ip_parse(status->address, &own, NULL) < 0)
            continue;
        /* A host that has joined again leaves a node behind, which is down. */
        if (ip_equal(&own, ip) && (owner.node_name == NULL || owner.is_down))
            owner = (struct owner){ .node_name = object_name(o),
                                    .is_down = node_is_down((const Skep__Node *)o) };
        has_private_node |= !address_is_public(&own) && !ip_is_loopback(&own);
    }
    if (owner.node_name == NULL)
        owner.may_forward = has_outer_proxy || (has_private_node && address_is_public(ip));
    return owner;
}

static struct check_verdict judge_address(struct arena *a, const struct store *s,
                                          const struct checked_address *failed)
{
    const struct owner owner = find_owner(s, &failed->ip);
    struct check_verdict v = { .outcome = owner.may_forward ? CHECK_DOUBTFUL : CHECK_FAILED,
                               .reason = REASON(DNS_WRONG) };
    const char *type = failed->ip.family == IP_V4 ? "A" : "AAAA";
    char address[IP_CHARS + 1];

    (void)ip_format(&failed->ip, address);
    if (owner.is_unheld) {
        v.reason = REASON(HTTP_PORT_CLOSED);
        v.error = arena_printf(a,
                               "the DNS record (%s) leads to the floating address %s, which no "
                               "host serves yet; see 'ctl status'",
                               type, address);
    } else if (owner.is_down) {
        v.error = arena_printf(a,
                               "the DNS record (%s) leads to %s (%s), which is down; start that "
                               "host, or remove its record",
                               type, owner.node_name, address);
    } else if (owner.node_name != NULL && failed->answer == ANSWER_OTHER) {
        v.reason = REASON(PROXY_FAILED);
        v.error =
            arena_printf(a,
                         "port 80 of %s (%s) gives a wrong answer to the challenge; check that "
                         "Skep's proxy runs there, and no other web server",
                         owner.node_name, address);
    } else if (owner.node_name != NULL) {
        v.reason = REASON(HTTP_PORT_CLOSED);
        v.error =
            arena_printf(a,
                         "port 80 of %s (%s) cannot be reached; open it in the firewall, because "
                         "the certificate authority connects to it",
                         owner.node_name, address);
    } else if (failed->answer == ANSWER_OTHER) {
        v.error =
            arena_printf(a,
                         "the DNS record (%s) leads to %s, where another server answers; point "
                         "it at this cluster's hosts",
                         type, address);
    } else if (owner.may_forward) {
        v.reason = REASON(HTTP_PORT_CLOSED);
        v.error =
            arena_printf(a,
                         "the leader cannot reach port 80 of %s; open or forward the port if the "
                         "address is yours, or else correct the DNS record (%s)",
                         address, type);
    } else {
        v.error =
            arena_printf(a,
                         "the DNS record (%s) leads to %s, which does not answer and is not a "
                         "node's known address; point it at this cluster's hosts",
                         type, address);
    }
    return v;
}

struct check_verdict check_judge(struct arena *a, const struct store *s,
                                 const struct check_result *r)
{
    struct check_verdict worst = { .outcome = CHECK_PASSED };
    bool any_right = false;

    if (r->error.code != 0)
        return (struct check_verdict){ .outcome = CHECK_FAILED,
                                       .error = arena_strdup(a, r->error.message),
                                       .reason = r->error.reason };
    for (size_t i = 0; i < r->address_count; i++)
        any_right |= r->addresses[i].answer == ANSWER_RIGHT;
    for (size_t i = 0; i < r->address_count; i++) {
        const struct checked_address *address = &r->addresses[i];
        bool lacks_ipv6 = address->answer == ANSWER_NO_ROUTE;

        if (address->answer == ANSWER_RIGHT || (lacks_ipv6 && any_right))
            continue;
        struct check_verdict v = judge_address(a, s, address);

        if (v.outcome == CHECK_FAILED)
            return v;
        if (worst.outcome == CHECK_PASSED)
            worst = v;
    }
    return worst;
}
