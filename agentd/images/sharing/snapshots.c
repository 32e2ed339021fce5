/* Repairs containerd's image store after a power cut, through containerd's public interface.
 *
 * containerd syncs an image's blobs, but not the snapshots into which it unpacks them, and those
 * have no checksums. So every layer's snapshot that was not synced is removed. The image stays, and
 * the engine unpacks it again for its next container. */
#include "agentd/images/sharing/internal.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "common/json_member.h"
#include "common/log.h"
#include "common/message.h"
#include "proto/containerd.pb-c.h"

#define GC_REF "containerd.io/gc.ref."

enum { BUILDKIT_ID_CHARS = 25 };

struct check {
    const struct host *host;
    struct arena arena;
    struct sync_record *record;
    bool after_boot;
    struct timespec started; /* when containerd made its socket */
    const Containerd__Snapshots *all;
    json_t *doubtful;    /* by the name of a blob or snapshot: whether it is a snapshot to remove */
    json_t *held, *lost; /* the damage's "snapshots" and "blobs" */
    const char *text;
    int rc; /* of a failure that ends the check; no call follows it */
    struct err *e;
};

#define REQUEST(Type, type, ...)                                                                   \
    (&(Containerd__##Type){ PROTOBUF_C_MESSAGE_INIT(&containerd__##type##__descriptor),            \
                            __VA_ARGS__ })
#define NAMED(...) REQUEST(Arguments, arguments, .name = (char *)__VA_ARGS__)

static int call(struct check *c, const char *method, const void *request)
{
    int rc = c->rc < 0 ? c->rc : host_containerd(c->host, method, request, NULL, c->e);

    if (rc == -ERR_UNAVAILABLE)
        c->rc = rc;
    return rc;
}

/* Returns an empty list after a failure. */
static const void *list(struct check *c, const char *method, const char *of,
                        const ProtobufCMessageDescriptor *type)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(RECORD_BYTES_MAX);
    ProtobufCAllocator memory = message_arena_allocator(&c->arena);

    if (c->rc == 0)
        c->rc = host_containerd(c->host, method, &NAMED(of)->base, &answer, c->e);
    const void *m = protobuf_c_message_unpack(type, &memory, answer.size, answer.data);

    if (c->rc == 0 && m == NULL)
        c->rc = err_set(c->e, ERR_PROTO, "containerd's answer to %s is malformed", method);
    return c->rc == 0 ? m : protobuf_c_message_unpack(type, &memory, 0, NULL);
}

static struct timespec time_of(const Containerd__Time *t)
{
    return t != NULL ? (struct timespec){ t->seconds, t->nanos } : (struct timespec){ 0 };
}

static bool is_before(const Containerd__Time *t, struct timespec other)
{
    struct timespec own = time_of(t);

    return own.tv_sec != other.tv_sec ? own.tv_sec < other.tv_sec : own.tv_nsec < other.tv_nsec;
}

/* ---- snapshots ---- */

static void list_snapshots(struct check *c)
{
    c->all = list(c, "snapshots.v1.Snapshots/List", c->host->containerd.snapshotter,
                  &containerd__snapshots__descriptor);
}

struct above {
    json_t *names;         /* gets the layer and all that is on top of it; may be NULL */
    const char *container; /* the name of a container's snapshot that has the layer, or NULL */
    bool flushed;
};

static bool is_of_this_boot(const struct check *c, const Containerd__Snapshot *s)
{
    return !is_before(s->created, c->started);
}

/* The engine unmounts an overlay before it commits a container's snapshot ID-init, and that syncs
 * the whole file system. This has saved the layer unless the boot lies between the two. If the
 * container seems older than its layer, the clock went back, which may hide a boot. */
static void look_above(const struct check *c, const Containerd__Snapshot *s,
                       const Containerd__Snapshot *layer, size_t depth, struct above *a)
{
    /* A container's snapshots begin with 64 hexadecimal digits, and so do its mounts of images. */
    bool has_id = strspn(s->name, "0123456789abcdef") >= IMAGE_HEX_CHARS;
    bool is_init = has_id && strcmp(s->name + IMAGE_HEX_CHARS, "-init") == 0;

    (void)json_object_set(a->names, s->name, json_true());
    if (has_id && !is_init && strcmp(s->name + IMAGE_HEX_CHARS, "-init-key") != 0)
        a->container = s->name;
    a->flushed |= is_init && is_of_this_boot(c, s) == is_of_this_boot(c, layer) &&
                  !is_before(s->created, time_of(layer->created)) &&
                  strcmp(c->host->containerd.snapshotter, "overlayfs") == 0;
    for (size_t i = 0; i < c->all->n_items && depth < EXPORT_LAYERS_MAX; i++) {
        if (strcmp(c->all->items[i]->parent, s->name) == 0)
            look_above(c, c->all->items[i], layer, depth + 1, a);
    }
}

/* The time tells the snapshot from one that is unpacked later. */
static void hold(struct check *c, const Containerd__Snapshot *s, const char *remedy)
{
    (void)json_object_set_new(c->held, s->name, json_integer(time_of(s->created).tv_sec));
    c->text =
        arena_printf(&c->arena, "a power cut may have damaged an image's files, and %s", remedy);
}

static const char *remedy_for(struct check *c, const char *snapshot)
{
    const char *path = arena_printf(&c->arena, "/containers/%.64s/json", snapshot);

    if (host_json(c->host, "GET", path, NULL, NULL) == 0)
        return arena_printf(&c->arena, "a container has them; on that host, run docker rm -f %.12s",
                            snapshot);
    return "a container has them; on that host, remove the containers that run or mount the image";
}

static void judge_snapshot(struct check *c, const Containerd__Snapshot *s, const json_t *held)
{
    bool is_layer = fnmatch("sha256:*", s->name, 0) == 0;
    bool known = held != NULL && json_integer_value(held) == time_of(s->created).tv_sec;
    struct above a = { 0 };

    if (!is_layer && strlen(s->name) != BUILDKIT_ID_CHARS)
        return;
    if (!(sync_record_add(c->record, time_of(s->created), s->name) && c->after_boot) && !known)
        return;
    look_above(c, s, s, 0, &a);
    if (a.flushed && !known)
        return;
    if (a.container != NULL)
        hold(c, s, remedy_for(c, a.container));
    else
        look_above(c, s, s, 0, &(struct above){ .names = c->doubtful });
}

static bool must_go(const struct check *c, const char *snapshot)
{
    return json_is_true(json_object_get(c->doubtful, snapshot));
}

/* Interrupted pulls and loads keep their leases for hours. A later load, of any image, would go on
 * with an unfinished file of the same name. The build cache must give up its snapshots itself. */
static void clear_leases(struct check *c)
{
    const Containerd__Leases *leases =
        list(c, "leases.v1.Leases/List", "", &containerd__leases__descriptor);
    bool in_cache = false;

    for (size_t i = 0; i < leases->n_items; i++) {
        char *id = leases->items[i]->id;
        bool interrupted = c->after_boot && is_before(leases->items[i]->created, c->started);
        const Containerd__Resources *has =
            list(c, "leases.v1.Leases/ListResources", id, &containerd__resources__descriptor);

        for (size_t k = 0; k < has->n_items; k++) {
            Containerd__Resource *r = has->items[k];

            if (strlen(id) == BUILDKIT_ID_CHARS)
                in_cache |= json_object_get(c->doubtful, r->id) != NULL;
            else if (fnmatch("snapshots/*", r->type, 0) == 0 && must_go(c, r->id))
                (void)call(c, "leases.v1.Leases/DeleteResource", REQUEST(Release, release, id, r));
            else if (interrupted && fnmatch("tar-*", r->id, 0) == 0)
                (void)call(c, "content.v1.Content/Abort", NAMED(r->id));
        }
    }
    if (in_cache)
        repair_build_cache(c->host);
}

/* Leaves the removal to the garbage collector, because containerd refuses to remove a snapshot that
 * has once had a collected one on top. A failed call shows in the snapshots that stay. */
static void remove_snapshots(struct check *c, const Containerd__Blobs *blobs)
{
    clear_leases(c);
    for (size_t i = 0; i < blobs->n_items; i++) {
        const Containerd__Blob *b = blobs->items[i];

        for (size_t k = 0; k < b->n_labels; k++) {
            if (fnmatch(GC_REF "snapshot.*", b->labels[k]->key, 0) != 0 ||
                !must_go(c, b->labels[k]->value))
                continue;
            Containerd__Id *path =
                REQUEST(Id, id, arena_printf(&c->arena, "labels.%s", b->labels[k]->key));

            log_info("image.unpack_again", "snapshot=%s", b->labels[k]->value);
            (void)call(c, "content.v1.Content/Update",
                       REQUEST(Unlabel, unlabel, REQUEST(Id, id, b->digest), path));
        }
    }
    (void)call(c, "leases.v1.Leases/Create", NAMED("skep-repair"));
    (void)call(c, "leases.v1.Leases/Delete", NAMED("skep-repair", .sync = true)); /* collects */
    list_snapshots(c);
    for (size_t i = 0; i < c->all->n_items; i++) {
        if (must_go(c, c->all->items[i]->name))
            hold(c, c->all->items[i],
                 "containerd has not removed them yet; on that host, end running builds, and see "
                 "that the disk has room");
    }
}

/* ---- blobs: older versions of containerd do not sync the folder that they move one into ---- */

static void judge_blob(struct check *c, const char *digest)
{
    if (call(c, "content.v1.Content/Read", NAMED(digest, .size = 1)) == -ERR_NOT_FOUND)
        (void)json_object_set_new(c->lost, digest, json_true());
}

static const char *label_of(const Containerd__Blob *b, const char *pattern)
{
    for (size_t i = 0; i < b->n_labels; i++) {
        if (fnmatch(pattern, b->labels[i]->key, 0) == 0)
            return b->labels[i]->value;
    }
    return "";
}

/* A pull leaves out the blob of a layer whose snapshot is there, so containerd may never have had
 * what it needs to unpack the layer again. */
static void judge_layers(struct check *c, const Containerd__Blobs *all)
{
    json_t *tops = json_object(), *parents = json_object();
    const char *key =
        arena_printf(&c->arena, GC_REF "snapshot.%s", c->host->containerd.snapshotter);

    for (size_t i = 0; i < c->all->n_items; i++)
        (void)json_object_set_new(parents, c->all->items[i]->name,
                                  json_string(c->all->items[i]->parent));
    for (size_t i = 0; i < all->n_items; i++)
        (void)json_object_set_new(tops, all->items[i]->digest,
                                  json_string(label_of(all->items[i], key)));
    for (size_t i = 0; i < all->n_items; i++) {
        const char *name = json_member_text(tops, label_of(all->items[i], GC_REF "content.config"));

        for (int k = EXPORT_LAYERS_MAX; k >= 0 && must_go(c, name); k--) {
            const char *layer =
                label_of(all->items[i], arena_printf(&c->arena, GC_REF "content.l.%d", k));

            if (layer[0] == '\0')
                continue;
            judge_blob(c, layer);
            name = json_member_text(parents, name);
        }
    }
    json_decref(tops);
    json_decref(parents);
}

/* Adds the manifests and indexes above the lost blobs. The topmost one is an image's id. */
static void spread_loss(struct check *c, const Containerd__Blobs *all)
{
    for (size_t before = 0; before != json_object_size(c->lost);) {
        before = json_object_size(c->lost);
        for (size_t i = 0; i < all->n_items; i++) {
            const Containerd__Blob *b = all->items[i];

            for (size_t k = 0; k < b->n_labels && !json_object_get(c->lost, b->digest); k++) {
                if (fnmatch(GC_REF "content.*", b->labels[k]->key, 0) == 0 &&
                    json_object_get(c->lost, b->labels[k]->value) != NULL)
                    (void)json_object_set_new(c->lost, b->digest, json_false());
            }
        }
    }
}

/* Removes the names by which a task would get such an image again. The owner's names stay. */
static void clear_incomplete(struct check *c, const Containerd__Blobs *blobs)
{
    const Containerd__Images *all =
        list(c, "images.v1.Images/List", "", &containerd__images__descriptor);

    spread_loss(c, blobs);
    for (size_t i = 0; i < all->n_items; i++) {
        const Containerd__Image *im = all->items[i];

        if (im->target == NULL || json_object_get(c->lost, im->target->digest) == NULL)
            continue;
        if ((strchr(im->name, '@') != NULL || fnmatch(IMAGE_NAME_PREFIX "*", im->name, 0) == 0) &&
            call(c, "images.v1.Images/Delete", NAMED(im->name)) == 0)
            log_warn("image.damaged", "id=%s image=%s next=removed", im->target->digest, im->name);
        else
            c->text = arena_printf(&c->arena, DAMAGED_IMAGE_FORMAT, im->name);
    }
    /* A pull or a load leaves out a blob that containerd still lists. */
    for (size_t i = 0; i < blobs->n_items; i++) {
        if (json_is_true(json_object_get(c->lost, blobs->items[i]->digest)) &&
            call(c, "content.v1.Content/Delete", NAMED(blobs->items[i]->digest)) < 0)
            log_warn("image.not_removed", "id=%s error=\"%s\"", blobs->items[i]->digest,
                     c->e->message);
    }
}

static void repair(struct check *c, const json_t *former)
{
    const Containerd__Blobs *blobs =
        list(c, "content.v1.Content/List", "", &containerd__blobs__descriptor);
    const char *digest;
    json_t *value;

    for (size_t i = 0; i < blobs->n_items; i++) {
        digest = blobs->items[i]->digest;
        if (sync_record_add(c->record, time_of(blobs->items[i]->created), digest) &&
            c->after_boot) {
            (void)json_object_set_new(c->doubtful, digest, json_false());
            judge_blob(c, digest);
        }
    }
    json_object_foreach(json_object_get(former, "blobs"), digest, value) judge_blob(c, digest);
    for (size_t i = 0; i < c->all->n_items; i++)
        judge_snapshot(
            c, c->all->items[i],
            json_object_get(json_object_get(former, "snapshots"), c->all->items[i]->name));
    if (c->after_boot || json_object_size(c->doubtful) > 0) {
        judge_layers(c, blobs);
        remove_snapshots(c, blobs);
    }
    if (json_object_size(c->lost) > 0)
        clear_incomplete(c, blobs);
}

int repair_snapshots(const struct host *h, struct sync_record *record, bool after_boot,
                     json_t **damage, struct err *e)
{
    struct check c = { .host = h, .record = record, .after_boot = after_boot, .e = e };
    struct stat st;

    c.started = stat(h->containerd.socket, &st) == 0 ? st.st_mtim : (struct timespec){ 0 };
    c.doubtful = json_object();
    c.held = json_object();
    c.lost = json_object();
    list_snapshots(&c);
    repair(&c, *damage);
    if (c.rc == 0) {
        json_decref(TAKE_PTR(*damage));
        if (c.text != NULL)
            *damage =
                json_pack("{s:O,s:O,s:s}", "snapshots", c.held, "blobs", c.lost, "text", c.text);
    }
    json_decref(c.doubtful);
    json_decref(c.held);
    json_decref(c.lost);
    arena_deinit(&c.arena);
    return c.rc;
}
