#include "agentd/entrance/entrance.h"

#include <linux/netlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agentd/entrance/addresses.h"
#include "agentd/entrance/checks.h"
#include "agentd/entrance/handover.h"
#include "agentd/entrance/probe.h"
#include "agentd/networks/networks.h"
#include "agentd/part/part.h"
#include "common/log.h"
#include "common/model/floating_move.h"
#include "common/model/subnet_edge.h"

#define ROLE(name) SKEP__FLOATING_ASSIGNMENT__ROLE__##name

enum {
    CHECK_MS = 250, /* between comparisons with the kernel while a host has or probes an address */
    STAND_BY_MS = 1000,    /* on the other hosts */
    ANNOUNCEMENTS = 8,     /* after a change, one with each comparison */
    RETRY_MS = 30 * 1000,  /* a host that failed to add an address offers itself again */
    SILENCE_MS_MIN = 5000, /* of the leader, after which no lease is renewed */
    OWN_REPORTED_MAX = 32,
    /* A shutdown waits so long for the leader to choose another holder, for the address to arrive
     * there, and then for the open connections. */
    SHUTDOWN_CHOICE_MS = 3000,
    SHUTDOWN_ARRIVAL_MS = 20 * 1000,
    SHUTDOWN_FINISH_MS = 3000,
    SHUTDOWN_ELECTION_MS = 15 * 1000, /* without a leader, while a hook moves the address */
};

/* Holds the floating address of one family. */
struct slot {
    struct ip ip; /* none: the cluster has no such address */
    Skep__FloatingAssignment__Role role;
    uint64_t role_ms;
    struct ip former;
    struct id holder;
    uint32_t rivals, announcements_left;
    bool by_hook, hook_is_moving;
    bool configured; /* the host's owner has added the address */
    bool confirmed;  /* the role comes from the present session */
    bool wanted;     /* the address belongs on this host */
    int device;      /* that has it; 0 = none */
    struct ip link_address;
    struct err error, failure; /* the second lasts until retry_ms */
    uint64_t retry_ms;
    bool announcing_fails;
    struct probe probe;
};

struct entrance {
    struct loop *loop;
    struct description *description;
    struct nl nl; /* is open only while there is something to compare */
    struct loop_timer timer;
    struct slot slots[2];
    bool assigned;     /* the leader has spoken since there was something to compare */
    uint64_t heard_ms; /* when it spoke last; a session outlasts minutes of silence */
    uint32_t heartbeat_ms;
    bool no_healing;
    struct handover handover;
    struct addresses found;
    int announcing_fd;
    struct entrance_facts facts;
    struct entrance_checks *checks; /* belongs to the part */
};

static struct slot *slot_of(struct entrance *en, const struct ip *ip)
{
    return &en->slots[ip->family == IP_V6];
}

/* ---- where an address goes ---- */

/* Tells whether this is a floating address that the owner has added for a provider. The only
 * address of a network card is the host's own, which no other host may claim. */
static bool is_configured(struct entrance *en, const struct host_address *a)
{
    const struct slot *s = slot_of(en, &a->net.address);
    bool is_extra = a->device == DEVICE_LOOPBACK;

    if (a->floats || !s->by_hook || !ip_equal(&a->net.address, &s->ip))
        return false;
    for (const struct host_address *b = en->found.items; b < en->found.items + en->found.count; b++)
        is_extra |=
            b != a && !b->floats && b->device == a->device && b->net.address.family == s->ip.family;
    return is_extra;
}

/* Returns the device whose subnet has the address, or else that of the default route. It returns 0
 * with s->error if the host cannot have the address. */
static int choose_device(struct entrance *en, struct slot *s)
{
    const struct gateway gateway = addresses_gateway(&en->nl, s->ip.family);
    const struct host_address *link = NULL;
    const char *mistake = ip_equal(&gateway.address, &s->ip) ? "it is the host's gateway" : NULL;

    for (const struct host_address *a = en->found.items; a < en->found.items + en->found.count;
         a++) {
        s->configured |= is_configured(en, a);
        if (a->floats || is_configured(en, a) || !ip_net_has(&a->net, &s->ip))
            continue;
        if (ip_equal(&a->net.address, &s->ip))
            mistake = "it is the host's own address";
        if (a->device != DEVICE_LOOPBACK && (link == NULL || a->net.prefix > link->net.prefix))
            link = a;
    }
    int device = link != NULL ? link->device : gateway.device;

    s->link_address = link != NULL ? link->net.address : (struct ip){ 0 };
    if (link != NULL && subnet_is_edge(&link->net, &s->ip))
        mistake = "it is the first or the last address of its subnet";
    if (device == 0)
        mistake = "no subnet of the host has it, and there is no default route";
    for (size_t i = 0; link == NULL && i < en->found.engine_count; i++) {
        if (ip_net_has(&en->found.of_engine[i], &s->ip))
            mistake = "it lies in a subnet of the host's Docker Engine";
    }
    if (mistake == NULL)
        return device;
    (void)err_set(&s->error, ERR_INVALID, "%s", mistake);
    return 0;
}

/* The first IPv4 address of a device may become the source of the host's own connections. Ours is
 * the first when the host's own was added again, as by DHCP. */
static bool is_ahead(const struct addresses *found, const struct host_address *ours)
{
    bool before = false, after = false;

    for (const struct host_address *a = found->items; a < found->items + found->count; a++) {
        if (a->floats || a->device != ours->device || a->net.address.family != IP_V4)
            continue;
        before |= a < ours;
        after |= a > ours;
    }
    return ours->net.address.family == IP_V4 && after && !before;
}

/* ---- comparing with the kernel ---- */

static void add(struct entrance *en, struct slot *s, int device)
{
    char text[IP_CHARS + 1];

    if (addresses_add(&en->nl, &s->ip, device, &s->failure) < 0) {
        s->retry_ms = loop_now_ms(en->loop) + RETRY_MS;
        return;
    }
    s->device = device;
    s->announcements_left = ANNOUNCEMENTS;
    if (device != DEVICE_LOOPBACK)
        log_info("floating.added", "address=%s", ip_format(&s->ip, text));
}

static void take_off(struct entrance *en, const struct host_address *a)
{
    char text[IP_CHARS + 1];
    struct err e = { 0 };

    (void)ip_format(&a->net.address, text);
    if (addresses_remove(&en->nl, &a->net.address, a->device, &e) < 0)
        log_warn("floating.failed", "address=%s error=\"%s\"", text, e.message);
    else if (slot_of(en, &a->net.address)->device != DEVICE_LOOPBACK)
        log_info("floating.removed", "address=%s", text);
}

/* Puts the slot's address on this device, which may be 0, and takes it and any other floating
 * address of the family off all others. It adds first, so that no connection notices. */
static void put_on(struct entrance *en, struct slot *s, int device)
{
    const struct host_address *const end = en->found.items + en->found.count;

    s->device = 0;
    for (const struct host_address *a = en->found.items; a < end; a++) {
        if (!a->floats || !ip_equal(&a->net.address, &s->ip) || a->device != device)
            continue;
        if (is_ahead(&en->found, a))
            take_off(en, a);
        else
            s->device = device;
    }
    if (s->device != device && loop_now_ms(en->loop) >= s->retry_ms)
        add(en, s, device);
    for (const struct host_address *a = en->found.items; a < end; a++) {
        if (a->floats && slot_of(en, &a->net.address) == s &&
            (!ip_equal(&a->net.address, &s->ip) || a->device != device))
            take_off(en, a);
    }
}

static void announce(struct entrance *en, struct slot *s)
{
    char text[IP_CHARS + 1];
    struct err e = { 0 };

    if (s->role != ROLE(HOLD) || !s->confirmed || s->device == 0)
        return;
    bool fails = addresses_announce(&en->nl, &en->announcing_fd, &s->ip, s->device, &e) < 0;

    if (fails && !s->announcing_fails)
        log_warn("floating.failed", "address=%s error=\"%s\"", ip_format(&s->ip, text), e.message);
    s->announcing_fails = fails;
}

/* KEEP without rivals says that nobody should answer for the address. No other role waits for a
 * probe, because a holder that is cut off still answers. */
static void check_unused(struct entrance *en, struct slot *s, int device)
{
    if (device == 0 || s->role != ROLE(KEEP) || s->rivals > 0 || s->wanted || s->error.code != 0) {
        s->probe = (struct probe){ 0 };
        return;
    }
    probe_step(&s->probe, &en->nl, &s->ip, device, loop_now_ms(en->loop));
    s->error = s->probe.error;
}

/* The rules are there before the address comes, and go after it has gone. */
static void compare(struct entrance *en, struct slot *s)
{
    const struct ip none = { .family = s == &en->slots[0] ? IP_V4 : IP_V6 };

    s->error = (struct err){ 0 };
    s->configured = false;
    int device = s->ip.family != 0 ? choose_device(en, s) : 0;
    bool is_on_link = device != 0 && s->link_address.family != 0;
    bool relays = is_on_link && s->role == ROLE(HOLD) && s->former.family == s->ip.family;
    bool hides = is_on_link && s->role == ROLE(FINISH) && s->wanted;

    if (device != 0 && addresses_check_device(&en->nl, device, &s->error) < 0)
        s->announcements_left = ANNOUNCEMENTS;    /* for when the carrier is back */
    check_unused(en, s, is_on_link ? device : 0); /* a router may answer for other subnets */
    if (relays)
        handover_relay(&en->handover, &s->ip, &s->former);
    if (hides && none.family == IP_V4)
        handover_hide(&en->handover, &s->ip, &s->link_address);
    if (hides && none.family == IP_V6) /* NDP answers only for the addresses of the device */
        device = DEVICE_LOOPBACK;
    if (en->assigned) /* until then, the last agent's choice holds */
        handover_defer(&en->handover, s->wanted && !en->no_healing ? &s->ip : &none);
    if (s->wanted && s->confirmed && !en->no_healing &&
        loop_now_ms(en->loop) <= en->heard_ms + MAX(en->heartbeat_ms, (uint32_t)SILENCE_MS_MIN))
        addresses_renew(&en->announcing_fd, &s->ip);
    put_on(en, s, s->wanted && !s->configured ? device : 0);
    if (s->wanted && s->configured)
        s->device = device;
    /* A host that has the address would test itself instead of the holder. */
    en->facts.floating[s - en->slots] =
        (struct floating_fact){ s->ip, s->wanted || s->configured ? (struct id){ "" } : s->holder,
                                is_on_link ? device : 0 };
    if (s->announcements_left > 0) {
        s->announcements_left--;
        announce(en, s);
    }
    if (!relays && en->assigned)
        handover_relay(&en->handover, &none, NULL);
    if (!hides && en->assigned && none.family == IP_V4)
        handover_hide(&en->handover, &none, NULL);
    if (s->error.code == 0 && loop_now_ms(en->loop) < s->retry_ms)
        s->error = s->failure;
}

static bool has_address(const struct entrance *en)
{
    return en->slots[0].ip.family != 0 || en->slots[1].ip.family != 0;
}

static void report(struct entrance *en)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__FloatingReport r = SKEP__FLOATING_REPORT__INIT;
    char text[IP_NET_CHARS + 1];

    r.assigned = en->assigned;
    for (size_t i = 0; i < en->found.count && r.n_own_addresses < OWN_REPORTED_MAX; i++) {
        if (!en->found.items[i].floats && !is_configured(en, &en->found.items[i]) &&
            has_address(en))
            LIST_ADD(&a, r.n_own_addresses, r.own_addresses,
                     arena_strdup(&a, ip_net_format(&en->found.items[i].net, text)));
    }
    for (struct slot *s = en->slots; s < en->slots + ARRAY_LEN(en->slots); s++) {
        /* The leader gives an address only to a host that has reported on it. */
        if (s->ip.family == 0 || probe_is_pending(&s->probe))
            continue;
        Skep__FloatingStatus *status = MESSAGE_NEW(&a, floating_status);

        status->address = arena_strdup(&a, ip_format(&s->ip, text));
        status->held = s->device != 0;
        status->error = s->error.message;
        if (s->link_address.family != 0)
            status->link_address = arena_strdup(&a, ip_format(&s->link_address, text));
        LIST_ADD(&a, r.n_statuses, r.statuses, status);
    }
    description_set_floating(en->description, &r);
}

static bool load(struct entrance *en)
{
    return (en->nl.fd >= 0 || nl_open(&en->nl, NETLINK_ROUTE, -1, NULL) == 0) &&
           addresses_load(&en->nl, &en->found, NULL) == 0;
}

static bool is_busy(const struct slot *s)
{
    return s->wanted || probe_is_pending(&s->probe);
}

/* Rests until the next assignment once neither the cluster nor the kernel has a floating address.
 */
static void check(void *ctx, uint64_t now_ms)
{
    struct entrance *en = ctx;
    bool loaded = load(en), goes_on = !loaded || has_address(en);

    if (loaded) {
        for (size_t i = 0; i < en->found.count; i++)
            goes_on |= en->found.items[i].floats;
        for (size_t i = 0; i < ARRAY_LEN(en->slots); i++)
            compare(en, &en->slots[i]);
        report(en);
    }
    if (goes_on) {
        bool soon = is_busy(&en->slots[0]) || is_busy(&en->slots[1]);

        loop_timer_set(en->loop, &en->timer, now_ms + (soon ? CHECK_MS : STAND_BY_MS), check, en);
    } else {
        loop_timer_cancel(en->loop, &en->timer);
        handover_deinit(&en->handover);
        nl_close(&en->nl);
    }
}

/* ---- the leader's word ---- */

/* Returns whether anything has changed. The assignment is NULL if the family has no address. */
static bool assign(struct slot *s, const Skep__FloatingAssignment *given, const struct ip *ip,
                   uint64_t now_ms)
{
    bool changed = !ip_equal(&s->ip, ip);
    struct ip former = { 0 };

    if (changed)
        *s = (struct slot){ .ip = *ip };
    if (given == NULL)
        return changed;
    (void)snprintf(s->holder.s, sizeof(s->holder.s), "%s", given->holder_id);
    s->by_hook = given->by_hook;
    s->hook_is_moving = given->hook_is_moving;
    if (ip_parse(given->former_address, &former, NULL) < 0)
        former = (struct ip){ 0 };
    if (s->confirmed && s->role == given->role && s->rivals == given->rivals &&
        ip_equal(&s->former, &former))
        return false;
    if (s->role != given->role)
        s->role_ms = now_ms;
    s->role = given->role;
    s->rivals = given->rivals;
    s->former = former;
    s->confirmed = true;
    s->wanted = s->role == ROLE(HOLD) || (s->wanted && s->role != ROLE(STAND_BY));
    s->announcements_left = ANNOUNCEMENTS;
    return true;
}

void entrance_assign(struct entrance *en, Skep__FloatingAssignment *const *assignments,
                     size_t count)
{
    const Skep__FloatingAssignment *given[ARRAY_LEN(en->slots)] = { NULL };
    struct ip ips[ARRAY_LEN(en->slots)] = { { 0 } }, ip;
    bool changed = false;

    for (size_t i = 0; i < count; i++) {
        if (ip_parse(assignments[i]->address, &ip, NULL) < 0)
            continue;
        given[slot_of(en, &ip) - en->slots] = assignments[i];
        ips[slot_of(en, &ip) - en->slots] = ip;
    }
    for (size_t i = 0; i < ARRAY_LEN(en->slots); i++)
        changed |= assign(&en->slots[i], given[i], &ips[i], loop_now_ms(en->loop));
    en->assigned |= changed;
    en->heard_ms = loop_now_ms(en->loop);
    if (changed)
        check(en, loop_now_ms(en->loop));
}

void entrance_confirm(struct entrance *en)
{
    en->heard_ms = loop_now_ms(en->loop);
    handover_notice_changes(&en->handover);
    for (size_t i = 0; i < ARRAY_LEN(en->slots); i++)
        announce(en, &en->slots[i]);
}

/* Stops announcing and renewing until the next assignments, because another host may hold them by
 * now. */
static void entrance_doubt(struct agent *ag)
{
    for (size_t i = 0; i < ARRAY_LEN(ag->entrance->slots); i++)
        ag->entrance->slots[i].confirmed = false;
}

bool entrance_delays_shutdown(const struct entrance *en, uint64_t began_ms)
{
    for (const struct slot *s = en->slots; s < en->slots + ARRAY_LEN(en->slots); s++) {
        bool awaits_hook = s->role == ROLE(KEEP) && s->hook_is_moving;
        bool is_led = s->confirmed ||
                      (awaits_hook && loop_now_ms(en->loop) < en->heard_ms + SHUTDOWN_ELECTION_MS);
        uint64_t until_ms = awaits_hook             ? began_ms + FLOATING_MOVE_MS
                            : s->role == ROLE(HOLD) ? began_ms + SHUTDOWN_CHOICE_MS
                            : s->role == ROLE(KEEP) ? began_ms + SHUTDOWN_ARRIVAL_MS
                                                    : s->role_ms + SHUTDOWN_FINISH_MS;

        if (s->device != 0 && is_led && loop_now_ms(en->loop) < until_ms)
            return true;
    }
    return false;
}

/* ---- life ---- */

struct entrance *entrance_new(struct loop *loop, struct description *description)
{
    struct entrance *en = xcalloc(1, sizeof(*en));

    en->loop = loop;
    en->announcing_fd = -1;
    en->description = description;
    en->nl = (struct nl)NL_CLOSED;
    if (!load(en))
        en->found.count = 0;
    for (const struct host_address *a = en->found.items; a < en->found.items + en->found.count;
         a++) {
        if (!a->floats)
            continue;
        *slot_of(en, &a->net.address) =
            (struct slot){ .ip = a->net.address,
                           .role = a->device == DEVICE_LOOPBACK ? ROLE(FINISH) : ROLE(KEEP),
                           .wanted = true };
        handover_distrust(&en->handover, a->net.address.family);
    }
    check(en, loop_now_ms(loop));
    return en;
}

void entrance_free(struct entrance *en)
{
    if (en == NULL)
        return;
    loop_timer_cancel(en->loop, &en->timer);
    handover_deinit(&en->handover);
    nl_close(&en->nl);
    if (en->announcing_fd >= 0)
        (void)close(en->announcing_fd);
    free(en);
}

/* ---- the part ---- */

static void on_result(void *ctx)
{
    link_describe(((struct agent *)ctx)->link);
}

static void init(struct agent *ag)
{
    ag->entrance = entrance_new(ag->loop, ag->description);
    ag->entrance->facts.net = networks_net(ag->networks);
    ag->entrance->checks = entrance_checks_new(ag->loop, &ag->entrance->facts, on_result, ag);
}

static void deinit(struct agent *ag)
{
    entrance_checks_free(ag->entrance->checks);
    entrance_free(ag->entrance);
}

static void release_all(struct agent *ag)
{
    ag->entrance->facts.has_routes = false;
    entrance_assign(ag->entrance, NULL, 0);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    ag->entrance->no_healing = resp->no_healing;
    entrance_assign(ag->entrance, resp->floating, resp->n_floating);
}

static void on_networks(struct agent *ag, const Skep__NetworksResponse *resp)
{
    ag->entrance->facts.has_routes = resp->routes_digest != 0;
    entrance_checks_wake(ag->entrance->checks);
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    entrance_checks_wake(ag->entrance->checks);
    entrance_checks_list(ag->entrance->checks, a, health);
}

static void on_heartbeat(struct agent *ag, const Skep__HeartbeatResponse *resp)
{
    ag->entrance->heartbeat_ms = resp->heartbeat_ms;
    entrance_confirm(ag->entrance);
}

const struct agent_part agent_entrance_part = {
    .init = init,
    .deinit = deinit,
    .on_leave = release_all,
    .on_outside = release_all,
    .on_removed = release_all,
    .on_assignments = on_assignments,
    .on_networks = on_networks,
    .fill_heartbeat = fill_heartbeat,
    .on_heartbeat = on_heartbeat,
    .on_disconnect = entrance_doubt,
};
