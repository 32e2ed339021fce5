/* The key that seals managers' disks (autolock), as people keep it: `SWMKEY-1-` and base64 without
 * padding, Swarm's format. Pure. */
#ifndef SKEP_COMMON_STATE_FILE_UNLOCK_KEY_H
#define SKEP_COMMON_STATE_FILE_UNLOCK_KEY_H

#include <stdint.h>

#include "common/err.h"
#include "common/mem.h"

enum { UNLOCK_KEY_BYTES = 32, UNLOCK_KEY_CHARS = 9 + 43 };

void unlock_key_format(const uint8_t key[UNLOCK_KEY_BYTES], char ret_text[UNLOCK_KEY_CHARS + 1]);
/* -ERR_INVALID; the message never repeats the text, which is a secret. */
int unlock_key_parse(const char *text, uint8_t ret_key[UNLOCK_KEY_BYTES], struct err *e) MUST_CHECK;

#endif
