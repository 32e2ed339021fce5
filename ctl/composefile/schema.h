/* Describes a key of a Compose or stack file: the shape of its value, and what becomes of it.
 * keys.c has the table. Reading, merging, printing and conversion all follow it. */
#ifndef SKEP_CTL_COMPOSEFILE_SCHEMA_H
#define SKEP_CTL_COMPOSEFILE_SCHEMA_H

#include "ctl/composefile/reader.h"

/* In brackets: what files may write instead of the normal form. */
enum shape {
    SHAPE_TEXT,
    SHAPE_BOOL,    /* true or false (yes, no, on, off) */
    SHAPE_NUMBER,  /* an integer in decimal (0x10, 020) */
    SHAPE_MODE,    /* a file mode: like SHAPE_NUMBER, but quoted values may use other bases too */
    SHAPE_SIZE,    /* a number of bytes (64m) */
    SHAPE_PATH,    /* a text; relative paths start at the first file's folder */
    SHAPE_TEXTS,   /* a list of texts (one text alone) */
    SHAPE_PATHS,   /* a list of paths (one alone) */
    SHAPE_HOSTS,   /* a list of NAME:ADDRESS (a mapping) */
    SHAPE_NAMES,   /* a list of names (a mapping's keys); not merged but replaced */
    SHAPE_WORDS,   /* a list of words (a line, cut as a shell does); not merged but replaced */
    SHAPE_TEST,    /* a list of words (a line for a shell); not merged but replaced */
    SHAPE_VARS,    /* like SHAPE_PAIRS, but a name may lack a value */
    SHAPE_PAIRS,   /* a mapping of texts (a list of NAME=VALUE) */
    SHAPE_RECORD,  /* a mapping with the keys of `keys` */
    SHAPE_RECORDS, /* a list of records (what `complete` understands) */
    SHAPE_NAMED,   /* a mapping from names to records (a list of names) */
    SHAPE_ANY,     /* kept as it is */
};

enum fate {
    FATE_USED,       /* conversion has code for it */
    FATE_OPTION,     /* becomes the option of its row in ctl/model/service_fields.c */
    FATE_NO_CLUSTER, /* read and printed, but the plan refuses it and says why */
    FATE_UNUSED,     /* read, but without effect; one warning lists all such keys */
    /* The values of the following keys are not read. */
    FATE_UNSUPPORTED,  /* kept as it is, and listed in that warning */
    FATE_UNKNOWN,      /* listed in that warning too, but dropped: docker does not know the key */
    FATE_DEPRECATED,   /* kept without effect; a warning says why */
    FATE_REFUSED,      /* an error says why */
    FATE_ABSENT,       /* the dialect does not have the key */
    FATE_PROJECT_ONLY, /* the same, and the error points to `ctl compose up` */
};

/* Adds the normal form of m, a record or a text that stands for one, to the list or mapping `to`.
 */
typedef int schema_complete_fn(struct compose *c, const struct member *m, struct value *to,
                               struct err *e);

/* Replaces m's value, which is not null, with its long form, before the key's shape is applied. */
typedef int schema_expand_fn(struct compose *c, const struct member *m, const struct value **ret,
                             struct err *e);

struct conversion;
/* Converts the key m of a project's service to what it means on a cluster. */
typedef void convert_fn(struct conversion *c, const struct member *m);

/* Only the keys of a project have these. */
enum key_flags {
    KEY_REPLACED = 1 << 0,     /* a later file's value replaces the earlier one, even if null */
    KEY_NULL_WINS = 1 << 1,    /* a later file's name without a value replaces the earlier value */
    KEY_UNIQUE = 1 << 2,       /* of list items with the same identity, the last one counts */
    KEY_KEEPS_EMPTY = 1 << 3,  /* the model keeps 0, false and an empty list or mapping */
    KEY_OMITS_ZERO = 1 << 4,   /* the model omits the texts "0" and "0s" */
    KEY_DEFAULT_TRUE = 1 << 5, /* the model omits true and keeps false */
    KEY_IN_JSON = 1 << 6,      /* JSON has the key even when the model omits it */
    KEY_NO_ZERO_IN_JSON = 1 << 7,
    KEY_LATER_ITEMS = 1 << 8, /* only the later items stay, merged over their earlier selves */
};

/* A key as one dialect has it. A list of keys ends with a NULL name. */
struct key {
    const char *name;
    enum shape shape;
    const char *flag; /* gets the value, or each of them; NULL: conversion has code for it */
    const struct key *keys;
    schema_complete_fn *complete; /* may be NULL */
    schema_expand_fn *expand;     /* may be NULL */
    unsigned flags;
    /* The members that identify a record when files are merged ("a b=default"). Of two records that
     * differ in these, a list keeps both, and a key keeps the later. */
    const char *same_by;
    convert_fn *convert; /* may be NULL */
    enum fate fate;
    const char *why;
};

/* One column of the table. */
struct dialect {
    bool is_project;
    const struct key *root, *service;
    struct strings project_only; /* the names of the keys with FATE_PROJECT_ONLY */
};

/* keys.c */
const struct dialect *keys_of_stack(void);
const struct dialect *keys_of_project(void);

/* reader.c: returns the normal form of m, a document of c's dialect. Invalid
 * values are left out and added to c->errors. Fails only when reading cannot go on. */
int compose_read(struct compose *c, const struct member *m, const struct value **ret,
                 struct err *e) MUST_CHECK;

/* NULL when there is none. */
const struct key *schema_find(const struct key *keys, const char *name);
/* Returns the key that an unknown name probably meant; NULL when no key is similar. */
const char *schema_nearest(const struct key *keys, const char *name);

#endif
