/* Reads affinities such as "service==db" or "20:image!=~nginx:1", and tells which services they
 * name. Pure. */
#ifndef SKEP_COMMON_MODEL_AFFINITY_H
#define SKEP_COMMON_MODEL_AFFINITY_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/err.h"

enum {
    AFFINITIES_MAX = 16, /* of one service */
    AFFINITY_VALUE_BYTES_MAX = 255,
    AFFINITY_WEIGHT = 1, /* of a soft rule that names none */
    AFFINITY_WEIGHT_MAX = 100,
};

struct affinity {
    bool by_image;   /* the value is an image, not the name of a service */
    bool apart;      /* != */
    unsigned weight; /* 0: the rule is hard */
    char value[AFFINITY_VALUE_BYTES_MAX + 1];
};

int affinity_parse(const char *text, struct affinity *ret, struct err *e) MUST_CHECK;
/* Returns the rule's normal form, which has no spaces. */
char *affinity_text(struct arena *a, const struct affinity *rule);
/* Tells whether the rule is about a service with this name and image. A rule's image without a tag
 * stands for all tags. Digests and the names of the default registries are ignored. */
bool affinity_names(const struct affinity *rule, const char *service, const char *image);

#endif
