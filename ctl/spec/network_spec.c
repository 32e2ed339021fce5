#include "ctl/spec/network_spec.h"

#include <string.h>

#include "common/ip.h"
#include "ctl/parse/parse.h"
#include "ctl/cli/cli.h"

/* The subnet that an address lies in; NULL when none of them has it. */
static Skep__IpamConfig *subnet_of(const Skep__NetworkSpec *s, const struct ip *ip)
{
    for (size_t i = 0; i < s->n_ipam; i++) {
        struct ip_net net;

        if (ip_net_parse(s->ipam[i]->subnet, &net, NULL) == 0 && ip_net_has(&net, ip))
            return s->ipam[i];
    }
    return NULL;
}

static int add_subnets(struct ctl *c, Skep__NetworkSpec *s, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, "subnet"); i++) {
        const char *text = flags_list_at(c->flags, "subnet", i);
        Skep__IpamConfig *config = MESSAGE_NEW(&c->arena, ipam_config);
        struct ip_net net;

        if (ip_net_parse(text, &net, NULL) < 0)
            return err_set(e, ERR_INVALID, "invalid subnet %.80s: not a CIDR such as 10.1.0.0/16",
                           text);
        config->subnet = arena_strdup(&c->arena, text);
        LIST_ADD(&c->arena, s->n_ipam, s->ipam, config);
    }
    return 0;
}

static int no_subnet(const char *what, const char *text, struct err *e)
{
    return err_set(e, ERR_INVALID, "no matching subnet for %s %.80s: give one with --subnet", what,
                   text);
}

static int add_ranges(struct ctl *c, Skep__NetworkSpec *s, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, "ip-range"); i++) {
        const char *text = flags_list_at(c->flags, "ip-range", i);
        Skep__IpamConfig *config;
        struct ip_net net;

        if (ip_net_parse(text, &net, NULL) < 0)
            return err_set(e, ERR_INVALID, "invalid ip-range %.80s: not a CIDR", text);
        config = subnet_of(s, &net.address);
        if (config == NULL)
            return no_subnet("range", text, e);
        if (config->range[0] != '\0')
            return err_set(e, ERR_INVALID, "multiple ranges for subnet %.80s", config->subnet);
        config->range = arena_strdup(&c->arena, text);
    }
    return 0;
}

static int add_gateways(struct ctl *c, Skep__NetworkSpec *s, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, "gateway"); i++) {
        const char *text = flags_list_at(c->flags, "gateway", i);
        Skep__IpamConfig *config;
        struct ip ip;

        if (ip_parse(text, &ip, NULL) < 0)
            return err_set(e, ERR_INVALID, "invalid gateway %.80s: not an address", text);
        config = subnet_of(s, &ip);
        if (config == NULL)
            return no_subnet("gateway", text, e);
        if (config->gateway[0] != '\0')
            return err_set(e, ERR_INVALID, "multiple gateways for subnet %.80s", config->subnet);
        config->gateway = arena_strdup(&c->arena, text);
    }
    return 0;
}

static int add_reserved(struct ctl *c, Skep__NetworkSpec *s, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, "aux-address"); i++) {
        const char *text = flags_list_at(c->flags, "aux-address", i);
        const char *equals = strchr(text, '=');
        Skep__IpamConfig *config;
        struct ip ip;

        if (equals == NULL || equals == text || ip_parse(equals + 1, &ip, NULL) < 0)
            return err_set(e, ERR_INVALID, "invalid aux-address %.80s: not NAME=ADDRESS", text);
        config = subnet_of(s, &ip);
        if (config == NULL)
            return no_subnet("aux-address", text, e);
        kv_set(&c->arena, &config->n_reserved, &config->reserved,
               arena_printf(&c->arena, "%.*s", (int)(equals - text), text), equals + 1);
    }
    return 0;
}

static int add_pairs(struct ctl *c, const char *flag, size_t *count, Skep__KeyValue ***list,
                     struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, flag); i++)
        rc = parse_label(&c->arena, flags_list_at(c->flags, flag, i), count, list, e);
    return rc;
}

/* Warns that a bridge network does not span hosts. DEVIATION: docker refuses services on such a
 * network; here services on the same host find each other. */
static void tell_one_host(struct ctl *c, const Skep__NetworkSpec *s)
{
    if (strcmp(s->driver->name, "bridge") == 0 && !s->config_only)
        (void)fprintf(
            c->err,
            "network %s: driver bridge makes a network on each host, and services on two hosts "
            "do not find each other; leave the driver out\n",
            s->annotations->name);
}

/* Warns of unknown overlay options. Docker accepts any, but a misspelt `encrypted` should not go
 * unnoticed. */
static void tell_unknown_options(struct ctl *c, const Skep__NetworkSpec *s)
{
    if (s->config_only || strcmp(s->driver->name, "overlay") != 0)
        return;
    for (size_t i = 0; i < s->driver->n_options; i++) {
        const char *key = s->driver->options[i]->key;

        if (strcmp(key, "encrypted") != 0 && strncmp(key, "com.docker.network.", 19) != 0)
            (void)fprintf(c->err, "network %s: option %.60s has no effect\n", s->annotations->name,
                          key);
    }
}

int network_spec(struct ctl *c, Skep__NetworkSpec *s, struct err *e)
{
    int rc;

    skep__network_spec__init(s);
    s->annotations = MESSAGE_NEW(&c->arena, annotations);
    s->annotations->name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    s->driver = MESSAGE_NEW(&c->arena, driver);
    s->driver->name = arena_strdup(&c->arena, flags_string(c->flags, "driver"));
    s->ipv6 = flags_bool(c->flags, "ipv6");
    s->internal = flags_bool(c->flags, "internal");
    s->attachable = flags_bool(c->flags, "attachable");
    s->ingress = flags_bool(c->flags, "ingress");
    s->scope = arena_strdup(&c->arena, flags_string(c->flags, "scope"));
    s->config_only = flags_bool(c->flags, "config-only");
    s->config_from = arena_strdup(&c->arena, flags_string(c->flags, "config-from"));
    if (strcmp(flags_string(c->flags, "ipam-driver"), "default") != 0)
        return err_set(e, ERR_INVALID, "IPAM driver \"%.40s\" is not known; use default",
                       flags_string(c->flags, "ipam-driver"));
    for (size_t i = 0; i < flags_list_count(c->flags, "ipam-opt"); i++)
        (void)fprintf(c->err, "network %s: --ipam-opt %.60s has no effect\n", s->annotations->name,
                      flags_list_at(c->flags, "ipam-opt", i));
    if (!flags_bool(c->flags, "ipv4"))
        return err_set(e, ERR_UNSUPPORTED, "networks without IPv4 are not supported");
    rc = add_pairs(c, "label", &s->annotations->n_labels, &s->annotations->labels, e);
    if (rc == 0)
        rc = add_pairs(c, "opt", &s->driver->n_options, &s->driver->options, e);
    tell_unknown_options(c, s);
    tell_one_host(c, s);
    if (rc == 0)
        rc = add_subnets(c, s, e);
    if (rc == 0)
        rc = add_ranges(c, s, e);
    if (rc == 0)
        rc = add_gateways(c, s, e);
    return rc == 0 ? add_reserved(c, s, e) : rc;
}
