/* Chooses the image of each service of a deployment, and builds those that are missing. Like
 * Compose, it asks a registry only for an image that is new to the project. */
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

    struct chosen_image *first; /* private: the images of the cluster that were looked up */
};

/* Pins the image of each of the plan's services. */
int images_choose(struct image_choice *c, struct err *e) MUST_CHECK;
/* Returns when the chosen images that no registry has would survive the loss of a node. */
int images_replicate(const struct image_choice *c, struct err *e) MUST_CHECK;

#endif
