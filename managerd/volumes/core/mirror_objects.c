/* Keeps the Mirror objects in line with what services ask for. managerd/mirrors gives them hosts.
 */
#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

struct wish {
    const char *name, *stack;
    uint64_t size_bytes;
};

struct wishes {
    struct wish *items;
    size_t count;
};

static struct wish *find_wish(const struct wishes *all, const char *name)
{
    for (size_t i = 0; i < all->count; i++) {
        if (strcasecmp(all->items[i].name, name) == 0)
            return &all->items[i];
    }
    return NULL;
}

static struct wishes gather_wishes(struct run *r)
{
    const struct store *s = r->env->store;
    struct wishes all = {
        arena_array(&r->arena, store_count(s, SKEP__KIND__KIND_SERVICE) + 1, sizeof(struct wish)), 0
    };

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const Skep__ServiceSpec *spec = service->spec;
        const char *name = mirror_name_of_spec(spec);

        if (name == NULL)
            continue;
        struct wish *w = find_wish(&all, name);

        if (w == NULL) {
            w = &all.items[all.count++];
            *w = (struct wish){ name, mirrors_stack_of_spec(spec), 0 };
        }
        w->size_bytes = MAX(w->size_bytes, spec->mirror->size_bytes);
    }
    return all;
}

static void create(struct run *r, const struct wish *w)
{
    Skep__Mirror *m = mirrors_draft(&r->arena, w->name, w->size_bytes);

    m->id = arena_strdup(&r->arena, id_from_prng(r->env->prng).s);
    m->stack = (char *)w->stack;
    m->generation = store_cluster(r->env->store)->generation;
    store_tx_create(r->tx, &m->base);
}

/* A mirror gives its name up before it goes, because its removal may wait for a host that is down.
 */
static void keep(struct run *r, const Skep__Mirror *old, const struct wish *w)
{
    const struct store *s = r->env->store;
    bool needless = w == NULL ? !mirrors_has_data(s, old, false) && !mirrors_may_hide_data(s, old)
                              : mirrors_is_lost(s, old) && !mirrors_has_data(s, old, true);
    Skep__Mirror *m = (Skep__Mirror *)message_clone_arena(&r->arena, &old->base);

    if (needless && (mirrors_retired_suffix(old) == NULL || w != NULL)) {
        m->spec->annotations->name = mirrors_retired_name(&r->arena, old);
        mirrors_set_label(&r->arena, m, MIRRORS_AWAITS_LIST, true);
    } else if (needless) {
        if (!discard_mirror(s, m))
            return;
    } else if (w != NULL && w->size_bytes > m->spec->size_bytes) {
        m->spec->size_bytes = w->size_bytes;
    } else if (w == NULL || !mirrors_has_label(m, MIRRORS_UNOWNED)) {
        return;
    }
    if (w != NULL) {
        m->stack = (char *)(mirrors_has_label(m, MIRRORS_UNOWNED) ? w->stack : m->stack);
        mirrors_set_label(&r->arena, m, MIRRORS_UNOWNED, false);
    }
    store_tx_update(r->tx, &m->base, old->meta->version, 0);
}

void mirror_objects_run(struct run *r)
{
    const struct store *s = r->env->store;

    if (level_of_cluster(s) < LEVEL_6 ||
        (!r->m->may_have_wishes && store_count(s, SKEP__KIND__KIND_MIRROR) == 0))
        return;
    const struct wishes all = gather_wishes(r);

    r->m->may_have_wishes = all.count > 0;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_MIRROR);
         o != NULL && run_may_change(r, NULL, 0); o = store_next(s, o)) {
        const Skep__Mirror *m = (const Skep__Mirror *)o;
        const struct wish *w = find_wish(&all, object_name(o));

        /* Restored managers may not know yet what lies on it. */
        if (!MIRROR_IS(m, REMOVING) && (w != NULL || !MIRROR_IS(m, IN_DOUBT)))
            keep(r, m, w);
    }
    for (size_t i = 0; i < all.count && run_may_change(r, NULL, 0); i++) {
        if (store_find_name(s, SKEP__KIND__KIND_MIRROR, all.items[i].name) == NULL)
            create(r, &all.items[i]);
    }
}
