/* A manager's replica on a real Raft node of its own: how it begins to lead a large cluster, and
 * how it limits the work that it gives to agents and takes from joining hosts. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/inbox.h"
#include "common/linux/worker.h"
#include "common/message.h"
#include "common/model/token.h"
#include "managerd/cluster/part.h"
#include "managerd/consensus/replica/internal.h"
#include "managerd/host/host.h"
#include "managerd/model/control.h"
#include "managerd/parts.h"
#include "managerd/requests/part.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "managerd/tasks/part.h"
#include "proto/ca.pb-c.h"
#include "test/lib/allocator_audit.h"
#include "test/lib/fixture.h"
#include "test/lib/pki.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static struct fixture f; /* only builds objects */
static struct loop *loop;
static struct inbox *inbox;
static struct replica *replica;
static char *base, *directory;
static int leaderships;
static _Atomic bool disk_full;

static int on_disk_call(void *ctx, const struct disk_call *call, uint64_t *write_size)
{
    (void)ctx, (void)write_size;
    return disk_full && call->op == DISK_ALLOCATE ? ENOSPC : 0;
}

static void ignore(void *ctx)
{
    (void)ctx;
}

static void ignore_event(void *ctx, const struct store_event *ev)
{
    (void)ctx, (void)ev;
}

static void on_leading(void *ctx)
{
    (void)ctx;
    leaderships++;
}

static void on_leader(void *ctx, const struct raft_status *status)
{
    (void)ctx;
    replica_on_raft_state(replica, status);
}

static void run_cores(void *ctx, uint64_t now_ms)
{
    (void)ctx, (void)now_ms;
    replica_run(replica);
}

static void iterate(void)
{
    ck_assert_int_eq(loop_run_once(loop, 5, NULL), 0);
}

static void on_committed(void *ctx, int rc, const struct err *e)
{
    ck_assert_msg(rc == 0, "%s", e->message);
    *(bool *)ctx = true;
}

static void commit(void)
{
    bool done = false;

    replica_propose_essential(replica, f.tx, NULL, on_committed, &done);
    store_tx_clear(f.tx);
    while (!done)
        iterate();
}

static size_t tasks_in(Skep__TaskState state)
{
    return store_task_count(replica->store, state);
}

static void start_raft(void)
{
    static const struct raft_node_events events = { .on_leader = on_leader };
    static const struct raft_transport_ops no_peers = { 0 };
    const struct raft_node_options o = { .loop = loop,
                                         .inbox = inbox,
                                         .directory = directory,
                                         .start = RAFT_NODE_BOOTSTRAP,
                                         .raft_id = 1,
                                         .cluster_id = id_from_prng(&f.prng),
                                         .node_id = id_from_prng(&f.prng),
                                         .address = "127.0.0.1:2377",
                                         .disk_hook = on_disk_call,
                                         .fsm = &replica_fsm,
                                         .transport = &no_peers,
                                         .events = &events,
                                         .ctx = replica };

    replica_set_raft(replica, raft_node_new(&o, NULL));
    ck_assert_ptr_nonnull(replica_raft(replica));
}

static uint64_t unread_ms;

static uint64_t get_unread_ms(void *ctx)
{
    (void)ctx;
    return unread_ms;
}

static void setup(void)
{
    static const struct replica_events events = { .on_applied = ignore,
                                                  .on_snapshot = ignore,
                                                  .on_leading = on_leading,
                                                  .on_leader_event = ignore_event,
                                                  .unread_ms = get_unread_ms,
                                                  .on_step_down = ignore };

    fixture_init(&f, 1);
    base = tmpdir_new_in_memory();
    directory = xasprintf("%s/raft", base);
    loop = loop_new(NULL);
    inbox = inbox_new(loop, RAFT_NODE_INBOX_MAX, NULL);
    replica = replica_new(&(struct replica_options){ .parts = manager_parts,
                                                     .loop = loop,
                                                     .state_dir = base,
                                                     .election_ms = 1000,
                                                     .seed = 1,
                                                     .events = &events });
    loop_set_before_sleep(loop, run_cores, NULL);
    leaderships = 0;
    unread_ms = 0;
    disk_full = false;
    start_raft();
    while (!replica_leading(replica))
        iterate();
    Skep__Cluster *cluster = fixture_cluster(&f, pki_id(1).s);

    /* The node has no agent, and must not be given up during a slow test. */
    cluster->spec->heartbeat_period = INT64_C(3600) * 1000000000;
    store_tx_create(f.tx, &cluster->base);
    store_tx_create(f.tx, &fixture_node(&f, "n1", "n1")->base);
    commit();
    scheduler_hear(replica_scheduler(replica), "n1");
}

static void teardown(void)
{
    replica_step_down(replica);
    raft_node_free(replica_take_raft(replica));
    replica_free(replica);
    inbox_free(inbox);
    loop_free(loop);
    free(directory);
    tmpdir_remove(base);
    fixture_deinit(&f);
}

static void create_service(uint64_t replicas)
{
    store_tx_create(f.tx, &fixture_service(&f, "web", "web", replicas)->base);
    commit();
}

/* Begins a new leadership of a store with 100 tasks, which the cores read 10 at a time. */
static void lead_again(void)
{
    struct raft_status status;

    if (store_service(replica->store, "web") == NULL)
        create_service(100);
    while (tasks_in(SKEP__TASK_STATE__TASK_ASSIGNED) < 100)
        iterate();
    replica->load_tasks = 10;
    replica_step_down(replica);
    raft_node_status(replica_raft(replica), &status);
    replica_on_raft_state(replica, &status);
}

FIXTURE(setup, teardown);

TEST(a_new_leader_reads_its_tasks_in_portions)
{
    struct err e = { 0 };
    int iterations = 0;

    lead_again();
    for (; !replica_leading(replica); iterations++) {
        ck_assert_int_eq(leaderships, 1);
        iterate();
    }
    ck_assert_int_eq(iterations, 9);
    ck_assert_int_eq(leaderships, 2);
    ck_assert_msg(allocator_audit(replica_core(replica, &allocator_ops), replica->store, &e) == 0,
                  "%s", e.message);
}

TEST(an_overloaded_leader_makes_tasks_in_small_transactions)
{
    enum { REPLICAS = 600 };

    unread_ms = 5000;
    create_service(REPLICAS);
    while (tasks_in(SKEP__TASK_STATE__TASK_ASSIGNED) < REPLICAS) {
        ck_assert_uint_lt(store_tx_action_count(replica->cores[0].tx), REPLICAS / 2);
        iterate();
    }
}

static struct calls *new_calls(struct worker *worker)
{
    static const struct part *const parts[] = { &requests_part, &cluster_part, NULL };
    static const struct manager_options options = {
        .state_dir = "", .run_dir = "", .listen = "", .advertise = ""
    };
    struct host *host =
        host_new(&(struct host_setup){ .options = &options, .loop = loop, .replica = replica });

    return calls_new(&(struct calls){ .parts = parts,
                                      .options = &options,
                                      .loop = loop,
                                      .worker = worker,
                                      .replica = replica,
                                      .host = host });
}

static void free_calls(struct calls *calls)
{
    replica_set_address(replica, "");
    host_free(calls->host);
    calls_free(calls);
}

static void ask_for_lists(struct calls *calls, int count)
{
    Skep__ObjectListRequest request = SKEP__OBJECT_LIST_REQUEST__INIT;

    request.kind = SKEP__KIND__KIND_SERVICE;
    request.stale = true;
    for (int i = 0; i < count; i++) {
        struct incoming *in = xcalloc(1, sizeof(*in));

        in->owner = calls;
        in->method = SKEP__METHOD__METHOD_OBJECT_LIST;
        in->request = message_clone(&request.base);
        control_call(in);
    }
}

static int turns_to_answer_lists(struct calls *calls)
{
    int turns = 0;

    for (; requests_of(calls)->lists != NULL; turns++)
        control_changes_run(calls);
    return turns;
}

TEST(an_overloaded_leader_answers_one_list_in_each_turn)
{
    struct calls *calls = new_calls(NULL);

    ask_for_lists(calls, 3);
    ck_assert_int_eq(turns_to_answer_lists(calls), 0);
    unread_ms = 5000;
    ask_for_lists(calls, 3);
    ck_assert_int_eq(turns_to_answer_lists(calls), 3);
    ask_for_lists(calls, 1);
    control_changes_drop(calls);
    ck_assert_int_eq(turns_to_answer_lists(calls), 0);
    ask_for_lists(calls, 3);
    unread_ms = 0;
    ck_assert_int_eq(turns_to_answer_lists(calls), 1);
    free_calls(calls);
}

TEST(a_leader_that_is_deposed_while_it_reads_does_not_lead)
{
    lead_again();
    iterate();
    replica_on_raft_state(replica, &(struct raft_status){ .state = RAFT_FOLLOWER });
    for (int i = 0; i < 20; i++)
        iterate();
    ck_assert(!replica_leading(replica));
    lead_again();
    while (!replica_leading(replica))
        iterate();
    ck_assert_int_eq(leaderships, 2);
}

TEST(agents_that_never_report_only_slow_new_tasks_down)
{
    orchestrator_set_pace(replica_core(replica, &orchestrator_ops), 10);
    create_service(100);
    while (tasks_in(SKEP__TASK_STATE__TASK_ASSIGNED) < 100)
        iterate();
    store_tx_create(f.tx, &fixture_service(&f, "db", "db", 5)->base);
    commit();
    while (tasks_in(SKEP__TASK_STATE__TASK_ASSIGNED) < 105)
        iterate();
    ck_assert_uint_eq(store_service_task_count(replica->store, "db"), 5);
}

/* Fills the disk, and then the log until less than left_bytes of the reserve remain. */
static void use_reserve(uint64_t left_bytes)
{
    static char padding[200 * 1000];
    struct raft_node_stats stats;

    memset(padding, 'x', sizeof(padding) - 1);
    disk_full = true;
    do {
        Skep__Node node = *store_node(replica->store, "n1");
        Skep__NodeStatus status = *node.status;

        status.message = padding;
        node.status = &status;
        store_tx_update(f.tx, &node.base, node.meta->version, 0);
        commit();
        raft_node_stats(replica_raft(replica), &stats);
    } while (!stats.short_of_space || stats.log.reserve_bytes >= left_bytes);
}

TEST(a_low_reserve_is_saved_for_changes_of_nodes)
{
    struct core_slot *orchestrator = &replica->cores[0];

    use_reserve(WAL_SEGMENT_BYTES);
    replica->hurry_until_ms = 0;
    create_service(1);
    while (tasks_in(SKEP__TASK_STATE__TASK_ASSIGNED) < 1)
        iterate();
    ck_assert(!reserve_delays(replica, orchestrator));
    use_reserve(WAL_SEGMENT_BYTES / 2);
    orchestrator->proposed_ms = loop_now_ms(loop); /* a slow disk may have outlasted the pause */
    store_tx_create(f.tx, &fixture_service(&f, "db", "db", 1)->base);
    commit();
    for (int i = 0; i < 20; i++)
        iterate();
    ck_assert_uint_eq(store_service_task_count(replica->store, "db"), 0);
    store_tx_create(f.tx, &fixture_node(&f, "n2", "n2")->base);
    commit();
    ck_assert(!reserve_delays(replica, orchestrator));
    while (store_service_task_count(replica->store, "db") == 0)
        iterate();
}

/* ---- certificates ---- */

enum { SIGNING_BACKLOG = 64 };

static unsigned busy_count;

void __real_incoming_fail(struct incoming *in, int rc, const struct err *e);
void __wrap_incoming_fail(struct incoming *in, int rc, const struct err *e);

void __wrap_incoming_fail(struct incoming *in, int rc, const struct err *e)
{
    busy_count += rc == -ERR_BUSY;
    __real_incoming_fail(in, rc, e);
}

static void call(struct calls *calls, handler_fn *handler, const ProtobufCMessage *request)
{
    struct incoming *in = xmalloc(sizeof(*in));

    *in = (struct incoming){ .owner = calls,
                             .caller = { .node_id = "n1", .address = "127.0.0.1:1" },
                             .request = message_clone(request) };
    handler(in);
}

/* Gives the cluster a root CA and a join token, and returns a valid request to join. */
static Skep__EnrolRequest prepare_join(void)
{
    static char token[TOKEN_CHARS + 1];
    struct pki pki = pki_new(1);
    Skep__Cluster cluster = *store_cluster(replica->store);
    Skep__RootCa root = SKEP__ROOT_CA__INIT;
    Skep__EnrolRequest join = SKEP__ENROL_REQUEST__INIT;
    CLEANUP_BUF struct buf csr = BUF_INIT(X509_PEM_BYTES_MAX);

    memset(token, 'x', TOKEN_CHARS);
    root.certificate_pem = (ProtobufCBinaryData){ strlen(pki.root_pem), (uint8_t *)pki.root_pem };
    root.key_pem = (ProtobufCBinaryData){ strlen(pki.root_key_pem), (uint8_t *)pki.root_key_pem };
    cluster.root_ca = &root;
    cluster.join_token_worker = join.token = token;
    store_tx_update(f.tx, &cluster.base, cluster.meta->version, 0);
    commit();
    ck_assert_int_eq(x509_create_csr(pki.root_key_pem, &csr, NULL), 0);
    join.csr_pem = (ProtobufCBinaryData){ csr.size, arena_dup(&f.arena, csr.data, csr.size) };
    pki_free(&pki);
    return join;
}

static void await_nodes(size_t count)
{
    while (store_count(replica->store, SKEP__KIND__KIND_NODE) < count)
        iterate();
}

TEST(requests_for_certificates_are_bounded_until_they_are_signed)
{
    const Skep__EnrolRequest join = prepare_join();
    const Skep__CertificateRenewRequest renewal = SKEP__CERTIFICATE_RENEW_REQUEST__INIT;
    struct loop *signatures = loop_new(NULL); /* lets the test decide when they arrive */
    struct inbox *results = inbox_new(signatures, 2 * SIGNING_BACKLOG, NULL);
    struct calls *calls = new_calls(worker_new("sign", results, 2 * SIGNING_BACKLOG, NULL));

    busy_count = 0;
    for (int i = 0; i <= SIGNING_BACKLOG; i++)
        call(calls, enrol_call, &join.base);
    ck_assert_uint_eq(busy_count, 1);
    await_nodes(1 + SIGNING_BACKLOG);
    call(calls, enrol_call, &join.base);
    call(calls, renew_call, &renewal.base);
    ck_assert_uint_eq(busy_count, 3);

    worker_drain(calls->worker);
    ck_assert_int_eq(loop_run_once(signatures, 0, NULL), 0);
    call(calls, enrol_call, &join.base);
    ck_assert_uint_eq(busy_count, 3);
    await_nodes(2 + SIGNING_BACKLOG);
    while (cluster_of(calls)->signing != NULL)
        ck_assert_int_eq(loop_run_once(signatures, 5, NULL), 0);
    worker_free(calls->worker);
    free_calls(calls);
    inbox_free(results);
    loop_free(signatures);
}
