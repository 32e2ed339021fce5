/* Interprets valid specs for all cores: whether a network is an overlay or encrypted, whether a
 * service publishes through the ingress network. Specs are as validation left them
 * (validation/): every network names its driver. */
#ifndef SKEP_MANAGERD_MODEL_SPEC_H
#define SKEP_MANAGERD_MODEL_SPEC_H

#include <stdbool.h>

#include "common/ip.h"
#include "common/model/verdict.h"
#include "managerd/store/store.h"

#define DEFAULT_RESTART_DELAY_NS (INT64_C(5) * 1000000000)

/* Options of the overlay driver, named as Docker's. */
#define NETWORK_ENCRYPTED "encrypted"
#define NETWORK_MTU "com.docker.network.driver.mtu"
#define NETWORK_VNI "com.docker.network.driver.overlay.vxlanid_list" /* one number here */

/* The label of networks that every cluster has. */
#define NETWORK_PREDEFINED "com.docker.swarm.predefined"

/* The status message of a new node on whose host agentd runs: it is no dedicated manager. */
#define NODE_AWAITS_AGENT_TEXT "the agent has not connected yet"

/* A configuration for other networks is none. */
bool network_is_overlay(const Skep__NetworkSpec *spec);
/* The value of a driver's option; NULL: not given. */
const char *network_option(const Skep__NetworkSpec *spec, const char *key);
/* Tells whether the network is encrypted. As in Docker, the option needs no value. */
bool network_encrypted(const Skep__NetworkSpec *spec);

/* Returns the address to which VXLAN packets for the node go; "" = not known yet. */
const char *node_data_path(const Skep__Node *node);

/* Some port is published through the ingress network; NULL has none. */
bool endpoint_has_ingress(const Skep__EndpointSpec *endpoint);
/* Tells whether the tasks have an address in the ingress network, for such a port or a route. */
bool service_joins_ingress(const Skep__ServiceSpec *spec);

/* Returns the fixed address that the service asks for in this network (NULL: in any), or NULL. */
const char *service_spec_address(const Skep__ServiceSpec *spec, const char *network_id);
/* Tells whether t was given this address and has not ended. */
bool task_has_address(const Skep__Task *t, const char *network_id, const struct ip *ip);

/* Returns the desired state that reads show. A started task on a node that is down may stay wanted,
 * in case its host comes back. It shows as SHUTDOWN meanwhile, as in Swarm: proxies such as Traefik
 * send requests to every running task whose desired state is RUNNING. */
Skep__TaskState task_shown_desired(const struct store *s, const Skep__Task *t);

/* Tells whether the update or rollback in the service's status began with its current spec. If not,
 * the orchestrator found an outdated task later, e.g. on a node that came back. */
bool service_update_brought_spec(const struct store *s, const Skep__Service *service);

/* Judges a service of the store. The result points into the arena and the store. */
struct verdict store_verdict(struct arena *a, const struct store *s, const Skep__Service *service,
                             int64_t now_ns);

#endif
