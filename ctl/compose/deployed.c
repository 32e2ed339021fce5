#include "ctl/compose/deployed.h"

#include <limits.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/model/service.h"
#include "common/text.h"
#include "ctl/ops/when.h"
#include "ctl/stack/objects.h"

struct strings compose_flag_list(struct ctl *c, const char *flag)
{
    return strings_of_flag(&c->arena, c->flags, flag);
}

struct project_options compose_options(struct ctl *c, int count)
{
    struct project_options o = { .files = compose_flag_list(c, "file"),
                                 .name = flags_string(c->flags, "project-name"),
                                 .dir = flags_string(c->flags, "project-directory"),
                                 .env_files = compose_flag_list(c, "env-file"),
                                 .profiles = compose_flag_list(c, "profile") };

    for (int i = 0; i < count; i++)
        strings_add(&c->arena, &o.services, flags_arg(c->flags, i));
    return o;
}

int compose_read_time(struct ctl *c, const char *flag, int64_t *ret, struct err *e)
{
    const char *text = flags_string(c->flags, flag);

    if (text[0] != '\0' && parse_when(text, c->now_ns, ret, e) < 0)
        return err_wrap(e, -ERR_INVALID, "--%s", flag);
    return 0;
}

/* With a unit, --timeout is ctl's global option, which scripts may write after the command. */
int compose_read_timeout(struct ctl *c, uint64_t *ret_kill_ms, struct err *e)
{
    const char *text = flags_string(c->flags, "timeout");
    uint64_t seconds = 0;
    bool plain = text_parse_u64(text, &seconds, NULL) == 0;

    if (!plain && flags_given(c->flags, "timeout") && flags_set(c->globals, "timeout", text, e) < 0)
        return err_set(e, ERR_INVALID, "invalid --timeout \"%.40s\": use a number of seconds",
                       text);
    *ret_kill_ms = plain ? MIN(seconds, UINT32_MAX) * 1000 : UINT64_MAX;
    return 0;
}

int compose_connect(struct ctl *c, struct err *e)
{
    if (ctl_client(c) != NULL)
        return 0;
    *e = (struct err){ 0 };
    return -ERR_UNAVAILABLE;
}

int compose_error(struct ctl *c, int rc, const struct err *e)
{
    return c->client == NULL && rc == -ERR_UNAVAILABLE && e->code == 0 ? CMD_EXIT_FAILED
                                                                       : ctl_error(c, rc, e);
}

/* ---- services ---- */

const char *compose_name_in(const char *stack, const char *name)
{
    size_t size = stack != NULL ? strlen(stack) : 0;

    return size > 0 && strncmp(name, stack, size) == 0 && name[size] == '_' ? name + size + 1
                                                                            : name;
}

const char *compose_name(const Skep__ServiceSpec *spec)
{
    const char *name = compose_label(spec, PROJECT_LABEL_SERVICE); /* `stack deploy` sets none */

    return name != NULL
               ? name
               : compose_name_in(compose_label(spec, STACK_LABEL), spec->annotations->name);
}

Skep__ServiceSpec *compose_planned(const struct stack_plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->services.count; i++) {
        if (strcmp(compose_name(plan->services.items[i]), name) == 0)
            return plan->services.items[i];
    }
    return NULL;
}

bool compose_is_one_off(const Skep__Service *s)
{
    const char *value = compose_label(s->spec, COMPOSE_LABEL_ONE_OFF);

    return value != NULL && strcmp(value, "True") == 0;
}

struct objects compose_without_one_offs(struct ctl *c, const struct objects *services)
{
    struct objects list = { 0 };

    for (size_t i = 0; i < services->count; i++) {
        if (!compose_is_one_off(services->items[i]->service))
            LIST_ADD(&c->arena, list.count, list.items, services->items[i]);
    }
    return list;
}

bool compose_is_orphan(const struct project *p, const Skep__Service *s)
{
    const char *name = compose_name(s->spec);

    return p != NULL && project_find(p, name) == NULL && !strings_has(&p->disabled, name);
}

static bool is_selected(const struct deployed *d, const Skep__Service *s)
{
    const char *name = compose_name(s->spec);

    if (d->named.count > 0)
        return strings_has(&d->named, name);
    return d->project == NULL || project_find(d->project, name) != NULL;
}

bool deployed_knows(const struct deployed *d, const char *name)
{
    for (size_t i = 0; i < d->all.count; i++) {
        if (strcmp(compose_name(d->all.items[i]->service->spec), name) == 0)
            return true;
    }
    return d->project != NULL;
}

int deployed_open(struct ctl *c, int count, struct deployed *ret, struct err *e)
{
    return deployed_open_with(c, compose_options(c, count), ret, e);
}

int deployed_open_with(struct ctl *c, struct project_options o, struct deployed *ret, struct err *e)
{
    int rc = deployed_open_unchecked(c, o, ret, e);

    for (size_t i = 0; rc == 0 && i < o.services.count; i++) {
        if (!deployed_knows(ret, o.services.items[i]))
            rc = err_set(e, ERR_NOT_FOUND, "no such service: %.80s", o.services.items[i]);
    }
    return rc;
}

int deployed_open_unchecked(struct ctl *c, struct project_options o, struct deployed *ret,
                            struct err *e)
{
    struct project *p = ARENA_NEW(&c->arena, struct project);
    struct deployed d = { .named = o.services, .name = project_name(&o) };

    o.quiet = o.no_env_resolution = true;
    /* As in Compose, -p without -f means that project, whatever file this directory has. */
    bool by_name = o.name[0] != '\0' && o.files.count == 0 && o.dir[0] == '\0';
    int rc = by_name ? -ERR_NOT_FOUND : project_load(c, &o, p, e);

    if (rc == 0) {
        d.project = p;
        d.name = p->name;
    } else if (rc == -ERR_NOT_FOUND && d.name != NULL) {
        rc = stack_check_name(d.name, e);
    }
    if (rc == 0)
        rc = compose_connect(c, e);
    if (rc == 0)
        rc = stack_list(c, SKEP__KIND__KIND_SERVICE, d.name, &d.all, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < d.all.count; i++) {
        if (is_selected(&d, d.all.items[i]->service))
            LIST_ADD(&c->arena, d.selected.count, d.selected.items, d.all.items[i]);
    }
    objects_index(&c->arena, &d.selected);
    *ret = d;
    return 0;
}

void deployed_select_orphans(struct ctl *c, struct deployed *d)
{
    for (size_t i = 0; i < d->all.count; i++) {
        if (compose_is_orphan(d->project, d->all.items[i]->service))
            LIST_ADD(&c->arena, d->selected.count, d->selected.items, d->all.items[i]);
    }
    objects_index(&c->arena, &d->selected);
}

static bool is_depended_on(const Skep__Service *s, const struct objects *others)
{
    for (size_t i = 0; i < others->count; i++) {
        const Skep__ServiceSpec *spec = others->items[i]->service->spec;

        for (size_t k = 0; k < spec->n_depends_on; k++) {
            if (strcmp(spec->depends_on[k]->service, service_name(s)) == 0)
                return true;
        }
    }
    return false;
}

struct objects compose_next_wave(struct arena *a, struct objects *rest)
{
    struct objects wave = { 0 }, later = { 0 };

    for (size_t i = 0; i < rest->count; i++) {
        struct objects *to = is_depended_on(rest->items[i]->service, rest) ? &later : &wave;

        LIST_ADD(a, to->count, to->items, rest->items[i]);
    }
    /* Managers refuse cycles, but an empty wave must not make the caller loop for ever. */
    *rest = wave.count > 0 ? later : wave;
    return wave.count > 0 ? wave : later;
}

/* ---- tasks and nodes ---- */

int compose_tasks(struct context *c, const struct objects *services, struct objects *ret,
                  struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;

    for (size_t i = 0; i < services->count; i++)
        LIST_ADD(c->arena, f.n_service_ids, f.service_ids, services->items[i]->service->id);
    *ret = (struct objects){ 0 };
    return services->count > 0 ? object_list(c, SKEP__KIND__KIND_TASK, &f, ret, e) : 0;
}

static bool same_replica(const Skep__ServiceSpec *spec, const Skep__Task *a, const Skep__Task *b)
{
    return service_is_global(spec) ? strcmp(a->node_id, b->node_id) == 0 : a->slot == b->slot;
}

/* A rollback keeps the task that still serves, although the update's failed task is younger. */
static bool outlasts(const Skep__Service *s, const Skep__Task *older, const Skep__Task *younger)
{
    if (younger->spec_version == s->meta->spec_version ||
        younger->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN)
        return false;
    return older->desired_state == SKEP__TASK_STATE__TASK_RUNNING ||
           (older->running_at != 0 && older->status != NULL && younger->status != NULL &&
            older->status->applied_at > younger->status->applied_at);
}

static bool supersedes(const Skep__Service *s, const Skep__Task *other, const Skep__Task *t)
{
    if (other->attempt > t->attempt)
        return !outlasts(s, t, other);
    return other->attempt < t->attempt && outlasts(s, other, t);
}

bool compose_is_newest(const Skep__Service *s, const Skep__Task *t, const struct objects *tasks)
{
    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *other = tasks->items[i]->task;

        if (supersedes(s, other, t) && strcmp(other->service_id, t->service_id) == 0 &&
            same_replica(s->spec, t, other))
            return false;
    }
    return true;
}

bool compose_has_given_up(const Skep__Service *s, const struct objects *tasks)
{
    for (size_t i = 0; s->spec->schedule == NULL && i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (strcmp(t->service_id, s->id) == 0 && t->status != NULL &&
            t->desired_state == SKEP__TASK_STATE__TASK_SHUTDOWN &&
            (t->status->state == SKEP__TASK_STATE__TASK_FAILED ||
             t->status->state == SKEP__TASK_STATE__TASK_REJECTED) &&
            compose_is_newest(s, t, tasks))
            return true;
    }
    return false;
}

bool compose_has_completed(const Skep__Service *s, const struct objects *tasks)
{
    bool completed = false;

    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (strcmp(t->service_id, s->id) != 0 || !compose_is_newest(s, t, tasks))
            continue;
        if (t->status == NULL || t->status->state != SKEP__TASK_STATE__TASK_COMPLETE)
            return false;
        completed = true;
    }
    return completed;
}

bool compose_reads_host_files(const Skep__ServiceSpec *spec)
{
    return compose_keeps_replicas(spec) && compose_label(spec, BINDS_LABEL_DIR) != NULL;
}

bool compose_runs_on(const Skep__Node *node)
{
    char host[_POSIX_HOST_NAME_MAX + 1] = "";

    return gethostname(host, sizeof(host) - 1) == 0 && strcmp(node_name(node), host) == 0;
}

/* A name alone proves little: a laptop and a server may both be called "debian". */
static bool is_member_as(struct ctl *c, const Skep__Node *node)
{
    const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST };
    const char *identity = client_options_of(c->client).identity_dir;
    struct addrinfo *address = NULL;

    if (c->tunnel == NULL && identity != NULL &&
        access(arena_printf(&c->arena, "%s/node.pem", identity), F_OK) == 0)
        return true;
    if (node->status == NULL || getaddrinfo(node->status->address, NULL, &hints, &address) != 0)
        return false;
    CLEANUP_CLOSE int fd = fd_socket(address->ai_family, SOCK_DGRAM);
    bool has_address = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) == 0;

    freeaddrinfo(address);
    return has_address;
}

const Skep__Node *compose_this_node(struct ctl *c, const struct objects *nodes)
{
    Skep__Node *self = NULL;

    if (strncmp(client_name(c->client), "unix://", strlen("unix://")) == 0)
        return node_get(ctl_context(c), "self", &self, NULL) == 0 ? self : NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        if (compose_runs_on(nodes->items[i]->node) && is_member_as(c, nodes->items[i]->node))
            return nodes->items[i]->node;
    }
    return NULL;
}
