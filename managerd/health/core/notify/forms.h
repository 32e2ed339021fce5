/* Writes a message in the form that a receiver understands. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_NOTIFY_FORMS_H
#define SKEP_MANAGERD_HEALTH_CORE_NOTIFY_FORMS_H

#include "managerd/health/core/notify/outbox.h"

struct letter {
    const Skep__Receiver *to;
    const char *cluster_id;
    struct news news; /* empty for a test */
};

/* Returns the body of the request, or the mail without its Date and Message-ID. */
const char *form_write(struct arena *a, const struct letter *l);

#endif
