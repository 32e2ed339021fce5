/* Makes and lists versions of secrets and configs (managerd/store/secret_versions.h). The
 * orchestrator watches the rollout that a new version begins. */
#include "managerd/requests/core/secret_versions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "managerd/access/core/access.h"
#include "managerd/model/release.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/secret_rollout.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/validate.h"
#include "managerd/requests/core/https.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/secret_versions.h"

/* The updates of all services are one Raft entry, which has at most 4000 KiB. */
enum { PUT_BYTES_MAX = 3500 << 10, ACTION_BYTES = 512 };

/* ---- references ---- */

int control_file_resolve(const struct store *s, Skep__Kind kind, const char *ref,
                         const ProtobufCMessage **ret_file, struct err *e)
{
    if (!kind_is_file(kind))
        return err_set(e, ERR_INVALID, "kind: only secrets and configs have versions");
    const ProtobufCMessage *current = strchr(ref, '@') != NULL ? file_current(s, kind, ref) : NULL;

    if (current == NULL)
        return store_resolve(s, kind, ref, ret_file, e);
    const ProtobufCMessage *file = file_find(s, kind, ref);

    if (file == NULL)
        return control_file_version_missing(current, ref, ERR_NOT_FOUND, e);
    *ret_file = file;
    return 0;
}

const ProtobufCMessage *control_file_listed(struct arena *a, const Skep__ObjectFilter *filter,
                                            const ProtobufCMessage *file)
{
    for (size_t i = 0; i < filter->n_names; i++) {
        const char *name = filter->names[i];

        if (strchr(name, '@') != NULL && file_names_match(name, object_name(file)) &&
            strcasecmp(name, file_pinned_name(a, file)) == 0)
            return file_copy(a, file, file_pinned_name(a, file), file_version(file));
    }
    return file_is_current(file) ? file : NULL;
}

/* ---- a new version ---- */

struct content {
    ProtobufCBinaryData data;
    char *template_driver;
};

static struct content content_of(const ProtobufCMessage *file)
{
    if (object_kind(file) == SKEP__KIND__KIND_SECRET) {
        const Skep__SecretSpec *spec = ((const Skep__Secret *)file)->spec;

        return (struct content){ spec->data, spec->template_driver };
    }
    const Skep__ConfigSpec *spec = ((const Skep__Config *)file)->spec;

    return (struct content){ spec->data, spec->template_driver };
}

static bool same_content(const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    struct content x = content_of(a), y = content_of(b);

    return x.data.len == y.data.len && memcmp(x.data.data, y.data.data, x.data.len) == 0 &&
           strcmp(x.template_driver, y.template_driver) == 0;
}

/* Returns a validated copy of `base` with the request's data and labels, and the current name. */
static int requested_file(struct arena *a, const Skep__FileVersionPutRequest *req,
                          const ProtobufCMessage *base, ProtobufCMessage **ret, struct err *e)
{
    Skep__Annotations annotations =
        req->annotations != NULL ? *req->annotations : *object_annotations(base);
    char *driver =
        req->keep_template_driver ? content_of(base).template_driver : req->template_driver;
    ProtobufCMessage *file = arena_dup(a, base, base->descriptor->sizeof_message);
    Skep__SecretSpec secret = SKEP__SECRET_SPEC__INIT;
    Skep__ConfigSpec config = SKEP__CONFIG_SPEC__INIT;

    annotations.name =
        arena_printf(a, "%.*s", (int)strcspn(object_name(base), "@"), object_name(base));
    secret.annotations = config.annotations = &annotations;
    secret.data = config.data = req->data;
    secret.template_driver = config.template_driver = driver;
    int rc = req->kind == SKEP__KIND__KIND_SECRET
                 ? control_validate_secret(&secret, a, &((Skep__Secret *)file)->spec, e)
                 : control_validate_config(&config, a, &((Skep__Config *)file)->spec, e);

    if (rc == 0)
        *ret = file;
    return rc;
}

static const Skep__Service *next_service(const struct store *s, const Skep__Service *after)
{
    return (const Skep__Service *)store_after(s, SKEP__KIND__KIND_SERVICE,
                                              after != NULL ? after->id : "");
}

/* Refuses a second update while services are still on their way to the current version. */
static int check_no_rollout(const struct store *s, const ProtobufCMessage *current, struct err *e)
{
    const Skep__FileVersion *version = file_version(current);
    const char *word = object_kind_str(object_kind(current)), *name = object_name(current);

    if (version->rollout == NULL)
        return 0;
    if (version->rollout->failure[0] != '\0')
        return err_set(e, ERR_PRECONDITION,
                       "%s %s: version %" PRIu64 " has failed and is being rolled back; repeat the "
                       "command in a moment",
                       word, name, version->number);
    for (const Skep__Service *v = next_service(s, NULL); v != NULL; v = next_service(s, v)) {
        if (file_is_rolling_out(v, object_id(current)))
            return err_set(e, ERR_PRECONDITION,
                           "%s %s: service %s is still being updated to version %" PRIu64
                           "; wait for that update, or end it with ctl service rollback %s",
                           word, name, object_name(&v->base), version->number,
                           object_name(&v->base));
    }
    return 0;
}

/* Finds an older version with the wanted content that a service of the stack runs, as it does after
 * a rollback. Deploying the old file again then replaces no task. */
static const ProtobufCMessage *find_running(const struct store *s, const char *stack,
                                            const ProtobufCMessage *wanted)
{
    for (const Skep__Service *v = next_service(s, NULL); v != NULL; v = next_service(s, v)) {
        const char *id =
            file_stack_has(stack, v->spec->annotations) ? file_lagging_id(v->spec, wanted) : NULL;
        const ProtobufCMessage *old = id != NULL ? store_get(s, object_kind(wanted), id) : NULL;

        if (old != NULL && same_content(old, wanted))
            return old;
    }
    return NULL;
}

/* Tells whether any update of the service would fail: a task finds no node, or none stays up. */
static bool is_failing(const struct core_env *env, const Skep__Service *v)
{
    int64_t monitor = v->spec->update != NULL ? v->spec->update->monitor : 0;
    bool fails = false, works = false;
    struct store_iter it;

    if (v->run_state != SKEP__RUN_STATE__RUN_ACTIVE && service_is_paused(v))
        return true; /* its update stays paused, without trying the new version */

    for (const Skep__Task *t = store_service_tasks(env->store, v->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        Skep__TaskState state = t->status->state;
        bool wanted = t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
        bool just_restarted = t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED &&
                              env->wall_ns - t->running_at <= monitor;

        if (wanted && state == SKEP__TASK_STATE__TASK_PENDING && t->status->error[0] != '\0')
            return true;
        fails |= state == SKEP__TASK_STATE__TASK_FAILED ||
                 state == SKEP__TASK_STATE__TASK_REJECTED ||
                 (wanted && (t->status->unready || t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED));
        works |= wanted && task_serves(t) && !just_restarted;
        works |= state == SKEP__TASK_STATE__TASK_COMPLETE &&
                 (service_may_exit(v->spec) || service_is_job(v->spec));
    }
    return fails && !works;
}

/* Returns the rollout that `file` begins, or NULL if no service has to change. */
static Skep__FileRollout *new_rollout(const struct control_env *env, char *stack,
                                      const ProtobufCMessage *current, const ProtobufCMessage *file)
{
    const struct store *s = env->core->store;
    const Skep__FileRollout *unfinished = file_version(current)->rollout;
    const Skep__Service *v = next_service(s, NULL);

    while (v != NULL && file_lagging_id(v->spec, file) == NULL)
        v = next_service(s, v);
    if (v == NULL)
        return NULL;
    Skep__FileRollout *r = MESSAGE_NEW(env->arena, file_rollout);

    r->previous_id = arena_strdup(env->arena, object_id(current));
    if (unfinished != NULL && stack[0] != '\0' &&
        strcmp(unfinished->previous_id, object_id(file)) != 0)
        r->previous_id = unfinished->previous_id; /* the last version that worked */
    r->since_version = store_version(s);
    r->started_at = env->core->wall_ns;
    r->stack = stack;
    r->failing_ids =
        arena_array(env->arena, store_count(s, SKEP__KIND__KIND_SERVICE), sizeof(char *));
    /* A deployment is meant to repair its own services, so their failures always count. */
    for (; v != NULL; v = next_service(s, v)) {
        if (file_lagging_id(v->spec, file) != NULL &&
            !file_stack_has(stack, v->spec->annotations) && is_failing(env->core, v))
            r->failing_ids[r->n_failing_ids++] = v->id;
    }
    return r;
}

static int refuse_held(const Skep__Service *v, const ProtobufCMessage *file, struct err *e)
{
    bool canary = v->update_status->awaits_promotion || service_is_updating(v);

    return err_set(e, ERR_PRECONDITION, "%s %s: the update of service %s %s ctl service rollback",
                   object_kind_str(object_kind(file)), object_name(file), object_name(&v->base),
                   canary ? "has not been promoted; first run ctl service promote or"
                          : "is paused; first correct it, or end it with");
}

static int move_services(const struct control_env *env, const char *stack,
                         const ProtobufCMessage *file, struct store_tx *tx, struct err *e)
{
    const struct store *s = env->core->store;
    size_t bytes = message_measure(file).packed;

    for (const Skep__Service *v = next_service(s, NULL); v != NULL; v = next_service(s, v)) {
        if (file_lagging_id(v->spec, file) == NULL || file_stack_has(stack, v->spec->annotations))
            continue;
        /* The new version would bring that update to the remaining tasks. */
        bool held = release_is_held(v) && file_update_has_more(env->arena, s, v, file);

        if (held && v->run_state == SKEP__RUN_STATE__RUN_ACTIVE)
            return refuse_held(v, file, e);
        bytes += ACTION_BYTES +
                 control_service_follow(env, v,
                                        file_spec_moved(env->arena, v->spec, file, object_id(file)),
                                        held && service_is_paused(v), tx);
        if (bytes > PUT_BYTES_MAX || store_tx_action_count(tx) > STORE_TX_ACTIONS_MAX)
            return err_set(e, ERR_TOO_BIG,
                           "%s %s: one update can move only %zu of its services; pin the others to "
                           "a version first, and move them afterwards",
                           object_kind_str(object_kind(file)), object_name(file),
                           store_tx_action_count(tx) - 2);
    }
    return 0;
}

/* Gives `file` its id, and writes it as the current version. */
static int put_version(const struct control_env *env, const Skep__FileVersionPutRequest *req,
                       ProtobufCMessage *file, struct store_tx *tx, struct err *e)
{
    const struct store *s = env->core->store;
    const ProtobufCMessage *current = file_current(s, req->kind, object_name(file));
    const ProtobufCMessage *running = find_running(s, req->stack, file);
    Skep__FileVersion version = SKEP__FILE_VERSION__INIT;
    struct id id =
        running != NULL ? id_from_str(object_id(running)) : id_from_prng(env->core->prng);

    if (req->kind == SKEP__KIND__KIND_SECRET)
        ((Skep__Secret *)file)->id = arena_strdup(env->arena, id.s);
    else
        ((Skep__Config *)file)->id = arena_strdup(env->arena, id.s);
    version.last_number = file_version(current)->last_number + (running == NULL);
    version.number = running != NULL ? file_version(running)->number : version.last_number;
    version.replaces_id = arena_strdup(env->arena, object_id(current));
    version.rollout = new_rollout(env, req->stack, current, file);
    file = file_copy(env->arena, file, object_name(file), &version);
    if (running != NULL)
        store_tx_update(tx, file, object_meta(running)->version, 0);
    else
        store_tx_create(tx, file);
    return move_services(env, req->stack, file, tx, e);
}

static int check_put(const Skep__FileVersionPutRequest *req, const struct store *s,
                     const ProtobufCMessage *current, struct err *e)
{
    const char *word = object_kind_str(req->kind);

    if (req->stack[0] == '\0')
        return check_no_rollout(s, current, e);
    if (file_stack_has(req->stack, object_annotations(current)))
        return 0;
    return err_set(
        e, ERR_INVALID,
        "%s %s exists outside stack %.64s with other data, so only updates to Labels are "
        "allowed; declare it as external, or give it another name",
        word, object_name(current), req->stack);
}

int control_file_version_put(const struct control_env *env, const ProtobufCMessage *request,
                             struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__FileVersionPutRequest *req = (const Skep__FileVersionPutRequest *)request;
    const struct store *s = env->core->store;
    const ProtobufCMessage *current = NULL;
    ProtobufCMessage *file = NULL;
    int rc = control_file_resolve(s, req->kind, req->ref, &current, e);

    subject->id = (struct id){ 0 };
    if (rc < 0)
        return rc;
    if (strchr(req->ref, '@') != NULL || !file_is_current(current))
        return err_set(e, ERR_INVALID,
                       "%s %s is one version, and its data cannot change; give the name without a "
                       "number to make the next version",
                       object_kind_str(req->kind), file_pinned_name(env->arena, current));
    rc = requested_file(env->arena, req, current, &file, e);
    if (rc < 0)
        return rc;
    if (same_content(file, current)) {
        if (!message_equal(file, current)) /* the labels */
            store_tx_update(tx, file, object_meta(current)->version, 0);
        return 0;
    }
    rc = check_put(req, s, current, e);
    if (rc == 0)
        rc = https_check_file(env, file, e);
    if (rc == 0)
        rc = put_version(env, req, file, tx, e);
    if (rc == 0)
        subject->id = id_from_str(object_id(file));
    return rc;
}

/* ---- the list ---- */

static void add_users(const struct control_env *env, const ProtobufCMessage *file,
                      Skep__FileVersionInfo *info)
{
    const struct store *s = env->core->store;

    info->users =
        arena_array(env->arena, store_count(s, SKEP__KIND__KIND_SERVICE) + 1, sizeof(*info->users));
    for (const Skep__Service *v = next_service(s, NULL); v != NULL; v = next_service(s, v)) {
        bool mounted = file_is_used(v->spec, info->id);

        if (!mounted && !route_claims_uses(v->spec, object_kind(file), object_name(file)))
            continue;
        Skep__FileVersionUser *user = MESSAGE_NEW(env->arena, file_version_user);

        user->service_id = v->id;
        user->service_name = v->spec->annotations->name;
        user->pinned = mounted && !file_is_followed(v->spec, info->id);
        /* Routes take a version without an update, as jobs do, so clients must not wait for one. */
        user->job = !mounted || service_is_job(v->spec);
        info->users[info->n_users++] = user;
    }
}

static int compare_numbers(const void *a, const void *b)
{
    uint64_t x = (*(Skep__FileVersionInfo *const *)a)->version->number;
    uint64_t y = (*(Skep__FileVersionInfo *const *)b)->version->number;

    return (x > y) - (x < y);
}

static Skep__FileVersionListResponse *list_versions(const struct control_env *env,
                                                    const ProtobufCMessage *any)
{
    const struct store *s = env->core->store;
    const char *name = object_name(any);
    Skep__Kind kind = object_kind(any);
    Skep__FileVersionListResponse *out = MESSAGE_NEW(env->arena, file_version_list_response);

    out->name = arena_printf(env->arena, "%.*s", (int)strcspn(name, "@"), name);
    out->versions = arena_array(env->arena, store_count(s, kind), sizeof(*out->versions));
    for (const ProtobufCMessage *o = store_first(s, kind); o != NULL; o = store_next(s, o)) {
        if (!file_names_match(object_name(o), name))
            continue;
        Skep__FileVersionInfo *info = MESSAGE_NEW(env->arena, file_version_info);

        info->id = arena_strdup(env->arena, object_id(o));
        info->version = arena_dup(env->arena, file_version(o), sizeof(*info->version));
        info->created_at = object_meta(o)->created_at;
        info->current = file_is_current(o);
        add_users(env, o, info);
        out->versions[out->n_versions++] = info;
    }
    qsort(out->versions, out->n_versions, sizeof(*out->versions), compare_numbers);
    return out;
}

int control_file_version_list(const struct control_env *env, const ProtobufCMessage *request,
                              const struct control_subject *subject, ProtobufCMessage **ret_answer,
                              struct err *e)
{
    const Skep__FileVersionListRequest *req = (const Skep__FileVersionListRequest *)request;
    const ProtobufCMessage *file = NULL;
    int rc = control_file_resolve(env->core->store, req->kind, req->ref, &file, e);

    (void)subject; /* a read has none */
    if (rc == 0 && !access_sees(env->who, env->core->store, file))
        return err_set(e, ERR_NOT_FOUND, "%s %s not found", object_kind_str(req->kind), req->ref);
    if (rc == 0)
        *ret_answer = &list_versions(env, file)->base;
    return rc;
}

int control_file_version_stored(const struct control_env *env, const ProtobufCMessage *request,
                                const struct control_subject *subject,
                                ProtobufCMessage **ret_answer, struct err *e)
{
    const Skep__FileVersionPutRequest *req = (const Skep__FileVersionPutRequest *)request;
    /* The version that the request named may be gone by now. */
    const ProtobufCMessage *file = store_get(env->core->store, req->kind, subject->id.s);
    int rc =
        file != NULL ? 0 : control_file_resolve(env->core->store, req->kind, req->ref, &file, e);

    if (rc < 0)
        return rc;
    Skep__FileVersionListResponse *out = list_versions(env, file);

    out->put_id = arena_strdup(env->arena, subject->id.s);
    *ret_answer = &out->base;
    return 0;
}
