/* Decides when a mirror's copies are compared, and what follows from a difference. */
#include <stdio.h>

#include "common/model/comparison.h"
#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/control.h"
#include "managerd/store/levels.h"

#define CAUSE(NAME) SKEP__MIRROR_COMPARISON__CAUSE__##NAME

enum {
    WEEK_S = 7 * 24 * 3600,
    CALM_S = 60,    /* after an interruption, the tasks start first */
    REPAIR_S = 600, /* a repair that has left marks is repeated after this time */
    STORE_S = 3600, /* progress alone is stored this often, */
    STEPS = 20,     /* and after each such part of the disk */
};

/* A time that is far ahead has passed too, so that a wrong clock cannot put comparisons off. */
static bool has_passed(const struct look *l, int64_t since_ns, int64_t wait_s)
{
    int64_t left_s = since_ns / TEXT_NS_PER_S + wait_s - l->env->wall_ns / TEXT_NS_PER_S;

    return left_s <= 0 || left_s > 2 * wait_s ||
           look_reached(l, l->env->now_ms + (uint64_t)(left_s * (TEXT_NS_PER_S / TEXT_NS_PER_MS)));
}

/* ---- the beginning ---- */

static void order_from(struct look *l, uint64_t offset)
{
    Skep__MirrorComparison *c = l->m->comparing;

    c->findings = MESSAGE_NEW(l->arena, mirror_findings);
    c->findings->id = prng_next(l->env->prng);
    c->findings->done_bytes = offset;
}

/* What was compared before a request does not answer it. What was found stays in the result. */
static void start_over(struct look *l, bool has_found)
{
    Skep__MirrorComparison *c = l->m->comparing;

    if (has_found)
        l->m->difference->found_at = c->started_at;
    c->findings->id = prng_next(l->env->prng);
    c->findings->done_bytes = c->findings->free_bytes = c->equal_bytes = 0;
    c->findings->complete = false;
}

static void begin(struct look *l, Skep__MirrorComparison__Cause cause)
{
    Skep__MirrorComparison *c = l->m->comparing = MESSAGE_NEW(l->arena, mirror_comparison);

    c->cause = cause;
    c->started_at = c->advanced_at = l->env->wall_ns;
    c->disk_id = mirror_standby_side(l->m)->disk_id;
    order_from(l, 0);
}

static void begin_if_due(struct look *l)
{
    const Skep__Mirror *m = l->m;
    int64_t interrupted_at = 0;

    /* A time in the future would ask for one comparison after the other. */
    for (size_t i = 0; i < m->n_sides; i++) {
        m->sides[i]->interrupted_at = MIN(m->sides[i]->interrupted_at, l->env->wall_ns);
        interrupted_at = MAX(interrupted_at, m->sides[i]->interrupted_at);
    }
    if (interrupted_at > m->equal_at && !has_passed(l, interrupted_at, CALM_S))
        return;
    if (m->equal_at == 0)
        begin(l, CAUSE(FIRST));
    else if (interrupted_at > m->equal_at)
        begin(l, CAUSE(INTERRUPTION));
    else if (has_passed(l, m->equal_at, WEEK_S))
        begin(l, CAUSE(WEEKLY));
}

/* ---- the findings ---- */

/* Returns the offset up to which used blocks await their repair. */
static uint64_t marks_end(const Skep__Mirror *m)
{
    return m->comparing->differs && m->difference != NULL
               ? comparison_findings(m->difference->findings)->done_bytes
               : 0;
}

/* Saved blocks are repaired at once, before a change of sides could let the other copy win. */
static bool awaits_repair(const Skep__Mirror *m)
{
    return m->comparing->differs && m->comparing->findings->done_bytes >= marks_end(m);
}

Skep__MirrorFindings *compare_order(struct arena *a, const Skep__Mirror *m)
{
    Skep__MirrorFindings *order = m->comparing->findings;

    if (order != NULL && awaits_repair(m)) {
        order = arena_dup(a, order, sizeof(*order));
        order->complete = true;
    }
    return order;
}

static void note_difference(struct look *l, const Skep__MirrorFindings *findings)
{
    const Skep__MirrorSide *standby = mirror_standby_side(l->m);
    const uint64_t end = MAX(marks_end(l->m), findings->done_bytes);
    const Skep__MirrorDifference *pending = l->m->comparing->differs ? l->m->difference : NULL;
    Skep__MirrorDifference *d = l->m->difference = MESSAGE_NEW(l->arena, mirror_difference);

    d->found_at =
        pending != NULL ? pending->found_at : MAX(l->env->wall_ns, l->m->comparing->started_at);
    d->findings = arena_dup(l->arena, findings, sizeof(*findings));
    d->findings->done_bytes = end;
    d->hostname = standby->hostname;
    d->disk_id = standby->disk_id;
    /* The difference may be older than an interruption during the comparison. */
    d->explained =
        comparison_blames(l->m, standby) && standby->interrupted_at <= l->m->comparing->started_at;
    l->m->comparing->differs = true;
}

/* The other side is now the one to be overwritten, so it goes back to save its own blocks. */
static void follow_change(struct look *l)
{
    Skep__MirrorComparison *c = l->m->comparing;

    c->disk_id = mirror_standby_side(l->m)->disk_id;
    c->keeps_active = false; /* the operator chose the other host */
    if (!c->differs && c->findings->used_bytes > 0 && !c->findings->complete)
        order_from(l, c->findings->done_bytes); /* this host has saved none of them */
    if (!c->differs || l->m->difference == NULL)
        return;
    note_difference(l, comparison_findings(l->m->difference->findings));
    l->m->difference->findings->saved_bytes = 0;
    order_from(l, c->equal_bytes);
}

/* Each change is also a write on the standby host. */
static void take_findings(struct look *l, const Skep__MirrorFindings *told)
{
    Skep__MirrorComparison *c = l->m->comparing;
    Skep__MirrorFindings *f = c->findings;
    bool finds_used = told->used_bytes > f->used_bytes;
    bool saves_last = f->done_bytes < marks_end(l->m) && told->done_bytes >= marks_end(l->m);

    if (f->complete || told->done_bytes < f->done_bytes)
        return;
    f->error = comparison_text(l->arena, told->error);
    if (!told->complete && !finds_used && !saves_last && told->free_bytes == f->free_bytes &&
        told->done_bytes - f->done_bytes <= l->m->size_bytes / STEPS &&
        (told->done_bytes == f->done_bytes || !has_passed(l, c->advanced_at, STORE_S)))
        return;
    if (!c->differs)
        c->equal_bytes = f->done_bytes;
    c->advanced_at = l->env->wall_ns;
    f->done_bytes = told->done_bytes;
    f->complete = told->complete;
    f->free_bytes = told->free_bytes;
    f->used_bytes = told->used_bytes;
    f->saved_bytes = told->saved_bytes;
    for (size_t i = 0; i < told->n_files; i++)
        comparison_add_file(l->arena, f, told->files[i]);
    if (finds_used)
        note_difference(l, f);
}

/* ---- the end ---- */

/* The new key ends the link, and the resync of the next one copies the marked blocks. */
static void repair(struct look *l)
{
    Skep__MirrorComparison *c = l->m->comparing;

    if (c->repaired_at != 0) {
        c->findings->error = (char *)"DRBD has not copied the blocks that differ";
        if (!has_passed(l, c->repaired_at, REPAIR_S))
            return;
    }
    c->repaired_at = l->env->wall_ns;
    mirror_take_step(l->env, l->arena, l->m, STEP_GO_ALONE);
    mirror_renew_key(l->env, l->arena, l->m);
}

static void finish(struct look *l)
{
    Skep__Mirror *m = l->m;
    Skep__MirrorComparison *c = m->compared = TAKE_PTR(m->comparing);

    c->advanced_at = l->env->wall_ns;
    c->findings->error = (char *)"";
    m->equal_at = c->started_at;
    /* After a failover, the resync has left nothing to be found a second time. */
    if (m->difference != NULL && m->difference->found_at >= c->started_at)
        c->findings->used_bytes = comparison_findings(m->difference->findings)->used_bytes;
    else if (c->cause == CAUSE(REQUEST))
        m->difference = NULL;
}

static void go_on(struct look *l, const struct mirror_facts *f)
{
    Skep__Mirror *m = l->m;
    Skep__MirrorComparison *c = m->comparing;
    const Skep__MirrorSide *standby = mirror_standby_side(m);
    const Skep__MirrorStatus *a = mirror_status_now(m, &f->active);
    const Skep__MirrorStatus *b = mirror_status_now(m, &f->standby);

    /* A failover can overtake the report of the side that compared. */
    const bool is_late = a != NULL && a->findings != NULL && a->findings->id == c->findings->id &&
                         a->findings->used_bytes > c->findings->used_bytes;

    if (is_late) {
        c->findings->done_bytes = MIN(c->findings->done_bytes, a->findings->done_bytes);
        c->findings->complete = false;
        take_findings(l, a->findings);
    }
    if (is_late || !same(c->disk_id, standby->disk_id))
        follow_change(l);
    if (b == NULL || b->findings == NULL || b->findings->id != c->findings->id)
        return;
    take_findings(l, b->findings);
    if (!b->in_sync || b->findings->done_bytes < c->findings->done_bytes)
        return;
    if (c->differs && !b->marked && m->difference != NULL &&
        m->difference->found_at < c->started_at)
        start_over(l, true); /* a request has waited for this repair */
    c->differs = c->differs && b->marked;
    if (!b->marked && !c->findings->complete)
        c->repaired_at = 0;
    if (!(c->findings->complete || awaits_repair(m)) || !mirror_side_is_current(standby))
        return;
    if (!b->marked)
        finish(l);
    else if (MIRROR_IS(m, SERVING) && f->active.presence == HOST_READY && a != NULL && a->primary &&
             a->in_sync && a->progress == SKEP__MIRROR_STATUS__PROGRESS__WORKS &&
             !comparison_favours_standby(m))
        repair(l);
}

void compare_step(struct look *l, const struct mirror_facts *f)
{
    Skep__Mirror *m = l->m;
    const Skep__MirrorSide *standby = mirror_standby_side(m);

    if (level_of_cluster(l->env->store) < LEVEL_7)
        return;
    if (m->comparing == NULL && m->difference != NULL &&
        has_passed(l, m->difference->found_at, WEEK_S))
        m->difference = NULL;
    if (standby == NULL || !standby->created) {
        m->comparing = NULL;
        m->copies_anew = true;
    } else if (m->copies_anew && mirror_side_is_current(standby)) {
        m->copies_anew = false;
        m->equal_at = l->env->wall_ns;
    } else if (m->comparing != NULL && m->comparing->findings != NULL) {
        go_on(l, f);
    } else if (MIRROR_IS(m, SERVING) && mirror_side_is_current(standby) &&
               mirrors_prove(l->env->store, m)) {
        begin_if_due(l);
    }
}

/* ---- `volume verify` ---- */

int control_volume_verify(const struct control_env *env, const ProtobufCMessage *request,
                          struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeVerifyRequest *req = (const Skep__VolumeVerifyRequest *)request;
    const struct store *s = env->core->store;
    const Skep__Volume *v = NULL;
    int rc = volume_resolve(s, req->ref, &v, e);

    if (rc < 0)
        return rc;
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    if (m == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is not on a mirror, so it has no copies to compare",
                       volume_name(v));
    if (!mirrors_prove(s, m))
        return err_set(
            e, ERR_PRECONDITION,
            "a comparison needs feature level 7, and Skep 0.6.0 on both hosts of the mirror");
    const struct data_facts d = mirrors_facts(s, m);
    struct look l = look_begin(env->core, env->arena, m);

    if (doubt_applies(s, m) || !mirror_side_can_serve(mirror_active_side(m), d.active) ||
        !mirror_side_can_serve(mirror_standby_side(m), d.second))
        return err_set(e, ERR_PRECONDITION, "the copies of volume %s cannot be compared now: %s",
                       volume_name(v), mirror_safety_cause(env->arena, m, d.active, d.second));
    if (m->comparing == NULL || m->comparing->findings == NULL)
        begin(&l, CAUSE(REQUEST));
    Skep__MirrorComparison *c = l.m->comparing;

    c->started_at = c->advanced_at = MAX(l.env->wall_ns, c->started_at);
    if (c->differs && m->difference != NULL) /* go_on() starts over after the repair */
        l.m->difference->found_at = MIN(m->difference->found_at, c->started_at - 1);
    else
        start_over(&l, m->comparing != NULL && m->difference != NULL &&
                           m->difference->found_at >= m->comparing->started_at);
    c->cause = CAUSE(REQUEST);
    c->keeps_active |= req->keep_active;
    (void)snprintf(subject->id.s, sizeof(subject->id.s), "%s", m->id);
    store_tx_update(tx, &l.m->base, m->meta->version, 0);
    return 0;
}

int control_volume_verifying(const struct control_env *env, const ProtobufCMessage *request,
                             const struct control_subject *subject, ProtobufCMessage **ret_answer,
                             struct err *e)
{
    const Skep__Mirror *m = mirrors_get(env->core->store, subject->id.s);
    Skep__VolumeVerifyResponse *answer = MESSAGE_NEW(env->arena, volume_verify_response);

    (void)request;
    if (m == NULL)
        return err_set(e, ERR_NOT_FOUND, "the mirror was removed meanwhile");
    answer->mirror_id = m->id;
    answer->started_at = m->comparing != NULL ? m->comparing->started_at : m->equal_at;
    *ret_answer = &answer->base;
    return 0;
}
