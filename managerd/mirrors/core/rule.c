#include "managerd/mirrors/core/rule.h"

#include "common/assert.h"

enum { LINK_KEY_BYTES = 32 };

/* ---- what the hosts have said ---- */

const Skep__MirrorStatus *mirror_status_now(const Skep__Mirror *m, const struct mirror_host *host)
{
    return host->presence <= HOST_LEAVING && host->status != NULL && host->status->epoch == m->epoch
               ? host->status
               : NULL;
}

bool mirror_disk_is_lost(const Skep__MirrorSide *side, const Skep__MirrorStatus *status)
{
    return side->created && status != NULL && status->disk == MIRROR_DISK(ABSENT);
}

static bool is_whole(const Skep__MirrorStatus *status)
{
    return status != NULL && status->disk == MIRROR_DISK(WHOLE);
}

/* Tells whether a host has yet to show the stamp of a copy that may have gone back. */
static bool owes_proof(const Skep__MirrorStatus *s)
{
    return s->attachment != 0 && !s->connected &&
           (s->stamp == NULL || (s->frozen && s->ticket == 0));
}

static bool vouches(const Skep__MirrorStatus *s)
{
    return is_whole(s) && !owes_proof(s) && s->progress == MIRROR_PROGRESS(WORKS);
}

static bool standby_is_whole(const Skep__Mirror *m, const struct mirror_facts *f)
{
    return f->standby.presence == HOST_READY && vouches(mirror_status_now(m, &f->standby));
}

static bool standby_can_take_over(const Skep__Mirror *m, const struct mirror_facts *f)
{
    return mirror_side_is_current(mirror_standby_side(m)) && standby_is_whole(m, f) &&
           mirror_standby_side(m)->went_back == NULL;
}

static bool active_is_lost(const Skep__Mirror *m, const struct mirror_facts *f)
{
    const Skep__MirrorStatus *a = mirror_status_now(m, &f->active);
    const Skep__MirrorSide *side = mirror_active_side(m);

    if (f->active.presence == HOST_AWAY || mirror_disk_is_lost(side, a) || side->hangs ||
        side->went_back != NULL)
        return true;
    return !MIRROR_IS(m, FORMATTING) && f->stalled && a != NULL && !is_whole(a) &&
           (a->disk == MIRROR_DISK(PARTIAL) || a->error[0] != '\0');
}

/* A host that shuts down may let go by itself, and then answers no more. */
static bool active_has_left(const Skep__Mirror *m, const struct mirror_facts *f)
{
    const Skep__MirrorStatus *a = f->active.status;

    if (f->active.presence != HOST_LEAVING || a == NULL || a->primary)
        return false;
    return !(MIRROR_IS(m, RELEASING) && a->epoch == m->epoch && a->in_sync);
}

/* ---- the rule ---- */

static enum mirror_step continue_change(const Skep__Mirror *m, const struct mirror_facts *f)
{
    const Skep__MirrorStatus *a = mirror_status_now(m, &f->active);
    const Skep__MirrorStatus *b = mirror_status_now(m, &f->standby);

    if (f->standby.presence != HOST_READY || (b != NULL && !is_whole(b)) ||
        (mirror_standby_side(m) != NULL && mirror_standby_side(m)->hangs))
        return STEP_GIVE_UP;
    bool apart = a != NULL && !a->in_sync;

    if (MIRROR_IS(m, STOPPING) && (apart || !f->wants_change))
        return STEP_GIVE_UP;
    if (MIRROR_IS(m, STOPPING))
        return f->tasks_run ? STEP_NONE : STEP_RELEASE;
    /* Once it has let go, a host that shuts down is replaced by a failover. */
    if (apart || f->release_late)
        return apart && f->active.presence == HOST_LEAVING ? STEP_NONE : STEP_GIVE_UP;
    return a != NULL && !a->primary && standby_can_take_over(m, f) ? STEP_CHANGE : STEP_NONE;
}

/* Tells whether the active side, whose status is `a`, should stop waiting for the other one. */
static bool should_go_alone(const Skep__Mirror *m, const struct mirror_facts *f,
                            const Skep__MirrorStatus *a)
{
    const Skep__MirrorSide *standby = mirror_standby_side(m);
    bool away = f->standby.presence == HOST_AWAY || f->standby.presence == HOST_LEAVING;

    if (standby->hangs || standby->went_back != NULL)
        return true;
    /* Hosts that boot together get the time to find each other. */
    if (a->frozen)
        return a->primary || f->stalled || (away && !f->active.just_back);
    if (f->standby.presence == HOST_LEAVING)
        return f->active.presence == HOST_READY;
    return f->wants_replace || mirror_disk_is_lost(standby, mirror_status_now(m, &f->standby)) ||
           (away && standby->state == MIRROR_STATE(JOINING));
}

/* Every step here relies on the active side's copy, so its host must have vouched for it. */
static enum mirror_step tend_standby(const Skep__Mirror *m, const struct mirror_facts *f)
{
    const Skep__MirrorSide *standby = mirror_standby_side(m);
    const Skep__MirrorStatus *a = mirror_status_now(m, &f->active);

    if (standby == NULL || !vouches(a) || mirror_active_side(m)->went_back != NULL)
        return STEP_NONE;
    if (standby->state == MIRROR_STATE(STALE)) {
        if (f->wants_replace || f->needs_new_disk ||
            mirror_disk_is_lost(standby, mirror_status_now(m, &f->standby)))
            return STEP_DROP_STANDBY;
        return a->in_sync && standby_is_whole(m, f) ? STEP_JOIN : STEP_NONE;
    }
    if (should_go_alone(m, f, a))
        return STEP_GO_ALONE;
    if (standby->state == MIRROR_STATE(JOINING))
        return a->in_sync ? STEP_JOINED : STEP_NONE;
    return MIRROR_IS(m, SERVING) && f->wants_change && a->in_sync && standby_can_take_over(m, f)
               ? STEP_STOP_TASKS
               : STEP_NONE;
}

enum mirror_step mirror_rule(const Skep__Mirror *m, const struct mirror_facts *f)
{
    const Skep__MirrorStatus *a = mirror_status_now(m, &f->active);

    if (MIRROR_IS(m, FORMATTING) && active_is_lost(m, f))
        return STEP_START_ANEW;
    if (MIRROR_IS(m, FORMATTING))
        return a != NULL && a->mounted ? STEP_FORMATTED : tend_standby(m, f);
    if ((active_is_lost(m, f) || active_has_left(m, f) || f->wants_failover) &&
        standby_can_take_over(m, f) && !f->standby.just_back)
        return STEP_FAIL_OVER;
    return MIRROR_IS(m, SERVING) ? tend_standby(m, f) : continue_change(m, f);
}

/* ---- the steps ---- */

#define IN(NAME) (1u << MIRROR_PHASE_##NAME)
#define STEADY (IN(FORMATTING) | IN(SERVING))
#define CHANGING (IN(STOPPING) | IN(RELEASING))
#define SUSPENDED (IN(REMOVING) | IN(IN_DOUBT))

/* Without `to`, and in a suspended mirror, the phase stays. */
static const struct {
    unsigned from, to;
} transitions[] = {
    [STEP_NONE] = { .from = STEADY | CHANGING },
    [STEP_FORMATTED] = { IN(FORMATTING), IN(SERVING) },
    [STEP_START_ANEW] = { IN(FORMATTING) | SUSPENDED, IN(UNPLACED) },
    [STEP_GO_ALONE] = { .from = STEADY },
    [STEP_JOIN] = { .from = STEADY },
    [STEP_JOINED] = { .from = STEADY },
    [STEP_DROP_STANDBY] = { .from = STEADY },
    [STEP_FAIL_OVER] = { IN(SERVING) | CHANGING | SUSPENDED, IN(SERVING) },
    [STEP_STOP_TASKS] = { IN(SERVING), IN(STOPPING) },
    [STEP_RELEASE] = { IN(STOPPING), IN(RELEASING) },
    [STEP_CHANGE] = { IN(RELEASING), IN(SERVING) },
    [STEP_GIVE_UP] = { CHANGING, IN(SERVING) },
};

/* Every step keeps these invariants. A record from a state file need not have them. */
static bool is_sound(const Skep__Mirror *m)
{
    const Skep__MirrorSide *standby = mirror_standby_side(m);

    if (m->n_sides == 0)
        return !m->formatted && !mirror_holds_tasks(m) && !m->releasing;
    if (!mirror_side_is_current(mirror_active_side(m)) || m->n_sides != (standby != NULL ? 2 : 1) ||
        mirror_side_on(m, "") != NULL)
        return false;
    if (!mirror_holds_tasks(m))
        return !m->releasing;
    return m->formatted && mirror_side_is_current(standby) &&
           mirror_side_on(m, m->next_node_id) == standby;
}

static void set_state(const struct core_env *env, const Skep__MirrorSide *of_draft,
                      Skep__MirrorSide__State state)
{
    Skep__MirrorSide *side = (Skep__MirrorSide *)of_draft;

    side->state = state;
    side->since = env->wall_ns;
    side->ticket = 0;
    if (state != MIRROR_STATE(STALE)) {
        side->unproven = false;
        side->went_back = NULL;
    }
}

void mirror_renew_key(const struct core_env *env, struct arena *a, Skep__Mirror *draft)
{
    draft->link_key = (ProtobufCBinaryData){ LINK_KEY_BYTES, arena_alloc(a, LINK_KEY_BYTES) };
    core_random(env, draft->link_key.data, LINK_KEY_BYTES);
}

static void end_change(Skep__Mirror *draft)
{
    draft->next_node_id = (char *)"";
    draft->releasing = false;
}

void mirror_add_former(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                       Skep__MirrorSide *side)
{
    /* A stale side keeps the time since which it lacks writes. */
    if (side->state != MIRROR_STATE(STALE))
        set_state(env, side, MIRROR_STATE(STALE));
    side->ticket = 0;
    LIST_ADD(a, draft->n_former_sides, draft->former_sides, side);
}

static void retire(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                   const Skep__MirrorSide *side)
{
    mirror_add_former(env, a, draft, (Skep__MirrorSide *)side);
    if (draft->sides[0] == side)
        draft->sides[0] = draft->sides[draft->n_sides - 1];
    draft->n_sides--;
}

void mirror_take_step(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                      enum mirror_step step)
{
    const Skep__MirrorSide *standby = mirror_standby_side(draft);
    const unsigned from = 1u << mirror_phase_of(draft);
    const unsigned to =
        (from & SUSPENDED) != 0 || transitions[step].to == 0 ? from : transitions[step].to;
    const bool was_sound = is_sound(draft);

    ASSERT((transitions[step].from & from) != 0);
    /* The hosts' assignments stay as they are while only the tasks are concerned. */
    draft->epoch += step != STEP_NONE && step != STEP_STOP_TASKS &&
                    (step != STEP_GIVE_UP || from == IN(RELEASING));
    switch (step) {
    case STEP_NONE:
        break;
    case STEP_FORMATTED:
        draft->formatted = true;
        break;
    case STEP_START_ANEW:
        while (draft->n_sides > 0)
            retire(env, a, draft, draft->sides[0]);
        end_change(draft);
        draft->active_node_id = draft->wished_node_id = (char *)"";
        draft->formatted = false;
        break;
    case STEP_GO_ALONE:
        set_state(env, standby, MIRROR_STATE(STALE));
        break;
    case STEP_JOIN:
        set_state(env, standby, MIRROR_STATE(JOINING));
        break;
    case STEP_JOINED:
        set_state(env, standby, MIRROR_STATE(CURRENT));
        break;
    case STEP_DROP_STANDBY:
        retire(env, a, draft, standby);
        break;
    case STEP_FAIL_OVER:
        ((Skep__MirrorSide *)mirror_active_side(draft))->interrupted_at = env->wall_ns;
        set_state(env, mirror_active_side(draft), MIRROR_STATE(STALE));
        if (!mirror_side_is_current(standby)) /* only an operator takes such a side */
            set_state(env, standby, MIRROR_STATE(CURRENT));
        mirror_renew_key(env, a, draft);
        draft->active_node_id = standby->node_id;
        end_change(draft);
        break;
    case STEP_STOP_TASKS:
        draft->next_node_id = standby->node_id;
        break;
    case STEP_RELEASE:
        draft->releasing = true;
        break;
    case STEP_CHANGE:
        draft->active_node_id = standby->node_id;
        end_change(draft);
        break;
    case STEP_GIVE_UP:
        end_change(draft);
        break;
    }
    ASSERT(!was_sound || (is_sound(draft) && 1u << mirror_phase_of(draft) == to));
}

Skep__MirrorSide *mirror_add_side(const struct core_env *env, struct arena *a, Skep__Mirror *draft,
                                  const char *node_id)
{
    Skep__MirrorSide *side = MESSAGE_NEW(a, mirror_side);

    side->node_id = arena_strdup(a, node_id);
    side->disk_id = arena_strdup(a, id_from_prng(env->prng).s);
    set_state(env, side, draft->n_sides == 0 ? MIRROR_STATE(CURRENT) : MIRROR_STATE(STALE));
    if (draft->n_sides == 0)
        draft->active_node_id = side->node_id;
    LIST_ADD(a, draft->n_sides, draft->sides, side);
    mirror_renew_key(env, a, draft);
    draft->epoch++;
    return side;
}

Skep__MirrorSide *mirror_return_side(const struct core_env *env, struct arena *a,
                                     Skep__Mirror *draft, const char *node_id)
{
    Skep__MirrorSide *side = (Skep__MirrorSide *)mirror_former_side_on(draft, node_id);
    size_t kept = 0;

    ASSERT(side != NULL);
    for (size_t i = 0; i < draft->n_former_sides; i++) {
        if (draft->former_sides[i] != side)
            draft->former_sides[kept++] = draft->former_sides[i];
    }
    draft->n_former_sides = kept;
    if (mirror_standby_side(draft) != NULL)
        retire(env, a, draft, mirror_standby_side(draft));
    end_change(draft);
    side->unproven = true;
    side->parted_count = 0;
    side->error = (char *)"";
    LIST_ADD(a, draft->n_sides, draft->sides, side);
    mirror_renew_key(env, a, draft);
    draft->epoch++;
    return side;
}
