/* Treats the lists of a deployer's grants alike, and words them as options of `ctl user`. Pure. */
#ifndef SKEP_COMMON_MODEL_GRANTS_H
#define SKEP_COMMON_MODEL_GRANTS_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/access.pb-c.h"

/* With this label, an admin lets a service's deployers keep the objects of other stacks. */
#define GRANTS_SHARE_LABEL "io.skep.shared-objects"

enum { GRANTS_BYTES_MAX = 8192 };  /* packed */
enum { CLUSTER_USERS_MAX = 1000 }; /* with valid or revoked certificates */

enum grant { GRANT_STACK, GRANT_DOMAIN, GRANT_PORT, GRANT_PATH, GRANT_REPOSITORY, GRANT_KINDS };

/* One list of a Grants message, into which it points. */
struct grant_list {
    const char *option;
    size_t *count;
    char ***items;
};
struct grant_list grant_list(const Skep__Grants *g, enum grant kind);

/* Appends a copy of the value, unless the list has it. */
void grants_add(struct arena *a, Skep__Grants *g, enum grant kind, const char *value);
/* Returns the grants of `wanted` that `held` does not list, or NULL if there are none. */
Skep__Grants *grants_beyond(struct arena *a, const Skep__Grants *wanted, const Skep__Grants *held);
/* Returns " --stack shop --port 80", quoted for a shell; "" for NULL. */
const char *grants_as_options(struct arena *a, const Skep__Grants *g);
/* Returns the same with --repository, the former name of --image-repository, because programs read
 * the audit log. */
const char *grants_as_audited(struct arena *a, const Skep__Grants *g);
/* Returns "admin", "viewer" or "deployer". */
const char *grants_role_name(const Skep__Grants *deployer, bool read_only);

#endif
