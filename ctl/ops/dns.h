/* Tells an operator what a command does to the DNS records. Pure. Texts are safe to print. */
#ifndef SKEP_CTL_OPS_DNS_H
#define SKEP_CTL_OPS_DNS_H

#include "common/arena.h"
#include "proto/objects.pb-c.h"

/* Returns a warning if the next settings end a floating address at which the cluster's records may
 * point, or else NULL. */
const char *dns_floating_warning(struct arena *a, const Skep__Cluster *before,
                                 const Skep__FloatingSettings *next);

#endif
