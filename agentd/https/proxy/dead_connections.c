/* TCP sends no keepalive probes while it retransmits, which it does for 15 minutes. HAProxy 2.6
 * refuses tcp-ut for a server that is added at run time, and its "shutdown sessions" would also cut
 * responses that clients still read. So the sockets are found and ended through sock_diag(7). */
#include "agentd/https/proxy/dead_connections.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include <libmnl/libmnl.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>

#include "common/mem.h"

enum {
    RETRANSMISSIONS_MAX = 7, /* about 26 s, because the pause doubles from 0.2 s */
    ANSWER_BYTES = 8192,
};

/* Returns a socket on which the answer arrives, or -1. */
static int ask_kernel(uint16_t type, uint16_t flags, const struct inet_diag_sockid *id)
{
    const struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } request = {
        .head = { .nlmsg_len = sizeof(request), .nlmsg_type = type, .nlmsg_flags = flags },
        .body = { .sdiag_family = AF_INET,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = 1 << TCP_ESTABLISHED,
                  .id = *id },
    };
    CLEANUP_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (fd < 0 || send(fd, &request, sizeof(request), 0) < 0)
        return -1;
    return TAKE_FD(fd);
}

static bool is_from(const struct inet_diag_msg *connection, const struct ip *source)
{
    return memcmp(connection->id.idiag_src, source->bytes, sizeof(struct in_addr)) == 0;
}

static int end_if_dead(const struct nlmsghdr *message, void *ctx)
{
    const struct proxy_sources *sources = ctx;
    const struct inet_diag_msg *connection = mnl_nlmsg_get_payload(message);

    if (!(is_from(connection, &sources->requests) || is_from(connection, &sources->tunnels)) ||
        connection->idiag_wqueue == 0 || connection->idiag_retrans < RETRANSMISSIONS_MAX)
        return MNL_CB_OK;
    if (connection->idiag_rqueue > 0) /* a slow client has yet to read this */
        return MNL_CB_OK;
    CLEANUP_CLOSE int fd = ask_kernel(SOCK_DESTROY, NLM_F_REQUEST, &connection->id);

    return fd >= 0 ? MNL_CB_OK : MNL_CB_ERROR;
}

static void visit_connections(mnl_cb_t visit, void *ctx)
{
    const struct inet_diag_sockid any = { 0 };
    _Alignas(struct nlmsghdr) char answer[ANSWER_BYTES];
    CLEANUP_CLOSE int fd = ask_kernel(SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, &any);

    if (fd < 0)
        return;
    for (ssize_t size; (size = recv(fd, answer, sizeof(answer), MSG_DONTWAIT)) > 0;) {
        if (mnl_cb_run(answer, (size_t)size, 0, 0, visit, ctx) != MNL_CB_OK)
            return;
    }
}

void proxy_end_dead_connections(const struct proxy_sources *sources)
{
    visit_connections(end_if_dead, (void *)sources);
}

struct search {
    const struct ip *source;
    bool found;
};

static int look_for_source(const struct nlmsghdr *message, void *ctx)
{
    struct search *s = ctx;

    s->found = is_from(mnl_nlmsg_get_payload(message), s->source);
    return s->found ? MNL_CB_STOP : MNL_CB_OK;
}

bool proxy_has_connections(const struct ip *source)
{
    struct search s = { .source = source };

    visit_connections(look_for_source, &s);
    return s.found;
}
