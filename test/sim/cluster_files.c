#include "test/sim/cluster_files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "managerd/model/protected.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"
#include "test/lib/spec_text.h"

#define SECRET SKEP__KIND__KIND_SECRET

static const char *const names[] = { "key", "token" };

/* ---- operators ---- */

int world_secret_put(struct world *w, const char *name, const char *data, const char *stack)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__FileVersionPutRequest put = SKEP__FILE_VERSION_PUT_REQUEST__INIT;
    Skep__SecretCreateRequest create = SKEP__SECRET_CREATE_REQUEST__INIT;
    Skep__SecretSpec spec = SKEP__SECRET_SPEC__INIT;

    put.kind = SECRET;
    put.ref = arena_strdup(&a, name);
    put.data = (ProtobufCBinaryData){ strlen(data), (uint8_t *)arena_strdup(&a, data) };
    put.stack = arena_strdup(&a, stack);
    if (file_current(w->store, SECRET, name) != NULL)
        return world_change(w, control_file_version_put, &put.base);
    spec_set_all(&spec.base, &a,
                 arena_printf(&a,
                              "annotations.name=%s annotations.labels[0].value=%s "
                              "annotations.labels[0].key=com.docker.stack.namespace",
                              name, stack));
    spec.data = put.data;
    create.spec = &spec;
    return world_change(w, control_secret_create, &create.base);
}

int world_secret_remove(struct world *w, const char *ref)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__SecretRemoveRequest request = SKEP__SECRET_REMOVE_REQUEST__INIT;

    request.ref = arena_strdup(&a, ref);
    return world_change(w, control_secret_remove, &request.base);
}

void cluster_files_init(struct file_model *m, struct world *w, uint64_t seed)
{
    prng_init(&m->dice, seed ^ 0xf11e);
    m->enabled = (seed % 8 == 1 || seed % 8 == 3) && level_of_cluster(w->store) >= LEVEL_4;
    for (size_t i = 0; m->enabled && i < ARRAY_LEN(names); i++) {
        int rc = world_secret_put(w, names[i], "0", "");

        ASSERT(rc == 0);
    }
}

/* Returns one of the latest versions, which may be gone. */
static char *random_version(struct file_model *m, const struct world *w, const char *name,
                            struct arena *a)
{
    uint64_t last = file_version(file_current(w->store, SECRET, name))->last_number;

    return arena_printf(a, "%s@%" PRIu64, name,
                        last - prng_below(&m->dice, MIN(last, (uint64_t)3)));
}

void cluster_files_refer(struct file_model *m, const struct world *w, Skep__ServiceSpec *spec,
                         struct arena *a)
{
    if (!m->enabled || (file_use_count(spec) > 0 && prng_below(&m->dice, 3) != 0))
        return;
    spec->task->container->n_secrets = 0;
    size_t count = prng_below(&m->dice, ARRAY_LEN(names) + 1);

    for (size_t i = 0; i < count && i < ARRAY_LEN(names); i++) {
        const char *pinned = random_version(m, w, names[i], a);
        bool pins = prng_below(&m->dice, 3) == 0 && file_find(w->store, SECRET, pinned) != NULL;

        spec_set_all(&spec->base, a,
                     arena_printf(a, "task.container.secrets[%zu].secret_name=%s", i,
                                  pins ? pinned : names[i]));
    }
}

/* Refusals are part of the game: a rollout is under way, or the version is in use. */
void cluster_files_disturb(struct file_model *m, struct world *w, struct arena *a)
{
    if (!m->enabled || prng_below(&m->dice, 25) != 0)
        return;
    const char *name = names[prng_below(&m->dice, ARRAY_LEN(names))];

    m->destroying = prng_below(&m->dice, 5) == 0;
    if (m->destroying)
        (void)world_secret_remove(w, random_version(m, w, name, a));
    else
        (void)world_secret_put(w, name, arena_printf(a, "%" PRIu64, prng_below(&m->dice, 4)), "");
    m->destroying = false;
}

/* ---- rules ---- */

static const Skep__ServiceSpec *spec_of(const ProtobufCMessage *o)
{
    return object_kind(o) == SKEP__KIND__KIND_SERVICE ? ((const Skep__Service *)o)->spec
                                                      : ((const Skep__Revision *)o)->spec;
}

static bool is_named(const struct store *s, Skep__Kind kind, const char *id)
{
    for (const ProtobufCMessage *o = store_first(s, kind); o != NULL; o = store_next(s, o)) {
        if (file_is_used(spec_of(o), id) ||
            (kind == SKEP__KIND__KIND_SERVICE &&
             file_is_used(((const Skep__Service *)o)->previous_spec, id)))
            return true;
    }
    return false;
}

static bool is_needed(const struct store *s, const ProtobufCMessage *file)
{
    const ProtobufCMessage *current = file_current(s, SECRET, object_name(file));
    const Skep__FileRollout *r = current != NULL ? file_version(current)->rollout : NULL;
    const char *id = object_id(file);

    return current == file || current == NULL || (r != NULL && strcmp(r->previous_id, id) == 0) ||
           is_named(s, SKEP__KIND__KIND_SERVICE, id) || is_named(s, SKEP__KIND__KIND_REVISION, id);
}

static int check_references(const struct store *s, const Skep__Service *service, struct err *e)
{
    for (size_t i = 0; i < file_use_count(service->spec); i++) {
        struct file_use use = file_use_at(service->spec, i);
        const ProtobufCMessage *file = store_get(s, use.kind, *use.id);
        const char *at = strchr(*use.name, '@');

        if (file == NULL)
            return err_set(e, ERR_INTERNAL, "F3: the %s of %s is gone", *use.name,
                           object_name(&service->base));
        if (at != NULL && strtoull(at + 1, NULL, 10) != file_version(file)->number)
            return err_set(e, ERR_INTERNAL, "F1: %s is pinned to %s, and has version %" PRIu64,
                           object_name(&service->base), *use.name, file_version(file)->number);
    }
    return 0;
}

/* A take-back returns to the revision before the release, and follows only the updates of secrets
 * that were undone meanwhile (docs/reference/protected-projects.md, "What a rollback leaves"). */
static bool is_taken_back_to(const struct store *s, const Skep__Project *p, const Skep__Service *to,
                             const ProtobufCMessage *file)
{
    const Skep__History *h = revisions_of_service(s, to->id);
    const Skep__Revision *before = NULL;

    if (p == NULL || p->release == NULL || p->meta->version != to->meta->version ||
        object_meta(file)->version > p->release->since_version)
        return false;
    for (size_t i = 0; h != NULL && i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if (entry->n_members > 0 && entry->members[0]->spec_version <= p->release->since_version)
            before = store_revision(s, to->id, entry->members[0]->spec_version);
    }
    return before != NULL && file_is_used(before->spec, object_id(file));
}

/* An automatic rollback may undo an operator's own step back, so the previous spec is allowed
 * (docs/reference/secrets.md, "Rolling a service back"). So is the undoing of a
 * release's rollback (docs/reference/protected-projects.md, "How a rollback is judged"). */
static int check_direction(const struct store *s, const Skep__Service *from,
                           const Skep__Service *to, struct err *e)
{
    const Skep__Project *p = protected_service(s, to->spec);

    if (p != NULL && p->release != NULL && p->release->rollback == SKEP__RELEASE__ROLLBACK__UNDONE)
        return 0;
    for (size_t i = 0; i < file_use_count(to->spec); i++) {
        const char *id = *file_use_at(to->spec, i).id;
        const ProtobufCMessage *file = store_get(s, SECRET, id);

        if (file_is_used(from->spec, id) || file_is_used(from->previous_spec, id) ||
            is_taken_back_to(s, p, to, file))
            continue;
        const ProtobufCMessage *left = store_get(s, SECRET, *file_use_at(from->spec, i).id);

        if (left != NULL && file_version(left)->number < file_version(file)->number)
            return err_set(e, ERR_INTERNAL, "F5: %s was moved to version %" PRIu64 " of %s",
                           object_name(&to->base), file_version(file)->number, object_name(file));
    }
    return 0;
}

static int check_secret(const struct file_model *m, const struct store *s,
                        const struct store_event *ev, struct err *e)
{
    const Skep__Secret *from = (const Skep__Secret *)ev->before,
                       *to = (const Skep__Secret *)ev->after;

    if (to == NULL && !m->destroying && is_needed(s, ev->before))
        return err_set(e, ERR_INTERNAL, "F3: %s was removed", object_name(ev->before));
    if (to == NULL)
        return 0;
    if (from != NULL &&
        (file_version(ev->before)->number != file_version(ev->after)->number ||
         from->spec->data.len != to->spec->data.len ||
         memcmp(from->spec->data.data, to->spec->data.data, to->spec->data.len) != 0))
        return err_set(e, ERR_INTERNAL, "F2: %s has changed", object_name(ev->before));
    for (const ProtobufCMessage *o = store_first(s, SECRET); o != NULL; o = store_next(s, o)) {
        if (from == NULL && o != ev->after &&
            file_names_match(object_name(o), object_name(ev->after)) &&
            file_version(o)->number >= file_version(ev->after)->number)
            return err_set(e, ERR_INTERNAL, "F2: a new version does not come after %s",
                           object_name(o));
    }
    return 0;
}

int cluster_files_change(const struct file_model *m, const struct store *s,
                         const struct store_event *ev, struct err *e)
{
    const Skep__Service *service =
        ev->kind == SKEP__KIND__KIND_SERVICE ? (const Skep__Service *)ev->after : NULL;

    if (!m->enabled || ev->kind == SKEP__KIND__KIND_TASK || ev->kind == SKEP__KIND__KIND_NODE)
        return 0;
    int rc = ev->kind == SECRET ? check_secret(m, s, ev, e) : 0;

    if (rc == 0 && service != NULL)
        rc = check_references(s, service, e);
    if (rc == 0 && service != NULL && ev->before != NULL && !m->operating)
        rc = check_direction(s, (const Skep__Service *)ev->before, service, e);
    for (const ProtobufCMessage *o = store_first(s, SECRET); rc == 0 && o != NULL;
         o = store_next(s, o)) {
        if (!is_needed(s, o))
            rc = err_set(e, ERR_INTERNAL, "F4: %s is still stored", object_name(o));
    }
    return rc;
}

int cluster_files_settled(const struct store *s, struct err *e)
{
    for (const ProtobufCMessage *o = store_first(s, SECRET); o != NULL; o = store_next(s, o)) {
        if (file_version(o)->rollout != NULL)
            return err_set(e, ERR_INTERNAL, "F6: the rollout of %s never ends", object_name(o));
    }
    return 0;
}
