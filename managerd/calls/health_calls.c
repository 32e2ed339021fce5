/* Handles METHOD_CLUSTER_HEALTH. */
#include <string.h>

#include "common/message.h"
#include "common/tls/x509.h"
#include "managerd/calls/internal.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/local/state.h"
#include "managerd/store/volume_use.h"

enum { SURVEY_INTERVAL_MS = 20000, SURVEY_DEADLINE_MS = 5000 };

static void count_answer(struct backup_survey *s, const Skep__BackupTime *backup)
{
    if (backup != NULL)
        s->newest_ns = MAX(s->newest_ns, backup->taken_at);
    s->failed |= backup == NULL;
    if (--s->waiting > 0)
        return;
    s->complete = !s->failed;
    s->result_ns = s->newest_ns;
}

static void on_info(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    ProtobufCMessage *m = NULL;
    struct err ignored = { 0 };
    bool decoded = rc == 0 && response != NULL &&
                   rpc_decode(&response->body, &skep__info_response__descriptor, &m, &ignored) == 0;

    (void)e;
    count_answer(ctx, decoded ? ((Skep__InfoResponse *)m)->backup : NULL);
    message_free(m);
}

static void ask_manager(struct calls *calls, const char *address)
{
    const Skep__InfoRequest body = SKEP__INFO_REQUEST__INIT;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_INFO,
                                   .body = &body.base,
                                   .deadline_ms = SURVEY_DEADLINE_MS };
    struct err e = { 0 };
    struct rpc_client *client = peers_client(calls->peers, address, &e);

    calls->survey.waiting++;
    if (client == NULL || rpc_call_start(client, &r, on_info, &calls->survey, &e) < 0)
        count_answer(&calls->survey, NULL);
}

/* Starts a round if one is due. Its result serves later calls, so no call waits for a manager. */
static void survey_backups(struct calls *calls, const char *own_id, struct arena *a)
{
    const Skep__BackupTime none = SKEP__BACKUP_TIME__INIT;
    struct backup_survey *s = &calls->survey;
    uint64_t now_ms = loop_now_ms(calls->loop);
    Skep__ManagerAddress **managers = NULL;

    if (s->waiting > 0 || now_ms < s->due_ms)
        return;
    size_t count = replica_manager_addresses(calls->replica, a, &managers);

    s->complete &= now_ms < s->due_ms + SURVEY_INTERVAL_MS; /* else nobody has asked for long */
    s->due_ms = now_ms + SURVEY_INTERVAL_MS;
    s->failed = false;
    s->waiting = 1; /* keeps the round open until all are asked */
    for (size_t i = 0; i < count; i++) {
        if (strcmp(managers[i]->node_id, own_id) != 0)
            ask_manager(calls, managers[i]->address);
    }
    count_answer(s, &none);
}

static void add_standbys(const struct store *s, struct arena *a, Skep__ClusterHealthResponse *ret)
{
    ret->standbys = arena_array(a, store_count(s, SKEP__KIND__KIND_VOLUME) + 1,
                                sizeof(Skep__StandbyInterval *));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;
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

void cluster_health_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const struct identity *id = host_identity(calls->host);
    Skep__ClusterHealthResponse answer = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    Skep__BackupTime backup = SKEP__BACKUP_TIME__INIT;
    int64_t from_ns = 0, to_ns = 0;

    dispatcher_health(replica_dispatcher(calls->replica), &in->arena, &answer);
    add_standbys(replica_store(calls->replica), &in->arena, &answer);
    if (id != NULL) {
        if (x509_validity(id->root_ca_pem, &from_ns, &to_ns, NULL) == 0)
            answer.root_ca_expires_at = to_ns;
        survey_backups(calls, id->tls.node.s, &in->arena);
        backup.taken_at = state_backup_time(calls->state_dir, id->tls.cluster.s);
        backup.taken_at = MAX(backup.taken_at, calls->survey.result_ns);
        answer.backup = calls->survey.complete ? &backup : NULL;
    }
    incoming_reply(in, &answer.base);
}
