/* Connects this command's standard streams and terminal size to a process in a container. One
 * thread sends standard input, another the size. */
#ifndef SKEP_CTL_CMD_SESSION_H
#define SKEP_CTL_CMD_SESSION_H

#include <signal.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/id.h"
#include "ctl/cli/cli.h"
#include "ctl/client/exchange.h"

struct session {
    struct ctl *c;
    struct exchange *x; /* an upgraded exchange */
    char node_id[ID_CHARS + 1];
    const char *path; /* the object to resize: "/exec/ID" or "/containers/ID" */
    bool tty, interactive;

    int stop_fd; /* private: readable when input is no longer wanted */
    volatile sig_atomic_t over;
};

/* Relays the streams until the remote end closes. Meanwhile only session_ask() may use the
 * client. */
int session_converse(struct session *s, struct err *e) MUST_CHECK;
/* Works like session_converse() for a container, which also gets the signals that end a process. */
int session_converse_with_signals(struct session *s, struct err *e) MUST_CHECK;
/* Sends POST s->path/what (such as "resize?…") and ignores the result. Any thread may call this. */
void session_ask(struct session *s, const char *what);

#endif
