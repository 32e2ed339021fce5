/* A map has these lines. Closing a route overwrites the backend in its second line.
 *
 *   #trust DIGEST             of the trusted proxies
 *   #rule SERVICE password
 *   #rule SERVICE user DIGEST
 *   #rule SERVICE allow SUBNET
 *   #route SERVICE BACKEND
 *   NAME/PATH/ BACKEND
 */
#include "agentd/https/core/access.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/https/core/writer.h"
#include "common/hash.h"
#include "common/text_list.h"
#include "common/text_match.h"

struct line {
    const char *key, *owner, *backend; /* as it was written at first */
    size_t at, width;                  /* of the backend in the text */
    bool closed;
};

struct map {
    struct arena *a;
    const char *trust;
    const char **rules;
    size_t rule_count;
    struct line *lines; /* sorted by key */
    size_t line_count;
};

/* ---- writing ---- */

bool proxy_is_guarded(const struct proxy_service *s)
{
    return s->refused || s->needs_password || s->allowed_count > 0;
}

const char *proxy_backend_of(const struct proxy_route *r)
{
    if (r->route.redirect != NULL)
        return "redirect";
    return r->pool != NULL ? r->pool->name : PROXY_CLOSED_BACKEND;
}

static const char *trust_digest(struct arena *a, const struct proxy_table *t)
{
    uint64_t sum = t->proxy_protocol;

    for (size_t i = 0; i < t->trusted_count; i++)
        sum += hash_str(t->trusted[i], 0);
    return arena_printf(a, "%016" PRIx64, sum);
}

static uint64_t user_digest(const Skep__ProxyUser *user)
{
    return hash_str(user->name, hash_str(user->hash, 0));
}

const char *proxy_routes_map(struct arena *a, const struct proxy_table *t)
{
    CLEANUP_BUF struct buf map = TEXT_INIT;

    PUT(&map, "#trust %s\n", trust_digest(a, t));
    for (const struct proxy_service *s = t->services; s < t->services + t->service_count; s++) {
        if (s->needs_password)
            PUT(&map, "#rule %s password\n", s->id);
        for (size_t i = 0; i < s->user_count; i++)
            PUT(&map, "#rule %s user %" PRIx64 "\n", s->id, user_digest(s->users[i]));
        for (size_t i = 0; i < s->allowed_count; i++)
            PUT(&map, "#rule %s allow %s\n", s->id, s->allowed[i]);
    }
    for (const struct proxy_route *r = t->routes; r < t->routes + t->route_count; r++)
        PUT(&map, "#route %s %s\n%s%s/ %s\n", r->service->id, proxy_backend_of(r), r->route.name,
            r->route.path, proxy_backend_of(r));
    return arena_strdup(a, buf_str(&map));
}

/* ---- reading ---- */

static int compare_lines(const void *left, const void *right)
{
    return strcmp(((const struct line *)left)->key, ((const struct line *)right)->key);
}

static struct map read_map(struct arena *a, const char *text)
{
    struct map m = { .a = a, .trust = "" };
    char *copy = arena_strdup(a, text), *comment = NULL;
    size_t room = 1;

    for (const char *c = strchr(text, '\n'); c != NULL; c = strchr(c + 1, '\n'))
        room++;
    m.rules = arena_array(a, room, sizeof(*m.rules));
    m.lines = arena_array(a, room, sizeof(*m.lines));
    for (char *rest = copy; rest != NULL;) {
        char *value = strsep(&rest, "\n");
        const char *first = strsep(&value, " ");

        if (value == NULL)
            continue;
        if (strcmp(first, "#trust") == 0)
            m.trust = value;
        if (strcmp(first, "#rule") == 0)
            m.rules[m.rule_count++] = value;
        if (strcmp(first, "#route") == 0)
            comment = value;
        if (first[0] == '#')
            continue;
        struct line *l = &m.lines[m.line_count++];

        *l = (struct line){ .key = first, .at = (size_t)(value - copy), .width = strlen(value) };
        l->owner = comment != NULL ? strsep(&comment, " ")
                                   : arena_printf(a, "%.*s", (int)strcspn(value, "- "), value);
        l->backend = comment != NULL ? TAKE_PTR(comment) : strsep(&value, " ");
    }
    qsort(m.lines, m.line_count, sizeof(*m.lines), compare_lines);
    return m;
}

static struct line *find_line(const struct map *m, const char *key)
{
    return bsearch(&(struct line){ .key = key }, m->lines, m->line_count, sizeof(*m->lines),
                   compare_lines);
}

/* ---- judging ---- */

static bool has_user(const struct proxy_service *s, const char *digest)
{
    uint64_t wanted = strtoull(digest, NULL, 16);

    for (size_t i = 0; i < s->user_count; i++) {
        if (user_digest(s->users[i]) == wanted)
            return true;
    }
    return false;
}

static bool allows(const struct proxy_service *s, const char *subnet)
{
    struct ip_net inner, outer;

    if (ip_net_parse_host(subnet, &inner, NULL) < 0)
        return false;
    for (size_t i = 0; i < s->allowed_count; i++) {
        if (ip_net_parse_host(s->allowed[i], &outer, NULL) == 0 && ip_net_within(&inner, &outer))
            return true;
    }
    return false;
}

/* Tells whether the map's rules for a service admit a client that its present rules refuse. */
static bool admits_more(const struct map *m, const struct proxy_table *t,
                        const struct proxy_service *s)
{
    bool has_password = false, has_subnets = false;

    if (s->refused || !proxy_is_guarded(s))
        return s->refused;
    for (size_t i = 0; i < m->rule_count; i++) {
        const char *rule = text_after(m->rules[i], s->id);

        if (rule == NULL)
            continue;
        const char *user = text_after(rule, " user "), *subnet = text_after(rule, " allow ");

        if (user != NULL && s->needs_password && !has_user(s, user))
            return true;
        if (subnet != NULL && s->allowed_count > 0 && !allows(s, subnet))
            return true;
        has_password = has_password || strcmp(rule, " password") == 0;
        has_subnets = has_subnets || subnet != NULL;
    }
    if (s->needs_password && !has_password)
        return true;
    return s->allowed_count > 0 && (!has_subnets || strcmp(m->trust, trust_digest(m->a, t)) != 0);
}

/* Finds the line with the longest path that takes the requests for a name and a path. */
static struct line *find_taker(const struct map *m, const char *name, const char *path)
{
    char *key = arena_printf(m->a, "%s%s/", name, path);

    for (char *slash; (slash = strrchr(key, '/')) != NULL; *slash = '\0') {
        slash[1] = '\0';
        struct line *l = find_line(m, key);

        if (l != NULL)
            return l;
    }
    return NULL;
}

/* Closes the whole route that takes a new guarded one's requests: an entry for the guarded path
 * alone would miss its other spellings. */
static void close_taker(const struct map *m, const struct route *guarded)
{
    struct line *l = find_taker(m, guarded->name, guarded->path);
    const char *parent = strchr(guarded->name, '.');

    if (l == NULL && parent != NULL)
        l = find_taker(m, arena_printf(m->a, "*%s", parent), guarded->path);
    if (l != NULL)
        l->closed = true;
}

static bool was_open(const struct map *m, const struct line *l)
{
    for (size_t i = 0; i < m->rule_count; i++) {
        if (text_after(m->rules[i], l->owner) != NULL)
            return false;
    }
    return strcmp(l->backend, PROXY_CLOSED_BACKEND) != 0;
}

/* The worker refuses the other spellings of a path only if it knows the path as guarded. */
static void close_routes_above(const struct map *m, const struct route *guarded)
{
    for (const char *slash = strchr(guarded->path, '/'); slash != NULL;
         slash = strchr(slash + 1, '/')) {
        const char *above = arena_printf(m->a, "%.*s", (int)(slash - guarded->path), guarded->path);
        struct line *l = find_taker(m, guarded->name, above);

        if (l != NULL)
            l->closed = true;
    }
}

/* The service above a guarded path may strip other prefixes too, and serve it below each. */
static void close_aliases(const struct map *m, const struct proxy_table *t, size_t index)
{
    const char *name = t->routes[index].route.name;
    size_t first = index, end = index;

    while (first > 0 && strcmp(t->routes[first - 1].route.name, name) == 0)
        first--;
    while (end < t->route_count && strcmp(t->routes[end].route.name, name) == 0)
        end++;
    const char **path = proxy_stripped_aliases(m->a, &t->routes[first], end - first, index - first);

    for (; *path != NULL; path++)
        close_taker(m, &(struct route){ .name = name, .path = *path });
}

static void add_unguarded(struct proxy_closure *c, const char *id)
{
    if (!text_list_has(c->unguarded, c->unguarded_count, id))
        c->unguarded[c->unguarded_count++] = (char *)id;
}

/* Closes the lines of removed routes and of stricter rules, and lists their services. */
static void judge_lines(const struct map *m, const struct proxy_table *t, struct proxy_closure *c)
{
    bool *stricter = arena_array(m->a, t->service_count + 1, sizeof(*stricter));
    struct line **own = arena_array(m->a, t->route_count + 1, sizeof(struct line *));

    for (size_t i = 0; i < t->service_count; i++)
        stricter[i] = admits_more(m, t, &t->services[i]);
    for (size_t i = 0; i < m->line_count; i++)
        m->lines[i].closed = true;
    for (size_t i = 0; i < t->route_count; i++) {
        const struct proxy_route *r = &t->routes[i];
        struct line *l = find_line(m, arena_printf(m->a, "%s%s/", r->route.name, r->route.path));

        own[i] = l;
        if (l != NULL && r->route.redirect != NULL)
            l->closed = strcmp(l->backend, proxy_backend_of(r)) != 0;
        else if (l != NULL)
            l->closed = strcmp(l->owner, r->service->id) != 0 || stricter[r->service - t->services];
    }
    for (size_t i = 0; i < m->line_count; i++) {
        if (m->lines[i].closed)
            add_unguarded(c, m->lines[i].owner);
    }
    for (size_t i = 0; i < t->route_count; i++) {
        const struct proxy_route *r = &t->routes[i];

        if (r->route.redirect != NULL || !proxy_is_guarded(r->service))
            continue;
        bool was_unguarded = own[i] == NULL || (own[i]->closed && was_open(m, own[i]));

        if (own[i] == NULL)
            close_taker(m, &r->route);
        if (was_unguarded) {
            close_routes_above(m, &r->route);
            close_aliases(m, t, i);
        }
        if (own[i] == NULL || strcmp(own[i]->owner, r->service->id) != 0)
            add_unguarded(c, r->service->id);
    }
}

struct proxy_closure proxy_close_routes(struct arena *a, const char *map,
                                        const struct proxy_table *t)
{
    const struct map m = read_map(a, map);
    char *text = arena_strdup(a, map);
    struct proxy_closure c = { .text = text, .entry_count = m.line_count };

    c.entries = arena_array(a, m.line_count + 1, sizeof(*c.entries));
    c.unguarded = arena_array(a, m.line_count + t->service_count + 1, sizeof(*c.unguarded));
    judge_lines(&m, t, &c);
    for (size_t i = 0; i < m.line_count; i++) {
        const struct line *l = &m.lines[i];
        const char *backend = l->closed ? PROXY_CLOSED_BACKEND : l->backend;

        c.entries[i] = (struct proxy_entry){ l->key, backend };
        memset(text + l->at, ' ', l->width);
        memcpy(text + l->at, backend, strnlen(backend, l->width));
    }
    return c;
}

/* ---- the worker ---- */

const char *proxy_read_map_name(struct arena *a, const char *answer)
{
    const char *at = strstr(answer, " (" PROXY_ROUTES_LIST "-");

    return at != NULL ? arena_printf(a, "%.*s", (int)strcspn(at + 2, ")/\n"), at + 2) : "";
}

const char *proxy_read_map(struct arena *a, const char *answer)
{
    CLEANUP_BUF struct buf map = TEXT_INIT;

    for (char *rest = arena_strdup(a, answer); rest != NULL;) {
        char *entry = strsep(&rest, "\n");
        const char *address = strsep(&entry, " ");

        if (entry != NULL && text_after(address, "0x") != NULL)
            PUT(&map, "%s\n", entry);
    }
    return arena_strdup(a, buf_str(&map));
}

const char **proxy_map_commands(struct arena *a, const char *name, const char *loaded,
                                const struct proxy_closure *wanted)
{
    const struct map m = read_map(a, loaded);
    const char **commands = arena_array(a, wanted->entry_count + 1, sizeof(*commands));
    size_t count = 0;

    for (size_t i = 0; i < wanted->entry_count; i++) {
        const struct proxy_entry *entry = &wanted->entries[i];
        const struct line *l = find_line(&m, entry->key);

        if (l == NULL || strcmp(l->backend, entry->backend) != 0)
            commands[count++] =
                arena_printf(a, "set map %s %s %s", name, entry->key, entry->backend);
    }
    return commands;
}
