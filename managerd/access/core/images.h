/* Decides which images of the cluster a deployer may record. IMAGE_PRUNE is for admins. Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_IMAGES_H
#define SKEP_MANAGERD_ACCESS_CORE_IMAGES_H

#include "managerd/store/store.h"

/* Checks the image of an IMAGE_PUT, which may be NULL or invalid. */
int access_check_image(const struct store *s, const Skep__Grants *grants, const Skep__Image *image,
                       struct err *e) MUST_CHECK;

#endif
