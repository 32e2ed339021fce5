/* Recognizes the services that `ctl compose` deployed, which follow Compose's rules where Swarm has
 * others (docs/reference/compose.md). Their labels decide, so that projects of 0.3.0 need no
 * migration. */
#ifndef SKEP_COMMON_MODEL_COMPOSE_RULES_H
#define SKEP_COMMON_MODEL_COMPOSE_RULES_H

#include <stdbool.h>

#include "proto/specs.pb-c.h"

#define STACK_LABEL "com.docker.stack.namespace"
#define STACK_LABEL_IMAGE "com.docker.stack.image" /* as the file has it */
#define PROJECT_LABEL "com.docker.compose.project"
#define PROJECT_LABEL_SERVICE "com.docker.compose.service" /* the service's name in the file */
/* Marks the temporary service of `compose run`. The value is Compose's, "True". */
#define COMPOSE_LABEL_ONE_OFF "com.docker.compose.oneoff"
#define COMPOSE_RUN_INFIX "-run-" /* between its service's name and eight hexadecimal digits */
/* The format of the name of the config that says where a project's folders are. It outlasts `down`,
 * so only a list with a filter has it: scripts expect that `down` leaves nothing. */
#define PROJECT_FOLDERS_CONFIG "%.57s.mounts"
/* Marks a network whose subnet a take-over has chosen, and no file. */
#define LABEL_ADOPTED_SUBNET "io.skep.compose.adopted-subnet"
/* Chooses whose containers a task sees through the engine's socket: "host" or "cluster". */
#define LABEL_API_SCOPE "io.skep.api.scope"

/* Labels of a service that is bound to a host. Later deployments read them. */
#define BINDS_LABEL_NODE "io.skep.compose.node"         /* the node's id */
#define BINDS_LABEL_HOSTNAME "io.skep.compose.hostname" /* finds a node that has joined again */
#define BINDS_LABEL_DIR "io.skep.compose.dir"           /* the project's directory on that host */

enum { ANONYMOUS_VOLUMES_MAX = 32 }; /* of one container */

/* Returns a label of the service, or NULL. spec may be NULL in all these functions. */
const char *compose_label(const Skep__ServiceSpec *spec, const char *key);
bool compose_rules_apply(const Skep__ServiceSpec *spec);
/* Tells whether a replica's container and anonymous volumes outlive its tasks. Jobs and one-off
 * commands have no lasting replicas. */
bool compose_keeps_replicas(const Skep__ServiceSpec *spec);
/* Tells whether the replicas run on one node, so that they see the same files in this volume. */
bool compose_shares_volume(const Skep__ServiceSpec *spec, const Skep__Mount *m);

/* Tells whether `compose run` has made up this name for its temporary service. */
bool compose_name_is_of_run(const char *service_name);
/* Tells whether the engine made up this name for an anonymous volume. */
bool volume_name_is_random(const char *name);
/* Tells whether the engine or an agent may have made up this name for a replica of the service. */
bool volume_name_is_anonymous(const char *name, const char *service_name);
/* Tells whether a mount gives its container Docker's API. */
bool mount_is_engine_socket(const Skep__Mount *m);

#endif
