/* Says at which ports a service's tasks are reached from outside: the published ones, and those to
 * which HTTPS routes lead. A task keeps the ports with which it began. Pure. */
#ifndef SKEP_COMMON_MODEL_SERVICE_PORTS_H
#define SKEP_COMMON_MODEL_SERVICE_PORTS_H

#include <stdbool.h>

#include "proto/specs.pb-c.h"

/* A redirect leads to no task, so it does not count. */
bool service_has_routed_ports(const Skep__ServiceSpec *spec);
/* A port that begins or ceases to speak TLS counts as another one. */
bool service_same_routed_ports(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* Compares the endpoints as well. */
bool service_same_ports(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);

bool port_listed(const uint32_t *ports, size_t count, uint32_t port);

#endif
