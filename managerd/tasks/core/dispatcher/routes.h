/* Tells agents what their proxies serve. All get the same table, which follows from the store
 * alone, so that its digest is the same under every leader. */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_ROUTES_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_ROUTES_H

#include "managerd/tasks/core/dispatcher/dispatcher.h"

/* Takes over the key and certificate for names that wait for their first one; NULL = none. */
void dispatcher_set_temporary_site(struct dispatcher *d, char *pem);
/* Returns the digest that an up-to-date proxy reports; 0 = there are no routes. It is cached. */
uint64_t dispatcher_routes_digest(struct dispatcher *d, const struct store *s);
/* Answers METHOD_ROUTES. The response is valid until the store changes. */
int dispatcher_routes(struct dispatcher *d, const struct dispatcher_call *c,
                      const Skep__RoutesRequest *req, Skep__RoutesResponse *ret,
                      struct err *e) MUST_CHECK;
/* Closes, in such an answer, the services with an option that the agent would ignore. */
void dispatcher_routes_fit(struct arena *a, uint32_t agent_level, Skep__RoutesResponse *response);

#endif
