/* Handles `docker network connect` and `disconnect`. The engine gets the request unchanged unless
 * the network is the cluster's or the container is an attached one.
 *
 * An attached container without local networks is in the engine's network "none". It has to leave
 * that network before it can join another, and returns to it after the last one; otherwise the
 * engine would connect it to its original network at the next start. */
#include "agentd/networks/attached/request.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/json.h"
#include "agentd/engine/docker/network.h"

enum { SETTLE_MS_MAX = 10 * 1000 }; /* the change goes on after that, but the request ends */

typedef void step_fn(struct attached_create *c);

struct attached_connect {
    char *network;     /* name or id */
    bool leaves;       /* disconnect instead of connect */
    json_t *container; /* as the engine described it before the change */
    const char *id;    /* borrowed from container */
    bool suspends;     /* counted in the container's suspensions */
    step_fn *next;     /* follows the present wait */
    uint64_t until_ms;
    struct err failure; /* why the container did not get its cluster networks */
};

/* Returns NULL unless the container is an attached one. It may vanish between two steps. */
static struct attached_container *container_of(const struct attached_create *c)
{
    struct attached_container *found = attached_find(c->a, c->connect->id);

    return found != NULL && !found->foreign ? found : NULL;
}

static void poll_container(void *ctx, uint64_t now_ms)
{
    struct attached_create *c = ctx;
    struct attached_connect *x = c->connect;

    if (attached_settled(c->a, x->id, &x->failure) || now_ms >= x->until_ms)
        x->next(c);
    else
        loop_timer_set(c->a->ag->loop, &c->timer, now_ms + ATTACHED_POLL_MS, poll_container, c);
}

/* Applies a change to the container, and calls next when it has taken effect. */
static void settle(struct attached_create *c, step_fn *next)
{
    struct attached_container *container = container_of(c);

    if (container != NULL) {
        container->done = false;
        attached_inspect(container);
    }
    c->connect->next = next;
    c->connect->until_ms = loop_now_ms(c->a->ag->loop) + SETTLE_MS_MAX;
    loop_timer_set(c->a->ag->loop, &c->timer, 0, poll_container, c);
}

/* ---- networks of the cluster ---- */

/* Gives the container a label with one network less, and ends the request. Takes label. */
static void leave_cluster_network(struct attached_create *c, struct attached_container *container,
                                  char *label)
{
    struct err e = { 0 };

    if (attached_change(container, label, &e) < 0) {
        attached_request_fail(c, -e.code, &e);
        return;
    }
    if (container->to.network_count == 0) {
        attached_detach(container);
        if (container->adopted)
            attached_release(container);
        attached_tell(c->a);
    } else {
        container->leaves = true;
    }
    settle(c, attached_request_end);
}

/* Takes a failed connect back, so that the container keeps its other networks. */
static void joined_cluster_network(struct attached_create *c)
{
    struct attached_container *container = container_of(c);
    char *label = NULL;

    c->why = c->connect->failure;
    if (c->why.code != 0 && container != NULL)
        label = attached_leave(container->label, c->networks->networks[0]->id);
    if (label != NULL)
        leave_cluster_network(c, container, label);
    else
        attached_request_end(c);
}

static int check_adoption(const json_t *container, struct err *e)
{
    const char *mode = docker_json_str(docker_json_get(container, "HostConfig"), "NetworkMode");
    const json_t *labels = docker_json_get(docker_json_get(container, "Config"), "Labels");
    const char *name = docker_json_str(container, "Name");
    char task_id[ID_CHARS + 1];

    container_task_id(labels, name, task_id);
    if (task_id[0] != '\0' && strstr(name, task_id) != NULL)
        return err_set(e, ERR_PERMISSION,
                       "the container belongs to a service: use service update --network-add");
    if (strcmp(mode, "host") == 0 || strchr(mode, ':') != NULL ||
        (strcmp(mode, "none") == 0 && attached_count_locals(container) == 0))
        return err_set(e, ERR_INVALID,
                       "a container with the network mode %.80s cannot be connected to a network",
                       mode);
    return 0;
}

static void join_cluster_network(struct attached_create *c)
{
    struct attached_container *container = container_of(c);

    c->answered = true;
    if (container == NULL && check_adoption(c->connect->container, &c->why) == 0) {
        struct attached_container *foreign = attached_find(c->a, c->connect->id);

        if (foreign != NULL)
            attached_forget(foreign);
        container = attached_adopt(c->a, c->connect->container, &c->why);
    }
    if (container == NULL) {
        attached_request_end(c);
        return;
    }
    char *label = attached_join(container->label, c->networks->networks[0],
                                json_object_get(c->body, "EndpointConfig"));

    if (label == NULL || attached_change(container, label, &c->why) < 0)
        attached_request_fail(c, -ERR_INVALID, &c->why);
    else
        settle(c, joined_cluster_network);
}

/* ---- local networks of an attached container ---- */

/* action: "/connect" or "/disconnect". body NULL: it only names the container. */
static void ask_engine(struct attached_create *c, const char *network, const char *action,
                       const char *body, engine_done_fn *done)
{
    CLEANUP_FREE char *plain = xasprintf("{\"Container\":\"%s\"}", c->connect->id);
    struct engine_request q = { .method = "POST",
                                .body = body != NULL ? body : plain,
                                .deadline_ms = NETWORK_CREATE_MS_MAX,
                                .once = true };
    struct err e = { 0 };

    c->call = docker_send(c->a->ag->engine, &q, (const char *[]){ "/networks/", network, action },
                          (struct docker_reply){ done, c }, &e);
    if (c->call == NULL)
        attached_request_fail(c, -e.code, &e);
}

static void resume(struct attached_create *c)
{
    struct attached_container *container = c->connect->suspends ? container_of(c) : NULL;

    c->connect->suspends = false;
    if (container == NULL || container->suspensions == 0)
        return;
    container->suspensions--;
    container->engine_ports = true; /* Skep must not take them before the inspect has told */
    attached_inspect(container);
}

static void finish_local(void *ctx, const struct engine_response *r)
{
    struct attached_create *c = ctx;

    (void)r; /* "none" is refused only if another request has connected a network meanwhile */
    c->call = NULL;
    resume(c);
    settle(c, attached_request_end);
}

static enum err_code code_of_status(unsigned status)
{
    switch (status) {
    case 400:
        return ERR_INVALID;
    case 403:
        return ERR_PERMISSION;
    case 404:
        return ERR_NOT_FOUND;
    case 409:
        return ERR_CONFLICT;
    default:
        return ERR_INTERNAL;
    }
}

static void local_changed(void *ctx, const struct engine_response *r)
{
    struct attached_create *c = ctx;
    size_t before = attached_count_locals(c->connect->container);
    bool failed = r->rc < 0 || r->status >= 400;
    bool has_none_left = failed ? before == 0 : c->connect->leaves && before <= 1;

    if (failed)
        (void)err_set(&c->why, code_of_status(r->status), "%s", r->err.message);
    if (has_none_left)
        ask_engine(c, "none", "/connect", NULL, finish_local);
    else
        finish_local(c, r);
}

static void change_local(struct attached_create *c)
{
    ask_engine(c, c->connect->network, c->connect->leaves ? "/disconnect" : "/connect",
               buf_str(&c->text), local_changed);
}

static void left_none(void *ctx, const struct engine_response *r)
{
    (void)r; /* if the container is still in "none", the connect fails and says so */
    change_local(ctx);
}

/* Removes Skep's interfaces while the engine adds its own. The engine fails if the interface's
 * name, the default route or 127.0.0.11 is taken. The addresses stay the same, so connections
 * survive. */
static void join_local_network(struct attached_create *c)
{
    struct attached_container *container = container_of(c);

    if (container != NULL)
        attached_detach(container);
    if (attached_count_locals(c->connect->container) == 0)
        ask_engine(c, "none", "/disconnect", NULL, left_none);
    else
        change_local(c);
}

/* ---- the request ---- */

static void join_network(struct attached_create *c)
{
    struct attached_container *container = container_of(c);

    if (c->networks != NULL) {
        join_cluster_network(c);
    } else if (container == NULL) {
        attached_request_end(c);
    } else {
        c->answered = true;
        c->connect->suspends = true;
        container->suspensions++; /* gives up the published ports, which the engine may bind */
        settle(c, join_local_network);
    }
}

static void leave_network(struct attached_create *c, struct attached_container *container)
{
    const struct attached_connect *x = c->connect;
    CLEANUP_FREE char *label = attached_leave(container->label, x->network);
    bool has_locals = attached_count_locals(x->container) > 0;

    c->answered = true;
    if (label != NULL && (has_locals || container->to.network_count > 1)) {
        leave_cluster_network(c, container, TAKE_PTR(label));
        return;
    }
    if (label != NULL)
        (void)err_set(&c->why, ERR_PERMISSION,
                      "network %.80s is the only one of container %.80s: remove the container",
                      x->network, docker_json_str(c->body, "Container"));
    else if (!has_locals)
        (void)err_set(&c->why, ERR_NOT_FOUND, "container %.80s is not connected to network %.80s",
                      docker_json_str(c->body, "Container"), x->network);
    else
        c->why = c->refusal;
    if (c->why.code != 0)
        attached_request_end(c);
    else
        change_local(c);
}

/* Learns the container from the engine: the agent may not have heard of its creation yet. */
static void container_inspected(void *ctx, const struct engine_response *r)
{
    struct attached_create *c = ctx;
    struct attached_connect *x = c->connect;
    struct container_entry *found = NULL;

    c->call = NULL;
    if (r->rc < 0) {
        attached_request_fail(c, r->rc, &r->err);
        return;
    }
    x->container = docker_json_parse(r->body, r->size, NULL);
    x->id = docker_json_str(x->container, "Id");
    if (attached_find(c->a, x->id) == NULL && container_parse_attached(r, &found)) {
        (void)attached_add(c->a, found);
        container_entries_free(found, 1);
    }
    struct attached_container *container = container_of(c);
    bool may_adopt = container_id_valid(x->id) && c->refusal.code == 0 && c->a->ag->ids->member &&
                     networks_net(c->a->ag->networks) != NULL;

    if (x->leaves && container != NULL)
        leave_network(c, container);
    else if (!x->leaves && (container != NULL || may_adopt))
        attached_request_sort(c);
    else
        attached_request_end(c);
}

struct attached_create *attached_connect_start(struct attached *a, const char *network, bool leave,
                                               const struct buf *body,
                                               const struct attached_reply *to)
{
    struct attached_create *c = attached_request_start(a, body, to);
    struct err e = { 0 };

    c->connect = xcalloc(1, sizeof(*c->connect));
    c->connect->network = xstrdup(network);
    c->connect->leaves = leave;
    c->names[c->name_count++] = c->connect->network;
    c->on_sorted = join_network;
    c->call = container_inspect(a->ag->engine, docker_json_str(c->body, "Container"),
                                (struct docker_reply){ container_inspected, c }, &e);
    if (c->call == NULL)
        attached_request_fail(c, -e.code, &e);
    return c;
}

void attached_connect_free(struct attached_create *c)
{
    if (c->connect == NULL)
        return;
    resume(c);
    json_decref(c->connect->container);
    free(c->connect->network);
    free(c->connect);
}
