/* Reads Compose files (version 3) into one tree in normal form: variables replaced, short forms
 * written out, several files merged by compose's rules (mappings by key, lists joined, the later
 * file wins).
 *
 * Pure except for the callbacks `variables.get` and `read_file`. Every error names file, line and
 * key. */
#ifndef SKEP_CTL_COMPOSEFILE_READER_H
#define SKEP_CTL_COMPOSEFILE_READER_H

#include "ctl/parse/parse.h"
#include "ctl/composefile/interpolate.h"
#include "ctl/composefile/value.h"

enum { MOUNT_OPTIONS_BYTES_MAX = 256 }; /* after the colon of a volume or tmpfs in short form */
enum { COMPOSE_NOTES_MAX = 100 };       /* warnings of one kind, or errors, that one run reports */
enum { COMPOSE_MESSAGE_BYTES_MAX = 1024 };
enum { COMPOSE_PORTS_MAX = 16384 }; /* of all files, ranges written out */

/* Reads a file's text into the arena a. */
typedef int compose_read_fn(struct arena *a, const char *path, const char **ret, struct err *e);

struct dialect;

struct compose {
    struct arena *arena;
    const struct dialect *dialect; /* compose_add() sets it */
    const char *dir;               /* absolute: where relative paths start */
    const char *home;              /* what ~ means; "" when unknown */
    bool verbatim;                 /* skips interpolation and does not read env_file */
    struct variables variables;
    compose_read_fn *read_file; /* reads an env_file, which is merged into `environment` */
    /* The settings in the files that have no effect here, each listed once. */
    struct strings unsupported; /* keys */
    struct strings deprecated;  /* "key: why" */
    struct strings warnings;
    struct strings errors; /* all that were found; compose_add() returns the first */
    size_t port_count;
    size_t variable_cost; /* see stack_environment.c */
    struct value *files;  /* a list with the normal form of each file, before env_file is read */
    const struct value *root; /* of all files so far; NULL before the first */
};

/* stack_documents.c: reads a stack file and merges it over those before. name is for messages. */
int compose_add(struct compose *c, const char *name, const char *text, size_t size,
                struct err *e) MUST_CHECK;
/* Adds text to one of c's lists, unless it is there already or the list is full. */
void compose_note(struct compose *c, struct strings *list, const char *text);
/* Adds the warning "FILE:LINE: why". */
void compose_warn(struct compose *c, const struct member *m, const char *format, ...) PRINTF(3, 4);
/* Records an invalid value and returns 0, so that one run names all errors of a file. Returns any
 * other rc unchanged. */
int compose_go_on(struct compose *c, int rc, const struct err *e) MUST_CHECK;
/* Prints the warnings, beginning with the variables that are not set. */
void compose_print_warnings(const struct compose *c, FILE *out);
/* "FILE:LINE: where: why", as -ERR_INVALID. */
int compose_refuse(const struct member *m, const char *where, struct err *e, const char *format,
                   ...) PRINTF(4, 5);
/* Prefixes e's message with "FILE:LINE: where: "; returns rc. */
int compose_blame(const struct member *m, const char *where, int rc, struct err *e);
/* Makes a path absolute, lexically: "./a/b" and "a/../a/b" become /dir/a/b, and ~ is home. An
 * absolute path is unchanged. */
const char *compose_path(const struct compose *c, const char *path);
/* scalars.c: maps YAML's boolean words, such as yes and off, to "true" or "false". Returns other
 * text unchanged. */
const char *compose_bool(const char *text);
/* Returns an integer in decimal as `docker stack` reads it: only unquoted values and modes may use
 * other bases. Any other text stays as it is, and is validated where it is used. */
const struct value *compose_number(struct arena *a, const struct value *v, bool is_mode);
/* limits.c: the keys of a service that stand for a limit under `deploy`; the last key is NULL. */
struct limit_key {
    const char *key, *path;
};
extern const struct limit_key limit_keys[];
/* Returns the service with keys such as mem_limit moved to deploy.resources. */
const struct value *compose_move_limits(struct compose *c, const struct value *service);
/* stack_environment.c: returns the service with its variables filled in and env_file removed. */
int compose_environment(struct compose *c, const struct member *service, const struct value **ret,
                        struct err *e) MUST_CHECK;

#endif
