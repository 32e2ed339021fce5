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
/* Asks about what is often a mistake, but may be meant. Only warns in a script, in a dry run, with
 * --yes, and in a command without that option. */
int consent_ask_or_warn(struct ctl *c, char *const *risks, size_t count, struct err *e) MUST_CHECK;
/* Makes a command's writes in a silent dry run, to ask once and before the first of them. */
int consent_rehearse(struct ctl *c, int (*writes)(struct ctl *c, const void *ctx), const void *ctx,
                     struct err *e) MUST_CHECK;
/* Says at a terminal which mirrors a silent write would leave with one current copy. Fails only if
 * it was interrupted, because the real write reports all other errors. */
int consent_tell_of_mirrors(struct ctl *c, int (*write)(struct ctl *c, const void *ctx),
                            const void *ctx, struct err *e) MUST_CHECK;
/* Is ctl_each() after such a rehearsal. */
int consent_each(struct ctl *c, ctl_one_fn *one);

#endif
