/* Packs a small file or folder of this host into the data of a secret. */
#ifndef SKEP_CTL_COMPOSE_PACK_H
#define SKEP_CTL_COMPOSE_PACK_H

#include <stdbool.h>

#include "common/model/file_tree.h"

enum { PACK_BYTES_MAX = 500 << 10 }; /* what managers take for a secret */

struct pack {
    ProtobufCBinaryData data;
    bool is_tree;            /* data is a file tree; otherwise it is the content of one file */
    uint32_t mode, uid, gid; /* of that file */
};

/* Packs path, which may be a symbolic link. Links below it are kept as links. Times are left out,
 * so equal content gives equal bytes. Returns NULL, or why the path cannot be packed, as the end of
 * a sentence about it: "is larger than 500 KiB". */
const char *pack_path(struct arena *a, const char *path, struct pack *ret);

#endif
