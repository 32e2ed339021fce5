/* Declares what the files of this folder share. Each transfer runs on a thread of its own, which
 * makes blocking calls to the engine and touches nothing of the loop. */
#ifndef SKEP_AGENTD_IMAGES_SHARING_INTERNAL_H
#define SKEP_AGENTD_IMAGES_SHARING_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "agentd/engine/docker/json.h"
#include "agentd/images/sharing/sharing.h"
#include "agentd/session/link/link.h"
#include "common/buf.h"
#include "common/image/export.h"
#include "common/image/loaded.h"
#include "common/linux/engine_client.h"
#include "common/linux/job.h"
#include "common/model/image_name.h"

enum {
    SHARING_THREADS_MAX = TRANSFER_STREAMS_MAX, /* in each direction */
    RECORD_BYTES_MAX = 64 << 20,
    SHARING_CALL_MS = 60 * 1000,
};

/* The engine's pushes take turns, because they share its few slots for uploads. */
struct pushes {
    pthread_mutex_t lock;
    uint64_t paused_until_ms;
    uint16_t port;   /* is used again, because the engine notes each new one for each layer */
    bool has_tags;   /* the engine may have some, also from an agent that was killed */
    bool introduces; /* export_introduce() has the turn, and nobody waits for that */
};

/* The layers of the engine's images by their ids, which spares a fetch one call for each image. */
struct known_layers {
    pthread_mutex_t lock;
    json_t *by_id;
};

struct sharing {
    struct agent *ag;

    /* fetch.c */
    struct fetch *fetches;
    uint64_t unreachable_until_ms; /* until then, pulls do not wait for other nodes */
    struct known_layers known;     /* other threads use it */
    /* sharing.c */
    struct removal *removals;
    /* serve.c */
    struct service *services;
    struct shared_export *exports;
    size_t service_count;
    struct loop_timer serve_timer;
    struct pushes pushes;              /* other threads use it */
    struct introduction *introduction; /* under way */
    /* durable.c */
    struct sharing_sync *syncs; /* the oldest first */
    struct round *round;        /* under way */
    uint64_t rounds;            /* that have begun */
    struct loop_timer sync_timer;
    json_t *damage;        /* see repair_images(); NULL: none */
    json_t *fetched;       /* for the next round's `struct unsynced`; may be NULL */
    atomic_bool unchecked; /* since the boot; other threads read it */
};

/* ---- host.c: blocking calls to the engine; any thread ---- */

/* What a thread knows of this host. */
struct host {
    const char *engine_socket, *state_dir;
    struct images_containerd containerd;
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
/* Calls a method of containerd. A stream's messages are joined in answer, which may be NULL. */
int host_containerd(const struct host *h, const char *method, const ProtobufCMessage *request,
                    struct buf *answer, struct err *e) MUST_CHECK;
/* Reads the answer to such a call. The headers include the trailer. */
int host_grpc_answer(const char *method, const char *headers, const struct buf *frames,
                     struct buf *answer, struct err *e) MUST_CHECK;
/* Loads an image without settings, of layers that the classic store has. tag may be NULL. */
int host_load_layers(const struct host *h, const json_t *layers, const char *tag,
                     char ret_id[IMAGE_LOADED_BYTES_MAX], struct err *e) MUST_CHECK;

/* ---- export.c: an image's files, in a temporary file; any thread ---- */

/* Exports an image of the engine. x needs export_deinit() only after a success. */
int export_init(struct export *x, const struct host *h, const char *image,
                struct err *e) MUST_CHECK;

struct upper_layers {
    const struct host *host;
    struct pushes *pushes;
    const json_t *image; /* as the classic store has described it */
    size_t first_layer;
};
/* Exports only these layers and the configuration. Returns -ERR_UNSUPPORTED, and leaves e alone, if
 * export_init() is the better way, and -ERR_BUSY if export_introduce() must come first. */
int export_init_upper(struct export *x, const struct upper_layers *u, struct err *e) MUST_CHECK;
/* Lets the engine push the layers below u->first_layer, and discards them. It compresses a layer
 * until it has once pushed or pulled it, and from then on only asks whether it is there. */
int export_introduce(const struct upper_layers *u, struct err *e) MUST_CHECK;
/* Removes what those have left in the engine, also after a failure. No target need wait for this.
 */
void export_tidy(const struct host *h, struct pushes *pushes);
/* Returns whether an image's tag or digest is one of those. */
bool export_owns_name(const char *name);

/* ---- sink.c: a registry for one call to the engine; any thread ---- */

#define SINK_REPOSITORY "skep-export"

/* Returns a socket that listens on 127.0.0.1, or -ERR_*. Replaces a port that is 0 or in use. */
int sink_listen(uint16_t *port, struct err *e) MUST_CHECK;

enum sink_goal {
    SINK_NAME,    /* a pull finds that the engine has the image, which gets the pulled name */
    SINK_CONFIG,  /* a push brings the configuration, and the layers that are new to the engine */
    SINK_LAYERS,  /* a push brings all wanted layers */
    SINK_NOTHING, /* a push runs through all layers */
};
struct sink_options {
    const struct host *host;
    enum sink_goal goal;
    int listener;
    int call;              /* to the engine; it is shut down at the end */
    const char *id;        /* of the image */
    const json_t *layers;  /* the digests of all layers */
    uint64_t upload_bytes; /* the layers that the engine compresses may have this size together */
    uint64_t bytes_max;    /* that are read and written */
    uint64_t limit_ms, silence_ms;
};
/* The layers from x->first_layer on are wanted. A goal that brings some gives x a file, and a size
 * to those that have come. Beyond o->upload_bytes, it fails with -ERR_BUSY if a lower layer is
 * among the uploads, and otherwise with -ERR_UNSUPPORTED, which leaves e alone. */
int sink_serve(const struct sink_options *o, struct export *x, struct err *e) MUST_CHECK;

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
    struct known_layers *known;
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

/* ---- repair.c and snapshots.c; any thread ---- */

#define DAMAGED_IMAGE_FORMAT                                                                       \
    "a power cut has damaged the image %s; on that host, remove all its containers (docker ps "    \
    "-af ancestor=IMAGE), then the image, and build or load it again"

struct sync_record {
    const char *former; /* the part of it that has not been passed */
    struct buf now;
    size_t new_count;
    bool overflowed;
};
/* durable.c: adds a line, and returns whether the former record lacks it. */
bool sync_record_add(struct sync_record *r, struct timespec made, const char *name);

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
/* Does the same for containerd's store, which it also adds to the record. Beside "text" there are:
 *   snapshots  by the chain id of each layer that could not be removed: when it was created
 *   blobs      by digest: true if it is lost, and false if it refers to a lost one
 * A failure leaves *damage alone, and the record incomplete. */
int repair_snapshots(const struct host *h, struct sync_record *record, bool after_boot,
                     json_t **damage, struct err *e) MUST_CHECK;
void repair_build_cache(const struct host *h);

/* durable.c: finds out whether the host has booted since the last check. */
void syncs_init(struct sharing *s);
/* durable.c: asks its thread to end, which may hold the lock that others wait for. */
void syncs_stop(struct sharing *s);
/* durable.c, fetch.c and serve.c: end everything, for sharing_free(). */
void syncs_free(struct sharing *s);
void fetches_free(struct sharing *s);
void services_free(struct sharing *s);

#endif
