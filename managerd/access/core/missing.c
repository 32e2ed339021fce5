#include "managerd/access/core/missing.h"

#include "common/message.h"
#include "managerd/access/core/scope.h"
#include "proto/control.pb-c.h"

static void find_in_spec(struct scope c, const Skep__ServiceSpec *spec, const char *id)
{
    const Skep__Service *old = id_valid(id) ? store_service(c.store, id) : NULL;

    if (spec == NULL || spec->task == NULL || spec->task->container == NULL ||
        (old != NULL && !scope_has(&c, &old->base)))
        return;
    const char *stack = access_stack_label(spec->annotations);

    if (stack[0] != '\0' && !scope_has_stack(&c, stack))
        scope_lack(&c, GRANT_STACK, stack);
    if (old != NULL) {
        c.old = old->spec;
        scope_find_paths(&c, old->spec); /* only who may enter a service may change it */
    }
    scope_find_paths(&c, spec);
    scope_find_published(&c, spec);
    (void)scope_check_image(&c, spec, NULL);
}

static bool find_in_transaction(const struct scope *c, const struct store_tx *tx)
{
    const Skep__Transaction *t = store_tx_message(tx);
    bool found = false;

    for (size_t i = 0; i < t->n_actions; i++) {
        const Skep__StoreAction *action = t->actions[i];
        const Skep__Object *o = NULL;

        if (action->action_case == SKEP__STORE_ACTION__ACTION_CREATE)
            o = action->create;
        else if (action->action_case == SKEP__STORE_ACTION__ACTION_UPDATE)
            o = action->update;
        if (o == NULL || o->object_case != SKEP__OBJECT__OBJECT_SERVICE)
            continue;
        find_in_spec(*c, o->service->spec, o->service->id);
        found = true;
    }
    return found;
}

/* A service is invalid while its network is refused, and then only the request has its spec. */
static void find_in_request(const struct scope *c, const ProtobufCMessage *request)
{
    if (request->descriptor == &skep__service_create_request__descriptor) {
        find_in_spec(*c, ((const Skep__ServiceCreateRequest *)request)->spec, "");
    } else if (request->descriptor == &skep__service_update_request__descriptor) {
        const Skep__ServiceUpdateRequest *update = (const Skep__ServiceUpdateRequest *)request;

        find_in_spec(*c, update->spec, update->id);
    }
}

void access_missing_add(struct access_missing *m, const struct store *s,
                        const ProtobufCMessage *request, const struct store_tx *tx)
{
    if (m->grants == NULL)
        return;
    CLEANUP_ARENA struct arena scratch = { 0 };
    Skep__Grants all = m->lacking != NULL ? *m->lacking : (Skep__Grants)SKEP__GRANTS__INIT;
    size_t size = skep__grants__get_packed_size(&all);
    const struct scope c = { .store = s, .grants = m->grants, .arena = &scratch, .missing = &all };

    if (!find_in_transaction(&c, tx))
        find_in_request(&c, request);
    if (skep__grants__get_packed_size(&all) > size)
        m->lacking = (Skep__Grants *)message_clone_arena(m->arena, &all.base);
}
