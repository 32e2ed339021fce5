/* Computes a task's names on its networks. */
#include <inttypes.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/task_name.h"
#include "common/template/task_template.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { HOSTNAME_CHARS_MAX = 63 }; /* for a task; Linux's HOST_NAME_MAX is one more */

bool endpoint_name_valid(const char *name)
{
    size_t size = 0;

    for (; name[size] != '\0'; size++)
        if (size == HOSTNAME_CHARS_MAX || name[size] <= ' ' || name[size] > '~')
            return false;
    return size > 0;
}

/* Expands the hostname template as the task's node does (agentd/tasks/core/build.c); NULL on
 * failure. */
static char *expand(const struct store *s, const Skep__Task *t, const Skep__ServiceSpec *spec,
                    const char *name)
{
    CLEANUP_BUF struct buf out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX);
    const Skep__Node *node = store_node(s, t->node_id);
    const Skep__NodeDescription *d = node != NULL ? node->description : NULL;
    char slot[24];

    (void)snprintf(slot, sizeof(slot), "%" PRIu64, t->slot);
    const struct template_context c = {
        .service_id = t->service_id,
        .service_name = spec->annotations->name,
        .service_labels = spec->annotations->labels,
        .service_label_count = spec->annotations->n_labels,
        .node_id = t->node_id,
        .node_hostname = d != NULL ? d->hostname : "",
        .node_architecture = d != NULL && d->platform != NULL ? d->platform->architecture : "",
        .node_os = d != NULL && d->platform != NULL ? d->platform->os : "",
        .task_id = t->id,
        .task_name = name,
        .task_slot = t->slot != 0 ? slot : t->node_id,
    };
    const char *hostname = spec->task->container->hostname;

    if (template_expand(hostname, strlen(hostname), &c, &out, NULL) < 0 ||
        !endpoint_name_valid(buf_str(&out)))
        return NULL;
    return xstrdup(buf_str(&out));
}

void endpoint_names(const struct store *s, struct endpoint *ep, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(s, t);

    if (task_is_attached(t))
        ep->name = xstrdup(t->container_name);
    if (r == NULL || r->spec == NULL)
        return;
    const Skep__ContainerSpec *c = r->spec->task->container;
    char name[TASK_NAME_CHARS + 1];

    task_name(t, r->spec->annotations->name, name);
    ep->name = xstrdup(name);
    if (c != NULL && strstr(c->hostname, "{{") != NULL)
        ep->hostname = expand(s, t, r->spec, name);
    else if (c != NULL && c->hostname[0] != '\0')
        ep->hostname = xstrdup(c->hostname);
    ep->revision = object_ref(r);
    (void)endpoint_set_routes(ep, store_service(s, t->service_id)); /* its record is new */
    ep->compose = compose_rules_apply(r->spec);
}
