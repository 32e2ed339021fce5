/* Validates and completes specs. Pure. A valid spec comes out complete (every default filled in)
 * and normal (maps sorted by key), so that equivalent specs are equal bytes; an invalid spec is
 * refused with -ERR_INVALID and a message that names the field, its value and what would be
 * right. */
#ifndef SKEP_MANAGERD_MODEL_VALIDATION_VALIDATE_H
#define SKEP_MANAGERD_MODEL_VALIDATION_VALIDATE_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/specs.pb-c.h"

/* *ret_spec lives in a and may share memory with in. */
int control_validate_service(const Skep__ServiceSpec *in, struct arena *a,
                             Skep__ServiceSpec **ret_spec, struct err *e) MUST_CHECK;
/* Runs the checks that need the store: published ports taken by other services, references to
 * networks, secrets and configs (names are resolved to ids in spec). service_id "" for a new
 * service. */
int control_validate_service_in(Skep__ServiceSpec *spec, const struct store *s,
                                const char *service_id, struct err *e) MUST_CHECK;
/* Does the same for a service that changes together with all others of `stack`, whose present ports
 * are therefore not in its way. stack may be NULL. */
int control_validate_with_stack(Skep__ServiceSpec *spec, const struct store *s,
                                const char *service_id, const char *stack,
                                struct err *e) MUST_CHECK;
/* Explains why there is no NAME@NUMBER although NAME exists. */
int control_file_version_missing(const ProtobufCMessage *current, const char *ref,
                                 enum err_code code, struct err *e) MUST_CHECK;
/* Whether the previous spec still counts beside the present one: tasks of it run on while an update
 * is under way or stands still, and it may come back by itself. What it names must stay. */
bool control_may_go_back(const Skep__Service *s);
int control_validate_node(const Skep__NodeSpec *in, struct arena *a, Skep__NodeSpec **ret_spec,
                          struct err *e) MUST_CHECK;
/* Returns Swarm's default cluster spec, allocated in a. */
Skep__ClusterSpec *control_cluster_defaults(struct arena *a);
/* Zeros become defaults, except in task_history_limit. */
int control_validate_cluster(const Skep__ClusterSpec *in, struct arena *a,
                             Skep__ClusterSpec **ret_spec, struct err *e) MUST_CHECK;
/* Validate the specs of secrets and configs; data has 1 byte to 500 KiB, for configs to 1000
 * KiB. */
int control_validate_secret(const Skep__SecretSpec *in, struct arena *a,
                            Skep__SecretSpec **ret_spec, struct err *e) MUST_CHECK;
int control_validate_config(const Skep__ConfigSpec *in, struct arena *a,
                            Skep__ConfigSpec **ret_spec, struct err *e) MUST_CHECK;
/* Names, drivers and address ranges for themselves; what they have to do with other objects is
 * control_network_create()'s. */
int control_validate_network(const Skep__NetworkSpec *in, struct arena *a,
                             Skep__NetworkSpec **ret_spec, struct err *e) MUST_CHECK;
/* Validates sizes and characters in the description that a worker reports. */
int control_validate_description(const Skep__NodeDescription *d, struct err *e) MUST_CHECK;

/* Checks a deployer's grants, which may be NULL. */
int control_validate_grants(const Skep__Grants *g, struct err *e) MUST_CHECK;

#endif
