#include "ctl/compose/stored.h"

#include <string.h>
#include <sys/stat.h>

#include "common/folder.h"
#include "common/model/compose_rules.h"
#include "common/model/folder_volume.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/volumes.h"

static struct arena *arena_of(const struct storage *st)
{
    return &st->p->ctl->arena;
}

static mode_t type_of(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 ? s.st_mode & S_IFMT : 0;
}

bool stored_can_hold(const struct storage *st, const struct bind_path *b)
{
    mode_t type = type_of(b->real);

    return b->key != NULL && b->volume == NULL &&
           !bind_service_is_global(&st->p->services[b->service]) &&
           (type == 0 || type == S_IFDIR || type == S_IFREG);
}

/* Tells whether the values of an option name a path. They are relative to the project. */
static bool is_named(const struct storage *st, const char *value, const char *key)
{
    const char *named = bind_path_key(st->p, parse_absolute_path(arena_of(st), st->p->dir, value));

    return key != NULL && named != NULL && strcmp(named, key) == 0;
}

static bool is_listed(const struct storage *st, const struct strings *values, const char *key)
{
    for (size_t i = 0; i < values->count; i++) {
        if (is_named(st, values->items[i], key))
            return true;
    }
    return false;
}

/* ---- volumes ---- */

static void set_kind(const struct storage *st, struct stored *s, bool is_file)
{
    s->is_file = is_file;
    s->volume = folder_volume_name(arena_of(st), st->p->name, s->key, is_file);
    s->there = compose_volume_named(&st->volumes, s->volume);
}

/* The cluster says whether a path is a file, because another checkout may lack it. */
static struct stored describe(const struct storage *st, const char *key)
{
    const struct folder_sent *sent = folder_record_find_sent(&st->record, key);
    struct stored s = { .key = key,
                        .source = arena_printf(arena_of(st), "%s%s", st->p->dir, key + 1),
                        .sends = is_listed(st, &st->send, key) };
    bool is_file = type_of(s.source) == S_IFREG;

    set_kind(st, &s, sent != NULL ? strstr(sent->volume, FOLDER_VOLUME_OF_FILE) != NULL : is_file);
    if (s.there == NULL)
        set_kind(st, &s, !s.is_file);
    if (s.there == NULL || s.sends)
        set_kind(st, &s, is_file);
    return s;
}

static struct stored *add(struct storage *st, struct stored s)
{
    struct stored *added = arena_dup(arena_of(st), &s, sizeof(s));

    LIST_ADD(arena_of(st), st->count, st->items, added);
    return added;
}

/* Returns the item that holds a path, or NULL. */
static struct stored *holder_of(const struct storage *st, const char *key)
{
    for (size_t i = 0; i < st->count; i++) {
        if (bind_path_below(key, st->items[i]->key) != NULL)
            return st->items[i];
    }
    return NULL;
}

static bool has_volume(const struct storage *st, const char *key, bool is_file)
{
    return compose_volume_named(
               &st->volumes, folder_volume_name(arena_of(st), st->p->name, key, is_file)) != NULL;
}

/* Returns the path itself or the folder around it that has a volume, or NULL. */
static const char *root_with_volume(const struct storage *st, const struct bind_path *b)
{
    char *key = arena_strdup(arena_of(st), b->key);

    if (has_volume(st, key, true))
        return key;
    while (!has_volume(st, key, false)) {
        if (strchr(key, '/') == NULL)
            return NULL;
        *strrchr(key, '/') = '\0';
    }
    return key;
}

/* Tells whether a service writes to the volume that this command does not know, because it is in
 * another profile or file. */
static bool has_other_writer(const struct storage *st, const char *volume)
{
    for (size_t i = 0; i < st->services->count; i++) {
        const Skep__ServiceSpec *spec = st->services->items[i]->service->spec;

        for (size_t k = 0; k < spec->task->container->n_mounts; k++) {
            const Skep__Mount *m = spec->task->container->mounts[k];

            if (!m->read_only && strcmp(m->source, volume) == 0 &&
                project_find(st->p, compose_name(spec)) == NULL)
                return true;
        }
    }
    return false;
}

/* Returns the path whose volume a bind must use, or NULL. A file or an inner path that nothing
 * writes to any more is configuration, and travels from now on. */
static const char *existing_root(const struct storage *st, const struct bind_path *b)
{
    const char *root = root_with_volume(st, b);

    if (root == NULL || b->kind != BIND_TRAVELS || has_volume(st, b->key, false))
        return root;
    return has_other_writer(st, describe(st, root).volume) ? root : NULL;
}

/* ---- which paths are stored ---- */

/* Tells whether a tie is to one of the file's relative paths, if the project lies in dir. */
static bool shows_dir(const struct project *p, const struct folder_tie *tie, const char *dir)
{
    const struct bind_paths paths = bind_paths_find(p);

    for (size_t i = 0; i < paths.count; i++) {
        const char *source = paths.items[i]->bind->source;

        if (bind_path_below(source, p->dir) != NULL &&
            strcmp(bind_path_rebase(p, source, dir), tie->path) == 0)
            return true;
    }
    return false;
}

/* A deployer can name any directory, but the managers check the paths of its ties. */
int stored_check_dir(const struct storage *st, const Skep__Node *node, const char *dir,
                     struct err *e)
{
    if (!st->has_deployers || strcmp(dir, st->p->dir) == 0)
        return 0;
    for (const struct folder_tie *t = st->record.ties; node != NULL && t != NULL; t = t->next) {
        if ((strcmp(t->node_id, node->id) == 0 || strcmp(t->hostname, node_name(node)) == 0) &&
            bind_path_below(t->path, dir) != NULL && shows_dir(st->p, t, dir))
            return 0;
    }
    return err_set(
        e, ERR_PRECONDITION,
        "a deployer may have set the recorded directory %.60s, which has none of this file's "
        "mounts; "
        "run the command there, or remove the services and that record with 'ctl stack rm %s'",
        dir, st->p->name);
}

static int convert(struct storage *st, const struct bind_path *b, const struct folder_tie *tie,
                   struct err *e)
{
    const Skep__Node *node = objects_node(st->nodes, tie->node_id);
    const char *path = bind_path_rebase(st->p, b->bind->source, tie->dir);
    struct stored s = describe(st, b->key);

    if (strcmp(path, tie->path) != 0 && bind_path_below(path, tie->path) != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "%.60s is a part of %.80s on %.40s; give that whole folder to --store",
                       b->key, tie->path, tie->hostname);
    enum host_path_state state =
        node != NULL ? st->look(st->p->ctl, node, path) : HOST_PATH_UNKNOWN;

    if (state == HOST_PATH_MISSING)
        return err_set(e, ERR_NOT_FOUND, "--store: %.40s has no %.100s; create it there first",
                       tie->hostname, path);
    if (state == HOST_PATH_UNKNOWN)
        return err_set(e, ERR_PRECONDITION,
                       "--store cannot read %.60s on %.30s; that needs an admin, and a ready node "
                       "whose agentd is 0.5.0 or later and has \"engine-calls all\"",
                       path, tie->hostname);
    if (stored_check_dir(st, node, tie->dir, e) < 0)
        return -ERR_PRECONDITION;
    set_kind(st, &s,
             st->look(st->p->ctl, node, arena_printf(arena_of(st), "%s/.", path)) ==
                 HOST_PATH_MISSING);
    s.tie = tie;
    (void)add(st, s);
    return 0;
}

static int find_asked(struct storage *st, const struct bind_paths *paths, const char *value,
                      struct err *e)
{
    struct bind_path *named = NULL;

    for (size_t i = 0; i < paths->count; i++) {
        if (is_named(st, value, paths->items[i]->key) && stored_can_hold(st, paths->items[i]) &&
            paths->items[i]->kind != BIND_TRAVELS)
            named = paths->items[i];
    }
    if (named == NULL)
        return err_set(e, ERR_INVALID,
                       "--store %.80s: no service is tied to this path; name a bind mount inside "
                       "the project's directory, as the Compose file does",
                       value);
    if (!st->available)
        return err_set(e, ERR_PRECONDITION,
                       "--store needs feature level 6; 'ctl info' says why the cluster does not "
                       "have it yet");
    const struct folder_tie *tie = folder_record_find_tie(&st->record, st->p, named->bind->source);

    for (size_t i = 0; i < paths->count; i++) {
        struct bind_path *b = paths->items[i];

        if (b->key != NULL && bind_path_below(b->key, named->key) != NULL)
            stored_offer(st, b);
    }
    return tie != NULL && holder_of(st, named->key) == NULL ? convert(st, named, tie, e) : 0;
}

int stored_find(struct storage *st, const struct bind_paths *paths, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < st->store.count; i++)
        rc = find_asked(st, paths, st->store.items[i], e);
    for (size_t i = 0; rc == 0 && i < paths->count; i++) {
        struct bind_path *b = paths->items[i];
        const char *root = stored_can_hold(st, b) ? existing_root(st, b) : NULL;
        const struct folder_tie *tie =
            root != NULL ? folder_record_find_tie(&st->record, st->p, b->bind->source) : NULL;

        /* Beside a tie, the volume is from a --store that did not end, and may be out of date. */
        if (root == NULL || (tie != NULL && bind_path_below(tie->path, tie->dir) != NULL))
            continue;
        if (holder_of(st, root) == NULL)
            add(st, describe(st, root))->could_travel = strcmp(root, b->key) == 0;
        holder_of(st, root)->could_travel &= b->kind == BIND_TRAVELS;
        b->kind = BIND_STORED;
    }
    return rc;
}

void stored_find_mounted(struct storage *st, const struct objects *services)
{
    const struct bind_paths paths = bind_paths_find(st->p);

    for (size_t i = 0; i < paths.count; i++) {
        const struct bind_path *b = paths.items[i];
        const char *root = stored_can_hold(st, b) ? root_with_volume(st, b) : NULL;

        for (size_t k = 0; root != NULL && holder_of(st, root) == NULL && k < services->count;
             k++) {
            struct stored s = describe(st, root);

            s.user = services->items[k]->service->spec;
            if (compose_mounts_volume(s.user, s.volume))
                (void)add(st, s);
        }
    }
}

void stored_offer(const struct storage *st, struct bind_path *b)
{
    if (st->available && b->kind == BIND_STAYS && stored_can_hold(st, b))
        b->kind = BIND_STORED;
}

/* Returns the outermost marked path around b. */
static const char *root_of(const struct bind_paths *paths, const struct bind_path *b)
{
    const char *root = b->key;

    for (size_t i = 0; i < paths->count; i++) {
        const struct bind_path *other = paths->items[i];

        if (other->kind == BIND_STORED && bind_path_below(root, other->key) != NULL)
            root = other->key;
    }
    return root;
}

int stored_bring(struct storage *st, const struct bind_paths *paths, const struct bind_path *b,
                 struct folder_tie from, struct err *e)
{
    const struct folder_tie *tie = folder_record_find_tie(&st->record, st->p, b->bind->source);

    /* --send does not replace a folder that a service has, as that would not be stopped. */
    if (holder_of(st, b->key) != NULL || strcmp(root_of(paths, b), b->key) != 0 ||
        (is_listed(st, &st->send, b->key) && (tie == NULL || !tie->deployed)))
        return 0;
    const Skep__Node *node = objects_node(st->nodes, from.node_id);
    enum host_path_state state = st->look(st->p->ctl, node, from.path);

    if (state == HOST_PATH_UNKNOWN)
        return err_set(e, ERR_PRECONDITION,
                       "the mirror needs the data of %.40s on %.30s; that needs an admin, and a "
                       "ready node whose agentd is 0.5.0 or later and has \"engine-calls all\"",
                       from.path, from.hostname);
    if (state == HOST_PATH_MISSING || (state == HOST_PATH_EMPTY && tie == NULL))
        return 0;
    if (tie != NULL && strcmp(tie->dir, from.dir) == 0)
        from.path = tie->path; /* it may be a folder around b, which convert() refuses */
    return convert(st, b, arena_dup(arena_of(st), &from, sizeof(from)), e);
}

/* ---- no empty start ---- */

/* A mount of the folder around a stored one would not show that one's data. */
static int check_outer(const struct storage *st, const struct bind_path *b, struct err *e)
{
    const struct stored *own = b->kind == BIND_STORED ? holder_of(st, b->key) : NULL;
    const char *inner = NULL;

    if (b->key == NULL || bind_service_is_global(&st->p->services[b->service]))
        return 0;
    for (const struct folder_sent *s = st->record.sent; s != NULL; s = s->next) {
        if (strcmp(s->key, b->key) != 0 && bind_path_below(s->key, b->key) != NULL &&
            (own == NULL || own->there == NULL) && b->kind != BIND_TRAVELS &&
            compose_volume_named(&st->volumes, s->volume) != NULL)
            inner = s->key;
    }
    for (size_t i = 0; i < st->count; i++) {
        if (st->items[i] != own && strcmp(st->items[i]->key, b->key) != 0 &&
            bind_path_below(st->items[i]->key, b->key) != NULL)
            inner = st->items[i]->key;
    }
    if (inner == NULL)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%.30s mounts %.40s, which would not show the data of %.40s, because that has a "
                   "volume of its own; mount %.40s and its neighbours one by one",
                   st->p->services[b->service].name, b->key, inner, inner);
}

/* Tells whether a recorded mount was at this bind's place, also under a former name of its service.
 */
static bool was_at(const struct storage *st, const char *use, const struct bind_path *b)
{
    const char *service = arena_printf(arena_of(st), "%.*s", (int)strcspn(use, ":"), use);

    return strcmp(use + strlen(service) + 1, b->bind->target) == 0 &&
           (strcmp(service, st->p->services[b->service].name) == 0 ||
            (project_find(st->p, service) == NULL && !strings_has(&st->p->disabled, service)));
}

/* A copy from a running service would miss its later writes, so the advice stops it first. */
static void tell_how_to_rename(const struct storage *st, const struct stored *s,
                               const struct folder_sent *old, const Skep__Volume *v)
{
    bool is_file = strstr(old->volume, FOLDER_VOLUME_OF_FILE) != NULL;
    const char *volume = folder_volume_name(arena_of(st), st->p->name, s->key, is_file);

    /* If the former path is still mounted, the new one replaces only a part or a reader of it. */
    if (holder_of(st, old->key) == NULL)
        (void)fprintf(st->p->ctl->err,
                      "To give %s the data of %s, run:\n  ctl compose stop\n  ctl backup export %s "
                      "- | ctl backup import %s - --node %s\nThen repeat this command, in a "
                      "protected project's script with --yes. If the next backup warns of other "
                      "data, run 'ctl backup accept %s'.\n",
                      s->key, old->key, old->volume, volume, v->holder->hostname, volume);
}

/* A checkout has at most the first state of what a service has written since. */
static int check_renamed(const struct storage *st, const struct stored *s,
                         const struct bind_path *b, struct err *e)
{
    if (b->kind != BIND_STORED || holder_of(st, b->key) != s ||
        (b->bind->read_only && bind_path_has_content(s->source)))
        return 0;
    for (const struct folder_sent *old = st->record.sent; old != NULL; old = old->next) {
        const Skep__Volume *v = compose_volume_named(&st->volumes, old->volume);

        for (size_t i = 0; v != NULL && i < old->uses.count; i++) {
            const char *use = old->uses.items[i];

            if (strcmp(old->key, s->key) == 0 || !was_at(st, use, b))
                continue;
            tell_how_to_rename(st, s, old, v);
            return err_set(e, ERR_PRECONDITION,
                           "%.30s is new, but %.*s had %.30s at %.30s; keep that data, or add "
                           "'--send %.40s' to start with what this checkout has",
                           s->key, (int)strcspn(use, ":"), use, old->key, b->bind->target, s->key);
        }
    }
    return 0;
}

/* Refuses a new volume where the data may be under another name, or in a host's folder that a
 * `down` of 0.4.0 has not recorded. */
static int check_new(const struct storage *st, const struct stored *s,
                     const struct bind_paths *paths, struct err *e)
{
    if (s->there != NULL || s->tie != NULL || s->sends)
        return 0;
    for (size_t i = 0; i < paths->count; i++) {
        if (check_renamed(st, s, paths->items[i], e) < 0)
            return -ERR_PRECONDITION;
    }
    if (folder_record_find_sent(&st->record, s->key) != NULL || folder_has_entries(s->source) ||
        s->is_file)
        return 0;
    for (size_t i = 0; i < st->nodes->count; i++) {
        const Skep__Node *n = st->nodes->items[i]->node;

        if (st->look(st->p->ctl, n, s->source) == HOST_PATH_FILLED)
            return err_set(e, ERR_PRECONDITION,
                           "%.30s has data in %.70s; add '--node %.30s' to use it, or '--send "
                           "%.40s' to start empty",
                           node_name(n), s->source, node_name(n), s->key);
    }
    return 0;
}

/* ---- mounts ---- */

/* A slash at the end lets the agent create a missing folder. The deployed text stays, because
 * checkouts differ in what they have. */
static char *subpath_of(const struct storage *st, const struct stored *s, const struct bind_path *b,
                        const Skep__Mount *was)
{
    const char *below = bind_path_below(b->key, s->key);

    if (below[0] == '\0')
        return arena_strdup(arena_of(st), s->is_file ? FOLDER_VOLUME_FILE : "");
    char *file = arena_strdup(arena_of(st), below + 1);
    char *folder = arena_printf(arena_of(st), "%s/", file);

    if (was != NULL &&
        (strcmp(was->volume_subpath, file) == 0 || strcmp(was->volume_subpath, folder) == 0))
        return was->volume_subpath;
    return type_of(b->real) == S_IFREG || !b->bind->create ? file : folder;
}

static int change_mount(struct storage *st, const struct bind_path *b, Skep__ServiceSpec *spec,
                        Skep__Mount *m, struct err *e)
{
    struct stored *s = holder_of(st, b->key);
    const Skep__Mount bind = *m;

    if (s->there == NULL && s->tie == NULL && !bind.bind_create && type_of(b->real) == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "%.40s mounts %.100s, which does not exist; create it, or set "
                       "bind.create_host_path",
                       compose_name(spec), b->shown);
    skep__mount__init(m);
    m->type = SKEP__MOUNT__TYPE__VOLUME;
    m->source = s->volume;
    m->target = bind.target;
    m->read_only = bind.read_only;
    m->volume_sync = bind.volume_sync;
    m->volume_shared = bind.volume_shared;
    m->volume_nocopy = true;
    m->volume_subpath = subpath_of(
        st, s, b, compose_deployed_mount(st->services, spec->annotations->name, m->target));
    /* A policy that is meant for caches must not give the folder up. */
    if (spec->volume_policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH ||
        (spec->volume_policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET &&
         spec->volume_standby == 0))
        m->volume_policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT;
    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && !compose_shares_volume(spec, m))
        return err_set(e, ERR_PRECONDITION,
                       "the replicas of %.40s share %.60s, and so run on one host; remove "
                       "max_replicas_per_node, or use a named volume",
                       compose_name(spec), b->shown);
    strings_add(arena_of(st), &s->uses,
                arena_printf(arena_of(st), "%s:%s", compose_name(spec), m->target));
    if (!m->read_only && strcmp(b->key, s->key) != 0 && !strings_has(&s->written_parts, b->key))
        strings_add(arena_of(st), &s->written_parts, b->key);
    s->has_parts |= m->volume_subpath[0] != '\0';
    if (s->user == NULL || strlen(b->key) < strlen(s->mounted_key)) {
        s->user = spec;
        s->mounted_key = b->key;
        s->target = m->target;
        s->mounts_file =
            m->volume_subpath[0] != '\0' && m->volume_subpath[strlen(m->volume_subpath) - 1] != '/';
    }
    return 0;
}

static int change_mounts(struct storage *st, const struct bind_path *b, struct stack_plan *plan,
                         struct err *e)
{
    Skep__ServiceSpec *spec = compose_planned(plan, st->p->services[b->service].name);

    if (spec == NULL)
        return 0;
    int rc = check_outer(st, b, e);

    for (size_t k = 0; rc == 0 && k < spec->task->container->n_mounts; k++) {
        Skep__Mount *m = spec->task->container->mounts[k];

        if (b->kind == BIND_STORED && m->type == SKEP__MOUNT__TYPE__BIND &&
            strcmp(m->source, b->bind->source) == 0 && b->bind->read_only == (bool)m->read_only)
            rc = change_mount(st, b, spec, m, e);
    }
    return rc;
}

/* Whoever sends the code in "." hardly means to replace the database in "./data". */
static int check_inner_data(const struct storage *st, const struct stored *s,
                            const struct bind_paths *paths, struct err *e)
{
    for (size_t i = 0; s->there != NULL && i < paths->count; i++) {
        const struct bind_path *b = paths->items[i];

        if (b->kind == BIND_STORED && !b->bind->read_only && holder_of(st, b->key) == s &&
            !is_listed(st, &st->send, b->key))
            return err_set(
                e, ERR_PRECONDITION,
                "--send %.30s would also replace %.30s, which %.20s writes to; copy what "
                "has changed with 'ctl compose cp', or add '--send %.40s'",
                s->key, b->key, st->p->services[b->service].name, b->key);
    }
    return 0;
}

static int check_sent(const struct storage *st, const char *value, const struct bind_paths *paths,
                      struct err *e)
{
    const char *key = bind_path_key(st->p, parse_absolute_path(arena_of(st), st->p->dir, value));
    struct stored *s = key != NULL ? holder_of(st, key) : NULL;

    if (s == NULL || s->user == NULL || s->tie != NULL)
        return err_set(e, ERR_INVALID,
                       "--send %.80s: none of these services has this path in a volume; 'ctl "
                       "compose up' names the paths that are",
                       value);
    if (!s->sends && type_of(parse_absolute_path(arena_of(st), st->p->dir, value)) != S_IFREG)
        return err_set(e, ERR_INVALID,
                       "%.50s is a part of %.50s; send all of that or a single file, or copy the "
                       "part with 'ctl compose cp'",
                       key, s->key);
    if (!s->sends && s->there != NULL)
        strings_add_once(arena_of(st), &s->files, key);
    if (!s->sends)
        return 0;
    if (s->there != NULL && type_of(s->source) == 0)
        return err_set(e, ERR_NOT_FOUND, "--send: %.100s does not exist in this checkout", key);
    return check_inner_data(st, s, paths, e);
}

int stored_mount(struct storage *st, const struct bind_paths *paths, struct stack_plan *plan,
                 struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < paths->count; i++) {
        if (paths->items[i]->kind == BIND_STORED && holder_of(st, paths->items[i]->key) == NULL)
            (void)add(st, describe(st, root_of(paths, paths->items[i])));
    }
    for (size_t i = 0; rc == 0 && i < paths->count; i++)
        rc = change_mounts(st, paths->items[i], plan, e);
    for (size_t i = 0; rc == 0 && i < st->send.count; i++)
        rc = check_sent(st, st->send.items[i], paths, e);
    for (size_t i = 0; rc == 0 && i < st->count; i++)
        rc = st->items[i]->user != NULL ? check_new(st, st->items[i], paths, e) : 0;
    return rc;
}
