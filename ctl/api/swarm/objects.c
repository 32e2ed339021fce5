/* Lists and inspects the cluster's objects: GET /services, /tasks, /nodes, /networks, /secrets,
 * /configs. The JSON is that of ctl's inspect commands, except that service specs are shown as
 * they were sent. */
#include "ctl/api/http/api.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/api/engine/attached.h"
#include "ctl/api/engine/host_networks.h"
#include "ctl/api/cache/json_cache.h"
#include "ctl/ops/plain_object.h"
#include "ctl/json/form.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/ops/network.h"
#include "ctl/ops/node.h"
#include "ctl/ops/service.h"
#include "ctl/ops/task.h"

/* Reads the parameter `filters` into the flags that ctl's filter functions look at. */
static int read_filters(struct api_request *r, const char *const own[], struct strings *ret_own,
                        struct err *e)
{
    struct strings filters = { 0 };
    int rc = api_filters(r, own, &filters, ret_own, e);

    r->c->filters = filters;
    return rc;
}

/* Rewords -ERR_NOT_FOUND as dockerd does: "service X not found". */
static int not_found(int rc, const char *what, const char *name, struct err *e)
{
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "%s %.120s not found", what, name) : rc;
}

/* ---- services ---- */

/* Appends a service's JSON, from the cache when that holds this version. */
static int add_service_text(const struct api_request *r, struct buf *to, const Skep__Service *s)
{
    uint64_t version = s->meta != NULL ? s->meta->version : 0;
    json_t *o;
    char *text;

    if (r->json_cache != NULL && version != 0 && json_cache_get(r->json_cache, s->id, version, to))
        return 0;
    o = form_service_json(s, false);
    text = json_dumps(o, JSON_COMPACT);
    json_decref(o);
    if (text == NULL) /* the service contains invalid UTF-8 */
        text = xstrdup("{}");
    if (r->json_cache != NULL && version != 0)
        json_cache_put(r->json_cache, s->id, version, text, strlen(text));
    int rc = buf_append_str(to, text);

    free(text);
    return rc;
}

/* Inserts ServiceStatus before the last brace of a service's JSON. The status changes with every
 * task, so it is not cached. */
static int add_status(struct buf *to, const Skep__ServiceStatus *s)
{
    char text[160];

    (void)snprintf(text, sizeof(text),
                   "%s\"ServiceStatus\":{\"RunningTasks\":%" PRIu64 ",\"DesiredTasks\":%" PRIu64
                   ",\"CompletedTasks\":%" PRIu64 "}}",
                   to->data[to->size - 2] == '{' ? "" : ",", s != NULL ? (uint64_t)s->running : 0,
                   s != NULL ? (uint64_t)s->desired : 0, s != NULL ? (uint64_t)s->completed : 0);
    to->size--;
    return buf_append_str(to, text);
}

int api_services(struct api_request *r, struct api_answer *a, struct err *e)
{
    static const char *const own[] = { "runtime", NULL };
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct strings runtimes = { 0 };
    struct objects list;
    size_t status = 0;
    int rc = read_filters(r, own, &runtimes, e);

    if (rc == 0)
        rc = services_filter(r->c, &f, e);
    if (rc == 0)
        rc = object_list(r->c, SKEP__KIND__KIND_SERVICE, &f, &list, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list.count; i++) {
        const Skep__Service *s = list.items[i]->service;

        /* Services and statuses are both sorted by id. */
        while (status < list.status_count && strcmp(list.statuses[status]->service_id, s->id) < 0)
            status++;
        rc = api_list_next(a);
        if (rc == 0)
            rc = add_service_text(r, &a->list, s);
        if (rc == 0 && api_param_true(r, "status"))
            rc = add_status(&a->list, status < list.status_count &&
                                              strcmp(list.statuses[status]->service_id, s->id) == 0
                                          ? list.statuses[status]
                                          : NULL);
        if (rc < 0)
            return err_set(e, ERR_TOO_BIG, "the list has more than %d bytes: use filters",
                           API_LIST_BYTES_MAX);
    }
    return api_list_end(a);
}

int api_service(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__Service *s = NULL;
    int rc = service_get(r->c, r->names.items[0], &s, e);

    return rc < 0
               ? not_found(rc, "service", r->names.items[0], e)
               : api_answer_json(a, 200, form_service_json(s, api_param_true(r, "insertDefaults")));
}

/* ---- tasks ---- */

/* The data needed to build a task list. */
struct task_list {
    struct objects tasks, services, networks;
    struct revisions revisions;
    bool current_only;
};

static int add_service(struct api_request *r, Skep__ObjectFilter *f, struct task_list *l,
                       const char *name, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(r->c, SKEP__KIND__KIND_SERVICE, name, &o, e);

    if (rc < 0)
        return not_found(rc, "service", name, e);
    LIST_ADD(r->c->arena, f->n_service_ids, f->service_ids, o->service->id);
    LIST_ADD(r->c->arena, l->services.count, l->services.items, o);
    return 0;
}

/* Applies the task filters that `service ps` does not have. */
static int own_filters(struct api_request *r, const struct strings *own, Skep__ObjectFilter *f,
                       struct task_list *l, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < own->count; i++) {
        const char *value = strchr(own->items[i], '=') + 1;

        if (strncmp(own->items[i], "_up", 3) == 0)
            l->current_only = true;
        else if (strncmp(own->items[i], "label", 5) == 0)
            rc = parse_label(r->c->arena, value, &f->n_labels, &f->labels, e);
        else if (strncmp(own->items[i], "service", 7) == 0)
            rc = add_service(r, f, l, value, e);
    }
    return rc;
}

/* Adds the networks' details to a task's attachments, which have only ids: clients show names. */
static void name_networks(json_t *task, const struct objects *networks)
{
    json_t *attachment;
    size_t i;

    json_array_foreach(json_object_get(task, "NetworksAttachments"), i, attachment)
    {
        json_t *to = json_object_get(attachment, "Network");
        const char *id = json_string_value(json_object_get(to, "ID"));
        const Skep__Network *n = id != NULL ? objects_network(networks, id) : NULL;

        if (n != NULL)
            json_describe_network(to, n);
    }
}

static int read_tasks(struct api_request *r, struct task_list *l, struct err *e)
{
    static const char *const own[] = { "_up-to-date", "label", "runtime", "service", NULL };
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct strings given = { 0 };
    bool attached = false;
    int rc = read_filters(r, own, &given, e);

    if (rc == 0)
        rc = tasks_filter(r->c, &f, true, e);
    if (rc == 0)
        rc = own_filters(r, &given, &f, l, e);
    objects_index(r->c->arena, &l->services);
    if (rc == 0)
        rc = object_list(r->c, SKEP__KIND__KIND_TASK, &f, &l->tasks, e);
    if (rc == 0 && f.n_service_ids == 0 && l->tasks.count > 0)
        rc = object_list(r->c, SKEP__KIND__KIND_SERVICE, NULL, &l->services, e);
    for (size_t i = 0; rc == 0 && i < l->tasks.count; i++)
        attached |= l->tasks.items[i]->task->n_networks > 0;
    if (rc == 0 && attached)
        rc = object_list(r->c, SKEP__KIND__KIND_NETWORK, NULL, &l->networks, e);
    return rc;
}

int api_tasks(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct task_list l = { 0 };
    int rc = read_tasks(r, &l, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < l.tasks.count; i++) {
        const Skep__Task *t = l.tasks.items[i]->task;
        const Skep__Service *s = objects_service(&l.services, t->service_id);
        const Skep__ServiceSpec *spec = revisions_find(r->c, &l.revisions, t, s);
        json_t *o;

        if (l.current_only && s != NULL && spec != s->spec &&
            (spec == NULL || !specs_agree(spec, s->spec)))
            continue;
        o = json_task(t, spec);
        name_networks(o, &l.networks);
        api_list_add(a, o);
    }
    return api_list_end(a);
}

int api_task(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__Task *t = NULL;
    int rc = task_get(r->c, r->names.items[0], &t, e);

    return rc < 0 ? not_found(rc, "task", r->names.items[0], e)
                  : api_answer_json(a, 200, task_json(r->c, t));
}

/* ---- nodes ---- */

int api_nodes(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct objects list = { 0 };
    Skep__Cluster *cluster = NULL;
    bool none = false;
    int rc = read_filters(r, NULL, NULL, e);

    if (rc == 0)
        rc = nodes_filter(r->c, &f, &none, e);
    if (rc == 0 && !none)
        rc = object_list(r->c, SKEP__KIND__KIND_NODE, &f, &list, e);
    if (rc < 0)
        return rc;
    if (cluster_get(r->c, &cluster, NULL) < 0)
        cluster = NULL;
    for (size_t i = 0; i < list.count; i++)
        api_list_add(a, node_json_in(list.items[i]->node, cluster));
    return api_list_end(a);
}

int api_node(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(r->c, SKEP__KIND__KIND_NODE, r->names.items[0], &o, e);

    return rc < 0 ? not_found(rc, "node", r->names.items[0], e)
                  : api_answer_json(a, 200, node_json(r->c, o->node));
}

/* ---- networks ---- */

int api_networks(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct objects list = { 0 };
    int rc = read_filters(r, NULL, NULL, e);

    if (rc == 0)
        rc = networks_list(r->c, &list, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list.count; i++) {
        if (!network_is_predefined(list.items[i]->network))
            api_list_add(a, json_network(list.items[i]->network));
    }
    host_networks_add(r, a);
    return api_list_end(a);
}

/* Hides the MTU option unless the user set it: Docker lists only given options, and compose takes
 * any other option for a change. */
static void drop_chosen_mtu(const Skep__Network *n, json_t *o)
{
    static const char mtu[] = "com.docker.network.driver.mtu";
    const Skep__Driver *d = n->spec->driver;

    if (d == NULL || kv_get(d->n_options, d->options, mtu) == NULL)
        (void)json_object_del(json_object_get(o, "Options"), mtu);
}

int api_network(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct network_found found;
    int rc = api_network_find(r, r->names.items[0], &found, e);
    const Skep__Network *n = found.of_cluster;
    json_t *o;

    if (rc < 0)
        return rc;
    if (found.of_host != NULL)
        return api_answer_json(a, 200, found.of_host);
    o = json_network(n);
    drop_chosen_mtu(n, o);
    rc = network_add_containers(r->c, n, o, e);
    if (rc == 0)
        rc = attached_show_tasks(r, n, o, e);
    if (rc == 0 && api_param_true(r, "verbose"))
        rc = network_add_users(r->c, n, o, e);
    if (rc == 0)
        return api_answer_json(a, 200, o);
    json_decref(o);
    return rc;
}

/* ---- secrets and configs ---- */

int api_files(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct plain_objects list = { 0 };
    int rc = read_filters(r, NULL, NULL, e);

    if (rc == 0)
        rc = plain_object_filter(r->c, &f, e);
    if (rc == 0)
        rc = plain_object_list(r->c, kind_row_at_url(r->path.items[0]), &f, &list, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list.count; i++)
        api_list_add(a, plain_object_json(&list.items[i]));
    return api_list_end(a);
}

int api_file(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct kind_row *k = kind_row_at_url(r->path.items[0]);
    struct object_parts o;
    int rc = plain_object_get(r->c, k, r->names.items[0], &o, e);

    return rc < 0 ? not_found(rc, k->name, r->names.items[0], e)
                  : api_answer_json(a, 200, plain_object_json(&o));
}
