/* Quotes a word of a command that a user will paste into a shell. */
#ifndef SKEP_COMMON_SHELL_QUOTE_H
#define SKEP_COMMON_SHELL_QUOTE_H

#include "common/arena.h"

const char *shell_quote(struct arena *a, const char *word);

#endif
