/* Chooses the image of each service of a deployment. As on one engine, a name stands for what was
 * last built, tagged or pulled (see image_find()). A missing image is pulled, or else built. */
#ifndef SKEP_CTL_COMPOSE_IMAGES_H
#define SKEP_CTL_COMPOSE_IMAGES_H

#include "ctl/compose/build.h"
#include "ctl/stack/deployment.h"

struct chosen_image;

struct image_choice {
    const struct project *project;
    struct deployment *deployment;
    const struct objects *nodes;
    const Skep__Node *here; /* may be NULL */
    const char *pull;       /* --pull; "policy" leaves it to the file */
    bool build, no_build, quiet;

    struct pulled pulled;
    struct builder builder;     /* private */
    struct chosen_image *first; /* private: the images of the cluster that were looked up */
};

/* Pins the image of each of the plan's services. */
int images_choose(struct image_choice *c, struct err *e) MUST_CHECK;
/* Finds the last build of a name with its tag. *ret is empty if the name was pulled since. The
 * caller sets c->project, c->here and c->pulled. */
int images_find_built(struct image_choice *c, const char *name, struct cluster_image *ret,
                      struct err *e) MUST_CHECK;
/* Tells whether a registry may be asked for the service's image under this pull policy. */
bool images_may_pull(const struct project_service *s, const char *policy);
/* Returns when the chosen images that no registry has would survive the loss of a node. A further
 * call tries only those that have failed. */
int images_replicate(const struct image_choice *c, struct err *e) MUST_CHECK;

#endif
