#include "managerd/store/host_name.h"

#include <stddef.h>
#include <string.h>

#define ALNUM "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

void host_name_clean(const char *name, char ret[HOST_NAME_CHARS + 1])
{
    size_t used = 0;

    for (const char *p = name; *p != '\0' && used < HOST_NAME_CHARS; p++) {
        if (((unsigned char)*p & 0xc0) == 0x80)
            continue; /* a UTF-8 continuation byte */
        ret[used] = strchr(used == 0 ? ALNUM : ALNUM "-_.", *p) != NULL ? *p : '_';
        used++;
    }
    ret[used] = '\0';
}
