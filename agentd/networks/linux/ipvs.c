#include "agentd/networks/linux/ipvs.h"

#include <arpa/inet.h>
#include <linux/genetlink.h>
#include <linux/ip_vs.h>
#include <string.h>

#include "agentd/networks/linux/pairs.h"

enum { VERSION = 1 };

int ipvs_open(struct ipvs *v, int ns, struct err *e)
{
    return genl_open(&v->genl, IPVS_GENL_NAME, VERSION, ns, e);
}

void ipvs_close(struct ipvs *v)
{
    genl_close(&v->genl);
}

int ipvs_set_timeouts(struct ipvs *v, const uint32_t seconds[3], struct err *e)
{
    struct nlmsghdr *h = genl_message(&v->genl, IPVS_CMD_SET_CONFIG, 0);

    mnl_attr_put_u32(h, IPVS_CMD_ATTR_TIMEOUT_TCP, seconds[0]);
    mnl_attr_put_u32(h, IPVS_CMD_ATTR_TIMEOUT_TCP_FIN, seconds[1]);
    mnl_attr_put_u32(h, IPVS_CMD_ATTR_TIMEOUT_UDP, seconds[2]);
    return nl_commit_all(&v->genl.nl, e, "ipvs: timeouts");
}

/* ---- changes ---- */

int ipvs_compare(const void *a, const void *b)
{
    const struct ipvs_entry *x = a, *y = b;

    if (x->mark != y->mark)
        return x->mark < y->mark ? -1 : 1;
    if (x->address != y->address)
        return x->address < y->address ? -1 : 1;
    return x->port < y->port ? -1 : x->port > y->port;
}

void ipvs_sort(struct ipvs_state *s)
{
    if (s->count > 0)
        qsort(s->entries, s->count, sizeof(*s->entries), ipvs_compare);
}

static void put_service_key(struct nlmsghdr *h, uint32_t mark)
{
    mnl_attr_put_u16(h, IPVS_SVC_ATTR_AF, AF_INET);
    mnl_attr_put_u32(h, IPVS_SVC_ATTR_FWMARK, mark);
}

static void put_service(struct ipvs *v, uint8_t command, uint32_t mark)
{
    struct ip_vs_flags flags = { .flags = 0, .mask = ~0u };
    struct nlmsghdr *h = genl_message(&v->genl, command, mark);
    struct nlattr *nest = mnl_attr_nest_start(h, IPVS_CMD_ATTR_SERVICE);

    put_service_key(h, mark);
    if (command != IPVS_CMD_DEL_SERVICE) {
        mnl_attr_put_strz(h, IPVS_SVC_ATTR_SCHED_NAME, "rr");
        mnl_attr_put(h, IPVS_SVC_ATTR_FLAGS, sizeof(flags), &flags);
        mnl_attr_put_u32(h, IPVS_SVC_ATTR_TIMEOUT, 0);
        mnl_attr_put_u32(h, IPVS_SVC_ATTR_NETMASK, 0xffffffff);
    }
    mnl_attr_nest_end(h, nest);
}

static void put_destination(struct ipvs *v, uint8_t command, const struct ipvs_entry *d)
{
    struct nlmsghdr *h = genl_message(&v->genl, command, d->mark);
    struct nlattr *nest = mnl_attr_nest_start(h, IPVS_CMD_ATTR_SERVICE);

    put_service_key(h, d->mark);
    mnl_attr_nest_end(h, nest);
    nest = mnl_attr_nest_start(h, IPVS_CMD_ATTR_DEST);
    mnl_attr_put_u32(h, IPVS_DEST_ATTR_ADDR, htonl(d->address));
    mnl_attr_put_u16(h, IPVS_DEST_ATTR_PORT, htons(d->port));
    if (command != IPVS_CMD_DEL_DEST) {
        mnl_attr_put_u32(h, IPVS_DEST_ATTR_FWD_METHOD, IP_VS_CONN_F_MASQ);
        mnl_attr_put_u32(h, IPVS_DEST_ATTR_WEIGHT, d->weight);
        mnl_attr_put_u32(h, IPVS_DEST_ATTR_U_THRESH, 0);
        mnl_attr_put_u32(h, IPVS_DEST_ATTR_L_THRESH, 0);
    }
    mnl_attr_nest_end(h, nest);
}

static void add_missing(struct ipvs *v, struct pairs p)
{
    while (pairs_next(&p)) {
        const struct ipvs_entry *x = p.have, *y = p.want;

        if (y == NULL || (x != NULL && x->weight == y->weight))
            continue;
        if (y->address == 0)
            put_service(v, IPVS_CMD_NEW_SERVICE, y->mark);
        else
            put_destination(v, x == NULL ? IPVS_CMD_NEW_DEST : IPVS_CMD_SET_DEST, y);
    }
}

/* Removes the entries that are not wanted. Removing a service also removes its destinations. */
static void remove_rest(struct ipvs *v, struct pairs p)
{
    uint32_t removed = 0;

    while (pairs_next(&p)) {
        const struct ipvs_entry *x = p.have;

        if (p.want != NULL || x->mark == removed)
            continue;
        if (x->address != 0) {
            put_destination(v, IPVS_CMD_DEL_DEST, x);
        } else {
            put_service(v, IPVS_CMD_DEL_SERVICE, x->mark);
            removed = x->mark;
        }
    }
}

int ipvs_change(struct ipvs *v, const struct ipvs_state *was, const struct ipvs_state *want,
                struct err *e)
{
    const struct pairs p =
        PAIRS(was->entries, was->count, want->entries, want->count, ipvs_compare);

    add_missing(v, p);
    remove_rest(v, p);
    return nl_commit_all(&v->genl.nl, e, "ipvs: services");
}

/* ---- listing ---- */

struct dump {
    struct arena *arena;
    struct ipvs_state state;
    size_t capacity;
    size_t begin;  /* where this dump's entries begin */
    uint32_t mark; /* of the service whose destinations are listed */
};

static struct ipvs_entry *append(struct dump *d)
{
    struct ipvs_state *s = &d->state;

    if (s->count == d->capacity) {
        struct ipvs_entry *grown = arena_array(d->arena, MAX(64, 2 * s->count), sizeof(*grown));

        if (s->count > 0)
            memcpy(grown, s->entries, s->count * sizeof(*grown));
        s->entries = grown;
        d->capacity = MAX(64, 2 * s->count);
    }
    return &s->entries[s->count++];
}

static void on_service(void *ctx, const struct nlmsghdr *h)
{
    struct dump *d = ctx;

    if (h == NULL) {
        d->state.count = 0;
        return;
    }
    const struct nlattr *s = nl_attribute(h, sizeof(struct genlmsghdr), IPVS_CMD_ATTR_SERVICE);
    uint32_t mark = nl_number(nl_inner(s, IPVS_SVC_ATTR_FWMARK));

    if (nl_number(nl_inner(s, IPVS_SVC_ATTR_AF)) == AF_INET && mark != 0)
        *append(d) = (struct ipvs_entry){ .mark = mark };
}

static void on_destination(void *ctx, const struct nlmsghdr *h)
{
    struct dump *d = ctx;

    if (h == NULL) {
        d->state.count = d->begin;
        return;
    }
    const struct nlattr *to = nl_attribute(h, sizeof(struct genlmsghdr), IPVS_CMD_ATTR_DEST);
    const struct nlattr *address = nl_inner(to, IPVS_DEST_ATTR_ADDR);

    if (address != NULL)
        *append(d) = (struct ipvs_entry){
            .mark = d->mark,
            .address = ntohl(nl_number(address)),
            .port = ntohs((uint16_t)nl_number(nl_inner(to, IPVS_DEST_ATTR_PORT))),
            .weight = nl_number(nl_inner(to, IPVS_DEST_ATTR_WEIGHT)),
        };
}

int ipvs_dump(struct ipvs *v, struct ipvs_state *ret, struct arena *a, struct err *e)
{
    struct dump d = { .arena = a };
    struct nl_request r;

    (void)genl_request(&v->genl, &r, IPVS_CMD_GET_SERVICE, NLM_F_DUMP);
    int rc = nl_ask(&v->genl.nl, &r, on_service, &d, e);

    for (size_t i = 0, services = d.state.count; rc == 0 && i < services; i++) {
        struct nlmsghdr *h = genl_request(&v->genl, &r, IPVS_CMD_GET_DEST, NLM_F_DUMP);
        struct nlattr *nest = mnl_attr_nest_start(h, IPVS_CMD_ATTR_SERVICE);

        d.mark = d.state.entries[i].mark;
        d.begin = d.state.count;
        put_service_key(h, d.mark);
        mnl_attr_nest_end(h, nest);
        rc = nl_ask(&v->genl.nl, &r, on_destination, &d, e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "ipvs: list");
    ipvs_sort(&d.state);
    *ret = d.state;
    return 0;
}
