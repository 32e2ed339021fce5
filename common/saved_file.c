#include "common/saved_file.h"

#include <string.h>
#include <unistd.h>

#include "common/saved_text.h"

enum { FILE_BYTES_MAX = 1 << 20 };

int saved_file_read(struct arena *a, const char *path, char **ret, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(FILE_BYTES_MAX);
    bool standard = strcmp(path, "-") == 0;
    int rc = standard ? buf_read_all(&b, STDIN_FILENO, e) : buf_read_file(&b, path, e);

    if (rc < 0 && !standard)
        return rc;
    if (rc == 0)
        rc = saved_text_clean(a, b.data, b.size, ret, e);
    return rc < 0 ? err_wrap(e, rc, "%s", standard ? "standard input" : path) : 0;
}

int saved_file_append(struct buf *b, const char *path, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *text = NULL;
    int rc = saved_file_read(&a, path, &text, e);

    if (rc == 0 && text[0] != '\0' && buf_printf(b, "%s\n", text) < 0)
        return err_set(e, ERR_TOO_BIG, "%s is longer than %zu bytes", path, b->size_max);
    return rc;
}
