/* Applies the host's image policy to the calls that operators make to its engine. A request that
 * the engine might read differently than this file does is refused. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_ENGINE_IMAGES_H
#define SKEP_AGENTD_EXCHANGE_CORE_ENGINE_IMAGES_H

#include "common/model/image_policy.h"

/* Checks a call that pulls or fetches an image. All other calls pass. */
int engine_images_check_call(const struct image_policy *p, const char *method, const char *path,
                             struct err *e) MUST_CHECK;
/* Checks the body of POST /containers/create. */
int engine_images_check_create(const struct image_policy *p, const char *body, size_t size,
                               struct err *e) MUST_CHECK;

#endif
