/* Makes the name of a service that shares another's network an alias of that other service. */
#include <string.h>
#include <strings.h>

#include "common/model/compose_rules.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { ALIASES_MAX = 1024 }; /* agents refuse a record with more */

static const char *owner_name(const Skep__Service *s)
{
    return s != NULL && s->spec->task != NULL ? s->spec->task->network_of : "";
}

static void owner_changed(struct index *x, const char *name)
{
    const ProtobufCMessage *owner = store_find_name(x->store, SKEP__KIND__KIND_SERVICE, name);
    struct record *r =
        owner != NULL ? index_record(x, RECORD_KIND(SERVICE), object_id(owner)) : NULL;
    struct net *nets[INDEX_RECORD_NETS];
    size_t count = 0;

    if (r == NULL)
        return;
    for (const struct entry *e = r->entries; e != NULL && count < ARRAY_LEN(nets); e = e->sibling) {
        if (!e->gone)
            nets[count++] = e->net;
    }
    index_record_sync(x, r, nets, count, true);
}

void shared_names_note(struct index *x, const struct record *r, const Skep__Service *after)
{
    const char *from = owner_name((const Skep__Service *)r->object), *to = owner_name(after);
    size_t kept = 0;

    if (strcmp(from, to) == 0)
        return;
    for (size_t i = 0; i < x->sharing_count; i++) {
        if (x->sharing[i] != r)
            x->sharing[kept++] = x->sharing[i];
    }
    x->sharing_count = kept;
    if (to[0] != '\0') {
        x->sharing = xrealloc_array(x->sharing, kept + 1, sizeof(const struct record *));
        x->sharing[x->sharing_count++] = r;
        owner_changed(x, to);
    }
    if (from[0] != '\0')
        owner_changed(x, from);
}

/* Returns the name that a service has inside its stack, or NULL. */
static char *short_name(const Skep__Annotations *a)
{
    for (size_t i = 0; i < a->n_labels; i++) {
        size_t size = strlen(a->labels[i]->value);

        if (strcmp(a->labels[i]->key, STACK_LABEL) == 0 &&
            strncmp(a->name, a->labels[i]->value, size) == 0 && a->name[size] == '_')
            return a->name + size + 1;
    }
    return NULL;
}

void shared_names_add(const struct index *x, const Skep__Service *owner, struct arena *arena,
                      Skep__NetworkServiceAliases *to)
{
    char **names = NULL;

    for (size_t i = 0; i < x->sharing_count && to->n_aliases + 2 <= ALIASES_MAX; i++) {
        const Skep__Service *s = (const Skep__Service *)x->sharing[i]->object;

        if (strcasecmp(owner_name(s), owner->spec->annotations->name) != 0)
            continue;
        if (names == NULL) {
            names = arena_array(arena, to->n_aliases + 2 * x->sharing_count, sizeof(*names));
            for (size_t k = 0; k < to->n_aliases; k++)
                names[k] = to->aliases[k];
            to->aliases = names;
        }
        names[to->n_aliases++] = s->spec->annotations->name;
        if (short_name(s->spec->annotations) != NULL)
            names[to->n_aliases++] = short_name(s->spec->annotations);
    }
}
