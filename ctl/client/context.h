/* Defines what the functions of ctl/client and ctl/ops need from their caller, which is a command
 * or a request to the API server. One thread uses a context at a time. */
#ifndef SKEP_CTL_CLIENT_CONTEXT_H
#define SKEP_CTL_CLIENT_CONTEXT_H

#include <stdio.h>
#include <sys/types.h>

#include "common/arena.h"
#include "ctl/parse/parse.h"

struct client;
struct client_request;

/* The operator's yes to changes that harm a protected project. */
struct consent {
    bool given;
    /* Gets a write that the managers refuse without it. After 0 it is sent again. May be NULL. */
    int (*ask)(struct consent *consent, const struct client_request *r, struct err *e);
};

struct context {
    struct client *client;
    struct arena *arena;    /* holds all results */
    int64_t now_ns;         /* wall clock when the command or request started */
    FILE *warnings;         /* receives the managers' warnings, one per line */
    struct strings filters; /* "key=value", for the functions that filter objects */
    bool stale;             /* reads may be answered without a leader */
    uint64_t at_least;      /* oldest store version that reads accept; 0: the newest */
    uint32_t kinds_read;    /* set of 1 << Skep__Kind; KIND_NONE: data outside the store */
    const char *author;     /* who makes the changes, for the history; NULL: unknown */
    uint64_t batch;         /* changes with the same number make one revision of a stack; 0: none */
    const char *commit;     /* of the checkout that is deployed; may be NULL */
    const char *backup_id;  /* as in Origin; may be NULL */

    struct consent *consent; /* NULL: there is none, and nobody to ask */
};

/* Returns "user@host" for a user of this host. */
const char *context_author(struct arena *a, uid_t uid);

#endif
