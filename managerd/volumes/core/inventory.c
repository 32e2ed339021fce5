#include "managerd/volumes/core/inventory.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/deleted_data.h"
#include "common/model/mirror.h"
#include "common/model/volume_mark.h"
#include "common/text_list.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"

struct entry {
    const char *name, *mirror_id;
    uint64_t size_bytes;
    const Skep__FoundMark *mark; /* NULL: the agent or the cluster is too old */
    bool remote, recorded;
};

struct recorder {
    const struct core_env *env;
    struct inventory *in;
    struct store_tx *tx;
    const Skep__Node *node;
    Skep__VolumeHost host;
    struct arena *arena;
    bool knows_marks;
    struct entry *entries; /* sorted by name and mirror */
    size_t count;
    size_t record_count; /* of this node */
};

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = strcmp(x->name, y->name);

    return order != 0 ? order : strcmp(x->mirror_id, y->mirror_id);
}

static struct entry *find_entry(const struct recorder *r, const char *name, const char *mirror_id)
{
    const struct entry key = { .name = name, .mirror_id = mirror_id };

    return bsearch(&key, r->entries, r->count, sizeof(key), compare_entries);
}

bool inventory_covers(const struct store *s, const struct inventory *in, const char *mirror_id)
{
    const Skep__Mirror *m = mirrors_get(s, mirror_id);

    if (m == NULL)
        return mirror_id[0] == '\0';
    return !MIRROR_IS(m, REMOVING) && strcmp(m->active_node_id, in->node_id) == 0 &&
           text_list_has(in->request->mounted_mirrors, in->request->n_mounted_mirrors, mirror_id);
}

static bool is_here(const struct recorder *r, const Skep__VolumeHost *host)
{
    return host != NULL && strcmp(host->node_id, r->node->id) == 0;
}

/* Tells whether the volume may have appeared after the engine was asked for its list. */
static bool is_inconclusive(const struct recorder *r, const Skep__Volume *v)
{
    return volume_moving(v) != NULL || v->meta->version > r->in->request->since ||
           restore_holds_volume(r->env->store, volume_name(v));
}

/* Every change goes through the log, so small ones are left out. */
static bool size_differs(uint64_t stored, uint64_t now)
{
    return now != 0 && MAX(stored, now) - MIN(stored, now) > stored / 20;
}

/* Tells whether a service has run on the volume since it was created or last had 0 replicas. A
 * volume that is removed just before `stack deploy` or a scale-up may be reported only afterwards.
 */
static bool is_needed(const struct recorder *r, const Skep__Volume *v)
{
    const struct store *s = r->env->store;
    struct store_iter it;

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service == NULL)
            continue;
        int64_t age_s = (r->env->wall_ns - service->meta->created_at) / 1000000000;
        if (!r->in->request->continuous && (age_s < 0 || age_s >= INVENTORY_NEW_SERVICE_S))
            return true;
        for (const Skep__Task *t =
                 r->in->request->continuous ? store_service_tasks(s, service->id, &it) : NULL;
             t != NULL; t = store_iter_next(&it)) {
            if (t->desired_state < SKEP__TASK_STATE__TASK_REMOVE &&
                (t->running_at != 0 ||
                 t->attempt > MIN(store_service_task_count(s, service->id), (size_t)2)))
                return true;
        }
    }
    return false;
}

/* Tells whether the data is gone because somebody wanted that, and no standby copy says otherwise.
 */
static bool was_given_up(const struct recorder *r, const Skep__Volume *v, Skep__VolumeLoss loss)
{
    bool removed = loss == SKEP__VOLUME_LOSS__LOSS_REMOVED || loss == SKEP__VOLUME_LOSS__LOSS_OTHER;
    bool watched = r->in->request->continuous || volume_mark_of(v).identity[0] == '\0';

    return v->n_claims == 0 || (removed && watched && !v->missing && !is_needed(r, v) &&
                                !volume_expected(r->arena, v)->has_copy);
}

/* Records that the node does not have v's data. Returns whether v begins anew. */
static bool note_loss(struct recorder *r, Skep__Volume *v, Skep__VolumeLoss loss)
{
    v->size_bytes = 0;
    if (was_given_up(r, v, loss)) {
        volume_start_anew(r->env, r->arena, v);
        if (r->knows_marks && v->n_claims > 0)
            v->reset_at = r->env->wall_ns;
        return true;
    }
    v->seen_on = r->node->id;
    v->missing = true;
    if (r->knows_marks)
        v->loss = loss;
    return false;
}

static void take_mark(const struct recorder *r, Skep__Volume *v, const Skep__FoundMark *found)
{
    Skep__VolumeMark *mark = volume_edit_mark(r->arena, v);

    mark->identity = found->identity;
    mark->generation =
        MIN(found->generation, (uint64_t)INT64_MAX / 2); /* it must be able to rise */
    /* The files were copied, as to a new data-root. The next generation names their new folder. */
    if (found->other_folder && !found->empty && v->n_claims > 0)
        mark->wanted_generation = MAX(mark->wanted_generation, mark->generation + 1);
    mark->filled = !found->empty;
    v->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
}

static void note_present(const struct recorder *r, Skep__Volume *v, struct entry *listed)
{
    listed->recorded = true;
    v->seen_on = r->node->id;
    v->missing = false;
    if (listed->mark != NULL && !listed->remote)
        take_mark(r, v, listed->mark);
    if (size_differs(v->size_bytes, listed->size_bytes))
        v->size_bytes = listed->size_bytes;
    /* A mount of an external volume does not say what kind of storage it is. */
    if (v->remote != listed->remote && v->n_copies == 0 && v->operation == NULL) {
        v->remote = v->released = listed->remote;
        v->n_claims = 0;
    }
}

/* Tells whether the node has another claim's data in place of v, which no service uses. The
 * managers have missed that move because they were restored. */
static bool has_made_way(const struct store *s, const Skep__Volume *v, const Skep__FoundMark *found)
{
    for (const Skep__Volume *o = volume_first_named(s, volume_name(v)); o != NULL;
         o = volume_next_named(s, o)) {
        if (o->n_claims > 0 && found->identity[0] != '\0' &&
            strcmp(volume_mark_of(o).identity, found->identity) == 0)
            return strcmp(volume_mark_of(v).identity, found->identity) != 0 &&
                   !volume_settings_of(s, v).in_use;
    }
    return false;
}

/* Changes v, under whose name the node lists a volume. */
static void note_listed(struct recorder *r, Skep__Volume *v, struct entry *listed)
{
    Skep__VolumeMark *expected = volume_expected(r->arena, v);

    listed->recorded = true;
    if (volume_is_deleted(v) && volume_copy_in_engine(v, r->node->id) != NULL)
        return;
    if (listed->mark == NULL) {
        note_present(r, v, listed);
        return;
    }
    if (r->in->request->continuous && !v->missing && !listed->mark->other_folder)
        expected->filled = false; /* if it is empty now, its program has emptied it */
    Skep__VolumeLoss loss = volume_mark_compare(expected, listed->mark);

    /* A volume that was lost before it had an identity is not back just because its name is. */
    if (v->missing && expected->identity[0] == '\0' && expected->has_copy && listed->mark->empty)
        loss = SKEP__VOLUME_LOSS__LOSS_EMPTY;
    bool news = loss != SKEP__VOLUME_LOSS__LOSS_NONE || v->missing ||
                strcmp(expected->identity, listed->mark->identity) != 0 ||
                (listed->mark->empty && volume_mark_of(v).filled);
    if (news && is_inconclusive(r, v)) {
        r->in->again = true;
        return;
    }
    if (news && has_made_way(r->env->store, v, listed->mark)) {
        v->n_claims = 0;
        v->released = false;
    }
    if (loss == SKEP__VOLUME_LOSS__LOSS_NONE || note_loss(r, v, loss))
        note_present(r, v, listed);
}

/* Changes v, which the node does not list. Returns false when its record is to be removed. */
static bool note_absent(struct recorder *r, Skep__Volume *v)
{
    bool seen = volume_has_existed(v);
    bool kept = v->n_copies > 0 || volume_settings_of(r->env->store, v).in_use;

    bool unlisted = volume_name_is_random(volume_name(v)) ? !r->in->request->has_all_anonymous
                                                          : r->in->request->truncated;

    if (!unlisted && mirror_moves_void_claim(r->env->store, v, r->in) && !is_inconclusive(r, v))
        return false;
    if (unlisted || (kept && (!seen || (v->missing && v->loss <= SKEP__VOLUME_LOSS__LOSS_REMOVED))))
        return true;
    if (is_inconclusive(r, v)) {
        r->in->again = true;
        return true;
    }
    return !note_loss(r, v, SKEP__VOLUME_LOSS__LOSS_REMOVED) || kept;
}

static void rebind_copies(struct recorder *r, Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        if (v->copies[i]->host == NULL || v->copies[i]->mirror_id[0] != '\0' ||
            !volume_host_is_back(r->env->store, v->copies[i]->host, r->node, false))
            continue;
        volume_edit_copies(r->arena, v);
        v->copies[i]->host = &r->host;
    }
}

static void note_copies(struct recorder *r, Skep__Volume *v)
{
    Skep__Volume changed = *v;

    if (!r->knows_marks || !r->in->request->has_all_copies ||
        v->n_copies + r->in->request->n_copies == 0 ||
        (v->n_copies + v->n_claims == 0 && !is_here(r, v->holder)))
        return;
    inventory_copies(r->env, r->in, r->arena, &changed);
    if (!is_inconclusive(r, v))
        *v = changed;
    else if (!message_equal(&changed.base, &v->base))
        r->in->again = true;
}

/* Returns what the node lists under v's name on another of its disks, unless that has a record, as
 * a volume or as a copy which has yet to be set aside; or NULL. */
static struct entry *find_namesake(const struct recorder *r, const Skep__Volume *v)
{
    const Skep__VolumeInventoryRequest *req = r->in->request;
    struct entry *found = v->mirror_id[0] != '\0' ? find_entry(r, volume_name(v), "") : NULL;

    for (size_t i = 0; found == NULL && i < req->n_mounted_mirrors; i++) {
        if (strcmp(req->mounted_mirrors[i], v->mirror_id) != 0)
            found = find_entry(r, volume_name(v), req->mounted_mirrors[i]);
    }
    if (volume_copy_in_engine(v, r->node->id) != NULL)
        return NULL;
    for (const Skep__Volume *o = found != NULL ? volume_first_named(r->env->store, found->name)
                                               : NULL;
         o != NULL; o = volume_next_named(r->env->store, o)) {
        if (strcmp(o->mirror_id, found->mirror_id) == 0 &&
            (o->mirror_id[0] != '\0' || is_here(r, o->holder)))
            return NULL;
    }
    return found != NULL && !found->remote && found->mark != NULL ? found : NULL;
}

/* Tells whether `other` continues the data that lies where v's record says. */
static bool is_later(const struct store *s, const Skep__Volume *v, const Skep__FoundMark *other,
                     const Skep__FoundMark *own)
{
    return own != NULL && !other->empty && other->generation > own->generation &&
           strcmp(other->identity, volume_mark_of(v).identity) == 0 &&
           other->generation >= volume_generation_max(v) &&
           volume_may_have_reached(s, v, other->generation);
}

static bool is_earlier(const Skep__FoundMark *other, const Skep__FoundMark *own)
{
    return own != NULL && other->generation < own->generation &&
           strcmp(other->identity, own->identity) == 0;
}

/* Tells whether v's record knows `other` as data that the volume has left behind. What restored
 * managers have missed has a later generation. */
static bool is_outdated(const Skep__Volume *v, const Skep__FoundMark *other)
{
    if (other->identity[0] == '\0')
        return false;
    if (strcmp(other->identity, volume_mark_of(v).identity) == 0)
        return other->generation < volume_mark_of(v).generation;
    for (size_t i = 0; i < v->n_copies; i++) {
        if (strcmp(other->identity, v->copies[i]->identity) == 0)
            return other->generation < volume_generation_max(v);
    }
    return false;
}

/* Tells whether v went to `other` before its host deleted the mirror, which it will never list. */
static bool has_left_mirror(const struct store *s, const Skep__Volume *v, const struct entry *other)
{
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);
    const Skep__MirrorSide *side = m != NULL ? mirror_active_side(m) : NULL;
    const Skep__FoundMark known = { .generation = volume_mark_of(v).generation };

    return side != NULL && !side->whole && is_later(s, v, other->mark, &known);
}

static bool is_in_transit(const struct recorder *r, const char *name);

/* The data may lie on another disk than the record says: a task or an archive has created it there,
 * or restored managers have missed its move. The record follows, and the marks then tell whether it
 * is the right data. Other data that hides a mirrored volume is set aside, and so is outdated
 * data on a mirror of any node: with a record of its own, it would draw the volume's tasks. */
static void note_namesake(struct recorder *r, Skep__Volume *v)
{
    const struct store *s = r->env->store;
    struct entry *other = find_namesake(r, v);
    /* The mirror may have failed over before an anonymous volume was listed. */
    bool here = is_here(r, v->holder) || (v->anonymous && !volume_has_existed(v));
    bool outdated = other != NULL && other->mirror_id[0] != '\0' && v->n_claims > 0 &&
                    is_outdated(v, other->mark);

    /* A stray volume's record must not follow the data that a move has just put in its place. */
    if (other == NULL || (!here && !outdated) ||
        (v->n_claims == 0 && is_in_transit(r, other->name)))
        return;
    other->recorded |= outdated;
    if (here && !inventory_covers(s, r->in, v->mirror_id) && !has_left_mirror(s, v, other)) {
        r->in->missing = true; /* `other` gets no record until the mirror is listed or moves */
        return;
    }
    const struct entry *own = find_entry(r, volume_name(v), v->mirror_id);

    if (is_inconclusive(r, v)) {
        r->in->again = true;
    } else if (here && (own == NULL || is_later(s, v, other->mark, own->mark))) {
        if (own != NULL && v->n_copies < INVENTORY_COPIES_MAX)
            volume_supersede(r->env, r->arena, v, v)->generation = own->mark->generation;
        v->mirror_id = (char *)other->mirror_id;
        v->holder = &r->host;
    } else if ((outdated || other->mirror_id[0] == '\0' || is_earlier(other->mark, own->mark)) &&
               v->n_claims > 0 && v->n_copies < INVENTORY_COPIES_MAX) {
        Skep__VolumeCopy *c = volume_supersede(r->env, r->arena, v, v);

        c->host = &r->host;
        c->mirror_id = (char *)other->mirror_id;
        c->size_bytes = other->size_bytes;
        c->identity = other->mark->identity;
        c->generation = other->mark->generation;
    }
}

static void store_changes(struct recorder *r, const Skep__Volume *old, const Skep__Volume *v)
{
    if (!message_equal(&v->base, &old->base))
        store_tx_update(r->tx, &v->base, v->meta->version, 0);
}

static void update_record(struct recorder *r, const Skep__Volume *old)
{
    Skep__Volume v = *old;

    rebind_copies(r, &v);
    note_copies(r, &v);
    note_namesake(r, &v);
    struct entry *listed = find_entry(r, volume_name(old), v.mirror_id);

    if (v.mirror_id[0] != '\0' &&
        (!is_here(r, v.holder) || !inventory_covers(r->env->store, r->in, v.mirror_id))) {
        store_changes(r, old, &v);
        return;
    }
    /* A listed volume that has its own record may be the successor of an unclaimed one. */
    bool has_data = listed != NULL &&
                    (v.n_claims > 0 || !volume_on_node(r->env->store, listed->name, r->node->id));

    if (volume_host_is_back(r->env->store, v.holder, r->node, has_data)) {
        if (strcmp(v.seen_on, v.holder->node_id) == 0)
            v.seen_on = r->node->id;
        v.holder = &r->host;
    } else if (!is_here(r, v.holder) && v.n_copies == 0) {
        return;
    }
    /* Tasks start as soon as the record names this node and engine, so the list must be conclusive.
     */
    if (is_here(r, v.holder) && listed == NULL && is_inconclusive(r, old) &&
        (!is_here(r, old->holder) || volume_is_in_doubt(old, r->node))) {
        r->in->again = true;
        return;
    }
    if (is_here(r, v.holder)) {
        v.holder = &r->host; /* the host may have been renamed, or its agent upgraded */
        r->record_count++;
    }
    if (is_here(r, v.holder) && listed != NULL) {
        note_listed(r, &v, listed);
    } else if (is_here(r, v.holder) && !note_absent(r, &v)) {
        store_tx_remove(r->tx, SKEP__KIND__KIND_VOLUME, v.id, v.meta->version);
        return;
    }
    r->in->missing |= is_here(r, v.holder) && v.missing && v.n_claims > 0;
    store_changes(r, old, &v);
}

/* Tells whether the entry's name is taken: a node has one record for each name, and so has a
 * mirror. The record may just be changing its holder. */
static bool has_record(const struct recorder *r, const struct entry *listed)
{
    const struct store *s = r->env->store;

    for (const Skep__Volume *v = volume_first_named(s, listed->name); v != NULL;
         v = volume_next_named(s, v)) {
        if (strcmp(v->mirror_id, listed->mirror_id) == 0 ? v->mirror_id[0] != '\0'
                                                         : is_here(r, v->holder))
            return true;
    }
    /* Of two new ones, the mirror's comes later, and is recorded. */
    return listed + 1 < r->entries + r->count && strcmp(listed[1].name, listed->name) == 0;
}

/* Tells whether a volume of this name is, or was when the list was made, on its way to or from the
 * node. The engine's volume there is then no volume of its own. */
static bool is_in_transit(const struct recorder *r, const char *name)
{
    /* A list can arrive after a drill has removed both the volume and its record. */
    if (restore_holds_volume(r->env->store, name) ||
        (drill_owns(r->env->store, name) && r->in->request->since < store_version(r->env->store))) {
        r->in->again = true;
        return true;
    }
    for (const Skep__Volume *v = volume_first_named(r->env->store, name); v != NULL;
         v = volume_next_named(r->env->store, v)) {
        bool found = volume_holds_tasks(v) && is_here(r, v->operation->target);

        r->in->again |= found; /* to confirm the volume once it is this node's */
        for (size_t i = 0; i < v->n_copies; i++) {
            bool here = is_here(r, v->copies[i]->host);
            bool outdated = here && v->meta->version > r->in->request->since;

            r->in->again |= outdated;
            found |= outdated || (here && v->copies[i]->in_engine);
        }
        if (found)
            return true;
    }
    return false;
}

/* No task reports the anonymous volume of a container that has never started. */
static bool is_named_by_agent(const struct store *s, const char *name)
{
    for (const char *dot = strchr(name, '.'); dot != NULL; dot = strchr(dot + 1, '.')) {
        CLEANUP_FREE char *owner = xasprintf("%.*s", (int)(dot - name), name);
        const Skep__Service *service = store_service_named(s, owner);

        if (service != NULL && compose_keeps_replicas(service->spec) &&
            volume_name_is_anonymous(name, owner))
            return true;
    }
    return false;
}

static void add_record(struct recorder *r, struct entry *listed)
{
    Skep__Volume v = volume_draft(r->arena, r->env->prng, listed->name, r->node);

    v.anonymous = r->knows_marks && is_named_by_agent(r->env->store, listed->name);
    v.mirror_id = (char *)listed->mirror_id;
    note_present(r, &v, listed);
    store_tx_create(r->tx, &v.base);
    r->record_count++;
}

static bool mark_is_valid(const Skep__FoundMark *m)
{
    return m != NULL && (m->identity[0] == '\0' || id_valid(m->identity)) &&
           m->generation < INT64_MAX;
}

static int check_copies(const Skep__VolumeInventoryRequest *req, struct err *e)
{
    for (size_t i = 0; i < req->n_copies; i++) {
        if (i == INVENTORY_LISTED_MAX || !id_valid(req->copies[i]->id) ||
            !mark_is_valid(req->copies[i]->mark))
            return err_set(e, ERR_INVALID, "copies[%zu]: invalid, or one too many", i);
    }
    return 0;
}

static int read_entries(struct recorder *r, struct arena *a, struct err *e)
{
    const Skep__VolumeInventoryRequest *req = r->in->request;

    if (req->n_volumes > INVENTORY_LISTED_MAX || req->n_anonymous > INVENTORY_LISTED_MAX)
        return err_set(e, ERR_TOO_BIG, "volumes: more than %d", INVENTORY_LISTED_MAX);
    if (req->n_mounted_mirrors > MIRROR_PORT_COUNT)
        return err_set(e, ERR_TOO_BIG, "mounted_mirrors: more than %d", MIRROR_PORT_COUNT);
    r->entries = arena_array(a, req->n_volumes + req->n_anonymous + 1, sizeof(*r->entries));
    for (size_t i = 0; i < req->n_volumes + req->n_anonymous; i++) {
        bool named = i < req->n_volumes;
        const Skep__InventoryVolume *v =
            named ? req->volumes[i] : req->anonymous[i - req->n_volumes];

        if (volume_name_valid(v->name) && inventory_covers(r->env->store, r->in, v->mirror_id))
            r->entries[r->count++] =
                (struct entry){ .name = v->name,
                                .mirror_id = v->mirror_id,
                                .size_bytes = v->size_bytes,
                                .remote = v->remote,
                                .mark = r->knows_marks && mark_is_valid(v->mark) ? v->mark : NULL,
                                .recorded = !named && v->mirror_id[0] == '\0' &&
                                            (v->mark == NULL || v->mark->identity[0] == '\0') };
    }
    qsort(r->entries, r->count, sizeof(*r->entries), compare_entries);
    for (size_t i = 1; i < r->count; i++) {
        if (compare_entries(&r->entries[i - 1], &r->entries[i]) == 0)
            return err_set(e, ERR_INVALID, "volumes: %.100s is listed twice", r->entries[i].name);
    }
    return check_copies(req, e);
}

static bool lists_any_on(const struct recorder *r, const Skep__Mirror *m)
{
    for (size_t i = 0; i < r->count; i++) {
        if (strcmp(r->entries[i].mirror_id, m->id) == 0)
            return true;
    }
    return false;
}

/* Tells whether the list lets a mirror go. It must have been made after the mirror lost its name.
 * Nothing tells the host of that, so it repeats the list of an empty mirror. */
static bool proves_empty(struct recorder *r, const Skep__Mirror *m)
{
    const Skep__VolumeInventoryRequest *req = r->in->request;

    if (!inventory_covers(r->env->store, r->in, m->id) || req->truncated || lists_any_on(r, m))
        return false;
    r->in->missing = true;
    return mirrors_has_label(m, MIRRORS_AWAITS_LIST) && m->meta->version <= req->since;
}

/* Restored managers know what lies on a mirror once a list of it has had no news. */
static void note_mirrors(struct recorder *r)
{
    const struct store *s = r->env->store;
    const Skep__VolumeInventoryRequest *req = r->in->request;
    bool has_news = r->in->again || store_tx_action_count(r->tx) > 0;

    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        bool is_empty = proves_empty(r, m);

        if (!(is_empty || mirrors_has_label(m, MIRRORS_UNLISTED)) ||
            !text_list_has(req->mounted_mirrors, req->n_mounted_mirrors, m->id))
            continue;
        if (has_news || MIRROR_IS(m, IN_DOUBT) || !inventory_covers(s, r->in, m->id)) {
            r->in->again = true;
            continue;
        }
        Skep__Mirror *draft = (Skep__Mirror *)message_clone_arena(r->arena, &m->base);

        mirrors_set_label(r->arena, draft, MIRRORS_UNLISTED, false);
        if (is_empty)
            mirrors_set_label(r->arena, draft, MIRRORS_AWAITS_LIST, false);
        store_tx_update(r->tx, &draft->base, m->meta->version, 0);
    }
    /* The list may have come before the report that makes the leader adopt the mirror. */
    for (size_t i = 0; i < req->n_mounted_mirrors; i++) {
        const Skep__Mirror *m = mirrors_get(s, req->mounted_mirrors[i]);

        r->in->again |= m == NULL || m->generation != store_cluster(s)->generation;
    }
}

int inventory_record(const struct core_env *env, struct inventory *in, struct store_tx *tx,
                     struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct store *s = env->store;
    struct recorder r = { .env = env,
                          .in = in,
                          .tx = tx,
                          .arena = &a,
                          .knows_marks = level_of_cluster(s) >= LEVEL_5,
                          .node = store_node(s, in->node_id) };
    size_t total = store_count(s, SKEP__KIND__KIND_VOLUME);

    if (r.node == NULL)
        return err_set(e, ERR_NOT_FOUND, "node %s not found", in->node_id);
    int rc = read_entries(&r, &a, e);

    in->again = level_of_cluster(s) < LEVEL_4 || r.node->description == NULL ||
                r.node->description->engine == NULL;
    if (rc < 0 || in->again)
        return rc;
    r.host = volume_host_of(r.node);
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && !store_tx_full(tx); o = store_next(s, o))
        update_record(&r, (const Skep__Volume *)o);
    for (size_t i = 0; i < r.count && !store_tx_full(tx); i++) {
        if (r.record_count >= INVENTORY_NODE_MAX || total >= INVENTORY_CLUSTER_MAX)
            break;
        if (!r.entries[i].recorded && !has_record(&r, &r.entries[i]) &&
            !is_in_transit(&r, r.entries[i].name)) {
            add_record(&r, &r.entries[i]);
            total++;
        }
    }
    note_mirrors(&r);
    /* The marks are taken as soon as the cluster has their level. */
    in->again |=
        store_tx_full(tx) || (in->request->has_all_copies && r.count > 0 && !r.knows_marks);
    return 0;
}
