#include "managerd/consensus/replica/silence.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/tcp.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uthash.h>

#include "common/clock.h"
#include "common/mem.h"

enum {
    LOOK_MS = 150,     /* least time between two reads of the connections */
    LOOK_SHARE = 20,   /* the pause is also at least this many times a read's duration */
    OWED_TIMEOUTS = 3, /* retransmissions in a row: well over a second without an acknowledgement */
    ANSWER_MS = 100,   /* a retransmission that is younger may still be answered */
    TIMER_RETRANSMIT = 1,
    DUMP_BYTES = 64 << 10,
    /* values of linux/tcp_states.h, which user space does not have */
    /* states of established and closing connections */
    STATES = 1 << 1 | 1 << 4 | 1 << 5 | 1 << 8 | 1 << 9 | 1 << 11,
};

struct host {
    struct in6_addr address; /* IPv4 as ::ffff:a.b.c.d */
    uint32_t heard_ms;       /* time since the last packet on any connection */
    bool owes;
    UT_hash_handle hh;
};

struct silence {
    struct host *hosts;
    uint64_t since_ms, look_ms, next_look_ms;
    uint8_t *answer;
};

struct silence *silence_new(void)
{
    struct silence *s = xcalloc(1, sizeof(*s));

    s->answer = xmalloc(DUMP_BYTES);
    return s;
}

static void forget(struct silence *s)
{
    struct host *h, *next;

    HASH_ITER(hh, s->hosts, h, next)
    {
        HASH_DEL(s->hosts, h);
        free(h);
    }
}

void silence_free(struct silence *s)
{
    if (s == NULL)
        return;
    forget(s);
    free(s->answer);
    free(s);
}

static struct in6_addr map_v4(const void *v4)
{
    struct in6_addr a = { .s6_addr = { [10] = 0xff, [11] = 0xff } };

    memcpy(a.s6_addr + 12, v4, 4);
    return a;
}

/* Tells whether the connection's latest retransmission counts, and has got no answer. */
static bool has_asked(const struct silence *s, const struct inet_diag_msg *m,
                      const struct tcp_info *info)
{
    if (info->tcpi_unacked == 0 || info->tcpi_backoff < OWED_TIMEOUTS)
        return false;
    uint64_t timeout_ms = info->tcpi_rto / 1000;
    uint64_t left_ms = m->idiag_timer == TIMER_RETRANSMIT ? MIN(m->idiag_expires, timeout_ms) : 0;
    uint64_t ago_ms = timeout_ms - left_ms;

    /* The retransmission before the latest one was half a timeout earlier. */
    return s->since_ms + (ago_ms < ANSWER_MS ? ago_ms + timeout_ms / 2 : ago_ms) <= s->look_ms;
}

static void note(struct silence *s, const struct inet_diag_msg *m, const struct tcp_info *info)
{
    struct in6_addr address;
    struct host *h;

    if (m->idiag_family == AF_INET)
        address = map_v4(m->id.idiag_dst);
    else
        memcpy(&address, m->id.idiag_dst, sizeof(address));
    HASH_FIND(hh, s->hosts, &address, sizeof(address), h);
    if (h == NULL) {
        h = xcalloc(1, sizeof(*h));
        h->address = address;
        h->heard_ms = UINT32_MAX;
        HASH_ADD(hh, s->hosts, address, sizeof(address), h);
    }
    h->heard_ms = MIN(h->heard_ms, info->tcpi_last_ack_recv);
    h->owes = h->owes || has_asked(s, m, info);
}

static void read_connection(struct silence *s, const struct nlmsghdr *n)
{
    const struct inet_diag_msg *m = NLMSG_DATA(n);
    struct tcp_info info = { 0 };
    size_t left = n->nlmsg_len - NLMSG_LENGTH(sizeof(*m));

    if (n->nlmsg_len < NLMSG_LENGTH(sizeof(*m)))
        return;
    for (const struct rtattr *a = (const struct rtattr *)(m + 1); RTA_OK(a, left);
         a = RTA_NEXT(a, left)) {
        if (a->rta_type != INET_DIAG_INFO)
            continue;
        memcpy(&info, RTA_DATA(a), MIN(sizeof(info), (size_t)RTA_PAYLOAD(a)));
        note(s, m, &info);
        return;
    }
}

/* Reads one message of the kernel's answer. Returns true when more follow. */
static bool read_answer(struct silence *s, int fd)
{
    ssize_t got = recv(fd, s->answer, DUMP_BYTES, 0);

    if (got < 0 && errno == EINTR)
        return true;
    if (got <= 0)
        return false;
    size_t left = (size_t)got;
    for (const struct nlmsghdr *n = (const struct nlmsghdr *)s->answer; NLMSG_OK(n, left);
         n = NLMSG_NEXT(n, left)) {
        if (n->nlmsg_type == NLMSG_DONE || n->nlmsg_type == NLMSG_ERROR)
            return false;
        read_connection(s, n);
    }
    return true;
}

static void look(struct silence *s, uint8_t family)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } ask = {
        .head = { .nlmsg_len = sizeof(ask),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
        .body = { .sdiag_family = family,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_ext = 1 << (INET_DIAG_INFO - 1),
                  .idiag_states = STATES },
    };
    /* Without sock_diag, only agents' heartbeats count. */
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (fd < 0)
        return;
    if (send(fd, &ask, sizeof(ask), 0) == (ssize_t)sizeof(ask)) {
        while (read_answer(s, fd)) {
        }
    }
    (void)close(fd);
}

void silence_begin(struct silence *s, uint64_t now_ms)
{
    s->since_ms = now_ms;
    s->next_look_ms = 0;
}

uint64_t silence_ms(struct silence *s, const char *address, uint64_t now_ms)
{
    struct in6_addr key;
    uint8_t v4[4];
    const struct host *h;

    if (inet_pton(AF_INET, address, v4) == 1)
        key = map_v4(v4);
    else if (inet_pton(AF_INET6, address, &key) != 1)
        return 0;
    if (now_ms >= s->next_look_ms) {
        uint64_t begin_ns = clock_thread_ns();

        forget(s);
        s->look_ms = now_ms;
        look(s, AF_INET);
        look(s, AF_INET6);
        uint64_t took_ms = (clock_thread_ns() - begin_ns) / 1000000;
        s->next_look_ms = now_ms + MAX((uint64_t)LOOK_MS, LOOK_SHARE * took_ms);
    }
    HASH_FIND(hh, s->hosts, &key, sizeof(key), h);
    return h != NULL && h->owes ? h->heard_ms : 0;
}
