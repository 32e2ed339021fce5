#include "ctl/ui/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/text.h"
#include "ctl/ui/guard.h"

enum { BACKLOG = 128 };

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

/* Returns a listening socket, or the negative errno. Replaces port 0 with the kernel's choice. */
static int listen_at(const struct addrinfo *at, unsigned *port)
{
    CLEANUP_CLOSE int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    void *address = at->ai_addr;
    in_port_t *field = at->ai_family == AF_INET6 ? &((struct sockaddr_in6 *)address)->sin6_port
                                                 : &((struct sockaddr_in *)address)->sin_port;
    socklen_t size = at->ai_addrlen;

    *field = htons((uint16_t)*port);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) < 0 ||
        bind(fd, at->ai_addr, size) < 0 || listen(fd, BACKLOG) < 0 ||
        getsockname(fd, at->ai_addr, &size) < 0)
        return -errno;
    *port = ntohs(*field);
    return TAKE_FD(fd);
}

static int open_socket(const struct addrinfo *at, bool tls, unsigned tries, struct ui_socket *s,
                       struct err *e)
{
    char number[NI_MAXHOST] = "";

    (void)getnameinfo(at->ai_addr, at->ai_addrlen, number, sizeof(number), NULL, 0, NI_NUMERICHOST);
    if (!tls && !ui_is_loopback(number))
        return err_set(e, ERR_INVALID,
                       "%.60s is not a loopback address: add --tls-cert and --tls-key, or keep the "
                       "default address and connect through 'ssh -L'",
                       number);
    if (strcmp(number, "0.0.0.0") == 0 || strcmp(number, "::") == 0)
        s->host = "";
    s->fd = listen_at(at, &s->port);
    for (; s->fd == -EADDRINUSE && tries > 1; tries--) {
        s->port++;
        s->fd = listen_at(at, &s->port);
    }
    return s->fd < 0 ? err_errno(e, -s->fd, "listen at %.60s port %u", number, s->port) : 0;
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
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE };
    struct addrinfo *found = NULL;
    int port = -1;
    int rc = ui_listen_parse(a, address, &ret->host, &port, e);

    if (rc < 0)
        return rc;
    rc = getaddrinfo(ret->host[0] != '\0' ? ret->host : NULL, "0", &hints, &found);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "invalid --listen \"%.100s\": %s", address,
                       gai_strerror(rc));
    ret->port = port >= 0 ? (unsigned)port : UI_PORT;
    rc = open_socket(found, tls, port >= 0 ? 1 : UI_PORT_TRIES, ret, e);
    freeaddrinfo(found);
    return rc;
}
