/* Words the record of a drill for `backup ls` and the web page. */
#ifndef SKEP_CTL_OPS_DRILL_H
#define SKEP_CTL_OPS_DRILL_H

#include "common/arena.h"
#include "proto/backups.pb-c.h"

/* Returns a text such as "restored and started on Sunday, in 4 minutes", without a period. */
const char *drill_text(struct arena *a, const Skep__BackupDrill *d);

#endif
