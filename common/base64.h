/* Encodes and decodes Base64 (RFC 4648 §4, §5), with padding. Pure; results live in the arena. */
#ifndef SKEP_COMMON_BASE64_H
#define SKEP_COMMON_BASE64_H

#include <stdbool.h>
#include <stddef.h>

#include "common/arena.h"

enum base64_alphabet { BASE64_STANDARD, BASE64_URL };

char *base64_encode(struct arena *a, const void *data, size_t size, enum base64_alphabet alphabet);
/* Decodes text in either alphabet; returns NULL when it is malformed. The result is NUL-terminated,
 * and its size goes to ret_size (may be NULL). */
char *base64_decode(struct arena *a, const char *text, size_t *ret_size);
/* Tells whether text has only digits of the two alphabets, and padding. */
bool base64_has_only_digits(const char *text);

#endif
