#include "agentd/volumes/place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/tasks/core/volume.h"
#include "agentd/volumes/mark.h"
#include "agentd/volumes/reserve.h"
#include "common/buf.h"
#include "common/fd.h"
#include "common/folder.h"

#define COPIES_FOLDER "skep-copies"

char *place_of_mirrors(const struct mirrors *m)
{
    if (m == NULL)
        return xstrdup("");
    char *folder = mirrors_path(m, "");

    folder[strlen(folder) - 1] = '\0';
    return folder;
}

char *place_data(const struct mirrors *m, const struct id *mirror, const char *volume)
{
    CLEANUP_FREE char *mirrors = place_of_mirrors(m);

    return volume_on_mirror(mirrors, mirror->s, volume);
}

char *place_copies(const struct mirrors *m, const struct id *mirror)
{
    CLEANUP_FREE char *root = mirrors_path(m, mirror->s);

    return xasprintf("%s/" COPIES_FOLDER, root);
}

struct id place_of_stub(const struct mirrors *m, const char *volume, const char *device)
{
    CLEANUP_FREE char *mirrors = place_of_mirrors(m);
    struct id mirror = { 0 };

    if (m == NULL || strlen(device) <= strlen(mirrors) + ID_CHARS)
        return mirror;
    memcpy(mirror.s, device + strlen(mirrors) + 1, ID_CHARS);
    CLEANUP_FREE char *data = place_data(m, &mirror, volume);

    return id_valid(mirror.s) && strcmp(data, device) == 0 ? mirror : (struct id){ 0 };
}

int place_check(struct mirrors *m, const char *mirror, struct err *e)
{
    if (!id_valid(mirror) || !mirrors_is_usable(m, mirror))
        return err_set(e, ERR_UNAVAILABLE, "mirror %.12s is not mounted on this host", mirror);
    if (mirrors_is_frozen(m, mirror))
        return err_set(e, ERR_UNAVAILABLE,
                       "mirror %.12s has lost its other host, and takes no writes until the leader "
                       "has decided",
                       mirror);
    return 0;
}

int place_check_all(struct mirrors *m, struct err *e)
{
    struct id active[MIRRORS_MAX];
    size_t count = mirrors_list_active(m, active);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = place_check(m, active[i].s, e);
    return rc < 0 ? err_wrap(e, rc,
                             "the volume may lie on a mirror that 'ctl status' explains; "
                             "try again later")
                  : 0;
}

int place_conflict(const char *volume, struct err *e)
{
    return err_set(e, ERR_EXISTS,
                   "this host has a volume %.80s of its own, which hides the one on the mirror; "
                   "save its data, and remove it with 'docker volume rm' on the host",
                   volume);
}

bool place_may_have_stubs(const struct mirrors *m)
{
    CLEANUP_FREE char *mirrors = place_of_mirrors(m);

    return folder_exists(mirrors);
}

int place_has(const struct mirrors *m, const struct id *mirror, const char *volume, struct err *e)
{
    CLEANUP_FREE char *data = place_data(m, mirror, volume);

    if (access(data, F_OK) == 0)
        return 1;
    return errno == ENOENT ? 0 : err_errno(e, errno, "cannot read volume %.100s", volume);
}

struct id place_find(struct mirrors *m, const char *volume)
{
    struct id usable[MIRRORS_MAX];
    size_t count = mirrors_list_usable(m, usable);

    for (size_t i = 0; i < count; i++) {
        if (place_check(m, usable[i].s, NULL) == 0 && place_has(m, &usable[i], volume, NULL) > 0)
            return usable[i];
    }
    return (struct id){ 0 };
}

char *place_description(const char *data)
{
    CLEANUP_FREE char *path = xasprintf("%s/../" DESCRIPTION_FILE, data);
    CLEANUP_BUF struct buf text = BUF_INIT(DESCRIPTION_BYTES_MAX);

    return xstrdup(buf_read_file(&text, path, NULL) == 0 ? buf_str(&text) : "{}");
}

/* ---- making folders ---- */

/* The descriptor keeps the mount, so what is made through it never lands on the mount point. */
static int open_mount(struct mirrors *m, const struct id *mirror, struct err *e)
{
    int rc = place_check(m, mirror->s, e);

    if (rc < 0)
        return rc;
    CLEANUP_FREE char *root = mirrors_path(m, mirror->s);
    CLEANUP_CLOSE int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct statx st;

    if (fd < 0 || statx(fd, "", AT_EMPTY_PATH, 0, &st) < 0 ||
        (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0)
        return err_set(e, ERR_UNAVAILABLE, "mirror %.12s is not mounted at %s", mirror->s, root);
    return TAKE_FD(fd);
}

static int give_to_range(const char *path, const char *id_range, struct err *e)
{
    char *dot = NULL;
    uid_t uid = (uid_t)strtoul(id_range, &dot, 10);
    gid_t gid = dot[0] == '.' ? (gid_t)strtoul(dot + 1, NULL, 10) : 0;
    struct stat st;

    if (stat(path, &st) == 0 && st.st_uid == uid && st.st_gid == gid)
        return 0;
    if (folder_has_entries(path))
        return err_set(e, ERR_PRECONDITION,
                       "tasks could not use the mirror's files here; give the engines of its two "
                       "hosts the same userns-remap setting");
    return chown(path, uid, gid) == 0 ? 0 : err_errno(e, errno, "cannot give away %s", path);
}

/* The owner of the folder `volumes` records the range. */
int place_prepare(struct mirrors *m, const struct id *mirror, const char *id_range, struct err *e)
{
    CLEANUP_CLOSE int fd = open_mount(m, mirror, e);

    if (fd < 0)
        return fd;
    CLEANUP_FREE char *root = fd_path(fd);
    CLEANUP_FREE char *volumes = xasprintf("%s/volumes", root);
    CLEANUP_FREE char *copies = xasprintf("%s/" COPIES_FOLDER, root);
    int rc = folder_make(volumes, 0700, e);

    if (rc == 0)
        rc = folder_make(copies, 0700, e);
    return rc < 0 ? rc : give_to_range(volumes, id_range, e);
}

int place_make(struct mirrors *m, const struct placed_volume *v, struct err *e)
{
    int rc = place_prepare(m, &v->mirror, v->id_range, e);

    if (rc < 0)
        return rc;
    CLEANUP_FREE char *data = place_data(m, &v->mirror, v->name);
    CLEANUP_FREE char *folder = xstrndup(data, (size_t)(strrchr(data, '/') - data));
    CLEANUP_FREE char *fresh = xasprintf("%s.new", data);
    CLEANUP_FREE char *copies = place_copies(m, &v->mirror);

    rc = folder_make(folder, 0700, e);
    if (rc < 0)
        return rc;
    /* Two tasks may ask for the same new volume at once. */
    CLEANUP_CLOSE int lock = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (lock < 0 || flock(lock, LOCK_EX) < 0)
        return err_errno(e, errno, "cannot lock %s", folder);
    rc = place_has(m, &v->mirror, v->name, e);
    if (rc == 0) {
        mark_remove(data); /* of data that an interrupted job has taken away */
        rc = buf_replace_file(folder, DESCRIPTION_FILE, v->description, e);
    }
    if (rc == 0)
        rc = folder_make(fresh, 0755, e);
    if (rc == 0)
        rc = give_to_range(fresh, v->id_range, e);
    if (rc == 0)
        rc = rename(fresh, data) == 0 ? folder_sync(folder, e)
                                      : err_errno(e, errno, "cannot create %s", data);
    (void)flock(lock, LOCK_UN); /* a child that has not yet run its program shares the lock */
    if (rc == 0)                /* its first task may fill the mirror at once */
        reserve_fill(copies);
    return MIN(rc, 0);
}
