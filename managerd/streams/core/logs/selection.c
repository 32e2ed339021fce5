#include "managerd/streams/core/logs/selection.h"

#include <string.h>

#include "common/id.h"
#include "common/model/level.h"
#include "common/model/route.h"
#include "common/text.h"
#include "common/text_list.h"

enum { NAME_BYTES_MAX = 255, CONTAINS_BYTES_MAX = 1024, KEPT_SELECTOR_BYTES_MAX = 64 << 10 };

int log_selection_check(const Skep__LogsOpenRequest *r, struct err *e)
{
    const Skep__RequestSelector *s = r->requests;
    const Skep__KeptLogSelector *k = r->kept;
    size_t selectors = r->n_service_ids + r->n_task_ids + r->n_node_ids;

    if (strlen(r->contains) > CONTAINS_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "search for at most %d bytes", CONTAINS_BYTES_MAX);
    if (k != NULL && (r->follow || s != NULL))
        return err_set(e, ERR_INVALID, "kept logs cannot be followed, and have no requests");
    if (k != NULL && skep__kept_log_selector__get_packed_size(k) > KEPT_SELECTOR_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "too many kept logs are named; name fewer services");
    if (k != NULL && k->erase && (k->n_service_names != 1 || selectors > 0))
        return err_set(e, ERR_INVALID, "name one service whose kept logs are to be deleted");
    if (s == NULL &&
        (k != NULL ? k->n_service_names + k->n_stacks + k->n_task_ids : selectors) == 0)
        return err_set(e, ERR_INVALID, "name a service, a task or a node");
    if (selectors > LOGS_SELECTORS_MAX)
        return err_set(e, ERR_TOO_BIG, "%zu selectors, at most %d", selectors, LOGS_SELECTORS_MAX);
    if (s == NULL)
        return 0;
    if (selectors > 0)
        return err_set(e, ERR_INVALID, "ask either for requests or for the logs of tasks");
    if (s->n_service_ids > LOGS_SELECTORS_MAX)
        return err_set(e, ERR_TOO_BIG, "at most %d services can be read at once; name one",
                       LOGS_SELECTORS_MAX);
    for (size_t i = 0; i < s->n_service_ids; i++) {
        if (!id_valid(s->service_ids[i]))
            return err_set(e, ERR_NOT_FOUND, "service %.25s not found", s->service_ids[i]);
    }
    if (strlen(s->name) > ROUTE_NAME_CHARS_MAX || strlen(s->path) > ROUTE_PATH_CHARS_MAX)
        return err_set(e, ERR_TOO_BIG, "a name has at most %d characters, and a path %d",
                       ROUTE_NAME_CHARS_MAX, ROUTE_PATH_CHARS_MAX);
    return 0;
}

bool log_selects_task(const Skep__LogsOpenRequest *r, const Skep__Task *t)
{
    return text_list_has(r->service_ids, r->n_service_ids, t->service_id) ||
           text_list_has(r->task_ids, r->n_task_ids, t->id) ||
           (t->node_id[0] != '\0' && text_list_has(r->node_ids, r->n_node_ids, t->node_id));
}

bool log_selects_request(const Skep__RequestSelector *s, const Skep__LogPublishEntry *entry)
{
    if (entry->service_id[0] == '\0')
        return entry->is_stderr || !s->only_services;
    return id_valid(entry->service_id) &&
           (!s->only_services ||
            text_list_has(s->service_ids, s->n_service_ids, entry->service_id));
}

bool log_selects_name(const Skep__KeptLogSelector *k, const char *service_name)
{
    return k != NULL && strlen(service_name) <= NAME_BYTES_MAX && text_printable(service_name) &&
           (k->n_service_names == 0 ||
            text_list_has(k->service_names, k->n_service_names, service_name));
}

bool log_selects_kept(const Skep__KeptLogSelector *k, const Skep__LogPublishEntry *entry)
{
    const Skep__LogOrigin *o = entry->origin;

    return o != NULL && log_selects_name(k, o->service_name) && text_printable(o->short_name) &&
           id_valid(o->service_id) && id_valid(o->task_id) &&
           strcmp(o->task_id, entry->task_id) == 0 &&
           skep__log_origin__get_packed_size(o) <= LOGS_ORIGIN_BYTES_MAX &&
           (k->n_stacks == 0 || text_list_has(k->stacks, k->n_stacks, o->stack)) &&
           (k->n_task_ids == 0 || text_list_has(k->task_ids, k->n_task_ids, o->task_id));
}

bool log_node_keeps(const Skep__Node *node)
{
    return node != NULL && node->description != NULL && node->description->feature_level >= LEVEL_7;
}

const char *log_requests_blocker(const Skep__Node *node)
{
    if (node == NULL || node->description == NULL)
        return "is not available";
    if (node->description->feature_level < LEVEL_6)
        return "runs an agentd before 0.5.0, which logs no requests; upgrade it";
    return NULL;
}
