/* Reads the certificate with which ctl calls a remote manager: from a node's identity, from a
 * user's folder, or from the line in SKEP_CREDENTIAL, which also names the managers. */
#ifndef SKEP_CTL_CLIENT_CREDENTIAL_H
#define SKEP_CTL_CLIENT_CREDENTIAL_H

#include "common/arena.h"
#include "common/buf.h"

#define CREDENTIAL_VARIABLE "SKEP_CREDENTIAL"
/* This value of --identity stands for the variable, so that ctl can pass it on to skep-api without
 * putting the key in a file or on a command line. */
#define CREDENTIAL_IN_VARIABLE "$" CREDENTIAL_VARIABLE

struct credential {
    const char *managers;              /* HOST:PORT, separated by commas */
    const char *roots, *chain_and_key; /* PEM */
};

/* Returns one line without its end, which needs no quotes in a shell. */
char *credential_format(struct arena *a, const struct credential *c);
/* Ignores white space around the line. The error never quotes it. */
int credential_parse(struct arena *a, const char *line, struct credential *ret,
                     struct err *e) MUST_CHECK;
/* Takes the variable out of the environment, so that no child program inherits the key. Returns its
 * value, or NULL. Call it before any thread starts. */
const char *credential_take_variable(void);
/* Returns the environment for a skep-api that gets this value of --identity, which may be NULL. */
const char *const *credential_environment(struct arena *a, const char *identity);
/* Fills the two buffers from a value of --identity. */
int credential_read(const char *identity, struct buf *roots, struct buf *chain_and_key,
                    struct err *e) MUST_CHECK;

#endif
