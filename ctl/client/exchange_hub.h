/* Shares one connection and one thread among all exchanges with a manager. Exchanges with the local
 * agent share a thread, but have a connection each. */
#ifndef SKEP_CTL_CLIENT_EXCHANGE_HUB_H
#define SKEP_CTL_CLIENT_EXCHANGE_HUB_H

#include <pthread.h>

#include "common/id.h"
#include "common/inbox.h"
#include "common/rpc/rpc.h"

struct client;

struct exchange_hub {
    struct exchange_hub *next;
    char *name;   /* the manager's name; "": the local agent */
    struct id id; /* identifies this process to the manager */
    struct loop *loop;
    struct rpc *rpc;
    /* loop, rpc and client belong to the hub's thread. The agent's hub has only a loop. */
    struct rpc_client *client;
    struct inbox *inbox;     /* passes work to the hub's thread */
    pthread_mutex_t lock;    /* protects the state that exchanges share with their callers */
    uint32_t exchange_count; /* used by the hub's thread only */
    bool attending;
};

/* Returns the hub of c's manager, or of the local agent when c is NULL. The first call starts the
 * hub, which is never freed. Returns NULL with e set on failure. */
struct exchange_hub *exchange_hub_get(struct client *c, struct err *e);
/* Adjusts the count when an exchange begins or ends. Runs in the hub's thread. */
void exchange_hub_count(struct exchange_hub *h, int change);

#endif
