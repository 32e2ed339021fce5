/* Turns an assignment into a container plan: the body of `POST /containers/create`, the container's
 * name, volumes to create, host paths to check, and the secret and config files to write first.
 * Pure: the shell does the rest. */
#ifndef SKEP_AGENTD_TASKS_CORE_CONTAINER_H
#define SKEP_AGENTD_TASKS_CORE_CONTAINER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/tasks/core/stand_in.h"
#include "common/err.h"
#include "common/id.h"
#include "proto/dispatcher.pb-c.h"

#define LABEL_CLUSTER                                                                              \
    "io.skep.cluster" /* two orchestrators never touch each other's containers                     \
                       */
#define LABEL_NODE_ID "com.docker.swarm.node.id"
#define LABEL_TASK_ID "com.docker.swarm.task.id"

enum {
    CONTAINER_NAME_BYTES_MAX = 192, /* <service>.<slot or node id>.<task id> */
    CONTAINER_FILES_MAX = 256,      /* secrets and configs of one task */
    CONTAINER_ARGS_MAX = 4096,      /* of an image's entrypoint or command */
};

#define CONTAINER_GATE_DIR "gate" /* below a task's files; the container sees it */

struct container_overlay {    /* what a task with overlay networks needs besides; borrowed */
    const char *gate_program; /* on this host */
    char *const *entrypoint, *const *cmd; /* the image's */
    size_t entrypoint_count, cmd_count;
    const char *const *nameservers;
    size_t nameserver_count;
    const char *const *dns_options; /* the host's; used when the service sets none */
    size_t dns_option_count;
};

struct container_node { /* what the agent knows about itself; borrowed strings */
    const char *cluster_id, *node_id, *hostname, *architecture, *os;
    unsigned engine_api;     /* the negotiated API version, as 100 * major + minor */
    const char *engine_root; /* the engine's data folder; NULL: not known yet */
    const char *mirrors_dir; /* has the mount points of the mirrors; NULL: there are none */
    const char *files_dir;   /* holds this task's secret and config files; absolute */
    const char *resources;   /* the task's named resources (resources.h); NULL: none */
    const struct container_overlay *overlay; /* NULL: this node has no overlays */
    const Skep__HostAccess *host_access;     /* NULL: tasks may use nothing of the host */
    struct stand_in stand_in;
    bool image_is_copy;         /* as in struct task_entry */
    char *const *image_volumes; /* the paths that the image declares with VOLUME */
    size_t image_volume_count;
};

struct container_volume {
    char *name;
    bool writes;
    bool sync;         /* this mount asks for synchronous writes */
    char *folder;      /* of its files, once the engine was asked; NULL: it does not exist */
    struct id mirror;  /* on which it lies; "": none */
    char *description; /* with a mirror: JSON with the labels and options of a new volume */
};

struct container_bind {  /* a host path that is checked before it is mounted */
    char *source;        /* the path as the engine passes it to the kernel */
    bool create;         /* make the directory when it is missing */
    bool of_volume;      /* from a volume's options: need not exist, or be a path (volume.h) */
    bool covered;        /* other mounts cover the guarded paths below source */
    size_t volume_chars; /* not 0: so much of source names a volume, which the rest must stay in */
};

struct container_file { /* <files_dir>/<name>, from a secret or a config */
    char name[24];
    char *object_id, *object_name;
    bool is_secret;
    uint32_t uid, gid, mode;
};

struct container_network { /* one that the engine makes */
    char *name;            /* in the engine */
    char *id;              /* "" for the engine's own */
    char *config_from;     /* the engine's --config-only network with its settings; NULL: none */
    char *create_body;     /* JSON of POST /networks/create; NULL: the engine's own */
    char *connect_body; /* JSON of the connection, without the container; NULL: part of the body */
};

struct container_plan { /* owns all: assignments change while it is carried out */
    char name[CONTAINER_NAME_BYTES_MAX];
    char *body;     /* JSON */
    char **volumes; /* JSON bodies of POST /volumes/create */
    size_t volume_count;
    struct container_volume
        *volume_names; /* the user's volumes, with or without an entry in `volumes` */
    size_t volume_name_count;
    struct container_bind *binds; /* of the user; not the files below */
    size_t bind_count;
    struct container_file *files;
    size_t file_count;
    struct container_network *networks;
    size_t network_count;
    bool host_users; /* it uses the host's user ids, even if the engine remaps them */
    bool host_ports; /* the bound ports are part of the status */
    bool gate;       /* it starts at the entrypoint gate (gate.h), whose pipes must be made first */
};

/* -ERR_INVALID naming what cannot be honoured (template, user of a file, image reference). */
int container_plan_make(const Skep__TaskAssignment *a, const struct container_node *n,
                        struct container_plan *ret, struct err *e) MUST_CHECK;
/* Makes a partial plan with what a start needs: networks, binds and names of volumes. */
int container_plan_start(const Skep__TaskAssignment *a, const struct container_node *n,
                         struct container_plan *ret, struct err *e) MUST_CHECK;
/* Tells whether the cluster's log limit applies to a planned task, if the engine has no setting. */
bool container_takes_log_limit(const Skep__TaskAssignment *a);
/* Adds that limit. It names the driver too, because most others would refuse the options. */
void container_plan_limit_log(struct container_plan *p, uint64_t limit_bytes);
/* Appends a copy of b to the plan's binds. */
void container_plan_bind(struct container_plan *p, const struct container_bind *b);
void container_plan_deinit(struct container_plan *p);

/* The name alone. */
void container_name(const Skep__TaskAssignment *a, char *ret, size_t size);

#endif
