/* Removes the extended attributes that libarchive invents when it reads an archive. It writes each
 * attribute in its own notation and in that of GNU tar, both with a percent-encoded name, and
 * decodes only its own. */
#ifndef SKEP_AGENTD_VOLUMES_TAR_XATTRS_H
#define SKEP_AGENTD_VOLUMES_TAR_XATTRS_H

#include <archive_entry.h>

void xattrs_drop_encoded(struct archive_entry *entry);

#endif
