/* Chooses the nodes that build and keep images, and has them fetch their copies. */
#include "ctl/ops/image_internal.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/data.h"
#include "common/model/image_name.h"
#include "common/model/level.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "ctl/ops/cluster.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/task.h"

enum { COPIES = 2, FAILURES_MAX = 3, LOOKED_AT_MAX = 8 };

static bool is_able(const Skep__Node *n)
{
    return engine_is_up(n) && !n->description->engine_down &&
           n->description->feature_level >= LEVEL_4;
}

struct preference {
    const Skep__Image *like;
    const char *self;
};

static size_t rank(const Skep__Node *n, const struct preference *p)
{
    enum { SELF = 100, OTHER, DRAINED = 200, FULL = 400 };
    size_t place = strcmp(n->id, p->self) == 0 ? SELF : OTHER;

    for (size_t i = 0; p->like != NULL && i < p->like->n_keepers; i++) {
        if (strcmp(p->like->keepers[i], n->id) == 0)
            place = MIN(place, i);
    }
    if (n->spec != NULL && n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
        place += DRAINED;
    return n->description->disk_full[0] != '\0' ? place + FULL : place;
}

struct ranked {
    size_t rank;
    Skep__Node *node;
};

static int compare_nodes(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;

    return x->rank != y->rank ? (x->rank > y->rank) - (x->rank < y->rank)
                              : strcmp(node_name(x->node), node_name(y->node));
}

int image_nodes_list(struct context *c, const Skep__Image *like, struct image_nodes *ret,
                     struct err *e)
{
    Skep__InfoResponse *info = NULL;
    struct objects all;
    int rc = manager_info(c, &info, e);

    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &all, e);
    if (rc < 0)
        return rc;
    struct preference p = { like, info->node_id };
    struct ranked *able = arena_array(c->arena, all.count + 1, sizeof(*able));

    *ret = (struct image_nodes){ .items = arena_array(c->arena, all.count + 1, sizeof(void *)),
                                 .cluster_size = all.count };
    for (size_t i = 0; i < all.count; i++) {
        if (is_able(all.items[i]->node))
            able[ret->count++] =
                (struct ranked){ rank(all.items[i]->node, &p), all.items[i]->node };
    }
    qsort(able, ret->count, sizeof(*able), compare_nodes);
    for (size_t i = 0; i < ret->count; i++)
        ret->items[i] = able[i].node;
    return 0;
}

int image_inspect_on(struct context *c, const Skep__Node *node, const char *image, json_t **ret,
                     struct err *e)
{
    const struct engine_request q = {
        .node = node->id,
        .method = "GET",
        .path = arena_printf(c->arena, "/images/%s/json", engine_quote(c->arena, image)),
        .limit_ms = IMAGE_CALL_MS,
    };

    return engine_json(c->client, &q, ret, e);
}

/* Has a node's agent fetch an image, unless it has it. With "", this only shows whether the host's
 * policy lets operators bring images. The agent ends a transfer that stalls. */
static int fetch_on(struct context *c, const Skep__Node *node, const char *reference, struct err *e)
{
    const struct engine_request q = {
        .node = node->id,
        .method = "POST",
        .path = arena_printf(c->arena, IMAGE_FETCH_PATH "%s", reference),
        .limit_ms = reference[0] == '\0' ? IMAGE_CALL_MS : 0,
    };

    return client_is_dry(c->client) ? 0 : engine_json(c->client, &q, NULL, e);
}

bool image_node_restricts(struct context *c, const Skep__Node *node)
{
    const struct engine_request q = {
        .node = node->id, .method = "POST", .path = IMAGE_FETCH_PATH, .limit_ms = IMAGE_CALL_MS
    };
    json_t *answer = NULL;
    bool restricts = engine_json(c->client, &q, &answer, NULL) == 0 &&
                     json_is_true(json_object_get(answer, IMAGE_RESTRICTED_KEY));

    json_decref(answer);
    return restricts;
}

/* ---- the first node ---- */

const char *image_node_machine(const Skep__Node *n)
{
    return n->description != NULL && n->description->platform != NULL
               ? n->description->platform->architecture
               : "";
}

static bool has_platform(const Skep__Node *n, const char *platform)
{
    return platform == NULL || platform[0] == '\0' ||
           strstr(platform, image_node_machine(n)) != NULL ||
           strstr(platform, system_architecture(image_node_machine(n))) != NULL;
}

const char *image_nodes_instead_of(struct context *c, const char *platform)
{
    const char *theirs = NULL;
    struct objects all;

    if (platform == NULL || platform[0] == '\0' || strcmp(platform, "linux") == 0 ||
        object_list(c, SKEP__KIND__KIND_NODE, NULL, &all, NULL) < 0)
        return NULL;
    bool is_arm32 = strstr(platform, "arm") != NULL && strstr(platform, "arm64") == NULL;

    for (size_t i = 0; i < all.count; i++) {
        theirs = system_architecture(image_node_machine(all.items[i]->node));
        if (has_platform(all.items[i]->node, platform) ||
            (is_arm32 && strstr(theirs, "arm") != NULL) ||
            (strstr(platform, "386") != NULL && strcmp(theirs, "amd64") == 0))
            return NULL;
    }
    return theirs != NULL ? redact_printable(c->arena, theirs, 20) : NULL;
}

static int check_level(struct context *c, struct err *e)
{
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(c, &cluster, e);

    if (rc == 0 && cluster->feature_level < LEVEL_4)
        return err_set(e, ERR_PRECONDITION,
                       "building or pushing an image needs feature level %d; the cluster has %u, "
                       "and 'ctl info' says why",
                       LEVEL_4, MAX(cluster->feature_level, 1u));
    return rc;
}

static int take_named(struct context *c, const char *name, const Skep__Node **ret, struct err *e)
{
    Skep__Node *node = NULL;
    int rc = node_get(c, name, &node, e);

    if (rc == 0 && !is_able(node))
        return err_set(e, ERR_PRECONDITION,
                       "node %.64s cannot build: it must be ready, with an engine and agentd 0.3.0 "
                       "or later",
                       name);
    *ret = node;
    return rc < 0 ? rc : fetch_on(c, node, "", e);
}

int image_nodes_choose(struct context *c, const struct image_choice *want, const Skep__Node **ret,
                       struct err *e)
{
    const Skep__Image *last = NULL;
    struct image_nodes nodes = { 0 };
    int rc = check_level(c, e);

    if (rc < 0)
        return rc;
    if (want->node != NULL && want->node[0] != '\0')
        return take_named(c, want->node, ret, e);
    rc = image_records_find(c, NULL, want->name, &last, e);
    if (rc == 0 || rc == -ERR_NOT_FOUND)
        rc = image_nodes_list(c, last, &nodes, e);
    if (rc < 0)
        return rc;
    rc = err_set(e, ERR_UNAVAILABLE, "none is ready, with an engine and agentd 0.3.0 or later");
    for (size_t i = 0; i < 2 * nodes.count; i++) { /* the second round takes other platforms */
        *ret = nodes.items[i < nodes.count ? i : i - nodes.count];
        if (has_platform(*ret, want->platform) != (i < nodes.count))
            continue;
        rc = fetch_on(c, *ret, "", e);
        if (rc == 0)
            return 0;
    }
    return err_wrap(e, rc, "no node can take the image");
}

/* Lists the ids of the nodes that hold a claimed volume or a mirror, or whose tasks write data. */
static int list_with_data(struct context *c, struct strings *ret, struct err *e)
{
    struct objects volumes = { 0 }, mirrors = { 0 }, services = { 0 }, tasks = { 0 };
    struct strings writers = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    for (size_t i = 0; i < services.count; i++) {
        if (data_is_written_by(services.items[i]->service->spec))
            strings_add(c->arena, &writers, services.items[i]->service->id);
    }
    if (rc == 0 && writers.count > 0)
        rc = tasks_of_services(c, writers.items, writers.count, &tasks, e);
    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_VOLUME, NULL, &volumes, e);
    if (rc == 0)
        rc = mirror_view_list(c, &mirrors, e);
    for (size_t i = 0; i < tasks.count; i++) {
        if (task_is_on_node(tasks.items[i]->task))
            strings_add_once(c->arena, ret, tasks.items[i]->task->node_id);
    }
    for (size_t i = 0; i < volumes.count; i++) {
        if (volumes.items[i]->volume->n_claims > 0)
            strings_add_once(c->arena, ret, volumes.items[i]->volume->holder->node_id);
    }
    for (size_t i = 0; i < mirrors.count; i++) {
        for (size_t k = 0; k < mirrors.items[i]->mirror->n_sides; k++)
            strings_add_once(c->arena, ret, mirrors.items[i]->mirror->sides[k]->node_id);
    }
    return rc;
}

int image_nodes_avoid_data(struct context *c, const Skep__Node **node, struct err *e)
{
    const Skep__Node *best = NULL;
    struct image_nodes nodes = { 0 };
    struct strings with_data = { 0 };
    int rc = list_with_data(c, &with_data, e);

    if (rc == 0)
        rc = image_nodes_list(c, NULL, &nodes, e);
    for (size_t i = 0; i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i];

        if (node_takes_tasks(n) && n->description->disk_full[0] == '\0' &&
            strcmp(image_node_machine(n), image_node_machine(*node)) == 0 &&
            !strings_has(&with_data, n->id) &&
            (best == NULL || strcmp(node_name(n), node_name(best)) < 0) &&
            fetch_on(c, n, "", NULL) == 0)
            best = n;
    }
    if (rc == 0 && best == NULL)
        (void)fprintf(c->warnings, "Warning: no node without data can build, so %s does.\n",
                      node_name(*node));
    *node = best != NULL ? best : *node;
    return rc;
}

/* ---- the second node ---- */

/* Moves the first few nodes that have the image to the front, and returns their number. */
static size_t holders_first(struct context *c, struct image_nodes *nodes, const char *reference)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    size_t found = 0;

    image_name_local(reference, tag);
    for (size_t i = 0; i < MIN(nodes->count, (size_t)LOOKED_AT_MAX) && found < COPIES; i++) {
        const Skep__Node *n = nodes->items[i];

        if (image_inspect_on(c, n, tag, NULL, NULL) < 0)
            continue;
        memmove(nodes->items + found + 1, nodes->items + found, (i - found) * sizeof(void *));
        nodes->items[found++] = n;
    }
    return found;
}

static int set_keepers(struct context *c, Skep__Image *record, const struct strings *keepers,
                       struct err *e)
{
    bool same = keepers->count == record->n_keepers;

    for (size_t i = 0; same && i < keepers->count; i++)
        same = strcmp(keepers->items[i], record->keepers[i]) == 0;
    record->keepers = arena_dup(c->arena, keepers->items, keepers->count * sizeof(char *));
    record->n_keepers = keepers->count;
    return same ? 0 : image_records_put(c, record, true, e);
}

/* Lists a node as a keeper, which entitles it to the image, and has it fetch a copy. The former
 * keepers stay listed meanwhile, because they are the sources. */
static int add_keeper(struct context *c, Skep__Image *record, const struct strings *former,
                      const Skep__Node *node, struct err *e)
{
    struct strings keepers = { 0 };

    for (size_t i = 0; i < former->count; i++)
        strings_add(c->arena, &keepers, former->items[i]);
    strings_add_once(c->arena, &keepers, node->id);
    int rc = set_keepers(c, record, &keepers, e);

    return rc < 0 ? rc : fetch_on(c, node, record->reference, e);
}

static void leave_out(struct image_nodes *nodes, const char *node_id)
{
    size_t before = nodes->count;

    nodes->count = 0;
    for (size_t i = 0; i < before; i++) {
        if (strcmp(nodes->items[i]->id, node_id) != 0)
            nodes->items[nodes->count++] = nodes->items[i];
    }
    nodes->cluster_size -= before - nodes->count;
}

/* The node `without` may be a source, but does not count as a holder. */
static int replicate(struct context *c, const Skep__Image *image, const char *without,
                     struct err *e)
{
    Skep__Image record = *image;
    struct strings held = { 0 }, sources = { 0 };
    struct image_nodes nodes;
    int failure = 0, rc = image_nodes_list(c, &record, &nodes, e);

    if (rc < 0)
        return rc;
    leave_out(&nodes, without);
    size_t present = holders_first(c, &nodes, record.reference);

    for (size_t i = 0; i < MIN(record.n_keepers, (size_t)COPIES + 1); i++)
        strings_add(c->arena, &sources, record.keepers[i]);
    for (size_t i = 0, failures = 0;
         i < nodes.count && held.count < COPIES && failures < FAILURES_MAX; i++) {
        const Skep__Node *n = nodes.items[i];
        struct err why = { 0 };

        rc = i < present ? 0 : add_keeper(c, &record, &sources, n, &why);
        if (rc == 0)
            strings_add(c->arena, &held, n->id);
        if (rc == 0 && !strings_has(&sources, n->id))
            strings_add(c->arena, &sources, n->id);
        if (rc == -ERR_CANCELED)
            return err_set(e, ERR_CANCELED, "%s", why.message);
        if (rc < 0 && rc != -ERR_PERMISSION && failures++ == 0)
            failure = err_set(e, -rc, "cannot copy %.60s: %s", record.name, why.message);
    }
    rc = set_keepers(c, &record, held.count == COPIES ? &held : &sources, failure < 0 ? NULL : e);
    if (held.count < COPIES && failure < 0)
        return failure;
    if (held.count == 0)
        return err_set(e, ERR_UNAVAILABLE, "no ready node has the image %.80s", record.name);
    if (held.count < COPIES && nodes.cluster_size > 1)
        (void)fprintf(c->warnings,
                      "Warning: only one node holds the image %s. The others are not ready, too "
                      "old, or restrict engine-calls.\n",
                      record.name);
    return rc;
}

int image_replicate(struct context *c, const struct cluster_image *image, struct err *e)
{
    return replicate(c, image->record, "", e);
}

int images_replicate_single(struct context *c, FILE *out, struct err *e)
{
    struct image_inventory all = { 0 };
    int failure = 0, rc = image_records_list(c, &all, e);

    for (size_t i = 0; rc == 0 && i < all.image_count && failure != -ERR_CANCELED; i++) {
        const Skep__Image *m = all.images[i];
        struct image_nodes nodes;
        struct err why = { 0 };

        /* The record is no proof, because an interrupted copy leaves its node listed there. */
        rc = image_nodes_list(c, m, &nodes, e);
        if (rc < 0 || nodes.count < COPIES || holders_first(c, &nodes, m->reference) != 1)
            continue;
        (void)fprintf(out, "Copy the image %s to a second node\n", m->name);
        (void)fflush(out);
        int copied = replicate(c, m, "", &why);

        if (copied == -ERR_CANCELED || (copied < 0 && failure == 0))
            failure = err_set(e, -copied, "%s", why.message);
    }
    /* Managers that are too old to keep images have none. */
    return rc < 0 && rc != -ERR_UNSUPPORTED ? rc : failure;
}

int image_hand_over(struct context *c, const char *node_id, struct err *e)
{
    struct image_inventory all = { 0 };
    Skep__Node *node = NULL;
    int failure = 0, rc = image_records_list(c, &all, e);
    bool exists = rc == 0 && node_get(c, node_id, &node, NULL) == 0;

    for (size_t i = 0; rc == 0 && i < all.image_count; i++) {
        const Skep__Image *m = all.images[i];
        char tag[IMAGE_LOCAL_BYTES_MAX];
        struct err why = { 0 };

        image_name_local(m->reference, tag);
        /* An image that the node has lost must not keep it in the cluster. */
        if (!text_list_has(m->keepers, m->n_keepers, node_id) ||
            (exists && image_inspect_on(c, node, tag, NULL, NULL) == -ERR_NOT_FOUND))
            continue;
        if (replicate(c, m, node_id, &why) < 0 && failure == 0)
            failure = err_set(e, why.code, "%s", why.message);
    }
    return rc < 0 ? rc : failure;
}
