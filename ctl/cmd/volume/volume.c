/* Implements `volume ls`, `inspect`, `release`, `rm` and `prune`. */
#include "ctl/cmd/volume/volume.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/level.h"
#include "common/text.h"
#include "ctl/client/engine.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/lost_writes.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/node.h"
#include "ctl/ops/volume_remove.h"
#include "ctl/ops/volume_view.h"
#include "ctl/ops/filter.h"
#include "ctl/show/consent.h"
#include "ctl/show/output.h"

static int fetch_volume(struct ctl *c, const char *ref, Skep__Volume **ret, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(ctl_context(c), SKEP__KIND__KIND_VOLUME, ref, &o, e);

    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "no such volume: %.200s", ref);
    if (rc < 0)
        return rc;
    if (!volume_is_whole(o))
        return err_set(e, ERR_PROTO, "managerd answered with something else than a volume");
    *ret = o->volume;
    return 0;
}

/* Older managers know no volumes, and would answer that there are none. */
static int check_level(struct ctl *c, struct err *e)
{
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(ctl_context(c), &cluster, e);

    if (rc == 0 && cluster->feature_level < LEVEL_4)
        return err_set(
            e, ERR_PRECONDITION,
            "managing volumes needs feature level %d; the cluster has %u (see 'ctl info')", LEVEL_4,
            MAX(cluster->feature_level, 1u));
    return rc;
}

/* Fetches the nodes and services that volumes refer to. */
static int fetch_view(struct ctl *c, struct volume_view *ret, struct err *e)
{
    int rc = check_level(c, e);

    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &ret->nodes, e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &ret->services, e);
    return rc < 0 ? rc : mirror_view_list(ctl_context(c), &ret->mirrors, e);
}

/* ---- ls ---- */

/* clang-format off */
#define COLUMNS                                                                                    \
    { "ID", "ID" }, { "Name", "NAME" }, { "Node", "NODE" }, { "Size", "SIZE" },                    \
    { "Status", "STATUS" }, { "Users", "USED BY" }, { "Backup", "LAST BACKUP" },                   \
    { "Standby", "STANDBY" }
/* clang-format on */
#define TABLE "{{.Name}}\t{{.Node}}\t{{.Size}}\t{{.Status}}\t{{.Users}}\t{{.Backup}}\t{{.Standby}}"
#define RAW                                                                                        \
    "id: {{.ID}}\nname: {{.Name}}\nnode: {{.Node}}\nsize: {{.Size}}\nstatus: {{.Status}}\n"        \
    "users: {{.Users}}\nbackup: {{.Backup}}\nstandby: {{.Standby}}\n"

static const struct column columns[] = { COLUMNS, { 0 } };
static const struct listing listing = { columns, TABLE, RAW };
/* Scripts read the columns, so the last one appears only if a row needs it, or a format. */
static const struct column mirror_columns[] = { COLUMNS, { "Mirror", "MIRROR" }, { 0 } };
static const struct listing mirror_listing = { mirror_columns, TABLE "\t{{.Mirror}}",
                                               RAW "mirror: {{.Mirror}}\n" };

static const char *ago(struct ctl *c, int64_t at)
{
    char age[TEXT_SHORT_MAX];

    return at != 0 ? arena_strdup(&c->arena, text_format_ago(age, c->now_ns - at)) : "";
}

static const char *standby_text(struct ctl *c, const struct data_facts *d)
{
    const Skep__VolumeCopy *copy = volume_standby(d->volume);
    const char *note = d->volume->standby_error[0] != '\0' ? " (failing)" : "";

    if (copy == NULL)
        return note[0] != '\0' ? "none (failing)" : "";
    if (note[0] == '\0' && !data_has_standby(d))
        note = d->standby_host != NULL ? " (node down)" : " (node removed)";
    return arena_printf(&c->arena, "%s, %s%s", copy->host->hostname, ago(c, copy->taken_at), note);
}

static const char *mirror_text(struct ctl *c, const struct data_facts *d)
{
    if (d->mirror != NULL)
        return mirror_view_state_of(&c->arena, d).brief;
    if (data_protection_of(d) == PROTECTION_MIRROR_COMING)
        return "not yet";
    return d->volume->mirror_id[0] != '\0' ? "unknown" : "";
}

/* A claim outlasts the mount, for a rollback. Scripts get all claims, because they may
 * delete a volume without any. */
static const char *users_text(struct ctl *c, const struct volume_view *view, const Skep__Volume *v)
{
    const char *format = flags_string(c->flags, "format");
    const bool for_people = c->out_terminal != NULL && format[0] == '\0';
    struct strings names = { 0 };

    for (size_t i = 0; i < v->n_claims; i++) {
        const char *name = v->claims[i]->service;

        if (!volume_view_has_claimant(view, v, name))
            name = arena_printf(&c->arena, "%s (%s)", name, v->anonymous ? "formerly" : "removed");
        else if (for_people && !volume_is_used_by(ctl_context(c), v,
                                                  objects_service_named(&view->services, name)))
            continue;
        strings_add_once(&c->arena, &names, name);
    }
    return strings_join(&c->arena, &names, ", ");
}

static json_t *row(struct ctl *c, const struct volume_view *view, const Skep__Volume *v)
{
    const struct data_facts d = volume_view_facts(view, v, NULL);
    const char *size = "";

    if (v->size_bytes > 0) /* an empty volume is recorded as one byte */
        size = size_text(&c->arena, v->size_bytes > 1 ? v->size_bytes : 0);
    return json_pack("{ssssssssssssssssss}", "ID", v->id, "Name", v->spec->annotations->name,
                     "Node", v->holder->hostname, "Size", size, "Status",
                     data_state_str(data_state_of(&d)), "Users", users_text(c, view, v), "Backup",
                     ago(c, v->backed_up_at), "Standby", standby_text(c, &d), "Mirror",
                     mirror_text(c, &d));
}

static bool matches(const Skep__Volume *v, const char *key, const char *value)
{
    if (strcmp(key, "name") == 0)
        return strstr(v->spec->annotations->name, value) != NULL;
    if (strcmp(key, "node") == 0)
        return strcmp(v->holder->hostname, value) == 0 || strcmp(v->holder->node_id, value) == 0;
    return volume_is_claimed_by(v, value);
}

/* A volume must match one value of each key. v may be NULL, to check only the filters' syntax. */
static int apply_filters(struct ctl *c, const Skep__Volume *v, bool *ret_passes, struct err *e)
{
    static const char *const keys[] = { "name", "node", "service", NULL };
    const struct context *x = ctl_context(c);
    unsigned asked = 0, met = 0;

    for (size_t i = 0; i < x->filters.count; i++) {
        const char *key, *value;
        int rc = filter_parse(&c->arena, x->filters.items[i], keys, &key, &value, e);

        if (rc < 0)
            return rc;
        for (unsigned k = 0; keys[k] != NULL; k++) {
            unsigned bit = strcmp(keys[k], key) == 0 ? 1u << k : 0;

            asked |= bit;
            met |= v != NULL && matches(v, key, value) ? bit : 0;
        }
    }
    *ret_passes = asked == met;
    return 0;
}

/* Lists the volumes that the filters choose, and that one of the services claims, if not NULL. */
static int list_chosen(struct ctl *c, const struct objects *services, struct objects *ret,
                       struct err *e)
{
    struct objects all = { 0 };
    int rc = volume_list(ctl_context(c), &all, e);
    bool passes;

    *ret = (struct objects){ 0 };
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (apply_filters(c, all.items[i]->volume, &passes, e) == 0 && passes &&
            (services == NULL || volume_is_claimed_by_any(all.items[i]->volume, services)))
            LIST_ADD(&c->arena, ret->count, ret->items, all.items[i]);
    }
    return rc;
}

static int compare_volumes(const void *a, const void *b)
{
    const Skep__Volume *x = (*(Skep__Object *const *)a)->volume,
                       *y = (*(Skep__Object *const *)b)->volume;
    int order = text_compare_natural(x->spec->annotations->name, y->spec->annotations->name);

    return order != 0 ? order : text_compare_natural(x->holder->hostname, y->holder->hostname);
}

static const struct column aside_columns[] = {
    { "ID", "ID" },     { "Name", "NAME" },   { "Kind", "KIND" },        { "Node", "NODE" },
    { "Size", "SIZE" }, { "Taken", "TAKEN" }, { "Until", "KEPT UNTIL" }, { 0 }
};
static const struct listing aside_listing = {
    aside_columns, "{{.ID}}\t{{.Name}}\t{{.Kind}}\t{{.Node}}\t{{.Size}}\t{{.Taken}}\t{{.Until}}",
    "name: {{.Name}}\nkind: {{.Kind}}\nnode: {{.Node}}\nsize: {{.Size}}\ntaken: {{.Taken}}\n"
    "until: {{.Until}}\n"
};

static bool is_on_removed_node(struct ctl *c, const Skep__VolumeCopy *copy)
{
    Skep__Node *node = NULL;

    return node_get(ctl_context(c), copy->host->node_id, &node, &(struct err){ 0 }) ==
           -ERR_NOT_FOUND;
}

/* until_ns may be 0. */
static const char *kept_text(struct ctl *c, const Skep__VolumeCopy *copy, int64_t until_ns)
{
    char until[TEXT_TIME_MAX];

    if (is_on_removed_node(c, copy))
        return "out of reach (node removed)";
    return until_ns != 0 ? arena_strdup(&c->arena, deleted_time(until, until_ns))
                         : "the next prune";
}

/* m is the volume's mirror, or NULL. */
static void add_aside(struct ctl *c, const Skep__Volume *v, const Skep__Mirror *m, json_t *rows)
{
    const Skep__MirrorSide *side = m != NULL ? mirror_former_copy(m) : NULL;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *copy = v->copies[i];
        const bool moved = copy->role == SKEP__VOLUME_COPY__ROLE__MOVED_AWAY;

        if (volume_copy_exists(copy) && copy->kept_until == 0 &&
            (moved || copy->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED))
            (void)json_array_append_new(
                rows,
                json_pack(
                    "{ssssssssssssss}", "ID", copy->id, "Name", v->spec->annotations->name, "Kind",
                    moved ? "moved away" : "superseded", "Node", copy->host->hostname, "Size",
                    copy->size_bytes > 0 ? size_text(&c->arena, copy->size_bytes) : "", "Taken",
                    ago(c, copy->taken_at), "Until", kept_text(c, copy, copy->spared_until)));
    }
    if (side != NULL)
        (void)json_array_append_new(rows, json_pack("{ssssssssssssss}", "ID", side->disk_id, "Name",
                                                    v->spec->annotations->name, "Kind",
                                                    "former side", "Node", side->hostname, "Size",
                                                    size_text(&c->arena, m->size_bytes), "Taken",
                                                    ago(c, side->since), "Until",
                                                    "its host deletes it after the catch-up"));
}

static int list_copies(struct ctl *c, bool aside)
{
    static const struct column kept[] = { { "ID", "ID" },
                                          { "Name", "NAME" },
                                          { "Project", "PROJECT" },
                                          { "Node", "NODE" },
                                          { "Removed", "REMOVED" },
                                          { "Until", "KEPT UNTIL" },
                                          { 0 } };
    static const struct listing deleted = {
        kept, "{{.Name}}\t{{.Project}}\t{{.Node}}\t{{.Removed}}\t{{.Until}}",
        "name: {{.Name}}\nproject: {{.Project}}\nnode: {{.Node}}\nremoved: {{.Removed}}\nuntil: "
        "{{.Until}}\n"
    };
    char at[TEXT_TIME_MAX], until[TEXT_TIME_MAX];
    struct objects list = { 0 }, mirrors = { 0 };
    struct err e = { 0 };
    int rc = apply_filters(c, NULL, &(bool){ false }, &e);

    if (rc == 0 && ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (rc < 0 || (rc = list_chosen(c, NULL, &list, &e)) < 0 ||
        (aside && (rc = mirror_view_list(ctl_context(c), &mirrors, &e)) < 0))
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < list.count; i++) {
        const Skep__Volume *v = list.items[i]->volume;

        if (aside)
            add_aside(c, v, mirror_view_get(&mirrors, v->mirror_id), rows);
        for (size_t k = 0; k < v->n_copies && !aside; k++) {
            const Skep__VolumeCopy *copy = v->copies[k];

            if (copy->kept_until != 0 && volume_copy_exists(copy))
                (void)json_array_append_new(
                    rows,
                    json_pack("{ssssssssssss}", "ID", copy->id, "Name", v->spec->annotations->name,
                              "Project", copy->deletion == NULL ? v->stack : copy->deletion->stack,
                              "Node", copy->host->hostname, "Removed",
                              copy->deletion == NULL ? "(earlier copy)"
                                                     : deleted_time(at, copy->taken_at),
                              "Until",
                              c->out_terminal != NULL && flags_string(c->flags, "format")[0] == '\0'
                                  ? kept_text(c, copy, copy->kept_until)
                                  : deleted_time(until, copy->kept_until)));
        }
    }
    return output_rows(c, aside ? &aside_listing : &deleted, rows);
}

static int volume_ls(struct ctl *c)
{
    const bool aside = flags_bool(c->flags, "aside"), deleted = flags_bool(c->flags, "deleted");

    if (aside && deleted)
        return ctl_fail(c, "give either --aside or --deleted");
    return aside || deleted ? list_copies(c, aside) : volume_ls_of(c, NULL);
}

int volume_ls_of(struct ctl *c, const struct objects *services)
{
    struct volume_view view;
    struct objects list = { 0 };
    struct err e = { 0 };
    bool passes;
    int rc = apply_filters(c, NULL, &passes, &e);

    if (rc == 0 && ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (rc == 0)
        rc = fetch_view(c, &view, &e);
    if (rc == 0)
        rc = list_chosen(c, services, &list, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (list.count > 0)
        qsort(list.items, list.count, sizeof(*list.items), compare_volumes);
    json_t *rows = json_array();
    bool mirrors = strstr(flags_string(c->flags, "format"), ".Mirror") != NULL;

    for (size_t i = 0; i < list.count; i++) {
        if (volume_is_deleted(list.items[i]->volume))
            continue;
        json_t *o = row(c, &view, list.items[i]->volume);

        mirrors |= view.mirrors.count > 0 && json_string_length(json_object_get(o, "Mirror")) > 0;
        (void)json_array_append_new(rows, o);
    }
    for (size_t i = 0; !mirrors && i < json_array_size(rows); i++)
        (void)json_object_del(json_array_get(rows, i), "Mirror");
    return output_rows(c, mirrors ? &mirror_listing : &listing, rows);
}

/* ---- inspect ---- */

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    struct volume_view view;
    Skep__Volume *v = NULL;
    int rc = fetch_view(c, &view, e);

    if (rc == 0)
        rc = fetch_volume(c, ref, &v, e);
    if (rc == 0)
        (void)json_array_append_new(objects, volume_view_json(&view, v));
    return rc;
}

static int volume_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}

/* ---- release ---- */

static int release_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    Skep__VolumeReleaseRequest body = SKEP__VOLUME_RELEASE_REQUEST__INIT;
    Skep__Volume *v = NULL;
    int rc = check_level(c, e);

    (void)ctx;
    if (rc == 0)
        rc = fetch_volume(c, ref, &v, e);
    if (rc < 0)
        return rc;
    lost_writes_of_volume(ctl_context(c), v,
                          "New tasks may start without any of its writes, and it gets no further "
                          "backups or standby copies unless a task claims it");
    body.ref = v->id;
    rc = context_send(ctl_context(c), METHOD(VOLUME_RELEASE), &body.base, NULL, e);
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int volume_release(struct ctl *c)
{
    return consent_each(c, release_one);
}

/* ---- rm ---- */

static int remove_and_tell(struct ctl *c, const Skep__Volume *v, bool force, struct err *e)
{
    struct objects before = { 0 };
    int rc = v->stack[0] != '\0' ? volume_list(ctl_context(c), &before, e) : 0;

    if (rc == 0)
        rc = volume_remove(ctl_context(c), v, force, e);
    if (rc == 0)
        volume_tell_kept(ctl_context(c), v->stack, &before, c->err);
    return rc;
}

static int remove_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    Skep__Volume *v = NULL;
    int rc = check_level(c, e);

    (void)ctx;
    if (rc == 0)
        rc = fetch_volume(c, ref, &v, e);
    if (rc == -ERR_NOT_FOUND && flags_bool(c->flags, "force"))
        return 0;
    if (rc == 0)
        rc = remove_and_tell(c, v, flags_bool(c->flags, "force"), e);
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int volume_rm(struct ctl *c)
{
    return consent_each(c, remove_one);
}

/* ---- prune ---- */

static bool is_left_behind(struct ctl *c, const Skep__VolumeCopy *copy)
{
    return (!copy->removing || copy->error[0] != '\0') && copy->host != NULL &&
           (copy->kept_until != 0) == flags_bool(c->flags, "deleted") &&
           (copy->role == SKEP__VOLUME_COPY__ROLE__MOVED_AWAY ||
            copy->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED);
}

/* Adds a line to `deleted` for each copy that is gone, or on its way. */
static int prune_copies(struct ctl *c, const Skep__Volume *v, uint64_t since_ms,
                        struct strings *deleted, struct err *e)
{
    Skep__VolumePruneRequest body = SKEP__VOLUME_PRUNE_REQUEST__INIT;
    bool any = false;

    for (size_t i = 0; i < v->n_copies; i++)
        any |= is_left_behind(c, v->copies[i]);
    body.ref = v->id;
    body.deleted = flags_bool(c->flags, "deleted");
    int rc = any ? context_send(ctl_context(c), METHOD(VOLUME_PRUNE), &body.base, NULL, e) : 0;

    for (size_t i = 0; rc == 0 && i < v->n_copies; i++) {
        const char *name = v->spec->annotations->name;
        const Skep__VolumeCopy *copy = v->copies[i];

        if (!is_left_behind(c, copy) ||
            (rc = volume_check_pruned(ctl_context(c), v, copy, since_ms, e)) < 0)
            continue;
        strings_add(&c->arena, deleted,
                    arena_printf(&c->arena, "%s on %s", name, copy->host->hostname));
        if (is_on_removed_node(c, copy))
            (void)fprintf(c->err,
                          "Warning: node %s was removed, so only the record of its copy of %s is "
                          "deleted. The data stays on its disk.\n",
                          copy->host->hostname, name);
    }
    return rc;
}

static int prune_anonymous(struct ctl *c, const Skep__Volume *v, struct err *e)
{
    struct volume_view view = { 0 };
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &view.services, e);

    /* No task uses the former volume during `up -V`, but a rollback would return to it. */
    if (rc == 0 && volume_view_facts(&view, v, NULL).claimed)
        return 0;
    if (rc == 0)
        rc = volume_check_unused(ctl_context(c), v, e);
    if (rc == -ERR_PRECONDITION && e->reason != REASON(UNCONFIRMED))
        return 0; /* it is in use */
    if (rc == 0)
        rc = remove_and_tell(c, v, false, e);
    if (rc == 0)
        (void)fprintf(c->out, "Deleted volume %s on %s\n", v->spec->annotations->name,
                      v->holder->hostname);
    return rc;
}

static void tell_of_pruning(struct ctl *c, const Skep__Volume *v)
{
    const char *loss = arena_printf(
        &c->arena, "If it is pruned, the writes to %s that only it has are lost for good",
        v->spec->annotations->name);

    for (size_t i = 0; i < v->n_copies; i++) {
        if (is_left_behind(c, v->copies[i]))
            lost_writes_of_copy(ctl_context(c), v->copies[i], loss);
    }
}

static int prune_all(struct ctl *c, const void *volumes)
{
    const struct objects *list = volumes;
    uint64_t since_ms = client_now_ms(c->client);
    struct strings deleted = { 0 };
    struct err e = { 0 };
    int status = 0;

    for (size_t i = 0; i < list->count; i++) {
        const Skep__Volume *v = list->items[i]->volume;
        int rc = prune_copies(c, v, since_ms, &deleted, &e);

        if (rc == 0 && flags_bool(c->flags, "anonymous") && v->anonymous && !volume_is_deleted(v))
            rc = prune_anonymous(c, v, &e);
        if (rc < 0)
            status = ctl_error(c, rc, &e);
    }
    for (size_t i = 0; i < deleted.count; i++)
        (void)fprintf(c->out, "%s%s\n", i == 0 ? "Deleted Copies:\n" : "", deleted.items[i]);
    return status;
}

static int volume_prune(struct ctl *c)
{
    bool anonymous = flags_bool(c->flags, "anonymous");
    struct objects list = { 0 };
    struct err e = { 0 };
    bool passes;
    int rc = apply_filters(c, NULL, &passes, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    /* A failure to read counts only if the user goes on. */
    if (ctl_client(c) != NULL && (rc = check_level(c, &e)) == 0)
        rc = list_chosen(c, NULL, &list, &e);
    for (size_t i = 0; i < list.count; i++)
        tell_of_pruning(c, list.items[i]->volume);
    if (!flags_bool(c->flags, "force") &&
        !user_confirms(
            c, arena_printf(
                   &c->arena, "WARNING! This will remove %s%s.\nAre you sure you want to continue?",
                   flags_bool(c->flags, "deleted")
                       ? "the deleted data that protected projects keep"
                       : "the old data that moves and failovers of volumes have left behind",
                   anonymous ? ", and all anonymous volumes that no service uses" : "")))
        return 0;
    if (c->client == NULL || rc < 0)
        return rc < 0 ? ctl_error(c, rc, &e) : CMD_EXIT_FAILED;
    rc = consent_rehearse(c, prune_all, &list, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : prune_all(c, &list);
}

/* clang-format off */
const struct cmd command_volume_ls = {
    .name = "volume ls", .alias = "volume list", .run = volume_ls,
    .summary = "List the named local volumes of all nodes",
    OPTIONS(BOOL("aside", 0, "List the earlier copies that are set aside, and the former sides of mirrors"),
            BOOL("deleted", 0, "List the removed volumes that protected projects keep for a day"),
            LIST("filter", 'f', "filter", "Filter output by name, node or service (e.g. \"node=host1\")", NULL),
            FLAG_FORMAT(""),
            BOOL("quiet", 'q', "Only display IDs")),
};

const struct cmd command_volume_inspect = {
    .name = "volume inspect", .run = volume_inspect, ARGS(1, CMD_ARGS_ANY, "VOLUME [VOLUME...]"), .complete = "volume",
    .summary = "Display detailed information on one or more volumes",
    .details = "VOLUME is a name, NAME@NODE or an ID.",
    OPTIONS(FLAG_INSPECT_FORMAT),
};

const struct cmd command_volume_prune = {
    .name = "volume prune", .run = volume_prune,
    .summary = "Delete the data that moves, failovers and restores have set aside, and its writes, for good",
    .details = "Volumes, standby copies and the sides of mirrors stay. A node that is down deletes its data when it is back.",
    OPTIONS(BOOL("anonymous", 0, "Also delete the anonymous volumes that Compose projects no longer use"),
            BOOL("deleted", 0, "Delete the removed volumes that protected projects keep for a day, instead of the other data"),
            LIST("filter", 0, "filter", "Choose volumes by name, node or service (e.g. \"name=data\")", NULL),
            BOOL("force", 'f', "Do not prompt for confirmation"),
            FLAG_YES),
};

const struct cmd command_volume_release = {
    .name = "volume release", .run = volume_release, ARGS(1, CMD_ARGS_ANY, "VOLUME [VOLUME...]"), .complete = "volume",
    .summary = "Let tasks start without the data of one or more volumes",
    .details = "Ends all claims on the volume. Its data stays on its node, and running tasks keep using it. The next "
               "task may start on any node, with an empty volume.",
    OPTIONS(FLAG_YES),
};

const struct cmd command_volume_rm = {
    .name = "volume rm", .alias = "volume remove", .run = volume_rm,
    ARGS(1, CMD_ARGS_ANY, "VOLUME [VOLUME...]"), .complete = "volume",
    .summary = "Remove one or more volumes with their data for good, also from standby copies and mirrors",
    .details = "A volume that a service or a container uses cannot be removed. If the service was scaled down, so "
               "that no replica is left for the volume, --force removes it. A protected project keeps the data for a day.",
    OPTIONS(BOOL("force", 'f', "Remove the volume of a service that was scaled down; forget one whose node cannot be "
                               "reached; do not error if it does not exist"),
            FLAG_YES),
};
/* clang-format on */
