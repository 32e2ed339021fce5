#include "ctl/compose/bind_home.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/folder.h"
#include "common/model/node.h"
#include "ctl/compose/checkout.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/volumes.h"
#include "ctl/stack/mirrors.h"

/* Finds a node by id, or else by host name. Another host may have the name of a node that is down,
 * so the id counts while its node exists. */
static const Skep__Node *find_node(const struct placer *pl, const char *id, const char *hostname)
{
    const Skep__Node *found = NULL;

    for (size_t i = 0; i < pl->cluster->nodes->count; i++) {
        const Skep__Node *n = pl->cluster->nodes->items[i]->node;

        if (strcmp(n->id, id) == 0)
            return n;
        if (strcmp(node_name(n), hostname) == 0 && (found == NULL || node_is_down(found)))
            found = n;
    }
    return found;
}

static bool stays_in_group(const struct placer *pl, const struct bind_path *b, size_t service)
{
    return b->kind == BIND_STAYS && pl->group[b->service] == pl->group[service];
}

static enum host_path_state look(const struct placer *pl, const Skep__Node *n, const char *path)
{
    if (placer_is_here(pl, n) && access(path, F_OK) < 0 && errno == ENOENT)
        return HOST_PATH_MISSING;
    return pl->cluster->storage->look(pl->c, n, path);
}

/* Finds the node of a recorded host. Once that node was removed, one of its name takes its place,
 * unless it lacks a folder of the group. */
static const Skep__Node *find_host(const struct placer *pl, size_t service, const char *id,
                                   const char *hostname)
{
    const struct objects *nodes = pl->cluster->nodes;
    const Skep__Node *recorded = find_node(pl, id, id);

    for (size_t i = 0; recorded == NULL && i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        bool fits = strcmp(node_name(n), hostname) == 0 && !node_is_down(n);

        for (size_t k = 0; fits && k < pl->paths.count; k++) {
            const struct bind_path *b = pl->paths.items[k];
            const struct folder_tie *tie =
                folder_record_find_tie(&pl->cluster->storage->record, pl->p, b->bind->source);

            fits = !stays_in_group(pl, b, service) || tie == NULL ||
                   look(pl, n, tie->path) != HOST_PATH_MISSING;
        }
        if (fits)
            return n;
    }
    return recorded;
}

/* Sets *home if a service of the group was bound before: its data is on that host. */
static int find_former_home(const struct placer *pl, size_t service, struct home *home,
                            struct err *e)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        const Skep__ServiceSpec *was =
            pl->group[i] == pl->group[service] ? placer_deployed(pl, i) : NULL;
        const char *id = was != NULL ? compose_label(was, BINDS_LABEL_NODE) : NULL;

        if (id == NULL)
            continue;
        const char *hostname = compose_label(was, BINDS_LABEL_HOSTNAME);
        const char *dir = compose_label(was, BINDS_LABEL_DIR);
        const Skep__Node *node = find_host(pl, service, id, hostname != NULL ? hostname : id);

        if (node == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "%s has its folders on %s, which has left the cluster; join that host "
                           "again, or run 'ctl compose down %s' and then 'up --node' on another",
                           pl->p->services[i].name, hostname != NULL ? hostname : id,
                           pl->p->services[i].name);
        if (home->node != NULL && home->node != node)
            return err_set(e, ERR_PRECONDITION,
                           "%s has its folders on %s, but shares data with a service on %s; copy "
                           "them there, and run 'ctl compose down %s' first",
                           pl->p->services[i].name, node_name(node), node_name(home->node),
                           pl->p->services[i].name);
        *home = (struct home){ node, dir != NULL ? dir : pl->p->dir, false };
    }
    return 0;
}

/* Returns the node that a placement constraint of the group names, or NULL. */
static const Skep__Node *constrained_node(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        if (pl->group[i] != pl->group[service])
            continue;
        const Skep__ServiceSpec *spec = placer_planned(pl, i);

        if (spec == NULL)
            spec = placer_deployed(pl, i);
        const Skep__Constraint *pin = spec != NULL ? stack_pin_of(spec) : NULL;

        if (pin != NULL)
            return find_node(pl, pin->value, pin->value);
    }
    return NULL;
}

/* Returns the node on which a service that has no tie last ran with a volume that binds a path.
 * Release 0.3.0 made no tie for such a volume. */
static const Skep__Node *node_of_bound_volume(const struct placer *pl, const struct bind_path *b)
{
    const Skep__Service *s =
        objects_service_named(pl->cluster->services, pl->p->services[b->service].cluster_name);
    const Skep__Task *last = NULL;
    bool mounted = s != NULL && b->volume != NULL && compose_mounts_volume(s->spec, b->volume);

    for (size_t i = 0; mounted && i < pl->cluster->tasks->count; i++) {
        const Skep__Task *t = pl->cluster->tasks->items[i]->task;

        if (strcmp(t->service_id, s->id) == 0 &&
            t->running_at > (last != NULL ? last->running_at : 0))
            last = t;
    }
    return last != NULL ? find_node(pl, last->node_id, last->node_id) : NULL;
}

/* Returns the tie of a folder that the group had before a `down` or under other names of its
 * services, or NULL. */
static const struct folder_tie *former_tie(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];
        const struct folder_tie *tie =
            stays_in_group(pl, b, service)
                ? folder_record_find_tie(&pl->cluster->storage->record, pl->p, b->bind->source)
                : NULL;
        const Skep__Node *node = tie != NULL ? find_node(pl, tie->node_id, tie->node_id) : NULL;
        enum host_path_state state =
            node != NULL && !tie->deployed ? look(pl, node, tie->path) : HOST_PATH_UNKNOWN;

        if (tie != NULL && state != HOST_PATH_MISSING && state != HOST_PATH_EMPTY)
            return tie;
    }
    return NULL;
}

/* Tells whether a former folder on this host has more than the same one of this checkout, which is
 * empty apart from placeholders such as .gitkeep. */
static bool has_more(const struct placer *pl, const char *former, const char *own)
{
    CLEANUP_DIR DIR *dir = opendir(former);

    if (dir == NULL) {
        enum host_path_state state = look(pl, pl->cluster->here, former);

        return state != HOST_PATH_MISSING && state != HOST_PATH_EMPTY;
    }
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        if (access(arena_printf(&pl->c->arena, "%s/%s", own, d->d_name), F_OK) < 0)
            return true;
    }
    return false;
}

/* Tells whether this checkout takes the place of a former one on the same host. If it lacks the
 * former's data and has other files than that, either choice could be wrong: it would run old code,
 * or start without data. */
static int check_own_folders(const struct placer *pl, size_t service, const struct folder_tie *tie,
                             bool *ret_own, struct err *e)
{
    const struct bind_path *lacking = NULL;
    struct bind_paths filled = { 0 };

    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];
        const char *former = bind_path_rebase(pl->p, b->bind->source, tie->dir);

        if (!stays_in_group(pl, b, service) || strcmp(former, b->bind->source) == 0)
            continue;
        if (!bind_path_has_content(b->real))
            lacking = has_more(pl, former, b->real) ? b : lacking;
        else if (b->key != NULL || access(former, F_OK) == 0)
            LIST_ADD(&pl->c->arena, filled.count, filled.items, pl->paths.items[i]);
    }
    for (size_t i = 0; lacking != NULL && i < filled.count; i++) {
        const struct bind_path *b = filled.items[i];

        if (!checkout_paths_equal(b->real, bind_path_rebase(pl->p, b->bind->source, tie->dir)))
            return err_set(
                e, ERR_PRECONDITION,
                "%.30s has files here, but %.30s only in the former checkout; copy those "
                "here, or add any visible file to do without them, or run 'up' in %s",
                b->shown, lacking->shown, tie->dir);
    }
    *ret_own = lacking == NULL;
    return 0;
}

/* Sends a group back to its former folders. `home` has the node of its constraints, or none. */
static int follow_tie(const struct placer *pl, size_t service, const struct folder_tie *tie,
                      struct home *home, struct err *e)
{
    const char *name = pl->p->services[service].name;
    const Skep__Node *node = find_host(pl, service, tie->node_id, tie->hostname);
    const Skep__Node *asked = pl->cluster->asked;
    bool moved = asked != NULL && (node == NULL || strcmp(asked->id, node->id) != 0);
    bool copied = false;

    if (!tie->deployed && !moved && node != NULL && placer_is_here(pl, node) &&
        strcmp(tie->dir, pl->p->dir) != 0 && check_own_folders(pl, service, tie, &copied, e) < 0)
        return -ERR_PRECONDITION;
    if (!tie->deployed && (moved || copied)) {
        (void)fprintf(pl->c->err, "Warning: %s no longer uses its former data in %s on %s\n", name,
                      tie->path, tie->hostname);
        if (copied && home->node == NULL)
            home->node = node;
        return 0;
    }
    if (node == NULL || (home->node != NULL && home->node != node))
        return err_set(e, ERR_PRECONDITION,
                       "%.30s has its data in %.70s on %.30s, which %s; copy it to another node, "
                       "and name that with --node",
                       name, tie->path, tie->hostname,
                       node == NULL ? "has left the cluster" : "its constraints exclude");
    *home = (struct home){ node, tie->dir, false };
    return 0;
}

/* Returns a file of this host that the group would need on its own, or NULL. */
static const struct bind_path *needed_file(const struct placer *pl, size_t service, size_t *at)
{
    struct stat st;

    while (*at < pl->paths.count) {
        const struct bind_path *b = pl->paths.items[(*at)++];

        if (stays_in_group(pl, b, service) && stat(b->real, &st) == 0 && S_ISREG(st.st_mode))
            return b;
    }
    return NULL;
}

/* A tie to a host that lacks a file would outlast the failed task, and block every other way. */
static int check_files(const struct placer *pl, size_t service, const struct home *home,
                       struct err *e)
{
    const Skep__Node *node = home->node;
    size_t at = 0;

    for (const struct bind_path *b; (b = needed_file(pl, service, &at)) != NULL;) {
        const char *path =
            b->key != NULL ? bind_path_rebase(pl->p, b->bind->source, home->dir) : b->bind->source;
        bool is_added =
            home->is_new ||
            (b->key != NULL && placer_recorded_path(pl, b->service, b->bind->target) == NULL);

        if (is_added && !placer_is_here(pl, node) && look(pl, node, path) == HOST_PATH_MISSING)
            return err_set(e, ERR_PRECONDITION, "%.30s lacks the file %.90s; copy it there%s",
                           node_name(node), path,
                           b->key != NULL ? ", add :ro to its mount, or store it in a volume with "
                                            "'up --store PATH'"
                                          : "");
    }
    return 0;
}

/* The managers would move a group's volumes to a new tie, which must not happen only because the
 * command runs on another host. */
static int check_volumes(const struct placer *pl, size_t service, const Skep__Node *node,
                         struct err *e)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        const Skep__ServiceSpec *spec =
            pl->group[i] == pl->group[service] ? placer_planned(pl, i) : NULL;
        const Skep__Service *there =
            pl->cluster->one_off
                ? NULL
                : objects_service_named(pl->cluster->services, pl->p->services[i].cluster_name);
        const Skep__Volume *v =
            spec != NULL ? compose_volume_of(pl->cluster->volumes, spec, there) : NULL;

        if (v == NULL || strcmp(v->holder->node_id, node->id) == 0)
            continue;
        const struct bind_path *file = needed_file(pl, service, &(size_t){ 0 });

        if (file != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "%.20s needs %.40s on %.20s, but its data is on %.20s; add :ro to that "
                           "mount, or first run 'ctl volume move %s %s'",
                           pl->p->services[service].name, file->shown, node_name(node),
                           v->holder->hostname, v->spec->annotations->name, node_name(node));
        return err_set(e, ERR_PRECONDITION,
                       "%.30s needs a folder on %.30s, but its data is on %.30s; add '--node "
                       "%.30s' to use the folder there, or first run 'ctl volume move %s %s'",
                       pl->p->services[service].name, node_name(node), v->holder->hostname,
                       v->holder->hostname, v->spec->annotations->name, node_name(node));
    }
    return 0;
}

/* Leaves home->node NULL if only the command can choose a host. */
static int find_known_home(const struct placer *pl, size_t service, struct home *home,
                           struct err *e)
{
    int rc = find_former_home(pl, service, home, e);

    if (rc < 0 || home->node != NULL)
        return rc;
    if (pl->cluster->taken_over != NULL) {
        const char *dir = pl->cluster->taken_over_dir;

        *home = (struct home){ pl->cluster->taken_over, dir[0] == '/' ? dir : pl->p->dir, false };
        return 0;
    }
    *home = (struct home){ constrained_node(pl, service), pl->p->dir, true };
    for (size_t i = 0; home->node == NULL && i < pl->paths.count; i++) {
        if (pl->group[pl->paths.items[i]->service] == pl->group[service])
            home->node = node_of_bound_volume(pl, pl->paths.items[i]);
    }
    const struct folder_tie *tie = former_tie(pl, service);

    return tie != NULL ? follow_tie(pl, service, tie, home, e) : 0;
}

/* A service that uses its host's network has a tie too, but no folders there. */
static bool has_tied_folders(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        if (pl->group[i] == pl->group[service] &&
            compose_label(placer_deployed(pl, i), BINDS_LABEL_DIR) != NULL)
            return true;
    }
    return former_tie(pl, service) != NULL;
}

void bind_home_store_homeless(const struct placer *pl)
{
    for (size_t i = 0;
         pl->cluster->here == NULL && pl->cluster->asked == NULL && i < pl->p->service_count; i++) {
        struct home home = { 0 };
        struct err e = { 0 }; /* bind_home_find() reports it */

        if (pl->group[i] != i || !placer_is_bound(pl, i) || find_known_home(pl, i, &home, &e) < 0 ||
            pl->cluster->taken_over != NULL ||
            (home.node != NULL && (home.is_new || has_tied_folders(pl, i))))
            continue;
        for (size_t k = 0; k < pl->paths.count; k++) {
            if (stays_in_group(pl, pl->paths.items[k], i))
                stored_offer(pl->cluster->storage, pl->paths.items[k]);
        }
    }
}

int bind_home_find(const struct placer *pl, size_t service, struct home *home, struct err *e)
{
    const char *name = pl->p->services[service].name;
    int rc = find_known_home(pl, service, home, e);

    if (rc < 0 || !home->is_new)
        return rc < 0 ? rc : check_files(pl, service, home, e);
    bool chosen = home->node != NULL || pl->cluster->asked != NULL;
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
    /* The volumes of a service follow it to a node that the user has chosen. Managers of level 6
     * check those of a command. */
    rc = (pl->cluster->one_off ? pl->cluster->storage->available : chosen)
             ? 0
             : check_volumes(pl, service, home->node, e);
    return rc < 0 ? rc : check_files(pl, service, home, e);
}

int bind_home_find_data(const struct placer *pl, size_t service, struct home *home, struct err *e)
{
    int rc = find_known_home(pl, service, home, e);

    if (rc < 0 || !home->is_new)
        return rc;
    if (home->node == NULL)
        home->node = pl->cluster->asked != NULL ? pl->cluster->asked : pl->cluster->here;
    if (home->node != NULL && placer_is_here(pl, home->node))
        home->node = NULL;
    return 0;
}

void bind_home_tell_namesake(const struct placer *pl, const char *name, const struct home *home)
{
    const Skep__Node *namesake = find_node(pl, "", node_name(home->node));

    if (node_is_down(home->node) && !node_is_down(namesake))
        (void)fprintf(
            pl->c->err,
            "%s waits for the node %s, which is down. If the other %s has its folders, run "
            "'ctl node rm %s' and then 'up' again\n",
            name, home->node->id, node_name(namesake), home->node->id);
}
