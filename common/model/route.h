/* Reads the routes and redirects of an HttpsSpec. Everything that these functions accept consists
 * of characters that have no meaning in a proxy's configuration, a header or a terminal. Pure. */
#ifndef SKEP_COMMON_MODEL_ROUTE_H
#define SKEP_COMMON_MODEL_ROUTE_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/specs.pb-c.h"

enum { ROUTE_NAME_CHARS_MAX = 253, ROUTE_PATH_CHARS_MAX = 200 };

struct route {
    const char *name;     /* in lower case; it may begin with "*." */
    const char *path;     /* "" or a prefix such as "/api", without a final slash */
    uint16_t port;        /* of the tasks; 0 for a redirect */
    const char *redirect; /* the other name, or NULL */
};

/* Checks a DNS name, which may begin with "*.", and writes it in lower case. */
int route_normalize_name(char *name, struct err *e) MUST_CHECK;
/* Reads NAME[/PATH]:PORT or NAME:PORT[/PATH]. */
int route_parse(struct arena *a, const char *text, struct route *ret_route,
                struct err *e) MUST_CHECK;
/* Reads NAME=OTHER_NAME. */
int route_parse_redirect(struct arena *a, const char *text, struct route *ret_route,
                         struct err *e) MUST_CHECK;
/* Lists the routes and then the redirects, without invalid ones. `https` may be NULL. */
size_t routes_of(struct arena *a, const Skep__HttpsSpec *https, struct route **ret_routes);
/* Tells whether the routes, which may be NULL, have a password or allowed addresses. */
bool route_is_guarded(const Skep__HttpsSpec *https);
/* Returns a warning if the service publishes a port beside such routes, or else NULL. */
const char *route_bypass_warning(struct arena *a, const Skep__ServiceSpec *spec);
/* Returns the port at which a task serves a route of its service, or 0 if it does not. `own` are
 * the routes of the task's revision, whose ports differ while an update changes them. */
uint16_t route_port_of_task(const struct route *route, const struct route *own, size_t own_count);

#endif
