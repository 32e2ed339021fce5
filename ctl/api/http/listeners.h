/* Opens the listening sockets ("doors") of `ctl api`: passed by systemd, or named by --listen. Used
 * by one thread, at startup. */
#ifndef SKEP_CTL_API_HTTP_LISTENERS_H
#define SKEP_CTL_API_HTTP_LISTENERS_H

#include <stdbool.h>
#include <stddef.h>

#include "ctl/cli/cli.h"

enum { DOORS_MAX = 32, DOOR_NAME_BYTES = 288 };

struct door {
    int fd; /* listening socket */
    bool tls;
    bool read_only;
    bool host_only;             /* shows only this host's containers */
    char name[DOOR_NAME_BYTES]; /* "unix:///run/skep/docker.sock" */
};

/* Opens the sockets that the options name, or else takes systemd's. ret must have room for
 * DOORS_MAX entries. */
int doors_open(struct ctl *c, struct door *ret, size_t *ret_count, struct err *e) MUST_CHECK;
/* Closes the connections that wait at a socket which nobody serves yet, so that their clients get
 * an error in place of a long wait. */
void door_turn_away(const struct door *d);
/* Removes the sockets that doors_open() made. */
void doors_close(struct door *doors, size_t count);

#endif
