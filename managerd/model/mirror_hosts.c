#include "managerd/model/mirror_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/mirror.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/model/matcher.h"

/* An error is cut at its limit, and callers put the service's name before this one. */
enum { REFUSAL_BYTES_MAX = 180, NAMES_MAX = 3 };

struct refusal {
    const char *host, *why;
    const char *lack; /* "" unless the host's software is the reason */
};

/* The node's own figure does not know of the files that it has yet to create. */
static uint64_t room_on(const struct store *s, const Skep__Node *node)
{
    const Skep__MirrorSupport *support =
        node->description != NULL ? node->description->mirrors : NULL;
    uint64_t room = support != NULL ? support->room_bytes : 0;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_MIRROR); o != NULL;
         o = store_next(s, o)) {
        const Skep__Mirror *m = (const Skep__Mirror *)o;
        const Skep__MirrorSide *side = mirror_side_on(m, node->id);

        if (side != NULL && !side->created)
            room -= MIN(room, m->size_bytes);
    }
    return room;
}

static int check_room(const struct store *s, const Skep__Node *node, uint64_t bytes, struct err *e)
{
    char text[TEXT_SHORT_MAX];

    if (room_on(s, node) >= bytes)
        return 0;
    return err_set(e, ERR_PRECONDITION, "node %s has no room for another %s",
                   object_name(&node->base),
                   text_format_bytes(text, (int64_t)MIN(bytes, (uint64_t)INT64_MAX)));
}

/* Returns what an otherwise available node has to install or load, or "". */
static const char *lack_of(const Skep__Node *node)
{
    if (!node_is_ready(node) || node->description == NULL || node->description->mirrors == NULL ||
        node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return "";
    return node->description->mirrors->lack;
}

static int check_host(const struct store *s, const struct mirror_need *need, const Skep__Node *node,
                      struct err *e)
{
    const char *host = object_name(&node->base);
    const Skep__MirrorSupport *support =
        node->description != NULL ? node->description->mirrors : NULL;

    if (!node_is_ready(node))
        return err_set(e, ERR_PRECONDITION, "node %s is not ready", host);
    if (node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return err_set(e, ERR_PRECONDITION, "node %s is %s", host,
                       node_is_drained(node) ? "drained" : "paused");
    if (need->mirror != NULL && mirror_side_on(need->mirror, node->id) != NULL)
        return 0;
    if (support == NULL)
        return err_set(e, ERR_PRECONDITION, "the agent of node %s is too old; upgrade it", host);
    if (support->lack[0] != '\0')
        return err_set(e, ERR_PRECONDITION, "node %s: %s", host, support->lack);
    if (need->mirror != NULL && mirror_former_side_on(need->mirror, node->id) != NULL &&
        mirror_former_side_on(need->mirror, node->id)->created)
        return 0; /* that disk becomes the side */
    return check_room(s, node, need->size_bytes, e);
}

int mirror_host_check_constraints(const struct core_env *env, const struct mirror_need *need,
                                  const Skep__Node *node, struct err *e)
{
    for (size_t i = 0; i < need->service_count; i++) {
        const Skep__Service *service = need->services[i];
        /* The matcher knows only the stored versions. */
        bool stored = store_service(env->store, service->id) == service;
        const struct matches x =
            stored ? matcher_of_service(env->matcher, service)
                   : (struct matches){ .placement = service->spec->task->placement };

        if (!matches_meet(&x, node))
            return err_set(e, ERR_PRECONDITION, "the constraints of service %s exclude node %s",
                           object_name(&service->base), object_name(&node->base));
    }
    return 0;
}

static bool runs_on(const struct store *s, const Skep__Service *service, const Skep__Node *node)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_has_ended(t) && strcmp(t->node_id, node->id) == 0)
            return true;
    }
    return false;
}

int mirror_host_check(const struct core_env *env, const struct mirror_need *need,
                      const Skep__Node *node, struct err *e)
{
    int rc = check_host(env->store, need, node, e);

    if (rc == 0)
        rc = mirror_host_check_constraints(env, need, node, e);
    for (size_t i = 0; rc == 0 && env->unschedulable != NULL && i < need->service_count; i++) {
        const Skep__Service *service = need->services[i];

        /* The scheduler would count a service's own task against it. */
        if (store_service(env->store, service->id) != service || runs_on(env->store, service, node))
            continue;
        CLEANUP_FREE char *why = env->unschedulable(env->scheduler_ctx, service, node);

        if (why != NULL)
            rc = err_set(e, ERR_PRECONDITION, "service %s cannot run on node %s (%s)",
                         object_name(&service->base), object_name(&node->base), why);
    }
    return rc;
}

static int check_growth(const struct store *s, const struct mirror_need *need, struct err *e)
{
    const Skep__Mirror *m = need->mirror;

    for (size_t i = 0; i < m->n_sides && need->size_bytes > m->size_bytes; i++) {
        const Skep__Node *node = store_node(s, m->sides[i]->node_id);
        struct err why = { 0 };

        if (node != NULL && check_room(s, node, need->size_bytes - m->size_bytes, &why) < 0)
            return err_set(e, ERR_PRECONDITION,
                           "mirror %.64s cannot grow: %s; free space there, or ask for less",
                           need->name, why.message);
    }
    return 0;
}

/* Lacks come first, because their texts say what to do. */
static int refusal_order(const void *x, const void *y)
{
    const struct refusal *a = x, *b = y;
    int order = strcmp(b->lack, a->lack);

    return order != 0 ? order : strcmp(a->host, b->host);
}

/* Says in one sentence what these hosts have in common, with as many names as have room. */
static const char *sentence_of(struct arena *a, const struct refusal *r, size_t count, size_t room)
{
    if (r->lack[0] == '\0')
        return r->why;
    const char *best = arena_printf(a, "%zu node%s: %s", count, count > 1 ? "s" : "", r->lack);
    const char *names = count > 1 ? "nodes " : "node ";

    for (size_t i = 0; i < MIN(count, (size_t)NAMES_MAX); i++) {
        size_t rest = count - i - 1;

        names = arena_printf(a, "%s%s%s", names,
                             i == 0     ? ""
                             : rest > 0 ? ", "
                                        : " and ",
                             r[i].host);
        const char *text = rest > 0 ? arena_printf(a, "%s and %zu more: %s", names, rest, r->lack)
                                    : arena_printf(a, "%s: %s", names, r->lack);

        if (strlen(text) <= room)
            best = text;
    }
    return best;
}

/* Leaves out whole reasons, so that none is cut. */
static int refuse_hosts(const char *name, struct refusal *all, size_t count, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *text = arena_printf(&a, "mirror %.40s needs two hosts", name);

    qsort(all, count, sizeof(*all), refusal_order);
    for (size_t at = 0, end = 1; at < count; at = end++) {
        size_t room = REFUSAL_BYTES_MAX - MIN(strlen(text), (size_t)REFUSAL_BYTES_MAX);

        while (end < count && all[at].lack[0] != '\0' && strcmp(all[at].lack, all[end].lack) == 0)
            end++;
        const char *sentence = sentence_of(&a, all + at, end - at, room);

        if (at > 0 && strlen(sentence) > room)
            return err_set(e, ERR_PRECONDITION, "%s; %zu more cannot hold it", text, count - at);
        text = arena_printf(&a, "%s; %s", text, sentence);
    }
    return err_set(e, ERR_PRECONDITION, "%s", text);
}

int mirror_hosts_check(const struct core_env *env, const struct mirror_need *need, struct err *e)
{
    const struct store *s = env->store;
    CLEANUP_ARENA struct arena a = { 0 };
    size_t nodes = store_count(s, SKEP__KIND__KIND_NODE), fit = 0, refused = 0;

    if (need->mirror != NULL && need->mirror->n_sides > 0)
        return check_growth(s, need, e);
    if (nodes < 2)
        return err_set(e, ERR_PRECONDITION,
                       "mirror %.64s needs two hosts, and the cluster has one; add a host, or do "
                       "without the mirror",
                       need->name);
    struct refusal *all = arena_array(&a, nodes, sizeof(*all));

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL && fit < 2;
         o = store_next(s, o)) {
        struct err why = { 0 };

        if (mirror_host_check(env, need, (const Skep__Node *)o, &why) == 0)
            fit++;
        else
            all[refused++] = (struct refusal){ object_name(o), arena_strdup(&a, why.message),
                                               lack_of((const Skep__Node *)o) };
    }
    return fit == 2 ? 0 : refuse_hosts(need->name, all, refused, e);
}
