/* Lends a registry login to the lookup of an image's digest. Pure. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_PROXIED_IMAGE_LOOKUP_H
#define SKEP_MANAGERD_STREAMS_CORE_PROXIED_IMAGE_LOOKUP_H

#include "managerd/model/control.h"
#include "proto/exchange.pb-c.h"

/* Builds the request that asks the engine of `node` for an image's digest, with the cluster's
 * login. Refuses workers, which get a login only for a pull. */
int registry_lookup_request(const struct control_env *env, const Skep__Node *node,
                            const char *image, Skep__ExchangeRequest **ret,
                            struct err *e) MUST_CHECK;

#endif
