/* Writes the rules for sticky sessions, stripped prefixes, hidden passwords and response headers.
 * They stand in backends, so that they cost the requests of other services nothing. */
#include <inttypes.h>
#include <string.h>

#include "agentd/https/core/writer.h"
#include "common/hash.h"

/* ---- sticky sessions ---- */

/* HAProxy derives the value from the key and the server's address and port, so all hosts agree on
 * it. Clients do not know the key. Each port has other values, and so needs its own cookie. */
static void write_cookie(struct proxy_writer *w, const struct proxy_service *s,
                         const struct proxy_pool *pool)
{
    PUT(&w->text,
        "  cookie skep-%08" PRIx32 " insert indirect nocache secure httponly dynamic\n"
        "  dynamic-cookie-key %s\n",
        (uint32_t)hash_str(s->id, pool->port), s->id);
}

/* ---- prefixes ---- */

static bool is_stripped(const struct proxy_route *r)
{
    return r->pool != NULL && r->service->strips_prefix && r->route.path[0] != '\0';
}

void proxy_list_prefixes(struct proxy_writer *w)
{
    CLEANUP_BUF struct buf map = TEXT_INIT;

    for (size_t i = 0; i < w->table->route_count; i++) {
        const struct proxy_route *r = &w->table->routes[i];

        if (is_stripped(r))
            PUT(&map, "%s%s/ %s\n", r->route.name, r->route.path, r->route.path);
    }
    if (map.size > 0)
        w->prefixes = proxy_add_list(w, "prefixes", buf_str(&map));
}

/* A pool can serve several paths, and bytes() takes only a constant, so each length has a rule.
 * The result begins with one slash: an application that redirects to //x would lead to the host x.
 */
static void write_stripping(struct proxy_writer *w, const struct proxy_pool *pool)
{
    bool written[ROUTE_PATH_CHARS_MAX + 1] = { false };
    bool first = true;

    for (size_t i = 0; i < w->table->route_count; i++) {
        const struct proxy_route *r = &w->table->routes[i];

        if (r->pool != pool || !is_stripped(r))
            continue;
        size_t length = strlen(r->route.path);

        if (first)
            PUT(&w->text,
                "  http-request set-var(req.whole) path\n"
                "  http-request set-var(req.prefix)"
                " var(txn.name),concat(,req.whole,/),map_beg(%s)\n"
                "  http-request set-header x-forwarded-prefix %%[var(req.prefix)]"
                " if { var(req.prefix) -m found }\n",
                w->prefixes);
        if (!written[length])
            PUT(&w->text,
                "  http-request set-path '/%%[var(req.whole),bytes(%zu),ltrim(\"/\\\\\")]'"
                " if { var(req.prefix) -m len %zu }\n",
                length, length);
        first = false;
        written[length] = true;
    }
}

/* Returns the route that takes a path among those of one name, or NULL. They are sorted. */
static const struct proxy_route *route_of(const struct proxy_route *routes, size_t count,
                                          const char *path)
{
    while (count-- > 0) {
        size_t length = strlen(routes[count].route.path);

        if (strncmp(path, routes[count].route.path, length) == 0 &&
            (path[length] == '/' || path[length] == '\0'))
            return &routes[count];
    }
    return NULL;
}

const char **proxy_stripped_aliases(struct arena *a, const struct proxy_route *routes, size_t count,
                                    size_t index)
{
    static const char *none[] = { NULL };
    const char *path = routes[index].route.path;
    const struct proxy_route *above = route_of(routes, index, path);
    size_t found = 0;

    if (above == NULL || above->service == routes[index].service || !above->service->strips_prefix)
        return none;
    const char **aliases = arena_array(a, count + 1, sizeof(*aliases));

    for (const struct proxy_route *r = routes; r < routes + count; r++) {
        if (r == above || r->service != above->service || r->route.port != above->route.port)
            continue;
        const char *alias =
            arena_printf(a, "%s%s", r->route.path, path + strlen(above->route.path));

        if (route_of(routes, count, alias) == r)
            aliases[found++] = alias;
    }
    return aliases;
}

/* ---- headers ---- */

/* Within single quotes, only the quote means something to the file's parser, and only the percent
 * sign to that of formats. */
static void write_quoted(struct proxy_writer *w, const char *text)
{
    PUT(&w->text, " '");
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '\'')
            PUT(&w->text, "'\\''");
        else if (*c == '%')
            PUT(&w->text, "%%%%");
        else
            PUT(&w->text, "%c", *c);
    }
    PUT(&w->text, "'");
}

/* Unlike http-response, these rules also apply to the proxy's own answers. */
static void write_headers(struct proxy_writer *w, const struct proxy_service *s,
                          const char *condition)
{
    for (size_t i = 0; i < s->header_count; i++) {
        bool removes = s->headers[i].value[0] == '\0';

        PUT(&w->text, "  http-after-response %s-header %s", removes ? "del" : "set",
            s->headers[i].name);
        if (!removes)
            write_quoted(w, s->headers[i].value);
        PUT(&w->text, "%s\n", condition);
    }
}

void proxy_write_redirect_headers(struct proxy_writer *w)
{
    const struct proxy_table *t = w->table;

    for (const struct proxy_service *s = t->services; s < t->services + t->service_count; s++) {
        bool redirects = false;

        for (size_t i = 0; s->header_count > 0 && i < t->route_count; i++) {
            if (t->routes[i].service != s || t->routes[i].route.redirect == NULL)
                continue;
            PUT(&w->text, "  acl of-%s var(txn.name) -m str %s\n", s->id, t->routes[i].route.name);
            redirects = true;
        }
        if (redirects)
            write_headers(w, s, arena_printf(w->a, " if of-%s", s->id));
    }
}

void proxy_write_options(struct proxy_writer *w, const struct proxy_service *s,
                         const struct proxy_pool *pool)
{
    if (s->sticky)
        write_cookie(w, s, pool);
    if (s->strips_prefix)
        write_stripping(w, pool);
    /* Without a password of the route, the header belongs to the application. */
    if (s->hides_password && s->needs_password)
        PUT(&w->text, "  http-request del-header authorization\n");
    write_headers(w, s, "");
}
