/* Implements `image ls`, `outdated`, `push` and `prune`. */
#include <stdlib.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/model/level.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/image.h"
#include "ctl/ops/service.h"
#include "ctl/show/heading.h"
#include "ctl/show/output.h"
#include "ctl/spec/content_trust.h"
#include "ctl/watch/watch.h"

enum { SHORT_DIGITS = 12, PAUSE_MS = 200, WAIT_S = 120 };

/* ---- ls ---- */

static const struct column columns[] = {
    { "Name", "NAME" },         { "Digest", "DIGEST" },
    { "Current", "CURRENT" },   { "Platform", "PLATFORM" },
    { "Size", "SIZE" },         { "Source", "SOURCE" },
    { "CreatedAt", "CREATED" }, { "Reference", "REFERENCE" },
    { "Nodes", "NODES" },       { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Name}}\t{{.Digest}}\t{{.Current}}\t{{.Platform}}\t{{.Size}}\t{{.Source}}\t"
             "{{.CreatedAt}}\t{{.Nodes}}",
    .raw = "name: {{.Name}}\nreference: {{.Reference}}\nnodes: {{.Nodes}}\n",
};

/* Formats a size as `docker images` does. */
static json_t *size_json(uint64_t bytes)
{
    static const char *const units[] = { "B", "kB", "MB", "GB", "TB" };
    double value = (double)bytes;
    size_t unit = 0;

    for (; value >= 999.5 && unit + 1 < ARRAY_LEN(units); unit++)
        value /= 1000;
    return json_sprintf("%.3g%s", value, units[unit]);
}

/* Adds the keepers that could not be asked, unless their host is listed as a new node. */
static void add_down_keepers(struct ctl *c, const Skep__Image *m, const struct objects *all,
                             struct strings *names)
{
    const struct strings keepers = { .items = m->keepers, .count = m->n_keepers };

    for (size_t i = 0; i < all->count; i++) {
        const Skep__Node *n = all->items[i]->node;

        if (strings_has(&keepers, n->id) && n->status != NULL &&
            n->status->state == SKEP__NODE_STATE__NODE_DOWN && !strings_has(names, node_name(n)))
            strings_add(&c->arena, names, arena_printf(&c->arena, "%s (down)", node_name(n)));
    }
}

static json_t *row(struct ctl *c, const struct image_inventory *all, const struct objects *cluster,
                   size_t index)
{
    const Skep__Image *m = all->images[index];
    bool current = index == 0 || strcmp(all->images[index - 1]->name, m->name) != 0;
    char age[TEXT_SHORT_MAX], tag[IMAGE_LOCAL_BYTES_MAX];
    const char *hex = image_name_hex(m->reference);
    struct strings nodes = { 0 };

    image_name_local(m->reference, tag);
    for (size_t i = 0; i < all->copy_count; i++) {
        if (strcmp(all->copies[i]->tag, tag) == 0)
            strings_add(&c->arena, &nodes, all->copies[i]->node);
    }
    /* Scripts take Nodes for the names of hosts that can be reached. */
    if (!flags_given(c->flags, "format"))
        add_down_keepers(c, m, cluster, &nodes);
    return json_pack("{sssssssosssososssoss}", "ID", m->reference, "Reference", m->reference,
                     "Name", m->name, "Digest",
                     flags_bool(c->flags, "no-trunc") ? json_sprintf("sha256:%s", hex)
                                                      : json_stringn(hex, SHORT_DIGITS),
                     "Current", current ? "yes" : "no", "Platform",
                     json_sprintf("%s/%s", m->platform->os, m->platform->architecture), "Size",
                     size_json(m->size_bytes), "Source", m->pushed ? "push" : "build", "CreatedAt",
                     json_sprintf("%s ago", text_format_age(age, c->now_ns - m->tagged_at)),
                     "Nodes", strings_join(&c->arena, &nodes, ","));
}

static int image_ls(struct ctl *c)
{
    struct image_inventory all;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    struct objects nodes = { 0 };
    int rc = images_list(ctl_context(c), &all, &e);

    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < all.image_count; i++)
        (void)json_array_append_new(rows, row(c, &all, &nodes, i));
    return output_rows(c, &listing, rows);
}

/* ---- outdated ---- */

static const struct column outdated_columns[] = {
    { "Name", "SERVICE" },
    { "Image", "IMAGE" },
    { "Status", "STATUS" },
    { "Note", "NOTE" },
    { "Command", "COMMAND" },
    { "Newest", "NEWEST" },
    { 0 },
};
static const struct listing outdated_listing = {
    .columns = outdated_columns,
    .table = "{{.Name}}\t{{.Image}}\t{{.Status}}\t{{.Command}}",
    .raw = "name: {{.Name}}\nimage: {{.Image}}\nstatus: {{.Status}}\ncommand: {{.Command}}\n",
};

static int await_registries(struct watch *w, struct context *scratch, struct err *e)
{
    ProtobufCMessage *answer = NULL;
    int rc = context_send(scratch, METHOD(IMAGE_OUTDATED), w->ctx, &answer, e);
    const Skep__ImageOutdatedResponse *list = (const Skep__ImageOutdatedResponse *)answer;

    ((Skep__ImageOutdatedRequest *)w->ctx)->refresh &= rc < 0;
    w->done = rc == 0;
    for (size_t i = 0; w->done && i < list->n_services; i++)
        w->done = !list->services[i]->pending;
    return rc;
}

static int compare_names(const void *a, const void *b)
{
    return text_compare_natural((*(Skep__ImageStatus *const *)a)->service,
                                (*(Skep__ImageStatus *const *)b)->service);
}

static int print_outdated(struct ctl *c, Skep__ImageOutdatedResponse *list)
{
    static const char *const states[] = { "not known", "up to date", "outdated", "pinned",
                                          "built" };
    json_t *rows = json_array();
    int64_t age_ns = 0;
    char age[TEXT_SHORT_MAX];

    if (list->n_services > 0)
        qsort(list->services, list->n_services, sizeof(Skep__ImageStatus *), compare_names);
    for (size_t i = 0; i < list->n_services; i++) {
        const Skep__ImageStatus *s = list->services[i];

        if (s->note[0] != '\0' && !flags_given(c->flags, "format"))
            (void)fprintf(c->err, "%s: %s\n", s->service, s->note);
        if (s->state == SKEP__IMAGE_STATUS__STATE__CURRENT)
            age_ns = MAX(age_ns, c->now_ns - s->checked_at);
        if (!flags_bool(c->flags, "all") && s->note[0] == '\0' && s->command[0] == '\0')
            continue;
        (void)json_array_append_new(
            rows, json_pack("{ss ss% ss ss ss ss}", "Name", s->service, "Image", s->image,
                            strcspn(s->image, "@"), "Status",
                            states[(size_t)s->state < ARRAY_LEN(states) ? s->state : 0], "Note",
                            s->note, "Command", s->command, "Newest", s->newest));
    }
    if (age_ns >= TEXT_NS_PER_S && remarks_are_welcome(c) && !flags_given(c->flags, "format"))
        (void)fprintf(
            c->err,
            "A registry was last asked %s. To see a later push, an admin can add --refresh.\n",
            text_format_ago(age, age_ns));
    return output_rows(c, &outdated_listing, rows);
}

static int image_outdated(struct ctl *c)
{
    Skep__ImageOutdatedRequest body = SKEP__IMAGE_OUTDATED_REQUEST__INIT;
    struct watch w = { .look = await_registries, .ctx = &body, .pause_ms = PAUSE_MS };
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    body.refresh = flags_bool(c->flags, "refresh");
    w.deadline_ms = watch_deadline(client_now_ms(c->client), WAIT_S * TEXT_NS_PER_S);
    int rc = cluster_need_level(ctl_context(c), LEVEL_8, "image outdated", &e);

    if (rc == 0)
        rc = watch_run(ctl_context(c), &w, &e, "the registries");
    if (rc >= 0)
        rc = context_send(ctl_context(c), METHOD(IMAGE_OUTDATED), &body.base, &answer, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : print_outdated(c, (Skep__ImageOutdatedResponse *)answer);
}

/* ---- push ---- */

/* Updates a service that names the image by its tag alone. One that is pinned to other content
 * keeps it, as it does after a push to a registry. */
static int offer(struct ctl *c, const struct cluster_image *image, Skep__Service *s, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    const char *name = image->record->name, *used = s->spec->task->container->image;
    const char *shown = image_familiar(&c->arena, used);

    if (parse_image(&c->arena, used, &used, NULL) < 0 || strcmp(used, image->reference) == 0)
        return 0;
    if (strcmp(used, name) != 0) {
        if (strcmp(shown, name) == 0 ||
            strcmp(shown, image_familiar(&c->arena, image->reference)) == 0)
            (void)fprintf(c->err,
                          "Service %s keeps its version until 'ctl service update --image %s %s' "
                          "or the next deploy.\n",
                          service_name(s), name, service_name(s));
        return 0;
    }
    int rc = content_trust_check(name, e);

    if (rc < 0)
        return err_wrap(e, rc, "service %s", service_name(s));
    (void)fprintf(c->err, "Updating service %s\n", service_name(s));
    image_pin(ctl_context(c), image, s->spec->task);
    body.id = s->id;
    body.spec = s->spec;
    body.keep_registry_auth = true;
    body.spec_version = s->meta->spec_version;
    return service_send_update(ctl_context(c), &body, NULL, e);
}

static int push_one(struct ctl *c, const char *name, void *ctx, struct err *e)
{
    struct cluster_image image;
    struct objects services = { 0 };
    int rc = image_push(ctl_context(c), name, &image, e);

    (void)ctx;
    if (rc == 0)
        rc = image_replicate(ctl_context(c), &image, e);
    if (rc < 0)
        return rc;
    (void)fprintf(c->out, "%s\n", image.reference);
    rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &services, e);
    for (size_t i = 0; rc == 0 && i < services.count; i++)
        rc = offer(c, &image, services.items[i]->service, e);
    return rc;
}

static int image_push_run(struct ctl *c)
{
    return ctl_each(c, push_one, NULL);
}

/* ---- prune ---- */

static bool confirmed(struct ctl *c, bool all)
{
    const char *what =
        all ? "all images of the cluster" : "earlier versions of the cluster's images";

    return user_confirms(c, arena_printf(&c->arena,
                                         "WARNING! This will remove %s that no service needs, from "
                                         "all nodes.\nAre you sure you want to continue?",
                                         what));
}

static int image_prune(struct ctl *c)
{
    bool all = flags_bool(c->flags, "all");
    struct image_inventory gone;
    struct err e = { 0 };

    if (!flags_bool(c->flags, "force") && !confirmed(c, all))
        return 0;
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = images_prune(ctl_context(c), all, &(struct strings){ 0 }, &gone, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < gone.image_count; i++)
        (void)fprintf(c->out, "Deleted %s\n", gone.images[i]->reference);
    (void)fprintf(c->out, "Copies removed from nodes: %zu\n", gone.copy_count);
    return 0;
}

/* clang-format off */
const struct cmd command_image_ls = {
    .name = "image ls", .alias = "image list", .run = image_ls,
    .summary = "List the cluster's images and the nodes that hold them",
    .details = "Images of registries are not listed.",
    OPTIONS(FLAG_FORMAT(""),
            BOOL("no-trunc", 0, "Do not truncate the output"),
            BOOL("quiet", 'q', "Only display the references that services use")),
};

const struct cmd command_image_outdated = {
    .name = "image outdated", .run = image_outdated,
    .summary = "List the services whose tag has a newer image, or for which that is not known",
    .details = "It deploys nothing. Run a printed compose command in its project's folder.",
    OPTIONS(BOOL("all", 'a', "Also list the services that need nothing"), FLAG_FORMAT(""),
            BOOL("refresh", 0, "Do not reuse answers of the last 15 minutes (only for admins)")),
};

const struct cmd command_image_push = {
    .name = "image push", .run = image_push_run, ARGS(1, CMD_ARGS_ANY, "IMAGE [IMAGE...]"),
    .summary = "Bring images of the local engine into the cluster",
    .details = "Returns when two nodes hold the image, and prints its reference. From then on service create, service "
               "update --image and stack deploy take this image for its name, and not a registry's. Services that "
               "name it without a digest are updated to it at once.",
};

const struct cmd command_image_prune = {
    .name = "image prune", .run = image_prune,
    .summary = "Remove unused images of the cluster from all nodes",
    .details = "An image stays while a service, its rollback or a task in its history names it.",
    OPTIONS(BOOL("all", 'a', "Remove all unused images, not just earlier versions"),
            BOOL("force", 'f', "Do not prompt for confirmation")),
};
/* clang-format on */
