#include "managerd/model/mirrors.h"

#include <string.h>
#include <strings.h>

#include "managerd/store/levels.h"
#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/volume_identity.h"

enum { RETIRED_ID_CHARS = 12 };

/* ---- what specs ask for ---- */

const char *mirrors_name_of_mount(const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    return m->volume_unmirrored || !volume_mount_may_bind(m) ? NULL : mirror_name_of_spec(spec);
}

const char *mirrors_stack_of_spec(const Skep__ServiceSpec *spec)
{
    const char *stack = compose_label(spec, STACK_LABEL);

    return stack != NULL ? stack : "";
}

Skep__Mirror *mirrors_draft(struct arena *a, const char *name, uint64_t size_bytes)
{
    Skep__Mirror *m = MESSAGE_NEW(a, mirror);

    m->spec = MESSAGE_NEW(a, mirror_spec);
    m->spec->annotations = MESSAGE_NEW(a, annotations);
    m->spec->annotations->name = (char *)name;
    m->spec->size_bytes = size_bytes;
    return m;
}

char *mirrors_retired_name(struct arena *a, const Skep__Mirror *m)
{
    return arena_printf(a, "%.40s.%.*s", m->spec->annotations->name, RETIRED_ID_CHARS, m->id);
}

const char *mirrors_retired_suffix(const Skep__Mirror *m)
{
    const char *dot = strrchr(m->spec->annotations->name, '.');

    return dot != NULL && strncmp(dot + 1, m->id, RETIRED_ID_CHARS) == 0 ? dot : NULL;
}

/* Such a service replicates itself, and must not be drawn to the mirror by a VOLUME of its image.
 */
static bool has_opted_out(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;
    bool any = false;

    for (size_t i = 0; i < c->n_mounts; i++) {
        if (mirrors_name_of_mount(spec, c->mounts[i]) != NULL)
            return false;
        any |= c->mounts[i]->volume_unmirrored;
    }
    return any;
}

/* A global service has such volumes on every node, and a bound one cannot follow the mirror. */
bool mirrors_take_anonymous(const Skep__ServiceSpec *spec)
{
    return spec->mirror != NULL && compose_keeps_replicas(spec) && !service_is_global(spec) &&
           compose_label(spec, BINDS_LABEL_NODE) == NULL && !has_opted_out(spec);
}

/* ---- finding mirrors ---- */

const Skep__Mirror *mirrors_get(const struct store *s, const char *id)
{
    return id[0] != '\0' ? (const Skep__Mirror *)store_get(s, SKEP__KIND__KIND_MIRROR, id) : NULL;
}

const Skep__Mirror *mirrors_named(const struct store *s, const char *name)
{
    const Skep__Mirror *m =
        name != NULL ? (const Skep__Mirror *)store_find_name(s, SKEP__KIND__KIND_MIRROR, name)
                     : NULL;

    return m != NULL && !MIRROR_IS(m, REMOVING) ? m : NULL;
}

const Skep__Volume *mirrors_volume_named(const struct store *s, const char *name)
{
    if (store_count(s, SKEP__KIND__KIND_MIRROR) == 0)
        return NULL;
    const Skep__Volume *v = volume_first_named(s, name);

    while (v != NULL && (v->mirror_id[0] == '\0' || v->released))
        v = volume_next_named(s, v);
    return v;
}

const char *mirrors_name_of_volume(const struct store *s, const Skep__Volume *v)
{
    return volume_settings_of(s, v).mirror;
}

const Skep__Node *mirrors_host(const struct store *s, const Skep__Mirror *m)
{
    if (m == NULL || !m->formatted || mirror_holds_tasks(m))
        return NULL;
    return store_node(s, m->active_node_id);
}

bool mirrors_node_proves(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node != NULL ? node->description : NULL;

    /* An agent that has just started has not described its support yet. */
    return d == NULL || (d->mirrors != NULL ? d->mirrors->proves : level_of_node(node) >= LEVEL_7);
}

/* A side that has proved itself once must not get out of that by going back to an older agent. */
bool mirrors_prove(const struct store *s, const Skep__Mirror *m)
{
    for (size_t i = 0; i < m->n_sides; i++) {
        if (m->sides[i]->attachment == 0 &&
            !mirrors_node_proves(store_node(s, m->sides[i]->node_id)))
            return false;
    }
    return level_of_cluster(s) >= LEVEL_7;
}

struct data_facts mirrors_facts(const struct store *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *second = mirror_standby_side(m);

    return (struct data_facts){ .mirror = m,
                                .active = store_node(s, m->active_node_id),
                                .second = second != NULL ? store_node(s, second->node_id) : NULL };
}

bool mirrors_is_lost(const struct store *s, const Skep__Mirror *m)
{
    for (size_t i = 0; i < m->n_sides; i++) {
        if (mirror_side_is_current(m->sides[i]) && store_node(s, m->sides[i]->node_id) != NULL)
            return false;
    }
    return m->formatted;
}

bool mirrors_is_stranded(const struct store *s, const Skep__Mirror *m)
{
    const struct data_facts d = mirrors_facts(s, m);

    return m->formatted && d.active == NULL &&
           (m->in_doubt || !mirror_side_can_serve(mirror_standby_side(m), d.second));
}

bool mirrors_keep_volume(const struct store *s, const Skep__Volume *v)
{
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    return m != NULL && !mirrors_is_lost(s, m) && !volume_is_missing(v);
}

/* DRBD's own record of what the side lacks has gone to its successor. */
bool mirrors_can_return(const struct store *s, const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    return side->created && level_of_cluster(s) >= LEVEL_7 &&
           mirrors_node_proves(store_node(s, m->active_node_id)) &&
           mirrors_node_proves(store_node(s, side->node_id));
}

/* Restored managers do not know whether the disk was deleted since their backup. */
bool mirrors_can_take_over(const struct store *s, const Skep__Mirror *m,
                           const Skep__MirrorSide *former)
{
    return former->whole && !m->in_doubt && m->generation == store_cluster(s)->generation &&
           mirrors_can_return(s, m, former) && store_node(s, former->node_id) != NULL &&
           former == mirror_former_side_on(m, former->node_id) &&
           mirror_side_on(m, former->node_id) == NULL;
}

const Skep__MirrorSide *mirrors_fallback(const struct store *s, const Skep__Mirror *m)
{
    const Skep__MirrorSide *best = mirror_standby_side(m);

    if (best != NULL && (!best->whole || store_node(s, best->node_id) == NULL))
        best = NULL;
    for (size_t i = m->n_former_sides; i-- > 0 && !mirror_side_is_current(best);) {
        const Skep__MirrorSide *side = m->former_sides[i];

        if (mirrors_can_take_over(s, m, side) &&
            (best == NULL ||
             (node_is_ready(store_node(s, side->node_id)) &&
              (node_is_down(store_node(s, best->node_id)) || mirrors_has_label(m, side->disk_id)))))
            best = side;
    }
    return best;
}

const Skep__MirrorSide *mirrors_remnant(const struct store *s, const Skep__Mirror *m)
{
    return mirrors_is_lost(s, m) ? mirrors_fallback(s, m) : NULL;
}

bool mirrors_is_short(const Skep__Mirror *m)
{
    return m->free_bytes < (m->used_bytes + m->free_bytes) / 100 * MIRRORS_SHORT_PERCENT ||
           m->free_inodes < (m->used_inodes + m->free_inodes) / 100 * MIRRORS_SHORT_PERCENT;
}

uint64_t mirrors_free_bytes(const Skep__Mirror *m)
{
    /* The file system keeps some room for itself. */
    return m->used_bytes + m->free_bytes > 0 ? m->free_bytes : m->spec->size_bytes / 10 * 9;
}

/* ---- what restored managers do not know yet ---- */

static size_t find_label(const Skep__Annotations *an, const char *key)
{
    size_t at = 0;

    while (at < an->n_labels && strcmp(an->labels[at]->key, key) != 0)
        at++;
    return at;
}

bool mirrors_has_label(const Skep__Mirror *m, const char *key)
{
    return find_label(m->spec->annotations, key) < m->spec->annotations->n_labels;
}

Skep__KeyValue *mirrors_set_label(struct arena *a, Skep__Mirror *draft, const char *key, bool on)
{
    Skep__Annotations *an = draft->spec->annotations;
    size_t at = find_label(an, key);

    if (!on && at < an->n_labels) {
        an->labels[at] = an->labels[--an->n_labels];
    } else if (on && at == an->n_labels) {
        LIST_ADD(a, an->n_labels, an->labels, MESSAGE_NEW(a, key_value));
        an->labels[at]->key = (char *)key;
    }
    return on ? an->labels[at] : NULL;
}

bool mirrors_may_hide_data(const struct store *s, const Skep__Mirror *m)
{
    return m != NULL && mirrors_has_label(m, MIRRORS_UNLISTED) && (m->in_doubt || m->formatted) &&
           !mirrors_is_lost(s, m);
}

/* ---- what belongs to a mirror ---- */

static bool is_named(const Skep__Mirror *m, const char *name)
{
    return name != NULL && strcasecmp(name, m->spec->annotations->name) == 0;
}

static bool lies_on(const Skep__Mirror *m, const Skep__Volume *v)
{
    return v != NULL && v->mirror_id[0] != '\0' && strcmp(v->mirror_id, m->id) == 0;
}

static bool names(const char *mirror_id, const Skep__Mirror *m)
{
    return strcmp(mirror_id, m->id) == 0;
}

/* The record of an anonymous volume names its mirror only when a host has listed it. */
static bool may_lie_on(const Skep__Volume *v, const Skep__Mirror *m)
{
    return v->anonymous && v->mirror_id[0] == '\0' && !volume_has_existed(v) &&
           strcmp(v->stack, m->stack) == 0 && mirror_side_on(m, v->holder->node_id) != NULL;
}

bool mirrors_has_data(const struct store *s, const Skep__Mirror *m, bool only_claimed)
{
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (names(v->mirror_id, m) && (v->n_claims > 0 || !only_claimed))
            return true;
        if (!only_claimed && may_lie_on(v, m))
            return true;
        for (size_t i = 0; i < v->n_copies && !only_claimed; i++) {
            if (names(v->copies[i]->mirror_id, m))
                return true;
        }
    }
    return false;
}

struct mirrors_volumes mirrors_volumes_of(struct arena *a, const struct store *s,
                                          const Skep__Mirror *m, bool coming)
{
    struct mirrors_volumes all = { 0 };

    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (lies_on(m, v) ||
            (coming && v->n_claims > 0 && is_named(m, mirrors_name_of_volume(s, v))))
            LIST_ADD(a, all.count, all.items, v);
    }
    return all;
}

static bool needs_mirror(const struct store *s, const Skep__Service *service, const Skep__Mirror *m)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, s, service, 1);

    if (compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
        return false;
    for (size_t i = 0; i < uses.count; i++) {
        if (is_named(m, uses.items[i].mirror) ||
            lies_on(m, mirrors_volume_named(s, uses.items[i].name)))
            return true;
    }
    return false;
}

struct mirrors_services mirrors_services_of(struct arena *a, const struct store *s,
                                            const Skep__Mirror *m)
{
    struct mirrors_services all = { arena_array(a, store_count(s, SKEP__KIND__KIND_SERVICE) + 1,
                                                sizeof(const Skep__Service *)),
                                    0 };

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (needs_mirror(s, service, m))
            all.items[all.count++] = service;
    }
    return all;
}

static const char *network_owner(const Skep__ServiceSpec *spec)
{
    return spec->task->network_of[0] != '\0' ? spec->task->network_of : spec->annotations->name;
}

struct mirrors_services mirrors_with_partners(struct arena *a, const struct store *s,
                                              struct mirrors_services own)
{
    struct mirrors_services all = { 0 };

    EACH_OBJECT (Skep__Service, x, s, SKEP__KIND__KIND_SERVICE) {
        bool shares = false;

        for (size_t i = 0; i < own.count; i++)
            shares |= strcmp(network_owner(x->spec), network_owner(own.items[i]->spec)) == 0;
        if (shares && compose_label(x->spec, COMPOSE_LABEL_ONE_OFF) == NULL)
            LIST_ADD(a, all.count, all.items, x);
    }
    return all;
}
