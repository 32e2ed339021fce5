#include "ctl/ops/api_program.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

/* Looks beside ctl, as in the build tree, and then where `make install` puts the server. */
int api_program_find(struct arena *a, const char **ret, struct err *e)
{
    static const char *const places[] = { "skep-api", "../libexec/skep/skep-api" };
    char self[PATH_MAX] = "";

    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
        return err_errno(e, errno, "read /proc/self/exe");
    *strrchr(self, '/') = '\0';
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        *ret = arena_printf(a, "%s/%s", self, places[i]);
        if (access(*ret, X_OK) == 0)
            return 0;
    }
    return err_set(e, ERR_NOT_FOUND,
                   "the API server skep-api is neither in %.80s nor in %.80s/../libexec/skep; "
                   "install it with ctl",
                   self, self);
}
