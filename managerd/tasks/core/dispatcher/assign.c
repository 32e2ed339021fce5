/* Sends a node its assignments, as differences from those that its agent knows.
 *
 * A session remembers the set of tasks its last answer described (known) and the ids that changed
 * since (dirty). A task is told of when it is assigned, when its desired state rises and when it
 * goes away; the statuses the agent itself reported are not sent back to it. */
#include "managerd/tasks/core/dispatcher/internal.h"

#include <string.h>

#include "common/model/reason.h"
#include "common/model/service.h"
#include "managerd/model/protected.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/mirrors.h"
#include "managerd/store/each.h"

/* Tells whether the node's agent has to run t: the task is at least ASSIGNED to that node. Leaves
 * out attached containers, which the agent knows by itself. */
static bool belongs_to_node(const Skep__Task *t, const char *node_id)
{
    return strcmp(t->node_id, node_id) == 0 && t->status != NULL && !task_is_attached(t) &&
           t->status->state >= SKEP__TASK_STATE__TASK_ASSIGNED;
}

static bool change_matters(const Skep__Task *before, const Skep__Task *after)
{
    if (before == NULL || after == NULL)
        return true;
    return before->desired_state != after->desired_state ||
           before->status->state < SKEP__TASK_STATE__TASK_ASSIGNED ||
           before->n_networks != after->n_networks;
}

void assign_tell(struct dispatcher *d, const char *node_id, const char *task_id)
{
    struct session *s = session_find(d, node_id);

    if (s == NULL || s->closed)
        return;
    if (s->incomplete && s->resume_after[0] == '\0')
        return; /* a complete set is due anyway */
    if (drain_holds(d, task_id)) {
        (void)known_remove(&s->dirty, task_id); /* told when the hold is over */
        return;
    }
    known_add(&s->dirty, task_id);
    if (s->parked != NULL)
        session_queue(d, s);
}

void assign_mark(struct dispatcher *d, const struct store_event *ev)
{
    const Skep__Task *before = (const Skep__Task *)ev->before;
    const Skep__Task *after = (const Skep__Task *)ev->after;
    const Skep__Task *t = after != NULL ? after : before;

    files_mark(d, before, after);
    if (t->node_id[0] == '\0' ||
        (!change_matters(before, after) && !logins_expire(d->index.store, before, after)))
        return;
    assign_tell(d, t->node_id, t->id);
}

void assign_note_protection(struct dispatcher *d, const Skep__Project *project)
{
    const struct store *s = d->index.store;

    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        const Skep__Revision *r = task_is_on_node(t) ? store_task_revision(s, t) : NULL;
        const Skep__Project *own = r != NULL ? protected_service(s, r->spec) : NULL;

        if (own != NULL && strcmp(own->id, project->id) == 0)
            assign_tell(d, t->node_id, t->id);
    }
}

void assign_want_beat(struct dispatcher *d, struct session *s)
{
    s->beat_due = true;
    if (s->parked != NULL)
        session_queue(d, s);
}

void dispatcher_nudge(struct dispatcher *d, const char *node_id)
{
    struct session *s = session_find(d, node_id);

    if (s == NULL || s->closed)
        return;
    s->nudged = true;
    if (s->parked != NULL)
        session_queue(d, s);
}

void assign_note_role(struct dispatcher *d, const Skep__Node *before, const Skep__Node *after)
{
    struct session *s;

    if (before == NULL || after == NULL || before->role == after->role)
        return;
    s = session_find(d, after->id);
    if (s != NULL && !s->closed)
        assign_want_beat(d, s);
}

void assign_nothing(Skep__AssignmentsResponse *ret)
{
    skep__assignments_response__init(ret);
    ret->complete = true;
}

static bool assign_pending(const struct session *s)
{
    return s->incomplete || s->dirty != NULL || s->files_stale || s->beat_due || s->nudged;
}

void assign_forget(struct session *s)
{
    known_clear(&s->known);
    known_clear(&s->dirty);
    known_clear(&s->secrets);
    known_clear(&s->configs);
    s->files_stale = false;
}

/* A service without a log driver of its own gets the cluster's default, at the latest moment: now.
 */
static Skep__ServiceSpec *with_log_driver(const struct assignments *an,
                                          const Skep__ServiceSpec *spec)
{
    const Skep__Cluster *cluster = store_cluster(an->env->store);

    if (spec->task->log_driver != NULL || cluster == NULL || cluster->spec->log_driver == NULL)
        return (Skep__ServiceSpec *)spec;
    Skep__ServiceSpec *copy = arena_dup(an->arena, spec, sizeof(*spec));

    copy->task = arena_dup(an->arena, spec->task, sizeof(*spec->task));
    copy->task->log_driver = cluster->spec->log_driver;
    return copy;
}

/* An agent before 0.6.0 would refuse all its assignments for this value, which no agent needs. */
static Skep__UpdateConfig *without_auto(struct arena *a, Skep__UpdateConfig *config)
{
    if (config == NULL || config->order != SKEP__UPDATE_ORDER__ORDER_AUTO)
        return config;
    config = arena_dup(a, config, sizeof(*config));
    config->order = SKEP__UPDATE_ORDER__ORDER_START_FIRST;
    return config;
}

/* The settings that a network takes over from a --config-only one. */
static Skep__Network *with_config(const struct assignments *an, const Skep__Network *n)
{
    const struct store *s = an->env->store;
    const char *from = n->spec->config_from;
    const Skep__Network *config = NULL;

    if (from[0] != '\0')
        config = (const Skep__Network *)store_find_name(s, SKEP__KIND__KIND_NETWORK, from);
    if (config == NULL && from[0] != '\0')
        config = (const Skep__Network *)store_get(s, SKEP__KIND__KIND_NETWORK, from);
    if (config == NULL || config->spec == NULL)
        return (Skep__Network *)n;
    Skep__Network *copy = arena_dup(an->arena, n, sizeof(*n));
    Skep__NetworkSpec *spec = arena_dup(an->arena, n->spec, sizeof(*n->spec));
    Skep__Driver *driver = MESSAGE_NEW(an->arena, driver);

    if (spec->driver != NULL)
        *driver = *spec->driver;
    if (config->spec->driver != NULL) {
        driver->n_options = config->spec->driver->n_options;
        driver->options = config->spec->driver->options;
    }
    spec->driver = driver;
    spec->config_from = (char *)protobuf_c_empty_string; /* else the agent asks its engine for it */
    spec->n_ipam = config->spec->n_ipam;
    spec->ipam = config->spec->ipam;
    spec->ipv6 = config->spec->ipv6;
    spec->internal = spec->internal || config->spec->internal;
    copy->spec = spec;
    return copy;
}

/* Networks that the node's engine makes. */
static void add_networks(const struct assignments *an, const Skep__TaskSpec *task,
                         Skep__TaskAssignment *as)
{
    as->networks = arena_array(an->arena, task->n_networks, sizeof(*as->networks));
    for (size_t i = 0; i < task->n_networks; i++) {
        const Skep__Network *n = (const Skep__Network *)store_get(
            an->env->store, SKEP__KIND__KIND_NETWORK, task->networks[i]->target);

        if (n != NULL && !network_is_overlay(n->spec))
            as->networks[as->n_networks++] = with_config(an, n);
    }
}

static void add_service(const struct assignments *an, const Skep__ServiceSpec *spec,
                        Skep__TaskAssignment *as)
{
    const Skep__Service *service = store_service(an->env->store, as->task->service_id);
    const Skep__Cluster *cluster = store_cluster(an->env->store);

    as->log_limit = cluster != NULL ? (uint64_t)MAX(cluster->spec->log_limit, 0) : 0;
    as->in_update = service != NULL && service_is_updating(service);
    as->watches_ports = protected_service(an->env->store, spec) != NULL;
    as->spec = arena_dup(an->arena, with_log_driver(an, spec), sizeof(*spec));
    as->spec->update = without_auto(an->arena, spec->update);
    as->spec->rollback = without_auto(an->arena, spec->rollback);
    as->service_name = spec->annotations->name;
    as->service_labels = spec->annotations->labels;
    as->n_service_labels = spec->annotations->n_labels;
    add_networks(an, spec->task, as);
    as->registry_auth = spec->task->container->registry_auth;
}

/* Tells whether t is a held-back restart beside which no task of its slot can still be running. */
static bool waits_for_delay(const struct store *s, const Skep__Task *t)
{
    struct store_iter it;

    if (t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED || t->awaits_dependencies ||
        t->desired_state != SKEP__TASK_STATE__TASK_READY)
        return false;
    const Skep__Service *service = store_service(s, t->service_id);
    bool per_node =
        service != NULL && (service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
                            service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB);

    for (const Skep__Task *other = per_node ? store_node_tasks(s, t->node_id, &it)
                                            : store_slot_tasks(s, t->service_id, t->slot, &it);
         other != NULL && (per_node || other->slot == t->slot); other = store_iter_next(&it)) {
        if (other != t && strcmp(other->service_id, t->service_id) == 0 &&
            other->status->state <= SKEP__TASK_STATE__TASK_RUNNING)
            return false;
    }
    return true;
}

/* Without a successor that serves, a wait for t's clients would only lengthen the outage. So would
 * a failed release's task that goes on answering them. */
static bool is_relieved(const struct store *s, const Skep__Task *t)
{
    const Skep__Service *service = store_service(s, t->service_id);
    struct store_iter it;

    if (service == NULL || (service_is_updating(service) &&
                            update_reason(service->update_status) == REASON(RELEASE_FAILED)))
        return false;

    for (const Skep__Task *u = store_slot_tasks(s, t->service_id, t->slot, &it);
         u != NULL && u->slot == t->slot; u = store_iter_next(&it)) {
        if (u != t && task_is_wanted(u) && task_serves(u) &&
            (t->slot != 0 || strcmp(u->node_id, t->node_id) == 0))
            return true;
    }
    return false;
}

bool assign_spares(const Skep__Service *service)
{
    return service != NULL && !service_is_job(service->spec) &&
           !service_has_one_replica(service->spec);
}

/* A task that is told of a mirror ends when that leaves the host, which only one with data should.
 * The client's guess is about the image alone. */
static bool may_have_data(const Skep__Service *service)
{
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (mirrors_name_of_mount(service->spec, m) != NULL ||
            (m->type == SKEP__MOUNT__TYPE__VOLUME && m->source[0] == '\0' && !m->volume_unmirrored))
            return true;
    }
    return !service->likely_stateless || service->n_volumes > 0;
}

/* Returns the mirror that gets the task's new anonymous volumes, or NULL. */
static const Skep__Mirror *mirror_for_anonymous(const struct store *s, const Skep__Task *t)
{
    const Skep__Service *service = t->keeps_volumes ? store_service(s, t->service_id) : NULL;

    if (service == NULL || !mirrors_take_anonymous(service->spec) || !may_have_data(service))
        return NULL;
    const Skep__Mirror *m = mirrors_named(s, mirror_name_of_spec(service->spec));

    return mirrors_host(s, m) != NULL && strcmp(m->active_node_id, t->node_id) == 0 ? m : NULL;
}

/* Lists the task's volumes that must be on its node already. The engine would create them empty. */
static void add_volumes(const struct assignments *an, Skep__TaskAssignment *as)
{
    const struct store *s = an->env->store;
    struct volume_uses uses = volume_uses_of_task(an->arena, s, as->task);
    const Skep__Mirror *m = mirror_for_anonymous(s, as->task);

    if (uses.count > 0 || m != NULL)
        as->volumes = arena_array(an->arena, uses.count + 1, sizeof(Skep__ExpectedVolume *));
    if (m != NULL) {
        as->volumes[as->n_volumes] = MESSAGE_NEW(an->arena, expected_volume);
        as->volumes[as->n_volumes++]->mirror_id = m->id;
    }
    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *mirrored = mirrors_volume_named(s, uses.items[i].name);
        Skep__ExpectedVolume expected = SKEP__EXPECTED_VOLUME__INIT;

        /* A task that the mirror has left behind must not get a volume on its host's own disk. */
        if (mirrored != NULL)
            expected.mirror_id = mirrored->mirror_id;
        expected.sync = mirrored != NULL && volume_settings_of(s, mirrored).sync;
        expected.mark = volume_expected_on(an->arena, s, uses.items[i].name, as->task->node_id);
        if (expected.mark == NULL && mirrored == NULL)
            continue;
        expected.name = (char *)uses.items[i].name;
        as->volumes[as->n_volumes++] = arena_dup(an->arena, &expected, sizeof(expected));
    }
}

/* False when the answer is full and the task has to wait for the next one. */
static bool answer_task(struct session *s, struct assignments *an, const Skep__Task *t)
{
    const Skep__Revision *revision = store_task_revision(an->env->store, t);

    if (an->bytes > DISPATCHER_ASSIGNMENT_BYTES_MAX)
        return false;
    if (revision == NULL || revision->spec == NULL)
        return true; /* its service is gone and so will the task be */
    if (!files_answer(s, an, t))
        return false;
    Skep__TaskAssignment *as = MESSAGE_NEW(an->arena, task_assignment);

    as->task = (Skep__Task *)t;
    as->waits_for_delay = waits_for_delay(an->env->store, t);
    as->spared =
        assign_spares(store_service(an->env->store, t->service_id)) && !known_has(an->turns, t->id);
    as->is_relieved = t->status->n_open_ports > 0 && is_relieved(an->env->store, t);
    if (store_count(an->env->store, SKEP__KIND__KIND_VOLUME) > 0 ||
        store_count(an->env->store, SKEP__KIND__KIND_MIRROR) > 0)
        add_volumes(an, as);
    const char *login = logins_for_task(an->env->store, t);

    as->as_before =
        s->knows_as_before && an->before == revision && strcmp(an->login_before, login) == 0;
    if (!as->as_before) {
        add_service(an, revision->spec, as);
        logins_add(login, as);
    }
    an->login_before = login;
    an->before = revision;
    LIST_ADD(an->arena, an->out->n_tasks, an->out->tasks, as);
    an->bytes += skep__task_assignment__get_packed_size(as);
    return true;
}

static void answer_removed(struct assignments *an, const char *id)
{
    LIST_ADD(an->arena, an->out->n_removed_tasks, an->out->removed_tasks,
             arena_strdup(an->arena, id));
    an->bytes += ID_CHARS + 2;
}

static void answer_complete(struct session *s, struct assignments *an)
{
    struct store_iter it;
    const Skep__Task *t;

    if (!s->resuming) {
        assign_forget(s);
        s->resuming = true;
        an->out->complete = true;
    }
    for (t = store_node_tasks(an->env->store, s->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (strcmp(t->id, s->resume_after) <= 0 || !belongs_to_node(t, s->node_id))
            continue;
        if (!answer_task(s, an, t)) {
            an->out->more = true;
            return;
        }
        known_add(&s->known, t->id);
        memcpy(s->resume_after, t->id, strlen(t->id) + 1);
    }
    s->incomplete = false;
    s->resuming = false;
    s->resume_after[0] = '\0';
}

static void answer_changes(struct session *s, struct assignments *an)
{
    struct known_id *k, *next;

    HASH_ITER(hh, s->dirty, k, next)
    {
        const Skep__Task *t = store_task(an->env->store, k->id);

        if (t != NULL && belongs_to_node(t, s->node_id)) {
            if (!answer_task(s, an, t)) {
                an->out->more = true;
                return;
            }
            known_add(&s->known, k->id);
        } else if (known_remove(&s->known, k->id)) {
            answer_removed(an, k->id);
        }
        HASH_DEL(s->dirty, k);
        free(k);
    }
}

void assign_answer(const struct dispatcher *d, struct session *s, const struct core_env *env,
                   struct arena *a, Skep__AssignmentsResponse *ret)
{
    struct assignments an = {
        .turns = d->turns, .arena = a, .env = env, .out = ret, .login_before = ""
    };

    skep__assignments_response__init(ret);
    if (s->incomplete)
        answer_complete(s, &an);
    else
        answer_changes(s, &an);
    if (!ret->more)
        files_take_back(s, &an);
    if (ret->n_tasks > 0 && !ret->more && d->open_count > DISPATCHER_GATHER_NODES)
        ret->gather_ms = DISPATCHER_GATHER_MS;
    ret->beat = s->beat_due;
    s->beat_due = s->nudged = false;
    ret->token = ++s->token;
}

static bool was_removed(const struct store *s, const char *node_id)
{
    const Skep__Cluster *cluster = store_cluster(s);

    for (size_t i = 0; cluster != NULL && i < cluster->n_removed_nodes; i++) {
        if (strcmp(cluster->removed_nodes[i]->node_id, node_id) == 0)
            return true;
    }
    return false;
}

int dispatcher_assignments(struct dispatcher *d, const struct dispatcher_call *c,
                           const Skep__AssignmentsRequest *req, Skep__AssignmentsResponse *ret,
                           struct err *e)
{
    struct session *s = session_check(d, c, req->session_id, e);

    if (s == NULL && was_removed(c->env->store, c->node_id)) {
        assign_nothing(ret); /* this call was on its way then */
        return 0;
    }
    if (s == NULL)
        return -ERR_STALE;
    session_return_call(d, &s->parked);
    s->knows_as_before = req->knows_as_before;
    /* The answer to `token` never arrived: what the agent knows is unknown, so all of it again. */
    if (req->since == 0 || req->since != s->token) {
        s->incomplete = true;
        s->resuming = false;
        s->resume_after[0] = '\0';
    }
    bool pending = assign_pending(s);

    if (pending && (!d->gathering || s->incomplete || s->beat_due)) {
        assign_answer(d, s, c->env, c->arena, ret);
        return 0;
    }
    s->parked = c->call;
    s->parked_until_ms = c->until_ms;
    if (pending)
        session_queue(d, s);
    return DISPATCHER_PARKED;
}
