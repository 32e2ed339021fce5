/* Keeps users' standalone containers in attachable networks, as from `docker run --network`. They
 * are connected like tasks, but the user starts and stops them. Loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_ATTACHED_ATTACHED_H
#define SKEP_AGENTD_NETWORKS_ATTACHED_ATTACHED_H

#include "agentd/part/part.h"
#include "agentd/session/link/link.h"
#include "agentd/networks/networks.h"
#include "agentd/session/node_ids.h"
#include "agentd/engine/watch.h"
#include "agentd/networks/core/attached.h"
#include "common/buf.h"

/* Inspects a container without a task again after an engine event; container_id NULL: all such
 * containers. */
void attached_hint(struct attached *a, const char *container_id);
/* Returns whether a container in attachable networks has this task id, or is about to be created
 * with it. */
bool attached_has(const struct attached *a, const char *task_id);
/* Returns whether the container of this name or id was created in attachable networks. */
bool attached_is(const struct attached *a, const char *ref, size_t size);
/* Returns the pid of the attached container with this full id; 0 if none runs. */
int32_t attached_process(const struct attached *a, const char *container_id);
/* Tells whether any container has joined or left a cluster network since it was created. */
bool attached_any_changed(const struct attached *a);
/* Returns the present values of LABEL_ATTACHED and LABEL_ATTACHED_TO for such a container, as the
 * malloc'ed JSON members "SkepAttached" and "SkepAttachedTo". Returns NULL for any other. */
char *attached_changes(const struct attached *a, const char *container_id);

/* ---- create and connect: rewrites an operator's request for the engine ---- */

struct attached_create;
/* Receives the result. text: the body for the engine, valid until the create is freed; NULL: send
 * the engine nothing. why: the error, or NULL. */
typedef void attached_created_fn(void *ctx, const char *text, size_t size, const struct err *why);

struct attached_reply {
    attached_created_fn *done;
    void *ctx;
};

/* Starts handling a create request; body has at most ATTACHED_BODY_BYTES_MAX. done is called later,
 * never from inside this function. */
struct attached_create *attached_create_start(struct attached *a, const struct buf *body,
                                              const struct attached_reply *to);
/* Connects a container to a local or cluster network, or disconnects it (leave), as `docker
 * network connect` asks. network: name or id. */
struct attached_create *attached_connect_start(struct attached *a, const char *network, bool leave,
                                               const struct buf *body,
                                               const struct attached_reply *to);
/* Allows only containers in attachable networks; for others, done gets this refusal. */
void attached_create_limit(struct attached_create *c, const struct err *refusal);
/* Cancels a create, or frees one that is done. NULL is allowed. */
void attached_create_free(struct attached_create *c);

/* ---- start: the engine calls a container running while it still waits at its gate ---- */

struct attached_start;
struct attached_start_ops {
    /* Called when the start request may be sent to the engine. */
    void (*on_ready)(void *ctx);
    /* Called when the program runs (why is NULL) or has failed to. May free s. */
    void (*on_end)(void *ctx, const struct err *why);
};

/* Prepares the start of the container with id or name ref. Callbacks run later, never from inside
 * this function. */
struct attached_start *attached_start_new(struct attached *a, const char *ref,
                                          const struct attached_start_ops *ops, void *ctx);
/* Waits for the program after the engine has started the container. on_end follows, at once for a
 * container without cluster networks. */
void attached_start_wait(struct attached_start *s);
/* Frees s; no callback follows. NULL is allowed. */
void attached_start_free(struct attached_start *s);

#endif
