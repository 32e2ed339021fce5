/* Pools connections to the manager, and lends each to one request at a time. Connections are reused
 * because a progress loop polls fifteen times a second. Thread safe. */
#ifndef SKEP_CTL_API_CLIENTS_H
#define SKEP_CTL_API_CLIENTS_H

#include "ctl/client/client.h"

enum {
    CLIENTS_MAX = 256, /* lent at once; each log follower holds a connection */
    CLIENTS_IDLE_MAX = 32,
    CLIENTS_WAIT_MS = 5000, /* wait for a free connection when all are lent */
};

struct clients;

/* Creates a pool. Copies o, whose strings must outlive the pool. */
struct clients *clients_new(const struct client_options *o);
/* Borrows a connection. Returns NULL with e set: -ERR_BUSY when all are lent, or the error of
 * client_open(). user names a viewer or deployer, who gets only a share, or is NULL. It is borrowed
 * until clients_give() gets the same pointer. */
struct client *clients_take(struct clients *p, const char *user, struct err *e);
/* Returns c (may be NULL) to the pool. broken: a call on c was abandoned, so c is not reused. */
void clients_give(struct clients *p, const char *user, struct client *c, bool broken);

#endif
