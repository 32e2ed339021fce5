#include "managerd/model/receivers.h"

#include <string.h>

enum receiver_type receiver_type(const Skep__Receiver *r)
{
    static const char *const names[RECEIVER_UNKNOWN] = {
        "json",  "text",        "slack",    "mattermost", "discord",
        "teams", "google-chat", "telegram", "mail",       "heartbeat",
    };
    size_t type = 0;

    while (type < ARRAY_LEN(names) && strcmp(names[type], r->type) != 0)
        type++;
    return (enum receiver_type)type;
}

const Skep__Receiver *receiver_next(const struct store *s, const Skep__Receiver *previous)
{
    return (const Skep__Receiver *)store_after(s, SKEP__KIND__KIND_RECEIVER,
                                               previous != NULL ? previous->id : "");
}

const Skep__Receiver *receiver_find(const struct store *s, const char *name, struct err *e)
{
    for (const Skep__Receiver *r = NULL; (r = receiver_next(s, r)) != NULL;) {
        if (strcmp(r->name, name) == 0)
            return r;
    }
    /* The error does not quote the name, because a user may have given the URL instead. */
    (void)err_set(e, ERR_NOT_FOUND, "no receiver has this name; see 'ctl notify ls'");
    return NULL;
}
