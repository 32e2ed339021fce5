/* --join, --token and --token-file, by which a daemon joins a cluster without anybody logging in.
 */
#ifndef SKEP_COMMON_IDENTITY_JOIN_FLAGS_H
#define SKEP_COMMON_IDENTITY_JOIN_FLAGS_H

#include "common/flags.h"

enum { JOIN_MANAGERS_MAX = 64 };

struct join_flags {
    char *managers[JOIN_MANAGERS_MAX]; /* HOST[:PORT] */
    size_t count;
    char *token; /* "" without */
    char *text;  /* that managers point into */
};

/* Reads the token's file, if one is named. On a host that has joined the file may be gone: then
 * nothing is taken. f has --state-dir, too. Free it after an error as well. */
int join_flags_take(struct join_flags *j, const struct flags *f, struct err *e) MUST_CHECK;
/* Refuses addresses and a token with which this host could never join. A host that has an identity
 * needs neither, and is not kept from starting. */
int join_flags_check(const struct join_flags *j, const struct flags *f, struct err *e) MUST_CHECK;
void join_flags_deinit(struct join_flags *j);

#endif
