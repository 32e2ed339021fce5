/* Tells `ctl why` what this host knows of a service: on which ports its tasks listen, and
 * what the name server and the balancer have for it. It also starts the tests of
 * agentd/networks/reach, and early health checks. common/rpc/exchange_local.h describes the
 * answers. */
#include <arpa/inet.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/exchange/internal.h"
#include "agentd/networks/core/tables.h"
#include "agentd/tasks/sockets.h"

enum {
    TASKS_MAX = 3, /* the loop thread reads their sockets */
    LISTED_MAX = 6,
};

static void add_port(json_t *list, uint32_t port, bool tcp)
{
    if (json_array_size(list) < LISTED_MAX)
        (void)json_array_append_new(list, json_sprintf("%u/%s", port, tcp ? "tcp" : "udp"));
}

/* The task's own spec decides, because an update may be changing the service's ports. */
static json_t *task_ports(const struct task_entry *en, const struct sockets *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__PortConfig *ports;
    size_t count = sockets_expected(&a, en->assignment->spec, &ports);
    json_t *open = json_array(), *closed = json_array(), *loopback = json_array();
    json_t *local = json_array();

    for (uint32_t port = 1; port < PORT_COUNT; port++) {
        if ((s->tcp[port] & ON_OTHERS) != 0)
            add_port(open, port, true);
        else if (s->tcp[port] != 0)
            add_port(local, port, true);
    }
    for (size_t i = 0; i < count; i++) {
        const Skep__PortConfig *p = &ports[i];
        bool tcp = p->protocol == SKEP__PROTOCOL__PROTOCOL_TCP;
        uint8_t reach = sockets_reach(s, p);

        if ((reach & ON_OTHERS) == 0)
            add_port(reach == 0 ? closed : loopback, p->target_port, tcp);
    }
    return json_pack("{ss so so so so}", "ID", en->id, "Open", open, "Local", local, "Closed",
                     closed, "Loopback", loopback);
}

static json_t *tasks_of(const struct task_table *table, const char *service_id, const char *task_id)
{
    CLEANUP_FREE struct sockets *s = xcalloc(1, sizeof(*s));
    json_t *tasks = json_array();
    size_t tried = 0;

    for (size_t i = 0; i < table->count && tried < TASKS_MAX; i++) {
        const struct task_entry *en = table->entries[i];
        int32_t pid = en->task.container.pid;

        if (en->assignment == NULL || en->assignment->spec == NULL || pid <= 0 ||
            en->task.state != SKEP__TASK_STATE__TASK_RUNNING ||
            en->task.desired >= SKEP__TASK_STATE__TASK_SHUTDOWN ||
            strcmp(en->assignment->task->service_id, service_id) != 0 ||
            (task_id[0] != '\0' && strcmp(en->id, task_id) != 0))
            continue;
        tried++;
        if (sockets_read(s, pid))
            (void)json_array_append_new(tasks, task_ports(en, s));
    }
    return tasks;
}

static bool is_silent(const struct tables *t, const Skep__NetworkEndpoint *endpoint)
{
    for (size_t i = 0; i < endpoint->n_networks; i++) {
        if (tables_is_silent(t, endpoint->networks[i]->network_id, endpoint->node_id))
            return true;
    }
    return false;
}

static void add_tables(json_t *answer, const struct tables *t, const char *service_id)
{
    const Skep__NetworkEndpoint *const *endpoints = NULL;
    size_t count = tables_service_endpoints(t, service_id, &endpoints);
    json_t *silent = json_object();
    json_int_t up = 0;

    for (size_t i = 0; i < count; i++) {
        if (endpoints[i]->state != SKEP__NETWORK_ENDPOINT__STATE__UP)
            continue;
        up++;
        if (json_object_size(silent) < LISTED_MAX && is_silent(t, endpoints[i]))
            (void)json_object_set_new(silent, endpoints[i]->node_id, json_true());
    }
    (void)json_object_set_new(answer, "Known", json_boolean(tables_service(t, service_id) != NULL));
    (void)json_object_set_new(answer, "Up", json_integer(up));
    (void)json_object_set_new(answer, "Silent", silent);
}

int exchange_service(const struct exchange *x, const char *ids, struct buf *to, struct err *e)
{
    CLEANUP_FREE char *service_id = xstrdup(ids);
    char *slash = strchr(service_id, '/');

    if (slash != NULL)
        *slash = '\0';
    if (!id_valid(service_id))
        return err_set(e, ERR_INVALID, "the path names no service");
    json_t *answer = json_pack("{so}", "Tasks",
                               tasks_of(&x->ag->table, service_id, slash != NULL ? slash + 1 : ""));
    const struct tables *t = x->net != NULL ? net_tables(x->net) : NULL;

    if (t != NULL)
        add_tables(answer, t, service_id);
    CLEANUP_FREE char *text = json_dumps(answer, JSON_COMPACT);

    json_decref(answer);
    if (text == NULL || buf_append(to, text, strlen(text)) < 0)
        return err_set(e, ERR_TOO_BIG, "the answer is too long");
    return 0;
}

static bool has_closed_ports(struct net *net, const char *service_id)
{
    Skep__NodeNetwork described;

    net_describe(net, &described);
    for (size_t i = 0; i < described.n_closed_ports; i++) {
        if (strcmp(described.closed_ports[i]->service_id, service_id) == 0)
            return true;
    }
    return false;
}

struct reach *exchange_reach_start(struct exchange *x, const char *rest,
                                   void (*done)(void *ctx, const char *json), void *ctx,
                                   struct err *e)
{
    CLEANUP_FREE char *service_id = xstrndup(rest, strcspn(rest, "/"));
    const char *number = rest + strlen(service_id);
    char *end = NULL;
    unsigned long port = number[0] == '/' ? strtoul(number + 1, &end, 10) : 0;

    if (!id_valid(service_id) || end == NULL || *end != '\0' || port >= PORT_COUNT) {
        (void)err_set(e, ERR_INVALID, "the path names no service and port");
        return NULL;
    }
    if (x->reach_count == EXCHANGE_REACHES_MAX) {
        (void)err_set(e, ERR_UNAVAILABLE, "it is testing %d services already; try again",
                      EXCHANGE_REACHES_MAX);
        return NULL;
    }
    const struct reach_options o = {
        .loop = x->ag->loop,
        .table = &x->ag->table,
        .tables = x->net != NULL ? net_tables(x->net) : NULL,
        .service_id = service_id,
        .port = (uint16_t)port,
        .ports_closed = x->net != NULL && has_closed_ports(x->net, service_id),
        .done = done,
        .ctx = ctx,
    };

    x->reach_count++;
    return reach_start(&o);
}

void exchange_reach_free(struct exchange *x, struct reach *r)
{
    if (r != NULL)
        x->reach_count--;
    reach_free(r);
}

/* The manager has checked a deployer's right to the service only. */
int exchange_check(const struct exchange *x, const char *ids, struct err *e)
{
    size_t size = strcspn(ids, "/");
    CLEANUP_FREE char *service_id = xstrndup(ids, size);
    struct task_entry *en = task_table_find(&x->ag->table, ids + size + (ids[size] == '/'));

    if (en == NULL || en->assignment == NULL ||
        strcmp(en->assignment->task->service_id, service_id) != 0)
        return err_set(e, ERR_NOT_FOUND, "this node has no task %.80s", ids);
    ready_hurry(x->ag->ready, en);
    return 0;
}
