/* Tells whether two hosts have the same piece of data, at several GB per second. A fingerprint is
 * Poly1305 under a random key. Whoever wrote the data knows neither the key nor a fingerprint, so
 * two different pages get the same one with a chance below 2^-90. It proves nothing to anyone else.
 */
#ifndef SKEP_COMMON_TLS_FINGERPRINT_H
#define SKEP_COMMON_TLS_FINGERPRINT_H

#include <stddef.h>
#include <stdint.h>

enum { FINGERPRINT_KEY_BYTES = 32 };

struct fingerprint {
    uint8_t bytes[16];
};

struct fingerprinter;

/* Returns NULL if the host's configuration of OpenSSL forbids the algorithm. */
struct fingerprinter *fingerprinter_new(const uint8_t key[FINGERPRINT_KEY_BYTES]);
void fingerprinter_free(struct fingerprinter *f);
struct fingerprint fingerprint_of(struct fingerprinter *f, const void *mem, size_t size);

#endif
