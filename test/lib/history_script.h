/* Adds commands about revisions to the stories of orchestrator_script.h.
 *
 *   revisions service/NAME|stack/NAME          prints the history
 *   restore service/NAME|stack/NAME NUMBER     rolls back to a revision
 *   upgrade                                    raises the feature level to the newest */
#ifndef SKEP_TEST_LIB_HISTORY_SCRIPT_H
#define SKEP_TEST_LIB_HISTORY_SCRIPT_H

#include "common/buf.h"
#include "test/sim/cluster_world.h"

/* Runs the command and appends its output to out. Returns false if verb is not one of these. */
bool history_script_command(struct world *w, const char *verb, char *rest, struct buf *out);
/* Returns a line for each revision, such as "2 update: web nginx:2 completed, db nginx:1". */
const char *history_script_text(const struct store *s, const char *ref, struct arena *a);

#endif
