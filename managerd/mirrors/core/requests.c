#include "managerd/mirrors/core/requests.h"

#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/restores.h"

static int refuse_unready(const Skep__Volume *v, struct err *e)
{
    return err_set(e, ERR_PRECONDITION,
                   "the mirror of volume %s is not ready; 'ctl status' says why", volume_name(v));
}

static bool is_usable(const struct store *s, const Skep__MirrorSide *side)
{
    return side != NULL && side->whole && node_is_ready(node_of(s, side));
}

/* ---- moves ---- */

static int check_idle(const struct look *l, struct err *e)
{
    for (size_t i = 0; i < l->volumes.count; i++) {
        const Skep__VolumeOperation *op = volume_moving(l->volumes.items[i]);
        const char *name = volume_name(l->volumes.items[i]);
        int rc = restore_check_volume(l->env->store, name, e);

        if (rc < 0)
            return rc;
        if (op != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %s is already moving to node %s; wait for that", name,
                           op->target->hostname);
    }
    return 0;
}

int mirror_request_move(const struct control_env *env, const Skep__Volume *v,
                        const Skep__Node *node, struct store_tx *tx, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);
    const Skep__MirrorSide *active = m != NULL && m->formatted ? mirror_active_side(m) : NULL;

    if (active == NULL)
        return refuse_unready(v, e);
    struct look l = look_begin(env->core, env->arena, m);

    if (doubt_applies(s, m) || !mirror_side_can_serve(active, node_of(s, active)))
        return err_set(e, ERR_PRECONDITION, "volume %s cannot move now: %s", volume_name(v),
                       mirror_safety_cause(env->arena, m, node_of(s, active),
                                           node_of(s, mirror_standby_side(m))));
    int rc = check_idle(&l, e);

    if (rc == 0)
        rc = sides_check(&l, node, e);
    if (rc < 0)
        return rc;
    l.m->wished_node_id = node->id;
    volumes_commit(&l, tx);
    return 0;
}

/* ---- failovers ---- */

static bool is_named(const Skep__MirrorSide *side, const char *from)
{
    return same(from, side->hostname) || same(from, side->node_id);
}

/* Returns the side besides the active one that a failover is about: a former one that `from`
 * names, or else the best that is whole, or else the standby side. It may be NULL. */
static const Skep__MirrorSide *second_of(const struct store *s, const Skep__Mirror *m,
                                         const char *from)
{
    const Skep__MirrorSide *standby = mirror_standby_side(m), *best = mirrors_fallback(s, m);

    for (size_t i = 0; i < m->n_former_sides; i++) {
        if (is_named(m->former_sides[i], from) && mirrors_can_take_over(s, m, m->former_sides[i]))
            return m->former_sides[i];
    }
    return best == NULL || (standby != NULL && is_named(standby, from)) ? standby : best;
}

bool mirror_is_meant(const struct store *s, const Skep__Volume *v, const char *from)
{
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    if (m == NULL || (mirrors_is_lost(s, m) && !is_usable(s, mirrors_remnant(s, m))))
        return false;
    const Skep__MirrorSide *active = mirror_active_side(m), *second = second_of(s, m, from);

    if (from[0] == '\0')
        return !volume_is_missing(v) || !is_usable(s, active);
    return (second != NULL && is_named(second, from)) ||
           (active != NULL && is_named(active, from) &&
            (doubt_applies(s, m) || active->went_back != NULL));
}

bool mirror_goes_by_name(struct arena *a, const struct store *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *active = m != NULL ? mirror_active_side(m) : NULL;

    return mirrors_may_hide_data(s, m) ||
           (active != NULL && (active->went_back != NULL || (m->formatted && !active->whole)) &&
            mirrors_volumes_of(a, s, m, false).count == 0);
}

Skep__Volume *mirror_as_volume(struct arena *a, const Skep__Mirror *m)
{
    const Skep__MirrorSide *active = m != NULL ? mirror_active_side(m) : NULL;

    if (active == NULL)
        return NULL;
    Skep__Volume *v = MESSAGE_NEW(a, volume);

    v->id = v->mirror_id = m->id;
    v->spec = MESSAGE_NEW(a, volume_spec);
    v->spec->annotations = m->spec->annotations;
    v->holder = host_of_side(a, active);
    return v;
}

static bool lacks_writes(const Skep__MirrorSide *side)
{
    return !mirror_side_is_current(side) || side->went_back != NULL;
}

int64_t mirror_complete_until(const Skep__MirrorSide *side)
{
    return side->went_back != NULL ? side->went_back->written_at : side->since;
}

static int ask_for_consent(const struct control_env *env, const Skep__Volume *v,
                           const Skep__MirrorSide *chosen, const Skep__MirrorSide *other,
                           struct err *e)
{
    enum { VOLUME_CHARS_MAX = 36 };
    char time[TEXT_TIME_MAX];
    const char *loss = "may lack writes since the backup";

    if (lacks_writes(chosen) && mirror_complete_until(chosen) == 0)
        loss = "may lack any number of writes";
    else if (lacks_writes(chosen))
        loss = arena_printf(env->arena, "lacks the writes since %.19sZ",
                            text_format_time(time, mirror_complete_until(chosen)));
    const char *text =
        arena_printf(env->arena,
                     "the copy on %s %s; recover host %s, or switch it off and run 'ctl volume "
                     "failover %s --from %s' to "
                     "lose them for good, in all volumes of the mirror",
                     chosen->hostname, loss, other->hostname, volume_name(v), chosen->hostname);

    if (strlen(text) < ERR_MESSAGE_BYTES_MAX)
        return err_set(e, ERR_PRECONDITION, "%s", text);
    /* Long names must not cut the way back, the command or the warning. */
    return err_set(e, ERR_PRECONDITION,
                   "the copy %s; recover the other host, or switch it off and run 'ctl volume "
                   "failover %.36s --from %s' "
                   "to lose them for good, in all its volumes",
                   loss, strlen(volume_name(v)) <= VOLUME_CHARS_MAX ? volume_name(v) : v->id,
                   chosen->node_id);
}

static int go_on_with(const struct control_env *env, const Skep__Mirror *m,
                      const Skep__MirrorSide *chosen, struct store_tx *tx)
{
    const struct store *s = env->core->store;
    const Skep__MirrorSide *active = mirror_active_side(m);
    const Skep__MirrorSide *other = chosen == active ? mirror_standby_side(m) : active;
    struct look l = look_begin(env->core, env->arena, m);

    if (lacks_writes(chosen))
        l.data_at = mirror_complete_until(chosen);
    l.forced = true;
    l.m->wished_node_id = (char *)"";
    const bool returns = chosen != mirror_side_on(m, chosen->node_id);

    if (returns)
        (void)mirror_return_side(env->core, env->arena, l.m, chosen->node_id);
    if (other != NULL) {
        l.m->active_node_id = other->node_id;
        mirror_take_step(env->core, env->arena, l.m, STEP_FAIL_OVER);
    }
    if (lacks_writes(chosen) || doubt_applies(s, m)) {
        proof_start_anew(l.m);
        doubt_await_disks(&l, 0);
    }
    /* DRBD on the host that is left knows only what its last peer lacked. */
    if (returns && active != NULL)
        ((Skep__MirrorSide *)mirror_side_on(l.m, active->node_id))->unproven = true;
    l.m->epoch += doubt_applies(s, m) ? EPOCH_GAP : 0;
    l.m->in_doubt = false;
    l.m->generation = store_cluster(s)->generation;
    volumes_commit(&l, tx);
    return 0;
}

/* The active host has let go of a copy that went back, so either side may be taken. */
static int choose_after_setback(const struct control_env *env, const Skep__Volume *v,
                                const char *from, struct store_tx *tx, struct err *e)
{
    const Skep__Mirror *m = mirrors_get(env->core->store, v->mirror_id);
    const Skep__MirrorSide *active = mirror_active_side(m);
    const Skep__MirrorSide *side =
        is_named(active, from) ? active : second_of(env->core->store, m, from);

    if (is_usable(env->core->store, side) && is_named(side, from))
        return go_on_with(env, m, side, tx);
    return err_set(e, ERR_PRECONDITION,
                   "the copy on %s %s; to lose the writes that a copy lacks, --from must name a "
                   "ready node with a whole copy",
                   active->hostname, mirror_side_setback(env->arena, active));
}

/* The fence makes this safe whatever the active host does. */
static int force(const struct control_env *env, const Skep__Volume *v, const Skep__Mirror *m,
                 struct store_tx *tx, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);

    if (mirror_side_can_serve(standby, node_of(s, standby)))
        return go_on_with(env, m, standby, tx);
    return err_set(e, ERR_PRECONDITION,
                   "volume %s has no current second copy that could serve, so it stays on node %s; "
                   "'ctl status' says why",
                   volume_name(v), active->hostname);
}

static bool has_no_copy(const struct store *s, const Skep__MirrorSide *side)
{
    return node_of(s, side) == NULL || !side->whole;
}

/* A disk may only be unmounted, so the mirror counts as lost only when the nodes of its current
 * sides have been removed. Other copies and backups can be used from then on. */
static int refuse_without_copy(const struct store *s, const Skep__Mirror *m, struct err *e)
{
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);
    const Skep__Node *node = node_of(s, node_of(s, active) != NULL ? active : standby);
    const char *remedy = "repair or mount the disk", *name = object_name(&node->base);

    if (active->whole || (standby != NULL && standby->whole))
        remedy = "mount the disk or rejoin the removed host";
    if (strlen(name) > ID_CHARS) /* the message would be cut */
        name = node->id;
    EACH_OBJECT (Skep__Node, other, s, SKEP__KIND__KIND_NODE) {
        if (doubt_applies(s, m) && doubt_awaits(other) && !node_is_ready(other))
            return err_set(e, ERR_PRECONDITION,
                           "no host that is ready has a whole copy, but the mirror may have moved "
                           "since the managers' backup; start node %s, or remove it if it is gone",
                           object_name(&other->base));
    }
    return err_set(e, ERR_PRECONDITION,
                   "no host that is ready has a whole copy; %s, or if the data is gone for good, "
                   "%srun 'ctl node rm --force %s', rejoin it and see 'ctl status'",
                   remedy,
                   node->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER
                       ? "demote it once another manager exists, "
                       : "",
                   name);
}

/* The host that can have all writes is named first, because every other step loses some. */
static int refuse_without_host(const struct store *s, const Skep__Mirror *m, struct err *e)
{
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = second_of(s, m, "");
    bool given_up = node_of(s, active) == NULL && !active->whole;
    bool prefer_standby =
        !has_no_copy(s, standby) &&
        (given_up || (!lacks_writes(standby) && (has_no_copy(s, active) || lacks_writes(active))));
    const Skep__MirrorSide *best = prefer_standby ? standby : active;
    const Skep__MirrorSide *other = prefer_standby ? active : standby;
    bool has_older = !has_no_copy(s, other) && lacks_writes(other);

    return err_set(
        e, ERR_PRECONDITION,
        "no host that is ready has a whole copy; recover host %s%s%s%s, or restore a backup",
        best->hostname,
        !has_older           ? ""
        : lacks_writes(best) ? " or "
                             : ", or ",
        has_older ? other->hostname : "",
        has_older || lacks_writes(best) ? " for a copy that lacks writes" : "");
}

int mirror_request_failover(const struct control_env *env, const Skep__Volume *v,
                            const Skep__VolumeFailoverRequest *req, struct store_tx *tx,
                            struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);
    const Skep__MirrorSide *active = m != NULL && m->formatted ? mirror_active_side(m) : NULL;

    if (active == NULL)
        return refuse_unready(v, e);
    const Skep__MirrorSide *standby = mirror_standby_side(m), *second = second_of(s, m, req->from);
    bool doubt = doubt_applies(s, m), stays = is_usable(s, active);
    const Skep__MirrorSide *chosen = stays ? active : second, *other = stays ? standby : active;

    if (stays && !doubt && active->went_back != NULL)
        return choose_after_setback(env, v, req->from, tx, e);
    if (!doubt && (req->force || active->hangs) && active->whole &&
        !node_is_down(node_of(s, active)))
        return force(env, v, m, tx, e);
    if (has_no_copy(s, active) && has_no_copy(s, second) && !mirrors_is_lost(s, m))
        return refuse_without_copy(s, m, e);
    if ((stays && !doubt) || other == NULL || (other->whole && !node_is_down(node_of(s, other))))
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is mirrored, and node %s is not down; 'ctl volume move' loses no "
                       "data%s",
                       volume_name(v), (other != NULL && doubt ? other : active)->hostname,
                       doubt || !mirror_side_can_serve(standby, node_of(s, standby))
                           ? ""
                           : ", and --force does not wait for that node");
    if (!is_usable(s, chosen))
        return refuse_without_host(s, m, e);
    if ((doubt || lacks_writes(chosen)) && !is_named(chosen, req->from))
        return ask_for_consent(env, v, chosen, other, e);
    return go_on_with(env, m, chosen, tx);
}
