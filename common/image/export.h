/* Keeps an image's files in a temporary file, and finds its configuration and layers there. An
 * engine saves only whole images, and names their parts at the end of the archive. Any thread. */
#ifndef SKEP_COMMON_IMAGE_EXPORT_H
#define SKEP_COMMON_IMAGE_EXPORT_H

#include <stdint.h>

#include "common/buf.h"

enum {
    EXPORT_LAYERS_MAX = 256, /* an engine takes 125 */
    EXPORT_CONFIG_BYTES_MAX = 4 << 20,
};

/* A file without a name. Its owner closes fd, or passes it on. */
struct export_spool {
    int fd;
    const char *folder; /* borrowed */
    size_t unchecked;
};
int export_spool_open(struct export_spool *s, const char *folder, struct err *e) MUST_CHECK;
/* Writes at the file's position. Fails with -ERR_NO_SPACE before the disk is full. */
int export_spool_write(void *spool, const char *data, size_t size, struct err *e) MUST_CHECK;

struct export_part {
    uint64_t offset, size;
};
struct export
{
    int fd;
    struct buf config;
    struct export_part layers[EXPORT_LAYERS_MAX];
    size_t layer_count;
    size_t first_layer; /* those below it are left out */
};
/* Reads an archive of `docker save`, and takes over fd. x needs export_deinit() only after a
 * success. */
int export_open(struct export *x, int fd, struct err *e) MUST_CHECK;
void export_deinit(struct export *x);
/* Reads exactly size bytes at an offset of the file. */
int export_read(const struct export *x, uint64_t offset, void *data, size_t size,
                struct err *e) MUST_CHECK;

typedef int export_write_fn(void *ctx, const char *data, size_t size, struct err *e);
/* Passes on the bytes of one layer. */
int export_copy(const struct export *x, size_t layer, export_write_fn *write, void *ctx,
                struct err *e) MUST_CHECK;
/* Writes an archive for `docker load`, which gives the image a tag unless that is NULL. The classic
 * image store does not miss the layers that are left out, if it has them. */
int export_pack(const struct export *x, const char *tag, export_write_fn *write, void *ctx,
                struct err *e) MUST_CHECK;

#endif
