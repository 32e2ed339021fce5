/* Reads objects from a manager: one by reference, or lists with all their pages. Everything lives
 * in the context's arena. One thread. */
#ifndef SKEP_CTL_CLIENT_OBJECTS_H
#define SKEP_CTL_CLIENT_OBJECTS_H

#include "ctl/client/client.h"
#include "ctl/client/context.h"
#include "proto/control.pb-c.h"

/* How often a change is tried when somebody else writes in between. */
enum { CONFLICT_ATTEMPTS = 10 };

struct objects {
    size_t count;
    Skep__Object **items;
    size_t status_count;
    Skep__ServiceStatus **statuses; /* services only; sorted by id */
    uint64_t version;
    Skep__Object **by_id; /* the items sorted by id, as of the last objects_index() */
    size_t indexed_count;
};

/* Makes one call in the context's arena; the client must have been opened. */
int context_call(struct context *c, const struct client_request *r, ProtobufCMessage **ret,
                 struct err *e) MUST_CHECK;
/* Works like context_call() for a call that does not block. body and ret may be NULL. */
int context_send(struct context *c, Skep__Method method, const ProtobufCMessage *body,
                 ProtobufCMessage **ret, struct err *e) MUST_CHECK;

/* Fetches an object by id, name or unique id prefix. */
int object_get(struct context *c, Skep__Kind kind, const char *ref, Skep__Object **ret,
               struct err *e) MUST_CHECK;
/* filter may be NULL. */
int object_list(struct context *c, Skep__Kind kind, const Skep__ObjectFilter *filter,
                struct objects *ret, struct err *e) MUST_CHECK;
int service_get(struct context *c, const char *ref, Skep__Service **ret, struct err *e) MUST_CHECK;
/* Asks when each kind of object last changed. Returns -ERR_UNSUPPORTED when the managers are too
 * old. */
int changes_get(struct context *c, const Skep__Changes **ret, struct err *e) MUST_CHECK;
/* "self" is the node of the manager that answers. */
int node_get(struct context *c, const char *ref, Skep__Node **ret, struct err *e) MUST_CHECK;
int manager_info(struct context *c, Skep__InfoResponse **ret, struct err *e) MUST_CHECK;
int cluster_get(struct context *c, Skep__Cluster **ret, struct err *e) MUST_CHECK;

/* The first 12 characters of an id. */
const char *id_short(struct arena *a, const char *id);
/* Capital first letter, as docker shows enum texts. */
const char *text_title(struct arena *a, const char *text);
const char *size_text(struct arena *a, uint64_t bytes);
/* Returns the time in whole seconds, or "never" for 0. */
const char *time_or_never(struct arena *a, int64_t ns);
/* Never NULL. */
const char *service_name(const Skep__Service *s);
const char *node_name(const Skep__Node *n);
bool service_has_several_replicas(const Skep__ServiceSpec *spec);
/* Tell whether n, which may be NULL, is ready and has an engine, and whether it is active too. */
bool engine_is_up(const Skep__Node *n);
bool node_takes_tasks(const Skep__Node *n);
/* Makes the lookups below take logarithmic time. object_list() does so for the kinds that have a
 * lookup; call it after adding items to a list. */
void objects_index(struct arena *a, struct objects *list);
/* NULL when the id is not in the list. */
const Skep__Network *objects_network(const struct objects *list, const char *id);
const Skep__Service *objects_service(const struct objects *list, const char *id);
const Skep__Node *objects_node(const struct objects *list, const char *id);
const Skep__Task *objects_task(const struct objects *list, const char *id);
/* Returns the id if the node is not in the list. */
const char *objects_node_name(const struct objects *nodes, const char *id);
/* Return the service of this name, or NULL. The list may be NULL. */
Skep__Object *objects_named(const struct objects *services, const char *name);
Skep__Service *objects_service_named(const struct objects *services, const char *name);

#endif
