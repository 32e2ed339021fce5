#include "ctl/compose/one_off.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "common/model/task_name.h"
#include "common/hash.h"
#include "ctl/compose/deployed.h"
#include "ctl/model/https.h"
#include "ctl/composefile/options.h"
#include "ctl/ops/service.h"

static Skep__ServiceSpec *spec_of(const struct up *u)
{
    return compose_planned(&u->deployment.plan, flags_arg(u->project.ctl->flags, 0));
}

static const char *volume_name(const struct project *p, const char *source)
{
    const struct value *all = value_get(p->model, "volumes");
    const struct value *volume = all != NULL ? value_get(all, source) : NULL;

    return volume != NULL ? value_get_text(volume, "name") : source;
}

/* Converts --volume [SOURCE:]TARGET[:OPTIONS] to a mount. */
static int parse_volume(const struct project *p, const char *text, Skep__Mount **ret, struct err *e)
{
    struct arena *a = &p->ctl->arena;
    CLEANUP_FREE char *cwd = getcwd(NULL, 0);
    char *rest = arena_strdup(a, text);
    const char *source = strchr(text, ':') != NULL ? strsep(&rest, ":") : "";
    bool is_bind = source[0] == '/' || source[0] == '.';
    const char *fields =
        options_field(a, is_bind ? "type=bind" : "type=volume", "target", strsep(&rest, ":"));

    if (rest != NULL && strlen(rest) > MOUNT_OPTIONS_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the options are too long");
    if (source[0] != '\0')
        fields = options_field(a, fields, "source", is_bind ? source : volume_name(p, source));
    for (const char *word; (word = strsep(&rest, ",")) != NULL;) {
        if (strcmp(word, "ro") == 0)
            fields = options_field(a, fields, "readonly", "true");
        else if (strcmp(word, "nocopy") == 0)
            fields = options_field(a, fields, "volume-nocopy", "true");
        else if (strcasecmp(word, "z") == 0)
            (void)fprintf(p->ctl->err, "--volume: z and Z have no effect; on a host with SELinux, "
                                       "label the folder with chcon\n");
        else if (strcmp(word, "rw") != 0 && strcmp(word, "cached") != 0 &&
                 strcmp(word, "delegated") != 0 && strcmp(word, "consistent") != 0)
            fields = options_field(a, fields, "bind-propagation", word);
    }
    return parse_mount(a, fields, cwd != NULL ? cwd : "/", ret, e);
}

/* Adds the mount of a --volume, in place of one with the same target. */
static int add_volume(struct up *u, const char *text, struct err *e)
{
    struct arena *a = &u->project.ctl->arena;
    struct project_service *s = project_find(&u->project, compose_name(spec_of(u)));
    Skep__ContainerSpec *k = spec_of(u)->task->container;
    Skep__Mount *m = NULL;
    size_t at = 0;
    int rc = parse_volume(&u->project, text, &m, e);

    if (rc < 0 || m == NULL)
        return err_wrap(e, rc, "--volume %.60s", text);
    bool is_bind = m->type == SKEP__MOUNT__TYPE__BIND;

    m->bind_create = is_bind;
    while (at < k->n_mounts && strcmp(k->mounts[at]->target, m->target) != 0)
        at++;
    if (at == k->n_mounts)
        LIST_ADD(a, k->n_mounts, k->mounts, m);
    k->mounts[at] = m;
    if (is_bind) {
        struct project_bind *binds = arena_array(a, s->bind_count + 1, sizeof(*binds));

        if (s->bind_count > 0)
            memcpy(binds, s->binds, s->bind_count * sizeof(*binds));
        binds[s->bind_count++] = (struct project_bind){ .source = m->source,
                                                        .target = m->target,
                                                        .read_only = m->read_only };
        s->binds = binds;
    }
    return 0;
}

/* Adds the capabilities of an option to one list, and takes them out of the opposite one. */
static int move_capabilities(struct ctl *c, const char *flag, struct strings *to,
                             struct strings *from, struct err *e)
{
    for (size_t i = 0; i < flags_list_count(c->flags, flag); i++) {
        const char *name = NULL;
        int rc = parse_capability(&c->arena, flags_list_at(c->flags, flag, i), &name, e);

        if (rc < 0)
            return err_wrap(e, rc, "--%s", flag);
        env_remove(from, name);
        strings_add_once(&c->arena, to, name);
    }
    return 0;
}

static int apply_capabilities(struct ctl *c, Skep__ContainerSpec *k, struct err *e)
{
    struct strings added = { 0 }, dropped = { 0 };

    for (size_t i = 0; i < k->n_cap_add; i++)
        strings_add(&c->arena, &added, k->cap_add[i]);
    for (size_t i = 0; i < k->n_cap_drop; i++)
        strings_add(&c->arena, &dropped, k->cap_drop[i]);
    int rc = move_capabilities(c, "cap-add", &added, &dropped, e);

    if (rc == 0)
        rc = move_capabilities(c, "cap-drop", &dropped, &added, e);
    k->n_cap_add = added.count;
    k->cap_add = added.items;
    k->n_cap_drop = dropped.count;
    k->cap_drop = dropped.items;
    return rc;
}

static int apply_lists(struct up *u, Skep__ServiceSpec *spec, struct err *e)
{
    const struct flags *f = u->project.ctl->flags;
    struct arena *a = &u->project.ctl->arena;
    Skep__ContainerSpec *k = spec->task->container;
    struct strings env = { 0 };
    struct ports ports = { 0 };
    int rc = 0;

    for (size_t i = 0; i < k->n_env; i++)
        strings_add(a, &env, k->env[i]);
    for (size_t i = 0; rc == 0 && i < flags_list_count(f, "env-from-file"); i++)
        rc = project_read_env(&u->project, flags_list_at(f, "env-from-file", i), &env, e);
    for (size_t i = 0; rc == 0 && i < flags_list_count(f, "env"); i++)
        rc = parse_env(a, flags_list_at(f, "env", i), getenv, &env, e);
    k->n_env = env.count;
    k->env = env.items;
    for (size_t i = 0; rc == 0 && i < flags_list_count(f, "label"); i++)
        rc = parse_label(a, flags_list_at(f, "label", i), &k->n_labels, &k->labels, e);
    for (size_t i = 0; rc == 0 && i < flags_list_count(f, "volume"); i++)
        rc = add_volume(u, flags_list_at(f, "volume", i), e);
    for (size_t i = 0; rc == 0 && i < flags_list_count(f, "publish"); i++)
        rc = parse_ports(a, flags_list_at(f, "publish", i), &ports, e);
    if (!flags_bool(f, "service-ports")) {
        spec->endpoint->n_ports = 0;
        spec->endpoint->ports = NULL;
    }
    for (size_t i = 0; i < ports.count; i++)
        LIST_ADD(a, spec->endpoint->n_ports, spec->endpoint->ports, ports.items[i]);
    return rc;
}

static int apply_command(struct ctl *c, Skep__ContainerSpec *k, struct err *e)
{
    struct strings entrypoint = { 0 }, args = { 0 };
    bool replaced = flags_given(c->flags, "entrypoint");
    int rc = parse_words(&c->arena, flags_string(c->flags, "entrypoint"), &entrypoint, e);

    for (int i = 1; i < flags_arg_count(c->flags); i++)
        strings_add(&c->arena, &args, flags_arg(c->flags, i));
    if (replaced && entrypoint.count == 0) { /* the command then takes the entrypoint's place */
        entrypoint = args;
        args = (struct strings){ 0 };
    }
    if (replaced) {
        k->n_command = entrypoint.count;
        k->command = entrypoint.items;
    }
    if (replaced || args.count > 0) {
        k->n_args = args.count;
        k->args = args.items;
    }
    return rc;
}

int one_off_apply_options(struct up *u, bool tty, bool interactive, struct err *e)
{
    struct ctl *c = u->project.ctl;
    Skep__ServiceSpec *spec = spec_of(u);

    if (spec == NULL)
        return err_set(e, ERR_NOT_FOUND, "no such service: %.60s", flags_arg(c->flags, 0));
    Skep__ContainerSpec *k = spec->task->container;

    k->tty = tty;
    k->open_stdin = k->stdin_once = interactive;
    if (flags_given(c->flags, "user"))
        k->user = arena_strdup(&c->arena, flags_string(c->flags, "user"));
    if (flags_given(c->flags, "workdir"))
        k->dir = arena_strdup(&c->arena, flags_string(c->flags, "workdir"));
    int rc = apply_command(c, k, e);

    if (rc == 0)
        rc = apply_capabilities(c, k, e);
    return rc < 0 ? rc : apply_lists(u, spec, e);
}

/* Makes the spec run one task, once. The service's health check would kill another command. */
static void run_once(struct arena *a, Skep__ServiceSpec *spec)
{
    Skep__HealthConfig *h = MESSAGE_NEW(a, health_config);

    spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    spec->replicated = MESSAGE_NEW(a, replicated_mode);
    spec->replicated->replicas = 1;
    spec->schedule = NULL;
    spec->task->restart = MESSAGE_NEW(a, restart_policy);
    spec->task->restart->condition = SKEP__RESTART_CONDITION__RESTART_NONE;
    LIST_ADD(a, h->n_test, h->test, arena_strdup(a, "NONE"));
    spec->task->container->healthcheck = h;
    spec->task->container->ready_check = NULL;
}

Skep__ServiceSpec *one_off_take(struct up *u, struct wait_options *wait)
{
    struct ctl *c = u->project.ctl;
    struct stack_plan *plan = &u->deployment.plan;
    Skep__ServiceSpec *spec = spec_of(u);
    Skep__Annotations *n = spec->annotations;
    Skep__ContainerSpec *k = spec->task->container;
    const char *name = flags_string(c->flags, "name");
    uint32_t unique = (uint32_t)hash_u64((uint64_t)c->now_ns, (uint64_t)getpid());
    size_t count = plan->services.count;

    plan->services.count = 0;
    for (size_t i = 0; i < count; i++) {
        if (plan->services.items[i] != spec)
            plan->services.items[plan->services.count++] = plan->services.items[i];
    }
    n->name = name[0] != '\0' ? arena_strdup(&c->arena, name)
                              : arena_printf(&c->arena, "%.50s" COMPOSE_RUN_INFIX "%08" PRIx32,
                                             n->name, unique);
    (void)kv_remove(&n->n_labels, n->labels, LABEL_CONTAINER_NAME);
    kv_set(&c->arena, &n->n_labels, &n->labels, COMPOSE_LABEL_ONE_OFF, "True");
    kv_set(&c->arena, &k->n_labels, &k->labels, COMPOSE_LABEL_ONE_OFF, "True");
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        if (spec->depends_on[i]->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED)
            strings_add(&c->arena, &wait->must_complete, spec->depends_on[i]->service);
        if (spec->depends_on[i]->condition == SKEP__DEPENDENCY__CONDITION__HEALTHY &&
            !spec->depends_on[i]->optional)
            strings_add(&c->arena, &wait->must_be_healthy, spec->depends_on[i]->service);
    }
    spec->n_depends_on = 0;
    https_remove(spec);
    /* The commands belong to the service's own task. The schedules stay with the volumes. */
    if (spec->backup != NULL)
        spec->backup->before = spec->backup->dump = arena_strdup(&c->arena, "");
    for (size_t i = 0; i < spec->task->n_networks; i++) {
        spec->task->networks[i]->ipv4_address = arena_strdup(&c->arena, "");
        if (!flags_bool(c->flags, "use-aliases"))
            spec->task->networks[i]->n_aliases = 0;
    }
    run_once(&c->arena, spec);
    return spec;
}

int one_off_rehearse(struct up *copy, struct err *e)
{
    struct wait_options unused = { 0 };
    Skep__ServiceSpec *spec = one_off_take(copy, &unused);
    Skep__Service *made = NULL;
    int rc = up_services(copy, e);

    return rc < 0 ? rc : service_send_create(ctl_context(copy->project.ctl), spec, &made, e);
}
