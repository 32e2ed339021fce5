#include "agentd/tasks/core/task_table.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/networks.h"
#include "common/assert.h"
#include "common/model/compose_rules.h"
#include "common/hash.h"
#include "common/message.h"
#include "common/model/task_name.h"

/* ---- entries ---- */

/* Index of task_id, or where it would be. */
static size_t lower_bound(const struct task_table *r, const char *task_id)
{
    size_t low = 0, high = r->count;

    while (low < high) {
        size_t mid = low + (high - low) / 2;

        if (strcmp(r->entries[mid]->id, task_id) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

struct task_entry *task_table_find(const struct task_table *r, const char *task_id)
{
    size_t i = lower_bound(r, task_id);

    return i < r->count && strcmp(r->entries[i]->id, task_id) == 0 ? r->entries[i] : NULL;
}

struct task_entry *task_table_add(struct task_table *r, const char *task_id)
{
    size_t i = lower_bound(r, task_id);
    struct task_entry *en;

    ASSERT(id_valid(task_id));
    ASSERT(i == r->count || strcmp(r->entries[i]->id, task_id) != 0);
    if (r->count == TASK_TABLE_TASKS_MAX)
        return NULL;
    ARRAY_RESERVE(r->entries, r->count, r->capacity, 16);
    memmove(r->entries + i + 1, r->entries + i, (r->count - i) * sizeof(struct task_entry *));
    en = xcalloc(1, sizeof(*en));
    memcpy(en->id, task_id, sizeof(en->id));
    r->entries[i] = en;
    r->count++;
    return en;
}

struct task_entry *task_table_add_orphan(struct task_table *r, const char *task_id,
                                         const char *name)
{
    struct task_entry *en = task_table_add(r, task_id);

    if (en != NULL) {
        en->container_name = xstrdup(name);
        r->orphan_count++;
    }
    return en;
}

/* Returns the index in table.places of the list that has all entries with a's service and slot. */
static size_t place_list(const Skep__TaskAssignment *a)
{
    return hash_str(a->service_name, a->task->slot) % TASK_TABLE_PLACE_LISTS;
}

/* Overwrites the registry credentials in an assignment before it is freed. a may be NULL. */
static void assignment_free(Skep__TaskAssignment *a)
{
    if (a != NULL) {
        explicit_bzero(a->registry_auth, strlen(a->registry_auth));
        explicit_bzero(a->fallback_registry_auth, strlen(a->fallback_registry_auth));
    }
    free(a);
}

/* Replaces en's assignment with a, which en owns from now on and which may be NULL. */
static void entry_assign(struct task_table *r, struct task_entry *en, Skep__TaskAssignment *a)
{
    if (en->assignment != NULL) {
        struct task_entry **p = &r->places[place_list(en->assignment)];

        while (*p != en)
            p = &(*p)->next_place;
        *p = en->next_place;
        assignment_free(en->assignment);
    }
    en->assignment = a;
    if (a != NULL) {
        struct task_entry **list = &r->places[place_list(a)];

        en->next_place = *list;
        *list = en;
    }
}

static void entry_free(struct task_entry *en)
{
    task_deinit(&en->task);
    assignment_free(en->assignment);
    free(en->resources);
    free(en->mounted);
    free(en->container_name);
    free(en);
}

void task_table_remove(struct task_table *r, struct task_entry *en)
{
    size_t i = lower_bound(r, en->id);

    ASSERT(i < r->count && r->entries[i] == en);
    memmove(r->entries + i, r->entries + i + 1, (r->count - i - 1) * sizeof(struct task_entry *));
    r->count--;
    r->orphan_count -= en->container_name != NULL;
    entry_assign(r, en, NULL);
    entry_free(en);
}

/* ---- places ---- */

bool task_entry_is_leaving(const struct task_entry *en)
{
    const struct task *t = &en->task;

    return (t->container.phase == CONTAINER_RUNNING || t->container.phase == CONTAINER_UNKNOWN) &&
           (t->unassigned || t->desired >= SKEP__TASK_STATE__TASK_SHUTDOWN ||
            task_is_terminal(t->state));
}

static bool same_place(const Skep__TaskAssignment *a, const Skep__TaskAssignment *b)
{
    return a->task->slot == b->task->slot && strcmp(a->service_name, b->service_name) == 0;
}

bool task_entry_may_bequeath(const struct task_entry *en, const struct task_entry *heir)
{
    return en->assignment != NULL && same_place(en->assignment, heir->assignment) &&
           !en->task.unassigned && task_is_terminal(en->task.state) &&
           en->task.container.phase != CONTAINER_RUNNING;
}

static const char *image_of(const Skep__TaskAssignment *a)
{
    return a->spec != NULL && a->spec->task != NULL && a->spec->task->container != NULL
               ? a->spec->task->container->image
               : "";
}

bool task_table_has_run_image(const struct task_table *r, const struct task_entry *en)
{
    const Skep__TaskAssignment *a = en->assignment;

    for (size_t i = 0; a->task != NULL && i < r->count; i++) {
        const struct task_entry *o = r->entries[i];

        if (o->assignment != NULL && o->task.container.id[0] != '\0' &&
            strcmp(o->assignment->task->service_id, a->task->service_id) == 0 &&
            strcmp(image_of(o->assignment), image_of(a)) == 0)
            return true;
    }
    return false;
}

bool task_table_has_heir(const struct task_table *r, const struct task_entry *en)
{
    for (const struct task_entry *o = r->places[place_list(en->assignment)]; o != NULL;
         o = o->next_place) {
        const Skep__Task *next = o->assignment->task;

        if (next->attempt > en->assignment->task->attempt &&
            strcmp(next->former_container_id, en->task.container.id) == 0)
            return true;
    }
    return false;
}

bool task_table_keeps_volumes(const struct task_table *r, const struct task_entry *en)
{
    if (en->assignment == NULL)
        return en->task.container.of_project;
    const Skep__Task *own = en->assignment->task;

    /* Below feature level 5 every restart gets new volumes, so a crash loop would fill the disk. */
    for (const struct task_entry *o = r->places[place_list(en->assignment)]; o != NULL;
         o = o->next_place) {
        const Skep__Task *next = o->assignment->task;

        if (!next->keeps_volumes && o->mounted != NULL &&
            next->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED &&
            same_place(o->assignment, en->assignment) && next->spec_version == own->spec_version &&
            next->attempt > own->attempt)
            return false;
    }
    return compose_keeps_replicas(en->assignment->spec);
}

void task_table_log_span(const struct task_table *r, const struct task_entry *en,
                         int64_t *ret_since_ns, int64_t *ret_until_ns)
{
    int64_t own = en->task.inherited_at_ns;

    *ret_since_ns = *ret_until_ns = 0;
    for (const struct task_entry *o = en->assignment != NULL ? r->places[place_list(en->assignment)]
                                                             : NULL;
         o != NULL; o = o->next_place) {
        int64_t other = o->task.inherited_at_ns;

        if (strcmp(o->task.container.id, en->task.container.id) != 0)
            continue;
        if (other < own)
            *ret_since_ns = own;
        else if (other > own && (*ret_until_ns == 0 || other < *ret_until_ns))
            *ret_until_ns = other;
    }
}

/* Returns whether a container without a task had the place of assignment a, judging by its name,
 * "web.1.ID". For a task without a slot the place is the host, which may have had another node
 * id. */
static bool was_at(const char *name, const Skep__TaskAssignment *a)
{
    char own[TASK_NAME_CHARS + 1];
    size_t size;

    if (name == NULL)
        return false;
    task_name(a->task, a->service_name, own);
    size = strlen(own);
    if (a->task->slot != 0)
        return strncmp(name, own, size - ID_CHARS) == 0;
    return strlen(name) == size && strncmp(name, own, strlen(a->service_name) + 1) == 0;
}

static bool orphan_at(const struct task_table *r, const Skep__TaskAssignment *a)
{
    for (size_t i = 0; r->orphan_count > 0 && i < r->count; i++)
        if (task_entry_is_leaving(r->entries[i]) && was_at(r->entries[i]->container_name, a))
            return true;
    return false;
}

bool task_table_place_taken(const struct task_table *r, const struct task_entry *en)
{
    const struct task *t = &en->task;
    bool may_start = t->container.phase == CONTAINER_CREATED || t->op == TASK_OP_CREATE ||
                     t->op == TASK_OP_INSPECT || t->op == TASK_OP_START || t->inherits;

    if (t->state >= SKEP__TASK_STATE__TASK_RUNNING || !may_start)
        return false;
    if (r->completing)
        return true;
    if (en->assignment == NULL)
        return false;
    const struct task_entry *o = r->places[place_list(en->assignment)];
    while (o != NULL &&
           (o == en || !task_entry_is_leaving(o) || !same_place(o->assignment, en->assignment)))
        o = o->next_place;
    return o != NULL || orphan_at(r, en->assignment);
}

struct task_inputs task_table_inputs(const struct task_table *r, const struct task_entry *en,
                                     bool leaderless, bool has_requests)
{
    return (struct task_inputs){
        .lease = en->lease,
        .mirror_wait = en->mirror_wait,
        .mirror_lost = en->mirror_lost,
        .place_taken = task_table_place_taken(r, en),
        .leaderless = leaderless,
        .host_stops = r->host_stops,
        .waits_for_delay = en->assignment != NULL && en->assignment->waits_for_delay,
        .watches_ports = en->assignment != NULL && en->assignment->watches_ports,
        .is_relieved = en->assignment != NULL && en->assignment->is_relieved,
        .spared = en->assignment != NULL && en->assignment->spared,
        .has_requests = has_requests,
    };
}

/* ---- secrets and configs: few, so plain arrays ---- */

static struct task_table_object *object_find(struct task_table_object *list, size_t count,
                                             const char *id)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(list[i].id, id) == 0)
            return &list[i];
    return NULL;
}

const Skep__Secret *task_table_secret(const struct task_table *r, const char *id)
{
    const struct task_table_object *o = object_find(r->secrets, r->secret_count, id);

    return o == NULL ? NULL : o->message;
}

const Skep__Config *task_table_config(const struct task_table *r, const char *id)
{
    const struct task_table_object *o = object_find(r->configs, r->config_count, id);

    return o == NULL ? NULL : o->message;
}

/* Overwrites the data of a secret or config before its block is freed. */
static void object_free(struct task_table_object *o, bool is_secret)
{
    Skep__SecretSpec *s = is_secret ? ((Skep__Secret *)o->message)->spec : NULL;

    if (s != NULL && s->data.len > 0)
        explicit_bzero(s->data.data, s->data.len);
    free(o->message);
}

static void object_remove(struct task_table_object *list, size_t *count, size_t i, bool is_secret)
{
    object_free(&list[i], is_secret);
    list[i] = list[--*count];
}

static void object_put(struct task_table_object **list, size_t *count, struct task_table_object n,
                       bool is_secret)
{
    struct task_table_object *old = object_find(*list, *count, n.id);

    if (old != NULL) {
        object_free(old, is_secret);
        *old = n;
        return;
    }
    if (*count >= TASK_TABLE_OBJECTS_MAX) {
        object_free(&n, is_secret);
        return;
    }
    *list = xrealloc_array(*list, *count + 1, sizeof(n));
    (*list)[(*count)++] = n;
}

static void apply_objects(struct task_table *r, const Skep__AssignmentsResponse *resp)
{
    for (size_t i = 0; i < resp->n_secrets; i++) {
        Skep__Secret *m = (Skep__Secret *)message_clone(&resp->secrets[i]->base);

        object_put(&r->secrets, &r->secret_count,
                   (struct task_table_object){ m, m->id, r->generation }, true);
    }
    for (size_t i = 0; i < resp->n_configs; i++) {
        Skep__Config *m = (Skep__Config *)message_clone(&resp->configs[i]->base);

        object_put(&r->configs, &r->config_count,
                   (struct task_table_object){ m, m->id, r->generation }, false);
    }
    for (size_t i = 0; i < resp->n_removed_secrets; i++) {
        struct task_table_object *o =
            object_find(r->secrets, r->secret_count, resp->removed_secrets[i]);

        if (o != NULL)
            object_remove(r->secrets, &r->secret_count, (size_t)(o - r->secrets), true);
    }
    for (size_t i = 0; i < resp->n_removed_configs; i++) {
        struct task_table_object *o =
            object_find(r->configs, r->config_count, resp->removed_configs[i]);

        if (o != NULL)
            object_remove(r->configs, &r->config_count, (size_t)(o - r->configs), false);
    }
}

static void sweep_objects(struct task_table *r)
{
    for (size_t i = r->secret_count; i-- > 0;)
        if (r->secrets[i].generation != r->generation)
            object_remove(r->secrets, &r->secret_count, i, true);
    for (size_t i = r->config_count; i-- > 0;)
        if (r->configs[i].generation != r->generation)
            object_remove(r->configs, &r->config_count, i, false);
}

void task_table_deinit(struct task_table *r)
{
    for (size_t i = 0; i < r->count; i++)
        entry_free(r->entries[i]);
    while (r->secret_count > 0)
        object_remove(r->secrets, &r->secret_count, r->secret_count - 1, true);
    while (r->config_count > 0)
        object_remove(r->configs, &r->config_count, r->config_count - 1, false);
    free(r->entries);
    free(r->secrets);
    free(r->configs);
    memset(r, 0, sizeof(*r));
}

/* ---- assignments ---- */

/* Tells whether the status that the managers last recorded matches the task machine's state. */
static bool status_known(const struct task_entry *en, const Skep__TaskStatus *s)
{
    const struct task *t = &en->task;
    char error[TASK_ERROR_BYTES_MAX];

    Skep__TaskStatus flags = SKEP__TASK_STATUS__INIT;
    uint32_t closed[LISTENING_PORTS_MAX];

    task_reported_flags(t, &flags);
    task_reported_error(t, error);
    return s != NULL && s->state == t->state && strcmp(s->error, error) == 0 &&
           s->unready == flags.unready && s->last_resort == flags.last_resort &&
           s->awaits_turn == flags.awaits_turn &&
           s->n_closed_ports == listening_closed(&t->listening, closed) &&
           s->n_open_ports == t->ports.open.count && (en->mounted == NULL || s->n_volumes > 0) &&
           s->container != NULL && strcmp(s->container->container_id, t->container.id) == 0 &&
           s->container->exit_code == t->container.exit_code &&
           s->local_restarts == t->restart.local_count;
}

struct changes {
    struct task_table_change *list;
    size_t count;
};

static void note(struct changes *c, enum task_table_change_type type, struct task_entry *en)
{
    c->list[c->count++] = (struct task_table_change){ type, en };
}

static void apply_task(struct task_table *r, const Skep__TaskAssignment *a, struct changes *c)
{
    struct task_entry *en;
    bool added;

    if (a->task == NULL || !id_valid(a->task->id))
        return;
    en = task_table_find(r, a->task->id);
    added = en == NULL || en->assignment == NULL;
    if (en == NULL)
        en = task_table_add(r, a->task->id);
    if (en == NULL || (added && en->shell != NULL))
        return; /* too many, or its container is being removed: the next complete set repeats it */
    entry_assign(r, en, (Skep__TaskAssignment *)message_clone(&a->base));
    en->generation = r->generation;
    if (added)
        en->lease = TASK_LEASE_NONE; /* the assignment's terms replace a saved lease's */
    if (!added && r->completing) {
        bool known = status_known(en, a->task->status);

        if (!known && en->report_seq == 0) /* adopted, and told by nobody since */
            task_entry_touch(en, a->task->status != NULL ? a->task->status->timestamp : 0);
        en->acked_seq = known ? en->report_seq : 0;
    }
    note(c, added ? TASK_TABLE_ADDED : TASK_TABLE_CHANGED, en);
}

/* Applies the answer's tasks. Managers send what a service's tasks share only once: a task marked
 * as_before takes it from the previous one. */
static void apply_tasks(struct task_table *r, const Skep__AssignmentsResponse *resp,
                        struct changes *c)
{
    Skep__TaskAssignment whole = SKEP__TASK_ASSIGNMENT__INIT;

    for (size_t i = 0; i < resp->n_tasks; i++) {
        if (!resp->tasks[i]->as_before)
            whole = *resp->tasks[i];
        whole.task = resp->tasks[i]->task;
        whole.waits_for_delay = resp->tasks[i]->waits_for_delay;
        whole.is_relieved = resp->tasks[i]->is_relieved;
        whole.spared = resp->tasks[i]->spared;
        whole.n_volumes = resp->tasks[i]->n_volumes;
        whole.volumes = resp->tasks[i]->volumes;
        whole.as_before = false;
        apply_task(r, &whole, c);
    }
}

static int compare_changes(const void *a, const void *b)
{
    const struct task_table_change *x = a, *y = b;

    return x->type != y->type ? (int)x->type - (int)y->type : strcmp(x->entry->id, y->entry->id);
}

void task_table_apply(struct task_table *r, const Skep__AssignmentsResponse *resp, struct arena *a,
                      struct task_table_change **ret_changes, size_t *ret_count)
{
    struct changes c = { NULL, 0 };

    c.list =
        arena_array(a, r->count + resp->n_tasks + resp->n_removed_tasks + 1, sizeof(c.list[0]));
    if (resp->complete) {
        r->generation++;
        r->completing = true;
    }
    apply_tasks(r, resp, &c);
    apply_objects(r, resp);
    for (size_t i = 0; i < resp->n_removed_tasks; i++) {
        struct task_entry *en = task_table_find(r, resp->removed_tasks[i]);

        if (en != NULL && en->assignment != NULL && !en->task.unassigned)
            note(&c, TASK_TABLE_GONE, en);
    }
    if (r->completing && !resp->more) {
        r->completing = false;
        r->complete = true;
        for (size_t i = 0; i < r->count; i++) {
            struct task_entry *en = r->entries[i];

            if (en->assignment != NULL && en->generation != r->generation && !en->task.unassigned)
                note(&c, TASK_TABLE_GONE, en);
        }
        sweep_objects(r);
    }
    qsort(c.list, c.count, sizeof(c.list[0]), compare_changes);
    *ret_changes = c.list;
    *ret_count = c.count;
}

void task_table_expect_complete(struct task_table *r)
{
    r->completing = false;
}

/* ---- reports ---- */

void task_entry_touch(struct task_entry *en, int64_t at_ns)
{
    en->status_at_ns = at_ns;
    en->report_seq++;
}

void task_entry_set_mounted(struct task_entry *en, Skep__TaskStatus *mounted)
{
    const Skep__TaskStatus *known = en->assignment->task->status;

    ASSERT(en->mounted == NULL);
    en->mounted = mounted;
    en->mounted_is_news = mounted != NULL && (known == NULL || known->n_volumes == 0);
    en->task.health.writes_data |= mounted != NULL;
}

static bool wants_report(const struct task_entry *en)
{
    return en->assignment != NULL && !en->task.unassigned && en->acked_seq != en->report_seq;
}

bool task_table_has_reports(const struct task_table *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (wants_report(r->entries[i]) && r->entries[i]->sent_seq == 0)
            return true;
    return false;
}

/* Reports the service's own ports for a task with overlay networks: agentd/networks/overlay
 * translates them.
 */
static void status_overlay_ports(const struct task_entry *en, struct arena *a,
                                 Skep__TaskStatus *ret)
{
    const Skep__EndpointSpec *ep = en->assignment->spec->endpoint;

    if (!en->task.attached || en->task.container.phase != CONTAINER_RUNNING)
        return;
    ret->host_ports = arena_array(a, ep->n_ports + 1, sizeof(ret->host_ports[0]));
    for (size_t i = 0; i < ep->n_ports; i++)
        if (ep->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST &&
            ep->ports[i]->published_port != 0)
            ret->host_ports[ret->n_host_ports++] = ep->ports[i];
}

/* Host-mode ports of the service, each with the number the engine gave it. The engine's bindings
 * come in the order of target ports, so several of one target are taken in turn. */
static void status_ports(const struct task_entry *en, struct arena *a, Skep__TaskStatus *ret)
{
    const Skep__EndpointSpec *ep =
        en->assignment->spec == NULL ? NULL : en->assignment->spec->endpoint;
    const struct container_facts *c = &en->task.container;
    bool taken[CONTAINER_PORTS_MAX] = { false };

    if (ep == NULL)
        return;
    if (networks_has_overlay(en->assignment)) {
        status_overlay_ports(en, a, ret);
        return;
    }
    if (c->port_count == 0)
        return;
    ret->host_ports = arena_array(a, ep->n_ports, sizeof(ret->host_ports[0]));
    for (size_t i = 0; i < ep->n_ports; i++) {
        const Skep__PortConfig *want = ep->ports[i];

        if (want->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST)
            continue;
        for (uint32_t k = 0; k < c->port_count; k++) {
            const struct container_port *p = &c->ports[k];
            Skep__PortConfig *copy;

            if (taken[k] || p->target != want->target_port || p->protocol != want->protocol ||
                (want->published_port != 0 && want->published_port != p->published))
                continue;
            taken[k] = true;
            copy = arena_dup(a, want, sizeof(*want));
            copy->published_port = p->published;
            ret->host_ports[ret->n_host_ports++] = copy;
            break;
        }
    }
}

void task_table_status(const struct task_entry *en, struct arena *a, Skep__TaskStatus *ret)
{
    const struct task *t = &en->task;

    skep__task_status__init(ret);
    ret->timestamp = en->status_at_ns;
    ret->state = t->state;
    ret->evicted = t->evicted;
    ret->login_refused = en->login_refused;
    ret->mounts_refused = en->mounts_refused;
    ret->local_restarts = t->restart.local_count;
    ret->message = arena_strdup(a, t->message);
    ret->error = arena_alloc(a, TASK_ERROR_BYTES_MAX);
    ret->reason = task_reported_error(t, ret->error);
    task_reported_flags(t, ret);
    ret->ready_failure = arena_strdup(a, t->readiness.reason);
    if (t->listening.closed != 0) {
        ret->closed_ports = arena_array(a, LISTENING_PORTS_MAX, sizeof(*ret->closed_ports));
        ret->n_closed_ports = listening_closed(&t->listening, ret->closed_ports);
    }
    ret->ports_seen = t->ports.seen;
    ret->n_open_ports = t->ports.open.count;
    ret->open_ports = arena_dup(a, t->ports.open.items, sizeof(t->ports.open.items));
    ret->container = MESSAGE_NEW(a, container_status);
    ret->container->container_id = arena_strdup(a, t->container.id);
    ret->container->pid = t->container.pid;
    ret->container->exit_code = t->container.exit_code;
    ret->container->started_at = t->container.started_at_ns;
    ret->container->has_health_check = t->container.health != HEALTH_NONE;
    ret->container->inherited_at = t->inherited_at_ns;
    const Skep__TaskStatus *mounted =
        en->mounted != NULL ? en->mounted : en->assignment->task->status;
    if (mounted != NULL) {
        ret->n_volumes = mounted->n_volumes;
        ret->volumes = mounted->volumes;
    }
    status_ports(en, a, ret);
}

size_t task_table_report(struct task_table *r, struct arena *a, Skep__TaskStatusRequest *req)
{
    req->updates = arena_array(a, TASK_TABLE_REPORT_MAX, sizeof(req->updates[0]));
    req->n_updates = 0;
    for (size_t i = 0; i < r->count && req->n_updates < TASK_TABLE_REPORT_MAX; i++) {
        struct task_entry *en = r->entries[i];
        Skep__TaskStatusUpdate *u;

        if (!wants_report(en) || en->sent_seq != 0)
            continue;
        u = MESSAGE_NEW(a, task_status_update);
        u->task_id = en->id;
        u->status = ARENA_NEW(a, Skep__TaskStatus);
        task_table_status(en, a, u->status);
        en->sent_seq = en->report_seq;
        req->updates[req->n_updates++] = u;
    }
    return req->n_updates;
}

void task_table_report_done(struct task_table *r, bool ok)
{
    for (size_t i = 0; i < r->count; i++) {
        struct task_entry *en = r->entries[i];

        if (ok && en->sent_seq != 0)
            en->acked_seq = en->sent_seq;
        en->sent_seq = 0;
    }
}
