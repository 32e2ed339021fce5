/* Reads the leader's list of the cluster's problems, for commands and the web page. */
#ifndef SKEP_CTL_OPS_PROBLEMS_H
#define SKEP_CTL_OPS_PROBLEMS_H

#include <jansson.h>

#include "ctl/client/objects.h"
#include "proto/problems.pb-c.h"

#define PROBLEMS_FROZEN_TEXT                                                                       \
    "The cluster's state is frozen: what is shown of nodes and tasks may be out of date, and the " \
    "tasks of a failed node are not replaced."
#define PROBLEM_NEXT "Next: " /* begins the line with a problem's command */
#define PROBLEMS_NO_BACKUPS_TEXT                                                                   \
    "The cluster makes no backups by itself. Set them up with 'ctl backup configure'."

/* The list lives in the context's arena. A manager that is too old to keep one yields a list that
 * says so under `unchecked`. */
int problems_get(struct context *c, const Skep__ProblemListResponse **ret,
                 struct err *e) MUST_CHECK;
/* Tells whether the cluster is known to have no backup repository. Only admins can know. */
bool problems_lack_backups(const struct context *c, const Skep__ProblemListResponse *list);

/* Tells whether a problem is a fault, and not only something that waits. Pure, like the rest. */
bool problem_is_fault(const Skep__Problem *p);
const char *problem_severity_name(const Skep__Problem *p);
/* Chooses the problem whose command comes next: a remedy before a command that only shows more,
 * and otherwise the first. Either may be NULL, and `first` is the result of an earlier call. */
const Skep__Problem *problem_to_follow(const Skep__Problem *first, const Skep__Problem *second);
/* These five return what is safe to print. A sentence is "node w1 is down". */
const char *problem_safe(struct arena *a, const char *text);
const char *problem_headline(struct arena *a, const Skep__Problem *p);
const char *problem_explanation(struct arena *a, const Skep__Problem *p, bool in_full);
json_t *problem_texts_json(struct arena *a, char *const *texts, size_t count);
json_t *problem_json(struct arena *a, const Skep__Problem *p);
/* Tells whether no problem is open and everything was checked. */
bool problems_healthy(const Skep__ProblemListResponse *list);
/* Returns {Healthy, Frozen, Problems, Recent, Omitted, Unchecked, Nodes, Services, NoBackups},
 * which the caller owns. A problem is {Code, Severity, Kind, ID, Name, Summary, Explanation,
 * Command, Detail, StartedAt, EndedAt}. Severity is "notice", "warning" or "critical", times are
 * RFC 3339 or null, and texts are safe to print. */
json_t *problems_json(struct arena *a, const Skep__ProblemListResponse *list, bool no_backups);

#endif
