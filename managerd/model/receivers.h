/* Names the types of receivers of messages, and finds receivers in the store. Pure. */
#ifndef SKEP_MANAGERD_MODEL_RECEIVERS_H
#define SKEP_MANAGERD_MODEL_RECEIVERS_H

#include "managerd/store/store.h"

enum receiver_type {
    RECEIVER_JSON,
    RECEIVER_TEXT,
    RECEIVER_SLACK,
    RECEIVER_MATTERMOST,
    RECEIVER_DISCORD,
    RECEIVER_TEAMS,
    RECEIVER_GOOGLE_CHAT,
    RECEIVER_TELEGRAM,
    RECEIVER_MAIL,
    RECEIVER_HEARTBEAT,
    RECEIVER_UNKNOWN,
};

enum receiver_type receiver_type(const Skep__Receiver *r);
/* Returns the first receiver if `previous` is NULL. */
const Skep__Receiver *receiver_next(const struct store *s, const Skep__Receiver *previous);
/* Returns NULL and sets e, which may be NULL, if no receiver has this name. */
const Skep__Receiver *receiver_find(const struct store *s, const char *name, struct err *e);

#endif
