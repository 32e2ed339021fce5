/* Finds a container's processes and their listening sockets in /proc. The processes are those that
 * share its mount namespace, the only one that a container never shares with others. */
#include "agentd/tasks/ready/internal.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/folder.h"

enum { LISTENERS_MAX = 64 }; /* on one port, with SO_REUSEPORT */

struct listeners { /* those that the kernel prefers for a connection to 127.0.0.1 */
    int rank;
    size_t count;
    unsigned long inodes[LISTENERS_MAX];
    bool port_open, any_open; /* on another address than a loopback address */
};

bool processes_include(int proc_fd, int pid)
{
    struct stat container, process;
    char path[48];

    (void)snprintf(path, sizeof(path), "/proc/%d/ns/mnt", pid);
    return fstatat(proc_fd, "ns/mnt", &container, 0) == 0 && stat(path, &process) == 0 &&
           container.st_dev == process.st_dev && container.st_ino == process.st_ino;
}

/* Ranks an address as /proc/net/tcp and tcp6 print it; 0: it takes no connection to 127.0.0.1. */
static int rank_of(const char *address)
{
    char loopback[16], mapped[48];

    (void)snprintf(loopback, sizeof(loopback), "%08X", htonl(INADDR_LOOPBACK));
    (void)snprintf(mapped, sizeof(mapped), "%016X%08X%s", 0U, htonl(0xffff), loopback);
    if (strcmp(address, loopback) == 0)
        return 4;
    if (strcmp(address, mapped) == 0)
        return 3;
    if (address[strspn(address, "0")] != '\0')
        return 0;
    return strlen(address) == strlen(loopback) ? 2 : 1;
}

static bool is_loopback(const char *address)
{
    enum { WORD_CHARS = 8 };
    struct in6_addr ip = { 0 };
    size_t count = MIN(strlen(address) / WORD_CHARS, ARRAY_LEN(ip.s6_addr32));

    for (size_t i = 0; i < count; i++) {
        char word[WORD_CHARS + 1] = "";

        memcpy(word, address + i * WORD_CHARS, WORD_CHARS);
        ip.s6_addr32[i] = (uint32_t)strtoul(word, NULL, 16);
    }
    if (count == 1)
        return ip.s6_addr[0] == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&ip) ||
           (IN6_IS_ADDR_V4MAPPED(&ip) && ip.s6_addr[12] == IN_LOOPBACKNET);
}

/* Returns false after the last listening TCP socket; the kernel lists these first. */
static bool take_line(char *line, bool udp, uint16_t port, struct listeners *l)
{
    enum { ADDRESS = 1, PORT = 2, STATE = 5, INODE = 13 };
    char *words[INODE + 1], *rest = NULL;

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        words[i] = strtok_r(i == 0 ? line : NULL, " :", &rest);
        if (words[i] == NULL || strcmp(words[0], "sl") == 0)
            return true; /* the heading */
    }
    if (strtoul(words[STATE], NULL, 16) != (udp ? TCP_CLOSE : TCP_LISTEN))
        return udp;
    unsigned long own_port = strtoul(words[PORT], NULL, 16);
    bool open = !is_loopback(words[ADDRESS]);

    l->any_open |= open;
    if (udp || own_port != port)
        return true;
    int rank = rank_of(words[ADDRESS]);

    l->port_open |= open;
    if (rank > l->rank) {
        l->rank = rank;
        l->count = 0;
    }
    if (rank > 0 && rank == l->rank && l->count < LISTENERS_MAX)
        l->inodes[l->count++] = strtoul(words[INODE], NULL, 10);
    return true;
}

static void read_listeners(int proc_fd, const char *name, uint16_t port, struct listeners *l)
{
    int fd = openat(proc_fd, name, O_RDONLY | O_CLOEXEC);
    FILE *f = fd >= 0 ? fdopen(fd, "r") : NULL;
    char line[512];

    if (f == NULL) {
        if (fd >= 0)
            (void)close(fd);
        return;
    }
    while (fgets(line, sizeof(line), f) != NULL &&
           take_line(line, strstr(name, "udp") != NULL, port, l))
        continue;
    (void)fclose(f);
}

/* Tells whether a process has one of the sockets open. */
static bool holds(int pid, const struct listeners *l)
{
    static const char prefix[] = "socket:[";
    char path[48];
    bool found = false;

    (void)snprintf(path, sizeof(path), "/proc/%d/fd", pid);
    CLEANUP_DIR DIR *dir = opendir(path);

    for (const struct dirent *d; !found && (d = folder_next(dir)) != NULL;) {
        char target[48] = "";

        if (readlinkat(dirfd(dir), d->d_name, target, sizeof(target) - 1) < 0 ||
            strncmp(target, prefix, strlen(prefix)) != 0)
            continue;
        for (size_t i = 0; i < l->count; i++)
            found |= l->inodes[i] == strtoul(target + strlen(prefix), NULL, 10);
    }
    return found;
}

bool processes_listen(int proc_fd, uint16_t port)
{
    struct listeners l = { 0 };
    bool found = false;

    read_listeners(proc_fd, "net/tcp", port, &l);
    read_listeners(proc_fd, "net/tcp6", port, &l);
    CLEANUP_DIR DIR *dir = l.count > 0 ? opendir("/proc") : NULL;

    for (const struct dirent *d; !found && (d = folder_next(dir)) != NULL;) {
        int pid = (int)strtol(d->d_name, NULL, 10);

        found = pid > 0 && processes_include(proc_fd, pid) && holds(pid, &l);
    }
    return found;
}

enum port_reach processes_reach(int proc_fd, uint16_t port, bool published)
{
    static const char *const tables[] = { "net/tcp", "net/tcp6", "net/udp", "net/udp6" };
    struct listeners l = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        read_listeners(proc_fd, tables[i], port, &l);
    if (l.count == 0)
        return PORT_CLOSED;
    return (published ? l.port_open : l.any_open) ? PORT_USABLE : PORT_HIDDEN;
}
