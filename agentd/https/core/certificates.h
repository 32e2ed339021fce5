/* Keeps the certificates of the routes, which the leader sends only once. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_CERTIFICATES_H
#define SKEP_AGENTD_HTTPS_CORE_CERTIFICATES_H

#include <stdbool.h>

#include "proto/https.pb-c.h"

/* Copies routes for message_free(), with PEM texts from the former copy, which may be NULL. The
 * copy's certificates are sorted by digest, and only the first with each digest has the text. */
Skep__RoutesResponse *proxy_certificates_merge(const Skep__RoutesResponse *routes,
                                               const Skep__RoutesResponse *former,
                                               bool *ret_complete);
/* Finds the first certificate with a digest in such a copy, which may be NULL. */
bool proxy_certificates_find(const Skep__RoutesResponse *routes, uint64_t digest,
                             size_t *ret_index);

#endif
