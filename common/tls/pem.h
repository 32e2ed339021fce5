/* Brings a PEM file as people save and join it into the form that every TLS library reads. Pure. */
#ifndef SKEP_COMMON_TLS_PEM_H
#define SKEP_COMMON_TLS_PEM_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/err.h"

struct pem_block {
    struct pem_block *next;
    bool is_key;      /* or else a certificate */
    const char *text; /* the whole block, in lines of 64 digits */
    const char *digits;
};

/* Lists the private keys and the certificates in their order, and skips all else. */
int pem_read(struct arena *a, const void *data, size_t size, struct pem_block **ret_first,
             struct err *e) MUST_CHECK;

#endif
