/* Applies the filters of list calls: values of one filter are ORed, filters are ANDed (docker's
 * rule). */
#include "managerd/requests/core/filter.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/labels.h"
#include "common/model/task_name.h"
#include "common/text_list.h"
#include "managerd/model/spec.h"

static bool any_prefix(char *const *prefixes, size_t count, const char *text)
{
    if (count == 0)
        return true;
    for (size_t i = 0; i < count; i++) {
        if (strncmp(text, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    }
    return false;
}

static bool any_equal(char *const *values, size_t count, const char *text)
{
    return count == 0 || text_list_has(values, count, text);
}

/* Labels are ANDed in docker: each wanted one must be there. */
static bool labels_match(Skep__KeyValue *const *wanted, size_t wanted_count,
                         Skep__KeyValue *const *labels, size_t count)
{
    for (size_t i = 0; i < wanted_count; i++) {
        bool found = false;

        for (size_t j = 0; j < count && !found; j++)
            found =
                strcmp(wanted[i]->key, labels[j]->key) == 0 &&
                (wanted[i]->value[0] == '\0' || strcmp(wanted[i]->value, labels[j]->value) == 0);
        if (!found)
            return false;
    }
    return true;
}

static bool annotations_match(const Skep__ObjectFilter *f, const Skep__Annotations *annotations)
{
    static Skep__KeyValue *const none[1];

    return labels_match(f->labels, f->n_labels, annotations != NULL ? annotations->labels : none,
                        annotations != NULL ? annotations->n_labels : 0);
}

static bool node_matches(const Skep__ObjectFilter *f, const Skep__Node *n)
{
    const Skep__Annotations *own = n->spec != NULL ? n->spec->annotations : NULL;
    const Skep__EngineDescription *engine = n->description != NULL ? n->description->engine : NULL;
    bool role = f->n_roles == 0;

    for (size_t i = 0; i < f->n_roles; i++)
        role = role || f->roles[i] == n->role;
    return role &&
           labels_match(f->node_labels, f->n_node_labels, own != NULL ? own->labels : NULL,
                        own != NULL ? own->n_labels : 0) &&
           labels_match(f->labels, f->n_labels, engine != NULL ? engine->labels : NULL,
                        engine != NULL ? engine->n_labels : 0);
}

/* Matches name filters against the task's container name, or its name with the displayed slot. */
static bool task_name_matches(const Skep__ObjectFilter *f, const Skep__Task *t,
                              const struct store *s)
{
    const Skep__Service *service = f->n_names > 0 ? store_service(s, t->service_id) : NULL;
    char name[TASK_NAME_CHARS + 1];

    if (service == NULL)
        return f->n_names == 0;
    task_name(t, object_name(&service->base), name);
    if (any_prefix(f->names, f->n_names, name))
        return true;
    (void)snprintf(name, sizeof(name), "%s.%" PRIu64 ".%s", object_name(&service->base), t->slot,
                   t->id);
    return any_prefix(f->names, f->n_names, name);
}

static bool task_matches(const Skep__ObjectFilter *f, const Skep__Task *t, const struct store *s)
{
    bool desired = f->n_desired_states == 0, slot = f->n_slots == 0;

    for (size_t i = 0; i < f->n_desired_states; i++)
        desired = desired || f->desired_states[i] == task_shown_desired(s, t);
    for (size_t i = 0; i < f->n_slots; i++)
        slot = slot || f->slots[i] == t->slot;
    if (!desired || !slot || !any_equal(f->service_ids, f->n_service_ids, t->service_id) ||
        !any_equal(f->node_ids, f->n_node_ids, t->node_id) || !task_name_matches(f, t, s))
        return false;
    const Skep__Revision *revision = f->n_labels > 0 ? store_task_revision(s, t) : NULL;
    return f->n_labels == 0 ||
           (revision != NULL && annotations_match(f, revision->spec->annotations));
}

const char *control_service_mode(const Skep__ServiceSpec *spec)
{
    switch (spec->mode_case) {
    case SKEP__SERVICE_SPEC__MODE_GLOBAL:
        return "global";
    case SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB:
        return spec->schedule != NULL ? "cron" : "replicated-job";
    case SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB:
        return "global-job";
    case SKEP__SERVICE_SPEC__MODE_REPLICATED:
    case SKEP__SERVICE_SPEC__MODE__NOT_SET:
    case _SKEP__SERVICE_SPEC__MODE__CASE_IS_INT_SIZE:
    default:
        return "replicated";
    }
}

static bool kind_matches(const Skep__ObjectFilter *f, const ProtobufCMessage *o,
                         const struct store *s)
{
    Skep__Kind kind = object_kind(o);

    if (kind == SKEP__KIND__KIND_NODE)
        return node_matches(f, (const Skep__Node *)o);
    if (kind == SKEP__KIND__KIND_TASK)
        return task_matches(f, (const Skep__Task *)o, s);
    if (kind == SKEP__KIND__KIND_SERVICE &&
        !any_equal(f->modes, f->n_modes, control_service_mode(((const Skep__Service *)o)->spec)))
        return false;
    return !kind_has(kind, KIND_LABEL_FILTER) || annotations_match(f, object_annotations(o));
}

static bool is_project_record(const ProtobufCMessage *o)
{
    const Skep__Annotations *a =
        object_kind(o) == SKEP__KIND__KIND_CONFIG ? object_annotations(o) : NULL;
    const char *stack = labels_get(a, STACK_LABEL, NULL);
    char name[128];

    if (stack == NULL)
        return false;
    (void)snprintf(name, sizeof(name), PROJECT_FOLDERS_CONFIG, stack);
    return strcmp(a->name, name) == 0;
}

bool control_filter_matches(const Skep__ObjectFilter *f, const ProtobufCMessage *o,
                            const struct store *s)
{
    if (object_kind(o) == SKEP__KIND__KIND_TASK && task_is_attached((const Skep__Task *)o) &&
        (f == NULL || !f->attached))
        return false; /* attached containers belong to no service */
    if ((f == NULL || f->n_ids + f->n_names + f->n_labels == 0) && is_project_record(o))
        return false;
    if (f == NULL)
        return true;
    return any_prefix(f->ids, f->n_ids, object_id(o)) && kind_matches(f, o, s) &&
           (object_kind(o) == SKEP__KIND__KIND_TASK ||
            any_prefix(f->names, f->n_names, object_name(o)));
}
