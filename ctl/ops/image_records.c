/* Reads and writes the managers' records of images, and lists and prunes the engines' copies. */
#include "ctl/ops/image_internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/text_list.h"
#include "ctl/client/role.h"

static int compare_records(const void *a, const void *b)
{
    const Skep__Image *x = *(Skep__Image *const *)a, *y = *(Skep__Image *const *)b;
    int order = strcmp(x->name, y->name);

    return order != 0 ? order : (x->tagged_at < y->tagged_at) - (x->tagged_at > y->tagged_at);
}

int image_records_list(struct context *c, struct image_inventory *ret, struct err *e)
{
    struct objects list;
    int rc = object_list(c, SKEP__KIND__KIND_IMAGE, NULL, &list, e);

    if (rc == -ERR_INVALID || rc == -ERR_PROTO) /* the manager does not know the kind */
        return err_set(e, ERR_UNSUPPORTED,
                       "the managers are too old to keep images; upgrade them to 0.3.0");
    if (rc < 0)
        return rc;
    *ret = (struct image_inventory){ .images = arena_array(c->arena, list.count + 1,
                                                           sizeof(Skep__Image *)) };
    for (size_t i = 0; i < list.count; i++) {
        const Skep__Object *o = list.items[i];

        if (o->object_case == SKEP__OBJECT__OBJECT_IMAGE && o->image->platform != NULL &&
            o->image->n_keepers > 0 && image_name_is_cluster(o->image->reference))
            ret->images[ret->image_count++] = o->image;
    }
    qsort(ret->images, ret->image_count, sizeof(Skep__Image *), compare_records);
    return 0;
}

/* Also takes a reference without its digest, which is how lists of services show it. */
static bool is_called(const Skep__Image *m, const char *name)
{
    size_t size = strlen(name);

    return strcmp(m->name, name) == 0 ||
           (strncmp(m->reference, name, size) == 0 &&
            (m->reference[size] == '\0' || m->reference[size] == '@'));
}

static bool runs(const struct objects *services, const Skep__Image *m)
{
    for (size_t i = 0; i < services->count; i++) {
        if (strcmp(services->items[i]->service->spec->task->container->image, m->reference) == 0)
            return true;
    }
    return false;
}

/* Changes *ret, the latest version, to the project's own if it has built this name. Below feature
 * level 8 a record names only its last builder, so the project's services are a further sign. */
static int find_own(struct context *c, const struct image_inventory *all, const char *project,
                    const Skep__Image **ret, struct err *e)
{
    const Skep__Image *listed = NULL, *likely = NULL;
    struct objects services = { 0 };
    bool has_built = false;
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;

    kv_set(c->arena, &f.n_labels, &f.labels, STACK_LABEL, project);
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, &f, &services, e);

    for (size_t i = all->image_count; i-- > 0;) {
        const Skep__Image *m = all->images[i];

        if (strcmp(m->name, (*ret)->name) != 0)
            continue;
        has_built |= !m->pushed && strcmp(m->stack, project) == 0;
        if (text_list_has(m->projects, m->n_projects, project))
            listed = m;
        if (m->pushed || strcmp(m->stack, project) == 0 || runs(&services, m))
            likely = m;
    }
    *ret = listed != NULL ? listed : has_built ? likely : *ret;
    return rc;
}

int image_records_find(struct context *c, const char *project, const char *name,
                       const Skep__Image **ret, struct err *e)
{
    struct image_inventory all = { 0 };
    int rc = parse_image(c->arena, name, &name, e);

    if (rc == 0)
        rc = image_records_list(c, &all, e);
    if (rc < 0 && rc != -ERR_UNSUPPORTED)
        return rc;
    for (size_t i = 0; i < all.image_count; i++) {
        if (is_called(all.images[i], name)) {
            *ret = all.images[i];
            return project != NULL && strchr(name, '@') == NULL ? find_own(c, &all, project, ret, e)
                                                                : 0;
        }
    }
    return err_set(e, ERR_NOT_FOUND, "the cluster has no image %.150s", name);
}

int image_records_put(struct context *c, Skep__Image *image, bool only_keepers, struct err *e)
{
    Skep__ImagePutRequest body = SKEP__IMAGE_PUT_REQUEST__INIT;

    body.image = image;
    body.only_keepers = only_keepers;
    return context_send(c, METHOD(IMAGE_PUT), &body.base, NULL, e);
}

/* ---- copies ---- */

static void add_copies(struct context *c, const Skep__Node *node, const json_t *image,
                       struct image_inventory *to)
{
    const json_t *tags = json_object_get(image, "RepoTags");
    struct strings *names = ARENA_NEW(c->arena, struct strings);

    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));

        if (tag != NULL)
            strings_add(c->arena, names, arena_strdup(c->arena, tag));
        if (tag == NULL || image_name_local_hex(tag) == NULL)
            continue;
        struct image_copy *copy = ARENA_NEW(c->arena, struct image_copy);

        copy->names = names;
        copy->node_id = node->id;
        copy->node = node_name(node);
        copy->tag = arena_strdup(c->arena, tag);
        copy->hex = image_name_local_hex(copy->tag);
        LIST_ADD(c->arena, to->copy_count, to->copies, copy);
    }
}

static int compare_copies(const void *a, const void *b)
{
    return strcmp((*(struct image_copy *const *)a)->node, (*(struct image_copy *const *)b)->node);
}

int images_list(struct context *c, struct image_inventory *ret, struct err *e)
{
    struct image_nodes nodes = { 0 };
    int rc = image_records_list(c, ret, e);

    /* Each engine would refuse a deployer, and the audit log would have that. */
    if (rc == 0 && role_is_deployer(c->client))
        (void)fprintf(c->warnings, "Warning: a deployer may not see which nodes hold an image\n");
    else if (rc == 0)
        rc = image_nodes_list(c, NULL, &nodes, e);
    for (size_t i = 0; rc == 0 && i < nodes.count; i++) {
        const struct engine_request q = { .node = nodes.items[i]->id,
                                          .method = "GET",
                                          .path = "/images/json",
                                          .limit_ms = IMAGE_CALL_MS };
        struct err why = { 0 };
        json_t *list = NULL;

        if (engine_json(c->client, &q, &list, &why) < 0)
            (void)fprintf(c->warnings, "Warning: the images of node %s are left out: %s\n",
                          node_name(nodes.items[i]), why.message);
        for (size_t k = 0; k < json_array_size(list); k++)
            add_copies(c, nodes.items[i], json_array_get(list, k), ret);
        json_decref(list);
    }
    if (rc == 0 && ret->copy_count > 0)
        qsort(ret->copies, ret->copy_count, sizeof(struct image_copy *), compare_copies);
    return rc;
}

/* Never forces, so the engine keeps an image that a container uses. */
static bool remove_copy(struct context *c, const struct image_copy *copy)
{
    const struct engine_request q = {
        .node = copy->node_id,
        .method = "DELETE",
        .path = arena_printf(c->arena, "/images/%s", engine_quote(c->arena, copy->tag)),
        .limit_ms = IMAGE_CALL_MS,
    };
    struct err why = { 0 };
    int rc = engine_json(c->client, &q, NULL, &why);

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        (void)fprintf(c->warnings, "Warning: node %s keeps %s: %s\n", copy->node, copy->tag,
                      why.message);
    return rc == 0;
}

/* A build leaves its name on the engine. Once its record is gone, `up` would take it for an image
 * that was made by hand, and deploy it in place of another project's build. A name that was only
 * ever pushed is the user's own tag. */
static void remove_name(struct context *c, struct image_copy copy,
                        const struct image_inventory *remaining)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];

    for (size_t i = 0; i < remaining->image_count; i++) {
        const Skep__Image *m = remaining->images[i];

        if (!strings_has(copy.names, m->name) || (m->pushed && m->n_projects == 0))
            continue;
        image_name_local(image_name_reference(c->arena, m->name, copy.hex), tag);
        if (strcmp(tag, copy.tag) == 0) {
            struct image_copy named = copy;

            named.tag = m->name;
            (void)remove_copy(c, &named);
        }
    }
}

int images_prune(struct context *c, bool all, const struct strings *names,
                 struct image_inventory *ret, struct err *e)
{
    Skep__ImagePruneRequest body = SKEP__IMAGE_PRUNE_REQUEST__INIT;
    struct image_inventory before = { 0 }, after = { 0 };
    struct strings remaining = { 0 };
    ProtobufCMessage *m = NULL;
    /* Copies are listed first. An image is recorded before it is tagged, so the managers' answer
     * covers every copy of a build that runs meanwhile. */
    int rc = images_list(c, &before, e);

    body.all = all;
    body.n_names = names->count;
    body.names = names->items;
    if (rc == 0)
        rc = context_send(c, METHOD(IMAGE_PRUNE), &body.base, &m, e);
    if (rc == 0)
        rc = image_records_list(c, &after, e);
    if (rc < 0)
        return rc;
    const Skep__ImagePruneResponse *answer = (const Skep__ImagePruneResponse *)m;
    const struct strings kept = { answer->n_kept, answer->kept };

    *ret = (struct image_inventory){ 0 };
    for (size_t i = 0; i < after.image_count; i++)
        strings_add(c->arena, &remaining, after.images[i]->id);
    for (size_t i = 0; i < before.image_count; i++) {
        if (!strings_has(&remaining, before.images[i]->id))
            LIST_ADD(c->arena, ret->image_count, ret->images, before.images[i]);
    }
    for (size_t i = 0; i < before.copy_count; i++) {
        if (strings_has(&kept, before.copies[i]->hex))
            continue;
        remove_name(c, *before.copies[i], &after);
        if (remove_copy(c, before.copies[i]))
            LIST_ADD(c->arena, ret->copy_count, ret->copies, before.copies[i]);
    }
    return 0;
}
