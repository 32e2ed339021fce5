/* Reads iptables-legacy's table `filter` and follows a packet through it as the kernel does
 * (net/ipv4/netfilter/ip_tables.c, ipt_do_table()). */
#include "agentd/networks/overlay/firewall_internal.h"

#include <netinet/in.h> /* before linux/ headers */
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/xt_conntrack.h>
#include <linux/netfilter_ipv4/ip_tables.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/overlay/names.h"
#include "common/buf.h"

enum { STEPS_MAX = 1 << 20, DEPTH_MAX = 64, TABLE_BYTES_MAX = 64 << 20, NAMES_BYTES_MAX = 4096 };

/* ---- one rule ---- */

static bool is_device(const char *name, const char *want, const unsigned char *mask, bool inverted)
{
    char text[IFNAMSIZ] = "";
    bool differs = false;

    (void)snprintf(text, sizeof(text), "%s", name);
    for (size_t i = 0; i < IFNAMSIZ; i++)
        differs |= ((text[i] ^ want[i]) & (char)mask[i]) != 0;
    return differs == inverted;
}

/* Judges a conntrack match for a new packet: RELATED and ESTABLISHED do not match, DNAT matches
 * published ports. */
static bool is_state(const struct xt_entry_match *m, const struct firewall_packet *p)
{
    const struct xt_conntrack_mtinfo3 *c = (const void *)m->data;
    unsigned state = XT_CONNTRACK_STATE_BIT(IP_CT_NEW) | (p->dnat ? XT_CONNTRACK_STATE_DNAT : 0);

    if (m->u.match_size < sizeof(*m) + sizeof(*c) || c->match_flags != XT_CONNTRACK_STATE)
        return false;
    return ((c->state_mask & state) != 0) == ((c->invert_flags & XT_CONNTRACK_STATE) == 0);
}

static bool matches(const struct ipt_entry *e, const struct firewall_packet *p)
{
    const struct ipt_ip *ip = &e->ip;

    if (ip->smsk.s_addr != 0 || ip->dmsk.s_addr != 0 || ip->proto != 0 ||
        (ip->flags & IPT_F_FRAG) != 0 ||
        !is_device(p->in, ip->iniface, ip->iniface_mask, (ip->invflags & IPT_INV_VIA_IN) != 0) ||
        !is_device(p->out, ip->outiface, ip->outiface_mask, (ip->invflags & IPT_INV_VIA_OUT) != 0))
        return false;
    for (size_t at = sizeof(*e); at < e->target_offset;) {
        const struct xt_entry_match *m = (const void *)((const char *)e + at);

        if (e->target_offset - at < sizeof(*m) || m->u.match_size < sizeof(*m) ||
            m->u.match_size > e->target_offset - at)
            return false;
        if (strcmp(m->u.user.name, "comment") != 0 &&
            (strcmp(m->u.user.name, "conntrack") != 0 || !is_state(m, p)))
            return false;
        at += m->u.match_size;
    }
    return true;
}

static bool names_links(const struct ipt_ip *ip)
{
    const size_t size = strlen(NAMES_HOST_LINK);

    return (strncmp(ip->iniface, NAMES_HOST_LINK, size) == 0 &&
            (ip->invflags & IPT_INV_VIA_IN) == 0) ||
           (strncmp(ip->outiface, NAMES_HOST_LINK, size) == 0 &&
            (ip->invflags & IPT_INV_VIA_OUT) == 0);
}

/* ---- the chain ---- */

static const struct ipt_entry *entry_at(const struct firewall_entries *t, size_t at)
{
    const struct ipt_entry *e = (const void *)((const char *)t->mem + at);

    if (at % _Alignof(struct ipt_entry) != 0 || at >= t->size || t->size - at < sizeof(*e) ||
        e->target_offset < sizeof(*e) || e->next_offset > t->size - at ||
        e->next_offset < e->target_offset + sizeof(struct xt_entry_target))
        return NULL;
    return e;
}

bool firewall_legacy_drops(const struct firewall_entries *t, const struct firewall_packet *p)
{
    size_t stack[DEPTH_MAX], depth = 0, at = t->first;
    const struct ipt_entry *e;

    for (size_t step = 0; step < STEPS_MAX && (e = entry_at(t, at)) != NULL; step++) {
        const struct xt_entry_target *target = (const void *)((const char *)e + e->target_offset);
        const struct xt_standard_target *standard = (const void *)target;

        at += e->next_offset;
        if (!matches(e, p))
            continue;
        if (strcmp(target->u.user.name, "REJECT") == 0)
            return !names_links(&e->ip);
        if (target->u.user.name[0] != '\0' || e->next_offset < e->target_offset + sizeof(*standard))
            continue; /* LOG and the like */
        if (standard->verdict == XT_RETURN) {
            at = depth > 0 ? stack[--depth] : t->policy;
        } else if (standard->verdict < 0) {
            return -standard->verdict - 1 == NF_DROP && !names_links(&e->ip);
        } else {
            if ((e->ip.flags & IPT_F_GOTO) == 0 && depth == DEPTH_MAX)
                return false;
            if ((e->ip.flags & IPT_F_GOTO) == 0)
                stack[depth++] = at;
            at = (size_t)standard->verdict;
        }
    }
    return false;
}

/* ---- reading ---- */

bool firewall_legacy_has_table(const char *name)
{
    CLEANUP_BUF struct buf names = BUF_INIT(NAMES_BYTES_MAX);

    return buf_read_file(&names, "/proc/thread-self/net/ip_tables_names", NULL) == 0 &&
           strstr(buf_str(&names), name) != NULL;
}

int firewall_legacy_look(void *ctx, struct err *e)
{
    struct firewall_legacy *x = ctx;
    struct ipt_getinfo info = { .name = "filter" };
    socklen_t size = sizeof(info);

    if (!firewall_legacy_has_table(info.name)) /* IPT_SO_GET_INFO would create it */
        return 0;
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
    if (fd < 0 || getsockopt(fd, IPPROTO_IP, IPT_SO_GET_INFO, &info, &size) < 0)
        return err_errno(e, errno, "iptables-legacy");
    if (info.size > TABLE_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "iptables-legacy: %u bytes of rules", info.size);
    size = (socklen_t)(sizeof(struct ipt_get_entries) + info.size);
    CLEANUP_FREE struct ipt_get_entries *all = xcalloc(1, size);
    (void)snprintf(all->name, sizeof(all->name), "filter");
    all->size = info.size;
    if (getsockopt(fd, IPPROTO_IP, IPT_SO_GET_ENTRIES, all, &size) < 0)
        /* EAGAIN: the table is being changed */
        return errno == EAGAIN ? 0 : err_errno(e, errno, "iptables-legacy");
    const struct firewall_entries t = { all->entrytable, info.size,
                                        info.hook_entry[NF_INET_FORWARD],
                                        info.underflow[NF_INET_FORWARD] };
    x->drops = firewall_legacy_drops(&t, x->out) || firewall_legacy_drops(&t, x->in);
    return 0;
}
