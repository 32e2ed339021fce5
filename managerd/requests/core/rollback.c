#include "managerd/requests/core/rollback.h"

#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/registry_name.h"
#include "common/model/service.h"
#include "common/model/title.h"
#include "managerd/model/protected.h"
#include "managerd/model/release.h"
#include "managerd/model/restores.h"
#include "managerd/model/routes.h"
#include "managerd/model/way_back.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"

/* ---- what stays as it is ---- */

/* Gives a reference the version that the service has now, or else the one that its name means. */
static void keep_secret(const struct store *s, const Skep__Service *now, Skep__SecretReference *r)
{
    const Skep__ContainerSpec *c = now != NULL ? now->spec->task->container : NULL;
    const ProtobufCMessage *named = file_find(s, SKEP__KIND__KIND_SECRET, r->secret_name);

    if (named != NULL)
        r->secret_id = (char *)object_id(named);
    for (size_t i = 0; c != NULL && i < c->n_secrets; i++) {
        if (file_names_match(c->secrets[i]->secret_name, r->secret_name) &&
            strcmp(c->secrets[i]->file->name, r->file->name) == 0) {
            r->secret_id = c->secrets[i]->secret_id;
            r->secret_name = c->secrets[i]->secret_name;
        }
    }
}

Skep__ServiceSpec *rollback_spec(const struct control_env *env, const struct rollback_keep *keep,
                                 const Skep__ServiceSpec *then)
{
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)message_clone_arena(env->arena, &then->base);
    const Skep__ContainerSpec *c = spec->task->container;

    if (keep->replicas && keep->of != NULL && keep->of->spec->mode_case == spec->mode_case &&
        spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        spec->replicated->replicas = keep->of->spec->replicated->replicas;
    for (size_t i = 0; keep->secrets && i < c->n_secrets; i++)
        keep_secret(env->core->store, keep->of, c->secrets[i]);
    return spec;
}

/* Returns what `then` has in place of a volume that is written to, or NULL. */
static const char *replacement_of(const Skep__Mount *m, const Skep__ContainerSpec *then)
{
    for (size_t i = 0; i < then->n_mounts; i++) {
        const Skep__Mount *other = then->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__VOLUME && m->source[0] != '\0' && !m->read_only &&
            strcmp(other->target, m->target) == 0 && other->source[0] != '\0' &&
            strcmp(other->source, m->source) != 0)
            return other->source;
    }
    return NULL;
}

void rollback_warn(const struct control_env *env, const Skep__ServiceSpec *now,
                   const Skep__ServiceSpec *then, struct control_subject *subject)
{
    const Skep__ContainerSpec *c = then->task->container;

    if (routes_lose_protection(now, then) && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena,
            "the routes of service %s lose their password or their allowed addresses; set them "
            "again with --https-basic-auth or --https-allow-add",
            then->annotations->name);
    for (size_t i = 0; now != NULL && i < now->task->container->n_mounts; i++) {
        const Skep__Mount *m = now->task->container->mounts[i];
        const char *other = replacement_of(m, c);

        if (other != NULL && subject->warning_count < CONTROL_WARNINGS_MAX)
            subject->warnings[subject->warning_count++] = arena_printf(
                env->arena,
                "Warning: service %s returns to %s at %s, which lacks what it has written to "
                "volume %s; that volume stays",
                then->annotations->name, other, m->target, m->source);
    }
    for (size_t i = 0; i < c->n_secrets && subject->warning_count < CONTROL_WARNINGS_MAX; i++) {
        const char *id = c->secrets[i]->secret_id;
        const ProtobufCMessage *secret = store_get(env->core->store, SKEP__KIND__KIND_SECRET, id);

        if (secret != NULL && !file_is_current(secret) && !file_is_used(now, id))
            subject->warnings[subject->warning_count++] = arena_printf(
                env->arena,
                "service %s returns to %s, an old version of that secret; a rollback with "
                "--keep-secrets avoids this",
                then->annotations->name, object_name(secret));
    }
}

void rollback_warn_of_retry(const struct control_env *env, const Skep__Service *service,
                            struct control_subject *subject)
{
    const struct store *s = env->core->store;

    if (protected_service(s, service->spec) != NULL && !service_in_rollback(service) &&
        !release_same_tasks(store_service(s, service->id)->spec, service->spec) &&
        release_was_only_tried(s, service, service->spec) &&
        subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena, "Warning: service %s gets a version that has not passed before",
            service->spec->annotations->name);
}

/* ---- finding ---- */

static int need_level(const struct store *s, struct err *e)
{
    if (level_of_cluster(s) >= LEVEL_4)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "the history needs feature level %d; 'ctl info' says why the cluster does not "
                   "have it yet",
                   LEVEL_4);
}

static int find_of_stack(const struct store *s, const char *stack, struct arena *a,
                         const Skep__History **ret, struct err *e)
{
    *ret = revisions_assemble(s, stack, a);
    if (*ret != NULL)
        return 0;
    int rc = need_level(s, e);

    return rc < 0 ? rc
                  : err_set(e, ERR_NOT_FOUND,
                            "stack %.64s not found; 'ctl stack ls' lists the stacks", stack);
}

static int find_of_service(const struct store *s, const ProtobufCMessage *service,
                           const Skep__History **ret, struct err *e)
{
    *ret = revisions_of_service(s, object_id(service));
    if (*ret != NULL)
        return 0;
    int rc = need_level(s, e);

    return rc < 0 ? rc
                  : err_set(e, ERR_NOT_FOUND,
                            "service %s has no history; it begins with its next update",
                            object_name(service));
}

int rollback_find_history(const struct store *s, const char *ref, struct arena *a,
                          const ProtobufCMessage **ret, struct err *e)
{
    static const char of_stack[] = "stack/", of_service[] = "service/";
    const ProtobufCMessage *service = NULL;
    const Skep__History *h = NULL;
    int rc;

    if (strncmp(ref, of_stack, strlen(of_stack)) == 0) {
        rc = find_of_stack(s, ref + strlen(of_stack), a, &h, e);
    } else if (strncmp(ref, of_service, strlen(of_service)) == 0) {
        rc = store_resolve(s, SKEP__KIND__KIND_SERVICE, ref + strlen(of_service), &service, e);
        if (rc == 0)
            rc = find_of_service(s, service, &h, e);
    } else {
        return err_set(e, ERR_NOT_FOUND, "history %.64s not found; write service/REF or stack/NAME",
                       ref);
    }
    if (rc == 0)
        *ret = (const ProtobufCMessage *)h;
    return rc;
}

/* Returns NULL with e set if the history does not have the revision. */
static const Skep__HistoryEntry *find_entry(const Skep__History *h, uint64_t number, struct err *e)
{
    const Skep__HistoryEntry *last = h->entries[h->n_entries - 1];
    const char *word = h->stack[0] != '\0' ? "stack" : "service";
    const char *name = h->stack[0] != '\0' ? h->stack : last->members[0]->name;

    for (size_t i = 0; i < h->n_entries; i++) {
        if (h->entries[i]->number == number && h->entries[i]->n_members > 0)
            return h->entries[i];
    }
    (void)err_set(e, ERR_NOT_FOUND,
                  "%s %.64s has no revision %" PRIu64 "; choose one from %" PRIu64 " to %" PRIu64,
                  word, name, number, h->entries[0]->number, last->number);
    return NULL;
}

static int refuse_gone(const Skep__HistoryMember *m, const char *word, const char *name,
                       struct err *e)
{
    return err_set(e, ERR_PRECONDITION,
                   "service %s used a version of %s %s that has been removed or destroyed; choose "
                   "another revision, or deploy the old settings with the current %s",
                   m->name, word, name, word);
}

static int spec_of(const struct control_env *env, const struct rollback_keep *keep,
                   const Skep__HistoryMember *m, const Skep__ServiceSpec **ret, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Revision *revision = store_revision(s, m->service_id, m->spec_version);

    if (revision == NULL)
        return err_set(e, ERR_NOT_FOUND, "the spec of service %s is gone", m->name);
    const Skep__ServiceSpec *spec = rollback_spec(env, keep, revision->spec);
    const Skep__TaskSpec *t = spec->task;

    for (size_t i = 0; i < t->container->n_secrets; i++) {
        if (store_get(s, SKEP__KIND__KIND_SECRET, t->container->secrets[i]->secret_id) == NULL)
            return refuse_gone(m, "secret", t->container->secrets[i]->secret_name, e);
    }
    for (size_t i = 0; i < t->container->n_configs; i++) {
        if (store_get(s, SKEP__KIND__KIND_CONFIG, t->container->configs[i]->config_id) == NULL)
            return refuse_gone(m, "config", t->container->configs[i]->config_name, e);
    }
    for (size_t i = 0; i < t->n_networks; i++) {
        if (store_get(s, SKEP__KIND__KIND_NETWORK, t->networks[i]->target) == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "service %s used network %s, which has been removed; choose another "
                           "revision, or deploy the old settings with a new network",
                           m->name, t->networks[i]->target);
    }
    *ret = spec;
    return 0;
}

static int refuse_revision(struct err *e, int rc, uint64_t number)
{
    return err_wrap(e, rc, "cannot roll back to revision %" PRIu64, number);
}

int rollback_find_spec(const struct control_env *env, const struct rollback_keep *keep,
                       uint64_t number, const Skep__ServiceSpec **ret, struct err *e)
{
    const Skep__History *h = NULL;
    int rc = find_of_service(env->core->store, &keep->of->base, &h, e);

    if (h == NULL)
        return rc;
    const Skep__HistoryEntry *entry = find_entry(h, number, e);

    if (entry == NULL)
        return -ERR_NOT_FOUND;
    rc = spec_of(env, keep, entry->members[0], ret, e);
    return rc < 0 ? refuse_revision(e, rc, number) : 0;
}

/* ---- registry credentials ---- */

static bool has_credentials_for(const Skep__ServiceSpec *spec, const char *image)
{
    char own[REGISTRY_NAME_BYTES_MAX], wanted[REGISTRY_NAME_BYTES_MAX];

    registry_name_of_image(spec->task->container->image, own);
    registry_name_of_image(image, wanted);
    return spec->task->container->registry_auth[0] != '\0' && strcmp(own, wanted) == 0;
}

bool rollback_renew_credentials(const struct store *s, const Skep__Service *service,
                                Skep__ServiceSpec *spec)
{
    const Skep__History *h = revisions_of_service(s, service->id);
    Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0;) {
        const Skep__HistoryEntry *entry = h->entries[i];
        const Skep__Revision *r =
            entry->n_members > 0 ? store_revision(s, service->id, entry->members[0]->spec_version)
                                 : NULL;

        if (r != NULL && has_credentials_for(r->spec, c->image)) {
            c->registry_auth = r->spec->task->container->registry_auth;
            return true;
        }
    }
    return false;
}

/* Replaces the credentials of a removed service, which no deployment has renewed since, by those of
 * the stack's service that was changed last. A service without credentials gets none. */
static void renew_from_stack(const struct store *s, const Skep__HistoryEntry *now,
                             Skep__ContainerSpec *c)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < now->n_members && c->registry_auth[0] != '\0'; i++) {
        const Skep__Service *other = store_service(s, now->members[i]->service_id);

        if (other != NULL && other->meta->spec_version > newest &&
            has_credentials_for(other->spec, c->image)) {
            newest = other->meta->spec_version;
            c->registry_auth = other->spec->task->container->registry_auth;
        }
    }
}

/* ---- a stack's rollback ---- */

struct stack_rollback {
    const struct control_env *env;
    const char *stack;
    struct store_tx *tx;
    struct control_subject *subject;
    const Skep__StackRollbackRequest *request;
    const struct rollback_choice *choice; /* NULL: an operator asks */
};

static bool takes_part(const struct stack_rollback *b, const Skep__Service *now,
                       const Skep__ServiceSpec *then)
{
    return b->choice == NULL || b->choice->returns == NULL ||
           b->choice->returns(b->choice->ctx, now, (Skep__ServiceSpec *)then);
}

/* Tells whether an operator's rollback leaves a migration as it is. m is NULL if `then` lacks it.
 * It does not if code of `then` could start without its own. A job's history shows no failure. */
static bool migration_stays(const struct stack_rollback *b, const Skep__Service *now,
                            const Skep__HistoryEntry *then, const Skep__HistoryMember *m)
{
    const struct store *s = b->env->core->store;
    const Skep__Revision *r = m != NULL ? store_revision(s, m->service_id, m->spec_version) : NULL;

    if (b->choice != NULL || now == NULL || protected_service(s, now->spec) == NULL ||
        !way_back_runs_once(s, now, m != NULL ? m->spec_version : 0) ||
        (r != NULL && revisions_same_unforced(now->spec, r->spec)))
        return false;
    for (size_t i = 0; r != NULL && i < then->n_members; i++) {
        const Skep__HistoryMember *o = then->members[i];
        const Skep__Revision *code = store_revision(s, o->service_id, o->spec_version);
        const Skep__Service *user = store_service(s, o->service_id);

        if (o != m && code != NULL && code->spec->n_depends_on > 0 &&
            (user == NULL || service_is_job(user->spec) || way_back_runs_once(s, user, 0)
                 ? m->changed &&
                       (service_is_job(r->spec) || !release_has_completed(s, now, r->spec))
                 : !release_has_completed(s, user, code->spec)))
            return false;
    }
    if (b->subject->warning_count < CONTROL_WARNINGS_MAX)
        b->subject->warnings[b->subject->warning_count++] =
            arena_printf(b->env->arena, "service %s stays as it is%s", object_name(&now->base),
                         m != NULL ? ", so that its former version does not run" : "");
    return true;
}

/* Returns the service that has the member's name now; NULL if it has to be created. */
static int find_holder(const struct stack_rollback *b, const Skep__HistoryMember *m,
                       const Skep__Service **ret, struct err *e)
{
    const Skep__Service *holder = store_service_named(b->env->core->store, m->name);
    const char *stack = holder != NULL ? revisions_stack_name(holder->spec) : NULL;

    if (holder != NULL && strcmp(holder->id, m->service_id) != 0 &&
        (stack == NULL || strcmp(stack, b->stack) != 0))
        return err_set(e, ERR_EXISTS,
                       "a service outside the stack now has the name %s; first remove %s", m->name,
                       title_of_service(holder->spec).s);
    *ret = holder;
    return 0;
}

static int restore_member(const struct stack_rollback *b, const Skep__HistoryEntry *now,
                          const Skep__HistoryEntry *then, const Skep__HistoryMember *m,
                          struct err *e)
{
    Skep__ServiceUpdateRequest update = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__ServiceCreateRequest create = SKEP__SERVICE_CREATE_REQUEST__INIT;
    struct rollback_part part = { .stack = b->stack };
    struct control_env env = *b->env;
    struct control_subject own = { 0 };
    const Skep__Service *holder = NULL;
    int rc = find_holder(b, m, &holder, e);
    const struct rollback_keep keep = { holder, b->request->keep_replicas,
                                        b->request->keep_secrets };

    if (rc == 0 && !migration_stays(b, holder, then, m) &&
        (holder == NULL || takes_part(b, holder, NULL)))
        rc = spec_of(&env, &keep, m, &part.spec, e);
    if (rc < 0 || part.spec == NULL || !takes_part(b, holder, part.spec) ||
        (holder != NULL && revisions_same_unforced(holder->spec, part.spec)))
        return rc;
    if (b->choice != NULL) {
        part.message = b->choice->message;
        part.stack = b->choice->partial ? NULL : b->stack;
    }
    env.rollback = &part;
    if (holder != NULL && holder->spec->mode_case == part.spec->mode_case) {
        update.id = holder->id;
        update.rollback = b->choice == NULL || !b->choice->deploys;
        update.spec = (Skep__ServiceSpec *)part.spec;
        rc = control_service_update(&env, &update.base, b->tx, &own, e);
    } else {
        if (holder != NULL) /* a service cannot change its mode */
            store_tx_remove(b->tx, SKEP__KIND__KIND_SERVICE, holder->id, 0);
        create.spec = (Skep__ServiceSpec *)message_clone_arena(env.arena, &part.spec->base);
        if (holder == NULL || !rollback_renew_credentials(env.core->store, holder, create.spec))
            renew_from_stack(env.core->store, now, create.spec->task->container);
        create.no_completions = true;
        rc = control_service_create(&env, &create.base, b->tx, &own, e);
        rollback_warn(&env, holder != NULL ? holder->spec : NULL, part.spec, &own);
    }
    for (size_t i = 0; i < own.warning_count && b->subject->warning_count < CONTROL_WARNINGS_MAX;
         i++)
        b->subject->warnings[b->subject->warning_count++] = own.warnings[i];
    return rc < 0 ? err_wrap(e, rc, "service %s", m->name) : 0;
}

static bool has_name(const Skep__HistoryEntry *entry, const char *name)
{
    for (size_t i = 0; i < entry->n_members; i++) {
        if (strcmp(entry->members[i]->name, name) == 0)
            return true;
    }
    return false;
}

static int restore_all(const struct stack_rollback *b, const Skep__HistoryEntry *now,
                       const Skep__HistoryEntry *then, struct err *e)
{
    enum { HEAD_BYTES = 1024 }; /* what is added to a transaction when it is proposed */
    int rc = 0;

    for (size_t i = 0; i < now->n_members; i++) {
        const Skep__Service *old = store_service(b->env->core->store, now->members[i]->service_id);

        if (!has_name(then, now->members[i]->name) && takes_part(b, old, NULL) &&
            !migration_stays(b, old, then, NULL))
            store_tx_remove(b->tx, SKEP__KIND__KIND_SERVICE, now->members[i]->service_id, 0);
    }
    for (size_t i = 0; rc == 0 && i < then->n_members; i++)
        rc = restore_member(b, now, then, then->members[i], e);
    if (rc == 0 && (store_tx_action_count(b->tx) > STORE_TX_ACTIONS_MAX ||
                    skep__transaction__get_packed_size(store_tx_message(b->tx)) >
                        STORE_TX_BYTES_MAX - HEAD_BYTES))
        return err_set(e, ERR_TOO_BIG,
                       "the changes exceed %d bytes; roll back some of the services with "
                       "'ctl service rollback --to' first",
                       STORE_TX_BYTES_MAX);
    return rc;
}

int control_stack_rollback(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__StackRollbackRequest *req = (const Skep__StackRollbackRequest *)request;
    const struct stack_rollback b = { env, req->stack, tx, subject, req, NULL };
    Skep__Origin expected = SKEP__ORIGIN__INIT;
    const Skep__History *h = NULL;
    int rc = find_of_stack(env->core->store, req->stack, env->arena, &h, e);

    if (h == NULL)
        return rc;
    expected.stack = req->stack;
    expected.expect_changed = req->expect_changed != 0 ? req->expect_changed : h->changed;
    rc = revisions_check(env->core->store, &expected, e);
    if (rc < 0 || (rc = restore_check_stack(env->core->store, req->stack, e)) < 0)
        return rc;
    const Skep__HistoryEntry *then = find_entry(h, req->number, e);

    if (then == NULL)
        return -ERR_NOT_FOUND;
    subject->warning_count = 0; /* a change can be computed more than once */
    store_tx_restores(tx, h, req->number);
    rc = restore_all(&b, h->entries[h->n_entries - 1], then, e);
    return rc < 0 ? refuse_revision(e, rc, req->number) : 0;
}

int rollback_release(const struct control_env *env, const Skep__History *h,
                     const struct rollback_choice *choice, struct store_tx *tx, struct err *e)
{
    Skep__StackRollbackRequest request = SKEP__STACK_ROLLBACK_REQUEST__INIT;
    struct control_subject subject = { 0 };
    const struct stack_rollback b = { env, h->stack, tx, &subject, &request, choice };
    const Skep__HistoryEntry *then = find_entry(h, choice->number, e);

    if (then == NULL)
        return -ERR_NOT_FOUND;
    request.keep_replicas = true;
    if (!choice->deploys)
        store_tx_restores(tx, h, choice->number);
    return restore_all(&b, h->entries[h->n_entries - 1], then, e);
}

int control_stack_rolled_back(const struct control_env *env, const ProtobufCMessage *request,
                              const struct control_subject *subject, ProtobufCMessage **ret_answer,
                              struct err *e)
{
    Skep__StackRollbackResponse *answer = MESSAGE_NEW(env->arena, stack_rollback_response);

    (void)request; /* everything is in the subject */
    (void)e;
    answer->warnings = (char **)subject->warnings;
    answer->n_warnings = subject->warning_count;
    *ret_answer = &answer->base;
    return 0;
}
