/* Writes the map of the routes together with their rules of access, and closes the routes of a
 * former map that admit more than they may now. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_ACCESS_H
#define SKEP_AGENTD_HTTPS_CORE_ACCESS_H

#include "agentd/https/core/table.h"

#define PROXY_ROUTES_LIST "routes"
#define PROXY_CLOSED_BACKEND "refused"

struct proxy_entry {
    const char *key, *backend;
};

struct proxy_closure {
    const char *text;            /* the map with its routes closed or reopened; it keeps its size */
    struct proxy_entry *entries; /* of that text, sorted by key */
    size_t entry_count;
    char **unguarded; /* the IDs of the services whose stricter rules the map lacks */
    size_t unguarded_count;
};

bool proxy_is_guarded(const struct proxy_service *s);
const char *proxy_backend_of(const struct proxy_route *r);
/* The rules are comments, so they cost a request nothing. */
const char *proxy_routes_map(struct arena *a, const struct proxy_table *t);
/* Judges a map by the table. A map without comments counts as one without passwords and allowed
 * addresses. */
struct proxy_closure proxy_close_routes(struct arena *a, const char *map,
                                        const struct proxy_table *t);

/* These two read the worker's answers to "show map", and to "show map NAME". The first returns the
 * name of the routes' map or "", the second its entries as the text of a map. */
const char *proxy_read_map_name(struct arena *a, const char *answer);
const char *proxy_read_map(struct arena *a, const char *answer);
/* Returns the commands that give the worker's map the closure's backends, and a final NULL. */
const char **proxy_map_commands(struct arena *a, const char *name, const char *loaded,
                                const struct proxy_closure *wanted);

#endif
