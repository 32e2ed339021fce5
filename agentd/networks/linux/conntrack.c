#include "agentd/networks/linux/conntrack.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <string.h>

#include "agentd/networks/linux/netns.h"

enum { TUPLE_BYTES_MAX = 128 };

struct victim {
    uint32_t id; /* network order */
    uint16_t tuple_size;
    uint8_t tuple[TUPLE_BYTES_MAX]; /* CTA_TUPLE_REPLY, unchanged */
};

struct search {
    conntrack_match_fn *match;
    void *ctx;
    struct victim *victims;
    size_t count, capacity;
};

struct tuple {
    uint32_t source, destination;
    uint16_t source_port, destination_port;
    uint8_t protocol;
};

static struct tuple tuple_of(const struct nlattr *outer)
{
    const struct nlattr *addresses = nl_inner(outer, CTA_TUPLE_IP);
    const struct nlattr *ports = nl_inner(outer, CTA_TUPLE_PROTO);

    return (struct tuple){
        .source = ntohl(nl_number(nl_inner(addresses, CTA_IP_V4_SRC))),
        .destination = ntohl(nl_number(nl_inner(addresses, CTA_IP_V4_DST))),
        .source_port = ntohs((uint16_t)nl_number(nl_inner(ports, CTA_PROTO_SRC_PORT))),
        .destination_port = ntohs((uint16_t)nl_number(nl_inner(ports, CTA_PROTO_DST_PORT))),
        .protocol = (uint8_t)nl_number(nl_inner(ports, CTA_PROTO_NUM)),
    };
}

/* Stores a connection for removal by the tuple of its answers, which names the server. The original
 * tuple and the id are not enough: a client that connects again from the same port has the same
 * tuple, and the kernel may give the new connection the old one's memory and thereby its id. The
 * new connection would be removed in the middle of a request. */
static void keep(struct search *s, const struct nlattr *reply, uint32_t id)
{
    struct victim *v;

    if (mnl_attr_get_payload_len(reply) > TUPLE_BYTES_MAX)
        return;
    ARRAY_RESERVE(s->victims, s->count, s->capacity, 64);
    v = &s->victims[s->count++];
    v->id = id;
    v->tuple_size = mnl_attr_get_payload_len(reply);
    memcpy(v->tuple, mnl_attr_get_payload(reply), v->tuple_size);
}

static bool is_open(const struct nlmsghdr *m)
{
    const struct nlattr *info = nl_attribute(m, sizeof(struct nfgenmsg), CTA_PROTOINFO);
    uint32_t state =
        nl_number(nl_inner(nl_inner(info, CTA_PROTOINFO_TCP), CTA_PROTOINFO_TCP_STATE));

    return state >= TCP_CONNTRACK_ESTABLISHED && state <= TCP_CONNTRACK_CLOSE_WAIT;
}

static void on_connection(void *ctx, const struct nlmsghdr *m)
{
    struct search *s = ctx;

    if (m == NULL) {
        s->count = 0;
        return;
    }
    const struct nlattr *orig = nl_attribute(m, sizeof(struct nfgenmsg), CTA_TUPLE_ORIG);
    const struct nlattr *reply = nl_attribute(m, sizeof(struct nfgenmsg), CTA_TUPLE_REPLY);
    if (orig == NULL || reply == NULL)
        return;
    const struct tuple there = tuple_of(orig), back = tuple_of(reply);
    const struct nlattr *mark = nl_attribute(m, sizeof(struct nfgenmsg), CTA_MARK);
    const struct conntrack_flow f = { .source = there.source,
                                      .destination = there.destination,
                                      .server = back.source,
                                      .client = back.destination,
                                      .source_port = there.source_port,
                                      .client_port = back.destination_port,
                                      .mark = ntohl(nl_number(mark)),
                                      .is_open = is_open(m),
                                      .destination_port = there.destination_port,
                                      .protocol = there.protocol };

    if (s->match(s->ctx, &f))
        keep(s, reply, nl_number(nl_attribute(m, sizeof(struct nfgenmsg), CTA_ID)));
}

static void on_found(void *ctx, const struct nlmsghdr *m)
{
    *(bool *)ctx = m != NULL;
}

bool conntrack_has(int ns, const struct conntrack_flow *f)
{
    const struct nfgenmsg head = { .nfgen_family = AF_INET, .version = NFNETLINK_V0 };
    struct nl netfilter = NL_CLOSED;
    struct nl_request r;
    bool found = false;
    struct nlmsghdr *m =
        nl_request(&r, NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET, 0, &head, sizeof(head));
    struct nlattr *tuple = mnl_attr_nest_start(m, CTA_TUPLE_ORIG);
    struct nlattr *part = mnl_attr_nest_start(m, CTA_TUPLE_IP);

    mnl_attr_put_u32(m, CTA_IP_V4_SRC, htonl(f->source));
    mnl_attr_put_u32(m, CTA_IP_V4_DST, htonl(f->destination));
    mnl_attr_nest_end(m, part);
    part = mnl_attr_nest_start(m, CTA_TUPLE_PROTO);
    mnl_attr_put_u8(m, CTA_PROTO_NUM, f->protocol);
    mnl_attr_put_u16(m, CTA_PROTO_SRC_PORT, htons(f->source_port));
    mnl_attr_put_u16(m, CTA_PROTO_DST_PORT, htons(f->destination_port));
    mnl_attr_nest_end(m, part);
    mnl_attr_nest_end(m, tuple);
    if (nl_open(&netfilter, NETLINK_NETFILTER, ns, NULL) < 0)
        return false;
    int rc = nl_ask(&netfilter, &r, on_found, &found, NULL);

    nl_close(&netfilter);
    return rc == 0 && found;
}

/* Connections in close_wait (one side has closed, RFC 9293 §3.6) may be silent until two minutes
 * after the first keepalive, like any connection in IPVS: with the kernel's 60 s, every answer that
 * takes longer is lost. In the other two states a FIN is unanswered, and is repeated at least every
 * 120 s. */
bool conntrack_be_patient(int ns)
{
    static const struct {
        const char *path;
        uint64_t seconds;
    } settings[] = {
        { "netfilter/nf_conntrack_tcp_timeout_close_wait", 7800 },
        { "netfilter/nf_conntrack_tcp_timeout_fin_wait", 300 },
        { "netfilter/nf_conntrack_tcp_timeout_last_ack", 300 },
    };
    bool changed = false;

    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        changed |= netns_setting_raise(ns, settings[i].path, settings[i].seconds);
    return changed;
}

int conntrack_forget(struct nl *netfilter, conntrack_match_fn *match, void *ctx, size_t *ret_count,
                     struct err *e)
{
    const struct nfgenmsg head = { .nfgen_family = AF_INET, .version = NFNETLINK_V0 };
    struct search s = { .match = match, .ctx = ctx };
    struct nl_request r;
    int rc;

    (void)nl_request(&r, NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_GET, NLM_F_DUMP, &head,
                     sizeof(head));
    rc = nl_ask(netfilter, &r, on_connection, &s, e);
    for (size_t i = 0; rc == 0 && i < s.count; i++) {
        struct nlmsghdr *m =
            nl_message(netfilter, NFNL_SUBSYS_CTNETLINK << 8 | IPCTNL_MSG_CT_DELETE, 0, &head,
                       sizeof(head), (uint32_t)i);

        /* the connection may have ended by itself */
        netfilter->slots[netfilter->count - 1].missing_ok = true;
        mnl_attr_put(m, NLA_F_NESTED | CTA_TUPLE_REPLY, s.victims[i].tuple_size,
                     s.victims[i].tuple);
        mnl_attr_put_u32(m, CTA_ID, s.victims[i].id);
    }
    if (rc == 0)
        rc = nl_commit_all(netfilter, e, "forget");
    free(s.victims);
    if (rc < 0)
        return err_wrap(e, rc, "connections");
    *ret_count = s.count;
    return 0;
}
