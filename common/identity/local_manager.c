#include "common/identity/local_manager.h"

#include <stdio.h>
#include <unistd.h>

#include "common/buf.h"

#define FILE_NAME "manager-address"

int local_manager_publish(const char *run_dir, const char *advertised, const char *local,
                          struct err *e)
{
    CLEANUP_FREE char *text = xasprintf("%s %s\n", advertised, local);

    return buf_replace_file(run_dir, FILE_NAME, text, e);
}

void local_manager_withdraw(const char *run_dir)
{
    CLEANUP_FREE char *path = xasprintf("%s/" FILE_NAME, run_dir);

    (void)unlink(path); /* it may be missing */
}

struct local_manager local_manager_read(const char *run_dir)
{
    struct local_manager m;
    CLEANUP_FREE char *path = xasprintf("%s/" FILE_NAME, run_dir);
    CLEANUP_BUF struct buf text = BUF_INIT(sizeof(m));

    static_assert(IDENTITY_ADDRESS_CHARS_MAX == 127, "the widths in the format below");
    if (buf_read_file(&text, path, NULL) < 0 ||
        sscanf(buf_str(&text), "%127s %127s", m.advertised, m.local) != 2)
        return (struct local_manager){ .advertised = "" };
    return m;
}
