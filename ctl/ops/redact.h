/* Hides passwords that were put into a spec as plain text. It judges by names, so it cannot find
 * every password; the data of secrets is never in a spec. Pure. */
#ifndef SKEP_CTL_OPS_REDACT_H
#define SKEP_CTL_OPS_REDACT_H

#include "common/arena.h"

#define REDACTED "(hidden)"

/* Returns REDACTED if name suggests a password. Otherwise returns value without the credentials in
 * its URLs, and without all that follows a word such as "password=" or "--token ". */
const char *redact_value(struct arena *a, const char *name, const char *value);
/* Returns text with control characters and bad UTF-8 escaped, shortened to width characters. */
const char *redact_printable(struct arena *a, const char *text, size_t width);

#endif
