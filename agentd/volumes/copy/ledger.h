/* Remembers for each regular file of a source which state of it the last snapshot has, so that the
 * next copy can hold an empty placeholder instead (../README.md). It is only a cache. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_LEDGER_H
#define SKEP_AGENTD_VOLUMES_COPY_LEDGER_H

#include "agentd/volumes/copy/internal.h"
#include "common/map.h"

struct ledger_file {
    uint64_t path_hash;
    uint64_t stamp;        /* of the source, when it had the content that the copy stands for */
    uint64_t look;         /* a hash of what the reader compares, as the snapshot has it */
    uint64_t lasting;      /* the stamp that the next backup may trust, or 0 */
    bool hollow;           /* the content is in the snapshot, and not in the copy */
    bool scanned, settled; /* this backup has met the file in its source, and in its copy */
};

struct ledger {
    struct map files;
    const char *snapshot_id; /* NULL: there is none, and no file is hollow */
    bool of_copy;            /* that snapshot was not read in place */
    bool outlines;           /* mirror_update() makes placeholders, and leaves changed files out */
};

/* Leaves the ledger empty unless it is intact, and describes the source's parent. */
void ledger_load(struct ledger *l, const char *folder, const struct volumes_source *s);
void ledger_save(const struct ledger *l, const char *folder, const struct volumes_source *s);
void ledger_clear(struct ledger *l);
/* Finds or adds a file. Returns NULL if STAMPS_MAX others are there. */
struct ledger_file *ledger_file(struct ledger *l, uint64_t path_hash);
/* Follows the reading of the copy at `path`, and turns all its files into placeholders. Fails with
 * -ERR_CORRUPT unless the reader has taken exactly the hollow ones from the parent. */
int ledger_settle(struct ledger *l, struct volumes_job *job, const char *path,
                  const struct volumes_source *s, struct err *e) MUST_CHECK;

#endif
