/* Gives the page of a project its backups and its certificates. */
#include <string.h>

#include "ctl/client/role.h"
#include "ctl/ops/drill.h"
#include "ctl/ops/routes.h"
#include "ctl/ui/service_handlers.h"
#include "ctl/ui/text.h"

static json_t *repository_json(const Skep__BackupRepository *b, const char *stack)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *items = json_array(), *drills = json_array();

    for (size_t i = 0; i < b->n_drills; i++) {
        if (strcmp(b->drills[i]->stack, stack) == 0)
            (void)json_array_append_new(drills, ui_text(drill_text(&a, b->drills[i])));
    }
    for (size_t i = 0; i < b->n_records; i++) {
        const Skep__BackupRecord *r = b->records[i];

        if (r->item == NULL || strcmp(r->item->stack, stack) != 0)
            continue;
        (void)json_array_append_new(
            items, json_pack("{sisosososo}", "type", (int)r->item->type, "name",
                             ui_text(r->item->name), "at", ui_time(r->succeeded_at), "checkedAt",
                             ui_time(r->checked_at), "error", ui_text(r->error)));
    }
    return json_pack("{sssbsoso}", "repository", "set", "scheduled",
                     !b->rehearsal && strcmp(b->schedule, "off") != 0, "items", items, "drills",
                     drills);
}

int ui_backups(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct objects found = { 0 };

    if (role_limited(r->c->client) != NULL)
        return api_answer_json(a, 200, json_pack("{ss}", "repository", "hidden"));
    int rc = object_list(r->c, SKEP__KIND__KIND_BACKUP_REPOSITORY, NULL, &found, e);

    if (rc < 0)
        return rc;
    if (found.count == 0 || found.items[0]->backup_repository == NULL)
        return api_answer_json(a, 200, json_pack("{ss}", "repository", "none"));
    return api_answer_json(a, 200,
                           repository_json(found.items[0]->backup_repository, r->names.items[0]));
}

int ui_certificates(struct api_request *r, struct api_answer *a, struct err *e)
{
    const Skep__RouteListResponse *list = NULL;
    int rc = route_list_get(r->c, &list, e);

    if (rc < 0)
        return rc;
    json_t *rows = json_array();

    for (size_t i = 0; i < list->n_routes; i++) {
        const Skep__RouteStatus *s = list->routes[i];

        (void)json_array_append_new(
            rows, json_pack("{sososssososo}", "service", ui_text(s->service_id), "route",
                            ui_text(arena_printf(r->c->arena, "%s%s", s->name, s->path)), "state",
                            route_state_name(s), "expiresAt", ui_time(s->expires_at), "secret",
                            ui_text(s->secret), "error", ui_text(s->error)));
    }
    return api_answer_json(a, 200, rows);
}
