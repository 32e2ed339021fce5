#include "agentd/tasks/core/stand_in.h"

#include <string.h>

const char *stand_in_path(const char *path)
{
    static const char former[] = "/var/run";
    size_t size = sizeof(former) - 1;

    return strncmp(path, former, size) == 0 && (path[size] == '/' || path[size] == '\0') ? path + 4
                                                                                         : path;
}

bool stand_in_is_socket(const struct stand_in *s, const char *path)
{
    return s->engine_socket != NULL &&
           strcmp(stand_in_path(path), stand_in_path(s->engine_socket)) == 0;
}

const char *stand_in_below(const char *directory, const char *hidden)
{
    size_t size;

    directory = stand_in_path(directory);
    hidden = stand_in_path(hidden);
    size = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    return strncmp(hidden, directory, size) == 0 && hidden[size] == '/' ? hidden + size : "";
}
