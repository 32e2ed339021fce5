#include "managerd/consensus/address.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/ip.h"
#include "managerd/consensus/raft/codec.h"

int address_split(const char *text, char ret_host[MANAGER_ADDRESS_MAX], unsigned *ret_port,
                  struct err *e)
{
    const char *colon = strrchr(text, ':');
    char *end = NULL;
    unsigned long port = colon != NULL ? strtoul(colon + 1, &end, 10) : 0;

    if (strlen(text) >= MANAGER_ADDRESS_MAX)
        return err_set(e, ERR_TOO_BIG, "an address of more than %d characters",
                       MANAGER_ADDRESS_MAX - 1);
    if (colon == NULL || colon == text || !raft_address_valid(text))
        return err_set(e, ERR_INVALID, "\"%.100s\" is not HOST:PORT", text);
    if (port == 0 || port > 65534 || *end != '\0')
        return err_set(e, ERR_INVALID, "\"%.100s\": the port is not 1 to 65534", text);
    memcpy(ret_host, text, (size_t)(colon - text));
    ret_host[colon - text] = '\0';
    *ret_port = (unsigned)port;
    return 0;
}

static int interface_address(const char *name, struct ip *ret, struct err *e)
{
    char texts[2][IP_CHARS + 1];
    struct ifaddrs *list = NULL;
    struct ip found = { 0 };
    bool exists = false;
    int rc = 0;

    if (getifaddrs(&list) < 0)
        return err_errno(e, errno, "list this host's interfaces");
    for (const struct ifaddrs *i = list; i != NULL && rc == 0; i = i->ifa_next) {
        if (strcmp(i->ifa_name, name) != 0)
            continue;
        exists = true;
        if (i->ifa_addr == NULL || i->ifa_addr->sa_family != AF_INET)
            continue;
        struct ip ip = ip_from_v4(&((const struct sockaddr_in *)(void *)i->ifa_addr)->sin_addr);

        if (found.family != 0)
            rc = err_set(e, ERR_INVALID, "interface %s has several addresses (%s, %s): give one",
                         name, ip_format(&found, texts[0]), ip_format(&ip, texts[1]));
        found = ip;
    }
    freeifaddrs(list);
    if (rc < 0)
        return rc;
    if (!exists)
        return err_set(e, ERR_INVALID,
                       "\"%.100s\" is neither an IP address nor an interface of this host", name);
    if (found.family == 0)
        return err_set(e, ERR_INVALID, "interface %s has no IPv4 address", name);
    *ret = found;
    return 0;
}

static int parse_host(char *host, struct ip *ret, struct err *e)
{
    size_t size = strlen(host);

    if (host[0] == '[' && host[size - 1] == ']') {
        host[size - 1] = '\0';
        return ip_parse(host + 1, ret, e);
    }
    return ip_parse(host, ret, NULL) == 0 ? 0 : interface_address(host, ret, e);
}

void address_host(const char *address, char ret_host[MANAGER_ADDRESS_MAX])
{
    bool brackets = address[0] == '[';

    (void)snprintf(ret_host, MANAGER_ADDRESS_MAX, "%s", address + brackets);
    char *end = brackets ? strchr(ret_host, ']') : strrchr(ret_host, ':');
    if (end != NULL)
        *end = '\0';
}

bool address_is_v6(const char *address)
{
    const char *colon = strchr(address, ':');

    return address[0] == '[' || (colon != NULL && strchr(colon + 1, ':') != NULL);
}

bool address_is_any(const char *address)
{
    return strncmp(address, "0.0.0.0", 7) == 0 || strncmp(address, "[::]", 4) == 0;
}

int address_complete(const char *given, unsigned port, char ret[MANAGER_ADDRESS_MAX], struct err *e)
{
    char host[MANAGER_ADDRESS_MAX], text[IP_CHARS + 1];
    struct ip ip;
    int rc = 0;

    /* A plain IPv6 address has colons too; with a port it is in brackets. */
    if (ip_parse(given, &ip, NULL) < 0) {
        if (strchr(given, ':') != NULL)
            rc = address_split(given, host, &port, e);
        else
            (void)snprintf(host, sizeof(host), "%s", given);
        if (rc == 0)
            rc = parse_host(host, &ip, e);
    }
    if (rc == 0)
        (void)snprintf(ret, MANAGER_ADDRESS_MAX, ip.family == IP_V6 ? "[%s]:%u" : "%s:%u",
                       ip_format(&ip, text), port);
    return rc;
}

/* Finds the source address for packets to an address. Returns false when there is no route. */
static bool source_toward(const struct addrinfo *to, char ret_host[MANAGER_ADDRESS_MAX])
{
    struct sockaddr_storage own = { 0 };
    socklen_t own_size = sizeof(own);
    CLEANUP_CLOSE int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    return fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
           getsockname(fd, (struct sockaddr *)&own, &own_size) == 0 &&
           getnameinfo((struct sockaddr *)&own, own_size, ret_host, MANAGER_ADDRESS_MAX, NULL, 0,
                       NI_NUMERICHOST) == 0;
}

int address_toward(const char *toward, char ret_host[MANAGER_ADDRESS_MAX], struct err *e)
{
    struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM };
    struct addrinfo *list = NULL;
    char host[MANAGER_ADDRESS_MAX];

    address_host(toward, host);
    int rc = getaddrinfo(host, "2377", &hints, &list);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "%s: %s", host, gai_strerror(rc));
    bool ok = false;
    for (const struct addrinfo *a = list; a != NULL && !ok; a = a->ai_next)
        ok = source_toward(a, ret_host);
    freeaddrinfo(list);
    if (!ok)
        return err_set(
            e, ERR_INVALID,
            "could not choose an IP address to advertise: give one with --advertise-addr");
    return 0;
}

static int try_listen(const char *host, unsigned port, struct err *e)
{
    struct addrinfo hints = { .ai_family = AF_UNSPEC,
                              .ai_socktype = SOCK_STREAM,
                              .ai_flags = AI_NUMERICHOST };
    struct addrinfo *list = NULL;
    char service[8];
    int on = 1;

    (void)snprintf(service, sizeof(service), "%u", port);
    int rc = getaddrinfo(host, service, &hints, &list);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "%s: %s", host, gai_strerror(rc));
    CLEANUP_CLOSE int fd = socket(list->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool ok = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
              bind(fd, list->ai_addr, list->ai_addrlen) == 0;
    int error = errno;

    freeaddrinfo(list);
    if (ok)
        return 0;
    if (error == EADDRNOTAVAIL)
        return err_set(e, ERR_INVALID, "%s is not an address of this host", host);
    if (error == EADDRINUSE)
        return err_set(e, ERR_INVALID,
                       "port %u is in use on this host (by a Docker Swarm?); give another with "
                       "--listen-addr 0.0.0.0:PORT",
                       port);
    return err_errno(e, error, "listen on %s port %u", host, port);
}

int address_data_path(const char *given, char ret_ip[MANAGER_ADDRESS_MAX], struct err *e)
{
    char complete[MANAGER_ADDRESS_MAX];
    struct ip ip;
    int rc = address_complete(given, ADDRESS_PORT, complete, e);

    if (rc < 0)
        return rc;
    address_host(complete, ret_ip);
    if (ip_parse(ret_ip, &ip, NULL) < 0 || ip_is_any(&ip) || ip_is_multicast(&ip))
        return err_set(e, ERR_INVALID, "%s is no address that others can send to", given);
    return 0;
}

bool address_is_own(const char *ip)
{
    return try_listen(ip, 0, NULL) == 0;
}

bool address_ip(const char *address, char ret_ip[MANAGER_ADDRESS_MAX])
{
    char host[MANAGER_ADDRESS_MAX];
    struct ip ip;

    address_host(address, host);
    if (ip_parse(host, &ip, NULL) < 0)
        return false;
    (void)ip_format(&ip, ret_ip);
    return true;
}

const char *address_local(const char *listen, char ret[MANAGER_ADDRESS_MAX])
{
    const char *port = strrchr(listen, ':');

    if (port == NULL || !address_is_any(listen))
        return listen;
    (void)snprintf(ret, MANAGER_ADDRESS_MAX, "%s%s", listen[0] == '[' ? "[::1]" : "127.0.0.1",
                   port);
    return ret;
}

int address_settle(char listen[MANAGER_ADDRESS_MAX], char advertise[MANAGER_ADDRESS_MAX],
                   const char *toward, struct err *e)
{
    const char *family = advertise[0] != '\0' ? advertise : toward;
    char host[MANAGER_ADDRESS_MAX];
    unsigned port = 0;

    if (listen[0] == '\0')
        (void)snprintf(listen, MANAGER_ADDRESS_MAX, "%s:%d",
                       address_is_v6(family) ? "[::]" : "0.0.0.0", ADDRESS_PORT);
    int rc = address_split(listen, host, &port, e);
    if (rc < 0)
        return err_wrap(e, rc, "listen-addr");
    if (advertise[0] != '\0')
        return 0;
    if (!address_is_any(listen)) {
        memcpy(advertise, listen, MANAGER_ADDRESS_MAX);
        return 0;
    }
    rc = address_toward(toward, host, e);
    return rc == 0 ? address_complete(host, port, advertise, e) : rc;
}

int address_check_listen(const char *listen, struct err *e)
{
    char host[MANAGER_ADDRESS_MAX];
    unsigned port = 0;
    int rc = address_split(listen, host, &port, e);
    size_t size = rc == 0 ? strlen(host) : 0;
    char *name = host;

    if (size > 2 && host[0] == '[') {
        host[size - 1] = '\0';
        name++;
    }
    if (rc == 0)
        rc = try_listen(name, port, e);
    if (rc == 0)
        rc = try_listen(name, port + 1, e); /* the enrolment port */
    return rc;
}
