/* Handles POST /secrets/create, POST /secrets/{id}/update and DELETE /secrets/{id}, and the same
 * routes for configs. */
#include <string.h>

#include "common/base64.h"
#include "common/model/compose_rules.h"
#include "ctl/api/swarm/change.h"
#include "ctl/ops/file_object.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/model/kinds.h"
#include "ctl/parse/parse.h"

Skep__Kind api_file_kind(const struct api_request *r)
{
    return kind_row_at_url(r->path.items[0])->kind;
}

static int read_data(struct arena *a, const json_t *body, struct file_object *f, struct err *e)
{
    const json_t *data = json_member(body, "Data");
    const json_t *templating = json_member(body, "Templating");
    const char *driver = json_string_value(json_member(templating, "Name"));

    f->template_driver = arena_strdup(a, driver != NULL ? driver : "");
    if (json_is_object(json_member(body, "Driver")))
        return err_set(e, ERR_UNSUPPORTED, "secret drivers are not supported");
    if (data == NULL || json_is_null(data))
        return 0;
    if (json_is_string(data))
        f->data.data = (uint8_t *)base64_decode(a, json_string_value(data), &f->data.len);
    /* Swarmpit matches the start of this message. */
    return f->data.data != NULL ? 0
                                : err_set(e, ERR_INVALID, "illegal base64 data at input byte 0");
}

static int read_file(struct api_request *r, struct file_object *f, struct err *e)
{
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    *f = (struct file_object){ .kind = api_file_kind(r) };
    rc = json_read_annotations(r->c->arena, body, &f->annotations, e);
    if (rc == 0)
        rc = read_data(r->c->arena, body, f, e);
    if (rc == 0)
        rc = json_check_file_spec(body, e);
    json_decref(body);
    return rc;
}

static int not_found(const struct api_request *r, int rc, struct err *e)
{
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "%s %.120s not found",
                                          file_object_word(api_file_kind(r)), r->names.items[0])
                                : rc;
}

int api_file_create(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct file_object new;
    const char *id = "";
    int rc = read_file(r, &new, e);

    if (rc == 0)
        rc = file_object_create(r->c, &new, &id, e);
    return rc < 0 ? rc : api_answer_json(a, 201, json_pack("{ss}", "ID", id));
}

/* `docker stack deploy` sends a changed file as an update of the stack's object. It then looks up
 * the ids by name, and updates the services. Outside stacks, new data is refused, as in Docker. */
static bool is_deployed(const struct file_object *old, const struct file_object *new,
                        const char **ret_stack)
{
    const Skep__Annotations *was = old->annotations, *is = new->annotations;
    const char *owner = kv_get(was->n_labels, was->labels, STACK_LABEL);
    const char *stack = is != NULL ? kv_get(is->n_labels, is->labels, STACK_LABEL) : NULL;

    if (owner == NULL || stack == NULL || stack[0] == '\0' || strcmp(owner, stack) != 0 ||
        strcmp(was->name, is->name) != 0 || new->data.len == 0)
        return false;
    *ret_stack = stack;
    return true;
}

int api_file_update(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct file_object new, old;
    Skep__Meta meta = SKEP__META__INIT;
    const Skep__FileVersionListResponse *versions = NULL;
    const char *stack = "";
    uint64_t read = 0;
    int rc = api_param_version(r, file_object_word(api_file_kind(r)), &read, e);

    if (rc == 0)
        rc = read_file(r, &new, e);
    if (rc == 0)
        rc = file_object_get(r->c, new.kind, r->names.items[0], &old, e);
    if (rc == 0)
        rc = change_version(old.meta, read, &meta.spec_version, e);
    if (rc < 0)
        return not_found(r, rc, e);
    new.id = old.id;
    new.meta = &meta;
    a->status = 200;
    rc = file_object_update(r->c, &new, e);
    if (rc == -ERR_INVALID && is_deployed(&old, &new, &stack))
        rc = file_object_put(r->c, &new, stack, &versions, e);
    return rc;
}

int api_file_remove(struct api_request *r, struct api_answer *a, struct err *e)
{
    int rc = file_object_remove(r->c, api_file_kind(r), r->names.items[0], e);

    a->status = 204;
    if (rc == -ERR_PRECONDITION) { /* dockerd reports an object in use as invalid */
        e->code = ERR_INVALID;
        rc = -ERR_INVALID;
    }
    return not_found(r, rc, e);
}
