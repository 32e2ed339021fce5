/* Deploys and removes the two stacks, and lets their services write. */
#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "managerd/model/volume_use.h"
#include "test/lib/spec_text.h"
#include "test/sim/mix/months.h"

const struct datum months_data[DATA_COUNT] = {
    [DATA] = { "shop", "shop_db", "shop_data", IN_VOLUME, 0 },
    [WAL] = { "shop", "shop_db", "shop_wal", IN_VOLUME, 1 },
    [UPLOADS] = { "shop", WEB_SERVICE, "/srv/uploads", IN_FOLDER, 0 },
    [POSTS] = { "blog", "blog_db", "blog_posts", IN_VOLUME, 0 },
    [TABLES] = { "blog", "blog_pg", "blog_tables", ONLY_DUMPED, 0 },
    [SCRATCH] = { "blog", "blog_any", "/srv/scratch", IN_UNTIED_FOLDER, 0 },
};

static bool is_omitted(const struct months *m, enum datum_index d)
{
    return (m->omitted_data & 1U << d) != 0;
}

bool site_has(const struct site *s, enum datum_index d)
{
    return !is_omitted(s->m, d) && world_service(&s->world, months_data[d].service) != NULL;
}

/* ---- containers ---- */

static const Skep__ContainerSpec *find_running(const struct site *s, enum datum_index d,
                                               unsigned *ret_host)
{
    const Skep__Service *service = world_service(&s->world, months_data[d].service);

    for (unsigned host = 0; site_has(s, d) && host < DISKS_HOSTS; host++) {
        const struct world_agent *a = s->disks->hosts[host].agent;

        for (size_t i = 0; i < a->container_count; i++) {
            const Skep__Task *t = store_task(s->world.store, a->containers[i].task_id);

            if (t == NULL || a->containers[i].state != SKEP__TASK_STATE__TASK_RUNNING ||
                strcmp(t->service_id, service->id) != 0)
                continue;
            *ret_host = host;
            return store_task_revision(s->world.store, t)->spec->task->container;
        }
    }
    return NULL;
}

unsigned site_host(const struct site *s, enum datum_index d)
{
    unsigned host = NO_HOST;

    (void)find_running(s, d, &host);
    return host;
}

struct folder *site_folder(struct site *s, enum datum_index d)
{
    unsigned host = NO_HOST;
    const Skep__ContainerSpec *c = find_running(s, d, &host);

    if (c == NULL)
        return NULL;
    const char *name = c->mounts[months_data[d].mount]->source;

    if (name[0] != '/')
        return disk_find(s->disks->hosts[host].disk, name, "");
    struct folder *f = disk_find_or_add(&s->binds[host], name, "");

    if (f->content.generation == 0)
        f->content.generation = ++s->m->versions; /* its inode */
    return f;
}

/* Only its size tells new data from the former in a place that was emptied, in a dump, and in a
 * folder that was just restored. There it grows only once it has a backup. */
static uint64_t first_bytes(struct site *s, enum datum_index d, const struct payload *found)
{
    bool is_new_place =
        found->version == 0 && (months_data[d].kind == IN_VOLUME ||
                                (months_data[d].kind == IN_FOLDER && !s->watches[d].is_restored));

    return is_new_place && months_roll(s->m, 2) == 0 ? FULL_BYTES : NEW_BYTES;
}

void site_work(struct site *s)
{
    unsigned host = NO_HOST;
    const Skep__ContainerSpec *web = find_running(s, UPLOADS, &host);

    if (web != NULL)
        s->serving = arena_strdup(&s->m->arena, web->image);
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        const struct sim_snapshot *known = s->watches[d].known;
        struct folder *f = site_folder(s, d);

        if (f == NULL)
            continue;
        struct payload *p = &f->content.payload;

        if (p->origin == 0)
            *p = (struct payload){ ++s->m->versions, 0, first_bytes(s, d, p) };
        else if (known != NULL && known->content.payload.origin == p->origin)
            p->bytes = FULL_BYTES;
        p->version = ++s->m->versions;
        f->content.has_files = true;
    }
}

/* ---- stacks ---- */

static const char *mount_text(struct site *s, enum datum_index d)
{
    size_t n = months_data[d].mount;

    if (is_omitted(s->m, d))
        return "";
    return arena_printf(&s->m->arena,
                        " task.container.mounts[%zu].type=%s task.container.mounts[%zu].target=/%zu"
                        " task.container.mounts[%zu].source=%s",
                        n, s->watches[d].name[0] == '/' ? "BIND" : "VOLUME", n, n, n,
                        s->watches[d].name);
}

static void deploy(struct site *s, const char *name, const char *first, const char *second)
{
    struct arena *a = &s->m->arena;
    Skep__ServiceSpec *spec = spec_service(
        a, name,
        arena_printf(a, "annotations.labels[0].key=%s annotations.labels[0].value=%.*s%s%s",
                     STACK_LABEL, (int)strcspn(name, "_"), name, first, second));
    int rc = world_service(&s->world, name) != NULL ? world_service_deploy(&s->world, spec)
                                                    : world_service_create(&s->world, spec);

    if (rc < 0)
        months_break(s->m, "refused: %s", s->world.e.message);
}

static void deploy_shop(struct site *s, bool migration_fails)
{
    struct months *m = s->m;
    /* The later failure comes after the update's monitor period. */
    const char *failure = m->release % 2 == 0 ? "crash-1" : "crash-8";

    deploy(s, "shop_db", mount_text(s, DATA), mount_text(s, WAL));
    if (m->has_reader)
        deploy(s, READER_SERVICE, mount_text(s, DATA),
               " task.container.mounts[0].read_only=true backup.schedule=@weekly");
    deploy(s, "shop_migrate", " task.restart.condition=RESTART_NONE task.restart.may_exit=true",
           arena_printf(&m->arena, " task.container.image=migrate:%u-%s", ++m->release,
                        migration_fails ? failure : "exit-1"));
    deploy(s, WEB_SERVICE, mount_text(s, UPLOADS),
           arena_printf(&m->arena,
                        " task.container.image=web:%u depends_on[0].service=shop_migrate"
                        " depends_on[0].condition=COMPLETED"
                        " task.placement.constraints[0].key=node.hostname"
                        " task.placement.constraints[0].value=%s",
                        m->release, s->folder_host));
}

void site_deploy(struct site *s, const char *stack, bool migration_fails)
{
    months_tell(s, "stack deploy %s%s", stack, migration_fails ? ", whose migration fails" : "");
    if (strcmp(stack, "shop") == 0) {
        deploy_shop(s, migration_fails);
    } else {
        deploy(s, "blog_db", mount_text(s, POSTS), "");
        if (!is_omitted(s->m, TABLES))
            deploy(s, "blog_pg", mount_text(s, TABLES),
                   " backup.dump=pg_dump backup.volumes[0]=/0=off");
        if (!is_omitted(s->m, SCRATCH))
            deploy(s, "blog_any", mount_text(s, SCRATCH), "");
    }
    site_settle(s);
    if (migration_fails && strcmp(stack, "shop") == 0 &&
        service_update_state(world_service(&s->world, "shop_migrate")) ==
            SKEP__UPDATE_STATUS__STATE__COMPLETED)
        months_break(s->m, "K13: the update of a failed migration counts as completed");
}

static const ProtobufCMessage *next_of_stack(const struct site *s, Skep__Kind kind,
                                             const char *stack, struct id *after)
{
    for (const ProtobufCMessage *o; (o = store_after(s->world.store, kind, after->s)) != NULL;) {
        *after = id_from_str(object_id(o));
        if (strncmp(object_name(o), stack, strlen(stack)) == 0)
            return o;
    }
    return NULL;
}

void site_remove(struct site *s, const char *stack, bool with_volumes)
{
    Skep__VolumeRemoveRequest request = SKEP__VOLUME_REMOVE_REQUEST__INIT;
    const ProtobufCMessage *o;
    struct id id = { "" };

    months_tell(s, "take %s down%s", stack, with_volumes ? " with -v" : "");
    while (next_of_stack(s, SKEP__KIND__KIND_SERVICE, stack, &id) != NULL) {
        if (world_service_remove(&s->world, id.s) < 0)
            months_break(s->m, "refused: %s", s->world.e.message);
    }
    if (strcmp(stack, "shop") == 0)
        s->serving = NULL;
    site_settle(s);
    id = id_from_str("");
    request.ref = id.s;
    while (with_volumes && (o = next_of_stack(s, SKEP__KIND__KIND_VOLUME, stack, &id)) != NULL) {
        for (size_t host = 0; host < DISKS_HOSTS; host++)
            disks_delete(s->disks, s->disks->hosts[host].name, object_name(o));
        if (world_change(&s->world, control_volume_remove, &request.base) < 0)
            months_break(s->m, "refused: %s", s->world.e.message);
    }
    site_settle(s);
}

void site_read_specs(struct site *s)
{
    const Skep__Service *web = world_service(&s->world, WEB_SERVICE);

    s->folder_host =
        arena_strdup(&s->m->arena, web != NULL ? web->spec->task->placement->constraints[0]->value
                                               : s->folder_host);
    for (enum datum_index d = 0; d < DATA_COUNT; d++) {
        if (!site_has(s, d))
            continue;
        const Skep__ContainerSpec *c =
            world_service(&s->world, months_data[d].service)->spec->task->container;
        const char *before = s->watches[d].name;

        s->watches[d].name = arena_strdup(&s->m->arena, c->mounts[months_data[d].mount]->source);
        /* A volume that a rename has left behind keeps its problem: `accept` ends only its NAME's.
         */
        if (strcmp(before, s->watches[d].name) != 0 && site_warns(s, d))
            s->watches[d].changes += 2;
    }
}
