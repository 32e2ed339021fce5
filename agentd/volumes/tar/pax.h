/* Reads and corrects what libarchive gets wrong in the header of a pax archive's entry, to which
 * its interface gives no access. For a sparse file with a long path outside ASCII, it writes a
 * shortened name into the record GNU.sparse.name, which readers prefer to the correct record
 * `path`. */
#ifndef SKEP_AGENTD_VOLUMES_TAR_PAX_H
#define SKEP_AGENTD_VOLUMES_TAR_PAX_H

#include <stdbool.h>

#include "common/buf.h"

enum { PAX_HEADER_BYTES_MAX = 16 << 20 };

/* Rounds up to whole blocks. */
size_t pax_padded(size_t size);
/* Returns the correct path, to be freed, if the header has both records, and otherwise NULL. The
 * header may be damaged. Backups of version 0.3.0 have the wrong name. */
char *pax_sparse_path(const struct buf *header);
/* Returns the permissions in the block that follows an extended header, or -1 if there is none. For
 * an entry with an ACL, libarchive 3.7.5 or later ignores them. It then loses the setuid, setgid
 * and sticky bits, and all permissions of a directory that has only a default ACL. */
int pax_permissions(const struct buf *header);
/* Returns false if the header would become too large. */
bool pax_correct_sparse_name(struct buf *header);

#endif
