/* What a compose file says, as the options of a command that makes the same thing: a service of a
 * stack is what `ctl service create` would have made, parsed by the same functions. Remembers which
 * line every option came from, so that errors name the line and not the option. */
#ifndef SKEP_CTL_COMPOSEFILE_OPTIONS_H
#define SKEP_CTL_COMPOSEFILE_OPTIONS_H

#include "ctl/cli/cli.h"
#include "ctl/composefile/schema.h"

struct origin {
    const char *flag, *text, *where;
    const struct member *from;
};

struct options {
    struct ctl *ctl;
    struct flags *flags; /* freed by options_deinit() */
    size_t origin_count;
    struct origin **origins;
};

/* command: "service create". */
void options_init(struct options *o, struct ctl *c, const char *command);
void options_deinit(struct options *o);

/* One option. from and where are for errors. */
int options_put(struct options *o, const struct origin *option, struct err *e) MUST_CHECK;
/* Gives the key's flag m's text, or each of its items. */
int options_put_member(struct options *o, const struct key *key, const struct member *m,
                       const char *where, struct err *e) MUST_CHECK;
/* Every member of a record whose key has a flag, and those of records in it. */
int options_put_record(struct options *o, const struct key *keys, const struct value *record,
                       const char *where, struct err *e) MUST_CHECK;
/* Arguments of the command; called once. */
void options_put_args(struct options *o, const struct strings *args);

/* What the command's own functions do with the options: make(ctl, ctx, e) sees them as its flags.
 * An error is told as one of the file: of the line that an option came from, or of `from`. */
typedef int options_make_fn(struct ctl *c, void *ctx, struct err *e);
int options_make(struct options *o, options_make_fn *make, void *ctx, const struct origin *whole,
                 struct err *e) MUST_CHECK;

/* "key=value" as a field of a comma-separated list, after what is there; text may be NULL. */
const char *options_field(struct arena *a, const char *text, const char *key, const char *value);
/* Adds "field=key=value" to fields for each member of pairs, which may be NULL. */
void options_add_pairs(struct arena *a, struct strings *fields, const char *field,
                       const struct value *pairs);

#endif
