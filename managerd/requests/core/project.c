/* Begins, ends and reads the protection of a project or stack. */
#include <string.h>

#include "managerd/access/core/access.h"
#include "managerd/model/control.h"
#include "managerd/model/protected.h"
#include "managerd/store/revisions.h"

enum { PROJECTS_MAX = 1000, NAME_BYTES_MAX = 255 };

int control_project_protect(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ProjectProtectRequest *req = (const Skep__ProjectProtectRequest *)request;
    const struct store *s = env->core->store;
    const Skep__History *h = revisions_of_stack(s, req->name);
    Skep__Project project = SKEP__PROJECT__INIT;
    struct id id = protected_id(req->name);

    (void)subject; /* the answer is empty */
    if (req->name[0] == '\0' || strlen(req->name) > NAME_BYTES_MAX)
        return err_set(e, ERR_INVALID, "name: it must have 1 to %d bytes", NAME_BYTES_MAX);
    if (req->protect == (protected_project(s, req->name) != NULL))
        return 0;
    if (!req->protect) {
        store_tx_remove(tx, SKEP__KIND__KIND_PROJECT, id.s, 0);
        return 0;
    }
    if (store_count(s, SKEP__KIND__KIND_PROJECT) >= PROJECTS_MAX)
        return err_set(e, ERR_PRECONDITION,
                       "the cluster already protects %d projects; deploy one of them with "
                       "'protect: false' first",
                       PROJECTS_MAX);
    project.id = id.s;
    project.name = req->name;
    if (h != NULL) {
        project.seen_number = h->entries[h->n_entries - 1]->number;
        project.seen_changed = h->changed;
    }
    store_tx_create(tx, &project.base);
    return 0;
}

int control_project_get(const struct control_env *env, const ProtobufCMessage *request,
                        const struct control_subject *subject, ProtobufCMessage **ret_answer,
                        struct err *e)
{
    const char *name = ((const Skep__ProjectGetRequest *)request)->name;
    const Skep__History *h = revisions_of_stack(env->core->store, name);
    Skep__ProjectGetResponse *answer = MESSAGE_NEW(env->arena, project_get_response);

    (void)subject; /* it is a read, which cannot fail */
    (void)e;
    if (access_has_stack(env->who, name))
        answer->project = (Skep__Project *)protected_project(env->core->store, name);
    answer->unseen =
        answer->project != NULL && answer->project->seen_changed != (h != NULL ? h->changed : 0);
    *ret_answer = &answer->base;
    return 0;
}
