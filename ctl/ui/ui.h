/* Declares the routes and handlers of `ctl ui`. A handler is an api_handler (ctl/api/http/api.h),
 * and runs in the thread of its connection after the guards have passed the request:
 *
 *   r->c          a context with an arena and a connection to a manager
 *   r->names      the path segments that the route's "*" matched
 *   api_param()   reads the query; api_body() parses the JSON body
 *
 * It answers with api_answer_json(), or returns -ERR_* with e set, which becomes {"message"}. For a
 * stream it sets a->status, a->type and a->stream; r->c then lives until the stream is freed, and
 * read() should return 0 every few seconds so that the server notices a closed page.
 *
 * Handlers return chosen fields only, never a whole object: no secret's data, join token, unlock
 * key, registry login or unredacted environment may reach the page. */
#ifndef SKEP_CTL_UI_UI_H
#define SKEP_CTL_UI_UI_H

#include "ctl/api/http/api.h"

struct ui_route {
    const char *method; /* GET, or POST with a JSON body */
    const char *path;   /* "/api/services/<star>/why": a star matches one segment */
    bool writes;        /* needs --write; such a route must be POST */
    api_handler *handler;
};

/* routes.c: the table, which ends with a NULL method. */
extern const struct ui_route ui_routes[];

/* Each file of handlers declares them in a header of its own, which routes.c includes. */

#endif
