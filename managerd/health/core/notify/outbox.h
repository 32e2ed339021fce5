/* Decides which problems one receiver is told about, and when. Memory runs ahead of the store, so a
 * leader that can store nothing still sends each message once. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_NOTIFY_OUTBOX_H
#define SKEP_MANAGERD_HEALTH_CORE_NOTIFY_OUTBOX_H

#include "common/arena.h"
#include "common/err.h"
#include "common/id.h"
#include "proto/notify.pb-c.h"

enum { OUTBOX_ENTRIES_MAX = 600 }; /* more than the list of problems has */

struct outbox {
    struct id receiver_id;
    struct outbox_entry *entries;
    size_t count;
    uint64_t after_ms;
    uint64_t observed_ms; /* 0: the next observation is the first */
    uint64_t waited_ms;   /* for which a due change has waited for related ones */
    uint64_t retry_ms;
    uint32_t retries;
    uint32_t dropped;
    bool is_heartbeat, frozen, sending;
    char error[ERR_MESSAGE_BYTES_MAX];
};

struct observation {
    const Skep__ProblemListResponse *list;
    uint64_t now_ms;
    /* Tells whether a problem that the list lacks may still exist. NULL: none does. */
    bool (*is_unchecked)(const void *ctx, const Skep__Problem *p);
    const void *ctx;
};

struct news {
    const Skep__Problem **problems; /* the open ones first */
    size_t count;
    uint32_t dropped;
};

void outbox_init(struct outbox *o, const Skep__Receiver *stored);
void outbox_deinit(struct outbox *o);
void outbox_observe(struct outbox *o, const struct observation *seen);
/* Forgets the problems that the receiver was not told of, unless a message is under way. */
void outbox_retract(struct outbox *o);
/* Returns true if a message is to be sent now; outbox_on_result() must then follow. */
bool outbox_take(struct outbox *o, uint64_t now_ms, struct arena *a, struct news *ret);
/* Takes the place of outbox_on_result() for a message that was not sent. */
void outbox_postpone(struct outbox *o, uint64_t until_ms);
/* error is "" if the receiver has accepted the message. */
void outbox_on_result(struct outbox *o, uint64_t now_ms, const char *error);
/* Returns the receiver as it should be stored at this feature level, or NULL if it is stored so. */
Skep__Receiver *outbox_record(const struct outbox *o, const Skep__Receiver *stored, uint32_t level,
                              struct arena *a);

#endif
