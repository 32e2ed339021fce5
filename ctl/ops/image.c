#include "ctl/ops/image_internal.h"

#include <string.h>

#include "common/image/digest.h"
#include "common/json_member.h"
#include "common/random.h"
#include "common/text.h"
#include "ctl/ops/cluster.h"
#include "ctl/ops/redact.h"

static char *member(struct arena *a, const json_t *o, const char *key)
{
    return arena_strdup(a, json_member_text(o, key));
}

static struct cluster_image describe(struct context *c, const Skep__Image *record, const char *node)
{
    Skep__Platform *platform = arena_dup(c->arena, record->platform, sizeof(*platform));

    /* An image for "arm" runs on several architectures, whose names differ. */
    if (strcmp(platform->architecture, "arm") == 0)
        platform->architecture = arena_strdup(c->arena, "");
    return (struct cluster_image){ record->reference, platform, node, record };
}

int image_find(struct context *c, const char *project, const char *name, struct cluster_image *ret,
               struct err *e)
{
    const Skep__Image *record = NULL;
    Skep__Node *node = NULL;
    int rc = image_records_find(c, project, name, &record, e);

    if (rc == 0)
        *ret = describe(c, record,
                        node_get(c, record->keepers[0], &node, NULL) == 0 ? node_name(node)
                                                                          : record->keepers[0]);
    return rc;
}

void image_pin(struct context *c, const struct cluster_image *image, Skep__TaskSpec *task)
{
    if (task->placement == NULL) {
        task->placement = MESSAGE_NEW(c->arena, placement);
    }
    task->container->image = arena_strdup(c->arena, image->reference);
    task->placement->platforms = arena_dup(c->arena, &image->platform, sizeof(Skep__Platform *));
    task->placement->n_platforms = 1;
}

/* ---- recording ---- */

/* An image that has arrived on a node's engine. */
struct arrival {
    const char *name, *stack;
    const Skep__Node *node;
    const char *id; /* the engine's id, or a tag that stands for nothing else */
    bool pushed;
};

static Skep__Image *make_record(struct context *c, const struct arrival *in, const json_t *image)
{
    Skep__Image *m = MESSAGE_NEW(c->arena, image);
    const Skep__Image *known = NULL;
    struct strings keepers = { 0 };
    char hex[IMAGE_HEX_CHARS + 1];

    image_digest(image, hex);
    m->name = arena_strdup(c->arena, in->name);
    m->stack = arena_strdup(c->arena, in->stack);
    m->reference = image_name_reference(c->arena, in->name, hex);
    m->platform = MESSAGE_NEW(c->arena, platform);
    m->platform->os = member(c->arena, image, "Os");
    m->platform->architecture = member(c->arena, image, "Architecture");
    m->size_bytes = (uint64_t)MAX(json_integer_value(json_object_get(image, "Size")), 0);
    m->pushed = in->pushed;
    strings_add(c->arena, &keepers, in->node->id);
    if (image_records_find(c, NULL, m->reference, &known, NULL) == 0) {
        for (size_t i = 0; i < known->n_keepers && keepers.count < 2; i++)
            strings_add_once(c->arena, &keepers, known->keepers[i]);
    }
    m->keepers = keepers.items;
    m->n_keepers = keepers.count;
    return m;
}

static int record(struct context *c, const struct arrival *in, struct cluster_image *ret,
                  struct err *e)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    json_t *image = NULL;
    int rc = image_inspect_on(c, in->node, in->id, &image, e);

    if (rc < 0)
        return err_wrap(e, rc, "node %s", node_name(in->node));
    Skep__Image *m = make_record(c, in, image);

    json_decref(image);
    image_name_local(m->reference, tag);
    const struct engine_request q = {
        .node = in->node->id,
        .method = "POST",
        .path = arena_printf(c->arena, "/images/%s/tag?repo=%.*s&tag=%s",
                             engine_quote(c->arena, in->id), (int)strcspn(tag, ":"), tag,
                             image_name_hex(m->reference)),
        .limit_ms = IMAGE_CALL_MS,
    };

    rc = image_records_put(c, m, false, e); /* first, or a prune could remove the tag */
    if (rc == 0)
        rc = engine_json(c->client, &q, NULL, e);
    if (rc == 0)
        *ret = describe(c, m, node_name(in->node));
    return rc;
}

static int parse_name(struct context *c, const char *text, const char **ret, struct err *e)
{
    int rc = parse_image(c->arena, text, ret, e);

    if (rc == 0 && (strchr(*ret, '@') != NULL ||
                    strncmp(*ret, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) == 0))
        return err_set(e, ERR_INVALID,
                       "%.100s cannot be an image's name; use a name without a digest and without "
                       "\"" IMAGE_NAME_PREFIX "\"",
                       text);
    return rc;
}

/* Returns a tag by which one build finds its result. Another build may move the name meanwhile, and
 * the id that docker reports is not the engine's with containerd's store. */
static const char *temporary_tag(struct arena *a, const char *stack)
{
    uint8_t bytes[IMAGE_HEX_CHARS / 4];
    char hex[IMAGE_HEX_CHARS + 1];

    random_bytes(bytes, sizeof(bytes));
    text_format_hex(hex, bytes, sizeof(bytes));
    return arena_printf(a, "%s%s", image_name_build_prefix(a, stack), hex);
}

/* Records an image with a made-up digest in a dry run, which neither builds nor copies. */
static int pretend(struct context *c, const struct arrival *in, struct cluster_image *ret,
                   struct err *e)
{
    json_t *image = json_pack("{ssss}", "Os", "linux", "Architecture",
                              system_architecture(image_node_machine(in->node)));
    Skep__Image *m = make_record(c, in, image);

    json_decref(image);
    *ret = describe(c, m, node_name(in->node));
    return image_records_put(c, m, false, e);
}

/* Docker's variable is often meant for the workstation's own engine. */
static void warn_of_platform(struct context *c, const struct image_build *b)
{
    bool named = b->platform != NULL && b->platform[0] != '\0';
    const char *platform = named ? b->platform : getenv("DOCKER_DEFAULT_PLATFORM");
    const char *theirs = image_nodes_instead_of(c, platform);

    if (theirs != NULL && named)
        (void)fprintf(c->warnings,
                      "Warning: no node has the platform of %s. Remove 'platform' and "
                      "'build.platforms' from its service to build for %s.\n",
                      b->name, theirs);
    else if (theirs != NULL)
        (void)fprintf(c->warnings,
                      "Warning: no node has the platform in DOCKER_DEFAULT_PLATFORM. Unset it to "
                      "build for %s.\n",
                      theirs);
}

int image_build(struct context *c, const struct image_build *b, struct cluster_image *ret,
                struct err *e)
{
    const char *stack = b->stack != NULL ? b->stack : "";
    struct arrival in = { .stack = stack, .id = temporary_tag(c->arena, stack) };
    int rc = parse_name(c, b->name, &in.name, e);

    warn_of_platform(c, b);
    if (rc == 0)
        rc = image_nodes_choose(c, &(struct image_choice){ in.name, b->node, b->platform },
                                &in.node, e);
    if (rc == 0 && b->avoid_data && (b->node == NULL || b->node[0] == '\0'))
        rc = image_nodes_avoid_data(c, &in.node, e);
    if (rc == 0 && client_is_dry(c->client))
        return pretend(c, &in, ret, e);
    if (rc == 0)
        rc = image_docker_build(c, b, in.node, in.id, e);
    if (rc < 0)
        return rc;
    const struct engine_request untag = { .node = in.node->id,
                                          .method = "DELETE",
                                          .path = arena_printf(c->arena, "/images/%s", in.id),
                                          .limit_ms = IMAGE_CALL_MS };

    rc = record(c, &in, ret, e);
    if (engine_json(c->client, &untag, NULL, NULL) < 0 && rc == 0)
        (void)fprintf(c->warnings,
                      "Warning: node %s keeps a temporary tag until 'ctl image prune'.\n",
                      node_name(in.node));
    return rc;
}

/* ---- push ---- */

/* Returns whether the engine of the manager's own node has the image, which saves the upload. */
static bool is_on_own_node(struct context *c, struct arrival *in)
{
    const struct image_choice self = { in->name, "self", NULL };

    return image_nodes_choose(c, &self, &in->node, NULL) == 0 &&
           image_inspect_on(c, in->node, in->id, NULL, NULL) == 0;
}

int image_push(struct context *c, const char *name, struct cluster_image *ret, struct err *e)
{
    struct arrival in = { .stack = "", .pushed = true };
    json_t *local = NULL;
    int rc = parse_name(c, name, &in.name, e);

    if (rc == 0)
        rc = image_docker_inspect(c, in.name, &local, e);
    if (rc < 0)
        return rc;
    const struct image_choice any = { in.name, NULL, member(c->arena, local, "Architecture") };
    const char *theirs = image_nodes_instead_of(c, any.platform);
    bool dry = client_is_dry(c->client);

    if (theirs != NULL)
        (void)fprintf(c->warnings,
                      "Warning: %s is for %s, which no node has. Build or pull it with '--platform "
                      "linux/%s' and push it again, or use 'ctl compose up --build'.\n",
                      in.name, redact_printable(c->arena, any.platform, 20), theirs);
    in.id = member(c->arena, local, "Id");
    if (dry || !is_on_own_node(c, &in)) {
        rc = image_nodes_choose(c, &any, &in.node, e);
        if (rc == 0 && !dry)
            rc = image_upload(c, &(struct image_upload){ in.name, local, in.node }, &in.id, e);
    }
    json_decref(local);
    if (rc < 0)
        return rc;
    return dry ? pretend(c, &in, ret, e) : record(c, &in, ret, e);
}
