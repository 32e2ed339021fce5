#include "ctl/ui/files.h"

#include <string.h>

#include "common/mem.h"

const struct ui_file *ui_file_find(const char *path)
{
    if (strcmp(path, "/") == 0)
        path = "/index.html";
    for (const struct ui_file *f = ui_files; f->path != NULL; f++) {
        if (strcmp(f->path, path) == 0)
            return f;
    }
    return NULL;
}

const char *ui_file_type(const struct ui_file *f)
{
    static const struct {
        const char *suffix, *type;
    } types[] = {
        { ".html", "text/html; charset=utf-8" },
        { ".css", "text/css; charset=utf-8" },
        { ".js", "text/javascript; charset=utf-8" },
        { ".svg", "image/svg+xml" },
    };
    const char *suffix = strrchr(f->path, '.');

    for (size_t i = 0; suffix != NULL && i < ARRAY_LEN(types); i++) {
        if (strcmp(suffix, types[i].suffix) == 0)
            return types[i].type;
    }
    return "application/octet-stream";
}
