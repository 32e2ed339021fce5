#include "managerd/plans/core/data_check.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "managerd/access/core/access.h"
#include "managerd/model/matcher.h"
#include "managerd/model/volume_advice.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "managerd/volumes/core/plan.h"

enum { SLOTS_MAX = 16 }; /* further replicas are left to the scheduler */

struct check {
    struct core_env env;
    struct arena *arena;
    const Skep__Service *service;
    const Skep__Grants *grants;
    struct scheduler_needs needs;
};

static bool is_on(const Skep__Volume *v, const Skep__Node *node)
{
    return strcmp(v->holder->node_id, node->id) == 0;
}

static size_t count_on(const struct check *c, const Skep__Node *node)
{
    size_t count = 0;

    for (size_t i = 0; i < c->needs.count; i++)
        count += is_on(c->needs.items[i].volume, node);
    return count;
}

/* Returns what a command calls the node: its hostname, unless another node has the same. */
static const char *node_ref(const struct store *s, const char *id, const char *hostname)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        if (strcmp(object_id(o), id) != 0 && strcmp(object_name(o), hostname) == 0)
            return id;
    }
    return hostname;
}

static bool involves_other_stack(const struct check *c, const struct plan *p)
{
    const struct access who = { .role = ACCESS_DEPLOYER, .name = "", .grants = c->grants };

    for (size_t i = 0; c->grants != NULL && i < p->service_count; i++) {
        if (!access_has_stack(&who, access_stack_label(p->services[i]->spec->annotations)))
            return true;
    }
    return false;
}

/* Fails with the mover's reason if one of the volumes cannot come to the node. */
static int check_moves(const struct check *c, const Skep__Node *node, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->needs.count; i++) {
        if (is_on(c->needs.items[i].volume, node))
            continue;
        struct plan p = plan_gather(&c->env, c->arena, c->needs.items[i].volume);
        bool is_hidden = involves_other_stack(c, &p);

        rc = plan_move(&p, node, e);
        if (rc < 0 && is_hidden)
            rc = err_set(e, ERR_PRECONDITION,
                         "volume %s is also used outside your stacks; ask an admin",
                         volume_name(c->needs.items[i].volume));
    }
    return rc;
}

/* Returns the allowed node to which the fewest volumes have to move, preferably one to which they
 * can; NULL if the constraints allow none, which is no matter of data. */
static const Skep__Node *best_node(const struct check *c)
{
    const struct store *s = c->env.store;
    struct matches x = matcher_of_service(c->env.matcher, c->service);
    const Skep__Node *best = NULL;
    size_t best_score = 0;

    for (const ProtobufCMessage *o = matches_complete(&x) ? store_first(s, SKEP__KIND__KIND_NODE)
                                                          : NULL;
         o != NULL; o = store_next(s, o)) {
        const Skep__Node *node = (const Skep__Node *)o;
        size_t score = 1 + count_on(c, node), possible = c->needs.count + 1;
        struct err why = { 0 };

        if (score + possible <= best_score || !matches_meet(&x, node))
            continue;
        if (check_moves(c, node, &why) == 0)
            score += possible;
        if (score > best_score) {
            best = node;
            best_score = score;
        }
    }
    return best;
}

/* Tells whether the volume is about to change its node anyway, so that the outcome is open. */
static bool is_under_way(const struct check *c, const Skep__Volume *v)
{
    const struct store *s = c->env.store;
    const Skep__Node *holder = store_node(s, v->holder->node_id);

    /* A mirror's sides follow the constraints of its services. */
    if (v->mirror_id[0] != '\0' && compose_label(c->service->spec, COMPOSE_LABEL_ONE_OFF) == NULL)
        return true;
    return volume_moving(v) != NULL || node_is_disconnected(holder) ||
           (node_is_down(holder) &&
            volume_settings_of(s, v).policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FAILOVER);
}

/* A command has no earlier folder that ties it, so it may as well use one where the data is. */
static const char *other_way(const struct check *c, const Skep__Volume *v, const char *holder)
{
    const Skep__ServiceSpec *spec = c->service->spec;

    if (compose_label(spec, COMPOSE_LABEL_ONE_OFF) == NULL ||
        compose_label(spec, BINDS_LABEL_NODE) == NULL ||
        count_on(c, store_node(c->env.store, v->holder->node_id)) < c->needs.count)
        return "";
    return arena_printf(c->arena, ", or add '--node %s'", holder);
}

static int advise_move(const struct check *c, const Skep__Volume *v, const Skep__Node *node,
                       struct err *e)
{
    const char *from = node_ref(c->env.store, v->holder->node_id, v->holder->hostname);
    const char *to = node_ref(c->env.store, node->id, object_name(&node->base));

    return err_set(
        e, ERR_PRECONDITION, "data on %s is needed on %s; first %srun 'ctl volume move %s@%s %s'%s",
        v->holder->hostname, object_name(&node->base), c->grants != NULL ? "ask an admin to " : "",
        volume_name(v), from, to, other_way(c, v, from));
}

static int check_needs(const struct check *c, struct err *e)
{
    for (size_t i = 0; i < c->needs.count; i++) {
        if (is_under_way(c, c->needs.items[i].volume))
            return 0;
    }
    const Skep__Node *node = c->needs.count > 0 ? best_node(c) : NULL;

    if (node == NULL || node_is_disconnected(node))
        return 0;
    int rc = check_moves(c, node, e);

    for (size_t i = 0; rc < 0 && node_is_down(node) && i < c->needs.count; i++) {
        const Skep__Volume *v = c->needs.items[i].volume;

        if (is_on(v, node))
            return volume_advise(&c->env, v,
                                 err_set(e, ERR_PRECONDITION,
                                         "volume %s is on %s, which is down; bring the node back, "
                                         "or ",
                                         volume_name(v), v->holder->hostname),
                                 e);
    }
    if (rc < 0)
        return err_wrap(e, -ERR_PRECONDITION, "data cannot move to %s", object_name(&node->base));
    for (size_t i = 0; i < c->needs.count; i++) {
        const struct scheduler_need *need = &c->needs.items[i];
        const struct plan p = plan_gather(&c->env, c->arena, need->volume);
        bool follows = need->adopted || is_on(need->volume, node);

        for (size_t k = 0; k < p.volume_count && !follows; k++)
            follows = plan_is_misplaced(&c->env, p.volumes[k]);
        if (!follows)
            return advise_move(c, need->volume, node, e);
    }
    return 0;
}

int data_check(struct sandbox *b, const Skep__Service *service, const Skep__Grants *grants,
               struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct check c = { .env = sandbox_env(b), .arena = &a, .service = service, .grants = grants };
    const Skep__ServiceSpec *spec = service->spec;
    uint64_t slots =
        spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED ? spec->replicated->replicas : 1;
    Skep__Task task = SKEP__TASK__INIT;
    int rc = 0;

    if (!compose_rules_apply(spec) || level_of_cluster(c.env.store) < LEVEL_4)
        return 0;
    matcher_run(c.env.matcher);
    task.service_id = service->id;
    for (task.slot = 1; rc == 0 && task.slot <= MIN(slots, (uint64_t)SLOTS_MAX); task.slot++) {
        rc = scheduler_needs(sandbox_scheduler(b), &task, &a, &c.needs, e);
        if (rc == 0)
            rc = check_needs(&c, e);
    }
    return rc;
}
