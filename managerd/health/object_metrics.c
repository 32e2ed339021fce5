#include "managerd/health/object_metrics.h"

#include <stdlib.h>
#include <string.h>

#include "common/arena.h"
#include "common/model/compose_rules.h"
#include "common/utf8.h"
#include "managerd/access/core/access.h"
#include "managerd/model/spec.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

enum { LABEL_BYTES = 64, HOST_ROWS = 250 };
/* The usage gets what the services' other metrics leave of their share of a message. */
enum { SERVICES_BYTES_MAX = 1750 << 10, USAGE_ROW_BYTES = 400 };

/* Copies the start of a text that anybody may have chosen. Bytes outside printable ASCII are
 * replaced, because Prometheus rejects a whole scrape for one invalid UTF-8 sequence. */
static void copy_label(const char *text, char ret[LABEL_BYTES])
{
    size_t i;

    for (i = 0; i + 1 < LABEL_BYTES && text[i] != '\0'; i++) {
        ret[i] = text[i];
        if ((unsigned char)text[i] < ' ' || (unsigned char)text[i] > '~')
            ret[i] = '?';
    }
    ret[i] = '\0';
}

/* ---- services ---- */

struct service_row {
    const char *id, *name;
    char stack[LABEL_BYTES];
    const char *update; /* NULL: there is none to report */
    bool counted;       /* the state, desired and running are known */
    bool job;
    enum verdict_state state;
    uint64_t desired, running;
};

static const char *update_of(const Skep__Service *service)
{
    const Skep__UpdateStatus *u = service->update_status;

    if (u == NULL)
        return NULL;
    if (u->state == SKEP__UPDATE_STATUS__STATE__UPDATING)
        return "updating";
    if (u->state == SKEP__UPDATE_STATUS__STATE__PAUSED)
        return u->awaits_promotion ? "awaiting_promotion" : "paused";
    if (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED)
        return "rollback_started";
    return u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED ? "rollback_paused" : NULL;
}

/* Fills the row, and takes the tasks that it visits from the budget. */
static void describe_service(const struct store *s, const Skep__Service *service, int64_t now_ns,
                             size_t *budget, struct service_row *row)
{
    size_t tasks = store_service_task_count(s, service->id);
    CLEANUP_ARENA struct arena arena = { 0 };

    *row = (struct service_row){ .name = object_name(&service->base), .counted = true };
    copy_label(access_stack_label(service->spec->annotations), row->stack);
    row->id = service->id;
    row->job = service_is_job(service->spec);
    if (service->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        return;
    row->update = row->job ? NULL : update_of(service);
    row->counted = tasks <= *budget;
    if (!row->counted)
        return;
    *budget -= tasks;
    const struct verdict v = store_verdict(&arena, s, service, now_ns);

    row->state = v.state;
    row->running = v.running;
    row->desired = v.desired;
    if (!service_is_global(service->spec)) /* whose count leaves them out already */
        row->desired -= MIN(v.replicas_completed, v.desired);
}

static bool service_needs_attention(const struct service_row *row)
{
    return verdict_health(row->state) >= HEALTH_PENDING || row->update != NULL;
}

static int compare_services(const void *left, const void *right)
{
    const struct service_row *a = left, *b = right;
    int order = service_needs_attention(b) - service_needs_attention(a);

    if (a->job != b->job)
        return a->job - b->job;
    return order != 0 ? order : strcmp(a->name, b->name);
}

static void put_service(struct exposition *x, const struct service_row *row, uint64_t value)
{
    if (row->counted && !row->job)
        exposition_sample(x, (double)value, "service", row->name, "stack", row->stack, NULL);
}

static void put_usage(struct exposition *x, const struct store *s, struct dispatcher *d,
                      const struct service_row *rows, size_t count)
{
    exposition_family(x, "skep_service_cpu_seconds_total",
                      "Processor time of a service's or job's tasks, including ended ones.");
    for (const struct service_row *row = rows; row < rows + count; row++) {
        double seconds = dispatcher_cpu_seconds(d, row->id);

        if (seconds >= 0)
            exposition_sample(x, seconds, "service", row->name, "stack", row->stack, NULL);
    }
    exposition_family(x, "skep_service_memory_bytes",
                      "Memory of the tasks on nodes that are not down, as docker stats counts it. "
                      "Absent if none runs, or if one is not measured.");
    for (const struct service_row *row = rows; row < rows + count; row++) {
        double bytes = row->counted ? dispatcher_memory_bytes(d, s, row->id) : 0;

        if (bytes > 0)
            exposition_sample(x, bytes, "service", row->name, "stack", row->stack, NULL);
    }
}

/* Returns the number of services whose replicas or usage were left out. */
static size_t put_services(struct exposition *x, const struct store *s, struct dispatcher *d,
                           const struct object_metrics_limits *limits, int64_t now_ns)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct service_row *rows =
        arena_array(&arena, store_count(s, SKEP__KIND__KIND_SERVICE) + 1, sizeof(*rows));
    size_t count = 0, budget = limits->tasks;

    /* Jobs get only what the other services leave of the limits. */
    for (int pass = 0; pass < 2; pass++) {
        EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
            if (service_is_job(service->spec) == (pass == 1))
                describe_service(s, service, now_ns, &budget, &rows[count++]);
        }
    }
    qsort(rows, count, sizeof(*rows), compare_services);
    size_t shown = MIN(count, limits->rows), omitted = count - shown;

    exposition_family(x, "skep_service_replicas_desired",
                      "Replicas that should run: none of a stopped service, and not those that "
                      "exited with code 0 and are not restarted. Jobs are not reported.");
    for (size_t i = 0; i < shown; i++) {
        put_service(x, &rows[i], rows[i].desired);
        omitted += !rows[i].counted;
    }
    exposition_family(x, "skep_service_replicas_running",
                      "Replicas that run and are ready, on nodes that are not down.");
    for (size_t i = 0; i < shown; i++)
        put_service(x, &rows[i], rows[i].running);
    exposition_family(x, "skep_service_update",
                      "1 while an update is unfinished. The state is updating, paused, "
                      "awaiting_promotion, rollback_started or rollback_paused.");
    for (size_t i = 0; i < shown; i++)
        if (rows[i].update != NULL)
            exposition_sample(x, 1, "service", rows[i].name, "stack", rows[i].stack, "state",
                              rows[i].update, NULL);
    exposition_family(
        x, "skep_service_state",
        "1 for the verdict on a service or job, such as running, degraded or failed.");
    for (size_t i = 0; i < shown; i++)
        if (rows[i].counted)
            exposition_sample(x, 1, "service", rows[i].name, "stack", rows[i].stack, "state",
                              verdict_state_name(rows[i].state), NULL);
    size_t room = (size_t)MAX(SERVICES_BYTES_MAX - ftell(x->out), 0L) / USAGE_ROW_BYTES;

    put_usage(x, s, d, rows, d != NULL ? MIN(shown, room) : 0);
    return MAX(omitted, count - MIN(shown, room));
}

/* ---- nodes ---- */

struct node_row {
    const Skep__Node *node;
    char name[LABEL_BYTES];
    bool down, disk_full;
};

/* Among healthy nodes, the certificates that expire first matter most. */
static int compare_nodes(const void *left, const void *right)
{
    const struct node_row *a = left, *b = right;
    int order = (b->down || b->disk_full) - (a->down || a->disk_full);

    if (order != 0)
        return order;
    if (a->node->certificate_expires_at != b->node->certificate_expires_at)
        return a->node->certificate_expires_at < b->node->certificate_expires_at ? -1 : 1;
    return strcmp(a->node->id, b->node->id);
}

static size_t running_on(const struct store *s, const struct node_row *row)
{
    struct store_iter it;
    size_t count = 0;

    if (row->down)
        return 0;
    for (const Skep__Task *t = store_node_tasks(s, row->node->id, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    return count;
}

/* Hostnames may repeat, so only the id makes the labels unique. */
static void put_node(struct exposition *x, const struct node_row *row, double value)
{
    exposition_sample(x, value, "node", row->name, "node_id", row->node->id, NULL);
}

static void put_node_states(struct exposition *x, const struct node_row *rows, size_t count)
{
    exposition_family(x, "skep_node_down", "1 if the node is down.");
    for (size_t i = 0; i < count; i++)
        put_node(x, &rows[i], rows[i].down);
    exposition_family(x, "skep_node_drained", "1 if the node is drained. Absent otherwise.");
    for (size_t i = 0; i < count; i++)
        if (rows[i].node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
            put_node(x, &rows[i], 1);
    exposition_family(x, "skep_node_disk_full",
                      "1 if the node is not down and its disk is full. Absent otherwise.");
    for (size_t i = 0; i < count; i++)
        if (rows[i].disk_full)
            put_node(x, &rows[i], 1);
}

static void put_node_certificates(struct exposition *x, const struct node_row *rows, size_t count)
{
    exposition_family(x, "skep_node_certificate_expiry_timestamp_seconds",
                      "Time at which the last of the node's certificates expires.");
    for (size_t i = 0; i < count; i++)
        if (rows[i].node->certificate_expires_at != 0)
            put_node(x, &rows[i], (double)rows[i].node->certificate_expires_at / 1e9);
    exposition_family(x, "skep_node_certificate_issued_timestamp_seconds",
                      "Time at which the node's newest certificate was issued.");
    for (size_t i = 0; i < count; i++)
        if (rows[i].node->certificate_issued_at != 0)
            put_node(x, &rows[i], (double)rows[i].node->certificate_issued_at / 1e9);
}

/* Returns the number of nodes that were left out. */
static size_t put_nodes(struct exposition *x, const struct store *s,
                        const struct object_metrics_limits *limits)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct node_row *rows =
        arena_array(&arena, store_count(s, SKEP__KIND__KIND_NODE) + 1, sizeof(*rows));
    size_t count = 0;

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        struct node_row *row = &rows[count++];

        row->node = node;
        row->down = node_is_down(node);
        row->disk_full = !row->down && node_disk_full(node);
        copy_label(object_name(&node->base)[0] != '\0' ? object_name(&node->base) : node->id,
                   row->name);
    }
    qsort(rows, count, sizeof(*rows), compare_nodes);
    size_t shown = MIN(count, limits->rows);

    put_node_states(x, rows, shown);
    put_node_certificates(x, rows, shown);
    exposition_family(x, "skep_node_tasks_running", "Tasks that run on the node.");
    if (store_count(s, SKEP__KIND__KIND_TASK) <= limits->tasks)
        for (size_t i = 0; i < shown; i++)
            put_node(x, &rows[i], (double)running_on(s, &rows[i]));
    return count - shown;
}

static void put_disks(struct exposition *x, const struct store *s,
                      const Skep__ClusterHealthResponse *health)
{
    static const char *const families[][2] = {
        { "skep_node_disk_size_bytes", "Size of a node's file system, or of a mirror on it." },
        { "skep_node_disk_free_bytes", "Free space of a node's file system or mirror." },
        { "skep_node_disk_full_in_seconds",
          "Time until a disk or mirror is full. Absent without steady growth." },
    };
    char node[LABEL_BYTES], folder[LABEL_BYTES], mirror[LABEL_BYTES];

    for (size_t f = 0; f < ARRAY_LEN(families); f++) {
        exposition_family(x, families[f][0], families[f][1]);
        for (size_t i = 0, rows = 0; i < health->n_nodes; i++) {
            const Skep__NodeHealth *h = health->nodes[i];
            const ProtobufCMessage *n = store_get(s, SKEP__KIND__KIND_NODE, h->node_id);

            for (size_t k = 0; n != NULL && k < h->n_forecasts && rows++ < HOST_ROWS; k++) {
                const Skep__DiskForecast *d = h->forecasts[k];
                const ProtobufCMessage *m = store_get(s, SKEP__KIND__KIND_MIRROR, d->mirror_id);
                const uint64_t values[] = { d->size_bytes, d->free_bytes, d->full_in_s };

                copy_label(object_name(n), node);
                copy_label(utf8_tail(d->folder, LABEL_BYTES - 1), folder);
                copy_label(m != NULL ? object_name(m) : d->mirror_id, mirror);
                if (f + 1 < ARRAY_LEN(families) || d->bytes_per_day > 0)
                    exposition_sample(x, (double)values[f], "node", node, "node_id", h->node_id,
                                      "folder", folder, "mirror", mirror, NULL);
            }
        }
    }
}

void object_metrics_write_hosts(struct exposition *x, const struct store *s,
                                const Skep__ClusterHealthResponse *health)
{
    static const char *const families[][2] = {
        { "skep_node_memory_used_bytes", "Memory that the node uses, without caches." },
        { "skep_node_memory_available_bytes", "Memory that the node can still give to programs." },
        { "skep_node_reboot_needed_timestamp_seconds",
          "Time since which an update waits for a reboot of the node, or 0." },
    };
    char name[LABEL_BYTES];

    for (size_t f = 0; f < ARRAY_LEN(families); f++) {
        exposition_family(x, families[f][0], families[f][1]);
        for (size_t i = 0; i < MIN(health->n_nodes, (size_t)HOST_ROWS); i++) {
            const Skep__Node *n = store_node(s, health->nodes[i]->node_id);
            const Skep__HostUsage *u = health->nodes[i]->usage;

            /* Older agents report none of this. */
            if (n == NULL || n->description == NULL || u == NULL || level_of_node(n) < LEVEL_8)
                continue;
            const double values[] = { (double)u->memory_bytes, (double)u->memory_available_bytes,
                                      (double)n->description->reboot_needed_since / 1e9 };

            copy_label(object_name(&n->base), name);
            exposition_sample(x, values[f], "node", name, "node_id", n->id, NULL);
        }
    }
    put_disks(x, s, health);
}

void object_metrics_write(struct exposition *x, const struct store *s, struct dispatcher *d,
                          const struct object_metrics_limits *limits, int64_t now_ns)
{
    size_t services = put_services(x, s, d, limits, now_ns);
    size_t nodes = put_nodes(x, s, limits);

    exposition_family(x, "skep_metrics_omitted",
                      "Services and nodes that lack their own metrics because of a limit. Only "
                      "the leader reports this.");
    exposition_sample(x, (double)services, "kind", "service", NULL);
    exposition_sample(x, (double)nodes, "kind", "node", NULL);
}

void object_metrics_write_problems(struct exposition *x, const Skep__ProblemListResponse *list)
{
    static const char *const severities[] = { "notice", "warning", "critical" };
    char name[LABEL_BYTES];

    exposition_family(
        x, "skep_problem",
        "1 for each open problem that ctl status lists. Only the leader reports this.");
    for (size_t i = 0; i < list->n_open; i++) {
        const Skep__Problem *p = list->open[i];

        copy_label(p->name, name);
        exposition_sample(x, 1, "code", p->code, "severity", severities[p->severity], "kind",
                          p->kind, "name", name, "id", p->id, NULL);
    }
    exposition_family(x, "skep_upcoming", "1 for each notice of what needs attention soon.");
    for (size_t i = 0; i < list->n_upcoming; i++) {
        const Skep__Problem *p = list->upcoming[i];

        copy_label(p->name, name);
        exposition_sample(x, 1, "code", p->code, "kind", p->kind, "name", name, "id", p->id, NULL);
    }
    exposition_value(x, "skep_problems_open",
                     "Open problems, including those beyond the limit of the list.",
                     (double)(list->n_open + list->open_omitted));
    exposition_value(x, "skep_problems_unchecked",
                     "Checks for problems that the leader could not make.",
                     (double)list->n_unchecked);
}
