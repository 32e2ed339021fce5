/* Decides what each key of a project's service means on a cluster. A key is copied to the service
 * of a stack file, becomes options of `service create`, or is refused with a way out. */
#include "ctl/composefile/project_internal.h"

#include <string.h>

#include "common/model/task_name.h"
#include "ctl/composefile/extension.h"

const char *conversion_where(const struct conversion *c, const char *key)
{
    return arena_printf(c->arena, "services.%s.%s", c->service->name, key);
}

void conversion_option(struct conversion *c, const struct member *m, const char *flag,
                       const char *text)
{
    const struct origin option = {
        .flag = flag,
        .text = arena_strdup(c->arena, text),
        .where = m != NULL ? conversion_where(c, m->key)
                           : arena_printf(c->arena, "services.%s", c->service->name),
        .from = m != NULL ? m : c->service->from,
    };

    LIST_ADD(c->arena, c->more.count, c->more.options,
             arena_dup(c->arena, &option, sizeof(option)));
}

const struct value *conversion_literal(struct arena *a, const char *text)
{
    static const char braces[] = "{{\"{{\"}}";
    struct strings parts = { 0 };
    char *rest = arena_strdup(a, text);

    for (char *at = strstr(rest, "{{"); at != NULL; at = strstr(rest, "{{")) {
        *at = '\0';
        LIST_ADD(a, parts.count, parts.items, rest);
        rest = at + 2;
    }
    LIST_ADD(a, parts.count, parts.items, rest);
    return value_text(a, strings_join(a, &parts, braces));
}

static void copy(struct conversion *c, const struct member *m)
{
    value_set(c->arena, c->to, m);
}

static void convert_hostname(struct conversion *c, const struct member *m)
{
    value_put(c->arena, c->to, m->key, conversion_literal(c->arena, m->value->text), m);
}

static void convert_environment(struct conversion *c, const struct member *m)
{
    struct value *to = value_open_key(c->arena, c->to, m->key, m);

    for (size_t i = 0; i < m->value->count && loader_spend(c->loader, m, 0); i++) {
        struct member variable = m->value->members[i];

        if (strstr(variable.value->text, "{{") != NULL)
            variable.value = conversion_literal(c->arena, variable.value->text);
        if (variable.key[0] != '\0') /* an item such as "${EXTRA:-}" may be empty */
            value_add(c->arena, to, &variable);
    }
}

/* The engine drops the image's entrypoint for one empty word, and not for no words. */
static void convert_entrypoint(struct conversion *c, const struct member *m)
{
    struct value *words = value_copy(c->arena, m->value);

    if (words->count == 0)
        value_append(c->arena, words, value_text(c->arena, ""), m);
    value_put(c->arena, c->to, m->key, words, m);
}

static void convert_healthcheck(struct conversion *c, const struct member *m)
{
    struct value *check = value_open(c->arena, m->value);

    if (value_is(check, "disable", "true"))
        value_remove(check, "test");
    value_put(c->arena, c->to, m->key, check, m);
}

static void convert_ulimits(struct conversion *c, const struct member *m)
{
    struct value *to = value_open_key(c->arena, c->to, m->key, m);
    struct err e = { 0 };

    for (size_t i = 0; i < m->value->count; i++)
        (void)loader_check(c->loader,
                           short_ulimit(&c->loader->reader, &m->value->members[i], to, &e), &e);
}

static void convert_scale(struct conversion *c, const struct member *m)
{
    if (value_get(value_at(c->from, "deploy"), "replicas") == NULL)
        conversion_option(c, m, "replicas", m->value->text);
}

static void convert_dependencies(struct conversion *c, const struct member *m)
{
    for (size_t i = 0; i < m->value->count; i++) {
        const struct member *d = &m->value->members[i], *restart = value_find(d->value, "restart");
        const char *condition = value_is(d->value, "condition", "service_healthy")   ? "healthy"
                                : value_is(d->value, "condition", "service_started") ? "started"
                                                                                     : "completed";

        if (restart != NULL && restart->at.file != NULL)
            loader_warn(c->loader, restart, conversion_where(c, m->key),
                        "restart has no effect: %s keeps its address when it is updated; use "
                        "`ctl compose restart %s` if it must reconnect",
                        d->key, c->service->name);
        conversion_option(c, m, "depends-on",
                          arena_printf(c->arena, "%s:%s%s",
                                       stack_service_name(c->arena, c->project->name, d->key),
                                       condition,
                                       value_is(d->value, "required", "false") ? ":optional" : ""));
    }
}

/* As in Compose, deploy.restart_policy overrides `restart`, and without both nothing restarts. A
 * job keeps the cluster's rules for jobs. */
static void convert_restart(struct conversion *c)
{
    const struct value *deploy = value_at(c->from, "deploy");
    const struct member *policy = value_find(deploy, "restart_policy");
    const struct member *m = value_find(c->from, "restart");
    const char *text = m != NULL ? m->value->text : "no";

    if (strstr(value_get_text(deploy, "mode"), "-job") != NULL && (m == NULL || policy != NULL))
        return;
    if (policy != NULL) {
        struct value *to = value_open_key(c->arena, c->to, "deploy", policy);

        value_remove(value_open_key(c->arena, to, policy->key, policy), "condition");
        m = policy;
        text = value_get_text(policy->value, "condition");
        text = text[0] == '\0' || strcmp(text, "any") == 0 ? "always"
               : strcmp(text, "none") == 0                 ? "no"
                                                           : text;
    }
    conversion_option(c, m, "restart", strcmp(text, "false") == 0 ? "no" : text);
}

static void convert_deploy(struct conversion *c, const struct member *m)
{
    const struct value *reservations = value_at(value_at(m->value, "resources"), "reservations");
    const struct member *devices = value_find(reservations, "devices");

    copy(c, m); /* a stack file has no `devices` here, so they are not converted twice */
    if (devices != NULL)
        convert_gpus(c, &(struct member){ "deploy.resources.reservations.devices", devices->value,
                                          devices->at });
}

static void convert_isolation(struct conversion *c, const struct member *m)
{
    if (strcmp(m->value->text, "default") != 0)
        loader_error(c->loader, m, conversion_where(c, m->key), "is for Windows; remove it");
}

/* Reads the settings that only Skep has, which are options of `service create`. */
static void convert_extension(struct conversion *c, const struct member *m)
{
    if (m->value->kind != VALUE_MAP && m->value->kind != VALUE_NULL)
        loader_error(c->loader, m, conversion_where(c, m->key), "must be a mapping");
    for (size_t i = 0; m->value->kind == VALUE_MAP && i < m->value->count; i++) {
        const struct member *setting = &m->value->members[i];
        const char *flag = extension_flag(setting->key);

        if (flag == NULL) {
            loader_error(c->loader, setting, conversion_where(c, m->key), "%s",
                         extension_unknown(c->arena, setting->key));
        } else if (setting->value->kind != VALUE_NULL && extension_misshapen(setting) != NULL) {
            loader_error(c->loader, setting, conversion_where(c, m->key), "%s %s", setting->key,
                         extension_misshapen(setting));
        } else if (extension_is_list(setting)) {
            for (size_t k = 0; k < setting->value->count; k++)
                conversion_option(c, m, flag, setting->value->members[k].value->text);
        } else {
            conversion_option(c, m, flag, setting->value->text);
        }
    }
}

/* clang-format off */
#define COPIED(n)      { .key = (n), .convert = copy }
#define BY(n, fn)      { .key = (n), .convert = (fn) }
#define ELSEWHERE(n)   { .key = (n) }
#define REFUSED(n, w)  { .key = (n), .refused = (w) }
#define HOOK "hooks are not run on a cluster; run the command in the entrypoint"
#define WINDOWS "is for Windows; remove it"

/* A key without an entry is converted by its row in ctl/model/service_fields.c. */
static const struct {
    const char *key;
    convert_fn *convert;
    const char *refused;
} meanings[] = {
    COPIED("cap_add"), COPIED("cap_drop"), COPIED("command"), COPIED("cpus"), COPIED("dns"), COPIED("dns_opt"),
    COPIED("dns_search"), COPIED("extra_hosts"), COPIED("group_add"), COPIED("init"), COPIED("labels"),
    COPIED("logging"), COPIED("mem_limit"), COPIED("mem_reservation"), COPIED("oom_score_adj"),
    COPIED("pids_limit"), COPIED("read_only"), COPIED("stdin_open"), COPIED("stop_grace_period"),
    COPIED("stop_signal"), COPIED("sysctls"), COPIED("tmpfs"), COPIED("tty"), COPIED("user"), COPIED("working_dir"),

    BY("configs", convert_files), BY("cpu_quota", convert_quota), BY("depends_on", convert_dependencies),
    BY("deploy", convert_deploy), BY("devices", convert_devices), BY("entrypoint", convert_entrypoint),
    BY("environment", convert_environment), BY("external_links", convert_external_links), BY("gpus", convert_gpus),
    BY("healthcheck", convert_healthcheck), BY("hostname", convert_hostname), BY("ipc", convert_namespace),
    BY("isolation", convert_isolation), BY("mem_swappiness", convert_swap), BY("memswap_limit", convert_swap),
    BY("network_mode", convert_network_mode), BY("pid", convert_namespace), BY("platform", convert_platform),
    BY("ports", convert_ports), BY("scale", convert_scale), BY("secrets", convert_files),
    BY("security_opt", convert_security), BY("ulimits", convert_ulimits), BY("uts", convert_namespace),
    BY("x-skep", convert_extension),

    /* convert_service() reads these together with other keys. */
    ELSEWHERE("container_name"), ELSEWHERE("cpu_period"), ELSEWHERE("image"), ELSEWHERE("links"),
    ELSEWHERE("networks"), ELSEWHERE("restart"), ELSEWHERE("volumes"), ELSEWHERE("volumes_from"),
    /* The loader or the commands read these. */
    ELSEWHERE("attach"), ELSEWHERE("build"), ELSEWHERE("label_file"), ELSEWHERE("profiles"),
    ELSEWHERE("pull_policy"), ELSEWHERE("pull_refresh_after"),
    /* `docker compose up` does nothing with these either. */
    ELSEWHERE("develop"), ELSEWHERE("expose"),

    REFUSED("blkio_config", "disks differ between hosts; remove it, or limit a cgroup on the host and name it in cgroup_parent"),
    REFUSED("cpu_count", "is for Windows; write cpus"), REFUSED("cpu_percent", "is for Windows; write cpus"),
    REFUSED("cpu_rt_period", "real-time scheduling is not supported; write cpus or cpu_shares"),
    REFUSED("cpu_rt_runtime", "real-time scheduling is not supported; write cpus or cpu_shares"),
    REFUSED("credential_spec", WINDOWS),
    REFUSED("mac_address", "the cluster assigns MAC addresses; remove it, or use ipv4_address"),
    REFUSED("models", "a cluster has no model runner; run the model's server as a service"),
    REFUSED("post_start", HOOK), REFUSED("pre_stop", HOOK),
    REFUSED("pre_start", "make it a service, and wait for it with depends_on and service_completed_successfully"),
    REFUSED("provider", "provider plugins are not run; create the resource yourself and pass its address in environment"),
    REFUSED("use_api_socket", "your credentials are not sent to hosts; mount /var/run/docker.sock in volumes"),
};
/* clang-format on */

static void convert_key(struct conversion *c, const struct member *m)
{
    size_t i = 0;

    while (i < ARRAY_LEN(meanings) && strcmp(meanings[i].key, m->key) != 0)
        i++;
    if (i == ARRAY_LEN(meanings) && text_after(m->key, "x-") == NULL)
        convert_by_row(c, m);
    else if (i < ARRAY_LEN(meanings) && meanings[i].convert != NULL)
        meanings[i].convert(c, m);
    else if (i < ARRAY_LEN(meanings) && meanings[i].refused != NULL)
        loader_error(c->loader, m, conversion_where(c, m->key), "%s", meanings[i].refused);
}

static void add_label(struct conversion *c, const char *key, const char *value)
{
    conversion_option(c, NULL, "label", kv_pair(c->arena, key, value));
    conversion_option(c, NULL, "container-label", kv_pair(c->arena, key, value));
}

void convert_service(struct conversion *c)
{
    const struct project_service *s = c->service;

    for (size_t i = 0; i < c->from->count; i++)
        convert_key(c, &c->from->members[i]);
    value_put(c->arena, c->to, "image", value_text(c->arena, s->image), s->from);
    convert_restart(c);
    convert_networks(c);
    convert_mounts(c);
    add_label(c, PROJECT_LABEL, c->project->name);
    add_label(c, PROJECT_LABEL_SERVICE, s->name);
    if (value_get(c->from, "container_name") != NULL)
        conversion_option(
            c, NULL, "label",
            kv_pair(c->arena, LABEL_CONTAINER_NAME, value_get_text(c->from, "container_name")));
    for (size_t i = 0; i < s->option_count; i++)
        conversion_option(c, NULL, s->options[i]->flag, s->options[i]->text);
    c->to = value_open(c->arena, compose_move_limits(&c->loader->reader, c->to));
}
