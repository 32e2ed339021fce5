/* Reads a password, a key or a secret URL that is not to appear on the command line. */
#ifndef SKEP_CTL_CMD_SECRET_LINE_H
#define SKEP_CTL_CMD_SECRET_LINE_H

#include "ctl/cli/cli.h"

/* Reads the only line of a file (common/saved_file.h). For the path "-", a terminal is asked
 * without echo. `what` names the content, such as "password". Errors never quote it. */
int secret_line_read(struct ctl *c, const char *path, const char *what, char **ret_line,
                     struct err *e) MUST_CHECK;

#endif
