/* Sends the engine's container and volume requests and interprets the answers. Every function that
 * sends returns the call, or NULL with e set; its answer goes to done. Loop thread. */
#ifndef SKEP_AGENTD_ENGINE_DOCKER_CONTAINER_H
#define SKEP_AGENTD_ENGINE_DOCKER_CONTAINER_H

#include <jansson.h>

#include "agentd/engine/docker/engine.h"
#include "agentd/tasks/core/facts.h"
#include "common/buf.h"
#include "common/id.h"

#define CONTAINER_GRACE_OWN UINT32_MAX

enum {
    CONTAINER_GRACE_S_MAX = 24 * 3600,
    /* The engine may be busy for minutes with a slow disk; a hang is found by the pings. */
    CONTAINER_CREATE_MS_MAX = 120 * 1000,
    CONTAINER_START_MS_MAX = 120 * 1000,
    CONTAINER_STOP_MS_MARGIN = 30 * 1000, /* on top of the grace period */
    CONTAINER_REMOVE_MS_MAX = 60 * 1000,
    CONTAINER_LOOK_MS_MAX = 20 * 1000,
    CONTAINER_WAIT_MS_MAX = 10 * 1000,
    CONTAINER_INSPECT_BYTES_MAX = 1 << 20,
    CONTAINER_LIST_BYTES_MAX = 32 << 20, /* some 10 000 containers */
    CONTAINER_LIST_MAX = 20000,
};

/* Where an answer goes. */
struct docker_reply {
    engine_done_fn *done;
    void *ctx;
};

struct engine_call *container_create(struct engine *en, const char *name, const char *body,
                                     struct docker_reply to, struct err *e) MUST_CHECK;
/* Sent once: a start that may have been carried out is never repeated by the HTTP layer. */
struct engine_call *container_start(struct engine *en, const char *id, struct docker_reply to,
                                    struct err *e) MUST_CHECK;
/* ref: id or name. */
struct engine_call *container_inspect(struct engine *en, const char *ref, struct docker_reply to,
                                      struct err *e) MUST_CHECK;
/* The container's stop signal, then SIGKILL after grace_s, or after the time that it was made with
 * (CONTAINER_GRACE_OWN). Answers when it has stopped. */
struct engine_call *container_stop(struct engine *en, const char *id, uint32_t grace_s,
                                   struct docker_reply to, struct err *e) MUST_CHECK;
struct engine_call *container_kill(struct engine *en, const char *id, struct docker_reply to,
                                   struct err *e) MUST_CHECK;
/* Answers once the container does not run; the answer itself is not needed. */
struct engine_call *container_wait(struct engine *en, const char *id, struct docker_reply to,
                                   struct err *e) MUST_CHECK;
/* Removes a container, running or not, and with_volumes also its anonymous volumes. */
struct engine_call *container_remove(struct engine *en, const char *ref, bool with_volumes,
                                     struct docker_reply to, struct err *e) MUST_CHECK;
struct engine_call *container_rename(struct engine *en, const char *id, const char *name,
                                     struct docker_reply to, struct err *e) MUST_CHECK;
/* Lists all containers of cluster_id on this host, in any state, including those that the host
 * created under an earlier node identity. */
struct engine_call *container_list(struct engine *en, const char *cluster_id,
                                   struct docker_reply to, struct err *e) MUST_CHECK;
/* body: {"Name": …}; idempotent. */
struct engine_call *volume_create(struct engine *en, const char *body, struct docker_reply to,
                                  struct err *e) MUST_CHECK;

struct engine_call *docker_volume_inspect(struct engine *en, const char *name,
                                          struct docker_reply to, struct err *e) MUST_CHECK;

/* ---- answers ---- */

/* The id in a 201 of container_create(). */
int container_parse_created(const struct engine_response *r, char ret_id[CONTAINER_ID_CHARS + 1],
                            struct err *e) MUST_CHECK;

/* Writes the id of the task that a container with these labels and this name belongs to, or "". */
void container_task_id(const json_t *labels, const char *name, char ret[ID_CHARS + 1]);

struct container_identity { /* whose container it says it is */
    char task_id[ID_CHARS + 1], cluster_id[ID_CHARS + 1];
    char first_task_id[ID_CHARS + 1]; /* differs from task_id if the container was inherited */
};
/* A 200 or 404 of container_inspect(). ref: what was asked for; an answer about another container
 * is -ERR_PROTO. ret_facts->ports is malloc'ed for the caller. */
int container_parse_inspect(const struct engine_response *r, const char *ref,
                            struct container_facts *ret_facts,
                            struct container_identity *ret_identity, struct err *e) MUST_CHECK;

/* Reads the latest health checks from a parsed answer of container_inspect(). */
struct health_log container_health_log(const json_t *container);

struct container_place { /* where its names are */
    char *hosts_path;    /* its /etc/hosts, on the host; malloc'ed; "" when the engine has none */
    char hostname[256];
    char label[256]; /* SELinux label of the container's files; "" = none */
};
/* Parses the hosts path, hostname and SELinux label from a 200 of container_inspect(). */
int container_parse_place(const struct engine_response *r, struct container_place *ret,
                          struct err *e) MUST_CHECK;

/* Returns whether a container mounts gate_dir, given a 200 of container_inspect(). *ret_run
 * identifies this start of the container: it is a hash of StartedAt. */
bool container_parse_gate(const struct engine_response *r, const char *gate_dir, int32_t *ret_run);

struct container_entry { /* of a list */
    char id[CONTAINER_ID_CHARS + 1];
    char task_id[ID_CHARS + 1]; /* "" when its label is missing or no id */
    enum container_phase phase;
    enum container_health health; /* HEALTH_NONE also when the list does not say */
    char *resources;              /* named resources (tasks/core/resources.h); owned; NULL: none */
    char *name;                   /* owned */
    char attached[ID_CHARS + 1];  /* LABEL_ATTACHED (networks/core/attached.h); "" = not attached */
    char *attached_to;            /* LABEL_ATTACHED_TO; owned; NULL when not attached */
};
/* Parses a 200 of container_inspect() into a list entry; free *ret with container_entries_free().
 * Returns false unless the container is in attachable networks. */
bool container_parse_attached(const struct engine_response *r, struct container_entry **ret);
void container_entries_free(struct container_entry *list, size_t count);
/* Parses a 200 of container_list(); free *ret with container_entries_free(). */
int container_parse_list(const struct engine_response *r, struct container_entry **ret,
                         size_t *ret_count, struct err *e) MUST_CHECK;

struct volume_entry { /* strings are borrowed from json, which the caller frees; "" = not given */
    const char *type, *device, *o; /* the driver's options */
    const char *mountpoint;
    json_t *json;
};
/* Parses a 200 of docker_volume_inspect(). */
int volume_parse_inspect(const struct engine_response *r, struct volume_entry *ret,
                         struct err *e) MUST_CHECK;

/* True for 64 lower-case hexadecimal digits. */
bool container_id_valid(const char *text);
/* Appends text percent-encoded for a path or query. */
int url_append(struct buf *b, const char *text) MUST_CHECK;
/* Starts q with a path made of parts[0], parts[1] percent-encoded, and parts[2]. */
struct engine_call *docker_send(struct engine *en, struct engine_request *q, const char *parts[3],
                                struct docker_reply to, struct err *e) MUST_CHECK;

#endif
