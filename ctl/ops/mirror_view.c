#include "ctl/ops/mirror_view.h"

#include <string.h>

#include "common/assert.h"
#include "common/model/comparison.h"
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

struct data_facts mirror_view_facts(const Skep__Mirror *m, const struct objects *nodes)
{
    const Skep__MirrorSide *second = m != NULL ? mirror_standby_side(m) : NULL;

    return (struct data_facts){ .mirror = m,
                                .active = m != NULL ? objects_node(nodes, m->active_node_id) : NULL,
                                .second =
                                    second != NULL ? objects_node(nodes, second->node_id) : NULL };
}

struct mirror_state mirror_view_state_of(struct arena *a, const struct data_facts *d)
{
    const Skep__Mirror *m = d->mirror;
    const Skep__MirrorSide *first = mirror_active_side(m), *second = mirror_standby_side(m);
    struct mirror_state s = { .safety = mirror_safety_of(m, d->active, d->second) };

    s.advances = s.safety == MIRROR_SYNCING && !mirror_side_is_current(second);
    s.brief = mirror_safety_str(s.safety);
    if (s.safety == MIRROR_SAFE && first != NULL && second != NULL)
        s.brief = arena_printf(a, "%s (%s, %s)", s.brief, first->hostname, second->hostname);
    else if (s.safety == MIRROR_SYNCING && m->unsynced_bytes > 0)
        s.brief = arena_printf(a, "%s (%s left)", s.brief, size_text(a, m->unsynced_bytes));
    if (data_protection_of(d) == PROTECTION_MIRROR_LEAVING)
        s.brief = arena_printf(a, "%s, leaving", s.brief);
    s.brief = redact_printable(a, s.brief, TEXT_WIDTH);
    s.cause = redact_printable(a, mirror_safety_cause(a, m, d->active, d->second), TEXT_WIDTH);
    return s;
}

struct mirror_state mirror_view_state(struct arena *a, const Skep__Mirror *m,
                                      const struct objects *nodes)
{
    ASSERT(m != NULL);
    const struct data_facts d = mirror_view_facts(m, nodes);

    return mirror_view_state_of(a, &d);
}

const char *mirror_view_sentence(struct arena *a, const Skep__Mirror *m,
                                 const struct objects *nodes)
{
    const struct mirror_state s = mirror_view_state(a, m, nodes);
    const char *verdict = s.safety == MIRROR_SAFE          ? "would survive the loss of a host"
                          : s.safety == MIRROR_CREATING    ? "is not ready yet"
                          : s.safety == MIRROR_UNAVAILABLE ? "is not available"
                          : s.safety == MIRROR_PULLING     ? "cannot fail over yet"
                          : s.safety == MIRROR_NO_FAILOVER ? "could not fail over"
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
    (void)json_object_set_new(o, "Whole", json_boolean(side->whole));
    json_set_string(o, "Error", side->error);
    return o;
}

static void set_bytes(json_t *o, const char *key, uint64_t bytes)
{
    (void)json_object_set_new(o, key, json_integer((json_int_t)MIN(bytes, (uint64_t)INT64_MAX)));
}

static json_t *comparison_json(const Skep__MirrorComparison *c, const char *time_key)
{
    static const char *const causes[] = { "weekly", "first", "interruption", "request" };
    const Skep__MirrorFindings *found = comparison_findings(c->findings);
    json_t *o = json_object();

    json_set_string(o, "Cause", (unsigned)c->cause < ARRAY_LEN(causes) ? causes[c->cause] : "");
    json_set_time(o, "StartedAt", c->started_at);
    json_set_time(o, time_key, c->advanced_at);
    set_bytes(o, "Compared", found->done_bytes);
    set_bytes(o, "DifferentUsed", found->used_bytes);
    set_bytes(o, "DifferentFree", found->free_bytes);
    json_set_strings(o, "Files", found->n_files, found->files);
    json_set_string(o, "Error", found->error);
    return o;
}

json_t *mirror_view_json(const struct data_facts *d)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Mirror *m = d->mirror;
    const struct mirror_state s = mirror_view_state_of(&a, d);
    json_t *o = json_object_head(m->id, m->meta), *sides = json_array();

    json_set_string(o, "Name", m->spec->annotations->name);
    (void)json_object_set_new(o, "Safe", json_boolean(data_protection_of(d) == PROTECTION_MIRROR));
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
    if (m->comparing != NULL)
        (void)json_object_set_new(o, "Comparison", comparison_json(m->comparing, "UpdatedAt"));
    if (m->compared != NULL)
        (void)json_object_set_new(o, "LastComparison", comparison_json(m->compared, "EndedAt"));
    json_set_string(o, "Error", m->error);
    return o;
}
