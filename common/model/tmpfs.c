#include "common/model/tmpfs.h"

#include <string.h>

enum { DIGITS_MAX = 10 };

static bool is_number_between(const char *option, const char *before, const char *after)
{
    if (strncmp(option, before, strlen(before)) != 0)
        return false;
    const char *number = option + strlen(before);
    size_t digits = strspn(number, "0123456789");

    return digits > 0 && digits <= DIGITS_MAX && strcmp(number + digits, after) == 0;
}

bool tmpfs_is_kernel_option(const char *option)
{
    return is_number_between(option, "uid=", "") || is_number_between(option, "gid=", "") ||
           is_number_between(option, "nr_inodes=", "") || is_number_between(option, "size=", "%");
}
