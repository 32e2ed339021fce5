/* Writes metrics for Prometheus: this manager's counters, Raft's state, and counts of the store's
 * objects. Works without a quorum, and leaves single services and nodes to object_metrics.c. */
#include <ctype.h>
#include <string.h>

#include "common/log.h"
#include "common/tls/x509.h"
#include "managerd/backups/settings.h"
#include "managerd/ca/ca.h"
#include "managerd/calls/exposition.h"
#include "managerd/calls/internal.h"
#include "managerd/calls/object_metrics.h"
#include "managerd/calls/route_metrics.h"
#include "managerd/certificates/status.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/dispatcher/load.h"
#include "managerd/exchange/exchanges.h"
#include "managerd/local/state.h"
#include "managerd/logs/broker.h"
#include "managerd/store/spec.h"
#include "managerd/store/volume_use.h"
#include "managerd/volumes/plan.h"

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
    exposition_value(
        x, "skep_leader_lag_seconds",
        "How long agents' calls and reports wait for the leader. It is 0 on a follower.",
        (double)dispatcher_load(replica_dispatcher(calls->replica)).lag_ms / 1000);
    exposition_value(x, "skep_agent_sessions", "Open agent sessions. Only the leader has any.",
                     dispatcher_session_count(replica_dispatcher(calls->replica)));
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

static void put_refusals(struct exposition *x, const struct calls *calls)
{
    struct ca_counters c;

    ca_counters(replica_ca(calls->replica), &c);
    exposition_family(x, "skep_certificates_refused_total",
                      "Requests for certificates that were refused: too many, with a wrong "
                      "token, or beyond the limit of nodes.");
    exposition_sample(x, c.rate, "reason", "rate", NULL);
    exposition_sample(x, c.token, "reason", "token", NULL);
    exposition_sample(x, c.places, "reason", "nodes", NULL);
}

/* Writes how often each limit refused, dropped or cut something. */
static void put_limits(struct exposition *x, const struct calls *calls)
{
    struct log_broker_limits logs;
    struct dispatcher_limits agents;
    struct ca_counters ca;
    struct exchange_stats exchanges;
    struct rpc_server_stats rpc, enrol;

    host_listener_stats(calls->host, &rpc, &enrol);
    log_broker_limits(calls->logs, &logs);
    exchanges_stats(calls->exchanges, &exchanges);
    dispatcher_limits(replica_dispatcher(calls->replica), &agents);
    ca_counters(replica_ca(calls->replica), &ca);
    exposition_family(x, "skep_limit_reached_total",
                      "Number of times that each limit was reached.");
    exposition_sample(x, logs.lines, "limit", "log_lines", NULL);
    exposition_sample(x, logs.reasons, "limit", "log_reason", NULL);
    exposition_sample(x, logs.readers, "limit", "log_readers", NULL);
    exposition_sample(x, calls->watches_refused, "limit", "watches", NULL);
    exposition_sample(x, ca.replaced, "limit", "silent_nodes", NULL);
    exposition_sample(x, rpc.over_share, "limit", "memory_per_node", NULL);
    exposition_sample(x, agents.descriptions, "limit", "node_descriptions", NULL);
    exposition_sample(x, agents.texts, "limit", "status_texts", NULL);
    exposition_sample(x, exchanges.refused, "limit", "exchanges", NULL);
    exposition_sample(x, calls->users_refused, "limit", "users", NULL);
    exposition_sample(x, calls->forwarded_refused, "limit", "forwarded_calls", NULL);
}

static void put_exchanges(struct exposition *x, const struct calls *calls)
{
    struct exchange_stats s;

    exchanges_stats(calls->exchanges, &s);
    exposition_value(x, "skep_exchanges",
                     "Open streams that this manager proxies to nodes' Docker engines.", s.count);
    exposition_value(x, "skep_exchange_bytes", "Bytes buffered in proxied streams.",
                     (double)s.bytes);
    exposition_value(x, "skep_exchanges_total", "Proxied streams opened.", (double)s.opened);
    exposition_value(x, "skep_exchanges_deserted_total",
                     "Proxied streams closed because the node or the client was gone.",
                     (double)s.deserted);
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

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Node *n = (const Skep__Node *)o;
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

static const Skep__Volume *next_volume(const struct store *s, const Skep__Volume *v)
{
    return (const Skep__Volume *)(v == NULL ? store_first(s, SKEP__KIND__KIND_VOLUME)
                                            : store_next(s, &v->base));
}

/* A name and a hostname may both repeat, so only the id makes the labels unique. */
static void put_volume_time(struct exposition *x, const Skep__Volume *v, int64_t ns)
{
    exposition_sample(x, (double)ns / 1e9, "id", v->id, "volume", volume_name(v), "node",
                      v->holder->hostname, NULL);
}

static void put_volumes(struct exposition *x, const struct store *s)
{
    size_t moving = 0;

    exposition_family(x, "skep_volume_backup_timestamp_seconds",
                      "Time of a claimed volume's last backup, or 0 if there was none.");
    for (const Skep__Volume *v = next_volume(s, NULL); v != NULL; v = next_volume(s, v)) {
        if (v->n_claims > 0)
            put_volume_time(x, v, v->backed_up_at);
        moving += volume_moving(v) != NULL;
    }
    exposition_family(x, "skep_volume_standby_timestamp_seconds",
                      "Time of the data in a volume's standby copy, or 0 if the copy is missing.");
    for (const Skep__Volume *v = next_volume(s, NULL); v != NULL; v = next_volume(s, v)) {
        if (volume_settings_of(s, v).standby_ns > 0)
            put_volume_time(x, v, volume_standby(v) != NULL ? volume_standby(v)->taken_at : 0);
    }
    exposition_family(x, "skep_volume_standby_interval_seconds",
                      "Configured time between refreshes of a volume's standby copy.");
    for (const Skep__Volume *v = next_volume(s, NULL); v != NULL; v = next_volume(s, v)) {
        int64_t interval_ns = volume_settings_of(s, v).standby_ns;

        if (interval_ns > 0)
            put_volume_time(x, v, interval_ns);
    }
    exposition_value(x, "skep_volumes_moving", "Volumes with a move or a failover under way.",
                     (double)moving);
}

static void put_backups(struct exposition *x, const Skep__BackupRepository *r)
{
    exposition_value(x, "skep_backup_configured", "1 if the cluster has a backup repository.",
                     r != NULL);
    exposition_value(x, "skep_backup_check_timestamp_seconds",
                     "Time of the repository's last check, or 0 if there was none.",
                     r != NULL ? (double)r->checked_at / 1e9 : 0);
}

static void put_store(struct exposition *x, const struct store *s)
{
    put_objects(x, s);
    put_nodes(x, s);
    put_volumes(x, s);
    put_backups(x, backup_repository(s));
    exposition_value(x, "skep_removed_nodes",
                     "Removed nodes whose certificates have not expired yet.",
                     store_cluster(s) != NULL ? store_cluster(s)->n_removed_nodes : 0);
    exposition_family(x, "skep_tasks", "Tasks by current state.");
    put_states(x, s, store_task_count);
    exposition_family(x, "skep_tasks_desired", "Tasks by desired state.");
    put_states(x, s, store_desired_count);
}

/* The routes come last, and get the room that is left in the answer. */
static void put_routes(struct exposition *x, struct calls *calls, struct arena *a)
{
    const size_t answer_bytes = RPC_MESSAGE_BYTES_MAX - (64 << 10), used = (size_t)ftell(x->out);
    const Skep__ClusterHealthResponse no_hosts = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct core_env env = replica_env(calls->replica);
    const Skep__RouteListResponse list = route_status_list(
        a, &(struct route_facts){ .store = env.store, .now_ns = env.wall_ns, .health = &no_hosts });

    route_metrics_write(x, &list, &calls->traffic, answer_bytes - MIN(used, answer_bytes));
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
    put_refusals(&x, calls);
    put_limits(&x, calls);
    put_exchanges(&x, calls);
    if (replica_raft(calls->replica) != NULL) {
        raft_node_stats(replica_raft(calls->replica), &stats);
        put_raft(&x, calls, &stats);
        put_log(&x, &stats);
        put_store(&x, replica_store(calls->replica));
        raft_node_status(replica_raft(calls->replica), &status);
        if (status.state == RAFT_LEADER)
            object_metrics_write(&x, replica_store(calls->replica), &limits,
                                 replica_env(calls->replica).wall_ns);
        if (replica_leading(calls->replica)) {
            object_metrics_write_problems(&x, problem_calls_list(calls));
            put_routes(&x, calls, &in->arena);
        }
    }
    (void)fclose(x.out);
    answer.text = text;
    incoming_reply(in, &answer.base);
}
