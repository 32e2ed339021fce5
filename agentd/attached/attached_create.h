/* Rewrites an operator's POST /containers/create that names attachable networks of the cluster into
 * a request that the engine can carry out. Loop thread. */
#ifndef SKEP_AGENTD_ATTACHED_ATTACHED_CREATE_H
#define SKEP_AGENTD_ATTACHED_ATTACHED_CREATE_H

#include "agentd/docker/container.h"
#include "agentd/internal.h"
#include "agentd/worker/attached.h"
#include "common/buf.h"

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
struct attached_create *attached_create_start(struct agent *ag, const struct buf *body,
                                              const struct attached_reply *to);
/* Connects a container in attachable networks to one more, or disconnects it (leave), as `docker
 * network connect` asks. network: name or id. */
struct attached_create *attached_connect_start(struct agent *ag, const char *network, bool leave,
                                               const struct buf *body,
                                               const struct attached_reply *to);
/* Allows only containers in attachable networks; for others, done gets this refusal. */
void attached_create_limit(struct attached_create *c, const struct err *refusal);
/* Cancels a create, or frees one that is done. NULL is allowed. */
void attached_create_free(struct attached_create *c);

/* Adds a container that was created since the engine's last list (attached.c). */
void attached_learn(struct agent *ag, const struct container_entry *from);
/* Connects a container to a network, or disconnects it. -ERR_NOT_FOUND: no such container,
 * or it is not in that network. */
int attached_connect(struct agent *ag, const char *ref, const Skep__NetworkHead *h,
                     const json_t *endpoint, struct err *e) MUST_CHECK;
int attached_disconnect(struct agent *ag, const char *ref, const char *network,
                        struct err *e) MUST_CHECK;

/* Writes name servers into the resolv.conf beside a container's /etc/hosts (attached_names.c). */
int attached_set_nameservers(const char *hosts_path, const struct ip *servers, size_t count,
                             struct err *e) MUST_CHECK;

#endif
