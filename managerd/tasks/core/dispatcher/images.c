#include "managerd/tasks/core/dispatcher/images.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/text_list.h"
#include "managerd/model/image_use.h"

enum { ID_DIGITS = 12 }; /* as `docker images` shows an id; a spec may name an image by these */

struct keys {
    struct arena *arena;
    const char **list;
    size_t count;
};

static const char *without(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

/* Returns one spelling for all references to the same thing: a digest, an id, or name and tag. */
static const char *key_of(struct arena *a, const char *reference)
{
    const char *digest = strchr(reference, '@'), *id = without(reference, "sha256:");

    if (digest != NULL)
        return digest;
    if (image_name_local_hex(reference) != NULL)
        return arena_printf(a, "@sha256:%s", image_name_local_hex(reference));
    if (strlen(id) >= ID_DIGITS && id[strspn(id, "0123456789abcdef")] == '\0')
        return arena_printf(a, "%.*s", ID_DIGITS, id);
    const char *name =
        without(without(without(reference, "index.docker.io/"), "docker.io/"), "library/");
    const char *last = strrchr(name, '/');

    return strchr(last != NULL ? last : name, ':') != NULL ? name
                                                           : arena_printf(a, "%s:latest", name);
}

static void add_spec(struct keys *k, const Skep__ServiceSpec *spec)
{
    if (spec != NULL && spec->task != NULL && spec->task->container != NULL)
        k->list[k->count++] = key_of(k->arena, spec->task->container->image);
}

/* An image of the cluster cannot be pulled again, so it stays for every kept revision too, and a
 * current version stays on its keepers. The first keeper keeps any version that has a record. */
static void add_cluster_images(struct keys *k, const struct store *s, const char *node_id)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_REVISION); o != NULL;
         o = store_next(s, o)) {
        if (image_name_is_cluster(image_of_spec(((const Skep__Revision *)o)->spec)))
            add_spec(k, ((const Skep__Revision *)o)->spec);
    }
    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        size_t first = 0;

        while (first < m->n_keepers && store_node(s, m->keepers[first]) == NULL)
            first++;
        if ((first < m->n_keepers && strcmp(m->keepers[first], node_id) == 0) ||
            (image_is_kept_by(s, m, store_node(s, node_id)) && image_is_current(s, m)))
            k->list[k->count++] = key_of(k->arena, m->reference);
    }
}

static struct keys needed_keys(const struct store *s, const char *node_id, struct arena *a)
{
    struct keys k = { .arena = a };
    size_t room = 2 * store_count(s, SKEP__KIND__KIND_SERVICE) +
                  store_count(s, SKEP__KIND__KIND_REVISION) +
                  store_count(s, SKEP__KIND__KIND_IMAGE) + 1;
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it))
        room++;
    k.list = arena_array(a, room, sizeof(*k.list));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        add_spec(&k, ((const Skep__Service *)o)->spec);
        add_spec(&k, ((const Skep__Service *)o)->previous_spec);
    }
    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(s, t);

        if (r != NULL && t->status->state <= SKEP__TASK_STATE__TASK_RUNNING)
            add_spec(&k, r->spec);
    }
    add_cluster_images(&k, s, node_id);
    qsort(k.list, k.count, sizeof(*k.list), text_list_compare);
    return k;
}

static bool is_needed(const struct keys *k, const char *names)
{
    char *rest = NULL;

    for (const char *name = strtok_r(arena_strdup(k->arena, names), " ", &rest); name != NULL;
         name = strtok_r(NULL, " ", &rest)) {
        const char *key = key_of(k->arena, name);

        if (bsearch(&key, k->list, k->count, sizeof(*k->list), text_list_compare) != NULL)
            return true;
    }
    return false;
}

int dispatcher_images_needed(const struct store *s, const char *node_id,
                             const Skep__ImagesNeededRequest *req, struct arena *a,
                             Skep__ImagesNeededResponse *ret)
{
    if (skep__images_needed_request__get_packed_size(req) > DISPATCHER_IMAGES_BYTES_MAX)
        return -ERR_TOO_BIG;
    const struct keys k = needed_keys(s, node_id, a);

    skep__images_needed_response__init(ret);
    ret->needed = arena_array(a, req->n_images, sizeof(*ret->needed));
    for (size_t i = 0; i < req->n_images; i++)
        ret->needed[ret->n_needed++] = is_needed(&k, req->images[i]);
    return 0;
}
