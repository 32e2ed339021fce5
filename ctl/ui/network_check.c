#include "ctl/ui/network_check.h"

#include "ctl/client/role.h"
#include "ctl/ops/network.h"
#include "ctl/ops/redact.h"

enum { PROBLEMS_MAX = 2000, TEXT_WIDTH = 600 };

static const char *text_of(struct arena *a, const char *text)
{
    return redact_printable(a, text, TEXT_WIDTH);
}

static json_t *findings_json(struct arena *a, Skep__NetworkDifference *const *all, size_t count)
{
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++) {
        const Skep__NetworkDifference *d = all[i];

        (void)json_array_append_new(
            list, json_pack("{ssssssssss}", "node", d->node_id, "network",
                            text_of(a, d->network_id), "what", text_of(a, d->what), "object",
                            text_of(a, d->object), "problem", text_of(a, d->problem)));
    }
    return list;
}

static json_t *check_json(struct arena *a, const Skep__NetworkCheckResponse *check)
{
    json_t *unchecked = json_array();
    size_t listed = MIN(check->n_differences, (size_t)PROBLEMS_MAX), total = 0;

    for (size_t i = 0; i < check->n_nodes; i++) {
        const Skep__NetworkCheckNode *n = check->nodes[i];

        total += n->difference_count;
        if (n->error[0] != '\0')
            (void)json_array_append_new(
                unchecked, json_pack("{ssss}", "node", n->node_id, "error", text_of(a, n->error)));
    }
    size_t checked = check->n_nodes - json_array_size(unchecked);

    total = MAX(total, check->n_differences);
    return json_pack("{sIsosososI}", "checked", (json_int_t)checked, "unchecked", unchecked,
                     "problems", findings_json(a, check->differences, listed), "warnings",
                     findings_json(a, check->warnings, check->n_warnings), "omitted",
                     (json_int_t)(total - listed));
}

int ui_network_check(struct api_request *r, struct api_answer *a, struct err *e)
{
    const Skep__NetworkCheckResponse *check = NULL;

    /* The page checks by itself, and the managers would record each attempt. */
    if (role_limited(r->c->client) != NULL)
        return err_set(e, ERR_PERMISSION, "only admins may check the paths between hosts");
    int rc = network_send_check(r->c, "", &check, e);

    return rc < 0 ? rc : api_answer_json(a, 200, check_json(r->c->arena, check));
}
