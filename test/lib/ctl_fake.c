#include "test/lib/ctl_fake.h"

#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "ctl/client/methods.h"
#include "proto/plan.pb-c.h"
#include "common/model/legacy_text.h"
#include "common/text.h"
#include "ctl/cli/cli.h"
#include "ctl/parse/parse.h"
#include "ctl/show/terminal.h"
#include "ctl/commands.h"

static void answer(struct client_flight *f, const ProtobufCMessage *m)
{
    f->done = true;
    f->answered = true;
    f->body_size = protobuf_c_message_get_packed_size(m);
    f->body = xmalloc(f->body_size + 1);
    (void)protobuf_c_message_pack(m, f->body);
}

static void refuse(struct client_flight *f, int code, const char *why)
{
    f->done = true;
    f->answered = true;
    f->rc = err_set(&f->e, (enum err_code)code, "%s", why);
    f->e.reason = legacy_error_reason(why); /* as common/rpc does for an older manager */
}

static const char *id_of(const Skep__Object *o)
{
    if (o->object_case == SKEP__OBJECT__OBJECT_REVISION)
        return o->revision->id;
    if (o->object_case == SKEP__OBJECT__OBJECT_HISTORY)
        return o->history->id;
    if (o->object_case == SKEP__OBJECT__OBJECT_BACKUP_RUN)
        return o->backup_run->id;
    if (o->object_case == SKEP__OBJECT__OBJECT_VOLUME)
        return o->volume->id;
    return o->object_case == SKEP__OBJECT__OBJECT_SERVICE   ? o->service->id
           : o->object_case == SKEP__OBJECT__OBJECT_NODE    ? o->node->id
           : o->object_case == SKEP__OBJECT__OBJECT_TASK    ? o->task->id
           : o->object_case == SKEP__OBJECT__OBJECT_NETWORK ? o->network->id
           : o->object_case == SKEP__OBJECT__OBJECT_SECRET  ? o->secret->id
           : o->object_case == SKEP__OBJECT__OBJECT_CONFIG  ? o->config->id
                                                            : "";
}

static Skep__Kind kind_of(const Skep__Object *o)
{
    return (Skep__Kind)o->object_case;
}

static bool named(const Skep__Object *o, const char *ref)
{
    if (strncmp(id_of(o), ref, strlen(ref)) == 0)
        return true;
    if (o->object_case == SKEP__OBJECT__OBJECT_NETWORK)
        return strcmp(o->network->spec->annotations->name, ref) == 0;
    if (o->object_case == SKEP__OBJECT__OBJECT_SECRET)
        return strcmp(o->secret->spec->annotations->name, ref) == 0;
    if (o->object_case == SKEP__OBJECT__OBJECT_CONFIG)
        return strcmp(o->config->spec->annotations->name, ref) == 0;
    return o->object_case == SKEP__OBJECT__OBJECT_SERVICE &&
           strcmp(o->service->spec->annotations->name, ref) == 0;
}

static void fake_get(struct fake *k, const Skep__ObjectGetRequest *r, struct client_flight *f)
{
    Skep__ObjectGetResponse out = SKEP__OBJECT_GET_RESPONSE__INIT;

    if (r->changes) {
        out.changes = (Skep__Changes *)(uintptr_t)k->changes;
        answer(f, &out.base);
        return;
    }
    k->reads++;
    for (size_t i = 0; i < k->object_count; i++) {
        if (kind_of(k->objects[i]) == r->kind && named(k->objects[i], r->ref)) {
            out.object = k->objects[i];
            answer(f, &out.base);
            return;
        }
    }
    refuse(f, ERR_NOT_FOUND, arena_printf(&k->arena, "%s not found", r->ref));
}

/* One object per page, so that paging is used. */
static void fake_list(struct fake *k, const Skep__ObjectListRequest *r, struct client_flight *f)
{
    Skep__ObjectListResponse out = SKEP__OBJECT_LIST_RESPONSE__INIT;
    Skep__ServiceStatus status = SKEP__SERVICE_STATUS__INIT;
    Skep__ServiceStatus *statuses[1] = { &status };
    Skep__Object *one[1];

    k->reads++;
    if (r->kind == k->unlisted) {
        refuse(f, ERR_INTERNAL, "the list has failed");
        return;
    }
    for (size_t i = 0; i < k->object_count; i++) {
        if (kind_of(k->objects[i]) != r->kind)
            continue;
        if (r->after_id[0] != '\0' && strcmp(id_of(k->objects[i]), r->after_id) <= 0)
            continue;
        if (out.n_objects == 1) {
            out.more = true;
            break;
        }
        one[0] = k->objects[i];
        out.objects = one;
        out.n_objects = 1;
        if (r->service_status) {
            status.service_id = k->objects[i]->service->id;
            status.running = 1;
            status.desired = 2;
            out.statuses = statuses;
            out.n_statuses = 1;
        }
    }
    answer(f, &out.base);
}

static void fake_info(const struct fake *k, struct client_flight *f)
{
    Skep__InfoResponse out = SKEP__INFO_RESPONSE__INIT;
    Skep__ManagerInfo self = SKEP__MANAGER_INFO__INIT;
    Skep__ManagerInfo other = SKEP__MANAGER_INFO__INIT;
    Skep__ManagerInfo *members[2] = { &self, &other };

    if (k->info != NULL) {
        answer(f, &k->info->base);
        return;
    }
    out.state = SKEP__INFO_RESPONSE__STATE__ACTIVE;
    out.node_id = (char *)(uintptr_t)FAKE_NODE;
    out.address = (char *)(uintptr_t) "10.0.0.1:2377";
    out.is_manager = true;
    out.quorum = !k->no_leader;
    self.node_id = out.node_id;
    self.hostname = (char *)(uintptr_t) "m1";
    self.address = (char *)(uintptr_t) "10.0.0.1:2377";
    self.voter = other.voter = true;
    other.node_id = (char *)(uintptr_t) "other";
    other.hostname = (char *)(uintptr_t) "m2";
    other.address = (char *)(uintptr_t) "10.0.0.2:2377";
    other.last_contact_ms = 12000;
    out.members = members;
    out.n_members = 2;
    if (k->joining != NULL) {
        out.state = SKEP__INFO_RESPONSE__STATE__PENDING;
        out.error = (char *)(uintptr_t)k->joining;
        out.is_manager = out.quorum = false;
        out.n_members = 0;
    }
    answer(f, &out.base);
}

static void fake_create(struct fake *k, const Skep__ServiceCreateRequest *r,
                        struct client_flight *f)
{
    Skep__ServiceCreateResponse out = SKEP__SERVICE_CREATE_RESPONSE__INIT;
    Skep__Service service = SKEP__SERVICE__INIT;

    k->sent = (Skep__ServiceSpec *)message_clone_arena(&k->arena, &r->spec->base);
    service.id = (char *)(uintptr_t)FAKE_WEB;
    service.spec = r->spec;
    out.service = &service;
    answer(f, &out.base);
}

static void fake_update(struct fake *k, const Skep__ServiceUpdateRequest *r,
                        struct client_flight *f)
{
    Skep__ServiceUpdateResponse out = SKEP__SERVICE_UPDATE_RESPONSE__INIT;

    if (k->conflicts > 0) {
        k->conflicts--;
        refuse(f, ERR_CONFLICT, "update out of sequence");
        return;
    }
    k->sent = r->spec != NULL ? (Skep__ServiceSpec *)message_clone_arena(&k->arena, &r->spec->base)
                              : NULL;
    k->sent_first = k->sent_first == NULL ? k->sent : k->sent_first;
    k->sent_version = r->spec_version;
    k->sent_rollback = r->rollback;
    answer(f, &out.base);
}

static void fake_network_create(struct fake *k, const Skep__NetworkCreateRequest *r,
                                struct client_flight *f)
{
    Skep__NetworkCreateResponse out = SKEP__NETWORK_CREATE_RESPONSE__INIT;
    Skep__Network network = SKEP__NETWORK__INIT;

    k->sent_network = (Skep__NetworkSpec *)message_clone_arena(&k->arena, &r->spec->base);
    network.id = (char *)(uintptr_t)FAKE_NET;
    out.network = &network;
    answer(f, &out.base);
}

/* False when it is none of the calls about secrets and configs. */
static bool fake_file(struct fake *k, const struct client_wire *w, struct client_flight *f)
{
    Skep__SecretCreateResponse secret = SKEP__SECRET_CREATE_RESPONSE__INIT;
    Skep__ConfigCreateResponse config = SKEP__CONFIG_CREATE_RESPONSE__INIT;

    if (w->method == SKEP__METHOD__METHOD_SECRET_CREATE) {
        secret.secret = k->secret;
        answer(f, &secret.base);
    } else if (w->method == SKEP__METHOD__METHOD_CONFIG_CREATE) {
        config.config = k->config;
        answer(f, &config.base);
    } else if (w->method == SKEP__METHOD__METHOD_SECRET_UPDATE ||
               w->method == SKEP__METHOD__METHOD_CONFIG_UPDATE ||
               w->method == SKEP__METHOD__METHOD_SECRET_REMOVE ||
               w->method == SKEP__METHOD__METHOD_CONFIG_REMOVE) {
        answer(f, &((Skep__InfoRequest)SKEP__INFO_REQUEST__INIT).base);
    } else {
        return false;
    }
    k->sent_file = w->method;
    k->sent_file_request = message_clone_arena(&k->arena, w->body);
    return true;
}

/* Tells of no event, for as long as the client is ready to wait. */
static void fake_watch(struct fake *k, const Skep__WatchRequest *r, struct client_flight *f)
{
    Skep__WatchResponse out = SKEP__WATCH_RESPONSE__INIT;

    k->now_ms += r->wait_ms;
    out.version = 1;
    out.resync = k->changed;
    k->changed = false;
    answer(f, &out.base);
}

/* The first question is answered, later ones with nothing new. */
static void fake_events(struct fake *k, const Skep__EventsRequest *r, struct client_flight *f)
{
    Skep__EventsResponse out = SKEP__EVENTS_RESPONSE__INIT;

    k->now_ms += r->wait_ms;
    out.version = 7;
    answer(f, r->since == 0 ? &k->events->base : &out.base);
    if (r->since == 0)
        k->events_asked = (Skep__EventsRequest *)message_clone_arena(&k->arena, &r->base);
}

static bool fake_backup(struct fake *k, const struct client_wire *w, struct client_flight *f)
{
    if ((w->method < METHOD(BACKUP_CONFIGURE) || w->method > METHOD(BACKUP_RESTORE)) &&
        w->method != METHOD(BACKUP_REMOVE) && w->method != METHOD(VOLUME_VERIFY) &&
        w->method != METHOD(VOLUME_FAILOVER) && w->method != METHOD(VOLUME_MOVE))
        return false;
    k->sent_backup = message_clone_arena(&k->arena, w->body);
    if (k->backup_answer != NULL)
        answer(f, k->backup_answer);
    else
        refuse(f, ERR_IO, "the repository does not answer");
    return true;
}

static bool fake_cluster_update(struct fake *k, const struct client_wire *w,
                                struct client_flight *f)
{
    Skep__ClusterUpdateResponse response = SKEP__CLUSTER_UPDATE_RESPONSE__INIT;

    for (size_t i = 0; w->method == METHOD(CLUSTER_UPDATE) && i < k->object_count; i++) {
        if (kind_of(k->objects[i]) != SKEP__KIND__KIND_CLUSTER)
            continue;
        const Skep__ClusterUpdateRequest *request =
            (const Skep__ClusterUpdateRequest *)message_clone_arena(&k->arena, w->body);

        response.cluster = k->objects[i]->cluster;
        response.cluster->spec = request->spec;
        answer(f, &response.base);
        return true;
    }
    return false;
}

static void fake_logs_open(struct fake *k, const Skep__LogsOpenRequest *q, struct client_flight *f)
{
    Skep__LogsOpenResponse opened = SKEP__LOGS_OPEN_RESPONSE__INIT;

    if (k->first_logs == NULL && k->logs_down > 0) {
        k->logs_down--;
        refuse(f, ERR_UNAVAILABLE, "electing");
    } else if (q->kept != NULL && q->n_service_ids + q->n_task_ids == 0) {
        refuse(f, ERR_INVALID, "name a service, a task or a node"); /* as 0.5.0 does */
    } else {
        k->logs_since = q->since;
        k->logs_followed = q->follow;
        opened.subscription_id = (char *)"logs";
        answer(f, &opened.base);
    }
}

static void fake_logs_read(struct fake *k, const Skep__LogsReadRequest *q, struct client_flight *f)
{
    Skep__LogsReadResponse empty = SKEP__LOGS_READ_RESPONSE__INIT;

    if (q->renew_id[0] != '\0') {
        k->logs_renewals++;
        answer(f, &empty.base);
    } else if (k->has_no_past && !k->logs_followed) {
        empty.done = true;
        answer(f, &empty.base);
    } else if (k->logs_lost) {
        k->logs_lost = false;
        refuse(f, ERR_STALE, "log subscription is over");
    } else if (k->first_logs != NULL) {
        answer(f, &k->first_logs->base);
        k->first_logs = NULL;
        k->logs_lost = true;
    } else if (k->logs != NULL) {
        answer(f, &k->logs->base);
    } else {
        refuse(f, ERR_UNSUPPORTED, "not faked");
    }
}

static void fake_volume_progress(struct fake *k, const Skep__VolumeProgressRequest *r,
                                 struct client_flight *f)
{
    Skep__VolumeProgressResponse out = SKEP__VOLUME_PROGRESS_RESPONSE__INIT;

    for (size_t i = 0; i < k->object_count; i++) {
        if (k->objects[i]->object_case == SKEP__OBJECT__OBJECT_VOLUME &&
            strcmp(k->objects[i]->volume->id, r->id) == 0)
            out.volume = k->objects[i]->volume;
    }
    answer(f, &out.base);
}

static void fake_rest(struct fake *k, const struct client_wire *w, struct client_flight *f)
{
    if (fake_cluster_update(k, w, f))
        return;
    if (w->method == SKEP__METHOD__METHOD_NETWORK_CREATE) {
        fake_network_create(k, (const Skep__NetworkCreateRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_NETWORK_REMOVE) {
        k->removed_network =
            arena_strdup(&k->arena, ((const Skep__NetworkRemoveRequest *)w->body)->ref);
        answer(f, &((Skep__InfoRequest)SKEP__INFO_REQUEST__INIT).base);
    } else if (w->method == SKEP__METHOD__METHOD_NETWORK_CHECK && k->check != NULL) {
        answer(f, &k->check->base);
    } else if (w->method == SKEP__METHOD__METHOD_CLUSTER_HEALTH && k->health != NULL) {
        answer(f, &k->health->base);
    } else if (w->method == SKEP__METHOD__METHOD_PROBLEM_LIST && k->problems != NULL) {
        answer(f, k->stale_problems != NULL ? k->stale_problems : k->problems);
    } else if (w->method == SKEP__METHOD__METHOD_PROJECT_GET && k->project != NULL) {
        answer(f, k->project);
        k->project = k->later_project != NULL ? k->later_project : k->project;
    } else if (w->method == SKEP__METHOD__METHOD_STACK_ROLLBACK) {
        answer(f, &((Skep__StackRollbackResponse)SKEP__STACK_ROLLBACK_RESPONSE__INIT).base);
    } else if (w->method == SKEP__METHOD__METHOD_SWARM_JOIN) {
        k->joined_with = arena_strdup(&k->arena, ((const Skep__SwarmJoinRequest *)w->body)->token);
        answer(f, &((Skep__SwarmJoinResponse)SKEP__SWARM_JOIN_RESPONSE__INIT).base);
    } else if (w->method == SKEP__METHOD__METHOD_WATCH && !k->no_watch) {
        fake_watch(k, (const Skep__WatchRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_EVENTS && k->events != NULL) {
        fake_events(k, (const Skep__EventsRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_LOGS_OPEN) {
        fake_logs_open(k, (const Skep__LogsOpenRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_LOGS_READ) {
        fake_logs_read(k, (const Skep__LogsReadRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_VOLUME_PROGRESS) {
        fake_volume_progress(k, (const Skep__VolumeProgressRequest *)w->body, f);
    } else if (!fake_file(k, w, f) && !fake_backup(k, w, f)) {
        refuse(f, ERR_UNSUPPORTED, "not faked");
    }
}

static void note_request_id(struct fake *k, const struct client_wire *w)
{
    if (w->request_id == NULL)
        return;
    if (k->mutations++ > 0)
        k->ids_differ |= memcmp(k->last_id, w->request_id, sizeof(k->last_id)) != 0;
    memcpy(k->last_id, w->request_id, sizeof(k->last_id));
}

static bool stale_read(const struct client_wire *w)
{
    return (w->method == SKEP__METHOD__METHOD_OBJECT_GET &&
            ((const Skep__ObjectGetRequest *)w->body)->stale) ||
           (w->method == SKEP__METHOD__METHOD_OBJECT_LIST &&
            ((const Skep__ObjectListRequest *)w->body)->stale);
}

static void fake_plan(struct fake *k, const Skep__PlanRequest *request, struct client_flight *f)
{
    Skep__PlanResponse r = SKEP__PLAN_RESPONSE__INIT;

    while (r.n_results < request->n_changes) {
        LIST_ADD(&k->arena, r.n_results, r.results, MESSAGE_NEW(&k->arena, plan_change_result));
        LIST_ADD(&k->arena, r.n_harms, r.harms, k->harm);
    }
    answer(f, &r.base);
}

static int fake_start(void *ctx, const struct client_wire *w, struct client_flight *f,
                      struct err *e)
{
    struct fake *k = ctx;

    (void)e;
    note_request_id(k, w);
    if (w->method == SKEP__METHOD__METHOD_INFO) {
        fake_info(k, f);
    } else if (w->method == SKEP__METHOD__METHOD_METRICS && !k->silent) {
        Skep__MetricsResponse r = SKEP__METRICS_RESPONSE__INIT;

        r.text = (char *)FAKE_METRICS;
        answer(f, &r.base);
    } else if (k->silent) {
        ASSERT(k->held_count < FAKE_HELD_MAX);
        k->held[k->held_count++] = f;
    } else if ((k->leaderless > 0 || k->no_leader) && !stale_read(w)) {
        k->leaderless--;
        refuse(f, ERR_NOT_LEADER, "not the leader");
    } else if (k->plan != NULL && w->method == SKEP__METHOD__METHOD_PLAN) {
        answer(f, &k->plan->base);
    } else if (k->harm != NULL && w->method == SKEP__METHOD__METHOD_PLAN) {
        fake_plan(k, (const Skep__PlanRequest *)w->body, f);
    } else if (k->harm != NULL && (client_method(w->method)->flags & CALL_CHANGES) != 0) {
        refuse(f, ERR_PRECONDITION, k->harm);
        f->e.reason = REASON(UNCONFIRMED);
    } else if (w->method == SKEP__METHOD__METHOD_OBJECT_GET) {
        fake_get(k, (const Skep__ObjectGetRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_OBJECT_LIST) {
        fake_list(k, (const Skep__ObjectListRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_SERVICE_CREATE) {
        fake_create(k, (const Skep__ServiceCreateRequest *)w->body, f);
    } else if (w->method == SKEP__METHOD__METHOD_SERVICE_UPDATE) {
        fake_update(k, (const Skep__ServiceUpdateRequest *)w->body, f);
    } else if ((client_method(w->method)->flags & CALL_CHANGES) != 0 && k->conflicts > 0) {
        k->conflicts--;
        refuse(f, ERR_CONFLICT, "update out of sequence");
    } else if (w->method == SKEP__METHOD__METHOD_ROUTE_LIST && k->routes != NULL) {
        answer(f, k->routes);
    } else if (w->method == SKEP__METHOD__METHOD_REGISTRY_LOGIN) {
        k->login_auth =
            arena_strdup(&k->arena, ((const Skep__RegistryLoginRequest *)w->body)->auth);
        answer(f, &((Skep__InfoRequest)SKEP__INFO_REQUEST__INIT).base);
    } else if (w->method == SKEP__METHOD__METHOD_SERVICE_REMOVE ||
               w->method == SKEP__METHOD__METHOD_NODE_UPDATE ||
               w->method == SKEP__METHOD__METHOD_VOLUME_UNDELETE ||
               w->method == SKEP__METHOD__METHOD_VOLUME_PRUNE ||
               w->method == SKEP__METHOD__METHOD_ROUTE_PAUSE ||
               w->method == SKEP__METHOD__METHOD_VOLUME_RELEASE) {
        answer(f, &((Skep__InfoRequest)SKEP__INFO_REQUEST__INIT).base);
    } else {
        fake_rest(k, w, f);
    }
    return 0;
}

static int fake_wait(void *ctx, uint32_t wait_ms, struct err *e)
{
    struct fake *k = ctx;

    (void)e;
    k->now_ms += wait_ms > 0 ? wait_ms : 1;
    k->stale_problems = NULL;
    return 0;
}

static uint64_t fake_now(void *ctx)
{
    return ((struct fake *)ctx)->now_ms;
}

static Skep__Meta *meta_of(struct fake *k, uint64_t spec_version)
{
    Skep__Meta *m = ARENA_NEW(&k->arena, Skep__Meta);

    skep__meta__init(m);
    m->version = m->spec_version = spec_version;
    m->created_at = m->updated_at = FAKE_NOW_NS - 300 * TEXT_NS_PER_S;
    return m;
}

static Skep__Object *add_object(struct fake *k, Skep__Object__ObjectCase which)
{
    Skep__Object *o = ARENA_NEW(&k->arena, Skep__Object);

    skep__object__init(o);
    o->object_case = which;
    k->objects[k->object_count++] = o;
    return o;
}

static Skep__Service *add_service(struct fake *k, const char *id, const char *name)
{
    Skep__Service *s = ARENA_NEW(&k->arena, Skep__Service);

    skep__service__init(s);
    s->id = arena_strdup(&k->arena, id);
    s->meta = meta_of(k, 7);
    s->spec = ARENA_NEW(&k->arena, Skep__ServiceSpec);
    skep__service_spec__init(s->spec);
    s->spec->annotations = ARENA_NEW(&k->arena, Skep__Annotations);
    skep__annotations__init(s->spec->annotations);
    s->spec->annotations->name = arena_strdup(&k->arena, name);
    s->spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
    s->spec->replicated = ARENA_NEW(&k->arena, Skep__ReplicatedMode);
    skep__replicated_mode__init(s->spec->replicated);
    s->spec->replicated->replicas = 2;
    s->spec->task = ARENA_NEW(&k->arena, Skep__TaskSpec);
    skep__task_spec__init(s->spec->task);
    s->spec->task->container = ARENA_NEW(&k->arena, Skep__ContainerSpec);
    skep__container_spec__init(s->spec->task->container);
    s->spec->task->container->image = arena_strdup(&k->arena, "nginx:1");
    LIST_ADD(&k->arena, s->spec->task->container->n_env, s->spec->task->container->env,
             arena_strdup(&k->arena, "A=1"));
    LIST_ADD(&k->arena, s->spec->task->container->n_env, s->spec->task->container->env,
             arena_strdup(&k->arena, "B=2"));
    add_object(k, SKEP__OBJECT__OBJECT_SERVICE)->service = s;
    return s;
}

static void add_port(struct fake *k, Skep__Service *s, uint32_t published, uint32_t target)
{
    Skep__PortConfig *p = ARENA_NEW(&k->arena, Skep__PortConfig);

    if (s->endpoint == NULL) {
        s->endpoint = ARENA_NEW(&k->arena, Skep__Endpoint);
        skep__endpoint__init(s->endpoint);
        s->spec->endpoint = ARENA_NEW(&k->arena, Skep__EndpointSpec);
        skep__endpoint_spec__init(s->spec->endpoint);
    }
    skep__port_config__init(p);
    p->published_port = published;
    p->target_port = target;
    LIST_ADD(&k->arena, s->endpoint->n_ports, s->endpoint->ports, p);
    LIST_ADD(&k->arena, s->spec->endpoint->n_ports, s->spec->endpoint->ports, p);
}

static void add_task(struct fake *k, const char *id, uint64_t slot, Skep__TaskState state,
                     const char *error)
{
    Skep__Task *t = ARENA_NEW(&k->arena, Skep__Task);

    skep__task__init(t);
    t->id = arena_strdup(&k->arena, id);
    t->meta = meta_of(k, 7);
    t->meta->created_at -= state == SKEP__TASK_STATE__TASK_FAILED ? TEXT_NS_PER_S : 0;
    t->service_id = arena_strdup(&k->arena, FAKE_WEB);
    t->spec_version = 7;
    t->slot = slot;
    t->node_id = arena_strdup(&k->arena, FAKE_NODE);
    t->desired_state = state > SKEP__TASK_STATE__TASK_RUNNING ? SKEP__TASK_STATE__TASK_SHUTDOWN
                                                              : SKEP__TASK_STATE__TASK_RUNNING;
    t->status = ARENA_NEW(&k->arena, Skep__TaskStatus);
    skep__task_status__init(t->status);
    t->status->state = state;
    t->status->timestamp = FAKE_NOW_NS - 300 * TEXT_NS_PER_S;
    t->status->error = arena_strdup(&k->arena, error);
    add_object(k, SKEP__OBJECT__OBJECT_TASK)->task = t;
}

static void add_node(struct fake *k)
{
    Skep__Node *n = ARENA_NEW(&k->arena, Skep__Node);

    skep__node__init(n);
    n->id = arena_strdup(&k->arena, FAKE_NODE);
    n->meta = meta_of(k, 3);
    n->spec = ARENA_NEW(&k->arena, Skep__NodeSpec);
    skep__node_spec__init(n->spec);
    n->description = ARENA_NEW(&k->arena, Skep__NodeDescription);
    skep__node_description__init(n->description);
    n->description->hostname = arena_strdup(&k->arena, "host-1");
    n->status = ARENA_NEW(&k->arena, Skep__NodeStatus);
    skep__node_status__init(n->status);
    n->status->state = SKEP__NODE_STATE__NODE_READY;
    n->manager = ARENA_NEW(&k->arena, Skep__ManagerStatus);
    skep__manager_status__init(n->manager);
    n->manager->leader = true;
    add_object(k, SKEP__OBJECT__OBJECT_NODE)->node = n;
}

/* FAKE_WEB and its first task are in it. */
static void add_network(struct fake *k, Skep__Service *s)
{
    Skep__Network *n = ARENA_NEW(&k->arena, Skep__Network);
    Skep__IpamConfig *ipam = ARENA_NEW(&k->arena, Skep__IpamConfig);
    Skep__VirtualIp *vip = ARENA_NEW(&k->arena, Skep__VirtualIp);

    skep__network__init(n);
    n->id = arena_strdup(&k->arena, FAKE_NET);
    n->meta = meta_of(k, 5);
    n->spec = ARENA_NEW(&k->arena, Skep__NetworkSpec);
    skep__network_spec__init(n->spec);
    n->spec->annotations = ARENA_NEW(&k->arena, Skep__Annotations);
    skep__annotations__init(n->spec->annotations);
    n->spec->annotations->name = arena_strdup(&k->arena, "back");
    n->spec->driver = ARENA_NEW(&k->arena, Skep__Driver);
    skep__driver__init(n->spec->driver);
    n->spec->driver->name = arena_strdup(&k->arena, "overlay");
    n->spec->scope = arena_strdup(&k->arena, "swarm");
    n->vni = 4097;
    n->mtu = 1450;
    skep__ipam_config__init(ipam);
    ipam->subnet = arena_strdup(&k->arena, "10.0.16.0/20");
    ipam->gateway = arena_strdup(&k->arena, "10.0.16.1");
    LIST_ADD(&k->arena, n->n_ipam, n->ipam, ipam);
    skep__virtual_ip__init(vip);
    vip->network_id = n->id;
    vip->address = arena_strdup(&k->arena, "10.0.16.2/20");
    LIST_ADD(&k->arena, s->endpoint->n_virtual_ips, s->endpoint->virtual_ips, vip);
    add_object(k, SKEP__OBJECT__OBJECT_NETWORK)->network = n;
}

static void attach_task(struct fake *k, Skep__Task *t)
{
    Skep__NetworkAttachment *at = ARENA_NEW(&k->arena, Skep__NetworkAttachment);

    skep__network_attachment__init(at);
    at->network_id = arena_strdup(&k->arena, FAKE_NET);
    LIST_ADD(&k->arena, at->n_addresses, at->addresses, arena_strdup(&k->arena, "10.0.16.3/20"));
    LIST_ADD(&k->arena, t->n_networks, t->networks, at);
}

static Skep__Annotations *named_as(struct fake *k, const char *name)
{
    Skep__Annotations *a = ARENA_NEW(&k->arena, Skep__Annotations);

    skep__annotations__init(a);
    a->name = arena_strdup(&k->arena, name);
    return a;
}

static void use_secret(struct fake *k, Skep__ContainerSpec *c)
{
    Skep__SecretReference *r = ARENA_NEW(&k->arena, Skep__SecretReference);

    skep__secret_reference__init(r);
    r->secret_name = arena_strdup(&k->arena, "old");
    r->file = ARENA_NEW(&k->arena, Skep__FileTarget);
    skep__file_target__init(r->file);
    r->file->name = arena_strdup(&k->arena, "pw");
    LIST_ADD(&k->arena, c->n_secrets, c->secrets, r);
}

static void add_files(struct fake *k)
{
    k->config = ARENA_NEW(&k->arena, Skep__Config);
    skep__config__init(k->config);
    k->config->id = arena_strdup(&k->arena, FAKE_CONFIG);
    k->config->meta = meta_of(k, 7);
    k->config->spec = ARENA_NEW(&k->arena, Skep__ConfigSpec);
    skep__config_spec__init(k->config->spec);
    k->config->spec->annotations = named_as(k, "conf");
    k->config->spec->data = (ProtobufCBinaryData){ 4, (uint8_t *)arena_strdup(&k->arena, "a=b\n") };
    add_object(k, SKEP__OBJECT__OBJECT_CONFIG)->config = k->config;
    k->secret = ARENA_NEW(&k->arena, Skep__Secret);
    skep__secret__init(k->secret);
    k->secret->id = arena_strdup(&k->arena, FAKE_SECRET);
    k->secret->meta = meta_of(k, 7);
    k->secret->spec = ARENA_NEW(&k->arena, Skep__SecretSpec);
    skep__secret_spec__init(k->secret->spec);
    k->secret->spec->annotations = named_as(k, "key");
    add_object(k, SKEP__OBJECT__OBJECT_SECRET)->secret = k->secret;
}

/* Objects in id order, as the manager lists them. */
Skep__Service *fake_service(struct fake *k, const char *id)
{
    for (size_t i = 0; i < k->object_count; i++) {
        Skep__Object *o = k->objects[i];

        if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE && strcmp(o->service->id, id) == 0)
            return o->service;
    }
    UNREACHABLE();
}

void fake_fill(struct fake *k)
{
    Skep__Service *web;

    (void)add_service(k, FAKE_API, "api10");
    web = add_service(k, FAKE_WEB, "api9");
    add_port(k, web, 8081, 81);
    add_port(k, web, 8080, 80);
    add_node(k);
    add_network(k, web);
    use_secret(k, web->spec->task->container);
    add_files(k);
    add_task(k, "task100000000000000000000", 1, SKEP__TASK_STATE__TASK_RUNNING, "");
    attach_task(k, k->objects[k->object_count - 1]->task);
    add_task(k, "task200000000000000000000", 1, SKEP__TASK_STATE__TASK_FAILED,
             "task: non-zero exit (137): out of memory");
}

/* ---- running ---- */

struct client *fake_client(struct fake *k)
{
    struct client_transport t = {
        .start = fake_start, .wait = fake_wait, .now_ms = fake_now, .ctx = k, .name = "fake"
    };

    return client_new(&t, 20000);
}

struct result fake_run(struct fake *k, const char *const args[])
{
    struct result r = { 0 };
    size_t out_size = 0;
    size_t err_size = 0;
    struct ctl c = { .now_ns = FAKE_NOW_NS };
    int count = 0;

    (void)setenv("DOCKER_HOST", "unix:///nowhere", 1); /* no test asks an engine or a registry */
    c.out = open_memstream(&r.out, &out_size);
    c.err = open_memstream(&r.err, &err_size);
    FILE *out = c.out, *err = c.err;
    if (k != NULL && k->terminal) {
        c.out = terminal_stream(c.out_terminal = out);
        c.err = terminal_stream(c.err_terminal = err);
    }
    c.client = k != NULL ? fake_client(k) : NULL;
    while (args[count] != NULL)
        count++;
    commands_register();
    r.status = cmd_main(&c, count, (char *const *)(uintptr_t)args);
    if (k != NULL && k->terminal) {
        (void)fclose(c.out);
        (void)fclose(c.err);
    }
    (void)fclose(out);
    (void)fclose(err);
    return r;
}

void result_free(struct result *r)
{
    free(r->out);
    free(r->err);
    r->out = r->err = NULL;
}

void fake_deinit(struct fake *k)
{
    for (size_t i = 0; i < k->held_count; i++)
        free(k->held[i]); /* the real transport frees what was abandoned */
    arena_deinit(&k->arena);
}
