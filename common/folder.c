#include "common/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void folder_cleanup(DIR **dir)
{
    if (*dir != NULL)
        (void)closedir(*dir); /* it was only read */
}

const struct dirent *folder_next(DIR *dir)
{
    for (const struct dirent *d; dir != NULL && (d = readdir(dir)) != NULL;) {
        if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
            return d;
    }
    return NULL;
}

bool folder_exists(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

bool folder_has_entries(const char *path)
{
    CLEANUP_DIR DIR *dir = opendir(path);

    return dir != NULL ? folder_next(dir) != NULL : errno != ENOENT;
}

int folder_make(const char *path, mode_t mode, struct err *e)
{
    bool made = mkdir(path, mode) == 0;

    if (made ? chmod(path, mode) < 0 : errno != EEXIST)
        return err_errno(e, errno, "cannot create %s", path);
    if (made)
        (void)folder_sync_parent(path, NULL); /* some network file systems cannot */
    return 0;
}

int folder_sync(const char *path, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && fsync(fd) == 0 ? 0 : err_errno(e, errno, "write %s to disk", path);
}

int folder_sync_parent(const char *path, struct err *e)
{
    CLEANUP_FREE char *copy = xstrdup(path);

    return folder_sync(dirname(copy), e);
}
