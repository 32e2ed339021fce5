/* Decides, while a transaction is applied, which versions of secrets and configs are still needed.
 */
#include <string.h>

#include "managerd/store/internal.h"
#include "managerd/store/levels.h"
#include "managerd/store/secret_versions.h"

static bool is_named(const struct store *s, Skep__Kind kind, const char *id)
{
    for (const ProtobufCMessage *o = store_first(s, kind); o != NULL; o = store_next(s, o)) {
        if (kind == SKEP__KIND__KIND_REVISION
                ? file_is_used(((const Skep__Revision *)o)->spec, id)
                : file_is_used(((const Skep__Service *)o)->spec, id) ||
                      file_is_used(((const Skep__Service *)o)->previous_spec, id))
            return true;
    }
    return false;
}

/* A task names its files through its revision. */
static bool is_obsolete(const struct store *s, const struct entry *e)
{
    if (e == NULL || e->object == NULL || file_is_current(e->object))
        return false;
    const ProtobufCMessage *current = file_current(s, e->kind, object_name(e->object));

    if (current == NULL)
        return true;
    const Skep__FileRollout *rollout = file_version(current)->rollout;

    return (rollout == NULL || strcmp(rollout->previous_id, e->id) != 0) &&
           !is_named(s, SKEP__KIND__KIND_SERVICE, e->id) &&
           !is_named(s, SKEP__KIND__KIND_REVISION, e->id);
}

static void collect_named(struct store *s, const Skep__ServiceSpec *spec, file_remove_fn *drop)
{
    for (size_t i = 0; i < file_use_count(spec); i++) {
        struct file_use use = file_use_at(spec, i);
        struct entry *e = table_find(s, use.kind, *use.id);

        if (is_obsolete(s, e))
            drop(s, e);
    }
}

static void collect_versions(struct store *s, Skep__Kind kind, const char *name,
                             file_remove_fn *drop)
{
    const ProtobufCMessage *next;

    for (const ProtobufCMessage *o = store_first(s, kind); o != NULL; o = next) {
        struct entry *e =
            file_names_match(object_name(o), name) ? table_find(s, kind, object_id(o)) : NULL;

        next = store_next(s, o);
        if (is_obsolete(s, e))
            drop(s, e);
    }
}

void file_needs_collect(struct store *s, file_remove_fn *drop)
{
    for (size_t i = 0, count = s->change_count; i < count; i++) {
        const ProtobufCMessage *before = s->changes[i].before;
        const struct entry *e = s->changes[i].entry;

        if (before == NULL)
            continue;
        if (e->kind == SKEP__KIND__KIND_REVISION && e->object == NULL)
            collect_named(s, ((const Skep__Revision *)before)->spec, drop);
        else if (e->kind == SKEP__KIND__KIND_SERVICE)
            collect_named(s, ((const Skep__Service *)before)->previous_spec, drop);
        else if (kind_is_file(e->kind))
            collect_versions(s, e->kind, object_name(before), drop);
    }
}

int file_needs_check(const struct store *s, const Skep__Service *service, struct err *e)
{
    if (file_use_count(service->spec) == 0 || level_of_cluster(s) < LEVEL_4)
        return 0;
    const Skep__Service *old = store_service(s, service->id);

    for (size_t i = 0; i < file_use_count(service->spec); i++) {
        struct file_use use = file_use_at(service->spec, i);

        if (store_get(s, use.kind, *use.id) == NULL &&
            (old == NULL || !file_is_used(old->spec, *use.id)))
            return err_set(e, ERR_CONFLICT,
                           "the version of %s %s that service %s uses was removed meanwhile; "
                           "repeat the command",
                           object_kind_str(use.kind), *use.name, object_name(&service->base));
    }
    return 0;
}
