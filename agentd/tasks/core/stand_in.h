/* Describes what a task gets in place of guarded host paths. Where it mounts the engine's socket,
 * alone or within a directory, it finds Docker's API for the cluster (ctl api); directories with
 * keys or the engine's own data are empty. So tools that Swarm's users run beside their services
 * work with unchanged stack files. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_STAND_IN_H
#define SKEP_AGENTD_TASKS_CORE_STAND_IN_H

#include <stdbool.h>
#include <stddef.h>

enum { STAND_IN_HIDDEN_MAX = 26 };

struct stand_in_hidden {
    const char *path;
    bool is_dir;
};

struct stand_in {                /* borrowed strings */
    const char *engine_socket;   /* NULL: no stand-ins, so such mounts are refused */
    const char *api_socket;      /* "": this host does not serve the API */
    const char *host_api_socket; /* shows only this host's containers; NULL: not served */
    struct stand_in_hidden hidden[STAND_IN_HIDDEN_MAX]; /* existing paths; a NULL path ends them */
};

/* Returns path with a leading /var/run shortened to /run: most hosts link the one to the other. */
const char *stand_in_path(const char *path);
/* Returns whether path is the engine's socket. */
bool stand_in_is_socket(const struct stand_in *s, const char *path);
/* Returns the path of hidden relative to directory, such as "/skep"; "" when it is not below it. */
const char *stand_in_below(const char *directory, const char *hidden);

#endif
