/* Compares and replaces single files in the volume of a stored folder (stored.h). It goes through
 * the container of a service that mounts them, which need not run. */
#ifndef SKEP_CTL_COMPOSE_STORED_FILE_H
#define SKEP_CTL_COMPOSE_STORED_FILE_H

#include "ctl/compose/stored.h"

/* Gives `it->files` their local content, and keeps their owners and modes, or only checks them. */
int stored_file_send(const struct storage *st, const struct stored *it, bool check_only,
                     struct err *e) MUST_CHECK;
/* Returns " --send FILE" for each text file that the checkout has edited, or "". */
const char *stored_file_edits(const struct storage *st, const struct stored *it);

#endif
