/* Sends requests to an ACME server (RFC 8555), for the steps that uacme cannot take. The calls
 * block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_ACME_CLIENT_H
#define SKEP_MANAGERD_HTTPS_ACME_CLIENT_H

#include <jansson.h>

#include "common/arena.h"
#include "common/err.h"

struct acme_client {
    struct arena *arena;
    const char *directory;
    const char *key_pem;     /* of the account; only posts need it */
    const char *account_url; /* NULL: posts carry the public key instead */
    uint64_t deadline_ms;
    const int *cancel_fd; /* of the job; may be NULL */

    /* These describe the last answer. */
    long status; /* 0: there was none, or it was too long */
    const char *body;
    json_t *json; /* NULL unless the body is JSON */
    int64_t retry_after_s;

    json_t *urls; /* the directory's content */
    const char *nonce;
};

void acme_client_deinit(struct acme_client *c);
/* Fetches the directory. */
int acme_client_open(struct acme_client *c, struct err *e) MUST_CHECK;
/* Returns a string of an object, which may be NULL, as a copy in the arena; "" if there is none. */
const char *acme_client_text(const struct acme_client *c, const json_t *object, const char *key);

/* These two fail unless the status is 2xx. */
int acme_client_get(struct acme_client *c, const char *url, struct err *e) MUST_CHECK;
/* An empty payload reads the object at the URL. */
int acme_client_post(struct acme_client *c, const char *url, const char *payload,
                     struct err *e) MUST_CHECK;
/* Tells whether the last answer was an ACME error of this type, such as "badNonce". */
bool acme_client_was_told(const struct acme_client *c, const char *type);

/* Reads the object at the URL until its status is another than `passing`. */
int acme_client_await(struct acme_client *c, const char *url, const char *passing,
                      struct err *e) MUST_CHECK;

#endif
