/* Writes metrics for Prometheus: this manager's counters, Raft's state, and counts of the store's
 * objects. Works without a quorum. Each part adds its own, and object_metrics.c those of single
 * services and nodes. */
#include <ctype.h>
#include <string.h>

#include "common/log.h"
#include "common/tls/x509.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/health/object_metrics.h"
#include "managerd/health/part.h"
#include "managerd/host/host.h"
#include "managerd/host/local/state.h"
#include "managerd/model/exposition.h"
#include "managerd/model/spec.h"
#include "managerd/store/each.h"
#include "managerd/tasks/part.h"

/* ---- this process ---- */

static void put_manager(struct exposition *x, const struct calls *calls)
{
    static const char *const states[] = { [MEMBERSHIP_OUT] = "inactive",
                                          [MEMBERSHIP_JOINING] = "joining",
                                          [MEMBERSHIP_LOCKED] = "locked",
                                          [MEMBERSHIP_ACTIVE] = "active" };
    const struct tls_identity *id =
        host_identity(calls->host) != NULL ? &host_identity(calls->host)->tls : NULL;
    uint64_t longest_ms, stalls;
    int64_t from, to;

    exposition_family(x, "skep_manager_info", "Version, cluster ID and node ID of this manager.");
    exposition_sample(x, 1, "version", SKEP_VERSION, "cluster_id", id != NULL ? id->cluster.s : "",
                      "node_id", id != NULL ? id->node.s : "", NULL);
    exposition_family(x, "skep_manager_state", "1 for the state that this manager is in.");
    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        exposition_sample(x, host_membership(calls->host)->phase == i, "state", states[i], NULL);
    if (id != NULL)
        exposition_value(x, "skep_certificate_expiry_timestamp_seconds",
                         "Time at which this host's certificate expires unless it is renewed.",
                         id->not_after_ns / 1e9);
    if (id != NULL && x509_validity(host_identity(calls->host)->root_ca_pem, &from, &to, NULL) == 0)
        exposition_value(x, "skep_root_ca_expiry_timestamp_seconds",
                         "Time at which the root CA and all its certificates expire.", to / 1e9);
    if (id != NULL)
        exposition_value(
            x, "skep_backup_timestamp_seconds",
            "Time of the state's last backup, to the repository or through this manager, or 0.",
            (double)health_backup_time(calls, id->cluster.s) / 1e9);
    loop_stalls(calls->loop, &longest_ms, &stalls);
    exposition_value(x, "skep_loop_stalls_total",
                     "Iterations of the main loop that took longer than 50 ms.", stalls);
    exposition_value(x, "skep_stderr_lines_dropped_total",
                     "Log lines dropped because standard error was not read fast enough.",
                     log_dropped_count());
    exposition_value(x, "skep_store_differs", "1 if this manager's data differs from the leader's.",
                     store_differs(replica_store(calls->replica)) != 0);
}

static void put_rpc(struct exposition *x, const struct calls *calls)
{
    struct rpc_server_stats c, e;

    host_listener_stats(calls->host, &c, &e);
    const struct {
        const char *name, *help;
        double cluster, enrolment;
    } metrics[] = {
        { "skep_rpc_connections", "Open connections.", c.connection_count, e.connection_count },
        { "skep_rpc_connections_accepted_total", "Connections accepted.", c.accepted, e.accepted },
        { "skep_rpc_connections_refused_total",
          "Accepted connections that were refused, cut off, or closed before the handshake.",
          c.refused, e.refused },
        { "skep_rpc_calls", "Requests waiting for an answer.", c.call_count, e.call_count },
        { "skep_rpc_requests_total", "Requests received.", c.requests, e.requests },
        { "skep_rpc_requests_malformed_total", "Malformed requests received.", c.malformed,
          e.malformed },
    };
    for (size_t i = 0; i < ARRAY_LEN(metrics); i++) {
        exposition_family(x, metrics[i].name, metrics[i].help);
        exposition_sample(x, metrics[i].cluster, "listener", "cluster", NULL);
        exposition_sample(x, metrics[i].enrolment, "listener", "enrolment", NULL);
    }
}

static void put_handshakes(struct exposition *x, const struct calls *calls)
{
    struct tls_stats s = peers_tls(calls->peers) != NULL
                             ? tls_context_stats(peers_tls(calls->peers))
                             : (struct tls_stats){ 0 };

    exposition_family(x, "skep_tls_handshakes_total",
                      "Completed TLS handshakes with nodes. A full one takes far more processor "
                      "time than a resumed one.");
    exposition_sample(x, (double)s.full, "kind", "full", NULL);
    exposition_sample(x, (double)s.resumed, "kind", "resumed", NULL);
}

/* Writes how often each limit refused, dropped or cut something. */
static void put_limits(struct exposition *x, struct calls *calls)
{
    struct rpc_server_stats rpc, enrol;

    host_listener_stats(calls->host, &rpc, &enrol);
    exposition_family(x, "skep_limit_reached_total",
                      "Number of times that each limit was reached.");
    exposition_sample(x, rpc.over_share, "limit", "memory_per_node", NULL);
    CALLS_EACH_PART(calls, put_limits, calls, x);
}

/* ---- Raft ---- */

static void put_members(struct exposition *x, const struct calls *calls, uint64_t last_index)
{
    const struct raft_config *config = raft_node_config(replica_raft(calls->replica));
    uint32_t voters = raft_config_voter_count(config);
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_node_peers(replica_raft(calls->replica), peers);

    exposition_family(x, "skep_raft_members", "Members of the Raft cluster, by role.");
    exposition_sample(x, voters, "role", "voter", NULL);
    exposition_sample(x, config->member_count - voters, "role", "learner", NULL);
    exposition_family(
        x, "skep_raft_member_entries_behind",
        "Log entries that a member has not stored yet. Only the leader reports this.");
    for (size_t i = 0; i < count; i++) {
        const struct raft_member *member = raft_config_find(config, peers[i].raft_id);

        if (member != NULL && peers[i].last_contact_ms != 0)
            exposition_sample(x, last_index - MIN(peers[i].match_index, last_index), "node_id",
                              member->node_id.s, NULL);
    }
}

static void put_raft(struct exposition *x, const struct calls *calls,
                     const struct raft_node_stats *stats)
{
    struct raft_status s;

    raft_node_status(replica_raft(calls->replica), &s);
    exposition_value(x, "skep_raft_leader", "1 if this manager is the leader.",
                     s.state == RAFT_LEADER);
    exposition_value(x, "skep_raft_quorum",
                     "1 if this manager is a leader with a quorum, or is in contact with one.",
                     raft_node_has_quorum(replica_raft(calls->replica)));
    exposition_value(x, "skep_raft_term", "Current Raft term.", s.term);
    exposition_value(x, "skep_raft_elections_total", "Leader elections that this manager has seen.",
                     stats->elections);
    exposition_value(x, "skep_raft_last_index", "Index of the last entry in the Raft log.",
                     s.last_index);
    exposition_value(x, "skep_raft_commit_index", "Index of the last committed entry.",
                     s.commit_index);
    exposition_value(x, "skep_raft_applied_index", "Index of the last entry applied to the store.",
                     s.applied_index);
    exposition_value(x, "skep_raft_snapshot_index",
                     "Index of the last entry in the newest snapshot.", s.snapshot_index);
    exposition_value(x, "skep_raft_uncommitted_bytes",
                     "Size of the entries that the leader has not committed yet.",
                     s.uncommitted_bytes);
    exposition_value(x, "skep_raft_messages_dropped_total",
                     "Messages to other managers that were dropped because of a limit.",
                     s.messages_dropped);
    exposition_value(x, "skep_raft_proposals_waiting",
                     "Changes that this manager proposed and that are not applied yet.",
                     stats->proposals_waiting);
    exposition_value(x, "skep_raft_proposals_committed_total",
                     "Changes that this manager proposed and that were committed.",
                     stats->proposals_committed);
    exposition_value(x, "skep_raft_proposals_failed_total",
                     "Proposed changes that were refused, or lost when leadership changed.",
                     stats->proposals_failed);
    put_members(x, calls, s.last_index);
}

static void put_log(struct exposition *x, const struct raft_node_stats *stats)
{
    const struct wal_stats *s = &stats->log;
    double bounds[WAL_SYNC_TIMES];
    struct exposition_histogram syncs = { bounds, s->sync_times, WAL_SYNC_TIMES, s->sync_ns / 1e9 };

    for (size_t i = 0; i < WAL_SYNC_TIMES; i++)
        bounds[i] = WAL_SYNC_NS(i) / 1e9;
    exposition_histogram(x, "skep_log_sync_seconds", "Time taken to sync the Raft log to disk.",
                         &syncs);
    exposition_value(x, "skep_log_written_bytes_total", "Bytes written to the Raft log.",
                     s->append_bytes);
    exposition_value(x, "skep_log_bytes", "Size of the Raft log's files.", s->bytes);
    exposition_value(x, "skep_log_segments", "Number of the Raft log's files.", s->segment_count);
    exposition_value(x, "skep_log_short_of_space",
                     "1 while a full disk makes this manager refuse new work.",
                     stats->short_of_space);
    exposition_value(x, "skep_log_reserve_bytes",
                     "Space left in the Raft log for handling failures on a full disk.",
                     s->reserve_bytes);
}

/* ---- the cluster ---- */

static void put_objects(struct exposition *x, const struct store *s)
{
    exposition_family(x, "skep_objects", "Objects in the store.");
    for (int kind = SKEP__KIND__KIND_NODE; kind < kind_count(); kind++)
        exposition_sample(x, store_count(s, (Skep__Kind)kind), "kind",
                          object_kind_str((Skep__Kind)kind), NULL);
}

/* Counts nodes by role, availability and state. There are few enough to visit each. */
static void put_nodes(struct exposition *x, const struct store *s)
{
    static const char *const roles[] = { "worker", "manager" };
    static const char *const availabilities[] = { "active", "pause", "drain" };
    static const char *const states[] = { "unknown", "down", "ready", "disconnected" };
    uint32_t counts[ARRAY_LEN(roles)][ARRAY_LEN(availabilities)][ARRAY_LEN(states)] = { 0 };
    uint32_t full = 0;

    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        size_t state = n->status != NULL ? n->status->state : SKEP__NODE_STATE__NODE_UNKNOWN;

        if (n->role < ARRAY_LEN(roles) && n->spec->availability < ARRAY_LEN(availabilities) &&
            state < ARRAY_LEN(states))
            counts[n->role][n->spec->availability][state]++;
        full += state == SKEP__NODE_STATE__NODE_READY && node_disk_full(n);
    }
    exposition_value(x, "skep_nodes_disk_full",
                     "Ready nodes that get no new tasks because their disk is full.", full);
    exposition_family(x, "skep_nodes", "Nodes of the cluster.");
    for (size_t r = 0; r < ARRAY_LEN(roles); r++)
        for (size_t a = 0; a < ARRAY_LEN(availabilities); a++)
            for (size_t i = 0; i < ARRAY_LEN(states); i++)
                exposition_sample(x, counts[r][a][i], "role", roles[r], "availability",
                                  availabilities[a], "state", states[i], NULL);
}

/* Writes a sample per task state; TASK_RUNNING is "running". */
static void put_states(struct exposition *x, const struct store *s,
                       size_t (*count)(const struct store *s, Skep__TaskState state))
{
    for (unsigned i = 0; i < skep__task_state__descriptor.n_values; i++) {
        const ProtobufCEnumValue *state = &skep__task_state__descriptor.values[i];
        const char *name = state->name + strlen("TASK_");
        char text[16] = "";

        for (size_t c = 0; c + 1 < sizeof(text) && name[c] != '\0'; c++)
            text[c] = (char)tolower((unsigned char)name[c]);
        exposition_sample(x, count(s, (Skep__TaskState)state->value), "state", text, NULL);
    }
}

static void put_store(struct exposition *x, const struct store *s)
{
    put_objects(x, s);
    put_nodes(x, s);
    exposition_value(x, "skep_removed_nodes",
                     "Removed nodes whose certificates have not expired yet.",
                     store_cluster(s) != NULL ? store_cluster(s)->n_removed_nodes : 0);
    exposition_family(x, "skep_tasks", "Tasks by current state.");
    put_states(x, s, store_task_count);
    exposition_family(x, "skep_tasks_desired", "Tasks by desired state.");
    put_states(x, s, store_desired_count);
}

void metrics_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    Skep__MetricsResponse answer = SKEP__METRICS_RESPONSE__INIT;
    CLEANUP_FREE char *text = NULL;
    size_t size;
    struct exposition x = { .out = open_memstream(&text, &size) };
    const struct object_metrics_limits limits = { OBJECT_METRICS_ROWS, OBJECT_METRICS_TASKS };
    struct raft_node_stats stats;
    struct raft_status status;

    put_manager(&x, calls);
    put_rpc(&x, calls);
    put_handshakes(&x, calls);
    put_limits(&x, calls);
    if (replica_raft(calls->replica) != NULL) {
        raft_node_stats(replica_raft(calls->replica), &stats);
        put_raft(&x, calls, &stats);
        put_log(&x, &stats);
        put_store(&x, replica_store(calls->replica));
        raft_node_status(replica_raft(calls->replica), &status);
        if (status.state == RAFT_LEADER)
            object_metrics_write(&x, replica_store(calls->replica),
                                 replica_dispatcher(calls->replica), &limits,
                                 replica_env(calls->replica).wall_ns);
        if (replica_leading(calls->replica)) {
            Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;

            dispatcher_health(replica_dispatcher(calls->replica), &in->arena, &health);
            object_metrics_write_hosts(&x, replica_store(calls->replica), &health);
            object_metrics_write_problems(&x, problem_calls_list(calls));
        }
    }
    CALLS_EACH_PART(calls, put_metrics, calls, &x);
    (void)fclose(x.out);
    answer.text = text;
    incoming_reply(in, &answer.base);
}
