/* Reads and writes the mark of a volume or a copy (common/model/volume_mark.h). It is the file
 * `skep-identity` beside the folder `_data`, where no container sees it, and has one line:
 *
 *   1 IDENTITY GENERATION INODE VOLUME
 *
 * INODE is that of `_data`, and an IDENTITY of "-" means none. The functions block; any thread. */
#ifndef SKEP_AGENTD_VOLUMES_MARK_H
#define SKEP_AGENTD_VOLUMES_MARK_H

#include "common/err.h"
#include "common/id.h"
#include "proto/types.pb-c.h"

struct mark {
    struct id identity; /* "": the data has no mark */
    uint64_t generation;
    char volume[256];
    /* Only mark_read() sets these. */
    int64_t written_at_ns;
    bool unreadable, empty, other_folder;
    bool in_use; /* set by a caller that has asked the engine */
};

/* `data` is the path of the folder `_data`. */
struct mark mark_read(const char *data);
/* Writes the mark beside `data`, for the folder that is now at `folder` and may yet be renamed. */
int mark_write(const char *data, const char *folder, const struct mark *m,
               struct err *e) MUST_CHECK;
void mark_remove(const char *data);
/* The result borrows from m. */
Skep__FoundMark mark_found(const struct mark *m);
/* Fails with -ERR_PRECONDITION unless m, which is NULL for a missing volume, is what is expected.
 */
int mark_check(const char *volume, const struct mark *m, const Skep__VolumeMark *expected,
               struct err *e) MUST_CHECK;

#endif
