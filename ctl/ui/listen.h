/* Opens the listening socket of `ctl ui`. */
#ifndef SKEP_CTL_UI_LISTEN_H
#define SKEP_CTL_UI_LISTEN_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/err.h"

enum { UI_PORT = 8377, UI_PORT_TRIES = 50 };

struct ui_socket {
    int fd;
    const char *host; /* as given, without brackets; "" for all addresses of this machine */
    unsigned port;
};

/* Reads an address as ui_listen() does. The host is copied into the arena, and *ret_port is -1 when
 * the address has none. Pure. */
int ui_listen_parse(struct arena *a, const char *address, const char **ret_host, int *ret_port,
                    struct err *e) MUST_CHECK;
/* Listens at "HOST:PORT", "HOST", "PORT" or "". The default host is 127.0.0.1, and the default port
 * the first free one from UI_PORT on. With "", a socket from systemd comes first. Without tls,
 * refuses all but loopback addresses. */
int ui_listen(struct arena *a, const char *address, bool tls, struct ui_socket *ret,
              struct err *e) MUST_CHECK;

#endif
