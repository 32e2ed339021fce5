/* Defines the parse tree that template_parse.c builds for template_check.c and template_run.c. */
#ifndef SKEP_COMMON_TEMPLATE_TEMPLATE_TREE_H
#define SKEP_COMMON_TEMPLATE_TEMPLATE_TREE_H

#include "common/template/template.h"

enum operand_type {
    OPERAND_DOT,    /* . and .A.B */
    OPERAND_VAR,    /* $ and $x.A */
    OPERAND_TEXT,   /* "a" */
    OPERAND_CONST,  /* number, true, false, nil */
    OPERAND_CALL,   /* a function */
    OPERAND_PARENS, /* (a | b).A */
};

struct operand {
    enum operand_type type;
    const char *text; /* TEXT; CONST: as JSON */
    size_t size;
    size_t var; /* its place among the variables; 0 is $ */
    const struct template_function *function;
    struct pipeline *inner;
    const char **fields;
    size_t field_count;
    struct operand *next;
};

struct command {
    struct operand *first; /* the function, if it is a call */
    size_t count;
    struct command *next; /* behind the | */
};

struct pipeline {
    struct command *first;
    size_t vars[2]; /* that are set: the value, in a range also index and value */
    size_t var_count;
};

enum node_type {
    NODE_TEXT,
    NODE_VALUE,
    NODE_IF,
    NODE_RANGE,
    NODE_WITH,
    NODE_BREAK,
    NODE_CONTINUE,
    NODE_TEMPLATE,
};

/* A template from {{define}} or {{block}}, or a name that so far was only called. */
struct template_definition {
    const char *name;
    bool is_defined;
    struct template_place place; /* of the first action that names it */
    struct template_node *body;
    struct template_definition *next;
};

struct template_node {
    enum node_type type;
    struct template_place place;        /* TEXT: the text itself */
    struct pipeline *pipeline;          /* TEMPLATE: may be NULL */
    struct template_node *body, *other; /* other: else */
    const struct template_definition *called;
    struct template_node *next;
};

/* Go's own functions, see template.h; ends with one that has no name. */
extern const struct template_function template_functions[];

/* template_value.c */
bool template_truth(const json_t *value);
/* Return a value's JSON form, and its printed form (NULL: same as its JSON); both are borrowed. */
json_t *template_json_of(json_t *value);
json_t *template_text_of(json_t *value, bool printed);
bool template_is_struct(const json_t *value);
/* Returns the keys of a map, sorted, or of a structure, in its order. Leaves out the internal keys
 * that begin with '_'. The caller frees the array. */
const char **template_keys(json_t *object, size_t *ret_count);
/* template_format.c: implements printf; args[0] is the format. */
int template_format(struct template_run *r, struct buf *out, json_t *const *args, size_t count);
/* -ERR_INVALID, with the fields that there are. */
int template_no_field(json_t *value, const char *name, struct err *e);

#endif
