/* Notes which features act at the same moment on one service, or on two that a dependency, a hard
 * affinity or a volume connects. */
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/model/protected.h"
#include "managerd/model/rebalance.h"
#include "managerd/store/secret_versions.h"
#include "managerd/volumes/core/plan.h"
#include "test/sim/mix/life.h"

const char *const mix_feature_names[MIX_FEATURES] = {
    [MIX_UPDATE] = "update",
    [MIX_FAILED_UPDATE] = "failed update",
    [MIX_CANARY] = "canary",
    [MIX_ROLLBACK] = "rollback",
    [MIX_DEPENDENCY] = "dependency",
    [MIX_ROTATION] = "rotation",
    [MIX_SCHEDULE] = "schedule",
    [MIX_SCALING] = "scaling",
    [MIX_STOP] = "stop",
    [MIX_DRAIN] = "drain",
    [MIX_AFFINITY] = "affinity",
    [MIX_REBALANCING] = "rebalancing",
    [MIX_VOLUME_MOVE] = "volume move",
    [MIX_UNREADY] = "unready task",
    [MIX_RESTART] = "restart",
    [MIX_LOST_HOST] = "lost host",
    [MIX_NEW_LEADER] = "new leader",
    [MIX_PLAN] = "dry run",
    [MIX_CERTIFICATE] = "certificate order",
    [MIX_BACKUP] = "backup",
    [MIX_RESTORE] = "restore",
    [MIX_MIRROR] = "mirror",
    [MIX_UNFIT] = "unfit host",
    [MIX_RELEASE] = "judged release",
    [MIX_PROTECTION] = "protection",
    [MIX_FLOATING] = "floating address",
    [MIX_PATCH] = "patch turn",
};

static uint32_t when(bool acts, enum mix_feature feature)
{
    return (uint32_t)acts << feature;
}

static uint32_t features_of_task(const struct life *l, const struct member *m, const Skep__Task *t)
{
    if (!is_wanted(t) || t->status->state > TASK(RUNNING))
        return 0;
    const Skep__Node *node = store_node(l->world.store, t->node_id);
    bool starts = t->status->state < TASK(RUNNING);

    return when(m->role == REPORT, MIX_SCHEDULE) | when(t->status->unready, MIX_UNREADY) |
           when(reason_is_dependency(task_reason(t)), MIX_DEPENDENCY) |
           when(starts && t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED, MIX_RESTART) |
           when(starts && (m->follows != NULL || m->avoids != NULL), MIX_AFFINITY) |
           when(node != NULL && node->spec->availability == AVAILABILITY(DRAIN), MIX_DRAIN) |
           when(node != NULL && !is_ready(node), MIX_LOST_HOST) |
           when(node_unfit_for_visitors(node), MIX_UNFIT) |
           when(starts && protected_service(l->world.store, life_service(l, m)->spec) != NULL,
                MIX_PROTECTION);
}

static uint32_t features_of(const struct life *l, const struct member *m, const Skep__Service *s)
{
    const Skep__UpdateStatus *u = s->update_status;
    const Skep__Volume *v = m->role == DB ? disks_claimed(l->disks, "data") : NULL;
    const ProtobufCMessage *secret =
        m->has_secret ? file_current(l->world.store, SKEP__KIND__KIND_SECRET, SECRET_NAME) : NULL;
    uint32_t features = when(s->run_state == SKEP__RUN_STATE__RUN_STOPPED, MIX_STOP) |
                        when(rebalance_is_running(s), MIX_REBALANCING) |
                        when(v != NULL && volume_moving(v) != NULL, MIX_VOLUME_MOVE) |
                        when(v != NULL && !is_ready(store_node(l->world.store, v->holder->node_id)),
                             MIX_LOST_HOST) |
                        when(secret != NULL && file_version(secret)->rollout != NULL, MIX_ROTATION);
    const Skep__Project *project = protected_service(l->world.store, s->spec);
    struct store_iter it;

    if (project != NULL && project->release != NULL)
        features |= when(project->release->state == SKEP__RELEASE__STATE__WATCHED, MIX_RELEASE);
    if (v != NULL)
        features |= when(node_unfit_for_visitors(store_node(l->world.store, v->holder->node_id)),
                         MIX_UNFIT);
    if (u != NULL)
        features |= when(u->state == UPDATE(UPDATING), MIX_UPDATE) |
                    when(u->state == UPDATE(PAUSED) && !u->awaits_promotion, MIX_FAILED_UPDATE) |
                    when(u->state == UPDATE(ROLLBACK_STARTED), MIX_ROLLBACK) |
                    when(u->canary_pending, MIX_CANARY) |
                    when(reason_is_dependency(update_reason(u)), MIX_DEPENDENCY);
    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it))
        features |= features_of_task(l, m, t);
    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it))
        features |= when(mix_patch_waits_for(l, t->node_id), MIX_PATCH);
    for (enum mix_feature f = 0; f < MIX_FEATURES; f++)
        features |= when(l->world.now_ms < m->until_ms[f], f);
    return features;
}

void mix_note_moment(const struct life *l, struct member *m, enum mix_feature feature)
{
    enum { TASK_START_MS = 600 };

    m->until_ms[feature] = l->world.now_ms + (feature == MIX_PLAN ? 1 : TASK_START_MS);
}

void mix_note_meetings(struct life *l)
{
    uint32_t features[ROLES];

    if (l->restored || l->repaired)
        return;
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        const Skep__Service *s = life_service(l, m);

        features[m->role] = s != NULL ? features_of(l, m, s) : 0;
        features[m->role] |= when(mix_is_ordering(l, m), MIX_CERTIFICATE) |
                             when(s != NULL && mix_mirror_acts(l, m), MIX_MIRROR);
        features[m->role] |= when(mix_backups_concern(l, m, BACKUP_TYPE(BACKUP)), MIX_BACKUP) |
                             when(mix_backups_concern(l, m, BACKUP_TYPE(RESTORE)), MIX_RESTORE);
    }
    for (enum role a = 0; a < ROLES; a++) {
        uint32_t near = 0;

        for (enum role b = 0; features[a] != 0 && b < ROLES; b++)
            near |= mix_are_related(&l->members[a], &l->members[b]) ? features[b] : 0;
        for (uint32_t left = features[a]; left != 0; left &= left - 1)
            l->result.met[__builtin_ctz(left)] |= near;
    }
}
