/* Which operators' changes may be on their way through Raft together, pure.
 *
 * A change is computed from what is applied, and nothing looks at it again but for the objects that
 * it writes. A new service and the removal of the secret that it uses would not see each other, and
 * both would hold. So the changes that refer to objects and those that take such objects away take
 * turns, first come, first served; all others go as they come. This needs no more than the leader's
 * own memory: a leader begins when all that was on its way before is applied, or never will be. */
#ifndef SKEP_MANAGERD_MODEL_WRITE_QUEUE_H
#define SKEP_MANAGERD_MODEL_WRITE_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/rpc.pb-c.h"

struct queued_write { /* part of a call; one that waits must stay where it is */
    Skep__Method method;
    bool alone; /* whatever its method */
    struct queued_write *next;
};

struct write_queue {                   /* all zero: nobody */
    size_t count;                      /* on their way, all of one side */
    Skep__Method entered;              /* one of them, which tells the side */
    bool alone;                        /* that one admits no other */
    struct queued_write *first, *last; /* who waits */
};

/* Before a change is computed. False: it waits, until write_queue_next() returns it. */
bool write_queue_enter(struct write_queue *t, struct queued_write *turn, Skep__Method method);
/* The same for a decoded request. One that may give a service routes goes alone, because it has to
 * see the names and ports of all other services. */
bool write_queue_enter_request(struct write_queue *t, struct queued_write *turn,
                               Skep__Method method, const ProtobufCMessage *request);
/* The change was applied or refused, or came to nothing. */
void write_queue_leave(struct write_queue *t, const struct queued_write *turn);
/* Who waited and has entered now; NULL: nobody can. */
struct queued_write *write_queue_next(struct write_queue *t);
/* Somebody who gives up waiting, NULL when there is none. */
struct queued_write *write_queue_drop(struct write_queue *t);

#endif
