#include "agentd/tasks/sockets.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/model/ports.h"
#include "common/model/route.h"

enum { LINES_MAX = 8192 }; /* of one table of sockets */

/* Classifies an address as /proc/net prints it: in words of 32 bits, in the host's byte order. */
static uint8_t reach_of(const char *address)
{
    uint32_t words[4] = { 0 };
    size_t count = strlen(address) == 32 ? 4 : 1;

    for (size_t i = 0; i < count; i++) {
        char word[9] = "";

        (void)snprintf(word, sizeof(word), "%.8s", address + 8 * i);
        words[i] = ntohl((uint32_t)strtoul(word, NULL, 16));
    }
    uint32_t last = words[count - 1];
    bool short_form = count == 4 && words[0] == 0 && words[1] == 0;

    if (count == 4 && !(short_form && words[2] == 0xffff))
        return short_form && words[2] == 0 && last == 1 ? ON_LOOPBACK : ON_OTHERS;
    if (last == INADDR_LOOPBACK + 10) /* the engine's name server, on 127.0.0.11 */
        return 0;
    return last >> 24 == IN_LOOPBACKNET ? ON_LOOPBACK : ON_OTHERS;
}

/* Returns false if the table could not be read to its end. */
static bool read_table(int32_t pid, const char *name, uint8_t ports[PORT_COUNT])
{
    enum { ADDRESS = 1, PORT = 2, STATE = 5 };
    char line[512];
    size_t lines = 0;

    (void)snprintf(line, sizeof(line), "/proc/%d/net/%s", (int)pid, name);
    FILE *f = fopen(line, "re");

    if (f == NULL)
        return name[3] == '6'; /* a host may have no IPv6 */
    while (++lines < LINES_MAX && fgets(line, sizeof(line), f) != NULL) {
        char *words[STATE + 1], *rest = NULL;

        for (size_t i = 0; i < ARRAY_LEN(words); i++)
            words[i] = strtok_r(i == 0 ? line : NULL, " :", &rest);
        if (lines == 1 || words[STATE] == NULL)
            continue;
        if (name[0] == 't' && strtoul(words[STATE], NULL, 16) != TCP_LISTEN)
            break; /* the kernel lists the listening sockets first */
        ports[strtoul(words[PORT], NULL, 16) % PORT_COUNT] |= reach_of(words[ADDRESS]);
    }
    (void)fclose(f);
    return lines < LINES_MAX;
}

bool sockets_read_tcp(struct sockets *s, int32_t pid)
{
    memset(s, 0, sizeof(*s));
    return read_table(pid, "tcp", s->tcp) && read_table(pid, "tcp6", s->tcp);
}

bool sockets_read(struct sockets *s, int32_t pid)
{
    return sockets_read_tcp(s, pid) && read_table(pid, "udp", s->udp) &&
           read_table(pid, "udp6", s->udp);
}

uint8_t sockets_reach(const struct sockets *s, const Skep__PortConfig *port)
{
    if (port->protocol == SKEP__PROTOCOL__PROTOCOL_SCTP)
        return ON_OTHERS;
    const uint8_t *ports = port->protocol == SKEP__PROTOCOL__PROTOCOL_TCP ? s->tcp : s->udp;

    return ports[port->target_port % PORT_COUNT];
}

size_t sockets_expected(struct arena *a, const Skep__ServiceSpec *spec,
                        const Skep__PortConfig **ret_ports)
{
    struct route *routes;
    size_t route_count = routes_of(a, spec->https, &routes);
    size_t count = spec->endpoint != NULL ? spec->endpoint->n_ports : 0;
    Skep__PortConfig *ports = arena_array(a, count + route_count + 1, sizeof(*ports));
    struct port_set listed = { 0 };

    for (size_t i = 0; i < count; i++) {
        ports[i] = *spec->endpoint->ports[i];
        port_set_add(&listed, ports[i].protocol, ports[i].target_port);
    }
    for (size_t i = 0; i < route_count; i++) {
        Skep__PortConfig port = SKEP__PORT_CONFIG__INIT;

        port.protocol = SKEP__PROTOCOL__PROTOCOL_TCP;
        port.target_port = routes[i].port;
        if (port.target_port == 0 || port_set_has(&listed, port.protocol, port.target_port))
            continue;
        port_set_add(&listed, port.protocol, port.target_port);
        ports[count++] = port;
    }
    *ret_ports = ports;
    return count;
}
