/* Asks the managers for the store's current versions, with one query for all waiting requests. A
 * progress loop polls fifteen times a second, and every query costs the leader a round trip to the
 * other managers.
 *
 * A request uses the result of a query that was sent after it arrived, so it never sees an older
 * state than any client saw before. While at least CONFIRM_CROWD connections poll, the query waits
 * up to CONFIRM_GATHER_MS for more of them; with fewer it is sent at once. Thread safe. */
#ifndef SKEP_CTL_API_CACHE_CONFIRM_H
#define SKEP_CTL_API_CACHE_CONFIRM_H

#include <stdbool.h>

#include "ctl/client/objects.h"

enum {
    CONFIRM_GATHER_MS = 20,
    CONFIRM_CROWD = 4,
    CONFIRM_LATELY_MS = 250, /* a connection counts as polling this long after a request */
    CONFIRM_REQUESTERS = 64, /* connections that are remembered */
    CONFIRM_KINDS_MAX = 16,
    /* Time until a manager that does not support the query is asked again. */
    CONFIRM_OLD_MS = 60000,
};

/* A copy of Skep__Changes that needs no arena. */
struct changes {
    uint64_t version, view;
    size_t kind_count;
    uint64_t kinds[CONFIRM_KINDS_MAX];
};

struct confirm;

struct confirm *confirm_new(void);
void confirm_free(struct confirm *f);
/* Gets the store's versions from a query sent after this call began. requester identifies the
 * request's connection. Returns -ERR_UNSUPPORTED when the managers are too old. */
int confirm_changes(struct confirm *f, struct context *c, const void *requester,
                    struct changes *ret, struct err *e) MUST_CHECK;
/* Returns the number of requests that wait for the next query. */
size_t confirm_waiting(struct confirm *f);
/* Forgets a connection, so that queries no longer wait for it. */
void confirm_forget(struct confirm *f, const void *requester);

#endif
