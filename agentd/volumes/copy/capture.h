/* Defines the state of a capture, which capture.c and capture_writers.c share. */
#ifndef SKEP_AGENTD_VOLUMES_COPY_CAPTURE_H
#define SKEP_AGENTD_VOLUMES_COPY_CAPTURE_H

#include "agentd/volumes/copy/ledger.h"

struct capture {
    struct volumes_job job;
    const struct volumes_capture *q;
    struct volumes_source **sources; /* those that can be read */
    struct ledger *ledgers;          /* one for each of those */
    size_t count;
    struct mirror *mirror;
    const char *kept;      /* the folder of VOLUMES_PLACEHOLDERS */
    json_t *local_volumes; /* NULL if all sources are volumes */
};

const char *capture_host_path(const struct capture *c, const json_t *mount);

#endif
