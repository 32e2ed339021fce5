#include "ctl/ops/lost_writes.h"

#include <string.h>

#include "common/model/level.h"
#include "common/model/mirror.h"
#include "common/model/node.h"
#include "common/text.h"
#include "common/text_list.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_view.h"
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
    const char *event =
        copy->role == ROLE(SUPERSEDED) ? "was set aside, found or cut off" : "was taken";

    tell(c, arena_printf(c->arena, "The %s copy on %s %s", role, copy->host->hostname, event),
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

/* Returns the copy that the failover of v takes, or NULL for a mirror's side. A repeated request
 * may find the failover ended, and then only the earlier records have that copy. */
static const Skep__VolumeCopy *taken_copy(const Skep__Volume *v, const struct objects *before)
{
    const Skep__VolumeOperation *op = volume_moving(v) != NULL ? v->operation : v->last_move;

    if (op == NULL || op->type != SKEP__VOLUME_OPERATION__TYPE__FAILOVER || op->error[0] != '\0')
        return NULL;
    for (size_t i = 0; i <= before->count; i++) {
        const Skep__Volume *record = i == 0 ? v : before->items[i - 1]->volume;

        for (size_t k = 0; k < record->n_copies; k++) {
            if (strcmp(record->copies[k]->id, op->copy_id) == 0)
                return record->copies[k];
        }
    }
    return NULL;
}

/* A restore sets all its volumes aside at one moment, but a failover takes only those that the same
 * tasks use. */
static void tell_of_others(struct context *c, const Skep__VolumeMoveResponse *answer,
                           const Skep__VolumeCopy *taken, const struct objects *before)
{
    for (size_t i = 0; taken->role == ROLE(SUPERSEDED) && i < before->count; i++) {
        const Skep__Volume *v = before->items[i]->volume;
        const char *name = v->spec->annotations->name;

        if (strcmp(v->id, answer->volume->id) == 0 ||
            strcmp(v->stack, answer->volume->stack) != 0 ||
            text_list_has(answer->together, answer->n_together, name))
            continue;
        for (size_t k = 0; k < v->n_copies; k++) {
            const Skep__VolumeCopy *copy = v->copies[k];

            if (copy->role == ROLE(SUPERSEDED) && volume_copy_exists(copy) &&
                copy->taken_at == taken->taken_at)
                tell(c,
                     arena_printf(c->arena,
                                  "Volume %s does not go back, although it was set aside with %s",
                                  name, answer->volume->spec->annotations->name),
                     0,
                     arena_printf(c->arena,
                                  "To take it back, run 'ctl volume failover %s@%s --from %.12s'",
                                  name, v->holder->hostname, copy->id));
        }
    }
}

/* The answer shows what the leader has chosen, in every release. What a side lacks is on record
 * only until it is made active, so the mirrors are read first. */
int lost_writes_fail_over(struct context *c, struct failover_wish wish, ProtobufCMessage **ret,
                          struct err *e)
{
    struct objects mirrors = { 0 }, volumes = { 0 };
    int rc = mirror_view_list(c, &mirrors, e);

    if (rc < 0 || (rc = volume_list(c, &volumes, e)) < 0)
        return rc;
    rc = volume_send_failover(c, wish, ret, e);
    if (rc == -ERR_TIMEOUT || rc == -ERR_UNAVAILABLE || rc == -ERR_CANCELED)
        tell(c, "The failover may have begun", 0, "Then the writes that its copy lacks are lost");
    const Skep__Volume *v = rc == 0 ? ((const Skep__VolumeMoveResponse *)*ret)->volume : NULL;

    if (v == NULL || v->holder == NULL)
        return rc;
    const Skep__VolumeCopy *copy = taken_copy(v, &volumes);
    const Skep__Mirror *m = mirror_view_get(&mirrors, v->mirror_id);

    if (copy != NULL) {
        lost_writes_of_copy(c, copy, "Later writes are not in it");
        tell_of_others(c, (const Skep__VolumeMoveResponse *)*ret, copy, &volumes);
    }
    if (copy != NULL && copy->taken_at < v->backed_up_at && wish.from[0] == '\0')
        lost_writes_of_volume(c, v, "That backup may have later writes; see 'ctl backup --help'");
    if (copy != NULL || m == NULL)
        return 0;
    const Skep__MirrorSide *side = mirror_side_on(m, v->holder->node_id);

    if (side != NULL || (side = mirror_former_side_on(m, v->holder->node_id)) != NULL)
        tell_of_side(c, m, side);
    return 0;
}

bool lost_writes_of_node(struct context *c, const char *ref, bool force)
{
    static const char gone[] =
        "Writes that only the removed host has are lost, unless it joins again";
    Skep__Node *node = NULL;
    struct err e = { 0 };
    bool loses = false;

    if (node_get(c, ref, &node, &e) < 0 || !(force || node_is_down(node)))
        return false;
    struct what_if w = { .loss = { &node->id, 1, NULL } };

    if (what_if_read(c, &w, &e) < 0) {
        tell(c,
             arena_printf(c->arena, "It is not known what data %s has: %s", node_name(node),
                          e.message),
             0, gone);
        return true;
    }
    for (size_t i = 0; i < w.view.services.count; i++) {
        const Skep__Service *s = w.view.services.items[i]->service;
        const char *paths = "";
        bool ran_there = false; /* by now, the task has usually been replaced */

        for (size_t k = 0; k < w.tasks.count; k++)
            ran_there |= strcmp(w.tasks.items[k]->task->service_id, s->id) == 0;
        if (data_fate_of_folders(c->arena, s->spec, ran_there, &w.loss, &paths) == IF_LOST_STAYS ||
            paths[0] == '\0')
            continue;
        tell(c, arena_printf(c->arena, "%s has %s on %s", service_name(s), paths, node_name(node)),
             0, gone);
        loses = true;
    }
    for (size_t i = 0; i < w.volumes.count; i++) {
        const Skep__Volume *v = w.volumes.items[i]->volume;
        const struct data_facts d = volume_view_facts(&w.view, v, NULL);
        const struct data_facts disk =
            d.mirror != NULL ? volume_view_facts(&w.view, NULL, d.mirror) : d;
        const enum data_fate fate = data_fate_of(&disk, &w.loss);

        for (size_t k = 0; k < v->n_copies; k++) {
            if (!what_if_loses_aside(&w, v->copies[k]))
                continue;
            lost_writes_of_copy(c, v->copies[k],
                                arena_printf(c->arena, "It is of the volume %s. %s",
                                             v->spec->annotations->name, gone));
            loses = true;
        }
        if ((v->n_claims == 0 && (!v->released || volume_is_missing(v))) ||
            fate == IF_LOST_FOLLOWS ||
            (fate == IF_LOST_WAITS && d.mirror != NULL &&
             mirror_safety_of(d.mirror, d.active, d.second) == MIRROR_NO_FAILOVER) ||
            (fate == IF_LOST_STAYS && !data_loses_last_copy(&d, &w.loss)))
            continue;
        lost_writes_of_volume(c, v, gone);
        loses = true;
        for (size_t k = 0; d.mirror == NULL && k < v->n_copies; k++) {
            const Skep__VolumeCopy *copy = v->copies[k];

            if (volume_copy_exists(copy) &&
                (copy->role == ROLE(STANDBY) || copy->role == ROLE(MOVED_AWAY)))
                lost_writes_of_copy(c, copy, "Later writes are not in it");
        }
        if (d.mirror != NULL && d.second != NULL && strcmp(d.second->id, node->id) != 0)
            tell_of_side(c, d.mirror, mirror_standby_side(d.mirror));
    }
    return loses;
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
