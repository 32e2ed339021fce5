/* Runs a Docker credential helper: `docker-credential-NAME get` reads a registry's
 * name and prints its credentials as JSON.
 *
 * Operators choose only NAME. The program must be in a directory that only root (or managerd's
 * user) can change, so no RPC can make a manager run a command of the caller's choice. */
#ifndef SKEP_MANAGERD_IMAGES_LOGINS_HELPER_H
#define SKEP_MANAGERD_IMAGES_LOGINS_HELPER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"
#include "common/mem.h"

enum { HELPER_MS_MAX = 30 * 1000, HELPER_OUTPUT_BYTES_MAX = 32 << 10 };

struct helper_command {
    const char *directory, *name, *registry;
    uint64_t deadline_ms; /* HELPER_MS_MAX after its start */
    const int *cancel_fd; /* may be NULL */
};
struct helper_credentials {
    const char *username;
    const char *auth; /* X-Registry-Auth value */
};

/* Blocks, and kills the program when it exceeds a limit. An error never quotes its standard output,
 * which may contain a password. */
int helper_run(const struct helper_command *c, struct arena *a, struct helper_credentials *ret,
               struct err *e) MUST_CHECK;

char *helper_path(struct arena *a, const char *directory, const char *name);

/* Converts a helper's standard output to credentials for the registry. */
int helper_parse(const char *output, const char *registry, struct arena *a,
                 struct helper_credentials *ret, struct err *e) MUST_CHECK;

/* ---- also for the other programs that a leader runs ---- */

#define HELPER_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Fails unless the program can be run, and only root or managerd's user can change it and its
 * folder. */
int helper_check_program(const char *path, struct err *e) MUST_CHECK;
/* Returns the last line of a text, shortened and with printable ASCII only. */
char *helper_last_line(struct arena *a, const char *text);

#endif
