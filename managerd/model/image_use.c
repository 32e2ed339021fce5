#include "managerd/model/image_use.h"

#include <stdlib.h>
#include <string.h>

#include "common/text_list.h"
#include "managerd/model/volume_use.h"

#include "common/model/image_name.h"

const Skep__Image *image_first(const struct store *s)
{
    return (const Skep__Image *)store_first(s, SKEP__KIND__KIND_IMAGE);
}

const Skep__Image *image_next(const struct store *s, const Skep__Image *image)
{
    return (const Skep__Image *)store_next(s, &image->base);
}

const Skep__Image *image_current(const struct store *s, const char *name)
{
    const Skep__Image *last = NULL;

    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        if (strcmp(m->name, name) == 0 && (last == NULL || m->tagged_at > last->tagged_at))
            last = m;
    }
    return last;
}

bool image_is_current(const struct store *s, const Skep__Image *image)
{
    return image->n_projects > 0 || image == image_current(s, image->name);
}

bool image_is_kept_by(const struct store *s, const Skep__Image *image, const Skep__Node *node)
{
    for (size_t i = 0; node != NULL && i < image->n_keepers; i++) {
        const Skep__Node *keeper = store_node(s, image->keepers[i]);

        if (keeper == node || (keeper == NULL && node->meta->created_at > image->meta->created_at))
            return true;
        if (keeper == NULL)
            continue;
        const Skep__VolumeHost host = volume_host_of(keeper);

        if (volume_host_is_back(s, &host, node, true))
            return true;
    }
    return false;
}

const char *image_of_spec(const Skep__ServiceSpec *spec)
{
    return spec != NULL && spec->task != NULL && spec->task->container != NULL
               ? spec->task->container->image
               : "";
}

static void add(struct image_digests *d, const Skep__ServiceSpec *spec)
{
    const char *hex = image_name_hex(image_of_spec(spec));

    if (hex != NULL)
        d->hex[d->count++] = hex;
}

struct image_digests image_digests_needed(const struct store *s, struct arena *a)
{
    size_t room =
        2 * store_count(s, SKEP__KIND__KIND_SERVICE) + store_count(s, SKEP__KIND__KIND_REVISION);
    struct image_digests d = { .hex = arena_array(a, room + 1, sizeof(*d.hex)) };

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        add(&d, ((const Skep__Service *)o)->spec);
        add(&d, ((const Skep__Service *)o)->previous_spec);
    }
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_REVISION); o != NULL;
         o = store_next(s, o))
        add(&d, ((const Skep__Revision *)o)->spec);
    qsort(d.hex, d.count, sizeof(*d.hex), text_list_compare);
    return d;
}

bool image_digests_have(const struct image_digests *d, const char *hex)
{
    return hex != NULL &&
           bsearch(&hex, d->hex, d->count, sizeof(*d->hex), text_list_compare) != NULL;
}
