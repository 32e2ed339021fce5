/* Records the images that operators build in the cluster or push into it, and removes the records
 * that nothing needs. The images themselves are on the engines. */
#include <stdlib.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/text_list.h"
#include "managerd/model/control.h"
#include "managerd/model/image_use.h"
#include "managerd/model/protected.h"
#include "managerd/model/validation/image_ref.h"
#include "managerd/store/revisions.h"

enum { IMAGES_MAX = 2000, KEEPERS_MAX = 8, PLATFORM_BYTES_MAX = 64, STACK_BYTES_MAX = 255 };
enum { IDLE_PROJECTS_MAX = 5 };

static int check(const struct control_env *env, const Skep__Image *m, struct err *e)
{
    if (m == NULL || m->platform == NULL)
        return err_set(e, ERR_INVALID, "image: missing, or without a platform");
    if (image_ref_check(m->name, e) < 0 || image_ref_check(m->reference, e) < 0)
        return err_wrap(e, -ERR_INVALID, "image %.80s", m->name);
    if (!image_name_is_cluster(m->reference) ||
        strcmp(m->reference,
               image_name_reference(env->arena, m->name, image_name_hex(m->reference))) != 0)
        return err_set(e, ERR_INVALID, "image.reference: does not belong to %.80s", m->name);
    if (strlen(m->platform->os) + strlen(m->platform->architecture) > PLATFORM_BYTES_MAX)
        return err_set(e, ERR_INVALID, "image.platform: more than %d bytes", PLATFORM_BYTES_MAX);
    if (strlen(m->stack) > STACK_BYTES_MAX)
        return err_set(e, ERR_INVALID, "image.stack: more than %d bytes", STACK_BYTES_MAX);
    if (m->n_keepers == 0 || m->n_keepers > KEEPERS_MAX)
        return err_set(e, ERR_INVALID, "image.keepers: must be 1 to %d nodes", KEEPERS_MAX);
    for (size_t i = 0; i < m->n_keepers; i++) {
        if (!id_valid(m->keepers[i]))
            return err_set(e, ERR_INVALID, "image.keepers: %.40s is not an id", m->keepers[i]);
    }
    return 0;
}

static const Skep__Image *find(const struct store *s, const Skep__Image *like)
{
    const Skep__Image *m = image_first(s);

    while (m != NULL &&
           (strcmp(m->reference, like->reference) != 0 || strcmp(m->name, like->name) != 0))
        m = image_next(s, m);
    return m;
}

/* Of the unprotected projects without services, only the first few are remembered, and counted in
 * *idle. Otherwise each short-lived project of a CI would keep an image for ever. */
static void add_project(const struct control_env *env, Skep__Image *m, char *project, size_t *idle)
{
    const struct store *s = env->core->store;

    if (project[0] != '\0' && !text_list_has(m->projects, m->n_projects, project) &&
        (revisions_of_stack(s, project) != NULL || protected_project(s, project) != NULL ||
         (*idle)++ < IDLE_PROJECTS_MAX))
        LIST_ADD(env->arena, m->n_projects, m->projects, project);
}

static int compare_newest_first(const void *a, const void *b)
{
    const Skep__Image *x = *(const Skep__Image *const *)a, *y = *(const Skep__Image *const *)b;

    return (x->tagged_at < y->tagged_at) - (x->tagged_at > y->tagged_at);
}

/* Makes `image` the version of the project that has built it, in place of another one. Without a
 * project, as after a push, it becomes the version of all. Drops the unneeded versions before the
 * latest, so that repeated builds do not fill the store. */
static void supersede(const struct control_env *env, Skep__Image *image, char *builder,
                      struct store_tx *tx)
{
    const struct store *s = env->core->store;
    const Skep__Image *old = find(s, image), *latest = image_current(s, image->name);
    const struct image_digests needed = image_digests_needed(s, env->arena);
    const Skep__Image **versions =
        arena_array(env->arena, store_count(s, SKEP__KIND__KIND_IMAGE) + 1, sizeof(Skep__Image *));
    size_t count = 0, idle = 0;

    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        if (strcmp(m->name, image->name) == 0)
            versions[count++] = m;
    }
    qsort(versions, count, sizeof(Skep__Image *), compare_newest_first);
    image->n_projects = 0;
    add_project(env, image, builder, &idle);
    for (size_t k = 0; k < count; k++) {
        const Skep__Image *m = versions[k];
        Skep__Image rest = *m, *heir = m == old || builder[0] == '\0' ? image : &rest;

        rest.n_projects = 0;
        for (size_t i = 0; i < m->n_projects; i++)
            add_project(env, strcmp(m->projects[i], builder) == 0 ? image : heir, m->projects[i],
                        &idle);
        /* A build from below feature level 8 has only its stack. */
        if (m->n_projects == 0 && !m->pushed && (m == latest || builder[0] == '\0'))
            add_project(env, strcmp(m->stack, builder) == 0 ? image : heir, m->stack, &idle);
        if (old == NULL && m != latest && rest.n_projects == 0 &&
            !image_digests_have(&needed, image_name_hex(m->reference)))
            store_tx_remove(tx, SKEP__KIND__KIND_IMAGE, m->id, m->meta->version);
        else if (m != old && rest.n_projects != m->n_projects)
            store_tx_update(tx, &rest.base, 0, 0);
    }
}

int control_image_put(const struct control_env *env, const ProtobufCMessage *request,
                      struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ImagePutRequest *req = (const Skep__ImagePutRequest *)request;
    const struct store *s = env->core->store;
    int rc = check(env, req->image, e);

    if (rc < 0)
        return rc;
    const Skep__Image *old = find(s, req->image), *current = image_current(s, req->image->name);
    Skep__Image image = old != NULL ? *old : *req->image;

    if (old == NULL && req->only_keepers)
        return err_set(e, ERR_NOT_FOUND, "image %.80s was pruned meanwhile", image.name);
    if (old == NULL && store_count(s, SKEP__KIND__KIND_IMAGE) >= IMAGES_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "the cluster has %d images, its limit; remove some with 'ctl image prune'",
                       IMAGES_MAX);
    if (!req->only_keepers) /* a push names no stack, and leaves the name to its owner */
        image.stack =
            req->image->stack[0] == '\0' && current != NULL ? current->stack : req->image->stack;
    image.n_keepers = req->image->n_keepers;
    image.keepers = req->image->keepers;
    if (!req->only_keepers && (old == NULL || old != current))
        image.tagged_at = MAX(env->core->wall_ns, current != NULL ? current->tagged_at + 1 : 0);
    subject->id = old != NULL ? id_from_str(old->id) : id_from_prng(env->core->prng);
    image.id = subject->id.s;
    if (!req->only_keepers)
        supersede(env, &image, req->image->stack, tx);
    if (old != NULL)
        store_tx_update(tx, &image.base, 0, 0);
    else
        store_tx_create(tx, &image.base);
    return 0;
}

static bool is_asked_for(const struct store *s, const Skep__ImagePruneRequest *req,
                         const Skep__Image *m)
{
    if (text_list_has(req->names, MIN(req->n_names, (size_t)IMAGES_MAX), m->name))
        return true;
    return req->n_names == 0 && (req->all || !image_is_current(s, m));
}

int control_image_prune(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ImagePruneRequest *req = (const Skep__ImagePruneRequest *)request;
    const struct store *s = env->core->store;
    const struct image_digests needed = image_digests_needed(s, env->arena);

    (void)subject; /* it concerns many objects, and cannot fail */
    (void)e;
    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        if (!image_digests_have(&needed, image_name_hex(m->reference)) && is_asked_for(s, req, m))
            store_tx_remove(tx, SKEP__KIND__KIND_IMAGE, m->id, m->meta->version);
    }
    return 0;
}

int control_image_pruned(const struct control_env *env, const ProtobufCMessage *request,
                         const struct control_subject *subject, ProtobufCMessage **ret_answer,
                         struct err *e)
{
    const struct store *s = env->core->store;
    const struct image_digests needed = image_digests_needed(s, env->arena);
    Skep__ImagePruneResponse *r = MESSAGE_NEW(env->arena, image_prune_response);

    (void)request; /* everything is in the store */
    (void)subject;
    (void)e;
    r->kept = arena_array(env->arena, needed.count + store_count(s, SKEP__KIND__KIND_IMAGE) + 1,
                          sizeof(*r->kept));
    for (size_t i = 0; i < needed.count; i++) {
        if (i == 0 || strcmp(needed.hex[i], needed.hex[i - 1]) != 0)
            r->kept[r->n_kept++] = arena_strdup(env->arena, needed.hex[i]);
    }
    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m))
        r->kept[r->n_kept++] = arena_strdup(env->arena, image_name_hex(m->reference));
    *ret_answer = &r->base;
    return 0;
}
