/* Handles operators' POST /containers/create. A request that names an attachable network of the
 * cluster is rewritten so that the container waits at the entrypoint gate
 * (networks/core/attached.h). All others go to the engine unchanged. */
#include "agentd/networks/attached/request.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/image.h"
#include "agentd/engine/docker/json.h"
#include "agentd/engine/docker/network.h"
#include "agentd/tasks/files/files.h"
#include "agentd/images/core/image.h"
#include "common/assert.h"
#include "common/message.h"

enum { ASK_MS_MAX = 10 * 1000 };

static void destroy(struct attached_create *c)
{
    loop_timer_cancel(c->a->ag->loop, &c->timer);
    engine_call_cancel(c->call);
    attached_connect_free(c);
    json_decref(c->body);
    message_free(c->networks != NULL ? &c->networks->base : NULL);
    buf_deinit(&c->text);
    free(c);
}

void attached_create_free(struct attached_create *c)
{
    if (c != NULL && c->asking)
        c->dropped = true;
    else if (c != NULL)
        destroy(c);
}

/* ---- the end ---- */

/* Calls done() from a timer, so that it never runs inside one of the owner's own calls. */
static void end_fired(void *ctx, uint64_t now_ms)
{
    struct attached_create *c = ctx;

    (void)now_ms;
    if (!c->planned && !c->answered && c->refusal.code != 0 && c->why.code == 0) {
        /* The engine must not get the body as it is, not even to say that the image is missing. */
        if (c->networks == NULL)
            c->why = c->refusal;
        else
            (void)err_set(&c->why, ERR_NOT_FOUND, "No such image: %.200s",
                          docker_json_str(c->body, "Image"));
    }
    c->to.done(c->to.ctx, c->answered ? NULL : buf_str(&c->text), c->text.size,
               c->why.code != 0 ? &c->why : NULL);
}

void attached_request_end(struct attached_create *c)
{
    loop_timer_set(c->a->ag->loop, &c->timer, 0, end_fired, c);
}

void attached_request_fail(struct attached_create *c, int rc, const struct err *e)
{
    c->why = *e;
    if (c->why.code == 0)
        (void)err_set(&c->why, (enum err_code) - rc, "%s", err_str(rc));
    attached_request_end(c);
}

/* ---- what it becomes ---- */

static int make_body(struct attached_create *c, const struct image_config *image, struct err *e)
{
    const struct id id = id_from_prng(&c->a->prng);
    CLEANUP_FREE char *gate_dir = xasprintf("%s/%s/" CONTAINER_GATE_DIR, c->a->dir, id.s);
    const char *options[NET_DNS_OPTIONS_MAX];
    const struct container_overlay overlay = {
        .gate_program = networks_gate_program(c->a->ag->networks),
        .entrypoint = image->entrypoint,
        .entrypoint_count = image->entrypoint_count,
        .cmd = image->cmd,
        .cmd_count = image->cmd_count,
        .dns_options = options,
        .dns_option_count = net_dns_options(networks_net(c->a->ag->networks), options),
    };
    const struct attached_node n = { .cluster_id = c->a->ag->ids->cluster.s,
                                     .node_id = c->a->ag->ids->node.s,
                                     .task_id = id.s,
                                     .gate_dir = gate_dir,
                                     .exposed = image->exposed,
                                     .exposed_count = image->exposed_count,
                                     .chance = (uint16_t)prng_next(&c->a->prng),
                                     .overlay = &overlay,
                                     .locals = c->locals,
                                     .local_count = c->local_count };
    const struct container_plan gate = { .gate = true };
    int rc = attached_plan(c->body, c->networks, &n, e);

    if (rc == 0)
        rc = files_write(c->a->dir, id.s, &gate, NULL, e);
    if (rc < 0)
        return rc;
    attached_expect(c->a, id.s);
    c->planned = true;
    CLEANUP_FREE char *text = json_dumps(c->body, JSON_COMPACT);
    buf_clear(&c->text);
    return text != NULL && buf_append_str(&c->text, text) == 0
               ? 0
               : err_set(e, ERR_TOO_BIG, "the container's description is too long");
}

/* Rewrites the body once the image is inspected. If the image is missing, the engine gets the
 * original request and reports that: clients then pull the image and try again. */
static void image_inspected(void *ctx, const struct engine_response *r)
{
    struct attached_create *c = ctx;
    struct image_config image = { 0 };
    struct err e = r->err;
    int rc = r->rc;

    c->call = NULL;
    if (rc == 0 && r->status == 200) {
        rc = image_parse_config(r, &image, &e);
        if (rc == 0)
            rc = make_body(c, &image, &e);
        image_config_deinit(&image);
    }
    if (rc < 0)
        attached_request_fail(c, rc, &e);
    else
        attached_request_end(c);
}

static void inspect_image(struct attached_create *c)
{
    const char *image = docker_json_str(c->body, "Image");
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    struct image_ref ref;
    struct err e = { 0 };

    if (c->networks == NULL) {
        attached_request_end(c); /* it has local networks only */
        return;
    }
    if (image_ref_parse(image, &ref, &e) < 0) {
        attached_request_end(c); /* the engine gives a better error message */
        return;
    }
    image_ref_full(image, &ref, full, sizeof(full));
    c->call =
        image_inspect(c->a->ag->engine, full, (struct docker_reply){ image_inspected, c }, &e);
    if (c->call == NULL)
        attached_request_fail(c, -e.code, &e);
}

/* ---- whose networks they are ---- */

static void ask_managers(struct attached_create *c);

static void ask_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    ask_managers(ctx);
}

/* Plans to ask again if rc may come from a change of leader. Returns false if rc stands. */
static bool ask_later(struct attached_create *c, int rc)
{
    uint64_t now_ms = loop_now_ms(c->a->ag->loop);
    uint32_t pause_ms = outage_pause_ms(&c->outage, rc, now_ms);

    if (pause_ms > 0)
        loop_timer_set(c->a->ag->loop, &c->timer, now_ms + pause_ms, ask_fired, c);
    return pause_ms > 0;
}

static void answered(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct attached_create *c = ctx;
    struct err why = { 0 };

    c->asking = false;
    if (c->dropped) {
        destroy(c);
        return;
    }
    if (ask_later(c, rc))
        return;
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__attachable_response__descriptor,
                        (ProtobufCMessage **)&c->networks, &why);
    else
        why = *e;
    if (rc == -ERR_UNSUPPORTED)
        rc = err_set(&why, ERR_UNAVAILABLE,
                     "the managers are too old for attachable networks; upgrade them");
    if (rc == -ERR_NOT_FOUND) /* clients would take a 404 for a missing image */
        why.code = ERR_INVALID;
    if (rc == -ERR_NOT_FOUND && c->refusal.code == 0)
        attached_request_end(c); /* no such network anywhere: the engine reports that */
    else if (rc < 0)
        attached_request_fail(c, rc, &why);
    else
        c->on_sorted(c);
}

static void ask_managers(struct attached_create *c)
{
    Skep__AttachableRequest m = SKEP__ATTACHABLE_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_ATTACHABLE,
                             .body = &m.base,
                             .deadline_ms = ASK_MS_MAX };
    struct err e = { 0 };

    m.networks = (char **)c->others;
    m.n_networks = c->other_count;
    c->asking = true;
    int rc = link_call(c->a->ag->link, &r, answered, c, &e);
    if (rc == 0)
        return;
    c->asking = false;
    if (!ask_later(c, rc))
        attached_request_fail(c, rc, &e);
}

/* Returns whether a network belongs to a Docker Swarm on the same hosts, from which stacks migrate.
 * The cluster's network of the same name takes precedence; without one, the engine uses its own. */
static bool is_of_docker_swarm(const struct engine_response *r)
{
    json_t *o = docker_json_parse(r->body, r->size, NULL);
    bool swarm = strcmp(docker_json_str(o, "Scope"), "swarm") == 0;

    json_decref(o);
    return swarm;
}

static void network_inspected(void *ctx, const struct engine_response *r)
{
    struct attached_create *c = ctx;

    c->call = NULL;
    if (r->rc < 0) {
        attached_request_fail(c, r->rc, &r->err);
    } else if (r->status == 404 || is_of_docker_swarm(r)) {
        c->others[c->other_count++] = c->names[c->inspected - 1];
        attached_request_sort(c);
    } else if (c->refusal.code != 0) {
        attached_request_end(c); /* the host's policy allows no local network */
    } else {
        c->locals[c->local_count++] = c->names[c->inspected - 1];
        attached_request_sort(c);
    }
}

void attached_request_sort(struct attached_create *c)
{
    struct err e = { 0 };

    if (c->inspected == c->name_count) {
        if (c->other_count > 0)
            ask_managers(c);
        else
            c->on_sorted(c);
        return;
    }
    c->call = engine_network_inspect(c->a->ag->engine, c->names[c->inspected++],
                                     (struct docker_reply){ network_inspected, c }, &e);
    if (c->call == NULL)
        attached_request_fail(c, -e.code, &e);
}

/* ---- */

void attached_create_limit(struct attached_create *c, const struct err *refusal)
{
    c->refusal = *refusal;
}

struct attached_create *attached_request_start(struct attached *a, const struct buf *body,
                                               const struct attached_reply *to)
{
    struct attached_create *c = xcalloc(1, sizeof(*c));

    c->a = a;
    c->to = *to;
    buf_init(&c->text, 2 * ATTACHED_BODY_BYTES_MAX);
    ASSERT(buf_append(&c->text, body->data, body->size) == 0); /* body is at most half the limit */
    c->body = docker_json_parse((const char *)body->data, body->size, NULL);
    return c;
}

struct attached_create *attached_create_start(struct attached *a, const struct buf *body,
                                              const struct attached_reply *to)
{
    struct attached_create *c = attached_request_start(a, body, to);

    c->on_sorted = inspect_image;
    c->name_count = attached_networks(c->body, c->names);
    if (c->name_count == 0 || networks_net(a->ag->networks) == NULL || !a->ag->ids->member)
        attached_request_end(c);
    else
        attached_request_sort(c);
    return c;
}
