/* Keeps the copies, and turns them into the engine's volumes and back:
 *
 *   <engine's data>/skep-copies/<id>/whole/    a consistent state
 *                                   /partial/  the state that a fetch is working on
 *                                   /former/   the old whole state, while those two change places
 *
 * A mirror has such a folder too. Each state has its files in _data, next to DESCRIPTION_FILE and
 * STAMPS_FILE. Data changes its place by one rename, so after a crash it is in exactly one place,
 * and the job can run again. */
#include "agentd/volumes/copy/internal.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "agentd/volumes/reserve.h"
#include "common/buf.h"
#include "common/folder.h"

/* Lies next to the _data of an activated volume, and names the copy that it was. */
#define ORIGIN_FILE "skep-origin"

enum { COPY_ID_CHARS_MAX = 64 };

/* Whoever holds this and finds a former state knows that an exchange was interrupted. */
static pthread_mutex_t exchanging = PTHREAD_MUTEX_INITIALIZER;

/* ---- paths ---- */

static bool same_mount(const char *a, const char *b)
{
    struct statx x, y;

    if (statx(AT_FDCWD, a, 0, STATX_MNT_ID, &x) < 0 || statx(AT_FDCWD, b, 0, STATX_MNT_ID, &y) < 0)
        return true;
    return x.stx_mnt_id == y.stx_mnt_id && x.stx_dev_major == y.stx_dev_major &&
           x.stx_dev_minor == y.stx_dev_minor;
}

char *copies_folder(struct volumes_job *job, bool as_before, struct err *e)
{
    struct volumes *v = job->v;

    (void)pthread_mutex_lock(&v->root_lock);
    char *dir = as_before && v->copies_dir != NULL ? xstrdup(v->copies_dir) : NULL;
    (void)pthread_mutex_unlock(&v->root_lock);
    if (dir != NULL)
        return dir;
    CLEANUP_FREE char *root = engine_root(job, e);
    if (root == NULL)
        return NULL;
    CLEANUP_FREE char *volumes = xasprintf("%s/volumes", root);
    /* The engine lists every folder in volumes/ as a volume, so that place is the second choice. */
    const char *name = same_mount(root, volumes) ? "skep-copies" : "volumes/.skep-copies";

    (void)pthread_mutex_lock(&v->root_lock);
    free(v->copies_dir);
    v->copies_dir = xasprintf("%s/%s", root, name);
    dir = xstrdup(v->copies_dir);
    (void)pthread_mutex_unlock(&v->root_lock);
    return dir;
}

char *copies_id_range(struct volumes_job *job, const struct id *place, const char *path)
{
    struct err e = { 0 };

    if (!place_is_mirror(place))
        return id_range_of(path);
    CLEANUP_FREE char *copies = copies_folder(job, true, &e);
    CLEANUP_FREE char *inside = xasprintf("%s/", copies != NULL ? copies : "");

    return id_range_of(inside);
}

char *parent_of(const char *path)
{
    CLEANUP_FREE char *scratch = xstrdup(path);

    return xstrdup(dirname(scratch));
}

static int rename_state(const char *dir, const char *from, const char *to, struct err *e)
{
    CLEANUP_FREE char *from_path = xasprintf("%s/%s", dir, from);
    CLEANUP_FREE char *to_path = xasprintf("%s/%s", dir, to);

    if (rename(from_path, to_path) < 0)
        return err_errno(e, errno, "rename %s", from_path);
    return folder_sync(dir, e);
}

/* Gives a former state the name that is free, which undoes or completes an exchange. */
static int settle_exchange(const char *dir, struct err *e)
{
    CLEANUP_FREE char *former = xasprintf("%s/former", dir);
    CLEANUP_FREE char *whole = xasprintf("%s/whole", dir);

    if (!folder_exists(former))
        return 0;
    return rename_state(dir, "former", folder_exists(whole) ? "partial" : "whole", e);
}

/* Returns the folder of all copies in a place, to be freed, or NULL. */
static char *copies_in(struct volumes_job *job, const struct id *place, struct err *e)
{
    CLEANUP_FREE char *own = copies_folder(job, false, e);

    if (own == NULL || !place_is_mirror(place))
        return TAKE_PTR(own);
    CLEANUP_FREE char *id_range = copies_id_range(job, place, "");

    if (job_use_mirror(job, place, e) < 0 ||
        place_prepare(job->v->o.mirrors, place, id_range, e) < 0)
        return NULL;
    return place_copies(job->v->o.mirrors, place);
}

static int locate(struct volumes_job *job, const char *id, const struct id *place, struct copy *ret,
                  struct err *e)
{
    bool valid = id[0] != '\0' && strlen(id) <= COPY_ID_CHARS_MAX;

    for (const char *c = id; valid && *c != '\0'; c++)
        valid = isalnum((unsigned char)*c) || *c == '-' || *c == '_';
    if (!valid)
        return err_set(e, ERR_INVALID, "\"%.64s\" is not a valid id of a copy", id);
    ret->copies = copies_in(job, place, e);
    if (ret->copies == NULL)
        return -e->code;
    ret->place = *place;
    ret->dir = xasprintf("%s/%s", ret->copies, id);
    ret->whole = xasprintf("%s/whole", ret->dir);
    ret->whole_data = xasprintf("%s/_data", ret->whole);
    ret->partial = xasprintf("%s/partial", ret->dir);
    ret->partial_data = xasprintf("%s/_data", ret->partial);
    if (place_is_mirror(place)) /* it exchanges in one step, and could freeze with the lock held */
        return 0;
    (void)pthread_mutex_lock(&exchanging);
    int rc = settle_exchange(ret->dir, e);
    (void)pthread_mutex_unlock(&exchanging);
    return rc;
}

int copy_make_folder(const struct copy *c, struct err *e)
{
    int rc = place_is_mirror(&c->place) ? 0 : folder_make(c->copies, 0700, e);

    return rc < 0 ? rc : folder_make(c->dir, 0700, e);
}

int copy_locate(struct volumes_job *job, struct copy *ret, struct err *e)
{
    return locate(job, job->copy_id, &job->mirror, ret, e);
}

int copy_locate_other(struct volumes_job *job, struct copy *ret, struct err *e)
{
    struct mirrors *m = job->v->o.mirrors;
    struct id usable[MIRRORS_MAX];
    size_t count = mirrors_list_usable(m, usable);
    int rc = locate(job, job->other_id, &(struct id){ 0 }, ret, e);

    for (size_t i = 0; rc == 0 && i < count && !folder_exists(ret->whole_data); i++) {
        CLEANUP_FREE char *copies = place_copies(m, &usable[i]);
        CLEANUP_FREE char *dir = xasprintf("%s/%s", copies, job->other_id);

        if (place_check(m, usable[i].s, NULL) < 0 || !folder_exists(dir))
            continue;
        copy_deinit(ret);
        rc = locate(job, job->other_id, &usable[i], ret, e);
    }
    return rc;
}

void copy_deinit(struct copy *c)
{
    free(c->copies);
    free(c->dir);
    free(c->whole);
    free(c->whole_data);
    free(c->partial);
    free(c->partial_data);
    *c = (struct copy){ 0 };
}

/* Exchanges the states on a file system without RENAME_EXCHANGE, such as OpenZFS before 2.2. */
static int exchange_in_steps(const char *dir, struct err *e)
{
    (void)pthread_mutex_lock(&exchanging);
    int rc = rename_state(dir, "whole", "former", e);

    if (rc == 0)
        rc = rename_state(dir, "partial", "whole", e);
    if (rc == 0)
        rc = settle_exchange(dir, e);
    (void)pthread_mutex_unlock(&exchanging);
    return rc;
}

int copy_commit(const struct copy *c, struct err *e)
{
    unsigned flags = folder_exists(c->whole) ? RENAME_EXCHANGE : 0;
    int rc;

    if (renameat2(AT_FDCWD, c->partial, AT_FDCWD, c->whole, flags) == 0)
        rc = folder_sync(c->dir, e);
    else if (flags != 0 && (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP))
        rc = exchange_in_steps(c->dir, e);
    else
        rc = err_errno(e, errno, "rename %s", c->partial);
    return rc < 0 ? rc : folder_sync_parent(c->dir, e);
}

int copy_read_mark(const char *dir, struct mark *ret, struct err *e)
{
    CLEANUP_FREE char *data = xasprintf("%s/whole/_data", dir);

    (void)pthread_mutex_lock(&exchanging);
    int rc = settle_exchange(dir, e);

    if (rc == 0 && folder_exists(data)) {
        *ret = mark_read(data);
        rc = 1;
    }
    (void)pthread_mutex_unlock(&exchanging);
    return rc;
}

/* ---- removing ---- */

static int remove_copy(struct volumes_job *job, const struct copy *c, struct err *e)
{
    CLEANUP_FREE char *removed = xasprintf("%s/removed", c->dir);
    CLEANUP_FREE char *stamps = xasprintf("%s/" STAMPS_FILE, c->partial);
    int rc = remove_tree(job, removed, e);

    /* An interrupted removal must not leave something that looks whole. */
    if (rc == 0 && rename(c->whole, removed) == 0)
        rc = folder_sync(c->dir, e);
    (void)unlink(stamps); /* or rm reports why not */
    return rc < 0 ? rc : remove_tree(job, c->dir, e);
}

int copy_remove(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    int rc = copy_locate(job, &c, e);

    if (rc == 0)
        rc = identity_check_former(job, c.whole_data, e);
    return rc < 0 ? rc : remove_copy(job, &c, e);
}

int copy_remove_rest(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    int rc = copy_locate(job, &c, e);

    /* An earlier job in the queue may have put data under this id again. */
    return rc < 0 || folder_exists(c.whole_data) ? rc : remove_copy(job, &c, e);
}

int copy_remove_temporary(struct volumes_job *job, struct err *e)
{
    enum { ENGINE_RETRY_MS = 1000 };
    CLEANUP_FREE char *copies = NULL;
    int rc = 0;

    if (place_is_mirror(&job->mirror) && (rc = job_use_mirror(job, &job->mirror, e)) == 0)
        copies = place_copies(job->v->o.mirrors, &job->mirror);
    while (rc == 0 && copies == NULL && (copies = copies_folder(job, false, e)) == NULL)
        rc = job_wait(job, -1, 0, ENGINE_RETRY_MS, e);
    CLEANUP_DIR DIR *dir = copies != NULL ? opendir(copies) : NULL;
    if (dir == NULL)
        return rc;
    for (const struct dirent *d; rc == 0 && (d = folder_next(dir)) != NULL;) {
        CLEANUP_FREE char *path = xasprintf("%s/%s", copies, d->d_name);

        if (strncmp(d->d_name, VOLUMES_TEMPORARY, strlen(VOLUMES_TEMPORARY)) == 0)
            rc = remove_tree(job, path, e);
    }
    return rc;
}

/* ---- from a copy to a volume ---- */

static int check_no_data(const struct volumes_job *job, const struct engine_volume *volume,
                         struct err *e)
{
    if (!volume->exists || (volume->plain && !folder_has_entries(volume->path)))
        return 0;
    return err_set(
        e, ERR_EXISTS,
        "the receiving host already has a volume %s with other data; %s or choose another node",
        job->volume,
        job->run == copy_new ? "add --replace to set that data aside," : "remove that volume");
}

int copy_check_name(struct volumes_job *job, struct err *e)
{
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc = engine_volume_get(job, &volume, e);

    return rc < 0 ? rc : check_no_data(job, &volume, e);
}

/* Creates the folder of the whole state, durably and without its _data. */
static int make_whole(const struct copy *c, const char *description, struct err *e)
{
    CLEANUP_FREE char *stamps = xasprintf("%s/" STAMPS_FILE, c->whole);
    int rc = copy_make_folder(c, e);

    if (rc == 0)
        rc = folder_make(c->whole, 0700, e);
    if (rc == 0 && unlink(stamps) < 0 && errno != ENOENT)
        rc = err_errno(e, errno, "remove %s", stamps);
    if (rc == 0)
        rc = buf_replace_file(c->whole, DESCRIPTION_FILE, description, e);
    if (rc == 0)
        rc = folder_sync(c->dir, e);
    return rc < 0 ? rc : folder_sync_parent(c->dir, e);
}

int copy_new(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc =
        job->volume[0] != '\0' || job->other_id == NULL ? engine_volume_get(job, &volume, e) : 0;

    if (rc == 0 && !volume.exists && job->volume[0] != '\0')
        rc = place_check_all(job->v->o.mirrors, e);
    if (rc == 0)
        rc = locate(job, job->copy_id, volume.exists ? &volume.place : &job->mirror, &c, e);
    if (rc == 0 && job->other_id == NULL)
        rc = check_no_data(job, &volume, e);
    if (rc == 0)
        rc = remove_copy(job, &c, e);
    if (rc == 0)
        rc = make_whole(&c, "{}", e);
    if (rc < 0)
        return rc;
    CLEANUP_FREE char *id_range = copies_id_range(job, &c.place, c.whole_data);

    plain_format(job->result.id_range, sizeof(job->result.id_range), "%s", id_range);
    job->result.mirror = c.place;
    job->path = xstrdup(c.whole_data);
    return folder_make(c.whole_data, 0755, e);
}

/* Identifies a copy's folder, also after it has been renamed. */
static char *origin_of(const struct volumes_job *job, const char *data_path)
{
    struct stat st = { 0 };

    (void)stat(data_path, &st); /* no folder has inode 0 */
    return xasprintf("%s %llu\n", job->copy_id, (unsigned long long)st.st_ino);
}

static bool is_activated(const struct volumes_job *job, const struct engine_volume *volume)
{
    CLEANUP_BUF struct buf recorded = BUF_INIT(DESCRIPTION_BYTES_MAX);

    if (!volume->plain || !id_equal(&volume->place, &job->mirror))
        return false;
    const struct mark mark = mark_read(volume->path);

    /* After a failover the leader repeats the step on the mirror's other host. */
    bool is_repeated = place_is_mirror(&job->mirror) && job->other_id == NULL &&
                       job->expected != NULL && job->expected->identity[0] != '\0';

    if ((is_repeated || job->may_skip_aside) && !mark.unreadable &&
        identity_check_copy(job, &mark, NULL) == 0)
        return true;
    CLEANUP_FREE char *path = xasprintf("%s/../" ORIGIN_FILE, volume->path);
    CLEANUP_FREE char *origin = origin_of(job, volume->path);

    return buf_read_file(&recorded, path, NULL) == 0 && strcmp(buf_str(&recorded), origin) == 0;
}

/* Leaves an empty volume with the copy's labels and options. */
static int create_volume(struct volumes_job *job, const struct copy *c,
                         struct engine_volume *volume, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/" DESCRIPTION_FILE, c->whole);
    CLEANUP_BUF struct buf stored = BUF_INIT(DESCRIPTION_BYTES_MAX);
    int rc = check_no_data(job, volume, e);

    if (rc == 0 && job->description == NULL)
        rc = buf_read_file(&stored, path, e);
    if (rc == 0 && volume->exists)
        rc = engine_check_unused(job, e);
    if (rc == 0 && volume->exists)
        rc = engine_volume_remove(job, volume, e); /* the engine cannot change a volume's labels */
    if (rc == 0)
        rc = engine_volume_create(
            job, job->description != NULL ? job->description : buf_str(&stored), e);
    if (rc == 0)
        rc = engine_volume_need(job, volume, e);
    if (rc == 0 && !id_equal(&volume->place, &c->place))
        return err_set(e, ERR_BUSY, "a new container refers to volume %s", job->volume);
    return rc;
}

/* A volume gets another place only when the engine forgets it, which any container prevents. */
static int free_name(struct volumes_job *job, const struct engine_volume *volume, struct err *e)
{
    if (!volume->plain || id_equal(&volume->place, &job->mirror))
        return 0;
    int rc = place_is_mirror(&job->mirror)
                 ? place_has(job->v->o.mirrors, &job->mirror, job->volume, e)
                 : 0;

    if (rc > 0)
        return place_conflict(job->volume, e);
    if (rc == 0 && job->other_id == NULL)
        rc = check_no_data(job, volume, e);
    if (rc == 0)
        rc = engine_check_unused(job, e);
    if (rc == 0)
        rc = engine_remove_ended_tasks(job, e);
    if (rc < 0)
        return rc;
    json_auto_t *users = engine_users(job, e);

    if (json_array_size(users) > 0)
        return err_set(e, ERR_BUSY,
                       "the stopped container %.12s keeps volume %.100s in its place; remove it "
                       "with 'docker rm' on the host",
                       docker_json_str(json_array_get(users, 0), "Id"), job->volume);
    return users != NULL ? 0 : -e->code;
}

static int set_aside(struct volumes_job *job, const char *copy_id, struct err *e);

/* Sets the volume's data aside if the job asks for that. */
static int make_way(struct volumes_job *job, struct engine_volume *volume, struct err *e)
{
    int rc = free_name(job, volume, e);

    if (rc < 0 || job->other_id == NULL || !volume->plain || !folder_has_entries(volume->path))
        return rc;
    rc = set_aside(job, job->other_id, e);
    return rc < 0 ? rc : engine_volume_get(job, volume, e);
}

static int activate(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc = copy_locate(job, &c, e);

    if (rc == 0)
        rc = engine_volume_get(job, &volume, e);
    if (rc < 0)
        return rc;
    if (!folder_exists(c.whole_data) && is_activated(job, &volume))
        return folder_sync_parent(volume.path, e);
    if (!folder_exists(c.whole_data))
        return err_set(e, ERR_NOT_FOUND, "the host has no complete copy %s of volume %s",
                       job->copy_id, job->volume);
    CLEANUP_FREE char *stamps = xasprintf("%s/" STAMPS_FILE, c.whole);
    const struct mark mark = mark_read(c.whole_data);
    rc = identity_check_copy(job, &mark, e);
    if (rc == 0 && access(stamps, F_OK) < 0) /* a fetch syncs its files, and leaves stamps */
        rc = tree_sync(c.whole_data, e);
    if (rc == 0)
        rc = make_way(job, &volume, e);
    CLEANUP_RESERVE int reserve = reserve_use(c.copies);

    if (rc == 0)
        rc = create_volume(job, &c, &volume, e);
    if (rc < 0)
        return rc;
    CLEANUP_FREE char *volume_dir = parent_of(volume.path);
    CLEANUP_FREE char *origin = origin_of(job, c.whole_data);
    CLEANUP_FREE char *options = xasprintf("%s/opts.json", volume_dir);
    CLEANUP_CLOSE int options_fd = open(options, O_RDONLY | O_CLOEXEC);

    if (options_fd >= 0 && fsync(options_fd) < 0) /* an empty one keeps the engine from starting */
        return err_errno(e, errno, "write %s to disk", options);
    rc = buf_replace_file(volume_dir, ORIGIN_FILE, origin, e);
    if (rc == 0)
        rc = identity_write(job, volume.path, c.whole_data, mark, e);
    /* The kernel replaces a folder only if it is empty. */
    if (rc == 0 && rename(c.whole_data, volume.path) < 0)
        rc = err_errno(e, errno, "cannot move the copy into volume %s", job->volume);
    if (rc == 0)
        rc = folder_sync(volume_dir, e);
    return rc < 0 ? rc : folder_sync_parent(volume_dir, e);
}

int copy_activate(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy aside = { 0 };
    int rc = job->other_id != NULL ? copy_locate_other(job, &aside, e) : 0;

    if (rc == 0)
        rc = activate(job, e);
    copy_deinit(&aside);
    if (rc == 0 && job->other_id != NULL) /* it lies where the volume did */
        rc = copy_locate_other(job, &aside, e);
    job->result.has_aside = aside.whole_data != NULL && folder_exists(aside.whole_data);
    return rc;
}

/* ---- from a volume to a copy ---- */

static int move_aside(const struct volumes_job *job, const struct copy *c,
                      const struct engine_volume *volume, struct err *e)
{
    if (folder_exists(c->whole_data) && folder_has_entries(volume->path))
        return err_set(e, ERR_EXISTS, "cannot set volume %s aside: copy %s has other data",
                       job->volume, job->copy_id);
    if (folder_exists(c->whole_data) || !folder_exists(volume->path))
        return 0;
    int rc = identity_check_former(job, volume->path, e);

    if (rc == 0) /* what its tasks wrote last becomes part of a whole state */
        rc = tree_sync(volume->path, e);
    if (rc == 0)
        rc = make_whole(c, volume->description, e);
    if (rc == 0)
        rc = identity_write(job, c->whole_data, volume->path, mark_read(volume->path), e);
    if (rc == 0 && rename(volume->path, c->whole_data) < 0)
        return err_errno(e, errno, "cannot set volume %s aside", job->volume);
    return rc < 0 ? rc : folder_sync(c->whole, e);
}

/* Gets out of a full disk that has no reserve. The rename needs no room, and keeps an interrupted
 * removal from leaving a part of the volume. */
static int move_aside_or_delete(struct volumes_job *job, const struct copy *c,
                                const struct engine_volume *volume, struct err *e)
{
    CLEANUP_FREE char *removed = xasprintf("%s.removed", volume->path);
    int rc = move_aside(job, c, volume, e);

    if (rc == -ERR_NO_SPACE && job->may_skip_aside)
        rc = rename(volume->path, removed) == 0
                 ? folder_sync_parent(removed, e)
                 : err_errno(e, errno, "cannot remove volume %s", job->volume);
    return rc < 0 ? rc : remove_tree(job, removed, e);
}

/* The copy arises in the place of the volume. */
static int set_aside(struct volumes_job *job, const char *copy_id, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    int rc = engine_volume_need(job, &volume, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    rc = locate(job, copy_id, &volume.place, &c, e);
    if (rc == 0 && !volume.hidden)
        rc = engine_check_unused(job, e);
    if (rc < 0)
        return rc;
    CLEANUP_RESERVE int reserve = reserve_use(c.copies);

    rc = move_aside_or_delete(job, &c, &volume, e);
    if (rc == 0)
        mark_remove(volume.path);
    /* If a stopped container that is no task refers to the volume, the engine keeps it, empty. */
    if (rc == 0 && !place_is_mirror(&volume.place))
        rc = folder_make(volume.path, 0755, e);
    if (rc == 0 && !volume.hidden)
        rc = engine_remove_ended_tasks(job, e);
    if (rc == 0)
        rc = engine_volume_remove(job, &volume, e);
    CLEANUP_FREE char *volume_dir = parent_of(volume.path);

    /* A folder that came back after a power cut would be a volume again. */
    return rc < 0 ? rc : folder_sync_parent(volume_dir, e);
}

int copy_set_aside(struct volumes_job *job, struct err *e)
{
    return set_aside(job, job->copy_id, e);
}
