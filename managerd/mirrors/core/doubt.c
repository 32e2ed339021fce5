/* Finds the truth about a mirror after the managers were restored from an older state. The hosts
 * have stored every assignment that has had an effect, so the one with the highest epoch holds. */
#include <strings.h>

#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/store/levels.h"

#define EPOCH_MAX (UINT64_C(1) << 62)

/* Only a restore takes the store back, and it raises the first generation. */
bool doubt_is_restored(const struct store *s)
{
    return store_cluster(s) != NULL && store_cluster(s)->generation > 1;
}

/* An older leader has created its mirrors without a generation. */
bool doubt_applies(const struct store *s, const Skep__Mirror *m)
{
    return m->in_doubt || ((m->epoch > 0 || doubt_is_restored(s)) &&
                           m->generation != store_cluster(s)->generation);
}

static bool is_ahead(const struct look *l, const Skep__MirrorSide *side)
{
    const Skep__MirrorStatus *status = look_status(l, side);

    return status != NULL && status->epoch > l->m->epoch;
}

static bool is_plausible(const Skep__MirrorSide *side)
{
    enum { SIDE_BYTES_MAX = 2048 };

    return side->node_id[0] != '\0' && strlen(side->node_id) <= ID_CHARS &&
           side->disk_id[0] != '\0' && (unsigned)side->state <= MIRROR_STATE(CURRENT) &&
           side->base.n_unknown_fields == 0 && text_printable(side->hostname) &&
           side->error[0] == '\0' && message_measure(&side->base).packed <= SIDE_BYTES_MAX;
}

/* That of a former side does not say who has the data. A host that has joined since the backup has
 * to join again, and is then another node. */
static bool names_sides(const struct look *l, const Skep__MirrorAssignment *as, const char *node_id)
{
    const Skep__Node *node = store_node(l->env->store, node_id);

    if (as == NULL || as->own == NULL || as->remove || as->epoch > EPOCH_MAX || node == NULL ||
        !is_plausible(as->own) ||
        !(same(as->own->node_id, node_id) || look_host_is_back(l, as->own, node)))
        return false;
    if (as->peer != NULL && (!is_plausible(as->peer) || same(as->peer->node_id, as->own->node_id)))
        return false;
    return mirror_side_is_current(as->active ? as->own : as->peer);
}

static const Skep__MirrorAssignment *latest_stored(const struct look *l)
{
    const Skep__MirrorAssignment *best = NULL;

    for (size_t i = 0; i < l->k->report_count; i++) {
        const Skep__MirrorReport *report = l->k->reports[i].message;

        for (size_t k = 0; k < report->n_statuses; k++) {
            const Skep__MirrorAssignment *as = report->statuses[k]->stored;

            if (same(report->statuses[k]->id, l->m->id) &&
                names_sides(l, as, l->k->reports[i].node.s) &&
                as->epoch > (best != NULL ? best->epoch : l->m->epoch))
                best = as;
        }
    }
    return best;
}

static void adopt_side(struct look *l, const Skep__MirrorSide *told)
{
    Skep__MirrorSide *side = (Skep__MirrorSide *)message_clone_arena(l->arena, &told->base);

    side->whole = mirror_side_is_current(side);
    LIST_ADD(l->arena, l->m->n_sides, l->m->sides, side);
}

/* While a side releases the disk, both are CURRENT and neither is active, so either will do. The
 * stored key may be one that a failover has since shut out. */
static void adopt(struct look *l, const Skep__MirrorAssignment *as)
{
    Skep__Mirror *m = l->m;
    Skep__MirrorSide **known = m->former_sides;
    size_t known_count = m->n_former_sides;

    for (size_t i = 0; i < m->n_sides; i++)
        LIST_ADD(l->arena, known_count, known, m->sides[i]);
    m->n_sides = m->n_former_sides = 0;
    m->sides = m->former_sides = NULL;
    adopt_side(l, as->own);
    if (as->peer != NULL)
        adopt_side(l, as->peer);
    /* Since the backup, a side may have been replaced, and a former one may have returned. */
    for (size_t i = 0; i < known_count; i++) {
        if (!same(known[i]->disk_id, as->own->disk_id) &&
            (as->peer == NULL || !same(known[i]->disk_id, as->peer->disk_id)))
            mirror_add_former(l->env, l->arena, m, known[i]);
        known[i]->since = 0; /* nothing tells which writes it lacks */
    }
    m->active_node_id = m->sides[as->active ? 0 : 1]->node_id;
    m->next_node_id = m->wished_node_id = (char *)"";
    m->releasing = m->removing = false;
    m->epoch = as->epoch;
    m->formatted |= as->formatted;
    m->size_bytes = MAX(m->size_bytes, MIN(as->size_bytes, (uint64_t)MIRRORS_BYTES_MAX));
    m->port = as->port;
    m->stamp_offset = as->stamp_offset;
    m->large_sectors = as->large_sectors;
    mirror_renew_key(l->env, l->arena, m);
    l->failure = "the managers were restored";
}

static bool has_confirmed(const struct look *l, const Skep__MirrorSide *side)
{
    if (look_status(l, side) == NULL)
        return !l->m->formatted && !side->created && look_report(l, side->node_id) != NULL;
    return !is_ahead(l, side);
}

/* The support is unknown while an agent starts, and after a restore if the backup had a lack. */
bool doubt_awaits(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node->description;

    return d != NULL &&
           (d->mirrors != NULL ? d->mirrors->lack[0] == '\0' : level_of_node(node) >= LEVEL_6);
}

static bool all_have_reported(const struct look *l)
{
    EACH_OBJECT (Skep__Node, node, l->env->store, SKEP__KIND__KIND_NODE) {
        if (look_report(l, node->id) == NULL && doubt_awaits(node))
            return false;
    }
    return true;
}

/* Only an operator makes a STALE side active unknown to the active one (doubt_await_disks). But a
 * mirror without a file system may have begun anew on any hosts, without a word to its sides. */
static bool is_confirmed(const struct look *l)
{
    const Skep__MirrorSide *active = mirror_active_side(l->m), *standby = mirror_standby_side(l->m);

    if (!l->m->formatted && !all_have_reported(l))
        return false;
    return active == NULL ||
           (has_confirmed(l, active) &&
            (standby == NULL || has_confirmed(l, standby) ||
             (standby->state == MIRROR_STATE(STALE) && look_status(l, standby) == NULL)));
}

/* A host may keep the assignment of a former side after it has deleted the disk. */
static bool is_deleted(const Skep__MirrorStatus *status)
{
    return status->disk == MIRROR_DISK(ABSENT) && status->stored != NULL &&
           !status->stored->active && status->stored->peer == NULL;
}

/* Tells whether an operator has removed the nodes of the current sides after they had reported no
 * copy, and nothing is known to need the mirror. */
static bool is_given_up(const struct look *l)
{
    for (size_t i = 0; i < l->m->n_sides; i++) {
        if (l->m->sides[i]->whole)
            return false;
    }
    return mirrors_is_lost(l->env->store, l->m) && l->need.service_count == 0 &&
           !mirrors_has_data(l->env->store, l->m, false);
}

/* Tells whether all hosts have reported, and none has a disk: the mirror was removed after the
 * backup. An incomplete disk can never serve, and counts only until the mirror is given up. */
static bool is_gone(const struct look *l)
{
    const bool given_up = is_given_up(l);

    for (size_t i = 0; i < l->m->n_sides; i++) {
        if (look_report(l, l->m->sides[i]->node_id) == NULL &&
            !(given_up && node_of(l->env->store, l->m->sides[i]) == NULL))
            return false;
    }
    for (size_t at = 0; at < l->k->report_count; at++) {
        const Skep__MirrorReport *report = l->k->reports[at].message;

        for (size_t i = 0; i < report->n_statuses; i++) {
            const Skep__MirrorStatus *s = report->statuses[i];

            if (same(s->id, l->m->id) && !is_deleted(s) &&
                !(given_up && s->disk == MIRROR_DISK(PARTIAL)))
                return false;
        }
    }
    return all_have_reported(l);
}

/* Tells whether the lost managers had replaced the disk before the epoch that the sides have
 * confirmed. Any other disk without a record may have data that the mirror never had. */
static bool was_replaced(const struct look *l, const struct report *r, const Skep__MirrorStatus *s)
{
    const Skep__MirrorSide *own = s->stored != NULL ? s->stored->own : NULL;
    const uint64_t confirmed = l->memo->confirmed_epoch;

    return same(s->id, l->m->id) && own != NULL && is_plausible(own) && !is_deleted(s) &&
           same(own->node_id, r->node.s) && s->epoch <= confirmed &&
           s->epoch / EPOCH_GAP == confirmed / EPOCH_GAP &&
           mirror_side_on(l->m, r->node.s) == NULL &&
           mirror_former_side_on(l->m, r->node.s) == NULL;
}

/* Records the disks that came and went after the backup. They may be whole without saying so, and
 * are therefore left alone until the mirror has two current copies. */
static void find_former_sides(struct look *l)
{
    const struct data_facts d = mirrors_facts(l->env->store, l->m);

    if (l->memo->confirmed_epoch == 0 ||
        !mirror_side_can_serve(mirror_standby_side(l->m), d.second))
        return;
    for (const struct report *r = l->k->reports; r < l->k->reports + l->k->report_count; r++) {
        for (size_t i = 0; i < r->message->n_statuses; i++) {
            const Skep__MirrorStatus *s = r->message->statuses[i];

            if (was_replaced(l, r, s))
                mirror_add_former(
                    l->env, l->arena, l->m,
                    (Skep__MirrorSide *)message_clone_arena(l->arena, &s->stored->own->base));
        }
    }
}

void doubt_await_disks(struct look *l, unsigned long long confirmed)
{
    for (size_t i = 0, n = l->m->n_sides; i < n + l->m->n_former_sides; i++) {
        Skep__MirrorSide *side = i < n ? l->m->sides[i] : l->m->former_sides[i - n];
        const Skep__MirrorStatus *s = l->forced ? NULL : look_status(l, side);

        if (confirmed == 0 && !mirrors_has_label(l->m, side->disk_id))
            continue;
        Skep__KeyValue *label = mirrors_set_label(l->arena, l->m, side->disk_id, true);

        if (label->value[0] == '\0') /* a later restore must not raise it above the disk's epoch */
            label->value = arena_printf(l->arena, "%llu", confirmed);
        if (s != NULL && s->stored != NULL && s->disk != MIRROR_DISK(ABSENT) &&
            mirror_side_is_current(s->stored->own) && s->epoch > strtoull(label->value, NULL, 0))
            side->whole = l->forked = true; /* it may not be attached, and then cannot say so */
        else if (l->forced || look_report(l, side->node_id) != NULL)
            mirrors_set_label(l->arena, l->m, side->disk_id, false);
    }
}

bool doubt_settle(struct look *l)
{
    Skep__Mirror *m = l->m;

    if (!doubt_applies(l->env->store, m) && !is_ahead(l, mirror_active_side(m)) &&
        !is_ahead(l, mirror_standby_side(m))) {
        m->generation = store_cluster(l->env->store)->generation;
        find_former_sides(l);
        doubt_await_disks(l, 0);
        return false;
    }
    const Skep__MirrorAssignment *latest = latest_stored(l);

    m->in_doubt = true;
    for (size_t i = 0; i < m->n_sides; i++)
        m->sides[i]->parted_count = 0; /* it may have caught up since the backup */
    if (latest != NULL)
        adopt(l, latest);
    /* An operator may go on without a host that has said that it has no copy. */
    for (size_t i = 0; i < m->n_sides; i++)
        m->sides[i]->whole &=
            look_report(l, m->sides[i]->node_id) == NULL || look_status(l, m->sides[i]) != NULL;
    /* The volumes' identities keep their tasks off the new disks. */
    if (!is_confirmed(l) && is_gone(l))
        mirror_take_step(l->env, l->arena, m, STEP_START_ANEW);
    m->in_doubt = !is_confirmed(l);
    mirrors_set_label(l->arena, m, MIRRORS_UNLISTED, m->in_doubt || m->formatted);
    if (!m->in_doubt) {
        m->generation = store_cluster(l->env->store)->generation;
        l->memo->confirmed_epoch = m->formatted ? m->epoch : 0;
        doubt_await_disks(l, l->memo->confirmed_epoch);
        m->epoch += EPOCH_GAP;
    }
    return true;
}

/* ---- mirrors that were created after the backup ---- */

/* Returns the assignment of a disk with a file system that no stored mirror has, or NULL. */
static const Skep__MirrorAssignment *unknown_of(const struct look *l, const struct report *r,
                                                const Skep__MirrorStatus *status)
{
    const struct store *s = l->env->store;
    const Skep__MirrorAssignment *as = status->stored;

    if (!doubt_is_restored(s) || as == NULL || !as->formatted ||
        status->disk == MIRROR_DISK(ABSENT) || !id_valid(as->id) || !same(as->id, status->id) ||
        mirrors_get(s, as->id) != NULL)
        return NULL;
    return volume_name_valid(as->name) && names_sides(l, as, r->node.s) ? as : NULL;
}

bool doubt_has_namesake(const struct look *l)
{
    for (size_t at = 0; at < l->k->report_count; at++) {
        const struct report *r = &l->k->reports[at];

        for (size_t i = 0; i < r->message->n_statuses; i++) {
            const Skep__MirrorAssignment *as = unknown_of(l, r, r->message->statuses[i]);

            if (as != NULL && strcasecmp(as->name, object_name(&l->m->base)) == 0)
                return true;
        }
    }
    return false;
}

/* Removes a mirror that no task has used, and leaves its name and its volumes to another one. */
static void make_way(const struct look *l, const Skep__Mirror *old, struct store_tx *tx)
{
    const struct mirrors_volumes volumes = mirrors_volumes_of(l->arena, l->env->store, old, false);
    Skep__Mirror *m = (Skep__Mirror *)message_clone_arena(l->arena, &old->base);

    m->spec->annotations->name = mirrors_retired_name(l->arena, old);
    (void)discard_mirror(l->env->store, m); /* it is not formatted */
    store_tx_update(tx, &m->base, old->meta->version, 0);
    for (size_t i = 0; i < volumes.count; i++) {
        Skep__Volume v = *volumes.items[i];

        v.mirror_id = l->m->id;
        store_tx_update(tx, &v.base, v.meta->version, 0);
    }
}

/* A namesake that has been through a doubt is from the backup. If it has data it keeps its name,
 * and the volumes move to it. One that was created since the restore stays alone (MIRRORS_SHADOWS),
 * because its tasks have begun with empty volumes. */
static bool take_in(struct look *l, const Skep__MirrorAssignment *as, struct store_tx *tx)
{
    const struct store *s = l->env->store;
    const Skep__Mirror *namesake =
        (const Skep__Mirror *)store_find_name(s, SKEP__KIND__KIND_MIRROR, as->name);

    if (namesake != NULL &&
        (doubt_applies(s, namesake) || (namesake->formatted && namesake->epoch < EPOCH_GAP)))
        return false;
    l->m = mirrors_draft(l->arena, as->name, 0);
    l->m->id = as->id;
    adopt(l, as);
    l->m->spec->size_bytes = l->m->size_bytes;
    l->m->in_doubt = true;
    mirrors_set_label(l->arena, l->m, MIRRORS_UNLISTED, true);
    mirrors_set_label(l->arena, l->m, MIRRORS_UNOWNED, true);
    if (namesake != NULL && namesake->formatted)
        l->m->spec->annotations->name = mirrors_retired_name(l->arena, l->m);
    else if (namesake != NULL)
        make_way(l, namesake, tx);
    mirrors_set_label(l->arena, l->m, MIRRORS_AWAITS_LIST, mirrors_retired_suffix(l->m) != NULL);
    store_tx_create(tx, &l->m->base);
    return true;
}

bool doubt_adopt_unknown(struct keeper *k, const struct core_env *env, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct look l = { .k = k, .env = env, .arena = &a };

    for (size_t at = 0; at < k->report_count; at++) {
        const struct report *r = &k->reports[at];

        for (size_t i = 0; i < r->message->n_statuses; i++) {
            const Skep__MirrorAssignment *as = unknown_of(&l, r, r->message->statuses[i]);

            if (as != NULL && level_of_cluster(env->store) >= LEVEL_6 &&
                store_count(env->store, SKEP__KIND__KIND_MIRROR) < MIRROR_PORT_COUNT &&
                take_in(&l, as, tx))
                return true;
        }
    }
    return false;
}
