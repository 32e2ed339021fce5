/* Prints the report of `node what-if` (ctl/ops/what_if.h) for people. Its length has a limit. */
#ifndef SKEP_CTL_SHOW_WHAT_IF_H
#define SKEP_CTL_SHOW_WHAT_IF_H

#include <jansson.h>
#include <stdio.h>

void what_if_print(FILE *out, const json_t *report);

#endif
