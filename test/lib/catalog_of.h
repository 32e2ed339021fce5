/* Makes the catalog of a repository that 0.4.0 has written. */
#ifndef SKEP_TEST_LIB_CATALOG_OF_H
#define SKEP_TEST_LIB_CATALOG_OF_H

#include "managerd/backups/core/catalog.h"

static inline struct catalog *catalog_of(struct arena *a, Skep__BackupSnapshot *const *snapshots,
                                         size_t count)
{
    struct stored_list list = { arena_array(a, count + 1, sizeof(*list.items)), count };

    for (size_t i = 0; i < count; i++)
        list.items[i] = (struct stored_snapshot){ snapshots[i], "", "", .complete = true };
    return catalog_read(a, list, INT64_MAX / 2);
}

#endif
