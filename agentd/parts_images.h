/* Creates the two parts that keep images, for parts.c. */
#ifndef SKEP_AGENTD_PARTS_IMAGES_H
#define SKEP_AGENTD_PARTS_IMAGES_H

#include "agentd/state.h"

struct images *parts_new_images(struct agent *ag);
struct sharing *parts_new_sharing(struct agent *ag, struct err *e);

#endif
