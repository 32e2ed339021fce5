/* Implements Go's text/template over JSON values, as far as docker's users need it:
 *
 *   values     . .A.B $ $x.A "text" `text` 12 1.5 true false nil (a | b).A
 *   commands   a value, or a function with its arguments; a | b; $x := a; $x = a
 *   blocks     {{if a}} {{else if b}} {{else}} {{end}}, {{range $i, $v := a}} with {{break}} and
 *              {{continue}}, {{with a}}, {{define "x"}}, {{template "x" a}}, {{block "x" a}}
 *   functions  and or not, eq ne lt le gt ge, index slice len, print println printf, html js
 *              urlquery, and the caller's besides
 *   comments and trim markers: {{- a -}}
 *
 * Objects are maps, unless members that begin with '_' say more: "_fields" makes it a structure, of
 * which so many members are printed, in their order, and others exist but for its own are an error;
 * "_json" is what functions see instead of the object, "_text" how it is printed, "_printed" how it
 * is where that differs from its text.
 *
 * A template that someone else wrote costs no more than its limits. Pure. */
#ifndef SKEP_COMMON_TEMPLATE_TEMPLATE_H
#define SKEP_COMMON_TEMPLATE_TEMPLATE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/arena.h"
#include "common/buf.h"
#include "common/err.h"

enum {
    TEMPLATE_ACTIONS_MAX = 4096,
    TEMPLATE_DEPTH_MAX = 32, /* nesting of blocks, parentheses and template calls */
    TEMPLATE_ARGS_MAX = 16,  /* of a function */
    TEMPLATE_VARS_MAX = 32,  /* that one place can see */
};

struct template_run;

/* Values are JSON. NULL is "no value": a field that is not there. A text may hold any bytes.
 * args are borrowed; *ret becomes the caller's. */
typedef int template_call_fn(struct template_run *r, json_t *const *args, size_t count,
                             json_t **ret);

struct template_function {
    const char *name;
    size_t args_min, args_max; /* with what comes through a pipe, the last */
    template_call_fn *call;
    enum { TEMPLATE_ALL_ARGS, TEMPLATE_ARGS_WHILE_TRUE, TEMPLATE_ARGS_WHILE_FALSE } evaluates;
};

/* Where in the text an error belongs: an action without its braces. */
struct template_place {
    const char *action;
    size_t size;
    size_t line; /* 1 is the first */
};

struct template
{
    struct template_node *first;
    struct template_definition *definitions;
    struct template_place failed; /* after an error */
};

/* text is borrowed, the rest is a's. functions, or NULL, ends with one that has no name. An error
 * says what is wrong, not where. -ERR_INVALID. */
int template_parse(struct arena *a, const char *text, size_t size,
                   const struct template_function *functions, struct template *ret,
                   struct err *e) MUST_CHECK;

/* Fields that data like shape cannot have: -ERR_INVALID. An empty object in it may have any. */
int template_check_fields(struct template *t, json_t *shape, struct err *e) MUST_CHECK;

/* Evaluates a method call {{of.name arg}}. */
typedef int template_method_fn(struct template_run *r, json_t *of, const char *name,
                               const json_t *arg, json_t **ret);

struct template_options {
    json_t *data;
    bool strict;                /* a missing map key is an error instead of "no value" */
    template_method_fn *method; /* NULL: values have no methods */
    size_t bytes_max; /* that all functions may make together, and actions, at 64 bytes each */
    void *ctx;        /* for the caller's functions: template_ctx() */
};

/* Appends the text to out. -ERR_INVALID; -ERR_TOO_BIG beyond out's maximum or bytes_max. */
int template_run(struct template *t, const struct template_options *o, struct buf *out,
                 struct err *e) MUST_CHECK;

/* ---- for functions ---- */

void *template_ctx(const struct template_run *r);
int template_fail(struct template_run *r, const char *format, ...) PRINTF(2, 3);
/* How the value is printed: -ERR_TOO_BIG beyond the maximum of b. */
int template_print(struct buf *b, const json_t *value) MUST_CHECK;
/* Functions that make a text: begin, append, and end with the last rc; b is gone then. */
struct buf template_text_begin(const struct template_run *r);
int template_text_end(struct template_run *r, struct buf *b, int rc, json_t **ret);
/* "" when it is no text; terminated. */
const char *template_arg_text(json_t *const *args, size_t count, size_t i);

#endif
