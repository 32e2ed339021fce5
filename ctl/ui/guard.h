/* Decides which requests `ctl ui` answers. Pure.
 *
 * The static files hold no data of the cluster and need no token. Everything else needs the header
 * "Authorization: Bearer TOKEN", which the page's script adds (page/token.js). There is no cookie,
 * because browsers send a cookie to every port of its host. */
#ifndef SKEP_CTL_UI_GUARD_H
#define SKEP_CTL_UI_GUARD_H

#include "ctl/ui/ui.h"

enum { UI_TOKEN_CHARS = 48 };

struct ui_guard {
    char token[UI_TOKEN_CHARS + 1];
    bool tls;
    bool write;
    struct strings names; /* host names that are accepted besides localhost */
};

/* The headers that the guards read; "" when absent. */
struct ui_headers {
    const char *host, *origin, *fetch_site, *authorization;
};

/* Tells whether host, a name or an address without brackets and port, means this machine only. */
bool ui_is_loopback(const char *host);
/* Checks what every request must meet: a known host name, and no other origin. Returns
 * -ERR_PERMISSION. */
int ui_guard_origin(const struct ui_guard *g, const struct ui_headers *h, struct err *e) MUST_CHECK;
/* Checks a request for data. Returns -ERR_UNAUTHENTICATED or -ERR_PERMISSION. */
int ui_guard_token(const struct ui_guard *g, const struct ui_headers *h, struct err *e) MUST_CHECK;
/* Finds r's route and fills r->names. Returns NULL with the refusal in a. */
const struct ui_route *ui_guard_route(const struct ui_guard *g, const struct ui_route *routes,
                                      struct api_request *r, struct api_answer *a);

#endif
