/* Answers agents that look for a node which has an image, and passes the grant on to that node. */
#include "common/model/image_name.h"
#include "managerd/images/part.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/part.h"
#include "managerd/volumes/core/mover.h"
#include "managerd/volumes/part.h"

void image_source_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__ImageSourceRequest *req = (const Skep__ImageSourceRequest *)in->request;
    const struct core_env env = replica_env(calls->replica);
    const struct image_sources_call c = {
        .env = &env,
        .node_id = in->caller.node_id,
        .arena = &in->arena,
        .for_volume =
            mover_wants_image(replica_mover(calls->replica), in->caller.node_id, req->image),
    };
    Skep__ImageGrant order = SKEP__IMAGE_GRANT__INIT;
    Skep__ImageSourceResponse answer;
    struct err e = { 0 };
    int rc = image_sources_ask(&images_of(calls)->image_sources, &c, req, &answer, &e);

    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    order.grant = answer.grant;
    order.image = req->image;
    order.takes_outline = req->takes_outline;
    if (order.grant != NULL && !log_broker_grant(streams_of(calls)->logs, &order)) {
        /* The source has not found this leader yet. A registry is quicker than waiting for it. */
        answer.grant = NULL;
        answer.wait = image_name_is_cluster(req->image);
    } else if (order.grant != NULL) {
        streams_of(calls)->logs_due_ms = 0;
    }
    incoming_reply(in, &answer.base);
}

void image_outdated_call(struct incoming *in)
{
    struct err e = { 0 };

    incoming_fail(in, err_set(&e, ERR_UNAVAILABLE, "this manager does not check tags"), &e);
}
