/* Validates the external CAs of a cluster's spec. In a stored spec all of them sign with the newest
 * root CA, and have its certificate as ca_cert. Pure. */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_EXTERNAL_H
#define SKEP_MANAGERD_HOST_CORE_CA_EXTERNAL_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/err.h"
#include "proto/objects.pb-c.h"

enum { CA_EXTERNAL_MAX = 8, CA_EXTERNAL_URL_CHARS_MAX = 512 };

/* Makes the root CA of a new cluster, without a key, from the first external CA's certificate. */
int ca_external_root(const Skep__ClusterSpec *spec, int64_t now_ns, struct arena *a,
                     Skep__RootCa *ret, struct err *e) MUST_CHECK;
/* Replaces spec's list with one that is fit to be stored. root will sign from now on. replaced is
 * the root that signed so far, whose external CAs are dropped; NULL without a rotation. */
int ca_external_settle(Skep__ClusterSpec *spec, const Skep__RootCa *root,
                       const Skep__RootCa *replaced, struct arena *a, struct err *e) MUST_CHECK;
/* Tells whether spec has this external CA, with the same options and root. */
bool ca_external_listed(const Skep__ClusterSpec *spec, const Skep__ExternalCa *ca);

#endif
