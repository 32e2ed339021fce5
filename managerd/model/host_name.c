#include "managerd/model/host_name.h"

#include <stddef.h>
#include <string.h>

#include "common/text.h"

#define ALNUM "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

void host_name_clean(const char *name, char ret[HOST_NAME_CHARS + 1])
{
    size_t used = 0;

    for (const char *p = name; *p != '\0' && used < HOST_NAME_CHARS; p += text_prefix(p, 1)) {
        ret[used] = strchr(used == 0 ? ALNUM : ALNUM "-_.", *p) != NULL ? *p : '_';
        used++;
    }
    ret[used] = '\0';
}
