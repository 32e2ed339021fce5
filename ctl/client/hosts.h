/* Parses the value of --host: one socket, or the addresses of several managers with commas between
 * them. Pure. */
#ifndef SKEP_CTL_CLIENT_HOSTS_H
#define SKEP_CTL_CLIENT_HOSTS_H

#include "ctl/parse/parse.h"

#define HOSTS_LOCAL_SOCKET "/run/skep/control.sock"

/* No part looks like an option, or has a character that means something to a shell. */
struct ssh_address {
    const char *user, *port; /* NULL: ssh's configuration decides */
    const char *host;        /* without brackets */
    const char *socket;      /* of managerd on that host */
};

bool hosts_is_ssh(const char *host);
bool hosts_is_socket(const char *host);
/* Parses [ssh://][USER@]HOST[:PORT][/SOCKET]. */
int hosts_parse_ssh(struct arena *a, const char *text, struct ssh_address *ret,
                    struct err *e) MUST_CHECK;
/* Returns the arguments of an ssh that runs `command` there, which end with NULL. It ignores the
 * user's settings for interactive logins, and detects a silent host. */
const char **hosts_ssh_argv(struct arena *a, const struct ssh_address *address,
                            const struct strings *options, const char *command);
/* Splits and checks the addresses, which must all be of one kind. There is at least one. */
int hosts_parse(struct arena *a, const char *text, struct strings *ret, struct err *e) MUST_CHECK;
/* Tells whether text consists of letters, digits and `others`, and does not begin with a dash. */
bool hosts_is_word(const char *text, const char *others);

#endif
