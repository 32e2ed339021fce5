/* Gets the operator's yes before a command harms a protected project. The managers decide what harm
 * is, and refuse it without that yes (managerd/requests/core/harm.h). */
#ifndef SKEP_CTL_SHOW_CONSENT_H
#define SKEP_CTL_SHOW_CONSENT_H

#include "ctl/cli/cli.h"
#include "proto/plan.pb-c.h"

/* Reads --yes. Without it, a command that has this option asks when a write is refused. */
void consent_init(struct ctl *c);
/* Lists the harms and asks, also after an earlier question. Fails without a terminal. */
int consent_ask(struct ctl *c, char *const *harms, size_t count, struct err *e) MUST_CHECK;
/* Does so for a plan, which may be NULL, unless the command has its yes already. */
int consent_to_plan(struct ctl *c, const Skep__PlanResponse *plan, struct err *e) MUST_CHECK;
typedef int consent_writes_fn(struct ctl *c, const void *ctx);
/* Makes a command's writes in a silent dry run, to ask once and before the first of them. */
int consent_rehearse(struct ctl *c, consent_writes_fn *writes, const void *ctx,
                     struct err *e) MUST_CHECK;
/* Says at a terminal which mirrors the writes would leave with one current copy. For a protected
 * project, a command that has the option --yes asks, provided that somebody can answer. */
int consent_to_one_copy(struct ctl *c, consent_writes_fn *writes, const void *ctx,
                        struct err *e) MUST_CHECK;
/* Is ctl_each() after such a rehearsal. */
int consent_each(struct ctl *c, ctl_one_fn *one);

#endif
