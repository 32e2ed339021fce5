/* Handles /swarm and the paths below it: the swarm's settings and this host's membership. */
#include <string.h>
#include <time.h>

#include "common/text.h"
#include "ctl/api/swarm/change.h"
#include "ctl/json/json.h"
#include "ctl/model/specs.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/ops/cluster.h"

enum { WAIT_JOIN_MS = 20000, WAIT_AGENT_MS = 3000, POLL_AGENT_MS = 50, DOCKER_SUBNET_SIZE = 24 };

#define LISTEN_DEFAULT "0.0.0.0:2377" /* what docker sends by default */
/* Shown in place of a join token, because the docker command prints whatever it gets. */
#define HIDDEN_TOKEN "hidden-from-read-only-clients"

int api_swarm(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__Cluster *c = NULL;
    int rc = cluster_get(r->c, &c, e);
    json_t *o;

    if (rc < 0)
        return rc;
    o = json_cluster(c);
    (void)json_object_set_new(
        o, "JoinTokens",
        json_pack("{ssss}", "Worker",
                  r->read_only || r->deployer ? HIDDEN_TOKEN : c->join_token_worker, "Manager",
                  r->read_only || r->deployer ? HIDDEN_TOKEN : c->join_token_manager));
    return api_answer_json(a, 200, o);
}

int api_swarm_key(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *key = "";
    Skep__Cluster *c = NULL;
    int rc = cluster_get(r->c, &c, e);

    if (rc == 0 && c->spec->autolock)
        rc = unlock_key_get(r->c, &key, e);
    return rc < 0 ? rc : api_answer_json(a, 200, json_pack("{ss}", "UnlockKey", key));
}

/* ---- settings ---- */

/* Reads spec[part][key] into *ret if it is a positive integer; otherwise leaves *ret unchanged. */
static void read_number(const json_t *spec, const char *part, const char *key, int64_t *ret)
{
    const json_t *value = json_member(json_member(spec, part), key);

    if (json_is_integer(value) && json_integer_value(value) > 0)
        *ret = json_integer_value(value);
}

/* Parses a swarm spec. As in dockerd, a zero or missing setting gets its default, not its old
 * value. */
static int read_spec(struct api_request *r, const json_t *spec, Skep__ClusterSpec **ret,
                     struct err *e)
{
    static const struct field external_cas[] = {
        FIELD("ExternalCAs", "external_cas", .fields = external_ca_fields),
        { 0 },
    };
    const json_t *history =
        json_member(json_member(spec, "Orchestration"), "TaskHistoryRetentionLimit");
    const json_t *driver = json_member(json_member(spec, "TaskDefaults"), "LogDriver");
    Skep__ClusterSpec *s = cluster_spec_default(r->c);
    int64_t interval = (int64_t)s->snapshot_interval, old_snapshots = 0, entries = 0, rotation = 0;
    int rc = json_read_annotations(r->c->arena, spec, &s->annotations, e);

    if (rc == 0 && json_is_object(json_member(spec, "CAConfig")))
        rc =
            fields_read_part(r->c->arena, json_member(spec, "CAConfig"), external_cas, &s->base, e);
    if (s->annotations->name[0] == '\0')
        s->annotations->name = arena_strdup(r->c->arena, "default");
    if (json_is_integer(history))
        s->task_history_limit = json_integer_value(history);
    read_number(spec, "Raft", "SnapshotInterval", &interval);
    s->snapshot_interval = (uint64_t)interval;
    read_number(spec, "Raft", "KeepOldSnapshots", &old_snapshots);
    s->old_snapshots = (uint32_t)MIN(old_snapshots, UINT32_MAX);
    read_number(spec, "Raft", "LogEntriesForSlowFollowers", &entries);
    s->log_entries_for_slow_followers = (uint64_t)entries;
    read_number(spec, "CAConfig", "ForceRotate", &rotation);
    s->force_rotate = (uint64_t)rotation;
    read_number(spec, "Dispatcher", "HeartbeatPeriod", &s->heartbeat_period);
    read_number(spec, "CAConfig", "NodeCertExpiry", &s->certificate_expiry);
    s->autolock =
        json_is_true(json_member(json_member(spec, "EncryptionConfig"), "AutoLockManagers"));
    if (rc == 0 && s->certificate_expiry < 3600 * TEXT_NS_PER_S)
        rc = err_set(e, ERR_INVALID, "minimum certificate expiry time is 1h0m0s");
    if (rc == 0 && json_is_object(driver)) {
        s->log_driver = MESSAGE_NEW(r->c->arena, driver);
        rc = fields_read(r->c->arena, driver, driver_fields, &s->log_driver->base, e);
    }
    *ret = s;
    return rc < 0 ? rc : json_check_cluster_spec(spec, e);
}

/* Reads a request to rotate the root CA to a certificate that the client supplies. */
static void read_rotation(struct api_request *r, const json_t *spec, Skep__ClusterUpdateRequest *u)
{
    const json_t *ca = json_member(spec, "CAConfig");
    const char *certificate = json_string_value(json_member(ca, "SigningCACert"));
    const char *key = json_string_value(json_member(ca, "SigningCAKey"));

    if (certificate != NULL && certificate[0] != '\0') {
        u->rotate_root_ca = true;
        u->root_certificate_pem.data = (uint8_t *)arena_strdup(r->c->arena, certificate);
        u->root_certificate_pem.len = strlen(certificate);
    }
    if (key != NULL && key[0] != '\0') {
        u->root_key_pem.data = (uint8_t *)arena_strdup(r->c->arena, key);
        u->root_key_pem.len = strlen(key);
    }
}

int api_swarm_update(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__ClusterUpdateRequest body = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__Cluster *c = NULL;
    json_t *spec = NULL;
    uint64_t read = 0;
    int rc = api_param_version(r, "swarm", &read, e);

    if (rc == 0)
        rc = api_body(r, &spec, e);
    if (rc == 0)
        rc = read_spec(r, spec, &body.spec, e);
    if (rc == 0)
        read_rotation(r, spec, &body);
    bool sets_autolock =
        json_is_boolean(json_member(json_member(spec, "EncryptionConfig"), "AutoLockManagers"));

    json_decref(spec);
    if (rc == 0)
        rc = cluster_get(r->c, &c, e);
    if (rc == 0)
        rc = change_version(c->meta, read, &body.spec_version, e);
    if (rc < 0)
        return rc;
    /* Keeps the settings that Docker's clients do not know or cannot change. */
    body.spec->n_address_pools = c->spec->n_address_pools;
    body.spec->address_pools = c->spec->address_pools;
    body.spec->subnet_size = c->spec->subnet_size;
    body.spec->data_path_port = c->spec->data_path_port;
    body.spec->feature_level_max = c->spec->feature_level_max;
    body.spec->no_fast_failover = c->spec->no_fast_failover;
    body.spec->encrypt_networks = c->spec->encrypt_networks;
    body.spec->strategy = c->spec->strategy;
    body.spec->volume_policy = c->spec->volume_policy;
    body.spec->https = c->spec->https;
    body.rotate_worker_token = api_param_true(r, "rotateWorkerToken");
    body.rotate_manager_token = api_param_true(r, "rotateManagerToken");
    body.rotate_unlock_key = api_param_true(r, "rotateManagerUnlockKey");
    if (body.rotate_unlock_key && !sets_autolock) /* docker-py sends an empty spec with it */
        body.spec->autolock = c->spec->autolock;
    if (body.spec->force_rotate == 0)
        body.spec->force_rotate = c->spec->force_rotate;
    body.rotate_root_ca |= body.spec->force_rotate != c->spec->force_rotate;
    a->status = 200;
    return cluster_update(r->c, &body, &c, e);
}

/* ---- this host ---- */

static char *text_of(struct api_request *r, const json_t *o, const char *key)
{
    const char *text = json_string_value(json_member(o, key));

    return arena_strdup(r->c->arena, text != NULL ? text : "");
}

/* The options that init and join share. */
struct host {
    char *advertise, *listen, *data_path;
    Skep__NodeAvailability availability;
};

static int read_host(struct api_request *r, const json_t *o, struct host *h, struct err *e)
{
    const char *availability = text_of(r, o, "Availability");

    h->advertise = text_of(r, o, "AdvertiseAddr");
    h->listen = text_of(r, o, "ListenAddr");
    h->data_path = text_of(r, o, "DataPathAddr");
    if (strcmp(h->listen, LISTEN_DEFAULT) == 0)
        h->listen = arena_strdup(r->c->arena, ""); /* managerd's own options decide */
    if (availability[0] != '\0' && !availability_parse(availability, &h->availability))
        return err_set(e, ERR_INVALID, "invalid Availability: \"%.40s\"", availability);
    return 0;
}

static int join_call(struct api_request *r, Skep__Method method, const ProtobufCMessage *body,
                     ProtobufCMessage **ret, struct err *e)
{
    struct client_request call = { .method = method, .body = body, .wait_ms = WAIT_JOIN_MS };

    return context_call(r->c, &call, ret, e);
}

static bool is_member(struct api_request *r, struct api_answer *a)
{
    Skep__InfoResponse *info = NULL;

    if (manager_info(r->c, &info, NULL) < 0 || info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE)
        return false;
    (void)api_answer_message(a, 503,
                             "This node is already part of a swarm. Use \"docker swarm leave\" to "
                             "leave this swarm and join another one.");
    return true;
}

/* Refuses the members of an init request that would be dropped. */
static int check_init(const json_t *o, struct err *e)
{
    const json_t *ca = json_member(json_member(o, "Spec"), "CAConfig");

    if (json_is_set(json_member(ca, "SigningCACert")) ||
        json_is_set(json_member(ca, "SigningCAKey")))
        return err_set(e, ERR_INVALID,
                       "CAConfig: SigningCACert and SigningCAKey are not supported at init; set "
                       "them with an update afterwards");
    return json_check_members(o,
                              "ListenAddr AdvertiseAddr DataPathAddr DataPathPort ForceNewCluster "
                              "Spec AutoLockManagers Availability DefaultAddrPool SubnetSize",
                              e);
}

/* Waits until the new manager's agent has described its node, as dockerd does: clients read and
 * update the node at once. A dedicated manager has no agent, so the wait is short. */
static void wait_for_agent(struct api_request *r, const char *node_id)
{
    for (int waited_ms = 0; waited_ms < WAIT_AGENT_MS; waited_ms += POLL_AGENT_MS) {
        Skep__Object *o = NULL;
        struct err e = { 0 };

        if (object_get(r->c, SKEP__KIND__KIND_NODE, node_id, &o, &e) < 0 ||
            (o->node->description != NULL && o->node->description->resources != NULL))
            return;
        (void)nanosleep(&(struct timespec){ .tv_nsec = POLL_AGENT_MS * 1000000L }, NULL);
    }
}

int api_swarm_init(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__SwarmInitRequest body = SKEP__SWARM_INIT_REQUEST__INIT;
    ProtobufCMessage *m = NULL;
    struct host h = { 0 };
    json_t *o = NULL, *pool;
    size_t i;
    int rc = api_body(r, &o, e);

    if (rc == 0)
        rc = read_host(r, o, &h, e);
    if (rc == 0)
        rc = read_spec(r, json_member(o, "Spec"), &body.spec, e);
    if (rc == 0)
        rc = check_init(o, e);
    if (rc == 0) {
        body.force_new_cluster = json_is_true(json_member(o, "ForceNewCluster"));
        body.spec->autolock |= json_is_true(json_member(o, "AutoLockManagers"));
        body.spec->data_path_port = (uint32_t)json_integer_value(json_member(o, "DataPathPort"));
        json_array_foreach(json_member(o, "DefaultAddrPool"), i, pool) LIST_ADD(
            r->c->arena, body.spec->n_address_pools, body.spec->address_pools,
            arena_strdup(r->c->arena, json_is_string(pool) ? json_string_value(pool) : ""));
        json_int_t size = json_integer_value(json_member(o, "SubnetSize"));

        if (size == 0)
            size = DOCKER_SUBNET_SIZE;
        /* DEVIATION: the default pool has larger subnets. docker sends 24 even when not asked. */
        if (i > 0 || size != DOCKER_SUBNET_SIZE)
            body.spec->subnet_size = (uint32_t)MIN((uint64_t)size, UINT32_MAX);
    }
    json_decref(o);
    if (rc < 0 || (!body.force_new_cluster && is_member(r, a)))
        return rc;
    body.advertise_addr = h.advertise;
    body.listen_addr = h.listen;
    body.data_path_addr = h.data_path;
    body.availability = h.availability;
    rc = join_call(r, METHOD(SWARM_INIT), &body.base, &m, e);
    if (rc < 0)
        return rc;
    const char *node_id = ((const Skep__SwarmInitResponse *)m)->node_id;

    wait_for_agent(r, node_id);
    return api_answer_json(a, 200, json_string(node_id));
}

int api_swarm_join(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__SwarmJoinRequest body = SKEP__SWARM_JOIN_REQUEST__INIT;
    struct host h = { 0 };
    json_t *o = NULL, *remote;
    size_t i;
    int rc = api_body(r, &o, e);

    if (rc == 0)
        rc = read_host(r, o, &h, e);
    if (rc == 0)
        rc = json_check_members(
            o, "ListenAddr AdvertiseAddr DataPathAddr RemoteAddrs JoinToken Availability", e);
    json_array_foreach(json_member(o, "RemoteAddrs"), i, remote) LIST_ADD(
        r->c->arena, body.n_remotes, body.remotes,
        arena_strdup(r->c->arena, json_is_string(remote) ? json_string_value(remote) : ""));
    body.token = text_of(r, o, "JoinToken");
    json_decref(o);
    if (rc < 0 || is_member(r, a))
        return rc;
    body.advertise_addr = h.advertise;
    body.listen_addr = h.listen;
    body.data_path_addr = h.data_path;
    body.availability = h.availability;
    rc = join_call(r, METHOD(SWARM_JOIN), &body.base, NULL, e);
    if (rc == -ERR_INVALID && e->reason == REASON(TOKEN_MALFORMED))
        return api_answer_message(a, 500, "invalid join token");
    if (rc == -ERR_PERMISSION && e->reason == REASON(TOKEN_REFUSED))
        return api_answer_message(a, 400,
                                  "rpc error: code = InvalidArgument desc = A valid join token is "
                                  "necessary to join this cluster");
    a->status = 200;
    return rc;
}

int api_swarm_leave(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__SwarmLeaveRequest body = SKEP__SWARM_LEAVE_REQUEST__INIT;
    Skep__InfoResponse *info = NULL;
    int rc;

    body.force = api_param_true(r, "force");
    rc = join_call(r, METHOD(SWARM_LEAVE), &body.base, NULL, e);
    if (rc != -ERR_PRECONDITION) {
        a->status = 200;
        return rc;
    }
    if (manager_info(r->c, &info, NULL) == 0 && info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE)
        return api_answer_message(a, 503, "This node is not part of a swarm");
    if (info != NULL && info->managers == 1)
        return api_answer_message(
            a, 503,
            "You are attempting to leave the swarm on a node that is participating as a manager. "
            "Removing the last manager erases all current state of the swarm. Use `--force` to "
            "ignore this message. ");
    api_answer_error(a, r->c->arena, rc, e);
    a->status = 503; /* dockerd's status for every refusal to leave */
    return 0;
}

int api_swarm_unlock(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__SwarmUnlockRequest body = SKEP__SWARM_UNLOCK_REQUEST__INIT;
    json_t *o = NULL;
    int rc = api_body(r, &o, e);

    if (rc < 0)
        return rc;
    body.key = text_of(r, o, "UnlockKey");
    json_decref(o);
    a->status = 200;
    return context_send(r->c, METHOD(SWARM_UNLOCK), &body.base, NULL, e);
}
