/* Writes requests to CFSSL's /api/v1/cfssl/sign and reads its answers. Pure. */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_CFSSL_H
#define SKEP_MANAGERD_HOST_CORE_CA_CFSSL_H

#include "common/tls/x509.h"
#include "proto/objects.pb-c.h"

enum { CFSSL_ANSWER_BYTES_MAX = 64 << 10 };

/* Returns the request's JSON, to be freed; NULL if the CSR or an option is not UTF-8. Subject and
 * host names are always given, so that the CA takes neither from the CSR. */
char *cfssl_request(const Skep__ExternalCa *ca, const struct x509_issue *issue);
/* Extracts the certificate, which is not verified yet. The answer may be any bytes. */
int cfssl_read_answer(long status, const void *body, size_t size, struct buf *ret_pem,
                      struct err *e) MUST_CHECK;

#endif
