/* Operators' calls against a store: what they change, refuse and answer. */
#include <stdlib.h>
#include <string.h>

#include "common/state_file/unlock_key.h"
#include "managerd/model/control.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/write_queue.h"
#include "managerd/requests/core/requests.h"
#include "test/lib/control_methods.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

struct world {
    struct fixture f;
    struct core_env core;
    struct control_env env;
    struct control_subject subject;
    struct err e;
};

static struct world *world_new(void)
{
    struct world *w = calloc(1, sizeof(*w));

    fixture_init(&w->f, 7);
    w->core =
        (struct core_env){ .store = w->f.s, .now_ms = 1000, .wall_ns = 5, .prng = &w->f.prng };
    w->env.core = &w->core;
    w->env.arena = &w->f.arena;
    return w;
}

static void world_free(struct world *w)
{
    fixture_deinit(&w->f);
    free(w);
}

/* Validates, proposes and applies, as the leader does. */
static int change(struct world *w, Skep__Method method, const void *request)
{
    const struct control_method *m = control_method_find(method);

    ck_assert_ptr_nonnull(m->change);
    memset(&w->subject, 0, sizeof(w->subject));
    memset(&w->e, 0, sizeof(w->e));
    int rc = m->change(&w->env, request, w->f.tx, &w->subject, &w->e);
    if (rc < 0) {
        ck_assert_uint_eq(store_tx_action_count(w->f.tx), 0);
        return rc;
    }
    return fixture_apply(&w->f, NULL, NULL);
}

static ProtobufCMessage *answer(struct world *w, Skep__Method method, const void *request)
{
    ProtobufCMessage *a = NULL;
    int rc = control_method_find(method)->answer(&w->env, request, &w->subject, &a, &w->e);

    ck_assert_msg(rc == 0, "%s", w->e.message);
    return a;
}

static int create(struct world *w, const char *name, uint64_t replicas)
{
    Skep__ServiceCreateRequest req = SKEP__SERVICE_CREATE_REQUEST__INIT;
    Skep__Service *s = fixture_service(&w->f, "ignored", name, replicas);

    req.spec = s->spec;
    req.spec->task->container->registry_auth = (char *)"c2VjcmV0";
    return change(w, SKEP__METHOD__METHOD_SERVICE_CREATE, &req);
}

static const Skep__Service *service_named(struct world *w, const char *name)
{
    return (const Skep__Service *)store_find_name(w->f.s, SKEP__KIND__KIND_SERVICE, name);
}

TEST(service_life)
{
    struct world *w = world_new();
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__ServiceRemoveRequest removal = SKEP__SERVICE_REMOVE_REQUEST__INIT;

    ck_assert_msg(create(w, "web", 2) == 0, "%s", w->e.message);
    ck_assert_ptr_nonnull(service_named(w, "WEB")); /* names are compared without case */
    Skep__ServiceCreateResponse *created =
        (Skep__ServiceCreateResponse *)answer(w, SKEP__METHOD__METHOD_SERVICE_CREATE, &update);
    ck_assert_str_eq(created->service->spec->task->container->registry_auth, "");
    ck_assert_int_eq(create(w, "Web", 1), -ERR_EXISTS);
    ck_assert_ptr_nonnull(strstr(w->e.message, "already exists"));

    update.id = (char *)"web";
    update.rollback = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w->e.message, "does not have a previous spec"));

    update.rollback = false;
    update.spec = fixture_service(&w->f, "ignored", "web", 5)->spec;
    update.keep_registry_auth = true;
    update.spec_version = service_named(w, "web")->meta->spec_version;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_uint_eq(service_named(w, "web")->spec->replicated->replicas, 5);
    ck_assert_str_eq(service_named(w, "web")->spec->task->container->registry_auth, "c2VjcmV0");
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), -ERR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(w->e.message, "update out of sequence"));

    update.spec_version = 0;
    update.rollback = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_uint_eq(service_named(w, "web")->spec->replicated->replicas, 2);
    ck_assert_str_eq(service_named(w, "web")->update_status->message,
                     "manually requested rollback");

    removal.ref = (char *)"web";
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_REMOVE, &removal), 0);
    ck_assert_ptr_null(service_named(w, "web"));
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_REMOVE, &removal), -ERR_NOT_FOUND);
    world_free(w);
}

/* What a stack's file says again changes nothing, unless the update had stopped half way. */
TEST(only_changes_are_made)
{
    struct world *w = world_new();
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__UpdateStatus paused = SKEP__UPDATE_STATUS__INIT;

    ck_assert_int_eq(create(w, "web", 2), 0);
    uint64_t version = service_named(w, "web")->meta->spec_version;

    update.id = (char *)"web";
    update.spec = fixture_service(&w->f, "ignored", "web", 2)->spec;
    update.keep_registry_auth = update.only_changes = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_uint_eq(service_named(w, "web")->meta->spec_version, version);
    ck_assert_str_eq(w->subject.id.s, service_named(w, "web")->id);

    update.spec->replicated->replicas = 3;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_uint_gt(service_named(w, "web")->meta->spec_version, version);
    version = service_named(w, "web")->meta->spec_version;

    Skep__Service stopped = *service_named(w, "web");
    paused.state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    stopped.update_status = &paused;
    store_tx_update(w->f.tx, &stopped.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_int_eq(service_named(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__UPDATING);
    world_free(w);
}

/* The largest specs leave room for what the allocator adds: if it could not write that, it would
 * try for ever, and nothing else would be allocated. */
TEST(an_endpoint_fits_beside_the_largest_specs)
{
    enum { PORTS = 1024, WORD_BYTES = 1 << 14 };
    struct world *w = world_new();
    struct arena *a = &w->f.arena;
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__EndpointSpec endpoint = SKEP__ENDPOINT_SPEC__INIT;
    Skep__Endpoint chosen = SKEP__ENDPOINT__INIT;
    char *word = arena_alloc(a, WORD_BYTES + 1);

    ck_assert_int_eq(create(w, "web", 1), 0);
    update.id = (char *)"web";
    update.spec = fixture_service(&w->f, "ignored", "web", 1)->spec;
    update.spec->endpoint = &endpoint;
    endpoint.ports = arena_array(a, PORTS, sizeof(*endpoint.ports));
    endpoint.n_ports = PORTS;
    for (uint32_t i = 0; i < PORTS; i++) {
        Skep__PortConfig *p = endpoint.ports[i] = ARENA_NEW(a, Skep__PortConfig);

        skep__port_config__init(p);
        p->name = arena_printf(a, "%063u", i);
        p->host_ip = (char *)"0000:0000:0000:0000:0000:ffff:255.255.255.255";
        p->publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
        p->target_port = p->published_port = 60000 + i;
    }
    memset(word, 'x', WORD_BYTES);
    update.spec->task->container->env = arena_array(a, 1000, sizeof(char *));
    while (change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update) == 0) {
        update.spec->task->container->env[update.spec->task->container->n_env++] = word;
        update.spec->task->force_update++;
    }
    ck_assert_int_gt(update.spec->task->container->n_env, 8);
    ck_assert_ptr_nonnull(strstr(w->e.message, "are allowed"));
    Skep__Service service = *service_named(w, "web");
    chosen.spec = service.spec->endpoint;
    chosen.ports = chosen.spec->ports;
    chosen.n_ports = chosen.spec->n_ports;
    service.endpoint = &chosen;
    store_tx_update(w->f.tx, &service.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    world_free(w);
}

/* A job runs anew at once: no update is under way that could end. */
TEST(rollback_of_a_job)
{
    struct world *w = world_new();
    Skep__ServiceCreateRequest req = SKEP__SERVICE_CREATE_REQUEST__INIT;
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__ReplicatedJobMode mode = SKEP__REPLICATED_JOB_MODE__INIT;
    Skep__ServiceSpec *spec = fixture_service(&w->f, "ignored", "job", 1)->spec;

    spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;
    spec->replicated_job = &mode;
    spec->update = spec->rollback = NULL;
    mode.total_completions = mode.max_concurrent = 2;
    req.spec = update.spec = spec;
    update.id = (char *)"job";
    ck_assert_msg(change(w, SKEP__METHOD__METHOD_SERVICE_CREATE, &req) == 0, "%s", w->e.message);
    mode.total_completions = 3;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    update.rollback = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_uint_eq(service_named(w, "job")->job_iteration, 2);
    ck_assert_ptr_null(service_named(w, "job")->update_status);
    world_free(w);
}

/* A scale changed while an update is under way; what that may go back to stays what it was. */
TEST(scaling_keeps_what_an_update_goes_back_to)
{
    struct world *w = world_new();
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;

    ck_assert_int_eq(create(w, "web", 2), 0);
    uint64_t good = service_named(w, "web")->meta->spec_version;
    CLEANUP_FREE char *image = strdup(service_named(w, "web")->spec->task->container->image);
    update.id = (char *)"web";
    update.spec = fixture_service(&w->f, "ignored", "web", 2)->spec;
    update.spec->task->container->image = (char *)"bad:1";
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    Skep__Service updating = *service_named(w, "web");
    status.state = SKEP__UPDATE_STATUS__STATE__UPDATING;
    updating.update_status = &status;
    store_tx_update(w->f.tx, &updating.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    update.spec->replicated->replicas = 5;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    const Skep__Service *web = service_named(w, "web");
    ck_assert_str_eq(web->previous_spec->task->container->image, image);
    ck_assert_uint_eq(web->previous_spec->replicated->replicas, 5);
    ck_assert_uint_eq(web->previous_spec_version, good);

    /* Rolled back while it is on trial, and once more, as in docker: there and back again. */
    update.rollback = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_str_eq(service_named(w, "web")->spec->task->container->image, image);
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), 0);
    ck_assert_str_eq(service_named(w, "web")->spec->task->container->image, "bad:1");
    world_free(w);
}

TEST(forbidden_service_changes)
{
    struct world *w = world_new();
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__GlobalMode global = SKEP__GLOBAL_MODE__INIT;

    ck_assert_int_eq(create(w, "web", 2), 0);
    update.id = (char *)"web";
    update.spec = fixture_service(&w->f, "ignored", "other", 2)->spec;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), -ERR_UNSUPPORTED);
    ck_assert_str_eq(w->e.message, "renaming services is not supported");
    update.spec = fixture_service(&w->f, "ignored", "web", 2)->spec;
    update.spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    update.spec->global = &global;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), -ERR_UNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(w->e.message, "service mode change is not allowed"));
    update.spec = NULL;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_SERVICE_UPDATE, &update), -ERR_INVALID);
    world_free(w);
}

/* As many removed nodes as are remembered; the certificate of one of them expires first. */
static void fill_removed(struct world *w)
{
    Skep__Cluster *c = fixture_edit(&w->f, SKEP__KIND__KIND_CLUSTER, store_cluster(w->f.s)->id);
    c->removed_nodes =
        arena_array(&w->f.arena, CONTROL_REMOVED_NODES_MAX, sizeof(*c->removed_nodes));
    c->n_removed_nodes = CONTROL_REMOVED_NODES_MAX;
    for (size_t i = 0; i < c->n_removed_nodes; i++) {
        c->removed_nodes[i] = ARENA_NEW(&w->f.arena, Skep__RemovedNode);
        skep__removed_node__init(c->removed_nodes[i]);
        c->removed_nodes[i]->node_id = (char *)(i == 7 ? "soon" : "later");
        c->removed_nodes[i]->expires_at = INT64_MAX / 2 - (i == 7);
    }
    ck_assert_int_eq(fixture_update(&w->f, c), 0);
}

static Skep__Node *add_node(struct world *w, const char *id, const char *hostname, bool manager)
{
    Skep__Node *node = fixture_node(&w->f, id, hostname);

    node->spec->desired_role =
        manager ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
    ck_assert_int_eq(fixture_add(&w->f, node), 0);
    return node;
}

/* `update` drains the node. Other updates keep the deadline, and it ends with the drain. */
static void check_drain_deadline(struct world *w, Skep__NodeUpdateRequest *update, const char *id)
{
    update->drain_within = INT64_MAX;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, update), -ERR_INVALID);
    update->drain_within = 1000;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, update), 0);
    int64_t deadline = store_node(w->f.s, id)->drain_deadline;

    ck_assert_int_gt(deadline, 0);
    update->drain_within = 0;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, update), 0);
    ck_assert_int_eq(store_node(w->f.s, id)->drain_deadline, deadline);
    update->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, update), 0);
    ck_assert_int_eq(store_node(w->f.s, id)->drain_deadline, 0);
    update->drain_within = 1000;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, update), -ERR_INVALID);
    update->drain_within = 0;
}

TEST(node_guards)
{
    static const char a[] = "aaaaaaaaaaaaaaaaaaaaaaaaa", b[] = "bbbbbbbbbbbbbbbbbbbbbbbbb";
    struct world *w = world_new();
    Skep__NodeUpdateRequest update = SKEP__NODE_UPDATE_REQUEST__INIT;
    Skep__NodeRemoveRequest removal = SKEP__NODE_REMOVE_REQUEST__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;

    ck_assert_int_eq(fixture_add(&w->f, fixture_cluster(&w->f, "ccccccccccccccccccccccccc")), 0);
    add_node(w, a, "m1", true);
    add_node(w, b, "w1", false);
    spec.annotations = &annotations;
    update.id = (char *)a;
    update.spec = &spec; /* a worker */
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, &update), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w->e.message, "last manager"));

    update.id = (char *)"w1"; /* by hostname */
    spec.availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    ck_assert_msg(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, &update) == 0, "%s", w->e.message);
    ck_assert_int_eq(store_node(w->f.s, b)->spec->availability,
                     SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    check_drain_deadline(w, &update, b);

    removal.ref = (char *)a;
    removal.force = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_REMOVE, &removal), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w->e.message, "must be demoted"));
    removal.ref = (char *)b;
    Skep__Node demoted = *store_node(w->f.s, b);
    Skep__ManagerStatus member = SKEP__MANAGER_STATUS__INIT;
    demoted.manager = &member;
    store_tx_update(w->f.tx, &demoted.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_REMOVE, &removal), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w->e.message, "is being demoted"));
    demoted = *store_node(w->f.s, b);
    demoted.manager = NULL;
    store_tx_update(w->f.tx, &demoted.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    removal.force = false;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_REMOVE, &removal), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w->e.message, "is not down"));
    removal.force = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_REMOVE, &removal), 0);
    ck_assert_ptr_null(store_node(w->f.s, b));
    ck_assert_uint_eq(store_cluster(w->f.s)->n_removed_nodes, 1);
    ck_assert_str_eq(store_cluster(w->f.s)->removed_nodes[0]->node_id, b);

    fill_removed(w);
    /* Enrolled, and never heard of again: nothing runs there. */
    Skep__Node *never = fixture_node(&w->f, "ddddddddddddddddddddddddd", "w2");
    never->status->state = SKEP__NODE_STATE__NODE_UNKNOWN;
    ck_assert_int_eq(fixture_add(&w->f, never), 0);
    removal.ref = never->id;
    removal.force = false;
    ck_assert_msg(change(w, SKEP__METHOD__METHOD_NODE_REMOVE, &removal) == 0, "%s", w->e.message);
    const Skep__Cluster *after = store_cluster(w->f.s);
    ck_assert_uint_eq(after->n_removed_nodes, CONTROL_REMOVED_NODES_MAX);
    for (size_t i = 0; i < after->n_removed_nodes; i++)
        ck_assert_str_ne(after->removed_nodes[i]->node_id, "soon");
    ck_assert_str_eq(after->removed_nodes[after->n_removed_nodes - 1]->node_id, never->id);
    world_free(w);
}

/* Each of two demotions sees the other manager stay. */
TEST(two_demotions_at_once_leave_one)
{
    struct world *w = world_new();
    Skep__NodeUpdateRequest update = SKEP__NODE_UPDATE_REQUEST__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    struct store_tx *second = store_tx_new();

    ck_assert_int_eq(fixture_add(&w->f, fixture_cluster(&w->f, "ccccccccccccccccccccccccc")), 0);
    add_node(w, "aaaaaaaaaaaaaaaaaaaaaaaaa", "m1", true);
    add_node(w, "bbbbbbbbbbbbbbbbbbbbbbbbb", "m2", true);
    spec.annotations = &annotations;
    update.spec = &spec;
    update.id = (char *)"m2";
    ck_assert_int_eq(control_node_update(&w->env, &update.base, second, &w->subject, &w->e), 0);
    update.id = (char *)"m1";
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_NODE_UPDATE, &update), 0);
    ck_assert_int_eq(
        store_apply(w->f.s, store_version(w->f.s) + 1, store_tx_message(second), NULL, &w->e),
        -ERR_CONFLICT);
    store_tx_free(second);
    world_free(w);
}

static Skep__ObjectListResponse *list(struct world *w, const Skep__ObjectListRequest *req)
{
    return (Skep__ObjectListResponse *)answer(w, SKEP__METHOD__METHOD_OBJECT_LIST, req);
}

static void counting_bytes(void *mem, size_t size)
{
    static uint8_t next;

    memset(mem, ++next, size);
}

static void check_unlock_key(struct world *w, uint64_t version, uint8_t byte)
{
    Skep__UnlockKeyRequest req = SKEP__UNLOCK_KEY_REQUEST__INIT;
    Skep__ClusterUpdateRequest update = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    const Skep__Cluster *c = store_cluster(w->f.s);
    uint8_t want[UNLOCK_KEY_BYTES], key[UNLOCK_KEY_BYTES];

    ck_assert_uint_eq(c->unlock_key_version, version);
    memset(want, byte, sizeof(want));
    const char *text =
        ((Skep__UnlockKeyResponse *)answer(w, SKEP__METHOD__METHOD_UNLOCK_KEY, &req))->key;
    ck_assert_int_eq(unlock_key_parse(text, key, &w->e), 0);
    ck_assert_mem_eq(key, want, sizeof(key));
    ck_assert_uint_eq(
        ((Skep__ClusterUpdateResponse *)answer(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &update))
            ->cluster->unlock_key.len,
        0); /* nobody reads it by the way */
}

TEST(autolock_has_a_key_and_each_change_a_number)
{
    struct world *w = world_new();
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__ClusterUpdateRequest rotate = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__ClusterUpdateRequest update = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    ProtobufCMessage *none = NULL;

    w->core.random = counting_bytes;
    cluster.id = (char *)"c000000000000000000000001";
    cluster.spec = control_cluster_defaults(&w->f.arena);
    store_tx_create(w->f.tx, &cluster.base);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    rotate.rotate_unlock_key = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), -ERR_PRECONDITION);
    ck_assert_int_eq(control_unlock_key(&w->env, &rotate.base, &w->subject, &none, &w->e),
                     -ERR_PRECONDITION);

    update.spec = control_cluster_defaults(&w->f.arena);
    update.spec->autolock = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &update), 0);
    check_unlock_key(w, 1, 1);
    update.spec->task_history_limit = 7; /* about something else */
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &update), 0);
    check_unlock_key(w, 1, 1);
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), 0);
    check_unlock_key(w, 2, 2);
    update.spec->autolock = false;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &update), 0);
    ck_assert_uint_eq(store_cluster(w->f.s)->unlock_key.len, 0);
    ck_assert_uint_eq(store_cluster(w->f.s)->unlock_key_version, 3);
    world_free(w);
}

TEST(lists_filter_and_page)
{
    struct world *w = world_new();
    Skep__ObjectListRequest req = SKEP__OBJECT_LIST_REQUEST__INIT;
    Skep__ObjectFilter filter = SKEP__OBJECT_FILTER__INIT;
    char *names[] = { (char *)"we" };

    ck_assert_int_eq(create(w, "web", 1), 0);
    ck_assert_int_eq(create(w, "weather", 1), 0);
    ck_assert_int_eq(create(w, "db", 1), 0);
    req.kind = SKEP__KIND__KIND_SERVICE;
    ck_assert_uint_eq(list(w, &req)->n_objects, 3);
    filter.names = names;
    filter.n_names = 1;
    req.filter = &filter;
    ck_assert_uint_eq(list(w, &req)->n_objects, 2);
    req.limit = 1;
    Skep__ObjectListResponse *first = list(w, &req);
    ck_assert(first->more);
    req.after_id = first->objects[0]->service->id;
    Skep__ObjectListResponse *second = list(w, &req);
    ck_assert_uint_eq(second->n_objects, 1);
    ck_assert(!second->more);
    ck_assert_str_ne(second->objects[0]->service->id, req.after_id);
    world_free(w);
}

/* Pages go by id, also when the tasks of a service are more than fits into one. */
TEST(every_task_is_on_some_page)
{
    enum { TASKS = 40, ERROR_BYTES = 100000 };
    struct world *w = world_new();
    Skep__ObjectListRequest req = SKEP__OBJECT_LIST_REQUEST__INIT;
    Skep__ObjectFilter filter = SKEP__OBJECT_FILTER__INIT;
    size_t seen = 0;
    bool more = true;

    ck_assert_int_eq(create(w, "web", TASKS), 0);
    char *error = arena_alloc(&w->f.arena, ERROR_BYTES + 1),
         *ids[] = { service_named(w, "web")->id };
    memset(error, 'x', ERROR_BYTES);
    for (int i = 0; i < TASKS; i++) {
        Skep__Task *t = fixture_task(&w->f, arena_printf(&w->f.arena, "t%02d", TASKS - i), ids[0],
                                     (uint64_t)i + 1);

        t->status->error = error;
        ck_assert_int_eq(fixture_add(&w->f, t), 0);
    }
    filter.service_ids = ids;
    filter.n_service_ids = 1;
    req.kind = SKEP__KIND__KIND_TASK;
    req.filter = &filter;
    while (more) {
        const Skep__ObjectListResponse *page = list(w, &req);

        ck_assert_uint_gt(page->n_objects, 0);
        seen += page->n_objects;
        more = page->more;
        req.after_id = page->objects[page->n_objects - 1]->task->id;
    }
    ck_assert_uint_eq(seen, TASKS);
    world_free(w);
}

/* docker service ps -f name=web.1 web */
TEST(tasks_have_names)
{
    struct world *w = world_new();
    Skep__ObjectListRequest req = SKEP__OBJECT_LIST_REQUEST__INIT;
    Skep__ObjectFilter filter = SKEP__OBJECT_FILTER__INIT;
    char *names[] = { (char *)"web.2" };

    ck_assert_int_eq(create(w, "web", 2), 0);
    ck_assert_int_eq(fixture_add(&w->f, fixture_task(&w->f, "t1", service_named(w, "web")->id, 1)),
                     0);
    ck_assert_int_eq(fixture_add(&w->f, fixture_task(&w->f, "t2", service_named(w, "web")->id, 2)),
                     0);
    req.kind = SKEP__KIND__KIND_TASK;
    filter.names = names;
    filter.n_names = 1;
    req.filter = &filter;
    Skep__ObjectListResponse *found = list(w, &req);
    ck_assert_uint_eq(found->n_objects, 1);
    ck_assert_uint_eq(found->objects[0]->task->slot, 2);
    world_free(w);
}

TEST(list_counts_tasks)
{
    struct world *w = world_new();
    Skep__ObjectListRequest req = SKEP__OBJECT_LIST_REQUEST__INIT;

    ck_assert_int_eq(create(w, "web", 3), 0);
    Skep__Task *t = fixture_task(&w->f, "t1", service_named(w, "web")->id, 1);
    t->status->state = SKEP__TASK_STATE__TASK_RUNNING;
    t->desired_state = SKEP__TASK_STATE__TASK_RUNNING;
    ck_assert_int_eq(fixture_add(&w->f, t), 0);
    t = fixture_task(&w->f, "t2", service_named(w, "web")->id, 2);
    t->desired_state = SKEP__TASK_STATE__TASK_RUNNING;
    ck_assert_int_eq(fixture_add(&w->f, t), 0);
    req.kind = SKEP__KIND__KIND_SERVICE;
    req.service_status = true;
    Skep__ObjectListResponse *l = list(w, &req);
    ck_assert_uint_eq(l->n_statuses, 1);
    ck_assert_uint_eq(l->statuses[0]->running, 1);
    ck_assert_uint_eq(l->statuses[0]->desired, 3);
    world_free(w);
}

TEST(watch_tells_what_changed)
{
    struct world *w = world_new();
    Skep__WatchRequest req = SKEP__WATCH_REQUEST__INIT;
    Skep__WatchResponse out;
    bool ready;

    ck_assert_int_eq(create(w, "web", 1), 0);
    ck_assert_int_eq(control_watch(&w->env, &req, &ready, &out, &w->e), 0);
    ck_assert(ready); /* since 0: only the version */
    ck_assert_uint_eq(out.n_events, 0);
    req.since = out.version;
    ck_assert_int_eq(control_watch(&w->env, &req, &ready, &out, &w->e), 0);
    ck_assert(!ready);
    Skep__Kind kinds[] = { SKEP__KIND__KIND_SERVICE };
    req.kinds = kinds;
    req.n_kinds = 1;
    ck_assert_int_eq(create(w, "db", 1), 0);
    ck_assert_int_eq(control_watch(&w->env, &req, &ready, &out, &w->e), 0);
    ck_assert(ready);
    ck_assert_uint_eq(out.n_events, 1); /* the revision was not asked for */
    ck_assert_str_eq(out.events[0]->object->service->spec->annotations->name, "db");
    kinds[0] = SKEP__KIND__KIND_NODE;
    ck_assert_int_eq(control_watch(&w->env, &req, &ready, &out, &w->e), 0);
    ck_assert(!ready);
    ck_assert_uint_eq(out.version, store_version(w->f.s)); /* seen, need not be looked at again */
    world_free(w);
}

static const Skep__Changes *changes(struct world *w)
{
    Skep__ObjectGetRequest req = SKEP__OBJECT_GET_REQUEST__INIT;

    req.kind = SKEP__KIND__KIND_CLUSTER;
    req.changes = true;
    return ((Skep__ObjectGetResponse *)answer(w, SKEP__METHOD__METHOD_OBJECT_GET, &req))->changes;
}

TEST(kinds_tell_when_they_changed)
{
    struct world *w = world_new();
    struct control_member member = { .raft_id = 1, .version = "" };
    const Skep__Changes *c, *later;

    ck_assert_int_eq(fixture_add(&w->f, fixture_node(&w->f, "n1", "one")), 0);
    ck_assert_int_eq(fixture_add(&w->f, fixture_service(&w->f, "s1", "web", 1)), 0);
    c = changes(w);
    ck_assert_uint_eq(c->version, w->f.index);
    ck_assert_uint_eq(c->kinds[SKEP__KIND__KIND_NODE], w->f.index - 1);
    ck_assert_uint_eq(c->kinds[SKEP__KIND__KIND_SERVICE], w->f.index);
    ck_assert_uint_eq(c->kinds[SKEP__KIND__KIND_TASK], 0);
    ck_assert_int_eq(fixture_remove(&w->f, SKEP__KIND__KIND_NODE, "n1"), 0);
    ck_assert_uint_eq(changes(w)->kinds[SKEP__KIND__KIND_NODE], w->f.index);

    w->env.members = &member; /* what nodes show of managers is not in the store */
    w->env.member_count = 1;
    c = changes(w);
    ck_assert_uint_eq(changes(w)->view, c->view);
    member.reachability = SKEP__REACHABILITY__REACHABILITY_UNREACHABLE;
    later = changes(w);
    ck_assert_uint_ne(later->view, c->view);
    w->env.leadership = 7;
    ck_assert_uint_ne(changes(w)->view, later->view);
    world_free(w);
}

TEST(rotation_of_the_root_begins_on_request)
{
    struct world *w = world_new();
    Skep__ClusterUpdateRequest rotate = SKEP__CLUSTER_UPDATE_REQUEST__INIT, other = rotate;
    Skep__RootCa next = SKEP__ROOT_CA__INIT;

    ck_assert_int_eq(fixture_add(&w->f, fixture_cluster(&w->f, "ccccccccccccccccccccccccc")), 0);
    rotate.rotate_root_ca = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), -ERR_PRECONDITION);
    next.digest = (char *)"next";
    w->env.next_root_ca = &next;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), 0);
    ck_assert_str_eq(store_cluster(w->f.s)->next_root_ca->digest, "next");
    w->env.next_root_ca = NULL;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &other), 0); /* goes on */
    ck_assert_str_eq(store_cluster(w->f.s)->next_root_ca->digest, "next");
    world_free(w);
}

/* A new token pins the same root; the other one stays. */
TEST(join_tokens_rotate_one_by_one)
{
    struct world *w = world_new();
    Skep__ClusterUpdateRequest rotate = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__Cluster *cluster = fixture_cluster(&w->f, "ccccccccccccccccccccccccc");
    Skep__RootCa root = SKEP__ROOT_CA__INIT;
    struct token token;

    cluster->join_token_worker = cluster->join_token_manager = (char *)"old";
    ck_assert_int_eq(fixture_add(&w->f, cluster), 0);
    rotate.rotate_worker_token = true;
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), -ERR_PRECONDITION);
    root.digest = (char *)"0123456789abcdefghijklmnopqrstuvwxyz0123456789abcd";
    cluster->root_ca = &root;
    ck_assert_int_eq(fixture_update(&w->f, cluster), 0);
    ck_assert_int_eq(change(w, SKEP__METHOD__METHOD_CLUSTER_UPDATE, &rotate), 0);
    const Skep__Cluster *now = store_cluster(w->f.s);
    ck_assert_int_eq(token_parse(now->join_token_worker, &token, &w->e), 0);
    ck_assert_str_eq(token.digest, root.digest);
    ck_assert_str_eq(now->join_token_manager, "old");
    world_free(w);
}

TEST(private_things_stay_inside)
{
    struct world *w = world_new();
    Skep__ObjectGetRequest req = SKEP__OBJECT_GET_REQUEST__INIT;
    Skep__Cluster *cluster = fixture_cluster(&w->f, "ccccccccccccccccccccccccc");
    Skep__RootCa root = SKEP__ROOT_CA__INIT;

    root.key_pem = (ProtobufCBinaryData){ .len = 3, .data = (uint8_t *)"key" };
    cluster->root_ca = cluster->next_root_ca = &root;
    ck_assert_int_eq(fixture_add(&w->f, cluster), 0);
    ck_assert_int_eq(
        fixture_add(&w->f, fixture_secret(&w->f, "eeeeeeeeeeeeeeeeeeeeeeeee", "password")), 0);
    req.kind = SKEP__KIND__KIND_CLUSTER;
    Skep__ObjectGetResponse *got =
        (Skep__ObjectGetResponse *)answer(w, SKEP__METHOD__METHOD_OBJECT_GET, &req);
    ck_assert_uint_eq(got->object->cluster->root_ca->key_pem.len, 0);
    ck_assert_uint_eq(got->object->cluster->next_root_ca->key_pem.len, 0);
    req.kind = SKEP__KIND__KIND_SECRET;
    req.ref = (char *)"password";
    got = (Skep__ObjectGetResponse *)answer(w, SKEP__METHOD__METHOD_OBJECT_GET, &req);
    ck_assert_uint_eq(got->object->secret->spec->data.len, 0);
    world_free(w);
}

/* A service and the removal of what it uses never are on their way together: neither would see the
 * other. First come, first served, so that nobody waits for ever. */
TEST(references_and_removals_take_turns)
{
    struct write_queue t = { 0 };
    struct queued_write create, update, label, secret, network, late;

    ck_assert(write_queue_enter(&t, &create, SKEP__METHOD__METHOD_SERVICE_CREATE));
    ck_assert(write_queue_enter(&t, &update, SKEP__METHOD__METHOD_SERVICE_UPDATE));
    ck_assert(!write_queue_enter(&t, &secret, SKEP__METHOD__METHOD_SECRET_REMOVE));
    ck_assert(!write_queue_enter(&t, &late, SKEP__METHOD__METHOD_SERVICE_UPDATE));
    ck_assert(!write_queue_enter(&t, &network, SKEP__METHOD__METHOD_NETWORK_REMOVE));
    ck_assert(write_queue_enter(&t, &label, SKEP__METHOD__METHOD_SECRET_UPDATE));
    write_queue_leave(&t, &label);
    write_queue_leave(&t, &create);
    ck_assert_ptr_null(write_queue_next(&t));
    write_queue_leave(&t, &update);
    ck_assert_ptr_eq(write_queue_next(&t), &secret);
    ck_assert_ptr_null(write_queue_next(&t));
    write_queue_leave(&t, &secret);
    ck_assert_ptr_eq(write_queue_next(&t), &late);
    ck_assert_ptr_eq(write_queue_drop(&t), &network);
    ck_assert_ptr_null(write_queue_drop(&t));
    write_queue_leave(&t, &late);
    ck_assert(write_queue_enter(&t, &secret, SKEP__METHOD__METHOD_CONFIG_REMOVE));
}
