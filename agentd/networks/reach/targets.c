/* Chooses the destinations of a test, and the tasks from which it is made. Pure. */
#include "agentd/networks/reach/internal.h"

#include <string.h>

enum { DNS_PORT = 53 };

struct planner {
    const struct reach_options *o;
    struct arena *a;
    struct reach_plan *plan;
    const Skep__NetworkService *service;
    const Skep__NetworkEndpoint *first_up; /* of the service */
    size_t up_count, local_count;          /* its tasks that take connections; those on this host */
    size_t network_count, port_count;
};

static bool runs(const struct task_entry *en)
{
    return en->assignment != NULL && en->assignment->spec != NULL && en->task.container.pid > 0 &&
           en->task.state == SKEP__TASK_STATE__TASK_RUNNING &&
           en->task.desired < SKEP__TASK_STATE__TASK_SHUTDOWN;
}

static bool is_own(const struct planner *p, const struct task_entry *en)
{
    return strcmp(en->assignment->task->service_id, p->o->service_id) == 0;
}

static void count_endpoints(struct planner *p)
{
    const Skep__NetworkEndpoint *const *all = NULL;
    size_t count = tables_service_endpoints(p->o->tables, p->o->service_id, &all);

    for (size_t i = 0; i < count; i++) {
        if (all[i]->state != SKEP__NETWORK_ENDPOINT__STATE__UP)
            continue;
        if (p->up_count++ == 0)
            p->first_up = all[i];
        p->local_count += task_table_find(p->o->table, all[i]->task_id) != NULL;
    }
}

/* ---- names and addresses ---- */

static bool container_address(const Skep__NetworkEndpoint *ep, const char *network_id,
                              struct ip *ret)
{
    return tables_replica_address(ep, network_id, ret) ||
           tables_address(ep->networks, ep->n_networks, network_id, IP_V4, ret);
}

static bool service_address(const struct planner *p, const char *network_id, struct ip *ret)
{
    return tables_single_address(p->o->tables, p->service, network_id, ret) ||
           tables_vip(p->service, network_id, ret);
}

/* Returns the address that a task must get from its name server in a network, or none if any will
 * do. All name servers of a Compose project's task answer from its first network that has the
 * service (agentd/networks/dns/answer.c), and there the task finds itself. */
static struct ip expected_answer(const struct planner *p, const struct task_entry *asker,
                                 const char *network_id)
{
    const Skep__NetworkEndpoint *ep = tables_endpoint(p->o->tables, asker->id);
    struct ip ip = { 0 };

    if (!ep->finds_itself)
        return service_address(p, network_id, &ip) ? ip : (struct ip){ 0 };
    for (size_t i = 0; i < ep->n_networks; i++) {
        const char *id = ep->networks[i]->network_id;
        const Skep__NetworkHead *head = tables_network(p->o->tables, id);

        if (head != NULL && !head->ingress && service_address(p, id, &ip) &&
            (!is_own(p, asker) || container_address(ep, id, &ip)))
            return ip;
    }
    return (struct ip){ 0 };
}

/* Chooses a task of this host in the network, if possible one of the service itself. */
static bool choose_asker(const struct planner *p, const char *network_id, struct reach_target *t)
{
    const struct task_entry *chosen = NULL;

    for (size_t i = 0; i < p->o->table->count; i++) {
        const struct task_entry *en = p->o->table->entries[i];

        if (!runs(en) || (chosen != NULL && (is_own(p, chosen) || !is_own(p, en))))
            continue;
        const Skep__NetworkEndpoint *ep = tables_endpoint(p->o->tables, en->id);

        if (ep != NULL && container_address(ep, network_id, &t->from))
            chosen = en;
    }
    if (chosen == NULL)
        return false;
    t->expected = expected_answer(p, chosen, network_id);
    t->pid = chosen->task.container.pid;
    t->asker = arena_strdup(p->a, chosen->assignment->service_name);
    return true;
}

/* Finds the name server of a task: the gateway of the subnet that has its address. */
static bool find_gateway(const Skep__NetworkHead *head, const struct ip *address, struct ip *ret)
{
    for (size_t i = 0; i < head->n_ipam; i++) {
        struct ip_net subnet, gateway;

        if (ip_net_parse(head->ipam[i]->subnet, &subnet, NULL) < 0 || !ip_net_has(&subnet, address))
            continue;
        subnet = ip_net_base(&subnet);
        *ret = ip_net_parse_host(head->ipam[i]->gateway, &gateway, NULL) == 0
                   ? gateway.address
                   : ip_add(&subnet.address, 1);
        return ip_net_has(&subnet, ret);
    }
    return false;
}

static void add_network(struct planner *p, const char *id)
{
    const Skep__NetworkHead *head = tables_network(p->o->tables, id);
    struct reach_target t = { .kind = REACH_NAME, .port = DNS_PORT, .tries = 1 };

    if (head == NULL || head->ingress || !choose_asker(p, id, &t) ||
        !find_gateway(head, &t.from, &t.to))
        return;
    if (p->network_count++ >= REACH_NETWORKS_MAX) {
        p->plan->incomplete = true;
        return;
    }
    t.network = arena_strdup(p->a, head->name);
    t.name = arena_strdup(p->a, p->service->name);
    p->plan->targets[p->plan->count++] = t;

    bool has_vip = service_address(p, id, &t.to);

    t.kind = REACH_ADDRESS;
    t.port = p->o->port;
    t.tries = has_vip ? MIN(p->up_count, (size_t)REACH_TRIES_MAX) : 1;
    if (t.port != 0 && (has_vip || container_address(p->first_up, id, &t.to)))
        p->plan->targets[p->plan->count++] = t;
}

static void add_networks(struct planner *p)
{
    const Skep__NetworkService *s = p->service;

    if (s->mode == SKEP__ENDPOINT_MODE__ENDPOINT_DNSRR) {
        for (size_t i = 0; i < s->n_aliases && !p->plan->incomplete; i++)
            add_network(p, s->aliases[i]->network_id);
        return;
    }
    for (size_t i = 0; i < s->n_virtual_ips && !p->plan->incomplete; i++)
        add_network(p, s->virtual_ips[i]->network_id);
}

/* ---- published ports ---- */

static void add_port(struct planner *p, const Skep__PortConfig *c, size_t task_count)
{
    struct reach_target t = { .kind = REACH_PORT,
                              .to = { .family = IP_V4, .bytes = { 127, 0, 0, 1 } },
                              .port = (uint16_t)c->published_port,
                              .tries = MIN(task_count, (size_t)REACH_TRIES_MAX) };
    struct ip_net host;

    if (c->protocol != SKEP__PROTOCOL__PROTOCOL_TCP || t.port == 0 || task_count == 0)
        return;
    if (c->host_ip[0] != '\0') {
        if (ip_net_parse_host(c->host_ip, &host, NULL) < 0 || host.address.family != IP_V4)
            return;
        if (!ip_is_any(&host.address))
            t.to = host.address;
    }
    if (p->port_count++ < REACH_PORTS_MAX)
        p->plan->targets[p->plan->count++] = t;
    else
        p->plan->incomplete = true;
}

static void add_mesh_ports(struct planner *p)
{
    for (size_t i = 0; i < p->service->n_ports; i++) {
        const Skep__PortConfig *c = p->service->ports[i];

        if (c->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            add_port(p, c,
                     c->source == SKEP__SOURCE_POLICY__SOURCE_LOCAL ? p->local_count : p->up_count);
    }
}

static void add_host_ports(struct planner *p)
{
    for (size_t i = 0; i < p->o->table->count; i++) {
        const struct task_entry *en = p->o->table->entries[i];
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

        if (!runs(en) || !is_own(p, en))
            continue;
        task_table_status(en, p->a, &status);
        for (size_t k = 0; k < status.n_host_ports && !status.unready; k++)
            add_port(p, status.host_ports[k], 1);
    }
}

void reach_plan_make(const struct reach_options *o, struct arena *a, struct reach_plan *ret)
{
    struct planner p = { .o = o, .a = a, .plan = ret };

    memset(ret, 0, sizeof(*ret));
    p.service = o->tables != NULL ? tables_service(o->tables, o->service_id) : NULL;
    if (p.service != NULL)
        count_endpoints(&p);
    if (p.service != NULL && p.first_up != NULL)
        add_networks(&p);
    if (o->ports_closed)
        return;
    if (p.service != NULL)
        add_mesh_ports(&p);
    add_host_ports(&p);
}
