#include "managerd/store/volume_index.h"

#include <string.h>

#include "common/crc32c.h"

static void write_prefix(const char *name, char *ret)
{
    static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyz";
    uint32_t hash = crc32c(0, name, strlen(name));

    for (size_t i = 0; i < VOLUME_PREFIX_CHARS; i++, hash /= 36)
        ret[i] = digits[hash % 36];
}

struct id volume_new_id(const char *name, struct prng *prng)
{
    struct id id = id_from_prng(prng);

    write_prefix(name, id.s);
    return id;
}

const Skep__Volume *store_volume(const struct store *s, const char *id)
{
    return (const Skep__Volume *)store_get(s, SKEP__KIND__KIND_VOLUME, id);
}

const char *volume_name(const Skep__Volume *v)
{
    return object_name(&v->base);
}

static const Skep__Volume *skip_to_name(const struct store *s, const ProtobufCMessage *o,
                                        const char *prefix, const char *name)
{
    for (; o != NULL && strncmp(object_id(o), prefix, VOLUME_PREFIX_CHARS) == 0;
         o = store_next(s, o)) {
        if (strcmp(object_name(o), name) == 0)
            return (const Skep__Volume *)o;
    }
    return NULL;
}

const Skep__Volume *volume_first_named(const struct store *s, const char *name)
{
    char prefix[VOLUME_PREFIX_CHARS + 1] = "";

    write_prefix(name, prefix);
    return skip_to_name(s, store_after(s, SKEP__KIND__KIND_VOLUME, prefix), prefix, name);
}

const Skep__Volume *volume_next_named(const struct store *s, const Skep__Volume *v)
{
    return skip_to_name(s, store_next(s, &v->base), v->id, volume_name(v));
}

const Skep__Volume *volume_on_node(const struct store *s, const char *name, const char *node_id)
{
    const Skep__Volume *found = NULL;

    /* A move can leave an unclaimed record beside the claimed one. */
    for (const Skep__Volume *v = volume_first_named(s, name);
         v != NULL && (found == NULL || found->n_claims == 0); v = volume_next_named(s, v)) {
        if (strcmp(v->holder->node_id, node_id) == 0)
            found = v;
    }
    return found;
}
