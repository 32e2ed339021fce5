/* Gives the cluster's registry logins to the nodes that may have to pull. A login travels in the
 * assignment of a task that has not started. The task is sent again when it starts or ends, and
 * when the login changes, and the agent then replaces what it had. */
#include <string.h>

#include "managerd/model/image_use.h"
#include "managerd/model/registry_logins.h"
#include "managerd/store/each.h"
#include "managerd/tasks/core/dispatcher/internal.h"

/* A task that is READY pulls again if its image is pruned while it waits. */
static bool may_pull(const Skep__Task *t)
{
    return t != NULL && t->status != NULL && t->status->state <= SKEP__TASK_STATE__TASK_READY &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

static const char *auth_of(const struct store *s, const Skep__Cluster *cluster, const Skep__Task *t)
{
    if (cluster == NULL || cluster->n_registry_logins == 0 || !may_pull(t))
        return "";
    const Skep__Revision *r = store_task_revision(s, t);
    const Skep__RegistryLogin *login =
        registry_login_of_image(cluster, image_of_spec(r != NULL ? r->spec : NULL));

    return login != NULL ? login->auth : "";
}

const char *logins_for_task(const struct store *s, const Skep__Task *t)
{
    return auth_of(s, store_cluster(s), t);
}

void logins_add(const char *auth, Skep__TaskAssignment *as)
{
    if (as->registry_auth[0] == '\0')
        as->registry_auth = (char *)auth;
    else
        as->fallback_registry_auth = (char *)auth;
}

bool logins_expire(const struct store *s, const Skep__Task *before, const Skep__Task *after)
{
    return !may_pull(after) && logins_for_task(s, before)[0] != '\0';
}

static bool same_logins(const Skep__Cluster *a, const Skep__Cluster *b)
{
    if (a->n_registry_logins != b->n_registry_logins)
        return false;
    for (size_t i = 0; i < a->n_registry_logins; i++) {
        const Skep__RegistryLogin *x = a->registry_logins[i], *y = b->registry_logins[i];

        if (strcmp(x->registry, y->registry) != 0 || strcmp(x->auth, y->auth) != 0)
            return false;
    }
    return true;
}

void logins_mark(struct dispatcher *d, const Skep__Cluster *before, const Skep__Cluster *after)
{
    const struct store *s = d->index.store;

    if (before == NULL || after == NULL || same_logins(before, after))
        return;
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        if (t->node_id[0] != '\0' && strcmp(auth_of(s, before, t), auth_of(s, after, t)) != 0)
            assign_tell(d, t->node_id, t->id);
    }
}
