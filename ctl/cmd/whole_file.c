#include "ctl/cmd/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/folder.h"
#include "common/mem.h"

static const char *volatile removed_on_signal;

static void on_signal(int number)
{
    if (removed_on_signal != NULL)
        (void)unlink(removed_on_signal);
    (void)raise(number); /* the handler has been reset */
}

static void catch_signals(void)
{
    static const int numbers[] = { SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGXFSZ };
    struct sigaction action = { .sa_flags = (int)SA_RESETHAND }, before;

    action.sa_handler = on_signal;
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL)
            (void)sigaction(numbers[i], &action, NULL);
    }
}

int whole_file_open(struct arena *a, const char *path, struct whole_file *ret, struct err *e)
{
    struct whole_file f = { .path = path };
    struct stat st;

    if (strcmp(path, "-") == 0) {
        f.path = "standard output";
        f.fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    } else if (stat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        f.fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
    } else {
        CLEANUP_FREE char *target = realpath(path, NULL); /* a symbolic link stays one */

        f.path = arena_strdup(a, target != NULL ? target : path);
        f.partial_path = arena_printf(a, "%s.partial-XXXXXX", f.path);
        catch_signals();
        f.fd = mkostemp(f.partial_path, O_CLOEXEC);
    }
    if (f.fd < 0)
        return err_errno(e, errno, "cannot write to %s", f.path);
    if (isatty(f.fd) == 1) {
        (void)close(f.fd);
        return err_set(e, ERR_INVALID,
                       "refusing to write an archive to a terminal; name a file, or use a pipe");
    }
    removed_on_signal = f.partial_path;
    *ret = f;
    return 0;
}

int whole_file_write(struct whole_file *f, const void *data, size_t size, struct err *e)
{
    return fd_write_all(f->fd, data, size) ? 0 : err_errno(e, errno, "cannot write to %s", f->path);
}

int whole_file_close(struct whole_file *f, int rc, struct err *e)
{
    if (rc == 0 && f->partial_path != NULL && fsync(f->fd) < 0)
        rc = err_errno(e, errno, "cannot write to %s", f->path);
    if (close(f->fd) < 0 && rc == 0)
        rc = err_errno(e, errno, "cannot write to %s", f->path);
    if (f->partial_path == NULL)
        return rc;
    /* link() takes only a free name. A file system without hard links leaves a short race. */
    if (rc == 0 && f->must_be_new && link(f->partial_path, f->path) < 0 &&
        lstat(f->path, &(struct stat){ 0 }) == 0)
        rc = err_set(e, ERR_PRECONDITION, "%.150s has appeared meanwhile, and stays", f->path);
    if (rc == 0 && rename(f->partial_path, f->path) < 0)
        rc = err_errno(e, errno, "cannot write to %s", f->path);
    (void)unlink(f->partial_path); /* rename() keeps both names of one file */
    if (rc == 0)
        (void)folder_sync_parent(f->path, NULL); /* some network file systems cannot */
    removed_on_signal = NULL;
    return rc;
}
