/* Prints the report of a dry run (ctl/ops/plan_report.h) for people. Its length has a limit,
 * however many services and tasks the plan has. */
#ifndef SKEP_CTL_SHOW_PLAN_H
#define SKEP_CTL_SHOW_PLAN_H

#include <jansson.h>
#include <stdio.h>

void plan_print(FILE *out, const json_t *report);

#endif
