#include "agentd/tasks/files/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/model/file_tree.h"
#include "common/mem.h"

int tree_create_file(int dir_fd, const char *name, const void *data, size_t size)
{
    CLEANUP_CLOSE int fd =
        openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0400);

    return fd >= 0 && fd_write_all(fd, data, size) ? TAKE_FD(fd) : -1;
}

static int create_folder(int dir_fd, const char *name)
{
    if (mkdirat(dir_fd, name, 0700) < 0)
        return -1;
    return openat(dir_fd, name, O_DIRECTORY | O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
}

/* Creates x in the folder parents[x->depth]. A folder becomes the parent of the next depth. Every
 * name is new and is opened relative to its parent, so no link is ever followed. */
static int write_entry(int *parents, const struct container_file *f, const Skep__FileTreeEntry *x,
                       struct err *e)
{
    const char *name = x->depth == 0 ? f->name : x->name;
    int parent = parents[x->depth];
    CLEANUP_CLOSE int fd = -1;
    bool made;

    if (x->uid >= UINT32_MAX - f->uid || x->gid >= UINT32_MAX - f->gid)
        return err_set(e, ERR_INVALID, "%s: %.60s has no valid owner", f->object_name, x->name);
    uid_t uid = f->uid + x->uid;
    gid_t gid = f->gid + x->gid;

    if (x->type == SKEP__FILE_TREE_ENTRY__TYPE__SYMLINK) {
        made = symlinkat(x->target, parent, name) == 0 &&
               fchownat(parent, name, uid, gid, AT_SYMLINK_NOFOLLOW) == 0;
    } else {
        fd = x->type == SKEP__FILE_TREE_ENTRY__TYPE__FOLDER
                 ? create_folder(parent, name)
                 : tree_create_file(parent, name, x->data.data, x->data.len);
        made = fd >= 0 && fchown(fd, uid, gid) == 0 && fchmod(fd, x->mode) == 0;
    }
    if (!made)
        return err_errno(e, errno, "write %.60s of %s", x->name, f->object_name);
    if (x->type == SKEP__FILE_TREE_ENTRY__TYPE__FOLDER) {
        if (parents[x->depth + 1] >= 0)
            (void)close(parents[x->depth + 1]);
        parents[x->depth + 1] = TAKE_FD(fd);
    }
    return 0;
}

int tree_write(int dir_fd, const struct container_file *f, const struct payload *content,
               struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    int parents[FILE_TREE_DEPTH_MAX + 2];
    const Skep__FileTree *tree = NULL;
    int rc = file_tree_read(&scratch, content->data, content->size, &tree, e);

    if (rc < 0)
        return err_wrap(e, rc, "%s", f->object_name);
    for (size_t i = 0; i < ARRAY_LEN(parents); i++)
        parents[i] = i == 0 ? dir_fd : -1;
    for (size_t i = 0; i < tree->n_entries; i++) {
        const Skep__FileTreeEntry *x = tree->entries[i];

        if (rc == 0)
            rc = write_entry(parents, f, x, e);
        if (x->data.len > 0)
            explicit_bzero(x->data.data, x->data.len);
    }
    for (size_t i = 1; i < ARRAY_LEN(parents); i++) {
        if (parents[i] >= 0)
            (void)close(parents[i]);
    }
    return rc;
}
