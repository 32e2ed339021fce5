/* Takes the steps of ACME that Debian's uacme cannot take. The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_ACME_STEPS_H
#define SKEP_MANAGERD_HTTPS_ACME_STEPS_H

#include "managerd/https/acme/client.h"
#include "managerd/https/core/advice.h"

/* Registers the account unless the CA knows it. uacme takes a binding only on its command line,
 * where every user of the host could read it. */
int acme_register_bound(struct acme_client *c, const Skep__AcmeBinding *binding,
                        struct err *e) MUST_CHECK;

/* uacme before 1.8 gives an order up at a challenge without a token, such as dns-persist-01. These
 * three continue that same order, so it counts only once against the CA's limits. */
struct acme_challenge {
    const char *url, *token;
};
int acme_find_challenge(struct acme_client *c, const char *authorization_url, const char *type,
                        struct acme_challenge *ret_challenge, struct err *e) MUST_CHECK;
/* Has the CA validate the challenge, and waits for its verdict. */
int acme_pass_challenge(struct acme_client *c, const char *authorization_url,
                        const struct acme_challenge *challenge, struct err *e) MUST_CHECK;
/* Leaves the chain in c->body. */
int acme_finalize(struct acme_client *c, const char *order_url, const char *csr_pem,
                  struct err *e) MUST_CHECK;

/* Asks for a certificate's renewal information (RFC 9773). */
struct advice acme_ask_advice(struct acme_client *c, const char *chain_pem);

#endif
