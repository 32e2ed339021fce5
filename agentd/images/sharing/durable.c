/* Writes to disk what the engine has left in the page cache. An engine syncs its list of layers,
 * but not their files, so after a power cut it can list an image whose files are empty.
 *
 * <state-dir>/synced-layers names what the engine had before the last sync. Only a difference from
 * that record costs a sync. After a boot, what the record lacks is examined, whoever made it: by
 * repair.c in the classic store, and by snapshots.c in containerd's. <state-dir>/damaged-layers
 * names what they could not remove, and every round looks at that again.
 * The work is done in rounds on a thread, and one round serves all callers that came before it. */
#include "agentd/images/sharing/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "common/folder.h"
#include "common/image/digest.h"
#include "common/log.h"
#include "common/text.h"
#include "common/tls/crypto.h"

#define RECORD "synced-layers"
#define DAMAGE_RECORD "damaged-layers"
#define CHECKED_MARK "layers-checked" /* in the run directory, which a boot empties */

enum { ROUND_MS = 30 * 1000, RETRY_MS = 1000, DISKS_MAX = 16 };

/* What the engine does not sync, below its root. */
static const struct {
    const char *pattern;
    enum { SINGLE, LAYER, BUILD_CACHE } kind;
} watched[] = {
    { "image/*/layerdb/sha256/*", LAYER },
    { "overlay2/?????????????????????????", BUILD_CACHE }, /* BuildKit's ids have this length */
    { "image/*/imagedb/content/sha256", SINGLE },          /* the list of images */
    { "image/*/repositories.json", SINGLE },               /* the tags */
    { "volumes/*/opts.json", SINGLE }, /* an engine does not start if one of them is empty */
};

struct sharing_sync {
    struct sharing_sync *prev, *next;
    struct sharing *s;
    uint64_t round; /* the first one that serves it */
    sharing_done_fn *done;
    void *ctx;
};

struct round {
    struct sharing *s;
    struct job *job;
    struct host host;
    struct arena arena;
    const char **folders; /* the engine's root comes first; NULL-terminated */
    bool checks;
    json_t *damage, *fetched; /* as in struct sharing */
    dev_t synced[DISKS_MAX];
    size_t synced_count;
    int rc;
    struct err why;
};

/* ---- on the thread ---- */

static int sync_disk(struct round *r, const char *path, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return errno == ENOENT || errno == ENOTDIR ? 0 : err_errno(e, errno, "open %s", path);
    for (size_t i = 0; i < r->synced_count; i++) {
        if (r->synced[i] == st.st_dev)
            return 0;
    }
    if (r->synced_count < DISKS_MAX)
        r->synced[r->synced_count++] = st.st_dev;
    return syncfs(fd) == 0 ? 0 : err_errno(e, errno, "write %.150s to disk", path);
}

/* Spares a new tag or volume the wait for all that other programs have written to the disk. */
static int sync_single(const char *path, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0 || fsync(fd) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "write %.150s to disk", path);
    (void)folder_sync_parent(path, NULL); /* a volume may be gone by now */
    return 0;
}

bool sync_record_add(struct sync_record *r, struct timespec made, const char *name)
{
    size_t at = r->now.size;

    /* The time tells a layer from a removed one that had the same content. */
    r->overflowed |=
        buf_printf(&r->now, "%lld.%09ld %s\n", (long long)made.tv_sec, made.tv_nsec, name) < 0;
    const char *known = strstr(r->former, buf_str(&r->now) + at);

    if (known != NULL)
        r->former = known; /* both are in the same order */
    r->new_count += known == NULL;
    return known == NULL;
}

/* Writes the record of the present state, and finds what the former record lacks. */
static void survey(struct round *r, struct sync_record *record, struct unsynced *ret)
{
    *ret = (struct unsynced){ .root = r->folders[0] };
    for (size_t k = 0; k < ARRAY_LEN(watched); k++) {
        glob_t found = { 0 };
        struct stat st;

        (void)glob(arena_printf(&r->arena, "%s/%s", ret->root, watched[k].pattern), 0, NULL,
                   &found); /* not every engine has every folder */
        ret->paths = xrealloc_array(ret->paths, ret->count + found.gl_pathc + 1, sizeof(char *));
        for (size_t i = 0; i < found.gl_pathc; i++) {
            if (stat(found.gl_pathv[i], &st) < 0 ||
                !sync_record_add(record, st.st_mtim, found.gl_pathv[i]))
                continue;
            ret->paths[ret->count++] = arena_strdup(&r->arena, found.gl_pathv[i]);
            ret->layer_count += watched[k].kind == LAYER;
            ret->tree_count += watched[k].kind != SINGLE;
            ret->has_build_cache |= watched[k].kind == BUILD_CACHE;
        }
        globfree(&found);
    }
}

static json_t *read_damage(const char *state_dir)
{
    CLEANUP_FREE char *path = xasprintf("%s/" DAMAGE_RECORD, state_dir);
    json_t *damage = json_load_file(path, 0, NULL);

    if (json_object_size(damage) == 0)
        json_decref(TAKE_PTR(damage));
    return damage;
}

static int write_damage(const struct round *r, struct err *e)
{
    json_t *stored = read_damage(r->host.state_dir);
    bool same = stored == r->damage || json_equal(stored, r->damage);
    CLEANUP_FREE char *text = json_dumps(r->damage, JSON_COMPACT);

    json_decref(stored);
    return same ? 0
                : buf_replace_file(r->host.state_dir, DAMAGE_RECORD, text != NULL ? text : "{}", e);
}

static void run(void *ctx, struct job *job)
{
    struct round *r = ctx;
    CLEANUP_BUF struct buf former = BUF_INIT(RECORD_BYTES_MAX);
    const char *path = arena_printf(&r->arena, "%s/" RECORD, r->host.state_dir);
    bool known = buf_read_file(&former, path, NULL) == 0;
    struct sync_record record = { .former = buf_str(&former), .now = BUF_INIT(RECORD_BYTES_MAX) };
    struct unsynced u;
    struct err e = { 0 };

    (void)job; /* host.stop ends it */
    survey(r, &record, &u);
    u.after_boot = r->checks && known;
    u.fetched = r->fetched;
    bool listed = true;

    if (r->host.containerd.socket[0] != '\0') {
        /* A record without this line says nothing of containerd's store. */
        u.after_boot &= !sync_record_add(&record, (struct timespec){ 0 }, "containerd");
        listed = repair_snapshots(&r->host, &record, u.after_boot, &r->damage, &e) == 0;
        if (!listed && u.after_boot)
            r->rc = err_set(
                &r->why, ERR_UNAVAILABLE,
                "tasks wait for the check of the images (to skip it, delete %s on that host): %s",
                path, e.message);
    } else if (repair_images(&r->host, &u, &r->damage, &r->why) < 0 && r->checks) {
        r->rc = -ERR_UNAVAILABLE;
    }
    if (r->rc == 0 && record.overflowed)
        r->rc = err_set(&r->why, ERR_TOO_BIG, "the engine has too many layers to list");
    /* Damage that is not on record must be found again after the next boot. */
    bool noted = listed && write_damage(r, &e) == 0;
    bool has_trees = !listed || u.tree_count > 0 || record.new_count > u.count;

    if (!noted && r->rc == 0)
        log_warn("images.sync", "error=\"%s\"", e.message);
    for (size_t i = 0; r->rc == 0 && i < u.count; i++)
        r->rc =
            i < u.tree_count ? sync_disk(r, u.paths[i], &r->why) : sync_single(u.paths[i], &r->why);
    for (size_t i = 0; r->rc == 0 && has_trees && r->folders[i] != NULL; i++)
        r->rc = sync_disk(r, r->folders[i], &r->why);
    /* A record that stays behind only causes more syncs and a longer check. */
    if (r->rc == 0 && noted && (record.new_count > 0 || !known) &&
        buf_replace_file(r->host.state_dir, RECORD, buf_str(&record.now), &e) < 0)
        log_debug("images.sync", "error=\"%s\"", e.message);
    free(u.paths);
    buf_deinit(&record.now);
    export_tidy(&r->host, &r->s->pushes); /* a tag that is left would keep its layers for ever */
}

/* ---- on the loop ---- */

static void on_timer(void *ctx, uint64_t now_ms);

static void round_free(struct round *r)
{
    json_decref(r->damage);
    json_decref(r->fetched);
    arena_deinit(&r->arena);
    free(r);
}

static void start_later(struct sharing *s, uint64_t pause_ms)
{
    loop_timer_set(s->ag->loop, &s->sync_timer, loop_now_ms(s->ag->loop) + pause_ms, on_timer, s);
}

static char *mark_path(const struct sharing *s)
{
    return xasprintf("%s/" CHECKED_MARK, s->ag->o.run_dir);
}

const char *sharing_damage(const struct sharing *s)
{
    return s != NULL ? docker_json_str(s->damage, "text") : "";
}

/* A snapshot is named by its layer's chain id, which the OCI image specification defines. */
static bool has_snapshot(const json_t *layers, const json_t *snapshots)
{
    char id[sizeof("sha256:") + IMAGE_HEX_CHARS] = "sha256:";
    const char *chain = NULL, *layer;
    uint8_t digest[SHA256_BYTES];

    for (size_t i = 0; (layer = json_string_value(json_array_get(layers, i))) != NULL; i++) {
        if (i > 0) {
            CLEANUP_FREE char *both = xasprintf("%s %s", chain, layer);

            sha256_of(both, strlen(both), digest);
            text_format_hex(id + strlen("sha256:"), digest, sizeof(digest));
        }
        chain = i > 0 ? id : layer;
        if (json_object_get(snapshots, chain) != NULL)
            return true;
    }
    return false;
}

bool sharing_is_sound(const struct sharing *s, const struct engine_response *r)
{
    json_t *image = r->status == 200 ? docker_json_parse(r->body, r->size, NULL) : NULL, *layer;
    bool sound =
        image != NULL &&
        !has_snapshot(image_layers(image), json_object_get(s->damage, "snapshots")) &&
        json_object_get(json_object_get(s->damage, "blobs"), docker_json_str(image, "Id")) == NULL;
    const char *path;

    json_object_foreach(json_object_get(s->damage, "layers"), path, layer)
    {
        const json_t *chain = json_object_get(layer, "chain");

        sound &= image_shared_layers(chain, image_layers(image)) < json_array_size(chain);
    }
    json_decref(image);
    return sound;
}

/* obstacle says why the check cannot end, or is NULL. */
static void set_damage(struct sharing *s, json_t *damage, const char *obstacle)
{
    const char *text = docker_json_str(damage, "text");

    if (text[0] != '\0' && strcmp(text, sharing_damage(s)) != 0)
        log_error("image.damaged", "next=kept remedy=\"%s\"", text);
    json_decref(s->damage);
    s->damage = damage;
    description_set_fault(s->ag->description, FAULT_IMAGES, obstacle != NULL ? obstacle : text);
}

static void on_round(void *ctx)
{
    struct round *r = ctx;
    struct sharing *s = r->s;
    CLEANUP_FREE char *mark = mark_path(s);
    bool lacks_engine = r->checks && r->rc == -ERR_UNAVAILABLE;
    bool lacks_containerd = lacks_engine && r->host.containerd.socket[0] != '\0';

    s->round = NULL;
    set_damage(s, TAKE_PTR(r->damage), lacks_containerd ? r->why.message : NULL);
    if (r->rc < 0)
        log_warn("images.sync", "error=\"%s\"", r->why.message);
    if (!lacks_engine) {
        s->unchecked = false;
        (void)mknod(mark, S_IFREG | 0600, 0); /* or the next agent checks again */
    }
    for (uint64_t ended = s->rounds; !lacks_engine && s->syncs && s->syncs->round <= ended;) {
        struct sharing_sync *w = s->syncs;

        DL_DELETE(s->syncs, w);
        w->done(w->ctx, r->rc, &r->why);
        free(w);
    }
    start_later(s, lacks_engine ? RETRY_MS : s->syncs != NULL ? 0 : ROUND_MS);
    round_free(r);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    struct sharing *s = ctx;
    size_t count = 0;
    char *const *folders = images_folders(s->ag->images, &count);

    (void)now_ms;
    if (s->round != NULL || count == 0)
        return; /* on_round() or sharing_note_engine() goes on */
    struct round *r = xcalloc(1, sizeof(*r));

    r->s = s;
    r->checks = s->unchecked;
    r->damage = json_deep_copy(s->damage);
    r->fetched = TAKE_PTR(s->fetched);
    host_init(&r->host, s);
    r->folders = arena_array(&r->arena, count + 1, sizeof(*r->folders));
    for (size_t i = 0; i <= count; i++)
        r->folders[i] = i < count ? arena_strdup(&r->arena, folders[i]) : NULL;
    r->job = job_launch(s->ag->loop, run, on_round, r, NULL);
    if (r->job == NULL) {
        round_free(r);
        start_later(s, RETRY_MS);
        return;
    }
    s->round = r;
    s->rounds++;
}

struct sharing_sync *sharing_sync(struct sharing *s, sharing_done_fn *done, void *ctx)
{
    if (s == NULL || (!s->unchecked && images_engine_folder(s->ag->images)[0] == '\0'))
        return NULL;
    struct sharing_sync *w = xcalloc(1, sizeof(*w));

    *w = (struct sharing_sync){ .s = s, .round = s->rounds + 1, .done = done, .ctx = ctx };
    DL_APPEND(s->syncs, w);
    start_later(s, 0);
    return w;
}

struct sharing_sync *sharing_await_check(struct sharing *s, sharing_done_fn *done, void *ctx)
{
    return s != NULL && s->unchecked ? sharing_sync(s, done, ctx) : NULL;
}

void sharing_sync_cancel(struct sharing_sync *w)
{
    if (w != NULL)
        DL_DELETE(w->s->syncs, w);
    free(w);
}

void sharing_note_engine(struct sharing *s)
{
    if (s->rounds == 0 || s->syncs != NULL)
        start_later(s, 0);
}

void syncs_init(struct sharing *s)
{
    CLEANUP_FREE char *record = xasprintf("%s/" RECORD, s->ag->o.state_dir), *mark = mark_path(s);

    s->unchecked = access(record, F_OK) == 0 && access(mark, F_OK) < 0;
    set_damage(s, read_damage(s->ag->o.state_dir), NULL);
}

void syncs_stop(struct sharing *s)
{
    if (s->round != NULL)
        s->round->host.stop = true;
}

void syncs_free(struct sharing *s)
{
    loop_timer_cancel(s->ag->loop, &s->sync_timer);
    json_decref(s->damage);
    json_decref(s->fetched);
    if (s->round == NULL)
        return;
    job_join(s->round->job);
    round_free(TAKE_PTR(s->round));
}
