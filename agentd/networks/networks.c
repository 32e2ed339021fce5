#include "agentd/networks/networks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/mirrors/mirrors.h"
#include "agentd/networks/engine_bridges.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/tasks/core/networks.h"
#include "agentd/session/core/plain.h"
#include "agentd/transfer/transfer.h"
#include "common/arena.h"
#include "common/log.h"
#include "common/message.h"
#include "common/spawn.h"

enum { CHECK_REPORT_MS_MAX = 10 * 1000, CHECK_DIFFERENCES_MAX = 256, CHECK_WARNINGS_MAX = 64 };

struct networks {
    struct agent *ag;
    struct net *net;                 /* NULL: no overlays on this host … */
    char why[ERR_MESSAGE_BYTES_MAX]; /* … for this reason */
    char *gate_program;
    Skep__NodeNetwork *description; /* NULL: switched off */
    struct loop_timer changed_timer;
    uint64_t checked;               /* the last check that the managers asked for */
    bool adopted;                   /* agentd/networks/overlay knows which tasks have containers */
    struct engine_bridges *bridges; /* NULL if net is */
};

/* ---- what this host can do ---- */

static void describe(struct networks *n)
{
    Skep__NodeNetwork now = SKEP__NODE_NETWORK__INIT;
    char text[FAULT_BYTES_MAX];

    if (n->ag->o.no_overlays)
        return; /* as the operator wants it: nothing to tell, nothing wrong */
    if (n->net != NULL)
        net_describe(n->net, &now);
    else
        now.error = n->why;
    if (n->description == NULL || !message_equal(&now.base, &n->description->base)) {
        Skep__NodeNetwork *before = n->description;

        n->description = (Skep__NodeNetwork *)message_clone(&now.base);
        description_set_network(n->ag->description, n->description);
        free(before);
        log_info("node.network", "address=%s mtu=%u balancer=%s encryption=%s error=\"%s\"",
                 now.data_path_address, now.mtu, now.balancer, now.encryption, now.error);
    }
    if (now.error[0] != '\0')
        plain_format(text, sizeof(text), "networks: %s", now.error);
    else /* at most a firewall problem: tasks still run and reach each other */
        plain_format(text, sizeof(text), "%s", n->net != NULL ? net_firewall(n->net) : "");
    description_set_fault(n->ag->description, FAULT_NETWORK, text);
}

/* ---- changes ---- */

bool networks_wants_holding(const struct task_entry *en)
{
    return !en->held && en->assignment != NULL && en->task.networks && en->task.attached &&
           en->task.op == TASK_OP_NONE && en->task.container.phase == CONTAINER_RUNNING;
}

static void changed_fired(void *ctx, uint64_t now_ms)
{
    struct networks *n = ctx;

    (void)now_ms;
    describe(n);
    if (n->bridges != NULL)
        engine_bridges_follow(n->bridges);
    PARTS_EACH(n->ag, on_networks_changed);
}

/* Defers the work to a timer: agentd/networks/overlay calls this from inside its own functions. */
static void on_change(void *ctx)
{
    struct networks *n = ctx;

    loop_timer_set(n->ag->loop, &n->changed_timer, loop_now_ms(n->ag->loop), changed_fired, n);
}

static void on_result(void *ctx)
{
    link_describe(((struct networks *)ctx)->ag->link);
}

/* ---- what the managers say ---- */

static void check_reported(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    (void)ctx;
    (void)response;
    if (rc < 0)
        log_debug("network.check", "error=\"%s\"", err_message(e, rc));
}

static void report_check(void *ctx)
{
    struct networks *n = ctx;
    uint64_t number = n->checked;

    if (number == 0)
        return; /* the session that asked has ended */
    Skep__NetworkCheckReport m = SKEP__NETWORK_CHECK_REPORT__INIT;
    const Skep__NetworkDifference **differences =
        xcalloc(CHECK_DIFFERENCES_MAX, sizeof(*differences));
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_NETWORK_CHECK_REPORT,
                             .body = &m.base,
                             .deadline_ms = CHECK_REPORT_MS_MAX };
    const Skep__NetworkDifference *warnings[CHECK_WARNINGS_MAX];
    CLEANUP_ARENA struct arena arena = { 0 };
    struct err e = { 0 };
    size_t count = net_check(n->net, differences, CHECK_DIFFERENCES_MAX);

    m.session_id = link_session_id(n->ag->link);
    m.check = number;
    m.n_differences = MIN(count, (size_t)CHECK_DIFFERENCES_MAX);
    m.differences = (Skep__NetworkDifference **)differences;
    m.n_warnings = net_warnings(n->net, &arena, warnings, ARRAY_LEN(warnings));
    m.warnings = (Skep__NetworkDifference **)warnings;
    log_info("network.check", "number=%llu differences=%zu", (unsigned long long)number, count);
    if (link_call(n->ag->link, &r, check_reported, n, &e) < 0)
        log_debug("network.check", "error=\"%s\"", e.message);
    free(differences);
}

/* Applies an answer to NETWORKS: its networks are in the kernel when this returns, as far as they
 * can be. */
static void networks_apply(struct agent *ag, const Skep__NetworksResponse *resp)
{
    struct networks *n = ag->networks;

    log_debug("networks", "complete=%d records=%zu removed=%zu check=%llu", resp->complete,
              resp->n_records, resp->n_removed, (unsigned long long)resp->check);
    net_apply(n->net, resp);
    if (resp->check == 0 || resp->check == n->checked)
        return;
    n->checked = resp->check;
    const struct identity *id = link_identity(ag->link);
    uint16_t port = ag->o.transfer_port != 0 ? ag->o.transfer_port : TRANSFER_PORT_DEFAULT;

    net_test_ports(n->net, &(struct net_listeners){ port, id->managers, id->manager_count,
                                                    mirrors_port_to_check(ag->mirrors, false),
                                                    mirrors_port_to_check(ag->mirrors, true) });
    net_test_paths(n->net, report_check);
}

/* Applies an empty set: the node was removed from the cluster. */
static void networks_revoke(struct agent *ag)
{
    Skep__NetworksResponse none = SKEP__NETWORKS_RESPONSE__INIT;

    none.complete = true;
    if (ag->networks->net != NULL)
        net_apply(ag->networks->net, &none);
}

/* Prepares for a complete set, and names the digest of the present one. */
static void networks_expect_complete(struct agent *ag, Skep__NetworksRequest *request)
{
    struct networks *n = ag->networks;

    n->checked = 0;
    if (n->net == NULL)
        return;
    net_expect_complete(n->net);
    request->digest = net_digest(n->net);
}

/* ---- the identity ---- */

/* Returns the address for traffic between nodes: agentd's own option, else what `swarm init` or
 * `join` said on this host. */
static struct ip data_path(const struct networks *n, const struct identity *id)
{
    struct ip address = n->ag->o.data_path;

    if (address.family == 0 && ip_parse(id->data_path, &address, NULL) < 0)
        address.family = 0;
    return address;
}

/* Returns the address of a manager. Its family is 0 if they are known only by name. */
static struct ip any_manager(const struct identity *id)
{
    for (size_t i = 0; i < id->manager_count; i++) {
        const bool is_ipv6 = id->managers[i][0] == '[';
        const char *start = id->managers[i] + is_ipv6;
        CLEANUP_FREE char *host = xstrndup(start, strcspn(start, is_ipv6 ? "]" : ":"));
        struct ip ip;

        if (ip_parse(host, &ip, NULL) == 0 && !ip_is_loopback(&ip))
            return ip;
    }
    return (struct ip){ 0 };
}

/* Starts managing the networks of a new identity; networks_leave() removes them all. */
static void networks_join(struct agent *ag)
{
    const struct identity *id = link_identity(ag->link);
    struct networks *n = ag->networks;
    const struct ip address = data_path(n, id), manager = any_manager(id);

    n->adopted = false;
    if (n->net != NULL) {
        net_set_data_path(n->net, &address, &manager);
        net_set_identity(n->net, id->tls.node.s);
    }
    describe(n);
}

static void networks_leave(struct agent *ag)
{
    if (ag->networks->net != NULL)
        net_clear(ag->networks->net);
}

bool networks_adopt(struct networks *n, bool (*has)(void *ctx, const char *task_id), void *ctx)
{
    if (n->adopted)
        return false;
    n->adopted = true;
    if (n->net != NULL)
        net_keep_only(n->net, has, ctx);
    return true;
}

/* ---- tasks ---- */

static struct net_task task_of(const struct task_entry *en, struct arena *a)
{
    struct net_task t = { .task_id = en->id };
    Skep__NetworkAttachment **list;

    t.network_count = networks_overlays(en->assignment, a, &list);
    t.networks = list;
    t.engine_networks = t.network_count < en->assignment->task->n_networks;
    for (size_t i = 0; i < en->assignment->task->n_networks; i++)
        if (networks_uses_engine(en->assignment, en->assignment->task->networks[i]->network_id))
            t.engine_resolver = true;
    const Skep__ServiceSpec *spec = en->assignment->spec;
    if (spec != NULL && spec->task != NULL && spec->task->container != NULL) {
        const Skep__ContainerSpec *c = spec->task->container;

        t.nameservers = c->dns_nameservers;
        t.nameserver_count = c->n_dns_nameservers;
    }
    return t;
}

/* Returns whether a process is in the host's network namespace, which the agent must not change.
 * Either its container has the network mode "host", or the pid was reused. */
static bool is_host_namespace(int32_t pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/ns/net", (int)pid);
    struct stat theirs, ours;

    return stat(path, &theirs) == 0 && stat("/proc/self/ns/net", &ours) == 0 &&
           theirs.st_dev == ours.st_dev && theirs.st_ino == ours.st_ino;
}

int networks_set_sysctls(Skep__KeyValue *const *sysctls, size_t count, int32_t pid, struct err *e)
{
    CLEANUP_CLOSE int ns = -1;

    for (size_t i = 0; i < count; i++) {
        const char *key = sysctls[i]->key;

        if (!networks_is_interface_sysctl(key))
            continue;
        CLEANUP_FREE char *path = xstrdup(key + strlen("net."));
        const struct netns_setting s = { .path = path, .value = sysctls[i]->value };
        int rc = ns < 0 ? netns_open_process(pid, &ns, e) : 0;

        /* No dot is left, so the path cannot lead out of /proc/sys/net. */
        for (char *dot = strchr(path, '.'); dot != NULL; dot = strchr(dot, '.'))
            *dot = '/';
        if (rc == 0)
            rc = netns_settings(ns, &s, 1, true, NULL, e);
        if (rc < 0)
            return err_wrap(e, -ERR_INVALID, "sysctl %s", key);
    }
    return 0;
}

int networks_attach(struct networks *n, struct task_entry *en, int32_t pid, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct net_task t = task_of(en, &a);
    int rc = 0;

    if (n->net == NULL)
        return err_set(e, ERR_UNSUPPORTED, "this node has no overlay networks: %s", n->why);
    if (is_host_namespace(pid))
        return err_set(e, ERR_INVALID, "its process %d is in the host's own network", (int)pid);
    /* Refuses a task whose published port another program of the host has, as the engine does. */
    if (!en->task.attached && en->assignment->spec->endpoint != NULL)
        rc = net_ports_free(n->net, en->assignment->spec->endpoint, e);
    if (rc == 0)
        rc = net_attach(n->net, &t, pid, e);
    en->held = rc == 0;
    if (rc < 0 || en->task.attached)
        return rc;
    const Skep__ContainerSpec *c = en->assignment->spec->task->container;

    return networks_set_sysctls(c->sysctls, c->n_sysctls, pid, e);
}

void networks_hold(struct networks *n, struct task_entry *en)
{
    struct err e = { 0 };
    int rc;

    if (n->net == NULL || !networks_wants_holding(en))
        return;
    rc = networks_attach(n, en, en->task.container.pid, &e);
    if (rc < 0 && rc != -ERR_UNAVAILABLE) /* it runs: no reason to take it down */
        log_warn("task.networks", "task=%s error=\"%s\" next=leave_running", en->id,
                 err_message(&e, rc));
}

void networks_detach(struct networks *n, struct task_entry *en)
{
    en->held = false;
    if (n->net != NULL)
        net_detach(n->net, en->id);
}

int networks_of_task(struct networks *n, const struct task_entry *en,
                     char ret_nameservers[NET_NAMESERVERS_MAX][IP_CHARS + 1], size_t *ret_count,
                     struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct net_task t = task_of(en, &a);
    struct ip servers[NET_NAMESERVERS_MAX];

    if (n->net == NULL)
        return err_set(e, ERR_UNSUPPORTED, "this node has no overlay networks: %s", n->why);
    *ret_count = net_nameservers(n->net, &t, servers);
    if (*ret_count == 0)
        return err_set(e, ERR_UNAVAILABLE, "its networks have not arrived");
    for (size_t i = 0; i < *ret_count; i++)
        (void)ip_format(&servers[i], ret_nameservers[i]);
    return 0;
}

/* ---- life ---- */

/* Finds the program skep-gate: at the configured path, else beside this program, else where it is
 * installed. */
static char *find_gate(const struct agent_options *o)
{
    return o->gate != NULL && o->gate[0] != '\0' ? realpath(o->gate, NULL)
                                                 : spawn_find("skep-gate", NULL);
}

static void init(struct agent *ag)
{
    struct networks *n = xcalloc(1, sizeof(*n));
    struct net_options o = {
        .run_dir = ag->o.run_dir,
        .data_path = ag->o.data_path,
        .balancer = ag->o.balancer,
        .on_change = on_change,
        .on_result = on_result,
        .ctx = n,
    };
    struct err e = { 0 };

    n->ag = ag;
    ag->networks = n;
    if (ag->o.no_overlays)
        (void)err_set(&e, ERR_UNSUPPORTED, "switched off by --no-overlays");
    else if ((n->gate_program = find_gate(&ag->o)) == NULL || access(n->gate_program, X_OK) < 0)
        (void)err_set(&e, ERR_NOT_FOUND, "the program skep-gate is missing (see agentd --gate)");
    else
        n->net = net_new(ag->loop, &o, &e);
    if (n->net != NULL)
        n->bridges = engine_bridges_new(ag->loop, ag->engine, n->net);
    plain_format(n->why, sizeof(n->why), "%s", e.message);
    describe(n);
    if (n->net != NULL)
        link_enable_networks(ag->link);
}

/* Leaves the kernel as it is. */
static void networks_destroy(struct agent *ag)
{
    struct networks *n = ag->networks;

    loop_timer_cancel(ag->loop, &n->changed_timer);
    engine_bridges_free(n->bridges);
    net_free(n->net);
    free(n->gate_program);
    free(n->description);
    free(n);
}

struct net *networks_net(const struct networks *n)
{
    return n->net;
}

const char *networks_error(const struct networks *n)
{
    return n->why;
}

const char *networks_gate_program(const struct networks *n)
{
    return n->gate_program;
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    if (ag->networks->net == NULL)
        return;
    net_list_silent_paths(ag->networks->net, a, health);
    net_list_checks(ag->networks->net, a, health);
}

const struct agent_part agent_networks_part = {
    .init = init,
    .deinit = networks_destroy,
    .on_join = networks_join,
    .on_drained = networks_leave,
    .on_removed = networks_revoke,
    .fill_heartbeat = fill_heartbeat,
    .on_networks_reset = networks_expect_complete,
    .on_networks = networks_apply,
};
