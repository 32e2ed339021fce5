#include "ctl/ui/mirror.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/model/node.h"
#include "ctl/ui/rows.h"
#include "ctl/ops/volume_view.h"

#define JUDGE_AGAIN_NS INT64_C(5000000000) /* a verdict also changes as time passes */

/* These have no rows: the specs of tasks, and the mirrored disks of volumes. */
enum { REVISIONS = UI_KINDS, DISKS };

const Skep__Kind ui_mirror_kinds[UI_MIRROR_KINDS] = {
    [UI_NODES] = SKEP__KIND__KIND_NODE,      [UI_SERVICES] = SKEP__KIND__KIND_SERVICE,
    [UI_TASKS] = SKEP__KIND__KIND_TASK,      [UI_NETWORKS] = SKEP__KIND__KIND_NETWORK,
    [UI_VOLUMES] = SKEP__KIND__KIND_VOLUME,  [UI_CLUSTER] = SKEP__KIND__KIND_CLUSTER,
    [REVISIONS] = SKEP__KIND__KIND_REVISION, [DISKS] = SKEP__KIND__KIND_MIRROR,
};

struct entry {
    Skep__Object *object;           /* NULL: removed since the last publication */
    bool changed;                   /* since the last publication */
    struct ui_totals totals, shown; /* as counted now, and as published */
    bool outdated;                  /* of tasks and revisions */
    struct entry *next_task;        /* chains a service and its tasks during a publication */
    char id[];
};

struct ui_mirror {
    struct map entries[UI_MIRROR_KINDS];
    bool changed;
    int64_t judged_ns;
    struct volume_view view; /* valid during a publication */
    bool view_changed;
};

/* ---- objects ---- */

struct key {
    size_t kind;
    const char *id; /* NULL: the object is not kept */
    bool shown;
};

static struct key key_of(const Skep__Object *o)
{
    if (o->object_case == SKEP__OBJECT__OBJECT_NODE)
        return (struct key){ UI_NODES, o->node->id, o->node->spec != NULL };
    if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE)
        return (struct key){ UI_SERVICES, o->service->id,
                             o->service->meta != NULL && o->service->spec != NULL &&
                                 o->service->spec->task != NULL };
    if (o->object_case == SKEP__OBJECT__OBJECT_TASK)
        return (struct key){ UI_TASKS, o->task->id,
                             o->task->meta != NULL && o->task->status != NULL &&
                                 o->task->container_name[0] == '\0' };
    if (o->object_case == SKEP__OBJECT__OBJECT_NETWORK)
        return (struct key){ UI_NETWORKS, o->network->id,
                             o->network->meta != NULL && o->network->spec != NULL };
    if (o->object_case == SKEP__OBJECT__OBJECT_VOLUME)
        return (struct key){ UI_VOLUMES, o->volume->id, volume_is_whole(o) };
    if (o->object_case == SKEP__OBJECT__OBJECT_CLUSTER)
        return (struct key){ UI_CLUSTER, o->cluster->id,
                             o->cluster->meta != NULL && o->cluster->spec != NULL };
    if (o->object_case == SKEP__OBJECT__OBJECT_REVISION)
        return (struct key){ REVISIONS, o->revision->id,
                             o->revision->spec != NULL && o->revision->spec->task != NULL };
    if (o->object_case == SKEP__OBJECT__OBJECT_MIRROR)
        return (struct key){ DISKS, o->mirror->id, true };
    return (struct key){ 0 };
}

static bool has_id(const void *entry, const void *id)
{
    return strcmp(((const struct entry *)entry)->id, id) == 0;
}

/* Returns the entry of an object that exists, or NULL. */
static struct entry *find(const struct ui_mirror *m, size_t kind, const char *id)
{
    struct entry *v = map_find(&m->entries[kind], hash_str(id, 0), has_id, id);

    return v != NULL && v->object != NULL ? v : NULL;
}

static void replace(struct ui_mirror *m, struct entry *v, const Skep__Object *o)
{
    if (v->object != NULL && o != NULL && message_equal(&v->object->base, &o->base))
        return;
    message_free((ProtobufCMessage *)v->object);
    v->object = o != NULL ? (Skep__Object *)message_clone(&o->base) : NULL;
    v->changed = m->changed = true;
}

static void store(struct ui_mirror *m, const Skep__Object *o, bool exists)
{
    struct key k = key_of(o);

    if (k.id == NULL)
        return;
    struct entry *v = map_find(&m->entries[k.kind], hash_str(k.id, 0), has_id, k.id);

    if (v == NULL) {
        v = xcalloc(1, sizeof(*v) + strlen(k.id) + 1);
        memcpy(v->id, k.id, strlen(k.id) + 1);
        map_add(&m->entries[k.kind], hash_str(k.id, 0), v);
    }
    replace(m, v, exists && k.shown ? o : NULL);
}

struct ui_mirror *ui_mirror_new(void)
{
    return xcalloc(1, sizeof(struct ui_mirror));
}

void ui_mirror_put(struct ui_mirror *m, const Skep__Object *o)
{
    store(m, o, true);
}

void ui_mirror_remove(struct ui_mirror *m, const Skep__Object *o)
{
    store(m, o, false);
}

void ui_mirror_clear(struct ui_mirror *m)
{
    struct entry *v;

    for (size_t k = 0; k < UI_MIRROR_KINDS; k++) {
        for (size_t at = 0; (v = map_each(&m->entries[k], &at)) != NULL;)
            replace(m, v, NULL);
    }
}

void ui_mirror_free(struct ui_mirror *m)
{
    struct entry *v;

    ui_mirror_clear(m);
    for (size_t k = 0; k < UI_MIRROR_KINDS; k++) {
        for (size_t at = 0; (v = map_each(&m->entries[k], &at)) != NULL;)
            free(v);
        map_deinit(&m->entries[k]);
    }
    free(m);
}

static const Skep__Node *find_node(const void *mirror, const char *id)
{
    const struct entry *v = find(mirror, UI_NODES, id);

    return v != NULL ? v->object->node : NULL;
}

bool ui_mirror_node_is_down(const struct ui_mirror *m, const char *id)
{
    return node_has_state(find_node(m, id), SKEP__NODE_STATE__NODE_DOWN);
}

/* ---- what rows say of other objects ---- */

/* Ignores the placement, because a task that still fits a new one is not replaced. */
static bool same_task_spec(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    Skep__TaskSpec x = *a->task, y = *b->task;

    x.placement = y.placement = NULL;
    return message_equal(&x.base, &y.base) && message_equal((const ProtobufCMessage *)a->endpoint,
                                                            (const ProtobufCMessage *)b->endpoint);
}

static void compare_revisions(const struct ui_mirror *m)
{
    struct entry *v;

    for (size_t at = 0; (v = map_each(&m->entries[REVISIONS], &at)) != NULL;) {
        const Skep__Revision *r = v->object != NULL ? v->object->revision : NULL;
        const struct entry *service = r != NULL ? find(m, UI_SERVICES, r->service_id) : NULL;

        if (service != NULL && (v->changed || service->changed))
            v->outdated = !same_task_spec(r->spec, service->object->service->spec);
    }
}

static const struct entry *find_revision(const struct ui_mirror *m, const Skep__Task *t)
{
    char id[96];

    (void)snprintf(id, sizeof(id), "%.64s.%" PRIu64, t->service_id, t->spec_version);
    return find(m, REVISIONS, id);
}

/* Sets whether the task is outdated, and returns its own spec or else the service's. */
static const Skep__TaskSpec *compare_task(const struct ui_mirror *m, struct entry *task,
                                          const Skep__Service *s)
{
    const Skep__Task *t = task->object->task;
    const struct entry *revision = NULL;
    bool outdated = t->spec_version != s->meta->spec_version;

    if (outdated) {
        revision = find_revision(m, t);
        outdated = revision == NULL || revision->outdated;
    }
    task->changed |= task->outdated != outdated;
    task->outdated = outdated;
    return revision != NULL ? revision->object->revision->spec->task : s->spec->task;
}

static int64_t add_capped(int64_t sum, int64_t more)
{
    return sum + MIN(MAX(more, (int64_t)0), INT64_MAX - sum);
}

static void reserve(struct entry *node, const Skep__Task *t, const Skep__TaskSpec *spec)
{
    const Skep__Resources *r = spec->resources != NULL ? spec->resources->reservations : NULL;

    if (node == NULL || r == NULL || t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return;
    node->totals.nano_cpus = add_capped(node->totals.nano_cpus, r->nano_cpus);
    node->totals.memory_bytes = add_capped(node->totals.memory_bytes, r->memory_bytes);
}

/* One pass over all tasks takes milliseconds, and is simpler than keeping the sums up to date. */
static void add_up_tasks(const struct ui_mirror *m)
{
    struct entry *v;

    for (size_t at = 0; (v = map_each(&m->entries[UI_TASKS], &at)) != NULL;) {
        const Skep__Task *t = v->object != NULL ? v->object->task : NULL;
        struct entry *service = t != NULL ? find(m, UI_SERVICES, t->service_id) : NULL;

        if (service == NULL)
            continue;
        struct entry *node = find(m, UI_NODES, t->node_id);

        reserve(node, t, compare_task(m, v, service->object->service));
        v->next_task = service->next_task;
        service->next_task = v;
    }
}

/* ---- rows ---- */

static const Skep__ServiceSpec *find_spec(const void *mirror, const Skep__Task *t)
{
    const struct entry *v = find_revision(mirror, t);

    return v != NULL ? v->object->revision->spec : NULL;
}

static json_t *service_row(const struct ui_mirror *m, const struct entry *service)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct verdict_input in = { .service = service->object->service,
                                .now_ns = m->judged_ns,
                                .find_node = find_node,
                                .find_spec = find_spec,
                                .data = m };
    size_t count = 0;

    for (const struct entry *v = service->next_task; v != NULL; v = v->next_task)
        count++;
    in.tasks = arena_alloc(&scratch, (count + 1) * sizeof(*in.tasks));
    for (const struct entry *v = service->next_task; v != NULL; v = v->next_task)
        in.tasks[in.task_count++] = v->object->task;
    const struct verdict verdict = verdict_of(&scratch, &in);

    return ui_service_row(in.service, &verdict);
}

static struct objects list_for_view(struct ui_mirror *m, size_t kind, struct arena *a)
{
    struct objects list = { .items = arena_array(a, m->entries[kind].count + 1,
                                                 sizeof(Skep__Object *)) };
    const struct entry *v;

    for (size_t at = 0; (v = map_each(&m->entries[kind], &at)) != NULL;) {
        m->view_changed |= v->changed;
        if (v->object != NULL)
            list.items[list.count++] = v->object;
    }
    return list;
}

static json_t *volume_row(const struct ui_mirror *m, const Skep__Volume *v)
{
    const struct data_facts d = volume_view_facts(&m->view, v, NULL);

    return ui_volume_row(&d);
}

static json_t *row_of(const struct ui_mirror *m, size_t kind, const struct entry *v)
{
    const Skep__Object *o = v->object;

    if (o == NULL)
        return NULL;
    return kind == UI_TASKS      ? ui_task_row(o->task, v->outdated)
           : kind == UI_SERVICES ? service_row(m, v)
           : kind == UI_NODES    ? ui_node_row(o->node, &v->totals)
           : kind == UI_NETWORKS ? ui_network_row(o->network)
           : kind == UI_VOLUMES  ? volume_row(m, o->volume)
                                 : ui_cluster_row(o->cluster);
}

static void publish_kind(struct ui_mirror *m, size_t kind, struct ui_feed *f)
{
    struct map *entries = &m->entries[kind];
    CLEANUP_FREE struct entry **removed = xcalloc(entries->count + 1, sizeof(*removed));
    size_t removed_count = 0;
    /* These rows depend on objects of other kinds, whose changes do not mark them. */
    bool is_derived = kind == UI_SERVICES || (kind == UI_VOLUMES && m->view_changed);
    struct entry *v;

    for (size_t at = 0; (v = map_each(entries, &at)) != NULL;) {
        if (kind < UI_KINDS &&
            (v->changed || is_derived || memcmp(&v->totals, &v->shown, sizeof(v->totals)) != 0))
            ui_feed_put(f, (enum ui_kind)kind, v->id, row_of(m, kind, v));
        v->changed = false;
        v->next_task = NULL;
        v->shown = v->totals;
        v->totals = (struct ui_totals){ 0 };
        if (v->object == NULL)
            removed[removed_count++] = v;
    }
    for (size_t i = 0; i < removed_count; i++) {
        map_remove(entries, hash_str(removed[i]->id, 0), removed[i]);
        free(removed[i]);
    }
}

void ui_mirror_publish(struct ui_mirror *m, struct ui_feed *f, uint64_t version, int64_t now_ns)
{
    if (!m->changed && imaxabs(now_ns - m->judged_ns) < JUDGE_AGAIN_NS)
        return;
    CLEANUP_ARENA struct arena scratch = { 0 };

    m->judged_ns = now_ns;
    m->changed = m->view_changed = false;
    m->view.nodes = list_for_view(m, UI_NODES, &scratch);
    m->view.services = list_for_view(m, UI_SERVICES, &scratch);
    m->view.mirrors = list_for_view(m, DISKS, &scratch);
    objects_index(&scratch, &m->view.nodes);
    compare_revisions(m);
    add_up_tasks(m);
    ui_feed_begin(f);
    for (size_t k = 0; k < UI_MIRROR_KINDS; k++)
        publish_kind(m, k, f);
    ui_feed_commit(f, version);
}
