#include "ctl/ui/guard.h"

#include <arpa/inet.h>
#include <string.h>

#include "ctl/parse/parse.h"

enum { HOST_BYTES = 256, LOOPBACK_NET = 127 };

bool ui_is_loopback(const char *host)
{
    struct in_addr v4;
    struct in6_addr v6;

    if (inet_pton(AF_INET, host, &v4) == 1)
        return ntohl(v4.s_addr) >> 24 == LOOPBACK_NET;
    if (inet_pton(AF_INET6, host, &v6) == 1)
        return memcmp(&v6, &in6addr_loopback, sizeof(v6)) == 0;
    return strcasecmp(host, "localhost") == 0;
}

/* Takes the name out of a Host header. The port may be any, because a tunnel changes it. */
static bool host_name(const char *header, char ret[HOST_BYTES])
{
    bool bracketed = header[0] == '[';
    const char *name = header + bracketed;
    size_t size = strcspn(name, bracketed ? "]" : ":");

    if (size >= HOST_BYTES || (bracketed && name[size] != ']'))
        return false;
    const char *port = name + size + bracketed;

    if (port[0] != '\0' && (port[0] != ':' || port[1 + strspn(port + 1, "0123456789")] != '\0'))
        return false;
    memcpy(ret, name, size);
    ret[size] = '\0';
    return size > 0;
}

/* An unknown name may be a foreign site whose DNS record was pointed here. An address cannot. */
static bool knows_host(const struct ui_guard *g, const char *header)
{
    char name[HOST_BYTES];

    if (!host_name(header, name))
        return false;
    for (size_t i = 0; i < g->names.count; i++) {
        if (strcasecmp(name, g->names.items[i]) == 0)
            return true;
    }
    return ui_is_loopback(name) || (g->tls && parse_is_ip(name));
}

int ui_guard_origin(const struct ui_guard *g, const struct ui_headers *h, struct err *e)
{
    const char *scheme = g->tls ? "https://" : "http://";

    if (!knows_host(g, h->host))
        return err_set(e, ERR_PERMISSION, "this host name is not accepted: %s",
                       g->tls ? "start 'ctl ui' with --tls-name NAME"
                              : "open the page at localhost or 127.0.0.1");
    if (h->origin[0] != '\0' && (strncmp(h->origin, scheme, strlen(scheme)) != 0 ||
                                 strcasecmp(h->origin + strlen(scheme), h->host) != 0))
        return err_set(e, ERR_PERMISSION, "requests from other origins are refused");
    return 0;
}

/* Takes the same time wherever the first difference is. The length is no secret. */
static bool is_token(const struct ui_guard *g, const char *text)
{
    volatile unsigned difference = 0;

    if (strlen(text) != UI_TOKEN_CHARS)
        return false;
    for (size_t i = 0; i < UI_TOKEN_CHARS; i++)
        difference |= (unsigned char)(text[i] ^ g->token[i]);
    return difference == 0;
}

int ui_guard_token(const struct ui_guard *g, const struct ui_headers *h, struct err *e)
{
    static const char bearer[] = "Bearer ";

    if (h->fetch_site[0] != '\0' && strcmp(h->fetch_site, "same-origin") != 0 &&
        strcmp(h->fetch_site, "none") != 0)
        return err_set(e, ERR_PERMISSION, "requests from other origins are refused");
    if (strncasecmp(h->authorization, bearer, strlen(bearer)) != 0 ||
        !is_token(g, h->authorization + strlen(bearer)))
        return err_set(e, ERR_UNAUTHENTICATED,
                       "the token is missing or wrong: open the address that 'ctl ui' printed");
    return 0;
}

static bool matches(const char *pattern, struct api_request *r)
{
    size_t i = 0;

    r->names = (struct strings){ 0 };
    for (; pattern[0] == '/' && i < r->path.count; i++) {
        const char *segment = r->path.items[i];
        size_t size = strcspn(++pattern, "/");

        if (size == 1 && pattern[0] == '*')
            strings_add(r->c->arena, &r->names, segment);
        else if (strlen(segment) != size || strncmp(segment, pattern, size) != 0)
            return false;
        pattern += size;
    }
    return pattern[0] == '\0' && i == r->path.count;
}

const struct ui_route *ui_guard_route(const struct ui_guard *g, const struct ui_route *routes,
                                      struct api_request *r, struct api_answer *a)
{
    const char *allowed = NULL;

    for (const struct ui_route *route = routes; route->method != NULL; route++) {
        if (!matches(route->path, r))
            continue;
        allowed = route->writes ? "POST" : route->method;
        if (strcmp(r->method, allowed) != 0)
            continue;
        if (!route->writes || g->write)
            return route;
        (void)api_answer_message(a, 403, "this page is read-only: start 'ctl ui' with --write");
        return NULL;
    }
    if (allowed == NULL) {
        (void)api_answer_message(a, 404, "page not found");
        return NULL;
    }
    api_answer_header(a, "Allow", allowed);
    (void)api_answer_message(a, 405, "this path takes %s", allowed);
    return NULL;
}
