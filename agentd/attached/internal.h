/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_ATTACHED_INTERNAL_H
#define SKEP_AGENTD_ATTACHED_INTERNAL_H

#include "agentd/attached/attached.h"
#include "common/prng.h"

struct attached {
    struct attached_options o;
    const struct engine_state *engine_state;
    struct prng prng;
    char *dir; /* holds their gates; on disk, since the engine may start some before the agent */
    struct attached_container *containers;
    struct attached_fresh *fresh; /* containers that are being created */
    struct loop_timer timer;
    uint32_t wait_ms;    /* back-off before the managers are asked again; 0 = none */
    bool telling, again; /* a call to the managers is in flight; another must follow */
    bool owing;          /* the managers may still list containers that are gone */
    uint64_t epoch;      /* the connection over which the list was last sent */
};

/* Keeps the gate files of a container that is about to be created. */
void attached_expect(struct attached *a, const char *task_id);
/* Adds a container that was created since the engine's last list (attached.c). */
void attached_learn(struct attached *a, const struct container_entry *from);
/* Connects a container to a network, or disconnects it. -ERR_NOT_FOUND: no such container,
 * or it is not in that network. */
int attached_connect(struct attached *a, const char *ref, const Skep__NetworkHead *h,
                     const json_t *endpoint, struct err *e) MUST_CHECK;
int attached_disconnect(struct attached *a, const char *ref, const char *network,
                        struct err *e) MUST_CHECK;

/* Writes name servers into the resolv.conf beside a container's /etc/hosts (attached_names.c). */
int attached_set_nameservers(const char *hosts_path, const struct ip *servers, size_t count,
                             struct err *e) MUST_CHECK;

#endif
