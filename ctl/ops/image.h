/* Brings images into the cluster without a registry: builds them on one node's engine or takes them
 * from the local engine, records them, and has a second node keep a copy. Nodes that run tasks
 * fetch the image from those that have it. Calls block. Results live in the context's arena. */
#ifndef SKEP_CTL_OPS_IMAGE_H
#define SKEP_CTL_OPS_IMAGE_H

#include <stdbool.h>
#include <stdio.h>

#include "ctl/client/context.h"
#include "proto/objects.pb-c.h"

/* One version of an image of the cluster. */
struct cluster_image {
    /* The image for a service's spec, "skep.internal/shop-web:latest@sha256:…". The digest covers
     * the layers and the configuration, so an unchanged source gives the same reference. */
    const char *reference;
    Skep__Platform *platform; /* for the spec's placement */
    const char *node;         /* the name of the node on which it was built or loaded */
    const Skep__Image *record;
};

/* A Compose file's `build` section. NULL or "" leaves a text out. Lists end with NULL, and may be
 * NULL themselves. */
struct image_build {
    const char *name;              /* "shop-web", or the service's `image` */
    const char *stack;             /* that will own the name */
    const char *context;           /* a folder of this host, or a Git URL */
    const char *dockerfile;        /* absolute, or relative to the context */
    const char *dockerfile_inline; /* the text, instead of `dockerfile` */
    const char *const *args;       /* "KEY=VALUE" */
    const char *const *labels;     /* "KEY=VALUE" */
    const char *target, *platform, *network;
    bool no_cache, pull;
    /* Further options of `docker build`, such as "--secret=id=a,src=/b", "--ssh=default",
     * "--add-host=a:1.2.3.4", "--build-context=a=/b", "--cache-from=a" or "--shm-size=1g". */
    const char *const *options;
    const char *node; /* builds there; by default where this name was built before */
    bool avoid_data;  /* without `node`, builds on a node that has no data, if there is one */
    FILE *output;     /* gets the build's output; NULL shows it only in a failure's warning */
};

/* Builds an image and records it as the current version of its name. The docker client of this host
 * sends the context, so .dockerignore and registry logins apply as usual. A failure changes
 * nothing in the cluster. */
int image_build(struct context *c, const struct image_build *b, struct cluster_image *ret,
                struct err *e) MUST_CHECK;

/* Does the same with an image of the local engine. */
int image_push(struct context *c, const char *name, struct cluster_image *ret,
               struct err *e) MUST_CHECK;

/* Finds the current version of a name such as "shop-web" or "shop-web:1", or the version that
 * a reference names. Returns -ERR_NOT_FOUND if none was built or pushed, also when the managers are
 * too old to know images. For a project that has built the name, the builds of other projects do
 * not count. `project` may be NULL. */
int image_find(struct context *c, const char *project, const char *name, struct cluster_image *ret,
               struct err *e) MUST_CHECK;

/* Returns when two nodes hold the image, or one if no other node is able to. It costs little when
 * they do already. */
int image_replicate(struct context *c, const struct cluster_image *image, struct err *e) MUST_CHECK;
/* Does that for each image that only one ready node has, and says so on `out`. It goes on after a
 * failure, and returns the first. */
int images_replicate_single(struct context *c, FILE *out, struct err *e) MUST_CHECK;
/* Has other nodes keep the images that this node keeps, because it is being removed. It goes on
 * after a failure, and returns the first. */
int image_hand_over(struct context *c, const char *node_id, struct err *e) MUST_CHECK;

/* ---- all images ---- */

/* The copy of an image on one engine. */
struct image_copy {
    const char *node_id, *node;
    const char *tag, *hex;       /* the engine's tag, and the digest in it */
    const struct strings *names; /* all of its tags there */
};
struct image_inventory {
    Skep__Image **images; /* sorted by name; the current version of a name comes first */
    size_t image_count;
    struct image_copy **copies;
    size_t copy_count;
};
/* Lists the records, and asks the engines of all ready nodes for their copies. Warns of each engine
 * that does not answer. */
int images_list(struct context *c, struct image_inventory *ret, struct err *e) MUST_CHECK;

/* Removes the earlier versions that no service or kept revision needs, and with `all` the current
 * ones too. *ret has the records and copies that were removed. Warns of copies that stay. If there
 * are names, removes the unneeded versions of just these images, current or not. */
int images_prune(struct context *c, bool all, const struct strings *names,
                 struct image_inventory *ret, struct err *e) MUST_CHECK;

/* Makes a task spec run the image, on nodes of its platform. */
void image_pin(struct context *c, const struct cluster_image *image, Skep__TaskSpec *task);

#endif
