#include "ctl/ui/service_handlers.h"

#include <string.h>

#include "common/id.h"
#include "common/model/image_name.h"
#include "common/text.h"
#include "ctl/ops/history.h"
#include "ctl/ops/why.h"

int ui_param_ids(const struct api_request *r, const char *name, size_t max, struct strings *ret,
                 struct err *e)
{
    char *text = arena_strdup(r->c->arena, api_param(r, name)), *rest = NULL;
    struct strings ids = { .items = arena_array(r->c->arena, max, sizeof(*ids.items)) };

    for (char *id = strtok_r(text, ",", &rest); id != NULL; id = strtok_r(NULL, ",", &rest)) {
        if (ids.count == max || !id_valid(id))
            return err_set(e, ERR_INVALID,
                           "invalid parameter %s: give at most %zu full IDs, separated by commas",
                           name, max);
        ids.items[ids.count++] = id;
    }
    *ret = ids;
    return 0;
}

int ui_service_why(struct api_request *r, struct api_answer *a, struct err *e)
{
    json_t *answer = NULL;
    /* The page asks again after every change, and the service should not notice who watches it. */
    int rc = why_service(r->c, r->names.items[0], false, &answer, e);

    return rc < 0 ? rc : api_answer_json(a, 200, answer);
}

/* Returns when an image of the cluster was built or pushed, or null for any other image. */
static json_t *build_of(struct context *c, const char *reference)
{
    struct objects images = { 0 };

    if (!image_name_is_cluster(reference) ||
        object_list(c, SKEP__KIND__KIND_IMAGE, NULL, &images, NULL) < 0)
        return json_null();
    for (size_t i = 0; i < images.count; i++) {
        const Skep__Image *image = images.items[i]->image;

        if (image != NULL && image->meta != NULL && strcmp(image->reference, reference) == 0)
            return json_pack("{sIsb}", "at", (json_int_t)(image->meta->created_at / TEXT_NS_PER_MS),
                             "pushed", image->pushed);
    }
    return json_null();
}

int ui_service_settings(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__Service *s = NULL;
    int rc = service_get(r->c, r->names.items[0], &s, e);

    if (rc < 0)
        return rc;
    if (s->spec == NULL || s->spec->task == NULL || s->spec->task->container == NULL)
        return err_set(e, ERR_PROTO, "managerd sent an incomplete service");
    const struct spec_diff all = spec_diff(r->c->arena, NULL, s->spec, NULL);
    struct spec_diff shown = { .changes = all.changes };

    for (size_t i = 0; i < all.count; i++) {
        struct spec_change setting = all.changes[i];

        /* Redaction goes by names, and a password may have any name. */
        if (strcmp(setting.field, "env") == 0)
            setting.after = "";
        if (!spec_change_is_bookkeeping(&setting))
            shown.changes[shown.count++] = setting;
    }
    return api_answer_json(a, 200,
                           json_pack("{soso}", "settings", spec_diff_json(&shown), "build",
                                     build_of(r->c, s->spec->task->container->image)));
}

static enum history_of history_kind(const struct api_request *r)
{
    return strcmp(r->path.items[1], "stacks") == 0 ? HISTORY_OF_STACK : HISTORY_OF_SERVICE;
}

int ui_history(struct api_request *r, struct api_answer *a, struct err *e)
{
    json_t *rows = NULL;
    int rc = history_rows(r->c, history_kind(r), r->names.items[0], &rows, e);

    return rc < 0 ? rc : api_answer_json(a, 200, rows);
}

int ui_changes(struct api_request *r, struct api_answer *a, struct err *e)
{
    const Skep__History *h = NULL;
    const Skep__HistoryEntry *from = NULL, *to = NULL;
    struct history_changes changes = { 0 };
    int rc = history_get(r->c, history_kind(r), r->names.items[0], &h, e);

    if (rc == 0)
        rc = history_find(h, api_param(r, "from"), &from, e);
    if (rc == 0)
        rc = history_find(h, api_param(r, "to"), &to, e);
    if (rc == 0)
        rc = history_compare(r->c, from, to, &changes, e);
    if (rc < 0)
        return rc;
    json_t *list = json_array();

    for (size_t i = 0; i < changes.count; i++) {
        const struct history_change *change = &changes.items[i];

        (void)json_array_append_new(list, json_pack("{ssssso}", "Service", change->service,
                                                    "Action", change->action, "Changes",
                                                    spec_diff_json(&change->diff)));
    }
    return api_answer_json(a, 200, list);
}
