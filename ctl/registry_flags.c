/* Lists the options of the registry commands. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag registry_login_flags[] = {
    BOOL("from-docker", 0, "Take the credentials that docker has on this host"),
    STR("helper", 0, "name", NULL, "Get and renew the credentials with docker-credential-NAME on the managers", NULL),
    BOOL("no-verify", 0, "Store the credentials without trying them first"),
    BOOL("password-stdin", 0, "Take the password from standard input"),
    OPT("renew-every", FLAG_DURATION, "1h", "Time between runs of the helper"),
    STR("username", 'u', "string", NULL, "Username", NULL),
    END,
};

const struct flag registry_ls_flags[] = {
    FLAG_FORMAT(""),
    BOOL("quiet", 'q', "Only display the registries"),
    END,
};
/* clang-format on */
