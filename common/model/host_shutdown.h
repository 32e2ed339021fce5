/* The times of an orderly shutdown, on which the leader and the host's agent agree. */
#ifndef SKEP_COMMON_MODEL_HOST_SHUTDOWN_H
#define SKEP_COMMON_MODEL_HOST_SHUTDOWN_H

enum {
    HOST_HANDOVER_MS = 30 * 1000,   /* for so long, its tasks may wait for their replacements */
    HOST_REBOOT_MS = 120 * 1000,    /* an ordinary reboot takes no longer */
    HOST_PATCH_MS = 15 * 60 * 1000, /* a reboot by `cluster patch` may take so long */
};

#endif
