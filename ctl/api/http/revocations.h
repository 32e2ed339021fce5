/* Tracks which users' certificates were revoked (`ctl user rm`). A thread watches the managers, so
 * a new connection is checked without a call to them, and an open connection is cut. */
#ifndef SKEP_CTL_API_HTTP_REVOCATIONS_H
#define SKEP_CTL_API_HTTP_REVOCATIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/tls/tls.h"
#include "ctl/client/client.h"
#include "ctl/client/context.h"

enum {
    USERS_WAIT_MS = 30000, /* longest wait for a change in one call */
    USERS_RETRY_MS_MAX = 2000,
    USERS_RETRY_MS = 500, /* retry delay without a manager; the last list stays in force */
};

struct users;

/* Receives the cluster object after each change, with the thread's own c. After an error it is
 * called again soon. */
typedef int users_changed_fn(void *ctx, struct context *c, const Skep__Cluster *cluster,
                             struct err *e);

/* Reads the revocations with c's client, then follows them in a thread with its own client until
 * the process ends. That thread calls changed(). Returns NULL with e set on failure. */
struct users *users_new(struct context *c, const struct client_options *o,
                        users_changed_fn *changed, void *ctx, struct err *e);
/* Tells whether the certificate is not revoked. Thread safe. */
bool users_allowed(struct users *u, const struct tls_user *user);
/* Returns the time of issue up to which deployers' certificates of this user's name are refused. */
int64_t users_deployers_refused_until(const Skep__User *user);

#endif
