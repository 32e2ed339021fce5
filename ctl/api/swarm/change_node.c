/* Handles POST /nodes/{id}/update and DELETE /nodes/{id}. */

#include "ctl/api/swarm/change.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/model/fields.h"
#include "ctl/ops/node.h"

static int read_spec(struct api_request *r, Skep__NodeSpec *s, struct err *e)
{
    const char *role, *availability;
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    skep__node_spec__init(s);
    role = json_string_value(json_member(body, "Role"));
    availability = json_string_value(json_member(body, "Availability"));
    if (role == NULL || !role_parse(role, &s->desired_role))
        rc = err_set(e, ERR_INVALID, "invalid Role: \"%.40s\"", role != NULL ? role : "");
    else if (availability == NULL || !availability_parse(availability, &s->availability))
        rc = err_set(e, ERR_INVALID, "invalid Availability: \"%.40s\"",
                     availability != NULL ? availability : "");
    else
        rc = json_read_annotations(r->c->arena, body, &s->annotations, e);
    if (rc == 0)
        rc = json_check_node_spec(body, e);
    json_decref(body);
    return rc;
}

/* Docker's clients drop the members that they do not know, so the limit stays unless it is named.
 */
static int read_max_tasks(struct api_request *r, const Skep__NodeSpec *old, Skep__NodeSpec *s,
                          struct err *e)
{
    static const struct field fields[] = { FIELD("MaxTasks", "max_tasks"), { 0 } };
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    s->max_tasks = old->max_tasks;
    if (rc == 0)
        rc = fields_read_part(r->c->arena, body, fields, &s->base, e);
    json_decref(body);
    return rc;
}

static int not_found(const struct api_request *r, int rc, struct err *e)
{
    return rc == -ERR_NOT_FOUND
               ? err_set(e, ERR_NOT_FOUND, "node %.120s not found", r->names.items[0])
               : rc;
}

int api_node_update(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__NodeUpdateRequest body = SKEP__NODE_UPDATE_REQUEST__INIT;
    Skep__NodeSpec spec;
    Skep__Object *o = NULL;
    uint64_t read = 0;
    int rc = api_param_version(r, "node", &read, e);

    if (rc == 0)
        rc = read_spec(r, &spec, e);
    if (rc == 0)
        rc = object_get(r->c, SKEP__KIND__KIND_NODE, r->names.items[0], &o, e);
    if (rc == 0)
        rc = read_max_tasks(r, o->node->spec, &spec, e);
    if (rc == 0)
        rc = change_version(o->node->meta, read, &body.spec_version, e);
    if (rc < 0)
        return not_found(r, rc, e);
    if (spec.annotations->name[0] == '\0' && o->node->spec->annotations != NULL)
        spec.annotations->name = o->node->spec->annotations->name;
    body.id = o->node->id;
    body.spec = &spec;
    a->status = 200;
    return context_send(r->c, METHOD(NODE_UPDATE), &body.base, NULL, e);
}

int api_node_remove(struct api_request *r, struct api_answer *a, struct err *e)
{
    a->status = 200;
    return not_found(r, node_send_remove(r->c, r->names.items[0], api_param_true(r, "force"), e),
                     e);
}
