#include "agentd/tasks/core/container.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/build.h"
#include "agentd/images/core/image.h"
#include "agentd/tasks/core/networks.h"
#include "agentd/session/core/plain.h"
#include "agentd/tasks/core/resources.h"
#include "common/model/data.h"
#include "common/model/task_features.h"
#include "common/model/task_name.h"

void container_name(const Skep__TaskAssignment *a, char *ret, size_t size)
{
    char name[TASK_NAME_CHARS + 1];

    task_name(a->task, a->service_name, name);
    plain_format(ret, size, "%s", name);
}

/* ---- pieces of the body ---- */

static void add_labels(struct build *b, json_t *body)
{
    const Skep__ContainerSpec *c = b->spec;
    const Skep__Task *t = b->assignment->task;
    json_t *o = build_object(b, body, "Labels");

    for (size_t i = 0; i < c->n_labels; i++)
        build_str(b, o, c->labels[i]->key, c->labels[i]->value);
    build_str(b, o, "com.docker.swarm.task", "");
    build_str(b, o, LABEL_TASK_ID, t->id);
    build_str(b, o, LABEL_TASK_NAME, b->plan->name);
    build_str(b, o, LABEL_NODE_ID, b->node->node_id);
    build_str(b, o, "com.docker.swarm.service.id", t->service_id);
    build_str(b, o, "com.docker.swarm.service.name", b->assignment->service_name);
    build_str(b, o, LABEL_CLUSTER, b->node->cluster_id);
    if (b->node->resources != NULL)
        build_str_if(b, o, LABEL_RESOURCES, b->node->resources);
}

/* Adds the service's environment, then a variable for each generic resource that the task
 * reserves. */
static void add_env(struct build *b, json_t *body)
{
    const Skep__ContainerSpec *c = b->spec;
    const Skep__ResourceRequirements *r = b->assignment->spec->task->resources;
    const Skep__Resources *reserved = r != NULL ? r->reservations : NULL;
    size_t reserved_count = reserved != NULL ? reserved->n_generic : 0;

    if (c->n_env + reserved_count == 0)
        return;
    json_t *env = build_array(b, body, "Env");
    for (size_t i = 0; i < c->n_env; i++)
        build_append_str(b, env, build_expand(b, "env", c->env[i]));
    for (size_t i = 0; i < reserved_count; i++) {
        CLEANUP_FREE char *text = resources_variable(
            reserved->generic[i], b->node->resources != NULL ? b->node->resources : "");

        build_append_str(b, env, text);
    }
}

static void add_process(struct build *b, json_t *body)
{
    const Skep__ContainerSpec *c = b->spec;

    if (!networks_has_overlay(b->assignment)) { /* else build_gate() */
        build_strings_if(b, body, "Entrypoint", c->command, c->n_command);
        build_strings_if(b, body, "Cmd", c->args, c->n_args);
    }
    if (c->hostname[0] != '\0')
        build_str(b, body, "Hostname", build_expand(b, "hostname", c->hostname));
    else if (!networks_uses_host(b->assignment))
        build_str_if(b, body, "Hostname", b->assignment->task->hostname);
    build_str_if(b, body, "Domainname", c->domainname);
    add_env(b, body);
    build_str_if(b, body, "WorkingDir", c->dir);
    build_str_if(b, body, "User", c->user);
    build_str_if(b, body, "StopSignal", c->stop_signal);
    if (c->stop_grace_period > 0)
        build_int(b, body, "StopTimeout", (c->stop_grace_period + 999999999) / 1000000000);
    if (c->tty)
        build_bool(b, body, "Tty", true);
    if (c->open_stdin)
        build_bool(b, body, "OpenStdin", true);
    if (c->stdin_once)
        build_bool(b, body, "StdinOnce", true);
}

static void add_health(struct build *b, json_t *body)
{
    const Skep__HealthConfig *h = b->spec->healthcheck;
    json_t *o;

    if (h == NULL)
        return;
    o = build_object(b, body, "Healthcheck");
    if (h->n_test > 0)
        build_strings(b, o, "Test", h->test, h->n_test);
    build_int_if(b, o, "Interval", h->interval);
    build_int_if(b, o, "Timeout", h->timeout);
    build_int_if(b, o, "StartPeriod", h->start_period);
    build_int_if(b, o, "StartInterval", h->start_interval);
    build_int_if(b, o, "Retries", h->retries);
}

static void add_resources(struct build *b, json_t *host)
{
    const Skep__ResourceRequirements *r = b->assignment->spec->task->resources;

    if (r != NULL && r->swappiness != NULL)
        build_int(b, host, "MemorySwappiness", r->swappiness->value);
    if (r == NULL || r->limits == NULL)
        return;
    if (r->swap_bytes != NULL) /* the engine's limit is for memory and swap together */
        build_int(b, host, "MemorySwap",
                  r->swap_bytes->value < 0 ? -1 : r->limits->memory_bytes + r->swap_bytes->value);
    build_int_if(b, host, "NanoCpus", r->limits->nano_cpus);
    build_int_if(b, host, "Memory", r->limits->memory_bytes);
    build_int_if(b, host, "PidsLimit", r->limits->pids);
}

static void add_log_driver(struct build *b, json_t *host)
{
    const Skep__Driver *d = b->assignment->spec->task->log_driver;
    json_t *o;

    if (d == NULL || (d->name[0] == '\0' && d->n_options == 0))
        return;
    o = build_object(b, host, "LogConfig"); /* without a name: the engine's own driver */
    build_str(b, o, "Type", d->name);
    build_map(b, o, "Config", d->options, d->n_options);
}

/* "IP name…" to "name:IP"; as in swarm only the first name counts. */
static void add_hosts(struct build *b, json_t *host)
{
    const Skep__ContainerSpec *c = b->spec;
    json_t *list;

    if (c->n_hosts == 0)
        return;
    list = build_array(b, host, "ExtraHosts");
    for (size_t i = 0; i < c->n_hosts; i++) {
        size_t ip = strcspn(c->hosts[i], " \t");
        const char *name = c->hosts[i] + ip + strspn(c->hosts[i] + ip, " \t");
        size_t name_size = strcspn(name, " \t");
        char line[512];

        if (ip == 0 || name_size == 0) {
            build_fail(b, "hosts: '%s' is not 'IP name'", c->hosts[i]);
            return;
        }
        plain_format(line, sizeof(line), "%.*s:%.*s", (int)MIN(name_size, (size_t)255), name,
                     (int)MIN(ip, (size_t)64), c->hosts[i]);
        build_append_str(b, list, line);
    }
}

/* "name=soft[:hard]", as `docker run --ulimit`. */
static void add_ulimits(struct build *b, json_t *host)
{
    const Skep__ContainerSpec *c = b->spec;
    json_t *list;

    if (c->n_ulimits == 0)
        return;
    list = build_array(b, host, "Ulimits");
    for (size_t i = 0; i < c->n_ulimits; i++) {
        const char *text = c->ulimits[i], *equals = strchr(text, '=');
        char name[64], *end = NULL;
        long long soft, hard;
        json_t *o;

        if (equals == NULL || equals == text || (size_t)(equals - text) >= sizeof(name)) {
            build_fail(b, "ulimits: '%s' is not name=soft:hard", text);
            return;
        }
        plain_format(name, sizeof(name), "%.*s", (int)(equals - text), text);
        soft = hard = strtoll(equals + 1, &end, 10);
        if (end != equals + 1 && *end == ':') {
            const char *second = end + 1;

            hard = strtoll(second, &end, 10);
            if (end == second)
                end = NULL;
        }
        if (end == NULL || end == equals + 1 || *end != '\0') {
            build_fail(b, "ulimits: '%s' is not name=soft:hard", text);
            return;
        }
        o = build_append_object(b, list);
        build_str(b, o, "Name", name);
        build_int(b, o, "Soft", soft);
        build_int(b, o, "Hard", hard);
    }
}

static const char *protocol_str(Skep__Protocol p)
{
    switch (p) {
    case SKEP__PROTOCOL__PROTOCOL_UDP:
        return "udp";
    case SKEP__PROTOCOL__PROTOCOL_SCTP:
        return "sctp";
    case SKEP__PROTOCOL__PROTOCOL_TCP:
    case _SKEP__PROTOCOL_IS_INT_SIZE:
    default:
        return "tcp";
    }
}

/* Adds the host-mode ports. The routing mesh handles ingress ports, and agentd/networks/overlay all
 * ports of tasks with overlay networks. For published port 0 the engine chooses one. */
static void add_ports(struct build *b, json_t *body, json_t *host)
{
    const Skep__EndpointSpec *ep = b->assignment->spec->endpoint;
    json_t *exposed = NULL, *bindings = NULL, *list, *o;

    for (size_t i = 0; ep != NULL && i < ep->n_ports; i++) {
        const Skep__PortConfig *p = ep->ports[i];
        char key[32], published[16];

        if (p->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST)
            continue;
        if (exposed == NULL) {
            exposed = build_object(b, body, "ExposedPorts");
            bindings = build_object(b, host, "PortBindings");
        }
        plain_format(key, sizeof(key), "%" PRIu32 "/%s", p->target_port, protocol_str(p->protocol));
        plain_format(published, sizeof(published), "%" PRIu32, p->published_port);
        if (json_object_get(exposed, key) == NULL)
            (void)build_object(b, exposed, key);
        list = json_object_get(bindings, key);
        if (list == NULL)
            list = build_array(b, bindings, key);
        o = build_append_object(b, list);
        build_str_if(b, o, "HostIp", p->host_ip);
        if (p->published_port != 0)
            build_str(b, o, "HostPort", published);
        b->plan->host_ports = true;
    }
}

static void add_dns(struct build *b, json_t *host, bool overlay)
{
    const Skep__ContainerSpec *c = b->spec;

    build_strings_if(b, host, "DnsSearch", c->dns_search, c->n_dns_search);
    if (overlay) {
        build_overlay_dns(b, host);
        return;
    }
    build_strings_if(b, host, "Dns", c->dns_nameservers, c->n_dns_nameservers);
    build_strings_if(b, host, "DnsOptions", c->dns_options, c->n_dns_options);
}

/* DEVIATION: The kernel ends tasks without data first. Raising their score needs no privilege, and
 * exposes no process of the host. A task with data that leaks still goes first once one of its
 * processes has half of the memory more than the others. */
static int64_t oom_score(const struct build *b)
{
    enum { WITHOUT_DATA = 500 };
    bool has_data = data_is_written_by(b->assignment->spec) ||
                    (b->assignment->task->keeps_volumes && b->node->image_volume_count > 0);

    return b->spec->oom_score_adj != 0 || has_data ? b->spec->oom_score_adj : WITHOUT_DATA;
}

static void add_host_config(struct build *b, json_t *body)
{
    const Skep__ContainerSpec *c = b->spec;
    bool overlay = networks_has_overlay(b->assignment);
    json_t *host = build_object(b, body, "HostConfig"), *o;

    o = build_object(b, host, "RestartPolicy");
    build_str(b, o, "Name", "no"); /* a new task is the only restart there is */
    if (c->read_only)
        build_bool(b, host, "ReadonlyRootfs", true);
    if (c->init != SKEP__CONTAINER_SPEC__INIT__INIT_DEFAULT)
        build_bool(b, host, "Init", c->init == SKEP__CONTAINER_SPEC__INIT__INIT_TRUE);
    build_strings_if(b, host, "GroupAdd", c->groups, c->n_groups);
    build_networks(b, body, host);
    add_dns(b, host, overlay);
    build_strings_if(b, host, "CapAdd", c->cap_add, c->n_cap_add);
    build_strings_if(b, host, "CapDrop", c->cap_drop, c->n_cap_drop);
    build_sysctls(b, host);
    build_int_if(b, host, "OomScoreAdj", oom_score(b));
    build_int_if(b, host, "ShmSize", (int64_t)c->shm_size);
    build_int_if(b, host, "CpuShares", (int64_t)c->cpu_shares);
    build_str_if(b, host, "CpusetCpus", c->cpuset_cpus);
    if (c->oom_kill_disable)
        build_bool(b, host, "OomKillDisable", true);
    if (c->n_storage_options > 0)
        build_map(b, host, "StorageOpt", c->storage_options, c->n_storage_options);
    if (c->n_runtime_annotations > 0)
        build_map(b, host, "Annotations", c->runtime_annotations, c->n_runtime_annotations);
    build_privileges(b, host);
    add_hosts(b, host);
    add_ulimits(b, host);
    add_resources(b, host);
    add_log_driver(b, host);
    build_mounts(b, host);
    if (overlay)
        build_gate(b, body, host);
    else
        add_ports(b, body, host);
}

static int plan_check(const Skep__TaskAssignment *a, struct err *e)
{
    if (a->task == NULL || a->spec == NULL || a->spec->task == NULL ||
        a->spec->task->container == NULL)
        return err_set(e, ERR_INVALID, "assignment without a container specification");
    return 0;
}

/* Refuses a task with a setting that this engine does not know, and would silently ignore. */
static int check_engine(const Skep__TaskSpec *t, const struct container_node *n, struct err *e)
{
    struct task_features f = task_features_find(t);

    if (n->engine_api >= f.engine_api)
        return 0;
    return err_set(e, ERR_INVALID, "%s needs Docker Engine %u or newer; upgrade this node's engine",
                   f.engine_reason, f.engine_release);
}

int container_plan_make(const Skep__TaskAssignment *a, const struct container_node *n,
                        struct container_plan *ret, struct err *e)
{
    struct container_plan plan = { .body = NULL };
    struct image_ref ref;
    char image[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    struct build b;
    json_t *body;
    int rc = plan_check(a, e);

    if (rc == 0)
        rc = check_engine(a->spec->task, n, e);
    if (rc == 0)
        rc = image_ref_parse(a->spec->task->container->image, &ref, e);
    if (rc < 0)
        return rc;
    container_name(a, plan.name, sizeof(plan.name));
    build_init(&b, a, n, &plan, e);
    body = json_object();
    image_ref_local(b.spec->image, &ref, n->image_is_copy, image, sizeof(image));
    build_str(&b, body, "Image", image);
    add_labels(&b, body);
    add_process(&b, body);
    add_health(&b, body);
    add_host_config(&b, body);
    if (b.rc == 0)
        plan.body = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    if (b.rc == 0 && plan.body == NULL)
        build_fail(&b, "specification is not valid text");
    json_decref(body);
    rc = b.rc;
    build_deinit(&b);
    if (rc < 0)
        container_plan_deinit(&plan);
    else
        *ret = plan;
    return rc;
}

int container_plan_start(const Skep__TaskAssignment *a, const struct container_node *n,
                         struct container_plan *ret, struct err *e)
{
    struct container_plan plan = { .body = NULL };
    struct build b;
    json_t *body, *host;
    int rc = plan_check(a, e);

    if (rc < 0)
        return rc;
    build_init(&b, a, n, &plan, e);
    body = json_object();
    host = build_object(&b, body, "HostConfig");
    build_networks(&b, body, host);
    build_mounts(&b, host);
    json_decref(body);
    rc = b.rc;
    build_deinit(&b);
    if (rc < 0)
        container_plan_deinit(&plan);
    else
        *ret = plan;
    return rc;
}

bool container_takes_log_limit(const Skep__TaskAssignment *a)
{
    const Skep__Driver *d = a->spec->task->log_driver;

    for (size_t i = 0; d != NULL && i < d->n_options; i++)
        if (strcmp(d->options[i]->key, "max-size") == 0)
            return false;
    return a->log_limit > 0 &&
           (d == NULL || d->name[0] == '\0' || strcmp(d->name, "json-file") == 0);
}

void container_plan_limit_log(struct container_plan *p, uint64_t limit_bytes)
{
    enum { FILES = 5 };
    json_t *body = json_loads(p->body, 0, NULL), *host = json_object_get(body, "HostConfig");
    json_t *options = json_pack("{so so}", "max-file", json_sprintf("%d", FILES), "max-size",
                                json_sprintf("%llu", (unsigned long long)limit_bytes / FILES));

    (void)json_object_update(options,
                             json_object_get(json_object_get(host, "LogConfig"), "Config"));
    (void)json_object_set_new(host, "LogConfig",
                              json_pack("{ss so}", "Type", "json-file", "Config", options));
    free(p->body);
    p->body = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(body);
}

void container_plan_bind(struct container_plan *p, const struct container_bind *b)
{
    p->binds = xrealloc_array(p->binds, p->bind_count + 1, sizeof(p->binds[0]));
    p->binds[p->bind_count] = *b;
    p->binds[p->bind_count++].source = xstrdup(b->source);
}

void container_plan_deinit(struct container_plan *p)
{
    for (size_t i = 0; i < p->volume_count; i++)
        free(p->volumes[i]);
    for (size_t i = 0; i < p->volume_name_count; i++) {
        free(p->volume_names[i].name);
        free(p->volume_names[i].folder);
        free(p->volume_names[i].description);
    }
    for (size_t i = 0; i < p->bind_count; i++)
        free(p->binds[i].source);
    for (size_t i = 0; i < p->network_count; i++) {
        free(p->networks[i].name);
        free(p->networks[i].id);
        free(p->networks[i].config_from);
        free(p->networks[i].create_body);
        free(p->networks[i].connect_body);
    }
    for (size_t i = 0; i < p->file_count; i++) {
        free(p->files[i].object_id);
        free(p->files[i].object_name);
    }
    free(p->networks);
    free(p->volumes);
    free(p->volume_names);
    free(p->binds);
    free(p->files);
    free(p->body);
    memset(p, 0, sizeof(*p));
}
