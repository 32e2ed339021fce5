#include "ctl/compose/local_image.h"

#include <string.h>

#include "common/image/digest.h"
#include "common/json_member.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/compose/containers.h"
#include "ctl/spec/local_engine.h"

enum { NODES_ASKED_MAX = 20 };

static int64_t time_of(const json_t *object, const char *key)
{
    int64_t ns = 0;

    return text_parse_time(json_member_text(object, key), &ns, NULL) == 0 && ns > 0 ? ns : 0;
}

/* Takes ownership of the engine's answer. */
static struct local_image *describe(struct arena *a, json_t *answer)
{
    struct local_image *image = ARENA_NEW(a, struct local_image);
    const json_t *digests = json_object_get(answer, "RepoDigests");
    int64_t tagged_at = time_of(json_object_get(answer, "Metadata"), "LastTagTime");

    image->architecture = arena_strdup(a, json_member_text(answer, "Architecture"));
    image->loaded = tagged_at == 0;
    image->changed_at = image->loaded ? time_of(answer, "Created") : tagged_at;
    image_digest(answer, image->hex);
    for (size_t i = 0; i < json_array_size(digests); i++) {
        const char *reference = json_string_value(json_array_get(digests, i));

        if (reference != NULL && image_name_hex(reference) != NULL)
            strings_add(a, &image->registry_hexes, arena_strdup(a, image_name_hex(reference)));
    }
    json_decref(answer);
    return image;
}

const struct local_image *local_image_find(struct ctl *c, const Skep__Node *here, const char *name,
                                           const Skep__Image *current)
{
    const struct local_engine_request r = { .path =
                                                arena_printf(&c->arena, "/images/%s/json", name) };
    json_t *answer = NULL;

    if (here != NULL && compose_node_image(c, here->id, name, &answer, NULL) < 0)
        return NULL;
    if (here == NULL && current != NULL && current->pushed)
        answer = local_engine_call(&c->arena, &r).json;
    if (answer == NULL)
        return NULL;
    struct local_image *image = describe(&c->arena, answer);

    image->name = name;
    image->node_id = here != NULL ? here->id : "";
    return image;
}

static bool is_other_version(const struct local_image *local, const char *architecture,
                             const char *hex)
{
    return strcmp(local->architecture, architecture) == 0 && strcmp(local->hex, hex) != 0;
}

bool local_image_replaces_record(const struct local_image *local, const Skep__Image *record)
{
    /* If the recorded image came from this engine, a loaded one has taken its name since. */
    return is_other_version(local, record->platform->architecture,
                            image_name_hex(record->reference)) &&
           (local->changed_at > record->tagged_at ||
            (local->loaded && strcmp(record->keepers[0], local->node_id) == 0));
}

bool local_image_replaces_running(struct ctl *c, const struct local_image *local,
                                  Skep__Service *service)
{
    const char *pinned = image_name_hex(service->spec->task->container->image);
    Skep__Object object = SKEP__OBJECT__INIT, *items[] = { &object };
    struct compose_containers list = { 0 };
    json_t *answer = NULL;

    object.object_case = SKEP__OBJECT__OBJECT_SERVICE;
    object.service = service;
    if (pinned != NULL && strings_has(&local->registry_hexes, pinned))
        return false;
    if (containers_list(c, &(struct objects){ .count = 1, .items = items }, COMPOSE_ALL, &list,
                        NULL) < 0)
        return false;
    /* Without a digest in the spec, each replica may have another image. */
    for (size_t i = 0; i < MIN(list.count, (size_t)NODES_ASKED_MAX); i++) {
        if (containers_image(c, &list.items[i], &answer, NULL) < 0)
            continue;
        const struct local_image *used = describe(&c->arena, answer);
        bool name_moved =
            pinned == NULL && strcmp(list.items[i].task->node_id, local->node_id) == 0;

        if (is_other_version(local, used->architecture, used->hex) &&
            (name_moved || local->changed_at > used->changed_at))
            return true;
    }
    return list.count == 0 && local->changed_at > service->meta->updated_at;
}

bool local_image_is_needed(struct ctl *c, const struct local_image *local,
                           const struct objects *nodes)
{
    bool needed = nodes->count > NODES_ASKED_MAX;

    for (size_t i = 0; !needed && i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        json_t *answer = NULL;

        if (!node_is_ready(n) || strcmp(n->id, local->node_id) == 0)
            continue;
        int rc = compose_node_image(c, n->id, local->name, &answer, NULL);
        const struct local_image *theirs = rc == 0 ? describe(&c->arena, answer) : NULL;

        needed = rc == -ERR_NOT_FOUND ||
                 (theirs != NULL && is_other_version(local, theirs->architecture, theirs->hex) &&
                  local->changed_at > theirs->changed_at);
    }
    return needed;
}
