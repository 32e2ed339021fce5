/* Knows the role of a client's credential, and remembers where its calls met that role's limits.
 * The managers answer as if hidden objects did not exist, so only the client can say why. */
#ifndef SKEP_CTL_CLIENT_ROLE_H
#define SKEP_CTL_CLIENT_ROLE_H

#include "common/tls/tls.h"
#include "ctl/client/objects.h"

enum { ROLE_REF_BYTES_MAX = 256 };

struct role {
    struct tls_user user; /* all zero for a node or a local socket */
    bool recorded;        /* the audit log has a refusal of this client */
    bool missed;          /* something was not found, and no change has followed */
    Skep__Kind kind;      /* with `ref`, the last object that was not found */
    char ref[ROLE_REF_BYTES_MAX];
    char stack[ROLE_REF_BYTES_MAX]; /* the last one that had no objects */
    Skep__Grants *missing;          /* all that its refused changes need; the client frees it */
};

struct role *client_role(struct client *c);
/* Returns "viewer" or "deployer", or NULL for a client that sees everything. c may be NULL. */
const char *role_limited(struct client *c);
bool role_is_deployer(struct client *c);
/* Tells whether the client is a deployer who is not granted the stack. It asks the managers. */
bool role_lacks_stack(struct context *c, const char *stack);

void role_note_miss(struct client *c, Skep__Kind kind, const char *ref);
/* Notes that a list with this filter, which may be NULL, was empty. */
void role_note_empty(struct client *c, const Skep__ObjectFilter *filter);
/* Keeps a copy of a plan's missing grants, which may be NULL. */
void role_note_missing(struct client *c, const Skep__Grants *missing);
/* Notes how a call has ended. For a refused service, it asks which grants are missing. */
void role_note_result(struct client *c, const struct client_request *r, int rc);

#endif
