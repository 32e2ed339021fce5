/* Implements the `secret` commands of the orchestrator's stories (orchestrator_script.h). */
#ifndef SKEP_TEST_LIB_SECRET_SCRIPT_H
#define SKEP_TEST_LIB_SECRET_SCRIPT_H

#include "test/sim/cluster_world.h"

/* Runs the words after `secret`. Returns the lines to print. */
const char *secret_script_run(struct world *w, struct arena *a, char *words);

#endif
