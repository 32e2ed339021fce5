/* Handles text files as editors, shells and web pages leave them: other encodings, and characters
 * that are hard to see. Pure. */
#ifndef SKEP_COMMON_SAVED_TEXT_H
#define SKEP_COMMON_SAVED_TEXT_H

#include <stddef.h>

#include "common/arena.h"
#include "common/err.h"

/* Returns a file's content as UTF-8 in a, without a byte order mark. UTF-16 needs its mark. Refuses
 * a NUL character, which would hide the rest of the file. */
int saved_text_decode(struct arena *a, const void *data, size_t size, const char **ret,
                      struct err *e) MUST_CHECK;
/* Decodes a password, token, key or URL. It also drops the white space around the text and at the
 * end of each line, and ends lines with LF alone. */
int saved_text_clean(struct arena *a, const void *data, size_t size, char **ret,
                     struct err *e) MUST_CHECK;
/* Returns an addition to an error message, such as "; remove the Markdown fence", if the text has a
 * no-break space, a Markdown fence or a tab; else "". */
const char *saved_text_hint(const char *text, size_t size);
extern const char saved_text_tab_hint[]; /* what it returns for a tab */
/* Works like saved_text_hint() on one line of text, counted from 1. */
const char *saved_text_line_hint(const char *text, size_t size, size_t line);

#endif
