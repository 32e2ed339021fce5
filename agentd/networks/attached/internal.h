/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_NETWORKS_ATTACHED_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_ATTACHED_INTERNAL_H

#include "agentd/networks/attached/attached.h"
#include "agentd/engine/docker/events.h"
#include "common/prng.h"

enum { ATTACHED_POLL_MS = 10 }; /* between calls of attached_settled() while a request waits */

struct attached_container {
    struct attached_container *prev, *next;
    struct attached *a;
    char id[ID_CHARS + 1]; /* the task id under which managers know the container */
    char container_id[CONTAINER_ID_CHARS + 1];
    char *name;
    char *label; /* LABEL_ATTACHED_TO, with later connects and disconnects applied */
    struct arena arena;
    struct attached_to to;
    bool foreign; /* not ours: the labels came from an image committed from an attached container */
    bool adopted; /* it has no labels and no gate: see attached_adopted.c */
    bool changed; /* label differs from what the engine has */
    bool running, listed;
    bool stale;               /* needs an inspect: the pid is unknown or stale */
    struct engine_call *call; /* the inspect in flight */
    int32_t pid, run;         /* process id, and a number that identifies this start */
    struct container_place place;
    json_t *inspected;           /* the engine's last description; NULL without a pid */
    bool engine_ports;           /* the engine publishes its ports */
    bool local_exit;             /* it has a local network that is not internal */
    uint32_t suspensions;        /* local networks that the engine is connecting: Skep keeps out */
    Skep__AttachedStatus *given; /* the managers' answer; NULL: none yet */
    bool leaves;                 /* a network was disconnected: recreate the interfaces */
    bool done;                   /* the container has its networks, or never will */
    struct err failure;          /* why it never will; code 0: it has them */
    struct loop_timer timer;
    uint32_t retries;
};

struct attached {
    struct agent *ag;
    struct prng prng;
    char *dir; /* holds their gates; on disk, since the engine may start some before the agent */
    struct attached_container *containers;
    struct attached_fresh *fresh; /* containers that are being created */
    struct events *events;        /* of all containers; NULL while none is adopted */
    struct loop_timer timer;
    uint32_t retries;    /* of the call to the managers */
    bool telling, again; /* a call to the managers is in flight; another must follow */
    bool owing;          /* the managers may still list containers that are gone */
    uint64_t epoch;      /* the connection over which the list was last sent */
};

/* ---- attached.c ---- */

/* Keeps the gate files of a container that is about to be created. */
void attached_expect(struct attached *a, const char *task_id);
struct attached_container *attached_find(const struct attached *a, const char *container_id);
struct attached_container *attached_add(struct attached *a, const struct container_entry *from);
/* Frees c, and leaves the container and its files as they are. */
void attached_forget(struct attached_container *c);
/* Stores the label, and makes it the container's. Takes label, also when that fails. */
int attached_change(struct attached_container *c, char *label, struct err *e) MUST_CHECK;
/* Asks the engine about the container, gives it its networks, and tells the managers. */
void attached_inspect(struct attached_container *c);
void attached_tell(struct attached *a);
/* Takes Skep's interfaces and name servers out of the container. */
void attached_detach(struct attached_container *c);
/* Tells whether the container has the networks and ports that it should have now, or cannot get
 * them; *why is set in that case only. */
bool attached_settled(const struct attached *a, const char *container_id, struct err *why);

/* ---- attached_adopted.c ---- */

/* Adopts a container, given the engine's answer to an inspect. Returns NULL with e set. */
struct attached_container *attached_adopt(struct attached *a, const json_t *container,
                                          struct err *e);
/* Frees an adopted container and removes its files. */
void attached_release(struct attached_container *c);
void attached_load_adopted(struct attached *a);
/* Follows the engine's events for as long as any container is adopted. */
void attached_follow(struct attached *a);

/* ---- attached_records.c ---- */

/* Returns the malloc'ed text of one of a container's files, or NULL. */
char *attached_read(const struct attached *a, const char *task_id, const char *name);
int attached_write(const struct attached_container *c, const char *name, const char *text,
                   struct err *e) MUST_CHECK;

/* ---- attached_names.c ---- */

/* Sends the container's queries to Skep's name server, after net_attach() of t. */
int attached_names_set(const struct attached_container *c, const struct net_task *t,
                       struct err *e) MUST_CHECK;
void attached_names_restore(const struct attached_container *c);

#endif
