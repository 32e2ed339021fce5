/* Prints the output of list and inspect commands: docker's tables, --format, -q, JSON arrays. Rows
 * are JSON objects whose keys are the fields of --format; keys that begin with '_' are private
 * ("_Label" is behind {{.Label "k"}}). */
#ifndef SKEP_CTL_SHOW_OUTPUT_H
#define SKEP_CTL_SHOW_OUTPUT_H

#include <jansson.h>
#include <stdio.h>

#include "common/template/template.h"
#include "ctl/cli/cli.h"
#include "ctl/model/kinds.h"

enum { OUTPUT_CELL_MIN = 10, OUTPUT_CELL_PADDING = 3 }; /* docker's tabwriter */

/* Lays out lines of cells between tabs: every cell but a line's last is padded to its column's
 * width (at least OUTPUT_CELL_MIN with OUTPUT_CELL_PADDING blanks behind the text). Pure. */
void output_table(FILE *out, const char *const lines[], size_t count);

/* Prints rows (a JSON array, taken) as the command's --format and --quiet ask. Returns the exit
 * status. */
int output_rows(struct ctl *c, const struct listing *l, json_t *rows);
/* Prints objects (a JSON array, taken) as an indented array, or each through --format. */
int output_objects(struct ctl *c, json_t *objects);
/* Prints an object on its own line as --format asks, and takes ownership of it. Returns the exit
 * status. */
int output_object(struct ctl *c, json_t *object);

/* The template functions that docker adds to those of common/template/template.h. Their ctx is NULL
 * except for list rows, where `json` sorts the keys. output_head_functions are for table headers,
 * whose words they leave unchanged, as in docker. */
extern const struct template_function output_functions[], output_head_functions[];
template_method_fn output_method;
/* Converts an object to what `--format` sees in the inspect commands; the caller owns the result.
 * Returns NULL when docker has no such object type. typed.c */
json_t *output_typed(json_t *object);

/* The inspect commands: one adds the object that an argument names to the array that its ctx is,
 * or, when asked to be `pretty`, prints it. Returns the exit status. */
int output_inspected(struct ctl *c, ctl_one_fn *one);

#endif
