/* Says what the comparison of a mirror's copies has found. Pure. */
#ifndef SKEP_COMMON_MODEL_COMPARISON_H
#define SKEP_COMMON_MODEL_COMPARISON_H

#include "common/model/mirror.h"

#define COMPARISON_SAVED "overwritten" /* the folder beside a side's data */

/* Returns empty findings in place of NULL. */
const Skep__MirrorFindings *comparison_findings(const Skep__MirrorFindings *findings);
/* Returns a short, printable form of a host's or a user's text. */
char *comparison_text(struct arena *a, const char *text);
/* Adds a file's name, unless it is there or enough others are. */
void comparison_add_file(struct arena *a, Skep__MirrorFindings *findings, const char *name);
/* Tells whether only this side was interrupted since the copies were last equal. */
bool comparison_blames(const Skep__Mirror *m, const Skep__MirrorSide *side);
/* Tells whether used blocks differ, and the standby side's version must not be overwritten. */
bool comparison_favours_standby(const Skep__Mirror *m);
/* Describes m->difference in sentences, without the last full stop. */
const char *comparison_report(struct arena *a, const Skep__Mirror *m);

#endif
