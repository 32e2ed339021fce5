/* Prints services and nodes in docker's layouts for `inspect --pretty`. */
#include "ctl/show/pretty.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/ready_check.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/model/specs.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/parse/parse.h"
#include "ctl/show/schedule.h"
#include "ctl/show/terminal.h"
#include "ctl/ops/node.h"
#include "ctl/cli/cli.h"

static void lines(FILE *out, const char *title, size_t count, char *const *items)
{
    if (count == 0)
        return;
    (void)fprintf(out, "%s", title);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(out, "%s%s", i > 0 ? " " : "", items[i]);
    (void)fputc('\n', out);
}

static void labels(FILE *out, const char *title, const char *indent, size_t count,
                   Skep__KeyValue *const *items)
{
    if (count == 0)
        return;
    (void)fprintf(out, "%s\n", title);
    for (size_t i = 0; i < count; i++)
        (void)fprintf(out, "%s%s=%s\n", indent, items[i]->key, items[i]->value);
}

/* ---- service ---- */

/* Returns the text of a plain field: a number, a switch, an enum, a string or a list of strings.
 * Returns "" when the field is not set. */
static const char *field_text(struct arena *a, const struct field *f, const ProtobufCMessage *m)
{
    const ProtobufCFieldDescriptor *d = field_descriptor(f, m->descriptor);
    const void *at = field_member(m, d->offset);
    char *text = arena_alloc(a, TEXT_SHORT_MAX);

    if (d->label == PROTOBUF_C_LABEL_REPEATED) {
        const struct strings list = { *(size_t *)field_member(m, d->quantifier_offset),
                                      *(char **const *)at };

        return list.count > 0 ? arena_printf(a, "[%s]", strings_join(a, &list, " ")) : "";
    }
    if (d->type == PROTOBUF_C_TYPE_STRING)
        return *(char *const *)at;
    bool is_wide = d->type == PROTOBUF_C_TYPE_INT64 || d->type == PROTOBUF_C_TYPE_UINT64;
    int64_t number = is_wide ? *(const int64_t *)at : *(const uint32_t *)at;

    if (number == 0)
        return "";
    if (d->type == PROTOBUF_C_TYPE_ENUM)
        return words_text(f->words, (int)number);
    if (d->type == PROTOBUF_C_TYPE_BOOL)
        return "true";
    if (f->flag.kind == FLAG_DURATION)
        return text_format_duration(text, number);
    if (f->flag.kind == FLAG_BYTES)
        return text_format_bytes(text, number);
    return arena_printf(a, "%" PRId64, number);
}

/* Prints the fields of m that are set, and whose rows have a label. */
static void pretty_rows(FILE *out, const struct field *fields, const ProtobufCMessage *m)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (const struct field *f = fields; f->key != NULL; f++) {
        const char *text = f->pretty != NULL ? field_text(&a, f, m) : "";

        if (text[0] != '\0')
            (void)fprintf(out, "%s%s\n", f->pretty, text);
    }
}

static void pretty_mode(FILE *out, const Skep__ServiceSpec *s)
{
    switch (s->mode_case) {
    case SKEP__SERVICE_SPEC__MODE_GLOBAL:
        (void)fprintf(out, "Service Mode:\tGlobal\n");
        break;
    case SKEP__SERVICE_SPEC__MODE_REPLICATED:
        (void)fprintf(out, "Service Mode:\tReplicated\n Replicas:\t%" PRIu64 "\n",
                      s->replicated->replicas);
        break;
    case SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB:
        (void)fprintf(out,
                      "Service Mode:\tReplicatedJob\n Completions:\t%" PRIu64
                      "\n Concurrent:\t%" PRIu64 "\n",
                      s->replicated_job->total_completions, s->replicated_job->max_concurrent);
        break;
    case SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB:
        (void)fprintf(out, "Service Mode:\tGlobalJob\n");
        break;
    case SKEP__SERVICE_SPEC__MODE__NOT_SET:
    case _SKEP__SERVICE_SPEC__MODE__CASE_IS_INT_SIZE:
        break;
    }
}

static void ago(struct ctl *c, FILE *out, const char *title, int64_t at)
{
    char age[TEXT_SHORT_MAX];

    if (at == 0)
        return;
    (void)fprintf(out, "%s%s\n", title, text_format_ago(age, c->now_ns - at));
}

static void pretty_update_status(struct ctl *c, FILE *out, const Skep__UpdateStatus *u)
{
    if (u == NULL || u->state == SKEP__UPDATE_STATUS__STATE__NONE)
        return;
    (void)fprintf(out, "UpdateStatus:\n State:\t\t%s\n", text_update_state(u->state));
    ago(c, out, " Started:\t", u->started_at);
    ago(c, out, " Completed:\t", u->completed_at);
    (void)fprintf(out, " Message:\t%s\n", u->message);
}

static void pretty_placement(struct ctl *c, FILE *out, const Skep__Placement *p)
{
    if (p == NULL)
        return;
    (void)fprintf(out, "Placement:\n");
    if (p->n_constraints > 0)
        (void)fprintf(out, " Constraints:\t[");
    for (size_t i = 0; i < p->n_constraints; i++)
        (void)fprintf(out, "%s%s", i > 0 ? " " : "", constraint_text(&c->arena, p->constraints[i]));
    (void)fprintf(out, "%s", p->n_constraints > 0 ? "]\n" : "");
    for (size_t i = 0; i < p->n_soft_constraints; i++)
        (void)fprintf(out, " Soft Constraint:\t%s\n",
                      constraint_text(&c->arena, p->soft_constraints[i]));
    if (p->n_preferences > 0)
        (void)fprintf(out, " Preferences:\t[");
    for (size_t i = 0; i < p->n_preferences; i++)
        (void)fprintf(out, "%sspread=%s", i > 0 ? " " : "", p->preferences[i]->descriptor);
    (void)fprintf(out, "%s", p->n_preferences > 0 ? "]\n" : "");
    pretty_rows(out, placement_fields, &p->base);
    if (p->max_replicas > 0)
        (void)fprintf(out, " Max Replicas Per Node:   %" PRIu32 "\n", p->max_replicas);
}

static void pretty_restart(FILE *out, const Skep__RestartPolicy *r)
{
    char text[TEXT_SHORT_MAX];

    if (r == NULL)
        return;
    (void)fprintf(out, "RestartPolicy:\n Condition:\t%s\n Delay:\t\t%s\n",
                  text_restart_condition(r->condition), text_format_duration(text, r->delay));
    if (r->max_attempts > 0)
        (void)fprintf(out, " Max attempts:\t%" PRIu64 "\n", r->max_attempts);
    if (r->window > 0)
        (void)fprintf(out, " Window:\t%s\n", text_format_duration(text, r->window));
    pretty_rows(out, restart_fields, &r->base);
}

static void pretty_update(FILE *out, const char *title, const char *order,
                          const Skep__UpdateConfig *u)
{
    char text[TEXT_SHORT_MAX];

    if (u == NULL)
        return;
    (void)fprintf(out, "%s:\n Parallelism:\t%" PRIu64 "\n", title, u->parallelism);
    if (u->delay > 0)
        (void)fprintf(out, " Delay:\t\t%s\n", text_format_duration(text, u->delay));
    (void)fprintf(out, " On failure:\t%s\n", text_failure_action(u->failure_action));
    (void)fprintf(out, " Monitoring Period: %s\n", text_format_duration(text, u->monitor));
    (void)fprintf(out, " Max failure ratio: %s\n",
                  text_format_ratio(text, u->max_failure_ratio_ppm));
    (void)fprintf(out, " %s%s\n", order, text_order(u->order));
    pretty_rows(out, update_fields, &u->base);
}

static void pretty_container(FILE *out, const Skep__ContainerSpec *k)
{
    (void)fprintf(out, "ContainerSpec:\n Image:\t\t%s\n", k->image);
    lines(out, " Entrypoint:\t", k->n_command, k->command);
    lines(out, " Args:\t\t", k->n_args, k->args);
    lines(out, " Env:\t\t", k->n_env, k->env);
    if (k->dir[0] != '\0')
        (void)fprintf(out, " Dir:\t\t%s\n", k->dir);
    if (k->init != SKEP__CONTAINER_SPEC__INIT__INIT_DEFAULT)
        (void)fprintf(out, " Init:\t\t%s\n",
                      k->init == SKEP__CONTAINER_SPEC__INIT__INIT_TRUE ? "true" : "false");
    if (k->user[0] != '\0')
        (void)fprintf(out, " User: %s\n", k->user);
    lines(out, " Groups:\t", k->n_groups, k->groups);
    if (k->hostname[0] != '\0')
        (void)fprintf(out, " Hostname:\t%s\n", k->hostname);
    lines(out, " Hosts:\t\t", k->n_hosts, k->hosts);
    lines(out, " DNS:\t\t", k->n_dns_nameservers, k->dns_nameservers);
    pretty_rows(out, container_fields, &k->base);
    if (k->n_cap_add + k->n_cap_drop > 0)
        (void)fprintf(out, "Capabilities:\n");
    lines(out, " Add: ", k->n_cap_add, k->cap_add);
    lines(out, " Drop: ", k->n_cap_drop, k->cap_drop);
    labels(out, "SysCtls:", " ", k->n_sysctls, k->sysctls);
    if (k->n_ulimits > 0)
        (void)fprintf(out, "Ulimits:\n");
    for (size_t i = 0; i < k->n_ulimits; i++)
        (void)fprintf(out, " %s\n", k->ulimits[i]);
}

static void pretty_mounts(FILE *out, const Skep__ContainerSpec *k)
{
    if (k->n_mounts > 0)
        (void)fprintf(out, "Mounts:\n");
    for (size_t i = 0; i < k->n_mounts; i++)
        (void)fprintf(out, " Target:\t%s\n  Source:\t%s\n  ReadOnly:\t%s\n  Type:\t\t%s\n",
                      k->mounts[i]->target, k->mounts[i]->source,
                      k->mounts[i]->read_only ? "true" : "false",
                      text_mount_type(k->mounts[i]->type));
    if (k->n_configs > 0)
        (void)fprintf(out, "Configs:\n");
    for (size_t i = 0; i < k->n_configs; i++)
        (void)fprintf(out, " Target:\t%s\n  Source:\t%s\n",
                      k->configs[i]->file != NULL ? k->configs[i]->file->name : "",
                      k->configs[i]->config_name);
    if (k->n_secrets > 0)
        (void)fprintf(out, "Secrets:\n");
    for (size_t i = 0; i < k->n_secrets; i++)
        (void)fprintf(out, " Target:\t%s\n  Source:\t%s\n",
                      k->secrets[i]->file != NULL ? k->secrets[i]->file->name : "",
                      k->secrets[i]->secret_name);
}

static void pretty_resource(FILE *out, const char *title, const Skep__Resources *r)
{
    char text[TEXT_SHORT_MAX];

    if (r == NULL ||
        (r->nano_cpus == 0 && r->memory_bytes == 0 && r->pids == 0 && r->n_generic == 0))
        return;
    (void)fprintf(out, " %s:\n", title);
    if (r->nano_cpus > 0)
        (void)fprintf(out, "  CPU:\t\t%s\n", text_format_nano(text, r->nano_cpus));
    if (r->memory_bytes > 0)
        (void)fprintf(out, "  Memory:\t%s\n", text_format_bytes(text, r->memory_bytes));
    if (r->pids > 0)
        (void)fprintf(out, "  PIDs:\t\t%" PRId64 "\n", r->pids);
    for (size_t i = 0; i < r->n_generic; i++)
        (void)fprintf(out, "  %s:\t\t%" PRId64 "\n", r->generic[i]->kind, r->generic[i]->value);
}

static void pretty_health(FILE *out, const Skep__HealthConfig *h)
{
    char text[TEXT_SHORT_MAX];

    if (h == NULL)
        return;
    (void)fprintf(out, "Healthcheck:\n");
    if (h->interval > 0)
        (void)fprintf(out, " Interval:\t%s\n", text_format_duration(text, h->interval));
    if (h->retries > 0)
        (void)fprintf(out, " Retries:\t%" PRIu32 "\n", h->retries);
    if (h->start_period > 0)
        (void)fprintf(out, " StartPeriod:\t%s\n", text_format_duration(text, h->start_period));
    if (h->timeout > 0)
        (void)fprintf(out, " Timeout:\t%s\n", text_format_duration(text, h->timeout));
    if (h->n_test > 0)
        (void)fprintf(out, " Tests:\n");
    for (size_t i = 0; i < h->n_test; i++)
        (void)fprintf(out, "\t  Test = %s\n", h->test[i]);
}

static void pretty_ready(FILE *out, const Skep__ReadyCheck *m)
{
    struct ready_check c;
    char text[TEXT_SHORT_MAX];

    if (m == NULL || ready_check_read(m, &c, NULL) < 0)
        return;
    (void)fprintf(out, "Readiness check:\n");
    if (c.command != NULL)
        (void)fprintf(out, " Command:\t%s\n", c.command);
    else if (c.path != NULL)
        (void)fprintf(out, " HTTP:\t\t%u%s\n", c.port, c.path);
    else
        (void)fprintf(out, " TCP port:\t%u\n", c.port);
    (void)fprintf(out, " Interval:\t%s\n",
                  text_format_duration(text, c.interval_ms * (TEXT_NS_PER_S / 1000)));
    (void)fprintf(out, " Timeout:\t%s\n",
                  text_format_duration(text, c.timeout_ms * (TEXT_NS_PER_S / 1000)));
    (void)fprintf(out, " Retries:\t%" PRIu32 "\n", c.retries);
}

static void pretty_task(struct ctl *c, FILE *out, const Skep__TaskSpec *t)
{
    if (t->container != NULL) {
        pretty_container(out, t->container);
        pretty_mounts(out, t->container);
    }
    if (t->log_driver != NULL) {
        (void)fprintf(out, "Log Driver:\n");
        if (t->log_driver->name[0] != '\0')
            (void)fprintf(out, " Name:\t\t%s\n", t->log_driver->name);
        labels(out, " LogOpts:", "  ", t->log_driver->n_options, t->log_driver->options);
    }
    (void)fprintf(out, "Resources:\n");
    if (t->resources != NULL) {
        pretty_resource(out, "Reservations", t->resources->reservations);
        pretty_resource(out, "Limits", t->resources->limits);
    }
    if (t->n_networks > 0)
        (void)fprintf(out, "Networks:");
    for (size_t i = 0; i < t->n_networks; i++) {
        Skep__Object *o = NULL;
        const char *name = t->networks[i]->target;

        if (object_get(ctl_context(c), SKEP__KIND__KIND_NETWORK, name, &o, NULL) == 0 &&
            o->object_case == SKEP__OBJECT__OBJECT_NETWORK && o->network->spec != NULL &&
            o->network->spec->annotations != NULL)
            name = o->network->spec->annotations->name;
        (void)fprintf(out, " %s", name);
    }
    (void)fprintf(out, "%s", t->n_networks > 0 ? "\n" : "");
    pretty_rows(out, task_spec_fields, &t->base);
}

static void pretty_endpoint(FILE *out, const Skep__Service *s)
{
    const Skep__Endpoint *ep = s->endpoint;

    (void)fprintf(out, "Endpoint Mode:\t%s\n",
                  text_endpoint_mode(s->spec->endpoint != NULL
                                         ? s->spec->endpoint->mode
                                         : SKEP__ENDPOINT_MODE__ENDPOINT_VIP));
    if (ep == NULL || ep->n_ports == 0)
        return;
    (void)fprintf(out, "Ports:\n");
    for (size_t i = 0; i < ep->n_ports; i++)
        (void)fprintf(out,
                      " PublishedPort = %" PRIu32 "\n  Protocol = %s\n  TargetPort = %" PRIu32
                      "\n  PublishMode = %s\n",
                      ep->ports[i]->published_port, text_protocol(ep->ports[i]->protocol),
                      ep->ports[i]->target_port, text_publish_mode(ep->ports[i]->publish_mode));
}

static void pretty_mirror(FILE *out, const Skep__ServiceSpec *spec)
{
    char size[TEXT_SHORT_MAX];

    if (spec->mirror != NULL)
        (void)fprintf(
            out, "Mirror:\t\t%s, %s\n", mirror_name_of_spec(spec),
            text_format_bytes(size, (int64_t)MIN(spec->mirror->size_bytes, (uint64_t)INT64_MAX)));
}

void pretty_service(struct ctl *c, FILE *out, const Skep__Service *s)
{
    s = (const Skep__Service *)terminal_lines(&c->arena, &s->base);
    const Skep__Annotations *a = s->spec->annotations;
    const Skep__TaskSpec *t = s->spec->task;

    (void)fprintf(out, "\nID:\t\t%s\nName:\t\t%s\n", s->id, service_name(s));
    if (a != NULL)
        labels(out, "Labels:", " ", a->n_labels, a->labels);
    if (s->spec->schedule != NULL)
        schedule_pretty(c, out, s);
    else
        pretty_mode(out, s->spec);
    pretty_update_status(c, out, s->update_status);
    pretty_placement(c, out, t != NULL ? t->placement : NULL);
    pretty_restart(out, t != NULL ? t->restart : NULL);
    pretty_update(out, "UpdateConfig", "Update order:      ", s->spec->update);
    pretty_update(out, "RollbackConfig", "Rollback order:    ", s->spec->rollback);
    if (t != NULL)
        pretty_task(c, out, t);
    pretty_rows(out, service_spec_fields, &s->spec->base);
    pretty_mirror(out, s->spec);
    pretty_endpoint(out, s);
    if (s->spec->https != NULL) {
        (void)fprintf(out, "HTTPS:\n");
        pretty_rows(out, https_fields, &s->spec->https->base);
    }
    if (s->spec->backup != NULL) {
        (void)fprintf(out, "Backup:\n");
        pretty_rows(out, backup_fields, &s->spec->backup->base);
    }
    if (t != NULL && t->container != NULL) {
        pretty_health(out, t->container->healthcheck);
        pretty_ready(out, t->container->ready_check);
    }
    (void)fputc('\n', out);
}

/* ---- node ---- */

static void pretty_plugins(struct ctl *c, FILE *out, const Skep__EngineDescription *e)
{
    static const char *const types[] = { "Log", "Network", "Volume" };

    (void)fprintf(out, "Plugins:\n");
    for (size_t t = 0; t < ARRAY_LEN(types); t++) {
        const char *names = "";

        for (size_t i = 0; i < e->n_plugins; i++) {
            if (strcmp(e->plugins[i]->key, types[t]) == 0)
                names = arena_printf(&c->arena, "%s%s%s", names, names[0] != '\0' ? ", " : "",
                                     e->plugins[i]->value);
        }
        if (names[0] != '\0')
            (void)fprintf(out, " %s:\t\t%s\n", types[t], names);
    }
    (void)fprintf(out, "Engine Version:\t\t%s\n", e->version);
    labels(out, "Engine Labels:", " - ", e->n_labels, e->labels);
}

static void pretty_node_network(FILE *out, const Skep__NodeNetwork *n)
{
    (void)fprintf(out, "Networks:\n");
    if (n->data_path_address[0] != '\0')
        (void)fprintf(out, " Data Path Address:\t%s\n", n->data_path_address);
    (void)fprintf(out, " MTU:\t\t\t%" PRIu32 "\n Balancer:\t\t%s\n Encryption:\t\t%s\n", n->mtu,
                  n->balancer[0] != '\0' ? n->balancer : "none",
                  n->encryption[0] != '\0' ? n->encryption : "none");
    if (n->error[0] != '\0')
        (void)fprintf(out, " Error:\t\t\t%s\n", n->error);
}

static void pretty_description(struct ctl *c, FILE *out, const Skep__NodeDescription *d)
{
    char text[TEXT_SHORT_MAX];

    if (d->platform != NULL)
        (void)fprintf(out, "Platform:\n Operating System:\t%s\n Architecture:\t\t%s\n",
                      d->platform->os, d->platform->architecture);
    if (d->resources != NULL)
        (void)fprintf(out, "Resources:\n CPUs:\t\t\t%s\n Memory:\t\t%s\n",
                      text_format_nano(text, d->resources->nano_cpus),
                      text_format_bytes((char[TEXT_SHORT_MAX]){ 0 }, d->resources->memory_bytes));
    if (d->engine != NULL)
        pretty_plugins(c, out, d->engine);
    if (d->agent_version[0] != '\0')
        (void)fprintf(out, "Agent Version:\t\t%s\n", d->agent_version);
    if (d->degraded[0] != '\0')
        (void)fprintf(out, "Degraded:\t\t%s\n", d->degraded);
    if (d->disk_full[0] != '\0' && strcmp(d->disk_full, d->degraded) != 0)
        (void)fprintf(out, "Degraded:\t\t%s\n", d->disk_full);
    if (d->network != NULL)
        pretty_node_network(out, d->network);
}

/* Prints the TLS info from a node's inspect JSON, and takes ownership of node. */
static void pretty_tls(FILE *out, json_t *node)
{
    const json_t *tls = json_object_get(json_object_get(node, "Description"), "TLSInfo");

    if (json_object_size(tls) > 0)
        (void)fprintf(out,
                      "TLS Info:\n TrustRoot:\n%s\n Issuer Subject:\t%s\n Issuer Public Key:\t%s\n",
                      json_string_value(json_object_get(tls, "TrustRoot")),
                      json_string_value(json_object_get(tls, "CertIssuerSubject")),
                      json_string_value(json_object_get(tls, "CertIssuerPublicKey")));
    json_decref(node);
}

void pretty_node(struct ctl *c, FILE *out, const Skep__Node *n)
{
    n = (const Skep__Node *)terminal_lines(&c->arena, &n->base);
    const Skep__Annotations *a = n->spec->annotations;
    char time[TEXT_TIME_MAX];

    (void)fprintf(out, "ID:\t\t\t%s\n", n->id);
    if (a != NULL && a->name[0] != '\0')
        (void)fprintf(out, "Name:\t\t\t%s\n", a->name);
    if (a != NULL)
        labels(out, "Labels:", " - ", a->n_labels, a->labels);
    (void)fprintf(out, "Hostname:              \t%s\n", node_name(n));
    (void)fprintf(out, "Joined at:             \t%s\n",
                  text_format_time_utc(time, n->meta != NULL ? n->meta->created_at : 0));
    (void)fprintf(out, "Status:\n State:\t\t\t%s\n",
                  text_title(&c->arena, text_node_state(n->status != NULL ? n->status->state : 0)));
    if (n->status != NULL && n->status->message[0] != '\0')
        (void)fprintf(out, " Message:\t\t%s\n", n->status->message);
    (void)fprintf(out, " Availability:         \t%s\n Address:\t\t%s\n",
                  text_title(&c->arena, text_availability(n->spec->availability)),
                  n->status != NULL ? n->status->address : "");
    if (n->spec->max_tasks > 0)
        (void)fprintf(out, " Max Tasks:\t\t%" PRIu32 "\n", n->spec->max_tasks);
    if (n->manager != NULL)
        (void)fprintf(
            out, "Manager Status:\n Address:\t\t%s\n Raft Status:\t\t%s\n Leader:\t\t%s\n",
            n->manager->address, text_title(&c->arena, text_reachability(n->manager->reachability)),
            n->manager->leader ? "Yes" : "No");
    if (n->manager != NULL && n->manager->version[0] != '\0')
        (void)fprintf(out, " Version:\t\t%s\n Feature Level:\t\t%" PRIu32 "\n", n->manager->version,
                      n->manager->feature_level);
    if (n->description != NULL)
        pretty_description(c, out, n->description);
    pretty_tls(out, node_json(ctl_context(c), n));
    (void)fputc('\n', out);
}
