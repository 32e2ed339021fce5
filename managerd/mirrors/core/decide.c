/* Gathers the facts that the rule (rule.h) needs: where the tasks should run, and what has lasted
 * too long. */
#include "common/model/comparison.h"
#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/store/levels.h"

enum { TOGETHER_BEATS = 2 }; /* after an outage, agents reconnect within this many periods */
enum { PULL_LOOK_MS = 500 }; /* the end of a pull changes nothing in the store */

/* ---- time ---- */

static uint64_t together_ms(const struct look *l)
{
    int64_t period_ns = store_cluster(l->env->store)->spec->heartbeat_period;

    return TOGETHER_BEATS * (uint64_t)(MAX(period_ns, (int64_t)0) / TEXT_NS_PER_MS);
}

/* ---- the hosts ---- */

static bool is_just_back(const struct look *l, const Skep__Node *node, const Skep__Node *other)
{
    if (!node_is_ready(node) || other == NULL || !node_is_down(other) ||
        node->status->since <= other->status->since)
        return false;
    int64_t age_ms = (l->env->wall_ns - node->status->since) / TEXT_NS_PER_MS;

    return age_ms >= 0 && (uint64_t)age_ms < together_ms(l) &&
           !look_reached(l, l->env->now_ms + together_ms(l) - (uint64_t)age_ms);
}

static struct mirror_host host_of(const struct look *l, const Skep__MirrorSide *side,
                                  const Skep__MirrorSide *other)
{
    const Skep__Node *node = node_of(l->env->store, side);

    return (struct mirror_host){
        .presence = node_is_down(node)            ? HOST_AWAY
                    : node_is_ready(node)         ? HOST_READY
                    : node_is_shutting_down(node) ? HOST_LEAVING
                                                  : HOST_SILENT,
        .status = look_status(l, side),
        .just_back = is_just_back(l, node, node_of(l->env->store, other)),
    };
}

/* ---- why the standby host could not run the tasks ---- */

enum {
    SETTLE_MS = 1000, /* outlasts a task's replacement, and a look at an image that is there */
    FAILING_MS = 30 * 1000,   /* a pull that has failed counts as under way for so long, */
    PULLING_MS = 1800 * 1000, /* and any other for so long */
    LOOK_MS = 60 * 1000,      /* the result of a pull changes nothing in the store */
    TEXT_CHARS = 400,
};

/* Returns NULL if the node has all images. */
static const char *lacking_image(const struct look *l, const Skep__MirrorSide *side,
                                 bool *ret_failed)
{
    const char *text = NULL;

    if (l->k->image_lack == NULL)
        return NULL;
    const struct mirrors_services all = look_services(l);

    for (size_t i = 0; i < all.count && !*ret_failed; i++) {
        const Skep__ServiceSpec *spec = all.items[i]->spec;
        const char *error =
            l->k->image_lack(l->k->image_ctx, side->node_id, spec->task->container->image);

        if (error == NULL)
            continue;
        *ret_failed = error[0] != '\0';
        text = arena_printf(l->arena, "node %s %s the image of service %s%s%s", side->hostname,
                            *ret_failed ? "cannot get" : "is still getting",
                            spec->annotations->name, *ret_failed ? ": " : "", error);
    }
    (void)look_reached(l, l->env->now_ms + (text != NULL ? SETTLE_MS : LOOK_MS));
    return text;
}

static void record_obstacle(struct look *l, const char *misfit)
{
    Skep__Mirror *m = l->m;
    const Skep__MirrorSide *side = mirror_standby_side(m);
    bool failed = false, ready = node_is_ready(node_of(l->env->store, side));

    if (level_of_cluster(l->env->store) < LEVEL_7)
        return;
    const char *image = ready ? lacking_image(l, side, &failed) : NULL;
    bool late =
        look_has_lasted(l, image != NULL, &l->memo->lacking_ms, failed ? FAILING_MS : PULLING_MS);
    const char *text = misfit != NULL ? misfit : image != NULL ? image : "";
    /* A new leader must not turn a warning back into a notice. */
    bool pulling = text == image && !late && (m->pulling || m->obstacle[0] == '\0');
    char *cut = arena_printf(l->arena, "%.*s", (int)text_prefix(text, TEXT_CHARS), text);

    if (!look_has_lasted(l, !same(cut, m->obstacle) || pulling != (m->pulling != 0),
                         &l->memo->obstacle_ms, SETTLE_MS))
        return;
    m->obstacle = cut;
    m->pulling = pulling;
}

/* ---- where the tasks should run ---- */

/* An ordinary move onto the mirror or off it needs the active side where it is. */
static bool volume_is_in_transit(const struct look *l)
{
    const struct mirrors_volumes all = mirrors_volumes_of(l->arena, l->env->store, l->stored, true);

    for (size_t i = 0; i < all.count; i++) {
        const Skep__VolumeOperation *op = volume_moving(all.items[i]);

        if (op != NULL && !volume_is_change_of_sides(op))
            return true;
    }
    return false;
}

static bool is_cancelled(const struct look *l)
{
    for (size_t i = 0; i < l->volumes.count; i++) {
        const Skep__VolumeOperation *op = l->volumes.items[i]->operation;

        if (volume_is_change_of_sides(op) && op->cancelled)
            return true;
    }
    return false;
}

static void check_wish(struct look *l, const struct mirror_facts *f)
{
    Skep__Mirror *m = l->m;
    const Skep__Node *wished = store_node(l->env->store, m->wished_node_id);
    const Skep__MirrorSide *side = mirror_side_on(m, m->wished_node_id);
    struct err e = { 0 };

    if (m->wished_node_id[0] == '\0' || MIRROR_IS(m, RELEASING))
        return;
    if (is_cancelled(l))
        l->failure = "an operator cancelled it";
    else if (wished == NULL || f->active.presence == HOST_AWAY)
        l->failure = "one of its nodes was lost";
    else if (sides_check(l, wished, &e) < 0)
        l->failure = arena_strdup(l->arena, e.message);
    else if (side != NULL && side->error[0] != '\0')
        l->failure = arena_printf(l->arena, "node %s: %s", side->hostname, side->error);
    else
        return;
    m->wished_node_id = (char *)"";
}

static bool must_leave(const struct look *l, const Skep__Node *node)
{
    struct err e = { 0 };

    return node_is_ready(node) &&
           (node_is_drained(node) || mirror_host_check_constraints(l->env, &l->need, node, &e) < 0);
}

/* A full copy is expensive, so a side that is of no use gets the time for a reboot or for a short
 * maintenance, unless the tasks have to leave their host. */
static void judge_standby(struct look *l, struct mirror_facts *f)
{
    const Skep__Mirror *m = l->m;
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);
    const Skep__Node *node = node_of(l->env->store, standby);
    struct err why = { 0 }, e = { 0 };
    bool fits = node != NULL && sides_check(l, node, &why) == 0;
    bool leaves = must_leave(l, node_of(l->env->store, active));
    bool wished = m->wished_node_id[0] != '\0';
    bool is_better = node_is_ready(node) && comparison_favours_standby(m);
    const char *misfit = node_is_ready(node) && l->memo->fit_version != l->k->news_version
                             ? sides_misfit(l, node)
                             : NULL;
    const char *fault = unfit_obstacle(l, node);
    bool faulty =
        standby != NULL && (!node_is_ready(node) || node_is_drained(node) || node_disk_full(node) ||
                            node_unfit_for_tasks(node) ||
                            (standby->error[0] != '\0' && !mirror_side_is_current(standby)));
    bool useless = faulty || misfit != NULL;
    /* An outage of both hosts does not count. */
    bool overdue =
        look_has_lasted(l, useless && !is_better && f->active.presence != HOST_AWAY,
                        &l->memo->useless_ms, mirror_patience_minutes(m) * UINT64_C(60000));
    bool urgent =
        leaves && (!fits || node_unfit_for_tasks(node)) && f->standby.presence != HOST_SILENT;

    if (wished ? mirror_side_on(m, m->wished_node_id) == NULL : node == NULL || overdue || urgent) {
        const Skep__Node *next = sides_choose(l, &e);
        bool needed = wished || node == NULL || (urgent && !fits);

        /* Hosts that all lack the room, or are all unfit, must not pass the copy around. */
        f->wants_replace =
            next != NULL &&
            (needed || (!node_unfit_for_tasks(next) && (faulty || sides_misfit(l, next) == NULL)));
    }
    l->memo->fit_version = misfit == NULL ? l->k->news_version : 0;
    record_obstacle(l, fault != NULL ? fault : misfit);
    unfit_judge(l, f,
                fits && !f->wants_replace && fault == NULL && misfit == NULL &&
                    m->obstacle[0] == '\0');
    if (urgent && !fits && !f->wants_replace && !wished)
        l->drain_error = arena_printf(l->arena, "its mirror cannot change sides: %s",
                                      why.message[0] != '\0' ? why.message : e.message);
    if (!fits || f->wants_replace)
        return;
    if (f->active.presence == HOST_LEAVING)
        f->wants_change = true;
    else if (wished ? same(m->wished_node_id, node->id)
                    : (leaves || (is_better && !node_unfit_for_tasks(node))) &&
                          look_reached(l, l->memo->retry_ms))
        f->wants_change |=
            mirror_holds_tasks(m) ||
            (!volume_is_in_transit(l) && (wished || is_better || !volumes_await_job(l)));
}

/* The tasks go on while their next host pulls, unless their own is shutting down. */
static void await_images(const struct look *l, struct mirror_facts *f)
{
    const Skep__MirrorSide *standby = mirror_standby_side(l->m);
    bool pulls = f->wants_change && MIRROR_IS(l->m, SERVING) && f->active.presence == HOST_READY &&
                 mirror_side_is_current(standby) &&
                 lacking_image(l, standby, &(bool){ false }) != NULL && volumes_are_in_use(l);

    if (look_has_lasted(l, pulls, &l->memo->pulling_ms, KEEPER_PULL_MS) || !pulls)
        return;
    f->wants_change = false;
    (void)look_reached(l, l->env->now_ms + PULL_LOOK_MS);
}

/* ---- the step ---- */

static const char *failure_of(const struct look *l, const struct mirror_facts *f)
{
    const Skep__MirrorSide *active = mirror_active_side(l->m), *standby = mirror_standby_side(l->m);

    if (standby != NULL && f->standby.presence != HOST_READY)
        return arena_printf(l->arena, "node %s was lost", standby->hostname);
    if (f->release_late)
        return arena_printf(l->arena, "node %s has not let go of the disk%s%s", active->hostname,
                            active->error[0] != '\0' ? ": " : "", active->error);
    return f->wants_change || MIRROR_IS(l->m, RELEASING)
               ? "the two copies were no longer in step"
               : "it is no longer needed, or no longer possible";
}

void decide_step(struct look *l)
{
    Skep__Mirror *m = l->m;
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);
    struct mirror_facts f = { .active = host_of(l, active, standby),
                              .standby = host_of(l, standby, active) };
    const Skep__MirrorStatus *a = mirror_status_now(m, &f.active);

    if (proof_judge(l, &f))
        return;
    f.stalled =
        look_has_lasted(l, a != NULL && !MIRROR_IS(m, RELEASING) && !a->primary && !a->connected,
                        &l->memo->stalled_ms, together_ms(l));
    f.standby.just_back |= mirror_active_side(m)->hangs && !look_reached(l, l->memo->hung_until_ms);
    f.release_late =
        look_has_lasted(l, MIRROR_IS(m, RELEASING), &l->memo->releasing_ms, KEEPER_RELEASE_MS);
    if (mirror_holds_tasks(m)) {
        f.tasks_run = volumes_are_in_use(l);
        l->k->watches_tasks |= f.tasks_run;
    }
    check_wish(l, &f);
    judge_standby(l, &f);
    await_images(l, &f);
    enum mirror_step step = mirror_rule(m, &f);

    if (step == STEP_GIVE_UP && l->failure[0] == '\0') {
        l->failure = failure_of(l, &f);
        l->memo->retry_ms = l->env->now_ms + KEEPER_RETRY_MS;
    }
    if (step == STEP_FAIL_OVER || step == STEP_START_ANEW)
        l->failure = arena_printf(l->arena, "node %s was %s", active->hostname,
                                  f.wants_failover ? "unfit" : "lost");
    if (step == STEP_GIVE_UP || step == STEP_CHANGE || step == STEP_FAIL_OVER)
        m->wished_node_id = (char *)"";
    if (step == STEP_DROP_STANDBY) {
        l->memo->useless_ms = 0;
        ((Skep__MirrorSide *)standby)->created &= !mirror_disk_is_lost(standby, f.standby.status);
    }
    mirror_take_step(l->env, l->arena, m, step);
    if (step == STEP_NONE)
        compare_step(l, &f);
}
