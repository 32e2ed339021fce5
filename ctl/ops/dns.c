#include "ctl/ops/dns.h"

#include "common/ip.h"

static bool still_floats(const Skep__FloatingSettings *next, const struct ip *ip)
{
    struct ip other;

    for (size_t i = 0; next != NULL && i < next->n_addresses; i++) {
        if (ip_parse(next->addresses[i], &other, NULL) == 0 && ip_equal(&other, ip))
            return true;
    }
    return false;
}

const char *dns_floating_warning(struct arena *a, const Skep__Cluster *before,
                                 const Skep__FloatingSettings *next)
{
    const char *ended = NULL;
    char text[IP_CHARS + 1];
    struct ip ip;

    for (size_t i = 0; before->dns != NULL && i < before->n_floating; i++) {
        if (ip_parse(before->floating[i]->address, &ip, NULL) == 0 && !still_floats(next, &ip))
            ended = arena_printf(a, "%s%s%s", ended != NULL ? ended : "",
                                 ended != NULL ? " and " : "", ip_format(&ip, text));
    }
    if (ended == NULL)
        return NULL;
    /* The original may still hold the address, and the leader leaves the records alone. */
    if (before->dns->generation != before->generation)
        return arena_printf(a,
                            "This restored cluster no longer holds %s. DNS records that point "
                            "there stay until you run 'ctl dns configure --take-over'.",
                            ended);
    return arena_printf(
        a,
        "No host holds %s any more. Visitors whom DNS records send there fail "
        "until the leader has changed those and their TTL has passed. %s'ctl "
        "status' lists the names that are left.",
        ended,
        next != NULL && next->n_addresses > 0
            ? ""
            : "Hosts with private addresses need the label public-address for that. ");
}
