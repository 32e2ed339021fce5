/* Begins a command with its project and cluster. At a terminal, a deployment that has only routine
 * to report ends on that line. A process has one heading at a time. */
#ifndef SKEP_CTL_SHOW_HEADING_H
#define SKEP_CTL_SHOW_HEADING_H

#include "ctl/cli/cli.h"

/* Tells whether both streams go to a terminal, as text. */
bool heading_is_for_person(const struct ctl *c);
/* Tells whether a script gets both streams in one pipe or file, as after 2>&1. */
bool streams_are_merged(const struct ctl *c);
/* Tells whether c->err may get routine remarks. A script that keeps it apart from the output takes
 * any line there for trouble, as cron does. */
bool remarks_are_welcome(const struct ctl *c);
/* kind is "Project" or "Stack". With `folds`, the caller must call heading_end(). */
void heading_begin(struct ctl *c, const char *kind, const char *name, bool folds);
/* Returns the stream for a line of c->out that an unchanged deployment prints too. While the
 * heading folds, such lines are held until c->out gets any other. */
FILE *heading_routine(const struct ctl *c);
/* Does the same for a line of c->err that is no warning. */
FILE *heading_note(const struct ctl *c);
/* After a success without any other line on c->out, says that nothing has changed. Further calls do
 * nothing. */
void heading_end(struct ctl *c, bool succeeded);

#endif
