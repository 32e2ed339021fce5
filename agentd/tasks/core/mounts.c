/* Builds the mounts of a container: binds, volumes, tmpfs, and the files of secrets and configs. */
#include "agentd/tasks/core/build.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/session/core/plain.h"
#include "agentd/tasks/core/volume.h"
#include "common/hash.h"
#include "common/json_member.h"
#include "common/model/compose_rules.h"
#include "common/model/folder_volume.h"
#include "common/model/labels.h"

enum { API_TMPFS_OPTIONS = 146 }; /* the first API version with TmpfsOptions.Options */
enum { API_SUBPATH = 145 };

static const char *propagation_str(Skep__Mount__Propagation p)
{
    static const char *const names[] = { "rprivate", "private", "rshared",
                                         "shared",   "rslave",  "slave" };

    return (size_t)p < ARRAY_LEN(names) ? names[p] : names[0];
}

/* Resolves "." and ".." lexically, as the engine does: the kernel would follow symlinks first and
 * reach another path. */
static char *clean_path(const char *path)
{
    char *clean = xcalloc(1, strlen(path) + 2);
    size_t at = 0, size;

    for (; *path != '\0'; path += size) {
        path += strspn(path, "/");
        size = strcspn(path, "/");
        if (size == 2 && memcmp(path, "..", 2) == 0) {
            while (at > 0 && clean[--at] != '/')
                ;
        } else if (size > 1 || (size == 1 && path[0] != '.')) {
            clean[at++] = '/';
            memcpy(clean + at, path, size);
            at += size;
        }
    }
    if (at == 0)
        clean[at++] = '/';
    clean[at] = '\0';
    return clean;
}

/* ---- what a task may not have ---- */

static bool is_target(const struct build *b, const char *path)
{
    for (size_t i = 0; i < b->spec->n_mounts; i++) {
        if (strcmp(b->spec->mounts[i]->target, path) == 0)
            return true;
    }
    return false;
}

/* Mounts source, or an empty directory if it is NULL, over the path `below` within the mount at
 * target. Returns false when `below` is empty: there is nothing to cover. */
static bool cover(struct build *b, json_t *list, const char *target, const char *below,
                  const char *source)
{
    if (below[0] == '\0')
        return false;
    CLEANUP_FREE char *path = xasprintf("%s%s", strcmp(target, "/") == 0 ? "" : target, below);

    if (is_target(b, path))
        return true; /* the user mounts something else there, which is checked separately */
    json_t *o = build_append_object(b, list);

    build_str(b, o, "Type", source != NULL ? "bind" : "tmpfs");
    if (source != NULL)
        build_str(b, o, "Source", source);
    build_str(b, o, "Target", path);
    build_bool(b, o, "ReadOnly", true);
    return true;
}

/* Returns the socket that the task gets in place of the engine's; "" when there is none. Tasks of a
 * global service are per-host agents, whose lists are added up, so they see their own host's
 * containers unless a label says otherwise. */
static const char *api_socket(struct build *b)
{
    const Skep__TaskAssignment *a = b->assignment;
    const struct stand_in *s = &b->node->stand_in;
    const char *scope =
        pairs_get(b->spec->labels, b->spec->n_labels, LABEL_API_SCOPE,
                  pairs_get(a->service_labels, a->n_service_labels, LABEL_API_SCOPE, NULL));
    bool global = a->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
                  a->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;

    if (scope == NULL)
        return global && s->host_api_socket != NULL ? s->host_api_socket : s->api_socket;
    if (strcmp(scope, "host") == 0 && s->host_api_socket != NULL)
        return s->host_api_socket;
    if (strcmp(scope, "host") == 0 && s->api_socket[0] != '\0')
        build_fail(b,
                   LABEL_API_SCOPE "=host needs a socket that this host does not serve yet: "
                                   "systemctl restart skep-api.socket skep-api-read-only.socket");
    else if (strcmp(scope, "host") != 0 && strcmp(scope, "cluster") != 0)
        build_fail(b, "the label " LABEL_API_SCOPE " must be host or cluster, not '%.40s'", scope);
    return s->api_socket;
}

/* Covers the guarded paths within a bind mount, if it is read-only and not shared. In a writable
 * mount the engine copies files and changes owners before anything covers them, and in a shared one
 * the covers would propagate to the host. */
static bool cover_hidden(struct build *b, const Skep__Mount *m, json_t *list, const char *source)
{
    const struct stand_in *s = &b->node->stand_in;
    bool shared = m->propagation == SKEP__MOUNT__PROPAGATION__SHARED ||
                  m->propagation == SKEP__MOUNT__PROPAGATION__RSHARED;
    bool covered;

    if (s->engine_socket == NULL || !m->read_only || shared)
        return false;
    const char *below = stand_in_below(source, s->engine_socket);
    const char *socket = below[0] != '\0' ? api_socket(b) : "";

    covered = cover(b, list, m->target, below, socket[0] != '\0' ? socket : "/dev/null");
    for (size_t i = 0; i < ARRAY_LEN(s->hidden) && s->hidden[i].path != NULL; i++)
        covered |= cover(b, list, m->target, stand_in_below(source, s->hidden[i].path),
                         s->hidden[i].is_dir ? NULL : "/dev/null");
    return covered;
}

/* ---- binds ---- */

static void add_bind(struct build *b, const Skep__Mount *m, json_t *list, json_t *o)
{
    const char *source = json_string_value(json_object_get(o, "Source"));
    const struct stand_in *s = &b->node->stand_in;
    json_t *options;

    if (source == NULL || source[0] != '/') {
        build_fail(b, "invalid mount path: '%s' mount path must be absolute",
                   source == NULL ? "" : source);
        return;
    }
    CLEANUP_FREE char *clean = clean_path(source);
    if (stand_in_is_socket(s, clean)) {
        const char *socket = api_socket(b);

        if (socket[0] == '\0')
            build_fail(b,
                       "%s stands for Docker's API of the cluster, which this host does not "
                       "serve: systemctl enable --now skep-api.socket, or set "
                       "allow-engine-access in agentd.conf",
                       clean);
        else
            build_str(b, o, "Source", socket);
        return;
    }
    container_plan_bind(b->plan,
                        &(struct container_bind){ .source = clean,
                                                  .create = m->bind_create,
                                                  .covered = cover_hidden(b, m, list, clean) });
    if (m->propagation == SKEP__MOUNT__PROPAGATION__RPRIVATE && !m->bind_nonrecursive &&
        !m->bind_read_only_nonrecursive && !m->bind_read_only_force_recursive)
        return;
    options = build_object(b, o, "BindOptions");
    build_str(b, options, "Propagation", propagation_str(m->propagation));
    if (m->bind_nonrecursive)
        build_bool(b, options, "NonRecursive", true);
    if (m->bind_read_only_nonrecursive)
        build_bool(b, options, "ReadOnlyNonRecursive", true);
    if (m->bind_read_only_force_recursive)
        build_bool(b, options, "ReadOnlyForceRecursive", true);
}

/* Options without a name are the engine's own driver's. */
static const char *driver_name(const Skep__Driver *d)
{
    return d->name[0] != '\0' ? d->name : "local";
}

static bool has_driver(const Skep__Mount *m)
{
    return m->volume_driver != NULL &&
           (m->volume_driver->name[0] != '\0' || m->volume_driver->n_options > 0);
}

static void add_path(void *ctx, const char *path)
{
    container_plan_bind(ctx, &(struct container_bind){ .source = (char *)path, .of_volume = true });
}

/* Adds the host paths in a volume's options to the plan: the local driver can mount them too. */
static void plan_paths(struct build *b, const Skep__Driver *d)
{
    char *values[3] = { NULL };
    static const char *const keys[] = { "type", "device", "o" };

    if (strcmp(driver_name(d), "local") != 0)
        return;
    for (size_t i = 0; i < d->n_options; i++)
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            if (strcmp(d->options[i]->key, keys[k]) == 0 && values[k] == NULL)
                values[k] = xstrdup(build_expand(b, "volume option", d->options[i]->value));
    const struct volume_options o = { .type = values[0] != NULL ? values[0] : "",
                                      .device = values[1] != NULL ? values[1] : "",
                                      .o = values[2] != NULL ? values[2] : "" };
    volume_paths(&o, add_path, b->plan);
    for (size_t k = 0; k < ARRAY_LEN(keys); k++)
        free(values[k]);
}

static void add_driver_options(struct build *b, const Skep__Driver *d, json_t *o, const char *key)
{
    json_t *map = build_object(b, o, key);

    for (size_t i = 0; i < d->n_options; i++)
        build_str(b, map, d->options[i]->key,
                  build_expand(b, "volume option", d->options[i]->value));
}

/* POST /volumes/create: only named volumes with a driver or labels; others are made on the way. */
static void plan_volume(struct build *b, const Skep__Mount *m, const char *name,
                        const json_t *labels)
{
    struct container_plan *p = b->plan;
    json_t *o = json_object();
    char *text;

    build_str(b, o, "Name", name);
    if (has_driver(m)) {
        build_str(b, o, "Driver", driver_name(m->volume_driver));
        add_driver_options(b, m->volume_driver, o, "DriverOpts");
    }
    if (labels != NULL)
        (void)json_object_set(o, "Labels", (json_t *)labels);
    text = json_dumps(o, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(o);
    if (text == NULL) {
        build_fail(b, "volume: not valid text");
        return;
    }
    p->volumes = xrealloc_array(p->volumes, p->volume_count + 1, sizeof(p->volumes[0]));
    p->volumes[p->volume_count++] = text;
}

/* Returns the mirror that the leader names for a volume, or "". An entry without a name stands for
 * the anonymous volumes that the replica does not have yet. */
static const char *mirror_of(const struct build *b, const Skep__Mount *m, const char *name)
{
    const Skep__TaskAssignment *a = b->assignment;
    bool is_new = m->source[0] == '\0' && !m->volume_unmirrored;
    const char *mirror = "";

    for (size_t i = 0; i < a->task->n_volumes; i++)
        is_new &= strcmp(a->task->volumes[i]->value, name) != 0;
    for (size_t i = 0; i < a->n_volumes; i++) {
        if (strcmp(a->volumes[i]->name, name) == 0) {
            mirror = a->volumes[i]->mirror_id;
            break;
        }
        if (is_new && a->volumes[i]->name[0] == '\0')
            mirror = a->volumes[i]->mirror_id;
    }
    return b->node->mirrors_dir != NULL && id_valid(mirror) ? mirror : "";
}

static struct container_volume *plan_name(struct build *b, const Skep__Mount *m, const char *name)
{
    struct container_plan *p = b->plan;

    p->volume_names =
        xrealloc_array(p->volume_names, p->volume_name_count + 1, sizeof(p->volume_names[0]));
    p->volume_names[p->volume_name_count] =
        (struct container_volume){ .name = xstrdup(name),
                                   .writes = !m->read_only,
                                   .sync = m->volume_sync || m->volume_shared,
                                   .mirror = id_from_str(mirror_of(b, m, name)) };
    return &p->volume_names[p->volume_name_count++];
}

static json_t *add_labels(struct build *b, const Skep__Mount *m, json_t *options)
{
    json_t *labels = m->n_volume_labels > 0 ? build_object(b, options, "Labels") : NULL;

    for (size_t i = 0; i < m->n_volume_labels; i++)
        build_str(b, labels, m->volume_labels[i]->key,
                  build_expand(b, "volume label", m->volume_labels[i]->value));
    return labels;
}

/* The mount describes the stub, so that the engine makes a missing one, and never an empty volume
 * on its own disk. */
static void add_stub(struct build *b, const Skep__Mount *m, struct container_volume *v,
                     json_t *options)
{
    CLEANUP_FREE char *folder = volume_on_mirror(b->node->mirrors_dir, v->mirror.s, v->name);
    json_auto_t *description = json_pack("{s:{},s:{}}", "Labels", "DriverOpts");

    (void)add_labels(b, m, options);
    (void)add_labels(b, m, description);
    if (has_driver(m))
        add_driver_options(b, m->volume_driver, description, "DriverOpts");
    v->description = json_dumps(description, JSON_COMPACT | JSON_SORT_KEYS);
    (void)json_object_set_new(
        options, "DriverConfig",
        json_pack("{s:s,s:o}", "Name", "local", "Options", volume_stub_options(folder)));
}

static void add_volume(struct build *b, const Skep__Mount *m, json_t *o)
{
    const char *name = json_string_value(json_object_get(o, "Source"));
    struct container_volume *v = name != NULL && name[0] != '\0' ? plan_name(b, m, name) : NULL;
    bool driver = has_driver(m), mirrored = v != NULL && v->mirror.s[0] != '\0';

    if (!m->volume_nocopy && m->n_volume_labels == 0 && !driver && m->volume_subpath[0] == '\0' &&
        !mirrored)
        return;
    json_t *options = build_object(b, o, "VolumeOptions");

    build_str_if(b, options, "Subpath", m->volume_subpath);
    if (m->volume_nocopy)
        build_bool(b, options, "NoCopy", true);
    if (mirrored) {
        add_stub(b, m, v, options);
        return;
    }
    json_t *labels = add_labels(b, m, options);

    if (v != NULL && (driver || labels != NULL))
        plan_volume(b, m, name, labels);
    if (!driver)
        return;
    json_t *config = build_object(b, options, "DriverConfig");

    build_str(b, config, "Name", driver_name(m->volume_driver));
    add_driver_options(b, m->volume_driver, config, "Options");
    plan_paths(b, m->volume_driver);
}

static void add_tmpfs(struct build *b, const Skep__Mount *m, json_t *o)
{
    json_t *options;

    if (m->tmpfs_size_bytes == 0 && m->tmpfs_mode == 0 && m->n_tmpfs_options == 0)
        return;
    options = build_object(b, o, "TmpfsOptions");
    build_int_if(b, options, "SizeBytes", m->tmpfs_size_bytes);
    build_int_if(b, options, "Mode", m->tmpfs_mode);
    if (m->n_tmpfs_options == 0)
        return;
    json_t *list = build_array(b, options, "Options");
    for (size_t i = 0; i < m->n_tmpfs_options; i++)
        (void)json_array_append_new(list, json_pack("[s]", m->tmpfs_options[i]));
}

/* Adds a tmpfs to HostConfig.Tmpfs, the only place where older engines take its options. */
static void add_tmpfs_by_path(struct build *b, json_t *host, const Skep__Mount *m)
{
    json_t *map = json_object_get(host, "Tmpfs");
    char size[32] = "", mode[32] = "", text[256];

    if (m->tmpfs_size_bytes != 0)
        plain_format(size, sizeof(size), ",size=%" PRId64, m->tmpfs_size_bytes);
    if (m->tmpfs_mode != 0)
        plain_format(mode, sizeof(mode), ",mode=%" PRIo32, m->tmpfs_mode);
    /* The options are exec and noexec, of which the last one counts. */
    plain_format(text, sizeof(text), "%s%s%s%s",
                 m->n_tmpfs_options > 0 ? m->tmpfs_options[m->n_tmpfs_options - 1] : "noexec",
                 m->read_only ? ",ro" : "", size, mode);
    for (size_t i = 0; i < m->n_tmpfs_kernel_options; i++)
        plain_format(text + strlen(text), sizeof(text) - strlen(text), ",%s",
                     m->tmpfs_kernel_options[i]);
    if (map == NULL)
        map = build_object(b, host, "Tmpfs");
    build_str(b, map, build_expand(b, "mount target", m->target), text);
}

/* Returns the name of the replica's anonymous volume at a path. A new one gets a name that people
 * can read, such as shop_db.1-data-3f9a1c2e. */
static char *anonymous_name(const struct build *b, const char *target)
{
    const Skep__Task *t = b->assignment->task;
    CLEANUP_FREE char *path = clean_path(target);

    for (size_t i = 0; i < t->n_volumes; i++) {
        CLEANUP_FREE char *known = clean_path(t->volumes[i]->key);

        if (strcmp(known, path) == 0)
            return xstrdup(t->volumes[i]->value);
    }
    char *name = xasprintf("%s.%" PRIu64 "-%.20s-%08" PRIx32, b->assignment->service_name, t->slot,
                           strrchr(path, '/') + 1, (uint32_t)hash_str(path, hash_str(t->id, 0)));
    for (char *at = name; *at != '\0'; at++) {
        if (!isalnum((unsigned char)*at) && strchr("_.", *at) == NULL)
            *at = '-';
    }
    return name;
}

/* Returns a folder for mounts that the container must not read. The engine masks /sys/firmware
 * after it has made all mounts, unless the container may see the whole system anyway. */
static const char *hiding_place(struct build *b, json_t *list)
{
    static const char masked[] = "/sys/firmware";
    size_t i;
    json_t *o;

    if (b->spec->privileged || b->spec->unmask_system_paths || is_target(b, "/sys") ||
        is_target(b, masked))
        return "/.skep-volumes";
    json_array_foreach(list, i, o)
    {
        if (strcmp(json_member_text(o, "Target"), masked) == 0)
            return masked;
    }
    o = build_append_object(b, list); /* sysfs takes no mount points */
    build_str(b, o, "Type", "tmpfs");
    build_str(b, o, "Target", masked);
    return masked;
}

/* Plans the check of a part of a project's stored folder. Returns false if the engine can mount the
 * subpath. An older engine gets a bind mount, and the volume beside it: only then does it count the
 * container among the volume's users, whom copies pause and who keep it from being pruned. */
static bool add_part(struct build *b, json_t *list, json_t *o, const Skep__Mount *m)
{
    if (b->node->engine_root == NULL) {
        build_fail(b, "the engine has not said where its volumes are");
        return true;
    }
    const char *mirror = mirror_of(b, m, m->source);
    CLEANUP_FREE char *folder =
        mirror[0] != '\0' ? volume_on_mirror(b->node->mirrors_dir, mirror, m->source)
                          : xasprintf("%s/volumes/%s/_data", b->node->engine_root, m->source);
    CLEANUP_FREE char *inner = clean_path(m->volume_subpath);
    CLEANUP_FREE char *source = xasprintf("%s%s", folder, inner);
    bool is_folder = m->volume_subpath[strlen(m->volume_subpath) - 1] == '/';

    container_plan_bind(b->plan, &(struct container_bind){ .source = source,
                                                           .create = is_folder,
                                                           .volume_chars = strlen(folder) });
    if (b->node->engine_api >= API_SUBPATH)
        return false;
    struct container_volume *v = plan_name(b, m, m->source);

    build_str(b, o, "Type", "bind");
    build_str(b, o, "Source", source);
    build_str(b, o, "Target", build_expand(b, "mount target", m->target));
    build_bool(b, o, "ReadOnly", m->read_only);
    const char *hidden = hiding_place(b, list);
    CLEANUP_FREE char *beside = xasprintf("%s/%zu", hidden, json_array_size(list));
    json_t *whole = build_append_object(b, list);

    build_str(b, whole, "Type", "volume");
    build_str(b, whole, "Source", m->source);
    build_str(b, whole, "Target", beside);
    build_bool(b, whole, "ReadOnly", true);
    json_t *options = build_object(b, whole, "VolumeOptions");

    build_bool(b, options, "NoCopy", true);
    if (mirror[0] != '\0')
        add_stub(b, m, v, options);
    return true;
}

static void add_mount(struct build *b, json_t *list, const Skep__Mount *m)
{
    static const char *const types[] = { "bind", "volume", "tmpfs" };
    json_t *o = build_append_object(b, list);

    if (folder_volume_is_part(m) && add_part(b, list, o, m))
        return;
    if ((size_t)m->type >= ARRAY_LEN(types)) {
        build_fail(b, "mount type %d is not supported", (int)m->type);
        return;
    }
    build_str(b, o, "Type", types[m->type]);
    if (m->source[0] != '\0') {
        build_str(b, o, "Source", build_expand(b, "mount source", m->source));
    } else if (m->type == SKEP__MOUNT__TYPE__VOLUME && !has_driver(m) &&
               b->assignment->task->keeps_volumes) {
        CLEANUP_FREE char *name = anonymous_name(b, m->target);

        build_str(b, o, "Source", name);
    }
    build_str(b, o, "Target", build_expand(b, "mount target", m->target));
    if (m->read_only)
        build_bool(b, o, "ReadOnly", true);
    if (m->type == SKEP__MOUNT__TYPE__BIND)
        add_bind(b, m, list, o);
    else if (m->type == SKEP__MOUNT__TYPE__VOLUME)
        add_volume(b, m, o);
    else
        add_tmpfs(b, m, o);
}

/* ---- secrets and configs ---- */

static bool number(const char *text, uint32_t *ret)
{
    uint64_t v = 0;

    if (strlen(text) > 10)
        return false;
    for (; *text != '\0'; text++) {
        if (*text < '0' || *text > '9')
            return false;
        v = v * 10 + (uint64_t)(*text - '0');
    }
    *ret = (uint32_t)v;
    return v <= UINT32_MAX;
}

/* Adds one file under files_dir, mounted read-only at target_dir/name or at name if that is
 * absolute. file's strings go to the plan. */
static void add_file(struct build *b, json_t *list, const Skep__FileTarget *target,
                     const struct container_file *file, const char *target_dir)
{
    struct container_plan *p = b->plan;
    const char *name = target == NULL ? "" : target->name;
    json_t *o;
    char *path;

    p->files = xrealloc_array(p->files, p->file_count + 1, sizeof(p->files[0]));
    struct container_file *f = &p->files[p->file_count++];
    *f = *file;
    f->mode = 0444;
    if (target != NULL && target->mode != 0)
        f->mode = target->mode & 07777;
    plain_format(f->name, sizeof(f->name), "%c%zu", f->is_secret ? 's' : 'c', p->file_count - 1);
    if (name[0] == '\0' || strlen(name) > 255 || p->file_count > CONTAINER_FILES_MAX) {
        build_fail(b, "secret or config target '%s' is not a usable file name", name);
        return;
    }
    if (target != NULL && (!number(target->uid, &f->uid) || !number(target->gid, &f->gid))) {
        build_fail(b, "%s: uid and gid must be numbers", name);
        return;
    }
    o = build_append_object(b, list);
    build_str(b, o, "Type", "bind");
    path = xasprintf("%s/%s", b->node->files_dir, f->name);
    build_str(b, o, "Source", path);
    free(path);
    path = xasprintf("%s%s", name[0] == '/' ? "" : target_dir, name);
    build_str(b, o, "Target", path);
    free(path);
    build_bool(b, o, "ReadOnly", true);
}

/* ---- all mounts ---- */

static bool is_same_path(const char *a, const char *b)
{
    CLEANUP_FREE char *x = clean_path(a != NULL ? a : "");
    CLEANUP_FREE char *y = clean_path(b);

    return strcmp(x, y) == 0;
}

/* Mounts a VOLUME of the image by name, unless something else is mounted there. */
static void add_image_volume(struct build *b, json_t *list, char *path)
{
    Skep__Mount m = SKEP__MOUNT__INIT;
    bool taken = path[0] != '/' || strstr(path, "{{") != NULL;

    for (size_t i = 0; i < b->spec->n_mounts; i++)
        taken |= is_same_path(b->spec->mounts[i]->target, path);
    for (size_t i = 0; i < json_array_size(list); i++)
        taken |= is_same_path(json_string_value(json_object_get(json_array_get(list, i), "Target")),
                              path);
    m.type = SKEP__MOUNT__TYPE__VOLUME;
    m.target = path;
    if (!taken)
        add_mount(b, list, &m);
}

void build_mounts(struct build *b, json_t *host)
{
    const Skep__ContainerSpec *c = b->spec;
    size_t declared = b->assignment->task->keeps_volumes
                          ? MIN(b->node->image_volume_count, (size_t)ANONYMOUS_VOLUMES_MAX)
                          : 0;
    json_t *list;

    if (c->n_mounts + c->n_secrets + c->n_configs + declared == 0)
        return;
    list = build_array(b, host, "Mounts");
    for (size_t i = 0; i < c->n_mounts; i++) {
        if (c->mounts[i]->n_tmpfs_kernel_options > 0 ||
            (c->mounts[i]->n_tmpfs_options > 0 && b->node->engine_api < API_TMPFS_OPTIONS))
            add_tmpfs_by_path(b, host, c->mounts[i]);
        else
            add_mount(b, list, c->mounts[i]);
    }
    for (size_t i = 0; i < c->n_secrets; i++) {
        struct container_file f = { .object_id = xstrdup(c->secrets[i]->secret_id),
                                    .object_name = xstrdup(c->secrets[i]->secret_name),
                                    .is_secret = true };

        add_file(b, list, c->secrets[i]->file, &f, "/run/secrets/");
    }
    for (size_t i = 0; i < c->n_configs; i++) {
        struct container_file f = { .object_id = xstrdup(c->configs[i]->config_id),
                                    .object_name = xstrdup(c->configs[i]->config_name) };

        add_file(b, list, c->configs[i]->file, &f, "/");
    }
    for (size_t i = 0; i < declared; i++)
        add_image_volume(b, list, b->node->image_volumes[i]);
}
