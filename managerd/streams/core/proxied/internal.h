/* Declares what the files of this folder share: proxied.c opens and closes exchanges and tracks
 * which ends are alive; ways.c takes reads and writes and finds their answers. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_PROXIED_INTERNAL_H
#define SKEP_MANAGERD_STREAMS_CORE_PROXIED_INTERNAL_H

#include <uthash.h>

#include "common/buf.h"
#include "managerd/streams/core/proxied/proxied.h"

enum exchange_way { TO_AGENT, TO_CLIENT, WAYS };

/* One direction of an exchange. */
struct way {
    struct buf bytes; /* unread from `start` on */
    size_t start;
    uint64_t offset; /* of `start` in the whole stream */
    size_t told;     /* bytes from `start` in the last answer, which may be lost */
    bool ended;      /* the writer has finished */
    void *reader, *writer;
    uint64_t until_ms; /* deadline of the waiting read */
    size_t bytes_max;  /* most bytes that the waiting read takes */
};

struct exchange {
    struct id id;
    struct party *client, *agent;
    char node_name[64];
    Skep__ExchangeRequest *request; /* owned block */
    Skep__ExchangeAnswer *answer;   /* owned block; NULL until the engine answers */
    bool answer_told;               /* the client got the answer */
    bool claimed;                   /* the client has used the id */
    bool taken;                     /* the agent has accepted the exchange */
    bool over;                      /* the agent's end is closed */
    struct err why;                 /* the error that it closed with, or code 0 */
    bool why_told;                  /* the client got `why` */
    uint64_t opened_ms, offered_ms; /* 0 = not offered */
    struct way ways[WAYS];
    struct exchange *prev, *next; /* in the list of exchanges that may have an answer due */
    bool due;
    UT_hash_handle hh;
};

/* An end: an operator's process, or the agent of a node. */
struct party {
    char key[1 + ID_CHARS + 1]; /* 'c' (client) or 'a' (agent), and its id */
    char *user;                 /* who alone may use this end; "" for hosts and their operators */
    void *parked;               /* the party's waiting ATTEND call */
    uint64_t until_ms;
    uint64_t heard_ms, invited_ms;
    uint32_t exchange_count;
    bool due;
    UT_hash_handle hh;
};

struct returned { /* a call whose exchange is gone, or that a newer one replaces */
    void *call;
    struct err why;
};

struct exchanges {
    struct exchange *all, *due;
    struct party *parties;
    bool parties_due;
    struct returned *returned;
    size_t returned_count;
    uint64_t now_ms, scan_ms;
    bool (*gone)(void *call);
    struct exchange_stats stats;
};

/* proxied.c */
void exchange_mark(struct exchanges *x, struct exchange *ex);
void exchange_remove(struct exchanges *x, struct exchange *ex, const struct err *why);
/* Closes the agent's end of ex; why is NULL on success. */
void exchange_finish(struct exchanges *x, struct exchange *ex, const struct err *why);
void exchanges_return(struct exchanges *x, void *call, const struct err *why);
/* Finds an exchange whose given end the caller may use; NULL with e set otherwise. */
struct exchange *exchange_get(struct exchanges *x, const struct exchange_call *c, const char *id,
                              bool agent, struct err *e);

/* ways.c: sets *ret to the next answer that is due in ex; false if there is none. */
bool exchange_next_answer(struct exchanges *x, struct exchange *ex, struct arena *a,
                          struct exchange_due *ret);

#endif
