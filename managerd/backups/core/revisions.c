#include "managerd/backups/core/revisions.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/text.h"
#include "common/tls/crypto.h"
#include "managerd/model/image_use.h"
#include "managerd/model/release.h"
#include "managerd/model/way_back.h"

enum { SECRETS_MAX = 16, SECRET_ID_CHARS = 12, DIGEST_CHARS = 12 };

static bool has_run_current_spec(const struct store *s, const Skep__Service *service)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *revision = store_task_revision(s, t);
        bool was_stopped = service->run_state == SKEP__RUN_STATE__RUN_STOPPED &&
                           t->status->state == SKEP__TASK_STATE__TASK_SHUTDOWN &&
                           t->running_at != 0;

        if ((was_stopped || t->status->state == SKEP__TASK_STATE__TASK_RUNNING ||
             t->status->state == SKEP__TASK_STATE__TASK_COMPLETE) &&
            revision != NULL && release_same_tasks(revision->spec, service->spec))
            return true;
    }
    return false;
}

const Skep__ServiceSpec *backup_serving_spec(const struct store *s, const Skep__Service *service)
{
    const Skep__Revision *proven = release_proven(s, service);
    const Skep__Revision *done = way_back_last_migration(s, service);

    /* A migration's update counts as completed while its task runs, or is retried. */
    if (done != NULL && release_can_run(s, done->spec))
        return release_same_tasks(done->spec, service->spec) ? service->spec : done->spec;
    if (proven != NULL && release_can_run(s, proven->spec) &&
        (release_is_held(service) || !has_run_current_spec(s, service)))
        return proven->spec;
    return service->spec;
}

/* Returns "ID DIGEST". `down` and `up` give the same data another id. The CA's key keeps whoever
 * reads the manifest from guessing the data; when it changes, the ids still compare. */
static char *secret_mark(struct arena *a, const struct store *s, const char *id)
{
    const Skep__Secret *secret = (const Skep__Secret *)store_get(s, SKEP__KIND__KIND_SECRET, id);
    const Skep__RootCa *root = store_cluster(s)->root_ca;
    char hex[2 * SHA256_BYTES + 1] = "";

    if (secret != NULL && root != NULL && root->key_pem.len > 0) {
        struct sha256 *h = sha256_new();
        uint8_t digest[SHA256_BYTES];

        sha256_add(h, root->key_pem.data, root->key_pem.len);
        sha256_add(h, secret->spec->data.data, secret->spec->data.len);
        sha256_finish(h, digest);
        text_format_hex(hex, digest, sizeof(digest));
    }
    return arena_printf(a, "%.*s %.*s", SECRET_ID_CHARS, id, DIGEST_CHARS, hex);
}

Skep__BackupRevision *backup_revision_of(struct arena *a, const struct store *s,
                                         const Skep__Service *service)
{
    const Skep__ServiceSpec *spec = backup_serving_spec(s, service);
    const Skep__ContainerSpec *c = spec->task->container;
    const char *stack = compose_label(spec, STACK_LABEL);
    Skep__BackupRevision *r = MESSAGE_NEW(a, backup_revision);

    r->service = spec->annotations->name;
    r->stack = (char *)(stack != NULL ? stack : "");
    r->image = (char *)image_of_spec(spec);
    for (size_t i = 0; c != NULL && i < MIN(c->n_secrets, (size_t)SECRETS_MAX); i++) {
        Skep__KeyValue *secret = MESSAGE_NEW(a, key_value);

        secret->key = c->secrets[i]->secret_name;
        secret->value = secret_mark(a, s, c->secrets[i]->secret_id);
        LIST_ADD(a, r->n_secrets, r->secrets, secret);
    }
    return r;
}

bool backup_service_concerns(const Skep__ServiceSpec *spec, const Skep__BackupItem *item)
{
    const char *stack = compose_label(spec, STACK_LABEL);

    if (compose_label(spec, COMPOSE_LABEL_ONE_OFF) != NULL)
        return false;
    return strcmp(spec->annotations->name, item->service) == 0 ||
           (stack != NULL && stack[0] != '\0' && strcmp(stack, item->stack) == 0);
}

/* ---- comparing ---- */

static const char *short_image(struct arena *a, const char *image)
{
    const char *hex = image_name_hex(image);

    return hex != NULL ? arena_printf(a, "%.*s", (int)(hex - image) + DIGEST_CHARS, image) : image;
}

static bool same_image(const char *a, const char *b)
{
    const char *x = image_name_hex(a), *y = image_name_hex(b);

    return x != NULL && y != NULL ? strcmp(x, y) == 0 : strcmp(a, b) == 0;
}

static bool same_secret(const char *a, const char *b)
{
    size_t x = strcspn(a, " "), y = strcspn(b, " ");

    return (x == y && memcmp(a, b, x) == 0) || (strlen(a + x) > 1 && strcmp(a + x, b + y) == 0);
}

/* Returns the name of a secret of `then` whose version `now` lacks, or NULL. */
static const char *changed_secret(const Skep__BackupRevision *then, const Skep__BackupRevision *now)
{
    for (size_t i = 0; i < then->n_secrets; i++) {
        size_t k = 0;

        while (k < now->n_secrets && !same_secret(now->secrets[k]->value, then->secrets[i]->value))
            k++;
        if (k == now->n_secrets)
            return then->secrets[i]->key;
    }
    return NULL;
}

static const char *describe(struct arena *a, const Skep__BackupRevision *then,
                            const Skep__BackupRevision *now)
{
    const char *secret = changed_secret(then, now), *image = NULL;

    if (!same_image(then->image, now->image))
        image = arena_printf(a, "has the image %s in place of %s", short_image(a, now->image),
                             short_image(a, then->image));
    if (secret == NULL)
        return image;
    return arena_printf(a, "%s another secret than the backup's %s",
                        image != NULL ? arena_printf(a, "%s, and", image) : "has", secret);
}

const char *backup_revision_change(struct arena *a, const struct store *s,
                                   const Skep__Service *service, const struct catalog_backup *b)
{
    const Skep__Revision *current = store_revision(s, service->id, service->meta->spec_version);

    if (b->manifest_id == NULL)
        return current != NULL && current->meta != NULL &&
                       current->meta->created_at > b->m.taken_at &&
                       service->meta->created_at <= b->m.taken_at
                   ? "was updated later, and this backup does not record what ran"
                   : NULL;
    for (size_t i = 0; i < b->m.n_revisions; i++) {
        if (strcmp(b->m.revisions[i]->service, object_name(&service->base)) == 0)
            return describe(a, b->m.revisions[i], backup_revision_of(a, s, service));
    }
    return NULL;
}
