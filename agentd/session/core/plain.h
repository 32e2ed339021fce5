/* Text that ends up in messages to managers: they must be UTF-8, of bounded length, on one line.
 * Pure. */
#ifndef SKEP_AGENTD_SESSION_CORE_PLAIN_H
#define SKEP_AGENTD_SESSION_CORE_PLAIN_H

#include <stddef.h>

#include "common/mem.h"

/* snprintf that never leaves half a character. */
void plain_format(char *ret, size_t size, const char *format, ...) PRINTF(3, 4);
enum { PLAIN_QUOTABLE_MAX = 256 };
/* A copy for a quoted value of a log line: double quotes become single ones. Returns ret. */
const char *plain_quotable(char ret[PLAIN_QUOTABLE_MAX], const char *text);

#endif
