/* Resolves an image's tag to its current digest. The engine of this host asks the registry: it has
 * the mirrors, certificates and proxies. With the digest in its spec, every node runs the same
 * content, and a tag that moved is a change. */
#include "ctl/spec/image.h"

#include <jansson.h>
#include <string.h>

#include "ctl/client/hosts.h"
#include "ctl/ops/image.h"
#include "ctl/ops/registry.h"
#include "ctl/spec/local_engine.h"
#include "ctl/spec/spec.h"
#include "ctl/cli/cli.h"

#define NO_DIGEST "The engine said: no digest"

/* Reads an image's platforms as docker's client does: an image for "arm" runs on several
 * architectures, whose names differ. */
static void take_platforms(struct arena *a, const json_t *list, struct image *to)
{
    const json_t *from;
    size_t i;

    to->platforms = arena_array(a, json_array_size(list) + 1, sizeof(Skep__Platform *));
    json_array_foreach(list, i, from)
    {
        const char *arch = json_string_value(json_object_get(from, "architecture"));
        const char *os = json_string_value(json_object_get(from, "os"));

        if (arch == NULL || os == NULL || strcmp(arch, "unknown") == 0)
            continue; /* attestations */
        Skep__Platform *p = MESSAGE_NEW(a, platform);

        p->architecture = arena_strdup(a, strcmp(arch, "arm") == 0 ? "" : arch);
        p->os = arena_strdup(a, os);
        to->platforms[to->platform_count++] = p;
    }
}

/* Fills in name and platforms from an engine's answer and frees it, or notes the reason why not. */
static bool take_digest(struct arena *a, json_t *root, const char *reason, struct image *to)
{
    const char *digest =
        json_string_value(json_object_get(json_object_get(root, "Descriptor"), "digest"));

    if (digest != NULL) {
        to->name = arena_printf(a, "%s@%s", to->asked, digest);
        take_platforms(a, json_object_get(root, "Platforms"), to);
    }
    to->reason = reason;
    json_decref(root);
    return to->name[0] != '\0';
}

/* Fills in name and platforms; false when there is no engine, no registry or no such image. */
static bool ask_engine(struct arena *a, const char *registry_auth, struct image *to)
{
    const struct local_engine_request r = { .path =
                                                arena_printf(a, "/distribution/%s/json", to->asked),
                                            .registry_auth = registry_auth };
    const struct local_engine_answer answer = local_engine_call(a, &r);

    return take_digest(a, answer.json,
                       answer.error != NULL || answer.no_engine ? answer.error : NO_DIGEST, to);
}

/* Lets a manager's engine do the lookup for a machine without one, such as a laptop. */
static bool ask_manager(struct ctl *c, struct image *to)
{
    json_t *root = NULL;
    struct err e = { 0 };

    if (to->reason != NULL || c->client == NULL || hosts_is_socket(client_name(c->client)))
        return false;
    int rc = registry_lookup(ctl_context(c), to->asked, &root, &e);

    return take_digest(&c->arena, root, rc < 0 ? arena_strdup(&c->arena, e.message) : NO_DIGEST,
                       to);
}

/* Repeats a failed lookup with the cluster's login, if it has one for the image's registry. */
static bool ask_with_login(struct ctl *c, struct image *to, struct err *credentials_error)
{
    const char *reason = NO_DIGEST;
    json_t *root = NULL;
    struct err e = { 0 };

    if (c->client == NULL || !registry_has_login(ctl_context(c), to->asked))
        return false;
    *credentials_error = (struct err){ 0 };
    if (registry_lookup(ctl_context(c), to->asked, &root, &e) < 0)
        reason = arena_printf(&c->arena, "With the cluster's login: %s", e.message);
    return take_digest(&c->arena, root, reason, to);
}

/* Returns the tasks' registry credentials, else the operator's own, which serve this lookup only
 * and go nowhere else. */
static const char *credentials(struct ctl *c, const Skep__ContainerSpec *k, struct err *e)
{
    const char *own = "";

    if (k->registry_auth[0] != '\0')
        return k->registry_auth;
    if (registry_auth_read(c, k->image, &own, e) < 0)
        return "";
    *e = (struct err){ 0 };
    return own;
}

static void say_unresolved(const struct ctl *c, const char *image, const char *reason,
                           const struct err *credentials_error)
{
    if (reason == NULL)
        (void)fprintf(
            c->err,
            "No Docker engine answers on this host, so nobody looks up what %s stands for "
            "now: nodes pull it for themselves, and running tasks keep what they have. "
            "Run ctl where an engine is.\n",
            image);
    else
        (void)fprintf(c->err,
                      "image %s could not be accessed on a registry to record its digest. Each "
                      "node will access it independently, possibly leading to different nodes "
                      "running different versions of the image. %s\n",
                      image, reason);
    if (reason != NULL && credentials_error->code != 0)
        (void)fprintf(c->err, "The lookup used no credentials: %s\n", credentials_error->message);
}

/* Fills in name and platforms if the image was built in the cluster or pushed into it. */
static bool ask_cluster(struct ctl *c, const char *stack, struct image *to)
{
    struct cluster_image found;

    if (c->client == NULL || image_find(ctl_context(c), stack, to->asked, &found, NULL) < 0)
        return false;
    to->name = found.reference;
    to->platforms = arena_dup(&c->arena, &found.platform, sizeof(Skep__Platform *));
    to->platform_count = 1;
    return true;
}

const struct image *image_resolve(struct images *known, struct ctl *c, const Skep__ContainerSpec *k)
{
    struct image *image = known->first;
    struct err e = { 0 };

    while (image != NULL && strcmp(image->asked, k->image) != 0)
        image = image->next;
    if (image == NULL) {
        image = ARENA_NEW(&c->arena, struct image);
        *image = (struct image){ .next = known->first, .asked = k->image, .name = "" };
        known->first = image;
        if (!known->registry_only && ask_cluster(c, known->stack, image))
            return image;
        if (strchr(k->image, '@') != NULL)
            image->name = k->image;
        else if (!ask_engine(&c->arena, credentials(c, k, &e), image) &&
                 !ask_with_login(c, image, &e) && !ask_manager(c, image) && !known->quiet)
            say_unresolved(c, k->image, image->reason, &e);
    }
    return image->name[0] != '\0' ? image : NULL;
}

const char *image_failure(const struct images *known, const char *asked)
{
    const struct image *image = known->first;

    while (strcmp(image->asked, asked) != 0)
        image = image->next;
    return image->reason != NULL ? image->reason
                                 : "No Docker engine answers on this host to look it up";
}

void image_put(const struct image *image, struct arena *a, Skep__TaskSpec *task)
{
    task->container->image = arena_strdup(a, image->name);
    task->placement->platforms = image->platforms;
    task->placement->n_platforms = image->platform_count;
}
