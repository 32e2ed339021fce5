/* Resolves images to the digest that their tag has in the registry, and to their platforms. */
#ifndef SKEP_CTL_SPEC_IMAGE_H
#define SKEP_CTL_SPEC_IMAGE_H

#include "ctl/cli/cli.h"
#include "proto/specs.pb-c.h"

/* A registry's answer about one image. */
struct image {
    struct image *next;
    const char *asked;  /* "nginx:1" */
    const char *name;   /* "nginx:1@sha256:…"; "": no registry could be asked */
    const char *reason; /* why not; NULL when no engine runs on this host */
    int64_t pulled_at;  /* see ctl/compose/pulled.h */
    size_t platform_count;
    Skep__Platform **platforms; /* any of them; none: not known */
};
/* The images that were looked up so far. */
struct images {
    struct image *first;
    const char *stack;  /* whose own builds come first; may be NULL */
    bool registry_only; /* images of the cluster do not hide those of registries */
    bool quiet;         /* a failed lookup prints no warning */
};

/* NULL after a warning when no registry could be asked. */
const struct image *image_resolve(struct images *known, struct ctl *c,
                                  const Skep__ContainerSpec *k);
/* Says why image_resolve() has returned NULL for this name. */
const char *image_failure(const struct images *known, const char *asked);
/* The task runs it, on nodes that can. */
void image_put(const struct image *image, struct arena *a, Skep__TaskSpec *task);

#endif
