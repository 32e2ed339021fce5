/* Plans the copy that a drill starts: its services, their data, and the one node that runs it. The
 * copy has its own network, volumes, secrets and configs, so it holds nothing of production. */
#include "common/assert.h"
#include "common/message.h"
#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/disk_reserve.h"
#include "common/model/kept_logs.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "common/text_match.h"
#include "managerd/backups/core/finder.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/model/constraint.h"
#include "managerd/model/control.h"
#include "managerd/model/restores.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

enum { SERVICES_MAX = 100 };

struct member {
    Skep__Service original; /* with the spec that serves */
    Skep__ServiceSpec *spec;
    const char *unfit, *lacking; /* why it is left out; data that the backup should have */
};

struct copy {
    struct backup_pass *p;
    struct arena *a;
    const struct store *s;
    struct restore_range range;
    struct member members[SERVICES_MAX];
    size_t count;
    bool has_data;
    struct restore_part parts[BACKUP_ITEMS_MAX];
    struct restore_plan plan;
    Skep__BackupStep *removal;
};

/* clang-format off */
/* A field that is in neither list leaves its service out. */
static const char *const kept[] = {
    "image", "command", "args", "hostname", "domainname", "env", "dir", "user", "groups", "tty", "open_stdin", "read_only", "init",
    "stop_signal", "healthcheck", "ready_check", "secrets", "configs", "hosts", "dns_options", "sysctls", "cap_drop",
    "registry_auth", "ulimits", "no_new_privileges", "shm_size",
};
/* The copy runs without these, or with values of its own. */
static const char *const dropped[] = {
    "labels", "stdin_once", "stop_grace_period", "mounts", "dns_nameservers", "dns_search", "oom_score_adj", "oom_kill_disable",
    "cpu_shares", "cpuset_cpus", "cgroup_parent", "on_unhealthy", "seccomp", "seccomp_profile", "apparmor", "apparmor_profile",
    "selinux_disable", "storage_options",
};
/* clang-format on */

static char *drill_name(const struct backup_pass *p, const char *name)
{
    return arena_printf(p->arena, DRILL_STACK "_%s", p->run->id, name);
}

static Skep__ContainerSpec *container_of(struct arena *a, const Skep__ContainerSpec *original,
                                         const char **ret_unfit)
{
    Skep__ContainerSpec *c = (Skep__ContainerSpec *)message_clone_arena(a, &original->base);

    for (unsigned i = 0; i < c->base.descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &c->base.descriptor->fields[i];

        if (message_field_count(&c->base, f) == 0 || TEXT_IS_IN(f->name, kept))
            continue;
        if (!TEXT_IS_IN(f->name, dropped))
            *ret_unfit = arena_printf(a, "it has the setting %s", f->name);
        message_field_clear(&c->base, f);
    }
    c->cpu_shares = 2; /* the lowest */
    c->oom_score_adj = 1000;
    c->stop_grace_period = TEXT_NS_PER_S;
    c->on_unhealthy = SKEP__UNHEALTHY_ACTION__UNHEALTHY_REPORT;
    return c;
}

/* Compose's default, `restart: no`, does not tell a migration from a server. */
static bool runs_once(const struct store *s, const Skep__Service *service)
{
    struct store_iter it;
    bool completed = false;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it))
        completed |= task_completed(t);
    return service_is_job(service->spec) || (completed && service_may_complete(service->spec) &&
                                             backup_running_task(s, service->id, NULL) == NULL);
}

static void add_label(struct arena *a, Skep__ServiceSpec *spec, const char *key, const char *value)
{
    Skep__KeyValue *label = MESSAGE_NEW(a, key_value);

    label->key = (char *)key;
    label->value = (char *)value;
    LIST_ADD(a, spec->annotations->n_labels, spec->annotations->labels, label);
    LIST_ADD(a, spec->task->container->n_labels, spec->task->container->labels, label);
}

/* All of production's names for the service lead to its copy. */
static void add_network(const struct backup_pass *p, const Skep__ServiceSpec *from,
                        Skep__TaskSpec *task, const char **ret_unfit)
{
    Skep__NetworkAttachmentConfig *own = MESSAGE_NEW(p->arena, network_attachment_config);

    restore_list_add(p->arena, &own->aliases, &own->n_aliases, from->annotations->name);
    for (size_t i = 0; i < from->task->n_networks; i++) {
        const Skep__NetworkAttachmentConfig *n = from->task->networks[i];
        const ProtobufCMessage *network =
            store_get(p->env->store, SKEP__KIND__KIND_NETWORK, n->target);

        if (network != NULL && same(object_name(network), "host"))
            *ret_unfit = "it uses the host's network";
        for (size_t k = 0; k < n->n_aliases; k++)
            restore_list_add(p->arena, &own->aliases, &own->n_aliases, n->aliases[k]);
    }
    LIST_ADD(p->arena, task->n_networks, task->networks, own);
}

static Skep__ServiceSpec *drill_spec(const struct backup_pass *p, const Skep__Service *original,
                                     const char **ret_unfit)
{
    struct arena *a = p->arena;
    const Skep__ServiceSpec *from = original->spec;
    Skep__ServiceSpec *spec = MESSAGE_NEW(a, service_spec);
    Skep__TaskSpec *task = spec->task = MESSAGE_NEW(a, task_spec);
    const char *stack = arena_printf(a, DRILL_STACK, p->run->id);
    const bool hides_logs = from->task->log_driver && same(from->task->log_driver->name, "none");

    spec->annotations = MESSAGE_NEW(a, annotations);
    spec->annotations->name = drill_name(p, from->annotations->name);
    spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    spec->replicated = MESSAGE_NEW(a, replicated_mode);
    spec->replicated->replicas = 1;
    spec->never_pulls = from->never_pulls;
    spec->volume_policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH; /* no drain waits for it */
    spec->endpoint = MESSAGE_NEW(a, endpoint_spec);
    spec->endpoint->mode = from->endpoint->mode;
    spec->backup = MESSAGE_NEW(a, backup_spec);
    spec->backup->check = from->backup != NULL ? from->backup->check : (char *)"";
    task->container = container_of(a, from->task->container, ret_unfit);
    task->resources = MESSAGE_NEW(a, resource_requirements);
    task->resources->limits = from->task->resources != NULL ? from->task->resources->limits : NULL;
    task->log_driver = MESSAGE_NEW(a, driver);
    task->log_driver->name = (char *)(hides_logs ? "none" : "json-file");
    task->restart = MESSAGE_NEW(a, restart_policy);
    task->restart->delay = 2 * TEXT_NS_PER_S;
    task->restart->may_exit = runs_once(p->env->store, original);
    if (task->restart->may_exit)
        task->restart->condition = SKEP__RESTART_CONDITION__RESTART_ON_FAILURE;
    add_network(p, from, task, ret_unfit);
    add_label(a, spec, STACK_LABEL, stack);
    add_label(a, spec, KEPT_NEVER_LABEL, p->run->drill->stack);
    /* Like a `compose run`, it keeps no anonymous volume, and no backup or recovery has it. */
    add_label(a, spec, COMPOSE_LABEL_ONE_OFF, "True");
    if (compose_rules_apply(from)) {
        add_label(a, spec, PROJECT_LABEL, stack);
        add_label(a, spec, PROJECT_LABEL_SERVICE, compose_label(from, PROJECT_LABEL_SERVICE));
    }
    if (from->task->network_of[0] != '\0')
        *ret_unfit = "it uses another service's network";
    if (from->schedule != NULL || original->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        *ret_unfit = "it is stopped, or runs on a schedule";
    return spec;
}

static const Skep__BackupSnapshot *snapshot_of(const struct copy *c, const struct backup_item *it)
{
    return restore_newest(c->range, restore_find_path(c->s, &c->p->all, it, c->range));
}

/* Returns the host's folder that a mount binds, if the service's backups have it. A volume cannot
 * stand in for a bound file, and only the sizes tell that an item may be one. */
static const struct backup_item *bound_folder(const struct copy *c, const struct member *m,
                                              const Skep__Mount *mount)
{
    const char *path = bind_data_path(c->a, m->original.spec, mount);

    for (const struct backup_item *it = c->p->all.items; it < c->p->all.items + c->p->all.count;
         it++) {
        if (it->item->type != ITEM(FOLDER) || !same(path, it->item->name) ||
            !text_list_has(it->service_ids, it->service_count, m->original.id))
            continue;
        const Skep__BackupSnapshot *s = snapshot_of(c, it);

        if (s == NULL ? !it->item->disposable
                      : s->files && (s->files->count != 1 || s->files->bytes != s->size_bytes))
            return it;
    }
    return NULL;
}

/* Gives the copy its own volume, with the snapshot that a restore would put into the original. */
static void add_volume(struct copy *c, struct member *m, Skep__Mount from, const char *name)
{
    const Skep__Volume *v = volume_of_slot(c->s, &m->original, name, 1);
    const struct backup_item *folder = bound_folder(c, m, &from);
    const Skep__BackupSnapshot *found = folder != NULL ? snapshot_of(c, folder) : NULL;
    Skep__Mount *mount = MESSAGE_NEW(c->a, mount);
    Skep__BackupItem *item = MESSAGE_NEW(c->a, backup_item);

    for (const struct backup_item *it = c->p->all.items; it < c->p->all.items + c->p->all.count;
         it++) {
        if (v == NULL && same(it->item->name, name))
            v = it->volume;
        if (v != NULL && it->volume == v)
            found = snapshot_of(c, it);
    }
    /* Volumes of one name on two nodes have different data. */
    item->name = drill_name(c->p, v == NULL || v == volume_first_named(c->s, name) ? name : v->id);
    if (folder != NULL)
        item->name = drill_name(c->p, arena_printf(c->a, "folder.%td", folder - c->p->all.items));
    mount->type = SKEP__MOUNT__TYPE__VOLUME;
    mount->source = item->path = item->name;
    mount->target = from.target;
    mount->read_only = from.read_only;
    mount->volume_nocopy = from.volume_nocopy || folder != NULL;
    mount->volume_subpath = from.volume_subpath;
    LIST_ADD(c->a, m->spec->task->container->n_mounts, m->spec->task->container->mounts, mount);
    item->type = ITEM(VOLUME);
    item->disposable = finder_volume_use(c->s, &m->original, 1, name).disposable;
    if (found != NULL && m->spec->task->container->hostname[0] == '\0')
        m->spec->task->container->hostname = found->replica_hostname;
    if (found == NULL && !item->disposable && (v == NULL || !volume_is_empty(v)))
        m->lacking = name;
    if (text_list_has(c->removal->service_ids, c->removal->n_service_ids, item->name))
        return;
    LIST_ADD(c->a, c->removal->n_service_ids, c->removal->service_ids, item->name);
    if (found == NULL || c->plan.part_count == BACKUP_ITEMS_MAX)
        return;
    Skep__BackupSnapshot *snapshot = restore_snapshot_for(c->a, found, item);

    snapshot->description = (char *)""; /* it has the original's labels */
    c->has_data |= !item->disposable && (folder == NULL || !folder->item->disposable);
    c->parts[c->plan.part_count++] = (struct restore_part){ .snapshot = snapshot, .group = "all" };
}

/* Adds the mounts, or with `only_checks` finds one that cannot be copied. */
static void add_mounts(struct copy *c, struct member *m, bool only_checks)
{
    const Skep__ContainerSpec *from = m->original.spec->task->container;
    const struct volume_uses uses = volume_uses_of_slot(c->a, c->s, &m->original, 1);
    Skep__ContainerSpec *to = m->spec->task->container;

    for (size_t i = 0; i < from->n_mounts; i++) {
        Skep__Mount *mount = from->mounts[i];
        const Skep__Volume *v = volume_first_named(c->s, mount->source);

        if (same(mount->source, "/etc/localtime") || same(mount->source, "/etc/timezone"))
            continue; /* the copy does without the host's time zone */
        if (bound_folder(c, m, mount) != NULL) {
            if (!only_checks)
                add_volume(c, m, *mount, mount->source);
        } else if (mount->source[0] != '\0' &&
                   (volume_uses_find(&uses, mount->source) == NULL || (v != NULL && v->remote)))
            m->unfit = arena_printf(c->a, "it mounts %.100s, which has no copy", mount->source);
        else if (mount->type != SKEP__MOUNT__TYPE__TMPFS && !volume_mount_is_local(mount))
            m->unfit = arena_printf(c->a, "its mount at %.100s has no copy", mount->target);
        else if (!only_checks && mount->source[0] != '\0')
            add_volume(c, m, *mount, mount->source);
        else if (!only_checks && (!volume_mount_is_local(mount) || m->original.n_volumes == 0))
            LIST_ADD(c->a, to->n_mounts, to->mounts, mount); /* a tmpfs, or new with each task */
    }
    for (size_t i = 0; i < m->original.n_volumes; i++) {
        const Skep__ReplicaVolume *v = m->original.volumes[i];
        const struct volume_use *use = volume_uses_find(&uses, v->name);

        if (v->slot == 0)
            m->unfit = "it has an anonymous volume on each node";
        else if (!only_checks && use != NULL && use->mount->source[0] == '\0')
            add_volume(c, m,
                       (Skep__Mount){ .type = SKEP__MOUNT__TYPE__VOLUME,
                                      .source = (char *)"",
                                      .target = v->target,
                                      .volume_subpath = (char *)"" },
                       v->name);
    }
}

static bool is_in_copy(const struct copy *c, const char *name)
{
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        if (same(object_name(&m->original.base), name))
            return m->unfit == NULL;
    }
    return false;
}

static void leave_out_dependents(struct copy *c)
{
    for (struct member *m = c->members; m < c->members + c->count; m++) {
        for (size_t i = 0; m->unfit == NULL && i < m->original.spec->n_depends_on; i++) {
            const Skep__Dependency *d = m->original.spec->depends_on[i];

            if (d->optional || is_in_copy(c, d->service))
                continue;
            m->unfit = arena_printf(c->a, "it depends on %s", d->service);
            leave_out_dependents(c); /* an earlier service may depend on this one */
        }
    }
}

bool drill_has_room(const struct core_env *env, const Skep__Node *node, uint64_t bytes)
{
    if (node_is_down(node) || node_unfit_for_tasks(node) || node_disk_full(node) ||
        node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return false;
    const Skep__NodeHealth *h =
        env->heartbeat != NULL ? env->heartbeat(env->dispatcher_ctx, node->id, &(uint64_t){ 0 })
                               : NULL;

    if (h == NULL || h->disk == NULL || h->usage == NULL || node->description->resources == NULL)
        return bytes == 0;
    for (size_t i = 0; bytes == 0 && i < h->n_memory_kills; i++) {
        const Skep__Service *victim = store_service(env->store, h->memory_kills[i]->service_id);

        if (victim != NULL && drill_owns(env->store, object_name(&victim->base)))
            return false;
    }
    return h->disk->free_bytes >= bytes + disk_reserve_bytes(h->disk->size_bytes) &&
           h->usage->memory_bytes <
               (uint64_t)node->description->resources->memory_bytes / 10 * (bytes > 0 ? 7 : 9);
}

/* The disk must hold the data twice, so that a backup still has room for its copy. No node
 * may meet the constraints of all services, so the best meets most of them. */
static const Skep__Node *choose_node(struct copy *c)
{
    const Skep__Node *best = NULL;
    size_t most = 0;
    uint64_t bytes = 1;

    for (size_t i = 0; i < c->plan.part_count; i++)
        bytes += 2 * MIN(c->parts[i].snapshot->size_bytes, UINT64_C(1) << 50);
    EACH_OBJECT (Skep__Node, node, c->s, SKEP__KIND__KIND_NODE) {
        bool fits = level_of_node(node) >= LEVEL_8 && node->description->engine != NULL &&
                    drill_has_room(c->p->env, node, bytes);
        size_t score = 1;

        for (size_t i = 0; fits && i < c->count; i++) {
            const Skep__Placement *placement = c->members[i].original.spec->task->placement;

            fits = c->members[i].unfit != NULL || node_platform_match(placement, node);
            score += node_constraints_match(placement, node);
        }
        if (fits && score > most) {
            best = node;
            most = score;
        }
    }
    return best;
}

static char *created(struct copy *c, struct id id)
{
    LIST_ADD(c->a, c->removal->n_service_ids, c->removal->service_ids, arena_strdup(c->a, id.s));
    return c->removal->service_ids[c->removal->n_service_ids - 1];
}

Skep__BackupStep *drill_new_step(struct arena *a, Skep__BackupStep__Action action, char *name)
{
    Skep__BackupStep *step = MESSAGE_NEW(a, backup_step);

    step->action = action;
    step->snapshot = MESSAGE_NEW(a, backup_snapshot);
    step->snapshot->item = MESSAGE_NEW(a, backup_item);
    step->snapshot->item->name = name;
    return step;
}

/* A deploy could not remove or replace a secret that the copy shared with production. */
static void copy_file(struct copy *c, Skep__Kind kind, char **id, char **name)
{
    const ProtobufCMessage *found = store_get(c->s, kind, *id);
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__Secret secret = SKEP__SECRET__INIT;
    Skep__Config config = SKEP__CONFIG__INIT;

    if (found == NULL || store_tx_full(c->p->tx))
        return;
    secret.id = config.id = *id = created(c, id_from_prng(c->p->env->prng));
    annotations.name = *name = drill_name(c->p, *id);
    if (kind == SKEP__KIND__KIND_SECRET) {
        secret.spec = arena_dup(c->a, ((const Skep__Secret *)found)->spec, sizeof(*secret.spec));
        secret.spec->annotations = &annotations;
    } else {
        config.spec = arena_dup(c->a, ((const Skep__Config *)found)->spec, sizeof(*config.spec));
        config.spec->annotations = &annotations;
    }
    store_tx_create(c->p->tx, secret.spec != NULL ? &secret.base : &config.base);
}

static int create_service(struct copy *c, const struct member *m, char *network_id, struct err *e)
{
    const Skep__ServiceSpec *from = m->original.spec;
    Skep__TaskSpec *task = m->spec->task;
    Skep__ContainerSpec *k = task->container;
    Skep__Constraint *tie = MESSAGE_NEW(c->a, constraint);
    Skep__Service service = SKEP__SERVICE__INIT;

    tie->key = (char *)"node.id";
    tie->value = c->removal->node_id;
    task->placement = MESSAGE_NEW(c->a, placement);
    LIST_ADD(c->a, task->placement->n_constraints, task->placement->constraints, tie);
    task->networks[0]->target = network_id;
    for (size_t i = 0; i < from->n_depends_on; i++) {
        Skep__Dependency *d = arena_dup(c->a, from->depends_on[i], sizeof(*d));

        d->service = drill_name(c->p, d->service);
        if (is_in_copy(c, from->depends_on[i]->service))
            LIST_ADD(c->a, m->spec->n_depends_on, m->spec->depends_on, d);
    }
    for (size_t i = 0; i < k->n_secrets; i++)
        copy_file(c, SKEP__KIND__KIND_SECRET, &k->secrets[i]->secret_id,
                  &k->secrets[i]->secret_name);
    for (size_t i = 0; i < k->n_configs; i++)
        copy_file(c, SKEP__KIND__KIND_CONFIG, &k->configs[i]->config_id,
                  &k->configs[i]->config_name);
    if (store_tx_full(c->p->tx))
        return err_set(e, ERR_TOO_BIG, "its services, secrets and configs are too large");
    int rc = control_validate_service(m->spec, c->a, &service.spec, e);

    if (rc < 0)
        return err_wrap(e, rc, "service %s", from->annotations->name);
    service.id = created(c, id_from_prng(c->p->env->prng));
    service.run_state = SKEP__RUN_STATE__RUN_STOPPED;
    service.endpoint = MESSAGE_NEW(c->a, endpoint);
    service.endpoint->spec = service.spec->endpoint;
    store_tx_create(c->p->tx, &service.base);
    for (int i = 0; i <= (service.spec->backup != NULL); i++) {
        Skep__BackupStep *step =
            drill_new_step(c->a, i == 0 ? ACTION(AWAIT) : ACTION(TEST), from->annotations->name);

        step->node_id = tie->value;
        LIST_ADD(c->a, c->p->run->n_steps, c->p->run->steps, step);
        restore_list_add(c->a, &step->service_ids, &step->n_service_ids, service.id);
    }
    return 0;
}

static int create_objects(struct copy *c, struct err *e)
{
    const struct control_env env = { .core = c->p->env, .arena = c->a };
    Skep__NetworkCreateRequest request = SKEP__NETWORK_CREATE_REQUEST__INIT;
    struct control_subject subject = { 0 };

    request.spec = MESSAGE_NEW(c->a, network_spec);
    request.spec->annotations = MESSAGE_NEW(c->a, annotations);
    request.spec->annotations->name = drill_name(c->p, "network");
    request.spec->driver = MESSAGE_NEW(c->a, driver);
    request.spec->driver->name = (char *)"overlay";
    request.spec->internal = true;
    int rc = control_network_create(&env, &request.base, c->p->tx, &subject, e);
    char *network_id = created(c, subject.id);

    for (size_t i = 0; i < c->plan.part_count; i++)
        c->parts[i].node_id = c->removal->node_id;
    const Skep__BackupRun *restore = restore_new_run(c->p->env, c->a, &c->plan);

    for (size_t i = 0; i < restore->n_steps; i++)
        LIST_ADD(c->a, c->p->run->n_steps, c->p->run->steps, restore->steps[i]);
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        rc = c->members[i].unfit == NULL ? create_service(c, &c->members[i], network_id, e) : 0;
    LIST_ADD(c->a, c->p->run->n_steps, c->p->run->steps, c->removal);
    return rc;
}

/* Volumes may have their own schedules, so this takes the newest backup with the most of them. */
static struct restore_range choose_backup(const struct backup_pass *p, struct restore_range all)
{
    struct restore_range best = {};

    for (size_t i = 0, most = 0; i < all.count;) {
        struct restore_range one = { all.snapshots + i, 0 };
        size_t score = 1;

        for (; i < all.count && same(all.snapshots[i]->run_id, one.snapshots[0]->run_id); i++) {
            const Skep__BackupItem *item = all.snapshots[i]->item;
            const struct backup_item *present = backup_items_get(&p->all, item->path);

            one.count++;
            if (same(item->stack, p->run->drill->stack) && backup_item_is_files(item))
                score = MAX(score, 2U) + (present != NULL && present->service_count > 0);
        }
        if (score > most) {
            best = one;
            most = score;
        }
    }
    return best;
}

static void leave_out(struct copy *c, char *name, const char *why)
{
    Skep__BackupRun *run = c->p->run;

    LIST_ADD(c->a, run->drill->n_left_out, run->drill->left_out, name);
    LIST_ADD(c->a, run->n_notes, run->notes,
             arena_printf(c->a, "Left out: %s, because %s.", name, why));
}

void drill_plan(struct backup_pass *p, struct restore_range range)
{
    struct copy *c = ARENA_NEW(p->arena, struct copy);
    struct err e = { 0 };

    *c = (struct copy){ .p = p, .a = p->arena, .s = p->env->store, .plan.parts = c->parts };
    c->range = choose_backup(p, range);
    ASSERT(c->range.count > 0);
    p->run->drill->backup_id = c->range.snapshots[0]->run_id;
    EACH_OBJECT (Skep__Service, service, c->s, SKEP__KIND__KIND_SERVICE) {
        if (!drill_concerns(service, p->run->drill->stack))
            continue;
        if (c->count == SERVICES_MAX) {
            drill_decide(p, DRILL_OUTCOME(UNTRIED), "a drill takes at most 100 services");
            return;
        }
        struct member *m = &c->members[c->count++];

        m->original = *service;
        m->original.spec = (Skep__ServiceSpec *)backup_serving_spec(c->s, service);
        m->spec = drill_spec(p, &m->original, &m->unfit);
        add_mounts(c, m, true);
    }
    leave_out_dependents(c);
    c->removal = drill_new_step(c->a, ACTION(REMOVE), p->run->drill->stack);
    for (struct member *m = c->members; m < c->members + c->count; m++) {
        char *name = m->original.spec->annotations->name;

        if (m->unfit == NULL)
            add_mounts(c, m, false);
        else
            leave_out(c, name, m->unfit);
        if (m->unfit != NULL && m->spec->backup->check[0] != '\0')
            drill_decide(p, DRILL_OUTCOME(UNTRIED),
                         arena_printf(c->a, "the check of %s cannot run: %s", name, m->unfit));
        if (m->lacking != NULL)
            drill_decide(
                p, DRILL_OUTCOME(FAILED),
                arena_printf(
                    c->a,
                    "the backup lacks %s of service %s; if that is new, run 'ctl backup run' first",
                    m->lacking, name));
    }
    if (!c->has_data)
        drill_decide(p, DRILL_OUTCOME(FAILED), "no deployed service with data can run in a copy");
    const Skep__Node *node = choose_node(c);

    if (node == NULL)
        drill_decide(p, DRILL_OUTCOME(UNTRIED), "no node has room for the copy");
    if (node == NULL || p->run->drill->outcome != DRILL_OUTCOME(UNKNOWN))
        return;
    c->removal->node_id = node->id;
    if (create_objects(c, &e) < 0) {
        store_tx_clear(p->tx);
        p->run->n_steps = 1;
        drill_decide(p, DRILL_OUTCOME(UNTRIED), arena_strdup(c->a, e.message));
    }
}
