#include "ctl/compose/pack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/buf.h"
#include "ctl/parse/parse.h"

#define TOO_LARGE "is larger than 500 KiB"
#define TOO_MANY "has more than 1000 files"

/* Without set-user-ID and set-group-ID, which the agent's systemd unit may not set. */
enum { MODE_BITS = 01777 };

struct packer {
    struct arena *arena;
    Skep__FileTree tree;
    size_t bytes; /* of the files so far */
};

static const char *unreadable(struct packer *p, const char *path)
{
    return arena_printf(p->arena, "cannot be read (%s: %s)", path, strerror(errno));
}

static const char *add_file(struct packer *p, const char *path, Skep__FileTreeEntry *x)
{
    CLEANUP_BUF struct buf content = BUF_INIT(PACK_BYTES_MAX - p->bytes + 1);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0)
        return unreadable(p, path);
    int rc = buf_read_all(&content, fd, NULL);

    if (rc == -ERR_TOO_BIG || p->bytes + content.size > PACK_BYTES_MAX)
        return TOO_LARGE;
    if (rc < 0)
        return unreadable(p, path);
    p->bytes += content.size;
    x->data.len = content.size;
    x->data.data = arena_dup(p->arena, buf_str(&content), content.size + 1);
    return NULL;
}

static const char *add_link(struct packer *p, const char *path, Skep__FileTreeEntry *x)
{
    char target[PATH_MAX];
    ssize_t size = readlink(path, target, sizeof(target) - 1);

    if (size < 0)
        return unreadable(p, path);
    target[size] = '\0';
    x->type = SKEP__FILE_TREE_ENTRY__TYPE__SYMLINK;
    x->target = arena_strdup(p->arena, target);
    return NULL;
}

static const char *add_entry(struct packer *p, const char *path, const char *name, uint32_t depth);

static const char *add_children(struct packer *p, const char *path, uint32_t depth)
{
    DIR *d = opendir(path);
    struct strings names = { 0 };
    const char *why = NULL;

    if (d == NULL)
        return unreadable(p, path);
    for (const struct dirent *x; names.count < FILE_TREE_ENTRIES_MAX && (x = readdir(d)) != NULL;) {
        if (strcmp(x->d_name, ".") != 0 && strcmp(x->d_name, "..") != 0)
            strings_add(p->arena, &names, arena_strdup(p->arena, x->d_name));
    }
    (void)closedir(d);
    strings_sort(&names);
    for (size_t i = 0; why == NULL && i < names.count; i++)
        why = add_entry(p, arena_printf(p->arena, "%s/%s", path, names.items[i]), names.items[i],
                        depth);
    return why;
}

static const char *add_entry(struct packer *p, const char *path, const char *name, uint32_t depth)
{
    Skep__FileTreeEntry *x = MESSAGE_NEW(p->arena, file_tree_entry);
    struct stat st;

    if (p->tree.n_entries == FILE_TREE_ENTRIES_MAX)
        return TOO_MANY;
    if (depth > FILE_TREE_DEPTH_MAX)
        return "has folders that are nested too deeply";
    if ((depth == 0 ? stat(path, &st) : lstat(path, &st)) < 0)
        return depth == 0 && errno == ENOENT ? "does not exist yet" : unreadable(p, path);
    x->depth = depth;
    x->name = arena_strdup(p->arena, name);
    x->mode = st.st_mode & MODE_BITS;
    x->uid = st.st_uid;
    x->gid = st.st_gid;
    LIST_ADD(p->arena, p->tree.n_entries, p->tree.entries, x);
    if (S_ISREG(st.st_mode))
        return add_file(p, path, x);
    if (S_ISLNK(st.st_mode))
        return add_link(p, path, x);
    if (!S_ISDIR(st.st_mode))
        return depth == 0 ? "is a socket, pipe or device" : "contains a socket, pipe or device";
    x->type = SKEP__FILE_TREE_ENTRY__TYPE__FOLDER;
    return add_children(p, path, depth + 1);
}

const char *pack_path(struct arena *a, const char *path, struct pack *ret)
{
    struct packer p = { .arena = a, .tree = SKEP__FILE_TREE__INIT };
    const char *why = add_entry(&p, path, "", 0);

    if (why != NULL)
        return why;
    ASSERT(p.tree.entries != NULL);
    const Skep__FileTreeEntry *root = p.tree.entries[0];

    /* One file is a plain secret, which agents of every version can mount. Such a secret cannot be
     * empty, and its mode 0 stands for the default. */
    if (root->data.len > 0 && root->mode != 0) {
        *ret = (struct pack){ root->data, false, root->mode, root->uid, root->gid };
        return NULL;
    }
    size_t size = skep__file_tree__get_packed_size(&p.tree);

    if (size > PACK_BYTES_MAX)
        return TOO_LARGE;
    *ret = (struct pack){ .data = { size, arena_alloc(a, size) }, .is_tree = true, .mode = 0444 };
    (void)skep__file_tree__pack(&p.tree, ret->data.data);
    return NULL;
}
