/* Limits reads to what the caller may see. Pure. `who` may be NULL, which stands for an admin. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_READS_H
#define SKEP_MANAGERD_ACCESS_CORE_READS_H

#include "managerd/access/core/access.h"
#include "proto/kept_logs.pb-c.h"
#include "proto/requests.pb-c.h"

/* Tells whether reads show an object. Besides what access_sees(), that is the ingress network,
 * which published services refer to. */
bool access_shows(const struct access *who, const struct store *s, const ProtobufCMessage *object);
/* Returns only the id and the name of a hidden network, secret or config that one of the caller's
 * services uses, so that its project can name it. Returns NULL for other objects. */
const ProtobufCMessage *access_outline(const struct access *who, const struct store *s,
                                       struct arena *a, const ProtobufCMessage *object);
/* Returns the object of this name or id if it is hidden from the caller, and else NULL. */
const ProtobufCMessage *access_find_hidden(const struct access *who, const struct store *s,
                                           Skep__Kind kind, const char *ref);
/* Returns the part of a cluster that the caller may see. Its keys must be removed already. */
const Skep__Cluster *access_cluster_view(const struct access *who, struct arena *a,
                                         const Skep__Cluster *cluster);
/* Returns the caller's part of an answer to INFO, CLUSTER_HEALTH, PROBLEM_LIST, ROUTE_LIST,
 * LOGS_READ or FILE_VERSION_*. Other answers are returned as they are. */
const ProtobufCMessage *access_answer_view(const struct access_call *call,
                                           const ProtobufCMessage *answer);
/* Narrows a deployer's selection of requests to the services that it has now. NULL is allowed. */
void access_limit_requests(const struct access_call *call, Skep__RequestSelector *selector);
/* Narrows a deployer's selection of kept logs to its stacks. -ERR_NOT_FOUND: none is left. */
int access_limit_kept(const struct access *who, struct arena *a, Skep__KeptLogSelector *selector,
                      struct err *e) MUST_CHECK;

access_check_fn access_check_logs, access_check_placement, access_check_progress;
access_check_fn access_check_traffic;

#endif
