/* Validates the cluster's floating addresses and their hook. */

#include "common/ip.h"
#include "managerd/model/validation/checks.h"

static bool is_unicast(const struct ip *ip)
{
    static const char *const others[] = { "0.0.0.0/8", "240.0.0.0/4", "::/8" };
    struct ip_net net;

    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (ip_net_parse(others[i], &net, NULL) == 0 && ip_net_has(&net, ip))
            return false;
    }
    return !ip_is_loopback(ip) && !ip_is_multicast(ip) && !ip_is_link_local(ip);
}

int validate_floating(Skep__ClusterSpec *spec, struct arena *a, struct err *e)
{
    Skep__FloatingSettings *f = spec->floating;
    char *of_v4 = NULL, *of_v6 = NULL, text[IP_CHARS + 1];

    if (f == NULL || (f->n_addresses == 0 && f->hook[0] == '\0')) {
        spec->floating = NULL;
        return 0;
    }
    for (size_t i = 0; i < f->n_addresses; i++) {
        struct ip ip;

        if (ip_parse(f->addresses[i], &ip, NULL) < 0)
            return err_set(e, ERR_INVALID,
                           "--floating-address: \"%.60s\" is not an address; give one without a "
                           "prefix or a port, such as 203.0.113.10",
                           f->addresses[i]);
        if (!is_unicast(&ip))
            return err_set(e, ERR_INVALID,
                           "--floating-address: visitors cannot connect to %.60s; give an unused "
                           "address of the hosts' network",
                           f->addresses[i]);
        char **kept = ip.family == IP_V4 ? &of_v4 : &of_v6;

        if (*kept != NULL)
            return err_set(e, ERR_INVALID,
                           "--floating-address: give at most one IPv4 and one IPv6 address");
        *kept = arena_strdup(a, ip_format(&ip, text));
    }
    f->n_addresses = 0;
    if (of_v4 != NULL)
        f->addresses[f->n_addresses++] = of_v4;
    if (of_v6 != NULL)
        f->addresses[f->n_addresses++] = of_v6;
    return validate_hook_name("--floating-hook", f->hook, e);
}
