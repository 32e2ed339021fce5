/* Writes metrics for Prometheus: this manager's counters, Raft's state, and counts of the store's
 * objects. Works without a quorum, and never walks all tasks. */
#include <ctype.h>
#include <string.h>

#include "common/log.h"
#include "common/tls/x509.h"
#include "managerd/ca/ca.h"
#include "managerd/calls/calls.h"
#include "managerd/calls/exposition.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/exchange/exchanges.h"
#include "managerd/host/state.h"
#include "managerd/logs/broker.h"
#include "managerd/store/spec.h"

/* ---- this process ---- */

static void put_manager(struct exposition *x, const struct manager *m)
{
    static const char *const states[] = { [MEMBERSHIP_OUT] = "inactive",
                                          [MEMBERSHIP_JOINING] = "joining",
                                          [MEMBERSHIP_LOCKED] = "locked",
                                          [MEMBERSHIP_ACTIVE] = "active" };
    const struct tls_identity *id = m->identity != NULL ? &m->identity->tls : NULL;
    uint64_t longest_ms, stalls;
    int64_t from, to;

    exposition_family(x, "skep_manager_info", "Whose figures these are.");
    exposition_sample(x, 1, "version", SKEP_VERSION, "cluster_id", id != NULL ? id->cluster.s : "",
                      "node_id", id != NULL ? id->node.s : "", NULL);
    exposition_family(x, "skep_manager_state", "1 for the state that this manager is in.");
    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        exposition_sample(x, m->membership.phase == i, "state", states[i], NULL);
    if (id != NULL)
        exposition_value(x, "skep_certificate_expiry_timestamp_seconds",
                         "When this host's certificate expires unless it is renewed.",
                         id->not_after_ns / 1e9);
    if (id != NULL && x509_validity(m->identity->root_ca_pem, &from, &to, NULL) == 0)
        exposition_value(x, "skep_root_ca_expiry_timestamp_seconds",
                         "When the root CA expires, and every certificate with it.", to / 1e9);
    if (id != NULL)
        exposition_value(
            x, "skep_backup_timestamp_seconds",
            "When the last backup of the cluster was taken through this manager; 0: never.",
            state_backup_time(m->state_dir, id->cluster.s) / 1e9);
    loop_stalls(m->loop, &longest_ms, &stalls);
    exposition_value(x, "skep_loop_stalls_total",
                     "Turns of the main loop that took longer than 50 ms.", stalls);
    exposition_value(x, "skep_stderr_lines_dropped_total",
                     "Log lines that were lost because nobody read them in time.",
                     log_dropped_count());
    exposition_value(x, "skep_store_differs", "1: this manager holds other data than the leader.",
                     store_differs(m->store) != 0);
    exposition_value(x, "skep_agent_sessions", "Agents in touch; they all are with the leader.",
                     dispatcher_session_count(m->dispatcher));
}

static void put_rpc(struct exposition *x, const struct manager *m)
{
    struct rpc_server_stats c = { 0 }, e = { 0 };

    if (m->cluster != NULL)
        rpc_server_stats(m->cluster, &c);
    if (m->enrol != NULL)
        rpc_server_stats(m->enrol, &e);
    const struct {
        const char *name, *help;
        double cluster, enrolment;
    } figures[] = {
        { "skep_rpc_connections", "Open connections.", c.connection_count, e.connection_count },
        { "skep_rpc_connections_accepted_total", "Connections that came.", c.accepted, e.accepted },
        { "skep_rpc_connections_refused_total",
          "Of these, refused, cut, or gone before their handshake.", c.refused, e.refused },
        { "skep_rpc_calls", "Calls that wait for an answer.", c.call_count, e.call_count },
        { "skep_rpc_requests_total", "Calls that came.", c.requests, e.requests },
        { "skep_rpc_requests_malformed_total", "Of these, malformed.", c.malformed, e.malformed },
    };
    for (size_t i = 0; i < ARRAY_LEN(figures); i++) {
        exposition_family(x, figures[i].name, figures[i].help);
        exposition_sample(x, figures[i].cluster, "listener", "cluster", NULL);
        exposition_sample(x, figures[i].enrolment, "listener", "enrolment", NULL);
    }
}

static void put_handshakes(struct exposition *x, const struct manager *m)
{
    struct tls_stats s = m->tls != NULL ? tls_context_stats(m->tls) : (struct tls_stats){ 0 };

    exposition_family(x, "skep_tls_handshakes_total",
                      "Completed TLS handshakes with nodes. A full one takes far more processor "
                      "time than a resumed one.");
    exposition_sample(x, (double)s.full, "kind", "full", NULL);
    exposition_sample(x, (double)s.resumed, "kind", "resumed", NULL);
}

static void put_refusals(struct exposition *x, const struct manager *m)
{
    struct ca_counters c;

    ca_counters(m->ca, &c);
    exposition_family(x, "skep_certificates_refused_total",
                      "Requests for certificates that were refused: too many, with a wrong "
                      "token, or for more nodes than there may be.");
    exposition_sample(x, c.rate, "reason", "rate", NULL);
    exposition_sample(x, c.token, "reason", "token", NULL);
    exposition_sample(x, c.places, "reason", "nodes", NULL);
}

/* Writes how often each limit refused, dropped or cut something. */
static void put_limits(struct exposition *x, const struct manager *m)
{
    struct log_broker_limits logs;
    struct dispatcher_limits words;
    struct ca_counters ca;
    struct exchange_stats exchanges;
    struct rpc_server_stats rpc = { 0 };

    if (m->cluster != NULL)
        rpc_server_stats(m->cluster, &rpc);
    log_broker_limits(m->logs, &logs);
    exchanges_stats(m->exchanges, &exchanges);
    dispatcher_limits(m->dispatcher, &words);
    ca_counters(m->ca, &ca);
    exposition_family(x, "skep_limit_reached_total", "How often a limit was reached.");
    exposition_sample(x, logs.lines, "limit", "log_lines", NULL);
    exposition_sample(x, logs.reasons, "limit", "log_reason", NULL);
    exposition_sample(x, ca.replaced, "limit", "silent_nodes", NULL);
    exposition_sample(x, rpc.over_share, "limit", "memory_per_node", NULL);
    exposition_sample(x, words.descriptions, "limit", "node_descriptions", NULL);
    exposition_sample(x, words.texts, "limit", "status_texts", NULL);
    exposition_sample(x, exchanges.refused, "limit", "exchanges", NULL);
    exposition_sample(x, m->calls->users_refused, "limit", "users", NULL);
}

static void put_exchanges(struct exposition *x, const struct manager *m)
{
    struct exchange_stats s;

    exchanges_stats(m->exchanges, &s);
    exposition_value(x, "skep_exchanges", "Calls to nodes' engines that this manager carries.",
                     s.count);
    exposition_value(x, "skep_exchange_bytes", "Bytes of these that wait for a reader.",
                     (double)s.bytes);
    exposition_value(x, "skep_exchanges_total", "Such calls that came.", (double)s.opened);
    exposition_value(x, "skep_exchanges_deserted_total",
                     "Of these, ended because the node or the operator's process was gone.",
                     (double)s.deserted);
}

/* ---- Raft ---- */

static void put_members(struct exposition *x, const struct manager *m, uint64_t last_index)
{
    const struct raft_config *config = raft_node_config(m->raft);
    uint32_t voters = raft_config_voter_count(config);
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_node_peers(m->raft, peers);

    exposition_family(x, "skep_raft_members", "Managers that take part.");
    exposition_sample(x, voters, "role", "voter", NULL);
    exposition_sample(x, config->member_count - voters, "role", "learner", NULL);
    exposition_family(x, "skep_raft_member_entries_behind",
                      "Entries of the log that a member has yet to store; only the leader knows.");
    for (size_t i = 0; i < count; i++) {
        const struct raft_member *member = raft_config_find(config, peers[i].raft_id);

        if (member != NULL && peers[i].last_contact_ms != 0)
            exposition_sample(x, last_index - MIN(peers[i].match_index, last_index), "node_id",
                              member->node_id.s, NULL);
    }
}

static void put_raft(struct exposition *x, const struct manager *m,
                     const struct raft_node_stats *stats)
{
    struct raft_status s;

    raft_node_status(m->raft, &s);
    exposition_value(x, "skep_raft_leader", "1 on the manager that leads.", s.state == RAFT_LEADER);
    exposition_value(x, "skep_raft_quorum",
                     "1 while this manager leads a majority or hears from one that does.",
                     raft_node_has_quorum(m->raft));
    exposition_value(x, "skep_raft_term", "Raft's term.", s.term);
    exposition_value(x, "skep_raft_elections_total", "Leaders that this manager saw elected.",
                     stats->elections);
    exposition_value(x, "skep_raft_last_index", "Last entry of the log.", s.last_index);
    exposition_value(x, "skep_raft_commit_index", "Last committed entry.", s.commit_index);
    exposition_value(x, "skep_raft_applied_index", "Last entry in the store.", s.applied_index);
    exposition_value(x, "skep_raft_snapshot_index", "Last entry in the newest snapshot.",
                     s.snapshot_index);
    exposition_value(x, "skep_raft_uncommitted_bytes",
                     "Entries that a leader has no majority for yet.", s.uncommitted_bytes);
    exposition_value(x, "skep_raft_messages_dropped_total",
                     "Messages to other managers that exceeded a limit.", s.messages_dropped);
    exposition_value(x, "skep_raft_proposals_waiting",
                     "Changes that this manager proposed and that are not applied yet.",
                     stats->proposals_waiting);
    exposition_value(x, "skep_raft_proposals_committed_total", "Changes that it has applied.",
                     stats->proposals_committed);
    exposition_value(x, "skep_raft_proposals_failed_total",
                     "Changes that were refused, or lost with its leadership.",
                     stats->proposals_failed);
    put_members(x, m, s.last_index);
}

static void put_log(struct exposition *x, const struct raft_node_stats *stats)
{
    const struct wal_stats *s = &stats->log;
    double bounds[WAL_SYNC_TIMES];
    struct exposition_histogram syncs = { bounds, s->sync_times, WAL_SYNC_TIMES, s->sync_ns / 1e9 };

    for (size_t i = 0; i < WAL_SYNC_TIMES; i++)
        bounds[i] = WAL_SYNC_NS(i) / 1e9;
    exposition_histogram(x, "skep_log_sync_seconds",
                         "How long the disk took to make writes durable.", &syncs);
    exposition_value(x, "skep_log_written_bytes_total", "Written to Raft's log.", s->append_bytes);
    exposition_value(x, "skep_log_bytes", "Size of its files.", s->bytes);
    exposition_value(x, "skep_log_segments", "Number of its files.", s->segment_count);
    exposition_value(x, "skep_log_short_of_space",
                     "1 while a full disk makes this manager refuse changes.",
                     stats->short_of_space);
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

static void put_store(struct exposition *x, const struct store *s)
{
    put_objects(x, s);
    put_nodes(x, s);
    exposition_value(x, "skep_removed_nodes",
                     "Removed nodes whose certificates are valid for some time yet.",
                     store_cluster(s) != NULL ? store_cluster(s)->n_removed_nodes : 0);
    exposition_family(x, "skep_tasks", "Tasks by the state that they are in.");
    put_states(x, s, store_task_count);
    exposition_family(x, "skep_tasks_desired", "Tasks by the state that they shall have.");
    put_states(x, s, store_desired_count);
}

void metrics_call(struct incoming *in)
{
    const struct manager *m = in->manager;
    Skep__MetricsResponse answer = SKEP__METRICS_RESPONSE__INIT;
    CLEANUP_FREE char *text = NULL;
    size_t size;
    struct exposition x = { .out = open_memstream(&text, &size) };
    struct raft_node_stats stats;

    put_manager(&x, m);
    put_rpc(&x, m);
    put_handshakes(&x, m);
    put_refusals(&x, m);
    put_limits(&x, m);
    put_exchanges(&x, m);
    if (m->raft != NULL) {
        raft_node_stats(m->raft, &stats);
        put_raft(&x, m, &stats);
        put_log(&x, &stats);
        put_store(&x, m->store);
    }
    (void)fclose(x.out);
    answer.text = text;
    incoming_reply(in, &answer.base);
}
