/* Encrypts and decrypts records of TLS with libcrypto's AES-GCM in place of mbedTLS's, which takes
 * ten times as long for large ones. The linker puts ours before the library's, as in p256.h. Thread
 * safe. */
#ifndef SKEP_COMMON_TLS_AES_GCM_H
#define SKEP_COMMON_TLS_AES_GCM_H

#include <stdint.h>

enum { AES_GCM_BYTES_MIN = 256 }; /* below this, mbedTLS is as fast */

/* Enables the override. A program must call it once, or the linker leaves aes_gcm.c out. */
void aes_gcm_init(void);
/* Returns how many records libcrypto has processed for mbedTLS. */
uint64_t aes_gcm_records(void);

#endif
