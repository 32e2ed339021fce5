/* Reads the certificate of a web site: a PEM text with an RSA or EC key and its chain. Who signed
 * it is for the site's clients to judge. Any thread. */
#ifndef SKEP_COMMON_TLS_SITE_H
#define SKEP_COMMON_TLS_SITE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"

enum { SITE_PEM_BYTES_MAX = 64 << 10 };

struct site_certificate {
    int64_t not_before_ns, not_after_ns;
    const char **names; /* its DNS names, which hold only letters, digits and any of * . _ - */
    size_t name_count;
    const char *weakness; /* of its chain, or NULL */
};

/* Describes the first certificate, and ignores a key. */
int site_read_chain(struct arena *a, const void *pem, size_t size,
                    struct site_certificate *ret_certificate, struct err *e) MUST_CHECK;
/* Also checks that the text has that certificate's key, of a kind that clients accept. This takes
 * milliseconds. */
int site_read(struct arena *a, const void *pem, size_t size,
              struct site_certificate *ret_certificate, struct err *e) MUST_CHECK;
/* Returns the keys and the certificates in the form that the proxy reads, or NULL if the text has
 * none or is cut. The two functions above judge this form. */
const char *site_normal_text(struct arena *a, const void *pem, size_t size);
/* Fails if the chain has a key or a signature that is too weak for the proxy. */
int site_check_strength(const struct site_certificate *c, struct err *e) MUST_CHECK;
/* Fails unless the certificate is for this name. Only the same wildcard covers a wildcard. */
int site_check_name(const struct site_certificate *c, const char *name, struct err *e) MUST_CHECK;
/* Fails if the certificate has expired, or is not valid yet. */
int site_check_time(const struct site_certificate *c, int64_t now_ns, struct err *e) MUST_CHECK;

#endif
