#include "managerd/model/volume_identity.h"

#include <string.h>

#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/discard.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"

#define ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

enum { ID_PREFIX_CHARS_MIN = 6, CLOCK_ERROR_S = 24 * 3600 };

Skep__VolumeMark volume_mark_of(const Skep__Volume *v)
{
    return v->mark != NULL ? *v->mark : (Skep__VolumeMark)SKEP__VOLUME_MARK__INIT;
}

uint64_t volume_generation_max(const Skep__Volume *v)
{
    return MAX(volume_mark_of(v).generation, volume_mark_of(v).wanted_generation);
}

/* The cluster's generation is the second of its last restore, and a volume's is about the
 * millisecond at which it got its holder. */
bool volume_may_have_reached(const struct store *s, const Skep__Volume *v, uint64_t generation)
{
    uint64_t restored_s = store_cluster(s)->generation, known = volume_generation_max(v);

    return generation <= known ||
           (known / 1000 <= restored_s && generation / 1000 <= restored_s + CLOCK_ERROR_S);
}

Skep__VolumeMark *volume_expected(struct arena *a, const Skep__Volume *v)
{
    Skep__VolumeMark mark = volume_mark_of(v);

    for (size_t i = 0; i < v->n_copies; i++)
        mark.has_copy |=
            v->copies[i]->role == ROLE(STANDBY) && volume_copy_is_complete(v->copies[i]);
    return arena_dup(a, &mark, sizeof(mark));
}

/* Returns the volume that has left the node, where its tasks are about to be stopped, or NULL. */
static const Skep__Volume *volume_leaving(const struct store *s, const char *name,
                                          const char *node_id)
{
    for (const Skep__Volume *v = volume_first_named(s, name); v != NULL;
         v = volume_next_named(s, v)) {
        if (volume_copy_in_engine(v, node_id) != NULL)
            return v;
    }
    return NULL;
}

Skep__VolumeMark *volume_expected_on(struct arena *a, const struct store *s, const char *name,
                                     const char *node_id)
{
    const Skep__Volume *v = volume_on_node(s, name, node_id);

    if (v == NULL)
        v = volume_leaving(s, name, node_id);
    return v != NULL && v->n_claims > 0 && volume_has_existed(v) ? volume_expected(a, v) : NULL;
}

Skep__VolumeMark *volume_edit_mark(struct arena *a, Skep__Volume *v)
{
    const Skep__VolumeMark mark = volume_mark_of(v);

    v->mark = arena_dup(a, &mark, sizeof(mark));
    return v->mark;
}

void volume_edit_copies(struct arena *a, Skep__Volume *v)
{
    Skep__VolumeCopy **all = arena_array(a, v->n_copies + 1, sizeof(Skep__VolumeCopy *));

    for (size_t i = 0; i < v->n_copies; i++)
        all[i] = arena_dup(a, v->copies[i], sizeof(Skep__VolumeCopy));
    v->copies = all;
}

Skep__VolumeCopy *volume_add_copy(const struct core_env *env, struct arena *a, Skep__Volume *v,
                                  const Skep__VolumeHost *host)
{
    Skep__VolumeCopy *copy = MESSAGE_NEW(a, volume_copy);
    Skep__VolumeCopy **all = arena_array(a, v->n_copies + 1, sizeof(Skep__VolumeCopy *));
    const struct id id = id_from_prng(env->prng);

    copy->id = arena_strdup(a, id.s);
    copy->host = arena_dup(a, host, sizeof(*host));
    for (size_t i = 0; i < v->n_copies; i++)
        all[i] = v->copies[i];
    all[v->n_copies++] = copy;
    v->copies = all;
    return copy;
}

Skep__VolumeCopy *volume_supersede(const struct core_env *env, struct arena *a, Skep__Volume *v,
                                   const Skep__Volume *from)
{
    Skep__VolumeCopy *copy = volume_add_copy(env, a, v, from->holder);

    copy->role = ROLE(SUPERSEDED);
    copy->in_engine = true;
    copy->mirror_id = from->mirror_id;
    copy->size_bytes = from->size_bytes;
    copy->taken_at = env->wall_ns;
    copy->identity = volume_mark_of(from).identity;
    copy->generation = volume_mark_of(from).generation;
    return copy;
}

/* Any pass may have completed unnoticed, and each asks the holder for a later generation first. So
 * a copy's recorded time counts only if no generation beyond the kept one was asked for. */
void volume_go_on_with(const struct store *s, struct arena *a, Skep__Volume *v,
                       const Skep__VolumeCopy *kept)
{
    const bool all = kept == NULL || kept->generation < volume_generation_max(v);

    volume_edit_copies(a, v);
    for (size_t i = 0; i < v->n_copies; i++) {
        Skep__VolumeCopy *c = v->copies[i];

        /* Below level 5, the record of an unfinished copy could not say that it is absent. */
        if (c->role == ROLE(INCOMING) ? level_of_cluster(s) >= LEVEL_5
                                      : all || c->taken_at > kept->taken_at)
            discard_supersede_copy(c);
    }
}

void volume_take_copies(const struct core_env *env, struct arena *a, Skep__Volume *v,
                        const Skep__Volume *from)
{
    Skep__Volume former = *from;

    volume_cancel_refresh(a, &former);
    volume_go_on_with(env->store, a, &former, NULL);
    for (size_t i = 0; i < former.n_copies; i++) {
        /* After a restore of the managers, two records can list one copy. */
        if (volume_copy_get(v, former.copies[i]->id) == NULL)
            *volume_add_copy(env, a, v, former.copies[i]->host) = *former.copies[i];
    }
}

/* Refreshes add one at most every second, so they never catch up with the clock's milliseconds. */
void volume_outrank(const struct core_env *env, struct arena *a, Skep__Volume *v)
{
    if (level_of_cluster(env->store) < LEVEL_5)
        return;
    Skep__VolumeMark *mark = volume_edit_mark(a, v);
    uint64_t known = volume_generation_max(v);

    for (size_t i = 0; i < v->n_copies; i++)
        known = MAX(known, v->copies[i]->generation);
    mark->wanted_generation =
        MAX(known + 1, (uint64_t)MAX(env->wall_ns, (int64_t)0) / TEXT_NS_PER_MS);
}

void volume_cancel_refresh(struct arena *a, Skep__Volume *v)
{
    if (v->operation == NULL || v->operation->type != SKEP__VOLUME_OPERATION__TYPE__REFRESH)
        return;
    v->operation = NULL;
    volume_edit_copies(a, v);
    for (size_t i = 0; i < v->n_copies; i++) {
        if (v->copies[i]->role == ROLE(INCOMING))
            discard_copy(v->copies[i]);
    }
}

void volume_start_anew(const struct core_env *env, struct arena *a, Skep__Volume *v)
{
    volume_cancel_refresh(a, v);
    volume_go_on_with(env->store, a, v, NULL);
    v->missing = false;
    v->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
    v->seen_on = v->standby_error = v->edit_of = (char *)"";
    v->sent_at = 0;
    if (v->mark == NULL)
        return;
    volume_outrank(env, a, v);
    Skep__VolumeMark *mark = volume_edit_mark(a, v);
    mark->identity = (char *)"";
    mark->generation = 0;
    mark->filled = false;
}

char *volume_backup_source(const Skep__Volume *v)
{
    return v->edit_of[0] != '\0' ? v->edit_of : volume_mark_of(v).identity;
}

/* ---- finding data ---- */

Skep__VolumeCopy *volume_copy_get(const Skep__Volume *v, const char *copy_id)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        if (strcmp(v->copies[i]->id, copy_id) == 0)
            return v->copies[i];
    }
    return NULL;
}

const Skep__VolumeCopy *volume_copy_in_engine(const Skep__Volume *v, const char *node_id)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (c->in_engine && c->host != NULL && strcmp(c->host->node_id, node_id) == 0)
            return c;
    }
    return NULL;
}

bool volume_copy_is_complete(const Skep__VolumeCopy *c)
{
    return c->role != ROLE(INCOMING) && volume_copy_exists(c);
}

static bool is_of_volume(const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    return c->role != ROLE(SUPERSEDED) || strcmp(c->identity, volume_mark_of(v).identity) == 0;
}

/* Tells whether c was taken after the volume had left `old`. Its generation need not show that,
 * because a holder may have a full disk, or move before it is marked. */
static bool continues_after(const Skep__Volume *v, const Skep__VolumeCopy *c,
                            const Skep__VolumeCopy *old)
{
    return c->role != ROLE(SUPERSEDED) && old->role == ROLE(SUPERSEDED) &&
           c->taken_at > old->taken_at && old->generation < volume_mark_of(v).wanted_generation;
}

/* The time of a SUPERSEDED copy may only tell when it was found, so the generation comes first. */
static bool is_better(const Skep__Volume *v, const Skep__VolumeCopy *c,
                      const Skep__VolumeCopy *than)
{
    if (is_of_volume(v, c) != is_of_volume(v, than))
        return is_of_volume(v, c);
    if (continues_after(v, c, than) || continues_after(v, than, c))
        return than->role == ROLE(SUPERSEDED);
    if (c->generation != than->generation && c->generation != 0 && than->generation != 0)
        return c->generation > than->generation;
    if ((c->role == ROLE(SUPERSEDED)) != (than->role == ROLE(SUPERSEDED)))
        return than->role == ROLE(SUPERSEDED);
    return c->taken_at > than->taken_at;
}

static const Skep__VolumeCopy *best_copy_without(const struct store *s, const Skep__Volume *v,
                                                 const char *node_id)
{
    const Skep__VolumeCopy *best = NULL;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (volume_copy_is_complete(c) && store_node(s, c->host->node_id) != NULL &&
            strcmp(c->host->node_id, node_id) != 0 && (best == NULL || is_better(v, c, best)))
            best = c;
    }
    return best;
}

const Skep__VolumeCopy *volume_best_copy(const struct store *s, const Skep__Volume *v)
{
    return best_copy_without(s, v, "");
}

const Skep__VolumeCopy *volume_best_spare_copy(const struct store *s, const Skep__Volume *v)
{
    const char *holder = v->holder->node_id;

    return best_copy_without(s, v, node_is_down(store_node(s, holder)) ? holder : "");
}

/* A failover also keeps copies that seem older than its own. A script that names the node of the
 * standby copy does not expect one of them there. */
static bool yields_to_standby(const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const Skep__VolumeCopy *standby = volume_standby(v);

    return c->role == ROLE(SUPERSEDED) && v->last_move != NULL &&
           c->taken_at < v->last_move->taken_at && standby != NULL &&
           volume_copy_is_complete(standby) &&
           strcmp(standby->host->node_id, c->host->node_id) == 0;
}

int volume_find_copy(const Skep__Volume *v, const char *ref, const Skep__VolumeCopy **ret,
                     struct err *e)
{
    const Skep__VolumeCopy *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        bool named = (strcmp(c->host->hostname, ref) == 0 && !yields_to_standby(v, c)) ||
                     (strlen(ref) >= ID_PREFIX_CHARS_MIN && strncmp(c->id, ref, strlen(ref)) == 0);

        if (named && volume_copy_is_complete(c)) {
            found = c;
            count++;
        }
    }
    if (count != 1)
        return err_set(
            e, count == 0 ? ERR_NOT_FOUND : ERR_INVALID,
            "\"%.40s\" names %s of volume %.64s; 'ctl volume inspect' lists their nodes and IDs",
            ref, count == 0 ? "none of the complete copies" : "several copies", volume_name(v));
    *ret = found;
    return 0;
}

bool volume_is_gone(const struct store *s, const Skep__Volume *v)
{
    return volume_is_missing(v) || store_node(s, v->holder->node_id) == NULL;
}

bool volume_is_awaited(const struct store *s, const Skep__Volume *v)
{
    if (!volume_is_missing(v))
        return false;
    const struct volume_settings settings = volume_settings_of(s, v);

    return settings.in_use && settings.policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
}

/* Managers that were restored from before v got its identity find that on the copy which v left
 * behind when it moved. The copies of data that was given up have lower generations. */
static const Skep__VolumeCopy *copy_left_behind(const struct store *s, const Skep__Volume *v)
{
    if (v->mark == NULL || v->mark->identity[0] != '\0' || !volume_is_missing(v))
        return NULL;
    const Skep__VolumeCopy *c = volume_best_copy(s, v);

    return c != NULL && strcmp(c->host->node_id, v->holder->node_id) == 0 &&
                   c->generation >= MAX(volume_generation_max(v), (uint64_t)1)
               ? c
               : NULL;
}

const Skep__Volume *volume_twin(const struct store *s, const Skep__Volume *v)
{
    const Skep__VolumeCopy *left = copy_left_behind(s, v);
    const char *identity = left != NULL ? left->identity : volume_mark_of(v).identity;
    const Skep__Volume *best = NULL;

    for (const Skep__Volume *o = identity[0] != '\0' ? volume_first_named(s, volume_name(v)) : NULL;
         o != NULL; o = volume_next_named(s, o)) {
        bool free = o->n_claims == 0 && o->operation == NULL && !o->released && !o->missing;
        bool elsewhere = strcmp(o->holder->node_id, v->holder->node_id) != 0 ||
                         strcmp(o->mirror_id, v->mirror_id) != 0;

        if (free && elsewhere && store_node(s, o->holder->node_id) != NULL &&
            strcmp(volume_mark_of(o).identity, identity) == 0 &&
            (left == NULL || o->mark->generation >= left->generation) &&
            (volume_is_gone(s, v) || volume_may_have_reached(s, v, o->mark->generation)) &&
            (best == NULL || o->mark->generation > best->mark->generation))
            best = o;
    }
    return best;
}

bool volume_has_existed(const Skep__Volume *v)
{
    return strcmp(v->seen_on, v->holder->node_id) == 0 || volume_mark_of(v).identity[0] != '\0' ||
           volume_mark_of(v).filled;
}

bool volume_is_empty(const Skep__Volume *v)
{
    if (v->mark != NULL && strcmp(v->seen_on, v->holder->node_id) == 0)
        return !v->mark->filled;
    return v->size_bytes == 1; /* what an older agent measures */
}
