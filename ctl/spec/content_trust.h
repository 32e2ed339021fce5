/* Honors DOCKER_CONTENT_TRUST. ctl cannot verify signatures, so while the variable is set it
 * refuses every image whose reference does not fix its content. */
#ifndef SKEP_CTL_SPEC_CONTENT_TRUST_H
#define SKEP_CTL_SPEC_CONTENT_TRUST_H

#include "common/err.h"

/* Checks an image as the user named it. A digest that ctl has looked up proves nothing, so call
 * this before the lookup. */
int content_trust_check(const char *image, struct err *e) MUST_CHECK;

#endif
