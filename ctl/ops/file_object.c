#include "ctl/ops/file_object.h"

#include <string.h>

#include "ctl/model/kinds.h"

const char *file_object_word(Skep__Kind kind)
{
    return kind_row(kind)->name;
}

/* docker's words for a reference that names nothing. The manager explains a missing version. */
static int not_found(int rc, Skep__Kind kind, const char *ref, struct err *e)
{
    return rc == -ERR_NOT_FOUND && strchr(ref, '@') == NULL
               ? err_set(e, ERR_NOT_FOUND, "no such %s: %.80s", file_object_word(kind), ref)
               : rc;
}

/* ---- reading ---- */

bool file_object_from(const Skep__Object *o, struct file_object *ret)
{
    if (o->object_case == SKEP__OBJECT__OBJECT_SECRET && o->secret->spec != NULL)
        *ret = (struct file_object){ SKEP__KIND__KIND_SECRET, o->secret->id,
                                     o->secret->meta,         o->secret->spec->annotations,
                                     o->secret->spec->data,   o->secret->spec->template_driver };
    else if (o->object_case == SKEP__OBJECT__OBJECT_CONFIG && o->config->spec != NULL)
        *ret = (struct file_object){ SKEP__KIND__KIND_CONFIG, o->config->id,
                                     o->config->meta,         o->config->spec->annotations,
                                     o->config->spec->data,   o->config->spec->template_driver };
    else
        return false;
    return ret->annotations != NULL;
}

int file_object_get(struct context *c, Skep__Kind kind, const char *ref, struct file_object *ret,
                    struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, kind, ref, &o, e);

    if (rc == 0 && !file_object_from(o, ret))
        return err_set(e, ERR_PROTO, "managerd answered with something else than a %s",
                       file_object_word(kind));
    return not_found(rc, kind, ref, e);
}

/* ---- changing ---- */

static Skep__SecretSpec secret_spec(const struct file_object *f)
{
    Skep__SecretSpec spec = SKEP__SECRET_SPEC__INIT;

    spec.annotations = f->annotations;
    spec.data = f->data;
    if (f->template_driver != NULL)
        spec.template_driver = f->template_driver;
    return spec;
}

static Skep__ConfigSpec config_spec(const struct file_object *f)
{
    Skep__ConfigSpec spec = SKEP__CONFIG_SPEC__INIT;

    spec.annotations = f->annotations;
    spec.data = f->data;
    if (f->template_driver != NULL)
        spec.template_driver = f->template_driver;
    return spec;
}

static int no_answer(Skep__Kind kind, struct err *e)
{
    return err_set(e, ERR_PROTO, "managerd answered without the new %s", file_object_word(kind));
}

static int create_secret(struct context *c, const struct file_object *new, const char **ret_id,
                         struct err *e)
{
    Skep__SecretCreateRequest body = SKEP__SECRET_CREATE_REQUEST__INIT;
    Skep__SecretSpec spec = secret_spec(new);
    ProtobufCMessage *m = NULL;

    body.spec = &spec;
    int rc = context_send(c, METHOD(SECRET_CREATE), &body.base, &m, e);
    if (rc < 0)
        return rc;
    const Skep__Secret *secret = ((const Skep__SecretCreateResponse *)m)->secret;

    if (secret == NULL)
        return no_answer(new->kind, e);
    *ret_id = secret->id;
    return 0;
}

static int create_config(struct context *c, const struct file_object *new, const char **ret_id,
                         struct err *e)
{
    Skep__ConfigCreateRequest body = SKEP__CONFIG_CREATE_REQUEST__INIT;
    Skep__ConfigSpec spec = config_spec(new);
    ProtobufCMessage *m = NULL;

    body.spec = &spec;
    int rc = context_send(c, METHOD(CONFIG_CREATE), &body.base, &m, e);
    if (rc < 0)
        return rc;
    const Skep__Config *config = ((const Skep__ConfigCreateResponse *)m)->config;

    if (config == NULL)
        return no_answer(new->kind, e);
    *ret_id = config->id;
    return 0;
}

int file_object_create(struct context *c, const struct file_object *new, const char **ret_id,
                       struct err *e)
{
    return new->kind == SKEP__KIND__KIND_SECRET ? create_secret(c, new, ret_id, e)
                                                : create_config(c, new, ret_id, e);
}

int file_object_update(struct context *c, const struct file_object *new, struct err *e)
{
    Skep__SecretUpdateRequest secret = SKEP__SECRET_UPDATE_REQUEST__INIT;
    Skep__ConfigUpdateRequest config = SKEP__CONFIG_UPDATE_REQUEST__INIT;
    Skep__SecretSpec of_secret = secret_spec(new);
    Skep__ConfigSpec of_config = config_spec(new);

    secret.id = config.id = arena_strdup(c->arena, new->id);
    secret.spec_version = config.spec_version = new->meta != NULL ? new->meta->spec_version : 0;
    secret.spec = &of_secret;
    config.spec = &of_config;
    return new->kind == SKEP__KIND__KIND_SECRET
               ? context_send(c, METHOD(SECRET_UPDATE), &secret.base, NULL, e)
               : context_send(c, METHOD(CONFIG_UPDATE), &config.base, NULL, e);
}

static int take_versions(int rc, const ProtobufCMessage *m,
                         const Skep__FileVersionListResponse **ret, struct err *e)
{
    const Skep__FileVersionListResponse *list = (const Skep__FileVersionListResponse *)m;

    if (rc == -ERR_UNSUPPORTED)
        return err_set(e, ERR_UNSUPPORTED,
                       "the leader is too old for versions of secrets and configs; upgrade the "
                       "managers");
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list->n_versions; i++) {
        if (list->versions[i]->version == NULL)
            return err_set(e, ERR_PROTO, "managerd answered with a version that has no number");
    }
    *ret = list;
    return 0;
}

int file_object_put(struct context *c, const struct file_object *new, const char *stack,
                    const Skep__FileVersionListResponse **ret, struct err *e)
{
    Skep__FileVersionPutRequest body = SKEP__FILE_VERSION_PUT_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.kind = new->kind;
    body.ref = arena_strdup(c->arena, new->id);
    body.data = new->data;
    body.annotations = new->annotations;
    body.stack = arena_strdup(c->arena, stack);
    body.keep_template_driver = new->template_driver == NULL;
    if (new->template_driver != NULL)
        body.template_driver = new->template_driver;
    int rc = context_send(c, METHOD(FILE_VERSION_PUT), &body.base, &m, e);

    return take_versions(not_found(rc, new->kind, new->id, e), m, ret, e);
}

int file_object_versions(struct context *c, Skep__Kind kind, const char *ref,
                         const Skep__FileVersionListResponse **ret, struct err *e)
{
    Skep__FileVersionListRequest body = SKEP__FILE_VERSION_LIST_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.kind = kind;
    body.ref = arena_strdup(c->arena, ref);
    int rc = not_found(context_send(c, METHOD(FILE_VERSION_LIST), &body.base, &m, e), kind, ref, e);

    return take_versions(rc, m, ret, e);
}

int file_object_remove(struct context *c, Skep__Kind kind, const char *ref, struct err *e)
{
    Skep__SecretRemoveRequest secret = SKEP__SECRET_REMOVE_REQUEST__INIT;
    Skep__ConfigRemoveRequest config = SKEP__CONFIG_REMOVE_REQUEST__INIT;

    secret.ref = config.ref = arena_strdup(c->arena, ref);
    int rc = kind == SKEP__KIND__KIND_SECRET
                 ? context_send(c, METHOD(SECRET_REMOVE), &secret.base, NULL, e)
                 : context_send(c, METHOD(CONFIG_REMOVE), &config.base, NULL, e);

    return not_found(rc, kind, ref, e);
}
