#include "agentd/entrance/checks.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agentd/entrance/addresses.h"
#include "agentd/entrance/probe.h"
#include "agentd/networks/linux/dial.h"
#include "common/clock.h"
#include "common/model/host_check.h"

enum {
    HTTP_PORT = 80,
    HTTPS_PORT = 443,
    /* Each neighbour and the floating address have ports; each family has two link addresses. */
    TARGETS_MAX = (PATHS_NEIGHBOURS + 1) * (NET_TESTED_PORTS + 3) + 4,
    PATIENCE_ROUNDS = 4, /* for the answer to one connection, because a full link is slow */
    FIRST_ANSWERS = 6,   /* in a row, before a port has passed; `ufw limit` refuses the sixth */
};

enum way { GATEWAY, FLOATING, PROXY, PUBLISHED, OVERLAY };

struct aim {
    enum way way;
    struct id node;
    struct ip address; /* GATEWAY has only a family, so that its trial outlasts the route */
    uint16_t port;
    int through; /* FLOATING: a device. OVERLAY: a namespace, which is valid for one round. */
};

struct target {
    struct aim aim;
    struct trial trial;
    uint64_t round; /* the last that wanted it; 0: the place is free */
    bool asked;
    bool closed_on_purpose; /* the port has closed at all neighbours, and has answered at none since
                             */
    unsigned first_answers;
    struct gateway asked_at;  /* by ARP or NDP */
    int fds[PATIENCE_ROUNDS]; /* -1 = none */
};

struct entrance_checks {
    struct loop *loop;
    struct loop_timer timer;
    const struct entrance_facts *facts;
    void (*on_result)(void *ctx);
    void *ctx;
    struct nl nl;
    uint64_t round;
    struct target targets[TARGETS_MAX];
    /* In a fixed order, so that all agents name the same of several failing ports. */
    const struct target *wanted[TARGETS_MAX];
    size_t wanted_count;
};

/* ---- what to test ---- */

static bool aim_equal(const struct aim *a, const struct aim *b)
{
    return a->way == b->way && a->port == b->port && strcmp(a->node.s, b->node.s) == 0 &&
           ip_equal(&a->address, &b->address);
}

/* A target that is no longer wanted keeps its place until another needs that. So a port that has
 * passed still counts if its host returns from a reboot with a firewall. */
static void want(struct entrance_checks *c, struct aim aim)
{
    struct target *unused = NULL;

    for (struct target *t = c->targets; t < c->targets + TARGETS_MAX; t++) {
        if ((t->round == 0 || t->round + 1 < c->round) &&
            (unused == NULL || t->round < unused->round))
            unused = t;
        if (t->round != 0 && aim_equal(&t->aim, &aim)) {
            if (t->round != c->round)
                c->wanted[c->wanted_count++] = t;
            t->aim = aim;
            t->round = c->round;
            return;
        }
    }
    if (unused == NULL) /* the next round has room */
        return;
    *unused = (struct target){ .aim = aim, .round = c->round };
    c->wanted[c->wanted_count++] = unused;
    memset(unused->fds, -1, sizeof(unused->fds));
}

static void want_ports(struct entrance_checks *c, const struct net_neighbours *all, struct id node,
                       struct ip address)
{
    if (address.family != IP_V4)
        return;
    if (c->facts->has_routes) {
        want(c, (struct aim){ PROXY, node, address, HTTPS_PORT, -1 });
        want(c, (struct aim){ PROXY, node, address, HTTP_PORT, -1 });
    }
    for (size_t i = 0; i < NET_TESTED_PORTS && all->ports[i] != 0; i++)
        want(c, (struct aim){ PUBLISHED, node, address, all->ports[i], -1 });
}

static void want_all(struct entrance_checks *c)
{
    const struct net_neighbours all = net_neighbours(c->facts->net);
    const struct floating_fact *const floating = c->facts->floating;

    if (c->facts->has_routes || floating[0].address.family != 0)
        want(c, (struct aim){ .way = GATEWAY, .address.family = IP_V4 });
    if (floating[1].address.family != 0)
        want(c, (struct aim){ .way = GATEWAY, .address.family = IP_V6 });
    for (size_t i = 0; i < all.count; i++) {
        const struct path *x = all.paths[i];

        want_ports(c, &all, x->node, x->address);
        /* While other packets are lost too, nothing is learned about TCP. */
        if (x->inner.family == IP_V4)
            want(c, (struct aim){ OVERLAY, x->node, x->inner, NET_PROBE_PORT,
                                  x->trial.score == 0 ? all.router_ns : -1 });
        for (const struct floating_fact *f = floating; f < floating + 2; f++) {
            if (strcmp(f->holder.s, x->node.s) != 0)
                continue;
            if (f->link != 0)
                want(c, (struct aim){ FLOATING, x->node, f->address, 0, f->link });
            want_ports(c, &all, x->node, f->address);
        }
    }
}

/* ---- probing ---- */

static void hang_up(struct target *t)
{
    for (size_t i = 0; i < PATIENCE_ROUNDS; i++)
        if (t->fds[i] >= 0)
            (void)close(TAKE_FD(t->fds[i]));
}

/* Returns false if this host could not send the probe, which says nothing about its target. */
static bool ask(struct entrance_checks *c, struct target *t)
{
    const struct aim *aim = &t->aim;
    int *fd = &t->fds[c->round % PATIENCE_ROUNDS];

    if (*fd >= 0)
        (void)close(TAKE_FD(*fd));
    if (aim->port != 0) {
        if (aim->way != OVERLAY || aim->through >= 0)
            *fd = dial_half(aim->through, &aim->address, aim->port, aim->way == PUBLISHED);
        return *fd >= 0;
    }
    if (c->nl.fd < 0 && nl_open(&c->nl, NETLINK_ROUTE, -1, NULL) < 0)
        return false;
    t->asked_at = aim->way == GATEWAY ? addresses_gateway(&c->nl, aim->address.family)
                                      : (struct gateway){ aim->through, aim->address };
    return t->asked_at.device == 0 || ip_is_any(&t->asked_at.address) ||
           probe_again(&c->nl, &t->asked_at.address, t->asked_at.device);
}

/* These two return true if the target begins or ceases to fail. */
static bool judge_link(struct entrance_checks *c, struct target *t)
{
    const struct gateway *g = &t->asked_at;
    bool good = g->device != 0 &&
                (ip_is_any(&g->address) || probe_is_answered(&c->nl, &g->address, g->device));

    if (good) /* some routers answer only the broadcast, which the kernel sends last */
        t->trial.score = 0;
    return trial_judge(&t->trial, good);
}

static bool judge_port(struct entrance_checks *c, struct target *t)
{
    const enum way way = t->aim.way;
    int result = EINPROGRESS;

    for (size_t i = 0; i < PATIENCE_ROUNDS && result == EINPROGRESS; i++)
        if (t->fds[i] >= 0)
            result = dial_half_result(t->fds[i]);
    if (result != EINPROGRESS || t->trial.score >= TRIAL_SCORE_MAX - 1)
        hang_up(t);
    /* An older agent's router does not answer these probes itself. */
    if ((way == PUBLISHED && result == 0) || (way == OVERLAY && result == EHOSTUNREACH)) {
        t->trial = (struct trial){ .rest = TRIAL_CLOSED_ROUNDS };
        return false;
    }
    bool good = result == (way == PROXY ? 0 : ECONNREFUSED);

    for (struct target *x = c->targets; good && x < c->targets + TARGETS_MAX; x++)
        x->closed_on_purpose &= x->aim.port != t->aim.port;
    if (way != OVERLAY && !t->trial.has_passed) {
        t->first_answers = good ? t->first_answers + 1 : 0;
        if (good && t->first_answers < FIRST_ANSWERS)
            return false;
    }
    if (good && !t->trial.fails) /* the rounds in which a slow answer was under way were not bad */
        t->trial.score -= MIN(t->trial.score, (uint8_t)(PATIENCE_ROUNDS - 1));
    return trial_judge(&t->trial, good);
}

/* Tells whether the target is a present entrance of the node, and has answered before. */
static bool has_admitted(const struct entrance_checks *c, const struct target *t, struct id node)
{
    return t->round == c->round && t->trial.has_passed && t->aim.way != OVERLAY &&
           strcmp(t->aim.node.s, node.s) == 0;
}

static bool host_admits(const struct entrance_checks *c, struct id node)
{
    for (const struct target *x = c->targets; x < c->targets + TARGETS_MAX; x++)
        if (has_admitted(c, x, node) && x->trial.score == 0)
            return true;
    return false;
}

static bool is_closed_everywhere(const struct entrance_checks *c, const struct target *t)
{
    bool several = false;

    for (const struct target *x = c->targets; x < c->targets + TARGETS_MAX; x++) {
        if (x->round != c->round || x->aim.port != t->aim.port)
            continue;
        if (!x->trial.fails || !host_admits(c, x->aim.node))
            return false;
        several |= strcmp(x->aim.node.s, t->aim.node.s) != 0;
    }
    return several;
}

static void on_round(void *ctx, uint64_t loop_ms)
{
    struct entrance_checks *c = ctx;
    bool changed = false, goes_on = false;

    (void)loop_ms;
    c->round++;
    c->wanted_count = 0;
    want_all(c);
    for (struct target *t = c->targets; t < c->targets + TARGETS_MAX; t++) {
        if (t->round == c->round) {
            if (t->asked)
                changed |= t->aim.port != 0 ? judge_port(c, t) : judge_link(c, t);
            t->closed_on_purpose |=
                t->aim.port != 0 && t->trial.fails && is_closed_everywhere(c, t);
            t->asked = trial_is_due(&t->trial) && ask(c, t);
            goes_on = true;
        } else if (t->round != 0) {
            hang_up(t);
            /* A provider may take a while to route an address to its new holder. */
            t->trial =
                (struct trial){ .has_passed =
                                    t->trial.has_passed && t->aim.way != FLOATING &&
                                    !ip_equal(&t->aim.address, &c->facts->floating[0].address) };
            t->asked = false;
        }
    }
    if (goes_on)
        entrance_checks_wake(c);
    if (changed)
        c->on_result(c->ctx);
}

void entrance_checks_wake(struct entrance_checks *c)
{
    if (!loop_timer_armed(&c->timer))
        loop_timer_set(c->loop, &c->timer, clock_now_ms() + TRIAL_ROUND_MS, on_round, c);
}

/* ---- results ---- */

static void describe(const struct entrance_checks *c, const struct target *t, struct arena *a,
                     Skep__HostCheck *check)
{
    const bool v6 = t->aim.address.family == IP_V6;
    char text[IP_CHARS + 1];
    const char *address = ip_format(&t->asked_at.address, text), *option = v6 ? "-6 " : "";
    const char *port = arena_printf(a, "%u", t->aim.port);

    if (t->aim.way == GATEWAY && t->asked_at.device == 0)
        check_describe(a, check, SYMPTOM(NO_DEFAULT_ROUTE), v6 ? " for IPv6" : "", option);
    else if (t->aim.way == GATEWAY)
        check_describe(a, check, SYMPTOM(GATEWAY_SILENT), address, option);
    else if (t->aim.way == FLOATING)
        check_describe(a, check, SYMPTOM(FLOATING_SILENT), address, v6 ? "NDP" : "ARP");
    else if (t->aim.way == OVERLAY)
        check_describe(a, check, SYMPTOM(OVERLAY_LOSES_TCP), "", "");
    else if (ip_equal(&t->aim.address, &c->facts->floating[0].address))
        check_describe(a, check, SYMPTOM(FLOATING_PORT_SILENT), port, "");
    else
        check_describe(a, check, SYMPTOM(PORT_SILENT), port,
                       t->aim.way == PROXY ? "accept" : "forward");
    check->symptom->port = t->aim.way == OVERLAY ? 0 : t->aim.port;
    check->symptom->ipv6 = v6;
}

/* A port that is closed on purpose must not hide that the host's others work. That of HTTPS does,
 * because a restarted agent would otherwise clear a host that fails the visitors. */
static bool is_left_out(const struct entrance_checks *c, const struct target *t)
{
    if ((t->trial.has_passed && !t->closed_on_purpose) || t->aim.port == HTTPS_PORT ||
        t->aim.way == OVERLAY)
        return false;
    for (const struct target *x = c->targets; x < c->targets + TARGETS_MAX; x++)
        if (has_admitted(c, x, t->aim.node))
            return true;
    return false;
}

void entrance_checks_list(const struct entrance_checks *c, struct arena *a,
                          Skep__NodeHealth *health)
{
    for (size_t i = 0; i < c->wanted_count; i++) {
        const struct target *t = c->wanted[i];

        if (is_left_out(c, t))
            continue;
        Skep__HostCheck__Kind kind = t->aim.way == GATEWAY   ? SKEP__HOST_CHECK__KIND__GATEWAY
                                     : t->aim.way == OVERLAY ? SKEP__HOST_CHECK__KIND__PATH
                                                             : SKEP__HOST_CHECK__KIND__ENTRANCE;
        Skep__HostCheck *failure = trial_report(&t->trial, kind, t->aim.node.s, a, health);

        if (failure != NULL)
            describe(c, t, a, failure);
    }
    /* Another neighbour may know that such a port has passed, or is open on this host. */
    for (size_t i = 0; i < c->wanted_count; i++) {
        const struct target *t = c->wanted[i];
        Skep__HostCheck excuse = SKEP__HOST_CHECK__INIT;

        if (!t->trial.fails || !is_left_out(c, t))
            continue;
        describe(c, t, a, &excuse);
        for (size_t k = 0; k < health->n_checks; k++) {
            Skep__HostCheck *x = health->checks[k];

            if (x->kind != SKEP__HOST_CHECK__KIND__ENTRANCE ||
                x->result != SKEP__HOST_CHECK__RESULT__PASSES ||
                strcmp(x->node_id, t->aim.node.s) != 0)
                continue;
            LIST_ADD(a, x->n_excused, x->excused, excuse.symptom);
            x->detail = arena_printf(a, "%s; %s", x->detail, excuse.detail);
        }
    }
}

/* ---- life ---- */

struct entrance_checks *entrance_checks_new(struct loop *loop, const struct entrance_facts *facts,
                                            void (*on_result)(void *ctx), void *ctx)
{
    const struct entrance_checks c = {
        .loop = loop, .facts = facts, .on_result = on_result, .ctx = ctx, .nl = NL_CLOSED
    };

    return xmemdup(&c, sizeof(c));
}

void entrance_checks_free(struct entrance_checks *c)
{
    for (struct target *t = c->targets; t < c->targets + TARGETS_MAX; t++)
        if (t->round != 0)
            hang_up(t);
    loop_timer_cancel(c->loop, &c->timer);
    nl_close(&c->nl);
    free(c);
}
