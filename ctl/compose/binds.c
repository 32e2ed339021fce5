#include "ctl/compose/binds.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "common/text.h"
#include "ctl/compose/bind_home.h"
#include "ctl/compose/checkout.h"
#include "ctl/show/heading.h"

/* ---- other checkouts ---- */

static const char *recorded_dir(const struct placer *pl, size_t service)
{
    const char *dir = compose_label(placer_deployed(pl, service), BINDS_LABEL_DIR);

    return dir != NULL ? dir : pl->p->dir;
}

/* A large folder of the first checkout may be nearly empty in another, and must not begin to
 * travel. */
static void keep_recorded_binds(const struct placer *pl)
{
    for (size_t i = 0; i < pl->paths.count; i++) {
        struct bind_path *b = pl->paths.items[i];

        if (b->kind == BIND_TRAVELS && strcmp(recorded_dir(pl, b->service), pl->p->dir) != 0 &&
            placer_recorded_path(pl, b->service, b->bind->target) != NULL) {
            b->kind = BIND_STAYS;
            b->why = "is mounted from the first checkout";
        }
    }
}

/* Points a mount at the recorded directory. The file's text of a path outside the project is no
 * longer known, so only its former value tells `../data` from an absolute path. */
static int keep_recorded_path(const struct placer *pl, const struct bind_path *b,
                              const struct home *home, Skep__Mount *m, struct err *e)
{
    const char *dir = home != NULL ? home->dir : recorded_dir(pl, b->service);
    const char *name = pl->p->services[b->service].name;
    const char *was = placer_recorded_path(pl, b->service, m->target);
    char **path = placer_host_path(m);

    if (path == NULL || strcmp(dir, pl->p->dir) == 0 || (was != NULL && strcmp(was, *path) == 0))
        return 0;
    const char *rebased = bind_path_rebase(pl->p, *path, dir);
    const struct folder_tie *tie =
        folder_record_find_tie(&pl->cluster->storage->record, pl->p, *path);

    if (bind_path_below(*path, pl->p->dir) != NULL || (was != NULL && strcmp(was, rebased) == 0) ||
        (tie != NULL && strcmp(tie->path, rebased) == 0 && strcmp(tie->path, *path) != 0)) {
        bool is_known =
            bind_path_below(*path, pl->p->dir) == NULL ||
            (was != NULL && strcmp(was, rebased) == 0) ||
            (pl->cluster->taken_over != NULL && strcmp(dir, pl->cluster->taken_over_dir) == 0);

        if (!is_known &&
            stored_check_dir(pl->cluster->storage, home != NULL ? home->node : NULL, dir, e) < 0)
            return -ERR_PRECONDITION;
        *path = arena_strdup(&pl->c->arena, rebased);
        (void)fprintf(pl->c->err, "%s keeps using %s, not this checkout's %s\n", name, rebased,
                      b->shown);
    } else if (was != NULL && !pl->cluster->one_off) {
        return err_set(e, ERR_PRECONDITION,
                       "%.30s has its data in %.50s, but this checkout names %.50s; to change the "
                       "folder, run the command in %s",
                       name, was, *path, dir);
    }
    return 0;
}

/* ---- changing the specs ---- */

Skep__Constraint *binds_constrain(struct arena *a, Skep__ServiceSpec *spec, const char *key,
                                  const char *value)
{
    Skep__Constraint *x = MESSAGE_NEW(a, constraint);

    x->key = arena_strdup(a, key);
    x->value = arena_strdup(a, value);
    LIST_ADD(a, spec->task->placement->n_constraints, spec->task->placement->constraints, x);
    return x;
}

/* Adds the secret with a bind's files to the plan, unless it has it. Returns the secret's name. */
static char *plan_secret(const struct placer *pl, const struct bind_path *b)
{
    struct arena *a = &pl->c->arena;
    char *name = bind_secret_name(pl->p, b->bind->source);

    for (size_t i = 0; i < pl->plan->files.count; i++) {
        if (strcmp(pl->plan->files.items[i]->annotations->name, name) == 0)
            return name;
    }
    struct file_object *f = ARENA_NEW(a, struct file_object);

    f->kind = SKEP__KIND__KIND_SECRET;
    f->data = b->pack.data;
    f->template_driver = arena_strdup(a, b->pack.is_tree ? FILE_TREE_DRIVER : "");
    f->annotations = MESSAGE_NEW(a, annotations);
    f->annotations->name = name;
    kv_set(a, &f->annotations->n_labels, &f->annotations->labels, STACK_LABEL, pl->p->name);
    LIST_ADD(a, pl->plan->files.count, pl->plan->files.items, f);
    return name;
}

/* A secret, unlike a config, cannot be read back, and a project's files often hold keys. */
static void add_secret(const struct placer *pl, const struct bind_path *b, const char *target,
                       Skep__ContainerSpec *k)
{
    struct arena *a = &pl->c->arena;
    Skep__SecretReference *r = MESSAGE_NEW(a, secret_reference);

    r->secret_name = plan_secret(pl, b);
    r->file = MESSAGE_NEW(a, file_target);
    r->file->name = arena_strdup(a, target);
    for (size_t end = strlen(target); end > 1 && target[end - 1] == '/'; end--)
        r->file->name[end - 1] = '\0';
    r->file->uid = arena_printf(a, "%" PRIu32, b->pack.uid);
    r->file->gid = arena_printf(a, "%" PRIu32, b->pack.gid);
    r->file->mode = b->pack.mode;
    LIST_ADD(a, k->n_secrets, k->secrets, r);
}

static const struct bind_path *path_of(const struct placer *pl, size_t service,
                                       const Skep__Mount *m)
{
    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];
        bool same = b->volume != NULL ? strcmp(b->volume, m->source) == 0
                                      : strcmp(b->bind->source, m->source) == 0 &&
                                            b->bind->read_only == (bool)m->read_only;

        if (b->service == service && same)
            return b;
    }
    return NULL;
}

/* Says which path a mount uses, and adapts it to hosts other than this one. `home` may be NULL. */
static void mount_on_host(const struct placer *pl, const struct bind_path *b,
                          const struct home *home, Skep__Mount *m)
{
    struct stat st;
    bool left_behind = b->volume == NULL && (home == NULL || !placer_is_here(pl, home->node)) &&
                       stat(b->bind->source, &st) == 0;
    char **path = placer_host_path(m);

    /* An empty folder in place of a file, or of data to read, would only fail more obscurely. */
    if (left_behind && (!S_ISDIR(st.st_mode) || m->read_only))
        m->bind_create = false;
    if (left_behind && (home == NULL || home->is_new))
        (void)fprintf(pl->c->err, "%s is not copied from this host: ", b->shown);
    if (path != NULL)
        (void)fprintf(pl->c->err, "%s uses %s on %s\n", pl->p->services[b->service].name, *path,
                      home != NULL ? node_name(home->node) : "each host");
}

/* `home` is NULL for a service that is bound to no host. */
static int change_mounts(const struct placer *pl, size_t service, const struct home *home,
                         Skep__ServiceSpec *spec, struct err *e)
{
    const char *dir = home != NULL ? home->dir : recorded_dir(pl, service);
    Skep__ContainerSpec *k = spec->task->container;
    size_t count = k->n_mounts;

    k->n_mounts = 0;
    for (size_t i = 0; i < count; i++) {
        Skep__Mount *m = k->mounts[i];
        const struct bind_path *b = path_of(pl, service, m);

        if (b != NULL && b->kind == BIND_TRAVELS) {
            add_secret(pl, b, m->target, k);
            continue;
        }
        k->mounts[k->n_mounts++] = m;
        if (b == NULL || b->kind != BIND_STAYS)
            continue;
        int rc = keep_recorded_path(pl, b, home, m, e);
        if (rc < 0)
            return rc;
        kv_set(&pl->c->arena, &spec->annotations->n_labels, &spec->annotations->labels,
               BINDS_LABEL_DIR, dir);
        mount_on_host(pl, b, home, m);
    }
    return 0;
}

/* ---- saying why ---- */

static const char *reason_of(const struct placer *pl, const struct bind_path *b,
                             const struct home *home)
{
    struct stat st;

    /* What this machine lacks says nothing about another host's folder. */
    if (b->bind->read_only && !placer_is_here(pl, home->node) && stat(b->real, &st) < 0)
        return arena_printf(&pl->c->arena, "%s is a path of that host", b->shown);
    bool could_travel = !b->bind->read_only && b->shown[0] == '.' &&
                        stat(b->bind->source, &st) == 0 && S_ISREG(st.st_mode) &&
                        st.st_size <= PACK_BYTES_MAX;

    return arena_printf(&pl->c->arena, "%s %s%s", b->shown, b->why,
                        could_travel ? " (with :ro it would travel to any host)" : "");
}

static const char *reasons(const struct placer *pl, size_t service, const struct home *home)
{
    struct arena *a = &pl->c->arena;
    struct strings list = { 0 };

    for (size_t i = 0; i < pl->paths.count; i++) {
        if (pl->paths.items[i]->service == service && pl->paths.items[i]->kind == BIND_STAYS)
            strings_add(a, &list, reason_of(pl, pl->paths.items[i], home));
    }
    for (size_t i = 0; list.count == 0 && i < pl->p->service_count; i++) {
        const char *volume = placer_shared_volume(pl, service, i);

        if (volume != NULL)
            strings_add(a, &list,
                        arena_printf(a, "it shares the volume %s with %s", volume,
                                     pl->p->services[i].name));
    }
    if (list.count == 0)
        return "its replicas share a tmpfs volume";
    return strings_join(a, &list, "; ");
}

static void bind_to(const struct placer *pl, size_t service, const struct home *home,
                    Skep__ServiceSpec *spec)
{
    struct arena *a = &pl->c->arena;
    const Skep__Node *asked = pl->cluster->asked;
    const char *name = pl->p->services[service].name;
    Skep__Annotations *labels = spec->annotations;

    (void)binds_constrain(a, spec, "node.id", home->node->id);
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_NODE, home->node->id);
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_HOSTNAME, node_name(home->node));
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_DIR, home->dir);
    (void)fprintf(home->is_new ? pl->c->out : heading_routine(pl->c), "%s is bound to %s: %s\n",
                  name, node_name(home->node), reasons(pl, service, home));
    bind_home_tell_namesake(pl, name, home);
    if (!home->is_new && asked != NULL && strcmp(asked->id, home->node->id) != 0)
        (void)fprintf(pl->c->err,
                      "--node does not move %s away from its data; copy its folders, and run 'ctl "
                      "compose down %s' first\n",
                      name, name);
}

/* ---- mirrors ---- */

/* Returns the size of the mirror that a group asks for. Returns 0 if there is none, or if a path
 * would keep the group on a host anyway. */
static uint64_t mirror_bytes_of(const struct placer *pl, size_t group)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < pl->p->service_count; i++) {
        const Skep__ServiceSpec *spec = pl->group[i] == group ? placer_planned(pl, i) : NULL;

        if (spec != NULL && spec->mirror != NULL)
            bytes = MAX(bytes, spec->mirror->size_bytes);
    }
    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];

        if (b->kind == BIND_STAYS && pl->group[b->service] == group &&
            !stored_can_hold(pl->cluster->storage, b))
            return 0;
    }
    return bytes;
}

/* This spares the services a stop. The managers judge exactly, but only after the copy. */
static int check_room(const struct bind_path *b, const char *path, uint64_t room_bytes,
                      struct err *e)
{
    uint64_t bytes = checkout_bytes(path);
    char has[TEXT_SHORT_MAX], room[TEXT_SHORT_MAX];

    if (bytes <= room_bytes)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%.80s has %s of data, which does not fit into a mirror of %s; give the mirror "
                   "a larger size",
                   b->key, text_format_bytes(has, (int64_t)bytes),
                   text_format_bytes(room, (int64_t)room_bytes));
}

/* A folder of one host cannot follow a mirror, so it is stored in a volume. The data comes from
 * where the group would run without the mirror. */
static int store_mirrored(const struct placer *pl, size_t group, struct err *e)
{
    struct storage *st = pl->cluster->storage;
    uint64_t room_bytes = mirror_bytes_of(pl, group);
    struct bind_paths taken = { 0 };
    struct home home = { 0 };

    for (size_t i = 0; room_bytes > 0 && i < pl->paths.count; i++) {
        struct bind_path *b = pl->paths.items[i];

        if (b->kind == BIND_STAYS && pl->group[b->service] == group)
            LIST_ADD(&pl->c->arena, taken.count, taken.items, b);
    }
    int rc = taken.count > 0 ? bind_home_find_data(pl, group, &home, e) : 0;

    if (rc < 0 || (pl->cluster->one_off && home.node != NULL)) /* only `up` copies from a host */
        return rc;
    for (size_t i = 0; i < taken.count; i++)
        stored_offer(st, taken.items[i]);
    for (size_t i = 0; rc == 0 && i < taken.count; i++) {
        const struct bind_path *b = taken.items[i];
        struct folder_tie from = { .path = bind_path_rebase(pl->p, b->bind->source, home.dir),
                                   .dir = home.dir };

        if (home.node == NULL || placer_is_here(pl, home.node))
            rc = check_room(b, from.path, room_bytes, e);
        if (rc < 0 || home.node == NULL)
            continue;
        from.node_id = home.node->id;
        from.hostname = node_name(home.node);
        rc = stored_bring(st, &pl->paths, b, from, e);
    }
    return rc;
}

int binds_place(const struct project *p, const struct binds_cluster *cluster,
                struct stack_plan *plan, struct err *e)
{
    struct placer pl = {
        .c = p->ctl, .p = p, .cluster = cluster, .plan = plan, .paths = bind_paths_find(p)
    };

    keep_recorded_binds(&pl);
    if (cluster->taken_over != NULL && cluster->storage->store.count > 0)
        return err_set(e, ERR_INVALID, "take the project over first, and then run 'up --store'");
    int rc = cluster->taken_over == NULL ? stored_find(cluster->storage, &pl.paths, e) : 0;

    if (rc < 0)
        return rc;
    placer_find_groups(&pl);
    for (size_t group = 0; rc == 0 && group < p->service_count; group++)
        rc = store_mirrored(&pl, group, e);
    if (rc < 0)
        return rc;
    bind_home_store_homeless(&pl);
    rc = stored_mount(cluster->storage, &pl.paths, plan, e);
    if (rc < 0)
        return rc;
    placer_find_groups(&pl); /* the managers keep the users of a volume together */
    for (size_t i = 0; i < p->service_count; i++) {
        Skep__ServiceSpec *spec = placer_planned(&pl, i);
        struct home home = { 0 };

        if (spec == NULL)
            continue;
        rc = placer_is_bound(&pl, i) ? bind_home_find(&pl, i, &home, e) : 0;
        if (rc < 0)
            return rc;
        if (home.node != NULL)
            bind_to(&pl, i, &home, spec);
        rc = change_mounts(&pl, i, home.node != NULL ? &home : NULL, spec, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}
