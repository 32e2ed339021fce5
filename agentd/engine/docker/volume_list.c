#include "agentd/engine/docker/volume_list.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/compose_rules.h"

static bool is_wanted(const json_t *volume)
{
    const char *name = docker_json_str(volume, "Name");
    size_t chars = strlen(name);

    /* No user can create a name with a leading dot, but the engine lists the folder of copies. */
    return chars > 0 && name[0] != '.' && chars <= VOLUME_LIST_NAME_CHARS;
}

static bool is_remote(const json_t *volume)
{
    const json_t *options = json_object_get(volume, "Options");

    return strcmp(docker_json_str(volume, "Driver"), "local") != 0 ||
           json_object_get(options, "type") != NULL || json_object_get(options, "device") != NULL;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct listed_volume *)a)->name, ((const struct listed_volume *)b)->name);
}

void volume_list_sort(struct volume_list *list)
{
    if (list->count > 1)
        qsort(list->items, list->count, sizeof(*list->items), compare_names);
}

int volume_list_parse(const char *body, size_t size, struct volume_list *ret, struct err *e)
{
    json_t *o = docker_json_parse(body, size, e);
    const json_t *volumes = json_object_get(o, "Volumes");
    struct volume_list list = { 0 };
    size_t named_count = 0, random_count = 0;

    if (!json_is_array(volumes) && !json_is_null(volumes)) {
        json_decref(o);
        return err_set(e, ERR_PROTO, "the engine's answer has no list of volumes");
    }
    list.items = xcalloc(MIN(json_array_size(volumes), 2 * (size_t)VOLUME_LIST_MAX) + 1,
                         sizeof(*list.items));
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const json_t *v = json_array_get(volumes, i);
        const char *device = docker_json_str(json_object_get(v, "Options"), "device");
        size_t *count =
            volume_name_is_random(docker_json_str(v, "Name")) ? &random_count : &named_count;

        if (is_wanted(v) && ++*count <= VOLUME_LIST_MAX)
            list.items[list.count++] =
                (struct listed_volume){ .name = xstrdup(docker_json_str(v, "Name")),
                                        .folder = xstrdup(docker_json_str(v, "Mountpoint")),
                                        .device = xstrdup(device),
                                        .remote = is_remote(v) };
    }
    json_decref(o);
    list.truncated = named_count > VOLUME_LIST_MAX;
    list.random_truncated = random_count > VOLUME_LIST_MAX;
    volume_list_sort(&list);
    *ret = list;
    return 0;
}

void listed_volume_deinit(struct listed_volume *v)
{
    free(v->name);
    free(v->folder);
    free(v->device);
}

void volume_list_deinit(struct volume_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        listed_volume_deinit(&list->items[i]);
    free(list->items);
    *list = (struct volume_list){ 0 };
}

uint64_t volume_list_size(const struct volume_list *list, const char *name)
{
    const struct listed_volume key = { .name = (char *)name };
    const struct listed_volume *found =
        list->count > 0 ? bsearch(&key, list->items, list->count, sizeof(key), compare_names)
                        : NULL;

    return found != NULL ? found->size_bytes : 0;
}

bool volume_list_equal(const struct volume_list *a, const struct volume_list *b)
{
    for (size_t i = 0; i < a->count && a->count == b->count; i++) {
        if (compare_names(&a->items[i], &b->items[i]) != 0 ||
            a->items[i].size_bytes != b->items[i].size_bytes)
            return false;
    }
    return a->count == b->count;
}
