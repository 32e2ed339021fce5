/* Carries a user's identity from its client to the leader, and limits answers to its rights. */
#ifndef SKEP_MANAGERD_ACCESS_RIGHTS_H
#define SKEP_MANAGERD_ACCESS_RIGHTS_H

#include "managerd/access/core/access.h"
#include "managerd/consensus/calls.h"
#include "managerd/consensus/incoming.h"

/* A forwarded user always has an account, which tells it from one that an API server names. */
#define RIGHTS_NO_ACCOUNT "-"

/* Finds the rights that a caller has now. Fails once its user is removed or expired. */
int calls_rights(const struct calls *calls, const struct caller *c, struct access *ret,
                 struct err *e) MUST_CHECK;
/* Does the same, and checks the request with access_check(). */
int calls_check_rights(struct incoming *in, struct access *ret, struct err *e) MUST_CHECK;

/* Tells whether a role limits the caller: it is a user, or has asked for read-only access. */
bool rights_apply_to(const struct caller *c);
/* Gives the caller the user that a trusted peer names. */
int rights_take_user(struct caller *c, const Skep__Caller *named, struct err *e) MUST_CHECK;
/* Describes the caller to the leader of a cluster at this feature level. It points into c. */
Skep__Caller rights_forwarded(struct caller *c, uint32_t level);
/* Checks a call that this follower is about to forward. */
int rights_check_forward(struct incoming *in, struct err *e) MUST_CHECK;
/* Makes this follower answer a read whose answer an older leader would not limit. */
void rights_keep_from_older_leader(struct incoming *in);
/* Replaces the request id by one that only the same request with the same credential has. A user
 * can then neither fetch another's stored result nor make another's request look answered. */
void rights_scope_request_id(struct incoming *in);
/* Tells whether the caller is a viewer or deployer, who gets only a share of each limit. */
bool rights_has_share(struct incoming *in);
/* Replies with the part of the answer that the caller may see now, and frees in. */
void rights_reply(struct incoming *in, const ProtobufCMessage *answer);

#endif
