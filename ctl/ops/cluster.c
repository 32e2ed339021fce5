#include "ctl/ops/cluster.h"

#include <string.h>
#include <sys/utsname.h>
#include <termios.h>

#include "common/model/encryption.h"
#include "common/model/level.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/ops/floating.h"
#include "proto/ca.pb-c.h"

static const char *const states[] = { "inactive", "pending", "active", "error", "locked" };

const char *info_state_text(const Skep__InfoResponse *info)
{
    return (size_t)info->state < ARRAY_LEN(states) ? states[info->state] : "unknown";
}

/* This node's address as docker shows it: without the port. */
const char *info_node_address(struct arena *a, const Skep__InfoResponse *info)
{
    const char *text = info->address;
    const char *colon = strrchr(text, ':');
    int brackets = text[0] == '[';

    if (colon == NULL)
        return text;
    return arena_printf(a, "%.*s", (int)(colon - text) - 2 * brackets, text + brackets);
}

/* Returns the cluster's feature level; old managers report none, which means level 1. */
uint32_t info_cluster_level(const Skep__InfoResponse *info)
{
    return MAX(info->feature_level, (uint32_t)LEVEL_1);
}

static json_t *member_json(const Skep__ManagerInfo *m)
{
    json_t *o = json_object();

    json_set_string(o, "NodeID", m->node_id);
    json_set_string(o, "Hostname", m->hostname);
    json_set_string(o, "Addr", m->address);
    json_object_set_new(o, "Leader", json_boolean(m->leader));
    json_object_set_new(o, "Voter", json_boolean(m->voter));
    json_set_string(o, "Reachability", text_reachability(m->reachability));
    json_object_set_new(o, "LastContactMs", json_integer(m->last_contact_ms));
    json_set_integer(o, "EntriesBehind", m->entries_behind);
    json_set_string(o, "Version", m->version);
    json_set_integer(o, "FeatureLevel", m->feature_level);
    return o;
}

static void set_host(json_t *o, const Skep__HostDescription *host)
{
    if (host == NULL) /* older managers do not send it */
        return;
    json_set_integer(o, "NCPU", host->cpus);
    json_set_integer(o, "MemTotal", host->memory_bytes);
    json_set_string(o, "OSType", host->os);
    json_set_string(o, "Architecture", host->architecture);
    json_set_string(o, "KernelVersion", host->kernel_version);
    json_set_string(o, "OperatingSystem", host->operating_system);
}

/* Adds the settings that Docker's spec has no place for. */
static void set_own_settings(json_t *cluster, const Skep__ClusterSpec *s)
{
    json_set_string(cluster, "Strategy",
                    s->strategy != SKEP__STRATEGY__STRATEGY_UNSET ? text_strategy(s->strategy)
                                                                  : "spread");
    json_set_string(cluster, "VolumePolicy",
                    s->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET
                        ? text_volume_policy(s->volume_policy)
                        : "default");
    json_object_set_new(cluster, "HealHosts",
                        json_boolean(s->healing != SKEP__CLUSTER_SPEC__HEALING__HEALING_OFF));
    json_object_set_new(cluster, "LogLimit", json_integer(MAX(s->log_limit, 0)));
    json_object_set_new(cluster, "FastFailover", json_boolean(!s->no_fast_failover));
    json_object_set_new(cluster, "EncryptNetworks", json_boolean(s->encrypt_networks));
    json_object_set_new(cluster, "EncryptionPort",
                        json_integer(encryption_first_port(s->encryption_port)));
    if (s->floating != NULL)
        json_set_string(cluster, "FloatingHook", s->floating->hook);
}

json_t *system_info_json(struct context *c, const Skep__InfoResponse *info)
{
    json_t *swarm = json_object();
    json_t *managers = json_array();
    char time[TEXT_TIME_MAX];
    json_t *all;

    json_object_set_new(swarm, "NodeID", json_string(info->node_id));
    json_object_set_new(swarm, "NodeAddr", json_string(info_node_address(c->arena, info)));
    json_object_set_new(swarm, "LocalNodeState", json_string(info_state_text(info)));
    json_object_set_new(swarm, "ControlAvailable", json_boolean(info->is_manager));
    json_object_set_new(swarm, "Error", json_string(info->error));
    for (size_t i = 0; i < info->n_members; i++)
        json_array_append_new(managers, member_json(info->members[i]));
    for (size_t i = 0; info->n_members == 0 && i < info->n_manager_addresses; i++) /* on a worker */
        json_array_append_new(
            managers, json_pack("{ssss}", "NodeID", "", "Addr", info->manager_addresses[i]));
    json_object_set_new(swarm, "RemoteManagers", managers);
    json_set_integer(swarm, "Nodes", info->nodes);
    json_set_integer(swarm, "Managers", info->managers);
    json_object_set_new(swarm, "Quorum", json_boolean(info->quorum));
    json_set_string(swarm, "LeaderID", info->leader_id);
    json_object_set_new(swarm, "Raft",
                        json_pack("{sIsI}", "Term", (json_int_t)info->raft_term, "Index",
                                  (json_int_t)info->raft_index));
    if (info->network != NULL)
        json_object_set_new(swarm, "Network", json_node_network(info->network));
    if (info->cluster_id[0] != '\0') {
        json_t *cluster = info->swarm != NULL ? json_cluster(info->swarm) : json_object();

        json_set_string(cluster, "ID", info->cluster_id);
        json_set_string(cluster, "CreatedAt", text_format_time(time, info->created_at));
        json_set_string(cluster, "RootDigest", info->root_digest);
        json_object_set_new(cluster, "RootRotationInProgress",
                            json_boolean(info->root_rotation != NULL));
        json_set_integer(cluster, "FeatureLevel", info_cluster_level(info));
        json_set_string(cluster, "FeatureLevelWaits", info->feature_level_waits);
        if (info->cluster != NULL)
            set_own_settings(cluster, info->cluster);
        if (info->swarm != NULL)
            floating_set_json(c->arena, cluster, info->swarm->floating, info->swarm->n_floating);
        json_object_set_new(swarm, "Cluster", cluster);
    }
    all = json_pack("{ssssssso}", "Name", info->hostname, "ClientVersion", SKEP_VERSION,
                    "ServerVersion", info->version, "Swarm", swarm);
    set_host(all, info->host);
    return all;
}

const char *system_architecture(const char *machine)
{
    return strcmp(machine, "x86_64") == 0    ? "amd64"
           : strcmp(machine, "aarch64") == 0 ? "arm64"
                                             : machine;
}

/* Defaults of the settings that the wire cannot leave unset. */
Skep__ClusterSpec *cluster_spec_default(struct context *c)
{
    Skep__ClusterSpec *s = MESSAGE_NEW(c->arena, cluster_spec);

    s->annotations = MESSAGE_NEW(c->arena, annotations);
    s->annotations->name = arena_strdup(c->arena, "default");
    s->task_history_limit = 5;
    s->heartbeat_period = 5 * TEXT_NS_PER_S;
    s->certificate_expiry = INT64_C(2160) * 3600 * TEXT_NS_PER_S;
    s->snapshot_interval = 10000;
    return s;
}

int cluster_update(struct context *c, Skep__ClusterUpdateRequest *body, Skep__Cluster **ret,
                   struct err *e)
{
    ProtobufCMessage *m = NULL;
    int rc = context_send(c, METHOD(CLUSTER_UPDATE), &body->base, &m, e);

    if (rc == 0)
        *ret = ((Skep__ClusterUpdateResponse *)m)->cluster;
    for (size_t i = 0; rc == 0 && i < ((Skep__ClusterUpdateResponse *)m)->n_warnings; i++)
        (void)fprintf(c->warnings, "WARNING: %s\n",
                      ((Skep__ClusterUpdateResponse *)m)->warnings[i]);
    if (rc == 0 && *ret == NULL)
        return err_set(e, ERR_PROTO, "managerd answered without the cluster");
    return rc;
}

int unlock_key_get(struct context *c, const char **ret, struct err *e)
{
    Skep__UnlockKeyRequest body = SKEP__UNLOCK_KEY_REQUEST__INIT;
    ProtobufCMessage *m = NULL;
    int rc = context_send(c, METHOD(UNLOCK_KEY), &body.base, &m, e);

    if (rc == 0)
        *ret = ((const Skep__UnlockKeyResponse *)m)->key;
    return rc;
}
