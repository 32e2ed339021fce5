#include "common/model/ps_args.h"

#include <string.h>

#include "common/mem.h"

#define LIKE_EF "ps_args=-eo+user%3DUID+-o+pid,ppid,c,stime,tname,time,ucmd"
#define LIKE_AUX "ps_args=-eo+user,pid,pcpu,pmem,vsz,rss,tname,stat,start_time,bsdtime,comm"

/* Compares whole queries, so that no second parameter or other spelling reaches the engine. */
char *ps_args_restrict(const char *path)
{
    static const struct {
        const char *asked, *sent;
    } queries[] = {
        { "", LIKE_EF },        { "ps_args=", LIKE_EF },     { "ps_args=-ef", LIKE_EF },
        { LIKE_EF, LIKE_EF },   { "ps_args=aux", LIKE_AUX }, { "ps_args=-aux", LIKE_AUX },
        { LIKE_AUX, LIKE_AUX },
    };
    size_t size = strcspn(path, "?");
    const char *query = path + size + (path[size] == '?');

    for (size_t i = 0; i < ARRAY_LEN(queries); i++) {
        if (strcmp(query, queries[i].asked) == 0)
            return xasprintf("%.*s?%s", (int)size, path, queries[i].sent);
    }
    return NULL;
}
