/* Creates and checks the cluster's certificates: ECDSA P-256 with SHA-256 throughout (SwarmKit
 * ca/certificates.go).
 *
 *   root   CN=swarm-ca, self-signed, CA, 20 years
 *   node   O=<cluster id>, OU=skep-manager | skep-worker, CN=<node id>; server and client
 *          authentication; SANs: the OU, the node id, and swarm-ca for managers
 *
 * A CSR contributes its public key and nothing else. Texts are PEM. The caller gives the time, so
 * that tests need no clock; keys and serial numbers come from the kernel. Functions keep no state
 * and may run on any thread; signing and key generation take milliseconds. */
#ifndef SKEP_COMMON_TLS_X509_H
#define SKEP_COMMON_TLS_X509_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/tls/tls.h"
#include "common/model/token.h"

enum {
    X509_PEM_BYTES_MAX = 16 << 10, /* a chain with its key */
    X509_CSR_BYTES_MAX = 4 << 10,
    X509_CHAIN_CERTIFICATES_MAX = 4, /* leaf, cross-signed intermediates, root */
};
#define X509_ROOT_LIFE_NS (20LL * 365 * 24 * 3600 * 1000000000)
#define X509_BACKDATE_NS (3600LL * 1000000000) /* tolerates clocks that are behind */

/* "skep-manager" and "skep-worker", the OU of a certificate; "none". */
const char *tls_role_str(enum tls_role role);

/* Outputs are replaced, on success only; they are born with X509_PEM_BYTES_MAX. */

int x509_generate_key(struct buf *ret_key_pem, struct err *e) MUST_CHECK;
/* Self-signed root, valid from an hour before now_ns for X509_ROOT_LIFE_NS. */
int x509_create_root(const char *key_pem, int64_t now_ns, struct buf *ret_pem,
                     struct err *e) MUST_CHECK;
/* Adopts an operator's root: one certificate of a CA that may sign others, ECDSA P-256, valid now
 * and for another year, and its key. Both texts are then written as this file writes them.
 * key_pem is NULL when an external CA keeps the key. */
int x509_adopt_root(struct buf *root_pem, struct buf *key_pem, int64_t now_ns,
                    struct err *e) MUST_CHECK;
int x509_create_csr(const char *key_pem, struct buf *ret_pem, struct err *e) MUST_CHECK;
/* Refuses other keys than P-256, other hashes than SHA-256 and a signature that the key did not
 * make. csr_pem may be any bytes from a stranger. */
int x509_check_csr(const void *csr_pem, size_t size, struct err *e) MUST_CHECK;

/* A certificate authority: its certificate and key, parsed and found to belong together. */
struct x509_ca;
/* chain_pem: the signing certificate, then intermediates that issued certificates shall carry (for
 * a cross-signed root). */
struct x509_ca *x509_ca_new(const char *chain_pem, const char *key_pem, struct err *e);
void x509_ca_free(struct x509_ca *ca);

enum { X509_GUEST_NAMES_MAX = 16, X509_GUEST_NAME_CHARS = TLS_USER_NAME_CHARS };
#define X509_GUEST_USER "skep-user" /* the OU of a guest */
#define X509_GUEST_READER "skep-reader"
#define X509_GUEST_DEPLOYER "skep-deployer" /* versions without that role refuse it */
#define X509_GUEST_SERVER "skep-api"
/* The subject of a certificate that is not a node's: x509_identity() refuses its OU. Texts have
 * only letters, digits, '.', '-', '_' and ':'. */
struct x509_guest {
    const char *name, *unit; /* CN, OU */
    char *const *names;      /* DNS names and IP addresses of a server */
    size_t name_count;
};

struct x509_issue {
    const void *csr_pem; /* checked as by x509_check_csr() */
    size_t csr_size;
    bool csr_checked;               /* x509_check_csr() has accepted it already */
    struct tls_identity identity;   /* not_after_ns too: cut to the authority's own end */
    int64_t now_ns;                 /* notBefore is an hour earlier */
    const struct x509_guest *guest; /* NULL: a node; else identity gives only cluster and expiry */
};
/* Leaf first, then the authority's intermediates. */
int x509_ca_issue(const struct x509_ca *ca, const struct x509_issue *issue, struct buf *ret_pem,
                  struct err *e) MUST_CHECK;
/* Signs another authority's certificate anew under this one (root rotation): same subject and key,
 * this issuer, valid until the earlier of both ends. */
int x509_ca_cross_sign(const struct x509_ca *ca, const char *other_root_pem, int64_t now_ns,
                       struct buf *ret_pem, struct err *e) MUST_CHECK;

/* The names in the certificate that an x509_issue describes. They point into it. */
struct x509_names {
    const char *organization, *unit, *common_name;
    /* The time of issue orders a holder's certificates, and is normally read from notBefore. An
     * external CA chooses that itself, so its subjects have this text as their serialNumber. */
    char issued[32];
    const char *names[X509_GUEST_NAMES_MAX];
    size_t name_count;
};
void x509_names_of(const struct x509_issue *issue, struct x509_names *ret);
/* Verifies an external CA's answer, which may be any text: the first certificate of chain_pem
 * signed it, and it has the CSR's key and exactly the names of issue. Returns what x509_ca_issue()
 * would. */
int x509_accept_issued(const char *pem, const char *chain_pem, const struct x509_issue *issue,
                       struct buf *ret_pem, struct err *e) MUST_CHECK;
/* Verifies that pem is the new root as the old one has signed it. Returns what x509_ca_cross_sign()
 * would. */
int x509_accept_cross_signed(const char *pem, const char *old_pem, const char *new_pem,
                             struct buf *ret_pem, struct err *e) MUST_CHECK;
/* Copies the first certificate of pem. *ret_rest points to the further ones, or is "". */
int x509_split_first(const char *pem, struct buf *ret_first, const char **ret_rest,
                     struct err *e) MUST_CHECK;

/* Extracts the node's identity from the first certificate of pem. -ERR_INVALID unless it has
 * exactly one CN (an id), OU (a role) and O (an id). */
int x509_identity(const char *pem, struct tls_identity *ret, struct err *e) MUST_CHECK;
/* Extracts the user from the first certificate of pem, without verifying it. */
int x509_user(const char *pem, struct tls_user *ret, struct err *e) MUST_CHECK;
/* Extracts a node's identity from a chain that may have expired. Checks that one of the roots
 * signed it, and that the CSR is signed with its key. Chain and CSR may come from anybody. */
int x509_check_holder(const char *chain_pem, const char *roots_pem, const char *csr_pem,
                      struct tls_identity *ret, struct err *e) MUST_CHECK;
/* Copies the certificates of pem without its private key. */
int x509_certificates(const char *pem, struct buf *ret_pem, struct err *e) MUST_CHECK;
/* Extracts the first certificate's subject and public key, in DER. */
int x509_subject(const char *pem, struct buf *ret_name, struct buf *ret_key,
                 struct err *e) MUST_CHECK;
/* The first certificate's validity, wall clock. */
int x509_validity(const char *pem, int64_t *ret_not_before_ns, int64_t *ret_not_after_ns,
                  struct err *e) MUST_CHECK;
/* Base36 of the SHA-256 of every certificate in pem, so that nothing can be slipped in beside the
 * root that a token pins; other text and line ends do not matter. */
int x509_root_digest(const char *pem, char ret_digest[TOKEN_DIGEST_CHARS + 1],
                     struct err *e) MUST_CHECK;

/* The roots that a node's certificate relies on: digests of single roots, as x509_root_digest()
 * makes them. */
struct x509_roots {
    char signer[TOKEN_DIGEST_CHARS + 1]; /* "": none of the trusted roots signed it directly */
    char trusted[X509_CHAIN_CERTIFICATES_MAX * (TOKEN_DIGEST_CHARS + 1)]; /* a space in between */
};
int x509_roots(const char *node_pem, const char *roots_pem, struct x509_roots *ret,
               struct err *e) MUST_CHECK;

#endif
