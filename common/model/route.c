#include "common/model/route.h"

#include <ctype.h>
#include <string.h>

#include "common/mem.h"
#include "common/text.h"

enum { LABEL_CHARS_MAX = 63 };

#define DIGITS "0123456789"
#define LABEL_CHARS "abcdefghijklmnopqrstuvwxyz-" DIGITS
#define PATH_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZ/._~" LABEL_CHARS

/* Copies *text up to the first of the characters `ends`, and moves *text there. */
static char *cut(struct arena *a, const char **text, const char *ends)
{
    size_t length = strcspn(*text, ends);
    char *part = arena_printf(a, "%.*s", (int)length, *text);

    *text += length;
    return part;
}

int route_normalize_name(char *name, struct err *e)
{
    const char *label = strncmp(name, "*.", 2) == 0 ? name + 2 : name;

    if (strlen(name) > ROUTE_NAME_CHARS_MAX)
        return err_set(e, ERR_INVALID, "a name has at most %d characters", ROUTE_NAME_CHARS_MAX);
    if (strchr(label, '.') == NULL)
        return err_set(e, ERR_INVALID, "give a full DNS name, such as shop.example.com");
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    for (;;) {
        size_t length = strcspn(label, ".");

        if (length == 0 || length > LABEL_CHARS_MAX || strspn(label, LABEL_CHARS) != length ||
            label[0] == '-' || label[length - 1] == '-')
            return err_set(e, ERR_INVALID,
                           "each part of a name has 1 to %d letters, digits or inner hyphens; "
                           "write an international name in its form with xn--",
                           LABEL_CHARS_MAX);
        if (label[length] == '\0')
            break;
        label += length + 1;
    }
    if (strspn(label, DIGITS) == strlen(label))
        return err_set(e, ERR_INVALID, "give a DNS name instead of an address");
    return 0;
}

static int normalize_path(struct arena *a, char *path, struct err *e)
{
    size_t length = strlen(path);

    if (length > ROUTE_PATH_CHARS_MAX || strspn(path, PATH_CHARS) != length)
        return err_set(e, ERR_INVALID, "a path has at most %d letters, digits or any of / . _ ~ -",
                       ROUTE_PATH_CHARS_MAX);
    if (length > 0 && path[length - 1] == '/')
        path[length - 1] = '\0';
    const char *closed = arena_printf(a, "%s/", path);

    if (strstr(closed, "//") != NULL || strstr(closed, "/./") != NULL ||
        strstr(closed, "/../") != NULL)
        return err_set(e, ERR_INVALID, "no part of a path may be empty, \".\" or \"..\"");
    return 0;
}

int route_parse(struct arena *a, const char *text, struct route *ret_route, struct err *e)
{
    if (strstr(text, "://") != NULL)
        return err_set(e, ERR_INVALID, "leave out the scheme, as in shop.example.com:8000");
    char *name = cut(a, &text, "/:");
    char *path = cut(a, &text, ":");
    uint64_t port = 0;

    if (*text != ':')
        return err_set(e, ERR_INVALID,
                       "add the port on which the container listens, as in shop.example.com:8000");
    text++;
    const char *number = cut(a, &text, path[0] == '\0' ? "/" : "");

    if (text_parse_u64(number, &port, NULL) < 0 || port == 0 || port > UINT16_MAX)
        return err_set(e, ERR_INVALID, "the port is a number from 1 to %d", UINT16_MAX);
    /* Published ports end like this, and here it would silently become a path. */
    if (strcmp(text, "/https") == 0 || strcmp(text, "/http") == 0 || strcmp(text, "/tcp") == 0)
        return err_set(e, ERR_INVALID, "leave out the protocol, as in shop.example.com:8000");
    if (path[0] == '\0')
        path = arena_strdup(a, text);
    int rc = route_normalize_name(name, e);

    if (rc == 0)
        rc = normalize_path(a, path, e);
    if (rc == 0)
        *ret_route = (struct route){ .name = name, .path = path, .port = (uint16_t)port };
    return rc;
}

int route_parse_redirect(struct arena *a, const char *text, struct route *ret_route, struct err *e)
{
    char *name = cut(a, &text, "=");

    if (*text != '=')
        return err_set(e, ERR_INVALID, "give two names, as in www.example.com=example.com");
    char *target = arena_strdup(a, text + 1);
    int rc = route_normalize_name(name, e);

    if (rc == 0)
        rc = route_normalize_name(target, e);
    if (rc < 0)
        return rc;
    if (target[0] == '*' || strcmp(name, target) == 0)
        return err_set(e, ERR_INVALID, "a redirect leads to another name, without a wildcard");
    *ret_route = (struct route){ .name = name, .path = "", .redirect = target };
    return 0;
}

size_t routes_of(struct arena *a, const Skep__HttpsSpec *https, struct route **ret_routes)
{
    size_t count = 0;

    *ret_routes = NULL;
    if (https == NULL)
        return 0;
    struct route *routes =
        arena_array(a, https->n_routes + https->n_redirects + 1, sizeof(*routes));

    for (size_t i = 0; i < https->n_routes; i++) {
        if (route_parse(a, https->routes[i], &routes[count], NULL) == 0)
            count++;
    }
    for (size_t i = 0; i < https->n_redirects; i++) {
        if (route_parse_redirect(a, https->redirects[i], &routes[count], NULL) == 0)
            count++;
    }
    *ret_routes = routes;
    return count;
}

uint16_t route_port_of_task(const struct route *route, const struct route *own, size_t own_count)
{
    uint16_t former = 0;

    if (route->redirect != NULL)
        return 0;
    for (size_t i = 0; i < own_count; i++) {
        if (own[i].port == route->port)
            return route->port;
        if (strcmp(own[i].name, route->name) == 0 && strcmp(own[i].path, route->path) == 0)
            former = own[i].port;
    }
    return former;
}

bool route_is_guarded(const Skep__HttpsSpec *https)
{
    return https != NULL && (https->basic_auth[0] != '\0' || https->n_allow > 0);
}

/* Any port counts, because an application may serve the same pages on several. */
const char *route_bypass_warning(struct arena *a, const Skep__ServiceSpec *spec)
{
    enum { PORTS_NAMED_MAX = 4 };
    size_t count = spec->endpoint != NULL ? spec->endpoint->n_ports : 0;
    const char *ports = "";

    if (count == 0 || !route_is_guarded(spec->https))
        return NULL;
    for (size_t i = 0; i < MIN(count, (size_t)PORTS_NAMED_MAX); i++) {
        const Skep__PortConfig *p = spec->endpoint->ports[i];

        ports =
            arena_printf(a, "%s%s%s%u", ports, i > 0 ? ", " : "",
                         p->published_port != 0 ? arena_printf(a, "%u:", p->published_port) : "",
                         p->target_port);
    }
    return arena_printf(a,
                        "service %s publishes %s%s, where clients need no %s; unless that is "
                        "intended, remove it from the file's ports, or with --publish-rm",
                        spec->annotations->name, ports, count > PORTS_NAMED_MAX ? " and more" : "",
                        spec->https->basic_auth[0] != '\0' ? "password" : "allowed address");
}
