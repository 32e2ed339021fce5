/* Declares what template_parse.c (blocks) and template_operand.c (the inside of actions) share. */
#ifndef SKEP_COMMON_TEMPLATE_TEMPLATE_PARSER_H
#define SKEP_COMMON_TEMPLATE_TEMPLATE_PARSER_H

#include "common/template/template_tree.h"

struct template_parser {
    struct arena *arena;
    const struct template_function *functions;
    const char *rest, *limit; /* of the text, yet to be read */
    const char *at, *end;     /* of the action */
    bool trim;                /* the action eats the white space behind it */
    const char *vars[TEMPLATE_VARS_MAX];
    size_t var_count;
    unsigned depth, actions;
    unsigned ranges; /* {{range}} blocks around the action */
    struct template_definition *definitions;
    struct template_place *place; /* of the action; its line goes on from there */
    struct err *e;
};

#define template_parse_fail(p, ...) err_set((p)->e, ERR_INVALID, __VA_ARGS__)

bool template_is_space(char c);
void template_skip_space(struct template_parser *p);
/* Consumes text, or a whole word, if it comes next. */
bool template_take(struct template_parser *p, const char *text);
bool template_take_keyword(struct template_parser *p, const char *word);
/* Reads the quoted string that comes next. */
int template_read_text(struct template_parser *p, struct operand *ret);
/* Reads a pipeline up to the end of the action or a ')'. */
int template_read_pipeline(struct template_parser *p, struct pipeline **ret);

#endif
