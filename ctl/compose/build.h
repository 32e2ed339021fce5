/* Builds the images of a project's services. */
#ifndef SKEP_CTL_COMPOSE_BUILD_H
#define SKEP_CTL_COMPOSE_BUILD_H

#include "ctl/compose/pulled.h"
#include "ctl/ops/image.h"
#include "ctl/composefile/project.h"

struct built;

struct builder {
    const struct project *project;
    struct pulled *pulled;
    struct strings args;    /* NAME=value, after those of the file */
    struct strings options; /* further options of `docker build` */
    const char *node;       /* NULL or "": where the image was built before */
    bool no_cache, pull, quiet, avoid_data;
    struct built *built; /* private */
};

/* Returns the service whose `build` section makes the image of s, or NULL. Services may use an
 * image that another one builds. */
const struct project_service *build_source(const struct project *p,
                                           const struct project_service *s);
/* Builds the image of a service that has a `build` section, after those that its additional
 * contexts name. A builder builds each service once. */
int build_service(struct builder *o, const struct project_service *s, struct cluster_image *ret,
                  struct err *e) MUST_CHECK;

#endif
