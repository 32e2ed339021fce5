/* Probes the other nodes of each network (probe.h) as agentd/networks/core/paths.h decides. Marks
 * silent nodes in the tables, from which balancers and names follow, and tests the paths for `ctl
 * network check`. Needs no manager. */
#include "agentd/networks/overlay/net_internal.h"

#include <stdio.h>
#include <string.h>

#include "common/log.h"
#include "common/model/host_check.h"

enum {
    /* The networks of a host share this many probes per tick, but each has a few of its own. */
    PROBES_PER_TICK = 256,
    PROBES_PER_NETWORK_MIN = 16,
    PROBES_TEST_FACTOR = 4, /* a test has little time for all paths */
    ANSWERS_PER_TICK_MAX = 16384,
    SILENT_PATHS_MAX = 16,    /* in one heartbeat */
    SAMPLED_NETWORKS_MAX = 8, /* besides the ingress network; the others notice only silence */
};

static void on_tick(void *ctx, uint64_t loop_ms);

/* Counts from now and not from the loop's time: every probe gets a whole tick for its answer. */
static void arm(struct net *n)
{
    loop_timer_set(n->loop, &n->probe_tick, clock_now_ms() + PATHS_TICK_MS, on_tick, n);
}

static const char *name_of(const struct net *n, const struct path *x)
{
    const Skep__NetworkPeer *peer = tables_peer(n->tables, x->node.s);

    return peer != NULL && peer->hostname[0] != '\0' ? peer->hostname : x->node.s;
}

/* ---- which paths there are ---- */

static bool has_tasks(const struct net_plan *p)
{
    for (size_t i = 0; i < p->endpoint_count; i++)
        if (p->endpoints[i].peer < 0)
            return true;
    return false;
}

/* Other nodes only answer a node that has a task or an address in the network. */
static bool is_member(const struct net *n, const struct net_plan *p)
{
    return (p->self_address.family != 0 || has_tasks(p)) &&
           tables_peer(n->tables, n->node_id) != NULL;
}

static struct ip gateway_of(const struct net_plan *p)
{
    for (size_t i = 0; i < p->subnet_count; i++)
        if (p->subnets[i].gateway.family == IP_V4)
            return p->subnets[i].gateway;
    return (struct ip){ 0 };
}

static void open_probe(struct network *w)
{
    struct err e = { 0 };

    w->probe = probe_new(w->overlay->ns, &e);
    if (w->probe == NULL)
        log_warn("net.probe",
                 "network=%s error=\"%s\" effect=\"only the managers remove dead backends\"", w->id,
                 e.message);
}

static void choose_ports(struct network *w, const struct net_plan *p)
{
    memset(w->tested_ports, 0, sizeof(w->tested_ports));
    for (size_t i = 0, count = 0; i < p->port_count && count < NET_TESTED_PORTS; i++)
        if (p->ports[i].protocol == SKEP__PROTOCOL__PROTOCOL_TCP && !p->ports[i].host_mode &&
            p->ports[i].host_ip.family == 0)
            w->tested_ports[count++] = p->ports[i].published;
}

void net_paths_follow(struct network *w, const struct net_plan *p)
{
    struct net *n = w->net;
    struct path *all = xcalloc(p->peer_count + 1, sizeof(*all));
    size_t count = 0;

    w->ingress = p->ingress;
    choose_ports(w, p);
    w->gateway = gateway_of(p);
    bool probed = w->gateway.family != 0 && is_member(n, p);
    /* An encrypted network sends between equal ports, so this node's own probes make a stateful
     * firewall admit what the other node sends to its tasks. */
    bool kept_open = p->encrypted && has_tasks(p);

    for (size_t i = 0; i < p->endpoint_count; i++)
        if (p->endpoints[i].peer >= 0 && p->endpoints[i].state == PLAN_UP)
            all[p->endpoints[i].peer].watched = true;
    for (size_t i = 0; i < p->peer_count; i++) {
        const struct plan_peer *peer = &p->peers[i];
        struct path x = { .key = probe_key(&peer->vtep),
                          .address = peer->vtep,
                          .watched = all[i].watched || peer->unheard || peer->down,
                          .inner = peer->address,
                          .down = peer->down,
                          .kept_open = kept_open };

        (void)snprintf(x.node.s, sizeof(x.node.s), "%s", peer->node_id);
        if (probed && !ip_equal(&peer->vtep, &p->self_vtep))
            all[count++] = x;
        else
            n->silence_changed |= tables_set_silent(n->tables, w->id, peer->node_id, false);
    }
    paths_mark_neighbours(all, count, n->node_id);
    paths_set(&w->paths, all, count);
    free(all);
    w->paths_changed = true;
    if (count > 0 && w->probe == NULL)
        open_probe(w);
    if ((count > 0 || n->silence_changed) && !loop_timer_armed(&n->probe_tick))
        arm(n);
}

void net_paths_forget(struct network *w)
{
    probe_free(w->probe);
    w->probe = NULL;
    paths_deinit(&w->paths);
}

/* ---- probing ---- */

/* Returns true if a check begins or ceases to fail. */
static bool exchange(struct network *w, size_t max, enum paths_pace pace)
{
    const struct probe_origin from = { w->overlay->vxlan, w->overlay->vtep, w->gateway };
    struct paths_probe probes[PROBES_PER_TICK * PROBES_TEST_FACTOR];
    uint64_t key = 0;

    for (size_t i = 0; i < ANSWERS_PER_TICK_MAX && probe_read(w->probe, &key); i++)
        paths_answered(&w->paths, key);
    size_t count = paths_tick(&w->paths, probes, max, &w->paths_changed);

    for (size_t i = 0; i < count; i++)
        if (from.device == 0 || !probe_send(w->probe, &from, &probes[i].path->address,
                                            probes[i].large ? w->overlay->mtu : 0))
            paths_not_sent(&w->paths, &probes[i]);
    bool changed = paths_sample(&w->paths, pace);

    /* A sample that cannot be sent counts as lost, as the tasks' packets are. */
    for (size_t i = 0; from.device != 0 && i < w->paths.count; i++) {
        const struct path *x = &w->paths.items[i];

        for (int k = 0; k < x->sample.small + x->sample.large; k++)
            (void)probe_send(w->probe, &from, &x->address,
                             k < x->sample.small ? 0 : w->overlay->mtu);
    }
    return changed;
}

static void mark_silent(struct network *w)
{
    struct net *n = w->net;
    char address[IP_CHARS + 1];

    w->paths_changed = false;
    for (size_t i = 0; i < w->paths.count; i++) {
        const struct path *x = &w->paths.items[i];

        if (!tables_set_silent(n->tables, w->id, x->node.s, x->silent))
            continue;
        n->silence_changed = true;
        (void)ip_format(&x->address, address);
        if (x->silent)
            log_warn("net.path", "network=%s node=%s address=%s state=silent", w->id, name_of(n, x),
                     address);
        else if (x->watched)
            log_info("net.path", "network=%s node=%s address=%s state=answers", w->id,
                     name_of(n, x), address);
    }
}

/* Ends the test, if one is under way and all its results are known. */
static void end_test(void *ctx)
{
    struct net *n = ctx;
    void (*done)(void *ctx) = n->test_done;

    if (done == NULL || knock_waiting(n->knock))
        return;
    for (size_t i = 0; i < n->network_count; i++)
        if (n->networks[i]->probe != NULL && paths_testing(&n->networks[i]->paths))
            return;
    n->test_done = NULL;
    done(n->options.ctx);
}

static void on_tick(void *ctx, uint64_t loop_ms)
{
    struct net *n = ctx;
    size_t busy = 0, sampled = 0, max;
    bool changed = false;

    (void)loop_ms;
    for (size_t i = 0; i < n->network_count; i++)
        busy += n->networks[i]->paths.count > 0;
    max = MAX(PROBES_PER_TICK / MAX(busy, 1), (size_t)PROBES_PER_NETWORK_MIN);
    for (size_t i = 0; i < n->network_count; i++) {
        struct network *w = n->networks[i];

        if (w->probe == NULL)
            continue;
        sampled += !w->ingress && w->paths.count > 0;
        enum paths_pace pace =
            sampled <= SAMPLED_NETWORKS_MAX ? PATHS_FEW_SAMPLES : PATHS_NO_SAMPLES;

        changed |= exchange(w, n->test_done != NULL ? max * PROBES_TEST_FACTOR : max,
                            w->ingress ? PATHS_MANY_SAMPLES : pace);
        if (w->paths_changed)
            mark_silent(w);
    }
    if (busy > 0)
        arm(n);
    if (n->silence_changed) {
        n->silence_changed = false;
        n->epoch++;
        networks_sync(n, false);
    }
    if (changed && n->options.on_result != NULL)
        n->options.on_result(n->options.ctx);
    end_test(n);
}

/* ---- for heartbeats ---- */

struct net_neighbours net_neighbours(const struct net *n)
{
    struct net_neighbours all = { 0 };

    for (size_t i = 0; n != NULL && i < n->network_count && all.count == 0; i++) {
        const struct network *w = n->networks[i];

        if (!w->ingress || w->overlay == NULL)
            continue;
        all.router_ns = w->overlay->ns;
        all.ports = w->tested_ports;
        for (size_t k = 0; k < w->paths.count; k++)
            if (w->paths.items[k].neighbour)
                all.paths[all.count++] = &w->paths.items[k];
    }
    return all;
}

static void list_check(const struct network *w, const struct path *x, struct arena *a,
                       Skep__NodeHealth *health)
{
    const bool never_fitted = !x->trial.fails && x->full_size.fails;
    Skep__HostCheck *c = trial_report(never_fitted ? &x->full_size : &x->trial,
                                      SKEP__HOST_CHECK__KIND__PATH, x->node.s, a, health);

    if (c == NULL)
        return;
    if (never_fitted || x->loss == PATH_LOST_LARGE)
        check_describe(a, c, SYMPTOM(OVERLAY_LOSES_LARGE), arena_printf(a, "%u", w->overlay->mtu),
                       "");
    else if (x->loss == PATH_LOST_SOME)
        check_describe(a, c, SYMPTOM(OVERLAY_LOSES_SOME), "", "");
    else
        check_describe(a, c, SYMPTOM(OVERLAY_SILENT), arena_printf(a, "%u", w->overlay->port), "");
}

void net_list_checks(const struct net *n, struct arena *a, Skep__NodeHealth *health)
{
    const bool has_ingress = net_neighbours(n).count > 0;

    /* The neighbours come first, because the list is bounded. */
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < n->network_count; i++) {
            const struct network *w = n->networks[i];

            for (size_t k = 0; k < w->paths.count; k++) {
                const struct path *x = &w->paths.items[k];

                if (pass == 0 ? x->neighbour && w->ingress == has_ingress
                              : x->down || x->trial.fails || x->full_size.fails)
                    list_check(w, x, a, health);
            }
        }
    }
}

void net_list_silent_paths(const struct net *n, struct arena *a, Skep__NodeHealth *health)
{
    health->silent_paths = arena_array(a, SILENT_PATHS_MAX, sizeof(Skep__SilentPath *));
    health->n_silent_paths = 0;
    for (size_t i = 0; i < n->network_count; i++) {
        const struct network *w = n->networks[i];

        for (size_t k = 0; k < w->paths.count && health->n_silent_paths < SILENT_PATHS_MAX; k++) {
            if (!w->paths.items[k].silent)
                continue;
            Skep__SilentPath *path = MESSAGE_NEW(a, silent_path);

            path->network_id = arena_strdup(a, w->id);
            path->node_id = arena_strdup(a, w->paths.items[k].node.s);
            health->silent_paths[health->n_silent_paths++] = path;
        }
    }
}

/* ---- for `ctl network check` ---- */

void net_test_ports(struct net *n, const struct net_listeners *listeners)
{
    if (knock_waiting(n->knock))
        return;
    CLEANUP_FREE const struct net_plan **plans =
        xcalloc(n->network_count + 1, sizeof(const struct net_plan *));
    struct knock_options o = { .loop = n->loop,
                               .host_ns = n->host_ns,
                               .tables = n->tables,
                               .node_id = n->node_id,
                               .listeners = listeners,
                               .plans = plans,
                               .wireguard = strcmp(encrypt_kind(n->encrypt), "wireguard") == 0,
                               .done = end_test,
                               .ctx = n };

    for (size_t i = 0; i < n->network_count; i++) {
        if (n->networks[i]->lacks_port) /* its knocks would be lost, but not in a firewall */
            continue;
        plans[o.plan_count] = network_plan(n->networks[i]);
        o.plan_count += plans[o.plan_count] != NULL;
    }
    knock_free(n->knock);
    n->knock = knock_new(&o);
}

void net_test_paths(struct net *n, void (*done)(void *ctx))
{
    bool running = n->test_done != NULL;

    n->test_done = done;
    for (size_t i = 0; !running && i < n->network_count; i++)
        if (n->networks[i]->probe != NULL)
            paths_test(&n->networks[i]->paths);
    end_test(n);
}

static void report_path(const struct net *n, const struct net_plan *p, const struct path *x,
                        struct differences *d)
{
    char address[IP_CHARS + 1], problem[160];

    if (x->test == PATH_LOSES_LARGE)
        (void)snprintf(problem, sizeof(problem),
                       "loses packets of %u bytes, small ones pass; lower the MTU of the network",
                       p->mtu);
    else if (p->encrypted)
        (void)snprintf(problem, sizeof(problem),
                       "no answer over encrypted VXLAN; let %u-%u/udp pass in both directions, "
                       "also on the devices skw*, and ESP if it is in use",
                       p->head->encryption_port, p->vxlan_port);
    else
        (void)snprintf(problem, sizeof(problem),
                       "no answer over VXLAN; let %u/udp pass in both directions", p->vxlan_port);
    differences_add(d, "path", problem, "to %.64s (%s)", name_of(n, x),
                    ip_format(&x->address, address));
}

void net_paths_report(struct network *w, const struct net_plan *p, struct differences *d)
{
    size_t untested = w->probe == NULL ? w->paths.count : 0;

    for (size_t i = 0; w->net->test_done == NULL && i < w->paths.count; i++) {
        struct path *x = &w->paths.items[i];

        if (tables_is_down(w->net->tables, x->node.s))
            continue;
        if (x->test == PATH_NO_ANSWER || x->test == PATH_LOSES_LARGE)
            report_path(w->net, p, x, d);
        untested += x->test == PATH_OUT_OF_TIME;
    }
    if (untested > 0)
        differences_add(d, "path", "could not be tested", "to %zu node%s", untested,
                        untested == 1 ? "" : "s");
}
