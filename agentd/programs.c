#include "agentd/programs.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

char *programs_find(const char *name)
{
    static const char *const places[] = { ".", "../libexec/skep" };
    char self[4096] = "";

    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
        return NULL;
    char *slash = strrchr(self, '/');

    if (slash == NULL)
        return NULL;
    *slash = '\0';
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        CLEANUP_FREE char *path = xasprintf("%s/%s/%s", self, places[i], name);

        if (access(path, X_OK) == 0)
            return realpath(path, NULL);
    }
    return NULL;
}
