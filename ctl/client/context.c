#include "ctl/client/context.h"

#include <pwd.h>
#include <unistd.h>

const char *context_author(struct arena *a, uid_t uid)
{
    enum { HOST_BYTES = 65, PASSWD_BYTES = 4096 };
    char host[HOST_BYTES] = "", texts[PASSWD_BYTES];
    struct passwd entry, *found = NULL;

    (void)gethostname(host, sizeof(host) - 1);
    if (getpwuid_r(uid, &entry, texts, sizeof(texts), &found) != 0 || found == NULL)
        return arena_printf(a, "%lu@%s", (unsigned long)uid, host);
    return arena_printf(a, "%s@%s", found->pw_name, host);
}
