/* Checks that a deployer's service gets no image of another stack, and uses nobody else's login. */
#include <string.h>

#include "common/model/image_name.h"
#include "common/model/registry_name.h"
#include "common/text_match.h"
#include "managerd/access/core/scope.h"
#include "managerd/access/core/specs.h"
#include "managerd/model/image_use.h"
#include "managerd/model/registry_logins.h"

#define IMAGE "task.container.image"
#define OFFICIAL_IMAGES "docker.io/library"

/* A grant covers its repository and those below it. */
bool access_has_repository(const Skep__Grants *grants, const char *image)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *repository = registry_name_repository(&a, image);

    for (size_t i = 0; i < grants->n_repositories; i++) {
        const char *grant = grants->repositories[i];
        const char *folder = registry_name_repository(&a, arena_printf(&a, "%s/", grant));

        if (strcmp(repository, registry_name_repository(&a, grant)) == 0 ||
            (folder[strlen(folder) - 1] == '/' && text_begins(repository, folder)))
            return true;
    }
    return false;
}

static bool same_repository(const char *image, const char *other)
{
    CLEANUP_ARENA struct arena a = { 0 };

    return strcmp(registry_name_repository(&a, image), registry_name_repository(&a, other)) == 0;
}

static bool same_digest(const char *image, const char *other)
{
    const char *hex = image_name_hex(image);
    const char *other_hex = image_name_hex(other);

    return hex != NULL && other_hex != NULL && strcmp(hex, other_hex) == 0;
}

/* What the kept revisions of all services tell about an image. */
struct image_history {
    bool own;     /* one of the deployer's stacks has had it */
    bool renamed; /* another stack has its digest under another name; nodes share by digest */
};

static struct image_history find_history(const struct scope *c, const char *image)
{
    struct image_history history = { 0 };

    for (const ProtobufCMessage *o = store_first(c->store, SKEP__KIND__KIND_REVISION); o != NULL;
         o = store_next(c->store, o)) {
        const Skep__ServiceSpec *spec = ((const Skep__Revision *)o)->spec;
        const char *its = image_of_spec(spec);

        if (scope_has_stack(c, access_stack_label(spec->annotations)))
            history.own |= strcmp(its, image) == 0;
        else
            history.renamed |= same_digest(image, its) && !same_repository(image, its);
    }
    return history;
}

/* An engine also finds an image by a prefix of its id, and by the tag that an agent gave it. */
static bool is_local_name(const char *image)
{
    return text_begins(image, IMAGE_NAME_PREFIX) || text_begins(image, "sha256:") ||
           image[strspn(image, "0123456789abcdef")] == '\0';
}

static int check_owner(const struct scope *c, const char *image, bool renamed, struct err *e)
{
    const char *tagged = arena_printf(c->arena, "%s:latest", image);
    const char *wanted = NULL;
    bool foreign = renamed || is_local_name(image);

    for (const Skep__Image *record = image_first(c->store); record != NULL;
         record = image_next(c->store, record)) {
        if (!same_digest(image, record->reference) && strcmp(image, record->name) != 0 &&
            strcmp(tagged, record->name) != 0)
            continue;
        /* A record's digest is its client's claim, so it proves nothing about another name. */
        bool named =
            !same_digest(image, record->reference) || same_repository(image, record->reference);

        if (named &&
            (scope_has_stack(c, record->stack) || access_has_repository(c->grants, record->name)))
            return 0;
        for (size_t i = 0; named && i < record->n_projects; i++) {
            if (scope_has_stack(c, record->projects[i]))
                return 0;
        }
        if (named)
            wanted = record->name;
        foreign = true;
    }
    if (!foreign)
        return 0;
    if (wanted != NULL)
        scope_lack(c, GRANT_REPOSITORY, registry_name_repository(c->arena, wanted));
    return err_set(e, ERR_PERMISSION,
                   IMAGE ": %.*s does not belong to this stack; build it, or have an admin grant "
                         "its repository with 'ctl user update'",
                   (int)MIN(strcspn(image, "@"), (size_t)80), image);
}

/* An update keeps the credentials that came with the service, which may be an admin's. */
static bool inherits_login(const struct scope *c, const Skep__ContainerSpec *container)
{
    const Skep__ContainerSpec *was = c->old != NULL ? c->old->task->container : NULL;

    return was != NULL && was->registry_auth[0] != '\0' &&
           strcmp(was->registry_auth, container->registry_auth) == 0 &&
           !same_repository(was->image, container->image);
}

int scope_check_image(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    const char *image = image_of_spec(spec);

    if (c->old != NULL && strcmp(image_of_spec(c->old), image) == 0)
        return 0;
    const struct image_history history = find_history(c, image);
    const char *repository = registry_name_repository(c->arena, image);
    int rc = history.own ? 0 : check_owner(c, image, history.renamed, e);

    if (rc < 0 || image_name_is_cluster(image) || text_begins(repository, OFFICIAL_IMAGES "/") ||
        access_has_repository(c->grants, image))
        return rc;
    if (!inherits_login(c, spec->task->container) &&
        (history.own || registry_login_of_image(store_cluster(c->store), image) == NULL))
        return 0;
    scope_lack(c, GRANT_REPOSITORY, repository);
    return err_set(e, ERR_PERMISSION,
                   IMAGE ": the stored login for the repository %.80s " SCOPE_NOT_GRANTED,
                   repository);
}
