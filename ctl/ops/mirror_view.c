#include "ctl/ops/mirror_view.h"

#include <string.h>

#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/model/members.h"
#include "ctl/ops/redact.h"

enum { TEXT_WIDTH = 400 };

int mirror_view_list(struct context *c, struct objects *ret, struct err *e)
{
    struct objects all = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_MIRROR, NULL, &all, e);

    *ret = (struct objects){ 0 };
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        Skep__Object *o = all.items[i];

        if (o->object_case == SKEP__OBJECT__OBJECT_MIRROR && o->mirror->spec != NULL &&
            o->mirror->spec->annotations != NULL)
            LIST_ADD(c->arena, ret->count, ret->items, o);
    }
    return rc == -ERR_UNSUPPORTED || rc == -ERR_INVALID ? 0 : rc;
}

const Skep__Mirror *mirror_view_get(const struct objects *mirrors, const char *id)
{
    for (size_t i = 0; i < mirrors->count; i++) {
        if (strcmp(mirrors->items[i]->mirror->id, id) == 0)
            return mirrors->items[i]->mirror;
    }
    return NULL;
}

const Skep__Mirror *mirror_view_asked(const struct objects *mirrors, const Skep__ServiceSpec *spec)
{
    const char *name = mirror_name_of_spec(spec);

    for (size_t i = 0; name != NULL && i < mirrors->count; i++) {
        const Skep__Mirror *m = mirrors->items[i]->mirror;

        if (!MIRROR_IS(m, REMOVING) && strcmp(m->spec->annotations->name, name) == 0)
            return m;
    }
    return NULL;
}

/* ---- what services ask for ---- */

bool mirror_view_is_local(const Skep__Mount *m)
{
    const Skep__Driver *d = m->volume_driver;

    return m->type == SKEP__MOUNT__TYPE__VOLUME &&
           (d == NULL || ((d->name[0] == '\0' || strcmp(d->name, "local") == 0) &&
                          kv_get(d->n_options, d->options, "type") == NULL &&
                          kv_get(d->n_options, d->options, "device") == NULL));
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

bool mirror_view_wants(const Skep__Service *s, const Skep__Volume *v)
{
    const char *name = v->spec->annotations->name;
    bool claimed = false, mounted = false;

    for (size_t i = 0; s->spec->mirror != NULL && i < v->n_claims; i++)
        claimed |= strcmp(v->claims[i]->service, service_name(s)) == 0;
    if (!claimed)
        return false;
    const Skep__ContainerSpec *k = s->spec->task->container;

    for (size_t i = 0; i < s->n_volumes; i++)
        mounted |= strcmp(s->volumes[i]->name, name) == 0;
    for (size_t i = 0; i < k->n_mounts; i++) {
        if (!is_mount_of(s, k->mounts[i], name))
            continue;
        if (k->mounts[i]->volume_unmirrored)
            return false;
        mounted |= mirror_view_is_local(k->mounts[i]);
    }
    return mounted;
}

bool mirror_view_any_wants(const struct objects *services, const Skep__Volume *v)
{
    for (size_t i = 0; i < services->count; i++) {
        if (mirror_view_wants(services->items[i]->service, v))
            return true;
    }
    return false;
}

/* ---- states ---- */

struct mirror_state mirror_view_state_on(struct arena *a, const Skep__Mirror *m,
                                         const Skep__Node *active, const Skep__Node *standby)
{
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);
    struct mirror_state s = { .safety = mirror_safety_of(m, active, standby) };
    char left[TEXT_SHORT_MAX];

    s.brief = mirror_safety_str(s.safety);
    if (s.safety == MIRROR_SAFE && first != NULL && second != NULL)
        s.brief = arena_printf(a, "%s (%s, %s)", s.brief, first->hostname, second->hostname);
    else if (s.safety == MIRROR_SYNCING && m->unsynced_bytes > 0)
        s.brief = arena_printf(
            a, "%s (%s left)", s.brief,
            text_format_bytes(left, (int64_t)MIN(m->unsynced_bytes, (uint64_t)INT64_MAX)));
    s.brief = redact_printable(a, s.brief, TEXT_WIDTH);
    s.cause = redact_printable(a, mirror_safety_cause(a, m, active, standby), TEXT_WIDTH);
    return s;
}

static const Skep__Node *node_of(const struct objects *nodes, const Skep__MirrorSide *side)
{
    return side != NULL ? objects_node(nodes, side->node_id) : NULL;
}

struct mirror_state mirror_view_state(struct arena *a, const Skep__Mirror *m,
                                      const struct objects *nodes)
{
    return mirror_view_state_on(a, m, node_of(nodes, mirror_active_side(m)),
                                node_of(nodes, mirror_standby_side(m)));
}

const char *mirror_view_sentence(struct arena *a, const Skep__Mirror *m,
                                 const struct objects *nodes)
{
    const struct mirror_state s = mirror_view_state(a, m, nodes);
    const char *verdict = s.safety == MIRROR_SAFE          ? "would survive the loss of a host"
                          : s.safety == MIRROR_CREATING    ? "is not ready yet"
                          : s.safety == MIRROR_UNAVAILABLE ? "is not available"
                                                           : "has only one copy";

    return arena_printf(a, "mirror %s %s: %s",
                        redact_printable(a, m->spec->annotations->name, TEXT_WIDTH), verdict,
                        s.cause);
}

static json_t *side_json(const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    const char *state = side->state == MIRROR_STATE(CURRENT)   ? "current"
                        : side->state == MIRROR_STATE(JOINING) ? "joining"
                                                               : "stale";
    json_t *o = json_object();

    json_set_string(o, "Node", side->hostname);
    json_set_string(o, "NodeID", side->node_id);
    json_set_string(o, "State", state);
    (void)json_object_set_new(o, "Active", json_boolean(side == mirror_active_side(m)));
    json_set_string(o, "Error", side->error);
    return o;
}

static void set_bytes(json_t *o, const char *key, uint64_t bytes)
{
    (void)json_object_set_new(o, key, json_integer((json_int_t)MIN(bytes, (uint64_t)INT64_MAX)));
}

json_t *mirror_view_json(const Skep__Mirror *m, const struct objects *nodes)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct mirror_state s = mirror_view_state(&a, m, nodes);
    json_t *o = json_object_head(m->id, m->meta), *sides = json_array();

    json_set_string(o, "Name", m->spec->annotations->name);
    (void)json_object_set_new(o, "Safe", json_boolean(s.safety == MIRROR_SAFE));
    json_set_string(o, "State", mirror_safety_str(s.safety));
    json_set_string(o, "Cause", s.cause);
    set_bytes(o, "Size", m->size_bytes);
    set_bytes(o, "Used", m->used_bytes);
    set_bytes(o, "Free", m->free_bytes);
    set_bytes(o, "Unsynced", m->unsynced_bytes);
    set_bytes(o, "Port", m->port);
    for (size_t i = 0; i < m->n_sides; i++)
        (void)json_array_append_new(sides, side_json(m, m->sides[i]));
    (void)json_object_set_new(o, "Sides", sides);
    json_set_string(o, "Error", m->error);
    return o;
}
