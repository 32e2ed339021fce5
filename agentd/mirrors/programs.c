/* Runs the programs that mirrors need, and reads and writes the kernel's small files. */
#include "agentd/mirrors/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>

#include "common/fd.h"
#include "common/spawn.h"

enum { OUTPUT_BYTES_MAX = 180, NUMBER_BYTES_MAX = 64, DECIMAL = 10 };

/* Keeps the beginning of the output, as one line. */
static int collect(void *ctx, int stream, const char *data, size_t size, struct err *e)
{
    char *text = ctx;
    size_t used = strlen(text);

    (void)stream, (void)e;
    for (size_t i = 0; i < size && used < OUTPUT_BYTES_MAX; i++) {
        if (data[i] > ' ' && data[i] <= '~')
            text[used++] = data[i];
        else if (used > 0 && text[used - 1] != ' ')
            text[used++] = ' ';
    }
    return 0;
}

/* There is no deadline, because a program that waits for a disk cannot be ended anyway. */
int mirror_program_run(const struct work *w, const char *const *argv, const char *input,
                       struct err *e)
{
    char output[OUTPUT_BYTES_MAX + 1] = "";
    /* drbdmeta cannot read a pipe, because it seeks. */
    CLEANUP_CLOSE int fd = input != NULL ? memfd_create("input", MFD_CLOEXEC) : SPAWN_NULL;
    const struct spawn s = { .argv = argv, .streams = { fd, SPAWN_NULL, SPAWN_PIPE } };
    const struct spawn_watch watch = { .cancel_fd = &w->cancel_fd,
                                       .on_data = collect,
                                       .ctx = output };
    struct child child;

    if (input != NULL && !fd_write_all(fd, input, strlen(input)))
        return err_errno(e, errno, "write the input of %s", argv[0]);
    int rc = spawn_run(&s, &watch, &child, e);

    if (rc < 0 || child.status == 0)
        return rc;
    size_t size = strlen(output);

    return err_set(e, ERR_IO, "%s has ended with status %d: %.*s", basename(argv[0]), child.status,
                   (int)(size - (size > 0 && output[size - 1] == ' ')), output);
}

uint64_t sysfs_number(const char *format, ...)
{
    CLEANUP_BUF struct buf text = BUF_INIT(NUMBER_BYTES_MAX);
    char path[PATH_MAX];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(path, sizeof(path), format, arguments);
    va_end(arguments);
    return buf_read_file(&text, path, NULL) < 0 ? 0 : strtoull(buf_str(&text), NULL, DECIMAL);
}

int sysfs_write(const char *path, const char *text, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd < 0 || !fd_write_all(fd, text, strlen(text)))
        return err_errno(e, errno, "write %s", path);
    return 0;
}
