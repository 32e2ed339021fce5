/* Seals files with ChaCha20-Poly1305 (RFC 8439) under a key of its own for every file, derived with
 * HKDF-SHA256 (RFC 5869) from the data key, the file's random salt and its scope (purpose, cluster,
 * node, number). Bytes taken from another cluster, node or file therefore never open. Nonces are
 * counters, unique within the file; no file is written by two processes. */
#ifndef SKEP_MANAGERD_CONSENSUS_DISK_SEAL_H
#define SKEP_MANAGERD_CONSENSUS_DISK_SEAL_H

#include <stddef.h>
#include <stdint.h>

#include "common/mem.h"
#include "common/tls/crypto.h"

enum { SEAL_KEY_BYTES = AEAD_KEY_BYTES, SEAL_TAG_BYTES = AEAD_TAG_BYTES, SEAL_SALT_BYTES = 32 };

struct seal; /* holds the derived key; one thread at a time */

struct seal_scope {
    const char *purpose; /* "wal", "snapshot", "keyring" */
    const char *cluster_id;
    const char *node_id;
    uint64_t number;
    uint8_t salt[SEAL_SALT_BYTES];
};

struct seal *seal_new(const uint8_t key[SEAL_KEY_BYTES], const struct seal_scope *scope);
/* Wipes the key. NULL is allowed. */
void seal_free(struct seal *s);

/* The data to encrypt or decrypt, and the associated data that is only authenticated. */
struct seal_box {
    uint64_t nonce;
    const uint8_t *vouched;
    size_t vouched_size;
    const uint8_t *data; /* to be encrypted or decrypted */
    size_t size;
};
/* Encrypts to out (size bytes, may be the data's own place) and writes the tag. */
void seal_close(struct seal *s, const struct seal_box *b, uint8_t *out,
                uint8_t tag[SEAL_TAG_BYTES]);
/* Decrypts. -ERR_CORRUPT when anything differs from what was sealed; out is then zeroed. */
int seal_open(struct seal *s, const struct seal_box *b, uint8_t *out,
              const uint8_t tag[SEAL_TAG_BYTES]) MUST_CHECK;

#endif
