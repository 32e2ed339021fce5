/* Offers the control socket of a remote manager as a private socket on this machine.
 *
 * The system's ssh runs `ctl dial-stdio` on the manager, and that one session carries all
 * connections (relay.h). It therefore needs no forwarding, works through sudo, and is not limited
 * by sshd's MaxSessions. A child process, the keeper, owns ssh and the socket. It moves to another
 * manager when one is lost, and it cleans up however this process ends. */
#ifndef SKEP_CTL_CLIENT_TUNNEL_H
#define SKEP_CTL_CLIENT_TUNNEL_H

#include "common/id.h"
#include "common/spawn.h"
#include "ctl/parse/parse.h"

/* `ctl dial-stdio` begins with this text, one digit for its host's enum client_fitness, a manager's
 * cluster id, and a newline. Whatever a login script prints before it is skipped. */
#define TUNNEL_GREETING "\nskep-relay-1 "

struct tunnel {
    const char *socket; /* unix:///PATH */
    const char *host;   /* the one that was chosen at first */
    struct id cluster;  /* "" if no manager has answered */
    struct child keeper;
    int lifeline; /* the keeper ends when this is closed */
};

/* Connects to the fittest of hosts, which are SSH addresses. ssh asks its questions on the
 * terminal, and prints its errors itself. *ret is in the arena. The keeper is a copy of this
 * process, so call this before any thread starts.
 *
 * Managers of any other cluster than `cluster` are passed over. If it is "", the first one decides.
 */
int tunnel_open(struct arena *a, const struct strings *hosts, struct id cluster,
                struct tunnel **ret, struct err *e) MUST_CHECK;
/* Keeps the tunnel open for the program that replaces this process. */
void tunnel_keep_on_exec(const struct tunnel *t);
/* Returns when ssh has ended and the socket is removed. t may be NULL. */
void tunnel_close(struct tunnel *t);

#endif
