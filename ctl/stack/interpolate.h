/* Expands variables in compose files: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?what to do},
 * ${NAME:+instead} (without the colon an empty value counts as one), $$ for a dollar sign. In a
 * default only ${...} is replaced: it may be a password's hash. Pure: where values come from is the
 * caller's. */
#ifndef SKEP_CTL_STACK_INTERPOLATE_H
#define SKEP_CTL_STACK_INTERPOLATE_H

#include "ctl/parse/parse.h"
#include "ctl/stack/value.h"

enum {
    INTERPOLATE_BYTES_MAX = 1 << 20, /* of one text afterwards */
    INTERPOLATE_DEPTH_MAX = 8,       /* defaults in defaults */
    INTERPOLATE_UNSET_MAX = 256,     /* names that are remembered for warnings */
};

struct variables {
    parse_env_fn *get;    /* getenv */
    struct strings unset; /* names that had no value and no default, once each */
};

int interpolate_text(struct arena *a, const char *text, struct variables *v, const char **ret,
                     struct err *e) MUST_CHECK;
/* Every text of a tree but the keys. Errors name file and line. */
int interpolate_tree(struct arena *a, const struct member *m, struct variables *v,
                     const struct value **ret, struct err *e) MUST_CHECK;
/* A dollar sign of n's texts is written as two, so that they mean themselves when read again. */
const struct value *interpolate_escape(struct arena *a, const struct value *n);

#endif
