#include "managerd/store/volume_identity.h"

#include <string.h>

#include "common/text.h"
#include "managerd/store/levels.h"
#include "managerd/store/volume_use.h"

#define ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

enum { ID_PREFIX_CHARS_MIN = 6 };

Skep__VolumeMark volume_mark_of(const Skep__Volume *v)
{
    return v->mark != NULL ? *v->mark : (Skep__VolumeMark)SKEP__VOLUME_MARK__INIT;
}

Skep__VolumeMark *volume_expected(struct arena *a, const Skep__Volume *v)
{
    Skep__VolumeMark mark = volume_mark_of(v);

    for (size_t i = 0; i < v->n_copies; i++)
        mark.has_copy |=
            v->copies[i]->role == ROLE(STANDBY) && volume_copy_is_complete(v->copies[i]);
    return arena_dup(a, &mark, sizeof(mark));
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
    Skep__VolumeCopy *copy = ARENA_NEW(a, Skep__VolumeCopy);
    Skep__VolumeCopy **all = arena_array(a, v->n_copies + 1, sizeof(Skep__VolumeCopy *));
    const struct id id = id_from_prng(env->prng);

    skep__volume_copy__init(copy);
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
    copy->size_bytes = from->size_bytes;
    copy->taken_at = env->wall_ns;
    copy->identity = volume_mark_of(from).identity;
    copy->generation = volume_mark_of(from).generation;
    return copy;
}

/* Refreshes add one at most every second, so they never catch up with the clock's milliseconds. */
void volume_outrank(const struct core_env *env, struct arena *a, Skep__Volume *v)
{
    if (level_of_cluster(env->store) < LEVEL_5)
        return;
    Skep__VolumeMark *mark = volume_edit_mark(a, v);
    uint64_t known = MAX(mark->generation, mark->wanted_generation);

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
    for (size_t i = 0; i < v->n_copies; i++)
        v->copies[i]->removing |= v->copies[i]->role == ROLE(INCOMING);
}

void volume_start_anew(const struct core_env *env, struct arena *a, Skep__Volume *v)
{
    volume_cancel_refresh(a, v);
    volume_edit_copies(a, v);
    for (size_t i = 0; i < v->n_copies; i++) {
        if (v->copies[i]->role != ROLE(INCOMING))
            v->copies[i]->role = ROLE(SUPERSEDED);
    }
    v->missing = false;
    v->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
    v->seen_on = v->standby_error = (char *)"";
    if (v->mark == NULL)
        return;
    volume_outrank(env, a, v);
    Skep__VolumeMark *mark = volume_edit_mark(a, v);
    mark->identity = (char *)"";
    mark->generation = 0;
    mark->filled = false;
}

/* ---- finding data ---- */

bool volume_copy_is_complete(const Skep__VolumeCopy *c)
{
    return c->role != ROLE(INCOMING) && !c->removing && !c->absent;
}

static int rank_of(const struct store *s, const Skep__VolumeCopy *c)
{
    const Skep__Node *node = store_node(s, c->host->node_id);

    if (node == NULL || !volume_copy_is_complete(c))
        return 0;
    return c->role == ROLE(SUPERSEDED) ? 1 : 2;
}

const Skep__VolumeCopy *volume_best_copy(const struct store *s, const Skep__Volume *v)
{
    const Skep__VolumeCopy *best = NULL;
    int best_rank = 0;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        int rank = rank_of(s, c);

        if (rank > best_rank ||
            (best != NULL && rank == best_rank && c->taken_at > best->taken_at)) {
            best = c;
            best_rank = rank;
        }
    }
    return best;
}

int volume_find_copy(const Skep__Volume *v, const char *ref, const Skep__VolumeCopy **ret,
                     struct err *e)
{
    const Skep__VolumeCopy *found = NULL;
    size_t count = 0;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        bool named = strcmp(c->host->hostname, ref) == 0 ||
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

const Skep__Volume *volume_twin(const struct store *s, const Skep__Volume *v)
{
    const char *identity = volume_mark_of(v).identity;
    const Skep__Volume *best = NULL;

    for (const Skep__Volume *o = identity[0] != '\0' ? volume_first_named(s, volume_name(v)) : NULL;
         o != NULL; o = volume_next_named(s, o)) {
        bool free = o->n_claims == 0 && o->n_copies == 0 && o->operation == NULL && !o->released &&
                    !o->missing;

        if (free && strcmp(o->holder->node_id, v->holder->node_id) != 0 &&
            store_node(s, o->holder->node_id) != NULL &&
            strcmp(volume_mark_of(o).identity, identity) == 0 &&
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
