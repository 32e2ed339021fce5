/* Answers `ctl info` with what this host knows of its cluster. Works without a quorum and on hosts
 * that are no managers: operators need it most when something is wrong. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/ip.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/access/rights.h"
#include "managerd/consensus/address.h"
#include "managerd/host/core/ca/rotation.h"
#include "managerd/host/host.h"
#include "managerd/host/local/state.h"
#include "managerd/host/no_leader.h"
#include "managerd/host/options.h"
#include "managerd/model/control.h"
#include "managerd/requests/core/requests.h"
#include "managerd/requests/part.h"
#include "proto/dispatcher.pb-c.h"

enum { ASK_CALL_MS = 700, ASK_MS = 1500 }; /* timeout for one manager, and for all of them */
enum { OS_RELEASE_BYTES_MAX = 64 << 10 };

static const char *hostname_of(const struct calls *calls, const char *node_id)
{
    const Skep__Node *node = store_node(replica_store(calls->replica), node_id);

    return node != NULL && node->description != NULL ? node->description->hostname : "";
}

static void fill_member(struct calls *calls, const struct raft_member *member,
                        const struct raft_status *status, Skep__ManagerInfo *out, struct arena *a)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_node_peers(replica_raft(calls->replica), peers);
    uint64_t now = loop_now_ms(calls->loop);
    bool fenced = false; /* speaks, but counts for no majority until it is readmitted */

    skep__manager_info__init(out);
    out->raft_id = member->raft_id;
    out->node_id = arena_strdup(a, member->node_id.s);
    out->hostname = arena_strdup(a, hostname_of(calls, member->node_id.s));
    out->address = arena_strdup(a, member->address);
    out->leader = member->raft_id == status->leader;
    out->voter = member->role == RAFT_VOTER;
    out->last_contact_ms = -1;
    if (member->raft_id == status->raft_id) {
        out->last_contact_ms = 0;
    } else {
        uint64_t seen = replica_last_contact(calls->replica, member->raft_id)->ms;

        for (size_t i = 0; i < count; i++) {
            if (peers[i].raft_id != member->raft_id)
                continue;
            seen = MAX(seen, peers[i].last_contact_ms);
            fenced = !peers[i].counted;
            /* else this leader has not heard its log position yet */
            if (peers[i].last_contact_ms != 0)
                out->entries_behind =
                    status->last_index - MIN(peers[i].match_index, status->last_index);
        }
        if (seen != 0)
            out->last_contact_ms = (int64_t)(now - MIN(seen, now));
    }
    if (!out->voter) /* a learner does not count as reachable yet */
        out->reachability = SKEP__REACHABILITY__REACHABILITY_UNKNOWN;
    else if (!fenced && out->last_contact_ms >= 0 &&
             out->last_contact_ms < 2 * (int64_t)calls->options->election_ms)
        out->reachability = SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    else if (out->leader || status->leader == RAFT_NONE || status->state == RAFT_LEADER)
        out->reachability = SKEP__REACHABILITY__REACHABILITY_UNREACHABLE;
    else /* followers exchange messages only during elections */
        out->reachability = SKEP__REACHABILITY__REACHABILITY_UNKNOWN;
}

size_t info_members(struct calls *calls, struct control_member *ret)
{
    const struct raft_config *config = raft_node_config(replica_raft(calls->replica));
    CLEANUP_ARENA struct arena arena = { 0 };
    struct level_member levels[RAFT_MEMBERS_MAX];
    struct raft_status status;

    raft_node_status(replica_raft(calls->replica), &status);
    (void)replica_levels(calls->replica, levels); /* levels are in the order of config->members */
    for (uint32_t i = 0; i < config->member_count; i++) {
        Skep__ManagerInfo info;

        fill_member(calls, &config->members[i], &status, &info, &arena);
        ret[i] = (struct control_member){ .raft_id = info.raft_id,
                                          .leader = info.leader,
                                          .reachability = info.reachability,
                                          .version = levels[i].version,
                                          .feature_level = levels[i].level };
    }
    return config->member_count;
}

/* Tells whether this cluster has a quorum: whether the leader reaches a majority, or, without a
 * leader, whether a majority could elect one. A follower hears only its leader, so right after the
 * leader's death it goes by the managers it heard a moment ago: an election is likely, and waiting
 * for it makes sense. */
static bool quorum_possible(struct calls *calls, const struct raft_status *status)
{
    const struct raft_config *config = raft_node_config(replica_raft(calls->replica));
    uint32_t recent = 0; /* bitmap of members */

    if (raft_node_has_quorum(replica_raft(calls->replica)))
        return true;
    if (status->state == RAFT_LEADER)
        return false;
    for (uint32_t i = 0; i < config->member_count; i++)
        recent |= (replica_hears(calls->replica, config->members[i].raft_id) ? 1u : 0u) << i;
    return raft_config_quorum(config, recent);
}

/* Sorts addresses as people do: numbers by value. */
static int compare_addresses(const void *a, const void *b)
{
    return text_compare_natural(*(char *const *)a, *(char *const *)b);
}

static int compare_members(const void *a, const void *b)
{
    const Skep__ManagerInfo *x = *(Skep__ManagerInfo *const *)a;
    const Skep__ManagerInfo *y = *(Skep__ManagerInfo *const *)b;

    return text_compare_natural(x->address, y->address);
}

static void fill_raft(struct calls *calls, Skep__InfoResponse *out, struct arena *a)
{
    const struct raft_config *config = raft_node_config(replica_raft(calls->replica));
    struct level_member levels[RAFT_MEMBERS_MAX];
    size_t count = replica_levels(calls->replica, levels);
    char waits[ERR_MESSAGE_BYTES_MAX] = "";
    struct raft_status status;

    raft_node_status(replica_raft(calls->replica), &status);
    out->feature_level = level_of_cluster(replica_store(calls->replica));
    if (status.state == RAFT_LEADER) /* only the leader hears from all managers */
        level_explain(replica_store(calls->replica), levels, count, waits, sizeof(waits));
    out->feature_level_waits = arena_strdup(a, waits);
    CALLS_EACH_PART(calls, fill_info, calls, a, out);
    out->raft_term = status.term;
    out->unlock_key_version = raft_node_unlock_version(replica_raft(calls->replica));
    out->raft_index = status.applied_index;
    out->quorum = quorum_possible(calls, &status);
    out->managers = config->member_count;
    out->members = arena_array(a, config->member_count, sizeof(*out->members));
    out->manager_addresses = arena_array(a, config->member_count, sizeof(char *));
    for (uint32_t i = 0; i < config->member_count; i++) {
        out->members[i] = ARENA_NEW(a, Skep__ManagerInfo);
        fill_member(calls, &config->members[i], &status, out->members[i], a);
        out->members[i]->version = (char *)levels[i].version;
        out->members[i]->feature_level = levels[i].level;
        out->manager_addresses[i] = out->members[i]->address;
        if (out->members[i]->leader)
            out->leader_id = out->members[i]->node_id;
    }
    out->n_members = out->n_manager_addresses = config->member_count;
    qsort(out->members, out->n_members, sizeof(*out->members), compare_members);
    qsort(out->manager_addresses, out->n_manager_addresses, sizeof(char *), compare_addresses);
}

/* Returns why a node may hold up the rotation of the root CA, or "". */
static const char *waiting_reason(const Skep__InfoResponse *info, const Skep__Node *node)
{
    if (node_is_down(node))
        return " (down)";
    for (size_t i = 0; i < info->n_members; i++) {
        if (strcmp(info->members[i]->node_id, node->id) == 0 &&
            info->members[i]->reachability == SKEP__REACHABILITY__REACHABILITY_UNREACHABLE)
            return " (manager unreachable)";
    }
    return "";
}

/* Fills in the rotation of the root CA, if one is under way. */
static void fill_rotation(const struct calls *calls, Skep__InfoResponse *out, struct arena *a)
{
    struct ca_progress p = ca_progress(replica_store(calls->replica));

    if (!p.rotating && p.waiting_count == 0)
        return;
    Skep__RootRotation *r = ARENA_NEW(a, Skep__RootRotation);

    out->root_rotation = r;
    skep__root_rotation__init(r);
    r->digest = arena_strdup(a, p.digest);
    r->old_root_trusted = p.rotating;
    r->nodes = out->nodes;
    r->certificates = p.certificates;
    r->trusts = p.trusts;
    r->n_waiting = MIN(p.waiting_count, (uint32_t)CA_WAITING_MAX);
    r->waiting = arena_array(a, r->n_waiting + 1, sizeof(char *));
    for (size_t i = 0; i < r->n_waiting; i++) {
        const Skep__Node *node = p.waiting[i];
        const char *name = hostname_of(calls, node->id);

        r->waiting[i] =
            arena_printf(a, "%s%s", name[0] != '\0' ? name : node->id, waiting_reason(out, node));
    }
    if (p.waiting_count > r->n_waiting)
        r->waiting[r->n_waiting++] =
            arena_printf(a, "%u more", p.waiting_count - (uint32_t)CA_WAITING_MAX);
}

static void fill_cluster(struct calls *calls, Skep__InfoResponse *out, struct arena *a)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(calls->replica));
    const Skep__Node *self =
        store_node(replica_store(calls->replica), host_identity(calls->host)->tls.node.s);

    if (self != NULL && self->description != NULL)
        out->network = self->description->network;
    out->nodes = (uint32_t)store_count(replica_store(calls->replica), SKEP__KIND__KIND_NODE);
    if (cluster == NULL)
        return;
    const struct control_env env = { .arena = a };

    out->cluster = cluster->spec;
    /* a copy; the join tokens are removed as well */
    out->swarm = control_redacted(&env, &cluster->base)->cluster;
    out->swarm->join_token_worker = out->swarm->join_token_manager =
        (char *)protobuf_c_empty_string;
    out->created_at = cluster->meta->created_at;
    fill_rotation(calls, out, a);
    if (cluster->root_ca != NULL)
        out->root_digest = arena_strdup(a, cluster->root_ca->digest);
}

/* Finds this host's address toward a manager. For hosts whose agent joined: managerd was never told
 * one. Returns "" when that would need a name server. */
static char *own_address(const char *manager, struct arena *a)
{
    char host[MANAGER_ADDRESS_MAX], address[MANAGER_ADDRESS_MAX] = "";
    unsigned port = 0;
    struct ip ip;

    if (address_split(manager, host, &port, NULL) == 0 && ip_parse(host, &ip, NULL) == 0 &&
        address_toward(manager, host, NULL) == 0 && address_complete(host, port, address, NULL) < 0)
        address[0] = '\0';
    return arena_strdup(a, address);
}

/* Fills in the managers' addresses on a worker, from the identity directory, where the agent stores
 * them. */
static void fill_managers(struct calls *calls, Skep__InfoResponse *out, struct arena *a)
{
    struct identity *id = NULL;

    if (identity_load(calls->options->state_dir, &id, NULL) < 0)
        return;
    out->manager_addresses = arena_array(a, id->manager_count, sizeof(char *));
    for (size_t i = 0; i < id->manager_count; i++)
        out->manager_addresses[i] = arena_strdup(a, id->managers[i]);
    out->n_manager_addresses = id->manager_count;
    qsort(out->manager_addresses, out->n_manager_addresses, sizeof(char *), compare_addresses);
    if (out->address[0] == '\0' && id->manager_count > 0)
        out->address = own_address(id->managers[0], a);
    identity_free(id);
}

/* Reads PRETTY_NAME of /etc/os-release; "" when it is missing. */
static char *operating_system(struct arena *a)
{
    static const char key[] = "PRETTY_NAME=";
    CLEANUP_BUF struct buf text = BUF_INIT(OS_RELEASE_BYTES_MAX);
    const char *at = buf_read_file(&text, "/etc/os-release", NULL) == 0 ? buf_str(&text) : "";

    while (*at != '\0' && strncmp(at, key, strlen(key)) != 0)
        at += strcspn(at, "\n") + (at[strcspn(at, "\n")] != '\0');
    at += *at != '\0' ? strlen(key) : 0;
    at += *at == '"';
    return arena_printf(a, "%.*s", (int)strcspn(at, "\"\n"), at);
}

static void fill_host(Skep__InfoResponse *out, struct arena *a)
{
    Skep__HostDescription *host = MESSAGE_NEW(a, host_description);
    struct utsname kernel;
    struct sysinfo memory;

    host->cpus = (uint32_t)MAX(sysconf(_SC_NPROCESSORS_ONLN), 0);
    if (sysinfo(&memory) == 0)
        host->memory_bytes = (int64_t)memory.totalram * memory.mem_unit;
    host->os = arena_strdup(a, "linux");
    if (uname(&kernel) == 0) {
        host->architecture = arena_strdup(a, kernel.machine);
        host->kernel_version = arena_strdup(a, kernel.release);
    }
    host->operating_system = operating_system(a);
    out->host = host;
}

/* Answers in. refused is why the managers refuse this host, or "". */
static void answer_info(struct incoming *in, const char *refused)
{
    struct calls *calls = calls_of(in);
    Skep__InfoResponse answer = SKEP__INFO_RESPONSE__INIT;
    Skep__BackupTime backup = SKEP__BACKUP_TIME__INIT;
    char hostname[HOST_NAME_MAX + 1] = "";
    struct err e = { 0 };

    answer.version = (char *)SKEP_VERSION;
    if (gethostname(hostname, sizeof(hostname) - 1) == 0)
        answer.hostname = hostname;
    fill_host(&answer, &in->arena);
    answer.state = SKEP__INFO_RESPONSE__STATE__INACTIVE;
    answer.address = (char *)replica_address(calls->replica);
    if (host_identity(calls->host) != NULL) {
        answer.node_id = (char *)host_identity(calls->host)->tls.node.s;
        answer.cluster_id = (char *)host_identity(calls->host)->tls.cluster.s;
        answer.is_manager = host_membership(calls->host)->phase == MEMBERSHIP_ACTIVE &&
                            !host_is_let_go(calls->host);
        answer.state = host_membership(calls->host)->phase == MEMBERSHIP_JOINING
                           ? SKEP__INFO_RESPONSE__STATE__PENDING
                       : host_membership(calls->host)->phase == MEMBERSHIP_LOCKED
                           ? SKEP__INFO_RESPONSE__STATE__LOCKED
                           : SKEP__INFO_RESPONSE__STATE__ACTIVE;
    }
    if (host_membership(calls->host)->phase == MEMBERSHIP_JOINING)
        answer.error = (char *)host_join_error(calls->host);
    if (host_membership(calls->host)->phase == MEMBERSHIP_LOCKED)
        answer.error = (char *)"this manager's disk is sealed; unlock it with 'ctl swarm unlock'";
    if (answer.is_manager) {
        fill_raft(calls, &answer, &in->arena);
        fill_cluster(calls, &answer, &in->arena);
        backup.taken_at = state_backup_time(calls->options->state_dir, answer.cluster_id);
        answer.backup = &backup;
        if (store_differs(replica_store(calls->replica)) != 0)
            answer.error = (char *)MANAGER_DIFFERS;
        if (answer.leader_id[0] == '\0' || !answer.quorum) {
            calls_explain_no_leader(calls, &e);
            answer.refused = calls_may_be_left_out(calls); /* ctl then only repeats the error */
            answer.error = e.message;
            answer.state = SKEP__INFO_RESPONSE__STATE__ERROR;
        }
    } else if (host_identity(calls->host) != NULL) {
        fill_managers(calls, &answer, &in->arena);
        if (refused[0] != '\0')
            (void)err_set(&e, ERR_PERMISSION, "%.160s. Run 'ctl swarm leave' here, then join again",
                          refused);
    }
    if (refused[0] != '\0' || host_check_identity(calls->host, &e) < 0) {
        answer.error = e.message;
        answer.state = SKEP__INFO_RESPONSE__STATE__ERROR;
    }
    rights_reply(in, &answer.base);
}

/* ---- is this worker still a member? ---- */

/* Asks the managers whether this node still belongs to the cluster. They do not tell
 * removed nodes by themselves. */
struct member_check {
    struct incoming *in;
    struct identity *id; /* with the managers' current addresses */
    size_t next;
    uint64_t until_ms;
};

static void check_end(struct member_check *q, const char *refused)
{
    answer_info(q->in, refused);
    identity_free(q->id);
    free(q);
}

static void ask_next(struct member_check *q);

static void on_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct member_check *q = ctx;

    if (rc == -ERR_UNAUTHENTICATED || rc == -ERR_PERMISSION)
        check_end(q, err_message(e, rc));
    else if (response != NULL || rc == -ERR_CANCELED)
        check_end(q, "");
    else
        ask_next(q);
}

/* Asks the next manager by a heartbeat without a session. A manager refuses that with another error
 * than a removed node's certificate. */
static void ask_next(struct member_check *q)
{
    struct calls *calls = calls_of(q->in);
    Skep__HeartbeatRequest body = SKEP__HEARTBEAT_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_HEARTBEAT,
                             .body = &body.base,
                             .deadline_ms = ASK_CALL_MS };

    while (q->next < q->id->manager_count + q->id->former_count &&
           loop_now_ms(calls->loop) < q->until_ms) {
        struct rpc_client *client =
            host_client(calls->host, identity_manager(q->id, q->next++), NULL);

        if (client != NULL && rpc_call_start(client, &r, on_answer, q, NULL) == 0)
            return;
    }
    check_end(q, "");
}

void info_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    struct identity *id = NULL;

    if (host_identity(calls->host) == NULL ||
        host_membership(calls->host)->phase != MEMBERSHIP_OUT ||
        host_check_identity(calls->host, NULL) < 0 ||
        identity_load(calls->options->state_dir, &id, NULL) < 0) {
        answer_info(in, "");
        return;
    }
    struct member_check *q = xcalloc(1, sizeof(*q));

    *q = (struct member_check){ .in = in, .id = id, .until_ms = loop_now_ms(calls->loop) + ASK_MS };
    ask_next(q);
}
