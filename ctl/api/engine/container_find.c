/* Finds the host of a container that a request names. The managers know the containers of tasks;
 * for all others the engines are asked, this host's first. */
#include <string.h>

#include "common/id.h"
#include "common/json_member.h"
#include "common/model/reason.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/subrequest.h"
#include "ctl/client/engine.h"
#include "ctl/api/engine/handlers.h"

/* Returns the path with "{container}" in place of the name, which is `size` bytes long. */
static const char *path_of_container(struct api_request *r, const char *name, size_t size)
{
    return arena_printf(r->c->arena, "%.*s{container}%s", (int)(name - r->tail), r->tail,
                        name + size);
}

static const char *inspect_path(struct api_request *r, const char *name)
{
    return arena_printf(r->c->arena, "/containers/%s/json", engine_quote(r->c->arena, name));
}

/* Tells whether ref has the form of a task's name or id, or of a container id. Other names go to
 * the engines first, because they may also match the prefix of some task's id. */
static bool names_task(const char *ref)
{
    size_t size = strlen(ref);

    return strchr(ref, '.') != NULL || id_valid(ref) ||
           (size >= ENGINE_ID_CHARS_MIN && strspn(ref, "0123456789abcdef") == size);
}

/* Asks this host's engine whether it knows the container before the real request is sent: a host's
 * policy may refuse a change, while clients that clean up (Terraform) need to hear that the
 * container is gone. */
static int open_here(struct api_request *r, const char *name, struct err *e)
{
    struct subrequest q = { .method = "GET", .path = inspect_path(r, name) };
    int rc = engine_node(r, &q.node, e);

    if (rc == 0)
        rc = subrequest_send(r, &q, NULL, e);
    return rc == 0 ? engine_open_for(r, q.node, NULL, r->tail, e) : rc;
}

/* An engine also finds a container by any prefix of its id. On other hosts that is too loose:
 * `docker rm -f db` must not hit a container whose id happens to begin with "db". */
static bool is_called(const json_t *container, const char *name)
{
    const char *own = json_member_text(container, "Name");

    return (own[0] == '/' && strcmp(own + 1, name) == 0) ||
           (strlen(name) >= ENGINE_ID_CHARS_MIN &&
            strncmp(json_member_text(container, "Id"), name, strlen(name)) == 0);
}

/* Asks all hosts. A host that does not answer is left out, as it is in the list of containers. */
static int open_elsewhere(struct api_request *r, const char *name, struct err *e)
{
    const struct subrequest q = { .method = "GET",
                                  .path = inspect_path(r, name),
                                  .limit_ms = ENGINE_LIMIT_MS };
    const struct host_reply *found = NULL;
    struct host_replies all = { 0 };
    int rc = subrequest_send_all(r, &q, &all, e);

    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (!is_called(all.items[i].json, name))
            continue;
        if (found != NULL)
            rc = err_set(e, ERR_EXISTS,
                         "the nodes %.40s and %.40s both have a container called %.80s: use its id",
                         found->node_name, all.items[i].node_name, name);
        found = &all.items[i];
    }
    if (rc == 0)
        rc = found != NULL ? engine_open_for(r, found->node_id, NULL, r->tail, e) : -ERR_NOT_FOUND;
    host_replies_deinit(&all);
    return rc;
}

static int open_by_engines(struct api_request *r, const char *name, struct err *e)
{
    struct err why = { 0 };
    int rc = open_here(r, name, e);

    if (rc == 0)
        return 0;
    int there = open_elsewhere(r, name, &why);

    if (there == -ERR_NOT_FOUND) /* invalid: not a possible container name */
        return rc == -ERR_INVALID ? there : rc;
    *e = why;
    return there;
}

/* Opens r->exchange with the engine that has the container. path contains "{container}". */
static int open_container(struct api_request *r, const char *name, const char *path, struct err *e)
{
    bool task = names_task(name);
    struct err why = { 0 };
    int rc = task ? -ERR_NOT_FOUND : open_by_engines(r, name, &why);

    if (rc != 0 && rc != -ERR_EXISTS) {
        int of_task = engine_open_for(r, NULL, name, path, e);

        if (of_task != -ERR_NOT_FOUND)
            return of_task;
    }
    if (task)
        rc = open_by_engines(r, name, &why);
    if (rc == -ERR_NOT_FOUND)
        (void)err_set(&why, ERR_NOT_FOUND, "No such container: %.120s%s", name,
                      e->reason == REASON(NAMES_SERVICE) ? NAMES_SERVICE_HINT : "");
    *e = why;
    return rc;
}

int api_container(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *name = r->tail + strlen("/containers/");

    if (r->node != NULL)
        return api_engine(r, a, e);
    return open_container(r, r->names.items[0], path_of_container(r, name, strcspn(name, "/?")), e);
}

/* Handles POST /commit?container=NAME: the image is created on the container's host. */
int api_commit(struct api_request *r, struct api_answer *a, struct err *e)
{
    static const char key[] = "container=";
    const char *name = strchr(r->tail, '?');

    while (name != NULL && strncmp(name + 1, key, strlen(key)) != 0)
        name = strchr(name + 1, '&');
    if (r->node != NULL || name == NULL)
        return api_engine(r, a, e);
    name += 1 + strlen(key);
    return open_container(r, api_param(r, "container"),
                          path_of_container(r, name, strcspn(name, "&")), e);
}

int container_find(struct api_request *r, const char *name, json_t **ret, struct err *e)
{
    struct api_request look = { .c = r->c,
                                .method = "GET",
                                .version = r->version,
                                .tail = inspect_path(r, name),
                                .fd = r->fd };
    const struct exchange_answer *head = NULL;

    if (r->of_host)
        return subrequest_send(r, &(struct subrequest){ .method = "GET", .path = look.tail }, ret,
                               e);
    int rc = open_container(&look, name, "/containers/{container}/json", e);

    if (rc == 0) {
        exchange_limit(look.exchange, ENGINE_LIMIT_MS);
        rc = exchange_answer(look.exchange, &head, e);
    }
    if (rc == 0)
        rc = head->status == 200 ? engine_read_json(look.exchange, ret, e)
                                 : err_set(e, ERR_NOT_FOUND, "No such container: %.120s", name);
    api_request_deinit(&look);
    return rc;
}
