/* udp_echo PORT: sends every datagram back to where it came from; in the lab's image. It answers
 * "who" with the sender's address and port.
 * udp_echo -s FILE IP:PORT...: the steady sender, always from the same port to each of them, every
 * 10 ms until FILE is gone. Then says "datagrams N lost N". */
#include <arpa/inet.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { TARGETS_MAX = 16, NUMBERS_MAX = 1 << 16, PACE_MS = 10, LAST_WAIT_MS = 10000 };

static struct pollfd sockets[TARGETS_MAX];
static char answered[TARGETS_MAX][NUMBERS_MAX];
static size_t answers;

static void echo(uint16_t port)
{
    struct sockaddr_in own = { .sin_family = AF_INET, .sin_port = htons(port) }, from = { 0 };
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    char mem[65536];

    if (port == 0 || bind(fd, (struct sockaddr *)&own, sizeof(own)) != 0)
        exit(1);
    for (;;) {
        socklen_t size = sizeof(from);
        ssize_t n = recvfrom(fd, mem, sizeof(mem), 0, (struct sockaddr *)&from, &size);

        if (n == 3 && memcmp(mem, "who", 3) == 0)
            n = snprintf(mem, sizeof(mem), "%s:%d", inet_ntoa(from.sin_addr), ntohs(from.sin_port));
        if (n >= 0)
            (void)sendto(fd, mem, (size_t)n, 0, (struct sockaddr *)&from, size);
    }
}

static struct pollfd connect_to(char *target)
{
    struct sockaddr_in to = { .sin_family = AF_INET };
    char *colon = strchr(target, ':');
    struct pollfd p = { .fd = socket(AF_INET, SOCK_DGRAM, 0), .events = POLLIN };

    if (colon == NULL)
        exit(2);
    *colon = '\0';
    to.sin_port = htons((uint16_t)strtoul(colon + 1, NULL, 10));
    if (inet_pton(AF_INET, target, &to.sin_addr) != 1 ||
        connect(p.fd, (struct sockaddr *)&to, sizeof(to)) != 0)
        exit(2);
    return p;
}

/* False: nothing came for so long. */
static int listen_for(size_t count, int ms)
{
    int ready = poll(sockets, (nfds_t)count, ms);
    uint32_t number;

    for (size_t i = 0; ready > 0 && i < count; i++) {
        if (sockets[i].revents == 0 || recv(sockets[i].fd, &number, sizeof(number), 0) != 4 ||
            number >= NUMBERS_MAX || answered[i][number])
            continue; /* an error is a refused datagram: it is missing */
        answered[i][number] = 1;
        answers++;
    }
    return ready > 0;
}

int main(int argc, char **argv)
{
    size_t count = argc > 3 ? (size_t)argc - 3 : 0, sent = 0;

    if (argc == 2)
        echo((uint16_t)strtoul(argv[1], NULL, 10));
    if (count == 0 || count > TARGETS_MAX)
        return 2;
    for (size_t i = 0; i < count; i++)
        sockets[i] = connect_to(argv[3 + i]);
    for (uint32_t n = 0; n < NUMBERS_MAX && access(argv[2], F_OK) == 0; n++) {
        for (size_t i = 0; i < count; i++, sent++)
            (void)!send(sockets[i].fd, &n, sizeof(n), 0);
        while (listen_for(count, 0))
            ;
        (void)usleep(PACE_MS * 1000);
    }
    while (answers < sent && listen_for(count, LAST_WAIT_MS))
        ;
    (void)printf("datagrams %zu lost %zu\n", sent, sent - answers);
    return 0;
}
