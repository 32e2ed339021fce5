/* An external CA's answer (managerd/host/core/ca/cfssl.h): nothing crashes, errors are printable,
 * and no answer passes for a certificate of a root whose key the input cannot know. */
#include "common/assert.h"
#include "managerd/host/core/ca/cfssl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), root = BUF_INIT(X509_PEM_BYTES_MAX),
                      csr = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX), chain = BUF_INIT(X509_PEM_BYTES_MAX);
    struct err e = { 0 };

    if (key.size == 0) {
        ASSERT(x509_generate_key(&key, NULL) == 0);
        ASSERT(x509_create_root(buf_str(&key), 0, &root, NULL) == 0);
        ASSERT(x509_create_csr(buf_str(&key), &csr, NULL) == 0);
    }
    const struct x509_issue issue = { .csr_pem = csr.data,
                                      .csr_size = csr.size,
                                      .identity.role = TLS_ROLE_WORKER };

    if (cfssl_read_answer(200, data, size, &pem, &e) == 0)
        ASSERT(x509_accept_issued(buf_str(&pem), buf_str(&root), &issue, &chain, &e) < 0);
    for (const char *c = e.message; *c != '\0'; c++)
        ASSERT(*c >= ' ' && *c <= '~');
    return 0;
}
