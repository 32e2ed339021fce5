#include "managerd/consensus/zone_file.h"

#include <stdio.h>
#include <string.h>

#include "common/buf.h"

#define ZONE_FOLDER "/usr/share/zoneinfo/"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-"

enum { NAME_CHARS_MAX = 64, FILE_BYTES_MAX = 64 << 10 };

/* Without dots a name cannot leave the folder. Names of zones begin with a capital letter, unlike
 * "localtime", which differs between hosts. */
static bool is_name(const char *name)
{
    size_t size = strspn(name, NAME_CHARACTERS);

    return name[0] >= 'A' && name[0] <= 'Z' && name[size] == '\0' && size <= NAME_CHARS_MAX;
}

int zone_file_load(const char *name, struct zone *ret, struct err *e)
{
    struct buf file = { .size_max = FILE_BYTES_MAX };
    char path[sizeof(ZONE_FOLDER) + NAME_CHARS_MAX];
    int rc = -ERR_INVALID;

    if (name[0] == '\0' || strcmp(name, "UTC") == 0) {
        memset(ret, 0, sizeof(*ret));
        return 0;
    }
    (void)snprintf(path, sizeof(path), ZONE_FOLDER "%.*s", NAME_CHARS_MAX, name);
    if (is_name(name) && buf_read_file(&file, path, e) == 0)
        rc = zone_parse(file.data, file.size, ret, e);
    buf_deinit(&file);
    if (rc < 0)
        return err_set(e, ERR_INVALID,
                       "unknown time zone \"%.64s\": use a name such as Europe/Berlin "
                       "('timedatectl list-timezones' lists them), and install tzdata on every "
                       "manager; old names such as US/Eastern may need tzdata-legacy",
                       name);
    return 0;
}
