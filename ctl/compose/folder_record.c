#include "ctl/compose/folder_record.h"

#include <jansson.h>
#include <string.h>
#include <utlist.h>

#include "common/json_member.h"
#include "common/model/compose_rules.h"
#include "common/model/folder_volume.h"
#include "ctl/compose/bind_paths.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/host_ties.h"
#include "ctl/compose/volumes.h"

enum { TIES_MAX = 500 }; /* a script may mount a new path at each deployment */

char *folder_record_name(struct arena *a, const char *stack)
{
    return arena_printf(a, PROJECT_FOLDERS_CONFIG, stack);
}

/* ---- ties ---- */

static bool overlap(const char *a, const char *b)
{
    return bind_path_below(a, b) != NULL || bind_path_below(b, a) != NULL;
}

/* Returns a path of the project as every checkout calls it. */
static const char *relative_path(struct arena *a, const struct folder_tie *t)
{
    const char *below = bind_path_below(t->path, t->dir);

    return below != NULL ? arena_printf(a, ".%s", below) : t->path;
}

/* The new tie replaces those to the same data in another place. */
static void add_tie(struct folder_record *r, struct folder_tie tie)
{
    struct arena *a = &r->c->arena;
    const char *path = relative_path(a, &tie);

    for (struct folder_tie **at = &r->ties; *at != NULL;) {
        const struct folder_tie *t = *at;
        bool beside = strcmp(t->node_id, tie.node_id) == 0 && strcmp(t->dir, tie.dir) == 0;

        if (beside ? strcmp(t->path, tie.path) == 0 : overlap(relative_path(a, t), path)) {
            tie.written |= t->written;
            *at = t->next;
        } else {
            at = &(*at)->next;
        }
    }
    tie.next = r->ties;
    r->ties = arena_dup(a, &tie, sizeof(tie));
}

static struct strings tied_paths(struct arena *a, const Skep__ServiceSpec *spec)
{
    struct strings paths = { 0 };

    if (spec == NULL || compose_label(spec, BINDS_LABEL_NODE) == NULL ||
        compose_label(spec, BINDS_LABEL_HOSTNAME) == NULL ||
        compose_label(spec, BINDS_LABEL_DIR) == NULL ||
        compose_label(spec, COMPOSE_LABEL_ONE_OFF) != NULL)
        return paths;
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        const char *path = bind_data_path(a, spec, spec->task->container->mounts[i]);

        if (path != NULL)
            strings_add(a, &paths, path);
    }
    return paths;
}

static void add_ties(struct folder_record *r, const Skep__ServiceSpec *spec)
{
    const struct strings paths = tied_paths(&r->c->arena, spec);

    for (size_t i = 0; i < paths.count; i++)
        add_tie(r, (struct folder_tie){ .path = paths.items[i],
                                        .node_id = compose_label(spec, BINDS_LABEL_NODE),
                                        .hostname = compose_label(spec, BINDS_LABEL_HOSTNAME),
                                        .dir = compose_label(spec, BINDS_LABEL_DIR),
                                        .deployed = true });
}

/* A --store that was interrupted leaves some services with the volume and others with the folder.
 * Those with the folder are stopped, so the volume has the newer data. */
static void end_stored_ties(struct folder_record *r, const Skep__ServiceSpec *spec)
{
    for (const struct folder_sent *s = r->sent; s != NULL; s = s->next) {
        if (!compose_mounts_volume(spec, s->volume))
            continue;
        for (struct folder_tie **at = &r->ties; *at != NULL;) {
            if (bind_path_below(relative_path(&r->c->arena, *at), s->key) != NULL)
                *at = (*at)->next;
            else
                at = &(*at)->next;
        }
    }
}

void folder_record_add_services(struct folder_record *r, const struct objects *services)
{
    for (size_t i = 0; i < services->count; i++)
        add_ties(r, services->items[i]->service->spec);
    for (size_t i = 0; i < services->count; i++)
        end_stored_ties(r, services->items[i]->service->spec);
}

void folder_record_keep_ties(struct folder_record *r, const Skep__ServiceSpec *spec,
                             const Skep__ServiceSpec *next)
{
    const struct strings had = tied_paths(&r->c->arena, spec), has = tied_paths(&r->c->arena, next);

    for (struct folder_tie *t = r->ties; t != NULL; t = t->next)
        t->written |= strings_has(&had, t->path) && !strings_has(&has, t->path);
}

const struct folder_tie *folder_record_find_tie(const struct folder_record *r,
                                                const struct project *p, const char *path)
{
    const struct folder_tie *t = r->ties;

    while (t != NULL && !overlap(t->path, path) &&
           !overlap(t->path, bind_path_rebase(p, path, t->dir)))
        t = t->next;
    return t;
}

void folder_record_drop_ties(struct folder_record *r, const struct project *p, const char *path)
{
    for (struct folder_tie **at = &r->ties; *at != NULL;) {
        if (bind_path_below((*at)->path, bind_path_rebase(p, path, (*at)->dir)) != NULL)
            *at = (*at)->next;
        else
            at = &(*at)->next;
    }
}

/* ---- volumes ---- */

struct folder_sent *folder_record_find_sent(const struct folder_record *r, const char *key)
{
    struct folder_sent *s = r->sent;

    while (s != NULL && strcmp(s->key, key) != 0)
        s = s->next;
    return s;
}

struct folder_sent *folder_record_add_sent(struct folder_record *r, const char *key)
{
    struct folder_sent *s = folder_record_find_sent(r, key);

    if (s == NULL) {
        s = ARENA_NEW(&r->c->arena, struct folder_sent);
        *s = (struct folder_sent){
            .key = key, .volume = "", .digest = "", .content = "", .files = "", .checkout = ""
        };
        LL_APPEND(r->sent, s);
    }
    return s;
}

void folder_record_forget_deleted(struct folder_record *r, const struct objects *volumes)
{
    for (struct folder_sent **at = &r->sent; *at != NULL;) {
        if (compose_volume_named(volumes, (*at)->volume) == NULL)
            *at = (*at)->next;
        else
            at = &(*at)->next;
    }
}

/* ---- in the cluster ---- */

static void parse_sent(struct arena *a, const json_t *o, struct folder_sent *s)
{
    const json_t *uses = json_object_get(o, "Mounts");

    s->volume = arena_strdup(a, json_member_text(o, "Volume"));
    s->digest = arena_strdup(a, json_member_text(o, "Digest"));
    s->content = arena_strdup(a, json_member_text(o, "Content"));
    s->files = arena_strdup(a, json_member_text(o, "Files"));
    s->checkout = arena_strdup(a, json_member_text(o, "Checkout"));
    s->replaced = json_is_true(json_object_get(o, "Replaced"));
    for (size_t i = 0; i < json_array_size(uses); i++) {
        const char *use = json_string_value(json_array_get(uses, i));

        if (use != NULL && strchr(use, ':') != NULL)
            strings_add(a, &s->uses, arena_strdup(a, use));
    }
}

static json_t *format_sent(const struct folder_sent *s)
{
    json_t *uses = json_array();

    for (size_t i = 0; i < s->uses.count; i++)
        (void)json_array_append_new(uses, json_string(s->uses.items[i]));
    return json_pack(
        "{ss,ss,ss,so,ss*,ss*,ss*,so*}", "Path", s->key, "Volume", s->volume, "Digest", s->digest,
        "Mounts", uses, "Content", s->content[0] != '\0' ? s->content : NULL, "Files",
        s->files[0] != '\0' ? s->files : NULL, "Checkout",
        s->checkout[0] != '\0' ? s->checkout : NULL, "Replaced", s->replaced ? json_true() : NULL);
}

static void parse(struct folder_record *r)
{
    struct arena *a = &r->c->arena;
    json_t *all = json_loads(r->stored_text, 0, NULL);

    for (size_t i = json_array_size(all); i-- > 0;) {
        const json_t *o = json_array_get(all, i);
        const char *path = arena_strdup(a, json_member_text(o, "Path"));

        if (json_object_get(o, "Service") != NULL)
            kv_set(a, &r->n_gateways, &r->gateways, arena_strdup(a, json_member_text(o, "Service")),
                   arena_strdup(a, json_member_text(o, "NodeID")));
        else if (path[0] == '/')
            add_tie(r, (struct folder_tie){
                           .path = path,
                           .node_id = arena_strdup(a, json_member_text(o, "NodeID")),
                           .hostname = arena_strdup(a, json_member_text(o, "Hostname")),
                           .dir = arena_strdup(a, json_member_text(o, "Directory")),
                           .written = true });
        else if (bind_path_below(path, ".") != NULL &&
                 strstr(arena_printf(a, "%s/", path), "/../") == NULL)
            parse_sent(a, o, folder_record_add_sent(r, path));
    }
    json_decref(all);
}

static char *format(const struct folder_record *r)
{
    json_t *all = json_array();

    for (const struct folder_tie *t = r->ties; t != NULL; t = t->next) {
        if (t->written && json_array_size(all) < TIES_MAX)
            (void)json_array_append_new(all, json_pack("{ss,ss,ss,ss}", "Path", t->path, "NodeID",
                                                       t->node_id, "Hostname", t->hostname,
                                                       "Directory", t->dir));
    }
    for (const struct folder_sent *s = r->sent; s != NULL; s = s->next)
        (void)json_array_insert_new(all, 0, format_sent(s));
    for (size_t i = r->n_gateways; i-- > 0;) {
        if (r->gateways[i]->value[0] != '\0')
            (void)json_array_append_new(all, json_pack("{ss,ss}", "Service", r->gateways[i]->key,
                                                       "NodeID", r->gateways[i]->value));
    }
    CLEANUP_FREE char *text = json_dumps(all, JSON_COMPACT);

    json_decref(all);
    return arena_strdup(&r->c->arena, text);
}

int folder_record_read(struct ctl *c, const char *stack, const struct objects *services,
                       struct folder_record *ret, struct err *e)
{
    struct folder_record r = { .c = c, .stack = stack };
    struct file_object config;
    int rc = file_object_get(ctl_context(c), SKEP__KIND__KIND_CONFIG,
                             folder_record_name(&c->arena, stack), &config, e);

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (rc == 0) {
        r.stored_text =
            arena_printf(&c->arena, "%.*s", (int)config.data.len, (char *)config.data.data);
        parse(&r);
    }
    folder_record_add_services(&r, services);
    *ret = r;
    return 0;
}

int folder_record_write(struct folder_record *r, struct err *e)
{
    struct arena *a = &r->c->arena;
    char *text = format(r);
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    struct file_object config = { .kind = SKEP__KIND__KIND_CONFIG,
                                  .annotations = &annotations,
                                  .data = { strlen(text), (uint8_t *)text } };
    const Skep__FileVersionListResponse *versions = NULL;

    if (client_is_dry(r->c->client) ||
        strcmp(text, r->stored_text != NULL ? r->stored_text : "[]") == 0)
        return 0;
    config.id = annotations.name = folder_record_name(a, r->stack);
    kv_set(a, &annotations.n_labels, &annotations.labels, STACK_LABEL, r->stack);
    bool is_empty = strcmp(text, "[]") == 0;
    int rc = is_empty ? file_object_remove(ctl_context(r->c), config.kind, config.id, e)
             : r->stored_text != NULL
                 ? file_object_put(ctl_context(r->c), &config, "", &versions, e)
                 : file_object_create(ctl_context(r->c), &config, &config.id, e);

    /* Managers of 0.4.0 refuse a deployer this name, which must not stop what worked before. */
    if (rc == -ERR_PERMISSION || rc == -ERR_UNSUPPORTED) {
        (void)fprintf(r->c->err,
                      "Warning: the place of the project's folders is not recorded: %s\n",
                      e->message);
        return 0;
    }
    if (rc < 0)
        return err_wrap(e, rc, "cannot record where the project's folders are");
    r->stored_text = is_empty ? NULL : text;
    return 0;
}

static void tell_once(struct ctl *c, struct strings *told, const char *line)
{
    if (!strings_has(told, line))
        (void)fprintf(c->err, "Keeping %s\n", line);
    strings_add(&c->arena, told, line);
}

int folder_record_leave(struct ctl *c, const char *stack, const struct objects *services,
                        struct err *e)
{
    struct arena *a = &c->arena;
    struct strings told = { 0 };
    struct folder_record r = { 0 };
    struct objects volumes = { 0 };
    int rc = folder_record_read(c, stack, services, &r, e);

    if (rc == 0 && r.sent != NULL &&
        object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &volumes, NULL) == 0)
        folder_record_forget_deleted(&r, &volumes);
    for (size_t i = 0; rc == 0 && i < services->count; i++) {
        const Skep__ServiceSpec *spec = services->items[i]->service->spec;
        const struct strings paths = tied_paths(a, spec);

        folder_record_keep_ties(&r, spec, NULL);
        kv_set(a, &r.n_gateways, &r.gateways, spec->annotations->name,
               paths.count == 0 ? host_ties_shared_gateway(spec) : "");
        for (size_t k = 0; k < paths.count; k++)
            tell_once(c, &told,
                      arena_printf(a, "%s on %s", paths.items[k],
                                   compose_label(spec, BINDS_LABEL_HOSTNAME)));
        for (size_t k = 0; k < spec->task->container->n_mounts; k++) {
            const char *volume = spec->task->container->mounts[k]->source;

            if (folder_volume_project(a, volume)[0] != '\0')
                tell_once(c, &told,
                          arena_printf(a, "volume %s; only 'ctl volume rm' deletes it", volume));
        }
    }
    return rc < 0 ? rc : folder_record_write(&r, e);
}
