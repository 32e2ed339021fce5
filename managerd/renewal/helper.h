/* Runs a Docker credential helper without blocking: `docker-credential-NAME get` reads a registry's
 * name and prints its credentials as JSON.
 *
 * Operators choose only NAME. The program must be in a directory that only root (or managerd's
 * user) can change, so no RPC can make a manager run a command of the caller's choice. */
#ifndef SKEP_MANAGERD_RENEWAL_HELPER_H
#define SKEP_MANAGERD_RENEWAL_HELPER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/mem.h"

enum { HELPER_MS_MAX = 30 * 1000, HELPER_OUTPUT_BYTES_MAX = 32 << 10 };

struct helper_command {
    const char *directory, *name, *registry;
    uint64_t now_ms;
};
struct helper_credentials {
    const char *username;
    const char *auth; /* X-Registry-Auth value */
};

struct helper;
int helper_start(const struct helper_command *c, struct helper **ret, struct err *e) MUST_CHECK;
/* Reads the program's output, and returns true when it has ended. Kills it when it exceeds a
 * limit. */
bool helper_poll(struct helper *h, uint64_t now_ms);
/* Returns the credentials of a program that has ended. An error never quotes its standard output,
 * which may contain a password. */
int helper_result(const struct helper *h, struct arena *a, struct helper_credentials *ret,
                  struct err *e) MUST_CHECK;
/* Kills the program if it still runs. h may be NULL. */
void helper_free(struct helper *h);

/* Converts a helper's standard output to credentials for the registry. */
int helper_parse(const char *output, const char *registry, struct arena *a,
                 struct helper_credentials *ret, struct err *e) MUST_CHECK;

/* ---- also for the other programs that a leader runs ---- */

#define HELPER_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Fails unless only root or managerd's user can change the file or folder. */
int helper_check_protected(const char *path, struct err *e) MUST_CHECK;
/* Reads what is in the pipe. Returns false when the buffer is full. */
bool helper_drain(int fd, struct buf *to);
/* Returns the last line of a text, shortened and with printable ASCII only. */
char *helper_last_line(struct arena *a, const char *text);

#endif
