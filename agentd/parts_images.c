#include "agentd/parts_images.h"

static void on_disk(void *ctx, const char *why)
{
    struct agent *ag = ctx;

    description_set_disk(ag->description, why);
}

static int call_leader(void *ctx, const struct rpc_request *r, rpc_done_fn *done, void *done_ctx,
                       struct err *e)
{
    struct agent *ag = ctx;

    return link_call(ag->link, r, done, done_ctx, e);
}

struct images *parts_new_images(struct agent *ag)
{
    const struct images_options o = {
        .loop = ag->loop,
        .engine = ag->engine,
        .state_dir = ag->o.state_dir,
        .keep = ag->o.keep_images,
        .disk_changed = on_disk,
        .call = call_leader,
        .ctx = ag,
    };

    return images_new(&o);
}

struct sharing *parts_new_sharing(struct agent *ag, struct err *e)
{
    const struct sharing_options o = {
        .loop = ag->loop,
        .engine = ag->engine,
        .images = ag->images,
        .transfer = ag->transfer,
        .description = ag->description,
        .state_dir = ag->o.state_dir,
        .run_dir = ag->o.run_dir,
        .engine_socket = ag->o.engine_socket,
        .cluster_only = ag->o.share_cluster_images_only,
        .call = call_leader,
        .ctx = ag,
    };

    return sharing_new(&o, e);
}
