#include "agentd/exchange/core/engine_calls.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/mem.h"
#include "common/model/ps_args.h"

const char *const engine_calls_names[] = { "none", "read", "exec", "containers", "all", NULL };

/* The segments of a path, without API version and query: "containers", ID, "exec". Names may have
 * slashes ("images", "library", "nginx", "get"), so the third place holds the last segment. */
struct parts {
    const char *at[3];
    size_t size[3];
    size_t count; /* may be more than three */
    bool ancient; /* the API version is below 1.24 */
};

static bool part_is(const struct parts *p, size_t i, const char *text)
{
    return i < p->count && i < 3 && strlen(text) == p->size[i] &&
           memcmp(p->at[i], text, p->size[i]) == 0;
}

static bool part_is_any(const struct parts *p, size_t i, const char *const *texts)
{
    while (*texts != NULL && !part_is(p, i, *texts))
        texts++;
    return *texts != NULL;
}

/* Returns how many bytes the slash at text takes; 0: there is none. Clients escape the slashes in
 * names, and the engine routes by the decoded path. */
static size_t slash_size(const char *text)
{
    return text[0] == '/' ? 1 : strncasecmp(text, "%2F", 3) == 0 ? 3 : 0;
}

static void split(const char *path, struct parts *ret)
{
    *ret = (struct parts){ .count = 0 };
    while (slash_size(path) > 0) {
        size_t size = 0, place = ret->count < 2 ? ret->count : 2;

        path += slash_size(path);
        while (path[size] != '\0' && path[size] != '?' && slash_size(path + size) == 0)
            size++;
        ret->at[place] = path;
        ret->size[place] = size;
        ret->count++;
        if (ret->count == 1 && size > 1 && path[0] == 'v' &&
            strspn(path + 1, "0123456789.") == size - 1) {
            ret->count = 0; /* drops the API version */
            ret->ancient |= strncmp(path, "v1.", 3) != 0 || strtol(path + 3, NULL, 10) < 24;
        }
        path += size;
    }
}

/* Returns whether the call is POST /FIRST, or POST /FIRST/SECOND. */
static bool posts(const char *method, const char *path, const char *first, const char *second)
{
    struct parts p;

    split(path, &p);
    return strcmp(method, "POST") == 0 && part_is(&p, 0, first) &&
           (second == NULL ? p.count == 1 : p.count == 2 && part_is(&p, 1, second));
}

bool engine_calls_creates(const char *method, const char *path)
{
    return posts(method, path, "containers", "create");
}

bool engine_calls_buildkit(const char *method, const char *path)
{
    return posts(method, path, "grpc", NULL);
}

const char *engine_calls_execs(const char *method, const char *path, size_t *ret_size)
{
    struct parts p;

    split(path, &p);
    if (strcmp(method, "POST") != 0 || !part_is(&p, 0, "containers") || !part_is(&p, 2, "exec"))
        return NULL;
    *ret_size = p.size[1];
    return p.at[1];
}

static bool is_top(const struct parts *p)
{
    return part_is(p, 0, "containers") && part_is(p, 2, "top");
}

char *engine_calls_path(enum engine_calls allowed, const char *path)
{
    struct parts p;

    split(path, &p);
    char *restricted = allowed < ENGINE_CALLS_EXEC && is_top(&p) ? ps_args_restrict(path) : NULL;

    return restricted != NULL ? restricted : xstrdup(path);
}

bool engine_calls_stats(const char *method, const char *path)
{
    struct parts p;

    split(path, &p);
    return strcmp(method, "GET") == 0 && p.count == 3 && part_is(&p, 0, "containers") &&
           part_is(&p, 2, "stats");
}

const char *engine_calls_connected(const char *method, const char *path, size_t *ret_size,
                                   bool *ret_leave)
{
    struct parts p;

    split(path, &p);
    *ret_leave = part_is(&p, 2, "disconnect");
    if (strcmp(method, "POST") != 0 || p.count != 3 || !part_is(&p, 0, "networks") ||
        (!*ret_leave && !part_is(&p, 2, "connect")))
        return NULL;
    *ret_size = p.size[1];
    return p.at[1];
}

static const char *removed_of(const char *kind, const char *method, const char *path,
                              size_t *ret_size)
{
    struct parts p;

    split(path, &p);
    if (strcmp(method, "DELETE") != 0 || p.count != 2 || !part_is(&p, 0, kind))
        return NULL;
    *ret_size = p.size[1];
    return p.at[1];
}

const char *engine_calls_removed(const char *method, const char *path, size_t *ret_size)
{
    return removed_of("containers", method, path, ret_size);
}

const char *engine_calls_removed_volume(const char *method, const char *path, size_t *ret_size)
{
    return removed_of("volumes", method, path, ret_size);
}

const char *engine_calls_started(const char *method, const char *path, size_t *ret_size)
{
    struct parts p;

    split(path, &p);
    if (strcmp(method, "POST") != 0 || p.count != 3 || !part_is(&p, 0, "containers") ||
        (!part_is(&p, 2, "start") && !part_is(&p, 2, "restart")))
        return NULL;
    *ret_size = p.size[1];
    return p.at[1];
}

bool engine_calls_only_watches(const char *method, const char *path)
{
    struct parts p;

    split(path, &p);
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 ||
           (p.count == 3 && part_is(&p, 0, "containers") && part_is(&p, 2, "wait"));
}

bool engine_calls_creates_image(const char *method, const char *path)
{
    return posts(method, path, "images", "create");
}

bool engine_calls_stores(const char *method, const char *path)
{
    struct parts p;

    split(path, &p);
    return (strcmp(method, "POST") == 0 && part_is(&p, 0, "images") && part_is(&p, 2, "tag")) ||
           posts(method, path, "build", NULL) || posts(method, path, "commit", NULL) ||
           posts(method, path, "images", "load") || posts(method, path, "images", "create") ||
           posts(method, path, "volumes", "create");
}

/* Follows the engine, which pulls when the first parameter called fromImage has a value. */
bool engine_calls_pulls(const char *method, const char *path)
{
    static const char name[] = "fromImage=";

    if (!engine_calls_creates_image(method, path))
        return false;
    for (const char *at = strchr(path, '?'); at != NULL; at = strchr(at + 1, '&')) {
        if (strncmp(at + 1, name, strlen(name)) == 0)
            return strcspn(at + 1, "&;") > strlen(name);
        if (memchr(at, '%', strcspn(at, "=")) != NULL)
            return false; /* may spell the same name */
    }
    return false;
}

enum engine_calls engine_calls_needed(const char *method, const char *path)
{
    /* Reading or exporting a container's files gives as much access as an exec. */
    static const char *const exec[] = { "exec",   "attach", "ws",      "archive",
                                        "export", "resize", "forward", NULL };
    static const char *const change[] = { "start", "stop",    "restart", "kill",
                                          "pause", "unpause", "rename",  NULL };
    bool get = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
    struct parts p;

    split(path, &p);
    if (p.ancient && !get) /* there, the body of a start may replace the container's HostConfig */
        return ENGINE_CALLS_ALL;
    if (get && is_top(&p)) {
        CLEANUP_FREE char *restricted = ps_args_restrict(path);

        return restricted != NULL ? ENGINE_CALLS_READ : ENGINE_CALLS_EXEC;
    }
    if (part_is(&p, 0, "exec") || (part_is(&p, 0, "skep") && part_is(&p, 1, "checks")))
        return get ? ENGINE_CALLS_READ : ENGINE_CALLS_EXEC;
    if (part_is(&p, 0, "containers") && strcmp(method, "DELETE") != 0) {
        if (part_is_any(&p, 2, exec))
            return ENGINE_CALLS_EXEC;
        if (!get && part_is_any(&p, 2, change))
            return ENGINE_CALLS_CONTAINERS;
        if (part_is(&p, 2, "wait"))
            return ENGINE_CALLS_READ;
    }
    if (engine_calls_pulls(method, path))
        return ENGINE_CALLS_CONTAINERS; /* any service can pull images too */
    if (part_is(&p, 0, "swarm"))        /* a Docker swarm on this host: its tokens and keys */
        return ENGINE_CALLS_ALL;
    if (part_is(&p, 0, "images") && part_is(&p, p.count > 2 ? 2 : 1, "get"))
        return ENGINE_CALLS_ALL; /* exports whole images */
    return get ? ENGINE_CALLS_READ : ENGINE_CALLS_ALL;
}

/* Returns whether the escape at text ("%41") is broken, or stands for a character that the engine's
 * routes are spelled with. No client escapes those. */
static bool hides_route(const char *text)
{
    if (strspn(text + 1, "0123456789ABCDEFabcdef") < 2)
        return true;
    long c = strtol((char[]){ text[1], text[2], '\0' }, NULL, 16);

    return c == '.' || (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* Returns whether method and path are safe for an HTTP request line, and the path cannot reach
 * another endpoint than it appears to (by "/..", "//" or escapes). */
static bool is_plain(const char *method, const char *path)
{
    if (method[0] == '\0' || strspn(method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != strlen(method) ||
        path[0] != '/')
        return false;
    for (const char *c = path; *c != '\0'; c++) {
        if (*c <= ' ' || *c == 0x7f)
            return false;
    }
    for (const char *c = path; *c != '\0' && *c != '?'; c++) {
        const char *next = c + slash_size(c);

        if (next > c && (slash_size(next) > 0 || strncmp(next, "..", 2) == 0))
            return false;
        if (*c == '%' && hides_route(c))
            return false;
    }
    return true;
}

int engine_calls_check(enum engine_calls allowed, const char *method, const char *path,
                       struct err *e)
{
    if (!is_plain(method, path))
        return err_set(e, ERR_INVALID, "not a request for an engine: %.20s %.80s", method, path);
    enum engine_calls needed = engine_calls_needed(method, path);

    if (needed <= allowed)
        return 0;
    return err_set(e, ERR_PERMISSION,
                   "%.10s %.60s is not allowed on this host: its agentd.conf would need "
                   "\"engine-calls %s\", and has \"%s\"",
                   method, path, engine_calls_names[needed], engine_calls_names[allowed]);
}
