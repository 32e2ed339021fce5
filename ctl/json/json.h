/* Represents objects as the Docker Engine API writes them: field names, order, omission of empty
 * members and enum texts, for inspect and --format. Pure; the caller owns the value. */
#ifndef SKEP_CTL_JSON_JSON_H
#define SKEP_CTL_JSON_JSON_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"
#include "ctl/model/members.h"
#include "ctl/model/words.h"
#include "proto/control.pb-c.h"
#include "proto/objects.pb-c.h"

json_t *json_service(const Skep__Service *s);
json_t *json_service_spec(const Skep__ServiceSpec *s);
bool json_spec_is_job(const Skep__ServiceSpec *s);
/* Parses a service spec from an Engine API client into the initialized s; strings live in a. The
 * managers apply the defaults. -ERR_INVALID names the bad member. */
int json_read_service_spec(struct arena *a, const json_t *o, Skep__ServiceSpec *s,
                           struct err *e) MUST_CHECK;
/* Parses a network spec, like json_read_service_spec(). Always sets s->driver. */
int json_read_network_spec(struct arena *a, const json_t *o, Skep__NetworkSpec *s,
                           struct err *e) MUST_CHECK;
/* Parses the members Name and Labels. */
int json_read_annotations(struct arena *a, const json_t *o, Skep__Annotations **ret,
                          struct err *e) MUST_CHECK;
/* spec: of the task's revision; NULL when it is not known. */
json_t *json_task(const Skep__Task *t, const Skep__ServiceSpec *spec);
json_t *json_task_spec(const Skep__TaskSpec *t);
json_t *json_node(const Skep__Node *n);
json_t *json_node_network(const Skep__NodeNetwork *n);
json_t *json_network(const Skep__Network *n);
/* Adds n's details to `to`, the network of a task's attachment, which has only the id. */
void json_describe_network(json_t *to, const Skep__Network *n);
json_t *json_cluster(const Skep__Cluster *c);
/* Returns an event as dockerd sends it. */
json_t *event_json(const Skep__Event *event);
/* Returns the TLSInfo of a node or of the cluster for its root CA. */
json_t *json_tls_info(const Skep__RootCa *root);
/* Returns resources as a JSON object, which is empty when r is NULL. */
json_t *json_resources(const Skep__Resources *r);

/* members.c: refuse the members of a whole spec that Skep does not apply. */
int json_check_network_spec(const json_t *o, struct err *e) MUST_CHECK;
int json_check_file_spec(const json_t *o, struct err *e) MUST_CHECK; /* of a secret or config */
int json_check_node_spec(const json_t *o, struct err *e) MUST_CHECK;
int json_check_cluster_spec(const json_t *o, struct err *e) MUST_CHECK;
/* The members of every spec. Some clients repeat the object's id and version there. */
#define JSON_SPEC_KEYS "Name Labels ID Version CreatedAt UpdatedAt "
/* Moves a service spec's Networks into its TaskTemplate, unless that has its own. docker-py and
 * clients before API 1.25 put them at the top level. */
void json_move_networks(json_t *spec);

/* ID, Version, CreatedAt, UpdatedAt. */
json_t *json_object_head(const char *id, const Skep__Meta *meta);

#endif
