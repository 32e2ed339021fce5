/* Describes the plan of a dry run as JSON; docs/reference/updates.md lists the members. Names and
 * values are safe to print, and secrets never appear. */
#ifndef SKEP_CTL_OPS_PLAN_REPORT_H
#define SKEP_CTL_OPS_PLAN_REPORT_H

#include <jansson.h>

#include "ctl/ops/dry_run.h"

/* Call it after dry_run_ask() has succeeded. The caller owns *ret. */
int plan_report(struct dry_run *d, json_t **ret, struct err *e) MUST_CHECK;
/* Describes a service whose spec the plan does not change. The caller owns the result. */
json_t *plan_report_service(struct arena *a, const Skep__PlanService *s);

#endif
