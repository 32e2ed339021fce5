/* Reads a password, token, key, URL or credential from a file as an editor has saved it. The text
 * is that of saved_text_clean(). The path "-" is standard input. Errors never quote the content. */
#ifndef SKEP_COMMON_SAVED_FILE_H
#define SKEP_COMMON_SAVED_FILE_H

#include "common/arena.h"
#include "common/buf.h"

int saved_file_read(struct arena *a, const char *path, char **ret, struct err *e) MUST_CHECK;
/* Appends the text and a line break, which a PEM block needs. An empty file adds nothing. */
int saved_file_append(struct buf *b, const char *path, struct err *e) MUST_CHECK;

#endif
