/* Declares what the files of this folder share. Each transfer runs on a thread of its own, which
 * makes blocking calls to the engine and touches nothing of the loop. */
#ifndef SKEP_AGENTD_IMAGES_SHARING_INTERNAL_H
#define SKEP_AGENTD_IMAGES_SHARING_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "agentd/engine/docker/json.h"
#include "agentd/images/sharing/sharing.h"
#include "common/buf.h"
#include "common/engine_client.h"
#include "common/model/image_name.h"
#include "common/job.h"

enum {
    SHARING_LAYERS_MAX = 256, /* an engine takes 125 */
    SHARING_CONFIG_BYTES_MAX = 4 << 20,
    SHARING_BLOCK_BYTES = 256 << 10,
    SHARING_THREADS_MAX = TRANSFER_STREAMS_MAX, /* in each direction */
    SHARING_CALL_MS = 60 * 1000,
};

struct sharing {
    struct sharing_options o;

    /* fetch.c */
    struct fetch *fetches;
    uint64_t unreachable_until_ms; /* until then, pulls do not wait for other nodes */
    /* sharing.c */
    struct removal *removals;
    /* serve.c */
    struct service *services;
    struct shared_export *exports;
    size_t service_count;
    struct loop_timer serve_timer;
    /* durable.c */
    struct sharing_sync *syncs; /* the oldest first */
    struct round *round;        /* under way */
    uint64_t rounds;            /* that have begun */
    struct loop_timer sync_timer;
    json_t *damage;        /* see repair_images(); NULL: none */
    json_t *fetched;       /* for the next round's `struct unsynced`; may be NULL */
    bool must_sync;        /* even if the record shows no difference */
    atomic_bool unchecked; /* since the boot; other threads read it */
};

/* ---- host.c: blocking calls to the engine; any thread ---- */

/* What a thread knows of this host. */
struct host {
    const char *engine_socket, *state_dir;
    unsigned api_version;        /* 0 = the engine's own */
    atomic_bool stop;            /* ends the calls within a second */
    const atomic_bool *canceled; /* does the same; may be NULL */
};
void host_init(struct host *h, const struct sharing *s);

/* Completes c with what is the same for all calls. Every status from 300 on is an error. */
int host_call(const struct host *h, struct engine_client_request c, struct err *e) MUST_CHECK;
/* Makes a call without a body. The caller owns *ret, and ret may be NULL. */
int host_json(const struct host *h, const char *method, const char *path, json_t **ret,
              struct err *e) MUST_CHECK;
int host_inspect(const struct host *h, const char *image, json_t **ret, struct err *e) MUST_CHECK;

/* ---- export.c: an image's files, in a temporary file; any thread ---- */

struct export_part {
    uint64_t offset, size;
};
struct export
{
    int fd;
    struct buf config;
    struct export_part layers[SHARING_LAYERS_MAX];
    size_t layer_count;
};
/* Exports an image of the engine. x needs export_deinit() only after a success. */
int export_init(struct export *x, const struct host *h, const char *image,
                struct err *e) MUST_CHECK;
/* Finds the configuration and the layers in an archive of `docker save`, and takes over fd. */
int export_open(struct export *x, int fd, struct err *e) MUST_CHECK;
void export_deinit(struct export *x);
/* Reads exactly size bytes at an offset of the archive. */
int export_read(const struct export *x, uint64_t offset, void *data, size_t size,
                struct err *e) MUST_CHECK;

/* ---- tar.c; pure ---- */

enum { TAR_BLOCK = 512, TAR_NAME_BYTES = 100 };
struct tar_header {
    char name[TAR_NAME_BYTES + 1], link[TAR_NAME_BYTES + 1];
    char type;
    uint64_t size;
};
/* Returns false for a block that is no header, such as the zeros at the end. */
bool tar_parse(const char block[TAR_BLOCK], struct tar_header *ret);
void tar_format(const char *name, uint64_t size, char ret[TAR_BLOCK]);
/* Returns the number of zeros that follow a file of this size. */
size_t tar_padding(uint64_t size);

/* ---- stream.c: blocking input and output on a stream; any thread ---- */

int stream_write(struct transfer_stream *s, const void *data, size_t size,
                 struct err *e) MUST_CHECK;
/* Reads at least one byte, and returns their number or -ERR_*. */
ssize_t stream_read(struct transfer_stream *s, void *data, size_t size, struct err *e) MUST_CHECK;
int stream_send(struct transfer_stream *s, const ProtobufCMessage *m, struct err *e) MUST_CHECK;
/* The caller frees *ret with message_free(). */
int stream_receive(struct transfer_stream *s, const ProtobufCMessageDescriptor *type,
                   ProtobufCMessage **ret, struct err *e) MUST_CHECK;

/* ---- receive.c: the target's thread ---- */

struct reception {
    struct host host;
    struct transfer_stream *stream;
    const char *reference;
    char *engine_folder; /* "" if unknown */
    bool containerd;     /* the engine's image store */
    bool for_pull;       /* a pull follows */
    int greeting_ms; /* how long the source may take to answer; -1: as long as the stream lasts */

    bool reached;  /* the source has answered */
    bool declined; /* its layers would damage the pull */
    size_t layer_count, layers_fetched;
    uint64_t bytes;
};
int receive_image(struct reception *r, struct err *e) MUST_CHECK;
/* Returns how many of the lowest layers two lists of digests have in common. */
size_t shared_layers(const json_t *a, const json_t *b);

/* ---- repair.c; any thread ---- */

/* What the engine has written below its root since the last sync. */
struct unsynced {
    const char *root;
    const char **paths; /* the folders that describe layers come first, single files last */
    size_t count, layer_count;
    size_t tree_count; /* of the paths that are not single files */
    bool has_build_cache;
    bool after_boot; /* otherwise only the known damage is looked at */
    json_t *fetched; /* its keys are tags whose images another node has just exported */
};
/* Replaces *damage, which is NULL or an object with these members:
 *   layers  by the folder that describes each: its "cache-id", its "chain" and an "image" name
 *   images  by the id of each damaged one: whether it can be had again
 *   text    for sharing_damage()
 * Fails only with -ERR_UNAVAILABLE, and must then be repeated. */
int repair_images(const struct host *h, const struct unsynced *u, json_t **damage,
                  struct err *e) MUST_CHECK;

/* durable.c: finds out whether the host has booted since the last check. */
void syncs_init(struct sharing *s);
/* durable.c, fetch.c and serve.c: end everything, for sharing_free(). */
void syncs_free(struct sharing *s);
void fetches_free(struct sharing *s);
void services_free(struct sharing *s);

#endif
