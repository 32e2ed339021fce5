/* Keeps the measurements that agents send with their heartbeats. They are never stored. */
#include <string.h>

#include "common/message.h"
#include "common/utf8.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { PPM = 1000000 };
/* The bytes of one error of a proxy, and of all proxies' errors in one response. */
enum { PROXY_ERROR_BYTES_MAX = 400, PROXY_ERRORS_BYTES_MAX = 256 << 10 };

/* Unknown fields could have any size, so they are not kept. */
static void *known_part(struct arena *a, const ProtobufCMessage *m)
{
    ProtobufCMessage *copy = arena_array(a, 1, m->descriptor->sizeof_message);

    memcpy(copy, m, m->descriptor->sizeof_message);
    copy->n_unknown_fields = 0;
    return copy;
}

static void take_findings(struct arena *a, Skep__NodeHealth *kept, const Skep__NodeHealth *sent)
{
    kept->silent_paths = arena_array(a, DISPATCHER_NODE_FINDINGS_MAX, sizeof(Skep__SilentPath *));
    kept->task_faults = arena_array(a, DISPATCHER_NODE_FINDINGS_MAX, sizeof(Skep__TaskFault *));
    for (size_t i = 0; i < MIN(sent->n_silent_paths, (size_t)DISPATCHER_NODE_FINDINGS_MAX); i++) {
        const Skep__SilentPath *path = sent->silent_paths[i];

        if (id_valid(path->network_id) && id_valid(path->node_id))
            kept->silent_paths[kept->n_silent_paths++] = known_part(a, &path->base);
    }
    kept->tasks_checked = sent->tasks_checked;
    kept->task_faults_omitted = sent->task_faults_omitted;
    for (size_t i = 0; i < sent->n_task_faults; i++) {
        const Skep__TaskFault *fault = sent->task_faults[i];

        if (i >= DISPATCHER_NODE_FINDINGS_MAX)
            kept->task_faults_omitted++;
        else if (id_valid(fault->task_id))
            kept->task_faults[kept->n_task_faults++] = known_part(a, &fault->base);
    }
}

static void take_checks(struct arena *a, Skep__NodeHealth *kept, const Skep__NodeHealth *sent)
{
    enum { CHECKS_MAX = 32, EXCUSED_MAX = 16, TEXT_BYTES_MAX = 240 };

    for (size_t i = 0; i < MIN(sent->n_checks, (size_t)CHECKS_MAX); i++) {
        Skep__HostCheck *c = known_part(a, &sent->checks[i]->base);

        c->detail = utf8_clean_head(a, c->detail, TEXT_BYTES_MAX);
        c->advice = utf8_clean_head(a, c->advice, TEXT_BYTES_MAX);
        c->symptom = c->symptom != NULL ? known_part(a, &c->symptom->base) : NULL;
        c->n_excused = 0;
        c->excused = NULL;
        for (size_t k = 0; k < MIN(sent->checks[i]->n_excused, (size_t)EXCUSED_MAX); k++)
            LIST_ADD(a, c->n_excused, c->excused,
                     known_part(a, &sent->checks[i]->excused[k]->base));
        if (strlen(c->node_id) <= ID_CHARS)
            LIST_ADD(a, kept->n_checks, kept->checks, c);
    }
}

static void take_forecasts(struct arena *a, Skep__NodeHealth *kept, const Skep__NodeHealth *sent)
{
    enum { FORECASTS_MAX = 64, NAME_BYTES_MAX = 255 };

    for (size_t i = 0; i < MIN(sent->n_forecasts, (size_t)FORECASTS_MAX); i++) {
        Skep__DiskForecast *f = known_part(a, &sent->forecasts[i]->base);

        f->folder = utf8_clean_head(a, f->folder, NAME_BYTES_MAX);
        f->volume = utf8_clean_head(a, f->volume, NAME_BYTES_MAX);
        f->full_in_s = MIN(f->full_in_s, (uint64_t)INT32_MAX);
        if (strlen(f->mirror_id) <= ID_CHARS)
            LIST_ADD(a, kept->n_forecasts, kept->forecasts, f);
    }
}

enum { UNGUARDED_MAX = 256, PROXY_VERSION_BYTES_MAX = 48 };

static Skep__ProxyHealth *take_proxy(struct arena *a, const Skep__ProxyHealth *sent)
{
    Skep__ProxyHealth *kept = MESSAGE_NEW(a, proxy_health);

    kept->digest = sent->digest;
    kept->version = utf8_clean_head(a, sent->version, PROXY_VERSION_BYTES_MAX);
    kept->error = utf8_clean_head(a, sent->error, PROXY_ERROR_BYTES_MAX);
    kept->refused = arena_array(a, DISPATCHER_NODE_FINDINGS_MAX, sizeof(Skep__RefusedRoute *));
    for (size_t i = 0; i < MIN(sent->n_refused, (size_t)DISPATCHER_NODE_FINDINGS_MAX); i++) {
        Skep__RefusedRoute *route = known_part(a, &sent->refused[i]->base);

        route->error = utf8_clean_head(a, route->error, PROXY_ERROR_BYTES_MAX);
        if (id_valid(route->service_id))
            kept->refused[kept->n_refused++] = route;
    }
    if (sent->n_unguarded > UNGUARDED_MAX)
        return kept; /* without the digest, all services count as concerned */
    kept->failed_digest = sent->failed_digest;
    kept->unguarded = arena_array(a, sent->n_unguarded + 1, sizeof(char *));
    for (size_t i = 0; i < sent->n_unguarded; i++) {
        if (id_valid(sent->unguarded[i]))
            kept->unguarded[kept->n_unguarded++] = sent->unguarded[i];
    }
    return kept;
}

/* Leaves out the details once a response has enough of them: all hosts tend to fail alike. */
static Skep__ProxyHealth *fit_proxy(struct arena *a, Skep__ProxyHealth *proxy, size_t *bytes)
{
    if (proxy == NULL || (proxy->error[0] == '\0' && proxy->n_refused == 0))
        return proxy;
    *bytes += message_measure(&proxy->base).packed;
    if (*bytes <= PROXY_ERRORS_BYTES_MAX)
        return proxy;
    Skep__ProxyHealth *brief = MESSAGE_NEW(a, proxy_health);

    brief->digest = proxy->digest;
    if (proxy->error[0] != '\0')
        brief->error = (char *)"see agentd's log";
    return brief;
}

enum { SERVICES_MAX = 2000, KILLS_MAX = 64, KILL_AGE_MS_MAX = 3600 * 1000, NODE_TASKS_MAX = 20000 };

static void take_kills(struct arena *a, const struct store *store, const char *node_id,
                       Skep__NodeHealth *kept, const Skep__NodeHealth *sent)
{
    for (size_t i = 0; i < MIN(sent->n_memory_kills, (size_t)KILLS_MAX); i++) {
        const Skep__MemoryKill *k = sent->memory_kills[i];
        const Skep__Task *t = store_task(store, k->task_id);

        if (t != NULL &&
            (strcmp(t->node_id, node_id) != 0 || strcmp(t->service_id, k->service_id) != 0))
            continue;
        if (id_valid(k->task_id) && id_valid(k->service_id) && k->count > 0 &&
            k->age_ms <= KILL_AGE_MS_MAX)
            LIST_ADD(a, kept->n_memory_kills, kept->memory_kills, known_part(a, &k->base));
    }
}

struct service_time {
    struct known_id head;
    double seconds;
};

static int compare_usage(const void *service_id, const void *item)
{
    return strcmp(service_id, (*(Skep__ServiceUsage *const *)item)->service_id);
}

static Skep__ServiceUsage usage_in(const Skep__NodeHealth *h, const char *service_id)
{
    Skep__ServiceUsage **found = NULL;

    if (h != NULL && h->n_services > 0)
        found = bsearch(service_id, h->services, h->n_services, sizeof(void *), compare_usage);
    return found != NULL ? **found : (Skep__ServiceUsage){ 0 };
}

/* Adds only the rise between two heartbeats of one session, so that the sum neither falls nor jumps
 * when agents and leaders come and go. */
static void add_time(struct dispatcher *d, const Skep__NodeHealth *last,
                     const Skep__ServiceUsage *u)
{
    struct service_time *sum = known_add_sized(&d->measured, u->service_id, sizeof(*sum));
    uint64_t last_us = usage_in(last, u->service_id).cpu_us;

    if (last != NULL && u->cpu_us > last_us)
        sum->seconds += (double)(u->cpu_us - last_us) / 1e6;
}

double dispatcher_cpu_seconds(const struct dispatcher *d, const char *service_id)
{
    const struct service_time *sum = known_find(d->measured, service_id);

    return sum != NULL ? sum->seconds : -1;
}

double dispatcher_memory_bytes(struct dispatcher *d, const struct store *s, const char *service_id)
{
    struct known_id *counted = NULL;
    struct store_iter it;
    bool complete = true;
    double sum = 0;

    for (const Skep__Task *t = store_service_tasks(s, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Node *node = store_node(s, t->node_id);

        if (t->status->state > SKEP__TASK_STATE__TASK_RUNNING || node == NULL || node_is_down(node))
            continue;
        const Skep__NodeHealth *h = dispatcher_heartbeat(d, node->id, &(uint64_t){ 0 });
        uint64_t bytes = usage_in(h, service_id).memory_bytes;

        complete &= bytes > 0 || t->status->state != SKEP__TASK_STATE__TASK_RUNNING;
        sum += known_has(counted, node->id) ? 0 : (double)bytes;
        known_add(&counted, node->id);
    }
    known_clear(&counted);
    return complete ? sum : 0;
}

void health_take(struct dispatcher *d, const struct store *store, struct session *s,
                 const Skep__NodeHealth *sent)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__NodeHealth kept = SKEP__NODE_HEALTH__INIT;
    CLEANUP_FREE Skep__NodeHealth *last = TAKE_PTR(s->health);

    if (sent == NULL)
        return;
    if (sent->usage != NULL) {
        kept.usage = known_part(&a, &sent->usage->base);
        kept.usage->cpu_ppm = MIN(sent->usage->cpu_ppm, (uint32_t)PPM);
        kept.usage->memory_bytes = MIN(sent->usage->memory_bytes, (uint64_t)INT64_MAX);
    }
    if (sent->disk != NULL && sent->disk->size_bytes > 0) {
        kept.disk = known_part(&a, &sent->disk->base);
        kept.disk->size_bytes = MIN(sent->disk->size_bytes, (uint64_t)INT64_MAX);
        kept.disk->free_bytes = MIN(sent->disk->free_bytes, kept.disk->size_bytes);
    }
    if (sent->proxy != NULL)
        kept.proxy = take_proxy(&a, sent->proxy);
    if (sent->lacks != NULL) {
        kept.lacks = MESSAGE_NEW(&a, host_lacks);
        kept.lacks->text = utf8_clean_head(&a, sent->lacks->text, PROXY_ERROR_BYTES_MAX);
    }
    take_findings(&a, &kept, sent);
    take_checks(&a, &kept, sent);
    take_forecasts(&a, &kept, sent);
    take_kills(&a, store, s->node_id, &kept, sent);
    kept.unbounded_logs = MIN(sent->unbounded_logs, (uint32_t)NODE_TASKS_MAX);
    for (size_t i = 0; i < MIN(sent->n_services, (size_t)SERVICES_MAX); i++) {
        const Skep__ServiceUsage *u = sent->services[i];

        if (i > 0 && compare_usage(u->service_id, &sent->services[i - 1]) <= 0)
            break; /* usage_in() needs their order */
        if (id_valid(u->service_id) && store_service(store, u->service_id) != NULL) {
            add_time(d, last, u);
            LIST_ADD(&a, kept.n_services, kept.services, known_part(&a, &u->base));
        }
    }
    s->health = (Skep__NodeHealth *)message_clone(&kept.base);
}

const Skep__NodeHealth *dispatcher_heartbeat(void *ctx, const char *node_id, uint64_t *ret_heard_ms)
{
    const struct session *s = session_find(ctx, node_id);

    if (s == NULL || s->closed || s->missed)
        return NULL;
    *ret_heard_ms = s->heard_ms;
    return s->health;
}

void dispatcher_health(const struct dispatcher *d, struct arena *a,
                       Skep__ClusterHealthResponse *ret)
{
    static const Skep__NodeHealth nothing = SKEP__NODE_HEALTH__INIT;
    size_t paths_left = DISPATCHER_FINDINGS_MAX, faults_left = DISPATCHER_FINDINGS_MAX;
    size_t proxy_bytes = 0;

    ret->nodes = arena_array(a, d->by_node.count + 1, sizeof(Skep__NodeHealth *));
    ret->n_nodes = 0;
    for (const struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->closed || s->missed)
            continue;
        Skep__NodeHealth node = s->health != NULL ? *s->health : nothing;

        node.node_id = arena_strdup(a, s->node_id);
        node.n_checks = node.n_services = node.n_memory_kills = 0;
        node.tasks_checked = node.tasks_checked && s->unreported_ns == 0;
        node.n_silent_paths = MIN(node.n_silent_paths, paths_left);
        paths_left -= node.n_silent_paths;
        if (node.n_task_faults > faults_left) {
            node.task_faults_omitted += (uint32_t)(node.n_task_faults - faults_left);
            node.n_task_faults = faults_left;
        }
        faults_left -= node.n_task_faults;
        node.proxy = fit_proxy(a, node.proxy, &proxy_bytes);
        ret->nodes[ret->n_nodes++] = (Skep__NodeHealth *)message_clone_arena(a, &node.base);
    }
}
