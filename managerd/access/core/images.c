#include "managerd/access/core/images.h"

#include <string.h>

#include "common/model/image_name.h"
#include "common/text_list.h"
#include "managerd/access/core/scope.h"
#include "managerd/access/core/specs.h"
#include "managerd/model/image_use.h"

/* All tags of a repository share one name on the engines, so they have one owner. */
static bool same_repository(const char *a, const char *b)
{
    size_t size = strcspn(a, ":@");

    return strcspn(b, ":@") == size && strncmp(a, b, size) == 0;
}

/* Returns the length of the stack's name if the image is named after it, and else 0. */
static size_t stack_size_in(const char *stack, const char *name)
{
    size_t size = strlen(stack);
    bool fits = strncmp(name, stack, size) == 0 && (name[size] == '-' || name[size] == '_') &&
                strchr(name, '/') == NULL;

    return fits ? size : 0;
}

/* The cluster's image of a name goes before a registry's, so a deployer must not be the first to
 * use a name such as "postgres". */
static int check_name(const struct store *s, const Skep__Grants *grants, const Skep__Image *image,
                      struct err *e)
{
    const struct scope scope = { .store = s, .grants = grants };
    const struct claim claim = { image->name, stack_size_in(image->stack, image->name),
                                 stack_size_in };
    bool known = false;

    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        if (!same_repository(m->reference, image->reference))
            continue;
        if (strcmp(m->stack, image->stack) != 0 && m == image_current(s, m->name))
            return err_set(e, ERR_PERMISSION,
                           "the image name %.80s is not one of stack %.64s; choose another name, "
                           "or let an admin build it for this stack once",
                           image->name, image->stack);
        known = true;
    }
    if (known || (claim.own_size > 0 && !scope_has_rival(&scope, &claim)))
        return 0;
    if (claim.own_size > 0)
        return err_set(e, ERR_PERMISSION,
                       "the image name %.80s is reserved for another stack; rename it, or let an "
                       "admin build it for this stack once",
                       image->name);
    return err_set(e, ERR_PERMISSION,
                   "a deployer's new image must be named %.40s-NAME, not %.80s; rename it, or let "
                   "an admin build it for this stack once",
                   image->stack, image->name);
}

/* A service gets the new version at its next deployment, whoever makes that. */
static int check_services(const struct store *s, const Skep__Grants *grants,
                          const Skep__Image *image, struct err *e)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__ServiceSpec *spec = ((const Skep__Service *)o)->spec;
        const char *used = image_of_spec(spec);
        bool uses = same_repository(used, image->reference) ||
                    same_repository(used, image->reference + strlen(IMAGE_NAME_PREFIX));
        struct err why = { 0 };

        if (uses && access_check_enter(s, grants, spec, &why) < 0)
            return err_set(e, ERR_PERMISSION,
                           "a service that you could not deploy uses the image %.80s; choose "
                           "another name, or ask an admin",
                           image->name);
    }
    return 0;
}

int access_check_image(const struct store *s, const Skep__Grants *grants, const Skep__Image *image,
                       struct err *e)
{
    if (image == NULL || !image_name_is_cluster(image->reference) ||
        !text_list_has(grants->stacks, grants->n_stacks, image->stack))
        return err_set(e, ERR_PERMISSION,
                       "a deployer can only build images for its own stacks, with 'ctl compose'");
    int rc = check_name(s, grants, image, e);

    return rc < 0 ? rc : check_services(s, grants, image, e);
}
