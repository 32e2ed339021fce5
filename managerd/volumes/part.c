#include "managerd/volumes/part.h"

#include "common/log.h"
#include "common/text.h"
#include "managerd/mirrors/core/keeper.h"
#include "managerd/model/exposition.h"
#include "managerd/model/volume_moves.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/volumes/core/control_volume.h"

static void *create_mover(void)
{
    return mover_new();
}

static void destroy_mover(void *core)
{
    mover_free(core);
}

static void log_volume(const Skep__Volume *before, const Skep__Volume *after)
{
    const struct volume_news news = volume_news_of(before, after);
    const Skep__VolumeOperation *op = news.operation;
    const char *name = object_name(&after->base);
    char time[TEXT_TIME_MAX];

    if (news.action == NULL)
        return;
    if (op == NULL || news.error[0] != '\0')
        log_warn("volume.failed", "volume=%s host=%s action=%s error=\"%s\"", name,
                 after->holder->hostname, news.action, news.error);
    else if (op->type == SKEP__VOLUME_OPERATION__TYPE__MOVE)
        log_info("volume.move", "volume=%s from=%s to=%s state=%s", name, op->source->hostname,
                 op->target->hostname, news.state);
    else
        log_warn("volume.failover", "volume=%s from=%s to=%s state=%s copy_time=%s", name,
                 op->source->hostname, op->target->hostname, news.state,
                 text_format_time(time, op->taken_at));
}

static void on_event(struct calls *calls, const struct store_event *ev)
{
    (void)calls;
    if (ev->kind == SKEP__KIND__KIND_VOLUME && ev->after != NULL)
        log_volume((const Skep__Volume *)ev->before, (const Skep__Volume *)ev->after);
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
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (v->n_claims > 0)
            put_volume_time(x, v, v->backed_up_at);
        moving += volume_moving(v) != NULL;
    }
    exposition_family(x, "skep_volume_standby_timestamp_seconds",
                      "Time of the data in a volume's standby copy, or 0 if the copy is missing.");
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (volume_settings_of(s, v).standby_ns > 0)
            put_volume_time(x, v, volume_standby(v) != NULL ? volume_standby(v)->taken_at : 0);
    }
    exposition_family(x, "skep_volume_standby_interval_seconds",
                      "Configured time between refreshes of a volume's standby copy.");
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        int64_t interval_ns = volume_settings_of(s, v).standby_ns;

        if (interval_ns > 0)
            put_volume_time(x, v, interval_ns);
    }
    exposition_value(x, "skep_volumes_moving", "Volumes with a move or a failover under way.",
                     (double)moving);
}

static void put_metrics(struct calls *calls, struct exposition *x)
{
    if (replica_raft(calls->replica) != NULL)
        put_volumes(x, replica_store(calls->replica));
}

static const struct part_core cores[] = {
    { .ops = &mover_ops, .create = create_mover, .destroy = destroy_mover },
};

/* The keeper lies in a lower layer, and cannot ask the mover by itself. */
static void run(struct calls *calls)
{
    keeper_check_images(replica_core(calls->replica, &keeper_ops), mover_image_lack,
                        replica_mover(calls->replica));
}

static void fill_info(struct calls *calls, struct arena *a, Skep__InfoResponse *info)
{
    control_volume_info(replica_store(calls->replica), a, info);
}

static const struct method methods[] = { VOLUMES_METHODS(METHOD_ROW) };

const struct part volumes_part = {
    .cores = cores,
    .core_count = ARRAY_LEN(cores),
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .run = run,
    .on_event = on_event,
    .next_changed = volume_steps_next_changed,
    .assign = volume_steps_attach,
    .fill_info = fill_info,
    .put_metrics = put_metrics,
};
