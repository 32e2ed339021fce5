/* Plans and applies the actions of `ctl ui --write`. Both requests have the body of action.h. */
#ifndef SKEP_CTL_UI_CHANGES_H
#define SKEP_CTL_UI_CHANGES_H

#include "ctl/api/http/api.h"

/* Answers {command, version, revision, revisions?} and either `plan` (ctl/ops/plan_report.h) or
 * `refusal`, which says why the action cannot be done. It changes nothing. */
api_handler ui_change_plan;
/* Applies the action, or answers 409 if the target no longer has the version of the plan. It does
 * not wait for the tasks. */
api_handler ui_change_apply;

#endif
