/* Reads the options of an HttpsSpec that change how requests and responses pass the proxy. Pure. */
#ifndef SKEP_COMMON_MODEL_ROUTE_OPTIONS_H
#define SKEP_COMMON_MODEL_ROUTE_OPTIONS_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/https.pb-c.h"

/* The proxy keeps room for a service's headers free in each of its buffers. */
enum { ROUTE_HEADERS_MAX = 64, ROUTE_HEADERS_BYTES_MAX = 7000 };

struct route_header {
    const char *name;  /* lower-case letters, digits and any of - _ . */
    const char *value; /* any printable ASCII, so it needs quoting; "" removes the header */
};

/* Reads NAME: VALUE. */
int route_header_parse(struct arena *a, const char *text, struct route_header *ret_header,
                       struct err *e) MUST_CHECK;
/* Reads all n_headers of a spec, and checks that they fit together. */
int route_headers_read(struct arena *a, const Skep__HttpsSpec *https,
                       struct route_header **ret_headers, struct err *e) MUST_CHECK;
/* Returns the name of an option that is set and that programs below feature level 6 would ignore,
 * or NULL. `https` may be NULL. */
const char *route_option_of_level_6(const Skep__HttpsSpec *https);

#endif
