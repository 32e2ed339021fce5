#include "ctl/ui/listen.h"

#include <netdb.h>
#include <string.h>
#include <sys/socket.h>

#include "common/text.h"
#include "ctl/api/http/listeners.h"
#include "ctl/ui/guard.h"

/* Sets *ret_port to NULL when the address has none. */
static bool split(char *address, const char **ret_host, const char **ret_port)
{
    bool bracketed = address[0] == '[';
    char *end = strchr(address, bracketed ? ']' : ':');

    *ret_host = address + bracketed;
    *ret_port = NULL;
    if (address[strspn(address, "0123456789")] == '\0') {
        *ret_host = "127.0.0.1";
        *ret_port = address[0] != '\0' ? address : NULL;
        return true;
    }
    if (end == NULL)
        return !bracketed;
    if (end[bracketed] == ':')
        *ret_port = end + bracketed + 1;
    *end = '\0';
    return *ret_port != NULL || end[1] == '\0';
}

/* Without TLS, refuses all but loopback addresses. Reads the address's number and port. */
static int examine(struct arena *a, const struct sockaddr *address, socklen_t size, bool tls,
                   struct ui_socket *ret, struct err *e)
{
    char number[NI_MAXHOST], port[NI_MAXSERV];

    if (address->sa_family == AF_UNIX ||
        getnameinfo(address, size, number, sizeof(number), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return err_set(e, ERR_INVALID, "the page needs a TCP socket");
    if (!tls && !ui_is_loopback(number))
        return err_set(e, ERR_INVALID,
                       "%.60s is not a loopback address: add --tls-cert and --tls-key, or keep the "
                       "default address and connect through 'ssh -L'",
                       number);
    ret->host = arena_strdup(a, number);
    ret->port = (unsigned)strtoul(port, NULL, 10);
    return 0;
}

/* Listens at the address, or at one of the next ports if it names none. Returns its host. */
static int open_named(struct arena *a, const char *address, bool tls, struct listener *d,
                      const char **ret_host, struct err *e)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE };
    struct addrinfo *found = NULL;
    struct ui_socket at = { .host = "" };
    int port = -1;
    int rc = ui_listen_parse(a, address, ret_host, &port, e);

    if (rc < 0)
        return rc;
    rc = getaddrinfo(**ret_host != '\0' ? *ret_host : NULL, "0", &hints, &found);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "invalid --listen \"%.100s\": %s", address,
                       gai_strerror(rc));
    rc = examine(a, found->ai_addr, found->ai_addrlen, tls, &at, e);
    freeaddrinfo(found);
    if (rc < 0)
        return rc;
    const char *host = strchr(at.host, ':') != NULL ? arena_printf(a, "[%s]", at.host) : at.host;
    int next = port >= 0 ? port : UI_PORT;

    do
        rc = listener_open(d, arena_printf(a, "tcp://%s:%d", host, next++), false, e);
    while (rc == -ERR_BUSY && port < 0 && next < UI_PORT + UI_PORT_TRIES);
    return rc;
}

int ui_listen_parse(struct arena *a, const char *address, const char **ret_host, int *ret_port,
                    struct err *e)
{
    const char *port = NULL;
    uint64_t number = 0;

    *ret_port = -1;
    if (!split(arena_strdup(a, address), ret_host, &port) ||
        (port != NULL && (text_parse_u64(port, &number, NULL) < 0 || number > UINT16_MAX)))
        return err_set(e, ERR_INVALID,
                       "invalid --listen \"%.100s\": write ADDRESS:PORT, such as 127.0.0.1:%d or "
                       "[::1]:%d",
                       address, UI_PORT, UI_PORT);
    if (port != NULL)
        *ret_port = (int)number;
    return 0;
}

int ui_listen(struct arena *a, const char *address, bool tls, struct ui_socket *ret, struct err *e)
{
    struct listener given[LISTENERS_MAX];
    struct sockaddr_storage bound = { 0 };
    socklen_t size = sizeof(bound);
    const char *name = NULL;
    size_t count = 0;
    int rc = address[0] == '\0' ? listeners_from_systemd(given, &count, e) : 0;

    if (rc == 0 && count > 1)
        return err_set(e, ERR_INVALID, "systemd gives %zu sockets, but the page takes one", count);
    if (rc == 0 && count == 0)
        rc = open_named(a, address, tls, given, &name, e);
    if (rc < 0)
        return rc;
    ret->fd = given[0].fd;
    (void)getsockname(ret->fd, (struct sockaddr *)&bound, &size); /* examine() refuses a failure */
    rc = examine(a, (struct sockaddr *)&bound, size, tls, ret, e);
    if (rc < 0)
        return rc;
    if (strcmp(ret->host, "0.0.0.0") == 0 || strcmp(ret->host, "::") == 0)
        ret->host = "";
    else if (name != NULL)
        ret->host = name;
    return 0;
}
