/* Reads the store from a stopped manager's disk: its snapshot and all of its log, committed or
 * not. */
#ifndef SKEP_MANAGERD_HOST_LOCAL_DISK_STORE_H
#define SKEP_MANAGERD_HOST_LOCAL_DISK_STORE_H

#include "managerd/consensus/disk/raft_disk.h"
#include "managerd/store/store.h"

/* Fills an empty store. Returns -ERR_PROTO or -ERR_CORRUPT when something does not decode; e says
 * what. */
int disk_store_load(const struct raft_disk *d, const struct raft_loaded *l, struct store *store,
                    struct err *e) MUST_CHECK;

#endif
