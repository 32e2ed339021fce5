#include "ctl/compose/foreign.h"

#include <string.h>

#include "common/json_member.h"
#include "common/model/level.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/client/engine.h"
#include "ctl/compose/containers.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/pulled.h"
#include "ctl/compose/volumes.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_view.h"
#include "ctl/show/terminal.h"

enum { ANSWER_MS = 5000, NODES_ASKED_MAX = 32 };

static const char *project_filter(const struct project *p)
{
    struct arena *a = &p->ctl->arena;

    return engine_quote(a, arena_printf(a, "{\"label\":[\"" PROJECT_LABEL "=%s\"]}", p->name));
}

static int ask_engine(const struct foreign *f, const char *path, json_t **ret, struct err *e)
{
    const struct engine_request r = {
        .node = f->node->id, .method = "GET", .path = path, .limit_ms = COMPOSE_ENGINE_MS
    };

    return engine_json(f->project->ctl->client, &r, ret, e);
}

/* Returns NULL if the engine cannot be asked. */
static json_t *engine_get(struct ctl *c, const Skep__Node *node, const char *path)
{
    const struct engine_request r = {
        .node = node->id, .method = "GET", .path = path, .limit_ms = ANSWER_MS
    };
    json_t *answer = NULL;

    return engine_json(c->client, &r, &answer, NULL) == 0 ? answer : NULL;
}

int foreign_inspect(const struct foreign *f, const struct foreign_container *k, json_t **ret,
                    struct err *e)
{
    int rc =
        ask_engine(f, arena_printf(&f->project->ctl->arena, "/containers/%s/json", k->id), ret, e);

    return rc < 0 ? err_wrap(e, rc, "cannot inspect container %.60s", k->name) : 0;
}

int foreign_inspect_network(const struct foreign *f, const char *id, json_t **ret, struct err *e)
{
    struct arena *a = &f->project->ctl->arena;

    return ask_engine(f, arena_printf(a, "/networks/%s", engine_quote(a, id)), ret, e);
}

int foreign_networks(const struct foreign *f, json_t **ret, struct err *e)
{
    struct arena *a = &f->project->ctl->arena;
    json_t *list = NULL;
    int rc = ask_engine(f, arena_printf(a, "/networks?filters=%s", project_filter(f->project)),
                        &list, e);

    if (rc < 0)
        return rc;
    *ret = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *o = json_array_get(list, i);

        if (json_object_get(json_object_get(o, "Labels"), STACK_LABEL) == NULL)
            (void)json_object_set(*ret, json_member_text(o, "Name"), o);
    }
    json_decref(list);
    return 0;
}

/* ---- finding ---- */

static void add_container(struct foreign *f, const json_t *o)
{
    struct arena *a = &f->project->ctl->arena;
    const json_t *labels = json_object_get(o, "Labels"), *mounts = json_object_get(o, "Mounts");
    const char *name = json_string_value(json_array_get(json_object_get(o, "Names"), 0));
    const char *state = json_member_text(o, "State");
    struct foreign_container *k = ARENA_NEW(a, struct foreign_container);

    k->id = engine_quote(a, json_member_text(o, "Id"));
    k->name = name != NULL ? terminal_line(a, arena_strdup(a, name + strspn(name, "/"))) : k->id;
    k->service = arena_strdup(a, json_member_text(labels, PROJECT_LABEL_SERVICE));
    k->image = arena_strdup(a, json_member_text(o, "Image"));
    k->image_id = engine_quote(a, json_member_text(o, "ImageID"));
    k->runs =
        strcmp(state, "exited") != 0 && strcmp(state, "created") != 0 && strcmp(state, "dead") != 0;
    k->one_off = strcmp(json_member_text(labels, COMPOSE_LABEL_ONE_OFF), "True") == 0;
    if (text_parse_u64(json_member_text(labels, "com.docker.compose.container-number"), &k->number,
                       NULL) < 0 ||
        k->number == 0)
        k->number = 1;
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const json_t *mount = json_array_get(mounts, i);

        strings_add(a, &k->mounted, arena_strdup(a, json_member_text(mount, "Name")));
        if (volume_name_is_random(json_member_text(mount, "Name")) &&
            compose_volume_find(f->project, json_member_text(mount, "Name")) == NULL)
            kv_set(a, &k->volume_count, &k->volumes,
                   arena_strdup(a, json_member_text(mount, "Destination")),
                   arena_strdup(a, json_member_text(mount, "Name")));
    }
    if (f->dir[0] == '\0')
        f->dir = arena_strdup(a, json_member_text(labels, PROJECT_LABEL ".working_dir"));
    LIST_ADD(a, f->count, f->containers, k);
}

/* Returns whether the node has containers of the project. On a node that cannot be asked, the agent
 * still keeps tasks off the volumes of such containers. */
static bool ask_node(struct foreign *f, const Skep__Node *node)
{
    struct ctl *c = f->project->ctl;
    json_t *list = engine_get(
        c, node,
        arena_printf(&c->arena, "/containers/json?all=1&filters=%s", project_filter(f->project)));
    size_t before = f->count;

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *o = json_array_get(list, i), *labels = json_object_get(o, "Labels");

        /* An image that Compose has built passes the project's label on to any container. */
        if (json_object_get(labels, STACK_LABEL) == NULL &&
            json_object_get(labels, COMPOSE_LABEL_ONE_OFF) != NULL)
            add_container(f, o);
    }
    json_decref(list);
    return f->count > before;
}

int foreign_find(struct foreign *f, const struct objects *nodes, const Skep__Node *here,
                 bool take_over, struct err *e)
{
    f->dir = "";
    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        bool asked = take_over || nodes->count <= NODES_ASKED_MAX ||
                     (here != NULL && strcmp(here->id, n->id) == 0);

        if (!asked || !node_is_ready(n) || !ask_node(f, n))
            continue;
        if (f->node != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "docker compose has containers of this project on both %s and %s; run "
                           "'docker compose down' on the host whose data you do not want",
                           node_name(f->node), node_name(n));
        f->node = n;
    }
    if (f->node == NULL || take_over)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "docker compose has containers of this project on %.40s, such as %.50s; 'ctl "
                   "compose up --take-over' replaces them and keeps the data in their volumes",
                   node_name(f->node), f->containers[0]->name);
}

/* ---- adopting ---- */

/* Compose leaves gaps in the numbers of replicas, whereas slots begin at 1 and have none. */
uint64_t foreign_slot(const struct foreign *f, const struct foreign_container *k,
                      const Skep__ServiceSpec *spec)
{
    uint64_t slot = 1;

    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL)
        return 0;
    for (size_t i = 0; i < f->count; i++) {
        const struct foreign_container *other = f->containers[i];

        if (!other->one_off && strcmp(other->service, k->service) == 0 && other->number < k->number)
            slot++;
    }
    return slot;
}

static void adopt_volumes(const struct foreign *f, const struct foreign_container *k,
                          const Skep__ServiceSpec *spec, struct deployment *d)
{
    struct ctl *c = f->project->ctl;
    const Skep__Service *there = deployment_find(d, spec->annotations->name);

    for (size_t i = 0; compose_keeps_replicas(spec) && i < k->volume_count; i++) {
        struct adopted_volume *v = ARENA_NEW(&c->arena, struct adopted_volume);

        v->service = spec->annotations->name;
        skep__replica_volume__init(&v->record);
        v->record.slot = foreign_slot(f, k, spec);
        v->record.node_id = f->node->id;
        v->record.target = k->volumes[i]->key;
        v->record.name = k->volumes[i]->value;
        if (there == NULL)
            LIST_ADD(&c->arena, d->adopted_count, d->adopted, v);
    }
}

/* A service that exists has anonymous volumes of its own, unless an earlier take-over created it.
 */
static bool has_other_volumes(const Skep__Service *there, const struct foreign_container *k)
{
    return there != NULL && k->volume_count > 0 &&
           !volume_is_of_replica(there, k->volumes[0]->value);
}

/* Keeps the version that has written the data: a tag such as `latest` may have moved on since. */
static void adopt_image(const struct foreign *f, const struct foreign_container *k,
                        const Skep__ServiceSpec *spec, struct pulled *pulled)
{
    struct ctl *c = f->project->ctl;
    const struct project_service *s = project_find(f->project, k->service);
    const char *asked = spec->task->container->image;

    if (s->build != NULL || strcmp(k->image, s->image) != 0 || strchr(asked, '@') != NULL)
        return;
    json_t *image = engine_get(c, f->node, arena_printf(&c->arena, "/images/%s/json", k->image_id));
    const json_t *digests = json_object_get(image, "RepoDigests");
    const char *tagged = image_short(asked);
    for (size_t i = 0; i < json_array_size(digests); i++) {
        const char *text = json_string_value(json_array_get(digests, i));
        const char *digest = text != NULL ? strchr(text, '@') : NULL;

        if (digest != NULL && strncmp(tagged, text, (size_t)(digest - text)) == 0 &&
            tagged[digest - text] == ':')
            pulled_set(pulled,
                       &(struct image){ .asked = asked,
                                        .name = arena_printf(&c->arena, "%s%s", asked, digest) },
                       c->now_ns);
    }
    json_decref(image);
}

static int check_container(const struct foreign *f, const struct foreign_container *k,
                           const struct deployment *d, struct err *e)
{
    const Skep__ServiceSpec *spec = compose_planned(&d->plan, k->service);

    if (k->one_off && k->runs)
        return err_set(e, ERR_PRECONDITION,
                       "the command in container %.60s on %s still runs; wait for it, or stop it",
                       k->name, node_name(f->node));
    if (k->one_off)
        return 0;
    if (spec == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "container %.60s on %s belongs to no service that this command starts; name "
                       "no services and enable its profile, or remove it with 'docker rm'",
                       k->name, node_name(f->node));
    if (has_other_volumes(deployment_find(d, spec->annotations->name), k))
        return err_set(e, ERR_PRECONDITION,
                       "service %.40s and container %.50s have different anonymous volumes; remove "
                       "the one whose data you do not want, with 'ctl compose down' or 'docker rm'",
                       k->service, k->name);
    return 0;
}

int foreign_adopt(const struct foreign *f, struct deployment *d, struct err *e)
{
    struct ctl *c = f->project->ctl;
    struct pulled pulled;

    if (f->node->description == NULL || f->node->description->feature_level < LEVEL_5)
        return err_set(e, ERR_PRECONDITION, "--take-over needs agentd 0.4.0 or later on %s",
                       node_name(f->node));
    if (f->node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return err_set(
            e, ERR_PRECONDITION,
            "the project's data is on %s, which takes no tasks; make that node active first",
            node_name(f->node));
    int rc = cluster_need_level(ctl_context(c), LEVEL_5, "--take-over", e);
    for (size_t i = 0; rc == 0 && i < f->count; i++)
        rc = check_container(f, f->containers[i], d, e);
    if (rc == 0)
        rc = pulled_read(c, f->project->name, &pulled, e);
    for (size_t i = 0; rc == 0 && i < f->count; i++) {
        const struct foreign_container *k = f->containers[i];
        const Skep__ServiceSpec *spec = compose_planned(&d->plan, k->service);

        if (k->one_off || spec == NULL)
            continue;
        (void)fprintf(c->err, "%s takes over from container %s on %s\n", k->service, k->name,
                      node_name(f->node));
        adopt_volumes(f, k, spec, d);
        adopt_image(f, k, spec, &pulled);
    }
    return rc < 0 ? rc : pulled_write(&pulled, e);
}
