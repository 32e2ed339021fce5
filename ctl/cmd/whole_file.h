/* Writes a file that gets its name only when it is complete and on disk. Until then it is called
 * NAME.partial-XXXXXX, and a signal that ends the process removes it. One at a time. */
#ifndef SKEP_CTL_CMD_WHOLE_FILE_H
#define SKEP_CTL_CMD_WHOLE_FILE_H

#include <stddef.h>

#include "common/arena.h"
#include "common/err.h"

struct whole_file {
    int fd;
    const char *path;
    char *partial_path; /* NULL: a pipe or device, which is written directly */
    bool must_be_new;   /* the caller sets it, if a file that appears meanwhile must stay */
};

/* "-" is standard output. Refuses terminals. The file's mode is 0600. */
int whole_file_open(struct arena *a, const char *path, struct whole_file *ret,
                    struct err *e) MUST_CHECK;
int whole_file_write(struct whole_file *f, const void *data, size_t size, struct err *e) MUST_CHECK;
/* Closes the file. Keeps it if rc is 0, and removes it otherwise. Returns rc or a new error. */
int whole_file_close(struct whole_file *f, int rc, struct err *e) MUST_CHECK;

#endif
