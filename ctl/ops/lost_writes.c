#include "ctl/ops/lost_writes.h"

#include <string.h>

#include "common/model/level.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/service.h"
#include "ctl/ops/what_if.h"
#include "proto/volume_moves.pb-c.h"

#define ROLE(NAME) SKEP__VOLUME_COPY__ROLE__##NAME

enum { TEXT_WIDTH = 1000 };

/* Prints a fact with its time, unless that is 0, and the loss that follows from it. */
static void tell(struct context *c, const char *fact, int64_t at, const char *loss)
{
    char age[TEXT_SHORT_MAX], time[TEXT_TIME_MAX];

    if (at > 0)
        fact = arena_printf(c->arena, "%s %s (%.19sZ)", fact, text_format_ago(age, c->now_ns - at),
                            text_format_time(time, at));
    (void)fprintf(c->warnings, "%s. %s.\n", redact_printable(c->arena, fact, TEXT_WIDTH),
                  redact_printable(c->arena, loss, TEXT_WIDTH));
}

void lost_writes_of_volume(struct context *c, const Skep__Volume *v, const char *loss)
{
    const char *backup = v->backed_up_at > 0 ? "was last backed up" : "has no known backup";

    tell(c,
         arena_printf(c->arena, "Volume %s on %s %s", v->spec->annotations->name,
                      v->holder->hostname, backup),
         v->backed_up_at, loss);
}

/* The time of a superseded copy may only tell when it was found, or when its host fell silent. */
void lost_writes_of_copy(struct context *c, const Skep__VolumeCopy *copy, const char *loss)
{
    const char *role = copy->role == ROLE(STANDBY) ? "standby" : "former";
    const char *event = copy->role == ROLE(SUPERSEDED) ? "last seen in use, or found," : "taken";

    tell(c, arena_printf(c->arena, "The %s copy on %s was %s", role, copy->host->hostname, event),
         copy->taken_at, loss);
}

/* A side's time is that of the leader's decision, and it may have caught up in part since. */
static void tell_of_side(struct context *c, const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    const bool current = mirror_side_is_current(side);
    const char *fact =
        arena_printf(c->arena, "The copy of mirror %s on %s may lack the writes since %s",
                     m->spec->annotations->name, side->hostname,
                     current ? "the managers' backup" : "it fell behind, which was noticed");

    if (side->went_back != NULL)
        fact = arena_printf(
            c->arena, "The copy of mirror %s on %s %s, and lacks acknowledged writes",
            m->spec->annotations->name, side->hostname, mirror_side_setback(c->arena, side));
    if (current && !MIRROR_IS(m, IN_DOUBT) && side->went_back == NULL)
        return;
    if (!side->whole)
        tell(c,
             arena_printf(c->arena, "The disk of mirror %s on %s is not whole",
                          m->spec->annotations->name, side->hostname),
             0, "A failover cannot use it");
    else
        tell(c, fact, current || side->went_back != NULL ? 0 : side->since,
             "A failover to it loses them for good, in all volumes of the mirror");
}

/* The leader chooses among the copies, so all that it could take are named. Returns the newest
 * one's time. */
static int64_t tell_of_copies(struct context *c, const Skep__Volume *v, const char *from)
{
    int64_t newest = 0;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *copy = v->copies[i];

        if (!volume_copy_exists(copy) || copy->role == ROLE(INCOMING))
            continue;
        if (from[0] == '\0'
                ? copy->role != ROLE(SUPERSEDED)
                : strcmp(copy->host->hostname, from) == 0 || strstr(copy->id, from) == copy->id)
            lost_writes_of_copy(c, copy, "Later writes are not in it");
        newest = MAX(newest, copy->role != ROLE(SUPERSEDED) ? copy->taken_at : 0);
    }
    return newest;
}

void lost_writes_of_failover(struct context *c, const char *ref, const char *from)
{
    struct objects mirrors = { 0 };
    Skep__Object *o = NULL;
    Skep__Node *holder = NULL;
    struct err e = { 0 };

    if (mirror_view_list(c, &mirrors, &e) < 0)
        return;
    const Skep__Volume *v =
        object_get(c, SKEP__KIND__KIND_VOLUME, ref, &o, &e) == 0 && volume_is_whole(o) ? o->volume
                                                                                       : NULL;
    const Skep__Mirror *m = v != NULL ? mirror_view_get(&mirrors, v->mirror_id) : NULL;

    /* Restored managers take a mirror's name, even if a volume has it too. */
    for (size_t i = 0; i < mirrors.count; i++) {
        const Skep__Mirror *named = mirrors.items[i]->mirror;

        if (strcasecmp(named->spec->annotations->name, ref) == 0 &&
            (v == NULL || MIRROR_IS(named, IN_DOUBT)))
            m = named;
    }
    for (size_t i = 0; m != NULL && i < m->n_sides + m->n_former_sides; i++) {
        const Skep__MirrorSide *side =
            i < m->n_sides ? m->sides[i] : m->former_sides[i - m->n_sides];

        if ((strcmp(side->hostname, from) == 0 || strcmp(side->node_id, from) == 0) &&
            (side != mirror_active_side(m) || MIRROR_IS(m, IN_DOUBT) || side->went_back != NULL)) {
            tell_of_side(c, m, side);
            if (i < m->n_sides) /* the leader may pass a former side over for a copy */
                return;
        }
    }
    const Skep__MirrorSide *other =
        m != NULL && v != NULL && !volume_is_missing(v) ? mirror_standby_side(m) : NULL;

    /* Without `from`, the leader takes no side that lacks writes, and a copy only if no side is
     * left. */
    if (from[0] == '\0' && other != NULL && other->whole &&
        node_get(c, other->node_id, &holder, &e) == 0 && node_is_ready(holder))
        return;
    if (v != NULL &&
        (m == NULL || from[0] != '\0' || volume_is_missing(v) ||
         node_get(c, v->holder->node_id, &holder, &e) < 0) &&
        tell_of_copies(c, v, from) < v->backed_up_at && from[0] == '\0' && m == NULL)
        lost_writes_of_volume(c, v, "That backup may have later writes; see 'ctl backup --help'");
}

void lost_writes_of_node(struct context *c, const char *ref, bool force)
{
    static const char gone[] =
        "Writes that only the removed host has are lost, unless it joins again";
    Skep__Node *node = NULL;
    struct err e = { 0 };

    if (node_get(c, ref, &node, &e) < 0 || !(force || node_is_down(node)))
        return;
    struct what_if w = { .loss = { &node->id, 1, NULL } };

    if (what_if_read(c, &w, &e) < 0)
        return;
    for (size_t i = 0; i < w.view.services.count; i++) {
        const Skep__Service *s = w.view.services.items[i]->service;
        const char *paths = "";
        bool ran_there = false; /* by now, the task has usually been replaced */

        for (size_t k = 0; k < w.tasks.count; k++)
            ran_there |= strcmp(w.tasks.items[k]->task->service_id, s->id) == 0;
        if (data_fate_of_folders(c->arena, s->spec, ran_there, &w.loss, &paths) != IF_LOST_STAYS &&
            paths[0] != '\0')
            tell(c,
                 arena_printf(c->arena, "%s has %s on %s", service_name(s), paths, node_name(node)),
                 0, gone);
    }
    for (size_t i = 0; i < w.volumes.count; i++) {
        const Skep__Volume *v = w.volumes.items[i]->volume;
        const struct data_facts d = volume_view_facts(&w.view, v, NULL);
        const struct data_facts disk =
            d.mirror != NULL ? volume_view_facts(&w.view, NULL, d.mirror) : d;
        const enum data_fate fate = data_fate_of(&disk, &w.loss);

        for (size_t k = 0; k < v->n_copies; k++) {
            const Skep__VolumeCopy *copy = v->copies[k];

            if (copy->role == ROLE(SUPERSEDED) && volume_copy_exists(copy) &&
                copy->mirror_id[0] == '\0' && data_is_lost(&w.loss, copy->host->node_id))
                lost_writes_of_copy(c, copy,
                                    arena_printf(c->arena, "It is of the volume %s. %s",
                                                 v->spec->annotations->name, gone));
        }
        if ((v->n_claims == 0 && (!v->released || volume_is_missing(v))) ||
            fate == IF_LOST_FOLLOWS ||
            (fate == IF_LOST_WAITS && d.mirror != NULL &&
             mirror_safety_of(d.mirror, d.active, d.second) == MIRROR_NO_FAILOVER) ||
            (fate == IF_LOST_STAYS && !data_loses_last_copy(&d, &w.loss)))
            continue;
        lost_writes_of_volume(c, v, gone);
        if (d.mirror == NULL)
            (void)tell_of_copies(c, v, "");
        else if (d.second != NULL && strcmp(d.second->id, node->id) != 0)
            tell_of_side(c, d.mirror, mirror_standby_side(d.mirror));
    }
}

int volume_send_failover(struct context *c, struct failover_wish wish, ProtobufCMessage **ret,
                         struct err *e)
{
    Skep__VolumeFailoverRequest body = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    int rc = wish.force             ? cluster_need_level(c, LEVEL_7, "--force", e)
             : wish.from[0] != '\0' ? cluster_need_level(c, LEVEL_5, "--from", e)
                                    : 0;

    body.ref = arena_strdup(c->arena, wish.ref);
    body.from = arena_strdup(c->arena, wish.from);
    body.force = wish.force;
    return rc < 0 ? rc : context_send(c, METHOD(VOLUME_FAILOVER), &body.base, ret, e);
}
