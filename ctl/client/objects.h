/* Reads objects from a manager: one by reference, or lists with all their pages. Everything lives
 * in the command's arena. One thread. */
#ifndef SKEP_CTL_CLIENT_OBJECTS_H
#define SKEP_CTL_CLIENT_OBJECTS_H

#include <jansson.h>

#include "ctl/client/client.h"
#include "ctl/cli/cli.h"
#include "proto/control.pb-c.h"

struct objects {
    size_t count;
    Skep__Object **items;
    size_t status_count;
    Skep__ServiceStatus **statuses; /* services only; sorted by id */
    uint64_t version;
    Skep__Object **by_id; /* the items sorted by id, as of the last objects_index() */
    size_t indexed_count;
};

/* Makes one call in the command's arena; the client must have been opened. */
int ctl_call(struct ctl *c, const struct client_request *r, ProtobufCMessage **ret,
             struct err *e) MUST_CHECK;

/* Fetches an object by id, name or unique id prefix. */
int object_get(struct ctl *c, Skep__Kind kind, const char *ref, Skep__Object **ret,
               struct err *e) MUST_CHECK;
/* filter may be NULL. */
int object_list(struct ctl *c, Skep__Kind kind, const Skep__ObjectFilter *filter,
                struct objects *ret, struct err *e) MUST_CHECK;
int service_get(struct ctl *c, const char *ref, Skep__Service **ret, struct err *e) MUST_CHECK;
/* Asks when each kind of object last changed. Returns -ERR_UNSUPPORTED when the managers are too
 * old. */
int changes_get(struct ctl *c, const Skep__Changes **ret, struct err *e) MUST_CHECK;
/* "self" is the node of the manager that answers. */
int node_get(struct ctl *c, const char *ref, Skep__Node **ret, struct err *e) MUST_CHECK;
/* A network with spec and annotations. network_show.c */
int network_get(struct ctl *c, const char *ref, Skep__Network **ret, struct err *e) MUST_CHECK;
/* Lists the networks that match the command's --filter flags, sorted by name. network_show.c */
int networks_list(struct ctl *c, struct objects *ret, struct err *e) MUST_CHECK;
/* Adds the standalone containers that are attached to n to the network's JSON. */
int network_add_containers(struct ctl *c, const Skep__Network *n, json_t *o,
                           struct err *e) MUST_CHECK;
/* Adds Peers and Services to a network's JSON, as `network inspect -v` does. network_show.c */
int network_add_users(struct ctl *c, const Skep__Network *n, json_t *o, struct err *e) MUST_CHECK;
/* Returns an object whose keys are the ids of the networks that these services name or, with
 * `addresses`, have a virtual address in. The caller owns it. network_show.c */
json_t *networks_in_use(const struct objects *services, bool addresses);
/* host, bridge, none: every cluster has them. */
bool network_is_predefined(const Skep__Network *n);
int manager_info(struct ctl *c, Skep__InfoResponse **ret, struct err *e) MUST_CHECK;
/* Returns the JSON that `info --format json` shows; the caller owns it. info.c */
json_t *system_info_json(struct ctl *c, const Skep__InfoResponse *info);
/* Returns Docker's name for a machine type: "amd64" for "x86_64". */
const char *system_architecture(const char *machine);
int cluster_get(struct ctl *c, Skep__Cluster **ret, struct err *e) MUST_CHECK;
/* *ret is the cluster afterwards. swarm.c */
int cluster_update(struct ctl *c, Skep__ClusterUpdateRequest *body, Skep__Cluster **ret,
                   struct err *e) MUST_CHECK;
/* Returns a cluster spec with SwarmKit's defaults. swarm.c */
Skep__ClusterSpec *cluster_spec_default(struct ctl *c);
/* Fetches the unlock key; *ret is "" without autolock. swarm_lock.c */
int unlock_key_get(struct ctl *c, const char **ret, struct err *e) MUST_CHECK;
/* "To unlock a swarm manager …" with the key. Returns the exit status. swarm_lock.c */
int swarm_print_unlock_key(struct ctl *c);
/* Reads one line from standard input, without its newline. On a terminal, prints prompt and turns
 * echo off. Returns false when there is no line. */
bool read_secret_line(struct ctl *c, const char *prompt, char *ret, int size);

/* Changes: one call each, warnings printed. service_create.c */
int service_send_create(struct ctl *c, Skep__ServiceSpec *spec, Skep__Service **ret,
                        struct err *e) MUST_CHECK;
/* *ret is the service afterwards, NULL when the manager did not send it; ret may be NULL. */
int service_send_update(struct ctl *c, const Skep__ServiceUpdateRequest *body, Skep__Service **ret,
                        struct err *e) MUST_CHECK;
/* service_ls.c */
int service_send_remove(struct ctl *c, const char *ref, struct err *e) MUST_CHECK;
/* node.c */
int node_send_remove(struct ctl *c, const char *ref, bool force, struct err *e) MUST_CHECK;
/* network.c: the spec that the options of `network create` ask for, and its call. */
int network_spec(struct ctl *c, Skep__NetworkSpec *s, struct err *e) MUST_CHECK;
int network_send_create(struct ctl *c, Skep__NetworkSpec *spec, const Skep__Network **ret,
                        struct err *e) MUST_CHECK;
int network_send_remove(struct ctl *c, const char *ref, struct err *e) MUST_CHECK;
struct strings;
/* Removes the networks that no service uses and that match the command's --filter flags; their
 * names go to ret. Unless ret_status is NULL, a failed removal is printed and sets *ret_status. */
int networks_prune(struct ctl *c, struct strings *ret, int *ret_status, struct err *e) MUST_CHECK;

/* The first 12 characters of an id. */
const char *id_short(struct arena *a, const char *id);
/* Capital first letter, as docker shows enum texts. */
const char *text_title(struct arena *a, const char *text);
/* Never NULL. */
const char *service_name(const Skep__Service *s);
const char *node_name(const Skep__Node *n);
/* Makes the lookups below take logarithmic time. object_list() does so for the kinds that have a
 * lookup; call it after adding items to a list. */
void objects_index(struct arena *a, struct objects *list);
/* NULL when the id is not in the list. */
const Skep__Network *objects_network(const struct objects *list, const char *id);
const Skep__Service *objects_service(const struct objects *list, const char *id);
const Skep__Node *objects_node(const struct objects *list, const char *id);

/* service_ls.c: prints services as `service ls` does. Returns the exit status. */
int services_print(struct ctl *c, const struct objects *list);
/* Fills f from the command's --filter flags: id, label, mode, name. */
int services_filter(struct ctl *c, Skep__ObjectFilter *f, struct err *e) MUST_CHECK;
/* Fetches a task by id, by the name of its container or as `service ps` calls it: "web.1" is the
 * newest task there. */
int task_get(struct ctl *c, const char *ref, Skep__Task **ret, struct err *e) MUST_CHECK;
/* node.c: returns a node's JSON as `inspect` shows it, with its root CA; the caller owns it. */
json_t *node_json(struct ctl *c, const Skep__Node *n);
/* Works like node_json() with a given cluster; omits the root CA when cluster is NULL. */
json_t *node_json_in(const Skep__Node *n, const Skep__Cluster *cluster);
/* Adds the labels of a JSON object that the node lacks. Returns 1 when it already had them all, 0
 * when labels were added, or -ERR_*. */
int node_add_labels(struct ctl *c, const char *ref, const json_t *labels, struct err *e) MUST_CHECK;
/* Returns a task's JSON as `inspect` shows it; the caller owns it. */
json_t *task_json(struct ctl *c, const Skep__Task *t);
/* tasks.c: orders tasks of one slot, the newest first. */
int task_compare_age(const Skep__Task *a, const Skep__Task *b);
/* tasks.c: prints tasks as `service ps` and `node ps` do. Returns the exit status. */
int tasks_print(struct ctl *c, const struct objects *tasks, const struct objects *services);
/* Fills f from the command's --filter flags: id, label, membership, name, node.label, role.
 * *ret_none: no node can match. node.c */
int nodes_filter(struct ctl *c, Skep__ObjectFilter *f, bool *ret_none, struct err *e) MUST_CHECK;
/* Fills f from the command's --filter flags: id, name, node, desired-state. */
int tasks_filter(struct ctl *c, Skep__ObjectFilter *f, bool with_node, struct err *e) MUST_CHECK;
/* Caches revisions, so that revisions_find() fetches each spec once for many tasks: revisions
 * repeat in a task history. `service` is the task's service, or NULL. tasks.c */
struct revision;
struct revisions {
    struct revision **buckets; /* a hash table; NULL while it is empty */
};
const Skep__ServiceSpec *revisions_find(struct ctl *c, struct revisions *known, const Skep__Task *t,
                                        const Skep__Service *service);
/* Tells whether a task of spec `a` may stay under spec `b`: no difference requires its replacement.
 * progress_wait.c */
bool specs_agree(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* The spec that a task was made from: its service's current one or an older revision; NULL when it
 * is gone. */
const Skep__ServiceSpec *task_spec(struct ctl *c, const Skep__Task *t,
                                   const Skep__Service *service);
/* "*:8080->80/tcp, *:90-92->90-92/tcp": published ports of one mode, as docker folds them. Pure. */
const char *ports_text(struct arena *a, size_t count, Skep__PortConfig *const *ports,
                       Skep__PublishMode mode);

/* pretty.c: inspect --pretty. */
void pretty_service(struct ctl *c, FILE *out, const Skep__Service *s);
void pretty_node(struct ctl *c, FILE *out, const Skep__Node *n);

#endif
