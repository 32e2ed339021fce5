#include "managerd/model/stream_target.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/engine_route.h"
#include "common/model/forward.h"
#include "common/model/reason.h"
#include "common/model/task_name.h"
#include "common/text.h"
#include "managerd/model/spec.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

enum { CONTAINER_PREFIX_CHARS_MIN = 4 };

static const char *container_of(const Skep__Task *t)
{
    return t->status != NULL && t->status->container != NULL ? t->status->container->container_id
                                                             : "";
}

/* Ranks a slot's tasks: a running one first, then one with a container, then the newest. */
static bool is_better(const Skep__Task *t, const Skep__Task *than)
{
    if (than == NULL)
        return true;
    bool runs = t->status != NULL && t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    bool other_runs = than->status != NULL && than->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    bool has = container_of(t)[0] != '\0', other_has = container_of(than)[0] != '\0';

    if (runs != other_runs)
        return runs;
    return has != other_has ? has : t->attempt > than->attempt;
}

/* Finds a task by name: "web.1" is a slot, "web.NODE" a global service's task on a node, "web.1.ID"
 * a container. */
static const Skep__Task *find_by_name(const struct store *s, struct arena *a, const char *ref)
{
    const char *dot = strrchr(ref, '.');
    const Skep__Task *found = NULL;
    struct store_iter it;
    uint64_t slot = 0;

    if (dot == NULL)
        return NULL;
    if (id_valid(dot + 1) && store_task(s, dot + 1) != NULL)
        return store_task(s, dot + 1);
    const char *name = arena_printf(a, "%.*s", (int)(dot - ref), ref);
    const ProtobufCMessage *service = store_find_name(s, SKEP__KIND__KIND_SERVICE, name);
    bool number = text_parse_u64(dot + 1, &slot, NULL) == 0;

    if (service == NULL)
        return NULL;
    for (const Skep__Task *t = store_service_tasks(s, object_id(service), &it); t != NULL;
         t = store_iter_next(&it)) {
        if ((number ? t->slot == slot : strcmp(t->node_id, dot + 1) == 0) && is_better(t, found))
            found = t;
    }
    return found;
}

static int find_by_container(const struct store *s, const char *ref, const Skep__Task **ret,
                             struct err *e)
{
    size_t size = strlen(ref);

    *ret = NULL;
    if (size < CONTAINER_PREFIX_CHARS_MIN || strspn(ref, "0123456789abcdef") != size)
        return 0;
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        if (strncmp(container_of(t), ref, size) != 0)
            continue;
        /* The tasks of a Compose project's replica pass one container on. */
        if (*ret != NULL && (strcmp(container_of(*ret), container_of(t)) != 0 ||
                             strcmp((*ret)->node_id, t->node_id) != 0))
            return err_set(e, ERR_INVALID, "container id prefix %.64s is ambiguous", ref);
        if (is_better(t, *ret))
            *ret = t;
    }
    return 0;
}

/* Finds an attached container by name. Users choose these names, which are unique only per host. */
static int find_attached(const struct store *s, const char *ref, const Skep__Task **ret,
                         struct err *e)
{
    *ret = NULL;
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        if (!task_is_attached(t) || strcmp(t->container_name, ref) != 0)
            continue;
        if (*ret != NULL)
            return err_set(e, ERR_INVALID,
                           "several hosts have a container %.80s; name the one that you mean by "
                           "its id: %.12s or %.12s",
                           ref, container_of(*ret), container_of(t));
        *ret = t;
    }
    return 0;
}

static bool has_container_name(const Skep__Service *service, const char *name)
{
    const char *own = compose_label(service->spec, LABEL_CONTAINER_NAME);

    return own != NULL && strcmp(own, name) == 0;
}

static int find_by_container_name(const struct store *s, const char *ref, const Skep__Task **ret,
                                  struct err *e)
{
    const ProtobufCMessage *found = NULL;
    struct store_iter it;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (!has_container_name(service, ref))
            continue;
        if (found != NULL)
            return err_set(e, ERR_INVALID,
                           "services %s and %s have the same container_name; name a task, as "
                           "'service ps' does",
                           object_name(found), object_name(&service->base));
        found = &service->base;
    }
    for (const Skep__Task *t = found != NULL ? store_service_tasks(s, object_id(found), &it) : NULL;
         t != NULL; t = store_iter_next(&it)) {
        if (is_better(t, *ret))
            *ret = t;
    }
    return 0;
}

int exchange_find_task(const struct store *s, const char *ref, struct arena *a,
                       const Skep__Task **ret, struct err *e)
{
    const ProtobufCMessage *o = NULL;
    int rc;

    *ret = find_by_name(s, a, ref);
    if (*ret != NULL)
        return 0;
    rc = find_by_container(s, ref, ret, e);
    if (rc == 0 && *ret == NULL)
        rc = find_attached(s, ref, ret, e);
    if (rc == 0 && *ret == NULL)
        rc = find_by_container_name(s, ref, ret, e);
    if (rc < 0 || *ret != NULL)
        return rc;
    if (store_resolve(s, SKEP__KIND__KIND_TASK, ref, &o, NULL) < 0) {
        bool is_service = store_resolve(s, SKEP__KIND__KIND_SERVICE, ref, &o, NULL) == 0;

        rc = err_set(e, ERR_NOT_FOUND, "No such container: %.80s%s", ref,
                     is_service ? NAMES_SERVICE_HINT : "");
        return err_because(e, is_service ? REASON(NAMES_SERVICE) : REASON(NONE), rc);
    }
    *ret = (const Skep__Task *)o;
    return 0;
}

static int find_container(const struct store *s, const char *ref, struct arena *a,
                          struct exchange_target *ret, struct err *e)
{
    const Skep__Task *t = NULL;
    int rc = exchange_find_task(s, ref, a, &t, e);

    if (rc < 0)
        return rc;
    ret->task_id = t->id;
    ret->container_id = container_of(t);
    if (ret->container_id[0] == '\0')
        return err_set(e, ERR_PRECONDITION, "task %.80s has no container: it is %s", ref,
                       t->node_id[0] == '\0' ? "on no node yet" : "not started yet, or over");
    ret->node = store_node(s, t->node_id);
    if (ret->node == NULL)
        return err_set(e, ERR_NOT_FOUND, "the node of task %.80s was removed", ref);
    return 0;
}

int exchange_find(const struct store *s, const Skep__ExchangeOpenRequest *req, struct arena *a,
                  struct exchange_target *ret, struct err *e)
{
    const ProtobufCMessage *node = NULL;
    int rc = 0;

    *ret = (struct exchange_target){ .container_id = "", .task_id = "" };
    if (req->node[0] != '\0') {
        rc = store_resolve(s, SKEP__KIND__KIND_NODE, req->node, &node, e);
        ret->node = (const Skep__Node *)node;
        ret->container_id = req->container; /* the node's engine resolves the name */
    } else if (req->container[0] != '\0') {
        rc = find_container(s, req->container, a, ret, e);
    } else {
        rc = err_set(e, ERR_INVALID, "name a node or a container");
    }
    if (rc < 0)
        return rc;
    const char *name = object_name(&ret->node->base);
    CLEANUP_FREE char *forward_to =
        req->request != NULL ? engine_route_match(FORWARD_ROUTE, req->request->path) : NULL;

    if (forward_to != NULL && level_of_node(ret->node) < LEVEL_7)
        return err_set(e, ERR_PRECONDITION,
                       "node %.80s: its agent is too old to forward ports; upgrade it", name);
    if (level_of_node(ret->node) < LEVEL_2)
        return err_set(e, ERR_UNAVAILABLE,
                       "node %.80s: its agent is too old for calls to its engine; upgrade it",
                       name);
    if (node_is_down(ret->node))
        return err_set(e, ERR_UNAVAILABLE, "node %.80s is down", name);
    return 0;
}
