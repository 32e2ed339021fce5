/* Holds and checks managerd's options, which managerd/main.c reads. */
#ifndef SKEP_MANAGERD_HOST_OPTIONS_H
#define SKEP_MANAGERD_HOST_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/identity/join_flags.h"

struct manager_options { /* strings are borrowed */
    const char *state_dir;
    const char *run_dir;
    const char *credential_helper_dir;
    const char *listen, *advertise; /* HOST:PORT; "" = as before, else chosen */
    uint32_t heartbeat_ms, election_ms;
    bool init, force_new_cluster;
    struct join_flags join;
};

/* Checks the program's options; after an error, *ret_name is the one that is wrong. */
int manager_options_check(const struct manager_options *o, const char **ret_name,
                          struct err *e) MUST_CHECK;

#endif
