/* Declares what the files behind image.h share. */
#ifndef SKEP_CTL_OPS_IMAGE_INTERNAL_H
#define SKEP_CTL_OPS_IMAGE_INTERNAL_H

#include "common/image/export.h"
#include "ctl/client/engine.h"
#include "ctl/client/objects.h"
#include "ctl/ops/image.h"

enum { IMAGE_CALL_MS = 30 * 1000 };

/* ---- image_nodes.c ---- */

struct image_nodes {
    const Skep__Node **items;
    size_t count;
    size_t cluster_size; /* counts the other nodes too */
};
/* Lists the ready nodes that can hold images of the cluster. The keepers of `like`, which may be
 * NULL, come first, then the node of the manager that answers, and drained or full nodes last. */
int image_nodes_list(struct context *c, const Skep__Image *like, struct image_nodes *ret,
                     struct err *e) MUST_CHECK;

struct image_choice {
    const char *name;     /* the image's */
    const char *node;     /* the operator's choice, or NULL or "" */
    const char *platform; /* nodes of this platform are preferred; or NULL or "" */
};
/* Chooses the node on which an image enters the cluster. */
int image_nodes_choose(struct context *c, const struct image_choice *want, const Skep__Node **ret,
                       struct err *e) MUST_CHECK;
/* Replaces *node by an active one of its architecture that has no data, or else warns. It takes the
 * first by name, so that a project's images find each other and their cache. */
int image_nodes_avoid_data(struct context *c, const Skep__Node **node, struct err *e) MUST_CHECK;
const char *image_node_machine(const Skep__Node *n); /* such as "x86_64"; "" if unknown */
/* Returns a node's architecture if it is certain that no node has the platform, and else NULL. */
const char *image_nodes_instead_of(struct context *c, const char *platform);
/* Tells whether the node restricts this client's builds, as it does for deployers. */
bool image_node_restricts(struct context *c, const Skep__Node *node);
/* Inspects an image on a node's engine. The caller owns *ret, and ret may be NULL. */
int image_inspect_on(struct context *c, const Skep__Node *node, const char *image, json_t **ret,
                     struct err *e) MUST_CHECK;

/* ---- image_records.c ---- */

/* Lists the records in the order of struct image_inventory. */
int image_records_list(struct context *c, struct image_inventory *ret, struct err *e) MUST_CHECK;
/* Finds a record as image_find() does. */
int image_records_find(struct context *c, const char *project, const char *name,
                       const Skep__Image **ret, struct err *e) MUST_CHECK;
int image_records_put(struct context *c, Skep__Image *image, bool only_keepers,
                      struct err *e) MUST_CHECK;

/* ---- image_docker.c: runs this host's docker client ---- */

/* Builds on a node's engine, and gives the image this tag besides its name. */
int image_docker_build(struct context *c, const struct image_build *b, const Skep__Node *node,
                       const char *tag, struct err *e) MUST_CHECK;
/* Inspects an image of the local engine. The caller owns *ret. */
int image_docker_inspect(struct context *c, const char *name, json_t **ret,
                         struct err *e) MUST_CHECK;
/* Passes on an image of the local engine, as an archive. */
int image_docker_save(struct context *c, const char *id, export_write_fn *write, void *ctx,
                      struct err *e) MUST_CHECK;

/* ---- image_upload.c ---- */

struct image_upload {
    const char *name;
    const json_t *local; /* from image_docker_inspect() */
    const Skep__Node *node;
};
/* Sends what the node's engine lacks of the image. *ret_id is that engine's id for it. */
int image_upload(struct context *c, const struct image_upload *what, const char **ret_id,
                 struct err *e) MUST_CHECK;

#endif
