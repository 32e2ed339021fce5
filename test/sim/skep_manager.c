/* A manager as the machine of a full node: store and cores, run by
 * managerd/consensus/replica/leader.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "managerd/consensus/replica/internal.h"
#include "managerd/model/control.h"
#include "managerd/model/predefined_networks.h"
#include "managerd/model/validation/validate.h"
#include "managerd/parts.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "managerd/tasks/part.h"
#include "test/sim/hosts.h"
#include "test/sim/skep.h"

enum {
    HASH_EVERY = 8, /* hashing takes longer than applying */
    TICK_MS = 500,
    ELECTION_MS = 1000, /* managerd's */
    LEVELS_MS = 250,    /* between attempts to raise the cluster's level */
};

#define WALL_NS INT64_C(1700000000000000000)

/* ---- content ---- */

const char *skep_agent_id(uint32_t index, char id[ID_CHARS + 1])
{
    memset(id, 'a', ID_CHARS);
    id[ID_CHARS - 1] = (char)('0' + index);
    id[ID_CHARS] = '\0';
    return id;
}

static void add_node(struct store_tx *tx, uint32_t index)
{
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    Skep__KeyValue label = SKEP__KEY_VALUE__INIT, *labels = &label;
    char id[ID_CHARS + 1];

    skep_agent_id(index, id);
    label.key = (char *)"zone";
    label.value = (char *)(index % 2 == 0 ? "x" : "y");
    annotations.n_labels = 1;
    annotations.labels = &labels;
    spec.annotations = &annotations;
    description.hostname = id;
    node.id = id;
    node.spec = &spec;
    node.status = &status;
    node.description = &description;
    store_tx_create(tx, &node.base);
}

static void add_host(const struct sim *s, uint32_t index, struct store_tx *tx)
{
    struct id id = sim_host_id(index);
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;

    node.role =
        index < s->rates.nodes ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
    spec.desired_role = node.role;
    spec.annotations = &annotations;
    node.id = id.s;
    node.spec = &spec;
    node.status = &status;
    store_tx_create(tx, &node.base);
}

void skep_manager_fill(const struct sim *s, struct store *store)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct store_tx *tx = store_tx_new();
    struct prng prng;
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    struct err e = { 0 };
    uint8_t *data;
    size_t size;

    cluster.id = (char *)"cluster";
    cluster.spec = control_cluster_defaults(&a);
    store_tx_create(tx, &cluster.base);
    for (uint32_t i = 0; i < SKEP_AGENTS_MAX; i++)
        add_node(tx, i);
    for (uint32_t i = 0; s->hosts != NULL && i < s->node_count; i++)
        add_host(s, i, tx);
    prng_init(&prng, 1); /* the same for all */
    predefined_networks_add(store, &prng, &cluster, tx);
    store_tx_pack(tx, WALL_NS, NULL, &data, &size);
    int rc = store_apply_packed(store, 1, (ProtobufCBinaryData){ size, data }, NULL, &e);
    ASSERT(rc == 0);
    free(data);
    store_tx_free(tx);
}

/* ---- machine ---- */

static void ignore(void *ctx)
{
    (void)ctx; /* simulated managers have no watches and no host settings */
}

static void ignore_event(void *ctx, const struct store_event *ev)
{
    (void)ctx, (void)ev; /* nobody reads logs */
}

static uint64_t unread_ms(void *ctx)
{
    const struct sim_full *f = sim_full_current();

    (void)ctx;
    return f != NULL ? skep_slow_unread_ms(skep_of(f->s), f->node) : 0;
}

static void on_step_down(void *ctx);

static void *manager_create(const struct sim *s)
{
    static const struct replica_events events = {
        .on_applied = ignore,
        .on_snapshot = ignore,
        .on_leading = ignore,
        .on_leader_event = ignore_event,
        .on_step_down = on_step_down,
        .unread_ms = unread_ms,
    };
    /* skep_manager_bind() sets the loop and the seed. */
    struct replica *m = replica_new(&(struct replica_options){ .parts = manager_parts,
                                                               .state_dir = "skep",
                                                               .election_ms = ELECTION_MS,
                                                               .events = &events });

    m->ctx = m;
    m->load_tasks = 3; /* so that faults also hit a leader that is still reading its tasks */
    m->advertise = xcalloc(1, MANAGER_ADDRESS_MAX);
    skep_manager_fill(s, m->store);
    return m;
}

static void manager_destroy(void *machine)
{
    struct replica *m = machine;

    free((char *)m->advertise);
    replica_free(m);
}

static void manager_apply(void *machine, const struct raft_entry *e, struct sim_result *ret_result)
{
    (void)ret_result;
    int rc = replica_fsm.apply(machine, e->index, e->term, e->data->bytes, e->data->size);

    if (rc < 0) {
        sim_fail(sim_full_current()->s,
                 "O10: node %u has to apply %llu, which its version does not know",
                 sim_full_current()->node, (unsigned long long)e->index);
        return;
    }
    ASSERT(store_differs(((struct replica *)machine)->store) == 0);
}

static uint8_t *manager_pack(const void *machine, size_t *ret_size)
{
    enum { PIECE = 4096 };
    void *m = (void *)(uintptr_t)machine, *snapshot = replica_fsm.snapshot_begin(m);
    uint8_t *bytes = NULL;
    size_t size = 0, got;

    do {
        bytes = xrealloc(bytes, size + PIECE);
        got = replica_fsm.snapshot_next(snapshot, bytes + size, PIECE);
        size += got;
    } while (got > 0);
    replica_fsm.snapshot_end(m, snapshot);
    *ret_size = size;
    return bytes;
}

/* Of the content: a store's version stands still where entries hold no transaction. */
static uint64_t manager_hash(const void *machine)
{
    size_t size;
    CLEANUP_FREE uint8_t *bytes = manager_pack(machine, &size);

    return hash_bytes(bytes, size, 0);
}

static bool manager_load(void *machine, const uint8_t *bytes, size_t size, uint64_t index)
{
    struct err e = { 0 };

    return replica_fsm.install_begin(machine, index) == 0 &&
           replica_fsm.install_feed(machine, bytes, size, &e) == 0 &&
           replica_fsm.install_finish(machine, index, &e) == 0;
}

const struct sim_machine_ops skep_manager = {
    .create = manager_create,
    .destroy = manager_destroy,
    .hash = manager_hash,
    .hash_every = HASH_EVERY,
    .apply = manager_apply,
    .pack = manager_pack,
    .load = manager_load,
};

/* ---- life ---- */

/* In half of the seeds some of the first managers are of an older version, until a restart upgrades
 * them. Who joins later is new: managerd/consensus/replica/raft_calls.c refuses others. */
static uint32_t level_of_program(struct sim *s, uint32_t node)
{
    struct sim_node *n = &s->nodes[node];
    bool first = s->now_us == 0 && s->seed % 2 == 0;

    if (n->level_of != n->raft_id)
        n->level = first && prng_below(&s->entropy, 2) == 0 ? LEVEL_1 : LEVEL_NEWEST;
    else if (n->level < LEVEL_NEWEST && prng_below(&s->entropy, 3) == 0)
        n->level = LEVEL_NEWEST;
    n->level_of = n->raft_id;
    return n->level;
}

void skep_manager_bind(struct sim *s, uint32_t node)
{
    struct replica *m = s->nodes[node].machine;

    store_set_known_level(m->store, level_of_program(s, node));
    m->loop = s->nodes[node].full->loop;
    prng_init(&m->prng, prng_next(&s->entropy));
    sim_host_address(s, node, (char *)m->advertise);
}

/* What is left of managerd/consensus/replica/members.c, where the simulator's own operators change
 * the members. */
static void on_levels_timer(void *ctx, uint64_t now_ms)
{
    struct replica *m = ctx;

    loop_timer_set(m->loop, &m->members_timer, now_ms + LEVELS_MS, on_levels_timer, m);
    if (m->leading)
        levels_follow(m);
}

void skep_manager_started(struct sim *s, uint32_t node)
{
    struct replica *m = s->nodes[node].machine;

    m->raft = s->nodes[node].full->raft;
    if (s->hosts != NULL)
        replica_start(m);
    else
        on_levels_timer(m, loop_now_ms(m->loop));
}

/* As managerd/consensus/replica/raft_calls.c does. */
void skep_manager_heard(struct sim *s, uint32_t node, const struct raft_message *message)
{
    const struct incoming in = { .version = "",
                                 .level = s->nodes[sim_slot(s, message->from)].level };

    contacts_note(s->nodes[node].machine, &in, message);
}

/* As managerd/host/activation.c does. */
void skep_manager_leader(struct sim *s, uint32_t node, const struct raft_status *status)
{
    struct replica *m = s->nodes[node].machine;

    if (!m->leading && !m->loading)
        skep_of(s)->elected_us[node] = s->now_us;
    replica_on_raft_state(m, status);
}

static void respond(struct sim *s, const struct skep_call *c, int rc, const ProtobufCMessage *m)
{
    struct skep *w = skep_of(s);
    struct skep_parcel like = { .what = SKEP_AGENT_RESPONSE,
                                .who = c->agent,
                                .node = c->node,
                                .life = c->life,
                                .number = c->number,
                                .kind = c->kind,
                                .rc = rc,
                                .leader = -1 };

    if (rc == -ERR_NOT_LEADER && s->nodes[c->node].raft != NULL)
        like.leader = sim_slot(s, s->nodes[c->node].raft->leader);
    if (w->agents[c->agent].cut || skep_loses(w)) {
        skep_agent_lose(&w->agents[c->agent], &like);
        return;
    }
    skep_slow_answer(w, skep_parcel_pack(&like, m));
}

/* The answers of managerd/tasks/agent_calls.c. */
static void answer_due(struct sim *s, struct replica *m)
{
    struct core_env env = replica_env(m);
    struct dispatcher_due due;

    for (;;) {
        CLEANUP_ARENA struct arena arena = { 0 };
        struct skep_call *c;

        if (!dispatcher_next_call(replica_dispatcher(m), &env, &arena, &due))
            return;
        c = due.call;
        if (due.rc < 0)
            respond(s, c, due.rc, NULL);
        else
            respond(s, c, 0,
                    due.kind == DISPATCHER_REPORT ? &due.report.base : &due.assignments.base);
        free(c);
    }
}

/* Before every sleep, like managerd/manager.c. When it has to wake. */
uint64_t skep_manager_run(struct sim *s, uint32_t node)
{
    struct replica *m = s->nodes[node].machine;
    uint64_t at_ms;

    if (m->raft == NULL)
        return UINT64_MAX;
    raft_node_set_level(m->raft, level_of_cluster(m->store));
    if (!m->leading)
        return UINT64_MAX;
    replica_run(m);
    if (!m->leading)
        return UINT64_MAX;
    answer_due(s, m);
    at_ms = loop_now_ms(m->loop) + TICK_MS;
    for (size_t i = 0; i < m->core_count; i++) {
        if (!m->cores[i].in_flight && !reserve_delays(m, &m->cores[i]))
            at_ms = MIN(at_ms, m->cores[i].wake_ms);
    }
    return at_ms;
}

/* ---- calls of agents ---- */

static int open_call(struct replica *m, const struct dispatcher_call *c,
                     const struct skep_parcel *p, ProtobufCMessage **ret_answer)
{
    Skep__SessionRequest *req = skep__session_request__unpack(NULL, p->size, p->bytes);
    Skep__SessionResponse *answer = arena_alloc(c->arena, sizeof(*answer));
    struct err e = { 0 };
    int rc = dispatcher_open(replica_dispatcher(m), c, req, answer, &e);

    if (rc == 0)
        scheduler_hear(replica_scheduler(m), c->node_id);
    skep__session_request__free_unpacked(req, NULL);
    *ret_answer = &answer->base;
    return rc;
}

static int beat_call(struct replica *m, const struct dispatcher_call *c,
                     const struct skep_parcel *p, ProtobufCMessage **ret_answer)
{
    Skep__HeartbeatRequest *req = skep__heartbeat_request__unpack(NULL, p->size, p->bytes);
    Skep__HeartbeatResponse *answer = arena_alloc(c->arena, sizeof(*answer));
    struct err e = { 0 };
    int rc;

    skep__heartbeat_response__init(answer);
    rc = dispatcher_beat(replica_dispatcher(m), c, req, &answer->heartbeat_ms, &e);
    skep__heartbeat_request__free_unpacked(req, NULL);
    *ret_answer = &answer->base;
    return rc;
}

static int take_assignments_call(struct replica *m, struct dispatcher_call *c,
                                 const struct skep_parcel *p, ProtobufCMessage **ret_answer)
{
    Skep__AssignmentsRequest *req = skep__assignments_request__unpack(NULL, p->size, p->bytes);
    Skep__AssignmentsResponse *answer = arena_alloc(c->arena, sizeof(*answer));
    struct err e = { 0 };
    int rc;

    c->until_ms = c->env->now_ms + req->wait_ms;
    rc = dispatcher_assignments(replica_dispatcher(m), c, req, answer, &e);
    skep__assignments_request__free_unpacked(req, NULL);
    *ret_answer = &answer->base;
    return rc;
}

static int take_report_call(struct replica *m, const struct dispatcher_call *c,
                            const struct skep_parcel *p)
{
    Skep__TaskStatusRequest *req = skep__task_status_request__unpack(NULL, p->size, p->bytes);
    struct err e = { 0 };
    int rc = dispatcher_report(replica_dispatcher(m), c, req, &e);

    skep__task_status_request__free_unpacked(req, NULL);
    return rc < 0 ? rc : DISPATCHER_PARKED;
}

static int dispatch(struct replica *m, struct dispatcher_call *c, const struct skep_parcel *p,
                    ProtobufCMessage **ret_answer)
{
    switch (p->kind) {
    case SESSION_CALL_OPEN:
        return open_call(m, c, p, ret_answer);
    case SESSION_CALL_BEAT:
        return beat_call(m, c, p, ret_answer);
    case SESSION_CALL_ASSIGNMENTS:
        return take_assignments_call(m, c, p, ret_answer);
    case SESSION_CALL_REPORT:
        return take_report_call(m, c, p);
    case SESSION_CALL_LOGS:
    case SESSION_CALL_NETWORKS:
    case SESSION_CALL_COUNT:
    default:
        UNREACHABLE();
    }
}

/* As managerd/host/host.c and common/rpc do: every manager refuses the nodes that its store lists
 * as removed. */
static bool is_removed(const struct replica *m, const char *node_id)
{
    const Skep__Cluster *cluster = store_cluster(m->store);

    for (size_t i = 0; i < cluster->n_removed_nodes; i++) {
        if (strcmp(cluster->removed_nodes[i]->node_id, node_id) == 0)
            return true;
    }
    return false;
}

void skep_manager_agent_call(struct sim *s, uint32_t node, const struct skep_parcel *p)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct sim_full *f = s->nodes[node].full;
    struct skep_call *c = xcalloc(1, sizeof(*c));
    ProtobufCMessage *answer = NULL;
    char node_id[ID_CHARS + 1];
    int rc = -ERR_NOT_LEADER;

    *c = (struct skep_call){
        .agent = p->who, .node = node, .life = p->life, .number = p->number, .kind = p->kind
    };
    sim_full_enter(f);
    struct replica *m = s->nodes[node].machine;
    if (is_removed(m, skep_agent_id(p->who, node_id))) {
        rc = -ERR_UNAUTHENTICATED;
    } else if (m->leading) {
        struct core_env env = replica_env(m);
        struct dispatcher_call call = {
            .env = &env, .node_id = node_id, .address = "10.1.0.1", .arena = &arena, .call = c
        };

        rc = dispatch(m, &call, p, &answer);
        m->cores_due = true;
        if (rc >= 0)
            skep_of(s)->agents[p->who].read_us[node] = s->now_us;
    }
    if (rc != DISPATCHER_PARKED) {
        respond(s, c, rc, rc == 0 ? answer : NULL);
        free(c);
    }
    sim_full_leave(f);
}

/* ---- the replica's events ---- */

static void on_step_down(void *ctx)
{
    struct replica *m = ctx;
    struct sim_full *f = sim_full_current();
    struct skep_call *c;

    while ((c = dispatcher_take_call(replica_dispatcher(m))) != NULL) {
        if (f != NULL && !f->dying)
            respond(f->s, c, -ERR_NOT_LEADER, NULL);
        free(c);
    }
}
