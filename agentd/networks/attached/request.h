/* Declares what the requests to create a container (attached_create.c) and to connect one
 * (attached_connect.c) share. */
#ifndef SKEP_AGENTD_NETWORKS_ATTACHED_REQUEST_H
#define SKEP_AGENTD_NETWORKS_ATTACHED_REQUEST_H

#include "agentd/networks/attached/internal.h"
#include "agentd/session/core/outage.h"

struct attached_create {
    struct attached *a;
    struct attached_reply to;
    struct attached_connect *connect; /* NULL for a create */
    bool answered;                    /* handled here: the engine gets no request */
    bool planned;                     /* text is the rewritten body */
    struct buf text;
    json_t *body;
    const char *names[ATTACHED_NETWORKS_MAX]; /* borrowed from body */
    size_t name_count, inspected;
    const char *locals[ATTACHED_NETWORKS_MAX], *others[ATTACHED_NETWORKS_MAX]; /* names, sorted */
    size_t local_count, other_count;
    void (*on_sorted)(struct attached_create *c);
    struct engine_call *call;
    bool asking, dropped; /* a call to the managers is in flight; free this when it ends */
    struct outage outage;
    Skep__AttachableResponse *networks;
    struct loop_timer timer;
    struct err why, refusal; /* refusal: for containers that are not attached; code 0: none */
};

struct attached_create *attached_request_start(struct attached *a, const struct buf *body,
                                               const struct attached_reply *to);
/* Sorts c->names into the engine's networks (c->locals) and the cluster's (c->networks, NULL if
 * there are none), and calls c->on_sorted. Ends the request if one is unknown or not allowed. */
void attached_request_sort(struct attached_create *c);
/* Ends the request. The engine gets c->text, unless c->answered or c->why is set. */
void attached_request_end(struct attached_create *c);
void attached_request_fail(struct attached_create *c, int rc, const struct err *e);

void attached_connect_free(struct attached_create *c);

#endif
