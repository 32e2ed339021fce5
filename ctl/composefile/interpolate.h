/* Expands variables in compose files: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?what to do},
 * ${NAME:+instead} (without the colon an empty value counts as one), $$ for a dollar sign.
 * As in `docker stack`, only ${...} is replaced in a default, and any other dollar sign is an
 * error. As in Compose, a default is expanded like other text, and a lone dollar sign stands for
 * itself. Pure: the caller supplies the values. */
#ifndef SKEP_CTL_COMPOSEFILE_INTERPOLATE_H
#define SKEP_CTL_COMPOSEFILE_INTERPOLATE_H

#include "ctl/parse/parse.h"
#include "ctl/composefile/value.h"

enum {
    INTERPOLATE_BYTES_MAX = 1 << 20, /* of one text afterwards */
    INTERPOLATE_DEPTH_MAX = 8,       /* defaults in defaults */
    INTERPOLATE_UNSET_MAX = 256,     /* names that are remembered for warnings */
    INTERPOLATE_ERRORS_MAX = 100,
    INTERPOLATE_USES_MAX = 1024,
};

/* A set of variables. Those of `first` take precedence over its own. */
struct scope {
    const struct scope *first; /* may be NULL */
    size_t count;
    Skep__KeyValue **items; /* filled with kv_set() */
};

/* Returns NULL when the variable is not set. */
const char *scope_get(const struct scope *s, const char *name);

struct variables {
    parse_env_fn *get;         /* getenv: selects the syntax of `docker stack` */
    const struct scope *scope; /* in place of get: selects the syntax of Compose */
    struct strings *errors; /* unless NULL, interpolate_tree() adds its errors here and goes on */
    struct strings unset;   /* names that had no value and no default, once each */
    bool malformed;         /* the latest error was one of syntax */
    bool missed;            /* some variable had no value, with or without a default */
};

int interpolate_text(struct arena *a, const char *text, struct variables *v, const char **ret,
                     struct err *e) MUST_CHECK;
/* Every text of a tree but the keys. Errors name file and line. */
int interpolate_tree(struct arena *a, const struct member *m, struct variables *v,
                     const struct value **ret, struct err *e) MUST_CHECK;
/* A dollar sign of n's texts is written as two, so that they mean themselves when read again. */
const struct value *interpolate_escape(struct arena *a, const struct value *n);

/* How a tree refers to a variable. */
struct variable_use {
    const char *name;
    const char *standard, *alternate; /* the words after - and +; "" when there is none */
    bool required;
};
struct variable_uses {
    size_t count;
    struct variable_use **items;
};
/* Adds the variables that the texts of v refer to, each once and at most INTERPOLATE_USES_MAX. */
void interpolate_find_uses(struct arena *a, const struct value *v, struct variable_uses *to);

#endif
