/* Reads and edits the trees of a project with less ceremony than value.h. */
#include "ctl/stack/project/internal.h"

#include <string.h>

const struct value *tree_at(const struct value *v, const char *key)
{
    static const struct value nothing = { .kind = VALUE_NULL, .text = "", .weight = 1 };
    const struct value *found = v != NULL ? value_get(v, key) : NULL;

    return found != NULL ? found : &nothing;
}

bool tree_is(const struct value *v, const char *key, const char *text)
{
    return strcmp(tree_at(v, key)->text, text) == 0;
}

void tree_set(struct arena *a, struct value *to, const char *key, const struct value *value,
              const struct member *like)
{
    const struct member *there = value_find(to, key);
    struct member m = { .key = key, .value = value };

    if (there != NULL || like != NULL)
        m.at = (there != NULL ? there : like)->at;
    value_set(a, to, &m);
}

void tree_append(struct arena *a, struct value *to, const struct value *value,
                 const struct member *like)
{
    value_add(a, to, &(struct member){ .value = value, .at = like->at });
}

struct value *tree_open(struct arena *a, const struct value *v)
{
    return v != NULL && v->kind == VALUE_MAP ? value_copy(a, v) : value_new(a, VALUE_MAP);
}

struct value *tree_open_key(struct arena *a, struct value *of, const char *key,
                            const struct member *like)
{
    struct value *opened = tree_open(a, value_get(of, key));

    tree_set(a, of, key, opened, like);
    return opened;
}

void tree_remove(struct value *of, const char *key)
{
    const struct member *m = value_find(of, key);

    if (m == NULL)
        return;
    size_t at = (size_t)(m - of->members);

    memmove(of->members + at, of->members + at + 1, (--of->count - at) * sizeof(*m));
}

const char *text_after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

bool path_is_within(const char *path, const char *dir)
{
    const char *rest = text_after(path, dir);

    return rest != NULL && (rest[0] == '\0' || rest[0] == '/' || strcmp(dir, "/") == 0);
}
