/* --publish: docker's short syntax "8080:80/udp" and long syntax "published=8080,target=80". Both
 * take ranges. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/text.h"
#include "ctl/parse/parse.h"

struct range {
    uint32_t first;
    uint32_t last;
};

/* Parses "80" or an ascending range "80-90" within 1 to 65535; a host port of 0 means any port.
 * `what` names the value in errors. */
static int parse_range(struct arena *a, const char *text, const char *what, struct range *ret,
                       struct err *e)
{
    const char *dash = strchr(text, '-');
    char *first = arena_strdup(a, text);
    uint64_t low;
    uint64_t high;

    if (dash != NULL)
        first[dash - text] = '\0';
    if (text_parse_u64(first, &low, NULL) < 0 ||
        text_parse_u64(dash != NULL ? dash + 1 : first, &high, NULL) < 0)
        return err_set(e, ERR_INVALID, "invalid %s: %.40s", what, text);
    if ((low < 1 && (high > 0 || strcmp(what, "hostPort") != 0)) || high > 65535 || low > high)
        return err_set(e, ERR_INVALID, "invalid %s: %.40s is not within 1 to 65535", what, text);
    *ret = (struct range){ (uint32_t)low, (uint32_t)high };
    return 0;
}

static int parse_protocol(const char *text, Skep__Protocol *ret, struct err *e)
{
    if (strcasecmp(text, "tcp") == 0)
        *ret = SKEP__PROTOCOL__PROTOCOL_TCP;
    else if (strcasecmp(text, "udp") == 0)
        *ret = SKEP__PROTOCOL__PROTOCOL_UDP;
    else if (strcasecmp(text, "sctp") == 0)
        *ret = SKEP__PROTOCOL__PROTOCOL_SCTP;
    else
        return err_set(e, ERR_INVALID, "invalid proto: %.40s; use tcp, udp or sctp", text);
    return 0;
}

static uint32_t width(struct range r)
{
    return r.last - r.first;
}

struct mapping {
    struct range published, target; /* published 0: chosen by the manager */
};

/* Adds a copy of like for each port of the mapping. Several published ports may have one target. */
static int add_range(struct arena *a, const Skep__PortConfig *like, struct mapping m,
                     struct ports *ret, struct err *e)
{
    uint32_t count = MAX(width(m.published), width(m.target)) + 1;

    if (count > PARSE_PORTS_MAX)
        return err_set(e, ERR_INVALID, "a range of more than %d ports: it has %u", PARSE_PORTS_MAX,
                       count);
    for (uint32_t i = 0; i < count; i++) {
        Skep__PortConfig *p = arena_dup(a, like, sizeof(*like));

        p->target_port = MIN(m.target.first + i, m.target.last);
        p->published_port = m.published.first != 0 ? m.published.first + i : 0;
        LIST_ADD(a, ret->count, ret->items, p);
    }
    return 0;
}

/* ---- short ---- */

/* Cuts text at its last ':' outside brackets; what is before it, or NULL. */
static char *cut_last(char *text, char **ret_after)
{
    char *colon = strrchr(text, ':');

    if (colon == NULL || strchr(colon, ']') != NULL) {
        *ret_after = text;
        return NULL;
    }
    *colon = '\0';
    *ret_after = colon + 1;
    return text;
}

struct short_form {
    const char *host_ip;   /* "" = all addresses */
    const char *published; /* "" = chosen by the manager */
    const char *target;
    Skep__Protocol protocol;
};

static int split_short(struct arena *a, const char *text, struct short_form *f, struct err *e)
{
    char *copy = arena_strdup(a, text);
    char *slash = strrchr(copy, '/');
    char *after;
    char *rest;

    f->host_ip = "";
    f->published = "";
    if (slash != NULL) {
        int rc = parse_protocol(slash + 1, &f->protocol, e);

        if (rc < 0)
            return rc;
        *slash = '\0';
    }
    rest = cut_last(copy, &after);
    f->target = after;
    if (rest == NULL)
        return 0;
    rest = cut_last(rest, &after);
    f->published = after;
    if (rest == NULL)
        return 0;
    if (rest[0] == '[' && rest[strlen(rest) - 1] == ']') {
        rest[strlen(rest) - 1] = '\0';
        rest++;
    }
    f->host_ip = rest;
    if (rest[0] != '\0' && !parse_is_ip(rest)) /* "${ADDRESS:-}:80:80" leaves it empty */
        return err_set(e, ERR_INVALID, "invalid IP address: %.60s", rest);
    return 0;
}

static int parse_short(struct arena *a, const char *text, struct ports *ret, struct err *e)
{
    struct short_form f = { .protocol = SKEP__PROTOCOL__PROTOCOL_TCP };
    struct range target = { 0 };
    struct range published = { 0 };
    Skep__PortConfig like = SKEP__PORT_CONFIG__INIT;
    int rc = split_short(a, text, &f, e);

    if (rc == 0)
        rc = parse_range(a, f.target, "containerPort", &target, e);
    if (rc == 0 && f.published[0] != '\0')
        rc = parse_range(a, f.published, "hostPort", &published, e);
    if (rc < 0)
        return rc;
    if (width(target) > 0 && f.published[0] != '\0' && width(published) != width(target))
        return err_set(e, ERR_INVALID,
                       "invalid ranges specified for container and host Ports: %.40s and %.40s",
                       f.target, f.published);
    like.protocol = f.protocol;
    like.host_ip = arena_strdup(a, f.host_ip);
    return add_range(a, &like, (struct mapping){ published, target }, ret, e);
}

/* ---- long ---- */

static int long_port(struct arena *a, const char *value, const char *what, struct range *ret,
                     struct err *e)
{
    uint64_t port;

    if (strchr(value, '-') != NULL && value[0] != '-')
        return parse_range(a, value, what, ret, e);
    if (text_parse_u64(value, &port, NULL) < 0 || port > 65535)
        return err_set(e, ERR_INVALID, "invalid %s: %.40s is not within 1 to 65535", what, value);
    *ret = (struct range){ (uint32_t)port, (uint32_t)port };
    return 0;
}

static int long_mode(const char *value, Skep__PortConfig *p, struct err *e)
{
    bool host = strcasecmp(value, "host") == 0;

    if (!host && strcasecmp(value, "ingress") != 0)
        return err_set(e, ERR_INVALID, "invalid publish mode value \"%.40s\"; use ingress or host",
                       value);
    p->publish_mode = host ? SKEP__PUBLISH_MODE__PUBLISH_HOST : SKEP__PUBLISH_MODE__PUBLISH_INGRESS;
    return 0;
}

static int long_source(const char *value, Skep__PortConfig *p, struct err *e)
{
    if (strcmp(value, "snat") == 0)
        p->source = SKEP__SOURCE_POLICY__SOURCE_SNAT;
    else if (strcmp(value, "preserve") == 0)
        p->source = SKEP__SOURCE_POLICY__SOURCE_PRESERVE;
    else if (strcmp(value, "local") == 0)
        p->source = SKEP__SOURCE_POLICY__SOURCE_LOCAL;
    else
        return err_set(e, ERR_INVALID,
                       "invalid source value \"%.40s\"; use snat, preserve or local", value);
    return 0;
}

static int long_field(struct arena *a, char *field, Skep__PortConfig *p, struct mapping *m,
                      struct err *e)
{
    char *value = strchr(field, '=');

    if (value == NULL || value == field)
        return err_set(e, ERR_INVALID, "invalid field: %.60s must be a key=value pair", field);
    *value++ = '\0';
    for (char *key = field; *key != '\0'; key++)
        *key = (char)tolower((unsigned char)*key);
    if (strcmp(field, "target") == 0)
        return long_port(a, value, "target port", &m->target, e);
    if (strcmp(field, "published") == 0)
        return long_port(a, value, "published port", &m->published, e);
    if (strcmp(field, "protocol") == 0)
        return parse_protocol(value, &p->protocol, e);
    if (strcmp(field, "mode") == 0)
        return long_mode(value, p, e);
    if (strcmp(field, "name") == 0) {
        p->name = arena_strdup(a, value);
        return 0;
    }
    if (strcmp(field, "source") == 0)
        return long_source(value, p, e);
    if (strcmp(field, "host_ip") == 0) {
        if (!parse_is_ip(value))
            return err_set(e, ERR_INVALID, "invalid IP address: %.60s", value);
        p->host_ip = arena_strdup(a, value);
        return 0;
    }
    return err_set(
        e, ERR_INVALID,
        "invalid field key %.60s; use target, published, protocol, mode, source, host_ip or name",
        field);
}

static int parse_long(struct arena *a, const char *text, struct ports *ret, struct err *e)
{
    Skep__PortConfig like = SKEP__PORT_CONFIG__INIT;
    struct mapping m = { 0 };
    struct strings fields = { 0 };
    int rc = parse_csv(a, text, &fields, e);

    for (size_t i = 0; i < fields.count && rc == 0; i++)
        rc = long_field(a, fields.items[i], &like, &m, e);
    if (rc == 0 && m.target.first == 0)
        rc = err_set(e, ERR_INVALID, "missing mandatory field \"target\"");
    if (rc == 0 && m.published.first != 0 && width(m.published) != width(m.target))
        rc = err_set(
            e, ERR_INVALID,
            "invalid published port: there are %u for %u target ports; give as many of each",
            width(m.published) + 1, width(m.target) + 1);
    return rc == 0 ? add_range(a, &like, m, ret, e) : rc;
}

int parse_ports(struct arena *a, const char *text, struct ports *ret, struct err *e)
{
    return strchr(text, '=') != NULL ? parse_long(a, text, ret, e) : parse_short(a, text, ret, e);
}
