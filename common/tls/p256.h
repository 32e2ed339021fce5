/* Multiplies points of P-256 with libcrypto's code in place of mbedTLS's, which takes more than ten
 * times as long: a mutual TLS handshake is little else. The linker puts ours before the library's
 * (p256.c), so everything that uses mbedTLS is faster. Thread safe. */
#ifndef SKEP_COMMON_TLS_P256_H
#define SKEP_COMMON_TLS_P256_H

#include <stdint.h>

/* Enables the override. A program must call it once, or the linker leaves p256.c out. */
void p256_init(void);
/* Returns how many multiplications libcrypto has done for mbedTLS. */
uint64_t p256_multiplications(void);

#endif
