#include "managerd/model/volume_use.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "common/model/compose_rules.h"
#include "common/model/reason.h"
#include "common/model/shared_files.h"
#include "common/template/task_template.h"
#include "managerd/model/anonymous.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/levels.h"

#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

bool volume_name_valid(const char *name)
{
    return strspn(name, ALNUM) > 0 && name[strspn(name, ALNUM "_.-")] == '\0' &&
           strlen(name) <= VOLUME_NAME_CHARS;
}

/* ---- from a service to names ---- */

bool volume_mount_may_bind(const Skep__Mount *m)
{
    return m->source[0] != '\0' && volume_mount_is_local(m);
}

bool volume_spec_may_bind(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task != NULL ? spec->task->container : NULL;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (volume_mount_may_bind(c->mounts[i]))
            return true;
    }
    return false;
}

bool volume_service_may_bind(const Skep__Service *service)
{
    return service->n_volumes > 0 || volume_spec_may_bind(service->spec);
}

/* Expands a name as an agent would, with `other` for all that depends on the node or the task's id.
 * Returns NULL when the result can be no volume's name. */
static const char *expand(struct arena *a, const Skep__Service *service, const char *text,
                          uint64_t slot, const char *other)
{
    const Skep__Annotations *named = service->spec->annotations;
    CLEANUP_BUF struct buf out = BUF_INIT(VOLUME_NAME_CHARS + 1);
    struct template_context c = {
        .service_id = service->id,
        .service_name = named->name,
        .service_labels = named->labels,
        .service_label_count = named->n_labels,
        .node_id = other,
        .node_hostname = other,
        .node_architecture = other,
        .node_os = other,
        .task_id = other,
        .task_name = other,
        .task_slot = slot != 0 ? arena_printf(a, "%" PRIu64, slot) : other,
    };
    struct err e = { 0 };

    if (template_expand(text, strlen(text), &c, &out, &e) < 0 || !volume_name_valid(buf_str(&out)))
        return NULL;
    return arena_strdup(a, buf_str(&out));
}

static bool same_text(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* Sets the name of a mount's volume. Returns false when the mount is not node-bound. */
static bool find_name(struct arena *a, const Skep__Service *service, uint64_t slot,
                      struct volume_use *use)
{
    const char *text = use->mount->source;

    use->name = text;
    if (!volume_mount_may_bind(use->mount))
        return false;
    if (strstr(text, "{{") == NULL)
        return volume_name_valid(text);
    /* The mover asks after every change, and the usual template needs no interpreter. */
    const char *action = strstr(text, "{{");
    if (slot != 0 && strcmp(action, "{{.Task.Slot}}") == 0) {
        use->name = arena_printf(a, "%.*s%" PRIu64, (int)(action - text), text, slot);
        use->per_slot = true;
        return volume_name_valid(use->name);
    }
    use->name = expand(a, service, text, slot, "a");
    use->per_slot = !same_text(use->name, expand(a, service, text, slot + 1, "a"));
    return same_text(use->name, expand(a, service, text, slot, "b"));
}

static bool has_one_task(const Skep__ServiceSpec *spec)
{
    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        return spec->replicated_job->max_concurrent <= 1;
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           spec->replicated->replicas <= 1;
}

bool volume_use_is_exclusive(const Skep__Service *service, const struct volume_use *use)
{
    return use->per_slot || has_one_task(service->spec);
}

static Skep__VolumePolicy policy_of(const struct store *s, const Skep__Service *service,
                                    const struct volume_use *use)
{
    const Skep__Cluster *cluster = store_cluster(s);

    if (use->mount->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
        return use->mount->volume_policy;
    if (service->spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
        return service->spec->volume_policy;
    if (use->standby_ns > 0) /* who pays for a copy does not want an empty volume */
        return SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT;
    if (cluster != NULL && cluster->spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
        return cluster->spec->volume_policy;
    bool only_data = use->anonymous ? has_one_task(service->spec)
                                    : use->together || volume_use_is_exclusive(service, use);
    return service->waits_by_default && only_data ? SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT
                                                  : SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
}

static bool has_own_policy(const Skep__Service *service, const struct volume_use *use)
{
    return use->mount->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET ||
           service->spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET;
}

static int strictness(Skep__VolumePolicy policy)
{
    return policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FAILOVER ? 3
           : policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT   ? 2
           : policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH  ? 1
                                                                 : 0;
}

static void merge_settings(const struct volume_use *from, Skep__VolumePolicy *policy,
                           int64_t *standby_ns)
{
    if (strictness(from->policy) > strictness(*policy))
        *policy = from->policy;
    if (from->standby_ns > 0 && (*standby_ns == 0 || from->standby_ns < *standby_ns))
        *standby_ns = from->standby_ns;
}

struct volume_use *volume_uses_find(const struct volume_uses *uses, const char *name)
{
    for (size_t i = 0; i < uses->count; i++) {
        if (strcmp(uses->items[i].name, name) == 0)
            return &uses->items[i];
    }
    return NULL;
}

/* A mirror replaces the policy and the standby copy, but only once the data has arrived on it. */
static void apply_mirror(const struct store *s, struct volume_use *use)
{
    bool arrived = mirrors_volume_named(s, use->name) != NULL;

    if (arrived || (use->mirror != NULL && use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH))
        use->policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT;
    if (arrived)
        use->standby_ns = 0;
}

/* The service's current spec decides also for tasks of earlier ones, which a new wish leaves
 * running.
 */
static const char *mirror_of(const Skep__Service *service, const Skep__Mount *m)
{
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; service->spec->mirror != NULL && i < c->n_mounts; i++) {
        if (strcmp(c->mounts[i]->source, m->source) == 0 && c->mounts[i]->volume_unmirrored)
            return NULL;
    }
    return mirror_name_of_spec(service->spec);
}

/* A `compose run` takes existing data where it lies. Otherwise a file whose mirror differs from
 * that of the running project would move the data for the run, and back after it. */
static const char *mirror_of_run(const struct store *s, const struct volume_use *use)
{
    const Skep__Volume *v = mirrors_volume_named(s, use->name);
    const Skep__Mirror *m = v != NULL ? mirrors_get(s, v->mirror_id) : NULL;

    if (m != NULL)
        return object_name(&m->base);
    for (v = volume_first_named(s, use->name); v != NULL; v = volume_next_named(s, v)) {
        if (volume_has_existed(v) && !v->released)
            return NULL;
    }
    return use->mirror;
}

static const char *mirror_of_anonymous(const Skep__ServiceSpec *spec, const char *target)
{
    const Skep__ContainerSpec *c = spec->task->container;

    if (!mirrors_take_anonymous(spec))
        return NULL;
    for (size_t i = 0; i < c->n_mounts; i++) {
        if (strcmp(c->mounts[i]->target, target) == 0 && c->mounts[i]->volume_unmirrored)
            return NULL;
    }
    return mirror_name_of_spec(spec);
}

static struct volume_uses uses_of(struct arena *a, const struct store *s,
                                  const Skep__Service *service, const Skep__ServiceSpec *spec,
                                  uint64_t slot)
{
    struct volume_uses uses = { 0 };

    if (!volume_spec_may_bind(spec) && service->n_volumes == 0)
        return uses;
    const Skep__ContainerSpec *c = spec->task->container;
    uses.items = arena_array(a, c->n_mounts + service->n_volumes, sizeof(*uses.items));
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];
        struct volume_use use = { .mount = m,
                                  .writes = !m->read_only,
                                  .sync = m->volume_sync || m->volume_shared };

        if (!find_name(a, service, slot, &use))
            continue;
        use.standby_ns = m->volume_standby > 0 ? m->volume_standby : service->spec->volume_standby;
        use.together = !use.per_slot && compose_shares_volume(service->spec, m);
        use.policy = policy_of(s, service, &use);
        use.one_writer = use.writes && !use.together &&
                         use.policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH &&
                         (has_own_policy(service, &use) || use.standby_ns > 0);
        use.mirror = mirror_of(service, m);
        if (compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
            use.mirror = mirror_of_run(s, &use);
        apply_mirror(s, &use);
        struct volume_use *same = volume_uses_find(&uses, use.name);

        if (same == NULL) {
            uses.items[uses.count++] = use;
            continue;
        }
        same->writes |= use.writes;
        same->sync |= use.sync;
        same->one_writer |= use.one_writer;
        merge_settings(&use, &same->policy, &same->standby_ns);
    }
    return uses;
}

/* Tells whether the replica's volume of this name was empty when its node went down. Only a mark
 * that a current agent has listed shows that: sizes and older agents are up to minutes late. */
static bool is_lost_empty(const struct store *s, const Skep__Service *service,
                          const Skep__ReplicaVolume *record)
{
    const Skep__Volume *v = volume_of_slot(s, service, record->name, record->slot);
    const Skep__Node *holder = v != NULL ? store_node(s, v->holder->node_id) : NULL;

    return v != NULL && node_is_down(holder) && !volume_is_missing(v) && v->mark != NULL &&
           strcmp(v->seen_on, v->holder->node_id) == 0 && volume_is_empty(v) &&
           (holder == NULL || level_of_node(holder) >= LEVEL_6);
}

/* An anonymous volume gets a standby copy if another volume of its task has one, because it would
 * otherwise block their failover. */
static void add_anonymous(const struct store *s, const Skep__Service *service,
                          const Skep__ReplicaVolume *v, struct volume_uses *uses)
{
    static const Skep__Mount unnamed = SKEP__MOUNT__INIT;
    const Skep__Mount *shared = shared_files_mount(service->spec, "", v->target);
    struct volume_use use = { .name = v->name,
                              .mount = shared != NULL ? shared : &unnamed,
                              .sync = shared != NULL,
                              .standby_ns = service->spec->volume_standby,
                              .per_slot = true,
                              .writes = true,
                              .anonymous = volume_name_is_anonymous(
                                  v->name, service->spec->annotations->name) };

    if (volume_uses_find(uses, v->name) != NULL)
        return;
    for (size_t i = 0; i < uses->count; i++)
        merge_settings(&uses->items[i], &use.policy, &use.standby_ns);
    use.policy = policy_of(s, service, &use);
    if (use.anonymous && v->slot != 0 && !has_own_policy(service, &use) &&
        is_lost_empty(s, service, v))
        use.policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
    use.mirror = mirror_of_anonymous(service->spec, v->target);
    apply_mirror(s, &use);
    uses->items[uses->count++] = use;
}

struct volume_uses volume_uses_of_slot(struct arena *a, const struct store *s,
                                       const Skep__Service *service, uint64_t slot)
{
    struct volume_uses uses = uses_of(a, s, service, service->spec, slot);

    for (size_t i = 0; i < service->n_volumes; i++) {
        const Skep__ReplicaVolume *v = service->volumes[i];

        if (v->slot == slot && v->generation == service->spec->task->volume_generation)
            add_anonymous(s, service, v, &uses);
    }
    return uses;
}

struct volume_uses volume_uses_of_task(struct arena *a, const struct store *s, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(s, t);
    const Skep__Service *service = store_service(s, t->service_id);
    Skep__Service removed = SKEP__SERVICE__INIT;

    if (r == NULL)
        return (struct volume_uses){ 0 };
    removed.id = t->service_id;
    removed.spec = r->spec;
    struct volume_uses uses = uses_of(a, s, service != NULL ? service : &removed, r->spec, t->slot);
    for (size_t i = 0; service != NULL && i < service->n_volumes; i++) {
        const Skep__ReplicaVolume *v = service->volumes[i];

        if (anonymous_is_of_replica(v, t) && anonymous_is_mounted(t, v->name))
            add_anonymous(s, service, v, &uses);
    }
    return uses;
}

bool volume_fresh_by_age(const struct store *s, const Skep__Service *service)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Service as_new = *service;

    if (service->waits_by_default)
        return false;
    as_new.waits_by_default = true;
    struct volume_uses is = volume_uses_of_slot(&a, s, service, 1);
    struct volume_uses would = volume_uses_of_slot(&a, s, &as_new, 1);

    for (size_t i = 0; i < is.count; i++) {
        if (is.items[i].policy != would.items[i].policy)
            return true;
    }
    return false;
}

bool volume_use_is_cache(const Skep__Service *service, const struct volume_use *use)
{
    return use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH && has_own_policy(service, use);
}

const char *volume_fresh_by_scaling(struct arena *a, const struct store *s,
                                    const Skep__Service *before, const Skep__Service *after)
{
    const struct volume_uses was = volume_uses_of_slot(a, s, before, 1);
    const struct volume_uses is = volume_uses_of_slot(a, s, after, 1);

    for (size_t i = 0; i < is.count && has_one_task(before->spec); i++) {
        const struct volume_use *use = &is.items[i], *former = volume_uses_find(&was, use->name);

        if (former != NULL && former->policy != use->policy && use->writes &&
            !volume_use_is_exclusive(after, use) &&
            use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH && !has_own_policy(after, use))
            return use->name;
    }
    return NULL;
}

bool volume_keeps_slots(const struct store *s, const Skep__Service *service)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_slot(&a, s, service, 1);

    for (size_t i = 0; i < uses.count; i++) {
        if (!volume_use_is_cache(service, &uses.items[i]))
            return true;
    }
    return false;
}

/* Several mounts may lead into one volume, as into a stored folder. */
static bool writes_only_shared(const Skep__Service *service, const struct volume_use *use)
{
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (!m->read_only && !m->volume_shared && strcmp(m->source, use->mount->source) == 0)
            return false;
    }
    return use->mount->source[0] != '\0' || use->mount->volume_shared;
}

static bool writes_alone(const struct store *s, const Skep__Service *service,
                         bool if_fresh_by_default)
{
    CLEANUP_ARENA struct arena a = { 0 };

    if (service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return false;
    struct volume_uses uses = volume_uses_of_slot(&a, s, service, 1);

    for (size_t i = 0; i < uses.count; i++) {
        const struct volume_use *use = &uses.items[i];

        bool counts = if_fresh_by_default ? !volume_use_is_cache(service, use)
                                          : use->policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;

        if (use->writes && counts && volume_use_is_exclusive(service, use) &&
            !writes_only_shared(service, use))
            return true;
    }
    return false;
}

bool volume_single_writer(const struct store *s, const Skep__Service *service)
{
    return writes_alone(s, service, false);
}

bool volume_needs_stop_first(const struct store *s, const Skep__Service *service)
{
    return writes_alone(s, service, true);
}

bool volume_is_sidecar(const Skep__Service *service, uint64_t slot)
{
    const Skep__ServiceSpec *spec = service->spec;

    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           volume_service_may_bind(service) && spec->task->network_of[0] != '\0' && slot != 0 &&
           slot <= spec->replicated->replicas;
}

const Skep__Service *volume_next_sidecar(const struct store *s, const Skep__Service *owner,
                                         uint64_t slot, const Skep__Service *after)
{
    if (owner->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return NULL;
    for (const ProtobufCMessage *o = after != NULL ? store_next(s, &after->base)
                                                   : store_first(s, SKEP__KIND__KIND_SERVICE);
         o != NULL; o = store_next(s, o)) {
        const Skep__Service *service = (const Skep__Service *)o;

        if (volume_is_sidecar(service, slot) &&
            strcmp(service->spec->task->network_of, owner->spec->annotations->name) == 0)
            return service;
    }
    return NULL;
}

/* ---- from names to objects ---- */

/* node: a hostname, or the beginning of a node's id; NULL matches every node. */
static bool is_held_by(const Skep__Volume *v, const char *node)
{
    return node == NULL || strcasecmp(v->holder->hostname, node) == 0 ||
           (strlen(node) >= VOLUME_PREFIX_CHARS &&
            strncmp(v->holder->node_id, node, strlen(node)) == 0);
}

int volume_resolve(const struct store *s, const char *ref, const Skep__Volume **ret, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *node = arena_strdup(&a, ref);
    const char *name = strsep(&node, "@");
    const Skep__Volume *any = NULL, *claimed = NULL;
    size_t count = 0, claimed_count = 0;

    for (const Skep__Volume *v = volume_first_named(s, name); v != NULL;
         v = volume_next_named(s, v)) {
        if (v->remote || !is_held_by(v, node))
            continue;
        any = v;
        count++;
        if (v->n_claims > 0 && !volume_is_dormant(s, v)) {
            claimed = v;
            claimed_count++;
        }
    }
    if (count > 1 && claimed_count != 1)
        return err_set(
            e, ERR_INVALID,
            "volume %.100s exists on %zu nodes; name one as in %.100s@%s, or give its ID "
            "('ctl volume ls' shows them)",
            name, count, name, any->holder->hostname);
    if (count > 0) {
        *ret = claimed != NULL ? claimed : any;
        return 0;
    }
    /* A short name of a volume that is gone must not match the id of another one. */
    if (strlen(ref) <= VOLUME_PREFIX_CHARS)
        return err_set(e, ERR_NOT_FOUND, "volume %s not found", ref);
    const ProtobufCMessage *found;
    int rc = store_resolve(s, SKEP__KIND__KIND_VOLUME, ref, &found, e);

    if (rc == 0)
        *ret = (const Skep__Volume *)found;
    return rc;
}

Skep__VolumeHost volume_host_of(const Skep__Node *node)
{
    Skep__VolumeHost host = SKEP__VOLUME_HOST__INIT;

    host.node_id = node->id;
    if (node->description != NULL) {
        host.hostname = node->description->hostname;
        host.host_id = node->description->host_id;
    }
    return host;
}

Skep__Volume volume_draft(struct arena *a, struct prng *prng, const char *name,
                          const Skep__Node *node)
{
    const Skep__VolumeHost holder = volume_host_of(node);
    Skep__Volume v = SKEP__VOLUME__INIT;

    v.id = arena_strdup(a, volume_new_id(name, prng).s);
    v.holder = arena_dup(a, &holder, sizeof(holder));
    v.spec = MESSAGE_NEW(a, volume_spec);
    v.spec->annotations = MESSAGE_NEW(a, annotations);
    v.spec->annotations->name = arena_strdup(a, name);
    return v;
}

void volume_commit(struct store_tx *tx, const Skep__Volume *draft)
{
    if (draft->meta != NULL)
        store_tx_update(tx, &draft->base, draft->meta->version, 0);
    else
        store_tx_create(tx, &draft->base);
}

bool volume_is_in_doubt(const Skep__Volume *v, const Skep__Node *holder)
{
    const char *now = volume_host_of(holder).host_id;

    return now[0] != '\0' && v->holder->host_id[0] != '\0' && strcmp(now, v->holder->host_id) != 0;
}

/* A host that joins again may do so before the managers have given up its former node. */
#define REJOIN_OVERLAP_NS (INT64_C(10) * 60 * 1000000000)

/* Cloned machines share an engine's id, and unrelated ones may share a hostname. */
bool volume_host_is_back(const struct store *s, const Skep__VolumeHost *host,
                         const Skep__Node *node, bool has_data)
{
    const Skep__VolumeHost now = volume_host_of(node);
    bool same_id = now.host_id[0] != '\0' && strcmp(host->host_id, now.host_id) == 0;
    bool same_name = now.hostname[0] != '\0' && strcmp(host->hostname, now.hostname) == 0;

    if ((!same_id && !same_name) || strcmp(host->node_id, node->id) == 0)
        return false;
    const Skep__Node *former = store_node(s, host->node_id);

    if (!node_is_down(former))
        return false;
    /* Two nodes that were up side by side are two hosts, whatever they say about themselves. */
    if (former != NULL && former->status->since - node->meta->created_at > REJOIN_OVERLAP_NS)
        return false;
    bool gone = former == NULL || node_reason(former) == REASON(NODE_LEFT);

    /* A host that came back under another name joined after the former node left; a clone did not.
     */
    bool joined_later = former != NULL && node->meta->created_at >= former->status->since;

    return (same_id && same_name) || (gone && has_data && (same_name || joined_later));
}

/* ---- claims ---- */

uint64_t volume_claim_slot(const Skep__Service *service, const struct volume_use *use,
                           uint64_t slot)
{
    return service_is_job(service->spec) && !use->per_slot ? 0 : slot;
}

bool volume_has_claim(const Skep__Volume *v, const char *service_name, uint64_t claim_slot)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        if (v->claims[i]->slot == claim_slot && strcmp(v->claims[i]->service, service_name) == 0)
            return true;
    }
    return false;
}

const Skep__Volume *volume_of_slot(const struct store *s, const Skep__Service *service,
                                   const char *name, uint64_t claim_slot)
{
    const Skep__Volume *v = volume_first_named(s, name);

    while (v != NULL && !volume_has_claim(v, service->spec->annotations->name, claim_slot))
        v = volume_next_named(s, v);
    return v;
}

bool volume_holds_tasks(const Skep__Volume *v)
{
    return v->operation != NULL && v->operation->holds_tasks;
}

/* ---- from an object to its users ---- */

static bool task_mounts(const struct store *s, const Skep__Task *t, const char *name)
{
    CLEANUP_ARENA struct arena a = { 0 };

    if (!task_is_on_node(t))
        return false;
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    return volume_uses_find(&uses, name) != NULL;
}

struct volume_tasks volume_tasks_on(struct arena *a, const struct store *s, const char *name,
                                    const char *node_id)
{
    struct volume_tasks tasks = { 0 };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_mounts(s, t, name))
            LIST_ADD(a, tasks.count, tasks.items, t);
    }
    return tasks;
}

bool volume_slot_exists(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    struct store_iter it;

    for (const Skep__Task *t = store_slot_tasks(s, service->id, slot, &it);
         t != NULL && t->slot == slot; t = store_iter_next(&it)) {
        if (t->desired_state < SKEP__TASK_STATE__TASK_REMOVE)
            return true;
    }
    return false;
}

bool volume_claim_is_idle(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    return service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           slot > service->spec->replicated->replicas && !volume_slot_exists(s, service, slot);
}

/* The first slot counts also at 0 replicas, so its data is still moved and copied. */
static bool claim_is_dormant(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    return slot > 1 && volume_claim_is_idle(s, service, slot);
}

bool volume_is_dormant(const struct store *s, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = store_service_named(s, v->claims[i]->service);

        if (service == NULL || !claim_is_dormant(s, service, v->claims[i]->slot))
            return false;
    }
    return v->n_claims > 0;
}

/* Returns how the service mounts v in the claim's slot, or NULL. While an update waits or is
 * paused, a task of an earlier version may be the only user. */
static const struct volume_use *claimed_use(struct arena *a, const struct store *s,
                                            const Skep__Service *service, uint64_t slot,
                                            const Skep__Volume *v)
{
    struct volume_uses uses = volume_uses_of_slot(a, s, service, slot);
    const struct volume_use *use = volume_uses_find(&uses, volume_name(v));
    struct store_iter it;

    if (use != NULL && !use->per_slot && claim_is_dormant(s, service, slot))
        return NULL;
    if (use != NULL || slot == 0)
        return use;
    for (const Skep__Task *t = store_slot_tasks(s, service->id, slot, &it);
         use == NULL && t != NULL && t->slot == slot; t = store_iter_next(&it)) {
        if (t->desired_state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        uses = volume_uses_of_task(a, s, t);
        use = volume_uses_find(&uses, volume_name(v));
    }
    return use;
}

const Skep__Service *volume_claimant(const struct store *s, const Skep__Volume *v,
                                     const Skep__VolumeClaim *claim)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Service *service = store_service_named(s, claim->service);

    return service != NULL && claimed_use(&a, s, service, claim->slot, v) != NULL ? service : NULL;
}

struct volume_settings volume_settings_of(const struct store *s, const Skep__Volume *v)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_settings settings = { 0 };

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = store_service_named(s, v->claims[i]->service);

        if (service == NULL)
            continue;
        const struct volume_use *use = claimed_use(&a, s, service, v->claims[i]->slot, v);

        if (use == NULL)
            continue;
        settings.in_use = true;
        settings.written |= use->writes;
        settings.sync |= use->sync;
        settings.mirror = settings.mirror != NULL ? settings.mirror : use->mirror;
        merge_settings(use, &settings.policy, &settings.standby_ns);
    }
    return settings;
}
