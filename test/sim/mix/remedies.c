/* Follows the remedies of the list of problems, and checks X1, X2 and X4. Each is sent as the
 * request that it is, so all other rules then judge what it does. */
#include "common/message.h"
#include "managerd/requests/core/harm.h"
#include "managerd/store/each.h"
#include "test/lib/control_methods.h"
#include "test/sim/cluster_accidents.h"
#include "test/sim/mix/life.h"

/* A problem quotes the stored reason of a task, which the scheduler rewrites just after a change.
 */
static bool reasons_may_be_outdated(struct life *l)
{
    const struct core_env env = world_env(&l->world);

    EACH_OBJECT (Skep__Task, t, env.store, SKEP__KIND__KIND_TASK) {
        if (env.reconsiders(env.scheduler_ctx, t->id, env.now_ms))
            return true;
    }
    return false;
}

/* X4. An operator types what the sentence says, so this rule reads the sentence. */
static void check_advised_failover(struct life *l, const Skep__Problem *p)
{
    static const char command[] = "run 'ctl volume failover ", later[] = "and then ";
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    char ref[256] = "", from[64] = "";

    for (const char *at = p->detail; (at = strstr(at, command)) != NULL; at++) {
        const char *end = strchr(at + strlen(command), '\'');

        if (end == NULL || strncmp(end, "' to use the ", strlen("' to use the ")) != 0)
            continue;
        const bool is_later = (size_t)(at - p->detail) >= strlen(later) &&
                              strncmp(at - strlen(later), later, strlen(later)) == 0;
        struct core_env core = world_env(&l->world);
        struct prng prng = *core.prng; /* asking must not change the seed */
        const struct control_env env = { .core = &core, .arena = &l->arena };
        struct store_tx *tx = store_tx_new();
        struct err e = { 0 };

        core.prng = &prng;
        request.ref = ref;
        if (sscanf(at + strlen(command), "%255[^' ] --from %63[^']", ref, from) == 2)
            request.from = from;
        const int rc = control_method_find(SKEP__METHOD__METHOD_VOLUME_FAILOVER)
                           ->change(&env, &request.base, tx, &(struct control_subject){ 0 }, &e);

        store_tx_free(tx);
        if (rc < 0 && !is_later && !reasons_may_be_outdated(l))
            life_break(l, "X4 refused: the failover of %s that %s of %s advises: %s", ref, p->code,
                       p->name, e.message);
    }
}

/* Returns one of the problems that have a remedy, in the life's arena, or NULL. */
static const Skep__Problem *draw_problem(struct life *l)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct core_env env = world_env(&l->world);
    const struct problem_facts facts = {
        .store = env.store, .now_ns = env.wall_ns, .health = &health, .env = &env
    };
    const Skep__Problem *drawn = NULL;
    struct problems all = { 0 };
    unsigned count = 0;

    problems_check(&all, &facts);
    for (size_t i = 0; i < all.list->n_open; i++) {
        check_advised_failover(l, all.list->open[i]);
        if (all.list->open[i]->remedy != NULL && life_one_in(l, ++count))
            drawn = (const Skep__Problem *)message_clone_arena(&l->arena, &all.list->open[i]->base);
    }
    problems_deinit(&all);
    return drawn;
}

/* X2 */
static void check_rollback(struct life *l, const Skep__Problem *p, const Skep__Transaction *t)
{
    struct member *m = life_member(l, p->id);
    const Skep__Service *to = NULL;

    for (size_t i = 0; i < t->n_actions; i++) {
        const Skep__StoreAction *a = t->actions[i];

        if (a->action_case == SKEP__STORE_ACTION__ACTION_UPDATE &&
            a->update->object_case == SKEP__OBJECT__OBJECT_SERVICE &&
            strcmp(a->update->service->id, p->id) == 0)
            to = a->update->service;
    }
    if (to == NULL || state_of(to) != UPDATE(ROLLBACK_STARTED))
        life_break(l, "X2 stays: '%s' leaves %s paused", p->command, p->name);
    else if (!l->restored && mix_version_has_failed(m, to->spec))
        life_break(l, "X2 failed: '%s' gives %s a version that has failed", p->command, p->name);
}

/* X1 */
static void check_request(struct life *l, const Skep__Problem *p, control_change_fn *change,
                          const ProtobufCMessage *request)
{
    const struct core_env core = world_env(&l->world);
    const struct control_env env = { .core = &core, .arena = &l->arena };
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };

    if (change(&env, request, tx, &(struct control_subject){ 0 }, &e) < 0 ||
        harm_check(core.store, request, tx, &e) < 0)
        life_break(l, "X1 refused: '%s': %s", p->command, e.message);
    else if (store_tx_action_count(tx) == 0)
        life_break(l, "X1 idle: '%s' changes nothing", p->command);
    else if (strcmp(p->code, "update-failed") == 0)
        check_rollback(l, p, store_tx_message(tx));
    store_tx_free(tx);
}

bool mix_follow_remedy(struct life *l)
{
    const Skep__Problem *p = l->follows_remedies && !life_is_broken(l) ? draw_problem(l) : NULL;

    if (p == NULL)
        return false;
    const struct control_method *m = control_method_find(p->remedy->method);
    ProtobufCAllocator allocator = message_arena_allocator(&l->arena);
    const ProtobufCMessage *request = protobuf_c_message_unpack(
        m->request, &allocator, p->remedy->body.len, p->remedy->body.data);
    const Skep__VolumeFailoverRequest *failover = (const Skep__VolumeFailoverRequest *)request;
    int rc;

    life_tell(l, "follow the remedy for %s of %s: %s", p->code, p->name, p->command);
    check_request(l, p, m->change, request);
    l->disturbed_ms = l->world.now_ms;
    if (m->method == SKEP__METHOD__METHOD_VOLUME_FAILOVER) {
        rc = accident_fail_over(l->disks, failover->ref, failover->from); /* time passes */
    } else {
        if (m->method == SKEP__METHOD__METHOD_VOLUME_RELEASE)
            disks_truth(l->disks, p->name)->takes_any = true;
        l->intent = strcmp(p->code, "update-failed") == 0 ? ROLLS_BACK : OTHER_COMMAND;
        rc = world_change(&l->world, m->change, request);
        l->intent = BY_LEADER;
    }
    if (rc < 0)
        life_break(l, "X1 unapplied: '%s': %s", p->command, l->world.e.message);
    return true;
}
