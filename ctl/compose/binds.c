#include "ctl/compose/binds.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "common/hash.h"
#include "ctl/compose/bind_paths.h"
#include "ctl/compose/deployed.h"

enum { NAME_PART_CHARS = 20 }; /* of the project's and of the file's name, in a secret's name */

struct placer {
    struct ctl *c;
    const struct project *p;
    const struct binds_cluster *cluster;
    struct stack_plan *plan;
    struct bind_paths paths;
    size_t *group; /* for each service, the lowest index of those that must run with it */
};

/* Where a group of services runs. */
struct home {
    const Skep__Node *node;
    const char *dir; /* the project's directory there */
    bool is_new;     /* no service of the group was bound before */
};

/* ---- services that run together ---- */

static void join(struct placer *pl, size_t a, size_t b)
{
    size_t low = MIN(pl->group[a], pl->group[b]), high = MAX(pl->group[a], pl->group[b]);

    if (bind_service_is_global(&pl->p->services[a]) || bind_service_is_global(&pl->p->services[b]))
        return;
    for (size_t i = 0; i < pl->p->service_count; i++)
        pl->group[i] = pl->group[i] == high ? low : pl->group[i];
}

/* A volume of another driver, or one that mounts a network share, can be used on any host. */
static bool volume_is_local(const struct placer *pl, const char *name)
{
    const struct value *all = value_get(pl->p->model, "volumes");

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        const struct value *v = all->members[i].value;
        const char *driver = value_get_text(v, "driver");

        if (strcmp(value_get_text(v, "name"), name) == 0)
            return (driver[0] == '\0' || strcmp(driver, "local") == 0) &&
                   value_get(v, "driver_opts") == NULL;
    }
    return true;
}

/* Returns the name of a local volume that both services mount, or NULL. */
static const char *shared_volume(const struct placer *pl, size_t a, size_t b)
{
    const struct strings *mine = &pl->p->services[a].volumes;

    for (size_t i = 0; a != b && i < mine->count; i++) {
        if (strings_has(&pl->p->services[b].volumes, mine->items[i]) &&
            volume_is_local(pl, mine->items[i]))
            return mine->items[i];
    }
    return NULL;
}

static void find_groups(struct placer *pl)
{
    pl->group = arena_array(&pl->c->arena, pl->p->service_count + 1, sizeof(*pl->group));
    for (size_t i = 0; i < pl->p->service_count; i++)
        pl->group[i] = i;
    for (size_t i = 0; i < pl->p->service_count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (shared_volume(pl, i, k) != NULL)
                join(pl, i, k);
        }
    }
    for (size_t i = 0; i < pl->paths.count; i++) {
        for (size_t k = 0; k < i; k++) {
            const struct bind_path *a = pl->paths.items[i], *b = pl->paths.items[k];

            if (a->kind == BIND_STAYS && b->kind == BIND_STAYS && bind_paths_overlap(a, b))
                join(pl, a->service, b->service);
        }
    }
}

static bool group_is_bound(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];

        if (b->kind == BIND_STAYS && pl->group[b->service] == pl->group[service])
            return !bind_service_is_global(&pl->p->services[service]);
    }
    return false;
}

/* ---- their host ---- */

static bool is_down(const Skep__Node *n)
{
    return n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_DOWN;
}

/* Finds a node by id, or else by host name. A host that has joined again has two nodes. */
static const Skep__Node *find_node(const struct placer *pl, const char *id, const char *hostname)
{
    const Skep__Node *found = NULL;

    for (size_t i = 0; i < pl->cluster->nodes->count; i++) {
        const Skep__Node *n = pl->cluster->nodes->items[i]->node;
        bool same = strcmp(n->id, id) == 0;

        if (same && !is_down(n))
            return n;
        if ((same || strcmp(node_name(n), hostname) == 0) && (found == NULL || is_down(found)))
            found = n;
    }
    return found;
}

static const Skep__ServiceSpec *deployed_spec(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->cluster->services->count; i++) {
        const Skep__Service *s = pl->cluster->services->items[i]->service;

        if (strcmp(service_name(s), pl->p->services[service].cluster_name) == 0)
            return s->spec;
    }
    return NULL;
}

static Skep__ServiceSpec *planned_spec(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->plan->services.count; i++) {
        Skep__ServiceSpec *spec = pl->plan->services.items[i];

        if (strcmp(compose_name(spec), pl->p->services[service].name) == 0)
            return spec;
    }
    return NULL;
}

static bool is_here(const struct placer *pl, const Skep__Node *n)
{
    return pl->cluster->here != NULL && strcmp(pl->cluster->here->id, n->id) == 0;
}

/* Sets *home if a service of the group was bound before: its data is on that host. */
static int find_former_home(const struct placer *pl, size_t service, struct home *home,
                            struct err *e)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        const Skep__ServiceSpec *was =
            pl->group[i] == pl->group[service] ? deployed_spec(pl, i) : NULL;
        const char *id = was != NULL ? compose_label(was, BINDS_LABEL_NODE) : NULL;

        if (id == NULL)
            continue;
        const char *hostname = compose_label(was, BINDS_LABEL_HOSTNAME);
        const char *dir = compose_label(was, BINDS_LABEL_DIR);
        const Skep__Node *node = find_node(pl, id, hostname != NULL ? hostname : id);

        if (node == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "%s has its folders on %s, which has left the cluster; join that host "
                           "again, or run 'ctl compose down %s' to start anew on another",
                           pl->p->services[i].name, hostname != NULL ? hostname : id,
                           pl->p->services[i].name);
        if (home->node != NULL && home->node != node)
            return err_set(e, ERR_PRECONDITION,
                           "%s has its folders on %s, but shares data with a service on %s; copy "
                           "them there, and run 'ctl compose down %s' first",
                           pl->p->services[i].name, node_name(node), node_name(home->node),
                           pl->p->services[i].name);
        *home = (struct home){ node, dir != NULL && !is_here(pl, node) ? dir : pl->p->dir, false };
    }
    return 0;
}

/* Returns the node that a placement constraint of the group names, or NULL. */
static const Skep__Node *constrained_node(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        const Skep__ServiceSpec *spec = planned_spec(pl, i);

        if (spec == NULL)
            spec = deployed_spec(pl, i);
        if (spec == NULL || pl->group[i] != pl->group[service] || spec->task->placement == NULL)
            continue;
        for (size_t k = 0; k < spec->task->placement->n_constraints; k++) {
            const Skep__Constraint *x = spec->task->placement->constraints[k];

            if (!x->not_equal &&
                (strcmp(x->key, "node.hostname") == 0 || strcmp(x->key, "node.id") == 0))
                return find_node(pl, x->value, x->value);
        }
    }
    return NULL;
}

static int find_home(const struct placer *pl, size_t service, struct home *home, struct err *e)
{
    const char *name = pl->p->services[service].name;
    int rc = find_former_home(pl, service, home, e);

    if (rc < 0 || home->node != NULL)
        return rc;
    *home = (struct home){ constrained_node(pl, service), pl->p->dir, true };
    if (home->node == NULL)
        home->node = pl->cluster->asked != NULL ? pl->cluster->asked : pl->cluster->here;
    if (home->node == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "%s needs a folder on one node, and this host is not a node of the cluster; "
                       "name one with --node",
                       name);
    if (home->node->description == NULL || home->node->description->engine == NULL ||
        home->node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return err_set(e, ERR_PRECONDITION,
                       "%s needs a folder on one node, and %s takes no tasks; name another with "
                       "--node",
                       name, node_name(home->node));
    return 0;
}

/* ---- changing the specs ---- */

/* Returns the start of text, with only the characters that a secret's name may have. */
static const char *name_part(struct arena *a, const char *text)
{
    char *part = arena_printf(a, "%.*s", NAME_PART_CHARS, text);

    for (char *at = part; *at != '\0'; at++)
        *at = isalnum((unsigned char)*at) || strchr("._-", *at) != NULL ? *at : '-';
    return part;
}

/* Adds the secret with a bind's files to the plan, unless it has it. Returns the secret's name. */
static char *plan_secret(const struct placer *pl, const struct bind_path *b)
{
    struct arena *a = &pl->c->arena;
    const char *slash = strrchr(b->shown, '/');
    uint32_t hash = (uint32_t)hash_str(b->shown, hash_str(pl->p->name, 0));
    char *name = arena_printf(a, "%s_%s-%08" PRIx32, name_part(a, pl->p->name),
                              name_part(a, slash != NULL ? slash + 1 : "project"), hash);

    for (size_t i = 0; i < pl->plan->files.count; i++) {
        if (strcmp(pl->plan->files.items[i]->annotations->name, name) == 0)
            return name;
    }
    struct file_object *f = ARENA_NEW(a, struct file_object);

    f->kind = SKEP__KIND__KIND_SECRET;
    f->data = b->pack.data;
    f->template_driver = arena_strdup(a, b->pack.is_tree ? FILE_TREE_DRIVER : "");
    f->annotations = ARENA_NEW(a, Skep__Annotations);
    skep__annotations__init(f->annotations);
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
    Skep__SecretReference *r = ARENA_NEW(a, Skep__SecretReference);

    skep__secret_reference__init(r);
    r->secret_name = plan_secret(pl, b);
    r->file = ARENA_NEW(a, Skep__FileTarget);
    skep__file_target__init(r->file);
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
    for (size_t i = 0; m->type == SKEP__MOUNT__TYPE__BIND && i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];

        if (b->service == service && strcmp(b->bind->source, m->source) == 0 &&
            b->bind->read_only == (bool)m->read_only)
            return b;
    }
    return NULL;
}

/* Adapts a mount to hosts other than this one. `where` names them. */
static void mount_elsewhere(const struct placer *pl, const struct bind_path *b, const char *where,
                            Skep__Mount *m)
{
    struct stat st;

    if (stat(b->bind->source, &st) < 0)
        return;
    /* An empty folder in place of a file, or of data to read, would only fail more obscurely. */
    if (!S_ISDIR(st.st_mode) || m->read_only)
        m->bind_create = false;
    if (where != NULL)
        (void)fprintf(pl->c->err, "%s is not copied from this host: %s uses %s on %s\n", b->shown,
                      pl->p->services[b->service].name, m->source, where);
}

/* `home` is NULL for a service that is bound to no host. */
static void change_mounts(const struct placer *pl, size_t service, const struct home *home,
                          Skep__ContainerSpec *k)
{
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
        const char *below = bind_path_below(m->source, pl->p->dir);

        if (home != NULL && below != NULL)
            m->source = arena_printf(&pl->c->arena, "%s%s", home->dir, below);
        if (home == NULL)
            mount_elsewhere(pl, b, "each host", m);
        else if (!is_here(pl, home->node))
            mount_elsewhere(pl, b, home->is_new ? node_name(home->node) : NULL, m);
    }
}

/* ---- saying why ---- */

static const char *reason_of(const struct placer *pl, const struct bind_path *b)
{
    struct stat st;
    bool could_travel = !b->bind->read_only && b->shown[0] == '.' &&
                        stat(b->bind->source, &st) == 0 && S_ISREG(st.st_mode) &&
                        st.st_size <= PACK_BYTES_MAX;

    return arena_printf(&pl->c->arena, "%s %s%s", b->shown, b->why,
                        could_travel ? " (with :ro it would travel to any host)" : "");
}

static const char *reasons(const struct placer *pl, size_t service)
{
    struct arena *a = &pl->c->arena;
    struct strings list = { 0 };

    for (size_t i = 0; i < pl->paths.count; i++) {
        if (pl->paths.items[i]->service == service && pl->paths.items[i]->kind == BIND_STAYS)
            strings_add(a, &list, reason_of(pl, pl->paths.items[i]));
    }
    for (size_t i = 0; list.count == 0 && i < pl->p->service_count; i++) {
        const char *volume = shared_volume(pl, service, i);

        if (volume != NULL)
            strings_add(a, &list,
                        arena_printf(a, "it shares the volume %s with %s", volume,
                                     pl->p->services[i].name));
    }
    return strings_join(a, &list, "; ");
}

static void bind_to(const struct placer *pl, size_t service, const struct home *home,
                    Skep__ServiceSpec *spec)
{
    struct arena *a = &pl->c->arena;
    const Skep__Node *asked = pl->cluster->asked;
    const char *name = pl->p->services[service].name;
    Skep__Annotations *labels = spec->annotations;
    Skep__Constraint *x = ARENA_NEW(a, Skep__Constraint);

    skep__constraint__init(x);
    x->key = arena_strdup(a, "node.id");
    x->value = home->node->id;
    LIST_ADD(a, spec->task->placement->n_constraints, spec->task->placement->constraints, x);
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_NODE, home->node->id);
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_HOSTNAME, node_name(home->node));
    kv_set(a, &labels->n_labels, &labels->labels, BINDS_LABEL_DIR, home->dir);
    (void)fprintf(pl->c->out, "%s is bound to %s: %s\n", name, node_name(home->node),
                  reasons(pl, service));
    if (!home->is_new && asked != NULL && strcmp(asked->id, home->node->id) != 0)
        (void)fprintf(pl->c->err,
                      "--node does not move %s away from its data; copy its folders, and run 'ctl "
                      "compose down %s' first\n",
                      name, name);
}

int binds_place(const struct project *p, const struct binds_cluster *cluster,
                struct stack_plan *plan, struct err *e)
{
    struct placer pl = {
        .c = p->ctl, .p = p, .cluster = cluster, .plan = plan, .paths = bind_paths_find(p)
    };

    find_groups(&pl);
    for (size_t i = 0; i < p->service_count; i++) {
        Skep__ServiceSpec *spec = planned_spec(&pl, i);
        struct home home = { 0 };

        if (spec == NULL)
            continue;
        int rc = group_is_bound(&pl, i) ? find_home(&pl, i, &home, e) : 0;

        if (rc < 0)
            return rc;
        if (home.node != NULL)
            bind_to(&pl, i, &home, spec);
        change_mounts(&pl, i, home.node != NULL ? &home : NULL, spec->task->container);
    }
    return 0;
}
