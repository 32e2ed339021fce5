/* Escapes control characters (ESC as ^[) in all output to the operator's terminal, which would
 * otherwise interpret text from workers, containers and other operators. Only ctl's own control
 * sequences bypass the escaping (struct ctl). Output to files and pipes is unchanged. */
#ifndef SKEP_CTL_SHOW_TERMINAL_H
#define SKEP_CTL_SHOW_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include <protobuf-c/protobuf-c.h>

#include "common/arena.h"

/* Returns a stream that escapes what is written to it and forwards it to `terminal`. Closing the
 * stream leaves `terminal` open. */
FILE *terminal_stream(FILE *terminal);
/* Tells whether `out` is /dev/null, as in a cron job, which would mail any remark. */
bool output_is_discarded(FILE *out);
/* Prints a log line, escaped but with its colours. The caller writes the newline. */
void terminal_put_log(FILE *terminal, const void *line, size_t size);

/* Escapes newlines, carriage returns and tabs as \n, \r and \t, for layouts in which they have a
 * meaning. Returns a copy in a, or s itself. */
const char *terminal_line(struct arena *a, const char *s);
/* Returns a copy of m with terminal_line() applied to all its strings. */
ProtobufCMessage *terminal_lines(struct arena *a, const ProtobufCMessage *m);

#endif
