#include "ctl/ops/volume_view.h"

#include <ctype.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/task.h"
#include "ctl/json/json.h"
#include "ctl/model/members.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/task.h"

int volume_list(struct context *c, struct objects *ret, struct err *e)
{
    struct objects all = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_VOLUME, NULL, &all, e);

    *ret = (struct objects){ 0 };
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (volume_is_whole(all.items[i]))
            LIST_ADD(c->arena, ret->count, ret->items, all.items[i]);
    }
    return rc;
}

int volume_view_read(struct context *c, struct volume_view *view, struct objects *ret_volumes,
                     struct err *e)
{
    int rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &view->nodes, e);

    if (rc == 0)
        rc = volume_list(c, ret_volumes, e);
    return rc < 0 ? rc : mirror_view_list(c, &view->mirrors, e);
}

bool volume_is_whole(const Skep__Object *o)
{
    return o->object_case == SKEP__OBJECT__OBJECT_VOLUME && !o->volume->remote &&
           o->volume->holder != NULL && o->volume->spec != NULL &&
           o->volume->spec->annotations != NULL;
}

bool volume_is_of_replica(const Skep__Service *s, const char *name)
{
    for (size_t i = 0; s != NULL && i < s->n_volumes; i++) {
        if (strcmp(s->volumes[i]->name, name) == 0)
            return true;
    }
    return false;
}

/* A template may give any name, and an update that has not ended may have tasks of an earlier spec.
 */
static bool may_mount(const Skep__Service *s, const char *name)
{
    const Skep__ContainerSpec *c = s->spec->task != NULL ? s->spec->task->container : NULL;
    const Skep__UpdateStatus *u = s->update_status;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (strcmp(c->mounts[i]->source, name) == 0 || strstr(c->mounts[i]->source, "{{") != NULL)
            return true;
    }
    return u != NULL && u->state != SKEP__UPDATE_STATUS__STATE__NONE &&
           u->state != SKEP__UPDATE_STATUS__STATE__COMPLETED &&
           u->state != SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED;
}

static bool has_left(const Skep__Service *s, const Skep__Volume *v)
{
    return v->anonymous && !volume_is_of_replica(s, v->spec->annotations->name);
}

bool volume_view_has_claimant(const struct volume_view *view, const Skep__Volume *v,
                              const char *name)
{
    const Skep__Service *s = objects_service_named(&view->services, name);

    return s != NULL && !has_left(s, v);
}

bool volume_is_mounted_by(const Skep__Volume *v, const Skep__Service *s)
{
    const char *name = v->spec->annotations->name;

    return volume_is_claimed_by(v, service_name(s)) &&
           (volume_is_of_replica(s, name) || (!v->anonymous && may_mount(s, name)));
}

bool volume_view_is_mounted(const struct volume_view *view, const Skep__Volume *v)
{
    for (size_t i = 0; i < view->services.count; i++) {
        if (volume_is_mounted_by(v, view->services.items[i]->service))
            return true;
    }
    return false;
}

bool volume_is_claimed_by_any(const Skep__Volume *v, const struct objects *services)
{
    for (size_t i = 0; i < services->count; i++) {
        if (volume_is_claimed_by(v, service_name(services->items[i]->service)))
            return true;
    }
    return false;
}

/* Only the managers expand templates, so a template stands for all names that begin like it. */
static bool is_mount_of(const Skep__Service *s, const Skep__Mount *m, const char *name)
{
    const char *template = strstr(m->source, "{{");

    if (template != NULL)
        return strncmp(m->source, name, (size_t)(template - m->source)) == 0;
    for (size_t i = 0; m->source[0] == '\0' && i < s->n_volumes; i++) {
        if (strcmp(s->volumes[i]->name, name) == 0 && strcmp(s->volumes[i]->target, m->target) == 0)
            return true;
    }
    return strcmp(m->source, name) == 0;
}

static bool spec_mounts(const Skep__Service *s, const Skep__ServiceSpec *spec, const char *name)
{
    const Skep__ContainerSpec *k = spec->task != NULL ? spec->task->container : NULL;

    for (size_t i = 0; k != NULL && i < k->n_mounts; i++) {
        if (is_mount_of(s, k->mounts[i], name))
            return true;
    }
    return false;
}

bool volume_is_used_by(struct context *c, const Skep__Volume *v, const Skep__Service *s)
{
    const char *name = v->spec->annotations->name;
    struct revisions known = { 0 };
    struct objects tasks;

    if (volume_is_of_replica(s, name) || spec_mounts(s, s->spec, name) ||
        tasks_of_services(c, &s->id, 1, &tasks, &(struct err){ 0 }) < 0)
        return true;
    for (size_t i = 0; i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;

        if (task_has_ended(t) || strcmp(t->node_id, v->holder->node_id) != 0)
            continue;
        const Skep__ServiceSpec *spec = revisions_find(c, &known, t, s);

        if (spec == NULL || spec_mounts(s, spec, name))
            return true;
    }
    return false;
}

/* Neither a `compose run` nor a task of an earlier spec takes a volume off its mirror. */
static bool wants_mirror(const Skep__Service *s, const Skep__Volume *v)
{
    const char *name = v->spec->annotations->name;
    bool is_there = v->mirror_id[0] != '\0';

    if (s->spec->mirror == NULL)
        return is_there && compose_label(s->spec, COMPOSE_LABEL_ONE_OFF) != NULL;
    const Skep__ContainerSpec *k = s->spec->task->container;
    bool wanted = is_there || volume_is_of_replica(s, name);

    for (size_t i = 0; i < k->n_mounts; i++) {
        if (!is_mount_of(s, k->mounts[i], name))
            continue;
        if (k->mounts[i]->volume_unmirrored)
            return false;
        wanted |= volume_mount_is_local(k->mounts[i]);
    }
    return wanted;
}

struct data_facts volume_view_facts(const struct volume_view *view, const Skep__Volume *v,
                                    const Skep__Mirror *m)
{
    if (v == NULL)
        return mirror_view_facts(m, &view->nodes);
    struct data_facts d =
        mirror_view_facts(mirror_view_get(&view->mirrors, v->mirror_id), &view->nodes);

    d.volume = v;
    d.holder = objects_node(&view->nodes, v->holder->node_id);
    if (volume_standby(v) != NULL)
        d.standby_host = objects_node(&view->nodes, volume_standby(v)->host->node_id);
    for (size_t i = 0; i < view->services.count; i++) {
        const Skep__Service *s = view->services.items[i]->service;

        if (!volume_is_claimed_by(v, service_name(s)) || has_left(s, v))
            continue;
        d.claimed = true;
        d.mounted |= volume_is_mounted_by(v, s);
        d.wants_mirror |= volume_is_mounted_by(v, s) && wants_mirror(s, v);
    }
    return d;
}

/* An unknown size is left out. */
static void set_size(json_t *o, uint64_t bytes)
{
    if (bytes > 0) /* an empty volume is recorded as one byte */
        (void)json_object_set_new(o, "Size", json_integer(bytes > 1 ? (json_int_t)bytes : 0));
}

/* Writes MOVED_AWAY as "moved-away". */
static void set_enum(json_t *o, const char *key, const ProtobufCEnumDescriptor *type, int value)
{
    const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(type, value);
    CLEANUP_FREE char *text = xstrdup(known != NULL ? known->name : "unknown");

    for (char *p = text; *p != '\0'; p++)
        *p = (char)(*p == '_' ? '-' : tolower((unsigned char)*p));
    json_set_string(o, key, text);
}

static json_t *copy_json(const Skep__VolumeCopy *copy)
{
    json_t *o = json_pack("{ss}", "ID", copy->id);

    set_enum(o, "Role", &skep__volume_copy__role__descriptor, (int)copy->role);
    if (copy->host != NULL) {
        json_set_string(o, "Node", copy->host->hostname);
        json_set_string(o, "NodeID", copy->host->node_id);
    }
    json_set_time(o, "TakenAt", copy->taken_at);
    json_set_time(o, "KeptUntil", copy->kept_until);
    set_size(o, copy->size_bytes);
    json_set_string(o, "Identity", copy->identity);
    json_set_integer(o, "Generation", (int64_t)copy->generation);
    json_set_true(o, "Absent", copy->absent);
    return o;
}

static void set_operation(json_t *to, const char *key, const Skep__VolumeOperation *op)
{
    if (op == NULL)
        return;
    json_t *o = json_object();

    set_enum(o, "Type", &skep__volume_operation__type__descriptor, (int)op->type);
    set_enum(o, "Phase", &skep__volume_operation__phase__descriptor, (int)op->phase);
    json_set_string(o, "From", op->source != NULL ? op->source->hostname : "");
    json_set_string(o, "To", op->target != NULL ? op->target->hostname : "");
    json_set_time(o, "StartedAt", op->started_at);
    json_set_time(o, "EndedAt", op->ended_at);
    json_set_time(o, "CopyTakenAt", op->taken_at);
    json_set_string(o, "Error", op->error);
    (void)json_object_set_new(to, key, o);
}

json_t *volume_view_json(const struct volume_view *view, const Skep__Volume *v)
{
    const struct data_facts d = volume_view_facts(view, v, NULL);
    json_t *o = json_object_head(v->id, v->meta), *claims = json_array(), *copies = json_array();

    json_set_string(o, "Name", v->spec->annotations->name);
    json_set_string(o, "Node", v->holder->hostname);
    json_set_string(o, "NodeID", v->holder->node_id);
    json_set_string(o, "Status", data_state_str(data_state_of(&d)));
    set_size(o, v->size_bytes);
    for (size_t i = 0; i < v->n_claims; i++)
        (void)json_array_append_new(claims, json_pack("{sssI}", "Service", v->claims[i]->service,
                                                      "Slot", (json_int_t)v->claims[i]->slot));
    (void)json_object_set_new(o, "Claims", claims);
    for (size_t i = 0; i < v->n_copies; i++)
        (void)json_array_append_new(copies, copy_json(v->copies[i]));
    (void)json_object_set_new(o, "Copies", copies);
    json_set_time(o, "BackedUpAt", v->backed_up_at);
    set_operation(o, "Operation", v->operation);
    set_operation(o, "LastMove", v->last_move);
    if (v->mark != NULL && v->mark->identity[0] != '\0') {
        json_set_string(o, "Identity", v->mark->identity);
        (void)json_object_set_new(o, "Generation", json_integer((json_int_t)v->mark->generation));
    }
    json_set_string(o, "StandbyError", v->standby_error);
    json_set_string(o, "DrainError", v->drain_error);
    json_set_string(o, "MirrorError", v->mirror_error);
    if (d.mirror != NULL)
        (void)json_object_set_new(o, "Mirror", mirror_view_json(&d));
    return o;
}
