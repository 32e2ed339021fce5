/* Handles METHOD_CLUSTER_HEALTH. */
#include "common/tls/x509.h"
#include "managerd/access/rights.h"
#include "managerd/health/part.h"
#include "managerd/host/host.h"
#include "managerd/host/local/state.h"
#include "managerd/host/options.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"

int64_t health_backup_time(const struct calls *calls, const char *cluster_id)
{
    const struct store *s = calls->replica != NULL ? replica_store(calls->replica) : NULL;
    const Skep__BackupRepository *r = s != NULL ? backup_repository(s) : NULL;
    int64_t newest_ns = state_backup_time(calls->options->state_dir, cluster_id);

    for (size_t i = 0; r != NULL && i < r->n_records; i++) {
        const Skep__BackupRecord *record = r->records[i];

        if (record->item != NULL && record->item->type == SKEP__BACKUP_ITEM__TYPE__STATE)
            newest_ns = MAX(newest_ns, record->succeeded_at);
    }
    return newest_ns;
}

/* Returns NULL while a manager has not told of its backups. */
static Skep__BackupTime *newest_backup(struct calls *calls, const char *cluster_id, struct arena *a)
{
    struct raft_node *raft = replica_raft(calls->replica);
    const struct raft_config *config = raft_node_config(raft);
    Skep__BackupTime *backup = ARENA_NEW(a, Skep__BackupTime);
    bool known = true;

    skep__backup_time__init(backup);
    backup->taken_at = health_backup_time(calls, cluster_id);
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].raft_id == raft_node_id(raft))
            continue;
        const struct manager_poll *s = poll_manager(calls, i);

        known &= s->backup_known;
        backup->taken_at = MAX(backup->taken_at, s->backup_ns);
    }
    return known ? backup : NULL;
}

static void add_standbys(const struct store *s, struct arena *a, Skep__ClusterHealthResponse *ret)
{
    ret->standbys = arena_array(a, store_count(s, SKEP__KIND__KIND_VOLUME) + 1,
                                sizeof(Skep__StandbyInterval *));
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        int64_t interval_ns = volume_settings_of(s, v).standby_ns;

        if (interval_ns <= 0)
            continue;
        Skep__StandbyInterval *standby = ARENA_NEW(a, Skep__StandbyInterval);

        skep__standby_interval__init(standby);
        standby->volume_id = v->id;
        standby->interval = interval_ns;
        ret->standbys[ret->n_standbys++] = standby;
    }
}

void health_gather(struct calls *calls, struct arena *a, Skep__ClusterHealthResponse *ret)
{
    const struct identity *id = host_identity(calls->host);
    int64_t from_ns = 0, to_ns = 0;

    dispatcher_health(replica_dispatcher(calls->replica), a, ret);
    if (id == NULL)
        return;
    if (x509_validity(id->root_ca_pem, &from_ns, &to_ns, NULL) == 0)
        ret->root_ca_expires_at = to_ns;
    ret->backup = newest_backup(calls, id->tls.cluster.s, a);
}

void cluster_health_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    Skep__ClusterHealthResponse answer = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;

    health_gather(calls, &in->arena, &answer);
    for (size_t i = 0; i < answer.n_nodes; i++) {
        answer.nodes[i]->lacks = NULL; /* the list of problems has both, within its bounds */
        answer.nodes[i]->n_forecasts = 0;
    }
    add_standbys(replica_store(calls->replica), &in->arena, &answer);
    rights_reply(in, &answer.base);
}
